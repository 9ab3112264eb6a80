/* own_mounts.c - see own_mounts.h. */
#include "daemon/volume/own_mounts.h"

#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/auxv.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "base/format.h"
#include "daemon/volume/driver.h"
#include "mount/mount.h"
#include "util/bare_point.h"
#include "util/file.h"
#include "util/listing.h"
#include "util/mounts.h"
#include "util/pidfile.h"
#include "util/subprocess.h"

#define DIRECTORY     ".exclusive" /* No volume has this name. */
#define MEMORY        ".memory"
#define IDLE_SWEEPS   5  /* outlast the start of the next container */
#define UNSEEN_SWEEPS 20 /* outlast the start of a container with several volumes */
#define FREE_SWEEPS   3  /* outlast the restart of a container on another host */
#define ASK_MS        3000U
#define EXIT_MS       3000U /* Podman waits 5 s for a reply. */
#define GLANCE_MS     10U
#define OPTIONS       "exclusive,cache=256M" /* By default, each mount could take an eighth of the memory. */

/* The directory of one volume, which is locked while this exists. */
struct own_mount {
    int fd;
    const char *name;
    bool is_in_memory;
    char state[PATH_MAX], directory[PATH_MAX], point[PATH_MAX], users[PATH_MAX], volume[PATH_MAX], pid[PATH_MAX];
    char idle[PATH_MAX], unseen[PATH_MAX], free[PATH_MAX];
};

/* A path that is too long becomes empty, so every call on it fails. */
static const char *path_of(const char *state, const char *name, const char *entry, char out[PATH_MAX])
{
    if (snprintf(out, PATH_MAX, "%s/" DIRECTORY "/%s/%s", state, name, entry) >= PATH_MAX) out[0] = '\0';
    return out;
}

static const char *memory_of(const char *state, char out[PATH_MAX])
{
    if (snprintf(out, PATH_MAX, "%s/" MEMORY, state) >= PATH_MAX) out[0] = '\0';
    return out;
}

/* Returns the directory whose DIRECTORY really contains that of the volume. */
static const char *home_of(const char *state, const char *name, char out[PATH_MAX])
{
    struct stat st;
    return lstat(path_of(state, "", name, out), &st) == 0 && S_ISLNK(st.st_mode) ? memory_of(state, out) : state;
}

/* No volume has a plus sign in its name. */
static const char *local_path_of(const char *state, const char *name, char out[PATH_MAX])
{
    if (snprintf(out, PATH_MAX, "%s/%s+local", state, name) >= PATH_MAX) out[0] = '\0';
    return out;
}

/* The kernel lists a mount under its real path. Whoever had the lock before may have removed the directory. */
static int lock_directory(const char *state, const char *name, int operation, struct own_mount *out)
{
    struct stat locked = {0}, named = {0};
    char memory[PATH_MAX];
    if (!realpath(state, out->state)) return -errno;
    const char *home = home_of(out->state, name, memory);
    out->name = name;
    out->is_in_memory = home == memory;
    out->fd = open(path_of(home, name, "", out->directory), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (out->fd < 0) return -errno;
    path_of(home, name, "mount", out->point);
    path_of(home, name, "users", out->users);
    path_of(home, name, "volume", out->volume);
    path_of(home, name, "pid", out->pid);
    path_of(home, name, "idle", out->idle);
    path_of(home, name, "unseen", out->unseen);
    path_of(home, name, "free", out->free);
    int err = flock(out->fd, operation) || fstat(out->fd, &locked) || stat(out->directory, &named) ? -errno : 0;
    if (!err && locked.st_ino != named.st_ino) err = -ENOENT;
    if (err) flock(out->fd, LOCK_UN);
    if (err) close(out->fd);
    return err;
}

/* A child of another thread may have a copy of the descriptor. */
static void unlock_directory(const struct own_mount *m)
{
    flock(m->fd, LOCK_UN);
    close(m->fd);
}

static char *user_file(const struct own_mount *m, const char *user)
{
    return str_printf("%s/%016" PRIx64, m->users, hash64(0, user, strlen(user)));
}

static bool has_podman(const struct own_mount *m)
{
    char *file = user_file(m, OWN_MOUNTS_PODMAN);
    const bool found = access(file, F_OK) == 0;
    free(file);
    return found;
}

static void forget_user(const struct own_mount *m, const char *user)
{
    char *file = user_file(m, user);
    unlink(file);
    free(file);
}

/* ---- the local disk ---- */

static int make_parent(const char *state)
{
    char path[PATH_MAX];
    const int err = file_make_directories(state, 0755, 0700);
    return err ? err : file_make_directories(path_of(state, "", "", path), 0700, 0700);
}

static pthread_mutex_t parent_mutex = PTHREAD_MUTEX_INITIALIZER;

/* The entries of DIRECTORY can change only between these two calls. The first returns whether seals work there. */
static bool open_parent(const char *state)
{
    char path[PATH_MAX];
    pthread_mutex_lock(&parent_mutex);
    return bare_point_guard(path_of(state, "", "", path), BARE_LASTING) == 0 &&
           bare_point_release(path, BARE_LASTING) == 0;
}

/* Without a seal, a link takes the place of a missing directory. While it leads nowhere, even `mkdir -p` fails. */
static int close_parent(const char *state, const char *name)
{
    char parent[PATH_MAX], link[PATH_MAX], target[PATH_MAX];
    int err = bare_point_guard(path_of(state, "", "", parent), BARE_LASTING);
    if (err) {
        err = symlink(path_of("../" MEMORY, name, "", target), path_of(state, "", name, link)) ? -errno : 0;
        if (!err) err = file_sync_directory(parent);
    }
    pthread_mutex_unlock(&parent_mutex);
    return err == -EEXIST ? 0 : err;
}

static int make_in_memory(const char *state, const char *name)
{
    char path[PATH_MAX], memory[PATH_MAX];
    const int err = file_make_directories(memory_of(state, path), 0700, 0700);
    if (err) return err;
    if (!realpath(path, memory)) return -errno;
    if (!mount_is_at(memory) && mount("quorumfs-plugin", memory, "tmpfs", MS_NOSUID | MS_NODEV, "mode=700") != 0)
        return -errno;
    return file_make_directories(path_of(memory, name, "", path), 0700, 0700);
}

static int make_directory(const char *state, const char *name)
{
    char path[PATH_MAX], memory[PATH_MAX];
    if (access(path_of(home_of(state, name, memory), name, "", path), F_OK) == 0) return 0;
    int err = make_parent(state);
    if (err) return err;
    if (open_parent(state)) {
        unlink(path_of(state, "", name, path));
        err = file_make_directories(path, 0700, 0700);
    } else {
        err = make_in_memory(state, name);
    }
    const int unguarded = close_parent(state, name);
    return err ? err : unguarded;
}

static void guard_path(const char *state, const char *name)
{
    make_parent(state);
    pthread_mutex_lock(&parent_mutex);
    close_parent(state, name);
}

json_t *own_mounts_path(const char *state, const char *name)
{
    char path[PATH_MAX], *absolute = file_absolute(state);
    guard_path(state, name);
    json_t *text = json_string(path_of(absolute, name, "mount", path));
    free(absolute);
    return text;
}

json_t *own_mounts_local_files(const char *state, const char *name)
{
    char path[PATH_MAX], real[PATH_MAX];
    if (!realpath(local_path_of(state, name, path), real)) return NULL;
    LISTING(files, real);
    return listing_next(&files) ? json_string(real) : NULL;
}

/* Returns NULL, or an error reply. */
static json_t *check_local_files(const char *state, const char *name)
{
    json_t *path = own_mounts_local_files(state, name);
    if (!path) return NULL;
    json_t *reply =
        driver_error("volume %s: files that were meant for it are on the local disk, in %s; copy those that "
                     "you need to the volume's Mountpoint, and then move or delete that directory",
                     name, json_string_value(path));
    json_decref(path);
    return reply;
}

static void log_error(json_t *reply)
{
    if (reply) notice("warning: %s", json_string_value(json_object_get(reply, "Err")));
    json_decref(reply);
}

/* Whatever is not the plugin's own is set aside. If that place is taken, a later sweep tries again. */
static void remove_directory(const struct own_mount *m)
{
    char local[PATH_MAX];
    const char *const own[] = {m->users, m->volume, m->pid, m->idle, m->unseen, m->free};
    for (size_t i = 0; i < sizeof own / sizeof *own; i++) file_remove_tree(own[i]);
    open_parent(m->state);
    bare_point_release(m->point, BARE_LASTING);
    local_path_of(m->state, m->name, local);
    bool has_moved = rmdir(m->point) != 0 && errno == ENOTEMPTY && rename(m->point, local) == 0;
    has_moved |= rmdir(m->directory) != 0 && rename(m->directory, local) == 0;
    bare_point_guard(m->point, BARE_LASTING);
    close_parent(m->state, m->name);
    if (has_moved) log_error(check_local_files(m->state, m->name));
}

/* ---- containers ---- */

/* Other namespaces have copies of the mount itself, under another path if a container has a directory above it. */
static bool has_bind_mount(pid_t process, dev_t device, const char *point)
{
    const char *tail = strstr(point, "/" DIRECTORY "/");
    struct mounts table = mounts_read(process);
    bool found = false;
    for (size_t i = 0; i < table.n; i++) found |= table.v[i].device == device && !strstr(table.v[i].point, tail);
    mounts_free(&table);
    return found;
}

/* Reads the table of each mount namespace at most once. */
static bool has_container(dev_t device, const char *point)
{
    struct omap *seen = omap_new();
    LISTING(processes, "/proc");
    bool found = false;
    for (pid_t process; !found && (process = listing_next_number(&processes));) {
        char path[sizeof "2147483647/ns/mnt"];
        struct stat st;
        snprintf(path, sizeof path, "%u/ns/mnt", (unsigned)process);
        if (fstatat(processes.fd, path, &st, 0) != 0) continue;
        const struct slice key = slice_of(&st.st_ino, sizeof st.st_ino);
        if (omap_get(seen, key, &(struct slice){0})) continue;
        omap_put(seen, key, (struct slice){0});
        found = has_bind_mount(process, device, point);
    }
    omap_free(seen);
    return found;
}

/* ---- unmounting ---- */

/* A copy of the mount in another namespace would keep the volume, so the connection is aborted. The process still
 * commits its changes before it gives the volume up, and the caller may be about to write through the host's mount. */
static void remove_mount(const struct own_mount *m)
{
    const dev_t device = mount_device(m->point);
    if (device) mount_abort(m->point, device);
    for (unsigned waited_ms = 0; waited_ms < EXIT_MS && pidfile_holder(m->pid); waited_ms += GLANCE_MS)
        pause_ms(GLANCE_MS);
    bare_point_release(m->point, BARE_HIDING);
    if (!mount_is_at(m->point)) remove_directory(m);
}

/* The cover alone would show an empty volume, so a mount without a process goes on top. Every call on it fails. */
static void leave_dead_mount(const char *point)
{
    const int fd = open("/dev/fuse", O_RDWR | O_CLOEXEC);
    char *options = str_printf("fd=%d,rootmode=%o,user_id=0,group_id=0,allow_other", fd, S_IFDIR);
    if (fd < 0 || mount("ended", point, MOUNT_TYPE, MS_NOSUID | MS_NODEV, options) != 0)
        notice("warning: %s looks empty until its volume is mounted again: %s", point, err_text(-errno));
    if (fd >= 0) close(fd);
    free(options);
}

static bool is_dead(const struct own_mount *m)
{
    const int answer = mount_device(m->point) ? mount_ask(m->point, ASK_MS) : -ENOTCONN;
    return answer == -ENOTCONN || answer == -ECONNABORTED;
}

/* The pid file saves asking the cluster in each sweep. */
static bool needs_renewal(const struct own_mount *m) { return has_podman(m) && !pidfile_holder(m->pid) && is_dead(m); }

/* Returns the new count in that file. */
static off_t count_sweep(const char *path)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    const off_t count = fd >= 0 && write(fd, "", 1) == 1 ? lseek(fd, 0, SEEK_CUR) : 0;
    if (fd >= 0) close(fd);
    return count;
}

/* Unlike mount_device(), this does not count as a use of the mount. */
static dev_t listed_device(pid_t process, const char *point)
{
    struct mounts table = mounts_read(process);
    dev_t device = 0;
    for (size_t i = 0; i < table.n; i++)
        if (strcmp(table.v[i].point, point) == 0) device = table.v[i].is_quorumfs ? table.v[i].device : 0;
    mounts_free(&table);
    return device;
}

/* Until a container has been seen, the engine itself may be using the mount, for example to copy an image's files. With
 * MNT_EXPIRE, the kernel unmounts only if no file is open and nobody has used the mount since the previous sweep. */
static bool is_abandoned(const struct own_mount *m)
{
    if (access(m->idle, F_OK) == 0) return count_sweep(m->idle) >= IDLE_SWEEPS;
    return count_sweep(m->unseen) >= UNSEEN_SWEEPS && umount2(m->point, MNT_EXPIRE | UMOUNT_NOFOLLOW) == 0;
}

static void review(const struct own_mount *m, bool is_sweep)
{
    const dev_t device = listed_device(0, m->point);
    const bool has_users = rmdir(m->users) != 0 && errno != ENOENT;
    if (has_podman(m) && mount_is_at(m->point)) {
        if (!device) leave_dead_mount(m->point);
    } else if (device && has_container(device, m->point)) {
        const int fd = open(m->idle, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
        if (fd >= 0) close(fd);
    } else if (!device || !has_users) {
        remove_mount(m);
    } else if (is_sweep && is_abandoned(m)) {
        notice("warning: unmounting %s, because no container uses it and no Unmount has come", m->point);
        remove_mount(m);
    }
}

void own_mounts_detach(const char *state, const char *name, const char *user)
{
    struct own_mount m;
    if (lock_directory(state, name, LOCK_EX, &m)) return;
    if (user)
        forget_user(&m, user);
    else
        file_remove_tree(m.users);
    review(&m, false);
    unlock_directory(&m);
}

/* It skips a volume for which a call is in progress. */
void own_mounts_sweep(const char *state)
{
    char path[PATH_MAX];
    LISTING(volumes, path_of(state, "", "", path));
    while (listing_next(&volumes)) {
        struct own_mount m;
        if (!driver_name_is_valid(volumes.name) || lock_directory(state, volumes.name, LOCK_EX | LOCK_NB, &m)) continue;
        review(&m, true);
        unlock_directory(&m);
    }
}

/* It takes no lock, so that it neither waits for a call nor overlooks a volume. */
json_t *own_mounts_ended(const char *state)
{
    char path[PATH_MAX];
    json_t *ended = json_array();
    LISTING(volumes, path_of(state, "", "", path));
    while (listing_next(&volumes)) {
        struct own_mount m;
        if (!driver_name_is_valid(volumes.name) || lock_directory(state, volumes.name, LOCK_UN, &m)) continue;
        if (needs_renewal(&m)) json_array_append_new(ended, json_string(m.name));
        unlock_directory(&m);
    }
    return ended;
}

void own_mounts_start(const char *state)
{
    char path[PATH_MAX];
    LISTING(entries, state);
    if (entries.fd < 0) return;
    while (listing_next(&entries)) {
        snprintf(path, sizeof path, "%.*s", (int)strcspn(entries.name, "+"), entries.name);
        if (strchr(entries.name, '+')) log_error(check_local_files(state, path));
        if (driver_name_is_valid(entries.name)) guard_path(state, entries.name);
    }
    make_parent(state);
    bare_point_guard(path_of(state, "", "", path), BARE_LASTING);
    LISTING(volumes, path);
    while (listing_next(&volumes)) {
        struct own_mount m;
        if (!driver_name_is_valid(volumes.name) || lock_directory(state, volumes.name, LOCK_EX, &m)) continue;
        if (mount_is_at(m.point)) bare_point_guard(m.point, BARE_LASTING);
        if (mount_is_at(m.point) && bare_point_has_files(m.point))
            notice("warning: volume %s: its mount hides files on the local disk; they move to %s once its containers "
                   "have stopped",
                   m.name, local_path_of(m.state, m.name, path));
        review(&m, false);
        unlock_directory(&m);
    }
}

/* ---- mounting ---- */

/* It runs the program under the path by which the plugin was started, so that `mount --upgrade` finds its successor. */
static int run_mount(const struct own_mount *m, const json_t *how, int messages)
{
    const char *program = (const char *)getauxval(AT_EXECFN);
    const char *options = json_is_true(json_object_get(how, "Writeback")) ? OPTIONS ",writeback" : OPTIONS;
    const char *source = json_string_value(json_object_get(how, "Source"));
    const char *const argv[] = {program, "mount", "-o", options, "--pidfile", m->pid, "--", source, m->point, NULL};
    const int status = subprocess_run(argv, &(struct subprocess_options){.errors = messages});
    if (status < 0) dprintf(messages, "cannot run %s: %s", program, err_text(status));
    return status;
}

static int prepare_point(const struct own_mount *m)
{
    if (mount_is_at(m->point)) return bare_point_has_files(m->point) ? -ENOTEMPTY : 0;
    file_remove_tree(m->users);
    const int err = file_make_directories(m->point, 0700, 0700);
    if (err) return err == -ENOTDIR ? -ENOTEMPTY : err;
    const int unsealed = m->is_in_memory ? 0 : bare_point_guard(m->point, BARE_LASTING);
    if (bare_point_has_files(m->point)) return -ENOTEMPTY;
    return unsealed ? unsealed : bare_point_guard(m->point, BARE_HIDING);
}

/* Returns NULL, or an error reply. A dead mount stays until the new one is ready. Its containers keep it, and can only
 * fail. */
static json_t *make_mount(const struct own_mount *m, const json_t *how)
{
    char said[1024] = "";
    int err = prepare_point(m);
    if (err == -ENOTEMPTY) remove_mount(m);
    json_t *refusal = check_local_files(m->state, m->name);
    if (refusal) return refusal;
    if (!err) err = file_replace(m->volume, slice_str(json_string_value(json_object_get(how, "Id"))), 0600);
    const int messages = err ? -1 : memfd_create("mount-messages", MFD_CLOEXEC);
    if (messages < 0) return driver_error("cannot prepare %s: %s; see --state", m->point, err_text(err ? err : -errno));
    const bool mounted = run_mount(m, how, messages) == 0;
    file_read_at(messages, said, sizeof said - 1, 0);
    close(messages);
    unlink(m->free);
    if (mounted) return NULL;
    said[strcspn(said, "\n")] = '\0';
    char *advice = strstr(said, "; unmount that one");
    if (advice) *advice = '\0';
    return driver_error("volume %s: %s%s", m->name, said,
                        advice ? "; stop the containers that use it there. Hosts can share only a volume with the "
                                 "option exclusive=false"
                               : "");
}

static json_t *check_volume(const struct own_mount *m, const json_t *how)
{
    char *mounted = file_first_line(m->volume);
    const bool same = mounted && strcmp(mounted, json_string_value(json_object_get(how, "Id"))) == 0;
    free(mounted);
    if (same) return NULL;
    return driver_error("containers on this host still use a removed volume %s; stop them first", m->name);
}

/* An engine that has given up sends no Unmount. In a namespace to which the mount has not propagated, its path leads to
 * an empty directory. */
static json_t *check_caller(const struct own_mount *m, struct own_mounts_caller caller)
{
    if (poll(&(struct pollfd){.fd = caller.connection}, 1, 0) > 0)
        return driver_error("volume %s: the engine has stopped waiting", m->name);
    if (listed_device(caller.pid, m->point) == listed_device(0, m->point)) return NULL;
    return driver_error("volume %s: the engine does not see new mounts of this host; run `mount --make-rshared /` "
                        "before it starts, and give it no private mount namespace",
                        m->name);
}

static json_t *add_user(const struct own_mount *m, const char *user)
{
    char path[PATH_MAX], *file = user_file(m, user);
    int err = file_make_directories(m->users, 0700, 0700);
    if (!err) err = file_replace(file, slice_str(user), 0600);
    free(file);
    unlink(m->idle);
    unlink(m->unseen);
    if (err) return driver_error("cannot write to %s: %s; see --state", m->users, err_text(err));
    return json_pack("{ss}", "Mountpoint", path_of(m->state, m->name, "mount", path));
}

/* A Mount call of Podman says that it has no other user, even if its last Unmount was lost. */
json_t *own_mounts_attach(const char *state, const char *name, const char *user, struct own_mounts_caller caller,
                          const json_t *how)
{
    struct own_mount m;
    int err;
    do err = make_directory(state, name);
    while (!err && (err = lock_directory(state, name, LOCK_EX, &m)) == -ENOENT);
    if (err) return driver_error("cannot use the directory %s: %s; see --state", state, err_text(err));
    json_t *reply = is_dead(&m) ? make_mount(&m, how) : check_volume(&m, how);
    if (!reply) reply = check_caller(&m, caller);
    if (!reply) reply = add_user(&m, user);
    const bool has_failed = json_object_get(reply, "Err");
    if (has_failed && strcmp(user, OWN_MOUNTS_PODMAN) == 0) forget_user(&m, user);
    unlock_directory(&m);
    if (has_failed && lock_directory(state, name, LOCK_EX | LOCK_NB, &m) == 0) {
        review(&m, false);
        unlock_directory(&m);
    }
    return reply;
}

void own_mounts_renew(const char *state, const char *name, const json_t *how, bool is_urgent)
{
    struct own_mount m;
    if (lock_directory(state, name, is_urgent ? LOCK_EX : LOCK_EX | LOCK_NB, &m)) return;
    if (!how) unlink(m.free);
    if (how && needs_renewal(&m) && (is_urgent || count_sweep(m.free) >= FREE_SWEEPS)) {
        notice("mounting %s again, because its mount has ended and Podman still uses it", m.point);
        log_error(make_mount(&m, how));
    }
    unlock_directory(&m);
}
