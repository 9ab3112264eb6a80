/* survey.c - see survey.h. */
#include "mr/task/survey.h"

#include <link.h>

#include "mr/job/programs/script.h"
#include "mr/task/task.h"
#include "mr/util.h"

#define STATIC_BYTES_MAX MIB /* A shared object with more variables is assumed to change them. */

enum { MARKERS_MAX = 16, BAD_PAIRS_PER_RECORD = 8 };

/* The records that a run gives to a command. */
enum choice {
    ALL,
    BY_POSITION, /* those at the positions of the bad pairs, if all records give the same number of pairs */
    BY_MARKER,   /* those that contain a bad value */
};

struct bad_pair {
    uint64_t position;
    size_t value_at, value_size; /* in `values` */
};

/* What a command has printed in one run. A digest is a sum of hashes, so it ignores the order. */
struct printed {
    uint64_t pairs, bad_pairs, bad_digest;
    uint64_t bad_groups, group_end; /* A group has `width` pairs. */
};

struct survey {
    const struct skip_options *o;
    struct buf records, lines; /* a struct skip_range and a line of _skipped for each bad record */
    bool inherited;            /* a bad value is missing from its record, so it may come from an earlier one */
    uint64_t static_digest;
    enum choice choice;
    struct printed first, current;
    struct buf bad_pairs, values; /* of the first run */
    uint64_t width;               /* pairs for each record */
    size_t next_pair;
    struct slice markers[MARKERS_MAX];
    size_t markers_n;
};

static size_t found(const struct survey *s) { return s->records.n / sizeof(struct skip_range); }

void mr__survey_bad_record(struct survey *s, struct slice why)
{
    buf_append(&s->records, &s->o->skip->last, sizeof(struct skip_range));
    mr__skip_list(s->o, s->o->skip->last, why, &s->lines);
}

/* ---- shared objects ---- */

struct statics {
    uintptr_t application;
    uint64_t digest;
};

static int hash_statics(struct dl_phdr_info *object, size_t size, void *arg)
{
    struct statics *statics = arg;
    const ElfW(Phdr) *end = object->dlpi_phdr + object->dlpi_phnum;
    uint64_t digest = 1;
    bool has_application = false;
    for (const ElfW(Phdr) *p = object->dlpi_phdr; p < end; p++)
        has_application |= p->p_type == PT_LOAD && statics->application - object->dlpi_addr - p->p_vaddr < p->p_memsz;
    if (!has_application) return 0;
    for (const ElfW(Phdr) *p = object->dlpi_phdr; p < end; p++) {
        if (p->p_type == PT_TLS) return 1;
        if (p->p_type != PT_LOAD || !(p->p_flags & PF_W)) continue;
        if (p->p_memsz > STATIC_BYTES_MAX) return 1;
        /* NOLINTNEXTLINE(performance-no-int-to-ptr): the loader reports addresses as integers. */
        digest = hash64(digest, (const void *)(object->dlpi_addr + p->p_vaddr), p->p_memsz);
    }
    statics->digest = digest;
    return 1;
}

/* Returns a hash of the shared object's static variables, or 0 if they cannot be compared. */
static uint64_t static_digest(const struct mr_app *app)
{
    struct statics statics = {.application = (uintptr_t)app->map};
    dl_iterate_phdr(hash_statics, &statics);
    return statics.digest;
}

static bool is_stateless(const struct survey *s)
{
    return s->static_digest && s->static_digest == static_digest(s->o->shared_object);
}

bool mr__survey_may_continue(const struct survey *s) { return found(s) ? found(s) < s->o->max : is_stateless(s); }

/* ---- commands ---- */

static uint64_t hash_pair(struct slice key, struct slice value)
{
    return hash64(hash64(0, key.p, key.n), value.p, value.n);
}

void mr__survey_good_pair(struct survey *s) { s->current.pairs++; }

bool mr__survey_bad_pair(struct survey *s, struct slice key, struct slice value)
{
    struct printed *p = &s->current;
    const struct bad_pair pair = {p->pairs++, s->values.n, min_u64(value.n, KIB)};
    if (++p->bad_pairs > (uint64_t)s->o->max * BAD_PAIRS_PER_RECORD) return false;
    p->bad_digest += hash_pair(key, value);
    if (s->choice == ALL) {
        buf_append(&s->bad_pairs, &pair, sizeof pair);
        put_bytes(&s->values, slice_of(value.p, pair.value_size));
    } else if (pair.position >= p->group_end) {
        p->bad_groups++;
        p->group_end = (pair.position / s->width + 1) * s->width;
    }
    return true;
}

static const struct bad_pair *bad_pair(const struct survey *s, size_t index)
{
    check(index < s->first.bad_pairs);
    return (const struct bad_pair *)s->bad_pairs.p + index;
}

static struct slice bad_value(const struct survey *s, size_t index)
{
    const struct bad_pair *pair = bad_pair(s, index);
    return pair->value_size ? slice_sub(buf_slice(&s->values), pair->value_at, pair->value_size) : slice_str("");
}

static bool is_at_bad_position(struct survey *s, struct slice *value)
{
    size_t from = s->next_pair;
    uint64_t end = s->o->skip->records * s->width;
    while (s->next_pair < s->first.bad_pairs && bad_pair(s, s->next_pair)->position < end) s->next_pair++;
    if (s->next_pair > from) *value = bad_value(s, from);
    return s->next_pair > from;
}

static bool has_marker(const struct survey *s, struct slice text, struct slice *marker)
{
    for (size_t i = 0; text.n && i < s->markers_n; i++) {
        *marker = s->markers[i];
        if (memmem(text.p, text.n, marker->p, marker->n)) return true;
    }
    return false;
}

/* Returns false if the bad values are not a few markers such as "n/a". */
static bool choose_markers(struct survey *s)
{
    for (size_t i = 0; i < s->first.bad_pairs; i++) {
        struct slice value = bad_value(s, i), known;
        if (has_marker(s, value, &known)) continue;
        if (value.n == 0 || s->markers_n == MARKERS_MAX) return false;
        s->markers[s->markers_n++] = value;
    }
    return true;
}

static void list_value(struct survey *s, struct slice value)
{
    SCOPED_BUF why = {0};
    buf_printf(&why, "the mapper's output has a value that cannot be summed: '%s'", text_show(value).text);
    mr__survey_bad_record(s, buf_slice(&why));
}

/* An empty field shows as two adjacent separators, or as one at either end. */
static bool has_value(struct slice record, struct slice value)
{
    bool after_separator = true;
    if (value.n) return record.n && memmem(record.p, record.n, value.p, value.n);
    for (size_t i = 0; i < record.n && record.p[i] != '\r' && record.p[i] != '\n'; i++) {
        bool separates = record.p[i] && strchr("\t,;|:", record.p[i]);
        if (separates && after_separator) return true;
        after_separator = separates;
    }
    return after_separator;
}

bool mr__survey_admits(struct survey *s, struct slice record)
{
    struct slice value = {0};
    if (s->choice == ALL) return true;
    bool is_bad = s->choice == BY_MARKER ? has_marker(s, record, &value) : is_at_bad_position(s, &value);
    if (!is_bad || found(s) > s->o->max) return false;
    s->inherited |= !has_value(record, value);
    list_value(s, value);
    return true;
}

static bool runs_on(struct survey *s, enum choice choice)
{
    struct task_result unused = {0};
    s->choice = choice;
    s->current = (struct printed){0};
    s->next_pair = 0;
    s->o->skip->records = 0;
    int rc = s->o->run(s->o->arg, &unused, false);
    mr__result_free(&unused);
    return rc == 0;
}

/* A guess is right if its records alone give the same bad pairs, and each record has one of them. */
static bool guess(struct survey *s, enum choice choice, uint64_t width)
{
    buf_clear(&s->records);
    buf_clear(&s->lines);
    s->inherited = false;
    s->width = width;
    return runs_on(s, choice) && !s->inherited && found(s) <= s->o->max &&
           s->current.bad_digest == s->first.bad_digest && s->current.bad_groups == found(s) &&
           s->current.pairs == found(s) * width;
}

static bool trace_bad_pairs(struct survey *s)
{
    uint64_t records = s->o->skip->records;
    s->first = s->current;
    if (records == 0 || s->first.bad_pairs == s->first.pairs) return false;
    if (s->first.pairs % records == 0 && guess(s, BY_POSITION, s->first.pairs / records)) return true;
    return choose_markers(s) && guess(s, BY_MARKER, 1);
}

/* ---- the task ---- */

/* Returns true if the bad records have left no trace in the output. */
static bool is_output_clean(const struct survey *s)
{
    const struct skip_options *o = s->o;
    return o->command && s->width == 1 && o->format->pipe == MR_PIPE_LINES && mr__script_is_stateless(o->command);
}

static int conclude(struct survey *s, struct task_result *r)
{
    if (!(s->o->command ? trace_bad_pairs(s) : is_stateless(s))) return -ECANCELED;
    r->counters.built_in[MR_SKIPPED] = found(s);
    put_bytes(&r->counters.skipped, buf_slice(&s->lines));
    return 0;
}

int mr__survey_run(const struct skip_options *o, struct task_result *r, struct buf *omit)
{
    struct survey s = {.o = o, .static_digest = o->command ? 0 : static_digest(o->shared_object)};
    o->skip->survey = &s;
    int rc = o->run(o->arg, r, true);
    if (rc == 0 && (found(&s) || s.current.bad_pairs)) rc = conclude(&s, r);
    if (rc == 0 && found(&s) && !is_output_clean(&s)) put_bytes(omit, buf_slice(&s.records));
    *o->skip = (struct skip){0};
    buf_free(&s.records);
    buf_free(&s.lines);
    buf_free(&s.bad_pairs);
    buf_free(&s.values);
    return rc;
}
