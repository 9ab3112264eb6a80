/* disk.c - the disk door: lanes of threads that run the operations of disk_files.c, and the way of their results back.
 *
 * Happy path: submit() puts the operation into its lane's queue and wakes a thread if one sleeps; the thread runs it
 * and puts it on the list of finished ones, which the loop drains before it would block, or, if it sleeps, when the
 * uv_async wakes it. LOG, BULK and IDLE have one thread each, which makes their order; READ has several and no order. */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "io/disk/direct.h"
#include "io/disk/disk_store.h"
#include "io/disk/disk_work.h"
#include "io/disk/elevator.h"
#include "io/disk/hot_dir.h"
#include "io/io_priv.h"
#include "io/disk/store.h"
#include "io/thread.h"
#include "util/fatal.h"

#define READERS 4
#define STORE_RUN_NS   (15 * NS_PER_S) /* enough for a disk to spin up */
#define STORE_CLOSE_NS (3 * NS_PER_S)

struct io_disk;

struct lane {
    struct io_disk *disk;
    uv_mutex_t mutex;
    uv_sem_t work;     /* counts the queue, and at the end one more for each thread */
    struct list queue; /* disk_io.link */
    struct io__elevator elevator;
    uv_cond_t turn; /* for the elevator */
    unsigned nthreads;
    uv_thread_t threads[READERS];
};

struct io_disk {
    struct store_door base; /* the data directory uses only its `disk` */
    struct io_loop *loop;
    struct list link;
    bool closed;
    struct io__files *files; /* of the data directory */
    struct io__store *store; /* or of a store */
    int hot_parent;          /* without either, the data directory that has this cache directory */
    struct lane lanes[DISK_LANES];
    uv_async_t wake;
    uv_mutex_t mutex; /* of `finished` */
    struct list finished;
    atomic_bool any; /* `finished` is not empty, as a hint for the loop */
    uv_cond_t ended; /* an operation has */
    atomic_uint running;     /* operations that were submitted and have not ended */
    struct disk_io *awaited; /* by op_run(), until it ends */
};

static struct io_disk *of(struct disk *d) { return container_of(d, struct io_disk, base.disk); }

static void finish(struct io_disk *d, struct disk_io *io)
{
    uv_mutex_lock(&d->mutex);
    bool first = list_empty(&d->finished) && io != d->awaited;
    if (io == d->awaited)
        d->awaited = NULL;
    else
        list_push_back(&d->finished, &io->link);
    atomic_store(&d->any, true);
    atomic_fetch_sub(&d->running, 1);
    uv_cond_signal(&d->ended);
    uv_mutex_unlock(&d->mutex);
    if (first) check(uv_async_send(&d->wake) == 0);
}

static bool has_elevator(const struct lane *l) { return l->disk->store && l == &l->disk->lanes[DISK_LANE_READ]; }

static struct list *take(struct lane *l)
{
    uv_sem_wait(&l->work);
    uv_mutex_lock(&l->mutex);
    for (uint64_t ns; (ns = io__elevator_delay(&l->elevator, uv_hrtime()));) uv_cond_timedwait(&l->turn, &l->mutex, ns);
    struct list *i = has_elevator(l) ? io__elevator_take(&l->elevator, &l->queue, uv_hrtime()) : list_pop_front(&l->queue);
    uv_mutex_unlock(&l->mutex);
    return i;
}

static void pass_turn(struct lane *l, uint64_t begun_ns)
{
    uv_mutex_lock(&l->mutex);
    io__elevator_done(&l->elevator, begun_ns, uv_hrtime());
    uv_cond_broadcast(&l->turn);
    uv_mutex_unlock(&l->mutex);
}

static int64_t run(struct io_disk *d, const struct disk_io *io)
{
    return d->store ? io__store_run(d->store, io) : d->files ? io__files_run(d->files, io) : io__hot_run(d->hot_parent, io);
}

static void run_lane(void *arg)
{
    struct lane *l = arg;
    for (struct list *i; (i = take(l));) {
        uint64_t begun_ns = uv_hrtime();
        struct disk_io *io = container_of(i, struct disk_io, link);
        io->door = (uint64_t)run(l->disk, io);
        if (has_elevator(l)) pass_turn(l, begun_ns);
        finish(l->disk, io);
    }
    io__direct_release();
}

static void op_submit(struct disk *base, struct disk_io *io)
{
    struct io_disk *d = of(base);
    check(io->lane < DISK_LANES && (io->lane != DISK_LANE_READ || io->op == DISK_READ) && io->done);
    struct lane *l = &d->lanes[io->lane];
    if (d->closed) return;
    atomic_fetch_add(&d->running, 1);
    uv_mutex_lock(&l->mutex);
    list_push_back(&l->queue, &io->link);
    uv_mutex_unlock(&l->mutex);
    uv_sem_post(&l->work);
}

static bool drain(struct io_disk *d)
{
    struct list now;
    if (!atomic_load(&d->any)) return false;
    list_init(&now);
    uv_mutex_lock(&d->mutex);
    for (struct list *i; (i = list_pop_front(&d->finished));) list_push_back(&now, i);
    atomic_store(&d->any, false);
    uv_mutex_unlock(&d->mutex);
    bool any = !list_empty(&now);
    if (any) io__loop_event(d->loop);
    for (struct list *i; (i = list_pop_front(&now));) {
        struct disk_io *io = container_of(i, struct disk_io, link);
        io->done(io, (int64_t)io->door);
    }
    return any;
}

bool io__disk_drain(struct io_loop *l)
{
    bool any = false;
    list_for_each_safe(i, next, &l->disks) any |= drain(container_of(i, struct io_disk, link));
    return any;
}

static void on_wake(uv_async_t *h) { drain(container_of(h, struct io_disk, wake)); }

static int64_t op_try_read(struct disk *base, const char *name, uint64_t off, void *p, uint32_t n)
{
    struct io_disk *d = of(base);
    return d->closed ? -EAGAIN : io__files_try_read(d->files, name, off, p, n);
}

static int op_list(struct disk *base, void (*each)(void *arg, const char *name, uint64_t size), void *arg)
{
    return of(base)->closed ? -EBADF : io__files_list(of(base)->files, each, arg);
}

static int64_t op_load(struct disk *base, const char *name, uint64_t off, void *p, size_t n)
{
    return of(base)->closed ? -EBADF : io__files_read(of(base)->files, name, off, p, n);
}

static int op_settle(struct disk *base, const char *name)
{
    struct disk_io io = {.op = DISK_SYNC};
    if (!name) return of(base)->closed ? -EBADF : io__files_sync_listing(of(base)->files);
    check(strlen(name) < sizeof io.name);
    memcpy(io.name, name, strlen(name) + 1);
    return of(base)->closed ? -EBADF : (int)io__files_run(of(base)->files, &io);
}

static int op_space(struct disk *base, struct disk_usage *out)
{
    return of(base)->closed ? -EBADF : io__files_space(of(base)->files, out);
}

static const struct disk_ops ops = {
    .submit = op_submit, .try_read = op_try_read, .list = op_list, .load = op_load, .space = op_space, .settle = op_settle};

static void init_lane(struct lane *l, struct io_disk *d)
{
    l->disk = d;
    list_init(&l->queue);
    check(uv_mutex_init(&l->mutex) == 0 && uv_sem_init(&l->work, 0) == 0 && uv_cond_init(&l->turn) == 0);
}

static int start_threads(struct io_disk *d, enum disk_lane lane)
{
    struct lane *l = &d->lanes[lane];
    int err = 0;
    while (!err && l->nthreads < (lane == DISK_LANE_READ ? READERS : 1)) {
        err = io__thread_start(&l->threads[l->nthreads], run_lane, l);
        l->nthreads += !err;
    }
    return err;
}

/* What is queued is still done. */
static void stop_lane(struct lane *l)
{
    for (unsigned i = 0; i < l->nthreads; i++) uv_sem_post(&l->work);
    for (unsigned i = 0; i < l->nthreads; i++) uv_thread_join(&l->threads[i]);
    uv_cond_destroy(&l->turn);
    uv_sem_destroy(&l->work);
    uv_mutex_destroy(&l->mutex);
}

static struct io_disk *disk_without_threads(struct io_loop *l, const struct disk_ops *disk_ops)
{
    struct io_disk *d = xcalloc(1, sizeof(*d));
    d->base.disk.ops = disk_ops;
    d->loop = l;
    check(uv_cond_init(&d->ended) == 0);
    list_init(&d->finished);
    check(uv_mutex_init(&d->mutex) == 0);
    fatal_if_error(uv_async_init(&l->uv, &d->wake, on_wake), "create an event descriptor");
    for (int i = 0; i < DISK_LANES; i++) init_lane(&d->lanes[i], d);
    list_push_back(&l->disks, &d->link);
    return d;
}

static struct io_disk *disk_new(struct io_loop *l, const struct disk_ops *disk_ops)
{
    struct io_disk *d = disk_without_threads(l, disk_ops);
    for (enum disk_lane lane = 0; lane < DISK_LANES; lane++) fatal_if_error(start_threads(d, lane), "start a disk thread");
    return d;
}

int io_disk_open(struct io_loop *l, const char *dir, struct disk **out, struct buf *why)
{
    struct io__files *files;
    int err = io__files_open(dir, &files, why);
    if (err) return err;
    struct io_disk *d = disk_new(l, &ops);
    d->files = files;
    *out = &d->base.disk;
    return 0;
}

bool io_disk_spare(struct disk *disk, struct io_spared spared)
{
    struct disk_usage usage = {0};
    const bool has_size = io__files_space(of(disk)->files, &usage) == 0 && usage.total;
    *io__files_spared(of(disk)->files) = spared;
    return !has_size || io__files_space(of(disk)->files, &usage) || usage.total;
}

bool io_disk_copies_on_write(struct disk *disk) { return io__files_copy_on_write(of(disk)->files); }

static void op_submit_read(struct disk *base, struct disk_io *io)
{
    if (io->op == DISK_READ) op_submit(base, io);
}

static int op_settle_nothing(struct disk *base, const char *name) { return 0; }

int io_disk_inspect(struct io_loop *l, const char *dir, struct disk **out, struct buf *why)
{
    static const struct disk_ops read_ops = {.submit = op_submit_read, .try_read = op_try_read, .list = op_list,
                                             .load = op_load, .space = op_space, .settle = op_settle_nothing};
    struct io__files *files;
    int err = io__files_inspect(dir, &files, why);
    if (err) return err;
    struct io_disk *d = disk_new(l, &read_ops);
    d->files = files;
    *out = &d->base.disk;
    return 0;
}

static void on_closed(uv_handle_t *h) { free(container_of((uv_async_t *)h, struct io_disk, wake)); }

void io_disk_close(struct disk *base)
{
    struct io_disk *d = of(base);
    if (d->files) io__files_hurry(d->files);
    for (int i = 0; i < DISK_LANES; i++) stop_lane(&d->lanes[i]);
    list_remove(&d->link);
    d->closed = true;
    if (d->files) io__files_close(d->files);
    if (d->store) io__store_free(d->store);
    uv_cond_destroy(&d->ended);
    uv_mutex_destroy(&d->mutex);
    uv_close((uv_handle_t *)&d->wake, on_closed);
}

/* ---- the cache directory ---- */

/* Most nodes have no copies, so a lane gets its threads when it is first used. */
static void hot_submit(struct disk *base, struct disk_io *io)
{
    struct io_disk *d = of(base);
    if (d->closed) return;
    int err = start_threads(d, io->lane);
    if (d->lanes[io->lane].nthreads) {
        op_submit(base, io);
        return;
    }
    io->door = (uint64_t)err;
    atomic_fetch_add(&d->running, 1);
    finish(d, io);
}

static int hot_list(struct disk *base, void (*each)(void *arg, const char *name, uint64_t size), void *arg)
{
    return io__hot_list(of(base)->hot_parent, each, arg);
}

static int64_t hot_load(struct disk *base, const char *name, uint64_t off, void *p, size_t n)
{
    struct disk_io io = {.op = DISK_READ, .off = off, .p = p, .n = (uint32_t)n};
    snprintf(io.name, sizeof io.name, "%s", name);
    return io__hot_run(of(base)->hot_parent, &io);
}

struct disk *io_hot_open(struct io_loop *l, struct disk *data)
{
    static const struct disk_ops hot_ops = {.submit = hot_submit, .list = hot_list, .load = hot_load};
    struct io_disk *d = disk_without_threads(l, &hot_ops);
    d->hot_parent = io__files_dir(of(data)->files);
    return &d->base.disk;
}

/* ---- stores ---- */

/* Waits, with the mutex held, for the end of an operation. Returns false at the deadline. */
static bool wait_until(struct io_disk *d, uint64_t deadline)
{
    uint64_t now = uv_hrtime();
    if (now < deadline) uv_cond_timedwait(&d->ended, &d->mutex, deadline - now);
    return now < deadline;
}

static int64_t op_run(struct store_door *door, struct disk_io *io)
{
    struct io_disk *d = of(&door->disk);
    uint64_t deadline = uv_hrtime() + STORE_RUN_NS;
    uv_mutex_lock(&d->mutex);
    d->awaited = io;
    op_submit(&door->disk, io);
    while (d->awaited && wait_until(d, deadline)) continue;
    int64_t result = d->awaited ? -EINPROGRESS : (int64_t)io->door;
    d->awaited = NULL;
    uv_mutex_unlock(&d->mutex);
    return result;
}

struct store_door *io_store_open(struct io_loop *l, const char *dir, struct disk *data)
{
    static const struct disk_ops store_ops = {.submit = op_submit};
    struct io_disk *d = disk_new(l, &store_ops);
    d->base.run = op_run;
    d->base.withdraw = io__disk_withdraw;
    d->store = io__store_new(dir, of(data)->files);
    return &d->base;
}

bool io_store_close(struct store_door *door)
{
    struct io_disk *d = of(&door->disk);
    uint64_t deadline = uv_hrtime() + STORE_CLOSE_NS;
    uv_mutex_lock(&d->mutex);
    while (atomic_load(&d->running) && wait_until(d, deadline)) continue;
    uv_mutex_unlock(&d->mutex);
    if (atomic_load(&d->running)) return false;
    io_disk_close(&door->disk);
    return true;
}
