/* fill.c - see fill.h. */
#include "admin/service/fill.h"

#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "admin/service/local.h"
#include "admin/service/points.h"
#include "admin/service/units.h"
#include "base/format.h"
#include "base/scoped.h"
#include "util/bare_point.h"
#include "util/file.h"
#include "util/listing.h"
#include "util/path.h"
#include "util/subprocess.h"

enum { MARK_MODE = 0600, POLL_MS = 50 };

/* A directory that cannot be read counts as having files. */
static bool has_files(const char *directory)
{
    LISTING(files, directory);
    return listing_next(&files) || (files.err && files.err != -ENOENT);
}

static bool has_entry(const char *directory, const char *name)
{
    SCOPED_TEXT path = str_printf("%s/%s", directory, name);
    return access(path, F_OK) == 0;
}

static int clear_but_mark(const char *directory)
{
    int err = 0;
    LISTING(files, directory);
    while (!err && listing_next(&files)) {
        SCOPED_TEXT path = str_printf("%s/%s", directory, files.name);
        if (strcmp(files.name, SERVICE_FILLING_MARK) != 0) err = file_remove_tree(path);
    }
    return err ? err : files.err;
}

/* ---- the copy ---- */

/* Once a mount point is covered, only this leads to its files. */
struct local {
    int fd;
    char *path;
};

static void note_hidden_files(const struct fill *fill, const struct local *locals)
{
    for (size_t i = 0; i < fill->points->n; i++)
        if (has_files(locals[i].path))
            notice("the service uses the files that the volume %s already has; those in %s stay hidden", fill->volume,
                   fill->resolved->v[i]);
}

static int fail_to_copy(const char *point) { return fail(EXIT_FAILED, "cannot copy %s into the volume", point); }

static int refuse_writers(const char *point, const struct local *local)
{
    struct omap *inodes = omap_new();
    local_survey(local->path, inodes);
    int code = local_refuse_hard_links(local->path, point);
    if (!code) code = local_refuse_writers(inodes, point, local->fd);
    omap_free(inodes);
    return code;
}

static int copy_point(const struct fill *fill, const char *point, const struct local *local, const char *target)
{
    const char *const copy[] = {"cp", "--archive", "--", local->path, target, NULL};
    struct omap *inodes = omap_new();
    const uint64_t before = local_survey(local->path, inodes);
    notice("copying %s into the volume %s", point, fill->volume);
    int code = subprocess_run(copy, NULL) == 0 ? EXIT_OK : fail_to_copy(point);
    if (!code) code = local_refuse_writers(inodes, point, local->fd);
    if (!code && local_survey(local->path, inodes) != before)
        code = fail(EXIT_FAILED, "a program has changed %s during the copy; stop it", point);
    omap_free(inodes);
    return code;
}

/* Gives each mount point that the volume lacks a directory in SERVICE_STAGING. */
static int stage_points(const struct fill *fill, const struct local *locals, const char *mount)
{
    SCOPED_TEXT staging = str_printf("%s/" SERVICE_STAGING, mount);
    int code = file_make_directories(staging, S_IRWXU, S_IRWXU) ? fail_to_copy(fill->points->v[0]) : EXIT_OK;
    for (size_t i = 0; !code && i < fill->points->n; i++) {
        const char *point = fill->points->v[i];
        SCOPED_TEXT name = point_directory(point), target = str_printf("%s/%s", staging, name);
        if (unit_list_has(fill->stored, point)) continue;
        if (has_entry(mount, name))
            return fail(EXIT_FAILED, "the volume %s still has a directory %s from an earlier mount point; rename it",
                        fill->volume, name);
        code =
            file_remove_tree(target) ? fail_to_copy(point) : copy_point(fill, fill->resolved->v[i], &locals[i], target);
    }
    return code;
}

static int sync_mount(const char *mount)
{
    const int fd = open(mount, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const bool is_synced = fd >= 0 && syncfs(fd) == 0 && file_sync(fd) == 0;
    if (fd >= 0) close(fd);
    return is_synced ? EXIT_OK : fail(EXIT_FAILED, "cannot store the files in the volume: %s", err_text(-errno));
}

/* The mark keeps the service from starting on half a copy, and lets a repeated command begin again. Other users must
 * not read the copy before cp has given it the mode of the original. */
static int copy_marked(const struct fill *fill, const struct local *locals, const char *mount)
{
    SCOPED_TEXT mark = str_printf("%s/" SERVICE_FILLING_MARK, mount);
    const char *first = fill->resolved->v[0];
    const int fd = open(mark, O_WRONLY | O_CREAT | O_CLOEXEC, MARK_MODE);
    const bool is_ready = fd >= 0 && file_sync(fd) == 0 && chmod(mount, S_IRWXU) == 0 && clear_but_mark(mount) == 0;
    if (fd >= 0) close(fd);
    if (!is_ready) return fail_to_copy(first);
    int code = fill->points->n > 1 ? stage_points(fill, locals, mount) : copy_point(fill, first, locals, mount);
    if (!code) code = sync_mount(mount);
    if (!code && unlink(mark) != 0) code = fail_to_copy(first);
    return code ? code : sync_mount(mount);
}

static int copy_attributes(const char *from, const char *to)
{
    char names[XATTR_LIST_MAX], value[XATTR_SIZE_MAX];
    struct stat st;
    const ssize_t length = listxattr(from, names, sizeof names);
    if (length < 0 || stat(from, &st) != 0 || chown(to, st.st_uid, st.st_gid) != 0) return -errno;
    for (const char *name = names; name < names + length; name += strlen(name) + 1) {
        const ssize_t size = strstr(name, ".quorumfs.") ? 0 : getxattr(from, name, value, sizeof value);
        if (size < 0 || (!strstr(name, ".quorumfs.") && setxattr(to, name, value, (size_t)size, 0) != 0)) return -errno;
    }
    return chmod(to, st.st_mode & ALLPERMS) == 0 ? 0 : -errno;
}

/* Moves the files of the only mount point into a directory for it. A repeated command moves the rest. */
static int stage_top(const struct fill *fill, const char *mount)
{
    SCOPED_TEXT name = point_directory(fill->stored->v[0]),
                target = str_printf("%s/" SERVICE_STAGING "/%s", mount, name);
    SCOPED_UNITS entries = {0};
    LISTING(files, mount);
    while (listing_next(&files))
        if (strcmp(files.name, SERVICE_STAGING) != 0) unit_list_add(&entries, files.name);
    int err = files.err ? files.err : file_make_directories(target, S_IRWXU, S_IRWXU);
    if (!err) err = copy_attributes(mount, target);
    for (size_t i = 0; !err && i < entries.n; i++) {
        SCOPED_TEXT moved = str_printf("%s/%s", target, entries.v[i]);
        if (renameat2(files.fd, entries.v[i], AT_FDCWD, moved, RENAME_NOREPLACE) != 0) err = -errno;
    }
    return err ? fail(EXIT_FAILED, "cannot move the files of %s: %s", fill->stored->v[0], err_text(err)) : EXIT_OK;
}

static int copy_files(const struct fill *fill, const struct local *locals, const char *mount)
{
    const bool is_marked = has_entry(mount, SERVICE_FILLING_MARK);
    const bool grows = fill->stored->n && !is_marked;
    int code = EXIT_OK;
    if (!grows && !is_marked && has_files(mount)) {
        note_hidden_files(fill, locals);
        return EXIT_OK;
    }
    if (!grows && fill->rival.text[0])
        return fail(EXIT_FAILED,
                    "%s has not finished copying its files; first repeat the command there, or delete the volume %s to "
                    "use the files of this machine",
                    fill->rival.text, fill->volume);
    for (size_t i = 0; !code && i < fill->points->n; i++)
        if (!unit_list_has(fill->stored, fill->points->v[i])) code = refuse_writers(fill->resolved->v[i], &locals[i]);
    if (code || !grows) return code ? code : copy_marked(fill, locals, mount);
    if (fill->stored->n == 1) code = stage_top(fill, mount);
    if (!code) code = stage_points(fill, locals, mount);
    return code ? code : sync_mount(mount);
}

static bool unmount(const char *directory, const char *pidfile)
{
    if (bare_point_top(directory) == TOP_QUORUMFS && !point_abort_mount(directory)) return false;
    while (pidfile_holder(pidfile)) pause_ms(POLL_MS);
    return true;
}

/* The child unmounts if this command is killed, because the mount would keep the volume from everybody else. */
static pid_t start_janitor(const char *directory, const char *pidfile)
{
    sigset_t ending, former;
    sigemptyset(&ending);
    sigaddset(&ending, SIGTERM);
    sigprocmask(SIG_BLOCK, &ending, &former);
    const pid_t child = subprocess_fork(SIGTERM);
    if (child) {
        sigprocmask(SIG_SETMASK, &former, NULL);
        return child;
    }
    setsid();
    closefrom(STDERR_FILENO + 1);
    sigwait(&ending, &(int){0});
    _exit(!unmount(directory, pidfile));
}

/* An exclusive mount lets only one of several machines copy. A command that was killed may have left its own. */
static int copy_through_mount(const struct fill *fill, const struct local *locals)
{
    SCOPED_TEXT directory = str_printf("/run/quorumfs-fill-%" PRIx64, hash64(0, fill->volume, strlen(fill->volume)));
    SCOPED_TEXT source = str_printf("%s:%s", fill->cluster, fill->volume), pidfile = str_printf("%s.pid", directory);
    const char *const line[] = {self_path(),           "mount", "--pidfile", pidfile,   "-o",
                                "exclusive,writeback", "--",    source,      directory, NULL};
    int code = EXIT_FAILED;
    mkdir(directory, S_IRWXU);
    const pid_t janitor = start_janitor(directory, pidfile);
    if (unmount(directory, pidfile) && subprocess_run(line, NULL) == 0) code = copy_files(fill, locals, directory);
    if (!unmount(directory, pidfile)) code = EXIT_FAILED;
    if (janitor > 0 && kill(janitor, SIGKILL) == 0) subprocess_wait(janitor);
    unlink(pidfile);
    rmdir(directory);
    return code;
}

/* ---- the request ---- */

static uid_t local_owner(const char *point)
{
    struct stat st;
    return stat(point, &st) == 0 ? st.st_uid : 0;
}

static bool volume_has(struct orders *o, const struct fill *fill, const char *name)
{
    SCOPED_TEXT path = str_printf("%s/%s", fill->volume, name);
    return volumes_find(&o->volumes, path, &(struct fs_attr){0}) == 0;
}

bool fill_has_files(struct orders *o, const char *path)
{
    struct fs_attr directory;
    SCOPED_BUF entries = {0};
    if (volumes_find(&o->volumes, path, &directory)) return false;
    const struct kv_op op = {.code = KV_READDIR, .ino = directory.ino, .len = NAME_MAX};
    return cli_call(&o->volumes.client, &op, o->volumes.timeout_ms, NULL, &entries) >= 0 && entries.n;
}

/* The id of a dynamic user changes at each start. */
static int check_owner(struct orders *o, const struct fill *fill, size_t at)
{
    const char *point = fill->resolved->v[at];
    SCOPED_TEXT name = point_directory(fill->points->v[at]);
    SCOPED_TEXT path =
        str_printf("%s%s%s", fill->volume, fill->points->n > 1 ? "/" : "", fill->points->n > 1 ? name : "");
    const uid_t owner = path_is_within(point, POINT_PRIVATE) ? 0 : local_owner(point);
    struct fs_attr root;
    if (!owner || volumes_find(&o->volumes, path, &root) || !root.uid || root.uid == owner) return EXIT_OK;
    return fail(EXIT_FAILED,
                "%s belongs to the user id %u, but the volume %s to %u; give the service's user the same id on every "
                "machine",
                point, owner, fill->volume, root.uid);
}

/* The units would find other files than theirs. */
static int check_layout(struct orders *o, const struct fill *fill)
{
    if (fill->stored->n || volume_has(o, fill, SERVICE_FILLING_MARK)) return EXIT_OK;
    const bool is_divided = volume_has(o, fill, SERVICE_STAGING);
    if (fill->points->n == 1 && is_divided)
        return fail(EXIT_FAILED,
                    "the volume %s has a directory for each of several mount points; give them all to "
                    "--mountpoint",
                    fill->volume);
    if (fill->points->n > 1 && !is_divided && fill_has_files(o, fill->volume))
        return fail(EXIT_FAILED,
                    "the volume %s has the files of one mount point; first let the service run with only "
                    "that, and then add the others",
                    fill->volume);
    return EXIT_OK;
}

bool fill_is_first(const struct kv_service *service)
{
    for (unsigned i = 0; i < service->count; i++)
        if (service->machines[i].state != KV_MACHINE_ADDING) return false;
    return !service->is_standby && (service->count || !service->holder);
}

/* The machine that reports first has the data, and another one must not replace that with its own files. */
static int claim_copy(struct orders *o, struct fill *fill)
{
    int err = orders_fetch(o, fill->volume);
    const struct kv_service *s = &o->service;
    const struct kv_service_machine *adder = kv_service_adder(s),
                                    *own = kv_service_find(s, service_machine_id(fill->name));
    fill->is_first = fill_is_first(s);
    fill->is_marked = !s->is_standby && volume_has(o, fill, SERVICE_FILLING_MARK);
    if (adder && !(own && own->state == KV_MACHINE_ADDING))
        fill->rival = text_show(adder->host);
    else if (!err && (fill->is_first || fill->is_marked))
        err = orders_report(o, fill->name, KV_MACHINE_ADDING);
    return err ? orders_fail(o, err, fill->name) : EXIT_OK;
}

int fill_prepare(struct orders *o, struct fill *fill)
{
    const struct fs_volume_settings settings = {.volume.exclusive = true};
    int code = check_layout(o, fill);
    for (size_t i = 0; !code && i < fill->points->n; i++) code = check_owner(o, fill, i);
    const struct kv_service *s = &o->service;
    if (!code && s->volume && !s->is_standby &&
        volumes_find(&o->volumes, fill->volume, &(struct fs_attr){0}) == -ENOENT)
        code = fail(EXIT_FAILED, "%s would be inside the volume /%s; create that directory, or choose another --volume",
                    fill->volume, text_show(s->key).text);
    for (size_t i = 0; !code && (fill_is_first(s) || fill->stored->n) && i < fill->points->n; i++)
        code = local_refuse_hard_links(fill->resolved->v[i], fill->resolved->v[i]);
    const int err = code || s->volume ? 0 : volumes_create(&o->volumes, fill->volume, &settings);
    if (err && err != -EEXIST)
        return fail(EXIT_FAILED, "cannot create the volume %s: %s", fill->volume, volumes_explain(err));
    return code ? code : claim_copy(o, fill);
}

static int hide(const char *point, struct local *local)
{
    bare_point_release(point, BARE_HIDING);
    if (point_create(point)) return EXIT_USAGE;
    local->fd = open(point, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (local->fd < 0) return fail(EXIT_FAILED, "cannot open %s: %s", point, err_text(-errno));
    local->path = str_printf("/proc/%d/fd/%d/.", (int)getpid(), local->fd);
    return point_cover(point, false);
}

/* A failure uncovers the local files, so that their owner can correct its cause. */
int fill_volume(const struct fill *fill)
{
    const struct unit_list *points = fill->resolved;
    struct local *locals = xcalloc(points->n, sizeof *locals);
    int code = EXIT_OK;
    size_t hidden = 0;
    while (!code && hidden < points->n) {
        code = hide(points->v[hidden], &locals[hidden]);
        hidden++;
    }
    /* An empty directory of a package still has the owner that the service needs. */
    const bool needs_copy =
        !code && (points->n > 1 || has_files(locals[0].path) || local_owner(points->v[0]) || fill->rival.text[0]);
    if (!code && (fill->is_marked || fill->stored->n || (fill->is_first && needs_copy)))
        code = copy_through_mount(fill, locals);
    else if (!code)
        note_hidden_files(fill, locals);
    for (size_t i = 0; i < hidden; i++) {
        if (code && !unit_list_has(fill->stored, fill->points->v[i])) bare_point_release(points->v[i], BARE_HIDING);
        if (locals[i].fd >= 0) close(locals[i].fd);
        free(locals[i].path);
    }
    free(locals);
    return code;
}
