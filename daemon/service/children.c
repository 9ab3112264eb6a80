/* children.c - the children that mount, unmount, check and stop. See children.h. */
#include "daemon/service/children.h"

#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "base/format.h"
#include "base/scoped.h"
#include "util/bare_point.h"
#include "util/file.h"
#include "util/subprocess.h"

enum { GLANCE_MS = 100, WATCH_MS = 1000, GRACE_MS = 3000, STOP_TRIES = 3, FILE_MODE = 0644 };

struct runtime_file runtime_file(const struct service_setup *s, const char *name)
{
    struct runtime_file file;
    snprintf(file.path, sizeof file.path, "%s/%s", s->runtime, name);
    return file;
}

bool runtime_has(const struct service_setup *s, const char *name)
{
    return access(runtime_file(s, name).path, F_OK) == 0;
}

int child_give_cause(struct child_news *news, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(news->cause, sizeof news->cause, format, args);
    va_end(args);
    return EXIT_FAILED;
}

void child_load_units(const struct service_setup *s, struct unit_list *units)
{
    SCOPED_TEXT names = file_read_text(runtime_file(s, "units").path);
    if (names) unit_list_parse(units, names);
}

int child_save_units(const struct service_setup *s, const struct unit_list *units)
{
    SCOPED_BUF names = {0};
    for (size_t i = 0; i < units->n; i++) buf_printf(&names, "%s\n", units->v[i]);
    return file_replace(runtime_file(s, "units").path, buf_slice(&names), FILE_MODE);
}

void child_apply(const struct service_setup *s, enum groups_action action)
{
    SCOPED_UNITS units = {0};
    child_load_units(s, &units);
    groups_apply(&s->groups, &units, action);
}

int child_check(const struct service_setup *s, struct child_news *news)
{
    const char *const line[] = {"sh", "-c", s->settings.v[SERVICE_CHECK], NULL};
    prctl(PR_SET_CHILD_SUBREAPER, 1); /* Its processes can then be found if it takes too long. */
    return subprocess_run(line, &(struct subprocess_options){.output = SUBPROCESS_NULL}) ? EXIT_FAILED : EXIT_OK;
}

/* ---- the mount points ---- */

static bool are_mounted(const struct service_setup *s, const struct child_news *news)
{
    for (size_t i = 0; news->wants_addresses && i < s->points.n; i++)
        if (bare_point_top(s->points.v[i]) != TOP_QUORUMFS) return false;
    return bare_point_top(s->root) == TOP_QUORUMFS;
}

/* After a crash, the mount has no process for a moment, and calls wait for the next one. */
static bool is_disconnected(const struct service_setup *s)
{
    struct statfs numbers;
    return !pidfile_holder(runtime_file(s, "mount.pid").path) && statfs(s->root, &numbers) != 0 && errno == ENOTCONN;
}

static int mount_volume(const struct service_setup *s)
{
    const struct runtime_file pidfile = runtime_file(s, "mount.pid");
    const char *given = s->settings.v[SERVICE_OPTIONS];
    SCOPED_TEXT options = str_printf("exclusive,wait=30d%s%s", given[0] ? "," : "", given);
    SCOPED_TEXT source = str_printf("%s:%s", s->settings.v[SERVICE_CLUSTER], s->settings.v[SERVICE_VOLUME]);
    const char *const line[] = {
        program_invocation_name, "mount", "--pidfile", pidfile.path, "-o", options, "--", source, s->root, NULL};
    if (s->points.n > 1) file_make_directories(s->root, S_IRWXU, S_IRWXU);
    const int status = subprocess_run(line, NULL);
    if (status) return status == EXIT_USAGE ? EXIT_USAGE : EXIT_FAILED;
    return file_replace(runtime_file(s, "mounted").path, slice_str(""), FILE_MODE) ? EXIT_FAILED : EXIT_OK;
}

int child_mount(const struct service_setup *s, struct child_news *news)
{
    const int code = news->is_mounted ? EXIT_OK : mount_volume(s);
    if (code) return code;
    news->is_mounted = true;
    struct pollfd table = {.fd = open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC), .events = POLLPRI};
    for (bool has_changed = true; (!has_changed || are_mounted(s, news)) && !is_disconnected(s);)
        has_changed = poll(&table, 1, WATCH_MS) != 0 || table.fd < 0;
    return EXIT_FAILED;
}

static bool volume_has(const struct service_setup *s, const char *name)
{
    SCOPED_TEXT path = str_printf("%s/%s", s->root, name);
    return access(path, F_OK) == 0;
}

/* The directory is opened first, because a link in the volume must not decide what is mounted. */
static int bind_directory(const struct service_setup *s, const char *given, const char *point, struct child_news *news)
{
    SCOPED_TEXT name = point_directory(given), path = str_printf("%s/%s", s->root, name);
    SCOPED_TEXT staged = str_printf("%s/" SERVICE_STAGING "/%s", s->root, name);
    if (access(path, F_OK) != 0) rename(staged, path);
    const int fd = open(path, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) return child_give_cause(news, "the volume has no directory %s for the mount point %s", name, given);
    SCOPED_TEXT source = str_printf("/proc/self/fd/%d", fd);
    const int err = mount(source, point, NULL, MS_BIND, NULL) == 0 ? 0 : -errno;
    close(fd);
    return err ? child_give_cause(news, "%s cannot be mounted: %s", point, err_text(err)) : EXIT_OK;
}

int child_prepare_points(const struct service_setup *s, struct child_news *news)
{
    SCOPED_UNITS given = settings_points(&s->settings);
    int code = EXIT_OK;
    if (volume_has(s, SERVICE_FILLING_MARK))
        return child_give_cause(news, "`quorumfs service add` has not finished copying the data");
    if (s->points.n == 1 && volume_has(s, SERVICE_STAGING))
        return child_give_cause(news, "`quorumfs service add` has begun to give the volume several mount points");
    for (size_t i = 0; !code && s->points.n > 1 && i < s->points.n; i++)
        code = bind_directory(s, given.v[i], s->points.v[i], news);
    return code;
}

int child_unmount(const struct service_setup *s, struct child_news *news)
{
    const struct runtime_file pidfile = runtime_file(s, "mount.pid");
    const bool is_own = runtime_has(s, "mounted");
    for (size_t i = 0; is_own && s->points.n > 1 && i < s->points.n; i++)
        if (bare_point_top(s->points.v[i]) == TOP_QUORUMFS) umount2(s->points.v[i], MNT_DETACH | UMOUNT_NOFOLLOW);
    /* The second signal gives up on open files. */
    const unsigned signals = is_own && point_abort_mount(s->root) ? 0 : 2;
    unlink(runtime_file(s, "mounted").path);
    for (uint64_t waited_ms = 0; pidfile_holder(pidfile.path); waited_ms += GLANCE_MS) {
        if (waited_ms % GRACE_MS == 0 && waited_ms / GRACE_MS < signals) pidfile_signal(pidfile.path, SIGTERM);
        pause_ms(GLANCE_MS);
    }
    for (size_t i = 0; is_own && i < s->points.n; i++) point_cover(s->points.v[i], false);
    return EXIT_OK;
}

/* ---- stopping ---- */

/* It waits for a reply of systemd, or units that were never stopped could run beside their successor. */
static bool are_down(const struct unit_list *units)
{
    char *shown;
    while (!(shown = units_show(units, "ActiveState"))) pause_ms(WATCH_MS);
    bool is_down = true;
    for (size_t i = 0; is_down && i < units->n; i++)
        is_down = units_have(shown, i, "ActiveState", "inactive") || units_have(shown, i, "ActiveState", "failed");
    free(shown);
    return is_down;
}

/* The list includes the units that were tied or untied while the service ran. */
static struct unit_list begin_stop(const struct service_setup *s)
{
    struct unit_list units = {0};
    struct service_units now = {0};
    unlink(runtime_file(s, "held").path);
    child_load_units(s, &units);
    roles_find_tied(&now, s->name, "");
    unit_list_join(&units, &now.all);
    unit_list_add(&units, units_target(s->name).text);
    roles_free(&now);
    return units;
}

/* systemctl also reaches the units of a machine that has no control groups of version 2. */
static void kill_units(const struct service_setup *s, const struct unit_list *units)
{
    groups_apply(&s->groups, units, GROUPS_KILL);
    groups_apply(&s->groups, units, GROUPS_THAW);
    if (!s->groups.path) units_try("kill --signal=KILL", units);
}

/* Somebody else's start cancels a stop. A unit with KillMode=process leaves its other processes running. */
int child_stop(const struct service_setup *s, struct child_news *news)
{
    SCOPED_UNITS units = begin_stop(s);
    for (unsigned tries = 0; tries < STOP_TRIES && !are_down(&units); tries++) units_control("stop", &units);
    kill_units(s, &units);
    return EXIT_OK;
}

/* The first request keeps systemd from restarting the units. Nothing waits for it before they are dead and thawed,
 * because it may hang on a frozen group. The later kills end stop commands that hang. */
int child_kill(const struct service_setup *s, struct child_news *news)
{
    unlink(runtime_file(s, "held").path);
    child_apply(s, GROUPS_FREEZE);
    unit_request_stop(units_target(s->name).text);
    child_apply(s, GROUPS_KILL);
    child_apply(s, GROUPS_THAW);
    SCOPED_UNITS units = begin_stop(s);
    for (unsigned tries = 0; tries < STOP_TRIES && !are_down(&units); tries++) {
        units_try("stop --no-block", &units);
        kill_units(s, &units);
        for (unsigned waited_ms = 0; waited_ms < GRACE_MS && !are_down(&units); waited_ms += GLANCE_MS)
            pause_ms(GLANCE_MS);
    }
    kill_units(s, &units);
    return EXIT_OK;
}
