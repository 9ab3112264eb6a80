/* offline.c - the state of a node that is not running. See kv/proto/recovery.h. */
#include <stdlib.h>

#include "kv/store/at_risk.h"
#include "kv/store/copies.h"
#include "kv/store/forks.h"
#include "kv/store/store.h"

struct kv_offline {
    struct kv__store *store;
};

static int restore_block(void *store, struct slice block) { return kv__restore_block(store, block); }

static int restore(struct kv__store *store, struct log *log)
{
    uint64_t index, term;
    uint32_t blocks;
    if (!log_ckpt_newest(log, &index, &term, &blocks)) return 0;
    kv__restore_begin(store);
    int err = node_checkpoint_load(log, restore_block, store);
    return err ? err : kv__restore_end(store, index);
}

int kv_offline_open(struct log *log, struct kv_offline **out)
{
    struct kv_offline *state = xmalloc(sizeof *state);
    state->store = kv__store_new(&(struct kv__store_cb){0});
    int err = restore(state->store, log);
    if (err) kv_offline_free(state);
    *out = err ? NULL : state;
    return err;
}

void kv_offline_free(struct kv_offline *state)
{
    if (state) kv__store_free(state->store);
    free(state);
}

int kv_offline_apply_cached(struct kv_offline *state, struct log *log, uint64_t index)
{
    struct log_entry e;
    if (!log_cached(log, index, &e)) return -EAGAIN;
    if (!e.data || (e.kind != RAFT_COMMAND && e.kind != RAFT_THIN)) return 0;
    struct blob *command = e.kind == RAFT_THIN ? thin_expand(blob_slice(e.data)) : blob_ref(e.data);
    int err = command ? kv__store_apply(state->store, index, blob_slice(command)) : QE_CORRUPT;
    blob_unref(command);
    return err;
}

int64_t kv_offline_time(const struct kv_offline *state) { return state->store->wall; }

bool kv_offline_is_witness(const struct kv_offline *state, uint64_t id)
{
    return kv__member_flags(state->store->map, id) & MEMBER_WITNESS;
}

enum format_level kv_offline_level(const struct kv_offline *state) { return state->store->level; }

void kv_offline_ranges(const struct kv_offline *state, log_range_fn *emit, void *ctx)
{
    fs_all_ranges(&state->store->fs, emit, ctx);
}

void kv_offline_entry_ranges(const struct kv_offline *state, uint64_t index,
                             void (*emit)(void *ctx, uint32_t off, uint32_t len), void *ctx)
{
    fs_live_ranges(&state->store->fs, index, emit, ctx);
}

bool kv_offline_has_bands(const struct kv_offline *state) { return kv__bands_count(state->store) > 0; }

bool kv_offline_band(const struct kv_offline *state, uint64_t index, struct band *out)
{
    return kv__band_from(state->store->map, index, out) && out->first <= index;
}

bool kv_offline_fork(const struct kv_offline *state, uint64_t cluster, struct kv_fork *out)
{
    struct slice row;
    return kv__fork_get(state->store->map, cluster, &row) == 0 && kv_fork_decode(row, out);
}

void kv_offline_at_risk(const struct kv_offline *state, uint32_t (*lost)(void *ctx, struct fs_loc loc, uint32_t len),
                        void *ctx, struct buf *records)
{
    struct buf position = {0};
    while (kv__at_risk_step(&state->store->fs, lost, ctx, &position, records) == 0) continue;
    buf_free(&position);
}
