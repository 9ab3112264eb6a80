/* The space of overwritten, truncated and punched parts of coded data returns to the disks.
 *
 * Five servers keep three copies, or 3+2 columns. The test has its own copy of each file. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "fs/data/remnant.h"
#include "kv/server/server.h"
#include "kv/store/snapshots/named.h"
#include "sim/codec.h"
#include "sim/scene.h"

enum { SERVERS = 5, COPIES = 3, K = 3, SEGMENT = 128 * KIB, DISK_BYTES = 12 * MIB, PATIENCE_MS = 600000 };
enum { WRITE = 60000, WRITES = 100, FILE_BYTES = WRITES * WRITE, FILE_MAX = 2 * K * DISK_BYTES, WEEK_S = 7 * 86400 };
enum { WRITE_PAUSE_MS = 200 };          /* The disks are tiny, but must not fill between two reports. */
enum { SLACK = SERVERS * 4 * SEGMENT }; /* the logs, and segments that are partly filled */

static struct {
    struct sim_cluster *c;
    struct kv_client *client;
    int status; /* 1 until the reply */
    uint64_t replied_ino, ino, size;
    struct buf reply;
    uint8_t *contents; /* of the file `ino` */
} w;

#define AWAIT(condition)                                                                                               \
    for (uint64_t until = sim_ms(w.c) + PATIENCE_MS; !(condition); sim_sleep(w.c, 500))                                \
        if (sim_ms(w.c) > until)                                                                                       \
    sim_fail(w.c, "line %d: never %s; the disks have %llu bytes", __LINE__, #condition, (unsigned long long)on_disks())

static void replied(struct kv_call *call, const struct kv_reply *reply)
{
    scene_call_done(call, reply);
    w.replied_ino = reply->attr.ino;
    buf_clear(&w.reply);
    put_bytes(&w.reply, reply->data);
}

static int ask(struct kv_op op)
{
    struct kv_call call = {.op = op, .done = replied, .arg = &w.status};
    w.status = 1;
    kv_call(w.client, &call);
    assert_true(sim_wait(w.c, scene_answered, &w.status, PATIENCE_MS));
    return w.status;
}

static void run(struct kv_op op) { assert_int_equal(ask(op), 0); }

static uint64_t on_name(enum kv_code code, const char *name)
{
    run((struct kv_op){.code = code, .ino = FS_ROOT_INO, .name = slice_str(name), .mode = S_IFREG});
    return w.replied_ino;
}

static uint64_t df(void)
{
    struct kv_statfs out;
    run((struct kv_op){.code = KV_VOLUME_STATFS, .ino = FS_ROOT_INO});
    assert_int_equal(kv_statfs_decode(buf_slice(&w.reply), &out), 0);
    return out.avail;
}

static const struct kv__store *state(void)
{
    df();
    return w.c->servers[sim_leader(w.c)].kv->store;
}

static void add_segment(void *sum, const char *name, uint64_t size)
{
    if (strncmp(name, "seg-", 4) == 0 || strncmp(name, "pay-", 4) == 0) *(uint64_t *)sum += size;
}

static uint64_t on_disks(void)
{
    uint64_t sum = 0;
    for (unsigned i = 0; i < SERVERS; i++) disk_list(sim_disk_door(w.c->servers[i].disk), add_segment, &sum);
    return sum;
}

static bool is_coded(void)
{
    const struct kv__store *st = state();
    uint64_t plain = kv__bands_open_bytes(st);
    for (struct band b = {0}; kv__band_from(st->map, b.last + 1, &b);)
        plain += b.kept_code.k ? 0 : kv__band_bytes(st, &b);
    return plain < SEGMENT;
}

static bool has_only_columns_of(uint64_t bytes) { return on_disks() <= bytes * SERVERS / K / 10 * 11 + SLACK; }

static void code_after(uint32_t seconds) { run(kv_op_parity_set((struct kv_parity){.on = true, .after_s = seconds})); }

/* A quarter of each line is random, so compression about halves it. */
static int write_at(uint64_t off, uint32_t len)
{
    assert_true(off + len <= FILE_MAX);
    for (uint64_t i = off; i < off + len; i++) w.contents[i] = i % 128 < 32 ? (uint8_t)prng_u64(&w.c->rng) : 0;
    int err = ask((struct kv_op){.code = KV_WRITE, .ino = w.ino, .off = off, .data = slice_of(w.contents + off, len)});
    sim_sleep(w.c, WRITE_PAUSE_MS);
    if (!err) w.size = max_u64(w.size, off + len);
    return err;
}

static void append(uint64_t bytes)
{
    for (const uint64_t end = w.size + bytes; w.size < end;) assert_int_equal(write_at(w.size, WRITE), 0);
}

/* Punches the start of each write. */
static void punch(uint32_t percent)
{
    struct kv_op op = {.code = KV_FALLOCATE, .ino = w.ino, .flags = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE};
    for (op.len = (uint64_t)WRITE * percent / 100; op.off < w.size; op.off += WRITE) {
        run(op);
        memset(w.contents + op.off, 0, op.len);
    }
}

static void expect_contents(uint64_t ino)
{
    for (uint64_t off = 0; off < w.size; off += WRITE) {
        run((struct kv_op){.code = KV_READ, .ino = ino, .off = off, .len = WRITE});
        assert_true(slice_eq(buf_slice(&w.reply), slice_of(w.contents + off, WRITE)));
    }
}

static int begin(void **unused)
{
    const char *addrs[SERVERS];
    struct sim_options o = scene_short_log(1, "reclaim", SERVERS, SERVERS);
    o.node.log.segment_bytes = SEGMENT;
    o.node.log.compact_slack_bytes = 1;
    o.placement = (struct kv_copies){.copies = COPIES, .min = 1, .out_after_s = 600};
    o.trusts_claims = true;
    o.defrag = KV_DEFRAG_ON;
    w = (typeof(w)){.c = sim_cluster_new(&o), .contents = xcalloc(FILE_MAX, 1)};
    for (unsigned i = 0; i < SERVERS; i++) {
        sim_disk_capacity(w.c->servers[i].disk, DISK_BYTES);
        addrs[i] = w.c->servers[i].addr;
    }
    sim_start_all(w.c);
    const struct kv_client_config config = {
        .addrs = addrs, .naddrs = SERVERS, .mount = true, .mount_mode = KV_MOUNT, .compress = sim_compress};
    w.client = kv_client_new(sim_net_door(w.c->net, SIM_CLIENT_PROC), sim_clock(w.c->world, SIM_CLIENT_PROC), &config);
    run(kv_op_copies_set(&o.placement, KV_COPIES_SET_ALL));
    code_after(0);
    w.ino = on_name(KV_MKNOD, "file");
    return 0;
}

static int end(void **unused)
{
    sim_kill(w.c->world, SIM_CLIENT_PROC);
    kv_client_free(w.client);
    sim_cluster_free(w.c);
    buf_free(&w.reply);
    free(w.contents);
    return 0;
}

static void write_coded_file(void)
{
    append(FILE_BYTES);
    AWAIT(is_coded() && has_only_columns_of(FILE_BYTES));
}

static bool has_moved(void) { return fs_remnants(&state()->fs).moved_index > 0; }

static void expect_intact_without_two(void)
{
    assert_true(has_moved());
    assert_int_equal(fs_check(&state()->fs, NULL), 0);
    sim_server_end(w.c, 0, SIM_POWER_CUT);
    sim_server_end(w.c, 3, SIM_POWER_CUT);
    expect_contents(w.ino);
}

static void test_overwritten_parts_return(void **unused)
{
    write_coded_file();
    for (uint64_t off = 0; off < w.size; off += WRITE) assert_int_equal(write_at(off + 100, WRITE / 5 * 2), 0);
    AWAIT(is_coded() && has_only_columns_of(FILE_BYTES));
    expect_intact_without_two();
}

static void test_truncated_values_return(void **unused)
{
    uint64_t keys[WRITES];
    append(WRITE);
    for (unsigned i = 0; i < WRITES; i++) {
        const char key[] = {(char)('a' + i / 10), (char)('a' + i % 10), 0};
        run((struct kv_op){.code = KV_PUT, .name = slice_str(key), .data = slice_of(w.contents, WRITE)});
        keys[i] = w.replied_ino;
    }
    AWAIT(is_coded());
    for (unsigned i = 0; i < WRITES; i++)
        run((struct kv_op){.code = KV_SETATTR, .ino = keys[i], .flags = FS_SET_SIZE, .len = 1 + i});
    AWAIT(has_only_columns_of(WRITE));
    expect_intact_without_two();
    on_name(KV_GET, "jj");
    assert_true(slice_eq(buf_slice(&w.reply), slice_of(w.contents, WRITES)));
}

static void test_compressed_clones_and_snapshots_stay_shared(void **unused)
{
    run((struct kv_op){.code = KV_COMPRESSION_SET, .mode = 1});
    sim_sleep(w.c, 5000);
    append(2ULL * FILE_BYTES);
    AWAIT(is_coded());
    assert_true(fs_stored_bytes(&state()->fs) < 3ULL * FILE_BYTES / 2);
    on_name(KV_SNAPSHOT_CREATE, "whole");
    punch(85);
    const uint64_t clones[] = {on_name(KV_MKNOD, "kept"), on_name(KV_MKNOD, "removed")};
    for (unsigned i = 0; i < 2; i++)
        run((struct kv_op){.code = KV_COPY_RANGE, .ino = w.ino, .ino2 = clones[i], .len = w.size});
    on_name(KV_SNAPSHOT_CREATE, "punched");
    on_name(KV_UNLINK, "removed");
    on_name(KV_SNAPSHOT_DELETE, "whole");
    AWAIT(is_coded() && has_only_columns_of(FILE_BYTES / 5));
    expect_intact_without_two();
    expect_contents(clones[0]);
    expect_contents(clones[1] | fs_snapshot_tag(state()->fs.newest.id));
}

static void test_restarts_and_new_leaders_continue(void **unused)
{
    write_coded_file();
    run((struct kv_op){.code = KV_SNAPSHOT_OPEN});
    punch(90);
    run((struct kv_op){.code = KV_SNAPSHOT_PREPARE}); /* This ends the pin, so all remnants appear at once. */
    for (unsigned round = 0; round < 4; round++) {
        const uint64_t moved = fs_remnants(&state()->fs).moved_index, until = sim_ms(w.c) + PATIENCE_MS;
        while (fs_remnants(&state()->fs).moved_index == moved) assert_true(sim_ms(w.c) < until);
        assert_true(fs_remnants(&state()->fs).bytes > 0);
        const unsigned leader = (unsigned)sim_leader(w.c);
        for (unsigned i = 0; i < SERVERS; i++)
            if (round % 2 || i == leader) sim_server_end(w.c, i, SIM_POWER_CUT);
        for (unsigned i = 0; i < SERVERS; i++)
            if (round % 2 || i == leader) sim_server_start(w.c, i);
    }
    AWAIT(is_coded() && has_only_columns_of(FILE_BYTES / 10));
    expect_intact_without_two();
}

/* The new leader has never heard from the absent member, and gives it up only after ten minutes. */
static void test_parts_return_after_a_restart_without_one_member(void **unused)
{
    write_coded_file();
    for (unsigned i = 0; i < SERVERS; i++) sim_server_end(w.c, i, SIM_POWER_CUT);
    for (unsigned i = 1; i < SERVERS; i++) sim_server_start(w.c, i);
    punch(90);
    sim_sleep(w.c, 60000);
    assert_int_equal(fs_remnants(&state()->fs).bytes, 0);
    sim_server_end(w.c, 3, SIM_POWER_CUT);
    expect_contents(w.ino);
}

static void fill_disks_by_other_programs(unsigned count)
{
    for (unsigned i = 0; i < SERVERS; i++) sim_disk_occupy(w.c->servers[i].disk, i < count ? DISK_BYTES : 0);
    sim_sleep(w.c, 10000);
}

static void test_parts_return_beside_a_full_member(void **unused)
{
    write_coded_file();
    fill_disks_by_other_programs(1);
    punch(90);
    AWAIT(fs_remnants(&state()->fs).bytes == 0);
    sim_sleep(w.c, 10000);
    sim_server_end(w.c, 2, SIM_POWER_CUT);
    sim_server_end(w.c, 3, SIM_POWER_CUT);
    expect_contents(w.ino);
}

static void test_no_move_costs_a_copy(void **unused)
{
    const struct kv_copies four = {.copies = COPIES + 1, .min = 1, .out_after_s = 600};
    run(kv_op_copies_set(&four, KV_COPIES_SET_ALL));
    append(FILE_BYTES / 2);
    AWAIT(is_coded());
    fill_disks_by_other_programs(2);
    punch(90);
    sim_sleep(w.c, 60000);
    assert_false(has_moved());
    fill_disks_by_other_programs(0);
    AWAIT(has_moved());
}

static void test_no_move_takes_more_space_for_a_week(void **unused)
{
    write_coded_file();
    code_after(WEEK_S);
    punch(15);
    sim_sleep(w.c, 60000);
    assert_true(has_only_columns_of(FILE_BYTES));
    punch(90);
    AWAIT(on_disks() <= FILE_BYTES / 10 * COPIES + SLACK);
    expect_intact_without_two();
}

static void fill(void)
{
    for (uint64_t before = UINT64_MAX; w.size != before; sim_sleep(w.c, 60000)) {
        before = w.size;
        while (write_at(w.size, WRITE) == 0) continue;
        assert_int_equal(w.status, -ENOSPC);
    }
}

static void regain_when_full(uint32_t percent)
{
    code_after(WEEK_S);
    fill();
    const uint64_t size = w.size, punched = size * percent / 100;
    assert_true(size > (uint64_t)SERVERS * DISK_BYTES / COPIES);
    punch(percent);
    assert_true(df() > punched / (percent > 50 ? 3 : 4));
    append(df() / 10 * 9); /* These writes wait for their space. */
    AWAIT(fs_remnants(&state()->fs).bytes < punched / 4);
    fill();
    assert_true(w.size - size > punched / 10 * 8);
    expect_intact_without_two();
}

static void test_a_full_cluster_regains_large_holes(void **unused) { regain_when_full(70); }

static void test_a_full_cluster_regains_small_holes(void **unused) { regain_when_full(20); }

static void test_a_large_write_waits_for_many_moves(void **unused)
{
    code_after(WEEK_S);
    fill();
    punch(20);
    assert_true(df() > MIB);
    assert_int_equal(write_at(w.size, MIB / 2), 0);
}

/* The backup stops the moves before they have freed the space. */
static void test_a_write_waits_for_moves_after_a_long_backup(void **unused)
{
    code_after(WEEK_S);
    fill();
    punch(20);
    run((struct kv_op){.code = KV_SNAPSHOT_OPEN});
    for (unsigned seconds = 0; seconds < 60; seconds++, sim_sleep(w.c, 1000)) df();
    assert_true(df() > MIB && fs_pin_newest(&state()->fs) && fs_remnants(&state()->fs).bytes > MIB);
    run((struct kv_op){.code = KV_SNAPSHOT_PREPARE}); /* This ends the pin. */
    assert_int_equal(write_at(w.size, MIB / 2), 0);
}

static void test_a_write_waits_for_coding(void **unused)
{
    run(kv_op_parity_set((struct kv_parity){0}));
    fill();
    code_after(0);
    assert_int_equal(write_at(w.size, MIB / 2), 0);
}

static void test_df_offers_no_moved_data_that_a_snapshot_protects(void **unused)
{
    struct buf schedule = {0};
    write_coded_file();
    on_name(KV_SNAPSHOT_CREATE, "whole");
    punch(50);
    on_name(KV_SNAPSHOT_CREATE, "protected");
    on_name(KV_SNAPSHOT_DELETE, "whole");
    kv_schedule_encode(&(struct kv_schedule){.every_s = 3600, .keep = {[KV_SNAPSHOT_EVERY] = 5}}, &schedule);
    run((struct kv_op){.code = KV_SNAPSHOT_SCHEDULE, .data = buf_slice(&schedule)});
    buf_free(&schedule);
    AWAIT(is_coded() && has_only_columns_of(FILE_BYTES / 2) && fs_snapshot_totals(&state()->fs).count == 2);
    const uint64_t before = df();
    on_name(KV_UNLINK, "file");
    assert_true(df() < before + FILE_BYTES / 10);
}

/* ---- parity only for a volume: 4+1 columns beside three copies ---- */

enum { DOCUMENT_BYTES = 35 * WRITE };

static void begin_file(uint64_t dir, const char *name)
{
    run((struct kv_op){.code = KV_MKNOD, .ino = dir, .name = slice_str(name), .mode = S_IFREG});
    w.ino = w.replied_ino;
    w.size = 0;
}

static void code_volumes_after(uint32_t seconds)
{
    run(kv_op_parity_scope((struct kv_parity){.on = true, .after_s = seconds, .volume_parities = 1}));
}

/* Returns its volume. */
static uint64_t write_coded_film(void)
{
    code_volumes_after(0);
    run(kv_op_volume_create(FS_ROOT_INO, slice_str("films"), &(struct fs_volume){.parity = true}, 0, 0));
    const uint64_t volume = w.replied_ino;
    begin_file(volume, "film");
    append(FILE_BYTES);
    AWAIT(is_coded() && on_disks() <= FILE_BYTES / 4 * 5 / 10 * 11 + SLACK);
    return volume;
}

static void schedule_snapshots(void)
{
    struct buf schedule = {0};
    run((struct kv_op){.code = KV_WHEN_FULL_SET, .mode = KV_WHEN_FULL_DELETE});
    kv_schedule_encode(&(struct kv_schedule){.every_s = 60, .keep = {[KV_SNAPSHOT_EVERY] = 100}}, &schedule);
    run((struct kv_op){.code = KV_SNAPSHOT_SCHEDULE, .data = buf_slice(&schedule)});
    buf_free(&schedule);
}

static struct fs_snapshot_totals totals(void) { return fs_snapshot_totals(&state()->fs); }

/* Deletes a file once the next scheduled snapshot has it, and returns by how much df rises. */
static uint64_t retire(uint64_t dir, const char *name)
{
    const struct fs_snapshot_totals before = totals();
    AWAIT(totals().last_id > before.last_id);
    const uint64_t offered = df();
    run((struct kv_op){.code = KV_UNLINK, .ino = dir, .name = slice_str(name)});
    AWAIT(totals().retained > before.retained);
    return df() - offered;
}

static uint64_t retain_document(const char *name)
{
    begin_file(FS_ROOT_INO, name);
    append(DOCUMENT_BYTES);
    return retire(FS_ROOT_INO, name);
}

/* df holds back about a seventh. */
static void test_df_counts_each_kind_with_what_it_frees(void **unused)
{
    const uint64_t volume = write_coded_film();
    schedule_snapshots();
    assert_in_range(retain_document("letter"), DOCUMENT_BYTES / 5 * 4, DOCUMENT_BYTES);
    assert_in_range(retire(volume, "film"), FILE_BYTES / 3, FILE_BYTES / 12 * 5);
    assert_int_equal(totals().retained_marked, FILE_BYTES);
    assert_int_equal(fs_check(&state()->fs, NULL), 0);
    begin_file(FS_ROOT_INO, "offered");
    append(df() - WRITE);
}

static void test_one_retained_document_makes_space_for_another(void **unused)
{
    write_coded_film();
    schedule_snapshots();
    retain_document("first");
    retain_document("second");
    begin_file(FS_ROOT_INO, "reserved");
    run((struct kv_op){.code = KV_FALLOCATE, .ino = w.ino, .len = df() - DOCUMENT_BYTES / 2 - DOCUMENT_BYTES / 8});
    AWAIT(!totals().sweeping);
    assert_in_range(totals().retained, DOCUMENT_BYTES, DOCUMENT_BYTES / 2 * 3);
}

/* Three copies of a half take more than the columns of the whole, although two copies would not. */
static void test_a_film_is_moved_only_if_that_takes_no_space(void **unused)
{
    write_coded_film();
    code_volumes_after(WEEK_S);
    punch(50);
    sim_sleep(w.c, 20000);
    assert_false(has_moved());
    punch(70);
    AWAIT(fs_remnants(&state()->fs).bytes == 0);
    expect_contents(w.ino);
}

#define STORY(name) cmocka_unit_test_setup_teardown(test_##name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(overwritten_parts_return),
        STORY(truncated_values_return),
        STORY(compressed_clones_and_snapshots_stay_shared),
        STORY(restarts_and_new_leaders_continue),
        STORY(parts_return_after_a_restart_without_one_member),
        STORY(parts_return_beside_a_full_member),
        STORY(no_move_costs_a_copy),
        STORY(no_move_takes_more_space_for_a_week),
        STORY(a_full_cluster_regains_large_holes),
        STORY(a_full_cluster_regains_small_holes),
        STORY(a_large_write_waits_for_many_moves),
        STORY(a_write_waits_for_moves_after_a_long_backup),
        STORY(a_write_waits_for_coding),
        STORY(df_offers_no_moved_data_that_a_snapshot_protects),
        STORY(df_counts_each_kind_with_what_it_frees),
        STORY(one_retained_document_makes_space_for_another),
        STORY(a_film_is_moved_only_if_that_takes_no_space),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
