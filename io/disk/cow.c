/* cow.c - see cow.h. */
#include "io/disk/cow.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "io/io.h"

#define ZFS_MAGIC      0x2fc12fc1u
#define BCACHEFS_MAGIC 0xca451a4eu
/* The parts are separate files because btrfs frees an extent only when all of it is unused. */
#define PARTS          8u
#define PART_BYTES_MAX (UINT64_C(4) << 20)
#define DISK_FRACTION  32u /* the reserve takes at most this fraction of a small disk */

static const char *part_name(char name[DISK_NAME_MAX], unsigned part)
{
    snprintf(name, DISK_NAME_MAX, ".reserve-%u", part);
    return name;
}

void io__cow_init(struct io__cow *cow, int dir)
{
    struct statfs fs;
    *cow = (struct io__cow){.dir = dir};
    if (fstatfs(dir, &fs) < 0) return;
    uint32_t type = (uint32_t)fs.f_type;
    cow->active = type == BTRFS_SUPER_MAGIC || type == ZFS_MAGIC || type == BCACHEFS_MAGIC;
    if (!cow->active) return;
    uint64_t share = fs.f_blocks * (uint64_t)fs.f_bsize / DISK_FRACTION / PARTS;
    cow->part_bytes = (uint32_t)min_u64(share / DISK_BLOCK * DISK_BLOCK, PART_BYTES_MAX);
    for (unsigned part = 0; part < PARTS; part++) {
        char name[DISK_NAME_MAX];
        struct stat st;
        if (fstatat(dir, part_name(name, part), &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_size >= cow->part_bytes)
            atomic_fetch_or(&cow->present, 1u << part);
    }
}

void io__cow_disable(const struct io__cow *cow, int fd)
{
    int flags = 0;
    if (!cow->active || ioctl(fd, FS_IOC_GETFLAGS, &flags) < 0) return;
    /* btrfs refuses the flag while the file has a compression flag, which it may have inherited. */
    if (flags & (FS_COMPR_FL | FS_NOCOMP_FL)) {
        flags &= ~(FS_COMPR_FL | FS_NOCOMP_FL);
        (void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
    }
    flags |= FS_NOCOW_FL;
    (void)ioctl(fd, FS_IOC_SETFLAGS, &flags); /* if this fails, the reserve covers the file */
}

bool io__cow_is_avoidable(const struct io__cow *cow, int fd)
{
    struct statfs fs;
    int flags = 0;
    if (!cow->active || fstatfs(fd, &fs) < 0 || (uint32_t)fs.f_type != BTRFS_SUPER_MAGIC) return false;
    return ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 && !(flags & FS_NOCOW_FL);
}

bool io__cow_release(struct io__cow *cow)
{
    for (unsigned part = 0; part < PARTS; part++) {
        char name[DISK_NAME_MAX];
        if (!(atomic_load(&cow->present) & 1u << part)) continue;
        if (unlinkat(cow->dir, part_name(name, part), 0) < 0 && errno != ENOENT) return false;
        atomic_fetch_and(&cow->present, ~(1u << part));
        return true;
    }
    return false;
}

/* The contents are random, so that neither compression nor deduplication shrinks them. */
static bool write_random(int fd, size_t bytes)
{
    struct prng rng;
    prng_seed(&rng, io_random());
    uint64_t *words = xmalloc(bytes);
    for (size_t i = 0; i < bytes / sizeof *words; i++) words[i] = prng_u64(&rng);
    bool written = write(fd, words, bytes) == (ssize_t)bytes && fdatasync(fd) == 0;
    free(words);
    return written;
}

static bool create_part(struct io__cow *cow, unsigned part)
{
    char name[DISK_NAME_MAX];
    int fd = openat(cow->dir, part_name(name, part), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0) return false;
    bool written = write_random(fd, cow->part_bytes);
    close(fd);
    if (written)
        atomic_fetch_or(&cow->present, 1u << part);
    else
        unlinkat(cow->dir, name, 0);
    return written;
}

static uint64_t missing_bytes(const struct io__cow *cow)
{
    return (uint64_t)cow->part_bytes * (PARTS - (unsigned)__builtin_popcount(atomic_load(&cow->present)));
}

void io__cow_refill(struct io__cow *cow)
{
    struct statfs fs;
    if (missing_bytes(cow) == 0 || fstatfs(cow->dir, &fs) < 0) return;
    if (io__cow_available(cow, fs.f_bavail * (uint64_t)fs.f_bsize) < (uint64_t)PARTS * cow->part_bytes) return;
    for (unsigned part = 0; part < PARTS; part++)
        if (!(atomic_load(&cow->present) & 1u << part) && !create_part(cow, part)) return;
}

uint64_t io__cow_available(const struct io__cow *cow, uint64_t free_bytes)
{
    return free_bytes - min_u64(free_bytes, missing_bytes(cow));
}
