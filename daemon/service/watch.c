/* watch.c - the children that survey, start and watch the units of a service. See children.h. */
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "base/format.h"
#include "base/scoped.h"
#include "daemon/service/children.h"
#include "util/file.h"
#include "util/now.h"

#define STATE_PROPERTIES                                                                                               \
    "ActiveState,SubState,Result,NRestarts,Job,ConditionResult,ConditionTimestampMonotonic,"                           \
    "InactiveExitTimestampMonotonic,ConsistsOf,BoundBy"
#define STAMPS "/var/lib/systemd/timers"

enum { GLANCE_MS = 50, ROUND_MS = 1000, SURVEY_MS = 180000, START_TRIES = 10, FILE_MODE = 0644, DIRECTORY_MODE = 0755 };

static uint64_t now_us(void) { return now_ns(CLOCK_MONOTONIC) / NS_PER_US; }

/* ---- the survey ---- */

static bool are_bound(const struct service_setup *s, const struct service_units *u)
{
    for (size_t i = 0; i < u->all.n; i++) {
        SCOPED_UNITS wholes = units_words(u->shown, i, "PartOf");
        if (!unit_list_has(&wholes, units_target(s->name).text)) return false;
    }
    return true;
}

/* The generator cannot bind the parts of a unit, nor a unit that another generator ties. The `first` survey of a child
 * also reloads for a child that was killed after it had written a drop-in. */
static int bind_units(const struct service_setup *s, const struct service_units *u, bool is_first)
{
    const int bound = roles_bind(u, s->name, RUNTIME_UNIT_DIRECTORY), counted = roles_count_failures(u, s->name);
    if (bound < 0 || counted < 0)
        return fail(EXIT_FAILED, "cannot write the drop-ins of the units: %s", err_text(bound < 0 ? bound : counted));
    const bool must_reload = bound || counted || (is_first && !are_bound(s, u));
    for (unsigned tries = 0; must_reload && !units_control("daemon-reload", NULL); tries++) {
        if (tries == START_TRIES) return EXIT_FAILED;
        pause_ms(ROUND_MS);
    }
    return EXIT_OK;
}

/* Finds the units, binds them, and publishes their description, which it leaves in `text`. systemd does not reply while
 * it executes itself again. */
static int survey(const struct service_setup *s, struct child_news *news, struct service_units *u, struct buf *text)
{
    const bool is_first = !u->roles;
    while (!roles_find_tied(u, s->name, s->settings.v[SERVICE_STARTS])) pause_ms(ROUND_MS);
    settings_describe(&s->settings, u, text);
    /* A machine without units would keep the volume from those that have some. */
    if (!u->tied && is_first)
        return fail(EXIT_USAGE, "no service is tied to this volume; run `quorumfs service add %s UNIT`", s->name);
    const int err = file_replace(runtime_file(s, "description").path, buf_slice(text), FILE_MODE);
    if (err) return fail(EXIT_FAILED, "cannot write to %s: %s", s->runtime, err_text(err));
    news->has_surveyed = true;
    return bind_units(s, u, is_first);
}

int child_guard(const struct service_setup *s, struct child_news *news)
{
    struct service_units units = {0};
    SCOPED_BUF text = {0};
    int code = survey(s, news, &units, &text);
    for (size_t i = 0; !code && i < s->points.n; i++) code = point_cover(s->points.v[i], true);
    roles_free(&units);
    return code;
}

/* Units change with a reload. The ids of users change without notice. */
static bool needs_survey(enum units_news heard, uint64_t *surveyed_at)
{
    if (heard != UNITS_RELOADED && now_us() < *surveyed_at + SURVEY_MS * (NS_PER_MS / NS_PER_US)) return false;
    *surveyed_at = now_us();
    return true;
}

int child_survey(const struct service_setup *s, struct child_news *news)
{
    struct service_units units = {0};
    struct buf text = {0};
    uint64_t surveyed_at = 0;
    for (int manager = -1;; pause_ms(ROUND_MS)) {
        if (!needs_survey(units_await(&manager, s->manager_runtime, SURVEY_MS), &surveyed_at)) continue;
        survey(s, news, &units, &text);
        /* `systemctl enable --now` starts a new part before it is bound. */
        if (units.all.n) units_try("stop --no-block", &units.all);
    }
}

/* ---- timers ---- */

/* A timer with Persistent= catches up on the runs that it has missed since the time of its stamp. The volume has the
 * newest stamp in an attribute, or a machine would repeat a job that another one has run meanwhile. */
static void share_stamp(const struct service_setup *s, const char *timer, bool restores)
{
    SCOPED_TEXT stamp = str_printf(STAMPS "/stamp-%s", timer), attribute = str_printf("user.quorumfs.timer.%s", timer);
    char text[sizeof "18446744073709551615"] = "";
    struct stat st;
    const bool has_stamp = stat(stamp, &st) == 0;
    if (!has_stamp && !restores) return;
    getxattr(s->root, attribute, text, sizeof text - 1);
    const struct timespec shared = {.tv_sec = (time_t)atoll(text)};
    if (has_stamp && st.st_mtime >= shared.tv_sec) {
        /* The stamp may be a fraction of a second after the moment at which the timer was due. */
        snprintf(text, sizeof text, "%lld", (long long)st.st_mtime + 1);
        setxattr(s->root, attribute, text, strlen(text), 0);
    } else if (restores && shared.tv_sec) {
        file_make_directories(STAMPS, DIRECTORY_MODE, DIRECTORY_MODE);
        mknod(stamp, S_IFREG | FILE_MODE, 0);
        const struct timespec time = {.tv_sec = shared.tv_sec - 1, .tv_nsec = NS_PER_S - 1};
        utimensat(AT_FDCWD, stamp, (struct timespec[]){time, time}, 0);
    }
}

static void share_stamps(const struct service_setup *s, const struct unit_list *units, bool restores)
{
    for (size_t i = 0; i < units->n && !runtime_has(s, "frozen"); i++)
        if (unit_is(units->v[i], ".timer")) share_stamp(s, units->v[i], restores);
}

/* ---- watching ---- */

struct watch {
    const struct service_setup *setup;
    struct child_news *news;
    struct service_units units;
    struct buf description;
    struct unit_list lasting; /* These have been active since the start. */
    struct unit_list counted; /* `strikes` has an item for each of these. */
    struct contender_strikes *strikes;
    uint64_t began_at; /* of the start, or 0 if another process has made that */
    uint64_t caught_up_at;
    unsigned calm_rounds;
    bool has_started;
};

/* What one round has found. */
struct round {
    char *shown;
    struct unit_list skipped; /* while the service was frozen */
    bool is_changing, is_paused, is_deactivating, has_lasting;
    char warning[KV_SERVICE_TEXT_MAX + 1];
};

static uint64_t number_of(const struct round *r, size_t unit, const char *property)
{
    return (uint64_t)atoll(units_value(r->shown, unit, property).text);
}

static bool is_in(const struct round *r, size_t unit, const char *state)
{
    return units_have(r->shown, unit, "ActiveState", state);
}

static bool has_job(const struct round *r, size_t unit) { return !units_have(r->shown, unit, "Job", ""); }

static bool was_skipped_since(const struct round *r, size_t unit, uint64_t time)
{
    return is_in(r, unit, "inactive") && units_have(r->shown, unit, "ConditionResult", "no") &&
           number_of(r, unit, "ConditionTimestampMonotonic") >= time;
}

static uint64_t failures_of(const struct watch *w, const char *unit)
{
    SCOPED_TEXT name = str_printf("failures-%s", unit);
    struct stat st;
    return stat(runtime_file(w->setup, name).path, &st) == 0 ? (uint64_t)st.st_size : 0;
}

static struct contender_strikes *strikes_of(struct watch *w, const char *unit)
{
    for (size_t i = 0; i < w->counted.n; i++)
        if (strcmp(w->counted.v[i], unit) == 0) return &w->strikes[i];
    unit_list_add(&w->counted, unit);
    w->strikes = xrealloc(w->strikes, w->counted.n * sizeof *w->strikes);
    w->strikes[w->counted.n - 1] = (struct contender_strikes){.failures = failures_of(w, unit)};
    return &w->strikes[w->counted.n - 1];
}

/* A worker that ends by design counts as running while systemd replaces it. Only an order gives a stop a job. */
static bool is_being_renewed(struct watch *w, const struct round *r, size_t i)
{
    if (units_have(w->units.shown, i, "Restart", "no") || strikes_of(w, w->units.all.v[i])->strikes) return false;
    if (is_in(r, i, "deactivating")) return !has_job(r, i);
    return is_in(r, i, "activating") &&
           (number_of(r, i, "NRestarts") || strstr(units_value(r->shown, i, "SubState").text, "auto-restart"));
}

static int review_started(struct watch *w, struct round *r, size_t i)
{
    const char *unit = w->units.all.v[i];
    if (is_in(r, i, "failed") && !has_job(r, i))
        return child_give_cause(w->news, "%s has failed (%s)", unit, units_value(r->shown, i, "Result").text);
    /* NRestarts leaves out the restarts that somebody has ordered. */
    if (contender_keeps_failing(strikes_of(w, unit), failures_of(w, unit), now_ns(CLOCK_MONOTONIC)) &&
        number_of(r, i, "NRestarts") > 1)
        return child_give_cause(w->news, "a unit keeps restarting: %s", unit);
    const bool is_up = is_in(r, i, "active") || is_in(r, i, "reloading") || is_being_renewed(w, r, i);
    const bool is_down = is_in(r, i, "inactive") && !has_job(r, i) && !unit_list_has(&r->skipped, unit);
    if (is_down && !w->has_started && w->began_at && i < w->units.tied) {
        if (was_skipped_since(r, i, w->began_at))
            return child_give_cause(w->news, "a condition of %s does not hold", unit);
        if (number_of(r, i, "InactiveExitTimestampMonotonic") < w->began_at)
            return child_give_cause(w->news, "%s has not started", unit);
    }
    if (is_up && w->calm_rounds) unit_list_add(&w->lasting, unit);
    const bool lasts = unit_list_has(&w->lasting, unit);
    r->has_lasting |= lasts;
    r->is_changing |= !is_up && !is_down && (lasts || !w->has_started);
    r->is_paused |= is_down && lasts;
    r->is_deactivating |= !is_up && is_in(r, i, "deactivating");
    return EXIT_OK;
}

static int review_unit(struct watch *w, struct round *r, size_t i)
{
    const char *unit = w->units.all.v[i];
    const enum unit_role role = w->units.roles[i];
    const uint64_t frozen_at = w->news->frozen_at;
    if (role != UNIT_CONNECTION && frozen_at > w->caught_up_at && was_skipped_since(r, i, frozen_at))
        unit_list_add(&r->skipped, unit);
    if (role == UNIT_STARTED) return review_started(w, r, i);
    r->is_deactivating |= is_in(r, i, "deactivating") && has_job(r, i);
    if (role != UNIT_CONNECTION && is_in(r, i, "failed")) snprintf(r->warning, sizeof r->warning, "%s", unit);
    return EXIT_OK;
}

/* A part that appears while the service runs, such as a connection, must be frozen with the rest. */
static void record_units(const struct watch *w, const struct round *r)
{
    SCOPED_UNITS known = {0}, units = {0};
    child_load_units(w->setup, &known);
    unit_list_join(&units, &w->units.all);
    for (size_t i = 0; i < w->units.all.n; i++) {
        SCOPED_UNITS parts = units_words(r->shown, i, "ConsistsOf BoundBy");
        unit_list_join(&units, &parts);
    }
    const size_t count = known.n;
    unit_list_join(&known, &units);
    if (known.n > count) child_save_units(w->setup, &known);
}

/* The start is over after two calm rounds, so a program that exits at once has not run. */
static void conclude(struct watch *w, const struct round *r)
{
    w->calm_rounds = r->is_changing ? 0 : w->calm_rounds + 1;
    w->has_started |= w->calm_rounds > 1;
    w->news->has_reviewed = true;
    w->news->is_deactivating = r->is_deactivating;
    memcpy(w->news->warning, r->warning, sizeof r->warning);
    if (r->is_changing)
        w->news->units = CONTENDER_STARTING;
    else if (w->has_started)
        w->news->units = r->is_paused || !r->has_lasting ? CONTENDER_PAUSED : CONTENDER_RUNNING;
}

/* Returns an exit code, and says whether only a signal of systemd can bring a change. */
static int review(struct watch *w, bool *is_settled)
{
    const bool is_frozen = runtime_has(w->setup, "frozen");
    const uint64_t asked_at = now_us();
    struct round r = {.shown = units_show(&w->units.all, STATE_PROPERTIES)};
    int code = EXIT_OK;
    for (size_t i = 0; r.shown && !code && i < w->units.all.n; i++) code = review_unit(w, &r, i);
    if (r.shown && !code) {
        record_units(w, &r);
        conclude(w, &r);
        if (!is_frozen && (!r.skipped.n || units_control("start --no-block", &r.skipped))) w->caught_up_at = asked_at;
    }
    *is_settled = r.shown && w->calm_rounds > 1 && !r.skipped.n;
    unit_list_free(&r.skipped);
    free(r.shown);
    return code;
}

static int watch_units(struct watch *w)
{
    uint64_t surveyed_at = now_us();
    bool is_settled = false;
    int code = EXIT_OK;
    for (int manager = -1; !code;) {
        pause_ms(ROUND_MS);
        const enum units_news heard = units_await(&manager, w->setup->manager_runtime, is_settled ? SURVEY_MS : 0);
        if (needs_survey(heard, &surveyed_at)) survey(w->setup, w->news, &w->units, &w->description);
        code = review(w, &is_settled);
        if (!code) share_stamps(w->setup, &w->units.all, false);
    }
    return code;
}

/* ---- starting ---- */

static int check_start(const struct watch *w)
{
    const struct service_setup *s = w->setup;
    SCOPED_BUF difference = {0};
    kv_service_compare(settings_description_in(buf_slice(&s->description)),
                       settings_description_in(buf_slice(&w->description)), &difference);
    if (difference.n) return child_give_cause(w->news, "its units have just changed");
    SCOPED_TEXT obstacle = moving_addresses_check(s->addresses, true);
    return obstacle ? child_give_cause(w->news, "%s", obstacle) : child_prepare_points(s, w->news);
}

static int record_start(const struct watch *w)
{
    const struct service_setup *s = w->setup;
    SCOPED_TEXT held = str_printf("%s\n%s\n", s->settings.v[SERVICE_CLUSTER], s->settings.v[SERVICE_VOLUME]);
    groups_apply(&s->groups, &w->units.all, GROUPS_THAW);
    int err = child_save_units(s, &w->units.all);
    w->news->wants_addresses = !err;
    while (!err && !w->news->has_addresses) pause_ms(GLANCE_MS);
    if (!err) err = file_replace(runtime_file(s, "held").path, slice_str(held), FILE_MODE);
    return err ? child_give_cause(w->news, "%s cannot be written: %s", s->runtime, err_text(err)) : EXIT_OK;
}

/* The target alone would also start the jobs of timers, if it wants them. Nothing waits for the start, because systemd
 * drops its connections when it executes itself again. */
static int start_units(struct watch *w)
{
    SCOPED_UNITS started = {0};
    for (size_t i = 0; i < w->units.all.n; i++) {
        strikes_of(w, w->units.all.v[i]);
        const bool is_own = i < w->units.tied || roles_starts_at_boot(&w->units, w->units.all.v[i], false);
        if (is_own && w->units.roles[i] == UNIT_STARTED) unit_list_add(&started, w->units.all.v[i]);
    }
    share_stamps(w->setup, &w->units.all, true);
    w->began_at = now_us();
    for (unsigned tries = 0; tries < START_TRIES; tries++) {
        units_try("reset-failed", &w->units.all);
        if (unit_control("start --job-mode=ignore-dependencies", units_target(w->setup->name).text) &&
            units_control("start --no-block", &started))
            return EXIT_OK;
        pause_ms(ROUND_MS);
    }
    return child_give_cause(w->news, "systemd refuses to start %s", w->units.all.v[0]);
}

/* The child ends with this function, which therefore frees nothing. */
int child_run(const struct service_setup *s, struct child_news *news)
{
    struct watch w = {.setup = s, .news = news};
    int code = survey(s, news, &w.units, &w.description);
    if (news->units == CONTENDER_RUNNING) return watch_units(&w);
    if (code) child_give_cause(news, "its units cannot be prepared");
    if (!code) code = check_start(&w);
    if (!code) code = record_start(&w);
    if (!code) code = start_units(&w);
    return code ? code : watch_units(&w);
}
