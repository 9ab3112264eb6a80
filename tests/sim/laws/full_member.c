/* full_member.c - see full_member.h. */
#include "tests/sim/laws/full_member.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "kv/store/store.h"
#include "sim/check/check_log.h"
#include "sim/check/losses.h"
#include "sim/check/remains.h"
#include "tests/sim/laws/survivors.h"

struct trial {
    const struct sim_server *server;
    const struct ranges *documents;
    struct sim_remains remains;
    const struct kv_offline *state;
    const struct fs *snapshot;
    uint64_t committed;
    struct laws_recovery result;
};

static bool is_coded_film(const struct trial *t, struct node_range range)
{
    struct band band;
    return kv_offline_band(t->state, range.index, &band) && band.kept_code.mixed && !sim_overlaps(t->documents, range);
}

static void note_assignment(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    struct trial *t = ctx;
    struct band band;
    if (kv_offline_band(t->state, index, &band) &&
        (band_k_for(&band.kept_code, false) || !band_owed_by(&band, t->server->at + 1)))
        t->result.assigned_all = false;
}

/* An entry that no server has applied yet is only checked for being readable. */
static void compare(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    struct trial *t = ctx;
    struct sim_checks *checks = t->server->cluster->checks;
    if (is_coded_film(t, (struct node_range){index, off, len})) return;
    uint8_t *bytes = xmalloc(len);
    bool intact = sim_remains_read(&t->remains, (struct node_range){index, off, len}, bytes) == 0;
    if (intact && index <= min_u64(t->committed, sim_applied_last(checks)))
        intact = memcmp(bytes, sim_applied_at(checks, index)->data->p + off, len) == 0;
    free(bytes);
    t->result.intact_bytes += intact ? len : 0;
    t->result.unreadable_bytes +=
        intact || sim_is_lost(t->server->cluster, (struct node_range){index, off, len}) ? 0 : len;
}

static void find_extent(void *trial, const struct fs_piece *p)
{
    struct trial *t = trial;
    const struct node_range range = {p->loc.index, p->loc.off, fs_piece_stored(p).bytes};
    if (p->kind == FS_PIECE_LOG && t->result.has_whole_snapshot)
        t->result.has_whole_snapshot =
            sim_remains_have(&t->remains, range, sim_applied_at(t->server->cluster->checks, range.index)->data->p);
}

static bool find_file(void *trial, struct slice name, const struct fs_attr *attr)
{
    struct trial *t = trial;
    if (S_ISDIR(attr->mode))
        fs_readdir(t->snapshot, attr->ino, (struct slice){0}, find_file, t);
    else
        fs_read(t->snapshot, attr->ino, 0, KV_DATA_MAX, find_extent, t);
    return t->result.has_whole_snapshot;
}

static void find_whole_snapshot(struct trial *t)
{
    const struct sim_checks *checks = t->server->cluster->checks;
    struct kv__store *store = kv__store_new(&(struct kv__store_cb){0});
    const struct fs *fs = &store->fs;
    for (uint64_t i = 1; i <= min_u64(t->result.index, t->committed); i++)
        if (sim_applied_at(checks, i)->data)
            check(kv__store_apply(store, i, blob_slice(sim_applied_at(checks, i)->data)) == 0);
    struct fs_view view;
    for (struct fs_snapshot s = {0}; !t->result.has_whole_snapshot && fs_snapshot_next(fs, s.id, &s);) {
        if (s.kind == KV_SNAPSHOT_MANUAL) continue;
        fs_view_open(&view, fs, &s, NULL);
        t->snapshot = &(struct fs){.map = view.map, .view = true};
        t->result.has_whole_snapshot = true;
        fs_readdir(t->snapshot, FS_ROOT_INO, (struct slice){0}, find_file, t);
        t->snapshot = NULL;
        fs_view_close(&view);
    }
    kv__store_free(store);
}

static struct survivor *open_copy(struct trial *t, struct laws_survivors *run)
{
    return laws_survivors_add(run, (struct laws_directory){.owner = t->server, t->remains.disk, t->remains.stores});
}

static void recover_copy(struct trial *t, struct laws_survivors *run)
{
    struct survivor *s = open_copy(t, run);
    uint64_t last = s->last;
    t->committed = s->sure;
    run->command.address = t->server->addr;
    run->command.cluster = hash_mix(s->rec.cluster_id) | 1;
    if (recover_continue(&run->command)) sim_fail(t->server->cluster, "law 7: `recover` fails on %s", s->dir);
    t->result.index = s->fork.last;
    t->result.omitted_entries = last - s->fork.last;
    t->state = s->state;
    kv_offline_ranges(s->state, note_assignment, t);
    survivors_close(&run->command.all);
}

/* It judges what the command has left on the disks, as the next start would find it. */
static void read_back(struct trial *t, struct laws_survivors *run)
{
    struct survivor *s = open_copy(t, run);
    check(s->rec.cluster_id == run->command.cluster && s->members.n == 1 && !s->rec.damaged);
    check(survivor_replay(s, s->last) == EXIT_OK);
    t->remains.log = s->log;
    t->state = s->state;
    kv_offline_ranges(s->state, compare, t);
    if (t->result.assigned_all) find_whole_snapshot(t);
    t->remains.log = NULL;
}

struct laws_recovery laws_try_recovery(const struct sim_server *s)
{
    return laws_try_recovery_of(s, &(struct ranges){0});
}

struct laws_recovery laws_try_recovery_of(const struct sim_server *s, const struct ranges *documents)
{
    struct trial t = {.server = s, .documents = documents, .result.assigned_all = true};
    sim_remains_copy(&t.remains, s);
    struct laws_survivors *run = laws_survivors_begin(t.remains.world);
    recover_copy(&t, run);
    read_back(&t, run);
    laws_survivors_end(run, false);
    sim_remains_close(&t.remains);
    return t.result;
}

bool laws_was_assigned_all(const struct sim_server *s, uint64_t index)
{
    struct trial t = {.server = s, .result.assigned_all = true};
    sim_remains_copy(&t.remains, s);
    struct laws_survivors *run = laws_survivors_begin(t.remains.world);
    struct survivor *copy = open_copy(&t, run);
    check(survivor_replay(copy, min_u64(index, copy->last)) == EXIT_OK);
    t.state = copy->state;
    kv_offline_ranges(t.state, note_assignment, &t);
    laws_survivors_end(run, false);
    sim_remains_close(&t.remains);
    return t.result.assigned_all;
}
