/* checkpoint.c - reads the checkpoint of a node that is not running. */
#include "kv/store/store.h"

static int restore_block(void *store, struct slice block) { return kv__restore_block(store, block); }

int kv_checkpoint_ranges(struct log *log, log_range_fn *emit, void *ctx)
{
    uint64_t index, term;
    uint32_t blocks;
    if (!log_ckpt_newest(log, &index, &term, &blocks)) return 0;
    struct kv__store *store = kv__store_new(&(struct kv__store_cb){0});
    kv__restore_begin(store);
    int err = node_checkpoint_load(log, restore_block, store);
    if (!err) kv__restore_ranges(store, emit, ctx);
    kv__restore_cancel(store);
    kv__store_free(store);
    return err;
}
