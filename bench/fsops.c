/* The timed loops of bench/run fs. `fsops WORKLOAD PATH COUNT [PATH2]` repeats one step COUNT times with plain POSIX
 * calls and prints the steps per second. PATH2 names the same file or directory through a second mount. */
#include <err.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/base.h"

enum { BLOCK = 4096, RECORD = 100, DIRECTORIES = 20, NO_FILE = -1 };

static _Alignas(BLOCK) uint64_t data[MIB / sizeof(uint64_t)];
static struct prng rng;
static const char *paths[2];
static int file;        /* PATH, for workloads on one open file */
static uint64_t blocks; /* its size */

static int must(int result, const char *call)
{
    if (result < 0) err(1, "%s in %s", call, paths[0]);
    return result;
}

static void transferred(ssize_t result, size_t wanted)
{
    if (must((int)result, "read or write") != (int)wanted) errx(1, "short read or write in %s", paths[0]);
}

static void write_file(const char *path, int flags, size_t size, bool durable)
{
    int fd = must(open(path, O_WRONLY | O_CREAT | flags, 0644), "open");
    transferred(write(fd, data, size), size);
    if (durable) must(fsync(fd), "fsync");
    must(close(fd), "close");
}

static void expect_size(const char *path, off_t size)
{
    struct stat st;
    must(stat(path, &st), "stat");
    if (st.st_size != size) errx(1, "%s has %lld bytes, not %lld", path, (long long)st.st_size, (long long)size);
}

/* The path of small file i, before or after its rename. Each of the two is valid until it is requested again. */
static const char *small(int i, bool renamed)
{
    static char names[2][PATH_MAX];
    snprintf(names[renamed], PATH_MAX, "%s/d%02d/%c%05d", paths[0], i % DIRECTORIES, renamed ? 'g' : 'f', i);
    return names[renamed];
}

static void make_directories(void)
{
    char path[PATH_MAX];
    must(mkdir(paths[0], 0755), "mkdir");
    for (int i = 0; i < DIRECTORIES; i++) {
        snprintf(path, sizeof path, "%s/d%02d", paths[0], i);
        must(mkdir(path, 0755), "mkdir");
    }
}

static off_t random_offset(void) { return (off_t)prng_below(&rng, blocks) * BLOCK; }
static void seq_write(int i) { transferred(write(file, data, MIB), MIB); }
static void seq_read(int i) { transferred(read(file, data, MIB), MIB); }
static void append(int i) { transferred(write(file, data, RECORD), RECORD); }
static void random_read(int i) { transferred(pread(file, data, BLOCK, random_offset()), BLOCK); }
static void small_create(int i) { write_file(small(i, false), O_EXCL, BLOCK, false); }
static void small_create_fsync(int i) { write_file(small(i, false), O_EXCL, BLOCK, true); }
static void small_stat(int i) { expect_size(small(i, false), BLOCK); }
static void small_rename(int i) { must(rename(small(i, false), small(i, true)), "rename"); }
static void small_unlink(int i) { must(unlink(small(i, true)), "unlink"); }

static void random_write(int i)
{
    transferred(pwrite(file, data, BLOCK, random_offset()), BLOCK);
    must(fsync(file), "fsync");
}

static void small_read(int i)
{
    int fd = must(open(small(i, false), O_RDONLY), "open");
    transferred(read(fd, data, BLOCK), BLOCK);
    must(close(fd), "close");
}

/* The mounts take turns: one appends a record and the other checks the new size. */
static void alternate_file(int i)
{
    write_file(paths[i % 2], O_APPEND, RECORD, false);
    expect_size(paths[(i + 1) % 2], (off_t)(i + 1) * RECORD);
}

/* The mounts take turns: one creates a file and the other finds it. */
static void alternate_dir(int i)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/f%05d", paths[i % 2], i);
    write_file(path, O_EXCL, RECORD, false);
    snprintf(path, sizeof path, "%s/f%05d", paths[(i + 1) % 2], i);
    expect_size(path, RECORD);
}

static const struct workload {
    const char *name;
    void (*step)(int i);
    int open_flags; /* A file that is created here is also synced at the end. */
    void (*prepare)(void);
} workloads[] = {
    {"seq_write", seq_write, O_WRONLY | O_CREAT | O_EXCL, NULL},
    {"seq_read", seq_read, O_RDONLY, NULL},
    {"append", append, O_WRONLY | O_CREAT | O_APPEND, NULL},
    {"random_read", random_read, O_RDONLY, NULL},
    {"random_write", random_write, O_RDWR, NULL},
    {"create", small_create, NO_FILE, make_directories},
    {"create_fsync", small_create_fsync, NO_FILE, make_directories},
    {"stat", small_stat, NO_FILE, NULL},
    {"read", small_read, NO_FILE, NULL},
    {"rename", small_rename, NO_FILE, NULL},
    {"unlink", small_unlink, NO_FILE, NULL},
    {"alternate_file", alternate_file, NO_FILE, NULL},
    {"alternate_dir", alternate_dir, NO_FILE, NULL},
};

static void run(const struct workload *w, int count)
{
    if (w->prepare) w->prepare();
    if (w->open_flags != NO_FILE) {
        struct stat st;
        file = must(open(paths[0], w->open_flags, 0644), "open");
        must(fstat(file, &st), "fstat");
        blocks = max_u64((uint64_t)st.st_size / BLOCK, 1);
    }
    for (int i = 0; i < count; i++) w->step(i);
    if (w->open_flags == NO_FILE) return;
    if (w->open_flags & O_CREAT) must(fsync(file), "fsync");
    must(close(file), "close");
}

static double seconds(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

int main(int argc, char **argv)
{
    int count = argc >= 4 ? atoi(argv[3]) : 0;
    if (count < 1) errx(2, "usage: fsops WORKLOAD PATH COUNT [PATH2]");
    paths[0] = argv[2];
    paths[1] = argv[argc > 4 ? 4 : 2];
    prng_seed(&rng, 1);
    for (size_t i = 0; i < sizeof data / sizeof *data; i++) data[i] = prng_below(&rng, UINT64_MAX);
    for (size_t i = 0; i < sizeof workloads / sizeof *workloads; i++) {
        if (strcmp(argv[1], workloads[i].name) != 0) continue;
        double start = seconds();
        run(&workloads[i], count);
        printf("%f\n", count / (seconds() - start));
        return 0;
    }
    errx(2, "unknown workload '%s'", argv[1]);
}
