/* lock_rig.c - see lock_rig.h. */
#include "tests/sim/lock_rig.h"

#include "kv/lock/rows.h"
#include "kv/store/locks/dormant.h"
#include "kv/store/locks/readers.h"

static void send_change(void *arg, struct kv_call *call)
{
    struct rig_mount *mount = arg;
    mount->changes++;
    if (mount->old && call->op.code == KV_LOCK) {
        call->op.flags &= ~(uint32_t)LOCK_DELEGATE_READS;
        call->op.data.n = LOCK_RECORD_BYTES;
    }
    if (mount->has_dirty_pages && call->op.code == KV_LOCK_RECLAIM)
        mount->reclaim = call;
    else
        kv_call(mount->client, call);
}

static void cancel_change(void *arg, struct kv_call *call) { kv_cancel(((struct rig_mount *)arg)->client, call); }
static uint64_t backlog(void *arg, uint64_t time) { return ((struct rig_mount *)arg)->backlog; }
static void on_confirmed(void *arg) {}
static void on_lock_lost(void *arg, uint32_t pid, uint64_t handle) { ((struct rig_mount *)arg)->holders_fenced++; }

static void on_database_refused(void *arg, uint64_t ino, struct slice holder)
{
    check(slice_eq(holder, slice_str("mount")));
    ((struct rig_mount *)arg)->databases_refused++;
}

static uint64_t track(void *arg, const struct kv_held_lock *held)
{
    struct rig_mount *mount = arg;
    unsigned i = 0;
    if (mount->dying) return 1;
    while (mount->tracked[i].ino) check(++i < RIG_TRACKED);
    mount->tracked[i] = *held;
    return i + 1;
}

static void untrack(void *arg, uint64_t token)
{
    struct rig_mount *mount = arg;
    if (mount->dying) return;
    check(mount->tracked[token - 1].ino);
    mount->tracked[token - 1].ino = 0;
}

static void on_session_lost(void *arg)
{
    struct rig_mount *mount = arg;
    mount->sessions_lost++;
    mount->fences += kv_locks_session_lost(mount->locks);
}

static void start_mount(struct sim_cluster *c, struct rig_mount *mount, bool successor)
{
    const char *addrs[RIG_SERVERS];
    for (unsigned i = 0; i < RIG_SERVERS; i++) addrs[i] = c->servers[i].addr;
    struct clock *clock = sim_clock(c->world, mount->process);
    const struct kv_client_config config = {.addrs = addrs,
                                            .naddrs = RIG_SERVERS,
                                            .name = "mount",
                                            .mount = !successor,
                                            .seed = prng_u64(&c->rng),
                                            .trace = &c->trace,
                                            .session_lost = on_session_lost,
                                            .arg = mount};
    mount->client = kv_client_new(sim_net_door(c->net, mount->process), clock, &config);
    mount->dying = false;
    kv_client_publish(mount->client, &mount->published);
    mount->locks = kv_locks_new(&(struct kv_locks_config){.clock = clock,
                                                          .client = mount->client,
                                                          .send = send_change,
                                                          .cancel = cancel_change,
                                                          .confirmed = on_confirmed,
                                                          .lost = on_lock_lost,
                                                          .backlog = backlog,
                                                          .database_refused = on_database_refused,
                                                          .track = track,
                                                          .untrack = untrack,
                                                          .arg = mount});
}

static void kill_mount(struct sim_cluster *c, struct rig_mount *mount)
{
    sim_kill(c->world, mount->process);
    mount->dying = true;
    kv_locks_free(mount->locks);
    kv_client_free(mount->client);
}

void rig_start(struct rig *rig, uint64_t seed, const char *title)
{
    struct sim_options options;
    sim_options_default(&options, seed);
    options.title = title;
    *rig = (struct rig){.cluster = sim_cluster_new(&options)};
    sim_start_all(rig->cluster);
    for (unsigned i = 0; i < RIG_MOUNTS; i++) {
        rig->mounts[i].process = SIM_CLIENT_PROC + i;
        start_mount(rig->cluster, &rig->mounts[i], false);
    }
    sim_sleep(rig->cluster, 3000);
}

void rig_stop(struct rig *rig)
{
    for (unsigned i = 0; i < RIG_MOUNTS; i++) kill_mount(rig->cluster, &rig->mounts[i]);
    sim_cluster_free(rig->cluster);
}

static void replace_mount(struct rig *rig, unsigned mount, bool successor)
{
    kill_mount(rig->cluster, &rig->mounts[mount]);
    sim_start(rig->cluster->world, rig->mounts[mount].process);
    start_mount(rig->cluster, &rig->mounts[mount], successor);
}

void rig_crash(struct rig *rig, unsigned mount)
{
    struct rig_mount *m = &rig->mounts[mount];
    m->fences++;
    memset(m->tracked, 0, sizeof m->tracked);
    replace_mount(rig, mount, false);
}

void rig_continue(struct rig *rig, unsigned mount)
{
    struct rig_mount *m = &rig->mounts[mount];
    const struct kv_position position = {m->published.session, m->published.next_seq, kv_client_level(m->client)};
    replace_mount(rig, mount, true);
    kv_client_continue(m->client, &position);
}

void rig_restart(struct rig *rig, unsigned mount)
{
    struct rig_mount *m = &rig->mounts[mount];
    rig_continue(rig, mount);
    for (unsigned i = 0; i < RIG_TRACKED; i++)
        if (m->tracked[i].ino) kv_locks_restore(m->locks, &m->tracked[i], i + 1);
    kv_locks_reclaim(m->locks, m->has_dirty_pages || m->restarts++ % 2);
}

void rig_upgrade(struct rig *rig, unsigned mount, struct kv_lock_call **waiting, unsigned count)
{
    struct rig_mount *m = &rig->mounts[mount];
    struct kv_position position;
    struct buf saved = {0};
    check(kv_locks_quiet(m->locks) && kv_client_position(m->client, &position));
    kv_locks_save(m->locks, &saved);
    replace_mount(rig, mount, true);
    kv_client_continue(m->client, &position);
    struct reader in = reader_of(buf_slice(&saved));
    kv_locks_load(m->locks, &in);
    check(reader_done(&in));
    memset(m->tracked, 0, sizeof m->tracked);
    kv_locks_track_all(m->locks);
    for (unsigned i = 0; i < count; i++) check(kv_locks_reattach(m->locks, waiting[i]));
    kv_locks_continue(m->locks);
    buf_free(&saved);
}

void rig_pause(struct rig *rig, unsigned mount, bool on)
{
    sim_pause(rig->cluster->world, rig->mounts[mount].process, on);
}

void rig_cut_off(struct rig *rig, unsigned mount, bool on)
{
    for (unsigned server = 0; server < RIG_SERVERS; server++) {
        sim_cut(rig->cluster->net, server, rig->mounts[mount].process, on);
        sim_cut(rig->cluster->net, rig->mounts[mount].process, server, on);
    }
}

bool rig_is_dormant(const struct rig *rig, unsigned mount)
{
    int leader = sim_leader(rig->cluster);
    check(leader >= 0);
    return kv__is_dormant(kv_server_map(rig->cluster->servers[leader].kv), rig->mounts[mount].published.session);
}

unsigned rig_readers(const struct rig *rig, uint64_t ino)
{
    struct lock_table table = {0};
    unsigned readers = 0;
    int leader = sim_leader(rig->cluster);
    if (leader >= 0) kv__lock_load(kv_server_map(rig->cluster->servers[leader].kv), ino, &table);
    for (unsigned i = 0; i < RIG_MOUNTS; i++)
        if (kv__readers_include(&table, rig->mounts[i].published.session)) readers |= 1U << i;
    kv__lock_table_free(&table);
    return readers;
}

bool rig_has_lock_rows(const struct rig *rig)
{
    const enum lock_row kinds[] = {LOCK_ROW_TABLE, LOCK_ROW_FILE, LOCK_ROW_NOTICE, LOCK_ROW_WAITING};
    int leader = sim_leader(rig->cluster);
    check(leader >= 0);
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        uint64_t id = 0;
        if (kv__lock_next_id(kv_server_map(rig->cluster->servers[leader].kv), kinds[i], &id)) return true;
    }
    uint8_t paths[1 + 2 * ORDERED_MAX] = {LOCK_ROW_WANTED}; /* kv/store/locks/namesakes.c */
    size_t n = 1 + store_ordered(paths + 1, 0);
    n += store_ordered(paths + n, 0);
    struct omap_iter it;
    if (!omap_seek(&it, kv_server_map(rig->cluster->servers[leader].kv), slice_of(paths, n))) return false;
    return omap_iter_key(&it).n > n && memcmp(omap_iter_key(&it).p, paths, n) == 0;
}
