/* undelete_user.c - see undelete_user.h. */
#include "cli/backup/undelete_user.h"

#include <stdlib.h>
#include <unistd.h>

#include "cli/backup/mounted_copy.h"
#include "admin/client/cluster_spec.h"
#include "admin/client/machine.h"
#include "admin/client/words.h"
#include "cli/backup/resolve.h"
#include "cli/backup/undelete_text.h"
#include "cli/kv.h"

enum { COMPARED_MAX = 100000 };

/* A cluster without identities is contacted directly by the user who has mounted it or names it, and for --replace. */
bool undelete_needs_mount(const char *spec, const char *path, bool replaces)
{
    char text[PATH_MAX];
    struct mount_entry mount;
    struct cluster cluster;
    struct machine_path identity;
    if (geteuid() == 0 || io_identity_path()) return false;
    char *absolute = resolve_absolute(path);
    bool mounted = mount_table_locate(absolute, &mount, text);
    free(absolute);
    if (!mounted) return false;
    if (!spec) spec = cluster_variable();
    int err = cluster_read(spec ? cluster_spec_expand(spec, text) : mount.source, &cluster);
    if (err) return !spec || err == -EACCES;
    err = machine_default_identity(&cluster, false, &identity);
    return err == -EACCES || (err && !spec && !replaces && mount.owner != geteuid());
}

/* ---- finding the versions ---- */

static void read_present_or_deleted_link(const char *path, struct buf *target)
{
    char text[PATH_MAX];
    struct mounted_versions all = {0};
    ssize_t length = readlink(path, text, sizeof text);
    if (length < 0 && errno == ENOENT && mounted_versions_find(path, &all) == 0 && all.count) {
        char *newest = mounted_version_path(&all, all.v);
        length = readlink(newest, text, sizeof text);
        free(newest);
    }
    if (length > 0) buf_append(target, text, (size_t)length);
    free(all.v);
}

static int find(const char *given, struct mounted_versions *all)
{
    char path[PATH_MAX];
    int code = resolve_local(given, read_present_or_deleted_link, path);
    int err = code ? 0 : mounted_versions_find(path, all);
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

/* ---- listing ---- */

static bool is_same_version(const struct stat *a, const struct stat *b)
{
    return !S_ISDIR(a->st_mode) && fs_untagged(a->st_ino) == fs_untagged(b->st_ino) &&
           a->st_ctim.tv_sec == b->st_ctim.tv_sec && a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

static int list(const struct undelete_request *request, const struct mounted_versions *all)
{
    if (!all->count) return not_found(all, NULL);
    undelete_print_heading(request->count > 1 ? all->current : NULL, S_ISDIR(all->v->st.st_mode));
    for (const struct mounted_version *v = all->v; v < all->v + all->count; v++)
        if (v == all->v || !is_same_version(&v->st, &v[-1].st))
            undelete_print_version(slice_str(v->snapshot), v->taken_s, v->st.st_mtime, (uint64_t)v->st.st_size);
    return 0;
}

/* ---- restoring ---- */

/* A snapshot that was taken during an undelete has only a part of the tree. */
static const struct mounted_version *choose(const struct mounted_versions *all, const char *target)
{
    char name[FS_NAME_MAX + 1];
    const struct mounted_version *v = mounted_copy_unfinished(target, name) ? mounted_versions_named(all, name) : NULL;
    if (v) undelete_note_resumed(target, slice_str(name));
    for (size_t i = 0; !v && i < all->count; i++) {
        char *path = mounted_version_path(all, &all->v[i]);
        if (!mounted_copy_unfinished(path, name)) v = &all->v[i];
        free(path);
    }
    return v ? v : all->v;
}

static void mention_older(const struct mounted_versions *all, const struct mounted_version *chosen)
{
    uint64_t budget = COMPARED_MAX, most = 0;
    const struct mounted_version *v = chosen + 1, *end = all->v + all->count;
    char *newer = mounted_version_path(all, chosen);
    for (unsigned notes = 0; v < end && budget && notes < UNDELETE_NOTES_MAX; v++) {
        char *older = mounted_version_path(all, v);
        uint64_t missing = mounted_versions_missing(older, newer, &budget);
        free(older);
        if (missing <= most) continue;
        most = missing;
        notes++;
        undelete_note_older(all->current, slice_str(v->snapshot), missing, false);
    }
    if (v < end || !budget) undelete_note_uncompared(all->current);
    free(newer);
}

static int copy(const struct mounted_versions *all, const struct mounted_version *version, const char *target,
                bool *restored)
{
    struct mounted_copy_result result;
    int err = mounted_version_copy(all, version, target, &result);
    if (err == -EEXIST)
        return fail(EXIT_FAILED, "%s exists, and undelete never overwrites; name another path with --to", target);
    if (err && result.entries) fail(0, "%s is incomplete; repeat the command to complete it", target);
    if (err) return EXIT_FAILED;
    *restored |= result.entries > 0;
    if (result.entries || !result.denied)
        undelete_print_result(target, slice_str(version->snapshot), S_ISDIR(version->st.st_mode), result.entries,
                              result.kept);
    if (result.adopted)
        fail(0, "note: %s you or your group as the new owner",
             counted(result.adopted, "entry has", "entries have").text);
    if (!result.denied) return 0;
    return fail(EXIT_FAILED,
                "you may not read or create %s; restore to a directory of yours with --to, ask the owner, or use sudo",
                counted(result.denied, "entry", "entries").text);
}

static int restore(const struct undelete_request *request, const struct mounted_versions *all, bool *restored)
{
    char target[PATH_MAX];
    const char *from = all->from[0] ? all->from : request->from;
    if (from && request->from && strcmp(from, request->from) != 0)
        return usage_error("undelete", "the PATH is in another snapshot than --from names");
    memcpy(target, all->current, sizeof target);
    int code = request->to ? resolve_local(request->to, read_present_or_deleted_link, target) : 0;
    if (code) return code;
    const struct mounted_version *version = from ? mounted_versions_named(all, from) : choose(all, target);
    if (!version) return not_found(all, from);
    code = copy(all, version, target, restored);
    if (!code && !from && S_ISDIR(version->st.st_mode)) mention_older(all, version);
    return code;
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
