/* A range that fallocate has granted can be written completely, however full the disks are. Write-back
 * changes neither that nor the figure of df. */
#include "tests/sim/cache_rig.h"

#include <sys/stat.h>

#include "kv/server/space/space.h"

/* The rig's segments of 1 MiB hold 15 writes of this size, as segments of 16 MiB hold 15 writes of 1 MiB. */
enum { WRITE_BYTES = 64800, PHASES = 4 };

struct fixture {
    struct rig rig;
    uint64_t file, filler;
};

static void set_free_bytes(struct fixture *f, uint64_t free_bytes)
{
    rig_leave_free(&f->rig, free_bytes);
    sim_sleep(f->rig.cluster, 1000);
}

static void begin(struct fixture *f, uint64_t free_bytes)
{
    rig_start(&f->rig, true, 64ULL * MIB);
    f->file = rig_make(&f->rig.kv, FS_ROOT_INO, "reserved", S_IFREG);
    f->filler = rig_make(&f->rig.kv, FS_ROOT_INO, "filler", S_IFREG);
    set_free_bytes(f, free_bytes);
}

static int reserve(struct fixture *f, uint64_t writes)
{
    return rig_call(&f->rig.kv, (struct kv_op){.code = KV_FALLOCATE, .ino = f->file, .len = writes * WRITE_BYTES});
}

/* Returns how many of the writes succeed before the first is refused. */
static uint64_t write_file(struct fixture *f, uint64_t ino, uint64_t writes)
{
    static const uint8_t data[WRITE_BYTES] = {1};
    struct kv_op op = {.code = KV_WRITE, .ino = ino, .data = slice_of(data, sizeof data)};
    for (uint64_t done = 0; done < writes; done++) {
        op.off = done * WRITE_BYTES;
        int status = rig_call(&f->rig.kv, op);
        if (status == -ENOSPC) return done;
        assert_int_equal(status, 0);
    }
    return writes;
}

static void fill_disks(struct fixture *f) { assert_in_range(write_file(f, f->filler, 10000), 1, 9999); }

static struct kv_server *leader(const struct fixture *f)
{
    return f->rig.cluster->servers[sim_leader(f->rig.cluster)].kv;
}

static uint64_t free_bytes_of(const struct fixture *f)
{
    uint64_t total = 0, available = 0;
    assert_int_equal(disk_space(sim_disk_door(f->rig.cluster->servers[0].disk), &total, &available), 0);
    return available;
}

/* On a real disk, a spare segment occupies space before the log counts it as ready. The simulated disk allocates in one
 * step, so the test takes that segment away itself. */
static void reservation_survives_a_full_disk(void **state)
{
    for (uint64_t phase = 0; phase < PHASES; phase++) {
        struct fixture f;
        uint64_t writes = 20 + phase * 4;
        begin(&f, 14ULL * MIB + phase * MIB / PHASES);
        assert_int_equal(reserve(&f, writes), 0);
        fill_disks(&f);
        sim_sleep(f.rig.cluster, 1000);
        set_free_bytes(&f, free_bytes_of(&f) - MIB);
        assert_int_equal(write_file(&f, f.file, writes), writes);
        rig_stop(&f.rig);
    }
}

static void write_largest_reservation(uint64_t free_bytes)
{
    struct fixture f;
    begin(&f, free_bytes);
    uint64_t writes = kv__space_available(leader(&f)) / WRITE_BYTES + 1;
    assert_int_equal(reserve(&f, writes), -ENOSPC);
    while (writes > 0 && reserve(&f, writes) == -ENOSPC) writes--;
    assert_true(writes * WRITE_BYTES > free_bytes / 3);
    assert_int_equal(write_file(&f, f.file, writes), writes);
    rig_stop(&f.rig);
}

static void first_reservation_leaves_a_margin(void **state) { write_largest_reservation(12ULL * MIB); }

static void large_reservation_covers_the_log_overhead(void **state) { write_largest_reservation(160ULL * MIB); }

static void take_write_back_credit(struct fixture *f)
{
    uint64_t cached = rig_make(&f->rig.a, FS_ROOT_INO, "cached", S_IFREG);
    for (unsigned i = 0; i < 3; i++) rig_append(&f->rig.a, cached, "x");
    assert_int_equal(kv__space_credit(leader(f)), KV_LEASE_CREDIT);
}

static void write_back_credit_does_not_block_reserved_writes(void **state)
{
    enum { WRITES = 200 };
    struct fixture f;
    begin(&f, 44ULL * MIB);
    assert_int_equal(reserve(&f, WRITES), 0);
    take_write_back_credit(&f);
    assert_int_equal(write_file(&f, f.file, WRITES), WRITES);
    assert_int_equal(kv__space_credit(leader(&f)), KV_LEASE_CREDIT);
    rig_stop(&f.rig);
}

static void a_reservation_waits_for_write_back_credit(void **state)
{
    struct fixture f;
    begin(&f, 44ULL * MIB);
    take_write_back_credit(&f);
    uint64_t unpromised = kv__space_available(leader(&f)) - KV_LEASE_CREDIT;
    assert_int_equal(reserve(&f, unpromised / WRITE_BYTES + 1), 0);
    assert_int_equal(kv__space_credit(leader(&f)), 0);
    rig_stop(&f.rig);
}

static void the_credit_of_a_dead_mount_is_awaited_once(void **state)
{
    struct fixture f;
    begin(&f, 44ULL * MIB);
    take_write_back_credit(&f);
    rig_pause(&f.rig.a, true);
    uint64_t unpromised = kv__space_available(leader(&f)) - KV_LEASE_CREDIT;
    for (unsigned i = 0; i < 2; i++) assert_int_equal(reserve(&f, unpromised / WRITE_BYTES + 1), -ENOSPC);
    assert_in_range(f.rig.kv.took_ns, 0, NS_PER_S / 10);
    rig_stop(&f.rig);
}

static uint64_t df(struct party *mount)
{
    struct kv_statfs numbers;
    assert_int_equal(rig_call(mount, (struct kv_op){.code = KV_VOLUME_STATFS, .ino = FS_ROOT_INO}), 0);
    assert_int_equal(kv_statfs_decode(mount->reply.data, &numbers), 0);
    return numbers.avail;
}

static void offered_space_can_be_reserved(void **state)
{
    for (uint64_t earlier = 0; earlier <= 1000; earlier += 1000) {
        struct fixture f;
        begin(&f, 320ULL * MIB);
        if (earlier) assert_int_equal(reserve(&f, earlier), 0);
        uint64_t offered = df(&f.rig.a);
        take_write_back_credit(&f);
        assert_in_range(df(&f.rig.a), offered - MIB, offered + MIB);
        struct kv_op op = {.code = KV_FALLOCATE, .ino = f.filler, .len = offered + KV_LEASE_CREDIT + 4ULL * MIB};
        assert_int_equal(rig_call(&f.rig.kv, op), -ENOSPC);
        op.len = offered;
        assert_int_equal(rig_call(&f.rig.kv, op), 0);
        assert_in_range(df(&f.rig.a), 0, MIB);
        rig_stop(&f.rig);
    }
}

static uint64_t last_index(const struct fixture *f) { return node_last_index(leader(f)->node); }

static void statfs_does_not_end_write_back(void **state)
{
    struct fixture f;
    begin(&f, 320ULL * MIB);
    take_write_back_credit(&f);
    uint64_t file = rig_warm(&f.rig.a, FS_ROOT_INO, "cached"), before = last_index(&f);
    for (unsigned i = 0; i < 200; i++) {
        rig_append(&f.rig.a, file, "x");
        df(&f.rig.a);
    }
    assert_in_range(last_index(&f) - before, 0, 100);
    rig_stop(&f.rig);
}

/* Returns a file that mount A has written in the directory, and that it can change without a commit. */
static uint64_t write_cached(struct fixture *f, uint64_t dir, uint64_t bytes)
{
    static const uint8_t data[WRITE_BYTES] = {1};
    uint64_t ino = rig_make(&f->rig.a, dir, "old", S_IFREG);
    for (struct kv_op op = {.code = KV_WRITE, .ino = ino, .data = slice_of(data, sizeof data)}; op.off < bytes;
         op.off += sizeof data)
        assert_int_equal(rig_call(&f->rig.a, op), 0);
    assert_int_equal(rig_call(&f->rig.a, (struct kv_op){0}), 0);
    return ino;
}

static void statfs_shows_the_removals_of_its_mount(void **state)
{
    struct fixture f;
    begin(&f, 320ULL * MIB);
    uint64_t dir = rig_make(&f.rig.a, FS_ROOT_INO, "dir", S_IFDIR);
    const struct kv_op unlink = {.code = KV_UNLINK, .ino = dir, .name = slice_str("old")};
    for (unsigned round = 0; round < 6; round++) {
        uint64_t bytes = round == 5 ? 9 * MIB : 4 * MIB, ino = write_cached(&f, dir, bytes), before = df(&f.rig.a);
        const struct kv_op truncate = {.code = KV_SETATTR, .ino = ino, .flags = FS_SET_SIZE};
        assert_int_equal(rig_call(&f.rig.a, round == 4 ? truncate : unlink), 0);
        if (round >= 3) assert_int_equal(f.rig.a.took_ns > 0, round == 5); /* Only a large unlink is synchronous. */
        assert_in_range(df(&f.rig.a), before + bytes / 2, before + 2 * bytes);
        if (round == 4) assert_int_equal(rig_call(&f.rig.a, unlink), 0);
    }
    rig_stop(&f.rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reservation_survives_a_full_disk),
        cmocka_unit_test(first_reservation_leaves_a_margin),
        cmocka_unit_test(large_reservation_covers_the_log_overhead),
        cmocka_unit_test(write_back_credit_does_not_block_reserved_writes),
        cmocka_unit_test(a_reservation_waits_for_write_back_credit),
        cmocka_unit_test(the_credit_of_a_dead_mount_is_awaited_once),
        cmocka_unit_test(offered_space_can_be_reserved),
        cmocka_unit_test(statfs_does_not_end_write_back),
        cmocka_unit_test(statfs_shows_the_removals_of_its_mount),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
