/* undelete_user.c - see undelete_user.h. */
#include "cli/backup/undelete_user.h"

#include <stdlib.h>
#include <unistd.h>

#include "admin/backup/undelete/mounted.h"
#include "admin/client/cluster_spec.h"
#include "admin/client/host/machine.h"
#include "admin/client/words.h"
#include "base/scoped.h"
#include "cli/backup/resolve.h"
#include "cli/backup/undelete_check.h"
#include "cli/backup/undelete_text.h"
#include "cli/kv.h"
#include "kv/path.h"
#include "kv/proto/standby.h"

#define LIST_PREFIX "/" KV_SNAPSHOTS_NAME "/"

/* A cluster without identities is contacted directly by the user who has mounted it or names it, and for --replace. */
bool undelete_needs_mount(const char *spec, const char *path, bool replaces)
{
    char text[PATH_MAX];
    struct mount_entry mount;
    struct cluster cluster;
    struct machine_path identity;
    if (geteuid() == 0 || io_identity_path()) return false;
    SCOPED_TEXT absolute = resolve_absolute(path);
    bool mounted = mount_table_locate(absolute, &mount, text);
    if (!mounted) return false;
    if (!spec) spec = cluster_variable();
    int err = cluster_read(spec ? cluster_spec_expand(spec, text) : mount.source, &cluster);
    if (err) return !spec || err == -EACCES;
    err = machine_default_identity(&cluster, false, &identity);
    return err == -EACCES || (err && !spec && !replaces && mount.owner != geteuid());
}

/* ---- finding the versions ---- */

static bool concatenate(char out[PATH_MAX], const char *first, const char *second)
{
    return snprintf(out, PATH_MAX, "%s%s", first, second) < PATH_MAX;
}

/* The root of a standby is a directory of snapshots too, and only there does a link have the tag of one. */
static bool shows_standby(const char *point)
{
    char link[PATH_MAX];
    struct stat st;
    return concatenate(link, point, "/" KV_STANDBY_LATEST) && lstat(link, &st) == 0 &&
           fs_tag_of(st.st_ino) == FS_TAG_LIST;
}

/* `path` is absolute and has no symbolic links before its last name. Returns -EXDEV if it is in no mount. A bind mount
 * of a directory has no .snapshots, but the original mount has. */
static int find_versions(const char *path, struct mounted_versions *all)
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
    return fits ? mounted_versions_find(all) : -ENAMETOOLONG;
}

static void read_present_or_deleted_link(const char *path, struct buf *target)
{
    char text[PATH_MAX];
    struct mounted_versions all = {0};
    ssize_t length = readlink(path, text, sizeof text);
    if (length < 0 && errno == ENOENT && find_versions(path, &all) == 0 && all.history.count) {
        SCOPED_TEXT newest = mounted_version_path(&all, all.v);
        length = readlink(newest, text, sizeof text);
    }
    if (length > 0) buf_append(target, text, (size_t)length);
    free(all.v);
}

static int find(const char *given, struct mounted_versions *all)
{
    char path[PATH_MAX];
    int code = resolve_local(given, read_present_or_deleted_link, path);
    int err = code ? 0 : find_versions(path, all);
    if (err == -EXDEV) return fail(EXIT_FAILED, "%s is not in a quorumfs mount; give its path in one", path);
    if (err == -EOPNOTSUPP)
        return fail(EXIT_FAILED, "the mount of %s shows no snapshots in .snapshots; use another mount, or sudo", path);
    return err ? fail(EXIT_FAILED, "cannot search the snapshots for %s: %s", path, strerror(-err)) : code;
}

/* The message must not depend on what lies behind a directory that the user may not search. */
static int not_found(const struct mounted_versions *all, const char *from)
{
    if (all->denied)
        return fail(EXIT_FAILED, "permission denied for %s in .snapshots; ask its owner, or use sudo", all->current);
    if (from)
        return fail(EXIT_ABSENT, "no snapshot named '%s' has %s; see `quorumfs undelete --list PATH`", from,
                    all->current);
    if (!all->snapshots) return fail(EXIT_ABSENT, "there are no snapshots; ask the administrator for a backup");
    return fail(EXIT_ABSENT, "no snapshot has %s; check the path in %s", all->current, all->list);
}

/* ---- listing and restoring ---- */

static int list(const struct undelete_request *request, struct mounted_versions *all)
{
    return undelete_print_versions(&all->history, request->count > 1 ? all->current : NULL) ? 0 : not_found(all, NULL);
}

static int copy(struct backup_cmd *cmd, struct mounted_versions *all, const struct backup_version *version,
                const char *target)
{
    if (mounted_undelete(cmd, all, &all->v[version->age], target))
        return undelete_print_incomplete(cmd, target, fail(EXIT_FAILED, "%s", cmd->message));
    if (cmd->progress.entries || !(cmd->copy.denied || cmd->damaged)) undelete_print_result(cmd, target, version);
    if (cmd->copy.adopted)
        notice("note: %s you or your group as the new owner",
               counted(cmd->copy.adopted, "entry has", "entries have").text);
    int code = undelete_verify(&all->history, version, all->current, false, cmd);
    if (!cmd->copy.denied) return cmd->damaged ? EXIT_FAILED : code;
    return fail(EXIT_FAILED,
                "you may not read or create %s; restore to a directory of yours with --to, ask the owner, or use sudo",
                counted(cmd->copy.denied, "entry", "entries").text);
}

static int refuse_rivals(struct mounted_versions *all, const struct mounted_version *own)
{
    char date[IO_DATE_MAX];
    const struct mounted_version *pair[] = {own, mounted_versions_rival(all, own)};
    if (!pair[1]) return 0;
    fail(EXIT_FAILED, "two snapshots are named '%s'; omit --from, and give one of these as the PATH:", own->snapshot);
    for (size_t i = 0; i < 2; i++) {
        SCOPED_TEXT path = mounted_version_path(all, pair[i]);
        notice("  %s  %s", io_date(pair[i]->taken_s, date), path);
    }
    return EXIT_FAILED;
}

static int restore(const struct undelete_request *request, struct mounted_versions *all, bool *restored)
{
    char target[PATH_MAX];
    struct backup_version version;
    const char *from = all->from[0] ? all->from : request->from;
    if (from && request->from && strcmp(from, request->from) != 0)
        return usage_error("undelete", "the PATH is in another snapshot than --from names");
    memcpy(target, all->current, sizeof target);
    int code = request->to ? resolve_local(request->to, read_present_or_deleted_link, target) : 0;
    if (code) return code;
    bool found = from ? backup_version_at(&all->history, mounted_versions_named(all, from), &version)
                      : undelete_choose(&all->history, target, false, &version) != BACKUP_NO_VERSION;
    if (!found) return not_found(all, from);
    if (from && refuse_rivals(all, &all->v[version.age])) return EXIT_FAILED;
    bool needs_check =
        request->verifies && (from || !undelete_prefer_readable(&all->history, all->current, false, &version));
    struct backup_cmd cmd = {
        .warn = undelete_warn, .copy.caller = geteuid(), .copy.copied = needs_check ? omap_new() : NULL};
    code = copy(&cmd, all, &version, target);
    omap_free(cmd.copy.copied);
    *restored |= cmd.progress.entries > 0;
    if (!code && !from) undelete_mention_older(&all->history, &version, all->current, false);
    return undelete_print_omitted(&cmd, code);
}

int undelete_through_mount(const struct undelete_request *request)
{
    int first = 0;
    bool restored = false;
    for (int i = 0; i < request->count; i++) {
        struct mounted_versions all = {0};
        int code = find(request->paths[i], &all);
        if (!code) code = request->list ? list(request, &all) : restore(request, &all, &restored);
        if (!first) first = code;
        free(all.v);
    }
    if (!first) first = kv_flush();
    return first || request->list || restored ? first : EXIT_FAILED;
}
