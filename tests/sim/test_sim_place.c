/* Placement with the production code: growth, unequal disks, silent members, drains, a witness and full disks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "kv/server/space/lost.h"
#include "kv/space/place.h"
#include "kv/server/server.h"
#include "kv/server/space/space.h"
#include "kv/store/space/copies.h"
#include "raft/log/space/drop.h"
#include "raft/log/log_priv.h"
#include "raft/node/node_priv.h"
#include "sim/scene.h"
#include "sim/stores.h"

enum { SEGMENT_BYTES = 128 * KIB, VALUE_BYTES = 60000, WIDTH = 4, PATIENCE_MS = 300000, NO_WITNESS = 0 };

/* The values from `first` up to `next` exist. */
static struct {
    struct sim_cluster *c;
    struct kv_client *client;
    unsigned first, next;
    unsigned subject; /* the server that a wait is about */
} rig;

#define REQUIRE(condition) ((condition) ? (void)0 : sim_fail(rig.c, "line %d: %s", __LINE__, #condition))
#define AWAIT(done)        REQUIRE(await(done))

static bool await(bool (*done)(void))
{
    for (unsigned ms = 0; ms < PATIENCE_MS; ms += 100) {
        if (sim_leader(rig.c) >= 0 && done()) return true;
        sim_sleep(rig.c, 100);
    }
    return false;
}

static struct kv_server *leader(void)
{
    for (unsigned ms = 0; sim_leader(rig.c) < 0; ms += 100) {
        REQUIRE(ms < PATIENCE_MS);
        sim_sleep(rig.c, 100);
    }
    return rig.c->servers[sim_leader(rig.c)].kv;
}

static unsigned leading(void) { return (unsigned)leader()->config.node.id - 1; }

static struct kv_copies_status status(void)
{
    struct kv_copies_status out;
    kv__place_status(leader()->place, &out);
    return out;
}

static struct kv_member_copies member(unsigned i)
{
    struct kv_copies_status all = status();
    REQUIRE(kv_copies_member(&all, i + 1));
    return *kv_copies_member(&all, i + 1);
}

static uint64_t disk_used(unsigned i) { return sim_disk_used(rig.c->servers[i].disk); }
static uint64_t live_bytes(void) { return (uint64_t)(rig.next - rig.first) * VALUE_BYTES; }

/* ---- the client ---- */

struct request {
    struct kv_call call;
    int status; /* 1 until the reply */
    uint64_t ino;
    char key[16];
    uint8_t value[VALUE_BYTES];
    struct buf reply;
};
static struct request requests[WIDTH];

static void replied(struct kv_call *call, const struct kv_reply *reply)
{
    struct request *r = call->arg;
    r->status = reply->status < 0 ? reply->status : 0;
    r->ino = reply->attr.ino;
    buf_clear(&r->reply);
    buf_append(&r->reply, reply->data.p, reply->data.n);
}

static void send_op(struct request *r, struct kv_op op)
{
    r->status = 1;
    r->call = (struct kv_call){.op = op, .done = replied, .arg = r};
    kv_call(rig.client, &r->call);
}

static void send_for_value(struct request *r, enum kv_code code, unsigned number)
{
    snprintf(r->key, sizeof r->key, "v%u", number);
    memset(r->value, (int)number, sizeof r->value);
    store_u64(r->value, number);
    struct slice data = code == KV_PUT ? slice_of(r->value, sizeof r->value) : (struct slice){0};
    send_op(r, (struct kv_op){.code = code, .name = slice_str(r->key), .data = data});
}

static int result(struct request *r)
{
    REQUIRE(sim_wait(rig.c, scene_answered, &r->status, PATIENCE_MS));
    return r->status;
}

static int ask(struct kv_op op)
{
    send_op(requests, op);
    return result(requests);
}

/* Writes as fast as the cluster allows. */
static void put(unsigned count)
{
    for (unsigned end = rig.next + count; rig.next < end;) {
        unsigned n = 0;
        while (n < WIDTH && rig.next < end) send_for_value(&requests[n++], KV_PUT, rig.next++);
        while (n) REQUIRE(result(&requests[--n]) == 0);
    }
}

/* Returns the bytes that were written before ENOSPC. */
static uint64_t fill(void)
{
    for (uint64_t bytes = 0;; bytes += VALUE_BYTES, rig.next++) {
        send_for_value(requests, KV_PUT, rig.next);
        if (result(requests) == -ENOSPC) return bytes;
        REQUIRE(requests->status == 0);
    }
}

static void delete_oldest(unsigned count)
{
    while (count--) {
        send_for_value(requests, KV_DELETE, rig.first++);
        REQUIRE(result(requests) == 0);
    }
}

static void verify(void)
{
    for (unsigned i = rig.first; i < rig.next; i++) {
        send_for_value(requests, KV_GET, i);
        REQUIRE(result(requests) == 0);
        REQUIRE(slice_eq(buf_slice(&requests->reply), slice_of(requests->value, VALUE_BYTES)));
    }
}

static struct kv_statfs df(void)
{
    struct kv_statfs out;
    REQUIRE(ask((struct kv_op){.code = KV_STATFS}) == 0 && kv_statfs_decode(buf_slice(&requests->reply), &out) == 0);
    return out;
}

static void set_copies(uint32_t copies, uint32_t min, uint32_t out_after_s)
{
    const struct kv_copies settings = {.copies = copies, .min = min, .out_after_s = out_after_s};
    REQUIRE(ask(kv_op_copies_set(&settings, KV_COPIES_SET_ALL)) == 0);
    sim_sleep(rig.c, 2000);
}

static void administered(struct kv_admin_call *call, int err, struct slice text) { *(int *)call->arg = err; }

static int administer(enum kv_admin_what what, unsigned i)
{
    int err = 1;
    struct kv_admin_call call = {.what = what, .id = i + 1, .wait_ms = 60000, .done = administered, .arg = &err};
    snprintf(call.addr, sizeof call.addr, "%s", leader()->config.listen);
    snprintf(call.member_addr, sizeof call.member_addr, "%s", rig.c->servers[i].addr);
    kv_admin(sim_net_door(rig.c->net, SIM_CLIENT_PROC), sim_clock(rig.c->world, SIM_CLIENT_PROC), &call);
    REQUIRE(sim_wait(rig.c, scene_answered, &err, PATIENCE_MS));
    return err;
}

/* ---- clusters ---- */

/* The list of disk sizes in MiB ends with 0. The first `members` servers form the cluster. `witness` is an id. */
static void begin(struct sim_options o, unsigned members, unsigned witness, const unsigned *disks)
{
    const char *addrs[SIM_SERVERS_MAX];
    for (o.n = 0; disks[o.n];) o.n++;
    o.members = members;
    o.witness = witness;
    o.node.log.segment_bytes = SEGMENT_BYTES;
    rig = (typeof(rig)){.c = sim_cluster_new(&o)};
    for (unsigned i = 0; i < o.n; i++) {
        sim_disk_capacity(rig.c->servers[i].disk, (uint64_t)disks[i] * MIB);
        addrs[i] = rig.c->servers[i].addr;
        if (i < members) sim_server_start(rig.c, i);
    }
    if (!sim_alive(rig.c->world, SIM_CLIENT_PROC)) sim_start(rig.c->world, SIM_CLIENT_PROC);
    const struct kv_client_config config = {.addrs = addrs, .naddrs = members, .name = "writer", .seed = o.seed};
    rig.client =
        kv_client_new(sim_net_door(rig.c->net, SIM_CLIENT_PROC), sim_clock(rig.c->world, SIM_CLIENT_PROC), &config);
    put(1);
    sim_sleep(rig.c, 3000);
}
#define BEGIN(members, witness, ...)                                                                                   \
    begin(scene_options(seed, __func__), members, witness, (const unsigned[]){__VA_ARGS__, 0})

static void end(void)
{
    verify();
    sim_kill(rig.c->world, SIM_CLIENT_PROC);
    kv_client_free(rig.client);
    sim_cluster_free(rig.c);
    for (unsigned i = 0; i < WIDTH; i++) buf_free(&requests[i].reply);
}

static void join(unsigned i)
{
    sim_server_start(rig.c, i);
    REQUIRE(administer(KV_ADMIN_ADD, i) == 0);
    REQUIRE(administer(KV_ADMIN_PROMOTE, i) == 0);
}

static bool is_at_rest(void)
{
    const struct kv__store *store = leader()->store;
    struct kv_copies_status now = status();
    for (struct band b = {0}; kv__band_from(store->map, b.last + 1, &b);)
        if (!band_settled(&b)) return false;
    return now.bands && !now.moving_bytes && kv__bands_open_bytes(store) < SEGMENT_BYTES &&
           now.bytes_by_copies[now.effective] == live_bytes();
}

/* ---- scenarios ---- */

static bool old_disks_have_shrunk(void) { return disk_used(0) + disk_used(1) + disk_used(2) < 3 * live_bytes(); }

static void grows(uint64_t seed)
{
    BEGIN(3, NO_WITNESS, 10, 10, 10, 10, 10);
    set_copies(KV_COPIES_AUTO, 1, 60);
    put(130);
    uint64_t before = df().avail;
    REQUIRE(!status().placing && before < 2 * MIB);
    join(3);
    put(5);
    join(4);
    sim_sleep(rig.c, 3000);
    AWAIT(is_at_rest);
    for (unsigned i = 0; i < 5; i++) assert_in_range(member(i).held_bytes, live_bytes() / 2, live_bytes() * 7 / 10);
    AWAIT(old_disks_have_shrunk);
    REQUIRE(df().total == 50 * MIB / 3 && df().avail > before + 3 * MIB && status().survives == 2);
    end();
}

static void takes_writes_before_the_first_reports(uint64_t seed)
{
    BEGIN(3, NO_WITNESS, 8, 8, 8);
    set_copies(2 + seed % 2, 1, 60);
    sim_end_all(rig.c, SIM_KILLED);
    sim_server_start(rig.c, 0);
    sim_server_start(rig.c, 1);
    REQUIRE(df().avail > 4 * MIB);
    put(10);
    end();
}

static bool has_no_bands(void) { return status().bands == 0; }

/* The writer is much faster than the bands settle. */
static void fills_unequal_disks_and_gets_the_space_back(uint64_t seed)
{
    BEGIN(5, NO_WITNESS, 12, 12, 24, 36, 48);
    set_copies(3, 1, 60);
    struct kv_statfs empty = df();
    REQUIRE(empty.total == 42 * MIB);
    put((unsigned)(empty.avail / VALUE_BYTES));
    fill();
    REQUIRE(live_bytes() > empty.total / 100 * 83);
    AWAIT(is_at_rest);
    REQUIRE(df().avail < MIB);
    delete_oldest(100);
    sim_sleep(rig.c, 3000);
    uint64_t offered = df().avail;
    REQUIRE(offered > 70 * VALUE_BYTES);
    put((unsigned)(offered / VALUE_BYTES));
    delete_oldest(rig.next - rig.first);
    AWAIT(has_no_bands);
    sim_sleep(rig.c, 3000);
    REQUIRE(df().avail + MIB > empty.avail);
    end();
}

static bool subject_holds_nothing(void) { return member(rig.subject).held_bytes == 0; }
static bool subject_has_its_share(void) { return is_at_rest() && member(rig.subject).held_bytes > live_bytes() / 3; }

static void restart_leader(void)
{
    unsigned old = leading();
    sim_server_end(rig.c, old, SIM_POWER_CUT);
    sim_sleep(rig.c, 1500);
    sim_server_start(rig.c, old);
}

static void goes_out_and_returns(uint64_t seed)
{
    BEGIN(5, NO_WITNESS, 8, 8, 8, 8, 8);
    set_copies(3, 1, 30);
    put(70);
    AWAIT(is_at_rest);
    rig.subject = (unsigned)(seed % 5);
    uint64_t held = member(rig.subject).held_bytes - kv__bands_open_bytes(leader()->store);
    sim_server_end(rig.c, rig.subject, SIM_POWER_CUT);
    sim_sleep(rig.c, 20000);
    REQUIRE(member(rig.subject).state == KV_MEMBER_IN && status().short_bytes == held && status().survives == 1);
    restart_leader();
    sim_sleep(rig.c, 15000);
    REQUIRE(member(rig.subject).state == KV_MEMBER_OUT);
    AWAIT(subject_holds_nothing);
    AWAIT(is_at_rest);
    verify();
    sim_server_start(rig.c, rig.subject);
    AWAIT(subject_has_its_share);
    REQUIRE(kv__member_flags(leader()->store->map, rig.subject + 1) == 0);
    end();
}

static bool rows_forget_subject(void)
{
    const struct omap *map = leader()->store->map;
    for (struct band b = {0}; kv__band_from(map, b.last + 1, &b);)
        if (band_has(&b.holders, rig.subject + 1) || band_has(&b.keepers, rig.subject + 1)) return false;
    return kv__member_flags(map, rig.subject + 1) == 0;
}

static void drains_across_a_leader_change(uint64_t seed)
{
    BEGIN(4, NO_WITNESS, 12, 12, 12, 12);
    set_copies(1, 1, 60);
    put(100);
    AWAIT(is_at_rest);
    rig.subject = (unsigned)((leading() + 1 + seed % 3) % 4);
    REQUIRE(member(rig.subject).last_copy_bytes > live_bytes() / 5);
    REQUIRE(administer(KV_ADMIN_REMOVE, rig.subject) == -EBUSY);
    REQUIRE(ask(kv_op_member_drain(9, true)) == -ENOENT);
    sim_net_config(rig.c->net)->bytes_per_s = MIB;
    REQUIRE(ask(kv_op_member_drain(rig.subject + 1, true)) == 0);
    sim_sleep(rig.c, 200);
    REQUIRE(status().moving_bytes && !subject_holds_nothing());
    restart_leader();
    for (unsigned i = 0; !subject_holds_nothing(); i++) {
        REQUIRE(i < 100);
        put(1);
        sim_sleep(rig.c, 300);
    }
    sim_net_config(rig.c->net)->bytes_per_s = 0;
    REQUIRE(administer(KV_ADMIN_REMOVE, rig.subject) == 0);
    sim_server_end(rig.c, rig.subject, SIM_KILLED);
    AWAIT(rows_forget_subject);
    end();
}

static bool move_is_stalled(void) { return status().stuck == KV_STUCK_STALLED; }

/* Both followers reach the leader, but not each other. With odd seeds, the leader takes no data. */
static void a_stalled_move_is_reassigned_or_reported(uint64_t seed)
{
    BEGIN(3, NO_WITNESS, 16, 16, 16);
    set_copies(1, 1, 600);
    put(100);
    AWAIT(is_at_rest);
    sim_sleep(rig.c, 10000);
    unsigned taker = (leading() + 2) % 3;
    rig.subject = (leading() + 1) % 3;
    sim_cut(rig.c->net, taker, rig.subject, true);
    sim_cut(rig.c->net, rig.subject, taker, true);
    if (seed % 2) REQUIRE(ask(kv_op_member_drain(leading() + 1, true)) == 0);
    REQUIRE(ask(kv_op_member_drain(rig.subject + 1, true)) == 0);
    sim_sleep(rig.c, 3000); /* The link is not known to be down yet. */
    REQUIRE(!subject_holds_nothing());
    if (seed % 2) {
        AWAIT(move_is_stalled);
        REQUIRE(member(taker).stalled && status().move_rate == 0);
        sim_heal(rig.c->net);
    }
    AWAIT(subject_holds_nothing);
    end();
}

static void auto_keeps_its_number_when_a_member_joins(uint64_t seed)
{
    BEGIN(3, 3, 16, 16, 4, 5);
    set_copies(KV_COPIES_AUTO, 1, 60);
    put(20);
    AWAIT(is_at_rest);
    uint64_t before = df().avail;
    restart_leader();
    sim_sleep(rig.c, 15000);
    join(3);
    sim_sleep(rig.c, 3000);
    REQUIRE(status().effective == 2 && df().avail > before);
    set_copies(KV_COPIES_AUTO, 1, 60);
    REQUIRE(status().effective == 3 && status().settings.recorded == 3);
    end();
}

static void gives_up_last_copies_only_by_force(uint64_t seed)
{
    BEGIN(3, NO_WITNESS, 8, 8, 8);
    set_copies(1, 1, 60);
    put(30);
    AWAIT(is_at_rest);
    rig.subject = (unsigned)(seed % 3);
    sim_server_end(rig.c, rig.subject, SIM_KILLED);
    sim_sleep(rig.c, 2000);
    REQUIRE(administer(KV_ADMIN_REMOVE, rig.subject) == -EBUSY);
    delete_oldest(rig.next - 1);
    put(1);
    REQUIRE(administer(KV_ADMIN_REMOVE_FORCED, rig.subject) == 0);
    delete_oldest(1);
    AWAIT(rows_forget_subject);
    end();
}

static bool lost_data_has_new_holders(void)
{
    const struct kv__store *store = leader()->store;
    for (struct band b = {0}; kv__band_from(store->map, b.last + 1, &b);)
        if (!band_settled(&b)) return false;
    return rows_forget_subject();
}

static uint64_t unreadable_bytes(unsigned first, unsigned end)
{
    uint64_t bytes = 0;
    for (unsigned i = first; i < end; i++) {
        send_for_value(requests, KV_GET, i);
        if (result(requests) == -EIO) bytes += VALUE_BYTES;
    }
    return bytes;
}

static void counts_lost_data_until_it_is_deleted(uint64_t seed)
{
    BEGIN(3, NO_WITNESS, 16, 16, 16);
    rig.c->opt.loses_bands = true;
    set_copies(1, 1, 60);
    put(30);
    AWAIT(is_at_rest);
    rig.subject = (leading() + 1) % 3;
    uint64_t lost = member(rig.subject).last_copy_bytes;
    sim_server_end(rig.c, rig.subject, SIM_KILLED);
    REQUIRE(lost > 0 && administer(KV_ADMIN_REMOVE_FORCED, rig.subject) == 0);
    AWAIT(lost_data_has_new_holders);
    REQUIRE(status().bytes_by_copies[0] == lost);
    restart_leader(); /* It may find some data again that it had dropped. */
    sim_sleep(rig.c, 10000);
    lost = unreadable_bytes(rig.first, rig.next);
    REQUIRE(lost > 0);
    for (; rig.first < rig.next; delete_oldest(1)) {
        sim_sleep(rig.c, 2000);
        uint64_t counted = status().bytes_by_copies[0];
        REQUIRE(counted <= lost && counted + VALUE_BYTES > lost);
        REQUIRE(status().bytes_by_copies[1] == live_bytes() - counted);
        lost -= unreadable_bytes(rig.first, rig.first + 1);
    }
    REQUIRE(lost == 0 && status().bytes_by_copies[0] == 0);
    end();
}

static void collect_index(void *indexes, uint64_t index, uint32_t off, uint32_t len) { put_u64(indexes, index); }

/* Even seeds have bands, and odd ones a full copy on every member. */
static void counts_only_the_lost_part(uint64_t seed)
{
    struct buf indexes = {0};
    BEGIN(3, NO_WITNESS, 32, 32, 32);
    rig.c->opt.loses_bands = true;
    set_copies(2 + seed % 2, 1, 60);
    put(40);
    sim_sleep(rig.c, 10000);
    fs_all_ranges(&leader()->store->fs, collect_index, &indexes);
    for (struct sim_server *s = rig.c->servers; s < rig.c->servers + 3; s++) {
        s->suspect = true;
        REQUIRE(load_u64(indexes.p + 8) < log_first(s->node->log));
        log_drop(s->node->log, load_u64(indexes.p), load_u64(indexes.p + 8), &(uint32_t){UINT32_MAX});
        data_refill(s->node->data, 0);
    }
    uint64_t lost = 2; /* values; further ones can share the entry of the second */
    while (load_u64(indexes.p + 8 * lost) == load_u64(indexes.p + 8)) lost++;
    buf_free(&indexes);
    sim_sleep(rig.c, 600000); /* Lost data is by now requested only rarely. */
    for (; lost; lost--) {
        REQUIRE(status().bytes_by_copies[0] == lost * VALUE_BYTES);
        delete_oldest(1);
        sim_sleep(rig.c, 8000);
    }
    REQUIRE(status().bytes_by_copies[0] == 0 && status().bytes_by_copies[status().effective] == live_bytes());
    end();
}

/* The first size leaves half of a segment over. The second fills 91 % of it, and the rest is mostly padding. */
static void offers_only_what_fits(uint64_t seed)
{
    static const uint32_t sizes[] = {MIB / 2, 190000};
    static uint8_t value[MIB / 2];
    struct sim_options o = scene_options(seed, __func__);
    char key[16];
    o.n = 1;
    o.disk.capacity = 24 * MIB;
    o.node.log.segment_bytes = MIB;
    rig = (typeof(rig)){.c = sim_cluster_new(&o)};
    sim_start_all(rig.c);
    scene_put(rig.c, "first", value, 1);
    sim_sleep(rig.c, 3000);
    uint64_t offered = kv__space_statfs(leader()).avail, written = 0;
    for (struct kv_op op = {.code = KV_PUT, .data = slice_of(value, sizes[seed % 2])};; written += op.data.n) {
        snprintf(key, sizeof key, "v%u", rig.next++);
        op.name = slice_str(key);
        int err = scene_ask(rig.c, &op);
        if (err == -ENOSPC) break;
        REQUIRE(err == 0);
    }
    REQUIRE(offered > 12 * MIB && written >= offered);
    /* On a disk this small, the fixed margins of df would hide a larger overhead. */
    REQUIRE(rig.c->servers[0].node->log->table.waste < written / 12);
    sim_cluster_free(rig.c);
}

static bool storage_member_leads(void) { return leading() + 1 != rig.c->opt.witness; }

static void begin_with_witness(uint64_t seed, uint32_t min)
{
    BEGIN(3, 3, 24, 24, 4);
    set_copies(KV_COPIES_AUTO, min, 20);
    REQUIRE(df().total == 24 * MIB && df().avail > 18 * MIB);
    put(100);
    AWAIT(is_at_rest);
    rig.subject = 2;
    AWAIT(subject_holds_nothing);
    REQUIRE(member(2).witness && storage_member_leads());
    rig.subject = (unsigned)(seed % 2);
    sim_server_end(rig.c, rig.subject, SIM_POWER_CUT);
}

static void witness_outlasts_its_disk(uint64_t seed)
{
    begin_with_witness(seed, 1);
    put(10);
    sim_sleep(rig.c, 30000);
    REQUIRE(storage_member_leads() && status().bytes_by_copies[2] == 10 * VALUE_BYTES);
    put(140);
    REQUIRE(status().bytes_by_copies[1] > live_bytes() - 4 * MIB && status().bytes_by_copies[2] > 0);
    verify();
    REQUIRE(ask(kv_op_member_drain(rig.subject + 1, true)) == 0);
    REQUIRE(ask(kv_op_member_drain(2 - rig.subject, true)) == -EPERM);
    REQUIRE(ask(kv_op_member_drain(rig.subject + 1, false)) == 0);
    sim_server_start(rig.c, rig.subject);
    put(20);
    AWAIT(is_at_rest);
    sim_server_end(rig.c, 1 - rig.subject, SIM_POWER_CUT);
    end();
}

static void witness_with_a_minimum_of_two(uint64_t seed)
{
    begin_with_witness(seed, 2);
    sim_sleep(rig.c, 10000);
    uint64_t offered = df().avail, written = fill();
    assert_in_range(written, max_u64(offered, MIB), 4 * MIB);
    REQUIRE(status().bytes_by_copies[2] == written);
    sim_server_start(rig.c, rig.subject);
    AWAIT(is_at_rest);
    put(60);
    end();
}

static int allocate(uint64_t bytes)
{
    struct kv_op create = {.code = KV_CREATE, .ino = FS_ROOT_INO, .name = slice_str("reserved"), .mode = 0600};
    REQUIRE(ask(create) == 0);
    return ask((struct kv_op){.code = KV_FALLOCATE, .ino = requests->ino, .len = bytes});
}

static void witness_does_not_limit_a_reservation(uint64_t seed)
{
    BEGIN(3, 3, 12, 16, 3);
    uint64_t offered = df().avail;
    REQUIRE(offered > 8 * MIB && allocate(12 * MIB) == -ENOSPC && allocate(offered) == 0);
    REQUIRE(fill() < 2 * MIB);
    struct kv_op write = {.code = KV_WRITE, .data = slice_of(requests[1].value, VALUE_BYTES)};
    REQUIRE(ask((struct kv_op){.code = KV_LOOKUP, .ino = FS_ROOT_INO, .name = slice_str("reserved")}) == 0);
    for (write.ino = requests->ino; write.off + VALUE_BYTES <= offered; write.off += VALUE_BYTES)
        REQUIRE(ask(write) == 0);
    end();
}

static uint32_t snapshots(void) { return fs_snapshot_totals(&leader()->store->fs).count; }
static bool has_snapshots(void) { return snapshots() > 1; }

static void schedule_snapshots(uint32_t keep)
{
    struct buf data = {0};
    REQUIRE(ask((struct kv_op){.code = KV_WHEN_FULL_SET, .mode = KV_WHEN_FULL_DELETE}) == 0);
    kv_schedule_encode(&(struct kv_schedule){.every_s = 60, .keep = {[KV_SNAPSHOT_EVERY] = keep}}, &data);
    REQUIRE(ask((struct kv_op){.code = KV_SNAPSHOT_SCHEDULE, .data = buf_slice(&data)}) == 0);
    buf_free(&data);
}

/* Deleting them frees the storage members' disks, but nothing on the witness. */
static void snapshots_yield_only_if_that_helps(uint64_t seed)
{
    BEGIN(3, 3, 12, 12, 3);
    set_copies(KV_COPIES_AUTO, 2, 600);
    put(100);
    schedule_snapshots(10);
    AWAIT(has_snapshots);
    delete_oldest(100);
    sim_server_end(rig.c, 0, SIM_KILLED);
    sim_sleep(rig.c, 10000);
    fill();
    REQUIRE(fs_snapshot_totals(&leader()->store->fs).retained == 100 * VALUE_BYTES);
    sim_server_start(rig.c, 0);
    sim_sleep(rig.c, 10000);
    put(80);
    REQUIRE(fs_snapshot_totals(&leader()->store->fs).retained == 0);
    end();
}

static void witness_joins_hands_over_and_is_never_left_alone(uint64_t seed)
{
    BEGIN(2, 3, 24, 24, 4);
    put(150);
    join(2);
    AWAIT(is_at_rest);
    REQUIRE(status().settings.copies == KV_COPIES_ALL && status().effective == 2);
    REQUIRE(administer(KV_ADMIN_TRANSFER, 2) == 0);
    sim_sleep(rig.c, 100);
    uint64_t term = rig.c->servers[2].kv->term;
    sim_sleep(rig.c, 3000);
    REQUIRE(storage_member_leads() && leader()->term <= term + 1);
    unsigned last = leading();
    REQUIRE(administer(KV_ADMIN_REMOVE, 1 - last) == 0);
    REQUIRE(administer(KV_ADMIN_REMOVE_FORCED, last) == -EPERM);

    sim_server_end(rig.c, last, SIM_KILLED);
    rig.c->opt.witness = last + 1;
    sim_server_start(rig.c, last);
    sim_sleep(rig.c, 5000);
    REQUIRE(fill() == 0 && !member(last).witness);
    end();
}

static void mount_stores(struct sim_stores *stores, bool mounted)
{
    for (unsigned i = 0; i < stores->n; i++) stores->places[i].mounted = mounted ? stores->disks[i] : NULL;
}

/* The node reads the lost parts again in passes, and the store may return at any point of a pass. */
static void reports_no_loss_once_the_store_is_back(uint64_t seed)
{
    struct sim_options o = scene_options(seed, "a store returns");
    o.stores = true;
    o.node.checkpoint_bytes = SEGMENT_BYTES;
    o.node.log.trail_bytes = 4 * KIB;
    begin(o, 1, NO_WITNESS, (const unsigned[]){16, 0});
    put(8);
    sim_sleep(rig.c, 60000);
    for (unsigned outage_ms = 3000; outage_ms < 15000; outage_ms += 1000) {
        mount_stores(rig.c->servers[0].stores, false);
        sim_sleep(rig.c, outage_ms);
        REQUIRE(kv__lost_count(leader()) > 0);
        mount_stores(rig.c->servers[0].stores, true);
        sim_sleep(rig.c, 10000);
        REQUIRE(kv__lost_count(leader()) == 0);
    }
    verify();
    end();
}

#define SCENARIO(name, seeds)                                                                                          \
    static void test_##name(void **state) { sim_seeds(1, seeds, name); }
SCENARIO(grows, 2)
SCENARIO(takes_writes_before_the_first_reports, 2)
SCENARIO(fills_unequal_disks_and_gets_the_space_back, 1)
SCENARIO(goes_out_and_returns, 2)
SCENARIO(drains_across_a_leader_change, 2)
SCENARIO(a_stalled_move_is_reassigned_or_reported, 2)
SCENARIO(auto_keeps_its_number_when_a_member_joins, 1)
SCENARIO(gives_up_last_copies_only_by_force, 1)
SCENARIO(counts_lost_data_until_it_is_deleted, 1)
SCENARIO(counts_only_the_lost_part, 2)
SCENARIO(reports_no_loss_once_the_store_is_back, 1)
SCENARIO(offers_only_what_fits, 2)
SCENARIO(witness_outlasts_its_disk, 2)
SCENARIO(witness_with_a_minimum_of_two, 2)
SCENARIO(witness_does_not_limit_a_reservation, 1)
SCENARIO(snapshots_yield_only_if_that_helps, 1)
SCENARIO(witness_joins_hands_over_and_is_never_left_alone, 1)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_grows),
        cmocka_unit_test(test_takes_writes_before_the_first_reports),
        cmocka_unit_test(test_fills_unequal_disks_and_gets_the_space_back),
        cmocka_unit_test(test_goes_out_and_returns),
        cmocka_unit_test(test_drains_across_a_leader_change),
        cmocka_unit_test(test_a_stalled_move_is_reassigned_or_reported),
        cmocka_unit_test(test_auto_keeps_its_number_when_a_member_joins),
        cmocka_unit_test(test_gives_up_last_copies_only_by_force),
        cmocka_unit_test(test_counts_lost_data_until_it_is_deleted),
        cmocka_unit_test(test_counts_only_the_lost_part),
        cmocka_unit_test(test_reports_no_loss_once_the_store_is_back),
        cmocka_unit_test(test_offers_only_what_fits),
        cmocka_unit_test(test_witness_outlasts_its_disk),
        cmocka_unit_test(test_witness_with_a_minimum_of_two),
        cmocka_unit_test(test_witness_does_not_limit_a_reservation),
        cmocka_unit_test(test_snapshots_yield_only_if_that_helps),
        cmocka_unit_test(test_witness_joins_hands_over_and_is_never_left_alone),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
