/* log_walk.c - lists the intact parts of the records of a batch that may have damaged pages.
 *
 * Without an outline, the walk ends at a damaged record header. It does not search for the next one, because file data
 * can imitate it. */
#include "raft/log/log_priv.h"

static bool is_intact(const struct batch_walk *w, uint32_t page)
{
    struct page_tag tag;
    if (w->whole || page == 0) return true;
    return raft__page_check(w->batch + (size_t)page * PAGE_BYTES, w->kind, w->number, w->page + page, &tag) &&
           tag.head == (w->outlined && page == 1) && tag.seq == w->head.seq;
}

/* Extends the walk from an outline to its batch. Returns false unless both fit into `pages`. */
static bool follow_outline(struct batch_walk *w, uint32_t pages)
{
    uint64_t bytes = w->pos = PAGE_DATA + BATCH_HEAD;
    struct record r;
    w->head.records = (w->head.bytes - BATCH_HEAD) / OUTLINE_ROW;
    for (uint32_t row = 0; row < w->head.records; row++) {
        if (!raft__outline_get(w->batch, row, &r)) return false;
        bytes += RECORD_HEAD + r.len;
    }
    w->head.npages = raft__stream_pages(bytes);
    w->head.bytes = (uint32_t)bytes;
    return w->head.npages <= pages;
}

bool raft__walk_begin(struct batch_walk *w, const uint8_t *batch, uint32_t npages, enum page_kind kind, uint64_t number,
                      uint32_t page)
{
    *w = (struct batch_walk){
        .batch = batch, .kind = kind, .number = number, .page = page, .pos = BATCH_HEAD, .pages = 1};
    if (raft__batch_head_at(batch, npages, kind, number, page, &w->head)) return false;
    w->outlined = kind == PAGE_PAYLOAD && !w->head.records && w->head.npages == 1;
    if (w->outlined && !follow_outline(w, npages - page)) return false;
    while (w->pages < w->head.npages && is_intact(w, w->pages)) w->pages++;
    w->whole = w->pages == w->head.npages;
    return true;
}

static bool next_record(struct batch_walk *w)
{
    if (w->records++ >= w->head.records || w->head.bytes - w->pos < RECORD_HEAD) return false;
    if (w->outlined) {
        check(raft__outline_get(w->batch, w->records - 1, &w->rest));
        w->rest_pos = w->pos + RECORD_HEAD;
        w->pos = w->rest_pos + w->rest.len;
        return true;
    }
    if (!is_intact(w, w->pos / PAGE_DATA) || !is_intact(w, (w->pos + RECORD_HEAD - 1) / PAGE_DATA)) return false;
    return raft__record_get(w->batch, &w->head, &w->pos, &w->rest, &w->rest_pos) == 0;
}

/* Skips the leading pages of the record that are in this state, and returns their bytes. */
static uint32_t skip(struct batch_walk *w, bool intact)
{
    uint32_t start = w->rest_pos, end = start + w->rest.len;
    while (w->rest_pos < end && is_intact(w, w->rest_pos / PAGE_DATA) == intact)
        w->rest_pos = (uint32_t)min_u64(end, w->rest_pos - w->rest_pos % PAGE_DATA + PAGE_DATA);
    w->rest.off += w->rest_pos - start;
    w->rest.len = end - w->rest_pos;
    return w->rest_pos - start;
}

bool raft__walk_next(struct batch_walk *w, struct record *part, uint32_t *pos)
{
    if (!w->rest.len && !next_record(w)) return false;
    skip(w, false);
    *part = w->rest;
    *pos = w->rest_pos;
    part->len = skip(w, true);
    return true;
}
