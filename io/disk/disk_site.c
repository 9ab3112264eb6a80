/* disk_site.c - see disk_site.h. Other filesystems are only looked up in tables, because one of them may hang. */
#include "io/disk/disk_site.h"

#include <fcntl.h>
#include <libmount.h>
#include <limits.h>
#include <linux/btrfs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "base/format.h"
#include "io/disk/store.h"

#define MOUNT_TABLE "/proc/self/mountinfo"
#define ZFS_MAGIC   0x2fc12fc1u

#define UNMOUNTED "/etc/fstab lists a filesystem for it that is not mounted"
#define ON_ROOT   "it is on the root filesystem"
#define ON_SYSTEM "it is on a filesystem of the operating system"
#define WITH_DATA "it is on the filesystem of the data directory"

/* ---- tables ---- */

static struct libmnt_iter *iterator(void)
{
    struct libmnt_iter *entries = mnt_new_iter(MNT_ITER_FORWARD);
    check(entries);
    return entries;
}

static struct libmnt_fs *find_mount(struct libmnt_table *mounts, int id)
{
    struct libmnt_iter *entries = iterator();
    struct libmnt_fs *found = NULL;
    for (struct libmnt_fs *fs; !found && mnt_table_next_fs(mounts, entries, &fs) == 0;)
        if (mnt_fs_get_id(fs) == id) found = fs;
    mnt_free_iter(entries);
    return found;
}

/* The source of a ZFS mount is POOL, POOL/DATASET or a snapshot of either. */
static uint64_t space_of(struct libmnt_fs *fs)
{
    const char *source = mnt_fs_get_source(fs);
    if (!source || !mnt_fs_match_fstype(fs, "zfs")) return mnt_fs_get_devno(fs);
    return hash64(ZFS_MAGIC, source, strcspn(source, "/@"));
}

uint64_t io__mount_space(struct libmnt_table *mounts, int id)
{
    struct libmnt_fs *fs = find_mount(mounts, id);
    return fs ? space_of(fs) : 0;
}

/* Returns the length of the entry's mount point if that contains the path, and otherwise 0, as for the root. */
static size_t depth_in(struct libmnt_fs *fs, const char *path)
{
    const char *point = mnt_fs_get_target(fs);
    size_t n = point ? strlen(point) : 0;
    while (n && point[n - 1] == '/') n--;
    return n && strncmp(path, point, n) == 0 && (!path[n] || path[n] == '/') ? n : 0;
}

static bool lists_inner_mount(struct libmnt_table *fstab, struct libmnt_fs *mount, const char *path)
{
    struct libmnt_iter *entries = iterator();
    bool found = false;
    for (struct libmnt_fs *fs; !found && mnt_table_next_fs(fstab, entries, &fs) == 0;)
        found = depth_in(fs, path) > depth_in(mount, path);
    mnt_free_iter(entries);
    return found;
}

static bool shares_space(struct libmnt_table *mounts, struct libmnt_fs *mount, const char *point)
{
    struct libmnt_iter *entries = iterator();
    bool found = false;
    for (struct libmnt_fs *fs; !found && mnt_table_next_fs(mounts, entries, &fs) == 0;)
        found = mnt_fs_streq_target(fs, point) && space_of(fs) == space_of(mount);
    mnt_free_iter(entries);
    return found;
}

const char *io__mount_doubt(struct libmnt_table *mounts, struct libmnt_table *fstab, int id, const char *path)
{
    static const char *const system[] = {"/boot", "/dev", "/home",    "/run",     "/tmp",
                                         "/usr",  "/var", "/var/lib", "/var/log", "/var/tmp"};
    struct libmnt_fs *mount = find_mount(mounts, id);
    if (!mount) return NULL;
    if (lists_inner_mount(fstab, mount, path)) return UNMOUNTED;
    if (shares_space(mounts, mount, "/")) return ON_ROOT;
    for (size_t i = 0; i < sizeof system / sizeof *system; i++)
        if (shares_space(mounts, mount, system[i])) return ON_SYSTEM;
    return NULL;
}

/* ---- this machine ---- */

static struct libmnt_table *read_table(int (*parse)(struct libmnt_table *table, const char *file), const char *file)
{
    struct libmnt_table *table = mnt_new_table();
    check(table);
    parse(table, file); /* A missing file leaves it empty. */
    return table;
}

/* Returns -1 before Linux 5.8. */
static int mount_id(int dir)
{
    struct statx st;
    bool known = statx(dir, "", AT_EMPTY_PATH, STATX_MNT_ID, &st) == 0 && (st.stx_mask & STATX_MNT_ID);
    return known ? (int)st.stx_mnt_id : -1;
}

static uint64_t pool_of(int dir)
{
    struct libmnt_table *mounts = read_table(mnt_table_parse_file, MOUNT_TABLE);
    uint64_t pool = io__mount_space(mounts, mount_id(dir));
    mnt_unref_table(mounts);
    return pool;
}

/* Each btrfs subvolume and each ZFS dataset has a device number of its own, although they share their space. */
uint64_t io__filesystem_of(int dir)
{
    struct btrfs_ioctl_fs_info_args info = {0};
    struct statfs fs;
    struct stat st;
    uint32_t type = fstatfs(dir, &fs) == 0 ? (uint32_t)fs.f_type : 0;
    uint64_t pool = type == ZFS_MAGIC ? pool_of(dir) : 0;
    if (pool) return pool;
    if (type == BTRFS_SUPER_MAGIC && ioctl(dir, BTRFS_IOC_FS_INFO, &info) == 0)
        return hash64(0, info.fsid, sizeof info.fsid);
    return fstat(dir, &st) == 0 ? st.st_dev : 0;
}

/* Opens the innermost directory of an absolute path that exists. `resolved` gets the whole path, without links. */
static int open_nearest(const char *path, char resolved[PATH_MAX])
{
    char part[PATH_MAX];
    for (size_t n = strlen(path) + 1; n--;) {
        if (path[n] && path[n] != '/') continue;
        snprintf(part, sizeof part, "%.*s/", (int)n, path);
        int dir = realpath(part, resolved) ? open(resolved, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
        if (dir < 0) continue;
        size_t used = resolved[1] ? strlen(resolved) : 0;
        snprintf(resolved + used, PATH_MAX - used, "%s", path + n);
        return dir;
    }
    return -1;
}

static uint64_t filesystem_at(const char *path)
{
    char resolved[PATH_MAX];
    int dir = open_nearest(path, resolved);
    uint64_t filesystem = io__filesystem_of(dir);
    if (dir >= 0) close(dir);
    return filesystem;
}

bool io_store_has_consent(const char *dir)
{
    char *path = str_printf("%s/" STORE_CONSENT, dir);
    bool found = access(path, F_OK) == 0;
    free(path);
    return found;
}

const char *io__site_doubt(const char *path, uint64_t data)
{
    char resolved[PATH_MAX];
    if (io_store_has_consent(path)) return NULL;
    int dir = open_nearest(path, resolved);
    if (dir < 0) return ON_ROOT;
    struct libmnt_table *mounts = read_table(mnt_table_parse_file, MOUNT_TABLE);
    struct libmnt_table *fstab = read_table(mnt_table_parse_fstab, NULL);
    const char *doubt = io__mount_doubt(mounts, fstab, mount_id(dir), resolved);
    uint64_t filesystem = io__filesystem_of(dir);
    mnt_unref_table(mounts);
    mnt_unref_table(fstab);
    close(dir);
    if (doubt) return doubt;
    if (filesystem == filesystem_at("/")) return ON_ROOT; /* The table of a chroot does not list it. */
    return filesystem == data ? WITH_DATA : NULL;
}

const char *io_store_doubt(const char *dir, const char *data) { return io__site_doubt(dir, filesystem_at(data)); }
