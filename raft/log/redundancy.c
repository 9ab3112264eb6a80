/* redundancy.c - writes skeletons, and restores damaged batches from them. See redundancy.h.
 *
 * A skeleton has the layout and the number of its batch, but pages of its own kind and no records. `base_index` is the
 * batch's first page. Its stream is a list of runs: u32 position in the batch's stream, u32 length, and the bytes. */
#include <inttypes.h>

#include "raft/log/log_priv.h"

struct run {
    uint32_t pos, len;
};

void log_set_redundant(struct log *log, bool on, thin_parts_fn *file_data)
{
    log->redundancy.on = on;
    log->redundancy.file_data = file_data;
}

uint64_t log_exposed_index(const struct log *log)
{
    const struct image *im = raft__image_newest(log);
    if (!log->redundancy.on || log_tight(log)) return 0;
    if (im && (!im->has_twin || im->damaged)) return max_u64(im->index, log->redundancy.exposed);
    return log->redundancy.exposed >= raft__ckpt_index(log) ? log->redundancy.exposed : 0;
}

bool log_was_restored(const struct log *log) { return log->redundancy.restored; }

/* ---- writing ---- */

struct search {
    struct slice record;
    uint32_t pos;     /* of the record's bytes in the batch's stream */
    struct buf *runs; /* receives the omitted runs, unless it is NULL */
    uint32_t saved;
};

static void omit(void *ctx, struct slice part)
{
    struct search *s = ctx;
    ptrdiff_t from = part.p - s->record.p, to = from + (ptrdiff_t)part.n;
    if (from < 0) from = 0;
    if (to > (ptrdiff_t)s->record.n) to = (ptrdiff_t)s->record.n;
    if (to - from <= (ptrdiff_t)SKELETON_RUN_HEAD) return;
    const struct run run = {s->pos + (uint32_t)from, (uint32_t)(to - from)};
    s->saved += run.len - SKELETON_RUN_HEAD;
    if (s->runs) buf_append(s->runs, &run, sizeof run);
}

static void find_file_data(const struct log *log, const struct ent *e, uint32_t off, uint32_t len, struct search *s)
{
    if (!len || e->kind != RAFT_COMMAND || !log->redundancy.file_data) return;
    s->record = slice_sub(blob_slice(e->data), off, len);
    log->redundancy.file_data(blob_slice(e->data), omit, s);
}

uint64_t raft__skeleton_cost(const struct log *log, const struct ent *e, uint32_t off)
{
    struct search search = {0};
    if (!log->redundancy.on) return 0;
    find_file_data(log, e, off, e->len - off, &search);
    return RECORD_HEAD + e->len - off - search.saved;
}

/* Lists the file data of the batch in flight, and then an empty run at its end. */
static void list_omitted(const struct log *log, uint32_t first, struct buf *runs)
{
    const struct writer *w = &log->w;
    for (const struct flight *f = w->v; f < w->v + w->n; f++) {
        struct search search = {.pos = f->pos - first * PAGE_DATA, .runs = runs};
        find_file_data(log, raft__ent(log, f->index), f->off, f->len, &search);
    }
    buf_append(runs, &(struct run){.pos = w->head.bytes}, sizeof(struct run));
}

static void encode_runs(const struct log *log, uint32_t first, struct buf *out)
{
    const uint8_t *batch = log->w.batch.mem.p + (size_t)log->w.batch.lead * PAGE_BYTES;
    struct buf runs = {0};
    uint32_t pos = 0;
    list_omitted(log, first, &runs);
    for (size_t i = 0; i < runs.n / sizeof(struct run); i++) {
        const struct run *omitted = (const struct run *)runs.p + i;
        check(omitted->pos >= pos);
        uint32_t len = omitted->pos - pos;
        put_u32(out, pos);
        put_u32(out, len);
        raft__stream_get(batch, pos, buf_extend(out, len), len);
        pos = omitted->pos + omitted->len;
    }
    buf_free(&runs);
}

uint32_t raft__skeleton_append(struct log *log, uint64_t number, uint32_t first)
{
    struct writer *w = &log->w;
    struct pages *mem = &w->batch.mem;
    struct batch_head head = {.seq = w->head.seq, .base_index = first};
    struct buf runs = {0};
    if (!log->redundancy.on) {
        log->redundancy.exposed = w->v[w->n - 1].index;
        return 0;
    }
    encode_runs(log, first, &runs);
    raft__pages_reserve(mem, mem->n + raft__stream_pages(BATCH_HEAD + runs.n));
    struct batch skeleton = {.mem.p = mem->p + (size_t)mem->n * PAGE_BYTES, .bytes = BATCH_HEAD + (uint32_t)runs.n};
    raft__stream_put(skeleton.mem.p, BATCH_HEAD, runs.p, runs.n);
    raft__batch_seal(&skeleton, PAGE_SKELETON, number, first + w->head.npages, &head);
    mem->n += head.npages;
    buf_free(&runs);
    return head.npages;
}

/* ---- recovery ---- */

static bool skeleton_at(const struct seg *s, const uint8_t *pages, uint32_t page, struct batch_head *out)
{
    return page < s->pages && raft__batch_get(pages, s->pages, PAGE_SKELETON, s->no, page, out) == 0;
}

uint32_t raft__skeleton_pages(const struct seg *s, const uint8_t *pages, uint32_t page, uint64_t seq)
{
    struct batch_head head;
    return skeleton_at(s, pages, page, &head) && head.seq == seq ? head.npages : 0;
}

bool raft__log_page_check(const struct seg *s, const uint8_t *pages, uint32_t page, struct page_tag *tag)
{
    const uint8_t *p = pages + (size_t)page * PAGE_BYTES;
    return raft__page_check(p, PAGE_LOG, s->no, page, tag) || raft__page_check(p, PAGE_SKELETON, s->no, page, tag);
}

/* A batch is begun only when the previous one is durable. */
static bool has_successor(const struct seg *s, const uint8_t *pages, uint32_t page, uint64_t seq)
{
    for (struct page_tag tag; page < s->pages; page++)
        if (raft__log_page_check(s, pages, page, &tag) && tag.seq > seq) return true;
    return false;
}

/* Returns the batch's unsealed pages with zeros in place of file data, or NULL if the skeleton is invalid. */
static uint8_t *expand(const uint8_t *skeleton, const struct batch_head *head, uint32_t npages)
{
    uint8_t *stream = xmalloc(head->bytes), *batch = xcalloc(npages, PAGE_BYTES);
    raft__stream_get(skeleton, 0, stream, head->bytes);
    struct reader in = reader_of(slice_of(stream + BATCH_HEAD, head->bytes - BATCH_HEAD));
    while (!in.bad && reader_left(&in)) {
        uint64_t pos = get_u32(&in);
        struct slice run = get_slice32(&in);
        in.bad |= pos + run.n > (uint64_t)npages * PAGE_DATA;
        if (!in.bad) raft__stream_put(batch, pos, run.p, run.n);
    }
    free(stream);
    if (!in.bad) return batch;
    free(batch);
    return NULL;
}

bool raft__skeleton_restore(struct log *log, const struct seg *s, uint8_t *pages, uint32_t first, uint64_t durable_seq)
{
    struct batch_head head;
    struct page_tag tag;
    uint32_t end = first + 1;
    while (end < s->pages && !skeleton_at(s, pages, end, &head)) end++;
    if (end >= s->pages || head.base_index != first) return false;
    if (head.seq > durable_seq && !has_successor(s, pages, end, head.seq)) return false;
    uint8_t *batch = expand(pages + (size_t)end * PAGE_BYTES, &head, end - first);
    if (!batch) return false;
    for (uint32_t page = first; page < end; page++) {
        uint8_t *p = pages + (size_t)page * PAGE_BYTES;
        if (raft__page_check(p, PAGE_LOG, s->no, page, &tag)) continue;
        raft__damage_note(log, s, page, QE_CORRUPT, false);
        memcpy(p, batch + (size_t)(page - first) * PAGE_BYTES, PAGE_BYTES);
        raft__page_seal(p, (struct page_tag){head.seq, PAGE_LOG, page == first}, s->no, page, PAGE_DATA);
    }
    free(batch);
    trace_warn(log->trace, "log: segment %" PRIu64 " is damaged; its entries were restored, but file data may be lost",
               s->no);
    return true;
}

uint32_t raft__skeleton_next_batch(const struct seg *s, const uint8_t *pages, uint32_t from)
{
    struct batch_head head;
    for (uint32_t page = from; page < s->pages; page++)
        if (skeleton_at(s, pages, page, &head) && head.base_index >= from && head.base_index < page)
            return (uint32_t)head.base_index;
    return s->pages;
}

void raft__entry_restored(struct log *log, uint64_t index)
{
    struct ent *e = raft__ent(log, index);
    log->redundancy.restored |= index > raft__ckpt_index(log);
    e->restored = e->data != NULL;
    if (!e->restored || e->kind != RAFT_COMMAND) return;
    struct blob *command = e->data;
    e->data = raft__thin_wrap(blob_slice(command));
    blob_unref(command);
}
