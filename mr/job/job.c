/* job.c - job.h. What comes over the wire is validated field by field. */
#include "mr/job/job.h"

#include <stdlib.h>

#include "io/io.h"
#include "mr/job/join.h"
#include "mr/job/programs/shipped.h"
#include "mr/job/query.h"
#include "mr/util.h"

#define MEMORY_MIN             (8ull * MIB)
#define ID_MAX                 64u
#define TIMEOUT_MAX_NS         (100u * 1000 * 1000 * NS_PER_S) /* three years: sums of such times do not overflow */

char *mr__job_id(void)
{
    static const char digits[] = "abcdefghijklmnopqrstuvwxyz0123456789";
    char *id = xcalloc(1, 11);
    uint64_t r = io_random();
    for (int i = 0; i < 10; i++, r /= 36) id[i] = digits[r % 36];
    return id;
}

int mr__job_set_limits(struct job *j, const struct mr_options *o, struct buf *why)
{
    if (o->memory_bytes && o->memory_bytes < MEMORY_MIN)
        return mr__refuse(why, "--memory must be at least %llu MiB", MEMORY_MIN / MIB);
    uint64_t least = mr__join_least_memory(mr__join_memory(&j->format));
    if (o->memory_bytes && o->memory_bytes < least)
        return mr__refuse(
            why, "this join keeps its other table in memory; give it --memory %lluM or more, or start it again",
            (unsigned long long)(least / MIB + 1));
    if (o->memory_bytes) j->memory = o->memory_bytes;
    if (o->task_timeout_s) j->task_timeout_ns = o->task_timeout_s * NS_PER_S;
    if (o->worker_timeout_s) j->beat_ns = o->worker_timeout_s * NS_PER_S / 8;
    j->format.window = j->memory;
    return 0;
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
           j->attempts && j->attempts[0] == '/' && (j->reducers == 0) == mr__maps_are_final(j) && j->reducers <= MR_REDUCERS_MAX &&
           j->memory >= MEMORY_MIN && sane_time(j->task_timeout_ns) && sane_time(j->beat_ns) && mr__join_is_sane(j) &&
           mr__query_is_sane(j);
}

void mr__job_code(struct codec c, struct job *j)
{
    SCOPED_BUF encoded = {0};
    if (!c.reads) mr__job_encode(&encoded, j);
    code_buf32(c, encoded);
    codec_expect(c, mr__job_decode(buf_slice(&encoded), j) >= 0);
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
    return mr__joins(f) ? mr__join_format(f, MR_JOIN_INPUT) : *f;
}

uint64_t mr__job_command_hash(const struct job *j)
{
    uint64_t hash = hash64(0, j->command.p, j->command.n);
    for (size_t i = 0; i < j->format.params_n; i++)
        hash = hash64(hash, j->format.params[i], strlen(j->format.params[i]));
    return hash;
}
