/* deferred.c - see deferred.h. */
#include "raft/log/deferred.h"

enum { RECORD_BYTES_MIN = 4 * PAGE_DATA };

/* The deferred pages of one record. They are counted from the batch's first page. */
struct page_run {
    struct blob *source;
    const uint8_t *bytes;
    uint32_t first, end;
};

struct deferred {
    struct page_tag tag;
    uint64_t file;
    uint32_t first_page; /* of the batch, in the file */
    uint32_t n;
    struct page_run runs[];
};

uint32_t raft__deferred_add(struct batch *b, const struct record *r, struct blob *source, uint32_t off)
{
    check(!r->len || (uint64_t)off + r->len <= source->n);
    if (r->len < RECORD_BYTES_MIN) return raft__batch_add(b, r, r->len ? source->p + off : NULL);
    const uint8_t *bytes = source->p + off;
    const uint32_t pos = raft__batch_add_head(b, r), n = b->deferred ? b->deferred->n : 0;
    const uint32_t first = raft__stream_pages(pos), end = (pos + r->len) / PAGE_DATA;
    const uint32_t head = first * PAGE_DATA - pos, tail = end * PAGE_DATA - pos;
    raft__stream_put(raft__batch_pages(b), pos, bytes, head);
    raft__stream_put(raft__batch_pages(b), pos + tail, bytes + tail, r->len - tail);
    b->deferred = xrealloc(b->deferred, sizeof *b->deferred + (n + 1) * sizeof *b->deferred->runs);
    b->deferred->runs[n] = (struct page_run){blob_ref(source), bytes + head, first, end};
    b->deferred->n = n + 1;
    return pos;
}

static int compare_page(const void *key, const void *element)
{
    const uint32_t *page = key;
    const struct page_run *run = element;
    return (*page >= run->end) - (*page < run->first);
}

/* Returns the data of a deferred page, and NULL for any other. */
static const uint8_t *source_of(const struct deferred *d, uint32_t page)
{
    const struct page_run *run = d ? bsearch(&page, d->runs, d->n, sizeof *d->runs, compare_page) : NULL;
    return run ? run->bytes + (size_t)(page - run->first) * PAGE_DATA : NULL;
}

void raft__deferred_seal(struct batch *b, uint32_t padded, enum page_kind kind, uint64_t number, uint32_t first,
                         struct batch_head *h)
{
    const struct page_tag tag = {.seq = h->seq, .kind = kind};
    raft__batch_put_head(b, h);
    for (uint32_t page = 0; page < h->npages; page++)
        if (!source_of(b->deferred, page)) raft__batch_seal_page(b, padded, tag, number, first, page);
    if (!b->deferred) return;
    b->deferred->tag = tag;
    b->deferred->file = number;
    b->deferred->first_page = first;
}

static void build_pages(void *batch, struct work_part part)
{
    const struct batch *b = batch;
    const struct deferred *d = b->deferred;
    for (uint32_t at = part.at; at < part.at + part.n; at += PAGE_BYTES) {
        uint8_t *to = part.p + (at - part.at);
        const uint32_t page = at / PAGE_BYTES;
        const uint8_t *source = page < b->lead ? NULL : source_of(d, page - b->lead);
        if (source) {
            raft__stream_put(to, 0, source, PAGE_DATA);
            raft__page_seal(to, d->tag, d->file, d->first_page + page - b->lead, PAGE_DATA);
        } else if (to != b->mem.p + at) {
            memcpy(to, b->mem.p + at, PAGE_BYTES);
        }
    }
}

struct byte_work raft__deferred_work(struct batch *b)
{
    return (struct byte_work){b->deferred ? build_pages : NULL, b};
}

void raft__deferred_get(const struct deferred *deferred, const uint8_t *pages, uint32_t pos, uint8_t *to, uint32_t n)
{
    for (uint32_t step; n; pos += step, to += step, n -= step) {
        const uint8_t *source = source_of(deferred, pos / PAGE_DATA);
        step = (uint32_t)min_u64(n, PAGE_DATA - pos % PAGE_DATA);
        if (source)
            memcpy(to, source + pos % PAGE_DATA, step);
        else
            raft__stream_get(pages, pos, to, step);
    }
}

void raft__deferred_free(struct batch *b)
{
    for (uint32_t i = 0; b->deferred && i < b->deferred->n; i++) blob_unref(b->deferred->runs[i].source);
    free(b->deferred);
    b->deferred = NULL;
}
