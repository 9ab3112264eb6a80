/* workdir.c - a directory is alive while somebody holds the lock on the file "lock" in it (workdir.h): the kernel gives
 * it back when that process dies, and not before. Nobody else's directory is changed without its lock.
 *
 * Between making the directory and locking it a sweeper may take it for dead; the maker notices, because the lock file
 * has lost its name by the time the sweeper lets go of it, and makes another. The lock file is the last to be removed:
 * who is killed meanwhile leaves a directory that is known to be dead. */
#include "mr/plan/state/workdir.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/affix.h"
#include "mr/plan/state/journal.h"
#include "mr/util.h"
#include "util/listing.h"

#define PREFIX  "quorumfs-mr-"
#define GRACE_S 600 /* for a directory without a lock file, and for outputs that somebody may still take over */
#define TRIES   10

/* Ours, whatever others may have put in its place. */
static int open_dir(const char *path)
{
    struct stat st;
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) return -errno;
    if (fstat(fd, &st) == 0 && st.st_uid == geteuid()) return fd;
    close(fd);
    return -EPERM;
}

/* -EBUSY: somebody has it. -ENOENT: there is none, or somebody has just removed all. */
static int lock_in(int dir)
{
    struct stat st;
    int fd = openat(dir, "lock", O_RDWR | O_NOFOLLOW | O_CLOEXEC), rc = 0;
    if (fd < 0) return -errno;
    if (flock(fd, LOCK_EX | LOCK_NB) < 0) rc = errno == EWOULDBLOCK ? -EBUSY : -errno;
    if (rc == 0 && fstat(fd, &st) < 0) rc = -errno;
    if (rc == 0 && st.st_nlink == 0) rc = -ENOENT;
    if (rc == 0) return fd;
    close(fd);
    return rc;
}

/* A descriptor, or -errno. The directory may be a stranger's, and what is there a link or a FIFO. */
static int open_list(const char *dir)
{
    SCOPED_TEXT path = str_printf("%s/" MR_ESTATE_NAME, dir);
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    return fd < 0 ? -errno : fd;
}

bool mr__estate_is_of(const char *dir, const char *job)
{
    int fd = open_list(dir);
    SCOPED_BUF b = {0};
    size_t n = MR_RECORD_HEAD + strlen(job);
    int64_t got = fd < 0 ? fd : file_read_at(fd, buf_extend(&b, n), n, 0);
    struct slice in = slice_of(b.p, got < 0 ? 0 : (size_t)got), id;
    if (fd >= 0) close(fd);
    return mr__record_take(&in, &id) && slice_eq(id, slice_str(job));
}

bool mr__estate_is_empty(const char *dir)
{
    int fd = open_list(dir);
    uint8_t head[4];
    struct stat st;
    bool empty = fd < 0 || file_read_at(fd, head, sizeof head, 0) != sizeof head || fstat(fd, &st) < 0 ||
                 (uint64_t)st.st_size <= MR_RECORD_HEAD + load_u32(head);
    if (fd >= 0) close(fd);
    return empty;
}

static bool is_scratch(const char *name)
{
    unsigned no, attempt;
    char rest;
    if (name[0] == '.' || strcmp(name, "lock") == 0 || strcmp(name, MR_ESTATE_NAME) == 0) return false;
    return sscanf(name, "map-%u-%u%c", &no, &attempt, &rest) != 2;
}

void mr__estate_tidy(const char *dir)
{
    LISTING(d, dir);
    while (listing_next(&d))
        if (is_scratch(d.name)) mr__remove_in(dir, d.name);
}

static bool is_old(int fd)
{
    struct stat st;
    return fstat(fd, &st) == 0 && st.st_mtim.tv_sec + GRACE_S < time(NULL);
}

/* Nobody will use it any more. Its lock is held then, so that nobody else removes it; *lock is negative where it has
 * none. */
static bool is_dead(const char *path, const char *job, int *lock)
{
    int dir = open_dir(path);
    if (dir < 0) return false;
    *lock = lock_in(dir);
    bool dead = *lock == -ENOENT && is_old(dir);
    if (*lock >= 0) {
        bool kept = !mr__estate_is_empty(path) && !is_old(*lock);
        dead = !kept || (job && mr__estate_is_of(path, job));
        if (!dead) close(*lock);
    }
    close(dir);
    return dead;
}

/* All but the lock. */
static void empty(const char *path)
{
    LISTING(d, path);
    unlinkat(d.fd, MR_ESTATE_NAME, 0); /* first: half of it is of no use to anybody */
    while (listing_next(&d)) {
        if (strcmp(d.name, "lock") == 0) continue;
        if (unlinkat(d.fd, d.name, 0) == 0) continue;
        SCOPED_TEXT below = str_printf("%s/%s", path, d.name);
        mr__rmtree(below);
    }
}

void mr__workdir_remove(const char *path)
{
    empty(path);
    mr__rmtree(path);
}

void mr__workdir_leave(const char *path)
{
    if (mr__estate_is_empty(path))
        mr__workdir_remove(path);
    else
        mr__estate_tidy(path);
}

void mr__workdir_each(const char *base, void (*each)(void *arg, const char *path), void *arg)
{
    LISTING(d, base);
    while (listing_next(&d)) {
        struct stat st;
        if (!str_starts_with(d.name, PREFIX)) continue;
        if (fstatat(d.fd, d.name, &st, AT_SYMLINK_NOFOLLOW) < 0) continue;
        if (!S_ISDIR(st.st_mode) || st.st_uid != geteuid()) continue; /* nothing in it is to be trusted */
        SCOPED_TEXT path = str_printf("%s/%s", base, d.name);
        each(arg, path);
    }
}

static void sweep_one(void *job, const char *path)
{
    int lock;
    if (!is_dead(path, job, &lock)) return;
    mr__workdir_remove(path);
    if (lock >= 0) close(lock);
}

void mr__workdir_touch(int lock) { (void)!futimens(lock, NULL); }

int mr__workdir_take(const char *path, int *lock)
{
    const char *name = strrchr(path, '/');
    if (!name || !str_starts_with(name + 1, PREFIX)) return -EPERM;
    int dir = open_dir(path);
    if (dir < 0) return dir;
    *lock = lock_in(dir);
    close(dir);
    if (*lock < 0) return *lock;
    mr__workdir_touch(*lock);
    return 0;
}

static int make_one(const char *base, char **path, int *lock)
{
    struct stat st;
    char *dir = str_printf("%s/" PREFIX "XXXXXX", base);
    int rc = 0;

    *lock = -1;
    if (!mkdtemp(dir)) rc = -errno;
    SCOPED_TEXT file = str_printf("%s/lock", dir);
    if (rc == 0 && (*lock = open(file, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600)) < 0) rc = -errno;
    if (rc == 0 && (flock(*lock, LOCK_EX) < 0 || fstat(*lock, &st) < 0)) rc = -errno;
    if (rc == 0 && st.st_nlink == 0) rc = -EAGAIN;
    if (rc == 0) {
        *path = dir;
        return 0;
    }
    if (*lock >= 0) close(*lock);
    free(dir);
    return rc;
}

static char *base_of(const char *base)
{
    if (!base) base = getenv("TMPDIR");
    return file_absolute(base && *base ? base : "/var/tmp");
}

void mr__workdir_sweep(const char *base, const char *job)
{
    SCOPED_TEXT dir = base_of(base), of = job ? str_printf("%s", job) : NULL;
    mr__workdir_each(dir, sweep_one, of);
}

int mr__workdir_make(const char *base, char **path, int *lock, struct buf *why)
{
    SCOPED_TEXT dir = base_of(base);
    int rc = -EAGAIN;

    mr__workdir_sweep(base, NULL);
    for (int i = 0; i < TRIES && (rc == -EAGAIN || rc == -ENOENT); i++) {
        rc = make_one(dir, path, lock);
        if (rc == -ENOENT && access(dir, F_OK) < 0) break;
    }
    if (rc < 0)
        buf_printf(why, "cannot make a directory for intermediate data in %s: %s (choose another with --workdir)", dir,
                   err_text(rc));
    return rc;
}
