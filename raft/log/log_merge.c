/* log_merge.c - reads many small ranges with few disk reads.
 *
 * The ranges are sorted by their position on disk. Those that lie on the same or on adjacent pages form a group, and
 * each group is one disk read. A group therefore includes no page that none of its ranges needs. */
#include "raft/log/log_priv.h"

enum { GROUP_PAGES_MAX = 32 };

struct located {
    struct span span;
    struct log_read *read;
};

static bool is_in_memory(const struct log *log, uint64_t index)
{
    return raft__is_full(log, index) && raft__ent(log, index)->data;
}

/* Returns false for a range that is in memory, missing, split by compaction or too large to gain from merging. */
static bool locate(const struct log *log, struct log_read *read, struct located *out)
{
    if (read->n == 0 || read->n > GROUP_PAGES_MAX / 2 * PAGE_DATA) return false;
    if (is_in_memory(log, read->index)) return false;
    const struct piece *piece = raft__place_find(&log->places, read->index, read->off);
    if (!piece || (uint64_t)read->off + read->n > (uint64_t)piece->off + piece->len) return false;
    uint32_t pos = piece->pos + (read->off - piece->off);
    *out = (struct located){{.seg = piece->seg, .pos = pos, .len = read->n, .to = read->p}, read};
    return true;
}

static int by_position(const void *left, const void *right)
{
    const struct located *a = left;
    const struct located *b = right;
    if (a->span.seg != b->span.seg) return a->span.seg < b->span.seg ? -1 : 1;
    if (a->span.pos != b->span.pos) return a->span.pos < b->span.pos ? -1 : 1;
    return (a->read > b->read) - (a->read < b->read);
}

struct group {
    const struct located *v;
    size_t n;
    uint32_t first_page, pages;
};

static struct group first_group(const struct located *v, size_t n)
{
    struct group group = {.v = v, .first_page = v->span.pos / PAGE_DATA};
    for (; group.n < n; group.n++) {
        const struct span *span = &v[group.n].span;
        if (span->seg != v->span.seg || span->pos / PAGE_DATA > group.first_page + group.pages) break;
        uint64_t pages = raft__stream_pages((uint64_t)span->pos + span->len) - group.first_page;
        if (pages > GROUP_PAGES_MAX) break;
        group.pages = (uint32_t)max_u64(group.pages, pages);
    }
    return group;
}

/* ---- without waiting ---- */

static void try_group(struct log *log, const struct group *group)
{
    const struct seg *seg = raft__seg_at(log, group->v->span.seg);
    struct page_tag tag;
    uint32_t bytes = group->pages * PAGE_BYTES;
    raft__pages_reserve(log->scratch, GROUP_PAGES_MAX);
    uint8_t *pages = log->scratch->p;
    if (raft__seg_try_read(log, seg, (uint64_t)group->first_page * PAGE_BYTES, pages, bytes) != bytes) return;
    for (uint32_t i = 0; i < group->pages; i++)
        if (!raft__page_check(pages + (size_t)i * PAGE_BYTES, seg->kind, seg->no, group->first_page + i, &tag)) return;
    for (size_t i = 0; i < group->n; i++) {
        const struct span *span = &group->v[i].span;
        raft__stream_get(pages, span->pos - group->first_page * PAGE_DATA, span->to, span->len);
        group->v[i].read->n = 0;
    }
}

void log_try_read_many(struct log *log, struct log_read *reads, size_t n)
{
    struct located *v = xmalloc((n + 1) * sizeof *v);
    size_t found = 0;
    for (struct log_read *read = reads; read < reads + n; read++) {
        if (read->n >= LOG_LARGE_READ && !is_in_memory(log, read->index)) continue;
        if (locate(log, read, &v[found]))
            found++;
        else if (log_try_read(log, read->index, read->off, read->n, read->p) == 0)
            read->n = 0;
    }
    qsort(v, found, sizeof *v, by_position);
    for (size_t at = 0; at < found;) {
        struct group group = first_group(v + at, found - at);
        try_group(log, &group);
        at += group.n;
    }
    free(v);
}

/* ---- in the background ---- */

struct members {
    log_read_fn *single;
    size_t n;
    struct located v[];
};

static void drop_members(struct job *job) { free(job->priv); }

static void on_group_read(struct job *job)
{
    struct members *members = job->priv;
    void *arg = job->user;
    size_t complete = job->at;
    raft__job_free(job);
    for (size_t i = 0; i < members->n; i++) {
        struct log_read *read = members->v[i].read;
        if (i < complete)
            read->done(read, 0);
        else
            members->single(arg, read);
    }
    free(members);
}

static void start_group(struct log *log, const struct group *group, log_read_fn *single, void *arg)
{
    struct members *members = xmalloc(sizeof *members + group->n * sizeof *group->v);
    *members = (struct members){.single = single, .n = group->n};
    memcpy(members->v, group->v, group->n * sizeof *group->v);
    struct job *job = raft__job_new(log, on_group_read, arg);
    job->prompt = true;
    job->small = group->v->read->small;
    job->priv = members;
    job->drop = drop_members;
    for (size_t i = 0; i < group->n; i++) raft__job_span(job, group->v[i].span);
    raft__job_start(job);
}

void log_read_many(struct log *log, struct log_read *reads, size_t n, log_read_fn *single, void *arg)
{
    struct located *v = xmalloc((n + 1) * sizeof *v);
    size_t found = 0;
    for (size_t i = 0; i < n; i++) {
        if (locate(log, &reads[i], &v[found]))
            found++;
        else
            single(arg, &reads[i]);
    }
    qsort(v, found, sizeof *v, by_position);
    for (size_t at = 0; at < found;) {
        struct group group = first_group(v + at, found - at);
        if (group.n == 1)
            single(arg, group.v->read);
        else
            start_group(log, &group, single, arg);
        at += group.n;
    }
    free(v);
}
