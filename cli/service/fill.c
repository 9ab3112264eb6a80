/* fill.c - see fill.h. */
#include "cli/service/fill.h"

#include <fts.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/client/host/mount_table.h"
#include "base/format.h"
#include "cli/mount/mount_options.h"
#include "daemon/service/jobs.h"
#include "util/file.h"
#include "util/listing.h"
#include "util/subprocess.h"
#include "util/text.h"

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

/* A container may have another file with the same path. */
static bool writes_below(int descriptors, const char *link, const char *directory)
{
    char path[PATH_MAX] = "";
    struct stat opened, named;
    if (readlinkat(descriptors, link, path, sizeof path - 1) < 0 || path[0] != '/') return false;
    return kv_path_contains(slice_str(directory), slice_str(path)) &&
           fstatat(descriptors, link, &opened, AT_SYMLINK_NOFOLLOW) == 0 && (opened.st_mode & S_IWUSR) &&
           fstatat(descriptors, link, &opened, 0) == 0 && stat(path, &named) == 0 && opened.st_dev == named.st_dev &&
           opened.st_ino == named.st_ino;
}

/* Whatever such a process writes after the copy would be hidden. */
static int refuse_writers(const char *directory)
{
    LISTING(processes, "/proc");
    for (pid_t pid; (pid = listing_next_number(&processes));) {
        char path[sizeof "/proc/2147483647/fd"];
        snprintf(path, sizeof path, "/proc/%u/fd", (unsigned)pid);
        LISTING(files, path);
        while (listing_next(&files))
            if (writes_below(files.fd, files.name, directory))
                return fail(EXIT_FAILED, "process %d still writes to a file in %s; stop it", (int)pid, directory);
    }
    return EXIT_OK;
}

static FTS *walk_tree(const char *top)
{
    return fts_open((char *[]){(char *)top, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
}

/* The result differs after any change to the tree. */
static uint64_t fingerprint(const char *top)
{
    FTS *walk = walk_tree(top);
    uint64_t sum = 0;
    for (const FTSENT *e; walk && (e = fts_read(walk));) {
        if (e->fts_info == FTS_NS || e->fts_info == FTS_ERR) continue;
        const struct stat *st = e->fts_statp;
        sum += hash64(st->st_ino + (uint64_t)st->st_size, &st->st_ctim, sizeof st->st_ctim);
    }
    if (walk) fts_close(walk);
    return sum;
}

static int refuse_changes(const char *directory, uint64_t before)
{
    const int code = refuse_writers(directory);
    if (code || fingerprint(directory) == before) return code;
    return fail(EXIT_FAILED, "a program has changed %s during the copy; stop it", directory);
}

/* The mark keeps the service from starting on half a copy, and lets a repeated command begin again. Other users must
 * not read the copy before cp has given it the mode of the original. */
static int copy_marked(const struct fill *fill, const char *mount, const char *mark, const char *host)
{
    char *source = str_printf("%s/.", fill->point);
    const char *const copy[] = {"cp", "--archive", "--", source, mount, NULL};
    notice("copying %s into the volume %s", fill->point, fill->volume);
    const int fd = open(mark, O_WRONLY | O_CREAT | O_CLOEXEC, MARK_MODE);
    const bool is_marked = fd >= 0 && file_write_all(fd, host, strlen(host)) == 0 && file_sync(fd) == 0;
    const uint64_t before = fingerprint(fill->point);
    const bool is_copied = is_marked && chmod(mount, S_IRWXU) == 0 && clear_but_mark(mount) == 0 &&
                           subprocess_run(copy, NULL) == 0 && syncfs(fd) == 0;
    const bool is_complete =
        is_copied && !refuse_changes(fill->point, before) && unlink(mark) == 0 && file_sync_directory(mount) == 0;
    if (fd >= 0) close(fd);
    free(source);
    return is_complete ? EXIT_OK : fail(EXIT_FAILED, "cannot copy %s into the volume", fill->point);
}

/* The mark names the machine that has the data, because another one would replace that with its own files. */
static int copy_files(const struct fill *fill, const char *mount)
{
    char host[HOST_NAME_MAX + 1] = "";
    char *mark = str_printf("%s/" SERVICE_FILLING_MARK, mount), *copier = file_first_line(mark);
    int code = EXIT_OK;
    gethostname(host, HOST_NAME_MAX);
    if (copier && copier[0] && strcmp(copier, host) != 0) {
        code = fail(EXIT_FAILED,
                    "%s has not finished copying its files; first repeat the command there, or delete everything in "
                    "the volume %s to use the files of this machine",
                    text_show(slice_str(copier)).text, fill->volume);
    } else if (access(mark, F_OK) == 0 || !has_files(mount)) {
        code = refuse_writers(fill->point);
        if (!code) code = copy_marked(fill, mount, mark, host);
    } else {
        note_hidden_files(fill);
    }
    free(mark);
    free(copier);
    return code;
}

static bool unmount(const char *directory, const char *pidfile)
{
    const char *const line[] = {"umount", "--force", "--lazy", "--no-canonicalize", directory, NULL};
    if (mount_is_at(directory) && subprocess_run(line, NULL) != 0) return false;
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
static int copy_through_mount(const struct fill *fill)
{
    char *directory = str_printf("/run/quorumfs-fill-%" PRIx64, hash64(0, fill->volume, strlen(fill->volume)));
    char *source = str_printf("%s:%s", fill->cluster, fill->volume), *pidfile = str_printf("%s.pid", directory);
    const char *const line[] = {self_path(),           "mount", "--pidfile", pidfile,   "-o",
                                "exclusive,writeback", "--",    source,      directory, NULL};
    int code = EXIT_FAILED;
    mkdir(directory, S_IRWXU);
    const pid_t janitor = start_janitor(directory, pidfile);
    if (unmount(directory, pidfile) && subprocess_run(line, NULL) == 0) code = copy_files(fill, directory);
    if (!unmount(directory, pidfile)) code = EXIT_FAILED;
    if (janitor > 0 && kill(janitor, SIGKILL) == 0) subprocess_wait(janitor);
    unlink(pidfile);
    rmdir(directory);
    free(directory);
    free(source);
    free(pidfile);
    return code;
}

static uid_t local_owner(const struct fill *fill)
{
    struct stat st;
    return stat(fill->point, &st) == 0 ? st.st_uid : 0;
}

static int check_request(struct orders *o, const struct fill *fill)
{
    struct mount_config config;
    struct fs_attr root;
    char *options = str_printf("exclusive%s%s", fill->options[0] ? "," : "", fill->options);
    mount_config_init(&config);
    int code = mount_config_parse(&config, options, false);
    if (!code) code = mount_config_finish(&config);
    free(options);
    const uid_t owner = local_owner(fill);
    if (code || !owner || volumes_find(&o->volumes, fill->volume, &root) || !root.uid || root.uid == owner) return code;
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
    FTS *walk = walk_tree(top);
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

int fill_prepare(struct orders *o, const struct fill *fill)
{
    const struct fs_volume_settings settings = {.volume.exclusive = true};
    int code = check_request(o, fill);
    const struct kv_service *s = &o->service;
    if (!code && s->volume && !s->is_standby &&
        volumes_find(&o->volumes, fill->volume, &(struct fs_attr){0}) == -ENOENT)
        code = fail(EXIT_FAILED, "%s would be inside the volume /%s; create that directory, or choose another --volume",
                    fill->volume, text_show(s->key).text);
    if (!code && !s->count && !s->holder && !s->is_standby) code = refuse_outward_links(fill->point);
    const int err = code || s->volume ? 0 : volumes_create(&o->volumes, fill->volume, &settings);
    if (!err || err == -EEXIST) return code;
    return fail(EXIT_FAILED, "cannot create the volume %s: %s", fill->volume, volumes_explain(err));
}

int fill_volume(struct orders *o, const struct fill *fill)
{
    const struct kv_service *s = &o->service;
    char *mark = str_printf("%s/" SERVICE_FILLING_MARK, fill->volume);
    const bool is_marked = volumes_find(&o->volumes, mark, &(struct fs_attr){0}) == 0;
    free(mark);
    /* An empty directory of a package still has the owner that the service needs. */
    const bool brings_data = !s->count && !s->holder && (has_files(fill->point) || local_owner(fill));
    if ((is_marked || brings_data) && !s->is_standby) return copy_through_mount(fill);
    if (has_files(fill->point)) note_hidden_files(fill);
    return EXIT_OK;
}
