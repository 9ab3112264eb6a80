/* A cluster of one machine loses at most the file data in a run of bad blocks, wherever that run is. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "kv/server/server.h"
#include "raft/log/log_priv.h"
#include "raft/node/node_priv.h"
#include "sim/scene.h"
#include "sim/stores.h"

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
    assert_true(server->node->ckpt.index >= applied);
}

static void begin_with(uint64_t seed, unsigned members, bool with_checkpoint, uint32_t segment_bytes)
{
    struct sim_options o = scene_options(seed, "a lone node");
    o.members = members;
    o.defrag = KV_DEFRAG_OFF;
    o.node = (struct node_config){.log = {.segment_bytes = segment_bytes, .cache_bytes = seed % 2 ? 1 : MIB}};
    o.node.log.zero_ahead_bytes = LOG_ZERO_AHEAD_BYTES;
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

static void begin(uint64_t seed, unsigned members, bool with_checkpoint)
{
    begin_with(seed, members, with_checkpoint, SEGMENT_BYTES);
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

/* ---- runs of bad blocks ---- */

enum { LARGE_SEGMENT = 4 * MIB, RUN_BLOCKS = 17 /* 64 KiB that are not aligned */ };

/* Returns how many of the blocks exist. */
static unsigned damage_run(const char *file, uint64_t first)
{
    unsigned count = 0;
    for (uint64_t b = first; b < first + RUN_BLOCKS && b < sim_disk_size(server->disk, file) / DISK_BLOCK; b++, count++)
        assert_true(first % 2 ? sim_disk_unreadable(server->disk, file, b)
                              : sim_disk_flip(server->disk, file, b * DISK_BLOCK + 20, 1));
    return count;
}

/* Returns what unreadable_bytes() may be if a run begins at this page: the data on it, and the reads that overlap it.
 */
static uint64_t bytes_in_run(const struct seg *s, uint32_t first)
{
    const struct places *places = &server->node->log->places;
    struct place_at it;
    uint64_t bytes = 0;
    raft__place_seek(places, 0, 0, &it);
    for (const struct piece *p; (p = raft__place_get(places, &it)); raft__place_next(places, &it)) {
        uint64_t from = max_u64(p->pos, (uint64_t)first * PAGE_DATA),
                 to = min_u64(p->pos + p->len, (uint64_t)(first + RUN_BLOCKS) * PAGE_DATA);
        if (p->seg == s->slot && p->live && from < to) bytes += min_u64(to - from + 2000, p->len);
    }
    return bytes;
}

static uint64_t survive_run(const struct seg *s, uint32_t first)
{
    char name[DISK_NAME_MAX];
    uint64_t allowed = bytes_in_run(s, first);
    raft__seg_name(name, s->kind, s->no);
    stop();
    assert_true(damage_run(name, first) > 0);
    start();
    uint64_t lost = unreadable_bytes();
    assert_in_range(lost, 0, allowed);
    sim_sleep(cluster, SETTLE_MS);
    stop();
    start();
    assert_int_equal(unreadable_bytes(), lost);
    sim_cluster_free(cluster);
    return lost;
}

static void a_run_in_the_log_costs_only_its_data(uint64_t seed)
{
    enum { STRIDE = 5, LAST_RUN = LARGE_SEGMENT / DISK_BLOCK - RUN_BLOCKS };
    uint64_t lost = 0;
    for (uint32_t first = 0; first <= LAST_RUN; first += first ? STRIDE : 1 + (uint32_t)(seed % STRIDE)) {
        begin_with(seed, 1, seed % 4 > 2, LARGE_SEGMENT);
        const struct log *log = server->node->log;
        if (first >= log->w.page) first = LAST_RUN;
        lost += survive_run(raft__seg_at(log, log->w.seg), first);
    }
    assert_true(lost > VALUE_MAX);
}

/* The batches and the skeletons of a full segment are closest to each other at its last batch. */
static void a_run_at_the_end_of_the_batches_is_survived(uint64_t seed)
{
    begin_with(seed, 1, false, LARGE_SEGMENT);
    const struct log *log = server->node->log;
    const struct seg *s = raft__seg_at(log, log->w.seg);
    while (log->w.seg == s->slot) scene_put(cluster, "filler", contents, s->used < s->pages / 2 ? VALUE_MAX : 1);
    assert_int_equal(server->node->ckpt.index, 0);
    assert_int_equal(survive_run(s, s->used - 1), 0);
}

/* No checkpoint knows yet where compaction has put the data, so only the records' headers do. */
static void a_run_in_moved_data_costs_only_its_data(uint64_t seed)
{
    begin_with(seed, 1, false, LARGE_SEGMENT);
    struct log *log = server->node->log;
    log->cfg.trail_bytes = log->cfg.compact_slack_bytes = 1;
    for (uint32_t slot = log->w.seg; log->w.seg == slot;) scene_put(cluster, "filler", contents, VALUE_MAX);
    for (unsigned i = 0; i < 3; i++) scene_put(cluster, "filler", contents, 1);
    write_checkpoint();
    sim_sleep(cluster, SETTLE_MS);
    assert_true(log->compactions > 0);
    assert_true(log_uncovered(log) > VALUE_MAX);
    assert_true(survive_run(raft__seg_at(log, log->pay.seg), seed % 2) > 0);
}

static void a_run_over_meta_costs_nothing(uint64_t seed)
{
    begin_with(seed, 1, true, LARGE_SEGMENT);
    assert_true(raft__image_newest(server->node->log)->pages >= RUN_BLOCKS);
    for (unsigned first = 0; first < META_PAGES; first++) {
        uint64_t term = server->node->term;
        stop();
        assert_int_equal(damage_run(META_NAME, first), META_PAGES - first);
        assert_int_equal(damage_run(META_TWIN_NAME, first % 2), RUN_BLOCKS);
        start();
        assert_true(server->node->term > term);
        assert_int_equal(unreadable_bytes(), 0);
    }
    sim_cluster_free(cluster);
}

/* Its later votes would be missing there. */
static void a_node_with_a_peer_has_no_twin_of_meta(uint64_t seed)
{
    struct node_change add = {.what = NODE_CHANGE_ADD, .id = 2};
    uint64_t owner;
    begin_with(seed, 1, false, LARGE_SEGMENT);
    sim_server_start(cluster, 1);
    memcpy(add.addr, cluster->servers[1].addr, sizeof server->addr);
    change_members(add);
    change_members((struct node_change){.what = NODE_CHANGE_PROMOTE, .id = 2});
    stop();
    assert_int_equal(damage_run(META_NAME, 0), META_PAGES);
    assert_int_equal(log_owner(sim_disk_door(server->disk), &owner), QE_CORRUPT);
    sim_cluster_free(cluster);
}

/* ---- reports and repairs ---- */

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

static void a_loss_that_a_read_has_found_survives_a_restart(uint64_t seed)
{
    begin(seed, 1, false);
    write_checkpoint();
    damage_value(2);
    stop();
    start();
    assert_true(unreadable_bytes() > 0);
    sim_sleep(cluster, SETTLE_MS);
    assert_true(server->node->report.lost_bytes > 0 && !log_scrub_record(server->node->log)->passes);
    stop();
    start();
    sim_sleep(cluster, SETTLE_MS);
    assert_true(server->node->report.lost_bytes > 0);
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
        uint64_t index = server->node->ckpt.index;
        if (round % 2)
            raft__twin_name(name, index);
        else
            raft__image_name(name, index);
        stop();
        assert_true(sim_disk_delete(server->disk, name));
        start();
        sim_sleep(cluster, SETTLE_MS);
        assert_true(server->node->ckpt.index > index);
        assert_int_equal(unreadable_bytes(), 0);
    }
    sim_cluster_free(cluster);
}

static void a_scrub_checks_the_twin(uint64_t seed)
{
    char name[DISK_NAME_MAX];
    begin(seed, 1, true);
    raft__twin_name(name, server->node->ckpt.index);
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

static void begin_as_last_member(uint64_t seed, uint32_t segment_bytes)
{
    begin_with(seed, 2, false, segment_bytes);
    node_transfer(cluster->servers[sim_leader(cluster)].node, 1);
    sim_sleep(cluster, SETTLE_MS);
    change_members((struct node_change){.what = NODE_CHANGE_REMOVE, .id = 2});
    sim_server_end(cluster, 1, SIM_KILLED);
}

/* The segment's first batch has no far skeleton, which is also the case after an upgrade from 0.6.0. */
static void a_run_at_the_start_of_an_earlier_log_is_survived(uint64_t seed)
{
    begin_as_last_member(seed, LARGE_SEGMENT);
    scene_put(cluster, "after the checkpoint", contents, 1);
    const struct log *log = server->node->log;
    assert_true(survive_run(raft__seg_at(log, log->w.seg), 0) > 0);
}

static void earlier_errors_do_not_hide_new_damage(uint64_t seed)
{
    enum { EARLIER = 5 };
    begin(seed, 1, false);
    server->node->log->damage.errors.checksum = EARLIER;
    sim_sleep(cluster, SETTLE_MS);
    damage_value(1);
    for (unsigned round = 0; round < 3; round++) {
        stop();
        start();
        sim_sleep(cluster, SETTLE_MS);
        assert_int_equal(server->node->log->meta.wear.errors.checksum, EARLIER + 1);
    }
    sim_cluster_free(cluster);
}

static void damage_that_fences_a_member_counts_once(uint64_t seed)
{
    begin(seed, 2, false);
    damage_value(1);
    sim_server_end(cluster, 1, SIM_KILLED);
    for (unsigned round = 0; round < 3; round++) {
        stop();
        sim_server_start(cluster, 0);
        sim_sleep(cluster, SETTLE_MS);
        assert_int_equal(server->node->log->meta.hard.standing, RAFT_FENCED);
        assert_int_equal(server->node->log->meta.wear.errors.checksum, 1);
    }
    sim_cluster_free(cluster);
}

static void the_last_member_covers_its_earlier_log(uint64_t seed)
{
    begin_as_last_member(seed, SEGMENT_BYTES);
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
    begin_with(seed, 1, false, seed % 2 ? LARGE_SEGMENT : SEGMENT_BYTES);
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

/* ---- an older data directory ---- */

static void use_disk(struct sim_disk *disk)
{
    server->disk = disk;
    server->gate.disk = sim_disk_door(disk);
}

static void move_values_to_store(void)
{
    for (unsigned i = 0; i < VALUES; i++) scene_put(cluster, key_of(i).text, contents + i, sizes[i]);
    for (unsigned i = 0; i < 4; i++) scene_put(cluster, "filler", contents, VALUE_MAX);
    write_checkpoint();
    sim_sleep(cluster, SETTLE_MS);
}

/* Returns a copy of the data directory from before the last values. The store's marker is as old as that, one start
 * newer, or so much newer that the store is adopted. */
static struct sim_disk *outlive_a_backup(uint64_t seed)
{
    struct sim_options o = scene_options(seed, "an older data directory");
    o.unwatched = true;
    o.members = 1;
    o.node = (struct node_config){.log = {.segment_bytes = SEGMENT_BYTES, .cache_bytes = 1, .trail_bytes = 1}};
    cluster = sim_cluster_new(&o);
    server = cluster->servers;
    sim_server_add_store(server, 64 * (uint64_t)MIB);
    sim_server_start(cluster, 0);
    move_values_to_store();
    struct sim_disk *older = sim_disk_cut(server->disk, sim_clock(cluster->world, 0), NULL);
    for (unsigned restarts = seed % 4; restarts; restarts--) {
        sim_server_end(cluster, 0, SIM_KILLED);
        start();
        sim_sleep(cluster, SETTLE_MS);
    }
    for (size_t i = 0; i < sizeof contents; i++) contents[i] = (uint8_t)(prng_u64(&cluster->rng) | 1);
    move_values_to_store();
    sim_server_end(cluster, 0, SIM_KILLED);
    return older;
}

static void finish_with_newest(struct sim_disk *newest)
{
    struct sim_disk *older = server->disk;
    use_disk(newest);
    sim_disk_free(older);
    start();
    assert_int_equal(unreadable_bytes(), 0);
    sim_cluster_free(cluster);
}

static void an_older_data_directory_is_refused(uint64_t seed)
{
    struct sim_disk *older = outlive_a_backup(seed), *newest = server->disk;
    use_disk(older);
    server->may_end = true;
    assert_int_equal(sim_server_try_start(cluster, 0), -ESTALE);
    assert_non_null(strstr(server->last_words, "has newer file data"));
    finish_with_newest(newest);
}

static void follow_last_segment(void *next, const char *name, uint64_t size)
{
    struct disk_io *io = next;
    if (strncmp(name, "pay-", 4) != 0 || strcmp(name, io->name) < 0) return;
    snprintf(io->name, sizeof io->name, "pay-%016llx", strtoull(name + 4, NULL, 16) + 1);
    io->n = (uint32_t)size;
}

/* The scan begins with a segment that the older data directory does not need. */
static void a_newer_store_that_is_mounted_late_keeps_its_data(uint64_t seed)
{
    struct sim_disk *older = outlive_a_backup(seed), *newest = server->disk;
    struct sim_disk *store = server->stores->disks[0];
    struct disk_io unused = {.op = DISK_ALLOC};
    assert_int_equal(disk_list(sim_disk_door(store), follow_last_segment, &unused), 0);
    assert_int_equal(sim_disk_run(store, &unused), 0);
    const uint64_t files = sim_disk_files(store);
    sim_disk_slow_reads(store, 100 * NS_PER_MS);
    use_disk(older);
    server->stores->places[0].mounted = NULL;
    start();
    for (unsigned i = 0; i < 30; i++) scene_put(cluster, "filler", contents, 9000);
    sim_sleep(cluster, SETTLE_MS);
    sim_server_end(cluster, 0, SIM_POWER_CUT);
    start();
    server->stores->places[0].mounted = store;
    sim_sleep(cluster, 3 * (uint64_t)SETTLE_MS);
    assert_int_equal(sim_disk_files(store), files);
    const struct log_disk *disks;
    assert_int_equal(log_disks(server->node->log, &disks), 2);
    assert_non_null(strstr(disks[1].note, "newer writes than the data directory"));
    sim_server_end(cluster, 0, SIM_KILLED);
    finish_with_newest(newest);
}

#define SCENARIOS(X)                                                                                                   \
    X(any_block_costs_only_its_data)                                                                                   \
    X(a_run_in_the_log_costs_only_its_data)                                                                            \
    X(a_run_at_the_end_of_the_batches_is_survived)                                                                     \
    X(a_run_in_moved_data_costs_only_its_data)                                                                         \
    X(a_run_over_meta_costs_nothing)                                                                                   \
    X(a_node_with_a_peer_has_no_twin_of_meta)                                                                          \
    X(a_loss_is_reported_without_a_read)                                                                               \
    X(a_loss_that_a_read_has_found_survives_a_restart)                                                                 \
    X(a_new_member_gets_no_zeros)                                                                                      \
    X(a_lost_copy_of_the_checkpoint_is_replaced)                                                                       \
    X(a_scrub_checks_the_twin)                                                                                         \
    X(a_scrub_does_not_count_data_deleted_meanwhile)                                                                   \
    X(the_last_member_covers_its_earlier_log)                                                                          \
    X(a_run_at_the_start_of_an_earlier_log_is_survived)                                                                \
    X(earlier_errors_do_not_hide_new_damage)                                                                           \
    X(damage_that_fences_a_member_counts_once)                                                                         \
    X(an_older_data_directory_is_refused)                                                                              \
    X(a_newer_store_that_is_mounted_late_keeps_its_data)                                                               \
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
