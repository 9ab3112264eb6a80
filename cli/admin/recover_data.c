/* recover_data.c - see recover_data.h. */
#include "cli/admin/recover_data.h"

#include <stdlib.h>

#include "kv/kv.h"

#define RUN_BYTES     (1u * MIB)
#define STORING_BYTES (16u * MIB)

struct transfer {
    struct recover_data *r;
    uint64_t storing; /* bytes that are not durable yet */
    int err, read_err;
    bool reading;
};

static bool has_failed(const struct transfer *t) { return t->err || *t->r->log_error; }

static void was_read(struct log_read *read, int err)
{
    struct transfer *t = read->arg;
    t->reading = false;
    t->read_err = err;
    io_loop_stop(t->r->loop);
}

static void was_stored(struct log_store *store, int err)
{
    struct transfer *t = store->arg;
    t->storing -= store->data->n;
    if (err) t->err = err;
    blob_unref(store->data);
    free(store);
    io_loop_stop(t->r->loop);
}

static void await_stores(struct transfer *t, uint64_t limit)
{
    while (t->storing > limit && !*t->r->log_error) io_loop_run(t->r->loop);
}

/* Returns false if the source cannot read the range. */
static bool copy_range(struct transfer *t, struct log *source, struct node_range range)
{
    struct blob *data = blob_new(range.n);
    struct log_read read = {
        .index = range.index, .off = range.off, .n = range.n, .p = data->p, .done = was_read, .arg = t};
    t->reading = true;
    log_read(source, &read);
    while (t->reading && !*t->r->log_error) io_loop_run(t->r->loop);
    if (t->reading) return false; /* the disk may still write to the buffer */
    if (t->read_err) {
        blob_unref(data);
        return false;
    }
    struct log_store *store = xmalloc(sizeof *store);
    *store = (struct log_store){.index = range.index, .off = range.off, .data = data, .done = was_stored, .arg = t};
    t->storing += range.n;
    log_store(t->r->target, store);
    await_stores(t, STORING_BYTES);
    return true;
}

/* Handles a prefix of a range that the target lacks, and returns its length. An entry that a source does not know to be
 * committed may differ from the cluster's. */
static uint32_t complete_prefix(struct transfer *t, struct node_range range)
{
    struct recover_data *r = t->r;
    for (unsigned i = 0; i < r->nsources && !has_failed(t); i++) {
        bool here;
        if (range.index > log_sure(r->sources[i])) continue;
        range.n = log_run(r->sources[i], &(struct log_read){.index = range.index}, range.off, range.n, &here);
        if (!here || (r->copy && !copy_range(t, r->sources[i], range))) continue;
        r->found += range.n;
        return range.n;
    }
    r->absent += range.n;
    return range.n;
}

static void complete_range(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    struct transfer *t = ctx;
    for (uint32_t end = off + len, run; off < end && !has_failed(t); off += run) {
        bool here;
        run = (uint32_t)min_u64(end - off, RUN_BYTES);
        run = log_run(t->r->target, &(struct log_read){.index = index}, off, run, &here);
        if (!here) run = complete_prefix(t, (struct node_range){index, off, run});
    }
}

int recover_data(struct recover_data *r)
{
    struct transfer t = {.r = r};
    r->found = r->absent = 0;
    struct kv_offline *state;
    int err = kv_offline_open(r->target, &state);
    if (!err) kv_offline_ranges(state, complete_range, &t);
    kv_offline_free(state);
    await_stores(&t, 0);
    if (err) return err;
    return t.err ? t.err : *r->log_error;
}
