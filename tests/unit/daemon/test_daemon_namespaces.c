/* The volume plugin hands out the path of an exclusive volume only to a process that sees the mount there. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/volume/attempt.h"
#include "daemon/volume/protocol.h"
#include "util/file.h"
#include "util/mounts.h"
#include "util/subprocess.h"

enum { DEVICE = 70, FORMER_DEVICE };
/* No process has these ids. The first receives the host's mounts, and the last has kept the copy of an earlier mount.
 */
enum { SHARING = INT_MAX - 2, PRIVATE, STALE };

static struct {
    char state[PATH_MAX], point[PATH_MAX];
    struct mounts_row row;
    struct protocol protocol;
    bool is_silent;
} host;

/* NOLINTBEGIN(clang-diagnostic-reserved-identifier): the linker requires these names */
struct attempt __wrap_attempt_call(const struct driver *d, enum driver_verb verb, const json_t *request, uint64_t ms);
int __wrap_slow_links_mount(struct slow_links *links, const char *point);
int __wrap_subprocess_run(const char *const *argv, const struct subprocess_options *options);
dev_t __wrap_mount_device(const char *point);
void __wrap_mount_abort(const char *point, dev_t device);
int __wrap_mount_ask(const char *point, unsigned ms);
struct mounts __wrap_mounts_read(pid_t process);
void __wrap_mounts_free(struct mounts *mounts);

struct attempt __wrap_attempt_call(const struct driver *d, enum driver_verb verb, const json_t *request, uint64_t ms)
{
    if (host.is_silent) return (struct attempt){DRIVER_SILENT, driver_error("no answer")};
    return (struct attempt){DRIVER_DONE, json_pack("{s{ss ss}}", "Exclusive", "Id", "5", "Source", "cluster:/db")};
}

int __wrap_slow_links_mount(struct slow_links *links, const char *point) { return 0; }

/* The last argument of the mount command is the mount point. */
int __wrap_subprocess_run(const char *const *argv, const struct subprocess_options *options)
{
    while (argv[1]) argv++;
    snprintf(host.point, sizeof host.point, "%s", *argv);
    return 0;
}

dev_t __wrap_mount_device(const char *point) { return strcmp(point, host.point) == 0 ? DEVICE : 0; }
void __wrap_mount_abort(const char *point, dev_t device) { host.point[0] = '\0'; }
int __wrap_mount_ask(const char *point, unsigned ms) { return 0; }

struct mounts __wrap_mounts_read(pid_t process)
{
    host.row = (struct mounts_row){.point = host.point, .device = process == STALE ? FORMER_DEVICE : DEVICE};
    return (struct mounts){.v = &host.row, .n = host.point[0] && process != PRIVATE};
}

void __wrap_mounts_free(struct mounts *mounts) {}
/* NOLINTEND(clang-diagnostic-reserved-identifier) */

static int set_up(void **state)
{
    memset(&host, 0, sizeof host);
    snprintf(host.state, sizeof host.state, "%s/plugin-XXXXXX", getenv("TMPDIR") ? getenv("TMPDIR") : "/tmp");
    assert_non_null(mkdtemp(host.state));
    host.protocol.state = host.state;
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
    json_t *request = json_pack("{ss ss}", "Name", "db", "ID", "1");
    json_t *reply = protocol_call(&host.protocol, caller, call, request);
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
    assert_true(replies(SHARING, "/VolumeDriver.Path", "Mountpoint", "/.exclusive/db/mount"));
    json_decref(protocol_call(&host.protocol, SHARING, "/Plugin.Activate", NULL));
    host.is_silent = true;
    assert_true(replies(SHARING, "/VolumeDriver.Mount", "Mountpoint", "/.pending/db:1"));
    host.is_silent = false;
    assert_int_equal(links->resolve(links->arg, PRIVATE, "db:1", target, sizeof target), -EIO);
    assert_string_equal(host.point, "");
    assert_int_equal(links->resolve(links->arg, SHARING, "db:1", target, sizeof target), 0);
    assert_string_equal(target, host.point);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_an_engine_must_see_the_mount, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_refusal_leaves_the_mount_to_its_user, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_whoever_follows_a_link_must_see_the_mount, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
