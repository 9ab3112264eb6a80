/* mount_table.c - see mount_table.h. */
#include "admin/client/mount_table.h"

#include <libmount.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define OWN_TABLE "/proc/self/mountinfo"
#define LINKS_MAX 40

static bool is_quorumfs(struct libmnt_fs *fs) { return fs && mnt_fs_match_fstype(fs, "fuse.quorumfs"); }

/* Of several mounts at one point, the last is on top. */
static struct libmnt_fs *innermost(struct libmnt_table *table, const char *path, bool any_type)
{
    struct libmnt_iter *entries = mnt_new_iter(MNT_ITER_FORWARD);
    struct libmnt_fs *found = NULL;
    size_t longest = 0;
    for (struct libmnt_fs *fs; entries && mnt_table_next_fs(table, entries, &fs) == 0;) {
        const char *point = mnt_fs_get_target(fs);
        size_t length = strcmp(point, "/") == 0 ? 0 : strlen(point);
        if (length < longest || strncmp(path, point, length) != 0 || (path[length] && path[length] != '/')) continue;
        if (!any_type && !is_quorumfs(fs)) continue;
        found = fs;
        longest = length;
    }
    mnt_free_iter(entries);
    return found;
}

static bool describe(struct libmnt_fs *fs, struct mount_entry *out)
{
    if (!is_quorumfs(fs) || !mnt_fs_get_source(fs)) return false;
    const char *root = mnt_fs_get_root(fs);
    snprintf(out->source, PATH_MAX, "%s", mnt_fs_get_source(fs));
    snprintf(out->point, PATH_MAX, "%s", mnt_fs_get_target(fs));
    snprintf(out->bound, PATH_MAX, "%s", root && strcmp(root, "/") != 0 ? root : "");
    out->device = mnt_fs_get_devno(fs);
    out->read_only = mnt_fs_get_option(fs, "ro", NULL, NULL) == 0;
    char *owner = NULL;
    mnt_fs_get_option(fs, "user_id", &owner, &(size_t){0});
    out->owner = owner ? (uid_t)strtoul(owner, NULL, 10) : 0;
    return true;
}

bool mount_table_find(const char *path, struct mount_entry *out)
{
    struct libmnt_table *table = mnt_new_table_from_file(OWN_TABLE);
    bool found = table && describe(innermost(table, path, false), out);
    mnt_unref_table(table);
    return found;
}

/* Appends `path` to `done`, which is "" for the root. Returns false if the result is too long or links form a loop. */
static bool resolve(struct libmnt_table *table, const char *path, char done[PATH_MAX], unsigned *links)
{
    char target[PATH_MAX];
    if (path[0] == '/') done[0] = '\0';
    for (size_t length; *(path += strspn(path, "/")); path += length) {
        length = strcspn(path, "/");
        size_t used = strlen(done);
        if (length <= 2 && memcmp(path, "..", length) == 0) {
            if (length == 2 && used) *strrchr(done, '/') = '\0';
            continue;
        }
        if (snprintf(done + used, PATH_MAX - used, "/%.*s", (int)length, path) >= (int)(PATH_MAX - used)) return false;
        ssize_t n = innermost(table, done, false) ? -1 : readlink(done, target, sizeof target - 1);
        if (n < 0) continue;
        target[n] = done[used] = '\0';
        if (++*links > LINKS_MAX || !resolve(table, target, done, links)) return false;
    }
    return true;
}

bool mount_table_locate(const char *path, struct mount_entry *out, char rest[PATH_MAX])
{
    char full[PATH_MAX] = "";
    unsigned links = 0;
    if (path[0] != '/' && !getcwd(full, sizeof full)) return false;
    if (strcmp(full, "/") == 0) full[0] = '\0';
    struct libmnt_table *table = mnt_new_table_from_file(OWN_TABLE);
    bool found = table && resolve(table, path, full, &links) && describe(innermost(table, full, true), out);
    mnt_unref_table(table);
    if (found) snprintf(rest, PATH_MAX, "%s", full + (out->point[1] ? strlen(out->point) : 0));
    return found;
}

void mount_table_each(void (*visit)(void *arg, const struct mount_entry *mount), void *arg)
{
    struct libmnt_table *table = mnt_new_table_from_file(OWN_TABLE);
    struct libmnt_iter *entries = mnt_new_iter(MNT_ITER_FORWARD);
    struct mount_entry mount;
    for (struct libmnt_fs *fs; table && entries && mnt_table_next_fs(table, entries, &fs) == 0;)
        if (describe(fs, &mount) && innermost(table, mount.point, true) == fs) visit(arg, &mount);
    mnt_free_iter(entries);
    mnt_unref_table(table);
}

bool mount_table_in_fstab(const char *point)
{
    struct libmnt_table *table = mnt_new_table_from_file(mnt_get_fstab_path());
    bool found = table && mnt_table_find_target(table, point, MNT_ITER_FORWARD);
    mnt_unref_table(table);
    return found;
}

static bool starts_at_boot(struct libmnt_fs *fs)
{
    return mnt_fs_get_option(fs, "noauto", NULL, NULL) != 0 &&
           mnt_fs_get_option(fs, "x-systemd.automount", NULL, NULL) != 0;
}

void mount_table_each_missing(void (*visit)(void *arg, const char *source, const char *point), void *arg)
{
    struct libmnt_table *table = mnt_new_table_from_file(mnt_get_fstab_path());
    struct libmnt_iter *entries = mnt_new_iter(MNT_ITER_FORWARD);
    struct mount_entry mount;
    char rest[PATH_MAX];
    for (struct libmnt_fs *fs; table && entries && mnt_table_next_fs(table, entries, &fs) == 0;) {
        if (!mnt_fs_match_fstype(fs, "quorumfs,fuse.quorumfs") || !starts_at_boot(fs)) continue;
        const char *source = mnt_fs_get_source(fs), *point = mnt_fs_get_target(fs);
        if (source && !mount_table_locate(point, &mount, rest)) visit(arg, source, point);
    }
    mnt_free_iter(entries);
    mnt_unref_table(table);
}

bool mount_table_original(const struct mount_entry *bind, struct mount_entry *out)
{
    struct libmnt_table *table = mnt_new_table_from_file(OWN_TABLE);
    struct libmnt_iter *entries = mnt_new_iter(MNT_ITER_FORWARD);
    bool found = false;
    for (struct libmnt_fs *fs; !found && table && entries && mnt_table_next_fs(table, entries, &fs) == 0;)
        found = describe(fs, out) && out->device == bind->device && !out->bound[0];
    mnt_free_iter(entries);
    mnt_unref_table(table);
    return found;
}

int mount_table_has_device(pid_t pid, dev_t device)
{
    char path[64];
    snprintf(path, sizeof path, "/proc/%d/mountinfo", pid);
    struct libmnt_table *table = mnt_new_table_from_file(path);
    if (!table) return -1;
    int result = mnt_table_is_empty(table) ? -1 : mnt_table_find_devno(table, device, MNT_ITER_BACKWARD) != NULL;
    mnt_unref_table(table);
    return result;
}
