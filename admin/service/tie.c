/* tie.c - see tie.h. */
#include "admin/service/tie.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/client/address.h"
#include "admin/client/host/mount_table.h"
#include "admin/service/fill.h"
#include "admin/service/points.h"
#include "admin/service/units.h"
#include "base/affix.h"
#include "base/format.h"
#include "util/bare_point.h"
#include "util/file.h"
#include "util/listing.h"
#include "util/text.h"

#define UNIT_DIRECTORY  "/etc/systemd/system"
#define STATE_DIRECTORY "/var/lib/"

enum { DIRECTORY_MODE = 0755, FILE_MODE = 0644, POLL_MS = 200 };

enum { CLUSTER, VOLUME, MOUNTPOINT, OPTIONS, ADDRESSES, SETTINGS };
static const char *const variables[SETTINGS] = {"CLUSTER=", "VOLUME=", "MOUNTPOINT=", "OPTIONS=", "ADDRESSES="};

struct tie {
    const struct tie_request *request;
    struct orders orders;
    struct unit_list named, all; /* The second includes the parts, and the units of an earlier `add`. */
    char volume[PATH_MAX], point[PATH_MAX];
    char *settings[SETTINGS];
    bool is_held; /* This machine runs the service. */
    bool has_new_units;
};

static char *settings_path(const char *name)
{
    return str_printf(UNIT_DIRECTORY "/%s.d/add.conf", units_contender(name).text);
}

static int check_manager(const char *verb)
{
    if (geteuid() != 0) return fail(EXIT_FAILED, "only root can run `quorumfs service %s`", verb);
    return access("/run/systemd/system", F_OK) == 0 ? EXIT_OK : fail(EXIT_FAILED, "this machine does not run systemd");
}

/* Returns a variable of the contender, for the caller to free. */
static char *setting_of(const char *name, unsigned setting)
{
    const char *variable = variables[setting];
    struct unit_list words = {0};
    const char *value = "";
    unit_list_parse(&words, unit_value(units_contender(name).text, "Environment").text);
    for (size_t i = 0; i < words.n; i++)
        if (str_starts_with(words.v[i], variable)) value = words.v[i] + strlen(variable);
    char *copy = str_printf("%s", value);
    unit_list_free(&words);
    return copy;
}

/* ---- checks ---- */

static bool has_type(const char *unit, const char *suffix) { return slice_ends_with(slice_str(unit), suffix); }

static int name_unit(struct tie *t, const char *given)
{
    const struct text_shown shown = text_show(slice_str(given));
    if (strpbrk(given, "*?[") || strcmp(unit_value(given, "LoadState").text, "loaded") != 0)
        return fail(EXIT_FAILED, "systemd cannot load a unit '%s'; see `systemctl status`", shown.text);
    const struct unit_value id = unit_value(given, "Id");
    if (strcmp(unit_value(id.text, "Transient").text, "yes") == 0 || !unit_value(id.text, "FragmentPath").text[0])
        return fail(EXIT_FAILED, "%s has no unit file, so it cannot be started again", id.text);
    if (str_starts_with(id.text, "quorumfs"))
        return fail(EXIT_FAILED, "%s belongs to quorumfs, and must run on every machine", id.text);
    unit_list_add(&t->named, id.text);
    t->has_new_units |= !unit_list_has(&t->all, id.text);
    unit_list_add(&t->all, id.text);
    return EXIT_OK;
}

/* A socket with Accept=yes starts an instance of a template for each connection. */
static int check_connections(const char *socket)
{
    if (!has_type(socket, ".socket") || strcmp(unit_value(socket, "Accept").text, "yes") != 0) return EXIT_OK;
    const int length = (int)(strchr(socket, '@') ? strcspn(socket, "@") : strlen(socket) - strlen(".socket"));
    char *instance = str_printf("%.*s@0.service", length, socket);
    struct unit_list wholes = {0};
    unit_list_parse(&wholes, unit_value(instance, "PartOf").text);
    const bool is_part = unit_list_has(&wholes, socket);
    unit_list_free(&wholes);
    free(instance);
    if (is_part) return EXIT_OK;
    return fail(EXIT_FAILED,
                "the connections of %s would stay when the service moves; add PartOf=%s to the section [Unit] with "
                "`systemctl edit %.*s@.service`",
                socket, socket, length, socket);
}

/* What a target merely wants, or a socket or timer starts, would keep running when the service leaves. */
static int check_unit(const struct tie *t, const char *unit)
{
    struct unit_list bonds = {0}, wanted = {0};
    int code = check_connections(unit);
    unit_list_parse(&bonds, unit_value(unit, "BindsTo").text);
    for (size_t i = 0; !code && i < bonds.n; i++)
        if (str_starts_with(bonds.v[i], "quorumfs-volume@") &&
            strcmp(bonds.v[i], units_target(t->request->name).text) != 0)
            code =
                fail(EXIT_FAILED, "%s already belongs to %s, and a unit can follow only one volume", unit, bonds.v[i]);
    if (!has_type(unit, ".service")) unit_list_parse(&wanted, unit_value(unit, "Triggers").text);
    if (has_type(unit, ".target")) {
        unit_list_parse(&wanted, unit_value(unit, "Wants").text);
        unit_list_parse(&wanted, unit_value(unit, "Requires").text);
    }
    for (size_t i = 0; !code && i < wanted.n; i++)
        if (has_type(wanted.v[i], ".service") && !unit_list_has(&t->all, wanted.v[i]))
            code = fail(EXIT_FAILED, "%s starts %s, which is no part of it; name that unit too", unit, wanted.v[i]);
    unit_list_free(&bonds);
    unit_list_free(&wanted);
    return code;
}

static int find_units(struct tie *t)
{
    int code = EXIT_OK;
    if (!units_control("daemon-reload", NULL)) return EXIT_FAILED;
    if (strcmp(unit_value(units_contender(t->request->name).text, "LoadState").text, "loaded") != 0)
        return fail(EXIT_FAILED, "systemd lacks the unit quorumfs-volume@.service; install the package of quorumfs");
    if (!units_add_tied(&t->all, t->request->name)) return EXIT_FAILED;
    for (size_t i = 0; !code && i < t->request->unit_count; i++) code = name_unit(t, t->request->units[i]);
    if (!code && !units_add_parts(&t->all)) code = EXIT_FAILED;
    for (size_t i = 0; !code && i < t->all.n; i++) code = check_unit(t, t->all.v[i]);
    return code;
}

/* A unit that keeps its data elsewhere would run with other data on each machine. */
static int refuse_local_data(const struct tie *t, const char *unit)
{
    static const char *const properties[] = {"RequiresMountsFor", "ReadWritePaths"};
    struct unit_list paths = {0};
    int code = EXIT_OK;
    for (size_t i = 0; i < sizeof properties / sizeof *properties; i++)
        unit_list_parse(&paths, unit_value(unit, properties[i]).text);
    for (size_t i = 0; !code && i < paths.n; i++) {
        const char *path = paths.v[i] + strspn(paths.v[i], "-+");
        if (!str_starts_with(path, STATE_DIRECTORY) || kv_path_contains(slice_str(t->point), slice_str(path))) continue;
        const int length = (int)(strlen(STATE_DIRECTORY) + strcspn(path + strlen(STATE_DIRECTORY), "/"));
        code = fail(EXIT_USAGE,
                    "%s seems to keep its data in %.*s, which would not move; add `--mountpoint %.*s`, or "
                    "`--mountpoint %s` if you have configured it for that directory",
                    unit, length, path, length, path, t->point);
    }
    unit_list_free(&paths);
    return code;
}

static bool is_system_directory(const char *point)
{
    return text_word_position("/boot /dev /etc /proc /run /sys /tmp /usr /var /var/lib /var/log", point) >= 0;
}

/* One volume would hide the other, and get the files of both services. */
static int refuse_shared_point(const struct tie *t)
{
    int code = EXIT_OK;
    LISTING(directories, UNIT_DIRECTORY);
    while (!code && listing_next(&directories)) {
        if (!str_starts_with(directories.name, "quorumfs-volume@") || !has_type(directories.name, ".target.wants"))
            continue;
        const char *start = strchr(directories.name, '@') + 1;
        char *name = str_printf("%.*s", (int)(strlen(start) - strlen(".target.wants")), start);
        char *point = setting_of(name, MOUNTPOINT), other[PATH_MAX];
        if (strcmp(name, t->request->name) != 0 && point_resolve(point, other) &&
            (kv_path_contains(slice_str(other), slice_str(t->point)) ||
             kv_path_contains(slice_str(t->point), slice_str(other))))
            code =
                fail(EXIT_FAILED, "the service %s already uses %s; choose another --mountpoint, or add the units to %s",
                     name, other, name);
        free(name);
        free(point);
    }
    return code;
}

static int choose_paths(struct tie *t)
{
    const struct tie_request *r = t->request;
    char *volume = r->volume ? str_printf("%s", r->volume) : setting_of(r->name, VOLUME);
    char *point = r->point ? file_absolute(r->point) : setting_of(r->name, MOUNTPOINT);
    struct mount_entry other;
    struct stat st;
    int code = EXIT_OK;
    if (!cluster_path_normalize(volume, t->volume) || !t->volume[0])
        code = usage_error("service", "--volume needs a directory of the cluster, such as /db");
    if (!code && (!point_resolve(point, t->point) || is_system_directory(t->point)))
        code = usage_error("service", "--mountpoint needs a directory that only this service uses");
    free(volume);
    free(point);
    if (!code) code = refuse_shared_point(t);
    const bool is_in_mount = !code && mount_table_find(t->point, &other);
    if (is_in_mount && !t->is_held)
        code = fail(EXIT_FAILED, "%s is in the mount %s; unmount that, or choose another --mountpoint", t->point,
                    other.point);
    if (!code && !is_in_mount && lstat(t->point, &st) == 0 && !S_ISDIR(st.st_mode))
        code = fail(EXIT_FAILED, "the mount point %s must be a directory, and no link", t->point);
    char *settings = settings_path(r->name);
    const bool is_chosen = r->point || access(settings, F_OK) == 0;
    free(settings);
    for (size_t i = 0; !code && !is_chosen && i < t->all.n; i++) code = refuse_local_data(t, t->all.v[i]);
    return code;
}

/* Once the service has run, one of its machines may have them. */
static int check_addresses(const struct tie *t)
{
    char *obstacle =
        t->is_held ? NULL : moving_addresses_check(t->request->addresses, fill_is_first(&t->orders.service));
    const int code = obstacle ? fail(EXIT_FAILED, "%s; choose another --address", obstacle) : EXIT_OK;
    free(obstacle);
    return code;
}

/* ---- settings ---- */

static void put_setting(struct buf *out, const char *variable, const char *value)
{
    buf_printf(out, "Environment=\"%s", variable);
    for (; *value; value++) {
        const bool is_special = *value == '"' || *value == '\\' || (uint8_t)*value < ' ';
        if (is_special) buf_printf(out, "\\x%02x", *value);
        if (!is_special) buf_printf(out, "%s%c", *value == '%' ? "%" : "", *value);
    }
    buf_printf(out, "\"\n");
}

/* An option that is omitted keeps its value. */
static void choose_settings(struct tie *t)
{
    const struct tie_request *r = t->request;
    struct buf addresses = {0};
    for (unsigned i = 0; i < r->addresses.n; i++) buf_printf(&addresses, "%s%s", i ? " " : "", r->addresses.v[i].text);
    const char *given[SETTINGS] = {r->cluster && t->orders.cluster.dir[0] ? t->orders.cluster.dir : r->cluster,
                                   t->volume, t->point, r->options, (const char *)addresses.p};
    for (unsigned i = 0; i < SETTINGS; i++)
        t->settings[i] = given[i] ? str_printf("%s", given[i]) : setting_of(r->name, i);
    buf_free(&addresses);
}

/* Returns the first variable for which systemd has another value, or NULL. */
static const char *find_difference(const struct tie *t)
{
    for (unsigned i = 0; i < SETTINGS; i++) {
        char *value = setting_of(t->request->name, i);
        const bool differs = strcmp(value, t->settings[i]) != 0;
        free(value);
        if (differs) return variables[i];
    }
    return NULL;
}

static int stop_contender(const struct tie *t)
{
    const char *name = t->request->name;
    if (t->is_held && !find_difference(t) && !t->has_new_units) return EXIT_OK;
    if (t->is_held)
        return fail(EXIT_FAILED, "the service runs on this machine; first run `quorumfs service move %s`, or stop it",
                    name);
    if (!unit_control("disable --quiet --no-reload --now", units_contender(name).text)) return EXIT_FAILED;
    char *former = setting_of(name, MOUNTPOINT);
    bare_point_uncover(former);
    free(former);
    return EXIT_OK;
}

/* The units are bound by now, so no timer, socket or user can start them on the local files. */
static int move_data(const struct tie *t, const struct fill *fill)
{
    if (!units_control("stop", &t->all)) return EXIT_FAILED;
    const int code = fill_volume(fill);
    if (code)
        notice("the units are stopped; correct the cause and repeat this command, or undo it with `quorumfs service "
               "remove %s`",
               t->request->name);
    return code;
}

static int make_parent(char *path)
{
    char *slash = strrchr(path, '/');
    *slash = '\0';
    const int err = file_make_directories(path, DIRECTORY_MODE, DIRECTORY_MODE);
    *slash = '/';
    return err;
}

/* `systemctl add-wants` refuses a generated unit. */
static int link_unit(const char *name, const char *unit)
{
    char *path = str_printf(UNIT_DIRECTORY "/%s.wants/%s", units_target(name).text, unit);
    int err = make_parent(path);
    if (!err && symlink(unit_value(unit, "FragmentPath").text, path) != 0 && errno != EEXIST) err = -errno;
    if (!err) err = file_sync_parent(path);
    free(path);
    return err;
}

/* `systemctl disable` would also remove the unit's aliases, and a unit file that is a link. A target of the
 * service itself must still start its parts. */
static void untie_from_boot(const struct tie *t, const char *unit)
{
    LISTING(directories, UNIT_DIRECTORY);
    while (listing_next(&directories)) {
        if (!has_type(directories.name, ".target.wants") || strstr(directories.name, "quorumfs-volume@")) continue;
        char *link = str_printf("%s/%s", directories.name, unit);
        char *target = str_printf("%.*s", (int)(strlen(directories.name) - strlen(".wants")), directories.name);
        if (!unit_list_has(&t->all, target)) unlinkat(directories.fd, link, 0);
        free(link);
        free(target);
    }
}

static int install(const struct tie *t)
{
    const char *name = t->request->name;
    char *path = settings_path(name);
    struct buf text = {0};
    buf_printf(&text, "# `quorumfs service add` replaces this file.\n[Service]\n");
    for (unsigned i = 0; i < SETTINGS; i++) put_setting(&text, variables[i], t->settings[i]);
    int err = make_parent(path);
    if (!err) err = file_replace(path, buf_slice(&text), FILE_MODE);
    buf_free(&text);
    free(path);
    for (size_t i = 0; !err && i < t->named.n; i++) err = link_unit(name, t->named.v[i]);
    if (!err) err = units_bind(&t->all, name, UNIT_DIRECTORY);
    if (err < 0) return fail(EXIT_FAILED, "cannot write to " UNIT_DIRECTORY ": %s", err_text(err));
    const struct unit_name contender = units_contender(name);
    if (!units_control("daemon-reload", NULL)) return EXIT_FAILED;
    const char *overridden = find_difference(t);
    if (overridden)
        return fail(EXIT_FAILED, "another file sets %s; remove that with `systemctl edit %s`, and repeat this command",
                    overridden, contender.text);
    return EXIT_OK;
}

static int start_contender(const struct tie *t)
{
    for (size_t i = 0; i < t->all.n; i++) untie_from_boot(t, t->all.v[i]);
    return unit_control("enable --quiet --now", units_contender(t->request->name).text) ? EXIT_OK : EXIT_FAILED;
}

static int await_contender(struct tie *t)
{
    const char *name = t->request->name;
    const struct kv_service *s = &t->orders.service;
    for (unsigned waited_ms = 0; waited_ms < SERVICE_CALL_MS; waited_ms += POLL_MS) {
        const int err = orders_fetch(&t->orders, t->volume);
        if (err) return orders_fail(&t->orders, err, name);
        const struct kv_service_machine *own = kv_service_find(s, service_machine_id(name));
        if (own && own->session) {
            const bool may_start = !s->is_stopped && kv_service_state(s) != KV_SERVICE_HELD;
            if (!may_start) printf("this machine waits for %s\n", name);
            return may_start ? orders_await_start(&t->orders) : EXIT_OK;
        }
        if (s->is_standby) return puts("this machine starts the service once its cluster is promoted") < 0;
        pause_ms(POLL_MS);
    }
    return fail(EXIT_FAILED, "this machine has not reported to the cluster; see `journalctl -u %s`",
                units_contender(name).text);
}

static int add(struct tie *t)
{
    const int err = orders_fetch(&t->orders, t->volume);
    int code = err && err != -ENODEV ? orders_fail(&t->orders, err, t->request->name) : check_addresses(t);
    choose_settings(t);
    struct fill fill = {
        .name = t->request->name, .cluster = t->settings[CLUSTER], .volume = t->volume, .point = t->point};
    if (!code) code = orders_check_name(&t->orders, t->request->name);
    if (!code) code = fill_prepare(&t->orders, &fill);
    if (!code) code = stop_contender(t);
    if (!code) code = install(t);
    if (!code && !t->is_held) code = move_data(t, &fill);
    if (!code) code = start_contender(t);
    return code ? code : await_contender(t);
}

int tie_add(const struct tie_request *request)
{
    char *held = orders_held_here(request->name);
    struct tie t = {.request = request, .is_held = held != NULL};
    free(held);
    int code = check_manager("add");
    if (!code) code = find_units(&t);
    if (!code) code = choose_paths(&t);
    char *cluster = code || request->cluster ? NULL : setting_of(request->name, CLUSTER);
    if (!code)
        code = orders_open(&t.orders, cluster ? cluster : request->cluster, request->timeout_ms, request->wait_ms);
    if (!code) {
        code = add(&t);
        orders_close(&t.orders);
    }
    free(cluster);
    unit_list_free(&t.named);
    unit_list_free(&t.all);
    for (unsigned i = 0; i < SETTINGS; i++) free(t.settings[i]);
    return code;
}

/* ---- remove ---- */

static void remove_file(char *path)
{
    unlink(path);
    *strrchr(path, '/') = '\0';
    rmdir(path);
    free(path);
}

static int withdraw(const char *name, const char *cluster, const char *volume)
{
    struct orders o;
    const int code = orders_open(&o, cluster, SERVICE_CALL_MS, 0);
    if (code) return code;
    int err = orders_fetch(&o, volume);
    if (!err && !o.service.is_standby) err = orders_report(&o, name, KV_MACHINE_REMOVED);
    const int result = !err || err == -ENODEV ? EXIT_OK : orders_fail(&o, err, name);
    orders_close(&o);
    return result;
}

static void untie(const char *name, const struct unit_list *units)
{
    for (size_t i = 0; i < units->n; i++) {
        remove_file(str_printf(UNIT_DIRECTORY "/%s.wants/%s", units_target(name).text, units->v[i]));
        remove_file(str_printf(UNIT_DIRECTORY "/%s.requires/%s", units_target(name).text, units->v[i]));
        remove_file(units_binding(units->v[i], name, UNIT_DIRECTORY));
        remove_file(units_binding(units->v[i], name, "/run/systemd/system"));
    }
    remove_file(settings_path(name));
}

/* The units stay disabled, because the files that the mount has hidden are out of date. */
int tie_remove(const char *name)
{
    struct unit_list units = {0};
    char resolved[PATH_MAX];
    int code = check_manager("remove");
    if (code) return code;
    char *cluster = setting_of(name, CLUSTER), *volume = setting_of(name, VOLUME);
    char *point = setting_of(name, MOUNTPOINT);
    if (!units_add_tied(&units, name) || !units_add_parts(&units)) code = EXIT_FAILED;
    if (!code && !units.n) code = fail(EXIT_FAILED, "this machine has no service '%s'", name);
    if (!code && !unit_control("disable --quiet --now", units_contender(name).text)) code = EXIT_FAILED;
    if (!code) code = withdraw(name, cluster, volume);
    if (!code) untie(name, &units);
    if (!code && point_resolve(point, resolved)) bare_point_uncover(resolved);
    if (!code && !units_control("daemon-reload", NULL)) code = EXIT_FAILED;
    if (!code)
        notice("the volume %s is kept; the units remain stopped here, because %s lacks whatever the service has "
               "written to the volume",
               volume, point);
    unit_list_free(&units);
    free(cluster);
    free(volume);
    free(point);
    return code;
}

int tie_cover(const char *name)
{
    char resolved[PATH_MAX];
    char *point = setting_of(name, MOUNTPOINT);
    const int code = point_resolve(point, resolved) ? point_cover(resolved, false) : EXIT_OK;
    free(point);
    return code;
}
