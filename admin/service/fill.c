/* fill.c - see fill.h. */
#include "admin/service/fill.h"

#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/client/host/mount_table.h"
#include "admin/service/local.h"
#include "admin/service/points.h"
#include "admin/service/units.h"
#include "base/format.h"
#include "util/bare_point.h"
#include "util/file.h"
#include "util/listing.h"
#include "util/subprocess.h"

enum { MARK_MODE = 0600, POLL_MS = 50 };

/* A directory that cannot be read counts as having files. */
static bool has_files(const char *directory)
{
    LISTING(files, directory);
    return listing_next(&files) || (files.err && files.err != -ENOENT);
}

static void note_hidden_files(const struct fill *fill)
{
    notice("the service uses the files that the volume %s already has; those in %s stay hidden", fill->volume,
           fill->point);
}

static int clear_but_mark(const char *directory)
{
    int err = 0;
    LISTING(files, directory);
    while (!err && listing_next(&files)) {
        char *path = str_printf("%s/%s", directory, files.name);
        if (strcmp(files.name, SERVICE_FILLING_MARK) != 0) err = file_remove_tree(path);
        free(path);
    }
    return err ? err : files.err;
}

/* ---- the copy ---- */

/* Once the mount point is covered, only this leads to its files. */
struct local {
    int fd;
    char *path;
};

/* The mark keeps the service from starting on half a copy, and lets a repeated command begin again. Other users must
 * not read the copy before cp has given it the mode of the original. */
static int copy_marked(const struct fill *fill, const struct local *local, const char *mount, const char *mark)
{
    const char *const copy[] = {"cp", "--archive", "--", local->path, mount, NULL};
    struct omap *inodes = omap_new();
    const uint64_t before = local_survey(local->path, inodes);
    int code = local_refuse_hard_links(local->path, fill->point);
    if (!code) code = local_refuse_writers(inodes, fill->point, local->fd);
    if (!code) notice("copying %s into the volume %s", fill->point, fill->volume);
    const int fd = code ? -1 : open(mark, O_WRONLY | O_CREAT | O_CLOEXEC, MARK_MODE);
    const bool is_copied = fd >= 0 && file_sync(fd) == 0 && chmod(mount, S_IRWXU) == 0 && clear_but_mark(mount) == 0 &&
                           subprocess_run(copy, NULL) == 0 && syncfs(fd) == 0;
    if (is_copied) code = local_refuse_writers(inodes, fill->point, local->fd);
    if (is_copied && !code && local_survey(local->path, inodes) != before)
        code = fail(EXIT_FAILED, "a program has changed %s during the copy; stop it", fill->point);
    if (!code && (!is_copied || unlink(mark) != 0 || file_sync_directory(mount) != 0))
        code = fail(EXIT_FAILED, "cannot copy %s into the volume", fill->point);
    if (fd >= 0) close(fd);
    omap_free(inodes);
    return code;
}

static int copy_files(const struct fill *fill, const struct local *local, const char *mount)
{
    char *mark = str_printf("%s/" SERVICE_FILLING_MARK, mount);
    int code = EXIT_OK;
    if (access(mark, F_OK) != 0 && has_files(mount))
        note_hidden_files(fill);
    else if (fill->rival.text[0])
        code = fail(EXIT_FAILED,
                    "%s has not finished copying its files; first repeat the command there, or delete the volume %s to "
                    "use the files of this machine",
                    fill->rival.text, fill->volume);
    else
        code = copy_marked(fill, local, mount, mark);
    free(mark);
    return code;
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
static int copy_through_mount(const struct fill *fill, const struct local *local)
{
    char *directory = str_printf("/run/quorumfs-fill-%" PRIx64, hash64(0, fill->volume, strlen(fill->volume)));
    char *source = str_printf("%s:%s", fill->cluster, fill->volume), *pidfile = str_printf("%s.pid", directory);
    const char *const line[] = {self_path(),           "mount", "--pidfile", pidfile,   "-o",
                                "exclusive,writeback", "--",    source,      directory, NULL};
    int code = EXIT_FAILED;
    mkdir(directory, S_IRWXU);
    const pid_t janitor = start_janitor(directory, pidfile);
    if (unmount(directory, pidfile) && subprocess_run(line, NULL) == 0) code = copy_files(fill, local, directory);
    if (!unmount(directory, pidfile)) code = EXIT_FAILED;
    if (janitor > 0 && kill(janitor, SIGKILL) == 0) subprocess_wait(janitor);
    unlink(pidfile);
    rmdir(directory);
    free(directory);
    free(source);
    free(pidfile);
    return code;
}

/* ---- the request ---- */

static uid_t local_owner(const struct fill *fill)
{
    struct stat st;
    return stat(fill->point, &st) == 0 ? st.st_uid : 0;
}

static int check_owner(struct orders *o, const struct fill *fill)
{
    struct fs_attr root;
    const uid_t owner = local_owner(fill);
    if (!owner || volumes_find(&o->volumes, fill->volume, &root) || !root.uid || root.uid == owner) return EXIT_OK;
    return fail(EXIT_FAILED,
                "%s belongs to the user id %u, but the volume %s to %u; give the service's user the same id on every "
                "machine",
                fill->point, owner, fill->volume, root.uid);
}

/* Packages link to their settings, programs, logs and caches, which each machine has for itself. */
static bool leads_to_local_data(const char *link, const char *top, char target[PATH_MAX])
{
    static const char *const harmless[] = {"/dev", "/etc",     "/proc",      "/run",       "/sys",
                                           "/tmp", "/usr/lib", "/usr/share", "/var/cache", "/var/log"};
    struct mount_entry shared;
    struct stat st;
    if (mount_table_locate(link, &shared, target)) return false;
    if (!realpath(link, target) || stat(target, &st) != 0 || !S_ISDIR(st.st_mode)) return false;
    for (size_t i = 0; i < sizeof harmless / sizeof *harmless; i++)
        if (kv_path_contains(slice_str(harmless[i]), slice_str(target))) return false;
    return !kv_path_contains(slice_str(top), slice_str(target));
}

/* The next machine would run without those files, such as PostgreSQL's log on a second disk. */
static int refuse_outward_links(const char *top)
{
    char target[PATH_MAX];
    FTS *walk = local_walk(top);
    int code = EXIT_OK;
    for (const FTSENT *e; !code && walk && (e = fts_read(walk));)
        if (e->fts_info == FTS_SL && leads_to_local_data(e->fts_path, top, target))
            code = fail(EXIT_FAILED,
                        "the link %s leads to %s, which would not move; replace it with that directory, or, if all "
                        "machines share that, remove the link until this command has finished",
                        text_show(slice_str(e->fts_path)).text, text_show(slice_str(target)).text);
    if (walk) fts_close(walk);
    return code;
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
    char *mark = str_printf("%s/" SERVICE_FILLING_MARK, fill->volume);
    fill->is_first = fill_is_first(s);
    fill->is_marked = !s->is_standby && volumes_find(&o->volumes, mark, &(struct fs_attr){0}) == 0;
    free(mark);
    if (adder && !(own && own->state == KV_MACHINE_ADDING))
        fill->rival = text_show(adder->host);
    else if (!err && (fill->is_first || fill->is_marked))
        err = orders_report(o, fill->name, KV_MACHINE_ADDING);
    return err ? orders_fail(o, err, fill->name) : EXIT_OK;
}

int fill_prepare(struct orders *o, struct fill *fill)
{
    const struct fs_volume_settings settings = {.volume.exclusive = true};
    int code = check_owner(o, fill);
    const struct kv_service *s = &o->service;
    if (!code && s->volume && !s->is_standby &&
        volumes_find(&o->volumes, fill->volume, &(struct fs_attr){0}) == -ENOENT)
        code = fail(EXIT_FAILED, "%s would be inside the volume /%s; create that directory, or choose another --volume",
                    fill->volume, text_show(s->key).text);
    if (!code && fill_is_first(s)) code = refuse_outward_links(fill->point);
    if (!code && fill_is_first(s)) code = local_refuse_hard_links(fill->point, fill->point);
    const int err = code || s->volume ? 0 : volumes_create(&o->volumes, fill->volume, &settings);
    if (err && err != -EEXIST)
        return fail(EXIT_FAILED, "cannot create the volume %s: %s", fill->volume, volumes_explain(err));
    return code ? code : claim_copy(o, fill);
}

/* A failure uncovers the local files, so that their owner can correct its cause. */
int fill_volume(const struct fill *fill)
{
    bare_point_uncover(fill->point);
    const int fd = open(fill->point, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 && errno != ENOENT) return fail(EXIT_FAILED, "cannot open %s: %s", fill->point, err_text(-errno));
    int code = point_cover(fill->point, true);
    const struct local local = {fd, fd < 0 ? str_printf("%s/.", fill->point)
                                           : str_printf("/proc/%d/fd/%d/.", (int)getpid(), fd)};
    /* An empty directory of a package still has the owner that the service needs. */
    const bool needs_copy = has_files(local.path) || local_owner(fill) || fill->rival.text[0];
    if (!code && (fill->is_marked || (fill->is_first && needs_copy)))
        code = copy_through_mount(fill, &local);
    else if (!code && has_files(local.path))
        note_hidden_files(fill);
    if (code) bare_point_uncover(fill->point);
    if (fd >= 0) close(fd);
    free(local.path);
    return code;
}
