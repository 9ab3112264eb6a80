/* place.c - the mount point: is it fit, a dead mount of ours there, why mounting failed, unmounting, readahead.
 *
 * A mount whose process has died answers ENOTCONN to everything; it is taken away (up to a few, stacked) before a new
 * one comes. One without a quorum does not answer at all: where something is mounted a child asks. The texts are for the
 * user and say what to do. Blocking, short, at a mount's start and end only. */
#include "mount/state.h"
#include "util/mounts.h"
#include "util/text.h"

#include <fcntl.h>
#include <jansson.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "util/subprocess.h"

#define DEVICE "/dev/fuse"
#define HELPER "fusermount3"
#define CONFIG "/etc/fuse.conf"
#define STACK_MAX 16
#define ASK_MS 5000u    /* the kernel itself answers for a dead one */
/* Unlike statx(2), reading this absent attribute waits for the cluster even with -o quickstat. */
#define CLUSTER_XATTR "security.quorumfs"

extern char **environ;

void mount__say(struct buf *why, const char *fmt, ...)
{
    char text[1024];
    va_list args;
    va_start(args, fmt);
    int n = vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    if (n > 0) buf_append(why, text, strlen(text));
}

/* ---- what is there ---- */

/* The type of the uppermost mount exactly at `point`: "" if there is none. */
static void type_at(const char *point, char *type, size_t n)
{
    struct mounts mounts = mounts_read(0);
    type[0] = '\0';
    for (size_t i = 0; i < mounts.n; i++)
        if (strcmp(mounts.v[i].point, point) == 0) snprintf(type, n, "%s", mounts.v[i].type);
    mounts_free(&mounts);
}

bool mount_is_at(const char *point)
{
    char type[64];
    type_at(point, type, sizeof type);
    return type[0] != '\0';
}

static bool run_helper(const char *point)
{
    return subprocess_run((const char *[]){HELPER, "-u", "-q", "-z", "--", point, NULL}, NULL) == 0;
}

/* Of the uppermost mount at `point`; its process is not asked. */
dev_t mount__place_device(const char *point)
{
    struct statx st;
    if (statx(AT_FDCWD, point, AT_STATX_DONT_SYNC | AT_SYMLINK_NOFOLLOW, 0, &st) != 0) return 0;
    return makedev(st.stx_dev_major, st.stx_dev_minor);
}

dev_t mount_device(const char *point)
{
    char type[64];
    type_at(point, type, sizeof type);
    return strcmp(type, MOUNT_TYPE) == 0 ? mount__place_device(point) : 0;
}

/* abort: end the connection first, whoever uses it. If this mount is gone from there, another one may be in its place. */
void mount__place_unmount(const char *point, dev_t device, bool abort)
{
    if (mount__place_device(point) != device) return;
    if (umount2(point, MNT_DETACH | UMOUNT_NOFOLLOW | (abort ? MNT_FORCE : 0)) == 0) return;
    if (errno == EPERM) run_helper(point);
}

/* A script may kill the mount process and mount again. The restarted mount is then detached like a dead one, but it
 * goes on serving the files that are open. */
static bool was_restarted(const char *point)
{
    char text[XATTR_SIZE_MAX];
    ssize_t n = getxattr(point, MOUNT_STATS_XATTR, text, sizeof text);
    json_t *stats = n < 0 ? NULL : json_loadb(text, (size_t)n, 0, NULL);
    bool restarted = json_integer_value(json_object_get(stats, "restarts")) > 0;
    json_decref(stats);
    return restarted;
}

static int ask(const char *point, unsigned ms, bool restarted_is_dead)
{
    int status;
    pid_t child = fork();
    if (child < 0) return -errno;
    if (child == 0) {
        struct statx st;
        if (restarted_is_dead && was_restarted(point)) _exit(ENOTCONN);
        if (!restarted_is_dead && getxattr(point, CLUSTER_XATTR, NULL, 0) < 0 && errno == ETIMEDOUT) _exit(errno);
        _exit(statx(AT_FDCWD, point, AT_STATX_FORCE_SYNC, STATX_MODE, &st) == 0 ? 0 : errno);
    }
    for (unsigned waited = 0; waited < ms; waited += 10) {
        if (waitpid(child, &status, WNOHANG) == child) return WIFEXITED(status) ? -WEXITSTATUS(status) : -EINTR;
        poll(NULL, 0, 10);
    }
    kill(child, SIGKILL);
    waitpid(child, &status, 0);
    return -ETIMEDOUT;
}

int mount_ask(const char *point, unsigned ms) { return ask(point, ms, false); }

static bool is_dead(int err) { return err == ENOTCONN || err == ECONNABORTED; }

/* Leaves the type of what is mounted there and lives, or "". A dry run returns 1 where it would remove a mount. */
static int repair(const char *point, bool dry_run, char *type, size_t n, struct buf *why)
{
    for (int i = 0; i < STACK_MAX; i++) {
        type_at(point, type, n);
        int err = type[0] ? ask(point, ASK_MS, strcmp(type, MOUNT_TYPE) == 0) : 0;
        if (err == -ETIMEDOUT) {
            mount__say(why, "the filesystem mounted there does not answer; to remove it, run: %s %s",
                       geteuid() ? "fusermount3 -u -z" : "umount -f -l", text_word(point).text);
            return -EBUSY;
        }
        if (!is_dead(-err)) return 0;
        if (strcmp(type, MOUNT_TYPE) != 0) {
            mount__say(why, "a dead mount of type '%s' is in the way; to remove it, run: umount -l %s", type,
                       text_word(point).text);
            return -EBUSY;
        }
        if (dry_run) return 1;
        if (umount2(point, MNT_DETACH | UMOUNT_NOFOLLOW) == 0 || run_helper(point)) continue;
        break;
    }
    mount__say(why, "a dead mount could not be removed; as its owner or root, run: fusermount3 -u -z %s",
               text_word(point).text);
    return -EBUSY;
}

static int check_point(const char *point, bool dry_run, struct buf *why)
{
    struct stat st;
    char type[64];
    int err = repair(point, dry_run, type, sizeof type, why);
    if (err) return err < 0 ? err : 0;
    if (stat(point, &st) != 0) {
        err = -errno;
        mount__say(why, "%s", err == -ENOENT ? "the directory does not exist; create it with mkdir" : err_text(err));
        return err;
    }
    if (!S_ISDIR(st.st_mode)) {
        mount__say(why, "it is not a directory");
        return -ENOTDIR;
    }
    if (strcmp(type, MOUNT_TYPE) == 0) {
        mount__say(why, "a quorumfs is already mounted there; unmount it first: %s %s",
                   geteuid() ? "fusermount3 -u" : "umount", text_word(point).text);
        return -EBUSY;
    }
    return 0;
}

static int check_device(struct buf *why)
{
    if (access(DEVICE, R_OK | W_OK) == 0) return 0;
    int err = -errno;
    if (err == -ENOENT || err == -ENODEV || err == -ENXIO) {
        mount__say(why, "%s is missing: load the FUSE module (modprobe fuse), or give the container the device "
                   "(--device %s --cap-add SYS_ADMIN)", DEVICE, DEVICE);
    } else {
        mount__say(why, DEVICE ": %s; its permissions should be 0666", err_text(err));
    }
    return err;
}

/* ---- what an ordinary user needs in addition ---- */

static bool in_path(const char *program)
{
    const char *path = getenv("PATH");
    for (const char *at = path ? path : "/usr/bin:/bin"; *at;) {
        char file[PATH_MAX];
        size_t n = strcspn(at, ":");
        snprintf(file, sizeof file, "%.*s/%s", (int)n, at, program);
        if (access(file, X_OK) == 0) return true;
        at += n + (at[n] == ':');
    }
    return false;
}

static bool others_allowed(void)
{
    char line[256];
    bool found = false;
    FILE *f = fopen(CONFIG, "re");
    if (!f) return false;
    while (!found && fgets(line, sizeof line, f)) {
        char *word = line + strspn(line, " \t");
        word[strcspn(word, " \t\r\n")] = '\0';
        found = strcmp(word, "user_allow_other") == 0;
    }
    fclose(f);
    return found;
}

static int check_user(const struct mount_options *o, struct buf *why)
{
    if (geteuid() == 0) return 0;
    if (!in_path(HELPER)) {
        mount__say(why, "ordinary users need %s to mount: install the package fuse3, or mount as root",
                   HELPER);
        return -ENOENT;
    }
    if (o->allow_other && !others_allowed()) {
        mount__say(why, "allow_other needs the line user_allow_other in " CONFIG "; add it or omit the option");
        return -EPERM;
    }
    return 0;
}

/* Without slashes at the end: for them realpath() asks the mount that is there, which may be dead. */
char *mount_point(const char *point)
{
    char path[PATH_MAX];
    size_t n = strlen(point);
    while (n > 1 && point[n - 1] == '/') n--;
    if (n >= sizeof path) return realpath(point, NULL);
    memcpy(path, point, n);
    path[n] = '\0';
    return realpath(path, NULL);
}

int mount__place_prepare(const struct mount_options *o, bool dry_run, char **point, struct buf *why)
{
    *point = mount_point(o->mountpoint);
    if (!*point) {
        int err = -errno;
        if (is_dead(-err)) *point = strdup(o->mountpoint);
        if (!*point) {
            mount__say(why, "%s", err == -ENOENT ? "the directory does not exist; create it with mkdir" : err_text(err));
            return err;
        }
    }
    int err = check_point(*point, dry_run, why);
    if (!err) err = check_device(why);
    if (!err) err = check_user(o, why);
    return err;
}

/* Mounting has failed and libfuse said `log`. */
void mount__place_explain(const struct mount_options *o, const char *log, struct buf *why)
{
    size_t n = strcspn(log, "\n");
    if (n == 0) {
        mount__say(why, "the mount was refused");
    } else {
        mount__say(why, "%.*s", (int)n, log);
    }
    if (geteuid() == 0) {
        mount__say(why, " (a container needs --device " DEVICE " --cap-add SYS_ADMIN)");
    } else if (n == 0 || strstr(log, "not permitted")) {
        mount__say(why, " (" HELPER " must be set-user-id root, and you must own the mount point)");
    }
}

/* ---- readahead ---- */

/* The kernel reads 128 KiB ahead unless the administrator says otherwise for the mount's device. Only root can; if it
 * does not work it is only slower. */
void mount__place_readahead(const char *point, unsigned kib)
{
    char path[96];
    dev_t device = geteuid() == 0 ? mount_device(point) : 0;
    if (!device) return;
    snprintf(path, sizeof path, "/sys/class/bdi/%u:%u/read_ahead_kb", major(device), minor(device));
    FILE *f = fopen(path, "we");
    if (!f) return;
    fprintf(f, "%u\n", kib);
    fclose(f);
}
