/* A cluster of one machine loses at most the file data in a bad block, wherever that block is. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "kv/server/server.h"
#include "raft/log/log_priv.h"
#include "raft/node/node_priv.h"
#include "sim/scene.h"

enum { SEGMENT_BYTES = 64 * KIB, VALUE_MAX = 90000, PENDING = 1, SETTLE_MS = 4000 };

/* They are stored in the map, within one page, across pages, and across segments. */
static const uint32_t sizes[] = {9000, 100, 20000, 1000, VALUE_MAX, 100, 9000};
#define VALUES (sizeof sizes / sizeof *sizes)

static struct sim_cluster *cluster;
static struct sim_server *server;
static uint8_t contents[VALUE_MAX + VALUES];

struct key {
    char text[2];
};

static struct key key_of(unsigned value) { return (struct key){{(char)('a' + value)}}; }

static void write_checkpoint(void)
{
    uint64_t applied = server->node->applied;
    node__ckpt_request(server->node, 0);
    sim_sleep(cluster, 200);
    assert_true(server->node->ckpt_index >= applied);
}

static void begin(uint64_t seed, unsigned members, bool with_checkpoint)
{
    struct sim_options o = scene_options(seed, "a lone node");
    o.members = members;
    o.defrag = KV_DEFRAG_OFF;
    o.node = (struct node_config){.log = {.segment_bytes = SEGMENT_BYTES, .cache_bytes = seed % 2 ? 1 : MIB}};
    cluster = sim_cluster_new(&o);
    server = cluster->servers;
    for (size_t i = 0; i < sizeof contents; i++) contents[i] = (uint8_t)(prng_u64(&cluster->rng) | 1);
    for (unsigned i = 0; i < members; i++) sim_server_start(cluster, i);
    for (unsigned i = 0; i < VALUES; i++) {
        scene_put(cluster, key_of(i).text, contents + i, sizes[i]);
        if (i == 1 && with_checkpoint) write_checkpoint();
    }
    sim_sleep(cluster, 200);
}

static void stop(void)
{
    sim_server_end(cluster, 0, SIM_POWER_CUT);
    server->suspect = true;
}

static void start(void)
{
    sim_server_start(cluster, 0);
    scene_put(cluster, "written later", contents, 1);
}

/* ---- reading ---- */

struct reading {
    int status;
    struct slice expected;
};

static void compare(struct kv_call *call, const struct kv_reply *reply)
{
    struct reading *reading = call->arg;
    reading->status = reply->status < 0 ? reply->status : 0;
    if (!reading->status && !slice_eq(reply->data, reading->expected)) sim_fail(cluster, "a read gives wrong data");
}

/* Reads all values in parts of 1000 bytes, and returns the size of those that fail. */
static uint64_t unreadable_bytes(void)
{
    enum { PART = 1000 };
    const char *address = server->addr;
    uint64_t bytes = 0;
    sim_start(cluster->world, SIM_CLIENT_PROC);
    struct kv_client *kv =
        kv_client_new(sim_net_door(cluster->net, SIM_CLIENT_PROC), sim_clock(cluster->world, SIM_CLIENT_PROC),
                      &(struct kv_client_config){.addrs = &address, .naddrs = 1});
    for (unsigned i = 0; i < VALUES; i++) {
        struct fs_attr attr;
        assert_int_equal(fs_lookup(&server->kv->store->fs, FS_ROOT_INO, slice_str(key_of(i).text), &attr), 0);
        for (uint32_t off = 0; off < sizes[i]; off += PART) {
            struct reading reading = {PENDING, slice_of(contents + i + off, min_u64(PART, sizes[i] - off))};
            struct kv_call call = {
                .op = {KV_READ, .ino = attr.ino, .off = off, .len = PART}, .done = compare, .arg = &reading};
            kv_call(kv, &call);
            assert_true(sim_wait(cluster, scene_answered, &reading.status, SETTLE_MS));
            if (reading.status) bytes += reading.expected.n;
        }
    }
    sim_kill(cluster->world, SIM_CLIENT_PROC);
    kv_client_free(kv);
    return bytes;
}

/* ---- damage ---- */

struct block {
    char file[DISK_NAME_MAX];
    uint64_t number;
};

static void count_down(void *arg, const char *name, uint64_t size)
{
    struct block *block = arg;
    if (block->file[0] || strncmp(name, "free-", strlen("free-")) == 0) return;
    if (block->number < size / DISK_BLOCK)
        memcpy(block->file, name, strlen(name) + 1);
    else
        block->number -= size / DISK_BLOCK;
}

/* Returns false if the disk has fewer blocks. */
static bool damage_nth_block(uint64_t nth)
{
    struct block block = {.number = nth};
    disk_list(sim_disk_door(server->disk), count_down, &block);
    if (!block.file[0]) return false;
    sim_say(cluster, "damaging block %u of %s", (unsigned)block.number, block.file);
    if (nth % 2) return sim_disk_unreadable(server->disk, block.file, block.number);
    return sim_disk_flip(server->disk, block.file, block.number * DISK_BLOCK + 20, 1);
}

/* Damages the first pages of the third value, which include the headers of its entry. */
static void damage_value(unsigned pages)
{
    const struct log *log = server->node->log;
    char name[DISK_NAME_MAX];
    uint64_t index = log->first;
    while (raft__ent(log, index)->len < sizes[2]) index++;
    const struct piece *piece = raft__place_find(&log->places, index, 0);
    raft__seg_name(name, PAGE_LOG, raft__seg_at(log, piece->seg)->no);
    for (unsigned i = 0; i < pages; i++)
        assert_true(sim_disk_unreadable(server->disk, name, piece->pos / PAGE_DATA + i));
}

static void change_members(struct node_change change)
{
    struct buf why = {0};
    assert_true(node_change(server->node, &change, &why) > 0);
    sim_sleep(cluster, SETTLE_MS);
    buf_free(&why);
}

/* ---- cases ---- */

static void any_block_costs_only_its_data(uint64_t seed)
{
    unsigned losses = 0;
    for (uint64_t nth = 0;; nth++) {
        begin(seed, 1, seed % 4 > 1);
        stop();
        if (!damage_nth_block(nth)) break;
        start();
        uint64_t lost = unreadable_bytes();
        assert_in_range(lost, 0, 6000);
        losses += lost > 0;
        sim_sleep(cluster, SETTLE_MS);
        stop();
        start();
        assert_int_equal(unreadable_bytes(), lost);
        sim_cluster_free(cluster);
    }
    sim_cluster_free(cluster);
    assert_true(losses > VALUE_MAX / DISK_BLOCK);
}

static void a_loss_is_reported_without_a_read(uint64_t seed)
{
    begin(seed, 1, false);
    damage_value(3);
    stop();
    start();
    sim_sleep(cluster, SETTLE_MS);
    assert_in_range(server->node->report.lost_bytes, 11000, 3 * DISK_BLOCK);
    assert_in_range(unreadable_bytes(), 12000, 13000);
    sim_cluster_free(cluster);
}

static void a_new_member_gets_no_zeros(uint64_t seed)
{
    struct node_change add = {.what = NODE_CHANGE_ADD, .id = 2};
    begin(seed, 1, false);
    damage_value(1);
    stop();
    start();
    uint64_t lost = unreadable_bytes();
    sim_server_start(cluster, 1);
    memcpy(add.addr, cluster->servers[1].addr, sizeof server->addr);
    change_members(add);
    assert_true(lost > 0 && cluster->thin_entries > 0);
    assert_int_equal(unreadable_bytes(), lost);
    sim_cluster_free(cluster);
}

static void a_lost_copy_of_the_checkpoint_is_replaced(uint64_t seed)
{
    char name[DISK_NAME_MAX];
    begin(seed, 1, true);
    for (unsigned round = 0; round < 4; round++) {
        uint64_t index = server->node->ckpt_index;
        if (round % 2)
            raft__twin_name(name, index);
        else
            raft__image_name(name, index);
        stop();
        assert_true(sim_disk_delete(server->disk, name));
        start();
        sim_sleep(cluster, SETTLE_MS);
        assert_true(server->node->ckpt_index > index);
        assert_int_equal(unreadable_bytes(), 0);
    }
    sim_cluster_free(cluster);
}

static void a_scrub_checks_the_twin(uint64_t seed)
{
    char name[DISK_NAME_MAX];
    begin(seed, 1, true);
    raft__twin_name(name, server->node->ckpt_index);
    assert_true(sim_disk_flip(server->disk, name, DISK_BLOCK, 1));
    node_scrub(server->node, 0);
    sim_sleep(cluster, SETTLE_MS);
    assert_int_equal(log_scrub_record(server->node->log)->last.repaired, 1);
    assert_int_equal(sim_disk_size(server->disk, name), 0);
    sim_cluster_free(cluster);
}

/* `quorumfs scrub` reads the result as soon as the pass ends. */
static void a_scrub_does_not_count_data_deleted_meanwhile(uint64_t seed)
{
    enum { SLOW_RATE = KIB };
    begin(seed, 1, false);
    write_checkpoint();
    damage_value(1);
    stop();
    start();
    const struct scrub_record *record = log_scrub_record(server->node->log);
    uint64_t pass = node_scrub(server->node, SLOW_RATE);
    while (!record->current.unrepaired && record->passes < pass) sim_step(cluster->world);
    assert_true(record->current.unrepaired > 0);
    scene_put(cluster, key_of(2).text, contents, 1);
    assert_true(record->passes < pass);
    while (record->passes < pass) sim_step(cluster->world);
    assert_int_equal(record->last.unrepaired, 0);
    sim_cluster_free(cluster);
}

static void the_last_member_covers_its_earlier_log(uint64_t seed)
{
    begin(seed, 2, false);
    node_transfer(cluster->servers[sim_leader(cluster)].node, 1);
    sim_sleep(cluster, SETTLE_MS);
    change_members((struct node_change){.what = NODE_CHANGE_REMOVE, .id = 2});
    sim_server_end(cluster, 1, SIM_KILLED);
    damage_value(1);
    stop();
    start();
    assert_in_range(unreadable_bytes(), 1, 5000);
    sim_cluster_free(cluster);
}

/* The skeleton of a torn batch may be whole, but that batch was never acknowledged and must leave no damaged file. */
static void a_torn_write_is_not_restored(uint64_t seed)
{
    struct series series;
    begin(seed, 1, false);
    series_begin(cluster, &series);
    for (unsigned round = 0; round < 20; round++) {
        int status = PENDING;
        struct kv_call call = {.op = {KV_PUT, .name = slice_str("torn"), .data = slice_of(contents, 9000)},
                               .done = scene_call_done,
                               .arg = &status};
        const struct writer *w = &server->node->log->w;
        kv_call(series.kv, &call);
        while (!w->busy || w->take.busy || w->head.npages < 2) sim_step(cluster->world);
        stop();
        sim_server_start(cluster, 0);
        assert_false(log_was_restored(server->node->log));
        assert_true(sim_wait(cluster, scene_answered, &status, 10 * SETTLE_MS));
    }
    series_end(cluster, &series);
    sim_cluster_free(cluster);
}

#define SCENARIOS(X)                                                                                                   \
    X(any_block_costs_only_its_data)                                                                                   \
    X(a_loss_is_reported_without_a_read)                                                                               \
    X(a_new_member_gets_no_zeros)                                                                                      \
    X(a_lost_copy_of_the_checkpoint_is_replaced)                                                                       \
    X(a_scrub_checks_the_twin)                                                                                         \
    X(a_scrub_does_not_count_data_deleted_meanwhile)                                                                   \
    X(the_last_member_covers_its_earlier_log)                                                                          \
    X(a_torn_write_is_not_restored)

#define DEFINE(name)                                                                                                   \
    static void test_##name(void **state) { sim_seeds(2, 4, name); }
SCENARIOS(DEFINE)

int main(void)
{
#define LIST(name) cmocka_unit_test(test_##name),
    const struct CMUnitTest tests[] = {SCENARIOS(LIST)};
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
