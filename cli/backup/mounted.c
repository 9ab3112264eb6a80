/* mounted.c - see mounted.h. */
#include "cli/backup/mounted.h"

#include <dirent.h>
#include <fts.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "admin/client/mount_table.h"
#include "base/format.h"
#include "kv/path.h"
#include "kv/proto/standby.h"

#define LIST_PREFIX "/" KV_SNAPSHOTS_NAME "/"

static bool concatenate(char out[PATH_MAX], const char *first, const char *second)
{
    return snprintf(out, PATH_MAX, "%s%s", first, second) < PATH_MAX;
}

static bool is_dot_name(const char *name) { return strcmp(name, ".") == 0 || strcmp(name, "..") == 0; }

/* The root of a standby is a directory of snapshots too, and only there does a link have the tag of one. */
static bool shows_standby(const char *point)
{
    char link[PATH_MAX];
    struct stat st;
    return concatenate(link, point, "/" KV_STANDBY_LATEST) && lstat(link, &st) == 0 &&
           fs_tag_of(st.st_ino) == FS_TAG_LIST;
}

/* A bind mount of a directory has no .snapshots, but the original mount has. */
static int locate(const char *path, struct mounted_versions *all)
{
    char below[PATH_MAX];
    const char *rest = below;
    struct mount_entry mount, original;
    if (!mount_table_locate(path, &mount, below)) return -EXDEV;
    if (!mount.bound[0])
        original = mount;
    else if (!mount_table_original(&mount, &original))
        return -EOPNOTSUPP;
    bool in_list = strncmp(rest, LIST_PREFIX, strlen(LIST_PREFIX)) == 0;
    if (!mount.bound[0] && (in_list || (rest[0] && shows_standby(mount.point)))) {
        const char *name = rest + strlen(in_list ? LIST_PREFIX : "/");
        rest = strchrnul(name, '/');
        if (rest - name > FS_NAME_MAX) return -ENAMETOOLONG;
        memcpy(all->from, name, (size_t)(rest - name));
    }
    bool fits = concatenate(all->list, original.point, "/" KV_SNAPSHOTS_NAME) &&
                concatenate(all->path, mount.bound, rest) && concatenate(all->current, mount.point, rest);
    return fits ? 0 : -ENAMETOOLONG;
}

char *mounted_version_path(const struct mounted_versions *all, const struct mounted_version *version)
{
    return str_printf("%s/%s%s", all->list, version->snapshot, version->path);
}

/* It follows no symbolic link, which could lead out of the snapshot. */
static int examine(const struct mounted_versions *all, struct mounted_version *version)
{
    char *path = mounted_version_path(all, version);
    struct stat *st = &version->st;
    int err = 0;
    for (char *slash = path + strlen(all->list); !err && (slash = strchr(slash + 1, '/')); *slash = '/') {
        *slash = '\0';
        err = lstat(path, st) ? -errno : S_ISDIR(st->st_mode) ? 0 : -ENOENT;
    }
    if (!err && (lstat(path, st) || (!S_ISLNK(st->st_mode) && eaccess(path, R_OK)))) err = -errno;
    free(path);
    return err;
}

/* Appends "/NAME" to the path of a directory in a snapshot, if one of its entries is that inode. */
static bool append_name_of(struct buf *path, uint64_t ino)
{
    DIR *dir = opendir((const char *)path->p);
    if (!dir) return false;
    const struct dirent *entry = readdir(dir);
    while (entry && (fs_untagged(entry->d_ino) != ino || is_dot_name(entry->d_name))) entry = readdir(dir);
    bool found = entry != NULL;
    if (found) buf_printf(path, "/%s", entry->d_name);
    closedir(dir);
    return found;
}

/* Gives the directories on the path the names that they had in the snapshot. It finds only those that have stayed in
 * their parent. Returns whether the version's path has changed. */
static bool follow_renames(const struct mounted_versions *all, struct mounted_version *version)
{
    struct buf past = {0}, present = {0};
    buf_printf(&past, "%s/%s", all->list, version->snapshot);
    buf_printf(&present, "%.*s", (int)(strlen(all->list) - strlen("/" KV_SNAPSHOTS_NAME)), all->list);
    size_t root = past.n;
    for (const char *name = all->path, *end; *name; name = end) {
        struct stat now, then;
        end = strchrnul(name + 1, '/');
        int length = (int)(end - name);
        buf_printf(&present, "%.*s", length, name);
        char *same = str_printf("%s%.*s", (const char *)past.p, length, name);
        bool differs = lstat((const char *)present.p, &now) == 0 && S_ISDIR(now.st_mode) &&
                       (lstat(same, &then) || fs_untagged(then.st_ino) != now.st_ino);
        free(same);
        if (differs && append_name_of(&past, now.st_ino))
            version->unchanged = strlen(end);
        else
            buf_printf(&past, "%.*s", length, name);
    }
    bool changed = version->unchanged < strlen(all->path) && concatenate(version->path, (char *)past.p + root, "");
    buf_free(&past);
    buf_free(&present);
    return changed;
}

/* Tags have the order of the snapshots too, until they wrap around. */
static void find_age(const struct mounted_versions *all, struct mounted_version *version)
{
    char name[sizeof KV_SNAPSHOT_AGE_XATTR "65535"];
    uint8_t value[2 * sizeof(uint64_t)];
    version->order = version->st.st_ino >> FS_TAG_SHIFT;
    snprintf(name, sizeof name, KV_SNAPSHOT_AGE_XATTR "%u", (uint16_t)version->order);
    if (getxattr(all->list, name, value, sizeof value) != sizeof value) return;
    version->order = load_u64(value);
    version->taken_s = (int64_t)(load_u64(value + sizeof(uint64_t)) / NS_PER_S);
}

static int add_version(struct mounted_versions *all, const char *snapshot)
{
    struct mounted_version version = {.unchanged = strlen(all->path)};
    if (is_dot_name(snapshot)) return 0;
    memcpy(version.path, all->path, sizeof version.path);
    snprintf(version.snapshot, sizeof version.snapshot, "%s", snapshot);
    all->snapshots++;
    int err = examine(all, &version);
    if (err == -ENOENT && !all->from[0] && follow_renames(all, &version)) err = examine(all, &version);
    all->denied |= err == -EACCES;
    if (err) return err == -EACCES || err == -ENOENT || err == -ESTALE ? 0 : err;
    find_age(all, &version);
    all->v = xrealloc(all->v, (all->count + 1) * sizeof version);
    all->v[all->count++] = version;
    return 0;
}

static int newest_first(const void *a, const void *b)
{
    const struct mounted_version *x = a, *y = b;
    return (x->order < y->order) - (x->order > y->order);
}

int mounted_versions_find(const char *path, struct mounted_versions *out)
{
    struct stat st;
    struct dirent **names;
    *out = (struct mounted_versions){0};
    int err = locate(path, out);
    if (err) return err;
    if (lstat(out->list, &st)) return errno == ENOENT ? -EOPNOTSUPP : -errno;
    if (fs_tag_of(st.st_ino) != FS_TAG_LIST) return -EOPNOTSUPP; /* Somebody has created an entry of that name. */
    int count = scandir(out->list, &names, NULL, NULL);
    if (count < 0) return -errno;
    for (int i = 0; i < count; i++) {
        if (!err) err = add_version(out, names[i]->d_name);
        free(names[i]);
    }
    free(names);
    if (out->count) qsort(out->v, out->count, sizeof *out->v, newest_first);
    return err;
}

const struct mounted_version *mounted_versions_named(const struct mounted_versions *all, const char *snapshot)
{
    for (size_t i = 0; i < all->count; i++)
        if (strcmp(all->v[i].snapshot, snapshot) == 0) return &all->v[i];
    return NULL;
}

uint64_t mounted_versions_missing(const char *older, const char *newer, uint64_t *budget)
{
    uint64_t missing = 0;
    FTS *walk = fts_open((char *[]){(char *)older, NULL}, FTS_PHYSICAL | FTS_NOCHDIR | FTS_NOSTAT, NULL);
    for (const FTSENT *entry; walk && *budget && (entry = fts_read(walk));) {
        struct stat st;
        if (entry->fts_info == FTS_DP || entry->fts_info == FTS_DNR) continue;
        char *other = str_printf("%s%s", newer, entry->fts_path + strlen(older));
        missing += lstat(other, &st) && errno == ENOENT;
        free(other);
        --*budget;
    }
    if (walk) fts_close(walk);
    return missing;
}
