/* job.c - job.h. What comes over the wire is validated field by field. */
#include "mr/job/job.h"

#include <stdlib.h>
#include <unistd.h>

#include "io/io.h"
#include "mr/job/extras.h"
#include "mr/tables/join.h"
#include "mr/job/programs/shipped.h"
#include "mr/job/validate.h"
#include "mr/job/programs/context.h"
#include "mr/tables/lookup.h"
#include "mr/tables/query.h"
#include "mr/util.h"

#define MEMORY_DEFAULT         (256ull * MIB)
#define MEMORY_MIN             (8ull * MIB)
#define ID_MAX                 64u
#define TIMEOUT_MAX_NS         (100u * 1000 * 1000 * NS_PER_S) /* three years: sums of such times do not overflow */
#define TASK_TIMEOUT_DEFAULT   300u
#define WORKER_TIMEOUT_DEFAULT 10u

/* A combiner runs by default only where the application says that it may, and reduces what it mapped. The
 * reducers sum, count, min, max and mean are exact in any order, so they combine after every mapper. */
static char *choose_combine(const struct mr_options *o, const struct program *map)
{
    if (o->combine) return strcmp(o->combine, "none") == 0 ? NULL : mr__program_absolute(o->combine);
    if (strcmp(o->reduce, "sum") == 0 || mr__program_summary(o->reduce)) return str_printf("%s", o->reduce);
    if (!map->app || strcmp(o->map, o->reduce) != 0) return NULL;
    return map->app->combine || map->app->fold != MR_FOLD_NONE ? mr__program_absolute(o->map) : NULL;
}

char *mr__job_id(void)
{
    static const char digits[] = "abcdefghijklmnopqrstuvwxyz0123456789";
    char *id = xcalloc(1, 11);
    uint64_t r = io_random();
    for (int i = 0; i < 10; i++, r /= 36) id[i] = digits[r % 36];
    return id;
}

static int check_options(const struct mr_options *o, struct buf *why)
{
    if (!o->map || !o->reduce) {
        buf_printf(why, "a job needs --map and --reduce (or --app)");
        return -EINVAL;
    }
    if (o->reducers > MR_REDUCERS_MAX) {
        buf_printf(why, "--reducers must be at most %u", MR_REDUCERS_MAX);
        return -EINVAL;
    }
    return 0;
}

int mr__job_set_limits(struct job *j, const struct mr_options *o, struct buf *why)
{
    if (o->memory_bytes && o->memory_bytes < MEMORY_MIN) {
        buf_printf(why, "--memory must be at least %llu MiB", MEMORY_MIN / MIB);
        return -EINVAL;
    }
    uint64_t least = mr__join_least_memory(mr__join_memory(&j->format));
    if (o->memory_bytes && o->memory_bytes < least) {
        buf_printf(why, "this join keeps its other table in memory; give it --memory %lluM or more, or start it again",
                   (unsigned long long)(least / MIB + 1));
        return -EINVAL;
    }
    if (o->memory_bytes) j->memory = o->memory_bytes;
    if (o->task_timeout_s) j->task_timeout_ns = o->task_timeout_s * NS_PER_S;
    if (o->worker_timeout_s) j->beat_ns = o->worker_timeout_s * NS_PER_S / 8;
    j->format.window = j->memory;
    return 0;
}

/* What the application wants, where the user did not say. */
static void adapt_format(const struct mr_app *app, const struct mr_options *o, struct format *f)
{
    if (!app) return;
    if (app->unit == MR_FILE) f->input = MR_IN_FILES;
    if (o->partition == MR_PARTITION_DEFAULT && app->partition) f->partition = (enum mr_partition)app->partition;
}

static bool is_word_of(const char *words, struct slice word)
{
    while (*words) {
        size_t n = strcspn(words, " ");
        if (slice_eq(slice_of(words, n), word)) return true;
        words += n + strspn(words + n, " ");
    }
    return false;
}

static void put_params(struct buf *b, const char *program, const char *params)
{
    if (*params) buf_printf(b, "; %s has ", program);
    for (; *params; params++)
        if (*params == ' ')
            buf_printf(b, ", ");
        else
            put_u8(b, (uint8_t)*params);
}

/* What no program of the job knows would be passed over in silence. Other programs than ours may know anything. */
static int check_params(const struct job *j, const struct programs *p, struct buf *why)
{
    const char *map = mr__program_params(&p->map), *reduce = mr__program_params(&p->reduce);
    if (!map || !reduce || !mr__program_params(&p->combine)) return 0;
    for (size_t i = 0; i < j->format.params_n; i++) {
        const char *param = j->format.params[i];
        struct slice name = slice_of(param, strcspn(param, "="));
        if (is_word_of(map, name) || is_word_of(reduce, name)) continue;
        buf_printf(why, "no program of this job has a parameter '%.*s' (--set)", (int)name.n, name.p);
        put_params(why, j->map, map);
        if (strcmp(j->map, j->reduce) != 0) put_params(why, j->reduce, reduce);
        return -EINVAL;
    }
    return 0;
}

/* Shipped applications begin and end without effects: what is wrong with their parameters is said before there is a
 * job. */
static int try_params(const struct job *j, const struct program *p, struct buf *why)
{
    struct program_context c = {.job = j->id, .format = &j->format};
    struct context x;
    if (!p->app || !p->app->begin || !mr__program_params(p)) return 0;
    mr__context_init(&x, &c, why);
    int rc = mr__context_result(&x, p->app->begin(&x.pub), "begin");
    return rc == 0 && p->app->end ? mr__context_result(&x, p->app->end(&x.pub), "end") : rc;
}

static int make_resolved(const struct mr_options *o, const struct mr_settings *s, struct job *out, struct buf *why)
{
    struct programs p;
    struct program map = {0};
    struct format format = {0};
    struct job shipping = {0};
    int rc = check_options(o, why);

    *out = (struct job){0};
    if (rc == 0) rc = mr__shipped_make(s, &shipping.files, why);
    if (rc == 0) rc = mr__shipped_open_program(&shipping, o->map, s && s->command ? PROGRAM_EACH : PROGRAM_MAP, &map, why);
    if (rc == 0) rc = mr__format_make(o, &format, why);
    if (rc < 0) {
        mr__program_close(&map);
        mr__shipped_free(&shipping.files);
        return rc;
    }
    adapt_format(map.app, o, &format);
    *out = (struct job){
        .id = mr__job_id(),
        .map = mr__program_absolute(o->map),
        .combine = choose_combine(o, &map),
        .reduce = mr__program_absolute(o->reduce),
        .cwd = getcwd(NULL, 0),
        .reducers = o->reducers ? o->reducers : 1,
        .memory = MEMORY_DEFAULT,
        .task_timeout_ns = TASK_TIMEOUT_DEFAULT * NS_PER_S,
        .beat_ns = WORKER_TIMEOUT_DEFAULT * NS_PER_S / 8,
        .format = format,
        .files = shipping.files,
    };
    mr__program_close(&map);
    rc = mr__programs_open(out, &p, why);
    if (rc == 0) rc = mr__extras_apply(out, s ? s : &(struct mr_settings){0}, &p, why);
    out->format.table.layout.finds_separator = !o->separator;
    if (rc == 0 && s) rc = mr__join_define(&out->format, s, why);
    if (rc == 0) rc = mr__query_define(out, s ? s : &(struct mr_settings){0}, why);
    if (rc == 0) rc = mr__job_set_limits(out, o, why);
    if (rc == 0) rc = check_params(out, &p, why);
    if (rc == 0) rc = mr__job_validate(out, o, &p, why);
    if (rc == 0) rc = try_params(out, &p.map, why);
    if (rc == 0) rc = try_params(out, &p.reduce, why);
    mr__programs_close(&p);
    if (rc < 0) mr__job_free(out);
    return rc;
}

int mr__job_make(const struct mr_options *o, const struct mr_settings *s, struct job *out, struct buf *why)
{
    static const struct mr_settings defaults;
    const struct mr_settings *settings = s ? s : &defaults;
    struct mr_options resolved = *o;
    *out = (struct job){0};
    resolved.combine = mr__program_resolve(o->combine, settings->files, settings->files_n);
    resolved.reduce = mr__program_resolve(o->reduce, settings->files, settings->files_n);
    int rc = mr__join_resolve(&resolved, settings, why);
    if (rc == 0) rc = mr__query_resolve(&resolved, settings, why);
    return rc < 0 ? rc : make_resolved(&resolved, s, out, why);
}

void mr__job_free(struct job *j)
{
    free(j->id);
    free(j->map);
    free(j->combine);
    free(j->reduce);
    buf_free(&j->command);
    free(j->cwd);
    free(j->attempts);
    mr__format_free(&j->format);
    mr__shipped_free(&j->files);
    free(j->lab);
    *j = (struct job){0};
}

static void code_job(struct codec c, struct job *j)
{
    mr__code_text(c, &j->id);
    mr__code_text(c, &j->map);
    mr__code_text(c, &j->combine);
    mr__code_text(c, &j->reduce);
    mr__code_text(c, &j->cwd);
    mr__code_text(c, &j->attempts);
    code_u32(c, j->reducers);
    code_u64(c, j->memory);
    code_u64(c, j->task_timeout_ns);
    code_u64(c, j->beat_ns);
    mr__format_code(c, &j->format);
    mr__code_text(c, &j->lab);
    code_u32(c, j->lab_maps);
    if (codec_expect(c, j->reduce)) mr__extras_code(c, j);
}

void mr__job_encode(struct buf *b, const struct job *j) { code_job(codec_writing(b), (struct job *)j); }

/* Shorter ones would keep a worker from anything else. */
static bool sane_time(uint64_t ns) { return ns >= NS_PER_MS && ns <= TIMEOUT_MAX_NS; }

static bool sane(const struct job *j)
{
    return j->id && strlen(j->id) <= ID_MAX && strspn(j->id, "abcdefghijklmnopqrstuvwxyz0123456789") == strlen(j->id) && j->map && j->reduce &&
           j->attempts && j->attempts[0] == '/' && (j->reducers == 0) == j->format.each && j->reducers <= MR_REDUCERS_MAX &&
           j->memory >= MEMORY_MIN && sane_time(j->task_timeout_ns) && sane_time(j->beat_ns) && mr__join_is_sane(j) &&
           mr__query_is_sane(j);
}

void mr__job_code(struct codec c, struct job *j)
{
    struct buf encoded = {0};
    if (!c.reads) mr__job_encode(&encoded, j);
    code_buf32(c, encoded);
    codec_expect(c, mr__job_decode(buf_slice(&encoded), j) >= 0);
    buf_free(&encoded);
}

int mr__job_decode(struct slice in, struct job *out)
{
    struct reader r = reader_of(in);
    *out = (struct job){0};
    code_job(codec_reading(&r), out);
    if (reader_done(&r) && sane(out)) return 0;
    mr__job_free(out);
    return -EBADMSG;
}

struct format mr__job_input_format(const struct job *j)
{
    const struct format *f = &j->format;
    return f->table.join.kind ? mr__join_format(f, MR_JOIN_INPUT) : *f;
}

int mr__programs_open(const struct job *j, struct programs *out, struct buf *why)
{
    *out = (struct programs){.combines = j->combine != NULL};
    if (j->format.table.join.kind) out->lookup = xcalloc(1, sizeof *out->lookup);
    int rc = mr__shipped_open_program(j, j->map, j->format.each ? PROGRAM_EACH : PROGRAM_MAP, &out->map, why);
    if (rc == 0) rc = mr__shipped_open_program(j, j->reduce, PROGRAM_REDUCE, &out->reduce, why);
    if (rc == 0 && j->combine) rc = mr__shipped_open_program(j, j->combine, PROGRAM_COMBINE, &out->combine, why);
    return rc;
}

void mr__programs_close(struct programs *p)
{
    mr__program_close(&p->map);
    mr__program_close(&p->combine);
    mr__program_close(&p->reduce);
    if (p->lookup) mr__lookup_close(p->lookup);
    free(p->lookup);
    p->lookup = NULL;
}
