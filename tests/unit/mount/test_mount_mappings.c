/* Two mounts map one file and use locks, but never msync(2). tests/real/locks/mappings.py has the cases with failures.
 */
#include "helper.h"

#include <dlfcn.h>
#include <limits.h>
#include <sched.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <sys/xattr.h>

#include "mount/state.h"

enum { PAGE = 4096, WHOLE = -1 };

static struct side {
    int fd, lock_fd;
    volatile char *page;
} a, b;

static void map_on(struct side *side, unsigned mount, const char *name)
{
    ok(side->lock_fd = side->fd = open(on(mount, name), O_RDWR));
    side->page = mmap(NULL, PAGE, PROT_READ | PROT_WRITE, MAP_SHARED, side->fd, 0);
    assert_true(side->page != MAP_FAILED);
}

/* A page fault that a test holds up keeps the address space locked, so the mounts' thread must not need mmap(2)
 * meanwhile. The sanitizer's allocator calls it constantly, unless it may reuse the memory in its quarantine. */
static void stock_allocator(void)
{
    void (*purge)(void) = dlsym(RTLD_DEFAULT, "__sanitizer_purge_allocator");
    if (purge) purge();
}

static int map_file(void **state)
{
    static unsigned count;
    char name[16], contents[PAGE];
    stock_allocator();
    snprintf(name, sizeof name, "f%u", count++);
    memset(contents, '.', sizeof contents);
    put(name, contents, sizeof contents);
    map_on(&a, 0, name);
    map_on(&b, 1, name);
    return a.page[0] == '.' && b.page[0] == '.' ? 0 : -1;
}

static void unmap(const struct side *side)
{
    msync((void *)side->page, PAGE, MS_SYNC); /* munmap(2) would hold a lock that the mount's thread needs */
    munmap((void *)side->page, PAGE);
    if (side->lock_fd != side->fd) close(side->lock_fd);
    close(side->fd);
}

static int unmap_file(void **state)
{
    standin_calm(s);
    unmap(&a);
    unmap(&b);
    return 0;
}

static void lock(const struct side *side, short type, off_t byte)
{
    struct flock range = {.l_type = type, .l_start = byte == WHOLE ? 0 : byte, .l_len = byte != WHOLE};
    ok(fcntl(side->lock_fd, F_SETLKW, &range));
}

static void pass_on(short release)
{
    a.page[0] = 'a';
    lock(&a, release, WHOLE);
    lock(&b, F_RDLCK, WHOLE);
    assert_int_equal(b.page[0], 'a');
}

static void end_delegation(void) { fails(fcntl(b.lock_fd, F_SETLK, &(struct flock){.l_type = F_RDLCK}), EAGAIN); }

static void test_recall_writes_pages_back(void **state)
{
    lock(&a, F_WRLCK, WHOLE);
    pass_on(F_UNLCK);
}

static void test_downgrade_writes_pages_back(void **state)
{
    lock(&a, F_WRLCK, WHOLE);
    end_delegation();
    pass_on(F_RDLCK);
}

static void test_lock_file_protects_the_mapping(void **state)
{
    ok(a.lock_fd = open(on(0, "lock"), O_RDWR | O_CREAT, 0600));
    ok(b.lock_fd = open(on(1, "lock"), O_RDWR));
    lock(&a, F_WRLCK, WHOLE);
    pass_on(F_UNLCK);
}

/* It stays until the socket is closed, because its exit would write the page back. */
static void store_as_daemon(int socket)
{
    const pid_t middle = getpid();
    if (fork()) _exit(0);
    while (getppid() == middle) sched_yield();
    char stored = (char)(flock(a.lock_fd, LOCK_EX) == 0);
    a.page[0] = 'a';
    flock(a.lock_fd, LOCK_UN);
    _exit(write(socket, &stored, 1) != 1 || read(socket, &stored, 1) != 0);
}

static void test_lock_file_protects_a_mapping_after_a_double_fork(void **state)
{
    int sockets[2];
    char stored = 0;
    ok(a.lock_fd = open(on(0, "daemon"), O_RDWR | O_CREAT, 0600));
    ok(b.lock_fd = open(on(1, "daemon"), O_RDWR));
    ok(socketpair(AF_UNIX, SOCK_STREAM, 0, sockets));
    const pid_t child = fork();
    close(sockets[child != 0]);
    if (!child) store_as_daemon(sockets[1]);
    ok(waitpid(child, NULL, 0));
    assert_true(read(sockets[0], &stored, 1) == 1 && stored);
    ok(flock(b.lock_fd, LOCK_EX));
    const char seen = b.page[0];
    ok(shutdown(sockets[0], SHUT_WR));
    assert_int_equal(read(sockets[0], &stored, 1), 0);
    close(sockets[0]);
    assert_int_equal(seen, 'a');
}

static void test_removing_a_lock_file_writes_pages_back(void **state)
{
    ok(a.lock_fd = open(on(0, "removed"), O_RDWR | O_CREAT, 0600));
    ok(b.lock_fd = open(on(1, "removed"), O_RDWR));
    lock(&a, F_WRLCK, WHOLE);
    end_delegation(); /* The next lock would recall it. */
    close(b.lock_fd);
    a.page[0] = 'a';
    ok(unlink(on(0, "removed")));
    ok(b.lock_fd = open(on(1, "removed"), O_RDWR | O_CREAT, 0600));
    lock(&b, F_WRLCK, WHOLE);
    assert_int_equal(b.page[0], 'a');
}

static void test_lock_file_protects_a_file_that_is_also_locked(void **state)
{
    ok(flock(a.fd, LOCK_SH));
    ok(flock(b.fd, LOCK_SH));
    ok(a.lock_fd = open(on(0, "also"), O_RDWR | O_CREAT, 0600));
    ok(b.lock_fd = open(on(1, "also"), O_RDWR));
    lock(&a, F_WRLCK, WHOLE);
    pass_on(F_UNLCK);
}

static void take_two_lock_files(void)
{
    ok(a.lock_fd = open(on(0, "left"), O_RDWR | O_CREAT, 0600));
    ok(b.lock_fd = open(on(1, "right"), O_RDWR | O_CREAT, 0600));
    lock(&a, F_WRLCK, WHOLE);
    lock(&b, F_WRLCK, WHOLE);
}

static void share_page(void)
{
    a.page[0] = 'a';
    b.page[1] = 'b';
    ok(msync((void *)a.page, PAGE, MS_SYNC));
    ok(msync((void *)b.page, PAGE, MS_SYNC));
    char contents[3];
    assert_int_equal(pread(b.fd, contents, sizeof contents, 0), sizeof contents);
    assert_memory_equal(contents, "ab.", sizeof contents);
}

static void test_mappings_share_a_page_without_locks(void **state) { share_page(); }

static void test_two_lock_files_share_a_page(void **state)
{
    take_two_lock_files();
    share_page();
}

/* A mount without a cache keeps 4 MiB of originals. */
static void test_two_lock_files_share_a_page_of_a_large_mapping(void **state)
{
    const size_t size = 6 << 20;
    ok(ftruncate(b.fd, (off_t)size));
    take_two_lock_files();
    volatile char *all = mmap(NULL, size, PROT_READ, MAP_SHARED, b.fd, 0);
    assert_true(all != MAP_FAILED);
    for (size_t at = PAGE; at < size; at += PAGE) assert_int_equal(all[at], 0);
    ok(munmap((void *)all, size));
    lock(&b, F_WRLCK, WHOLE); /* It waits until the pages have been dropped. */
    share_page();
}

static void test_each_delegation_refreshes_the_mapping(void **state)
{
    ok(a.lock_fd = open(on(0, "turns"), O_RDWR | O_CREAT, 0600));
    ok(b.lock_fd = open(on(1, "turns"), O_RDWR));
    for (int turn = 0; turn < 4; turn++) {
        const struct side *side = turn % 2 ? &b : &a;
        lock(side, F_WRLCK, WHOLE);
        assert_int_equal(side->page[0]++, '.' + turn);
        lock(side, F_UNLCK, WHOLE);
    }
}

static void test_ranges_share_a_page(void **state)
{
    lock(&a, F_WRLCK, 0);
    a.page[0] = '1';
    lock(&b, F_WRLCK, 1);
    a.page[0] = 'a';
    b.page[1] = 'b';
    lock(&b, F_UNLCK, 1);
    ok(msync((void *)a.page, PAGE, MS_SYNC));
    a.page[0] = '1';
    lock(&a, F_UNLCK, 0);
    lock(&b, F_RDLCK, WHOLE);
    assert_memory_equal((void *)b.page, "1b.", 3);
}

static void *sync_first_page(void *unused) { return msync((void *)a.page, PAGE, MS_SYNC) ? &a : NULL; }

static void test_merge_keeps_a_write_that_follows_its_read(void **state)
{
    pthread_t thread;
    void *failure;
    char contents[3];
    take_two_lock_files();
    a.page[0] = 'a';
    const uint64_t reads = standin_count(s, 0, KV_READ);
    standin_hold_reply(s, 0, KV_READ, true);
    assert_int_equal(pthread_create(&thread, NULL, sync_first_page, NULL), 0);
    const bool has_read = eventually(standin_count(s, 0, KV_READ) > reads);
    assert_int_equal(pwrite(b.fd, "b", 1, 1), 1);
    standin_hold_reply(s, 0, KV_READ, false);
    assert_int_equal(pthread_join(thread, &failure), 0);
    assert_true(has_read);
    assert_null(failure);
    assert_int_equal(pread(b.fd, contents, sizeof contents, 0), sizeof contents);
    assert_memory_equal(contents, "ab.", sizeof contents);
}

static atomic_bool hides_callers;

/* This replaces the function of libfuse. The kernel gives a caller outside the mount's PID namespace the id 0. */
const struct fuse_ctx *fuse_req_ctx(fuse_req_t req)
{
    const struct fuse_ctx *(*original)(fuse_req_t);
    *(void **)&original = dlsym(RTLD_NEXT, "fuse_req_ctx");
    struct fuse_ctx *context = (struct fuse_ctx *)original(req);
    if (hides_callers) context->pid = 0;
    return context;
}

struct cached_write {
    pthread_t thread;
    int fd;
    const void *data;
    size_t size;
    size_t unreadable; /* bytes at the end of the data */
    off_t off;
    char seen; /* in the mapping at `off`, as soon as the write has returned */
};

static void *write_cached(void *arg)
{
    struct cached_write *w = arg;
    const ssize_t written = pwrite(w->fd, w->data, w->size, w->off);
    if (w->off < PAGE) w->seen = a.page[w->off];
    return written == (ssize_t)(w->size - w->unreadable) ? NULL : arg;
}

static void start_cached_write(struct cached_write *w)
{
    char path[32];
    snprintf(path, sizeof path, "/proc/self/fd/%d", a.fd);
    standin_use_page_cache(s, 0, true);
    w->fd = open(path, O_RDWR);
    standin_use_page_cache(s, 0, false);
    ok(w->fd);
    assert_int_equal(a.page[0], '.');
    assert_int_equal(pthread_create(&w->thread, NULL, write_cached, w), 0);
    standin_await_held(s, 1);
}

/* The other mount changes a byte that the tests do not look at. */
static void drop_written_page(const struct cached_write *w)
{
    unsigned char is_loaded;
    struct stat st;
    assert_int_equal(a.page[w->off], 'w');
    assert_int_equal(pwrite(b.fd, "b", 1, 2), 1);
    ok(fstat(a.fd, &st));
    ok(mincore((void *)a.page, PAGE, &is_loaded));
    assert_false(is_loaded & 1);
}

static void await_cached_write(const struct cached_write *w)
{
    void *failure;
    assert_true(eventually(pthread_tryjoin_np(w->thread, &failure) == 0));
    assert_null(failure);
}

/* A store to the same page must not undo the write either. */
static void expect_cached_write(const struct cached_write *w)
{
    char contents[2];
    a.page[1] = 'a';
    ok(close(w->fd));
    if (w->off < PAGE) assert_int_equal(w->seen, 'w');
    assert_int_equal(pread(b.fd, &contents[0], 1, w->off), 1);
    assert_int_equal(pread(b.fd, &contents[1], 1, 1), 1);
    assert_memory_equal(contents, "wa", sizeof contents);
}

static void *load_first_page(void *unused) { return a.page[1] ? NULL : &a; }

static void reload_during_commit(bool delays_read)
{
    pthread_t reader;
    struct cached_write w = {.data = "w", .size = 1};
    standin_hold(s, 0, KV_WRITE, true);
    start_cached_write(&w);
    drop_written_page(&w);
    const uint64_t reads = standin_count(s, 0, KV_READ);
    standin_hold_reply(s, 0, KV_READ, delays_read);
    assert_int_equal(pthread_create(&reader, NULL, load_first_page, NULL), 0);
    assert_true(eventually(standin_count(s, 0, KV_READ) > reads));
    standin_hold(s, 0, KV_WRITE, false);
    if (delays_read) usleep(300000); /* The drop waits for the read, and the write must wait for the drop. */
    const bool was_early = delays_read && pthread_tryjoin_np(w.thread, NULL) == 0;
    standin_hold_reply(s, 0, KV_READ, false);
    assert_int_equal(pthread_join(reader, NULL), 0);
    assert_false(was_early);
    await_cached_write(&w);
    expect_cached_write(&w);
}

static void test_cached_write_survives_a_reload_before_its_commit(void **state) { reload_during_commit(false); }
static void test_cached_write_survives_a_reload_across_its_commit(void **state) { reload_during_commit(true); }

/* Returns two pages of "w". A writer stops at the second one until the other mount may read again. */
static char *map_slow_source(void)
{
    static unsigned count;
    char name[16], contents[2 * PAGE];
    snprintf(name, sizeof name, "source%u", count++);
    memset(contents, 'w', sizeof contents);
    put(name, contents, sizeof contents);
    const int fd = open(on(1, name), O_RDONLY);
    char *source = mmap(NULL, sizeof contents, PROT_READ, MAP_SHARED, fd, 0);
    assert_true(source != MAP_FAILED);
    ok(close(fd));
    ok(madvise(source, sizeof contents, MADV_RANDOM));
    assert_int_equal(*(volatile char *)source, 'w');
    standin_hold(s, 1, KV_READ, true);
    return source;
}

/* The first page gets its old bytes back after the copy. It is the write's last page if the second is unreadable. */
static void reload_before_request(struct cached_write w, bool delays_drop)
{
    if (w.off) ok(ftruncate(a.fd, w.off));
    char *source = map_slow_source();
    w.data = source + w.off;
    w.size = 2 * PAGE - (size_t)w.off;
    start_cached_write(&w);
    drop_written_page(&w);
    assert_int_equal(a.page[w.off], w.off ? 0 : '.');
    if (hides_callers) fails(fgetxattr(a.fd, "security.capability", NULL, 0), ENODATA);
    if (w.unreadable) ok(mprotect(source + PAGE, PAGE, PROT_NONE));
    standin_occupy_notifiers(s, 0, delays_drop);
    standin_hold(s, 1, KV_READ, false);
    if (w.unreadable) {
        usleep(300000); /* The write must outlast several looks at its last page. */
        standin_occupy_notifiers(s, 0, false);
    }
    await_cached_write(&w);
    hides_callers = false;
    standin_calm(s);
    ok(munmap(source, 2 * PAGE));
    expect_cached_write(&w);
}

static void test_cached_write_survives_a_reload_before_its_request(void **state)
{
    reload_before_request((struct cached_write){0}, false);
}

/* The second caller asks for the capabilities, as `ls --color` does, and cannot be told from the writer. */
static void test_cached_write_survives_a_reload_among_unseen_callers(void **state)
{
    hides_callers = true;
    reload_before_request((struct cached_write){0}, false);
}

static void test_cached_write_drops_its_first_page_while_the_notifiers_are_busy(void **state)
{
    reload_before_request((struct cached_write){0}, true);
}

static void test_cached_write_waits_for_the_queued_drop_of_its_last_page(void **state)
{
    reload_before_request((struct cached_write){.unreadable = PAGE}, true);
}

static void test_cached_append_waits_for_the_queued_drop_of_its_last_page(void **state)
{
    reload_before_request((struct cached_write){.off = 8, .unreadable = PAGE}, true);
}

static void evict_page(void)
{
    unsigned char is_loaded;
    ok(madvise((void *)a.page, PAGE, MADV_DONTNEED));
    assert_int_equal(posix_fadvise(a.fd, 0, 0, POSIX_FADV_DONTNEED), 0);
    ok(mincore((void *)a.page, PAGE, &is_loaded));
    assert_false(is_loaded & 1);
}

/* The writer stops before its copy, and the first page is read meanwhile. Returns the source. */
static char *reload_before_copy(struct cached_write *w)
{
    char *source = map_slow_source();
    w->data = source + PAGE;
    w->size = 1;
    start_cached_write(w);
    evict_page();
    assert_int_equal(a.page[0], '.');
    return source;
}

/* The page is gone at the copy, so the writer keeps it locked. */
static void write_to_locked_page(off_t off)
{
    struct cached_write w = {.off = off};
    if (off) ok(ftruncate(a.fd, off));
    char *source = reload_before_copy(&w);
    evict_page();
    if (off == PAGE) fails(fgetxattr(a.fd, "security.capability", NULL, 0), ENODATA); /* All pages count as read. */
    standin_hold(s, 1, KV_READ, false);
    await_cached_write(&w);
    ok(munmap(source, 2 * PAGE));
    expect_cached_write(&w);
}

static void test_cached_write_does_not_wait_for_its_own_page(void **state) { write_to_locked_page(0); }
static void test_cached_append_does_not_wait_for_its_own_page(void **state) { write_to_locked_page(8); }
static void test_cached_append_does_not_wait_for_its_new_page(void **state) { write_to_locked_page(PAGE); }

static void test_store_replaces_a_cached_write_before_its_drop(void **state)
{
    char stored;
    struct cached_write w = {0};
    char *source = reload_before_copy(&w);
    standin_occupy_notifiers(s, 0, true);
    standin_hold(s, 1, KV_READ, false);
    await_cached_write(&w);
    a.page[0] = 'a';
    standin_calm(s);
    ok(munmap(source, 2 * PAGE));
    ok(close(w.fd));
    assert_int_equal(w.seen, 'w');
    assert_int_equal(pread(b.fd, &stored, 1, 0), 1);
    assert_int_equal(stored, 'a');
}

static struct side idle[8];

static void lock_beside_idle_mappings(const char *lock_name)
{
    static const char zeros[PAGE];
    for (unsigned i = 0; i < 8; i++) {
        const char name[] = {lock_name[0], (char)('0' + i), 0};
        put(name, zeros, sizeof zeros);
        map_on(&idle[i], 0, name);
        assert_int_equal(idle[i].page[0], 0);
    }
    ok(a.lock_fd = open(on(0, lock_name), O_RDWR | O_CREAT, 0600));
    ok(b.lock_fd = open(on(1, lock_name), O_RDWR));
    lock(&a, F_WRLCK, WHOLE);
}

static bool copies_pages(void)
{
    struct utsname host;
    ok(uname(&host));
    return strverscmp(host.release, "6.16") < 0;
}

/* From Linux 6.16 on, only the drop waits for a page that another thread is about to queue. */
static void test_release_finds_the_dirty_one_among_many_mappings(void **state)
{
    unsigned char is_loaded;
    lock_beside_idle_mappings("many");
    pass_on(F_UNLCK);
    ok(mincore((void *)idle[0].page, PAGE, &is_loaded));
    for (unsigned i = 0; i < 8; i++) unmap(&idle[i]);
    if (!copies_pages()) assert_false(is_loaded & 1);
}

/* The program has no descriptor left, so the mount opens the file and keeps it open. */
static void test_releases_write_a_large_mapping_without_dropping_it(void **state)
{
    const size_t size = 1 << 20;
    unsigned char is_loaded;
    ok(ftruncate(b.fd, (off_t)size));
    ok(a.lock_fd = open(on(0, "large"), O_RDWR | O_CREAT, 0600));
    ok(b.lock_fd = open(on(1, "large"), O_RDWR));
    lock(&a, F_WRLCK, WHOLE);
    volatile char *all = mmap(NULL, size, PROT_READ, MAP_SHARED, a.fd, 0);
    assert_true(all != MAP_FAILED);
    ok(close(a.fd));
    a.fd = -1;
    for (size_t at = PAGE; at < size; at += PAGE) assert_int_equal(all[at], 0);
    for (int turn = '1'; turn < '4'; turn++) {
        a.page[0] = (char)turn;
        lock(&a, F_UNLCK, WHOLE);
        lock(&b, F_WRLCK, WHOLE);
        assert_int_equal(b.page[0], turn);
        lock(&b, F_UNLCK, WHOLE);
        ok(mincore((void *)(all + PAGE), PAGE, &is_loaded));
        assert_true(is_loaded & 1 || geteuid() != 0);
        lock(&a, F_WRLCK, WHOLE);
    }
    ok(munmap((void *)all, size));
}

static void keep_descriptors(void)
{
    for (unsigned turn = 0; turn < 3; turn++) {
        assert_int_equal(a.page[0], '.');
        lock(&a, F_UNLCK, WHOLE);
        lock(&b, F_WRLCK, WHOLE);
        lock(&b, F_UNLCK, WHOLE);
        lock(&a, F_WRLCK, WHOLE);
    }
}

static void *extend_file(void *unused) { return ftruncate(a.fd, (off_t)2 * PAGE) == 0 ? NULL : &a; }

static void *move_lock(void *is_granted)
{
    if (fcntl(a.lock_fd, F_SETLK, &(struct flock){.l_type = F_UNLCK}) != 0) return NULL;
    *(_Atomic bool *)is_granted = fcntl(b.lock_fd, F_SETLKW, &(struct flock){.l_type = F_WRLCK}) == 0;
    return NULL;
}

/* The truncation stands for a thread that stalls in close(2). During both, the kernel sends no page write. */
static void release_during_truncation(void)
{
    pthread_t truncator, locker;
    _Atomic bool is_granted = false;
    void *failure;
    standin_hold_reply(s, 0, KV_SETATTR, true);
    assert_int_equal(pthread_create(&truncator, NULL, extend_file, NULL), 0);
    standin_await_held(s, 1);
    const uint64_t writes = standin_count(s, 0, KV_WRITE);
    a.page[0] = 'a';
    ok(sync_file_range(a.fd, 0, 0, SYNC_FILE_RANGE_WRITE));
    assert_int_equal(pthread_create(&locker, NULL, move_lock, &is_granted), 0);
    usleep(200000);
    const bool was_early = is_granted, was_held_back = standin_count(s, 0, KV_WRITE) == writes;
    standin_hold_reply(s, 0, KV_SETATTR, false);
    assert_int_equal(pthread_join(truncator, &failure), 0);
    assert_int_equal(pthread_join(locker, NULL), 0);
    const char seen = b.page[0];
    for (unsigned i = 0; i < 8; i++) unmap(&idle[i]);
    assert_true(was_held_back && is_granted && !failure);
    assert_false(was_early);
    assert_int_equal(seen, 'a');
}

static void test_release_waits_for_a_write_that_the_kernel_holds_back(void **state)
{
    lock_beside_idle_mappings("held");
    keep_descriptors();
    assert_int_equal(a.page[0], '.');
    release_during_truncation();
}

/* The mount does not open a file that has a lease, and finds no descriptor of a thread that has ended. */
static void load_without_descriptor(void)
{
    pthread_t loader;
    ok(madvise((void *)a.page, PAGE, MADV_DONTNEED));
    assert_int_equal(posix_fadvise(a.fd, 0, 0, POSIX_FADV_DONTNEED), 0);
    assert_true(eventually(fcntl(a.fd, F_SETLEASE, F_WRLCK) == 0));
    assert_int_equal(pthread_create(&loader, NULL, load_first_page, NULL), 0);
    assert_int_equal(pthread_join(loader, NULL), 0);
}

static void test_release_without_a_descriptor_waits_for_a_write_that_is_held_back(void **state)
{
    lock_beside_idle_mappings("unreached");
    load_without_descriptor();
    release_during_truncation();
    assert_int_equal(fcntl(a.fd, F_GETLEASE), F_WRLCK);
}

/* The caller holds the inode lock of the dirty file while it waits. */
static void test_removing_a_mapped_lock_file_writes_its_pages_back(void **state)
{
    char link[32], path[PATH_MAX] = {0}, byte = 0;
    snprintf(link, sizeof link, "/proc/self/fd/%d", a.fd);
    ok(readlink(link, path, sizeof path - 1));
    lock(&a, F_WRLCK, WHOLE);
    keep_descriptors();
    a.page[0] = 'a';
    ok(unlink(path));
    assert_int_equal(pread(b.fd, &byte, 1, 0), 1);
    assert_int_equal(byte, 'a');
}

static char first_byte(int fd)
{
    char byte = 0;
    assert_int_equal(pread(fd, &byte, 1, 0), 1);
    return byte;
}

static void test_a_store_can_restore_the_loaded_byte(void **state)
{
    lock(&a, F_WRLCK, WHOLE);
    for (const char *byte = "a."; *byte; byte++) {
        a.page[0] = *byte;
        ok(msync((void *)a.page, PAGE, MS_SYNC));
        assert_int_equal(first_byte(b.fd), *byte);
    }
}

static void test_stores_follow_a_delegated_unlock(void **state)
{
    lock(&a, F_WRLCK, WHOLE);
    a.page[0] = 'a';
    const uint64_t returns = standin_count(s, 0, KV_LOCK_RETURN);
    lock(&a, F_UNLCK, WHOLE);
    assert_true(eventually(first_byte(b.fd) == 'a'));
    assert_int_equal(standin_count(s, 0, KV_LOCK_RETURN), returns);
}

static void test_stores_follow_an_unlock_among_many_mappings(void **state)
{
    lock_beside_idle_mappings("timed");
    a.page[0] = 'a';
    const uint64_t returns = standin_count(s, 0, KV_LOCK_RETURN);
    lock(&a, F_UNLCK, WHOLE);
    const bool has_followed = eventually(first_byte(b.fd) == 'a') && standin_count(s, 0, KV_LOCK_RETURN) == returns;
    for (unsigned i = 0; i < 8; i++) unmap(&idle[i]);
    assert_true(has_followed);
}

/* Unlike a load, write(2) reports a failed page fault without a signal. */
static bool is_readable(const struct side *side)
{
    int ends[2];
    ok(pipe(ends));
    const bool readable = write(ends[1], (void *)side->page, 1) == 1;
    close(ends[0]);
    close(ends[1]);
    return readable;
}

static void lose_session_and_expect_fence(void)
{
    standin_lose_session(s, 0);
    assert_true(eventually(!is_readable(&a)));
    assert_int_equal(pread(b.fd, &(char){0}, 1, 0), 1);
    assert_int_equal(b.page[0], '.');
}

static void test_lost_lock_stops_page_faults(void **state)
{
    lock(&a, F_WRLCK, WHOLE);
    a.page[0] = 'a';
    lose_session_and_expect_fence();
}

static void test_lost_delegation_discards_unwritten_stores(void **state)
{
    lock(&a, F_WRLCK, WHOLE);
    a.page[0] = 'a';
    lock(&a, F_UNLCK, WHOLE);
    lose_session_and_expect_fence();
}

static void test_lost_delegation_discards_stores_under_a_shared_lock(void **state)
{
    lock(&a, F_RDLCK, WHOLE);
    a.page[0] = 'a';
    lock(&a, F_UNLCK, WHOLE);
    lose_session_and_expect_fence();
}

/* The last store stands for a page that a stalled thread has yet to queue, which looks the same to the mount. */
static void test_lost_delegation_discards_what_a_timed_syncfs_has_missed(void **state)
{
    lock_beside_idle_mappings("stalled");
    idle[0].page[0] = '1';
    lock(&a, F_UNLCK, WHOLE);
    const int other = open(on(1, "s0"), O_RDONLY);
    assert_true(eventually(first_byte(other) == '1'));
    usleep(100000); /* The flush ends just after its write. */
    close(other);
    a.page[0] = 'a';
    standin_lose_session(s, 0);
    const bool is_fenced = msync((void *)a.page, PAGE, MS_SYNC) != 0;
    for (unsigned i = 0; i < 8; i++) unmap(&idle[i]);
    assert_int_equal(first_byte(b.fd), '.');
    assert_true(is_fenced);
}

static void test_lost_delegation_spares_a_clean_mapping(void **state)
{
    lock(&a, F_WRLCK, WHOLE);
    lock(&a, F_UNLCK, WHOLE);
    standin_lose_session(s, 0);
    lock(&a, F_WRLCK, WHOLE);
    pass_on(F_UNLCK);
}

/* ---- locks beside unrelated mappings ---- */

static void *take_lock(void *is_granted)
{
    *(_Atomic bool *)is_granted = fcntl(a.lock_fd, F_SETLKW, &(struct flock){.l_type = F_WRLCK}) == 0;
    return NULL;
}

/* Returns whether the lock is granted while the stand-in holds its calls, and then lets those go. */
static bool locks_during_hold(void)
{
    pthread_t locker;
    _Atomic bool is_granted = false;
    assert_int_equal(pthread_create(&locker, NULL, take_lock, &is_granted), 0);
    const bool was_granted = eventually(is_granted);
    standin_calm(s);
    assert_int_equal(pthread_join(locker, NULL), 0);
    return was_granted;
}

static void test_lock_does_not_wait_for_the_flush_before_an_idle_return(void **state)
{
    const int pid_file = open(on(0, "service"), O_RDWR | O_CREAT, 0600);
    ok(flock(pid_file, LOCK_EX)); /* With it, a delegation is returned after one idle second. */
    ok(a.lock_fd = open(on(0, "idle"), O_RDWR | O_CREAT, 0600));
    ok(b.lock_fd = open(on(1, "idle"), O_RDWR));
    lock(&a, F_WRLCK, WHOLE);
    standin_hold(s, 0, KV_WRITE, true);
    a.page[0] = '1';
    lock(&a, F_UNLCK, WHOLE);
    standin_await_held(s, 1);
    usleep(1400000);
    const bool was_granted = locks_during_hold();
    close(pid_file);
    assert_true(was_granted);
    pass_on(F_UNLCK);
}

static void test_lock_does_not_write_a_mapping_that_its_own_mount_has_extended(void **state)
{
    ok(a.lock_fd = open(on(0, "extended"), O_RDWR | O_CREAT, 0600));
    ok(ftruncate(a.fd, (off_t)2 * PAGE));
    a.page[0] = 'a';
    standin_hold_reply(s, 0, KV_WRITE, true);
    assert_true(locks_during_hold());
}

static void *load_byte(void *at)
{
    (void)*(volatile char *)at;
    return NULL;
}

/* Of three pages, the reply for one is held while the other mount changes all of them and extends the file. */
static void lock_beside_page_fault(const char *name, size_t waiting, useconds_t age)
{
    static const size_t size = 3 * PAGE - 1;
    pthread_t loader;
    ok(a.lock_fd = open(on(0, name), O_RDWR | O_CREAT, 0600));
    ok(ftruncate(a.fd, (off_t)size));
    volatile char *all = mmap(NULL, size, PROT_READ, MAP_SHARED, a.fd, 0);
    assert_true(all != MAP_FAILED);
    ok(madvise((void *)all, size, MADV_RANDOM));
    for (size_t page = 0; page < 3; page++)
        if (page != waiting) assert_int_equal(all[page * PAGE + 1], page ? 0 : '.');
    standin_hold_reply(s, 0, KV_READ, true);
    assert_int_equal(pthread_create(&loader, NULL, load_byte, (void *)(all + waiting * PAGE)), 0);
    standin_await_held(s, 1);
    for (off_t page = 0; page < 3; page++) assert_int_equal(pwrite(b.fd, "b", 1, page * PAGE + 1), 1);
    assert_int_equal(pwrite(b.fd, "b", 1, (off_t)size), 1);
    usleep(age);
    const bool was_granted = locks_during_hold();
    assert_int_equal(pthread_join(loader, NULL), 0);
    const char seen[] = {all[1], all[PAGE + 1], all[2 * PAGE + 1], all[size], 0};
    ok(munmap((void *)all, size));
    assert_true(was_granted);
    assert_string_equal(seen, "bbbb");
}

static void test_lock_passes_a_stalled_page_fault(void **state) { lock_beside_page_fault("old", 1, 150000); }
static void test_lock_passes_a_page_fault_that_stalls_later(void **state) { lock_beside_page_fault("young", 1, 0); }
static void test_lock_passes_a_page_fault_at_the_end(void **state) { lock_beside_page_fault("last", 2, 150000); }

/* ---- RWF_APPEND ---- */

static void append_in_turns(const char *name, int access)
{
    char contents[8] = "";
    put(name, "", 0);
    const int files[] = {open(on(0, name), access), open(on(1, name), access)};
    for (char digits[] = "012345", *digit = digits; *digit; digit++)
        assert_int_equal(pwritev2(files[*digit % 2], &(struct iovec){digit, 1}, 1, 0, RWF_APPEND), 1);
    assert_int_equal(pwrite(files[0], "x", 1, 3), 1); /* This is the size that its kernel knows. */
    const int reader = open(on(1, name), O_RDONLY);
    assert_int_equal(read(reader, contents, sizeof contents - 1), 6);
    close(reader);
    close(files[0]);
    close(files[1]);
    assert_string_equal(contents, "012x45");
}

static void test_the_append_flag_appends(void **state) { append_in_turns("log", O_WRONLY); }

static void test_the_append_flag_appends_through_the_page_cache(void **state)
{
    standin_use_page_cache(s, 0, true);
    append_in_turns("cached-log", O_RDWR);
    standin_use_page_cache(s, 0, false);
}

static void test_a_flag_overrides_o_append(void **state)
{
    const int no_append = 0x20;
    ok(fcntl(a.fd, F_SETFL, O_APPEND));
    const ssize_t written = pwritev2(a.fd, &(struct iovec){(char[]){"x"}, 1}, 1, 0, no_append);
    if (written < 0 && errno == EOPNOTSUPP) return; /* before Linux 6.9 */
    assert_int_equal(written, 1);
    assert_int_equal(first_byte(b.fd), 'x');
}

/* The first notifier thread closes its copies of this program's descriptors. On Linux 6.12, that would wait for a
 * write that a test holds up, so the threads start before any file is open. */
static int setup(void **state)
{
    const int err = setup_mounts(2);
    for (unsigned mount = 0; !err && mount < 2; mount++) {
        standin_occupy_notifiers(s, mount, true);
        usleep(200000);
        standin_occupy_notifiers(s, mount, false);
    }
    return err;
}

/* A failed test leaves files open, for which an unmount would wait for ever. */
static int teardown(void **state)
{
    standin_kill(s, 0);
    standin_kill(s, 1);
    return teardown_mounts(state);
}

#define mapped_test(fn) cmocka_unit_test_setup_teardown(fn, map_file, unmap_file)

int main(void)
{
    const struct CMUnitTest tests[] = {
        mapped_test(test_mappings_share_a_page_without_locks), /* It precedes the first lock. */
        mapped_test(test_stores_follow_a_delegated_unlock),    /* After it, the timer leaves the next two alone. */
        mapped_test(test_lost_delegation_discards_stores_under_a_shared_lock),
        mapped_test(test_lost_delegation_discards_unwritten_stores),
        mapped_test(test_recall_writes_pages_back),
        mapped_test(test_downgrade_writes_pages_back),
        mapped_test(test_lock_file_protects_the_mapping),
        mapped_test(test_lock_file_protects_a_mapping_after_a_double_fork),
        mapped_test(test_removing_a_lock_file_writes_pages_back),
        mapped_test(test_lock_file_protects_a_file_that_is_also_locked),
        mapped_test(test_two_lock_files_share_a_page),
        mapped_test(test_two_lock_files_share_a_page_of_a_large_mapping),
        mapped_test(test_each_delegation_refreshes_the_mapping),
        mapped_test(test_ranges_share_a_page),
        mapped_test(test_a_store_can_restore_the_loaded_byte),
        mapped_test(test_merge_keeps_a_write_that_follows_its_read),
        mapped_test(test_cached_write_survives_a_reload_before_its_commit),
        mapped_test(test_cached_write_survives_a_reload_across_its_commit),
        mapped_test(test_cached_write_survives_a_reload_before_its_request),
        mapped_test(test_cached_write_survives_a_reload_among_unseen_callers),
        mapped_test(test_cached_write_drops_its_first_page_while_the_notifiers_are_busy),
        mapped_test(test_cached_write_waits_for_the_queued_drop_of_its_last_page),
        mapped_test(test_cached_append_waits_for_the_queued_drop_of_its_last_page),
        mapped_test(test_cached_write_does_not_wait_for_its_own_page),
        mapped_test(test_cached_append_does_not_wait_for_its_own_page),
        mapped_test(test_cached_append_does_not_wait_for_its_new_page),
        mapped_test(test_store_replaces_a_cached_write_before_its_drop),
        mapped_test(test_release_finds_the_dirty_one_among_many_mappings),
        mapped_test(test_releases_write_a_large_mapping_without_dropping_it),
        mapped_test(test_release_waits_for_a_write_that_the_kernel_holds_back),
        mapped_test(test_release_without_a_descriptor_waits_for_a_write_that_is_held_back),
        mapped_test(test_removing_a_mapped_lock_file_writes_its_pages_back),
        mapped_test(test_stores_follow_an_unlock_among_many_mappings),
        mapped_test(test_lock_does_not_wait_for_the_flush_before_an_idle_return),
        mapped_test(test_lock_does_not_write_a_mapping_that_its_own_mount_has_extended),
        mapped_test(test_lock_passes_a_stalled_page_fault),
        mapped_test(test_lock_passes_a_page_fault_that_stalls_later),
        mapped_test(test_lock_passes_a_page_fault_at_the_end),
        mapped_test(test_the_append_flag_appends),
        mapped_test(test_a_flag_overrides_o_append),
        mapped_test(test_the_append_flag_appends_through_the_page_cache),
        mapped_test(test_lost_delegation_discards_what_a_timed_syncfs_has_missed),
        mapped_test(test_lost_delegation_spares_a_clean_mapping),
        mapped_test(test_lost_lock_stops_page_faults),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, setup, teardown);
}
