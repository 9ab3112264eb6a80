/* A shared mapping beside changes that bypass its pages. The stand-in holds each change at the moment of the race. */
#include "helper.h"

#include <sys/mman.h>

enum { PAGE = 4096, AT = 2048, LENGTH = 4, STORED_BEFORE = 0, STORED_AFTER = PAGE - 1, SQLITE_OPEN_BYTE = 128 };

static int fd, source;
static int direct; /* write-only, so that it bypasses the pages on every kernel */
static volatile char *page;
static const char *mapped_name;

/* A mount writes only the changed bytes of a page, unless the file is an index of SQLite or it has the only lease. */
static int map_file(void **state)
{
    const struct flock opens_index = {.l_type = F_RDLCK, .l_start = SQLITE_OPEN_BYTE, .l_len = 1};
    char contents[PAGE];
    mapped_name = *state;
    memset(contents, '.', sizeof contents);
    put(mapped_name, contents, sizeof contents);
    put("source", "copy", LENGTH);
    ok(fd = open(at(mapped_name), O_RDWR));
    if (strstr(mapped_name, "-shm")) ok(fcntl(fd, F_OFD_SETLK, &opens_index));
    ok(direct = open(at(mapped_name), O_WRONLY));
    ok(source = open(at("source"), O_RDONLY));
    page = mmap(NULL, PAGE, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    return page == MAP_FAILED ? -1 : 0;
}

static int unmap_file(void **state)
{
    standin_calm(s);
    msync((void *)page, PAGE, MS_SYNC); /* munmap(2) would hold a lock that the mount's thread needs */
    munmap((void *)page, PAGE);
    close(fd);
    close(direct);
    close(source);
    return 0;
}

static bool write_text(void) { return pwrite(direct, "text", LENGTH, AT) == LENGTH; }
static bool punch_hole(void) { return fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, AT, LENGTH) == 0; }
static bool copy_text(void) { return copy_file_range(source, &(off_t){0}, fd, &(off_t){AT}, LENGTH, 0) == LENGTH; }

static bool store_around(void)
{
    page[STORED_BEFORE] = page[STORED_AFTER] = 'm';
    return true;
}

static pid_t start(bool (*action)(void))
{
    pid_t pid = fork();
    if (pid == 0) _exit(!action());
    return pid;
}

static void join(pid_t pid)
{
    int status = -1;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
}

static void expect_both(const char *changed)
{
    char contents[PAGE];
    memset(contents, '.', sizeof contents);
    contents[STORED_BEFORE] = contents[STORED_AFTER] = 'm';
    memcpy(contents + AT, changed, LENGTH);
    assert_memory_equal((void *)page, contents, PAGE);
    ok(msync((void *)page, PAGE, MS_SYNC));
    char stored[PAGE + 1];
    int remote = open(on(1, mapped_name), O_RDONLY);
    ssize_t size = read(remote, stored, sizeof stored);
    close(remote); /* before a failure, or the unmount would wait for it */
    assert_int_equal(size, PAGE);
    assert_memory_equal(stored, contents, PAGE);
}

/* The page fault comes after the kernel has dropped the page for the change, and before the change is applied. */
static void test_fault_during_write(void **state)
{
    uint64_t reads = standin_count(s, 0, KV_READ);
    standin_hold(s, 0, KV_WRITE, true);
    pid_t writer = start(write_text);
    standin_await_held(s, 1);
    pid_t storer = start(store_around);
    assert_true(eventually(standin_count(s, 0, KV_READ) > reads));
    standin_hold(s, 0, KV_WRITE, false);
    join(writer);
    join(storer);
    expect_both("text");
}

/* The old data of a page read arrives after the reply to the write. */
static void test_late_page_read(void **state)
{
    standin_hold(s, 0, KV_WRITE, true);
    standin_hold_reply(s, 0, KV_READ, true);
    pid_t writer = start(write_text);
    standin_await_held(s, 1);
    pid_t storer = start(store_around);
    standin_await_held(s, 2);
    uint64_t writes = standin_count(s, 0, KV_WRITE);
    standin_hold(s, 0, KV_WRITE, false);
    assert_true(eventually(standin_count(s, 0, KV_WRITE) > writes));
    standin_hold_reply(s, 0, KV_READ, false);
    join(writer);
    join(storer);
    expect_both("text");
}

/* The kernel keeps the page during these changes, so it becomes dirty with the old bytes. */
static void race_with_dirty_page(enum kv_code code, bool (*change)(void), const char *changed, bool syncs)
{
    assert_int_equal(page[AT], '.');
    standin_hold(s, 0, code, true);
    pid_t changer = start(change);
    standin_await_held(s, 1);
    store_around();
    if (syncs) { /* as the kernel's background writeback does; msync(2) would wait for the inode lock */
        ok(sync_file_range(fd, 0, PAGE, SYNC_FILE_RANGE_WRITE));
        assert_true(eventually(standin_pending(s, 0) >= 2));
    }
    standin_hold(s, 0, code, false);
    join(changer);
    expect_both(changed);
}

static void test_store_during_copy(void **state) { race_with_dirty_page(KV_COPY_RANGE, copy_text, "copy", false); }

static void test_writeback_during_copy(void **state) { race_with_dirty_page(KV_COPY_RANGE, copy_text, "copy", true); }

static void test_writeback_during_punch(void **state)
{
    race_with_dirty_page(KV_FALLOCATE, punch_hole, "\0\0\0", true);
}

static void test_later_store_replaces_written_bytes(void **state)
{
    assert_true(store_around() && write_text() && store_around());
    memcpy((char *)page + AT, "last", LENGTH);
    expect_both("last");
}

static int setup(void **state) { return setup_mounts(2); }

#define mapped_test(fn)                                                                                                \
    cmocka_unit_test_prestate_setup_teardown(fn, map_file, unmap_file, "f"),                                           \
        cmocka_unit_test_prestate_setup_teardown(fn, map_file, unmap_file, "db-shm")

int main(void)
{
    const struct CMUnitTest tests[] = {
        mapped_test(test_fault_during_write),     mapped_test(test_late_page_read),
        mapped_test(test_store_during_copy),      mapped_test(test_writeback_during_copy),
        mapped_test(test_writeback_during_punch), mapped_test(test_later_store_replaces_written_bytes),
    };
    return cmocka_run_group_tests(tests, setup, teardown_mounts);
}
