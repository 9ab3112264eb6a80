/* What has returned on one mount is seen by what starts afterwards on any other, pages and all. */
#include "helper.h"

#include <dirent.h>
#include <sys/mman.h>

/* ---- times that are set back ---- */

static void set_mtime(const char *path, const struct stat *st)
{
    struct timespec t[2] = {{.tv_nsec = UTIME_OMIT}, st->st_mtim};
    ok(utimensat(AT_FDCWD, path, t, 0));
}

static void expect_fd(int fd, const char *text)
{
    char got[100] = "";
    assert_int_equal(pread(fd, got, sizeof got, 0), strlen(text));
    assert_memory_equal(got, text, strlen(text));
}

static void test_same_size_same_mtime(void **state)
{
    struct stat st;
    put_file(0, "f", "aaaa", 4);
    int fd = open(on(0, "f"), O_RDONLY);
    expect_fd(fd, "aaaa");
    ok(fstat(fd, &st));
    for (int i = 0; i < 50; i++) {
        char text[12];
        snprintf(text, sizeof text, "%04d", i);
        put_file(1, "f", text, 4);
        set_mtime(on(1, "f"), &st);
        expect_fd(fd, text);
        expect_fd(fd, text);
        expect_file(0, "f", text, 4);
    }
    close(fd);
}

/* The kernel changes a file's size by itself, too, where this mount truncates, writes, or reads up to an early end. Somebody
 * else then writes the file anew and gives it the old size and time (cp -p): the next read has to see it whole. */
static void write_anew(const char *name, const char *text, const struct stat *st)
{
    int fd = open(on(1, name), O_WRONLY | O_TRUNC);
    struct timespec t[2] = {{.tv_nsec = UTIME_OMIT}, st->st_mtim};
    ok(fd);
    assert_int_equal(write(fd, text, strlen(text)), strlen(text));
    ok(futimens(fd, t));
    close(fd);
}

static void test_truncated_here_and_anew_elsewhere(void **state)
{
    struct stat st;
    put_file(0, "f", "aaaa", 4);
    ok(stat(on(0, "f"), &st));
    int fd = open(on(0, "f"), O_RDWR | O_TRUNC);
    ok(fd);
    write_anew("f", "bbbb", &st);
    expect_fd(fd, "bbbb");
    close(fd);
}

static void *read_fd(void *fd)
{
    char got[10];
    return (void *)(intptr_t)pread((int)(intptr_t)fd, got, sizeof got, 0);
}

static void test_read_while_it_is_written_anew(void **state)
{
    struct stat st;
    pthread_t t;
    void *n;
    put_file(1, "f", "aaaa", 4);
    ok(stat(on(0, "f"), &st));
    int fd = open(on(0, "f"), O_RDONLY);
    ok(fd);
    standin_hold(s, 0, KV_READ, true);
    pthread_create(&t, NULL, read_fd, (void *)(intptr_t)fd);
    standin_await_held(s, 1);
    ok(truncate(on(1, "f"), 0));
    standin_hold(s, 0, KV_READ, false);
    pthread_join(t, &n);
    assert_int_equal((intptr_t)n, 0);
    write_anew("f", "bbbb", &st);
    expect_fd(fd, "bbbb");
    close(fd);
}

static void test_longer_here_and_anew_elsewhere(void **state)
{
    struct stat st;
    put_file(0, "g", "xx", 2);
    int from = open(on(0, "g"), O_RDONLY);
    for (int how = 0; how < 3; how++) {
        put_file(0, "f", "aaaa", 4);
        ok(stat(on(0, "f"), &st));
        int fd = open(on(0, "f"), O_RDWR);
        ok(fd);
        off_t to = 4;
        if (how == 0) assert_int_equal(pwrite(fd, "bbbb", 4, 4), 4);
        if (how == 1) ok(posix_fallocate(fd, 0, 9));
        if (how == 2) assert_int_equal(copy_file_range(from, &(off_t){0}, fd, &to, 2, 0), 2);
        write_anew("f", "cccc", &st);
        assert_int_equal(lseek(fd, 0, SEEK_END), 4);
        close(fd);
    }
    close(from);
}

static void *stat_fd(void *fd);

/* The kernel drops no page that a READ holds. What it cannot drop of one file must not keep others waiting. */
static void test_a_hanging_read_holds_up_no_other_file(void **state)
{
    const char *names[2] = {"x", "y"};
    struct stat st;
    int fds[2];
    pthread_t reader, stater;
    void *end;
    for (int i = 0; i < 2; i++) {
        put_file(1, names[i], "aaaa", 4);
        ok(fds[i] = open(on(0, names[i]), O_RDONLY));
        ok(fstat(fds[i], &st));
        if (i) expect_fd(fds[i], "aaaa");
    }
    standin_hold(s, 0, KV_READ, true);
    pthread_create(&reader, NULL, read_fd, (void *)(intptr_t)fds[0]);
    standin_await_held(s, 1);
    for (int i = 0; i < 2; i++) {
        ok(stat(on(1, names[i]), &st));
        write_anew(names[i], "bbbb", &st);
    }
    uint64_t before = standin_count(s, 0, KV_GETATTR);
    pthread_create(&stater, NULL, stat_fd, (void *)(intptr_t)fds[0]);
    assert_true(eventually(standin_count(s, 0, KV_GETATTR) > before));
    ok(fstat(fds[1], &st));
    standin_hold(s, 0, KV_READ, false);
    pthread_join(reader, &end);
    pthread_join(stater, &end);
    assert_null(end);
    for (int i = 0; i < 2; i++) close(fds[i]);
}

/* The reply to SETATTR brings a new mtime without the kernel looking at its pages. */
static void test_chmod_after_a_change_elsewhere(void **state)
{
    put_file(0, "f", "aaaa", 4);
    int fd = open(on(0, "f"), O_RDONLY);
    expect_fd(fd, "aaaa");
    for (int i = 0; i < 50; i++) {
        char text[12];
        snprintf(text, sizeof text, "%04d", i);
        put_file(1, "f", text, 4);
        ok(fchmod(fd, i % 2 ? 0644 : 0600));
        expect_fd(fd, text);
    }
    close(fd);
}

static void *stat_fd(void *fd)
{
    struct stat st;
    return (void *)(intptr_t)fstat((int)(intptr_t)fd, &st);
}

/* The kernel ignores a GETATTR reply that crosses with a WRITE; then SETATTR brings the same mtime. */
static void test_chmod_after_a_reply_that_was_ignored(void **state)
{
    put_file(0, "f", "aaaa", 4);
    int fd = open(on(0, "f"), O_RDWR), other = open(on(1, "f"), O_RDWR);
    for (int i = 0; i < 50; i++) {
        pthread_t t;
        void *bad;
        char text[12], got[4];
        snprintf(text, sizeof text, "%04d", i);
        assert_int_equal(pread(fd, got, 4, 0), 4);
        assert_int_equal(pwrite(other, text, 4, 0), 4);
        standin_hold(s, 0, KV_GETATTR, true);
        pthread_create(&t, NULL, stat_fd, (void *)(intptr_t)fd);
        standin_await_held(s, 1);
        assert_int_equal(pwrite(fd, "b", 1, 4096), 1);
        standin_hold(s, 0, KV_GETATTR, false);
        pthread_join(t, &bad);
        assert_null(bad);
        ok(fchmod(fd, 0644));
        assert_int_equal(pread(fd, got, 4, 0), 4);
        assert_memory_equal(got, text, 4);
    }
    close(fd);
    close(other);
}

/* ---- the page cache is worth its name: what is unchanged is not read again ---- */

static void test_unchanged_pages_stay(void **state)
{
    put_file(0, "cached", "aaaa", 4);
    int fd = open(on(0, "cached"), O_RDONLY);
    char *map = mmap(NULL, 4, PROT_READ, MAP_SHARED, fd, 0);
    struct stat st;
    assert_ptr_not_equal(map, MAP_FAILED);
    ok(fstat(fd, &st));
    assert_memory_equal(map, "aaaa", 4);
    uint64_t before = standin_count(s, 0, KV_READ);
    for (int i = 0; i < 10; i++) {
        ok(chmod(on(1, "cached"), 0600));
        ok(close(open(on(0, "cached"), O_RDONLY)));
        assert_memory_equal(map, "aaaa", 4);
    }
    assert_int_equal(standin_count(s, 0, KV_READ), before);
    put_file(1, "cached", "bbbb", 4);
    ok(fstat(fd, &st));
    assert_memory_equal(map, "bbbb", 4);
    munmap(map, 4);
    close(fd);
}

/* ---- mappings: what the last open or read saw ---- */

static int map_elsewhere(void)
{
    int fd = open(on(1, "mapped"), O_RDWR);
    char *p = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (p == MAP_FAILED || memcmp(p, "before", 6) != 0) return 1;
    memcpy(p, "after!", 6);
    return msync(p, 4096, MS_SYNC) ? 2 : 0;
}

static int map_here(const char *want)
{
    int fd = open(on(0, "mapped"), O_RDONLY);
    char *p = mmap(NULL, 4096, PROT_READ, MAP_SHARED, fd, 0);
    return p == MAP_FAILED || memcmp(p, want, 6) != 0;
}

static int map_here_after(void) { return map_here("after!"); }
static int map_here_again(void) { return map_here("again!"); }

static void test_mappings(void **state)
{
    struct stat st;
    put_file(0, "mapped", "before", 6);
    expect_file(0, "mapped", "before", 6);
    assert_int_equal(in_child(map_elsewhere), 0);
    assert_int_equal(in_child(map_here_after), 0);
    expect_file(0, "mapped", "after!", 6);
    /* no read asks for attributes here: it is open(2) that has to notice */
    ok(stat(on(0, "mapped"), &st));
    put_file(1, "mapped", "again!", 6);
    set_mtime(on(1, "mapped"), &st);
    assert_int_equal(in_child(map_here_again), 0);
}

/* ---- appending from everywhere ---- */

enum { LINES = 200 };

static void *append_lines(void *arg)
{
    unsigned who = (unsigned)(uintptr_t)arg;
    int fd = open(on(who % 2, "lines"), O_WRONLY | O_APPEND | O_CREAT, 0644);
    for (int i = 0; i < LINES; i++) {
        char line[32];
        int n = snprintf(line, sizeof line, "%u %d\n", who, i);
        if (write(fd, line, (size_t)n) != n) return (void *)1;
    }
    close(fd);
    return NULL;
}

/* Who is in a directory that is removed finds what a local disk shows: it is empty, has no name and takes none. */
static void test_removed_directory(void **state)
{
    for (unsigned m = 0; m < 2; m++) {
        struct stat st;
        ok(mkdir(on(0, "gone"), 0750));
        int dir = open(on(0, "gone"), O_RDONLY | O_DIRECTORY);
        ok(dir);
        ok(rmdir(on(m, "gone")));
        ok(fstat(dir, &st));
        assert_int_equal(st.st_mode, S_IFDIR | 0750);
        assert_int_equal(st.st_nlink, 0);
        fails(openat(dir, "x", O_RDONLY), ENOENT);
        fails(openat(dir, "x", O_WRONLY | O_CREAT, 0600), ENOENT);
        fails(mkdirat(dir, "x", 0700), ENOENT);
        fails(unlinkat(dir, "x", 0), ENOENT);
        DIR *list = fdopendir(openat(dir, ".", O_RDONLY));
        assert_non_null(list);
        assert_null(readdir(list));
        closedir(list);
        int up = openat(dir, "..", O_RDONLY);
        ok(up);
        close(up);
        close(dir);
        fails(stat(on(0, "gone"), &st), ENOENT);
    }
}

static void test_appends(void **state)
{
    pthread_t t[4];
    standin_delay(s, 300);
    for (uintptr_t i = 0; i < 4; i++) pthread_create(&t[i], NULL, append_lines, (void *)i);
    for (int i = 0; i < 4; i++) {
        void *bad;
        pthread_join(t[i], &bad);
        assert_null(bad);
    }
    standin_delay(s, 0);
    for (unsigned m = 0; m < 2; m++) {
        FILE *f = fopen(on(m, "lines"), "r");
        int next[4] = {0}, who, i;
        while (fscanf(f, "%d %d\n", &who, &i) == 2) assert_int_equal(next[who]++, i);
        assert_true(feof(f));
        fclose(f);
        for (int k = 0; k < 4; k++) assert_int_equal(next[k], LINES);
    }
}

/* ---- random operations on a few files through two mounts, against bytes in memory ---- */

enum { FILES = 4, FDS = 6, SIZE_MAX_ = 20000 };

struct model {
    bool exists;
    size_t n;
    char bytes[SIZE_MAX_];
    struct stat seen;           /* an mtime to set back to */
    unsigned id;                /* of the inode: a name that was removed and made again is another file */
};

struct held {
    int fd;                     /* -1: none */
    unsigned file, id;
};

static struct model files[FILES];
static struct held fds[FDS];
static unsigned ids;

static const char *file_on(unsigned m, unsigned f)
{
    char name[8];
    snprintf(name, sizeof name, "r%u", f);
    return on(m, name);
}

static void model_write(struct model *f, const char *data, size_t off, size_t n)
{
    if (off > f->n) memset(f->bytes + f->n, 0, off - f->n);
    memcpy(f->bytes + off, data, n);
    if (off + n > f->n) f->n = off + n;
}

static void compare(const struct model *f, int fd, struct prng *r)
{
    static char got[SIZE_MAX_ + 10];
    size_t off = prng_chance(r, 70) ? 0 : prng_below(r, f->n + 1);
    assert_int_equal(pread(fd, got, sizeof got, (off_t)off), f->n - off);
    assert_memory_equal(got, f->bytes + off, f->n - off);
}

static void random_write(struct model *f, int fd, struct prng *r, bool append)
{
    static char data[4000];
    size_t n = 1 + prng_below(r, prng_chance(r, 50) ? 16 : sizeof data);
    size_t off = append ? f->n : prng_below(r, f->n + 100);
    if (off + n > SIZE_MAX_) return;
    memset(data, (int)prng_between(r, 'a', 'z'), n);
    assert_int_equal(append ? write(fd, data, n) : pwrite(fd, data, n, (off_t)off), n);
    model_write(f, data, off, n);
}

static void step_missing(struct model *f, unsigned m, unsigned i)
{
    struct stat st;
    fails(stat(file_on(m, i), &st), ENOENT);
    int fd = open(file_on(1 - m, i), O_CREAT | O_RDWR | O_EXCL, 0644);
    ok(fd);
    close(fd);
    *f = (struct model){.exists = true, .id = ++ids};
    ok(stat(file_on(m, i), &f->seen));
}

static void step_path(struct model *f, unsigned m, unsigned i, struct prng *r)
{
    struct stat st;
    int fd;
    switch (prng_below(r, 9)) {
    case 0:
    case 1:
        ok(fd = open(file_on(m, i), O_RDWR));
        random_write(f, fd, r, false);
        close(fd);
        break;
    case 2:
        ok(fd = open(file_on(m, i), O_WRONLY | O_APPEND));
        random_write(f, fd, r, true);
        close(fd);
        break;
    case 3:
    case 4:
        ok(fd = open(file_on(m, i), O_RDONLY));
        compare(f, fd, r);
        close(fd);
        break;
    case 5: {
        size_t n = prng_below(r, SIZE_MAX_ / 4);
        ok(truncate(file_on(m, i), (off_t)n));
        if (n > f->n) memset(f->bytes + f->n, 0, n - f->n);
        f->n = n;
        break;
    }
    case 6:
        if (prng_chance(r, 30)) ok(stat(file_on(m, i), &f->seen));
        set_mtime(file_on(m, i), &f->seen);
        break;
    case 7:
        ok(chmod(file_on(m, i), prng_chance(r, 50) ? 0644 : 0600));
        ok(stat(file_on(1 - m, i), &st));
        assert_int_equal(st.st_size, f->n);
        break;
    case 8:
        if (prng_chance(r, 80)) break;
        ok(unlink(file_on(m, i)));
        f->exists = false;
        f->id = 0;
        break;
    }
}

static void step_held(unsigned m, struct prng *r)
{
    struct held *h = &fds[prng_below(r, FDS)];
    struct model *f = &files[h->file];
    if (h->fd < 0) {
        h->file = (unsigned)prng_below(r, FILES);
        f = &files[h->file];
        if (!f->exists) return;
        ok(h->fd = open(file_on(m, h->file), O_RDWR));
        h->id = f->id;
    } else if (h->id != f->id || prng_chance(r, 10)) {
        close(h->fd);
        h->fd = -1;
    } else if (prng_chance(r, 60)) {
        compare(f, h->fd, r);
    } else {
        random_write(f, h->fd, r, false);
    }
}

static void random_run(uint64_t seed, int steps, uint64_t delay)
{
    struct prng r;
    prng_seed(&r, seed);
    standin_delay(s, delay);
    for (int i = 0; i < FDS; i++) fds[i].fd = -1;
    for (int k = 0; k < steps; k++) {
        unsigned i = (unsigned)prng_below(&r, FILES), m = (unsigned)prng_below(&r, 2);
        struct model *f = &files[i];
        if (!f->exists) step_missing(f, m, i);
        else if (prng_chance(&r, 50)) step_held(m, &r);
        else step_path(f, m, i, &r);
    }
    for (int i = 0; i < FDS; i++)
        if (fds[i].fd >= 0) close(fds[i].fd);
    standin_delay(s, 0);
}

static void test_random_operations(void **state) { random_run(7, 15000, 0); }

static void test_random_operations_slowly(void **state) { random_run(8, 1500, 400); }

static int setup(void **state) { return setup_mounts(2); }

int main(void)
{
    const struct CMUnitTest tests[] = {
        test_of(test_same_size_same_mtime),
        test_of(test_truncated_here_and_anew_elsewhere),
        test_of(test_read_while_it_is_written_anew),
        test_of(test_longer_here_and_anew_elsewhere),
        test_of(test_a_hanging_read_holds_up_no_other_file),
        test_of(test_chmod_after_a_change_elsewhere),
        test_of(test_chmod_after_a_reply_that_was_ignored),
        test_of(test_unchanged_pages_stay),
        test_of(test_mappings),
        test_of(test_appends),
        test_of(test_removed_directory),
        test_of(test_random_operations),
        test_of(test_random_operations_slowly),
    };
    return cmocka_run_group_tests(tests, setup, teardown_mounts);
}
