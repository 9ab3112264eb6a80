/* test_io_hot.c - the cache directory on real files, and the rule that calls a store slower. */
#include "helper.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "io/disk/hot_dir.h"
#include "io/disk/speed.h"

#define FAR (UINT64_C(100) * MIB)

static uint8_t page[DISK_BLOCK] = {7};

static int64_t run(int data, enum disk_op op, const char *name, uint64_t off)
{
    struct disk_io io = {.op = op, .off = off, .p = page, .n = sizeof page};
    snprintf(io.name, sizeof io.name, "%s", name);
    return io__hot_run(data, &io);
}

static void add_size(void *sum, const char *name, uint64_t size) { *(uint64_t *)sum += size; }

static uint64_t listed_bytes(int data)
{
    uint64_t sum = 0;
    assert_int_equal(io__hot_list(data, add_size, &sum), 0);
    return sum;
}

static void test_files_are_sparse_and_the_directory_is_made_on_demand(void **state)
{
    char dir[64];
    make_dir(dir);
    int data = open(dir, O_RDONLY | O_DIRECTORY);
    assert_int_equal(run(data, DISK_READ, "a", 0), -ENOENT);
    assert_int_equal(run(data, DISK_REMOVE, "a", 0), 0);
    assert_int_equal(run(data, DISK_SYNC, "", 0), 0);
    assert_int_equal(listed_bytes(data), 0);
    assert_int_equal(faccessat(data, "hot", F_OK, 0), -1);

    assert_int_equal(run(data, DISK_WRITE, "a", FAR), sizeof page);
    assert_in_range(listed_bytes(data), 1, MIB);
    assert_int_equal(run(data, DISK_READ, "a", 2 * FAR), 0);
    page[0] = 0;
    assert_int_equal(run(data, DISK_READ, "a", FAR), sizeof page);
    assert_int_equal(page[0], 7);
    assert_int_equal(run(data, DISK_REMOVE, "a", 0), 0);
    assert_int_equal(listed_bytes(data), 0);

    assert_int_equal(mkfifoat(data, "hot/pipe", 0600) | symlinkat("../outside", data, "hot/link"), 0);
    assert_true(run(data, DISK_READ, "pipe", 0) < 0 && run(data, DISK_WRITE, "pipe", 0) < 0);
    assert_int_equal(run(data, DISK_WRITE, "link", 0), -ELOOP);
    close(data);
    remove_tree(dir);
}

static bool is_slower(uint64_t store_us, enum io__rotation store, uint64_t data_us, enum io__rotation data,
                      unsigned seek_every)
{
    struct io__speed speed = {.store = {store_us * NS_PER_US, store}, .data = {data_us * NS_PER_US, data}};
    for (unsigned i = 0; seek_every && i < 100; i++) {
        io__speed_note_read(&speed, 4 * KIB, i % seek_every ? 100 * NS_PER_US : 8 * NS_PER_MS);
        io__speed_note_read(&speed, 4 * MIB, 8 * NS_PER_MS);
    }
    return io__speed_is_slower(&speed);
}

static void test_only_a_much_slower_store_counts(void **state)
{
    assert_true(is_slower(9000, IO_ROTATES, 500, IO_ROTATES, 0));     /* a virtual SSD that claims to rotate */
    assert_true(is_slower(9000, IO_ROTATES, 5000, IO_SOLID, 0));      /* an SSD that flushes slowly */
    assert_true(is_slower(5, IO_ROTATION_UNKNOWN, 500, IO_SOLID, 2)); /* ZFS on hard disks */
    assert_false(is_slower(5, IO_ROTATION_UNKNOWN, 500, IO_SOLID, 10));
    assert_false(is_slower(12000, IO_ROTATES, 9000, IO_ROTATES, 1));
    assert_false(is_slower(900, IO_SOLID, 500, IO_SOLID, 0));
    assert_false(is_slower(500, IO_SOLID, 9000, IO_ROTATES, 0));
    assert_false(is_slower(4, IO_ROTATION_UNKNOWN, 1, IO_ROTATION_UNKNOWN, 0));
    assert_false(is_slower(9000, IO_ROTATES, 0, IO_ROTATION_UNKNOWN, 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_files_are_sparse_and_the_directory_is_made_on_demand),
        cmocka_unit_test(test_only_a_much_slower_store_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
