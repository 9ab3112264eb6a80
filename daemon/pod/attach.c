/* attach.c - see attach.h. A function that returns `char *` returns NULL, or a problem that the caller frees. */
#include "daemon/pod/attach.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "admin/hold/hold.h"
#include "base/format.h"
#include "daemon/pod/child.h"
#include "daemon/pod/host.h"
#include "daemon/volume/claims.h"
#include "mount/exclusive.h"
#include "mount/mount.h"
#include "util/file.h"
#include "util/listing.h"
#include "util/mounts.h"
#include "util/path.h"
#include "util/text.h"

#define ASK_MS     5000U
#define STOP_MS    5000U
#define MOUNT_MS   60000U
#define UPGRADE_MS 50000U
#define OPTIONS    "quickstat,wait=20s"

/* The files of one mount. Without their first `root_length` bytes, the paths are those that the mount itself sees. */
struct attachment {
    const struct pod_config *config;
    size_t root_length;
    char *point, *identity, *pidfile, *staging;
    int lock;
};

/* Two PersistentVolumes can name one volume with different access modes, so each mode has its own mount. */
static char *open_attachment(const struct pod_config *config, const char *volume, bool exclusive,
                             struct attachment *out)
{
    const char *root = config->state, *mode = exclusive ? "exclusive" : "shared";
    char *lock = str_printf("%s/run/%s.%s.lock", root, volume, mode);
    *out = (struct attachment){.config = config,
                               .root_length = strlen(root),
                               .point = str_printf("%s/mnt/%s.%s", root, volume, mode),
                               .identity = str_printf("%s/run/%s.%s.pem", root, volume, mode),
                               .pidfile = str_printf("%s/run/%s.%s.pid", root, volume, mode),
                               .staging = str_printf("%s/run/%s.%s.staging", root, volume, mode),
                               .lock = open(lock, O_RDONLY | O_CREAT | O_CLOEXEC, 0600)};
    const bool failed = out->lock < 0 || flock(out->lock, LOCK_EX);
    char *problem = failed ? str_printf("cannot lock %s: %s", lock, err_text(-errno)) : NULL;
    free(lock);
    return problem;
}

static void close_attachment(const struct attachment *a)
{
    if (a->lock >= 0) close(a->lock);
    free(a->point);
    free(a->identity);
    free(a->pidfile);
    free(a->staging);
}

static enum grpc_status conclude(char *problem, struct buf *why)
{
    const enum grpc_status status = problem ? grpc_fail(why, GRPC_FAILED_PRECONDITION, "%s", problem) : GRPC_OK;
    free(problem);
    return status;
}

/* ---- the volume's mount ---- */

/* A copy of the mount in another namespace would keep the volume, so the connection is aborted. */
static void remove_mount(const struct attachment *a)
{
    const dev_t device = mount_device(a->point);
    if (device) mount_abort(a->point, device);
    pidfile_stop(a->pidfile, STOP_MS);
    rmdir(a->point);
    unlink(a->identity);
}

/* Reads an attribute of mount/exclusive.h. */
static int change_mode(const struct attachment *a, const char *name)
{
    return getxattr(a->point, name, NULL, 0) >= 0 ? 0 : -errno;
}

/* Readers keep the mount, but not the volume's lock, because a writer may start on another Node. */
static char *give_up_unused(const struct attachment *a)
{
    const dev_t device = mount_device(a->point);
    struct mounts table = mounts_read(0);
    bool is_used = table.n == 0, is_written = table.n == 0;
    for (const struct mounts_row *row = table.v; device && row < table.v + table.n; row++) {
        if (row->device != device || path_is_within(row->point, a->config->state)) continue;
        is_used = true;
        is_written |= !row->read_only;
    }
    mounts_free(&table);
    if (!is_used) remove_mount(a);
    const int err = is_used && !is_written ? change_mode(a, MOUNT_RELEASE_XATTR) : 0;
    return err && err != -ENOTCONN ? str_printf("cannot release the volume: %s", err_text(err)) : NULL;
}

static bool needs_lock(const struct csi_request *request)
{
    return request->exclusive && !(request->flags & MS_RDONLY);
}

static char *run_mount(const struct attachment *a, const struct csi_request *request, const char *addresses)
{
    char *options = str_printf(OPTIONS "%s%s,cache=%" PRIu64 ",identity=%s,log=/log/%s",
                               needs_lock(request) ? ",exclusive" : "", request->writeback ? ",writeback" : "",
                               a->config->cache_bytes, a->identity + a->root_length, request->volume);
    char *source = str_printf("%s:" POD_VOLUMES "/%s", addresses, request->volume);
    const char *const argv[] = {HOST_PROGRAM, "mount",
                                "-o",         options,
                                "--pidfile",  a->pidfile + a->root_length,
                                source,       a->point + a->root_length,
                                NULL};
    char *problem = host_run(a->config->state, argv, MOUNT_MS);
    free(options);
    free(source);
    return problem;
}

static char *ensure_mount(const struct attachment *a, const struct csi_request *request)
{
    const int answer = mount_device(a->point) ? mount_ask(a->point, ASK_MS) : -ENOTCONN;
    if (answer == 0) return NULL;
    if (answer != -ENOTCONN) return str_printf("the volume's mount on this Node fails: %s", err_text(answer));
    remove_mount(a);
    int err = file_make_directories(a->point, 0700, 0700);
    if (!err) err = file_replace(a->identity, request->identity, 0600);
    if (err) return str_printf("cannot prepare %s: %s", a->point, err_text(err));
    char *path = str_printf("%s" ATTACH_CLUSTER_FILE, a->config->state), *addresses = file_first_line(path);
    char *problem = addresses && addresses[0] ? run_mount(a, request, addresses)
                                              : str_printf("no Node has the label " POD_LABEL " yet");
    free(addresses);
    free(path);
    if (problem || mount_device(a->point)) return problem;
    return str_printf("the mount at %s does not propagate to the agent; make / a shared mount", a->point);
}

static char *explain_unfinished(const struct kv_volume_use *use)
{
    struct buf why = {0};
    if (use->session && !use->is_silent)
        return str_printf("the volume is unfinished until '%s' ends", text_show(use->holder).text);
    hold_explain(use, &why);
    char *problem = str_printf("%s in a member's pod. " CLAIMS_UNDO_RESTORE, (const char *)why.p);
    buf_free(&why);
    return problem;
}

/* No pod starts on half a restore or rollback. With `is_refused`, this also names the holder of a finished volume. */
static char *check_use(const struct attachment *a, bool is_refused)
{
    uint8_t bytes[XATTR_SIZE_MAX];
    struct kv_volume_use use;
    const ssize_t n = getxattr(a->point, MOUNT_USE_XATTR, bytes, sizeof bytes);
    if (n < 0 || !kv_volume_use_decode(slice_of(bytes, (size_t)n), &use))
        return str_printf("the volume's mount on this Node fails: %s", err_text(n < 0 ? -errno : QE_FRAME));
    if (use.is_unfinished) return explain_unfinished(&use);
    if (!is_refused || !use.session) return NULL;
    return str_printf("the mount '%s' has its volume; stop the pod there", text_show(use.holder).text);
}

/* A reader may have started the mount. */
static char *take_lock(const struct attachment *a)
{
    const int err = change_mode(a, MOUNT_HOLD_XATTR);
    char *problem = err ? check_use(a, true) : NULL;
    return err && !problem
               ? str_printf("cannot take the volume: %s", err == -EAGAIN ? "another Node has it" : err_text(err))
               : problem;
}

/* The pods of a Node share the mount, whose options the first one has chosen. */
static char *check_mount(const struct attachment *a, const struct csi_request *request)
{
    char *problem = check_use(a, false);
    if (problem || request->flags & MS_RDONLY) return problem;
    if (driver_mount_has_writeback(a->point) != request->writeback)
        return str_printf("other pods of this Node use the volume %s the mount option writeback; stop them first",
                          request->writeback ? "without" : "with");
    if (request->exclusive) return take_lock(a);
    const int err = getxattr(a->point, KV_EXCLUSIVE_XATTR, NULL, 0) < 0 ? -errno : 0;
    if (err) return err == -ENODATA ? NULL : str_printf("the volume's mount on this Node fails: %s", err_text(err));
    return str_printf("the volume is exclusive, so ReadWriteMany cannot write to it. Use ReadWriteOnce, or run "
                      "`quorumfs volume set " POD_VOLUMES "/%s --absolute --shared` in a member's pod",
                      request->volume);
}

/* ---- a pod's directory ---- */

static int detach(const char *target)
{
    while (mount_device(target))
        if (umount2(target, MNT_DETACH | UMOUNT_NOFOLLOW)) return -errno;
    return rmdir(target) == 0 || errno == ENOENT ? 0 : -errno;
}

/* The kubelet binds each subPath separately. It starts no container while such a bind is dead, but repeats a missing
 * one. */
static void detach_subpaths(dev_t dead)
{
    struct mounts table = mounts_read(0);
    for (const struct mounts_row *row = table.v; row < table.v + table.n; row++)
        if (row->device == dead && strstr(row->point, "/volume-subpaths/"))
            umount2(row->point, MNT_DETACH | UMOUNT_NOFOLLOW);
    mounts_free(&table);
}

/* A change of flags does not propagate to the host, so the pod gets a copy of a bind mount that already has them. */
static int bind_to(const struct attachment *a, const struct csi_request *request)
{
    const unsigned long flags = MS_BIND | MS_REMOUNT | MS_NOSUID | MS_NODEV | request->flags;
    const dev_t former = mount_device(request->target);
    if (former == mount_device(a->point)) return 0;
    if (former) detach_subpaths(former);
    int err = detach(request->target);
    if (!err) err = detach(a->staging);
    if (err) return err;
    const bool failed = mkdir(a->staging, 0700) || mount(a->point, a->staging, NULL, MS_BIND, NULL) ||
                        mount(NULL, a->staging, NULL, flags, NULL) || mkdir(request->target, 0750) ||
                        mount(a->staging, request->target, NULL, MS_BIND, NULL);
    err = failed ? -errno : 0;
    detach(a->staging);
    return err;
}

static char *attach(const struct attachment *a, const struct csi_request *request)
{
    char *problem = ensure_mount(a, request);
    if (!problem) problem = check_mount(a, request);
    const int err = problem ? 0 : bind_to(a, request);
    if (err) problem = str_printf("cannot mount the volume at %s: %s", request->target, err_text(err));
    if (problem) free(give_up_unused(a));
    return problem;
}

/* ---- saved requests ---- */

/* The kubelet publishes a volume only once for each pod, so its request is saved until the pod gives the volume up. */
static char *request_path(const struct pod_config *config, const struct csi_request *request)
{
    return str_printf("%s/run/%s.%016" PRIx64 ".json", config->state, request->volume,
                      hash64(0, request->target, strlen(request->target)));
}

static char *save_request(const struct pod_config *config, const struct csi_request *request)
{
    json_t *saved =
        json_pack("{sb sb sI ss%}", "exclusive", request->exclusive, "writeback", request->writeback, "flags",
                  (json_int_t)request->flags, "identity", request->identity.p, request->identity.n);
    char *path = request_path(config, request), *text = saved ? json_dumps(saved, JSON_COMPACT) : NULL;
    const int err = text ? file_replace(path, slice_str(text), 0600) : -EILSEQ;
    char *problem = err ? str_printf("cannot save the volume's identity in %s: %s", path, err_text(err)) : NULL;
    json_decref(saved);
    free(text);
    free(path);
    return problem;
}

/* Returns the saved request for the volume and the target, from which the identity borrows, or NULL. */
static json_t *load_request(const struct pod_config *config, struct csi_request *request)
{
    char *path = request_path(config, request);
    json_t *saved = json_load_file(path, 0, NULL);
    free(path);
    if (!saved) return NULL;
    request->exclusive = json_is_true(object_get(saved, "exclusive"));
    request->writeback = json_is_true(object_get(saved, "writeback"));
    request->flags = (unsigned long)json_integer_value(object_get(saved, "flags"));
    request->identity = slice_str(object_text(saved, "identity"));
    return saved;
}

/* Returns whether another request has been saved with the same target, or else with the same volume. */
static bool has_rival(const struct pod_config *config, const struct csi_request *request, bool for_target)
{
    char *own = request_path(config, request);
    const char *name = strrchr(own, '/') + 1, *suffix = name + strlen(request->volume);
    char *directory = str_printf("%.*s", (int)(name - own), own);
    bool found = false;
    LISTING(files, directory);
    while (!found && listing_next(&files)) {
        const size_t length = strlen(files.name), stem = length - min_u64(length, strlen(suffix));
        const bool has_target = strcmp(files.name + stem, suffix) == 0;
        const bool has_volume = stem == strlen(request->volume) && strncmp(files.name, name, stem + 1) == 0 &&
                                strcmp(strrchr(files.name, '.'), ".json") == 0;
        found = for_target ? has_target && !has_volume : has_volume && !has_target;
    }
    free(directory);
    free(own);
    return found;
}

/* Running containers keep the dead mount, so a program that has lost its exclusive volume cannot write again. */
static char *repeat_request(const struct pod_config *config, struct csi_request request)
{
    char *path = request_path(config, &request), *problem = NULL;
    json_t *saved = load_request(config, &request);
    if (saved) {
        struct attachment a;
        problem = open_attachment(config, request.volume, request.exclusive, &a);
        const bool is_wanted = !problem && access(path, F_OK) == 0; /* The pod may have ended during the wait. */
        if (is_wanted) problem = attach(&a, &request);
        if (is_wanted && !problem)
            notice("%s: a new mount replaces the dead one at %s", request.volume, request.target);
        close_attachment(&a);
    }
    json_decref(saved);
    free(path);
    return problem;
}

/* ---- the kubelet's calls ---- */

/* Only the mount reaches the cluster, and it has no exit code for this. The cluster does not tell a confined identity
 * more than that it lacks its own volume. */
static bool says_missing(const char *problem, const char *volume)
{
    char *confined = str_printf("volume " POD_VOLUMES "/%s, which must exist", volume);
    const bool found = strstr(problem, confined) || strstr(problem, "the cluster has no directory");
    free(confined);
    return found;
}

static enum grpc_status publish(const struct pod_config *config, const struct csi_request *request, struct buf *why)
{
    struct attachment a;
    char *problem = open_attachment(config, request->volume, request->exclusive, &a);
    if (!problem && request->is_sole_pod && has_rival(config, request, false))
        problem = str_printf("another pod of this Node still has the volume, whose access mode is ReadWriteOncePod");
    if (!problem) problem = attach(&a, request);
    if (!problem) problem = save_request(config, request);
    close_attachment(&a);
    const bool is_missing = problem && says_missing(problem, request->volume);
    const enum grpc_status status = conclude(problem, why);
    return is_missing ? GRPC_NOT_FOUND : status;
}

enum grpc_status attach_publish(void *config, const struct csi_request *request, struct buf *why)
{
    struct csi_request former = *request;
    json_t *saved = load_request(config, &former);
    const bool is_same = former.flags == request->flags && former.writeback == request->writeback &&
                         former.exclusive == request->exclusive;
    json_decref(saved);
    if (is_same && !has_rival(config, request, true)) return publish(config, request, why);
    return grpc_fail(why, GRPC_ALREADY_EXISTS, "%s has %s; start the pod again", request->target,
                     is_same ? "another volume" : "this volume with another access mode or other mountOptions");
}

static enum grpc_status refuse_other_volume(const struct csi_request *request, struct buf *why)
{
    return grpc_fail(why, GRPC_NOT_FOUND, "%s has another volume than %s", request->target, request->volume);
}

/* Each lock may have to wait for repeat_request(), which binds the directory again. */
enum grpc_status attach_unpublish(void *config, const struct csi_request *request, struct buf *why)
{
    if (has_rival(config, request, true)) return refuse_other_volume(request, why);
    char *path = request_path(config, request), *problem = NULL;
    unlink(path);
    free(path);
    for (int exclusive = 0; !problem && exclusive < 2; exclusive++) {
        struct attachment a;
        problem = open_attachment(config, request->volume, exclusive, &a);
        const int err = problem ? 0 : detach(request->target);
        if (err) problem = str_printf("cannot remove %s: %s", request->target, err_text(err));
        if (!problem) problem = give_up_unused(&a);
        close_attachment(&a);
    }
    return conclude(problem, why);
}

static int measure(const char *target, struct statvfs *out)
{
    if (!mount_device(target)) return -ENOENT;
    return statvfs(target, out) ? -errno : 0;
}

enum grpc_status attach_measure(void *config, const struct csi_request *request, struct statvfs *out, struct buf *why)
{
    if (has_rival(config, request, true)) return refuse_other_volume(request, why);
    int err = measure(request->target, out);
    if (err == -ENOTCONN || err == -ENOENT) {
        char *problem = repeat_request(config, *request);
        if (problem) return conclude(problem, why);
        err = measure(request->target, out);
    }
    if (err == -ENOENT) return grpc_fail(why, GRPC_NOT_FOUND, "no volume is mounted at %s", request->target);
    return err ? grpc_fail(why, GRPC_INTERNAL, "the mount of %s fails: %s", request->volume, err_text(err)) : GRPC_OK;
}

/* ---- upgrades ---- */

static bool runs_other_program(const char *root, const char *name)
{
    char *pidfile = str_printf("%s/run/%s.pid", root, name), *program = str_printf("%s" HOST_PROGRAM, root);
    char *running = str_printf("/proc/%d/exe", (int)pidfile_holder(pidfile));
    struct stat old, installed;
    const bool differs = stat(running, &old) == 0 && stat(program, &installed) == 0 && old.st_ino != installed.st_ino;
    free(pidfile);
    free(program);
    free(running);
    return differs;
}

bool attach_upgrade(const struct pod_config *config)
{
    struct mounts table = mounts_read(0);
    char *directory = str_printf("%s/mnt/", config->state);
    bool is_done = true;
    for (const struct mounts_row *row = table.v; row < table.v + table.n; row++) {
        if (!row->is_quorumfs || !path_is_within(row->point, directory)) continue;
        const char *name = row->point + strlen(directory);
        if (!runs_other_program(config->state, name)) continue;
        const char *const argv[] = {self_path(), "mount", "--upgrade", row->point, NULL};
        char *problem = child_problem(argv, (struct subprocess_options){.limit_ms = UPGRADE_MS});
        if (!problem) notice("%s: the mount now runs the program of this image", name);
        is_done &= !problem;
        child_report(name, problem);
    }
    free(directory);
    mounts_free(&table);
    return is_done;
}
