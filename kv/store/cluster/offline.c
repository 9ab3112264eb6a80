/* offline.c - the state of a node that is not running. See kv/proto/recovery.h and kv/offline.h. */
#include "kv/offline.h"

#include <stdlib.h>

#include "fs/snapshots/of_volume.h"
#include "kv/proto/quota.h"
#include "kv/store/snapshots/volume_snapshots.h"
#include "kv/store/space/at_risk.h"
#include "kv/store/space/copies.h"
#include "kv/store/data/file_data.h"
#include "kv/store/cluster/forks.h"
#include "kv/store/identities/machines.h"
#include "kv/store/leases/kept.h"
#include "kv/store/query.h"
#include "kv/store/standbys/site.h"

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

bool kv_offline_band_from(const struct kv_offline *state, uint64_t index, struct band *out)
{
    return kv__band_from(state->store->map, index, out);
}

bool kv_offline_band_at(const struct kv_offline *state, uint64_t index, uint32_t off, struct band *out)
{
    return kv__band_of_range(&state->store->fs, (struct fs_loc){index, off}, out);
}

bool kv_offline_band(const struct kv_offline *state, uint64_t index, struct band *out)
{
    return kv_offline_band_from(state, index, out) && out->first <= index;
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

/* ---- reading the tree ---- */

static void put_settings(const struct fs *fs, uint64_t account, struct buf *out)
{
    struct kv_quota entry = {0};
    if (fs_account_get(fs, account, &entry.account) && entry.account.limit.given) kv_quota_encode(&entry, out);
}

static void answer(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    const struct fs *fs = &st->fs;
    kv__query_blank(st, res);
    if (op->code == KV_QUOTA_GET) {
        put_settings(fs, fs_volume_of(fs, op->ino), &res->data);
    } else if (op->code == KV_KEPT_LIST) {
        kv__kept_query(st, 0, op, res);
    } else if (op->code == KV_QUOTA_LIST) {
        for (uint64_t id = op->off; (id = fs_account_next(fs, id));) put_settings(fs, id, &res->data);
    } else if ((op->code == KV_SNAPSHOT_SCAN || op->code == KV_SNAPSHOT_READ) && !(op->off & KV_SNAPSHOT_NAMED)) {
        int status = kv__tree_query(st, fs, op, res);
        res->reply.status = status;
    } else {
        do kv__query(st, op, &(struct kv_statfs){0}, res);
        while (res->more);
    }
}

void kv_offline_query(const struct kv_offline *state, const struct kv_op *op, struct kv_offline_answer *out)
{
    struct kv__result *res = xmalloc(sizeof *res);
    *res = (struct kv__result){.data = out->data};
    answer(state->store, op, res);
    res->reply.data = buf_slice(&res->data);
    const uint32_t count = kv__piece_portion(res, 0, UINT32_MAX);
    *out = (struct kv_offline_answer){res->reply, res->data, kv__piece_reads(res, 0, count, NULL, NULL), count, res};
}

void kv_offline_finish(struct kv_offline_answer *answer, fs_expand_fn *expand, kv__read_fn *read, void *ctx)
{
    struct kv__result *res = answer->gaps;
    int err = answer->reply.status;
    for (uint32_t i = 0; !err && i < answer->nreads; i++) {
        if (answer->reads[i].n) err = read(ctx, kv__piece_range(&res->pieces[i]), answer->reads[i].p);
        if (!err) err = kv__piece_finish(res, i, &answer->reads[i], expand, NULL);
    }
    if (!err) err = kv__result_fill(res, answer->nreads, expand, read, ctx);
    if (err && !answer->reply.status) answer->reply.status = -EIO;
    res->data = (struct buf){0};
    kv__result_free(res);
    free(res);
    free(answer->reads);
}

void kv_offline_snapshots(const struct kv_offline *state, struct slice key, struct buf *out)
{
    for (struct fs_snapshot s = {0}; fs_snapshot_next(&state->store->fs, s.id, &s);)
        if (s.kind != KV_SNAPSHOT_HIDDEN) buf_append(out, &s, sizeof s);
    const uint64_t volume = kv__volume_snapshots_subject(&state->store->fs, &(struct kv_op){.name = key});
    for (struct fs_snapshot s = {0}; volume && fs_volume_snapshot_next(&state->store->fs, volume, s.id, &s);)
        buf_append(out, &s, sizeof s);
}

bool kv_offline_has_rival(const struct kv_offline *state, const struct fs_snapshot *own)
{
    return kv__volume_snapshot_has_rival(&state->store->fs, own);
}

bool kv_offline_has_snapshots(const struct kv_offline *state) { return state->store->fs.last.id; }

bool kv_offline_is_standby(const struct kv_offline *state, uint32_t *latest)
{
    *latest = kv__site_state(state->store).base.id;
    return state->store->site == KV_SITE_STANDBY;
}

bool kv_offline_may_use_tls(const struct kv_offline *state)
{
    return state->store->level < LEVEL_0_4 || kv__machine_next(state->store, &(struct kv_machine){0});
}

struct range_sink {
    log_range_fn *emit;
    void *ctx;
};

static bool pass_extent(void *sink, uint64_t ino, const struct fs_piece *extent)
{
    const struct range_sink *s = sink;
    s->emit(s->ctx, extent->loc.index, extent->loc.off, fs_piece_stored(extent).bytes);
    return true;
}

void kv_offline_retained(const struct kv_offline *state, log_range_fn *emit, void *ctx)
{
    struct fs_extent_at at = {.ino = FS_INO_RETAINED};
    while (fs_some_extents(&state->store->fs, &at, UINT32_MAX, pass_extent, &(struct range_sink){emit, ctx})) continue;
}

bool kv_offline_compression(const struct kv_offline *state) { return fs_compression(&state->store->fs); }

int kv_offline_check(const struct kv_offline *state, struct buf *why) { return fs_check(&state->store->fs, why); }

/* ---- commands ---- */

void kv_command_file_data(struct slice command, thin_omit_fn *omit, void *ctx)
{
    kv__batch_file_data(command, omit, ctx);
}

int64_t kv_command_time(struct slice start)
{
    struct reader records;
    int64_t wall;
    uint64_t cluster;
    uint32_t count;
    return kv__batch_open(start, &wall, &cluster, &count, &records) ? 0 : wall;
}
