/* fetch.c - see fetch.h. */
#include "admin/backup/fetch.h"

#define REQUEST_BYTES ((uint64_t)MIB)

void backup__fetch_add(struct backup__fetch *f, struct slice ranges)
{
    if (f->requested == f->queue.n) f->requested = f->queue.n = 0;
    put_bytes(&f->queue, ranges);
}

static void start_request(struct backup__fetch *f)
{
    struct kv_op op = {.code = KV_SNAPSHOT_READ, .off = f->session, .off2 = f->cmd->archive.index};
    SCOPED_BUF ranges = {0};
    for (unsigned n = 0; n < KV_SNAPSHOT_RANGES_MAX && op.len < REQUEST_BYTES && f->requested < f->queue.n; n++) {
        struct kv_file_range *next = (struct kv_file_range *)(f->queue.p + f->requested);
        uint64_t len = min_u64(next->len, REQUEST_BYTES - op.len);
        kv_file_range_encode(&(struct kv_file_range){next->ino, next->off, len}, &ranges);
        op.len += len;
        next->off += len;
        next->len -= len;
        if (next->len == 0) f->requested += sizeof *next;
    }
    op.data = buf_slice(&ranges);
    kv_request_start(&f->window[f->started++ % FETCH_WINDOW], backup__waiter(f->cmd), &op);
}

int backup__fetch_next(struct backup__fetch *f, uint64_t max, struct slice *out)
{
    if (f->ready.n == 0) {
        while (f->started - f->finished < FETCH_WINDOW && f->requested < f->queue.n) start_request(f);
        check(f->finished < f->started);
        struct kv_request *request = &f->window[f->finished++ % FETCH_WINDOW];
        int err = kv_request_finish(request);
        if (err) return err;
        if (request->data.n != request->call.op.len) return QE_FRAME;
        f->ready = request->reply.data;
    }
    *out = slice_of(f->ready.p, min_u64(f->ready.n, max));
    f->ready = slice_sub(f->ready, out->n, f->ready.n - out->n);
    return 0;
}

void backup__fetch_free(struct backup__fetch *f)
{
    for (unsigned i = 0; i < FETCH_WINDOW; i++) {
        kv_request_finish(&f->window[i]);
        buf_free(&f->window[i].data);
    }
    buf_free(&f->queue);
}
