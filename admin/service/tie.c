/* tie.c - see tie.h. */
#include "admin/service/tie.h"

#include <libgen.h>
#include <unistd.h>

#include "admin/monitor/services.h"
#include "admin/service/fill.h"
#include "admin/service/outside.h"
#include "admin/service/points.h"
#include "base/format.h"
#include "base/scoped.h"
#include "util/bare_point.h"
#include "util/file.h"
#include "util/listing.h"
#include "util/text.h"

enum { DIRECTORY_MODE = 0755, FILE_MODE = 0644, POLL_MS = 200 };

static char *settings_path(const char *name)
{
    return str_printf(UNIT_DIRECTORY "/%s.d/add.conf", units_contender(name).text);
}

static int check_manager(const char *verb)
{
    if (geteuid() != 0) return fail(EXIT_FAILED, "only root can run `quorumfs service %s`", verb);
    return access("/run/systemd/system", F_OK) == 0 ? EXIT_OK : fail(EXIT_FAILED, "this machine does not run systemd");
}

/* Those that are `kept` may be NULL. */
static void uncover(const struct service_settings *settings, const struct unit_list *kept)
{
    SCOPED_UNITS given = settings_points(settings), points = points_resolve(&given);
    for (size_t i = 0; i < points.n; i++)
        if (!kept || !unit_list_has(kept, points.v[i])) bare_point_release(points.v[i], BARE_HIDING);
}

/* ---- add ---- */

static int stop_contender(const struct service_plan *p)
{
    const char *name = p->request->name;
    SCOPED_BUF text = {0}, difference = {0};
    kv_service_compare(settings_describe(&p->former, p->former_units, &text), p->own, &difference);
    if (p->is_held && !difference.n && strcmp(p->former.v[SERVICE_CLUSTER], p->settings.v[SERVICE_CLUSTER]) == 0 &&
        strcmp(p->former.v[SERVICE_CHECK], p->settings.v[SERVICE_CHECK]) == 0)
        return EXIT_OK;
    if (p->is_held)
        return fail(EXIT_FAILED, "the service runs on this machine; first run `quorumfs service move %s`, or stop it",
                    name);
    if (!unit_control("disable --quiet --no-reload --now", units_contender(name).text)) return EXIT_FAILED;
    uncover(&p->former, &p->resolved);
    return EXIT_OK;
}

static int make_parent(const char *path)
{
    SCOPED_TEXT parent = str_printf("%s", path);
    return file_make_directories(dirname(parent), DIRECTORY_MODE, DIRECTORY_MODE);
}

/* `systemctl add-wants` refuses a generated unit. */
static int link_unit(const struct service_plan *p, size_t unit)
{
    SCOPED_TEXT path =
        str_printf(UNIT_DIRECTORY "/%s.wants/%s", units_target(p->request->name).text, p->units.all.v[unit]);
    int err = make_parent(path);
    if (!err && symlink(units_value(p->units.shown, unit, "FragmentPath").text, path) != 0 && errno != EEXIST)
        err = -errno;
    return err ? err : file_sync_parent(path);
}

static int write_files(const struct service_plan *p)
{
    const char *name = p->request->name;
    const struct unit_list tied = {p->units.all.v, p->units.tied}, *former = &p->former_units->all;
    SCOPED_TEXT path = settings_path(name);
    SCOPED_BUF text = {0};
    buf_printf(&text, "# `quorumfs service add` replaces this file.\n[Service]\n");
    settings_print(&p->settings, &text);
    int err = make_parent(path);
    if (!err) err = file_replace(path, buf_slice(&text), FILE_MODE);
    for (size_t i = 0; !err && i < tied.n; i++) err = link_unit(p, i);
    for (size_t i = 0; !err && i < former->n; i++)
        if (!unit_list_has(&tied, former->v[i]))
            roles_untie(former->v[i], name, unit_list_has(&p->units.all, former->v[i]));
    return err ? err : roles_bind(&p->units, name, UNIT_DIRECTORY);
}

static int install(const struct service_plan *p)
{
    struct service_settings loaded = {0};
    const int err = write_files(p);
    if (err < 0) return fail(EXIT_FAILED, "cannot write to " UNIT_DIRECTORY ": %s", err_text(err));
    if (!units_control("daemon-reload", NULL)) return EXIT_FAILED;
    settings_from_unit(&loaded, p->request->name);
    const char *overridden = settings_difference(&loaded, &p->settings);
    settings_free(&loaded);
    if (!overridden) return EXIT_OK;
    return fail(EXIT_FAILED, "another file sets %s=; remove that with `systemctl edit %s`, and repeat this command",
                overridden, units_contender(p->request->name).text);
}

/* The units are bound by now, so no timer, socket or user can start them on the local files. */
static int move_data(const struct service_plan *p, const struct fill *fill)
{
    if (!units_control("stop", &p->units.all)) return EXIT_FAILED;
    const int code = fill_volume(fill);
    if (code)
        notice("the units are stopped; correct the cause and repeat this command%s%s%s",
               p->stored.n ? "" : ", or undo it with `quorumfs service remove ", p->stored.n ? "" : p->request->name,
               p->stored.n ? "" : "`");
    return code;
}

/* A new service with one mount point can do without a description. It gets one once an admin's machine runs it. */
static int describe(const struct service_plan *p)
{
    const char *name = p->request->name;
    int err = orders_fetch(p->orders, p->settings.v[SERVICE_VOLUME]);
    const bool has_others = p->orders->service.count > 1;
    if (!err) err = orders_describe(p->orders, p->own);
    const bool is_optional = !p->wanted.settings.n && !p->request->replaces && p->points.n == 1;
    if (is_optional && (err == -EACCES || err == -EOPNOTSUPP || err == -ESRCH)) return EXIT_OK;
    if (err) return orders_fail(p->orders, err, name);
    if (has_others && p->wanted.settings.n)
        notice("the description has changed; run `quorumfs service add %s` on the other machines", name);
    return EXIT_OK;
}

static int start_contender(const struct service_plan *p)
{
    for (size_t i = 0; i < p->units.tied; i++) roles_starts_at_boot(&p->units, p->units.all.v[i], true);
    return unit_control("enable --quiet --now", units_contender(p->request->name).text) ? EXIT_OK : EXIT_FAILED;
}

static int await_service(const struct service_plan *p, const struct kv_service_machine *own)
{
    const char *name = p->request->name;
    const struct kv_service *s = &p->orders->service;
    for (const struct kv_service_machine *m = s->machines; !own->has_check && m < s->machines + s->count; m++) {
        if (!m->has_check) continue;
        notice("%s has a --check for this service, and this machine has none", text_show(m->host).text);
        break;
    }
    if (p->completes) return orders_start(p->orders, p->settings.v[SERVICE_VOLUME]);
    if (!s->is_stopped && kv_service_state(s) != KV_SERVICE_HELD) return orders_await_start(p->orders);
    return printf("this machine waits for %s\n", name) < 0;
}

static int await_contender(const struct service_plan *p)
{
    const char *name = p->request->name;
    const struct kv_service *s = &p->orders->service;
    for (unsigned waited_ms = 0; waited_ms < SERVICE_CALL_MS; waited_ms += POLL_MS) {
        const int err = orders_fetch(p->orders, p->settings.v[SERVICE_VOLUME]);
        if (err) return orders_fail(p->orders, err, name);
        const struct kv_service_machine *own = kv_service_find(s, service_machine_id(name));
        if (own && own->session) return await_service(p, own);
        if (s->is_standby) return puts("this machine starts the service once its cluster is promoted") < 0;
        pause_ms(POLL_MS);
    }
    return fail(EXIT_FAILED, "this machine has not reported to the cluster; see `journalctl -u %s`",
                units_contender(name).text);
}

/* A program that was not running before shows only now where it writes. The description then keeps the service from
 * every machine, because another one would serve its own files. */
static int refuse_late_data(struct service_plan *p)
{
    SCOPED_TEXT directory = outside_find(p, OUTSIDE_USED);
    SCOPED_BUF settings = {0};
    if (!directory) return EXIT_OK;
    put_bytes(&settings, p->own.settings);
    buf_printf(&settings, "outside %s\n", directory);
    const int err = orders_describe(p->orders, (struct kv_service_description){buf_slice(&settings), p->own.parts});
    p->is_held = err || orders_stop(p->orders, p->settings.v[SERVICE_VOLUME]);
    p->wanted = p->own;
    return outside_refuse(p, directory);
}

static int add(struct service_plan *p)
{
    struct fill fill = {.name = p->request->name,
                        .cluster = p->settings.v[SERVICE_CLUSTER],
                        .volume = p->settings.v[SERVICE_VOLUME],
                        .points = &p->points,
                        .resolved = &p->resolved,
                        .stored = &p->stored};
    int code = fill_prepare(p->orders, &fill);
    if (!code) code = stop_contender(p);
    if (code) return code;
    if (!p->request->units.n && !p->defines) service_print_lines(p->own, "");
    fflush(stdout);
    code = install(p);
    if (!code && !p->is_held) code = move_data(p, &fill);
    if (!code && p->defines) code = describe(p);
    if (!code) code = start_contender(p);
    if (!code) code = await_contender(p);
    return !code && p->defines && !p->is_held ? refuse_late_data(p) : code;
}

int tie_add(const struct service_request *request)
{
    struct orders orders;
    struct service_units former_units = {0};
    struct service_plan p = {.request = request, .orders = &orders, .former_units = &former_units};
    int code = check_manager("add");
    if (code || !units_control("daemon-reload", NULL)) return EXIT_FAILED;
    if (strcmp(unit_value(units_contender(request->name).text, "LoadState").text, "loaded") != 0)
        return fail(EXIT_FAILED, "systemd lacks the unit quorumfs-volume@.service; install the package of quorumfs");
    settings_from_unit(&p.former, request->name);
    const char *cluster = request->cluster ? request->cluster : p.former.v[SERVICE_CLUSTER];
    code = orders_open(&orders, cluster, request->timeout_ms, request->wait_ms);
    if (!code) {
        code = roles_find_tied(&former_units, request->name, p.former.v[SERVICE_STARTS]) ? plan_make(&p) : EXIT_FAILED;
        if (!code) code = add(&p);
        orders_close(&orders);
    }
    plan_free(&p);
    roles_free(&former_units);
    return code;
}

/* ---- remove ---- */

static int withdraw(const char *name, const struct service_settings *settings)
{
    struct orders o;
    const int code = orders_open(&o, settings->v[SERVICE_CLUSTER], SERVICE_CALL_MS, 0);
    if (code) return code;
    int err = orders_fetch(&o, settings->v[SERVICE_VOLUME]);
    if (!err && !o.service.is_standby) err = orders_report(&o, name, KV_MACHINE_REMOVED);
    const int result = !err || err == -ENODEV ? EXIT_OK : orders_fail(&o, err, name);
    orders_close(&o);
    return result;
}

/* A unit may still have a drop-in from the time when it was a part. */
static void untie(const char *name, struct unit_list *units)
{
    static const char *const places[] = {UNIT_DIRECTORY, RUNTIME_UNIT_DIRECTORY};
    for (size_t i = 0; i < sizeof places / sizeof *places; i++) {
        LISTING(directories, places[i]);
        while (listing_next(&directories)) {
            if (!unit_is(directories.name, ".d")) continue;
            SCOPED_TEXT unit = str_printf("%.*s", (int)(strlen(directories.name) - strlen(".d")), directories.name);
            unit_list_add(units, unit);
        }
    }
    for (size_t i = 0; i < units->n; i++) roles_untie(units->v[i], name, false);
    SCOPED_TEXT path = settings_path(name);
    units_remove_file(path);
}

/* The units stay disabled, because the files that the mount has hidden are out of date. */
int tie_remove(const char *name)
{
    struct service_units units = {0};
    struct service_settings settings = {0};
    int code = check_manager("remove");
    if (code) return code;
    settings_from_unit(&settings, name);
    if (!roles_find_tied(&units, name, "")) code = EXIT_FAILED;
    if (!code && !units.tied) code = fail(EXIT_FAILED, "this machine has no service '%s'", name);
    if (!code && !unit_control("disable --quiet --now", units_contender(name).text)) code = EXIT_FAILED;
    if (!code) code = withdraw(name, &settings);
    for (size_t i = 0; !code && i < units.all.n; i++) roles_starts_at_boot(&units, units.all.v[i], true);
    if (!code) untie(name, &units.all);
    if (!code) uncover(&settings, NULL);
    if (!code && !units_control("daemon-reload", NULL)) code = EXIT_FAILED;
    if (!code)
        notice("the volume %s is kept; the units remain stopped here, because %s lacks whatever the service has "
               "written to the volume",
               settings.v[SERVICE_VOLUME], settings.v[SERVICE_MOUNTPOINT]);
    roles_free(&units);
    settings_free(&settings);
    return code;
}

void tie_remove_all(const char *cluster)
{
    SCOPED_UNITS names = roles_services();
    for (size_t i = 0; i < names.n; i++) {
        struct service_settings settings = {0};
        settings_from_unit(&settings, names.v[i]);
        if (strcmp(settings.v[SERVICE_CLUSTER], cluster) == 0) tie_remove(names.v[i]);
        settings_free(&settings);
    }
}

int tie_cover(const char *name)
{
    struct service_settings settings = {0};
    settings_from_unit(&settings, name);
    SCOPED_UNITS given = settings_points(&settings), points = points_resolve(&given);
    int code = EXIT_OK;
    for (size_t i = 0; i < points.n; i++)
        if (point_cover(points.v[i], false)) code = EXIT_FAILED;
    settings_free(&settings);
    return code;
}
