/* Bands: holders fetch and confirm, the others drop and forward reads, and no fault makes anybody drop a last copy. */
#include "base/locality.h"
#include "kv/space/place.h"
#include "sim/faults/nemesis_priv.h"
#include "sim/workload/assigner.h"
#include "tests/sim/band_rig.h"

/* ---- the rows ---- */

static void rows_follow_the_rules(uint64_t seed)
{
    start(seed, "rows follow the rules", 3);
    uint64_t a = new_band('a', "12"), b = new_band('b', "23"), open = kv__bands_open_first(leader()->store);
    struct band before = row(b);
    assert_int_equal(kv__band_bytes(leader()->store, &before), BAND_BYTES);
    assign(1, b, "12");                                       /* The keepers differ. */
    assign(before.first + 1, b, "12");                        /* This is part of a band. */
    assign(open + 1, open + 1, "12");                         /* It leaves a gap. */
    assign(open, leader()->store->local.applied + 100, "12"); /* It is not committed. */
    assign(before.first, b, "");                              /* It has no holder. */
    apply(kv_op_band_assign(before.first, b, &(struct band_members){1, {1}}, before.generation - 1));
    apply(kv_op_band_delete(b));
    assert_int_equal(kv__bands_count(leader()->store), 2);
    assert_int_equal(row(b).generation, before.generation);

    reassign(a, "23");
    AWAIT(is_settled(a));
    assign(1, b, "23");
    struct band merged = row(a);
    assert_true(merged.first == 1 && merged.last == b && merged.keepers.n == 2);
    assert_int_equal(kv__band_bytes(leader()->store, &merged), 2 * BAND_BYTES);
    assert_int_equal(kv__bands_open_bytes(leader()->store), VALUE_BYTES);
    finish();
}

/* ---- dropping and forwarding ---- */

static void frees_space_and_forwards(uint64_t seed)
{
    start(seed, "frees space and forwards", 3);
    uint64_t band = new_band('v', "23");
    sim_sleep(cluster, 1000);
    assert_int_equal(stored_bytes(1, band), 0);
    assert_true(status_of(1).log.segments + 3 <= status_of(2).log.segments);
    assert_true(status_of(1).log.moved_bytes < BAND_BYTES / 4);

    read_values('v');
    assert_int_equal(server(1)->node->data->reads.forwarded, BAND_BYTES);
    uint64_t passes = node_scrub(server(1)->node, 0);
    AWAIT(status_of(1).scrub.record.passes == passes);
    assert_int_equal(stored_bytes(1, band), 0);
    assert_int_equal(status_of(1).repairs, 0);
    assert_int_equal(status_of(1).scrub.record.last.unrepaired, 0);
    struct kv_op cas = {.code = KV_CAS, .name = slice_str("v0"), .name2 = slice_of(value, sizeof value)};
    expect(cas, 0);
    finish();
}

static void hold_fetch(void *held, struct repair_fetch *fetch) { *(struct repair_fetch **)held = fetch; }

static void ignore_result(void *arg, const struct repair_result *result) {}

static void transaction_reads_what_it_deletes(uint64_t seed)
{
    struct buf request = {0};
    struct kv_txn txn = {.nsteps[KV_TXN_THEN] = 2};
    txn.steps[KV_TXN_THEN][0] = (struct kv_step){.code = KV_GET, .key = slice_str("v3")};
    txn.steps[KV_TXN_THEN][1] = (struct kv_step){.code = KV_DELETE, .key = slice_str("v3")};
    assert_int_equal(kv_txn_encode(&txn, &request), 0);
    start(seed, "a transaction reads what it deletes", 3);
    new_band('v', "2");
    uint64_t live = status_of(2).log.live_bytes;
    struct request r;
    struct node_data *leader = server(1)->node->data;
    struct repair_fetch *held = NULL; /* The leader's request waits until the holder has applied. */
    struct repair_queue *usual = leader->queue;
    leader->queue =
        repair_new(leader->log, leader->clock,
                   (struct repair_host){.arg = (void *)&held, .fetch = hold_fetch, .result = ignore_result});
    repair_set_client(leader->queue, REPAIR_READ, (struct repair_client){.result = ignore_result});
    send_request(&r, (struct kv_op){.code = KV_TXN, .data = buf_slice(&request)});
    AWAIT(status_of(2).log.live_bytes < live);
    sim_sleep(cluster, 500);
    assert_non_null(held);
    data__fetch(leader, held);
    end_request(&r, 0);
    repair_free(leader->queue);
    leader->queue = usual;
    AWAIT(status_of(2).log.live_bytes == live - VALUE_BYTES);
    buf_free(&request);
    finish();
}

static void reads_wait_for_keepers(uint64_t seed)
{
    struct request r;
    start(seed, "reads wait for keepers", 5);
    uint64_t band = new_band('v', "4");
    stop(4);
    send_request(&r, get("v0"));
    put_values('w', 1);
    assert_int_equal(scene_ask(cluster, &(struct kv_op){.code = KV_DELETE, .name = slice_str("v1")}), 0);
    reassign(band, "2");
    sim_sleep(cluster, 5000);
    assert_int_equal(r.status, PENDING);
    assert_false(is_settled(band));
    assert_int_equal(status_of(2).incoming_bytes, BAND_BYTES - VALUE_BYTES);
    assert_int_equal(status_of(2).missing_bytes, 0);
    restart(4);
    end_request(&r, 0);
    finish();
}

/* A member that holds nothing is not waited for, and nobody drops a copy that may be the last. */
static void lost_band_is_an_error(uint64_t seed)
{
    start(seed, "a lost band is an error", 5);
    cluster->opt.loses_bands = true;
    uint64_t lost = new_band('v', "4");
    new_band('w', "23");
    stop(5);
    scene_wipe(cluster, 3);
    scene_must_install(server(4));
    expect(get("v0"), -EIO);
    read_values('w');
    AWAIT(row(lost).excused.n == 1);
    struct band b = row(lost);
    assert_false(band_surplus_on(&b, 5));
    sim_cluster_free(cluster);
}

/* ---- the five rules ---- */

static void unsettled_band_is_kept(uint64_t seed)
{
    start(seed, "an unsettled band is kept", 3);
    uint64_t band = new_band('v', "2");
    struct band old = row(band);
    struct buf stale = {0};
    stop(3);
    reassign(band, "13");
    band_claim_encode(&(struct band_claim){band, old.generation, BAND_COMPLETE}, &stale);
    apply(kv_op_band_confirm(3, buf_slice(&stale)));
    AWAIT(has_confirmed(band, 1));
    stop(2);
    restart(2);
    put_values('f', 1);
    sim_sleep(cluster, 1000);
    assert_false(is_settled(band));
    assert_int_equal(stored_bytes(2, band), BAND_BYTES);
    restart(3);
    buf_free(&stale);
    finish();
}

static void confirms_only_what_is_durable(uint64_t seed)
{
    start(seed, "confirms only what is durable", 3);
    uint64_t band = new_band('v', "23");
    sim_disk_hang(server(3)->disk, true);
    reassign(band, "23");
    sim_sleep(cluster, 200);
    assert_true(server(3)->node->applied >= row(band).generation);
    assert_true(has_confirmed(band, 2));
    assert_false(has_confirmed(band, 3));
    sim_disk_hang(server(3)->disk, false);
    finish();
}

/* The checkpoint of server 3 says that the band has settled without it. */
static void restart_keeps_a_confirmed_copy(uint64_t seed)
{
    start(seed, "a restart keeps a confirmed copy", 3);
    uint64_t band = new_band('v', "2");
    server(3)->node->ckpt.retry_at = UINT64_MAX;
    put_values('w', 2); /* The replay has to read these from disk. */
    reassign(band, "3");
    AWAIT(is_settled(band) && stored_bytes(2, band) == 0);
    stop(3);
    sim_isolate(cluster, 2, true);
    restart(3);
    assert_true(status_of(3).checkpoint_index < row(band).generation);
    sim_sleep(cluster, 1000);
    sim_isolate(cluster, 2, false);
    read_values('v');
    finish();
}

/* ---- lost copies ---- */

static void emptied_holder_retracts(uint64_t seed)
{
    start(seed, "an emptied holder retracts", 5);
    uint64_t held = new_band('v', "34"), other = new_band('w', "25");
    set_link(256 * KIB);
    scene_wipe(cluster, 2);
    AWAIT(!has_confirmed(held, 3));
    struct band b = row(held);
    assert_int_equal(band_copies(&b).n, 1);
    assert_int_equal(status_of(3).raft.standing, RAFT_FENCED);
    AWAIT(status_of(3).raft.standing == RAFT_VOTER);
    assert_int_equal(stored_bytes(3, held), BAND_BYTES);
    assert_int_equal(stored_bytes(3, other), 0);
    finish();
}

static void lost_confirmation_settles_nothing(uint64_t seed)
{
    start(seed, "a lost confirmation settles nothing", 5);
    uint64_t band = new_band('v', "2");
    stop(4);
    reassign(band, "34");
    AWAIT(has_confirmed(band, 3));
    scene_wipe(cluster, 2);
    server(3)->node->offers.pause_until = UINT64_MAX; /* It gets no snapshot yet. */
    sim_sleep(cluster, 1000);
    restart(4);
    AWAIT(stored_bytes(4, band) == BAND_BYTES);
    sim_sleep(cluster, 2000);
    assert_int_equal(stored_bytes(2, band), BAND_BYTES);
    server(3)->node->offers.pause_until = 0;
    finish();
}

static void sole_holder_verifies(uint64_t seed)
{
    start(seed, "a sole holder verifies", 3);
    uint64_t band = new_band('v', "23");
    rot(3);
    reassign(band, "3");
    AWAIT(is_settled(band) && stored_bytes(2, band) == 0);
    assert_true(log_uncovered(log_of(3)) >= LOG_VERIFY_RANGE_BYTES);
    read_values('v');
    finish();
}

static void rotten_holder_retracts(uint64_t seed)
{
    start(seed, "a rotten holder retracts", 3);
    uint64_t band = new_band('v', "23");
    stop(2);
    rot(3);
    uint64_t passes = node_scrub(server(3)->node, 0);
    AWAIT(status_of(3).scrub.record.passes == passes && !has_confirmed(band, 3));
    restart(2);
    AWAIT(is_settled(band));
    stop(2);
    read_values('v');
    restart(2);
    finish();
}

static void fewest_copies_come_first(uint64_t seed)
{
    start(seed, "fewest copies come first", 5);
    uint64_t safe = new_band('v', "234"), endangered = new_band('w', "2");
    set_link(MIB);
    stop(5);
    reassign(safe, "235");
    reassign(endangered, "25");
    restart(5);
    AWAIT(has_confirmed(endangered, 5));
    assert_false(has_confirmed(safe, 5));
    finish();
}

static int64_t change_members(enum node_change_what what, unsigned id)
{
    struct node_change change = {.what = what, .id = id};
    struct buf why = {0};
    memcpy(change.addr, server(id)->addr, sizeof server(id)->addr);
    int64_t result = node_change(server(1)->node, &change, &why);
    buf_free(&why);
    return result;
}

static void new_member_needs_no_band(uint64_t seed)
{
    start_with(seed, "a new member needs no band", 4, 3);
    uint64_t band = new_band('v', "3");
    stop(3);
    AWAIT(change_members(NODE_CHANGE_ADD, 4) > 0);
    reassign(band, "34");
    AWAIT(change_members(NODE_CHANGE_PROMOTE, 4) > 0);
    assert_int_equal(stored_bytes(4, band), 0);
    restart(3);
    finish();
}

/* ---- random runs ---- */

static void offered_space_is_writable(uint64_t seed)
{
    struct sim_assigner assigner;
    struct kv_copies_status status;
    const sim_fault_set faults = SIM_FAULT(KILL) | SIM_FAULT(POWER) | SIM_FAULT(LOST_DISK);
    struct sim_options o = scene_options(seed, "the offered space is writable");
    o.n = 4;
    o.disk.capacity = 6 * MIB;
    o.node.log.segment_bytes = 512 * KIB;
    o.unequal = true;
    o.copies = 2;
    o.placement = (struct kv_copies){.copies = 2, .min = 2, .out_after_s = 2};
    cluster = sim_cluster_new(&o);
    sim_start_all(cluster);
    sim_assigner_start(&assigner, cluster);
    put_values('v', VALUES);
    sim_start(cluster->world, SIM_CLIENT_PROC);
    const struct sim_load_options light = {.clients = 1, .width = 1, .think_ms = 20, .ttl_ms = 10000};
    struct sim_load *load = sim_load_new(cluster, &light);
    struct sim_nemesis *nemesis = sim_nemesis_new(cluster, load, faults, 500);
    sim_sleep(cluster, 5000);
    sim_nemesis_stop(nemesis);
    sim_swarm_heal(cluster, load);
    assert_true(cluster->crashes > 0);
    sim_nemesis_free(nemesis);
    sim_load_free(load);

    kv__place_status(cluster->servers[sim_leader(cluster)].kv->place, &status);
    assert_true(status.avail_bytes > o.disk.capacity);
    put_values('w', (unsigned)(status.avail_bytes / VALUE_BYTES));
    finish();
}

static void test_random_assignments(void **state)
{
    struct sim_sums sums = {0};
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct sim_swarm w;
        const sim_fault_set faults = SIM_FAULT(KILL) | SIM_FAULT(POWER) | SIM_FAULT(LOST_DISK) | SIM_FAULT(SLOW_DISK);
        sim_swarm_draw(seed, &faults, 0, &w);
        w.cluster.n = 3;
        w.run_ms = 4000;
        w.cluster.node.checkpoint_bytes = 32 * KIB;
        sim_swarm_add_bands(&w);
        sim_swarm_run(&w, &sums);
    }
    assert_true(sums.confirmations > 0 && sums.drops > 0 && sums.crashes > 0);
}

static struct sim_sums churned;

static void churn(uint64_t seed)
{
    struct sim_swarm w;
    sim_swarm_draw(seed, NULL, SIM_FAULT(CHURN), &w);
    w.cluster.n = (unsigned)max_u64(w.cluster.n, 4);
    w.load.pieces = false;
    w.load.think_ms = 50; /* The run ends after a fixed number of operations, and drains take time. */
    w.features.on[SIM_LEVELS] = false;
    sim_swarm_add_bands(&w);
    sim_swarm_run(&w, &churned);
}

/* Leaves a band's only copy on server 3, which is cut off while the band waits to move to the others. */
static uint64_t strand_band(void)
{
    uint64_t band = new_band('v', "3");
    sim_isolate(cluster, 2, true);
    reassign(band, "123");
    sim_sleep(cluster, 1000);
    assert_int_equal(stored_bytes(1, band) + stored_bytes(2, band), 0);
    assert_int_equal(stored_bytes(3, band), BAND_BYTES);
    assert_int_equal(row(band).excused.n, 0);
    return band;
}

/* Such a removal needs --force, which gives up the data. That is beyond the budget of faults. */
static void nemesis_spares_a_last_copy(uint64_t seed)
{
    struct buf why = {0};
    start(seed, "the nemesis spares a last copy", 3);
    strand_band();
    assert_int_equal(kv__place_may_remove(leader()->place, 3, false, &why), -EBUSY);
    struct sim_nemesis *nemesis = sim_nemesis_new(cluster, NULL, 0, 0);
    assert_false(sim__change_members(nemesis, 2));
    sim_nemesis_free(nemesis);
    buf_free(&why);
    sim_cluster_free(cluster);
}

/* The holders are right to report the data as lost, and fetch it when its disk returns. */
static void forced_removal_loses_a_last_copy_until_it_returns(uint64_t seed)
{
    start(seed, "a forced removal loses a last copy until it returns", 3);
    uint64_t band = strand_band();
    cluster->opt.loses_bands = true;
    AWAIT(change_members(NODE_CHANGE_REMOVE, 3) > 0);
    AWAIT(row(band).excused.n == 2);
    assert_int_equal(stored_bytes(1, band) + stored_bytes(2, band), 0);
    expect(get("v0"), -EIO);
    sim_heal(cluster->net);
    AWAIT(change_members(NODE_CHANGE_ADD, 3) > 0);
    AWAIT(stored_bytes(1, band) == BAND_BYTES && stored_bytes(2, band) == BAND_BYTES);
    read_values('v');
    sim_cluster_free(cluster);
}

static void test_members_come_and_go(void **state)
{
    sim_seeds(SIM_FEATURE_SEEDS + 3, 1, churn);
    assert_true(churned.drops > 0 && churned.faults.n[SIM_FAULT_CHURN] > 0);
}

static struct locality where_is(uint64_t ino, uint64_t off, uint64_t len)
{
    char name[LOCALITY_NAME_BYTES];
    struct kv__result result = {0};
    struct locality locality;
    locality_name(name, off, len);
    kv__query(leader()->store, &(struct kv_op){.code = KV_GETXATTR, .ino = ino, .name = slice_str(name)}, NULL,
              &result);
    assert_int_equal(result.reply.status, 0);
    assert_true(locality_decode(result.reply.data, &locality));
    kv__result_free(&result);
    return locality;
}

static void tells_which_members_keep_a_range(uint64_t seed)
{
    const struct kv_op append = {.code = KV_APPEND, .name = slice_str("log"), .data = slice_of(value, sizeof value)};
    struct fs_attr file;
    start(seed, "locality", 3);
    expect(append, 0);
    uint64_t first = new_band('a', "12");
    expect(append, 0);
    new_band('b', "23");
    expect(append, 0);
    assert_int_equal(fs_walk(&leader()->store->fs, append.name, &file), 0);

    struct locality l = where_is(file.ino, 0, 2ULL * VALUE_BYTES);
    assert_int_equal(l.everywhere, 0);
    for (unsigned id = 1; id <= 3; id++) assert_int_equal(locality_keeper(&l, id)->share, id == 2 ? 100 : 50);
    l = where_is(file.ino, 2ULL * VALUE_BYTES, INT64_MAX);
    assert_true(l.everywhere == 100 && l.count == 0);
    l = where_is(file.ino, INT64_MAX, INT64_MAX);
    assert_true(l.everywhere == 0 && l.count == 0);

    reassign(first, "3");
    AWAIT(is_settled(first));
    l = where_is(file.ino, 0, VALUE_BYTES);
    assert_true(l.count == 1 && l.keepers[0].member == 3 && l.keepers[0].share == 100);
    finish();
}

#define SCENARIOS(X)                                                                                                   \
    X(rows_follow_the_rules)                                                                                           \
    X(frees_space_and_forwards)                                                                                        \
    X(transaction_reads_what_it_deletes)                                                                               \
    X(tells_which_members_keep_a_range)                                                                                \
    X(reads_wait_for_keepers)                                                                                          \
    X(lost_band_is_an_error)                                                                                           \
    X(unsettled_band_is_kept)                                                                                          \
    X(confirms_only_what_is_durable)                                                                                   \
    X(restart_keeps_a_confirmed_copy)                                                                                  \
    X(emptied_holder_retracts)                                                                                         \
    X(lost_confirmation_settles_nothing)                                                                               \
    X(sole_holder_verifies)                                                                                            \
    X(rotten_holder_retracts)                                                                                          \
    X(fewest_copies_come_first)                                                                                        \
    X(new_member_needs_no_band)                                                                                        \
    X(nemesis_spares_a_last_copy)                                                                                      \
    X(forced_removal_loses_a_last_copy_until_it_returns)                                                               \
    X(offered_space_is_writable)

#define DEFINE(name)                                                                                                   \
    static void test_##name(void **state) { sim_seeds(1, 1, name); }
SCENARIOS(DEFINE)

int main(void)
{
#define LIST(name) cmocka_unit_test(test_##name),
    const struct CMUnitTest tests[] = {SCENARIOS(LIST) cmocka_unit_test(test_random_assignments),
                                       cmocka_unit_test(test_members_come_and_go)};
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
