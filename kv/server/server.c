/* server.c - one node's server: creates the store and the node, joins them, and keeps their time.
 *
 * Happy path of a change: frame (serve.c) -> batch -> log (propose.c) -> apply (store.c) -> answer. Of a query: frame
 * -> permission of the node -> map (query.c) -> payload (answer.c) -> answer.
 *
 * Failures: what the disk or the state's digest makes impossible comes as fatal() and stops the process. A leader
 * that is deposed sends all who wait to the new one. Recovery that fails is reported by kv_server_new with a text for
 * the user. */
#include "kv/server/cluster/admin.h"
#include "kv/server/cluster/advice.h"
#include "kv/server/data/any_node.h"
#include "kv/server/cluster/clients.h"
#include "kv/server/cluster/upgrade.h"
#include "kv/server/data/defrag.h"
#include "kv/server/watches/feed.h"
#include "kv/server/space/quotas.h"
#include "kv/server/locks/locks.h"
#include "kv/server/server.h"

#include "fs/data/parity_mark.h"
#include "kv/server/identities/access.h"
#include "kv/server/space/claims.h"
#include "kv/server/identities/enroll.h"
#include "kv/server/space/lost.h"
#include "kv/server/identities/machines.h"
#include "kv/server/space/memory.h"
#include "kv/server/space/scans.h"
#include "kv/server/snapshots/snapshots.h"
#include "kv/server/space/space.h"
#include "kv/server/data/stage.h"
#include "kv/server/watches/watch.h"
#include "kv/space/place.h"
#include "kv/store/space/copies.h"
#include "kv/store/data/file_data.h"
#include "raft/log/space/grouping.h"
#include "raft/log/stores/store_change.h"

#include <stdlib.h>

#define STOP_NS (1 * NS_PER_S)
#define UNPIN_PAUSE_NS (5 * NS_PER_MS)

struct kv__stop {
    struct timer timer;
    void (*done)(void *arg);
    void *arg;
};

/* ---- ended pins ---- */

static void unpin(struct kv_server *s)
{
    if (!kv__pins_releasing(s->store)) return;
    kv__pins_release_step(s->store);
    clock_arm(s->clock, &s->unpin, clock_now(s->clock) + UNPIN_PAUSE_NS);
}

static void unpin_fired(struct timer *t) { unpin(t->arg); }

/* ---- what the node calls ---- */

static void sm_role(void *arg, enum raft_role role, uint64_t term, uint64_t leader);

/* Follows the level of the store, which an entry or a snapshot may have raised. */
static void follow_level(struct kv_server *s)
{
    node_raise_level(s->node, s->store->level);
    if (s->leading || !node_formats(s->node).caught_up) return;
    if (s->store->level >= LEVEL_FLOOR) sm_role(s, RAFT_LEADER, s->term, s->config.node.id);
    else kv__upgrade_to_floor(s);
}

static void sm_apply(void *arg, uint64_t index, uint64_t term, struct slice data)
{
    kv__propose_apply(arg, index, term, data);
}

static void sm_applied(void *arg, uint64_t index)
{
    struct kv_server *s = arg;
    s->store->local.as_of = index;
    kv__access_refresh(s);
    follow_level(s);
    kv__admin_soon(s);
    kv__tell_members(s);
    if (kv__propose_has_queue(s)) kv__propose_flush(s);
    kv__blocked_applied(s);
    if (kv__watch_count(s)) kv__watch_pump_all(s);
    kv__locks_wake(s);
    kv__feed_wake(s);
    kv__place_applied(s->place);
    kv__memory_applied(s);
    unpin(s);
    kv__flow_turn(s);
}

static void *sm_snap_begin(void *arg) { return kv__snap_begin(((struct kv_server *)arg)->store); }
static uint64_t sm_bytes(void *arg) { return omap_bytes(((struct kv_server *)arg)->store->map); }
static void sm_restore_begin(void *arg) { kv__restore_begin(((struct kv_server *)arg)->store); }
static int sm_restore_block(void *arg, struct slice block)
{
    struct kv_server *s = arg;
    if (kv__memory_lacks_second_map(s)) kv__restore_keep_outline(s->store);
    return kv__restore_block(s->store, block);
}

static int reload_block(void *store, struct slice block) { return kv__restore_block(store, block); }

static int sm_restore_end(void *arg, uint64_t index)
{
    struct kv_server *s = arg;
    kv__place_reset(s->place);
    int err = kv__restore_again(s->store) ? node_checkpoint_load(node_log(s->node), reload_block, s->store) : 0;
    return err ? err : kv__restore_end(s->store, index);
}
static void sm_restore_cancel(void *arg) { kv__restore_cancel(((struct kv_server *)arg)->store); }
static uint64_t sm_digest(void *arg) { return kv__store_digest(((struct kv_server *)arg)->store); }

static void sm_restore_ranges(void *arg, void (*emit)(void *ctx, uint64_t index, uint32_t off, uint32_t len), void *ctx)
{
    kv__restore_ranges(((struct kv_server *)arg)->store, emit, ctx);
}

static void sm_live_ranges(void *arg, uint64_t index, void (*emit)(void *ctx, uint32_t off, uint32_t len), void *ctx)
{
    fs_live_ranges(&((struct kv_server *)arg)->store->fs, index, emit, ctx);
}

static bool sm_band_from(void *arg, uint64_t index, struct band *out)
{
    const struct kv__store *st = ((struct kv_server *)arg)->store;
    return index < kv__bands_open_first(st) && kv__band_from(st->map, index, out);
}

static bool sm_restore_band_from(void *arg, uint64_t index, struct band *out)
{
    return kv__band_from(kv__restore_map(((struct kv_server *)arg)->store), index, out);
}

static bool sm_is_marked(void *arg, uint64_t index, uint32_t off)
{
    return fs_is_marked(&((struct kv_server *)arg)->store->fs, (struct fs_loc){index, off});
}

static bool sm_restore_is_marked(void *arg, uint64_t index, uint32_t off)
{
    return kv__restore_is_marked(((struct kv_server *)arg)->store, (struct fs_loc){index, off});
}

static uint32_t sm_restore_min_copies(void *arg)
{
    const struct kv_server *s = arg;
    return s->config.manual_bands ? 1 : kv__copies_load(kv__restore_map(s->store)).min;
}

static void sm_role(void *arg, enum raft_role role, uint64_t term, uint64_t leader)
{
    struct kv_server *s = arg;
    bool leads = role == RAFT_LEADER && s->store->level >= LEVEL_FLOOR;
    if (role == RAFT_LEADER && !leads) leader = 0; /* Clients wait, as they do during an election. */
    bool lost = s->leading && (!leads || term != s->term);
    bool won = leads && (!s->leading || term != s->term);
    s->leading = leads;
    s->term = term;
    s->leader = leader;
    kv__advice_update(s);
    kv__sender_role_changed(s);
    kv__place_role(s->place, leads, leader != 0);
    if (won) {
        kv__times_elected(s);
        kv__orphans_elected(s);
    }
    if (won || lost) {
        kv__defrag_reset(s);
        kv__leases_reset(s);
        kv__blocked_reset(s);
        kv__place_reset(s->place);
    }
    if (lost) {
        kv__propose_orphan(s);
        kv__watch_orphan(s);
        kv__orphans_redirect(s);
        kv__locks_reset(s);
    }
    kv__admin_soon(s);
    if (!leads && s->stop) clock_arm(s->clock, &s->stop->timer, 0);
}

static void sm_relayed(void *arg)
{
    struct kv_server *s = arg;
    clock_arm(s->clock, &s->turn, 0);
}

static void sm_fatal(void *arg, int err, const char *text)
{
    struct kv_server *s = arg;
    s->config.fatal(s->config.fatal_arg, err, text);
}

static void store_wrote(void *arg, const struct log_file_write *write)
{
    struct node *node = ((struct kv_server *)arg)->node;
    if (write->range.file && !write->rewrites) node_note_file(node, write->index, write->off, write->len, write->range.file);
    log_hot_note_write(node_log(node), write);
}

static void store_live(void *arg, uint64_t index, int64_t delta)
{
    struct kv_server *s = arg;
    node_live_add(s->node, index, delta);
    kv__admit_note_live(s, delta);
    if (delta < 0) kv__place_data_died(s->place, (uint64_t)-delta);
    else kv__place_data_added(s->place, (uint64_t)delta);
}

static void store_band(void *arg, const struct band *band)
{
    struct kv_server *s = arg;
    node_band_changed(s->node, band);
    kv__place_band_changed(s->place, band->last);
}

static void store_supplied(void *arg, struct node_range range, const uint8_t *bytes)
{
    node_supply(((struct kv_server *)arg)->node, range, bytes);
}

static void store_replies_with(void *arg, struct node_range range) { node_linger(((struct kv_server *)arg)->node, range); }

/* ---- time ---- */

static void turn_fired(struct timer *t)
{
    struct kv_server *s = t->arg;
    kv__propose_flush(s);
    kv__flow_turn(s);
    kv__flow_release(s, kv__query_release_held);
}

static void tick_fired(struct timer *t)
{
    struct kv_server *s = t->arg;
    clock_arm(s->clock, t, clock_now(s->clock) + KV_TICK_NS);
    follow_level(s);
    kv__access_refresh(s);
    kv__serve_tick(s);
    kv__clients_tick(s);
    kv__lost_tick(s);
    kv__leases_tick(s);
    kv__locks_tick(s);
    kv__propose_tick(s);
    kv__defrag_tick(s);
    kv__snapshots_tick(s);
    kv__quotas_tick(s);
    kv__machines_tick(s);
    kv__orphans_tick(s);
    kv__admit_tick(s);
    kv__memory_tick(s);
    node_check_space(s->node);
    kv__advice_update(s);
    kv__place_tick(s->place);
}

/* ---- life ---- */

static struct kv_server *create(struct net *net, struct clock *clock, const struct kv_server_config *config)
{
    struct kv_server *s = xcalloc(1, sizeof *s);
    s->net = net;
    s->clock = clock;
    s->config = *config;
    if (!s->config.clients_max) s->config.clients_max = KV_CLIENTS_MAX;
    if (!s->config.strangers_max) s->config.strangers_max = KV_STRANGERS_MAX;
    s->trace = config->trace;
    if (!s->config.node.addr[0] && strlen(config->listen) < ADDR_MAX)
        memcpy(s->config.node.addr, config->listen, strlen(config->listen) + 1);
    s->turn = (struct timer){.fire = turn_fired, .arg = s};
    s->tick = (struct timer){.fire = tick_fired, .arg = s};
    s->unpin = (struct timer){.fire = unpin_fired, .arg = s};
    kv__serve_init(s);
    kv__flow_init(s);
    kv__times_init(s);
    kv__propose_init(s);
    kv__stage_init(s);
    kv__query_init(s);
    kv__any_node_init(s);
    kv__lost_init(s);
    kv__admit_init(s);
    kv__memory_init(s);
    kv__quotas_init(s);
    kv__blocked_init(s);
    kv__clients_init(s);
    kv__scans_init(s);
    kv__advice_init(s);
    kv__watch_init(s);
    kv__leases_init(s);
    kv__admin_init(s);
    struct kv__store_cb cb = {.arg = s, .live = store_live, .band = store_band, .outcome = kv__propose_outcome,
                              .wrote = store_wrote, .supplied = store_supplied,
                              .replies_with = store_replies_with, .is_silent = kv__locks_is_silent,
                              .promise_ns = kv__locks_promise_ns};
    s->store = kv__store_new(&cb);
    kv__space_init(s, kv__snapshots_expendable_data);
    kv__orphans_init(s);
    kv__snapshots_init(s);
    kv__defrag_init(s);
    return s;
}

static int start(struct kv_server *s, struct disk *disk, struct buf *why)
{
    struct node_sm sm = {
        .arg = s,
        .apply = sm_apply,
        .applied = sm_applied,
        .snap_begin = sm_snap_begin,
        .snap_next = kv__snap_next,
        .snap_copy = kv__snap_copy,
        .snap_end = kv__snap_end,
        .bytes = sm_bytes,
        .restore_begin = sm_restore_begin,
        .restore_block = sm_restore_block,
        .restore_end = sm_restore_end,
        .restore_cancel = sm_restore_cancel,
        .restore_ranges = sm_restore_ranges,
        .live_ranges = sm_live_ranges,
        .role = sm_role,
        .digest = sm_digest,
        .fatal = sm_fatal,
        .relayed = sm_relayed,
        .band_from = sm_band_from,
        .restore_band_from = sm_restore_band_from,
        .is_marked = sm_is_marked,
        .restore_is_marked = sm_restore_is_marked,
        .restore_min_copies = sm_restore_min_copies,
        .claims = kv__claims_propose,
        .file_data = kv__batch_file_data,
    };
    int err = node_new(disk, s->net, s->clock, &s->config.node, &sm, &s->node, why);
    if (err) {
        s->node = NULL;
        return err;
    }
    kv__access_refresh(s);
    kv__memory_tick(s);
    err = net_listen(s->net, s->config.listen, kv__serve_accept, s);
    if (!err) return 0;
    static const char text[] = "cannot listen on ";
    buf_append(why, text, sizeof text - 1);
    buf_append(why, s->config.listen, strlen(s->config.listen));
    buf_append(why, ": ", 2);
    buf_append(why, err_text(err), strlen(err_text(err)));
    return err;
}

int kv_server_new(struct disk *disk, struct net *net, struct clock *clock, const struct kv_server_config *config,
                  struct kv_server **out, struct buf *why)
{
    struct kv_server *s = create(net, clock, config);
    int err = start(s, disk, why);
    if (err) {
        kv_server_free(s);
        return err;
    }
    clock_arm(clock, &s->tick, clock_now(clock) + KV_TICK_NS);
    *out = s;
    return 0;
}

void kv_server_free(struct kv_server *s)
{
    if (!s) return;
    struct node *node = s->node;
    clock_disarm(s->clock, &s->tick);
    if (s->stop) clock_disarm(s->clock, &s->stop->timer);
    net_revocations(s->net, NULL, NULL);
    kv__admin_free(s);
    kv__joins_free(s);
    kv__serve_free(s);
    s->leading = false;
    kv__place_role(s->place, false, false);
    s->node = NULL;
    node_free(node);
    kv__propose_drop_all(s);
    kv__defrag_free(s);
    kv__snapshots_free(s);
    kv__quotas_free(s);
    kv__admit_free(s);
    kv__memory_free(s);
    kv__blocked_free(s);
    kv__query_free_all(s);
    kv__leases_free(s);
    kv__lost_free(s);
    kv__advice_free(s);
    kv__locks_reset(s);
    check(list_empty(&s->conns));
    clock_disarm(s->clock, &s->turn);
    clock_disarm(s->clock, &s->unpin);
    kv__store_free(s->store);
    kv__place_free(s->place);
    kv__scans_free(s);
    kv__clients_free(s);
    kv__watch_free(s);
    kv__orphans_free(s);
    kv__any_node_free(s);
    kv__stage_free(s);
    kv__propose_free(s);
    kv__times_free(s);
    kv__flow_free(s);
    kv__sender_free(s);
    free(s->stop);
    free(s);
}

static void stop_fired(struct timer *t)
{
    struct kv_server *s = t->arg;
    void (*done)(void *arg) = s->stop->done;
    s->stop->done = NULL;
    if (done) done(s->stop->arg);
}

void kv_server_stop(struct kv_server *s, void (*done)(void *arg), void *arg)
{
    check(!s->stop);
    s->stop = xmalloc(sizeof *s->stop);
    *s->stop = (struct kv__stop){.timer = {.fire = stop_fired, .arg = s}, .done = done, .arg = arg};
    struct raft_member members[RAFT_PEERS_MAX];
    bool alone = !s->leading || node_members(s->node, members) <= 1;
    clock_arm(s->clock, &s->stop->timer, alone ? 0 : clock_now(s->clock) + STOP_NS);
    if (!alone) node_transfer(s->node, 0);
}

struct node *kv_server_node(struct kv_server *s) { return s->node; }
struct omap *kv_server_map(struct kv_server *s) { return s->store->map; }
