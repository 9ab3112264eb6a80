/* plan.c - see plan.h. */
#include "admin/service/plan.h"

#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/client/address.h"
#include "admin/client/host/mount_table.h"
#include "admin/service/fill.h"
#include "admin/service/outside.h"
#include "admin/service/points.h"
#include "base/affix.h"
#include "base/scoped.h"
#include "util/bare_point.h"
#include "util/file.h"
#include "util/listing.h"
#include "util/path.h"
#include "util/text.h"

enum { OWNERS_MAX = 32 };

static bool has_all(const struct unit_list *list, const struct unit_list *items)
{
    for (size_t i = 0; i < items->n; i++)
        if (!unit_list_has(list, items->v[i])) return false;
    return true;
}

/* ---- the volume and its description ---- */

static int choose_volume(struct service_plan *p)
{
    const struct service_request *r = p->request;
    const struct kv_service *s = &p->orders->service;
    char path[PATH_MAX];
    if (r->volume) settings_set(&p->settings, SERVICE_VOLUME, r->volume);
    if (!r->volume && orders_find(p->orders, r->name) == 0) {
        SCOPED_UNITS volumes = settings_lines(s->description.settings, "volume");
        if (volumes.n) settings_set(&p->settings, SERVICE_VOLUME, volumes.v[0]);
    }
    if (!cluster_path_normalize(p->settings.v[SERVICE_VOLUME], path) || !path[0])
        return usage_error("service", "--volume needs a directory of the cluster, such as /db");
    const int err = orders_fetch(p->orders, path);
    if (err && err != -ENODEV) return orders_fail(p->orders, err, r->name);
    if (orders_check_name(p->orders, r->name)) return EXIT_FAILED;
    p->defines = !s->is_standby && (!s->count || fill_is_first(s));
    if (!p->defines && s->description.settings.n) {
        put_bytes(&p->wanted_text, s->description.settings);
        put_bytes(&p->wanted_text, s->description.parts);
        p->wanted.settings = slice_of(p->wanted_text.p, s->description.settings.n);
        p->wanted.parts = slice_after(buf_slice(&p->wanted_text), s->description.settings.n);
        settings_apply(&p->settings, p->wanted);
    }
    settings_set(&p->settings, SERVICE_VOLUME, path);
    return EXIT_OK;
}

/* ---- units ---- */

static int name_unit(const char *given, struct unit_list *named)
{
    const struct text_shown shown = text_show(slice_str(given));
    if (strpbrk(given, "*?[") || strcmp(unit_value(given, "LoadState").text, "loaded") != 0)
        return fail(EXIT_FAILED, "systemd cannot load a unit '%s'; see `systemctl status`", shown.text);
    const struct unit_value id = unit_value(given, "Id");
    if (strcmp(unit_value(id.text, "Transient").text, "yes") == 0 || !unit_value(id.text, "FragmentPath").text[0])
        return fail(EXIT_FAILED, "%s has no unit file, so it cannot be started again", id.text);
    if (str_starts_with(id.text, "quorumfs"))
        return fail(EXIT_FAILED, "%s belongs to quorumfs, and must run on every machine", id.text);
    unit_list_add(named, id.text);
    return EXIT_OK;
}

/* The units that start so far. Those of a description must exist here. */
static int find_kept_units(const struct service_plan *p, struct unit_list *kept)
{
    const struct service_units *u = p->former_units;
    SCOPED_UNITS described = settings_lines(p->wanted.settings, "unit");
    int code = EXIT_OK;
    if (p->request->replaces && p->request->units.n) return EXIT_OK;
    for (size_t i = 0; !code && i < described.n; i++) code = name_unit(described.v[i], kept);
    for (size_t i = 0; !described.n && i < u->tied; i++)
        if (u->roles[i] == UNIT_STARTED) unit_list_add(kept, u->all.v[i]);
    return code;
}

/* A unit behaves as it did before: one that was enabled is started, and one that is triggered waits for that. */
static int choose_units(struct service_plan *p)
{
    const struct service_request *r = p->request;
    const struct service_units *u = &p->units;
    SCOPED_UNITS kept = {0}, named = {0}, tied = {0}, starts = {0};
    SCOPED_UNITS known = settings_lines(p->wanted.parts, "part"), jobs = settings_lines(p->wanted.parts, "triggered");
    int code = find_kept_units(p, &kept);
    for (size_t i = 0; !code && i < r->units.n; i++) code = name_unit(r->units.v[i], &named);
    if (code) return code;
    unit_list_join(&known, &jobs);
    unit_list_join(&known, &kept);
    const bool takes_named = !p->wanted.settings.n || r->replaces || !has_all(&known, &named);
    SCOPED_UNITS candidates = {0};
    unit_list_join(&candidates, &kept);
    if (takes_named) unit_list_join(&candidates, &named);
    if (!candidates.n)
        return usage_error("service", "add needs a UNIT, because the cluster has no description of %s", r->name);
    if (!roles_find(&p->units, &candidates, "")) return EXIT_FAILED;
    for (size_t i = 0; i < u->all.n; i++) {
        const char *unit = u->all.v[i];
        const bool is_triggered = roles_trigger_of(u, unit) >= 0;
        const bool is_pulled = i >= u->tied && u->roles[i] == UNIT_STARTED;
        const bool is_enabled = takes_named && !is_pulled && roles_starts_at_boot(u, unit, false);
        if (!unit_list_has(&kept, unit) && !is_enabled && (i >= u->tied || is_triggered)) continue;
        unit_list_add(&tied, unit);
        if (u->roles[i] == UNIT_TRIGGERED) unit_list_add(&starts, unit);
    }
    settings_set_list(&p->settings, SERVICE_STARTS, &starts);
    if (!roles_find(&p->units, &tied, p->settings.v[SERVICE_STARTS])) return EXIT_FAILED;
    roles_start_enabled(&p->units);
    return EXIT_OK;
}

/* A socket with Accept=yes starts an instance of a template for each connection. */
static int check_connections(const char *socket)
{
    SCOPED_UNITS wholes = {0};
    unit_list_parse(&wholes, unit_value(units_connection(socket, "0").text, "PartOf").text);
    if (unit_list_has(&wholes, socket)) return EXIT_OK;
    return fail(EXIT_FAILED,
                "the connections of %s would stay when the service moves; add PartOf=%s to the section [Unit] with "
                "`systemctl edit %s`",
                socket, socket, units_connection(socket, "").text);
}

/* What a target merely wants would keep running when the service leaves. */
static int check_unit(const struct service_plan *p, size_t at)
{
    const struct service_units *u = &p->units;
    const char *unit = u->all.v[at];
    SCOPED_UNITS bonds = units_words(u->shown, at, "BindsTo PartOf");
    SCOPED_UNITS wanted = units_words(u->shown, at, unit_is(unit, ".target") ? "Wants Requires" : "");
    for (size_t i = 0; i < bonds.n; i++)
        if (str_starts_with(bonds.v[i], "quorumfs-volume@") &&
            strcmp(bonds.v[i], units_target(p->request->name).text) != 0)
            return fail(EXIT_FAILED, "%s already belongs to %s, and a unit can follow only one volume", unit,
                        bonds.v[i]);
    for (size_t i = 0; i < wanted.n; i++)
        if (text_word_position("service socket timer path", strrchr(wanted.v[i], '.') + 1) >= 0 &&
            !unit_list_has(&u->all, wanted.v[i]))
            return fail(EXIT_FAILED, "%s starts %s, which is no part of it; name that unit too", unit, wanted.v[i]);
    return units_have(u->shown, at, "Accept", "yes") ? check_connections(unit) : EXIT_OK;
}

/* systemd makes such a unit from each script in /etc/init.d. */
static int refuse_unwatched(const struct service_units *u)
{
    for (size_t i = 0; i < u->all.n; i++)
        if (u->roles[i] == UNIT_STARTED && units_have(u->shown, i, "Type", "forking") &&
            units_have(u->shown, i, "RemainAfterExit", "yes"))
            return fail(EXIT_FAILED,
                        "%s would count as running after its daemon has died; set RemainAfterExit=no and PIDFile= in "
                        "the section [Service] with `systemctl edit %s`",
                        u->all.v[i], u->all.v[i]);
    return EXIT_OK;
}

/* ---- directories ---- */

/* A list of several is stored with colons. */
static int add_directories(const struct service_plan *p, const struct unit_list *given, const char *option,
                           struct unit_list *out)
{
    char path[PATH_MAX];
    for (size_t i = 0; i < given->n; i++) {
        SCOPED_TEXT absolute = file_absolute(given->v[i]);
        if (!cluster_path_normalize(absolute, path) || !path[0] || strchr(path, '\n'))
            return usage_error("service", "%s needs a directory that only this service uses", option);
        SCOPED_TEXT real = outside_real_path(&p->units, path);
        unit_list_add(out, real);
    }
    for (size_t i = 0; (out->n > 1 || given == &p->request->locals) && i < out->n; i++)
        if (strchr(out->v[i], ':'))
            return usage_error("service", "%s cannot take %s, which has a colon", option, out->v[i]);
    return EXIT_OK;
}

static bool overlap(const char *a, const char *b) { return path_is_within(a, b) || path_is_within(b, a); }

/* One volume would hide the other, and get the files of both services. */
static int refuse_shared_point(const char *own_name, const char *point)
{
    SCOPED_UNITS names = roles_services();
    for (size_t n = 0; n < names.n; n++) {
        const char *name = names.v[n];
        if (strcmp(name, own_name) == 0) continue;
        struct service_settings settings = {0};
        settings_from_unit(&settings, name);
        SCOPED_UNITS given = settings_points(&settings), others = points_resolve(&given);
        settings_free(&settings);
        for (size_t i = 0; i < others.n; i++)
            if (overlap(others.v[i], point))
                return fail(EXIT_FAILED,
                            "the service %s already uses %s; choose another --mountpoint, or add the units to %s", name,
                            others.v[i], name);
    }
    return EXIT_OK;
}

/* The contender mounts the volume some time before it starts the units. */
static bool is_held(const struct service_plan *p)
{
    SCOPED_TEXT held = orders_held_here(p->request->name);
    SCOPED_TEXT pidfile = str_printf("/run/quorumfs-volume/%s/mount.pid", p->request->name);
    char point[PATH_MAX];
    return held || (pidfile_holder(pidfile) > 0 && point_resolve(p->former.v[SERVICE_MOUNTPOINT], point) &&
                    bare_point_top(point) == TOP_QUORUMFS);
}

static int check_point(struct service_plan *p, size_t at)
{
    const char *point = p->resolved.v[at];
    struct mount_entry other;
    struct stat st;
    if (outside_is_of_system(point))
        return usage_error("service", "--mountpoint needs a directory that only this service uses");
    for (size_t i = 0; i < at; i++) {
        SCOPED_TEXT earlier = point_directory(p->points.v[i]), name = point_directory(p->points.v[at]);
        if (overlap(p->resolved.v[i], point) || strcmp(earlier, name) == 0)
            return usage_error("service", "the mount points %s and %s would share a directory", p->points.v[i], point);
    }
    if (refuse_shared_point(p->request->name, point)) return EXIT_FAILED;
    const bool is_mounted = mount_table_find(point, &other);
    p->is_held = is_held(p); /* The contender may just have mounted the volume. */
    if (is_mounted)
        return p->is_held ? EXIT_OK
                          : fail(EXIT_FAILED, "%s is in the mount %s; unmount that, or choose another --mountpoint",
                                 point, other.point);
    if (lstat(point, &st) == 0 && !S_ISDIR(st.st_mode))
        return fail(EXIT_FAILED, "the mount point %s must be a directory, and no link", point);
    return EXIT_OK;
}

static int choose_directories(struct service_plan *p)
{
    const struct service_request *r = p->request;
    SCOPED_UNITS kept = settings_points(&p->settings), outside = settings_lines(p->wanted.settings, "outside");
    SCOPED_UNITS locals = r->replaces ? (struct unit_list){0} : settings_list(&p->settings, SERVICE_LOCAL);
    p->completes = outside.n;
    if (!r->points.n || p->completes) unit_list_join(&p->points, &kept);
    int code = add_directories(p, &r->points, "--mountpoint", &p->points);
    if (!code) code = add_directories(p, &r->locals, "--local", &locals);
    if (code) return code;
    if (kept.n != p->points.n || !has_all(&kept, &p->points))
        settings_set_list(&p->settings, SERVICE_MOUNTPOINTS, &p->points);
    if (r->locals.n) settings_set_list(&p->settings, SERVICE_LOCAL, &locals);
    p->resolved = points_resolve(&p->points);
    if (!p->resolved.n) return usage_error("service", "each --mountpoint needs a directory of its own");
    for (size_t i = 0; !code && i < p->points.n; i++) code = check_point(p, i);
    SCOPED_UNITS settled = outside_settled(&p->settings);
    return !code && outside.n && !outside_is_within(outside.v[0], &settled) ? outside_refuse(p, outside.v[0]) : code;
}

/* The layout of the volume follows from the mount points, so a change of those must not leave files behind. */
static int check_layout(struct service_plan *p)
{
    const struct kv_service *s = &p->orders->service;
    const char *name = p->request->name;
    SCOPED_UNITS stored = settings_lines(p->wanted.settings, "mountpoint");
    if (p->points.n > 1 && p->orders->lacks_details) return orders_fail(p->orders, -EOPNOTSUPP, name);
    if (stored.n > 1 && p->points.n == 1)
        return fail(EXIT_FAILED,
                    "the service %s has several mount points, and must keep two; give %s to --mountpoint too", name,
                    stored.v[unit_list_has(&p->points, stored.v[0])]);
    const bool drops = !has_all(&p->points, &stored),
               grows = p->points.n > 1 && stored.n && !has_all(&stored, &p->points);
    for (size_t i = 0; drops && (!p->request->replaces || (grows && stored.n == 1)) && i < stored.n; i++)
        if (!unit_list_has(&p->points, stored.v[i]))
            return fail(EXIT_FAILED, "the service %s has the mount point %s; give that to --mountpoint too%s", name,
                        stored.v[i], grows ? "" : ", or add --replace if its units no longer use it");
    if (!grows) return EXIT_OK;
    if (kv_service_state(s) != KV_SERVICE_STOPPED)
        return fail(EXIT_FAILED, "a further mount point needs a stopped service; first run `quorumfs service stop %s`",
                    name);
    for (unsigned i = 0; i < s->count; i++)
        if (!s->machines[i].has_details) return orders_refuse_outdated(&s->machines[i]);
    unit_list_join(&p->stored, &stored);
    return EXIT_OK;
}

static void add_owner(struct unit_list *owners, int directory, const char *path)
{
    struct stat st;
    if (owners->n >= OWNERS_MAX || fstatat(directory, path, &st, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISDIR(st.st_mode))
        return;
    const struct passwd *user = st.st_uid ? getpwuid(st.st_uid) : NULL;
    if (user) unit_list_add(owners, user->pw_name);
    const struct group *group = st.st_gid && !(user && user->pw_gid == st.st_gid) ? getgrgid(st.st_gid) : NULL;
    SCOPED_TEXT name = group ? str_printf("@%s", group->gr_name) : NULL;
    if (name) unit_list_add(owners, name);
}

/* With another id on the next machine, the files of one user or group would belong to another. DynamicUser= chooses a
 * new id at each start, and systemd then changes the files. */
static void choose_owners(struct service_plan *p)
{
    SCOPED_UNITS owners = settings_list(&p->settings, SERVICE_OWNERS);
    for (size_t i = 0; i < p->points.n; i++) {
        if (unit_list_has(&p->stored, p->points.v[i]) || path_is_within(p->points.v[i], POINT_PRIVATE)) continue;
        LISTING(files, p->resolved.v[i]);
        add_owner(&owners, files.fd, ".");
        while (listing_next(&files)) add_owner(&owners, files.fd, files.name);
    }
    settings_set_list(&p->settings, SERVICE_OWNERS, &owners);
}

/* A package does not use /srv/NAME unless somebody has configured it so, and has then put its files there. */
static int refuse_unused_default(const struct service_plan *p)
{
    const struct service_units *u = &p->units;
    SCOPED_TEXT usual = str_printf("/srv/%s", p->request->name);
    if (p->request->points.n || p->wanted.settings.n || strcmp(p->points.v[0], usual) != 0) return EXIT_OK;
    if (bare_point_has_files(p->resolved.v[0]) || p->former_units->tied ||
        fill_has_files(p->orders, p->settings.v[SERVICE_VOLUME]))
        return EXIT_OK;
    for (size_t i = 0; i < u->all.n; i++) {
        const struct unit_value file = units_value(u->shown, i, "FragmentPath");
        if (str_starts_with(file.text, "/lib/") || str_starts_with(file.text, "/usr/lib/"))
            return fail(EXIT_USAGE, "%s has no files; give the directory in which %s keeps its data to --mountpoint",
                        usual, u->all.v[i]);
    }
    return EXIT_OK;
}

static int check_data(const struct service_plan *p)
{
    SCOPED_TEXT directory = outside_find(p, p->defines ? OUTSIDE_NAMED : p->is_held ? OUTSIDE_USED : OUTSIDE_RECORDED);
    if (directory) return outside_refuse(p, directory);
    if ((fill_is_first(&p->orders->service) || p->stored.n) && outside_refuse_links(p)) return EXIT_FAILED;
    if (!p->defines) return EXIT_OK;
    const int code = refuse_unused_default(p);
    return code ? code : refuse_unwatched(&p->units);
}

/* ---- the whole ---- */

/* An option that is omitted keeps its value. */
static void choose_options(struct service_plan *p)
{
    const struct service_request *r = p->request;
    SCOPED_UNITS addresses = {0};
    for (unsigned i = 0; i < r->addresses.n; i++) unit_list_add(&addresses, r->addresses.v[i].text);
    if (addresses.n || r->drops_addresses) settings_set_list(&p->settings, SERVICE_ADDRESSES, &addresses);
    if (r->cluster)
        settings_set(&p->settings, SERVICE_CLUSTER, p->orders->cluster.dir[0] ? p->orders->cluster.dir : r->cluster);
    if (r->options) settings_set(&p->settings, SERVICE_OPTIONS, r->options);
    if (r->check) settings_set(&p->settings, SERVICE_CHECK, r->check);
}

/* Once the service has run, one of its machines may have them. */
static int check_addresses(const struct service_plan *p)
{
    struct moving_addresses addresses = {0};
    if (p->is_held) return EXIT_OK;
    moving_addresses_parse(&addresses, p->settings.v[SERVICE_ADDRESSES]);
    SCOPED_TEXT obstacle = moving_addresses_check(addresses, fill_is_first(&p->orders->service));
    return obstacle ? fail(EXIT_FAILED, "%s; connect this machine, or choose another --address", obstacle) : EXIT_OK;
}

/* Only a machine that already has the service may change its settings, and only one that has all its parts. */
static int compare(struct service_plan *p)
{
    const struct kv_service_description wanted = p->wanted, own = p->own;
    SCOPED_BUF difference = {0};
    p->defines |= p->request->replaces && !p->orders->service.is_standby;
    if (!wanted.settings.n) return EXIT_OK;
    const bool changes =
        kv_service_lacking(wanted.settings, own.settings).n || kv_service_lacking(own.settings, wanted.settings).n;
    p->defines = p->request->replaces || (changes && p->former_units->tied);
    kv_service_compare(wanted, own, &difference);
    if (p->request->replaces || !difference.n || (p->is_held && !changes)) return EXIT_OK;
    if (changes && !p->defines)
        return fail(EXIT_FAILED,
                    "this command differs from the service %s, because it %s; run `quorumfs service add %s` alone",
                    p->request->name, (const char *)difference.p, p->request->name);
    SCOPED_UNITS units = settings_lines(wanted.settings, "unit");
    const bool has_new_units = p->units.tied > units.n;
    buf_clear(&difference);
    kv_service_compare((struct kv_service_description){own.settings, wanted.parts}, own, &difference);
    if (!kv_service_lacking(wanted.parts, own.parts).n && (!difference.n || has_new_units || p->stored.n))
        return EXIT_OK;
    return fail(
        EXIT_FAILED,
        "this machine differs from the service %s, because it %s; set its units, users and groups up as on the other "
        "machines, or add --replace if those are out of date",
        p->request->name, (const char *)difference.p);
}

int plan_make(struct service_plan *p)
{
    p->is_held = is_held(p);
    for (unsigned i = 0; i < SERVICE_VARIABLES; i++) settings_set(&p->settings, i, p->former.v[i]);
    int code = choose_volume(p);
    if (!code) code = choose_units(p);
    for (size_t i = 0; !code && i < p->units.all.n; i++) code = check_unit(p, i);
    if (!code) code = choose_directories(p);
    if (!code) code = check_layout(p);
    if (code) return code;
    choose_options(p);
    p->commands = units_show(&p->units.all, "ExecStart");
    if (p->defines || p->stored.n) choose_owners(p);
    p->own = settings_describe(&p->settings, &p->units, &p->own_text);
    if (slice_starts_with(p->own.settings, slice_str("digest ")))
        return fail(EXIT_USAGE, "the names of the units and directories exceed %d bytes", KV_SERVICE_LINES_MAX);
    code = compare(p);
    if (!code) code = check_data(p);
    return code ? code : check_addresses(p);
}

void plan_free(struct service_plan *p)
{
    settings_free(&p->former);
    settings_free(&p->settings);
    roles_free(&p->units);
    free(p->commands);
    unit_list_free(&p->points);
    unit_list_free(&p->resolved);
    unit_list_free(&p->stored);
    buf_free(&p->wanted_text);
    buf_free(&p->own_text);
}
