/* The load of bench/run bulk. `bulkload KIND PATH PATTERN MIB SECONDS THREADS DEPTH` works on a file of MIB until it is
 * done or the time is up, and prints the units of work and the seconds.
 *
 * The data repeats the first MiB of the file PATTERN, but each page begins with its offset. Every read checks those
 * offsets, and the kind `verify` compares all bytes. The time of writes includes a final fsync. */
#include <err.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/aio_abi.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "base/base.h"

enum { PAGE = 4096, THREADS_MAX = 64, DEPTH_MAX = 64, MIB_MAX = 1 << 20 };
enum { ARG_KIND = 1, ARG_PATH, ARG_PATTERN, ARG_MIB, ARG_SECONDS, ARG_THREADS, ARG_DEPTH, ARGS };

struct worker {
    pthread_t thread;
    uint64_t rank;
    struct prng prng;
    uint8_t *buffer;     /* 1 MiB */
    char path[PATH_MAX]; /* for a file or directory of its own */
};

static const struct kind {
    const char *name;
    void (*run)(struct worker *w);
    unsigned write_percent; /* of scattered calls */
    bool repeats, compares;
} * kind;

static const char *path;
static uint8_t pattern[MIB];
static uint64_t file_mib, threads, depth;
static double deadline;
static _Atomic uint64_t units;

static double now(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / NS_PER_S;
}

static int must(int64_t result, const char *call)
{
    if (result < 0) err(1, "%s in %s", call, path);
    return (int)result;
}

static void transferred(int64_t result, size_t wanted)
{
    if (must(result, "read or write") != (int)wanted) errx(1, "short read or write in %s", path);
}

static void sync_and_close(int fd)
{
    must(fsync(fd), "fsync");
    must(close(fd), "close");
}

static void check_page(const uint8_t *page, uint64_t off)
{
    bool differs =
        kind->compares && memcmp(page + sizeof off, pattern + off % MIB + sizeof off, PAGE - sizeof off) != 0;
    if (differs || load_u64(page) != off) errx(1, "wrong data at byte %llu of %s", (unsigned long long)off, path);
}

/* ---- calls of 1 MiB ---- */

static void write_large(struct worker *w)
{
    int fd = must(open(w->rank ? w->path : path, O_WRONLY | O_CREAT, 0644), "open");
    memcpy(w->buffer, pattern, MIB);
    for (uint64_t i = 0; i < file_mib / threads && (i == 0 || now() < deadline); i++, units++) {
        for (size_t at = 0; at < MIB; at += PAGE) store_u64(w->buffer + at, i * MIB + at);
        transferred(write(fd, w->buffer, MIB), MIB);
    }
    sync_and_close(fd);
}

static void read_large(struct worker *w)
{
    int fd = must(open(path, O_RDONLY), "open");
    uint64_t share = file_mib / threads;
    for (uint64_t i = 0; share && (i < share || kind->repeats) && (i == 0 || now() < deadline); i++, units++) {
        uint64_t off = (w->rank * share + i % share) * MIB;
        transferred(pread(fd, w->buffer, MIB, (off_t)off), MIB);
        for (size_t at = 0; at < MIB; at += PAGE) check_page(w->buffer + at, off + at);
    }
    must(close(fd), "close");
}

/* ---- scattered calls of one page. aio_data is the index of a call and of its page in the buffer. ---- */

/* The calls end after a quarter of the pages, so that most reads miss the mount's cache. */
static bool wants_call(void) { return units == 0 || (now() < deadline && units < file_mib * MIB / PAGE / 4); }

static struct iocb draw_call(struct worker *w, int fd, uint64_t index)
{
    uint8_t *page = w->buffer + index * PAGE;
    uint64_t off = prng_below(&w->prng, file_mib * MIB / PAGE) * PAGE;
    bool writes = prng_chance(&w->prng, kind->write_percent);
    if (writes) store_u64(memcpy(page, pattern + off % MIB, PAGE), off);
    return (struct iocb){.aio_data = index,
                         .aio_lio_opcode = writes ? IOCB_CMD_PWRITE : IOCB_CMD_PREAD,
                         .aio_fildes = (uint32_t)fd,
                         .aio_buf = (uintptr_t)page,
                         .aio_nbytes = PAGE,
                         .aio_offset = (int64_t)off};
}

static void end_call(const struct worker *w, const struct iocb *call, int64_t result)
{
    transferred(result, PAGE);
    check_page(w->buffer + call->aio_data * PAGE, (uint64_t)call->aio_offset);
    units++;
}

static void call_in_turn(struct worker *w, int fd)
{
    while (wants_call()) {
        const struct iocb call = draw_call(w, fd, 0);
        bool writes = call.aio_lio_opcode == IOCB_CMD_PWRITE;
        off_t off = call.aio_offset;
        end_call(w, &call, writes ? pwrite(fd, w->buffer, PAGE, off) : pread(fd, w->buffer, PAGE, off));
    }
}

static void call_with_aio(struct worker *w, int fd)
{
    aio_context_t context = 0;
    struct iocb calls[DEPTH_MAX], *idle[DEPTH_MAX];
    struct io_event events[DEPTH_MAX];
    long count = (long)depth, in_flight = 0;
    must(syscall(SYS_io_setup, depth, &context), "io_setup");
    for (long i = 0; i < count; i++) idle[i] = &calls[i];
    while (count || in_flight) {
        for (long i = 0; i < count; i++) *idle[i] = draw_call(w, fd, (uint64_t)(idle[i] - calls));
        in_flight += must(syscall(SYS_io_submit, context, count, idle), "io_submit");
        count = must(syscall(SYS_io_getevents, context, 1L, depth, events, NULL), "io_getevents");
        in_flight -= count;
        for (long i = 0; i < count; i++) {
            idle[i] = &calls[events[i].data];
            errno = (int)-events[i].res;
            end_call(w, idle[i], events[i].res);
        }
        if (!wants_call()) count = 0;
    }
}

static void scatter(struct worker *w)
{
    int fd = must(open(path, O_RDWR | O_DIRECT), "open");
    (depth == 1 ? call_in_turn : call_with_aio)(w, fd);
    sync_and_close(fd);
}

/* ---- files of one page ---- */

static void use_small_files(struct worker *w)
{
    must(mkdir(w->path, 0755), "mkdir");
    int dir = must(open(w->path, O_RDONLY), "open");
    for (unsigned i = 0; i == 0 || now() < deadline; i++, units++) {
        char name[NAME_MAX];
        snprintf(name, sizeof name, "%u", i);
        int fd = must(openat(dir, name, O_WRONLY | O_CREAT, 0644), "open");
        transferred(write(fd, pattern, PAGE), PAGE);
        must(close(fd), "close");
        fd = must(openat(dir, name, O_RDONLY), "open");
        transferred(read(fd, w->buffer, PAGE), PAGE);
        if (memcmp(w->buffer, pattern, PAGE) != 0) errx(1, "wrong data in %s/%s", w->path, name);
        must(close(fd), "close");
    }
    sync_and_close(dir);
}

static const struct kind kinds[] = {
    {.name = "write", .run = write_large},
    {.name = "read", .run = read_large},
    {.name = "reread", .run = read_large, .repeats = true},
    {.name = "verify", .run = read_large, .compares = true},
    {.name = "randread", .run = scatter},
    {.name = "mixed", .run = scatter, .write_percent = 30},
    {.name = "randwrite", .run = scatter, .write_percent = 100},
    {.name = "small", .run = use_small_files},
};

static void *work(void *worker)
{
    struct worker *w = worker;
    w->buffer = aligned_alloc(PAGE, MIB);
    if (!w->buffer) err(1, "aligned_alloc");
    prng_seed(&w->prng, (uint64_t)getpid() * THREADS_MAX + w->rank);
    snprintf(w->path, sizeof w->path, "%s.%u", path, (unsigned)w->rank);
    kind->run(w);
    free(w->buffer);
    return NULL;
}

static uint64_t number(const char *text, unsigned max)
{
    char *end;
    uint64_t value = strtoull(text, &end, 10);
    if (*end || value < 1 || value > max) errx(2, "'%s' is not a number from 1 to %u", text, max);
    return value;
}

int main(int argc, char **argv)
{
    static struct worker workers[THREADS_MAX];
    for (size_t i = 0; argc == ARGS && i < sizeof kinds / sizeof *kinds; i++)
        if (strcmp(argv[ARG_KIND], kinds[i].name) == 0) kind = &kinds[i];
    if (!kind) errx(2, "usage: bulkload KIND PATH PATTERN MIB SECONDS THREADS DEPTH");
    path = argv[ARG_PATH];
    file_mib = number(argv[ARG_MIB], MIB_MAX);
    threads = number(argv[ARG_THREADS], THREADS_MAX);
    depth = number(argv[ARG_DEPTH], DEPTH_MAX);
    int source = open(argv[ARG_PATTERN], O_RDONLY);
    if (source < 0 || read(source, pattern, MIB) != MIB) errx(1, "cannot read 1 MiB from %s", argv[ARG_PATTERN]);
    close(source);

    double start = now();
    deadline = start + strtod(argv[ARG_SECONDS], NULL);
    for (uint64_t i = 0; i < threads; i++) {
        workers[i].rank = i;
        errno = pthread_create(&workers[i].thread, NULL, work, &workers[i]);
        if (errno) err(1, "pthread_create");
    }
    for (uint64_t i = 0; i < threads; i++) pthread_join(workers[i].thread, NULL);
    printf("units=%llu seconds=%f\n", (unsigned long long)units, now() - start);
    return 0;
}
