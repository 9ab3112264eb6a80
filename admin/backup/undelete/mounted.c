/* mounted.c - see mounted.h. */
#include "admin/backup/undelete/mounted.h"

#include <dirent.h>
#include <fcntl.h>
#include <fts.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "admin/backup/undelete/mounted_files.h"
#include "base/format.h"
#include "fs/accounts/marks.h"
#include "kv/path.h"
#include "kv/proto/volume_snapshots.h"
#include "util/listing.h"

#define LIST_SUFFIX "/" KV_SNAPSHOTS_NAME

enum { COMPARED_MAX = 100000 };

static bool is_dot_name(const char *name) { return strcmp(name, ".") == 0 || strcmp(name, "..") == 0; }

static const char *list_of(const struct mounted_versions *all, const struct mounted_version *version)
{
    return version->root ? all->own_list : all->list;
}

char *mounted_version_path(const struct mounted_versions *all, const struct mounted_version *version)
{
    return str_printf("%s/%s%s", list_of(all, version), version->snapshot, version->path);
}

/* It follows no symbolic link, which could lead out of the snapshot. */
static int examine(const struct mounted_versions *all, struct mounted_version *version)
{
    SCOPED_TEXT path = mounted_version_path(all, version);
    struct stat *st = &version->st;
    int err = 0;
    for (char *slash = path + strlen(list_of(all, version)); !err && (slash = strchr(slash + 1, '/')); *slash = '/') {
        *slash = '\0';
        err = lstat(path, st) ? -errno : S_ISDIR(st->st_mode) ? 0 : -ENOENT;
    }
    if (!err && (lstat(path, st) || (!S_ISLNK(st->st_mode) && eaccess(path, R_OK)))) err = -errno;
    return err == -ENODATA ? -ENOENT : err; /* The snapshot omits the volume. */
}

/* Appends "/NAME" to the path of a directory in a snapshot, if one of its entries is that inode. */
static bool append_name_of(struct buf *path, uint64_t ino)
{
    LISTING(dir, (const char *)path->p);
    while (listing_next(&dir)) {
        if (fs_untagged(dir.entry->d_ino) != ino) continue;
        buf_printf(path, "/%s", dir.name);
        return true;
    }
    return false;
}

/* Gives the directories on the path the names that they had in the snapshot. It finds only those that have stayed in
 * their parent. Returns whether the version's path has changed. */
static bool follow_renames(const struct mounted_versions *all, struct mounted_version *version)
{
    SCOPED_BUF past = {0}, present = {0};
    const char *list = list_of(all, version), *path = all->path + version->root;
    buf_printf(&past, "%s/%s", list, version->snapshot);
    buf_printf(&present, "%.*s", (int)(strlen(list) - strlen(LIST_SUFFIX)), list);
    size_t root = past.n;
    for (const char *name = path, *end; *name; name = end) {
        struct stat now, then;
        end = strchrnul(name + 1, '/');
        int length = (int)(end - name);
        buf_printf(&present, "%.*s", length, name);
        SCOPED_TEXT same = str_printf("%s%.*s", (const char *)past.p, length, name);
        bool differs = lstat((const char *)present.p, &now) == 0 && S_ISDIR(now.st_mode) &&
                       (lstat(same, &then) || fs_untagged(then.st_ino) != now.st_ino);
        if (differs && append_name_of(&past, now.st_ino))
            version->unchanged = strlen(end);
        else
            buf_printf(&past, "%.*s", length, name);
    }
    bool changed = version->unchanged < strlen(path) && past.n - root < PATH_MAX;
    if (changed) memcpy(version->path, past.p + root, past.n - root + 1);
    return changed;
}

/* Tags have the order of the snapshots too, until they wrap around. */
static void find_age(const struct mounted_versions *all, struct mounted_version *version)
{
    char name[sizeof KV_SNAPSHOT_AGE_XATTR "65535"];
    uint8_t value[2 * sizeof(uint64_t)];
    version->order = version->st.st_ino >> FS_TAG_SHIFT;
    snprintf(name, sizeof name, KV_SNAPSHOT_AGE_XATTR "%u", (uint16_t)version->order);
    if (getxattr(list_of(all, version), name, value, sizeof value) != sizeof value) return;
    version->order = load_u64(value);
    version->taken_s = (int64_t)(load_u64(value + sizeof(uint64_t)) / NS_PER_S);
}

static int add_version(struct mounted_versions *all, size_t root, const char *snapshot)
{
    struct mounted_version version = {.unchanged = strlen(all->path + root), .root = root};
    if (is_dot_name(snapshot)) return 0;
    snprintf(version.path, sizeof version.path, "%s", all->path + root);
    snprintf(version.snapshot, sizeof version.snapshot, "%s", snapshot);
    all->snapshots++;
    int err = examine(all, &version);
    if (err == -ENOENT && !all->from[0] && follow_renames(all, &version)) err = examine(all, &version);
    all->denied |= err == -EACCES;
    if (err) return err == -EACCES || err == -ENOENT || err == -ESTALE ? 0 : err;
    find_age(all, &version);
    all->v = xrealloc(all->v, (all->history.count + 1) * sizeof version);
    all->v[all->history.count++] = version;
    return 0;
}

static int add_versions(struct mounted_versions *all, size_t root)
{
    struct dirent **names;
    int count = scandir(root ? all->own_list : all->list, &names, NULL, NULL), err = 0;
    if (count < 0) return -errno;
    for (int i = 0; i < count; i++) {
        if (!err) err = add_version(all, root, names[i]->d_name);
        free(names[i]);
    }
    free(names);
    return err;
}

/* Sets all->own_list if the path leads through the root of a volume with snapshots of its own. Returns the number of
 * the path's bytes that lead there, 0 without such a volume, or an error. */
static int find_own_list(struct mounted_versions *all)
{
    const int point = (int)(strlen(all->list) - strlen(LIST_SUFFIX));
    char list[PATH_MAX];
    struct stat st;
    for (const char *end = all->path; *end;) {
        end = strchrnul(end + 1, '/');
        const int root = (int)(end - all->path);
        if (snprintf(list, sizeof list, "%.*s%.*s" LIST_SUFFIX, point, all->list, root, all->path) >= PATH_MAX) break;
        list[point + root] = '\0';
        if (lstat(list, &st)) return errno == ENOENT || errno == EACCES ? 0 : -errno;
        if (!S_ISDIR(st.st_mode)) break;
        list[point + root] = '/';
        const int err = lstat(list, &st) ? -errno : 0;
        if (err && err != -ENOENT && err != -EACCES) return err;
        if (err || fs_tag_of(st.st_ino) != FS_TAG_LIST) continue;
        memcpy(all->own_list, list, sizeof list);
        return root;
    }
    return 0;
}

/* Moves the name of a volume's snapshot from the paths to all->from. A bind mount's own path may lack it. */
static void take_own_snapshot(struct mounted_versions *all, size_t root)
{
    char *list = all->path + root;
    const size_t length = strlen(list), current = strlen(all->current);
    if (strncmp(list, LIST_SUFFIX "/", strlen(LIST_SUFFIX "/")) != 0) return;
    if (length > current || strcmp(all->current + current - length, list) != 0) return;
    const char *name = list + strlen(LIST_SUFFIX "/"), *rest = strchrnul(name, '/');
    if (rest - name > FS_NAME_MAX) return;
    memcpy(all->from, name, (size_t)(rest - name));
    memcpy(all->current + current - length, rest, strlen(rest) + 1);
    memmove(list, rest, strlen(rest) + 1);
}

static int newest_first(const void *a, const void *b)
{
    const struct mounted_version *x = a, *y = b;
    return (x->order < y->order) - (x->order > y->order);
}

size_t mounted_versions_named(const struct mounted_versions *all, const char *snapshot)
{
    size_t age = 0;
    while (age < all->history.count && strcmp(all->v[age].snapshot, snapshot) != 0) age++;
    for (size_t other = age; other < all->history.count; other++)
        if (all->v[other].root && strcmp(all->v[other].snapshot, snapshot) == 0) return other;
    return age;
}

/* Only a scheduled snapshot has a name that nobody may choose. */
static struct fs_snapshot snapshot_of(const struct mounted_version *v)
{
    const bool is_scheduled = kv_snapshot_name_problem(slice_str(v->snapshot));
    return (struct fs_snapshot){.kind = is_scheduled ? KV_SNAPSHOT_EVERY : KV_SNAPSHOT_MANUAL,
                                .time = v->taken_s * (int64_t)NS_PER_S};
}

const struct mounted_version *mounted_versions_rival(struct mounted_versions *all, const struct mounted_version *own)
{
    for (const struct mounted_version *v = all->v; own->root && v < all->v + all->history.count; v++) {
        const struct fs_snapshot pair[] = {snapshot_of(own), snapshot_of(v)};
        const struct backup_version version = {.age = (size_t)(v - all->v)};
        if (v->root || strcmp(v->snapshot, own->snapshot) != 0 || kv_snapshots_are_twins(&pair[0], &pair[1])) continue;
        return all->history.ops->is_omitted(&all->history, &version) ? NULL : v;
    }
    return NULL;
}

/* ---- the history of a path ---- */

static const struct mounted_versions *versions_of(struct backup_history *h)
{
    return container_of(h, struct mounted_versions, history);
}

static bool find_version(struct backup_history *h, size_t age, struct backup_version *out)
{
    const struct mounted_version *v = &versions_of(h)->v[age];
    out->snapshot = slice_str(v->snapshot);
    out->taken_s = v->taken_s;
    out->attr = mounted__attributes_of(&v->st);
    return true;
}

static bool is_omitted(struct backup_history *h, const struct backup_version *version)
{
    const struct mounted_version *v = &versions_of(h)->v[version->age];
    SCOPED_TEXT path = mounted_version_path(versions_of(h), v);
    return mounted__is_omitted(AT_FDCWD, path, &v->st);
}

static bool is_unfinished(struct backup_history *h, const struct backup_version *version)
{
    SCOPED_TEXT path = mounted_version_path(versions_of(h), &versions_of(h)->v[version->age]);
    return lgetxattr(path, FS_USER_MARK, NULL, 0) > 0;
}

static size_t find_interrupted(struct backup_history *h, const char *target)
{
    char snapshot[FS_NAME_MAX + 1] = "";
    bool is_marked = lgetxattr(target, FS_USER_MARK, snapshot, FS_NAME_MAX) > 0;
    return is_marked ? mounted_versions_named(versions_of(h), snapshot) : h->count;
}

static bool compare_versions(struct backup_history *h, const struct backup_version *older,
                             const struct backup_version *newer, struct backup_count *out)
{
    const struct mounted_versions *all = versions_of(h);
    SCOPED_TEXT old_top = mounted_version_path(all, &all->v[older->age]);
    SCOPED_TEXT new_top = mounted_version_path(all, &all->v[newer->age]);
    FTS *walk = fts_open((char *[]){old_top, NULL}, FTS_PHYSICAL | FTS_NOCHDIR | FTS_NOSTAT, NULL);
    for (const FTSENT *entry; walk && out->compared < h->compared_max && (entry = fts_read(walk));) {
        struct stat st;
        if (entry->fts_info == FTS_DP || entry->fts_info == FTS_DNR) continue;
        SCOPED_TEXT other = str_printf("%s%s", new_top, entry->fts_path + strlen(old_top));
        out->missing += lstat(other, &st) && errno == ENOENT;
        out->compared++;
    }
    if (walk) fts_close(walk);
    return out->compared < h->compared_max;
}

static int find_unreadable(struct backup_history *h, const struct backup_version *version, struct backup_check *check)
{
    SCOPED_TEXT top = mounted_version_path(versions_of(h), &versions_of(h)->v[version->age]);
    FTS *walk = fts_open((char *[]){top, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
    int err = walk ? 0 : -errno;
    for (const FTSENT *entry; walk && (entry = fts_read(walk));) {
        if (entry->fts_info != FTS_F) continue;
        uint64_t ino = fs_untagged(entry->fts_statp->st_ino);
        if (check->only && !omap_get(check->only, slice_of(&ino, sizeof ino), &(struct slice){0})) continue;
        if (!mounted__is_unreadable(AT_FDCWD, entry->fts_path, check)) continue;
        check->unreadable++;
        if (check->report) check->report(check, slice_str(entry->fts_path + strlen(top) + (entry->fts_level > 0)));
    }
    if (walk) fts_close(walk);
    return err;
}

int mounted_versions_find(struct mounted_versions *all)
{
    static const struct backup_history_ops ops = {find_version,     is_omitted,       is_unfinished,
                                                  find_interrupted, compare_versions, find_unreadable};
    struct stat st;
    all->history = (struct backup_history){.ops = &ops, .compared_max = COMPARED_MAX};
    if (lstat(all->list, &st)) return errno == ENOENT ? -EOPNOTSUPP : -errno;
    if (fs_tag_of(st.st_ino) != FS_TAG_LIST) return -EOPNOTSUPP; /* Somebody has created an entry of that name. */
    const int root = all->from[0] ? 0 : find_own_list(all);
    if (root < 0) return root;
    if (root) take_own_snapshot(all, (size_t)root);
    int err = root ? add_versions(all, (size_t)root) : 0;
    if (!err && !(root && all->from[0])) err = add_versions(all, 0);
    if (all->history.count) qsort(all->v, all->history.count, sizeof *all->v, newest_first);
    return err;
}
