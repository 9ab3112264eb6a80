/* The volume plugin hands out the path of an exclusive volume only to a process that sees the mount there. That
 * path never accepts files for the local disk, and Podman can use it until it sends Unmount. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <limits.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/client/host/mount_table.h"
#include "daemon/volume/attempt.h"
#include "daemon/volume/protocol.h"
#include "util/file.h"
#include "util/mounts.h"
#include "util/subprocess.h"

#define HOST_POINT ".host" /* in the state directory */
#define HOST_PATH  "/host/volumes/db"

enum { DEVICE = 70, FORMER_DEVICE, MANY_SWEEPS = 30 };
/* No process has these ids. The first receives the host's mounts, and the last has kept the copy of an earlier mount.
 */
enum { SHARING = INT_MAX - 2, PRIVATE, STALE };

static struct {
    char state[PATH_MAX], point[PATH_MAX];
    struct mounts_row row;
    struct protocol protocol;
    const char *user;
    int connection;
    unsigned mounts; /* that have been made */
    bool is_silent, is_dead, is_held_elsewhere, lacks_seals, lacks_blocks, is_at_top;
    bool sealed_host, sealed_parent, sealed_point;
} host;

static const char *in_state(const char *rest)
{
    static char path[2 * PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", host.state, rest);
    return path;
}

/* Returns the flag that stands in for the immutable one of a directory. */
static bool *seal_of(int fd)
{
    static bool other;
    const char *const paths[] = {HOST_POINT, ".exclusive", ".exclusive/db/mount"};
    bool *const seals[] = {&host.sealed_host, &host.sealed_parent, &host.sealed_point};
    struct stat opened, named;
    assert_int_equal(fstat(fd, &opened), 0);
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++)
        if (stat(in_state(paths[i]), &named) == 0 && named.st_ino == opened.st_ino) return seals[i];
    return &other;
}

/* NOLINTBEGIN(clang-diagnostic-reserved-identifier): the linker requires these names */
struct attempt __wrap_attempt_call(const struct driver *d, enum driver_verb verb, const json_t *request, uint64_t ms);
int __wrap_slow_links_mount(struct slow_links *links, const char *point);
int __wrap_subprocess_run(const char *const *argv, const struct subprocess_options *options);
dev_t __wrap_mount_device(const char *point);
void __wrap_mount_abort(const char *point, dev_t device);
int __wrap_mount_ask(const char *point, unsigned ms);
struct mounts __wrap_mounts_read(pid_t process);
void __wrap_mounts_free(struct mounts *mounts);
bool __wrap_mount_is_at(const char *point);
int __wrap_ioctl(int fd, unsigned long request, int *flags);
int __wrap_mknodat(int directory, const char *name, mode_t mode, dev_t device);
int __real_mknodat(int directory, const char *name, mode_t mode, dev_t device);
int __wrap_mount(const char *source, const char *point, const char *type, unsigned long flags, const void *options);
bool __wrap_mount_table_locate(const char *path, struct mount_entry *out, char rest[PATH_MAX]);

struct attempt __wrap_attempt_call(const struct driver *d, enum driver_verb verb, const json_t *request, uint64_t ms)
{
    if (host.is_silent) return (struct attempt){DRIVER_SILENT, driver_error("no answer")};
    if (host.is_held_elsewhere && json_is_true(json_object_get(request, "IfFree")))
        return (struct attempt){DRIVER_REFUSED, driver_error("busy")};
    return (struct attempt){DRIVER_DONE, json_pack("{ss s{ss ss}}", "Mountpoint", HOST_PATH, "Exclusive", "Id", "5",
                                                   "Source", "cluster:/db")};
}

int __wrap_slow_links_mount(struct slow_links *links, const char *point) { return 0; }

/* The last argument of the mount command is the mount point. */
int __wrap_subprocess_run(const char *const *argv, const struct subprocess_options *options)
{
    while (argv[1]) argv++;
    snprintf(host.point, sizeof host.point, "%s", *argv);
    host.is_dead = false;
    host.mounts++;
    return 0;
}

dev_t __wrap_mount_device(const char *point) { return strcmp(point, host.point) == 0 ? DEVICE : 0; }
void __wrap_mount_abort(const char *point, dev_t device) { host.point[0] = '\0'; }
int __wrap_mount_ask(const char *point, unsigned ms) { return host.is_dead ? -ENOTCONN : 0; }
bool __wrap_mount_is_at(const char *point) { return __wrap_mount_device(point); }

int __wrap_mount(const char *source, const char *point, const char *type, unsigned long flags, const void *options)
{
    return 0;
}

int __wrap_mknodat(int directory, const char *name, mode_t mode, dev_t device)
{
    errno = EPERM;
    return host.lacks_blocks ? -1 : __real_mknodat(directory, name, mode, device);
}

int __wrap_ioctl(int fd, unsigned long request, int *flags)
{
    errno = ENOTTY;
    if (host.lacks_seals || (request != FS_IOC_GETFLAGS && request != FS_IOC_SETFLAGS)) return -1;
    if (request == FS_IOC_SETFLAGS) *seal_of(fd) = *flags & FS_IMMUTABLE_FL;
    *flags = *seal_of(fd) ? FS_IMMUTABLE_FL : 0;
    return 0;
}

bool __wrap_mount_table_locate(const char *path, struct mount_entry *out, char rest[PATH_MAX])
{
    *out = (struct mount_entry){0};
    snprintf(out->point, sizeof out->point, "%s", in_state(HOST_POINT));
    snprintf(rest, PATH_MAX, "%s", host.is_at_top ? "" : "/volumes");
    return true;
}

struct mounts __wrap_mounts_read(pid_t process)
{
    host.row = (struct mounts_row){
        .point = host.point, .is_quorumfs = true, .device = process == STALE ? FORMER_DEVICE : DEVICE};
    return (struct mounts){.v = &host.row, .n = host.point[0] && process != PRIVATE};
}

void __wrap_mounts_free(struct mounts *mounts) {}
/* NOLINTEND(clang-diagnostic-reserved-identifier) */

static int set_up(void **state)
{
    memset(&host, 0, sizeof host);
    snprintf(host.state, sizeof host.state, "%s/plugin-XXXXXX", getenv("TMPDIR") ? getenv("TMPDIR") : "/tmp");
    assert_non_null(mkdtemp(host.state));
    assert_int_equal(mkdir(in_state(HOST_POINT), 0700), 0);
    host.protocol.state = host.state;
    host.user = "1";
    host.connection = -1;
    return 0;
}

static int tear_down(void **state)
{
    file_remove_tree(host.state);
    return 0;
}

/* Returns whether the reply has that member, with these words in it. */
static bool replies(pid_t caller, const char *call, const char *member, const char *words)
{
    json_t *request = json_pack("{ss ss}", "Name", "db", "ID", host.user);
    json_t *reply = protocol_call(&host.protocol, (struct own_mounts_caller){caller, host.connection}, call, request);
    const char *text = json_string_value(json_object_get(reply, member));
    const bool found = text && strstr(text, words);
    json_decref(reply);
    json_decref(request);
    return found;
}

static void test_an_engine_must_see_the_mount(void **state)
{
    assert_true(replies(PRIVATE, "/VolumeDriver.Mount", "Err", "does not see new mounts"));
    assert_true(replies(STALE, "/VolumeDriver.Mount", "Err", "does not see new mounts"));
    assert_string_equal(host.point, "");
    assert_true(replies(SHARING, "/VolumeDriver.Mount", "Mountpoint", "/.exclusive/db/mount"));
}

static void test_a_refusal_leaves_the_mount_to_its_user(void **state)
{
    assert_true(replies(SHARING, "/VolumeDriver.Mount", "Mountpoint", "/.exclusive/db/mount"));
    assert_true(replies(PRIVATE, "/VolumeDriver.Mount", "Err", "does not see new mounts"));
    assert_string_not_equal(host.point, "");
}

static void test_whoever_follows_a_link_must_see_the_mount(void **state)
{
    const struct slow_links *links = &host.protocol.links;
    char target[PATH_MAX];
    assert_true(replies(SHARING, "/VolumeDriver.Path", "Mountpoint", HOST_PATH));
    assert_false(replies(SHARING, "/Plugin.Activate", "Err", ""));
    host.is_silent = true;
    assert_true(replies(SHARING, "/VolumeDriver.Mount", "Mountpoint", "/.pending/db:1"));
    host.is_silent = false;
    assert_int_equal(links->resolve(links->arg, PRIVATE, "db:1", target, sizeof target), -EIO);
    assert_string_equal(host.point, "");
    assert_int_equal(links->resolve(links->arg, SHARING, "db:1", target, sizeof target), 0);
    assert_string_equal(target, host.point);
}

static void attach(const char *user)
{
    host.user = user;
    assert_true(replies(SHARING, "/VolumeDriver.Mount", "Mountpoint", "/.exclusive/db/mount"));
}

static void sweep(unsigned times)
{
    while (times--) protocol_sweep(&host.protocol);
}

/* Returns a path below the state directory, which lasts until the next call. */
static void test_every_reported_path_is_sealed(void **state)
{
    assert_true(replies(SHARING, "/VolumeDriver.Path", "Mountpoint", HOST_PATH));
    assert_true(host.sealed_host);
    attach("1");
    assert_true(host.sealed_point && host.sealed_parent);
    assert_false(replies(SHARING, "/VolumeDriver.Unmount", "Err", ""));
    assert_int_not_equal(access(in_state(".exclusive/db"), F_OK), 0);
    assert_true(host.sealed_parent);
}

static void assert_refuses(const char *path)
{
    assert_int_not_equal(file_make_directories(in_state(path), 0700, 0700), 0);
}

static void assert_own_path_refuses(void) { assert_refuses(".exclusive/db/mount"); }

static void test_a_path_refuses_without_seals(void **state)
{
    host.lacks_seals = true;
    json_decref(own_mounts_path(host.state, "db"));
    assert_own_path_refuses();
    attach("1");
    assert_int_equal(access(in_state(".exclusive/db/mount"), F_OK), 0);
    assert_false(replies(SHARING, "/VolumeDriver.Unmount", "Err", ""));
    sweep(1);
    assert_own_path_refuses();
}

static void test_a_path_refuses_after_a_crash_without_seals(void **state)
{
    host.lacks_seals = true;
    attach("1");
    file_remove_tree(in_state(".memory"));
    assert_own_path_refuses();
}

static void test_the_other_paths_are_blocked_without_seals(void **state)
{
    assert_int_equal(file_make_directories(in_state(HOST_POINT "/volumes/db"), 0700, 0700), 0);
    host.lacks_seals = true;
    assert_true(replies(SHARING, "/VolumeDriver.Path", "Mountpoint", HOST_PATH));
    assert_refuses(HOST_POINT "/volumes/db");
    assert_int_equal(access(in_state(HOST_POINT "/volumes+local/db"), F_OK), 0);
    assert_false(replies(SHARING, "/Plugin.Activate", "Err", ""));
    host.is_silent = true;
    assert_true(replies(SHARING, "/VolumeDriver.Mount", "Mountpoint", "/.pending/db:1"));
    assert_refuses(".pending/db:1/files");
}

static void test_an_unguarded_path_is_not_reported(void **state)
{
    host.lacks_seals = host.is_at_top = true;
    assert_true(replies(SHARING, "/VolumeDriver.Path", "Err", "chattr +i"));
    host.is_at_top = false;
    host.lacks_blocks = true;
    assert_true(replies(SHARING, "/VolumeDriver.Mount", "Err", "chattr +i"));
    assert_false(replies(SHARING, "/VolumeDriver.Get", "Err", "")); /* Docker would create a local volume. */
    assert_own_path_refuses();
}

static void test_local_files_are_neither_hidden_nor_deleted(void **state)
{
    assert_int_equal(file_make_directories(in_state(".exclusive/db/mount/table"), 0700, 0700), 0);
    for (int i = 0; i < 2; i++) assert_true(replies(SHARING, "/VolumeDriver.Mount", "Err", "/db+local;"));
    assert_int_equal(host.mounts, 0);
    assert_int_equal(access(in_state("db+local/table"), F_OK), 0);
    assert_int_equal(file_remove_tree(in_state("db+local")), 0);
    attach("1");
}

static void test_podman_keeps_its_mount_without_a_container(void **state)
{
    attach(OWN_MOUNTS_PODMAN);
    assert_int_equal(file_replace(in_state(".exclusive/db/idle"), slice_str(""), 0600), 0); /* A container has run. */
    sweep(MANY_SWEEPS);
    assert_string_not_equal(host.point, "");
    assert_int_equal(host.mounts, 1);
    assert_false(replies(SHARING, "/VolumeDriver.Unmount", "Err", ""));
    assert_string_equal(host.point, "");
}

static void test_podman_gets_a_new_mount_once_the_volume_stays_free(void **state)
{
    attach(OWN_MOUNTS_PODMAN);
    host.is_dead = true;
    for (int i = 0; i < MANY_SWEEPS; i++) {
        host.is_held_elsewhere = i % 2;
        sweep(1);
    }
    assert_int_equal(host.mounts, 1);
    host.is_held_elsewhere = false;
    sweep(MANY_SWEEPS);
    assert_int_equal(host.mounts, 2);
}

static void test_a_reboot_ends_podmans_use(void **state)
{
    attach(OWN_MOUNTS_PODMAN);
    host.point[0] = '\0';
    protocol_start(&host.protocol);
    sweep(MANY_SWEEPS);
    assert_int_equal(host.mounts, 1);
    assert_int_not_equal(access(in_state(".exclusive/db"), F_OK), 0);
}

static void test_an_engine_that_has_given_up_holds_nothing(void **state)
{
    int ends[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    close(ends[1]);
    host.connection = ends[0];
    host.user = OWN_MOUNTS_PODMAN;
    assert_true(replies(SHARING, "/VolumeDriver.Mount", "Err", "stopped waiting"));
    assert_string_equal(host.point, "");
    close(ends[0]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_an_engine_must_see_the_mount, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_refusal_leaves_the_mount_to_its_user, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_whoever_follows_a_link_must_see_the_mount, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_every_reported_path_is_sealed, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_path_refuses_without_seals, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_path_refuses_after_a_crash_without_seals, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_the_other_paths_are_blocked_without_seals, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_an_unguarded_path_is_not_reported, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_local_files_are_neither_hidden_nor_deleted, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_podman_keeps_its_mount_without_a_container, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_podman_gets_a_new_mount_once_the_volume_stays_free, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_reboot_ends_podmans_use, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_an_engine_that_has_given_up_holds_nothing, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
