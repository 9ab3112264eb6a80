/* cut.c - see cut.h. */
#include "mr/plan/cut.h"

#include <stdlib.h>

#include "mr/input/magic.h"
#include "mr/input/source.h"
#include "mr/plan/guess.h"
#include "mr/plan/lengths.h"
#include "mr/util.h"

#define TASKS_MAX       (1U << 20)     /* The coordinator needs about half a KiB for each. */
#define UNGROUPED_FILES 48U            /* Up to this many files get a task each. */
#define GROUPS_MIN      16U            /* Grouping leaves about this many tasks to run in parallel. */
#define GROWTH_MAX      4U             /* of the split size, if that many tasks remain, or one per worker */
#define FILE_COST       4096U          /* A file counts as at least this many bytes of its group. */
#define EXPANSION       5U             /* assumed for a compressed file that was not measured */
#define SCANNED_STEP    (64ULL * KIB)  /* Smaller fitted splits are cut between records, so that none is empty. */
#define SHARE_MIN       256U           /* bytes of a stream for one task */
#define SMALL_STREAM    (256ULL * KIB) /* Decompressing it costs less than starting a task. */

struct cutter {
    struct plan *plan;
    const struct format *format;
    const struct plan_options *options;
    struct buf *why;
    uint64_t step;         /* the split size */
    uint64_t given_step;   /* the same before it was fitted to the workers */
    uint32_t stream_tasks; /* as in struct plan_fit; it is set only by --split-size auto */
    size_t capacity;
    uint64_t scanned;
    uint64_t group_cost; /* of the last task; 0 if no file can join it */
    size_t group_files;  /* the most files in one task */
};

static int add_split(struct cutter *c, uint32_t file, uint64_t off, uint64_t len)
{
    struct plan *p = c->plan;
    if (p->splits_n == TASKS_MAX && c->format->input == MR_IN_FILES) {
        buf_printf(c->why, "the input has more than %u files; divide them among several jobs", TASKS_MAX);
        return -E2BIG;
    }
    if (p->splits_n == TASKS_MAX) {
        buf_printf(c->why, "the input needs more than %u map tasks; set a larger %s", TASKS_MAX,
                   c->format->task_records ? "--task-records" : "--split-size");
        return -E2BIG;
    }
    array_reserve(p->splits, p->splits_n, c->capacity, 1);
    p->splits[p->splits_n++] = (struct split){.file = file, .off = off, .len = len};
    c->group_cost = 0;
    return 0;
}

static int check_size(const struct format *f, const struct input_file *file, struct buf *why)
{
    bool packed = mr__packing_by_name(f, file->path) != PACKING_NONE;

    if (packed && file->size == 0) {
        buf_printf(why, "the compressed input %s is damaged: it is empty", file->path);
        return -EBADMSG;
    }
    if (f->input == MR_IN_FILES && !f->streams_files && file->size > MR_RECORD_MAX) {
        buf_printf(why, "a file that is read whole may have at most %u MiB, but %s has %llu bytes", MR_RECORD_MAX / MIB,
                   file->path, (unsigned long long)file->size);
        return -EFBIG;
    }
    if (f->input == MR_IN_RECORDS && !packed && file->size % f->record_bytes) {
        buf_printf(why, "the input %s has %llu bytes, which is not a multiple of the record size %u", file->path,
                   (unsigned long long)file->size, f->record_bytes);
        return -EINVAL;
    }
    return 0;
}

/* A last piece of less than a tenth of a split joins the piece before it. */
static bool exceeds(uint64_t bytes, uint64_t step) { return bytes > step && bytes - step > step / 10; }
static bool needs_cut(const struct cutter *c, uint64_t bytes) { return exceeds(bytes, c->step); }

static uint64_t length_of(const struct input_file *file)
{
    return file->stream_bytes ? file->stream_bytes : file->size;
}
static uint64_t divide_up(uint64_t n, uint64_t by) { return n / by + (n % by != 0); }

static int cut_evenly(struct cutter *c, uint32_t file)
{
    uint64_t size = c->plan->files[file].size;
    uint64_t off = 0;
    for (; needs_cut(c, size - off); off += c->step) {
        int rc = add_split(c, file, off, c->step);
        if (rc < 0) return rc;
    }
    return add_split(c, file, off, size - off);
}

/* Ends a split before each record of `chunk` that lies a full step after *start. */
static int cut_records(struct cutter *c, uint32_t file, const struct format *f, struct slice chunk, uint64_t at,
                       uint64_t *start)
{
    struct format_record record;
    for (; at + chunk.n - *start > c->step && mr__format_record(f, &chunk, &record); at += record.raw.n) {
        if (at - *start < c->step) continue;
        int rc = add_split(c, file, *start, at - *start);
        if (rc < 0) return rc;
        *start = at;
    }
    return 0;
}

/* Whether a line end ends a record depends on everything before it, so the file is scanned from its start. */
static int cut_by_scanning(struct cutter *c, uint32_t file, struct split_reader *reader)
{
    uint64_t size = c->plan->files[file].size;
    const struct format *f = mr__split_format(reader);
    uint64_t start = 0;
    for (bool first = true; needs_cut(c, size - start); first = false) {
        struct format_record record = {0};
        struct slice chunk;
        uint64_t at;
        int rc = mr__split_next(reader, &chunk, &at, c->why);
        if (rc < 0) return rc;
        if (rc == 0) break;
        c->scanned += chunk.n;
        if (first) mr__format_record(f, &chunk, &record); /* The first split always has the first record. */
        rc = cut_records(c, file, f, chunk, at + record.raw.n, &start);
        if (rc < 0) return rc;
        if (c->options->progress) c->options->progress(c->options->arg, c->plan->files_n, c->scanned);
    }
    return add_split(c, file, start, size - start);
}

/* Makes the cuts of cut_by_scanning() if all guesses are right. Returns 1, or 0 if one is in doubt, or an error. */
static int cut_by_guessing(struct cutter *c, uint32_t file)
{
    const struct input_file *f = &c->plan->files[file];
    if (!c->options->guessed_step || c->format->input != MR_IN_CSV || !needs_cut(c, f->size)) return 0;
    struct mr_guesser *guesser = mr__guesser_open(f, c->format, c->step);
    size_t earlier = c->plan->splits_n;
    uint64_t start = 0;
    int rc = 0;
    for (uint64_t end; guesser && rc == 0 && start < f->size; start = end) {
        end = needs_cut(c, f->size - start) ? mr__guess_record(guesser, start + c->step) : f->size;
        if (!end) break;
        rc = add_split(c, file, start, end - start);
        if (c->options->progress) c->options->progress(c->options->arg, c->plan->files_n, c->scanned);
    }
    mr__guesser_close(guesser);
    if (rc < 0 || start < f->size) {
        c->plan->splits_n = earlier;
        return rc;
    }
    c->plan->files[file].stream_bytes = 0;
    *c->options->guessed_step = c->step;
    return 1;
}

static int refuse_count(struct cutter *c, const char *path, const struct split_reader *reader)
{
    buf_printf(c->why, "--task-records cannot divide %s, because it is %s first, or omit --task-records", path,
               mr__split_is_compressed(reader) ? "compressed; decompress it" : "not in UTF-8; convert it with iconv");
    return -EINVAL;
}

/* Ends a split after every --task-records records. */
static int count_records(struct cutter *c, uint32_t file, struct split_reader *reader)
{
    const struct input_file *f = &c->plan->files[file];
    const struct format *format = mr__split_format(reader);
    uint64_t start = 0, records = 0, at;
    struct slice chunk;
    int rc;
    while ((rc = mr__split_next(reader, &chunk, &at, c->why)) > 0) {
        c->scanned += chunk.n;
        for (struct format_record record; mr__format_record(format, &chunk, &record); at += record.raw.n) {
            if (records++ < c->format->task_records) continue;
            if (!mr__split_seekable(reader)) return refuse_count(c, f->path, reader);
            rc = add_split(c, file, start, at - start);
            if (rc < 0) return rc;
            start = at;
            records = 1;
        }
        if (c->options->progress) c->options->progress(c->options->arg, c->plan->files_n, c->scanned);
    }
    return rc < 0 || records == 0 ? rc : add_split(c, file, start, f->size - start);
}

static int add_counted(struct cutter *c, uint32_t file)
{
    const struct input_file *f = &c->plan->files[file];
    struct split_reader *reader = NULL;
    if (f->size == 0) return 0;
    int rc = mr__split_open(f, 0, f->size, c->format, &reader, c->why);
    if (rc == 0) rc = count_records(c, file, reader);
    mr__split_close(reader);
    return rc;
}

static int cut_stream(struct cutter *c, uint32_t file)
{
    struct input_file *f = &c->plan->files[file];
    if (!f->stream_bytes) f->stream_bytes = mr__lengths_sample(f, c->format);
    uint64_t wanted = divide_up(f->stream_bytes, max_u64(c->step, SHARE_MIN));
    uint32_t most = c->options->fit.large_stream_tasks;
    if (most && f->stream_bytes > SMALL_STREAM) wanted = min_u64(wanted, most);
    uint64_t tasks = max_u64(1, min_u64(wanted, min_u64(c->stream_tasks, f->size)));
    int rc = 0;
    for (uint64_t i = 0; i < tasks && rc == 0; i++) {
        uint64_t off = mr__scale(f->size, i, tasks);
        rc = add_split(c, file, off, mr__scale(f->size, i + 1, tasks) - off);
    }
    return rc;
}

static int add_large(struct cutter *c, uint32_t file)
{
    struct input_file *f = &c->plan->files[file];
    struct split_reader *reader;
    bool scan = c->format->input == MR_IN_CSV || c->format->record_lines ||
                (c->stream_tasks && (c->format->input == MR_IN_PAIRS || c->step < SCANNED_STEP));
    int rc = cut_by_guessing(c, file);
    if (rc) return rc < 0 ? rc : 0;
    rc = mr__split_open(f, 0, scan ? f->size : 1, c->format, &reader, c->why);
    if (rc < 0) return rc;
    bool hides_quotes = c->options->has_own_mapper && mr__reads_lines(c->format) && mr__is_named_csv(f->path);
    if (hides_quotes || (!c->stream_tasks && (c->format->input == MR_IN_PAIRS || !mr__split_seekable(reader)))) {
        f->stream_bytes = 0;
        f->is_uncut = exceeds(f->size, c->given_step);
        rc = add_split(c, file, 0, f->size);
    } else if (!mr__split_seekable(reader)) {
        rc = cut_stream(c, file);
    } else {
        f->stream_bytes = 0;
        rc = scan ? cut_by_scanning(c, file, reader) : cut_evenly(c, file);
    }
    mr__split_close(reader);
    if (c->options->progress) c->options->progress(c->options->arg, c->plan->files_n, c->scanned);
    return rc;
}

static int add_small(struct cutter *c, uint32_t file)
{
    uint64_t size = c->plan->files[file].size;
    uint64_t cost = max_u64(length_of(&c->plan->files[file]), FILE_COST);
    struct split *last = c->group_cost ? &c->plan->splits[c->plan->splits_n - 1] : NULL;
    int rc = 0;
    if (size == 0) return 0;
    if (last && c->group_cost + cost <= c->step && file - last->file < c->group_files)
        last->more = file - last->file;
    else
        rc = add_split(c, file, 0, size);
    c->group_cost += cost;
    return rc;
}

static void choose_step(struct cutter *c)
{
    const struct format *f = c->format;
    const struct plan_fit *fit = &c->options->fit;
    bool fits = fit->workers && !c->options->is_other_table && f->input != MR_IN_FILES;
    uint64_t bytes = 0, costs = 0;
    c->stream_tasks = fits ? fit->stream_tasks : 0;
    if (c->stream_tasks) mr__lengths_estimate(c->plan, f);
    for (size_t i = 0; i < c->plan->files_n; i++) {
        uint64_t length = length_of(&c->plan->files[i]);
        bytes += length;
        costs += length && c->plan->files_n > UNGROUPED_FILES ? max_u64(length, FILE_COST) : length;
    }
    uint64_t tasks = fits ? min_u64(GROWTH_MAX, (uint64_t)fit->workers * fit->rounds) : GROWTH_MAX;
    if (c->options->grows_splits) c->step = max_u64(c->step, min_u64(divide_up(bytes, tasks), c->step * GROWTH_MAX));
    c->given_step = c->step;
    if (fits) {
        uint64_t share = divide_up(costs, fit->workers), rounds = max_u64(fit->rounds, divide_up(share, c->step));
        c->step = max_u64(fit->least, divide_up(share, rounds));
    }
    if (f->input == MR_IN_RECORDS) c->step = max_u64(1, c->step / f->record_bytes) * f->record_bytes;
    check(c->step > 0);
}

int mr__plan_cut(struct plan *p, uint64_t split_bytes, const struct format *f, const struct plan_options *o,
                 struct buf *why)
{
    struct cutter c = {.plan = p, .format = f, .options = o, .why = why, .step = split_bytes, .group_files = 1};
    int rc = 0;
    choose_step(&c);
    if (p->files_n > UNGROUPED_FILES) c.group_files = min_u64(p->files_n / GROUPS_MIN, MR_TASK_FILES_MAX);
    for (uint32_t i = 0; i < p->files_n && rc == 0; i++) {
        uint64_t size = p->files[i].size;
        rc = check_size(f, &p->files[i], why);
        if (rc < 0) break;
        p->bytes += size;
        if (f->input == MR_IN_FILES)
            rc = add_split(&c, i, 0, size);
        else if (f->task_records)
            rc = add_counted(&c, i);
        else
            rc = needs_cut(&c, length_of(&p->files[i])) ? add_large(&c, i) : add_small(&c, i);
    }
    return rc;
}

bool mr__plan_may_have_guessed(const struct plan *p, const struct format *f, const struct split *s)
{
    const struct input_file *file = &p->files[s->file];
    return s->len < file->size && !file->stream_bytes && s->file >= f->table.join.other.files;
}

int mr__plan_recut(struct plan *p, uint64_t step, const struct format *f, const struct plan_options *o, struct buf *why)
{
    struct cutter c = {.plan = p, .format = f, .options = o, .why = why, .step = step, .given_step = step};
    struct split *guessed = p->splits;
    const struct split *end = guessed + p->splits_n;
    int rc = 0;
    check(!o->guessed_step && step > 0);
    p->splits = NULL;
    p->splits_n = 0;
    for (const struct split *s = guessed; s < end && rc == 0; s++) {
        if (!mr__plan_may_have_guessed(p, f, s)) {
            rc = add_split(&c, s->file, s->off, s->len);
            if (rc == 0) p->splits[p->splits_n - 1].more = s->more;
        } else if (s->off == 0) {
            rc = add_large(&c, s->file);
        }
    }
    free(guessed);
    return rc;
}

uint64_t mr__plan_task_bytes(const struct plan *p, const struct split *s)
{
    uint64_t bytes = s->len;
    for (uint32_t i = 1; i <= s->more; i++) bytes += p->files[s->file + i].size;
    return bytes;
}

uint64_t mr__plan_task_work(const struct plan *p, const struct format *f, const struct split *s)
{
    uint64_t work = 0;
    for (uint32_t i = 0; i <= s->more; i++) {
        const struct input_file *file = &p->files[s->file + i];
        uint64_t bytes = i ? file->size : s->len;
        if (file->stream_bytes && bytes)
            work += mr__scale(bytes, file->stream_bytes, file->size);
        else
            work += mr__packing_by_name(f, file->path) == PACKING_NONE ? bytes : bytes * EXPANSION;
    }
    return max_u64(work, FILE_COST);
}

void mr__plan_describe(struct buf *out, const struct plan *p, const struct split *s)
{
    const char *path = p->files[s->file].path;
    unsigned long long bytes = mr__plan_task_bytes(p, s);
    if (s->more)
        buf_printf(out, "%u files from %s to %s, %llu bytes", s->more + 1, path, p->files[s->file + s->more].path,
                   bytes);
    else
        buf_printf(out, "%s, %llu bytes from byte %llu", path, bytes, (unsigned long long)s->off);
}
