/* journal.c - see journal.h. A record: u32 length of the body, u32 CRC32C of the body, body. */
#include "mr/plan/state/journal.h"

#include <stdio.h>
#include <stdlib.h>

#include "mr/util.h"
#include "util/listing.h"

#define JOURNAL_MAX (1024u * MIB)

void mr__piece_code(struct codec c, struct piece *piece)
{
    code_u32(c, piece->map);
    code_u32(c, piece->attempt);
    code_u64(c, piece->bytes);
    code_u64(c, piece->records);
    code_u64(c, piece->run_bytes);
    code_u64(c, piece->pairs);
    codec_expect(c, piece->bytes > 0 && piece->bytes <= INT64_MAX);
}

static void code_entry(struct codec c, struct journal_entry *e)
{
    code_u8(c, e->kind);
    if (e->kind != JOURNAL_DONE) {
        code_u64(c, e->inode);
        codec_expect(c, e->kind == JOURNAL_EPOCH || e->kind == JOURNAL_PUBLISH);
        return;
    }
    code_at_most(c, e->phase, SCHED_REDUCE);
    code_u32(c, e->task);
    code_u32(c, e->attempt);
    code_u64(c, e->digest);
    code_slice16(c, e->holder);
    code_slice32(c, e->counters);
    if (codec_has(c, e->piece.bytes)) mr__piece_code(c, &e->piece);
    codec_expect(c, !e->piece.bytes || (e->piece.map == e->task && e->piece.attempt == e->attempt));
}

void mr__record_put(struct buf *b, struct slice body)
{
    put_u32(b, (uint32_t)body.n);
    put_u32(b, crc32c(0, body.p, body.n));
    put_bytes(b, body);
}

bool mr__record_take(struct slice *in, struct slice *body)
{
    if (in->n < MR_RECORD_HEAD || load_u32(in->p) > in->n - MR_RECORD_HEAD) return false;
    *body = slice_sub(*in, MR_RECORD_HEAD, load_u32(in->p));
    if (crc32c(0, body->p, body->n) != load_u32(in->p + 4)) return false;
    *in = slice_after(*in, MR_RECORD_HEAD + body->n);
    return true;
}

void mr__journal_put(struct buf *b, const struct journal_entry *e)
{
    SCOPED_BUF body = {0};
    ENCODE(code_entry, e, &body);
    mr__record_put(b, buf_slice(&body));
}

static int by_number(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return x < y ? -1 : x > y;
}

static int list_epochs(const char *job, uint32_t **out, size_t *n)
{
    LISTING(d, job);
    *out = NULL;
    *n = 0;
    while (listing_next(&d)) {
        uint32_t no;
        char rest;
        if (sscanf(d.name, "epoch-%u%c", &no, &rest) != 1) continue;
        *out = xrealloc(*out, (*n + 1) * sizeof **out);
        (*out)[(*n)++] = no;
    }
    if (*n) qsort(*out, *n, sizeof **out, by_number);
    return d.err;
}

int mr__journal_read(const char *job, void (*each)(void *arg, const struct journal_entry *e), void *arg)
{
    uint32_t *v;
    size_t n;
    int rc = list_epochs(job, &v, &n);

    for (size_t i = 0; i < n && rc == 0; i++) {
        SCOPED_TEXT path = str_printf("%s/epoch-%u/journal", job, v[i]);
        SCOPED_BUF b = {0};
        struct journal_entry e;
        rc = file_read(path, JOURNAL_MAX, &b);
        if (rc == -ENOENT) rc = 0; /* its coordinator died before it wrote a word */
        for (struct slice all = buf_slice(&b), body;
             rc == 0 && mr__record_take(&all, &body) && DECODE_ALL(code_entry, &e, body);)
            each(arg, &e);
    }
    free(v);
    return rc;
}
