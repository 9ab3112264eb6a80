/* own_mounts.c - see own_mounts.h. */
#include "daemon/volume/own_mounts.h"

#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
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
#include "util/file.h"
#include "util/listing.h"
#include "util/mounts.h"
#include "util/subprocess.h"

#define DIRECTORY     ".exclusive" /* No volume has this name. */
#define IDLE_SWEEPS   5            /* outlast the start of the next container */
#define UNSEEN_SWEEPS 20           /* outlast the start of a container with several volumes */
#define ASK_MS        3000U
#define OPTIONS       "exclusive,cache=256M" /* By default, each mount could take an eighth of the memory. */

/* The directory of one volume, which is locked while this exists. */
struct own_mount {
    int fd;
    char point[PATH_MAX], users[PATH_MAX], volume[PATH_MAX], idle[PATH_MAX], unseen[PATH_MAX];
};

/* A path that is too long becomes empty, so every call on it fails. */
static const char *path_of(const char *state, const char *name, const char *entry, char out[PATH_MAX])
{
    if (snprintf(out, PATH_MAX, "%s/" DIRECTORY "/%s/%s", state, name, entry) >= PATH_MAX) out[0] = '\0';
    return out;
}

/* The kernel lists a mount under its real path. */
static int lock_directory(const char *state, const char *name, int operation, struct own_mount *out)
{
    char path[PATH_MAX], real[PATH_MAX];
    out->fd = realpath(state, real) ? open(path_of(real, name, "", path), O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (out->fd < 0) return -errno;
    path_of(real, name, "mount", out->point);
    path_of(real, name, "users", out->users);
    path_of(real, name, "volume", out->volume);
    path_of(real, name, "idle", out->idle);
    path_of(real, name, "unseen", out->unseen);
    int err = flock(out->fd, operation) ? -errno : 0;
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

bool own_mounts_know(const char *state, const char *name)
{
    char path[PATH_MAX];
    return access(path_of(state, name, "", path), F_OK) == 0;
}

json_t *own_mounts_path(const char *state, const char *name)
{
    char path[PATH_MAX], *absolute = file_absolute(state);
    json_t *text = json_string(path_of(absolute, name, "mount", path));
    free(absolute);
    return text;
}

/* ---- containers ---- */

/* Other namespaces have copies of the mount itself, also below a directory such as /host. */
static bool has_bind_mount(pid_t process, dev_t device, const char *point)
{
    struct mounts table = mounts_read(process);
    bool found = false;
    for (size_t i = 0; i < table.n; i++) found |= table.v[i].device == device && !strstr(table.v[i].point, point);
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
 * commits its changes before it gives the volume up. */
static void remove_mount(const struct own_mount *m)
{
    const dev_t device = mount_device(m->point);
    if (device) mount_abort(m->point, device);
    rmdir(m->point);
    unlink(m->idle);
    unlink(m->unseen);
    file_remove_tree(m->users);
}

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
        if (strcmp(table.v[i].point, point) == 0) device = table.v[i].device;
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
    if (device && has_container(device, m->point)) {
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
    char path[PATH_MAX];
    if (lock_directory(state, name, LOCK_EX, &m)) return;
    char *file = user ? user_file(&m, user) : NULL;
    file_remove_tree(file ? file : m.users);
    free(file);
    review(&m, false);
    if (!user && !mount_device(m.point)) {
        unlink(m.volume);
        rmdir(path_of(state, name, "", path));
    }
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
        if (access(m.users, F_OK) == 0 || mount_device(m.point)) review(&m, true);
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
    const char *const argv[] = {program, "mount", "-o", options, "--", source, m->point, NULL};
    const int status = subprocess_run(argv, &(struct subprocess_options){.errors = messages});
    if (status < 0) dprintf(messages, "cannot run %s: %s", program, err_text(status));
    return status;
}

/* Returns NULL, or an error reply. The containers of a dead mount keep it, and can only fail. */
static json_t *make_mount(const struct own_mount *m, const char *name, const json_t *how, const char *id)
{
    char said[1024] = "";
    remove_mount(m);
    int err = file_make_directories(m->point, 0700, 0700);
    if (!err) err = file_replace(m->volume, slice_str(id), 0600);
    const int messages = err ? -1 : memfd_create("mount-messages", MFD_CLOEXEC);
    if (messages < 0) return driver_error("cannot prepare %s: %s; see --state", m->point, err_text(err ? err : -errno));
    const bool mounted = run_mount(m, how, messages) == 0;
    file_read_at(messages, said, sizeof said - 1, 0);
    close(messages);
    if (mounted) return NULL;
    rmdir(m->point);
    said[strcspn(said, "\n")] = '\0';
    char *advice = strstr(said, "; unmount that one");
    if (advice) *advice = '\0';
    return driver_error("volume %s: %s%s", name, said,
                        advice ? "; stop the containers that use it there. Hosts can share only a volume with the "
                                 "option exclusive=false"
                               : "");
}

static json_t *check_volume(const struct own_mount *m, const char *name, const char *id)
{
    char *mounted = file_first_line(m->volume);
    const bool same = mounted && strcmp(mounted, id) == 0;
    free(mounted);
    return same ? NULL : driver_error("containers on this host still use a removed volume %s; stop them first", name);
}

/* In a namespace to which the mount has not propagated, its path leads to the local disk. */
static json_t *check_propagation(const struct own_mount *m, const char *name, pid_t caller)
{
    if (listed_device(caller, m->point) == listed_device(0, m->point)) return NULL;
    review(m, false);
    return driver_error("volume %s: the engine does not see new mounts of this host; run `mount --make-rshared /` "
                        "before it starts, and give it no private mount namespace",
                        name);
}

static json_t *add_user(const struct own_mount *m, const char *user)
{
    char *file = user_file(m, user);
    int err = file_make_directories(m->users, 0700, 0700);
    if (!err) err = file_replace(file, slice_str(user), 0600);
    free(file);
    unlink(m->idle);
    unlink(m->unseen);
    if (err) return driver_error("cannot write to %s: %s; see --state", m->users, err_text(err));
    return json_pack("{ss}", "Mountpoint", m->point);
}

json_t *own_mounts_attach(const char *state, const char *name, const char *user, pid_t caller, const json_t *how)
{
    struct own_mount m;
    char path[PATH_MAX];
    int err = file_make_directories(state, 0755, 0700);
    if (!err) err = file_make_directories(path_of(state, name, "", path), 0700, 0700);
    if (!err) err = lock_directory(state, name, LOCK_EX, &m);
    if (err) return driver_error("cannot use the directory %s: %s; see --state", state, err_text(err));
    const char *id = json_string_value(json_object_get(how, "Id"));
    const int answer = mount_device(m.point) ? mount_ask(m.point, ASK_MS) : -ENOTCONN;
    const bool is_dead = answer == -ENOTCONN || answer == -ECONNABORTED;
    json_t *reply = is_dead ? make_mount(&m, name, how, id) : check_volume(&m, name, id);
    if (!reply) reply = check_propagation(&m, name, caller);
    if (!reply) reply = add_user(&m, user);
    unlock_directory(&m);
    return reply;
}
