/* skip.c - the search for bad records (skip.h).
 *
 * Each run of the map task is a child process (guard.h). One that fails by itself at no record, or on an empty
 * beginning of its input, is no matter of records: the task fails as it would have without this.
 *
 * A record is bad if the program fails on it after all earlier records that are kept. The search goes on after each bad
 * record, so its cost is linear, but its finds are only guesses if the program needs earlier records. A run from the
 * start confirms a guess, and the final run shows that the records before the guesses work. A run can show only one
 * failure, so confirming all guesses is quadratic and needs --stateful. Otherwise the first 16 are confirmed, each that
 * fails in a new way, and the 32nd, 64th and so on. If a guess is wrong, the search starts over and runs from the start
 * for every record. */
#include "mr/task/skip.h"

#include <ctype.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "mr/task/guard.h"
#include "mr/task/survey.h"
#include "mr/task/task.h"
#include "mr/util.h"

/* Returns the position of the first listed record that is not before this one. */
static size_t position_of(const struct skip *s, uint32_t file, uint64_t off)
{
    size_t lo = 0, hi = s->n;
    while (lo < hi) {
        size_t mid = (lo + hi) / 2;
        if (s->v[mid].file < file || (s->v[mid].file == file && s->v[mid].off < off))
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

bool mr__skipped(const struct skip *s, uint64_t off)
{
    size_t i = position_of(s, s->file, off);
    return i < s->n && s->v[i].off == off && s->v[i].file == s->file;
}

#define LIST_BYTES     MIB /* of a task's records that are listed */
#define HEAD_BYTES     28u /* that in_child() puts first */

#define CHECKED_FINDS  16u
#define CHECKED_ERRORS 16u
#define HINTED_RECORDS 1024u /* the least that a command gets if its output shows where it fails */

enum run_kind { TRIAL, WHOLE, SURVEY };

struct attempt {
    const struct skip_options *o;
    const struct task_result *task;
    enum run_kind kind;
};

/* In the child. What it found out goes before the result. */
static int in_child(void *arg, struct buf *answer)
{
    struct attempt *a = arg;
    struct task_result r = {.phase = a->task->phase, .no = a->task->no, .attempt = a->task->attempt};
    SCOPED_BUF omit = {0};
    a->o->skip->records = 0;
    int rc = a->kind == SURVEY ? mr__survey_run(a->o, &r, &omit) : a->o->run(a->o->arg, &r, a->kind == WHOLE);
    put_u64(answer, a->o->skip->records);
    put_u64(answer, a->o->skip->last.off);
    put_u64(answer, a->o->skip->last.len);
    put_u32(answer, a->o->skip->last.file);
    put_slice32(answer, buf_slice(&omit));
    mr__result_encode(answer, &r);
    return rc;
}

static int decode_answer(struct slice answer, struct skip *skip, struct task_result *r)
{
    struct reader in = reader_of(slice_after(answer, HEAD_BYTES));
    struct slice omit = get_slice32(&in);
    if (omit.n) {
        skip->v = memcpy(xrealloc(skip->v, omit.n), omit.p, omit.n);
        skip->n = omit.n / sizeof *skip->v;
    }
    return mr__result_decode(get_bytes(&in, reader_left(&in)), r);
}

/* One run; *crashed: it ended otherwise than by returning. */
static int run_once(const struct skip_options *o, struct task_result *r, enum run_kind kind, bool *crashed)
{
    struct attempt a = {o, r, kind};
    SCOPED_BUF answer = {0};
    struct task_result got;

    if (o->skip->mark) *o->skip->mark = (struct skip_mark){0};
    int rc = mr__guard(in_child, &a, &answer, crashed);
    o->touch(o->arg);
    buf_clear(&r->why);
    if (*crashed || answer.n < HEAD_BYTES) {
        put_bytes(&r->why, buf_slice(&answer));
    } else if (decode_answer(buf_slice(&answer), o->skip, &got) == 0) {
        o->skip->records = load_u64(answer.p);
        o->skip->last = (struct skip_range){load_u64(answer.p + 8), load_u64(answer.p + 16), load_u32(answer.p + 24)};
        put_bytes(&r->why, buf_slice(&got.why));
        r->digest = got.digest;
        mr__counters_free(&r->counters);
        r->counters = got.counters;
        got.counters = (struct counters){0};
        mr__result_free(&got);
    } else {
        rc = -EBADMSG;
    }
    return rc;
}

/* Did the program itself fail, rather than its surroundings? Who was killed from outside did not (guard.h). */
static bool is_programs(int rc, bool crashed) { return crashed || rc == -ECHILD || rc == -ECANCELED; }

struct search {
    const struct skip_options *o;
    struct task_result *r;
    struct skip *skip;
    struct buf lines;
    bool from_start;       /* every run starts with the task */
    bool guessed;          /* the records before some finds have not yet worked in a run from the start */
    struct skip_range bad; /* the last find */
    uint64_t passed, gap;  /* for a command: the good records before it, in all and since the previous one */
    unsigned hints;        /* finds in a row before which the command had printed one pair for each good record */
    uint32_t errors[CHECKED_ERRORS], errors_n; /* checksums of the distinct errors so far */
};

/* 1: it fails on the records from `first` up to `limit`, 0: it does not, or an error. */
static int fails_on(struct search *s, uint64_t first, uint64_t limit)
{
    bool crashed;
    s->skip->first = first;
    s->skip->limit = limit;
    int rc = run_once(s->o, s->r, TRIAL, &crashed);
    s->skip->first = 0;
    s->skip->limit = UINT64_MAX;
    return is_programs(rc, crashed) ? 1 : rc;
}

/* The first `good` records work, and the first `fails` do not. */
struct bounds {
    uint64_t good, fails;
};

/* Runs the records from `first` up to `limit`, if that is between the bounds, and moves one of them there. */
static int narrow(struct search *s, struct bounds *b, uint64_t first, uint64_t limit)
{
    if (limit <= b->good || limit >= b->fails) return 0;
    int rc = fails_on(s, first, limit);
    if (rc >= 0) *(rc ? &b->fails : &b->good) = limit;
    return rc < 0 ? rc : 0;
}

static uint64_t middle(struct bounds b) { return b.good + (b.fails - b.good) / 2; }

static uint64_t printed(const struct search *s) { return s->r->counters.built_in[MR_MAP_PAIRS]; }

/* The run that has just failed has ended with the bad record. */
static int take_last(struct search *s, uint64_t good)
{
    s->bad = s->skip->last;
    s->gap = good;
    s->passed += good;
    s->hints = printed(s) == good ? s->hints + 1 : 0;
    return 1;
}

/* The last record of the shortest beginning that fails is the bad one. Halves that run alone give a cheap guess. The
 * result is tried once more, so that a failure by chance costs no record. 1: found, 0: there is none. */
static int find_by_halving(struct search *s, struct bounds b)
{
    struct bounds guess = b;
    int rc = 0;
    if (b.fails <= b.good) return 0;
    while (rc == 0 && !s->from_start && guess.fails - guess.good > 1)
        rc = narrow(s, &guess, guess.good, middle(guess));
    if (rc == 0) rc = narrow(s, &b, 0, guess.good);
    if (rc == 0) rc = narrow(s, &b, 0, guess.fails);
    while (rc == 0 && b.fails - b.good > 1) rc = narrow(s, &b, 0, middle(b));
    if (rc == 0) rc = fails_on(s, 0, b.fails);
    if (rc != 1) return rc;
    return take_last(s, b.good);
}

static bool trusts_hints(const struct search *s) { return s->hints >= CHECKED_FINDS; }

/* The run that has just failed shows the record by the number of its pairs. Two more runs check that. */
static int find_by_hint(struct search *s, struct bounds b)
{
    uint64_t good = printed(s);
    if (!trusts_hints(s) || good < b.good || good >= b.fails) return find_by_halving(s, b);
    int rc = fails_on(s, 0, good);
    if (rc == 0 && (rc = fails_on(s, 0, good + 1)) == 1) return take_last(s, good);
    if (rc >= 0) rc = find_by_halving(s, b);
    s->hints = 0;
    return rc;
}

/* The record at which the application was when it failed. */
static int take_marked(struct search *s)
{
    if (s->skip->mark->within) s->bad = s->skip->mark->at;
    return s->skip->mark->within;
}

/* After a run of the whole task has failed. */
static int find_first(struct search *s)
{
    struct bounds b = {0, s->skip->records};
    if (!s->o->command) return take_marked(s);
    int rc = fails_on(s, 0, 0);
    s->passed = 0;
    return rc == 0 ? find_by_halving(s, b) : rc < 0 ? rc : 0;
}

/* Moves the start of the runs past the last find. */
static int pass_bad(struct search *s)
{
    const struct task *t = s->o->task;
    struct skip_start *start = &s->skip->start;
    struct input_file f = mr__task_file(t, s->bad.file);
    int rc = 0;
    buf_clear(&s->r->why);
    if (!start->reader || start->file != s->bad.file) {
        mr__split_close(start->reader);
        *start = (struct skip_start){.file = s->bad.file};
        rc = mr__split_open(&f, start->file ? 0 : t->off, start->file ? f.size : t->len,
                            s->o->format, &start->reader, &s->r->why);
    }
    return rc < 0 ? rc : mr__split_advance(start->reader, s->bad.off + s->bad.len, &s->r->why);
}

static int find_next(struct search *s)
{
    int rc = pass_bad(s);
    if (rc < 0) return rc;
    if (!s->o->command) return (rc = fails_on(s, 0, UINT64_MAX)) == 1 ? take_marked(s) : rc;
    for (uint64_t good = 0, limit = s->gap + (trusts_hints(s) ? HINTED_RECORDS : 1);; good = limit, limit *= 2) {
        rc = fails_on(s, 0, limit);
        if (rc == 1) return find_by_hint(s, (struct bounds){good, s->skip->records});
        if (rc < 0 || s->skip->records < limit) return rc;
    }
}

/* 1: the program fails on the last find also after the earlier records. A command starts anew for each file. */
static int confirm(struct search *s)
{
    const struct skip_mark *mark = s->skip->mark;
    struct skip_start start = s->skip->start;
    s->skip->start = (struct skip_start){.file = s->o->command ? s->bad.file : 0};
    s->skip->stop = s->bad;
    int rc = fails_on(s, 0, UINT64_MAX);
    if (rc == 1 && !s->o->command) rc = mark->within && mark->at.file == s->bad.file && mark->at.off == s->bad.off;
    s->skip->stop = (struct skip_range){0};
    s->skip->start = start;
    return rc;
}

static const char *path_of(const struct skip_options *o, struct skip_range bad)
{
    struct input_file f = mr__task_file(o->task, bad.file <= o->task->more_n ? bad.file : 0);
    return mr__input_name(&f);
}

static void list_record(struct buf *lines, const char *path, struct skip_range bad, struct slice why)
{
    if (lines->n > LIST_BYTES) return;
    buf_printf(lines, "%s\t%llu\t%llu\t%.*s\n", path, (unsigned long long)bad.off, (unsigned long long)bad.len,
               (int)min_u64(mr__find(why, '\n'), 300), why.p);
    if (lines->n > LIST_BYTES) buf_printf(lines, "%s\t\t\tfurther records of this task are not listed\n", path);
}

void mr__skip_list(const struct skip_options *o, struct skip_range bad, struct slice why, struct buf *lines)
{
    list_record(lines, path_of(o, bad), bad, why);
}

/* Prefixes the error of the record that is one too many. */
static void explain_excess(struct buf *why, uint32_t max, const char *path, struct skip_range bad)
{
    struct buf text = {0};
    buf_printf(&text, "%u bad records were left out, and there is another at byte %llu of %s: %.*s", max,
               (unsigned long long)bad.off, path, (int)why->n, why->p);
    buf_free(why);
    *why = text;
}

bool mr__skip_in_place(const struct program_context *c, struct buf *why, size_t error_at)
{
    uint64_t *skipped = &c->counters->built_in[MR_SKIPPED];
    if (*skipped == c->format->skip_bad) {
        explain_excess(why, c->format->skip_bad, c->path, c->skip->last);
        return false;
    }
    ++*skipped;
    list_record(&c->counters->skipped, c->path, c->skip->last, slice_after(buf_slice(why), error_at));
    why->n = error_at;
    return true;
}

static void add(struct search *s)
{
    struct skip *skip = s->skip;
    size_t at = position_of(skip, s->bad.file, s->bad.off);
    skip->v = xrealloc(skip->v, (skip->n + 1) * sizeof *skip->v);
    memmove(skip->v + at + 1, skip->v + at, (skip->n++ - at) * sizeof *skip->v);
    skip->v[at] = s->bad;
    mr__skip_list(s->o, s->bad, buf_slice(&s->r->why), &s->lines);
}

/* Notes the error of the last find. The numbers in an application's message describe the record and are ignored. */
static bool is_new_error(struct search *s)
{
    struct slice why = buf_slice(&s->r->why);
    uint32_t error = 0;
    for (size_t i = 0; i < why.n; i++)
        if (s->o->command || !isdigit(why.p[i])) error = crc32c(error, why.p + i, 1);
    for (uint32_t i = 0; i < s->errors_n; i++)
        if (s->errors[i] == error) return false;
    if (s->errors_n == CHECKED_ERRORS) return false;
    s->errors[s->errors_n++] = error;
    return true;
}

static bool needs_check(struct search *s)
{
    size_t number = s->skip->n + 1;
    return is_new_error(s) || number <= CHECKED_FINDS || __builtin_popcountll(number) == 1 || s->o->format->stateful;
}

static void rewind_runs(struct search *s)
{
    mr__split_close(s->skip->start.reader);
    s->skip->start = (struct skip_start){0};
}

enum { NONE_FOUND, TRY_AGAIN, TOO_MANY };

static int start_over(struct search *s)
{
    s->skip->n = 0;
    buf_clear(&s->lines);
    s->guessed = false;
    s->from_start = true;
    return TRY_AGAIN;
}

/* The last find is one too many, unless the guesses are wrong. No final run will show that, so this one does. */
static int check_excess(struct search *s)
{
    if (!s->guessed) return TOO_MANY;
    rewind_runs(s);
    int rc = s->o->command ? fails_on(s, 0, s->passed) : 0;
    if (rc == 1) return start_over(s);
    if (rc == 0) rc = confirm(s);
    return rc == 1 ? TOO_MANY : rc < 0 ? rc : start_over(s);
}

/* A command that reads several lines at a time fails on most parts of its input. The whole task therefore gets another
 * try after the first find, and after each line of a title. */
static bool may_guess(const struct search *s)
{
    return !s->from_start && (!s->o->command || (s->skip->n > 1 && s->passed > 0));
}

/* Lists bad records after a run of the whole task has failed. Returns a value from above, or an error. */
static int sweep(struct search *s)
{
    int rc = find_first(s);
    if (rc <= 0) return rc;
    while (rc == 1) {
        if (s->skip->n == s->o->max) return check_excess(s);
        add(s);
        if (!may_guess(s) || (rc = find_next(s)) != 1) break;
        s->guessed = !s->o->stateless;
        if (s->guessed && needs_check(s) && (rc = confirm(s)) == 0) return start_over(s);
    }
    return rc < 0 ? rc : TRY_AGAIN;
}

static int search(struct search *s)
{
    struct buf *why = &s->r->why, first_why = {0};
    int rc = 0, found = TRY_AGAIN;
    while (found == TRY_AGAIN) {
        bool crashed;
        rc = run_once(s->o, s->r, WHOLE, &crashed);
        if (!is_programs(rc, crashed)) break;
        if (!s->o->command && !s->skip->one_by_one) {
            s->skip->one_by_one = true;
            continue;
        }
        buf_clear(&first_why);
        put_bytes(&first_why, buf_slice(why));
        found = s->guessed ? start_over(s) : sweep(s);
        rewind_runs(s);
    }
    if (found == TOO_MANY) explain_excess(why, s->o->max, path_of(s->o, s->bad), s->bad);
    if (found == NONE_FOUND) {
        buf_clear(why);
        put_bytes(why, buf_slice(&first_why));
    }
    buf_free(&first_why);
    return found < 0 ? found : rc;
}

/* What end() emits may come from any record. */
static bool suits_survey(const struct skip_options *o)
{
    if (o->format->stateful || o->format->input == MR_IN_FILES) return false;
    return o->command ? o->format->sums : o->shared_object && !o->shared_object->end;
}

/* The second run gets a new process, in which the program has never seen a bad record. */
static int run_surveyed(const struct skip_options *o, struct task_result *r, bool *crashed)
{
    SCOPED_BUF lines = {0};
    int rc = run_once(o, r, SURVEY, crashed);
    if (rc == 0 && o->skip->n) {
        put_bytes(&lines, buf_slice(&r->counters.skipped));
        rc = run_once(o, r, WHOLE, crashed);
        if (rc == 0) r->counters.built_in[MR_SKIPPED] = o->skip->n;
        if (rc == 0) put_bytes(&r->counters.skipped, buf_slice(&lines));
    }
    free(o->skip->v);
    *o->skip = (struct skip){.limit = UINT64_MAX};
    return rc;
}

int mr__skip_run(const struct skip_options *o, struct task_result *r)
{
    struct search s = {.o = o, .r = r, .skip = o->skip, .from_start = o->format->input == MR_IN_FILES};
    size_t size = sizeof *o->skip->mark;

    o->skip->limit = UINT64_MAX;
    if (suits_survey(o)) {
        bool crashed;
        int result = run_surveyed(o, r, &crashed);
        if (!is_programs(result, crashed)) return result;
    }
    o->skip->mark = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (o->skip->mark == MAP_FAILED) return -errno;
    int rc = search(&s);
    munmap(o->skip->mark, size);
    if (rc == 0) {
        buf_clear(&r->why);
        r->counters.built_in[MR_SKIPPED] = o->skip->n;
        put_bytes(&r->counters.skipped, buf_slice(&s.lines));
    }
    buf_free(&s.lines);
    free(o->skip->v);
    return rc;
}
