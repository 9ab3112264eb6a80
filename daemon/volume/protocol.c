/* protocol.c - see protocol.h. */
#include "daemon/volume/protocol.h"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/format.h"
#include "admin/client/cluster.h"
#include "admin/client/host/mount_table.h"
#include "daemon/volume/attempt.h"
#include "util/bare_point.h"
#include "util/file.h"

#define BRIEF_MS         3000u   /* outlasts an election, and Podman waits 5 s for a reply */
#define MOUNT_WAIT_MS    100000u /* Docker waits two minutes for the reply to Mount. */
#define RETRY_MS         250
#define COMMAND_MAX      ((size_t)64 * KIB)
#define ANONYMOUS_LENGTH 64u
#define LINKS            ".pending" /* No volume has this name. */

/* ---- what this host has seen ---- */

static bool has_seen(const struct protocol *p, const char *name)
{
    char *path = str_printf("%s/%s", p->state, name);
    bool seen = access(path, F_OK) == 0;
    free(path);
    return seen;
}

static void remember(const struct protocol *p, const char *name, bool exists)
{
    if (has_seen(p, name) == exists) return;
    char *path = str_printf("%s/%s", p->state, name);
    int err = exists ? file_make_directories(p->state, 0755, 0700) : unlink(path) ? -errno : 0;
    int fd = exists && !err ? open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600) : -1;
    if (exists && !err) err = fd < 0 ? -errno : file_sync_directory(p->state);
    if (fd >= 0) close(fd);
    if (err && err != -ENOENT) notice("warning: cannot update %s: %s; see --state", path, err_text(err));
    free(path);
}

/* Guards all paths that begin with `entry`, and continue below it. */
static int guard_below(const char *point, const char *entry)
{
    char renamed[NAME_MAX + 1];
    const int err = bare_point_guard_entry(point, entry, renamed);
    if (renamed[0])
        notice("warning: the local %s/%s is now %s/%s, because it would receive files for volumes while the cluster "
               "is not mounted",
               point, entry, point, renamed);
    return err;
}

/* `init` and `join` seal their mount point, but the cluster may have been mounted by hand. The paths are that of `name`
 * and those of a reply to List, and both may be NULL. Returns NULL, or an error reply. */
static json_t *guard_host_mount(struct protocol *p, const char *name, const json_t *listed)
{
    struct mount_entry mount;
    char rest[PATH_MAX];
    if (!mount_table_locate(p->driver.directory, &mount, rest) || (rest[0] && p->has_guarded)) return NULL;
    int err = rest[0] ? guard_below(mount.point, strsep(&(char *){rest + 1}, "/"))
                      : bare_point_guard(mount.point, BARE_LASTING);
    if (!err && !rest[0] && name) err = guard_below(mount.point, name);
    for (size_t i = 0; !err && !rest[0] && i < json_array_size(listed); i++)
        err = guard_below(mount.point, json_string_value(json_object_get(json_array_get(listed, i), "Name")));
    if (err)
        return driver_error("cannot keep files for volumes off the local disk at %s (%s); run the plugin as root, and "
                            "mount the cluster on a directory that accepts `chattr +i`",
                            mount.point, err_text(err));
    if (!atomic_exchange(&p->has_guarded, true) && bare_point_has_files(mount.point))
        notice("warning: the mount at %s hides files on the local disk; unmount it to see them", mount.point);
    return NULL;
}

static struct attempt ask(struct protocol *p, enum driver_verb verb, const json_t *request, const char *name,
                          uint64_t timeout_ms)
{
    struct attempt result = attempt_call(&p->driver, verb, request, timeout_ms);
    if (result.outcome != DRIVER_DONE && result.outcome != DRIVER_ABSENT) return result;
    p->reached_by_plugin = true;
    p->reached_by_engine = true;
    const bool exists = result.outcome == DRIVER_DONE && verb != DRIVER_REMOVE;
    json_t *refusal = exists ? guard_host_mount(p, name, json_object_get(result.reply, "Volumes")) : NULL;
    if (name) remember(p, name, exists);
    if (name && !exists) own_mounts_detach(p->state, name, NULL);
    if (!refusal) return result;
    json_decref(result.reply);
    return (struct attempt){DRIVER_REFUSED, refusal};
}

static const char *user_of(const json_t *request)
{
    const char *id = json_string_value(json_object_get(request, "ID"));
    return id ? id : "";
}

/* Only a reply to Get has one. */
static json_t *status_of(const json_t *reply) { return json_object_get(json_object_get(reply, "Volume"), "Status"); }

/* Turns the driver's reply about an exclusive volume into that for the engine. */
static json_t *use_own_mount(const struct protocol *p, struct own_mounts_caller caller, enum driver_verb verb,
                             const json_t *request, const char *name, json_t *reply)
{
    const json_t *how = json_object_get(reply, "Exclusive");
    if (!how) return reply;
    if (verb == DRIVER_MOUNT) {
        json_t *attached = own_mounts_attach(p->state, name, user_of(request), caller, how);
        json_decref(reply);
        return attached;
    }
    json_object_set_new(status_of(reply), "exclusive", json_true());
    json_object_del(reply, "Exclusive");
    return reply;
}

/* ---- the calls ---- */

static uint64_t brief_ms(const struct protocol *p)
{
    return p->driver.timeout_ms ? min_u64(p->driver.timeout_ms, BRIEF_MS) : BRIEF_MS;
}

static bool is_anonymous(const char *name)
{
    return strlen(name) == ANONYMOUS_LENGTH && strspn(name, "0123456789abcdef") == ANONYMOUS_LENGTH;
}

/* A script would take a missing Mountpoint for the root directory, so an unverified volume has one too. */
static json_t *get(struct protocol *p, const json_t *request, const char *name)
{
    struct attempt result = ask(p, DRIVER_GET, request, name, brief_ms(p));
    json_t *local = own_mounts_local_files(p->state, name);
    if (local) json_object_set_new(status_of(result.reply), "local_files", local);
    if (result.outcome == DRIVER_DONE || result.outcome == DRIVER_ABSENT) return result.reply;
    if (is_anonymous(name) && !has_seen(p, name)) return result.reply;
    json_t *problem = json_object_get(result.reply, "Err");
    notice("warning: assuming that the volume %s exists: %s", name, json_string_value(problem));
    json_t *reply = json_pack("{s{ss so* s{sO}}}", "Volume", "Name", name, "Mountpoint",
                              own_mounts_path(p->state, name), "Status", "unverified", problem);
    json_decref(result.reply);
    return reply;
}

/* The engine follows the link NAME:USER, and so waits here for as long as the outage lasts. */
static int finish_mount(void *protocol, pid_t caller, const char *link, char *target, size_t size)
{
    struct protocol *p = protocol;
    const struct own_mounts_caller follower = {.pid = caller, .connection = -1};
    char name[DRIVER_NAME_MAX + 1];
    const size_t length = strcspn(link, ":");
    snprintf(name, sizeof name, "%.*s", (int)length, link);
    if (!link[length] || length >= sizeof name || !driver_name_is_valid(name)) return -ENOENT;
    json_t *request = json_pack("{ss ss}", "Name", name, "ID", link + length + 1);
    if (!request) return -ENOENT;
    struct attempt result;
    while ((result = ask(p, DRIVER_MOUNT, request, name, brief_ms(p))).outcome == DRIVER_SILENT) {
        json_decref(result.reply);
        poll(NULL, 0, RETRY_MS);
    }
    json_t *reply = use_own_mount(p, follower, DRIVER_MOUNT, request, name, result.reply);
    const char *path = json_string_value(json_object_get(reply, "Mountpoint"));
    const int err = !path ? -EIO : (size_t)snprintf(target, size, "%s", path) < size ? 0 : -ENAMETOOLONG;
    if (!path) notice("a container cannot start: %s", json_string_value(json_object_get(reply, "Err")));
    json_decref(reply);
    json_decref(request);
    return err;
}

static char *links_path(const struct protocol *p)
{
    char *state = file_absolute(p->state), *path = str_printf("%s/" LINKS, state);
    free(state);
    return path;
}

static int serve_links(struct protocol *p, const char *path)
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    int err = 0;
    pthread_mutex_lock(&mutex);
    if (!p->links.resolve) {
        p->links = (struct slow_links){finish_mount, p};
        err = file_make_directories(path, 0700, 0700);
        if (!err) bare_point_guard(path, BARE_LASTING);
        if (!err) err = slow_links_mount(&p->links, path);
        if (err) p->links.resolve = NULL;
    }
    pthread_mutex_unlock(&mutex);
    return err;
}

/* Without the final dot, an archiver would store the link instead of the volume. */
static json_t *postpone_mount(struct protocol *p, const json_t *request, const char *name)
{
    char *path = links_path(p), *link = str_printf("%s:%s", name, user_of(request));
    int err = strchr(link, '/') ? -EINVAL : serve_links(p, path);
    if (!err) err = guard_below(path, link);
    if (!err) notice("warning: a container with the volume %s waits for the cluster", name);
    json_t *reply = err ? driver_error("the cluster does not answer, and %s cannot be used: %s", path, err_text(err))
                        : json_pack("{so}", "Mountpoint", json_sprintf("%s/%s/.", path, link));
    free(link);
    free(path);
    return reply;
}

static json_t *mount_volume(struct protocol *p, const json_t *request, const char *name)
{
    bool restarts = !p->reached_by_engine && has_seen(p, name), boots = !p->reached_by_plugin;
    if (!restarts) return ask(p, DRIVER_MOUNT, request, name, p->driver.timeout_ms).reply;
    uint64_t deadline = attempt_now_ms() + MOUNT_WAIT_MS;
    struct attempt result = ask(p, DRIVER_MOUNT, request, name, brief_ms(p));
    if (boots && result.outcome == DRIVER_UNMOUNTED)
        notice("warning: a container with the volume %s waits for the mount", name);
    while (boots && result.outcome == DRIVER_UNMOUNTED && attempt_now_ms() < deadline) {
        json_decref(result.reply);
        poll(NULL, 0, RETRY_MS);
        result = ask(p, DRIVER_MOUNT, request, name, brief_ms(p));
    }
    if (result.outcome != DRIVER_SILENT) return result.reply;
    json_decref(result.reply);
    return postpone_mount(p, request, name);
}

static json_t *unmount_volume(const struct protocol *p, const json_t *request)
{
    const char *name = json_string_value(json_object_get(request, "Name"));
    if (driver_name_is_valid(name)) own_mounts_detach(p->state, name, user_of(request));
    return json_object();
}

/* Podman tells the plugin nothing of a restart, so only its command line shows one. The process that applies a restart
 * policy names its runtime. Unlike crun, runc fails on a dead mount, and Podman then leaves the container stopped. */
static bool needs_mount_at_once(pid_t caller)
{
    struct buf line = {0};
    char *path = str_printf("/proc/%d/cmdline", (int)caller);
    const bool found =
        file_read(path, COMMAND_MAX, &line) == 0 && line.n &&
        (memmem(line.p, line.n, "runc", sizeof "runc") || memmem(line.p, line.n, "\0restart", sizeof "\0restart"));
    buf_free(&line);
    free(path);
    return found;
}

/* An urgent call waits for the takeover of a mount that has crashed. That outlasts the default timeout of Podman, so
 * it is only for a caller that has no second chance. */
static void renew_mounts(struct protocol *p, bool is_urgent)
{
    json_t *ended = own_mounts_ended(p->state);
    for (size_t i = 0; i < json_array_size(ended); i++) {
        const char *name = json_string_value(json_array_get(ended, i));
        json_t *request = json_pack("{ss sb}", "Name", name, "IfFree", !is_urgent);
        json_t *reply = ask(p, DRIVER_MOUNT, request, name, brief_ms(p)).reply;
        own_mounts_renew(p->state, name, json_object_get(reply, "Exclusive"), is_urgent);
        json_decref(reply);
        json_decref(request);
    }
    json_decref(ended);
}

static json_t *ask_driver(struct protocol *p, enum driver_verb verb, const json_t *request, const char *name)
{
    if (verb == DRIVER_GET) return get(p, request, name);
    if (verb == DRIVER_MOUNT) return mount_volume(p, request, name);
    if (verb == DRIVER_REMOVE) own_mounts_detach(p->state, name, NULL); /* A lost Unmount must not prevent it. */
    return ask(p, verb, request, name, verb == DRIVER_PATH ? brief_ms(p) : p->driver.timeout_ms).reply;
}

json_t *protocol_call(struct protocol *p, struct own_mounts_caller caller, const char *call, const json_t *request)
{
    static const char *const named_calls[] = {[DRIVER_CREATE] = "/VolumeDriver.Create",
                                              [DRIVER_REMOVE] = "/VolumeDriver.Remove",
                                              [DRIVER_MOUNT] = "/VolumeDriver.Mount",
                                              [DRIVER_PATH] = "/VolumeDriver.Path",
                                              [DRIVER_GET] = "/VolumeDriver.Get"};
    if (strcmp(call, "/Plugin.Activate") == 0) {
        p->reached_by_engine = false;
        if (needs_mount_at_once(caller.pid)) renew_mounts(p, true);
        return json_pack("{s[s]}", "Implements", "VolumeDriver");
    }
    if (strcmp(call, "/VolumeDriver.Capabilities") == 0) return json_pack("{s{ss}}", "Capabilities", "Scope", "global");
    if (strcmp(call, "/VolumeDriver.Unmount") == 0) return unmount_volume(p, request);
    if (strcmp(call, "/VolumeDriver.List") == 0) return ask(p, DRIVER_LIST, request, NULL, brief_ms(p)).reply;
    for (enum driver_verb verb = 0; verb < sizeof named_calls / sizeof *named_calls; verb++) {
        if (strcmp(call, named_calls[verb]) != 0) continue;
        const char *name = json_string_value(json_object_get(request, "Name"));
        if (!driver_name_is_valid(name))
            return driver_error("the request needs a Name of up to %d letters, digits and characters of '_.-' that "
                                "starts with a letter or digit",
                                DRIVER_NAME_MAX);
        return use_own_mount(p, caller, verb, request, name, ask_driver(p, verb, request, name));
    }
    return NULL;
}

/* ---- between the calls ---- */

/* A plugin that has crashed leaves its links mounted, and Podman may still use one of them. */
void protocol_start(struct protocol *p)
{
    char *path = links_path(p);
    slow_links_unmount(path);
    json_decref(guard_host_mount(p, NULL, NULL));
    own_mounts_start(p->state);
    if (access(path, F_OK) == 0) serve_links(p, path);
    free(path);
}

void protocol_sweep(struct protocol *p)
{
    own_mounts_sweep(p->state);
    renew_mounts(p, false);
}

void protocol_stop(struct protocol *p)
{
    char *path = links_path(p);
    slow_links_unmount(path);
    free(path);
}
