/* Merged reads and background defragmentation on a simulated cluster. */
#include "kv/server/data/defrag.h"
#include "tests/sim/cache_rig.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "fs/data/padding.h"
#include "kv/server/server.h"
#include "raft/log/log_priv.h"
#include "raft/data/data_priv.h"
#include "raft/node/node_priv.h"

enum { RECORD = 100, RECORDS = 1500, SIZE = RECORD * RECORDS, SETTLE_MS = 16000 };

static struct rig rig;
static uint64_t file;
static uint8_t contents[SIZE];

static struct sim_server *leader(void)
{
    assert_true(sim_leader(rig.cluster) >= 0);
    return &rig.cluster->servers[sim_leader(rig.cluster)];
}

static struct fs *leader_fs(void) { return &leader()->kv->store->fs; }

static uint32_t extents(uint64_t ino)
{
    struct fs_run run = {0};
    uint32_t total = 0;
    while (fs_next_run(leader_fs(), ino, run.off + run.len, &run)) total += run.extents;
    return total;
}

static void write_record(struct party *p, uint64_t number)
{
    uint8_t *record = contents + number * RECORD;
    for (size_t i = 0; i < RECORD; i++) record[i] = (uint8_t)prng_below(&rig.cluster->rng, UINT8_MAX);
    struct kv_op op = {.code = KV_WRITE, .ino = file, .off = number * RECORD, .data = slice_of(record, RECORD)};
    assert_int_equal(rig_call(p, op), 0);
}

static void expect_contents(struct party *p, uint64_t ino)
{
    assert_int_equal(rig_call(p, (struct kv_op){.code = KV_READ, .ino = ino, .len = SIZE}), 0);
    assert_int_equal(p->reply.data.n, SIZE);
    assert_memory_equal(p->reply.data.p, contents, SIZE);
}

/* Moves the file's entries out of the log cache and the trail. */
static void age_the_log(void)
{
    static const uint8_t filler[256 * KIB];
    struct kv_op op = {.code = KV_PUT, .name = slice_str("filler"), .data = slice_of(filler, sizeof filler)};
    for (unsigned i = 0; i < 24; i++) assert_int_equal(rig_call(&rig.kv, op), 0);
    sim_sleep(rig.cluster, 500);
}

/* The records are written in a scattered order, so neighbours in the file are not neighbours on disk. */
static int setup(void **state)
{
    rig_start(&rig, true, 64ULL * MIB);
    file = rig_make(&rig.a, FS_ROOT_INO, "log", S_IFREG);
    for (uint64_t i = 0; i < RECORDS; i++) write_record(&rig.a, (i * 7 + 5) % RECORDS);
    assert_int_equal(rig_call(&rig.a, (struct kv_op){0}), 0);
    assert_int_equal(extents(file), RECORDS);
    return 0;
}

static int teardown(void **state)
{
    assert_int_equal(fs_check(leader_fs(), NULL), 0);
    rig_stop(&rig);
    return 0;
}

/* ---- merged reads ---- */

static struct {
    const struct disk_ops *real;
    struct disk_ops ops;
    bool cached;
    uint64_t bytes;
} meter;

static int64_t metered_try_read(struct disk *disk, const char *name, uint64_t off, void *p, uint32_t n)
{
    if (!meter.cached) return -EAGAIN;
    meter.bytes += n;
    return meter.real->load(disk, name, off, p, n);
}

static void metered_submit(struct disk *disk, struct disk_io *io)
{
    if (io->op == DISK_READ) meter.bytes += io->n;
    meter.real->submit(disk, io);
}

static void install_meter(void)
{
    meter.real = leader()->gate.door.ops;
    meter.ops = *meter.real;
    meter.ops.try_read = metered_try_read;
    meter.ops.submit = metered_submit;
    leader()->gate.door.ops = &meter.ops;
}

/* One read per record would be 40 times the file's size. */
static void neighbouring_reads_are_merged(void **state)
{
    age_the_log();
    install_meter();
    for (unsigned cached = 0; cached < 2; cached++) {
        meter.cached = cached;
        meter.bytes = 0;
        expect_contents(&rig.kv, file);
        assert_in_range(meter.bytes, SIZE, 3 * SIZE);
    }
    assert_int_equal(extents(file), RECORDS);
}

static void corrupt_piece(void *server, const struct fs_piece *piece)
{
    struct sim_server *s = server;
    char name[DISK_NAME_MAX];
    const struct piece *stored = raft__place_find(&s->node->log->places, piece->loc.index, piece->loc.off);
    const struct seg *seg = raft__seg_at(s->node->log, stored->seg);
    uint64_t pos = stored->pos + piece->loc.off - stored->off;
    raft__seg_name(name, seg->kind, seg->no);
    s->suspect = true;
    assert_true(sim_disk_flip(s->disk, name, pos / PAGE_DATA * PAGE_BYTES + pos % PAGE_DATA, 1));
}

static void a_merged_read_repairs_corruption(void **state)
{
    age_the_log();
    install_meter();
    meter.cached = true;
    fs_read(leader_fs(), file, SIZE / 2, 1, corrupt_piece, leader());
    expect_contents(&rig.kv, file);
    assert_true(leader()->node->data->repairs > 0);
}

/* ---- defragmentation ---- */

static void count_event(struct kv_watch *watch, const struct kv_event *event) { ++*(unsigned *)watch->arg; }

static void watch_ended(struct kv_watch *watch, int err, uint64_t from, struct slice why) { fail(); }

static void caches_and_watches_notice_nothing(void **state)
{
    unsigned events = 0;
    struct kv_watch watch = {.prefix = true, .event = count_event, .ended = watch_ended, .arg = &events};
    sim_sleep(rig.cluster, 2500);
    kv_watch(rig.kv.client, &watch);
    rig_warm(&rig.b, FS_ROOT_INO, "log");
    struct fs_attr before = rig.b.reply.attr;
    struct fs_attr after;
    assert_int_equal(before.blocks, (SIZE + 511) / 512);
    expect_contents(&rig.b, file);
    assert_int_equal(extents(file), RECORDS);
    for (unsigned ms = 0; ms < SETTLE_MS; ms += 100) {
        sim_sleep(rig.cluster, 100);
        expect_contents(&rig.b, file);
        assert_int_equal(rig.b.took_ns, 0);
    }
    assert_int_equal(extents(file), 1);
    assert_int_equal(kv__defrag_pending(leader()->kv), 0);
    assert_int_equal(cache_stats(rig.a.cache).recalls + cache_stats(rig.b.cache).recalls, 0);
    assert_int_equal(fs_getattr(leader_fs(), file, &after), 0);
    assert_memory_equal(&before, &after, offsetof(struct fs_attr, has_xattr));
    expect_contents(&rig.kv, file);
    assert_int_equal(events, 0);
    write_record(&rig.kv, 0);
    sim_sleep(rig.cluster, 100);
    assert_int_equal(events, 1);
    kv_watch_cancel(rig.kv.client, &watch);
}

static void a_busy_range_waits_until_it_is_quiet(void **state)
{
    for (unsigned second = 0; second < 30; second++) {
        write_record(&rig.a, second);
        sim_sleep(rig.cluster, 1000);
    }
    assert_int_equal(leader()->kv->store->local.rewritten_bytes, 0);
    sim_sleep(rig.cluster, SETTLE_MS);
    assert_int_equal(extents(file), 1);
    for (uint64_t i = 0; i < 20; i++) write_record(&rig.a, i * 70);
    sim_sleep(rig.cluster, SETTLE_MS);
    assert_int_equal(extents(file), 1);
    expect_contents(&rig.kv, file);
}

static bool is_reading(void *server) { return kv__defrag_is_reading(server); }

static struct disk_io *held[RECORDS];
static size_t nheld;

static void holding_submit(struct disk *disk, struct disk_io *io)
{
    if (io->op == DISK_READ)
        held[nheld++] = io;
    else
        meter.real->submit(disk, io);
}

static void a_write_during_a_rewrite_is_kept(void **state)
{
    age_the_log();
    install_meter();
    meter.ops.submit = holding_submit;
    assert_true(sim_wait(rig.cluster, is_reading, leader()->kv, SETTLE_MS));
    write_record(&rig.kv, 3);
    assert_true(is_reading(leader()->kv));
    meter.ops = *meter.real;
    while (nheld) meter.real->submit(&leader()->gate.door, held[--nheld]);
    sim_sleep(rig.cluster, SETTLE_MS);
    assert_int_equal(extents(file), 1);
    expect_contents(&rig.kv, file);
}

static void a_new_leader_finishes_the_work(void **state)
{
    assert_true(sim_wait(rig.cluster, is_reading, leader()->kv, SETTLE_MS));
    sim_server_end(rig.cluster, leader()->at, SIM_POWER_CUT);
    sim_sleep(rig.cluster, SETTLE_MS);
    assert_int_equal(extents(file), 1);
    expect_contents(&rig.kv, file);
}

static void lost_data_is_not_replaced(void **state)
{
    age_the_log();
    for (unsigned i = 0; i < 3; i++) fs_read(leader_fs(), file, SIZE / 2, 1, corrupt_piece, &rig.cluster->servers[i]);
    assert_true(sim_wait(rig.cluster, is_reading, leader()->kv, SETTLE_MS));
    sim_sleep(rig.cluster, SETTLE_MS);
    assert_int_equal(kv__defrag_pending(leader()->kv), 0);
    assert_int_equal(rig_call(&rig.kv, (struct kv_op){.code = KV_READ, .ino = file, .len = SIZE}), -EIO);
}

static void leave_free(uint64_t bytes)
{
    rig_leave_free(&rig, bytes);
    sim_sleep(rig.cluster, SETTLE_MS);
}

static void rewriting_waits_for_free_space(void **state)
{
    leave_free(4ULL * MIB);
    assert_int_equal(extents(file), RECORDS);
    leave_free(1024ULL * MIB);
    assert_int_equal(extents(file), 1);
}

static bool has_marker(void *arg)
{
    struct fs_attr attr;
    return fs_walk(leader_fs(), slice_str("marker"), &attr) == 0;
}

/* The stored reply names extents that no longer exist when the client retries. */
static void a_repeated_transaction_reads_the_new_extents(void **state)
{
    static struct kv_txn txn = {.nsteps[KV_TXN_THEN] = 2};
    struct buf request = {0};
    struct kv_txn_result result;
    txn.steps[KV_TXN_THEN][0] = (struct kv_step){.code = KV_GET, .key = slice_str("log")};
    txn.steps[KV_TXN_THEN][1] = (struct kv_step){.code = KV_PUT, .key = slice_str("marker")};
    assert_int_equal(kv_txn_encode(&txn, &request), 0);
    age_the_log();
    sim_sleep(rig.cluster, 1000); /* The next leader has to know that this one had space. */
    rig_begin(&rig.kv, (struct kv_op){.code = KV_TXN, .data = buf_slice(&request)});
    assert_true(sim_wait(rig.cluster, has_marker, NULL, SETTLE_MS));
    rig_pause(&rig.kv, true);
    sim_server_end(rig.cluster, leader()->at, SIM_POWER_CUT);
    sim_sleep(rig.cluster, SETTLE_MS);
    assert_int_equal(extents(file), 1);
    rig_pause(&rig.kv, false);
    assert_int_equal(rig_finish(&rig.kv), 0);
    struct reader in = reader_of(rig.kv.reply.data);
    assert_true(kv_txn_next(&in, &result));
    assert_int_equal(result.status, 0);
    assert_true(slice_eq(result.value, slice_of(contents, SIZE)));
    buf_free(&request);
}

static uint64_t copy_to(const char *name, uint64_t source, uint64_t size, unsigned times)
{
    uint64_t copy = rig_make(&rig.kv, FS_ROOT_INO, name, S_IFREG);
    struct kv_op op = {.code = KV_COPY_RANGE, .ino = source, .ino2 = copy, .len = size};
    for (; op.off2 < times * size; op.off2 += size) assert_int_equal(rig_call(&rig.kv, op), 0);
    return copy;
}

static void copies_are_rewritten_only_if_everything_would_fit(void **state)
{
    age_the_log();
    copy_to("clones", rig.kv.reply.attr.ino, rig.kv.reply.attr.size, 2000);
    uint64_t copy = copy_to("copy", file, SIZE, 1);
    leave_free(200ULL * MIB);
    assert_int_equal(extents(file) + extents(copy), 2 * RECORDS);
    assert_int_equal(kv__defrag_pending(leader()->kv), 0);
    leave_free(4096ULL * MIB);
    sim_server_end(rig.cluster, leader()->at, SIM_KILLED);
    sim_sleep(rig.cluster, SETTLE_MS);
    assert_int_equal(extents(file) + extents(copy), 2);
    expect_contents(&rig.kv, copy);
}

/* ---- with a backup ---- */

static void rewriting_waits_for_a_backup(void **state)
{
    assert_int_equal(rig_call(&rig.kv, (struct kv_op){.code = KV_SNAPSHOT_OPEN}), 0);
    sim_sleep(rig.cluster, SETTLE_MS);
    assert_in_range(leader()->node->log->live_total, 1, SIZE);
    assert_int_equal(rig_call(&rig.kv, (struct kv_op){.code = KV_SESSION_CLOSE}), 0);
    sim_sleep(rig.cluster, SETTLE_MS);
    assert_int_equal(extents(file), 1);
}

static void expect_pinned_contents(void)
{
    struct buf ranges = {0};
    kv_file_range_encode(&(struct kv_file_range){file, 0, SIZE}, &ranges);
    struct kv_op op = {
        .code = KV_SNAPSHOT_READ, .off = kv_client_session(rig.kv.client), .len = SIZE, .data = buf_slice(&ranges)};
    assert_int_equal(rig_call(&rig.kv, op), 0);
    assert_memory_equal(rig.kv.reply.data.p, contents, SIZE);
    buf_free(&ranges);
}

/* The pin starts during a rewrite. One follower loses its tree in a restart. */
static void pinned_data_survives_a_rewrite_a_restart_and_corruption(void **state)
{
    struct fs pinned;
    age_the_log();
    install_meter();
    meter.ops.submit = holding_submit;
    assert_true(sim_wait(rig.cluster, is_reading, leader()->kv, SETTLE_MS));
    assert_int_equal(rig_call(&rig.kv, (struct kv_op){.code = KV_SNAPSHOT_OPEN}), 0);
    meter.ops = *meter.real;
    while (nheld) meter.real->submit(&leader()->gate.door, held[--nheld]);
    sim_sleep(rig.cluster, SETTLE_MS);
    assert_int_equal(extents(file), 1);
    age_the_log();
    struct sim_server *restarted = &rig.cluster->servers[(leader()->at + 1) % 3];
    sim_server_end(rig.cluster, restarted->at, SIM_POWER_CUT);
    sim_server_start(rig.cluster, restarted->at);
    assert_int_equal(kv__pins_find(leader()->kv->store, kv_client_session(rig.kv.client), &pinned), 0);
    fs_read(&pinned, file, SIZE / 2, 1, corrupt_piece, leader());
    node_scrub(leader()->node, 0);
    sim_sleep(rig.cluster, SETTLE_MS);
    assert_int_equal(restarted->kv->store->local.pins.n, 0);
    assert_true(leader()->node->data->scrub.record->last.repaired > 0);
    assert_int_equal(leader()->node->data->scrub.record->last.unrepaired, 0);
    expect_pinned_contents();
    assert_int_equal(rig_call(&rig.kv, (struct kv_op){.code = KV_SESSION_CLOSE}), 0);
    sim_sleep(rig.cluster, 1000);
    assert_int_equal(leader()->node->log->live_total, restarted->node->log->live_total);
    assert_int_equal(kv__store_digest(leader()->kv->store), kv__store_digest(restarted->kv->store));
}

/* ---- tiny holes ---- */

enum { STRIDE = 1000, PIECES = SIZE / STRIDE };

/* Writes the last `length` bytes of each stride. */
static void write_pieces(struct party *p, uint64_t ino, size_t length)
{
    for (size_t off = STRIDE - length; off < SIZE; off += STRIDE) {
        memset(contents + off, (int)(1 + off / STRIDE), length);
        struct kv_op op = {.code = KV_WRITE, .ino = ino, .off = off, .data = slice_of(contents + off, length)};
        assert_int_equal(rig_call(p, op), 0);
    }
    if (p->cache) assert_int_equal(rig_call(p, (struct kv_op){0}), 0);
}

static uint64_t make_sparse(struct party *p, uint64_t dir, size_t length)
{
    uint64_t ino = rig_make(p, dir, "sparse", S_IFREG);
    memset(contents, 0, SIZE);
    write_pieces(p, ino, length);
    return ino;
}

static void expect_settled(uint64_t ino, uint32_t count)
{
    sim_sleep(rig.cluster, SETTLE_MS);
    assert_int_equal(extents(ino), count);
    assert_int_equal(kv__defrag_pending(leader()->kv), 0);
    expect_contents(&rig.kv, ino);
}

static void write_back_pads_tiny_holes(void **state)
{
    uint64_t ino = make_sparse(&rig.a, FS_ROOT_INO, STRIDE - 3);
    assert_in_range(extents(ino), 1, PIECES / 10);
    expect_contents(&rig.kv, ino);
}

static void write_back_keeps_the_data_between_writes(void **state)
{
    write_pieces(&rig.a, file, STRIDE - 3);
    expect_contents(&rig.kv, file);
}

static void an_empty_block_stays_a_hole(void **state)
{
    uint64_t ino = rig_make(&rig.a, FS_ROOT_INO, "blocks", S_IFREG);
    struct kv_op op = {.code = KV_WRITE, .ino = ino, .data = slice_of(contents, FS_HOLE_BLOCK)};
    for (unsigned i = 0; i < 16; i++, op.off += 2ULL * FS_HOLE_BLOCK) assert_int_equal(rig_call(&rig.a, op), 0);
    sim_sleep(rig.cluster, SETTLE_MS);
    assert_int_equal(extents(ino), 16);
}

static void tiny_reservations_are_padded(void **state)
{
    uint64_t ino = rig_make(&rig.kv, FS_ROOT_INO, "preallocated", S_IFREG);
    const struct kv_op reserve = {.code = KV_FALLOCATE, .ino = ino, .len = 2ULL * SIZE, .flags = FALLOC_FL_KEEP_SIZE};
    assert_int_equal(rig_call(&rig.kv, reserve), 0);
    memset(contents, 0, SIZE);
    write_pieces(&rig.kv, ino, STRIDE - 3);
    expect_settled(ino, 3); /* The reservations before and after the data remain. */
    assert_int_equal(fs_reserved(leader_fs()), 3 + SIZE);
}

static void padding_waits_for_a_larger_quota(void **state)
{
    struct fs_volume volume = {.limit.bytes = SIZE + SIZE / 10};
    assert_int_equal(rig_call(&rig.kv, kv_op_volume_create(FS_ROOT_INO, slice_str("volume"), &volume, 0, 0)), 0);
    uint64_t id = rig.kv.reply.attr.ino, ino = make_sparse(&rig.kv, id, STRIDE / 2);
    expect_settled(ino, PIECES);
    struct kv_op raise = {.code = KV_VOLUME_SET, .ino = id, .len = 2ULL * SIZE, .flags = KV_VOLUME_BYTES};
    assert_int_equal(rig_call(&rig.kv, raise), 0);
    expect_settled(ino, 1);
    assert_true(fs_volume_get(leader_fs(), id, &volume));
    assert_in_range(volume.used.bytes, SIZE - STRIDE / 2, SIZE);
}

static void padding_leaves_scarce_space_to_clients(void **state)
{
    age_the_log();
    copy_to("clones", rig.kv.reply.attr.ino, rig.kv.reply.attr.size, 2000);
    leave_free(200ULL * MIB);
    uint64_t ino = make_sparse(&rig.kv, FS_ROOT_INO, STRIDE / 2);
    expect_settled(ino, PIECES);
    leave_free(4096ULL * MIB);
    expect_settled(ino, 1);
}

static void data_in_snapshots_is_padded_only_with_a_schedule(void **state)
{
    struct buf schedule = {0};
    uint64_t ino = make_sparse(&rig.kv, FS_ROOT_INO, STRIDE - 3);
    assert_int_equal(rig_call(&rig.kv, (struct kv_op){.code = KV_SNAPSHOT_PREPARE}), 0);
    assert_int_equal(rig_call(&rig.kv, (struct kv_op){.code = KV_SNAPSHOT_CREATE}), 0);
    uint64_t tag = fs_snapshot_tag(leader_fs()->newest.id);
    expect_settled(ino, PIECES);
    kv_schedule_encode(&(struct kv_schedule){.keep[KV_SNAPSHOT_HOURLY] = 2}, &schedule);
    assert_int_equal(rig_call(&rig.kv, (struct kv_op){.code = KV_SNAPSHOT_SCHEDULE, .data = buf_slice(&schedule)}), 0);
    expect_settled(ino, 1);
    expect_contents(&rig.kv, tag | ino);
    buf_free(&schedule);
}

#define SCENARIO(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        SCENARIO(neighbouring_reads_are_merged),
        SCENARIO(a_merged_read_repairs_corruption),
        SCENARIO(caches_and_watches_notice_nothing),
        SCENARIO(a_busy_range_waits_until_it_is_quiet),
        SCENARIO(a_write_during_a_rewrite_is_kept),
        SCENARIO(a_new_leader_finishes_the_work),
        SCENARIO(lost_data_is_not_replaced),
        SCENARIO(rewriting_waits_for_free_space),
        SCENARIO(a_repeated_transaction_reads_the_new_extents),
        SCENARIO(copies_are_rewritten_only_if_everything_would_fit),
        SCENARIO(rewriting_waits_for_a_backup),
        SCENARIO(pinned_data_survives_a_rewrite_a_restart_and_corruption),
        SCENARIO(write_back_pads_tiny_holes),
        SCENARIO(write_back_keeps_the_data_between_writes),
        SCENARIO(an_empty_block_stays_a_hole),
        SCENARIO(tiny_reservations_are_padded),
        SCENARIO(padding_waits_for_a_larger_quota),
        SCENARIO(padding_leaves_scarce_space_to_clients),
        SCENARIO(data_in_snapshots_is_padded_only_with_a_schedule),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
