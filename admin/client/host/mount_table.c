/* mount_table.c - see mount_table.h. */
#include "admin/client/host/mount_table.h"

#include <libmount.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "util/mounts.h"
#include "util/path.h"

#define LINKS_MAX 40

/* An empty path is the root. */
static const struct mounts_row *innermost(const struct mounts *table, const char *path, bool any_type)
{
    const struct mounts_row *found = NULL;
    for (const struct mounts_row *row = table->v; row < table->v + table->n; row++) {
        if (!path_is_within(path[0] ? path : "/", row->point) || !(any_type || row->is_quorumfs)) continue;
        if (!found || strlen(row->point) >= strlen(found->point)) found = row;
    }
    return found;
}

static bool describe(const struct mounts_row *row, struct mount_entry *out)
{
    if (!row || !row->is_quorumfs || !row->source[0]) return false;
    snprintf(out->source, PATH_MAX, "%s", row->source);
    snprintf(out->point, PATH_MAX, "%s", row->point);
    snprintf(out->bound, PATH_MAX, "%s", strcmp(row->root, "/") != 0 ? row->root : "");
    out->device = row->device;
    out->read_only = row->read_only;
    out->owner = row->owner;
    return true;
}

bool mount_table_find(const char *path, struct mount_entry *out)
{
    struct mounts table = mounts_read(0);
    bool found = describe(innermost(&table, path, false), out);
    mounts_free(&table);
    return found;
}

static bool climbs(const char *rest)
{
    for (const char *dots = rest; (dots = strstr(dots, "/..")); dots++)
        if (!dots[3] || dots[3] == '/') return true;
    return false;
}

/* Appends `path` to `done`, which is "" for the root. Returns false if the result is too long or links form a loop.
 * With `then_climbs`, a ".." is going to follow the path. */
static bool resolve(const struct mounts *table, const char *path, bool then_climbs, char done[PATH_MAX],
                    unsigned *links)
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
        const bool is_climbed = then_climbs || climbs(path + length);
        ssize_t n = !is_climbed && innermost(table, done, false) ? -1 : readlink(done, target, sizeof target - 1);
        if (n < 0) continue;
        target[n] = done[used] = '\0';
        if (++*links > LINKS_MAX || !resolve(table, target, is_climbed, done, links)) return false;
    }
    return true;
}

bool mount_table_locate(const char *path, struct mount_entry *out, char rest[PATH_MAX])
{
    char full[PATH_MAX] = "";
    unsigned links = 0;
    if (path[0] != '/' && !getcwd(full, sizeof full)) return false;
    if (strcmp(full, "/") == 0) full[0] = '\0';
    struct mounts table = mounts_read(0);
    bool found = resolve(&table, path, false, full, &links) && describe(innermost(&table, full, true), out);
    mounts_free(&table);
    if (found) snprintf(rest, PATH_MAX, "%s", full + (out->point[1] ? strlen(out->point) : 0));
    return found;
}

void mount_table_each(void (*visit)(void *arg, const struct mount_entry *mount), void *arg)
{
    struct mounts table = mounts_read(0);
    struct mount_entry mount;
    for (const struct mounts_row *row = table.v; row < table.v + table.n; row++)
        if (describe(row, &mount) && innermost(&table, mount.point, true) == row) visit(arg, &mount);
    mounts_free(&table);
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
    struct mounts table = mounts_read(0);
    bool found = false;
    for (size_t i = 0; !found && i < table.n; i++)
        found = describe(&table.v[i], out) && out->device == bind->device && !out->bound[0];
    mounts_free(&table);
    return found;
}

int mount_table_has_device(pid_t pid, dev_t device)
{
    struct mounts table = mounts_read(pid);
    int result = table.n ? 0 : -1;
    for (size_t i = 0; i < table.n; i++) result |= table.v[i].device == device;
    mounts_free(&table);
    return result;
}
