/* cut.c - see cut.h. */
#include "mr/job/cut.h"

#include "mr/input/diagnose.h"
#include "mr/input/source.h"
#include "mr/util.h"

#define TASKS_MAX       (1U << 20) /* The coordinator needs about half a KiB for each. */
#define UNGROUPED_FILES 48U        /* Up to this many files get a task each. */
#define GROUPS_MIN      16U        /* Grouping leaves about this many tasks to run in parallel. */
#define GROWTH_MAX      4U         /* of the split size, as long as that many tasks remain */
#define FILE_COST       4096U      /* A file counts as at least this many bytes of its group. */

struct cutter {
    struct plan *plan;
    const struct format *format;
    const struct plan_options *options;
    struct buf *why;
    uint64_t step; /* the split size */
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
    if (p->splits_n == c->capacity) {
        c->capacity = 2 * c->capacity + 1;
        p->splits = xrealloc(p->splits, c->capacity * sizeof *p->splits);
    }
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
static bool needs_cut(const struct cutter *c, uint64_t bytes)
{
    return bytes > c->step && bytes - c->step > c->step / 10;
}

static int cut_evenly(struct cutter *c, uint32_t file)
{
    uint64_t size = c->plan->files[file].size;
    uint64_t off = 0;
    mr__diagnose_split(c->format, c->plan->files[file].path, &c->plan->warnings);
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

static int add_large(struct cutter *c, uint32_t file)
{
    struct input_file *f = &c->plan->files[file];
    struct split_reader *reader;
    bool scan = c->format->input == MR_IN_CSV || c->format->record_lines;
    int rc = mr__split_open(f, 0, scan ? f->size : 1, c->format, &reader, c->why);
    if (rc < 0) return rc;
    if (c->format->input == MR_IN_PAIRS || !mr__split_seekable(reader)) {
        c->plan->uncut_n++;
        rc = add_split(c, file, 0, f->size);
    } else {
        rc = scan ? cut_by_scanning(c, file, reader) : cut_evenly(c, file);
    }
    mr__split_close(reader);
    if (c->options->progress) c->options->progress(c->options->arg, c->plan->files_n, c->scanned);
    return rc;
}

static int add_small(struct cutter *c, uint32_t file)
{
    uint64_t size = c->plan->files[file].size;
    uint64_t cost = max_u64(size, FILE_COST);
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

static uint64_t grown_step(const struct plan *p, uint64_t step)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < p->files_n; i++) bytes += p->files[i].size;
    return max_u64(step, min_u64(bytes / GROWTH_MAX, step * GROWTH_MAX));
}

int mr__plan_cut(struct plan *p, uint64_t split_bytes, const struct format *f, const struct plan_options *o,
                 struct buf *why)
{
    struct cutter c = {.plan = p, .format = f, .options = o, .why = why, .step = split_bytes, .group_files = 1};
    int rc = 0;
    if (o->grows_splits) c.step = grown_step(p, split_bytes);
    if (f->input == MR_IN_RECORDS) c.step = max_u64(1, split_bytes / f->record_bytes) * f->record_bytes;
    if (f->extended && p->files_n > UNGROUPED_FILES)
        c.group_files = min_u64(p->files_n / GROUPS_MIN, MR_TASK_FILES_MAX);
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
            rc = needs_cut(&c, size) ? add_large(&c, i) : add_small(&c, i);
    }
    return rc;
}

uint64_t mr__plan_task_bytes(const struct plan *p, const struct split *s)
{
    uint64_t bytes = s->len;
    for (uint32_t i = 1; i <= s->more; i++) bytes += p->files[s->file + i].size;
    return bytes;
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
