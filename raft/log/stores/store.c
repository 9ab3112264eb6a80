/* store.c - the set of stores: opening, closing, and the timers that drive their directories.
 *
 * While a store may still return, the node does not deny its ranges, so that no member takes them for lost. If it
 * returns with data that the node has replaced, the node verifies the replacements before it deletes that data. The
 * operator accepts an empty store with a file, because an option would also apply to a disk that is unmounted later. */
#include "raft/log/log_priv.h"

#define TICK_NS NS_PER_S
/* A start scans what was written since the last checkpoint. Anything beyond that is left to the background. */
#define START_SCAN_BYTES       (UINT64_C(4) << 30)
#define START_SCAN_CHECKPOINTS 16u

struct store *raft__store_add(struct log *log)
{
    check(log->stores.nknown < STORES_KNOWN_MAX);
    return log->stores.known[log->stores.nknown++] = xcalloc(1, sizeof(struct store));
}

struct store *raft__store_of(const struct log *log, uint64_t seg)
{
    for (uint32_t i = 0; i < log->stores.nknown; i++)
        if (log->stores.known[i]->number == seg >> STORE_NUMBER_SHIFT) return log->stores.known[i];
    return NULL;
}

struct store_dir *raft__store_dir_at(const struct log *log, const char *path)
{
    for (uint32_t i = 0; i < log->cfg.stores.n; i++)
        if (!log->stores.dirs[i].removed && strcmp(log->stores.dirs[i].path, path) == 0) return &log->stores.dirs[i];
    return NULL;
}

void raft__store_touch(struct log *log, const struct store *store)
{
    for (uint32_t i = 0; i < log->nseg; i++)
        if (log->seg[i] && log->seg[i]->store == store) {
            log->seg[i]->rot_index = 0; /* Its readable data may have to move now. */
            raft__seg_touch(log, log->seg[i]);
        }
    raft__gc_wake(log);
    raft__log_wake(log);
}

void raft__store_forget(struct log *log, struct store *store)
{
    struct stores *all = &log->stores;
    uint32_t i = 0;
    check(!store->dir);
    trace_info(log->trace, "log: the store that was in %s is no longer part of this node", store->path);
    raft__store_lose_all(log, store);
    while (all->known[i] != store) i++;
    all->known[i] = all->known[--all->nknown];
    free(store);
    raft__store_list_change(log, NULL);
}

static bool is_complete(const struct store *store) { return store->trusted && store->unscanned == 0; }

/* A checkpoint can be older than the flag `expendable`, and still place data on the store. */
static bool is_awaited(const struct store *store)
{
    return !is_complete(store) && store->generation && !store->retired && (!store->expendable || store->npieces);
}

bool log_awaits_store(const struct log *log)
{
    for (uint32_t i = 0; i < log->stores.nknown; i++)
        if (is_awaited(log->stores.known[i])) return true;
    return false;
}

uint64_t log_adopted_bytes(const struct log *log)
{
    uint64_t bytes = 0;
    for (uint32_t slot = 0; slot < log->nseg; slot++) {
        const struct seg *s = log->seg[slot];
        if (s && s->unscanned && s->store->adopted && raft__seg_answers(s)) bytes += (uint64_t)s->pages * PAGE_BYTES;
    }
    return bytes;
}

const char *log_store_ahead(const struct log *log)
{
    for (uint32_t i = 0; i < log->stores.nknown; i++)
        if (log->stores.known[i]->is_ahead) return log->stores.known[i]->path;
    return NULL;
}

void log_expect_no_later_data(struct log *log)
{
    for (uint32_t i = 0; i < log->stores.nknown; i++) {
        struct store *store = log->stores.known[i];
        if (is_complete(store) || store->horizon || !store->generation || store->retired) continue;
        store->horizon = log->last + 1;
        store->has_own_horizon = true;
        raft__store_list_change(log, store);
    }
}

bool log_may_regain_data(const struct log *log)
{
    for (uint32_t i = 0; i < log->stores.nknown; i++) {
        const struct store *store = log->stores.known[i];
        if (is_awaited(store) && (!store->readable || store->dir->dead || store->unscanned)) return true;
    }
    return false;
}

void log_lacks_nothing(struct log *log)
{
    if (log->stores.changed) return;
    for (uint32_t i = log->stores.nknown; i-- > 0;) {
        struct store *store = log->stores.known[i];
        if (store->trusted) continue;
        if (!store->dir && !store->swept) {
            store->swept = true;
            raft__store_touch(log, store);
        }
        raft__store_set_expendable(log, store, store->npieces == 0);
        if (store->expendable && !store->dir && !raft__store_dir_at(log, store->path)) raft__store_forget(log, store);
    }
}

/* `quorumfs recover` gives the cluster a new id, and may reuse the indexes behind the checkpoint. This horizon
 * applies only if the lineage has none for the store, as after a recovery by release 0.4.0. */
static void follow_cluster(struct log *log)
{
    struct stores *all = &log->stores;
    if (all->list.cluster == log->meta.cluster) return;
    for (uint32_t i = 0; i < all->nknown && all->list.cluster; i++)
        if (!is_complete(all->known[i]) && !all->known[i]->horizon) all->known[i]->horizon = raft__ckpt_index(log) + 1;
    all->list.cluster = log->meta.cluster;
    for (struct store_dir *d = all->dirs; d < all->dirs + log->cfg.stores.n; d++)
        d->probe_due |= !d->store; /* It may be waiting for this cluster, whose data is about to arrive. */
    if (all->nknown) raft__store_list_change(log, NULL);
}

/* ---- timers ---- */

void raft__stores_wake(struct log *log)
{
    if (!log->cfg.stores.inspect) clock_arm(log->clock, &log->stores.soon, 0);
}

void raft__stores_changed(struct log *log)
{
    log->stores.changed |= !log->stores.opening;
    raft__stores_wake(log);
}

static void soon_fired(struct timer *t)
{
    struct log *log = t->arg;
    struct stores *all = &log->stores;
    bool changed = all->changed;
    all->changed = false;
    if (changed && !log->failed && log->cfg.cb.stores_changed) log->cfg.cb.stores_changed(log->cfg.cb.arg);
    for (struct list *l; (l = list_pop_front(&all->refused));) {
        struct disk_io *io = container_of(l, struct disk_io, link);
        io->done(io, -EIO);
    }
    if (log->failed || log->cfg.stores.inspect) return;
    follow_cluster(log);
    for (uint32_t i = 0; i < log->cfg.stores.n; i++) raft__store_dir_advance(&all->dirs[i]);
    raft__store_list_turn(log);
}

static void sync_fired(struct timer *t) { raft__log_wake(t->arg); }

static void tick_fired(struct timer *t)
{
    struct log *log = t->arg;
    if (log->failed) return;
    for (uint32_t i = 0; i < log->cfg.stores.n; i++) {
        struct store_dir *d = &log->stores.dirs[i];
        raft__store_watch(d);
        d->probe_due = true;
        d->scan_ticks = raft__trusted(log) < d->scan_after && !raft__installing(log) ? d->scan_ticks + 1 : 0;
    }
    raft__hot_tick(raft__hot(log));
    raft__space_check(log);
    raft__log_wake(log);
    raft__stores_wake(log);
    clock_arm(log->clock, t, clock_now(log->clock) + TICK_NS);
}

void log_inspect_stores(struct log *log, bool inspect)
{
    log->cfg.stores.inspect = inspect;
    raft__stores_wake(log);
    if (inspect)
        clock_disarm(log->clock, &log->stores.tick);
    else
        clock_arm(log->clock, &log->stores.tick, clock_now(log->clock) + TICK_NS);
}

/* ---- opening and closing ---- */

void raft__store_dir_init(struct store_dir *d, struct log *log, struct log_store_dir dir)
{
    check(strlen(dir.path) < LOG_STORE_PATH_MAX);
    *d = (struct store_dir){.log = log, .path = dir.path, .door = dir.door};
    list_init(&d->ops);
}

void raft__store_dir_free(struct store_dir *d)
{
    raft__store_free_ops(d);
    raft__pages_free(&d->mem);
    buf_free(&d->files);
    buf_free(&d->duplicates);
    free(d->queue);
}

void raft__stores_init(struct log *log)
{
    struct stores *all = &log->stores;
    const struct log_stores_config *config = &log->cfg.stores;
    check(config->n <= LOG_STORES_MAX);
    list_init(&all->refused);
    list_init(&all->outgoing);
    list_init(&all->draining);
    prng_seed(&all->rng, config->seed);
    all->tick = (struct timer){.fire = tick_fired, .arg = log};
    all->soon = (struct timer){.fire = soon_fired, .arg = log};
    all->sync = (struct timer){.fire = sync_fired, .arg = log};
    raft__hot_init(log);
    all->dirs = xcalloc(LOG_STORES_MAX, sizeof *all->dirs);
    for (uint32_t i = 0; i < config->n; i++) raft__store_dir_init(&all->dirs[i], log, config->dirs[i]);
}

static void open_dirs(struct log *log)
{
    for (struct store_dir *d = log->stores.dirs; d < log->stores.dirs + log->cfg.stores.n; d++) {
        d->probe_due = !d->store;
        while (raft__store_dir_next(d)) raft__store_control(d);
        d->probe_due = true;
    }
}

static void open_stores(struct log *log)
{
    struct stores *all = &log->stores;
    follow_cluster(log);
    all->opening = true;
    all->scan_budget = START_SCAN_BYTES + START_SCAN_CHECKPOINTS * log_ckpt_file_bytes(log);
    if (log->cfg.stores.inspect) all->scan_budget = UINT64_MAX; /* An offline tool has no background. */
    open_dirs(log);
    all->adopting = true; /* only now, so that an older copy cannot displace its original */
    open_dirs(log);
    all->opening = false;
    if (log->cfg.stores.inspect) return;
    for (uint32_t i = all->nknown; i-- > 0;) {
        struct store *store = all->known[i];
        if (store->dir || raft__store_dir_at(log, store->path)) continue;
        if (store->retired)
            raft__store_forget(log, store);
        else
            trace_warn(log->trace, "log: store %s: " STORE_NOT_GIVEN, store->path);
    }
    log_inspect_stores(log, false);
}

void raft__stores_open(struct log *log)
{
    struct stores *all = &log->stores;
    for (uint32_t i = 0; i < all->nknown; i++) log->next_no = max_u64(log->next_no, all->known[i]->since + 1);
    if (log->cfg.stores.n || all->nknown) open_stores(log);
    raft__eras_begin(&all->hot->eras, log->next_no, all->hot->era);
}

void raft__stores_free(struct log *log)
{
    struct stores *all = &log->stores;
    clock_disarm(log->clock, &all->tick);
    clock_disarm(log->clock, &all->soon);
    clock_disarm(log->clock, &all->sync);
    for (struct store_dir *d = all->dirs; d < all->dirs + log->cfg.stores.n; d++) raft__store_dir_free(d);
    for (uint32_t i = 0; i < all->nknown; i++) free(all->known[i]);
    raft__pages_free(&all->list.mem);
    free(all->dirs);
    free(all->report);
    raft__hints_free(&all->hot->hints);
    raft__eras_free(&all->hot->eras);
    raft__hot_free(all->hot->files);
    free(all->hot);
}
