/* jobs.c - see jobs.h. */
#include "daemon/service/jobs.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/statfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "base/format.h"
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

__attribute__((format(printf, 2, 3))) static int give_cause(struct job_news *news, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(news->cause, sizeof news->cause, format, args);
    va_end(args);
    return EXIT_FAILED;
}

/* ---- the mount point ---- */

/* After a crash, the mount has no process for a moment, and calls wait for the next one. */
static bool mount_has_ended(const struct service_setup *s)
{
    struct statfs numbers;
    if (bare_point_top(s->point) != TOP_QUORUMFS) return true;
    return !pidfile_holder(runtime_file(s, "mount.pid").path) && statfs(s->point, &numbers) != 0 && errno == ENOTCONN;
}

int job_mount(const struct service_setup *s, struct job_news *news)
{
    if (!news->is_mounted) {
        const struct runtime_file pidfile = runtime_file(s, "mount.pid");
        char *options = str_printf("exclusive,wait=30d%s%s", s->options[0] ? "," : "", s->options);
        char *source = str_printf("%s:%s", s->cluster, s->volume);
        const char *const line[] = {
            program_invocation_name, "mount", "--pidfile", pidfile.path, "-o", options, "--", source, s->point, NULL};
        const int status = subprocess_run(line, NULL);
        free(options);
        free(source);
        if (status) return status == EXIT_USAGE ? EXIT_USAGE : EXIT_FAILED;
        if (file_replace(runtime_file(s, "mounted").path, slice_str(""), FILE_MODE)) return EXIT_FAILED;
        news->is_mounted = true;
    }
    while (!mount_has_ended(s)) pause_ms(WATCH_MS / 2);
    return EXIT_FAILED;
}

int job_unmount(const struct service_setup *s, struct job_news *news)
{
    const struct runtime_file pidfile = runtime_file(s, "mount.pid");
    /* The second signal gives up on open files. */
    const unsigned signals = runtime_has(s, "mounted") && point_abort_mount(s->point) ? 0 : 2;
    unlink(runtime_file(s, "mounted").path);
    for (uint64_t waited_ms = 0; pidfile_holder(pidfile.path); waited_ms += GLANCE_MS) {
        if (waited_ms % GRACE_MS == 0 && waited_ms / GRACE_MS < signals) pidfile_signal(pidfile.path, SIGTERM);
        pause_ms(GLANCE_MS);
    }
    return EXIT_OK;
}

/* ---- starting ---- */

/* The generator cannot bind the parts of a unit, nor a unit that another generator ties. */
static int bind_rest(const struct service_setup *s, const struct unit_list *units)
{
    struct unit_list loose = {0};
    char *shown = units_show(units, "BindsTo");
    for (size_t i = 0; i < units->n; i++) {
        struct unit_list bonds = {0};
        unit_list_parse(&bonds, units_value(shown, i, "BindsTo").text);
        if (!unit_list_has(&bonds, units_target(s->name).text)) unit_list_add(&loose, units->v[i]);
        unit_list_free(&bonds);
    }
    const int written = units_bind(&loose, s->name, "/run/systemd/system");
    unit_list_free(&loose);
    free(shown);
    if (written < 0) return fail(EXIT_FAILED, "cannot bind the units in /run/systemd/system: %s", err_text(written));
    return !written || units_control("daemon-reload", NULL) ? EXIT_OK : EXIT_FAILED;
}

/* The tied units come first in the list. A machine without any would keep the volume from those that have some. */
static int find_units(const struct service_setup *s, struct unit_list *units, size_t *tied)
{
    if (!units_add_tied(units, s->name)) return EXIT_FAILED;
    *tied = units->n;
    if (!units->n)
        return fail(EXIT_USAGE, "no service is tied to this volume; run `quorumfs service add %s UNIT`", s->name);
    return units_add_parts(units) ? bind_rest(s, units) : EXIT_FAILED;
}

int job_guard(const struct service_setup *s, struct job_news *news)
{
    struct unit_list units = {0};
    size_t tied;
    const int code = find_units(s, &units, &tied);
    unit_list_free(&units);
    return code ? code : point_cover(s->point, true);
}

static int check_start(const struct service_setup *s, struct job_news *news)
{
    char *mark = str_printf("%s/" SERVICE_FILLING_MARK, s->point);
    const bool is_incomplete = access(mark, F_OK) == 0;
    free(mark);
    if (is_incomplete) return give_cause(news, "`quorumfs service add` has not finished copying the data");
    char *obstacle = moving_addresses_check(s->addresses, true);
    const int code = obstacle ? give_cause(news, "%s", obstacle) : EXIT_OK;
    free(obstacle);
    return code;
}

static int save_units(const struct service_setup *s, const struct unit_list *units)
{
    struct buf names = {0};
    for (size_t i = 0; i < units->n; i++) buf_printf(&names, "%s\n", units->v[i]);
    const int err = file_replace(runtime_file(s, "units").path, buf_slice(&names), FILE_MODE);
    buf_free(&names);
    return err;
}

static int record_start(const struct service_setup *s, const struct unit_list *units, struct job_news *news)
{
    char *held = str_printf("%s\n%s\n", s->cluster, s->volume);
    int err = save_units(s, units);
    news->wants_addresses = !err;
    while (!err && !news->has_addresses) pause_ms(GLANCE_MS / 2);
    if (!err) err = file_replace(runtime_file(s, "held").path, slice_str(held), FILE_MODE);
    free(held);
    return err ? give_cause(news, "%s cannot be written: %s", s->runtime, err_text(err)) : EXIT_OK;
}

void job_load_units(const struct service_setup *s, struct unit_list *units)
{
    char *names = file_read_text(runtime_file(s, "units").path);
    if (names) unit_list_parse(units, names);
    free(names);
}

/* ---- watching ---- */

struct watch {
    struct unit_list units;
    size_t tied;
    struct unit_list lasting; /* These were active after the start. */
    pid_t starter;
    bool has_started;
};

/* It runs beside the watch, because a unit that keeps restarting may never finish its start. */
static pid_t start_units(const struct service_setup *s, const struct watch *w)
{
    const pid_t starter = subprocess_fork(SIGKILL);
    if (starter) return starter;
    struct unit_list first = {0};
    unit_list_add(&first, units_target(s->name).text);
    for (size_t i = 0; i < w->tied; i++) unit_list_add(&first, w->units.v[i]);
    _exit(!units_control("start", &first));
}

static bool has_value(const char *shown, size_t unit, const char *property, const char *value)
{
    return strcmp(units_value(shown, unit, property).text, value) == 0;
}

static int review_units(struct watch *w, const char *shown, struct job_news *news)
{
    const bool is_first = !w->has_started && !w->starter;
    bool is_changing = w->starter != 0, is_paused = false, is_deactivating = false;
    uint64_t restarts = 0;
    for (size_t i = 0; i < w->units.n; i++) {
        const char *unit = w->units.v[i];
        if (has_value(shown, i, "ActiveState", "failed"))
            return give_cause(news, "%s has failed (%s)", unit, units_value(shown, i, "Result").text);
        if (is_first && i < w->tied && has_value(shown, i, "ConditionResult", "no"))
            return give_cause(news, "a condition of %s does not hold", unit);
        const bool is_inactive = has_value(shown, i, "ActiveState", "inactive");
        const bool is_stopping = has_value(shown, i, "ActiveState", "deactivating");
        const bool is_busy = is_stopping || has_value(shown, i, "ActiveState", "activating");
        if (is_first && has_value(shown, i, "ActiveState", "active")) unit_list_add(&w->lasting, unit);
        const bool matters = !w->has_started || unit_list_has(&w->lasting, unit);
        is_changing |= matters && (is_busy || (is_inactive && !has_value(shown, i, "Job", "")));
        is_paused |= is_inactive && unit_list_has(&w->lasting, unit);
        is_deactivating |= is_stopping;
        restarts += (uint64_t)atoll(units_value(shown, i, "NRestarts").text);
    }
    w->has_started |= !is_changing;
    news->restarts = restarts;
    news->is_deactivating = is_deactivating;
    news->units = is_changing ? CONTENDER_STARTING : is_paused || !w->lasting.n ? CONTENDER_PAUSED : CONTENDER_RUNNING;
    return EXIT_OK;
}

/* A part that appears while the service runs, such as a new cluster of PostgreSQL, must be frozen with the rest. */
static void record_new_parts(const struct service_setup *s, const struct watch *w, const char *shown)
{
    struct unit_list units = {0};
    job_load_units(s, &units);
    const size_t known = units.n;
    for (size_t i = 0; i < w->units.n; i++) unit_list_parse(&units, units_value(shown, i, "ConsistsOf").text);
    if (known && units.n > known) save_units(s, &units);
    unit_list_free(&units);
}

/* The start counts as over one round after systemctl has returned, so a program that exits at once has not run. */
static int watch_units(const struct service_setup *s, struct watch *w, struct job_news *news)
{
    int code = EXIT_OK, status = 0;
    while (!code) {
        pause_ms(WATCH_MS);
        char *shown = units_show(&w->units, "ActiveState,Result,ConditionResult,NRestarts,Job,ConsistsOf");
        record_new_parts(s, w, shown);
        if (shown) code = review_units(w, shown, news);
        free(shown);
        if (!code && status) code = give_cause(news, "%s has not started", w->units.v[0]);
        if (w->starter && waitpid(w->starter, &status, WNOHANG) > 0) w->starter = 0;
    }
    return code;
}

int job_run(const struct service_setup *s, struct job_news *news)
{
    struct watch w = {0};
    if (news->units == CONTENDER_RUNNING) {
        job_load_units(s, &w.units);
        return watch_units(s, &w, news);
    }
    int code = find_units(s, &w.units, &w.tied);
    if (code) give_cause(news, "its units cannot be prepared");
    if (!code) code = check_start(s, news);
    if (!code) code = record_start(s, &w.units, news);
    if (code) return code;
    units_freeze(s->groups, &w.units, false);
    units_try("reset-failed", &w.units);
    w.starter = start_units(s, &w);
    return w.starter < 0 ? give_cause(news, "no process can be started") : watch_units(s, &w, news);
}

/* ---- stopping ---- */

/* It waits for a reply of systemd, or units that were never stopped would be thawed, or run beside their successor. */
static bool are_down(const struct unit_list *units)
{
    char *shown;
    while (!(shown = units_show(units, "ActiveState"))) pause_ms(WATCH_MS);
    bool is_down = true;
    for (size_t i = 0; is_down && i < units->n; i++)
        is_down = has_value(shown, i, "ActiveState", "inactive") || has_value(shown, i, "ActiveState", "failed");
    free(shown);
    return is_down;
}

/* The list includes the units that were tied or untied while the service ran. */
static struct unit_list begin_stop(const struct service_setup *s)
{
    struct unit_list units = {0};
    unlink(runtime_file(s, "held").path);
    job_load_units(s, &units);
    units_add_tied(&units, s->name);
    units_add_parts(&units);
    unit_list_add(&units, units_target(s->name).text);
    return units;
}

/* A unit with KillMode=process leaves its other processes running. */
static int end_stop(const struct service_setup *s, struct unit_list *units)
{
    units_try("kill --signal=KILL", units);
    units_freeze(s->groups, units, false);
    unit_list_free(units);
    return EXIT_OK;
}

/* Somebody else's start cancels a stop. */
int job_stop(const struct service_setup *s, struct job_news *news)
{
    struct unit_list units = begin_stop(s);
    for (unsigned tries = 0; tries < STOP_TRIES && !are_down(&units); tries++) units_control("stop", &units);
    return end_stop(s, &units);
}

/* The stop comes first, or systemd would restart the units. The later signals end stop commands that hang. */
int job_kill(const struct service_setup *s, struct job_news *news)
{
    struct unit_list units = begin_stop(s);
    for (unsigned tries = 0; tries < STOP_TRIES && !are_down(&units); tries++) {
        units_try("stop --no-block", &units);
        units_try("kill --signal=KILL", &units);
        units_freeze(s->groups, &units, false);
        for (unsigned waited_ms = 0; waited_ms < GRACE_MS && !are_down(&units); waited_ms += GLANCE_MS)
            pause_ms(GLANCE_MS);
    }
    return end_stop(s, &units);
}
