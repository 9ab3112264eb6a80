/* boundary.c - see boundary.h.
 *
 * A job may have no identity with which to list the volumes, so it asks the mount. statfs reports the usage of the
 * volume that holds a directory, so a directory with the same usage as its parent is not a volume's root. Usage also
 * differs while others write. A hard link then decides, because it fails with EXDEV exactly at a volume's boundary. */
#include "mr/boundary.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "mr/util.h"
#include "util/listing.h"

#define COMPARISONS 20 /* of the usage, if no link can be made */

static uint64_t files_in_use(const char *path)
{
    struct statfs fs;
    return statfs(path, &fs) == 0 ? fs.f_files - fs.f_ffree : 0;
}

static bool shares_usage(const char *path, const char *parent)
{
    uint64_t before = files_in_use(parent);
    return files_in_use(path) == before && files_in_use(parent) == before;
}

/* Returns 0 if a file in `parent` can be linked into `path`, and otherwise the error. */
static int try_link(const char *path, const char *parent)
{
    SCOPED_TEXT source = str_printf("%s/" MR_PROBE_PREFIX "XXXXXX", parent);
    int fd = mkostemp(source, O_CLOEXEC), rc = fd < 0 ? -errno : 0;
    if (fd >= 0) {
        SCOPED_TEXT target = str_printf("%s%s", path, strrchr(source, '/'));
        close(fd);
        rc = link(source, target) < 0 ? -errno : 0;
        if (rc == 0) unlink(target);
        unlink(source);
    }
    return rc;
}

static bool is_volume_root(const char *path)
{
    struct statfs fs;
    if (statfs(path, &fs) < 0 || fs.f_type != FUSE_SUPER_MAGIC) return false;
    SCOPED_TEXT parent = str_printf("%s/..", path);
    int rc = shares_usage(path, parent) ? 0 : try_link(path, parent);
    for (int i = 0; i < COMPARISONS && rc != 0 && rc != -EXDEV; i++)
        if (shares_usage(path, parent)) rc = 0;
    return rc != 0 && access(path, F_OK) == 0;
}

static char *find_below(const char *path)
{
    LISTING(dir, path);
    char *found = NULL;
    while (!found && listing_next(&dir)) {
        if (dir.entry->d_type != DT_DIR && dir.entry->d_type != DT_UNKNOWN) continue;
        SCOPED_TEXT child = str_printf("%s/%s", path, dir.name);
        found = mr__find_boundary(child);
    }
    return found;
}

char *mr__find_boundary(const char *path)
{
    struct statx st;
    if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, STATX_TYPE, &st) < 0 || !S_ISDIR(st.stx_mode)) return NULL;
    if ((st.stx_attributes & STATX_ATTR_MOUNT_ROOT) || is_volume_root(path)) return str_printf("%s", path);
    return find_below(path);
}
