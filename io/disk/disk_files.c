/* disk_files.c - the disk's operations as plain blocking system calls, callable from any thread, and the cache of open
 * files behind them.
 *
 * A durable write is one pwritev2(RWF_DSYNC) on an O_DIRECT descriptor: on a pre-written file that is one command to
 * the device and no journal commit. Where the filesystem cannot do that it is a buffered write and fdatasync.
 * Everything else but some large reads (direct.h) is buffered; the kernel keeps the two coherent as long as nobody reads
 * what is being written.
 *
 * A file's name is durable as soon as anything of the file is claimed to be: whoever made a file counts up `made`, and
 * whoever promises durability first syncs the directory if it has not been since.
 *
 * Descriptors are cached by name. An entry is looked up, used without the lock and given back; rename and remove
 * drop the entries after the fact and count up `names`, so that a file opened at the same moment under a name that is
 * not its own any more is used once and not kept.
 *
 * Zeros for a new segment are many bytes that nobody waits for. Written in one go they are ahead of every log write in
 * the device's queue and in the next flush, for 30-80 ms; so the IDLE lane writes a little, then rests. */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include "io/disk/cow.h"
#include "io/disk/direct.h"
#include "io/disk/disk_store.h"
#include "io/disk/disk_work.h"
#include "io/disk/huge.h"
#include "io/io_priv.h"
#include "util/listing.h"

#define FILES_MAX 256u
#define BUCKETS   256u
#define ZERO_STEP (IO_HUGE_PAGE / 2)
#define IDLE_STEP (64u * KIB)
#define REST      1 /* times as long as the step took */
#define REST_MIN  (200 * NS_PER_US)
#define STAGE_MIN (16u * KIB) /* smaller writes have too few pieces to be worth a huge page */
#define STAGE_MAX (3 * IO_HUGE_PAGE)
#define LOCK_NAME "lock"

#define GRANTED_DIVISOR 20u /* see struct io_spared */
#define GRANTED_MAX     (UINT64_C(4) << 30)

struct file {
    struct list hash, recent; /* both unlinked: not in the cache */
    char name[DISK_NAME_MAX];
    int fd;
    int direct;    /* O_DIRECT, opened when first needed; -1: not yet */
    unsigned refs; /* one while it is in the cache */
    struct io__direct_history history;
};

struct io__files {
    int dir, lock;
    struct io__cow cow;
    struct io_spared spared;
    uv_mutex_t mutex; /* the cache and the counters; never held across a system call */
    uv_cond_t hurried;
    bool hurry, read_only;
    bool reads_directly; /* A store does not, because a hard disk would gain nothing for losing the cache. */
    struct list buckets[BUCKETS];
    struct list recent; /* the one used last at the front */
    unsigned cached;
    uint64_t names;
    uint64_t made, made_synced;
    atomic_bool no_direct;
    uint8_t *stage; /* STAGE_MAX bytes, of the LOG lane's thread */
    uint8_t *zeros; /* IO_HUGE_PAGE bytes, never written to */
};

/* ---- the cache --------------------------------------------------------------------------------------------------- */

static struct list *bucket(struct io__files *f, const char *name)
{
    return &f->buckets[hash64(0, name, strlen(name)) % BUCKETS];
}

static struct file *lookup(struct io__files *f, const char *name)
{
    list_for_each(i, bucket(f, name))
    {
        struct file *file = container_of(i, struct file, hash);
        if (strcmp(file->name, name) == 0) return file;
    }
    return NULL;
}

/* True where that was the last reference: the caller frees it outside the lock. */
static bool unref(struct file *file) { return --file->refs == 0; }

static void file_free(struct file *file)
{
    if (!file) return;
    close(file->fd);
    if (file->direct >= 0) close(file->direct);
    free(file);
}

/* Takes it out of the cache; returns it if nobody uses it any more. */
static struct file *uncache(struct io__files *f, struct file *file)
{
    list_remove(&file->hash);
    list_remove(&file->recent);
    f->cached--;
    return unref(file) ? file : NULL;
}

static void put(struct io__files *f, struct file *file)
{
    uv_mutex_lock(&f->mutex);
    bool last = unref(file);
    uv_mutex_unlock(&f->mutex);
    if (last) file_free(file);
}

static struct file *get_cached(struct io__files *f, const char *name)
{
    uv_mutex_lock(&f->mutex);
    struct file *file = lookup(f, name);
    if (file) {
        file->refs++;
        list_remove(&file->recent);
        list_push_front(&f->recent, &file->recent);
    }
    uv_mutex_unlock(&f->mutex);
    return file;
}

static int open_fd(struct io__files *f, const char *name, bool create, bool *created)
{
    int fd;
    *created = false;
    do {
        fd = openat(f->dir, name, (f->read_only ? O_RDONLY : O_RDWR) | O_CLOEXEC | O_NOFOLLOW);
        if (fd >= 0 || errno != ENOENT || !create) break;
        fd = openat(f->dir, name, O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_CREAT | O_EXCL, 0600);
        *created = fd >= 0;
    } while (fd < 0 && errno == EEXIST);
    if (fd < 0 && errno == EROFS && !create) fd = openat(f->dir, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0) return -errno;
    (void)fcntl(fd, F_SETFL, O_NOATIME); /* for io__is_cached(); only the owner may, but a node owns its files */
    return fd;
}

/* Puts a new file into the cache unless names have changed or somebody was faster. */
static void cache(struct io__files *f, struct file *file, uint64_t names, bool created)
{
    struct file *old = NULL;
    uv_mutex_lock(&f->mutex);
    if (created) f->made++;
    if (f->names == names && !lookup(f, file->name)) {
        file->refs++;
        list_push_front(bucket(f, file->name), &file->hash);
        list_push_front(&f->recent, &file->recent);
        if (++f->cached > FILES_MAX) old = uncache(f, container_of(f->recent.prev, struct file, recent));
    }
    uv_mutex_unlock(&f->mutex);
    file_free(old);
}

/* Closes the file that was used longest ago, to open another in its stead. False: there is none. */
static bool shed(struct io__files *f)
{
    uv_mutex_lock(&f->mutex);
    bool any = !list_empty(&f->recent);
    struct file *old = any ? uncache(f, container_of(f->recent.prev, struct file, recent)) : NULL;
    uv_mutex_unlock(&f->mutex);
    file_free(old);
    return any;
}

static int get(struct io__files *f, const char *name, bool create, struct file **out)
{
    bool created;
    if ((*out = get_cached(f, name))) return 0;
    uv_mutex_lock(&f->mutex);
    uint64_t names = f->names;
    uv_mutex_unlock(&f->mutex);
    int fd;
    do fd = open_fd(f, name, create, &created);
    while ((fd == -EMFILE || fd == -ENFILE) && shed(f));
    if (fd < 0) return fd;
    struct file *file = xcalloc(1, sizeof(*file));
    *file = (struct file){.fd = fd, .direct = -1, .refs = 1};
    list_init(&file->hash);
    list_init(&file->recent);
    memcpy(file->name, name, strlen(name) + 1);
    cache(f, file, names, created);
    *out = file;
    return 0;
}

static void forget(struct io__files *f, const char *name)
{
    uv_mutex_lock(&f->mutex);
    struct file *file = lookup(f, name);
    struct file *dead = file ? uncache(f, file) : NULL;
    f->names++;
    uv_mutex_unlock(&f->mutex);
    file_free(dead);
}

/* The O_DIRECT descriptor, or -1. Two threads may open it at once: the second one's is closed again. */
static int direct_fd(struct io__files *f, struct file *file)
{
    uv_mutex_lock(&f->mutex);
    int fd = file->direct;
    uv_mutex_unlock(&f->mutex);
    if (fd >= 0 || atomic_load(&f->no_direct)) return fd;
    char proc[32];
    snprintf(proc, sizeof(proc), "/proc/self/fd/%d", file->fd);
    int mine = open(proc, O_RDWR | O_CLOEXEC | O_DIRECT);
    if (mine < 0) {
        if (errno == EINVAL) atomic_store(&f->no_direct, true);
        return -1;
    }
    uv_mutex_lock(&f->mutex);
    if (file->direct < 0) {
        file->direct = mine;
        mine = -1;
    }
    fd = file->direct;
    uv_mutex_unlock(&f->mutex);
    if (mine >= 0) close(mine);
    return fd;
}

/* ---- operations -------------------------------------------------------------------------------------------------- */

/* All names made so far are durable when it returns 0. Somebody else's sync under way does not count: it may have begun
 * before our file was made. */
static int sync_names(struct io__files *f)
{
    uv_mutex_lock(&f->mutex);
    uint64_t made = f->made;
    bool clean = f->made_synced >= made;
    uv_mutex_unlock(&f->mutex);
    if (clean) return 0;
    if (fsync(f->dir) < 0) return -errno;
    uv_mutex_lock(&f->mutex);
    f->made_synced = max_u64(f->made_synced, made);
    uv_mutex_unlock(&f->mutex);
    return 0;
}

static int64_t read_all(int fd, void *p, size_t n, uint64_t off)
{
    size_t at = 0;
    while (at < n) {
        ssize_t r = pread(fd, (uint8_t *)p + at, n - at, (off_t)(off + at));
        if (r < 0 && errno == EINTR) continue;
        if (r < 0) return -errno;
        if (r == 0) break;
        at += (size_t)r;
    }
    return (int64_t)at;
}

static int write_all(int fd, const void *p, size_t n, uint64_t off)
{
    while (n) {
        ssize_t r = pwrite(fd, p, n, (off_t)off);
        if (r < 0 && errno == EINTR) continue;
        if (r < 0) return -errno;
        if (r == 0) return -EIO;
        p = (const uint8_t *)p + r;
        n -= (size_t)r;
        off += (size_t)r;
    }
    return 0;
}

/* The bytes of a write, in as few pieces of physical memory as is worth it (huge.h). */
static uint8_t *staged(struct io__files *f, const struct disk_io *io)
{
    bool is_direct = io->durable && !atomic_load(&f->no_direct);
    bool stages = is_direct && io->lane == DISK_LANE_LOG && io->n >= STAGE_MIN && io->n <= STAGE_MAX;
    return stages ? memcpy(f->stage, io->p, io->n) : io->p;
}

/* 0, -errno, or 1: this filesystem cannot (or an odd rest remains), write *all of it* the other way. */
static int write_direct(struct io__files *f, struct file *file, const struct disk_io *io, uint8_t *p)
{
    int fd = direct_fd(f, file);
    size_t at = 0;
    if (fd < 0) return 1;
    while (at < io->n) {
        struct iovec v = {p + at, io->n - at};
        ssize_t r = pwritev2(fd, &v, 1, (off_t)(io->off + at), RWF_DSYNC);
        if (r < 0 && errno == EINTR) continue;
        if (r < 0 && (errno == EINVAL || errno == EOPNOTSUPP)) atomic_store(&f->no_direct, true);
        if (r < 0) return errno == EINVAL || errno == EOPNOTSUPP ? 1 : -errno;
        if (r == 0) return -EIO;
        at += (size_t)r;
        if (at < io->n && at % DISK_BLOCK) return 1;
    }
    return 0;
}

static int64_t do_write(struct io__files *f, const struct disk_io *io)
{
    struct file *file;
    check((io->off | io->n | (uintptr_t)io->p) % DISK_BLOCK == 0 && !io->work.run);
    uint8_t *p = staged(f, io);
    int err = get(f, io->name, true, &file);
    if (err) return err;
    err = io->durable ? write_direct(f, file, io, p) : 1;
    if (err == 1) {
        err = write_all(file->fd, p, io->n, io->off);
        if (!err && io->durable && fdatasync(file->fd) < 0) err = -errno;
        /* Let the device begin at once: a later sync then has little to wait for, and holds up no one else's. */
        if (!err && !io->durable) (void)!sync_file_range(file->fd, (off_t)io->off, io->n, SYNC_FILE_RANGE_WRITE);
    }
    if (!err && io->durable) err = sync_names(f);
    put(f, file);
    return err ? err : (int64_t)io->n;
}

/* Opens the file again, because a cached descriptor would hide that it was deleted or replaced. */
static int64_t read_device(struct io__files *f, const struct disk_io *io, int flags)
{
    int fd;
    do fd = openat(f->dir, io->name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | flags);
    while (fd < 0 && (errno == EMFILE || errno == ENFILE) && shed(f));
    if (fd < 0) return -errno;
    /* btrfs serves direct reads of compressed data from the page cache. */
    if (!(flags & O_DIRECT) || f->cow.active) (void)posix_fadvise(fd, (off_t)io->off, io->n, POSIX_FADV_DONTNEED);
    int64_t r = read_all(fd, io->p, io->n, io->off);
    close(fd);
    return r;
}

static int64_t read_whole(struct io__files *f, const struct disk_io *io)
{
    if (io->uncached) {
        int64_t r = read_device(f, io, O_DIRECT);
        if (r == -ENOENT && io->lane == DISK_LANE_LOG) forget(f, io->name); /* so that the next write recreates it */
        return r == -EINVAL ? read_device(f, io, 0) : r;
    }
    return io__files_read(f, io->name, io->off, io->p, io->n);
}

static bool read_in_steps(int fd, const struct disk_io *io)
{
    _Alignas(DISK_BLOCK) uint8_t buffer[IO_WORK_STEP];
    for (uint32_t at = 0; at < io->n; at += IO_WORK_STEP) {
        const struct work_part part = {buffer, at, (uint32_t)min_u64(io->n - at, IO_WORK_STEP)};
        if (read_all(fd, part.p, part.n, io->off + at) != part.n || !io__disk_work(io, part)) return false;
    }
    return true;
}

/* Tries to pass the bytes of a large read to its work without allocating a buffer. */
static bool read_for_work(struct io__files *f, const struct disk_io *io)
{
    struct file *file;
    if (io->uncached || io->n <= 2 * IO_WORK_STEP || get(f, io->name, false, &file)) return false;
    bool complete = false;
    if (!f->reads_directly || io__is_cached(file->fd, io->off, io->n))
        complete = read_in_steps(file->fd, io);
    else if (io__direct_choose(&file->history, io))
        complete = io__direct_read(direct_fd(f, file), io);
    put(f, file);
    return complete;
}

/* A read with work gets its buffer only when it runs, so those in the queue take no memory. */
static int64_t do_read(struct io__files *f, const struct disk_io *io)
{
    if (!io->work.run) return read_whole(f, io);
    if (read_for_work(f, io)) return io->n;
    uint8_t *buffer = xmalloc(io->n + DISK_BLOCK);
    struct disk_io whole = {.lane = io->lane, .uncached = io->uncached, .off = io->off, .n = io->n};
    whole.p = buffer + -(uintptr_t)buffer % DISK_BLOCK;
    memcpy(whole.name, io->name, sizeof whole.name);
    int64_t r = read_whole(f, &whole);
    if (r > 0 && !io__disk_work(io, (struct work_part){whole.p, 0, (uint32_t)r})) r = -ECANCELED;
    free(buffer);
    return r;
}

static int64_t do_sync(struct io__files *f, const struct disk_io *io)
{
    struct file *file;
    int err = get(f, io->name, false, &file);
    if (err) return err;
    if (fdatasync(file->fd) < 0) err = -errno;
    put(f, file);
    return err ? err : sync_names(f);
}

void io__files_hurry(struct io__files *f)
{
    uv_mutex_lock(&f->mutex);
    f->hurry = true;
    uv_cond_broadcast(&f->hurried);
    uv_mutex_unlock(&f->mutex);
}

/* Until io__files_hurry(), or a multiple of the time since `begin`. */
static void rest(struct io__files *f, uint64_t begin)
{
    uint64_t now = uv_hrtime(), until = now + max_u64(REST * (now - begin), REST_MIN);
    uv_mutex_lock(&f->mutex);
    while (!f->hurry && (now = uv_hrtime()) < until) uv_cond_timedwait(&f->hurried, &f->mutex, until - now);
    uv_mutex_unlock(&f->mutex);
}

/* Zeros over [from, to), past the page cache where possible. */
static int write_zeros(struct io__files *f, struct file *file, uint64_t from, uint64_t to, const struct disk_io *io)
{
    bool idle = io->lane == DISK_LANE_IDLE;
    uint64_t start = (from + DISK_BLOCK - 1) / DISK_BLOCK * DISK_BLOCK; /* up to there the filesystem has zeros */
    int err = 0, fd = direct_fd(f, file);
    for (uint64_t at = start; at < to && !err;) {
        uint64_t begin = uv_hrtime();
        size_t n = (size_t)min_u64(idle ? IDLE_STEP : ZERO_STEP, to - at);
        err = write_all(fd >= 0 && n % DISK_BLOCK == 0 ? fd : file->fd, f->zeros, n, at);
        if (err == -EINVAL && fd >= 0) {
            atomic_store(&f->no_direct, true);
            fd = -1;
            err = 0;
            continue;
        }
        at += n;
        if (idle && at < to && !atomic_load(&io->urgent)) rest(f, begin);
    }
    return err;
}

static int set_length(struct io__files *f, struct file *file, const struct disk_io *io)
{
    struct stat st;
    uint64_t n = io->off;
    bool zeros = io->durable;
    if (fstat(file->fd, &st) < 0) return -errno;
    bool begins_anew = io->discards && io__cow_is_avoidable(&f->cow, file->fd);
    uint64_t old = begins_anew ? 0 : (uint64_t)st.st_size;
    int err = 0, r = 0;
    struct statfs fs;
    /* What cannot fit is refused before the attempt: fallocate would first take all the space there is from everyone. */
    if (old < n && fstatfs(file->fd, &fs) == 0 && n - old > io__cow_available(&f->cow, fs.f_bavail * (uint64_t)fs.f_bsize))
        return -ENOSPC;
    if (begins_anew && ftruncate(file->fd, 0) < 0) return -errno;
    if (old == 0) io__cow_disable(&f->cow, file->fd);
    if (old > n) r = ftruncate(file->fd, (off_t)n);
    /* XFS demands free space for the whole range, even for the blocks that the file has. */
    uint64_t from = (uint64_t)st.st_blocks * S_BLKSIZE >= old ? old : 0;
    if (r == 0 && from < n) {
        do r = fallocate(file->fd, 0, (off_t)from, (off_t)(n - from));
        while (r < 0 && errno == EINTR);
    }
    if (r < 0) err = -errno;
    if (err == -EOPNOTSUPP) {
        zeros = true; /* the only reservation this filesystem knows */
        err = 0;
    }
    if (!err && zeros && old < n) err = write_zeros(f, file, old, n, io);
    if (!err && fsync(file->fd) < 0) err = -errno;
    if (err == -ENOSPC || err == -EDQUOT) (void)!ftruncate(file->fd, (off_t)min_u64(old, n)); /* give back what we got of it */
    return err;
}

static int64_t do_alloc(struct io__files *f, const struct disk_io *io)
{
    struct file *file;
    int err = get(f, io->name, true, &file);
    if (err) return err;
    err = set_length(f, file, io);
    put(f, file);
    return err ? err : sync_names(f);
}

static int64_t do_rename(struct io__files *f, const struct disk_io *io)
{
    int err = renameat(f->dir, io->name, f->dir, io->to) < 0 ? -errno : 0;
    forget(f, io->name);
    forget(f, io->to);
    if (!err && fsync(f->dir) < 0) err = -EIO; /* whatever it was: the names have changed */
    return err;
}

static int64_t do_remove(struct io__files *f, const struct disk_io *io)
{
    int err = unlinkat(f->dir, io->name, 0) < 0 && errno != ENOENT ? -errno : 0;
    forget(f, io->name);
    return err;
}

int io__files_sync_listing(struct io__files *f) { return fsync(f->dir) < 0 ? -errno : 0; }

static bool good_name(const char *name)
{
    size_t n = strnlen(name, DISK_NAME_MAX);
    return n > 0 && n < DISK_NAME_MAX && !strchr(name, '/') && name[0] != '.' && strcmp(name, LOCK_NAME) != 0;
}

static int64_t run(struct io__files *f, const struct disk_io *io)
{
    check(good_name(io->name));
    switch (io->op) {
    case DISK_READ:
        return do_read(f, io);
    case DISK_WRITE:
        return do_write(f, io);
    case DISK_SYNC:
        return do_sync(f, io);
    case DISK_ALLOC:
        return do_alloc(f, io);
    case DISK_RENAME:
        check(good_name(io->to));
        return do_rename(f, io);
    case DISK_REMOVE:
        return do_remove(f, io);
    default:
        return -EINVAL;
    }
}

/* An exhausted quota counts as a full disk. */
static bool is_full(int64_t result) { return result == -ENOSPC || result == -EDQUOT; }

int64_t io__files_run(struct io__files *f, const struct disk_io *io)
{
    int64_t r = run(f, io);
    bool repeatable = io->op == DISK_WRITE || io->op == DISK_RENAME;
    if (is_full(r) && repeatable && io__cow_release(&f->cow)) r = run(f, io);
    if (r >= 0 && io->lane == DISK_LANE_BULK) io__cow_refill(&f->cow);
    return is_full(r) ? -ENOSPC : r;
}

int64_t io__files_read(struct io__files *f, const char *name, uint64_t off, void *p, size_t n)
{
    struct file *file;
    int err = get(f, name, false, &file);
    if (err) return err;
    int64_t r = read_all(file->fd, p, n, off);
    put(f, file);
    if (r != -EIO || n != DISK_BLOCK || (off | (uintptr_t)p) % DISK_BLOCK) return r;
    /* The page cache reads large folios, so a bad sector also fails its neighbours. */
    struct disk_io io = {.off = off, .p = p, .n = DISK_BLOCK};
    snprintf(io.name, sizeof io.name, "%s", name);
    return read_device(f, &io, O_DIRECT) == DISK_BLOCK ? (int64_t)DISK_BLOCK : r;
}

/* The kernel shortens a request that exceeds the device's read-ahead, so it gets several. */
void io__files_prefetch(struct io__files *f, const char *name, uint64_t off, uint32_t n)
{
    const uint32_t step = 512 * KIB;
    struct file *file;
    if (get(f, name, false, &file)) return;
    for (uint32_t at = 0; at < n; at += step)
        (void)posix_fadvise(file->fd, (off_t)(off + at), (off_t)min_u64(step, n - at), POSIX_FADV_WILLNEED);
    put(f, file);
}

/* Never opens a file: looking up a name may wait for the device. */
int64_t io__files_try_read(struct io__files *f, const char *name, uint64_t off, void *p, uint32_t n)
{
    struct file *file = get_cached(f, name);
    if (!file) return -EAGAIN;
    struct iovec v = {p, n};
    ssize_t r = preadv2(file->fd, &v, 1, (off_t)off, RWF_NOWAIT);
    if (r != (ssize_t)n) io__direct_exclude(&file->history, off);
    put(f, file);
    return r == (ssize_t)n ? r : -EAGAIN;
}

int io__files_list(struct io__files *f, void (*each)(void *arg, const char *name, uint64_t size), void *arg)
{
    LISTING_AT(files, f->dir, ".", 0);
    while (listing_next(&files)) {
        struct stat st;
        if (!good_name(files.name)) continue;
        if (fstatat(files.fd, files.name, &st, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISREG(st.st_mode)) continue;
        each(arg, files.name, (uint64_t)st.st_size);
    }
    return files.err;
}

bool io__files_copy_on_write(const struct io__files *f) { return f->cow.active; }

struct io_spared *io__files_spared(struct io__files *f) { return &f->spared; }

/* Returns how much the files can grow before they take `limit` bytes. */
static uint64_t growth_up_to(const struct io__files *f, uint64_t limit)
{
    LISTING_AT(files, f->dir, ".", 0);
    while (limit && listing_next(&files)) {
        struct stat st;
        if (fstatat(files.fd, files.name, &st, AT_SYMLINK_NOFOLLOW) == 0) limit -= min_u64(limit, (uint64_t)st.st_size);
    }
    return files.err ? 0 : limit;
}

static void leave_spared(const struct io__files *f, struct disk_usage *usage)
{
    const uint64_t spared = f->spared.bytes + usage->total / 1000 * f->spared.permille;
    const uint64_t granted = min_u64(usage->total / GRANTED_DIVISOR, GRANTED_MAX) + f->spared.margin;
    const uint64_t beside = usage->avail - min_u64(usage->avail, spared);
    usage->total -= min_u64(usage->total, spared);
    const uint64_t growth = spared && beside < granted ? growth_up_to(f, min_u64(granted, usage->total)) : 0;
    usage->avail = max_u64(beside, min_u64(usage->avail, growth));
}

int io__files_space(struct io__files *f, struct disk_usage *out)
{
    struct statvfs v;
    if (fstatvfs(f->dir, &v) < 0) return -errno;
    out->total = (uint64_t)v.f_blocks * v.f_frsize;
    out->avail = io__cow_available(&f->cow, (uint64_t)v.f_bavail * v.f_frsize);
    out->share = f->spared.share;
    leave_spared(f, out);
    out->inodes = v.f_files ? v.f_favail : UINT64_MAX; /* Btrfs has no limit, and reports 0 for both. */
    return 0;
}

/* ---- opening ----------------------------------------------------------------------------------------------------- */

__attribute__((format(printf, 3, 4))) static int explain(struct buf *why, int err, const char *fmt, ...)
{
    char text[512];
    va_list args;
    va_start(args, fmt);
    int n = vsnprintf(text, sizeof(text), fmt, args);
    va_end(args);
    if (why && n > 0) buf_append(why, text, (size_t)n < sizeof(text) ? (size_t)n : sizeof(text) - 1);
    return err;
}

/* A new directory's own name is made durable as well. */
static int open_dir(const char *dir, struct buf *why)
{
    bool made = mkdir(dir, 0700) == 0;
    if (!made && errno != EEXIST)
        return explain(why, -errno, "cannot make the directory %s: %s", dir, err_text(-errno));
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return explain(why, -errno, "cannot open the directory %s: %s", dir, err_text(-errno));
    if (!made) return fd;
    int parent = openat(fd, "..", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int err = parent < 0 || fsync(parent) < 0 ? -errno : 0;
    if (parent >= 0) close(parent);
    if (!err || err == -EACCES) return fd; /* a parent we may not read: its owner's matter */
    close(fd);
    return explain(why, err, "cannot sync the directory above %s: %s", dir, err_text(err));
}

static int held_by(int fd, const char *dir, struct buf *why)
{
    char pid[16] = "";
    if (flock(fd, LOCK_SH | LOCK_NB) == 0) /* A reader records no pid. */
        return explain(why, QE_BUSY, "the directory %s is in use by a reader, such as `backup --from-survivor`", dir);
    ssize_t n = pread(fd, pid, sizeof(pid) - 1, 0);
    if (n > 0) pid[strcspn(pid, "\n")] = '\0';
    return explain(why, QE_BUSY, "the directory %s is in use by process %s", dir, *pid ? pid : "(unknown)");
}

/* Newlines pad the file to a block on a copy-on-write filesystem, because btrfs cannot overwrite a smaller one in place. */
static int write_pid(int fd, const struct io__cow *cow)
{
    char text[DISK_BLOCK];
    size_t n = (size_t)snprintf(text, sizeof(text), "%d\n", (int)getpid());
    memset(text + n, '\n', sizeof(text) - n);
    if (cow->active) n = sizeof(text);
    int err = write_all(fd, text, n, 0);
    return !err && ftruncate(fd, (off_t)n) < 0 ? -errno : err;
}

/* The node can run without a recorded pid, but an old one must not stay, because `down` would signal that process. */
static int record_pid(int fd, struct io__cow *cow)
{
    if (lseek(fd, 0, SEEK_END) == 0) io__cow_disable(cow, fd);
    int err = write_pid(fd, cow);
    while (is_full(err) && io__cow_release(cow)) err = write_pid(fd, cow);
    return is_full(err) && ftruncate(fd, 0) == 0 ? 0 : err;
}

static int take_lock(struct io__cow *cow, const char *dir, struct buf *why)
{
    int fd = openat(cow->dir, LOCK_NAME, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600), err;
    if (fd < 0 && errno == EROFS)
        return explain(why, -EROFS,
                       "%s. Mount the disk for writing, or give it up: repeat `init` or `join` with another --data",
                       err_text(-EROFS));
    if (fd < 0) return explain(why, -errno, "cannot open %s/" LOCK_NAME ": %s", dir, err_text(-errno));
    if (flock(fd, LOCK_EX | LOCK_NB) < 0) {
        err = errno == EWOULDBLOCK ? held_by(fd, dir, why)
                                   : explain(why, -errno, "cannot lock %s/" LOCK_NAME ": %s", dir, err_text(-errno));
        close(fd);
        return err;
    }
    err = record_pid(fd, cow);
    if (!err) return fd;
    explain(why, err, "cannot write %s/" LOCK_NAME ": %s", dir, err_text(err));
    close(fd);
    return err;
}

static struct io__files *files_new(int fd, int lock, const struct io__cow *cow)
{
    struct io__files *f = xcalloc(1, sizeof(*f));
    f->dir = fd;
    f->lock = lock;
    f->cow = *cow;
    f->stage = io_huge_alloc(STAGE_MAX);
    f->zeros = io_huge_alloc(IO_HUGE_PAGE);
    f->made = 1; /* who knows what a process before us left unsynced */
    check(uv_mutex_init(&f->mutex) == 0 && uv_cond_init(&f->hurried) == 0);
    for (unsigned i = 0; i < BUCKETS; i++) list_init(&f->buckets[i]);
    list_init(&f->recent);
    return f;
}

int io__files_open_store(const char *dir, bool create, bool read_only, struct io__files **out)
{
    struct io__cow cow;
    int fd = create ? open_dir(dir, NULL) : open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return create ? fd : -errno;
    if (flock(fd, LOCK_EX | LOCK_NB) < 0) {
        int err = errno == EWOULDBLOCK ? QE_BUSY : -errno;
        close(fd);
        return err;
    }
    io__cow_init(&cow, fd);
    *out = files_new(fd, -1, &cow);
    (*out)->read_only = read_only;
    return 0;
}

int io__files_inspect(const char *dir, struct io__files **out, struct buf *why)
{
    struct io__cow cow;
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return explain(why, -errno, "cannot open the directory %s: %s", dir, err_text(-errno));
    io__cow_init(&cow, fd);
    struct io__files *f = *out = files_new(fd, openat(fd, LOCK_NAME, O_RDONLY | O_CLOEXEC | O_NOFOLLOW), &cow);
    f->read_only = true;
    /* An exclusive lock would make `down` signal the pid that the last node has left in the file. */
    if (f->lock < 0 || flock(f->lock, LOCK_SH | LOCK_NB) == 0 || errno != EWOULDBLOCK) return 0;
    int err = held_by(f->lock, dir, why);
    io__files_close(f);
    return err;
}

bool io__files_read_only(const struct io__files *f) { return f->read_only; }

int io__files_dir(const struct io__files *f) { return f->dir; }

int io__files_open(const char *dir, struct io__files **out, struct buf *why)
{
    int fd = open_dir(dir, why);
    if (fd < 0) return fd;
    struct io__cow cow;
    io__cow_init(&cow, fd);
    int lock = take_lock(&cow, dir, why);
    if (lock < 0) {
        close(fd);
        return lock;
    }
    *out = files_new(fd, lock, &cow);
    (*out)->reads_directly = true;
    io__cow_refill(&(*out)->cow);
    return 0;
}

void io__files_close(struct io__files *f)
{
    for (struct list *i; (i = f->recent.next) != &f->recent;) {
        struct file *dead = uncache(f, container_of(i, struct file, recent));
        check(dead);
        file_free(dead);
    }
    uv_cond_destroy(&f->hurried);
    uv_mutex_destroy(&f->mutex);
    io_huge_free(f->stage, STAGE_MAX);
    io_huge_free(f->zeros, IO_HUGE_PAGE);
    if (f->lock >= 0) close(f->lock);
    close(f->dir);
    free(f);
}
