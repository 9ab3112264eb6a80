/* roles.c - see roles.h. */
#include "admin/service/roles.h"

#include <fcntl.h>
#include <glob.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "base/affix.h"
#include "base/scoped.h"
#include "util/file.h"
#include "util/listing.h"

#define PROPERTIES                                                                                                     \
    "ConsistsOf,BoundBy,Triggers,Wants,Requires,BindsTo,PartOf,Accept,User,Group,DynamicUser,StateDirectory,Type,"     \
    "Restart,RemainAfterExit,RuntimeMaxUSec,RequiresMountsFor,ReadWritePaths,BindPaths,FragmentPath,LoadState"

enum { DIRECTORY_MODE = 0755, FILE_MODE = 0644 };

/* ---- the units and their roles ---- */

struct unit_list roles_services(void)
{
    struct unit_list names = {0};
    LISTING(directories, UNIT_DIRECTORY);
    while (listing_next(&directories)) {
        if (!str_starts_with(directories.name, "quorumfs-volume@") || !unit_is(directories.name, ".target.wants"))
            continue;
        const char *start = strchr(directories.name, '@') + 1;
        SCOPED_TEXT name = str_printf("%.*s", (int)(strlen(start) - strlen(".target.wants")), start);
        unit_list_add(&names, name);
    }
    return names;
}

static bool lists(const struct service_units *u, size_t unit, const char *property, const char *other)
{
    SCOPED_UNITS words = units_words(u->shown, unit, property);
    return unit_list_has(&words, other);
}

int roles_trigger_of(const struct service_units *u, const char *unit)
{
    for (size_t i = 0; i < u->all.n; i++)
        if (!unit_is(u->all.v[i], ".service") && lists(u, i, "Triggers", unit)) return (int)i;
    return -1;
}

static enum unit_role own_role(const struct service_units *u, size_t unit, const struct unit_list *starts)
{
    const int trigger = roles_trigger_of(u, u->all.v[unit]);
    if (trigger < 0) return unit < u->tied ? UNIT_STARTED : UNIT_BOUND;
    if (units_have(u->shown, (size_t)trigger, "Accept", "yes")) return UNIT_CONNECTION;
    const bool may_start = unit_is(u->all.v[trigger], ".socket") || unit_list_has(starts, u->all.v[unit]);
    return unit < u->tied && may_start ? UNIT_STARTED : UNIT_TRIGGERED;
}

static void start_with(struct service_units *u, size_t unit)
{
    SCOPED_UNITS pulled = units_words(u->shown, unit, "Wants Requires BindsTo");
    for (size_t i = 0; i < u->all.n; i++) {
        if (u->roles[i] == UNIT_STARTED || !unit_list_has(&pulled, u->all.v[i])) continue;
        /* A timer may require its job only so that it fails without it. */
        if (roles_trigger_of(u, u->all.v[i]) == (int)unit) continue;
        u->roles[i] = UNIT_STARTED;
        start_with(u, i);
    }
}

void roles_assign(struct service_units *u, const char *starts)
{
    SCOPED_UNITS words = {0};
    unit_list_parse(&words, starts);
    check(u->tied <= u->all.n);
    u->roles = xrealloc(u->roles, (u->all.n + 1) * sizeof *u->roles);
    for (size_t i = 0; i < u->all.n; i++) u->roles[i] = own_role(u, i, &words);
    for (size_t i = 0; i < u->tied; i++)
        if (u->roles[i] == UNIT_STARTED) start_with(u, i);
}

/* systemd's own targets, such as network-online.target, serve the whole machine. */
static bool add_nested_targets(struct service_units *u, size_t target)
{
    SCOPED_UNITS wanted = units_words(u->shown, target, "Wants Requires");
    for (size_t i = 0; i < wanted.n; i++) {
        if (!unit_is(wanted.v[i], ".target") || str_starts_with(wanted.v[i], "quorumfs")) continue;
        SCOPED_TEXT shown = units_show(&(struct unit_list){&wanted.v[i], 1}, "Documentation,LoadState");
        if (!shown) return false;
        if (units_have(shown, 0, "LoadState", "loaded") && !strstr(shown, "man:systemd.special"))
            unit_list_add(&u->all, wanted.v[i]);
    }
    return true;
}

/* A timer such as pg_dump@15-main.timer is enabled for a server, and would otherwise stay behind when that moves. */
static void add_timers(struct service_units *u, size_t unit)
{
    SCOPED_UNITS wanted = units_words(u->shown, unit, "Wants Requires");
    for (size_t i = 0; i < wanted.n; i++)
        if (unit_is(wanted.v[i], ".timer")) unit_list_add(&u->all, wanted.v[i]);
}

bool roles_find(struct service_units *u, const struct unit_list *tied, const char *starts)
{
    roles_free(u);
    unit_list_join(&u->all, tied);
    u->tied = tied->n;
    for (size_t known = 0; known < u->all.n;) {
        free(u->shown);
        u->shown = units_show(&u->all, PROPERTIES);
        if (!u->shown) return false;
        for (const size_t asked = u->all.n; known < asked; known++) {
            SCOPED_UNITS related = units_words(u->shown, known, "ConsistsOf BoundBy Triggers");
            unit_list_join(&u->all, &related);
            if (unit_is(u->all.v[known], ".service")) add_timers(u, known);
            if (unit_is(u->all.v[known], ".target") && !add_nested_targets(u, known)) return false;
        }
    }
    roles_assign(u, starts);
    return true;
}

/* `systemctl disable` would also remove the unit's aliases, and a unit file that is a link. */
bool roles_starts_at_boot(const struct service_units *u, const char *unit, bool disables)
{
    bool is_enabled = false;
    LISTING(directories, UNIT_DIRECTORY);
    while (listing_next(&directories)) {
        const char *name = directories.name;
        SCOPED_TEXT link = str_printf("%s/%s", name, unit);
        if ((!unit_is(name, ".target.wants") && !unit_is(name, ".target.requires")) || strstr(name, "quorumfs-volume@"))
            continue;
        SCOPED_TEXT target = str_printf("%.*s", (int)(strrchr(name, '.') - name), name);
        if (unit_list_has(&u->all, target)) continue;
        is_enabled |= faccessat(directories.fd, link, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
        if (disables) unlinkat(directories.fd, link, 0);
    }
    return is_enabled;
}

void roles_start_enabled(struct service_units *u)
{
    for (size_t i = u->tied; i < u->all.n; i++) {
        if (!roles_starts_at_boot(u, u->all.v[i], false)) continue;
        u->roles[i] = UNIT_STARTED;
        start_with(u, i);
    }
}

bool roles_find_tied(struct service_units *u, const char *name, const char *starts)
{
    struct unit_name target = units_target(name);
    SCOPED_TEXT shown = units_show(&(struct unit_list){(char *[]){target.text}, 1}, "Wants,Requires");
    SCOPED_UNITS tied = units_words(shown, 0, "Wants Requires");
    if (!shown || !roles_find(u, &tied, starts)) return false;
    roles_start_enabled(u);
    return true;
}

void roles_free(struct service_units *u)
{
    unit_list_free(&u->all);
    free(u->roles);
    free(u->shown);
    *u = (struct service_units){0};
}

/* ---- drop-ins ---- */

/* A condition makes a start succeed without effect, as the scripts of packages need. Unlike BindsTo=, PartOf= does not
 * start the target, which would start all its units.
 *
 * By default, sockets, paths, timers and mounts precede the contender. They would then form a cycle with it. */
char *roles_binding(const char *unit, const char *name)
{
    const struct unit_name target = units_target(name);
    const bool is_early = !unit_is(unit, ".service") && !unit_is(unit, ".target");
    return str_printf("[Unit]\nPartOf=%s\nAfter=%s\nIgnoreOnIsolate=yes\n"
                      "ConditionPathExists=%%t/quorumfs-volume/%s/held\n"
                      "ConditionPathExists=!%%t/quorumfs-volume/%s/frozen\n%s%s",
                      target.text, target.text, name, name,
                      is_early ? "DefaultDependencies=no\nConflicts=shutdown.target\nBefore=shutdown.target\n" : "",
                      unit_is(unit, ".timer") ? "After=time-set.target time-sync.target\n" : "");
}

static char *drop_in(const char *directory, const char *unit, const char *name, const char *kind)
{
    return str_printf("%s/%s.d/%s%s.conf", directory, unit, units_target(name).text, kind);
}

/* Returns 1 if the file had other contents or none. */
static int put_file(const char *path, const char *text)
{
    SCOPED_TEXT former = file_read_text(path), parent = str_printf("%.*s", (int)(strrchr(path, '/') - path), path);
    if (former && strcmp(former, text) == 0) return 0;
    int err = file_make_directories(parent, DIRECTORY_MODE, DIRECTORY_MODE);
    if (!err) err = file_replace(path, slice_str(text), FILE_MODE);
    return err ? err : 1;
}

/* A drop-in in /etc overrides the others. One from the generator makes another in /run needless. */
static int bind_unit(const char *unit, const char *name, const char *directory)
{
    SCOPED_TEXT text = roles_binding(unit, name), lasting = drop_in(UNIT_DIRECTORY, unit, name, "");
    SCOPED_TEXT path = drop_in(directory, unit, name, ""),
                generated = drop_in("/run/systemd/generator", unit, name, "");
    if (access(lasting, F_OK) == 0) return put_file(lasting, text);
    const bool is_needless = strcmp(directory, RUNTIME_UNIT_DIRECTORY) == 0 && access(generated, F_OK) == 0;
    return is_needless && access(path, F_OK) != 0 ? 0 : put_file(path, text);
}

int roles_bind(const struct service_units *u, const char *name, const char *directory)
{
    int written = 0;
    for (size_t i = 0; i < u->all.n; i++) {
        const char *unit = u->all.v[i];
        /* A boot would start an enabled part before the contender could bind it again. */
        const char *place = i >= u->tied && roles_starts_at_boot(u, unit, false) ? UNIT_DIRECTORY : directory;
        const int own = u->roles[i] == UNIT_CONNECTION ? 0 : bind_unit(unit, name, place);
        const bool accepts = units_have(u->shown, i, "Accept", "yes");
        const int connections = accepts ? bind_unit(units_connection(unit, "").text, name, directory) : 0;
        if (own < 0 || connections < 0) return own < 0 ? own : connections;
        written += own + connections;
    }
    return written;
}

int roles_generate(const char *directory)
{
    glob_t links = {0};
    struct stat st;
    int code = EXIT_OK;
    glob("/{etc,run,usr/local/lib,usr/lib,lib}/systemd/system/quorumfs-volume@?*.target.{wants,requires}/*", GLOB_BRACE,
         NULL, &links);
    for (size_t i = 0; i < links.gl_pathc; i++) {
        const char *link = links.gl_pathv[i], *unit = strrchr(link, '/') + 1, *start = strchr(link, '@') + 1;
        if (lstat(link, &st) != 0 || !S_ISLNK(st.st_mode)) continue;
        const char *end = memrchr(start, '.', (size_t)(unit - start));
        SCOPED_TEXT name = str_printf("%.*s", (int)((size_t)(end - start) - strlen(".target")), start);
        SCOPED_TEXT path = drop_in(directory, unit, name, ""), text = roles_binding(unit, name);
        const int result = put_file(path, text);
        if (result < 0) code = fail(EXIT_FAILED, "cannot write %s: %s", path, err_text(result));
    }
    globfree(&links);
    return code;
}

/* systemd forgets the result of a run as soon as it restarts the unit. RuntimeMaxSec= ends a run with a timeout, which
 * is no failure if the start has succeeded. */
#define COUNT_FAILURES                                                                                                 \
    "[Service]\nExecStopPost=-+/bin/sh -c 'case $$SERVICE_RESULT$$(cat \"$$0.up\" 2>/dev/null; rm -f \"$$0.up\") in "  \
    "success*|timeoutup) ;; *) echo >>\"$$0\" ;; esac' %1$s\n"
#define MARK_STARTS "ExecStartPost=-+/bin/sh -c 'echo up >\"$$0.up\"' %1$s\n"
int roles_count_failures(const struct service_units *u, const char *name)
{
    SCOPED_BUF escaped = {0};
    int written = 0;
    for (const char *at = name; *at; at++) buf_printf(&escaped, "%s%c", *at == '\\' ? "\\" : "", *at);
    for (size_t i = 0; i < u->all.n; i++) {
        const char *unit = u->all.v[i];
        if (u->roles[i] != UNIT_STARTED || !unit_is(unit, ".service") || units_have(u->shown, i, "Restart", "no"))
            continue;
        SCOPED_TEXT path = drop_in(RUNTIME_UNIT_DIRECTORY, unit, name, "-failures");
        SCOPED_TEXT file = str_printf("%%t/quorumfs-volume/%s/failures-%%n", (const char *)escaped.p);
        SCOPED_TEXT text = str_printf(
            units_have(u->shown, i, "RuntimeMaxUSec", "infinity") ? COUNT_FAILURES : COUNT_FAILURES MARK_STARTS, file);
        const int result = put_file(path, text);
        if (result < 0) return result;
        written += result;
    }
    return written;
}

void roles_untie(const char *unit, const char *name, bool keeps_binding)
{
    const struct unit_name target = units_target(name);
    char *const paths[] = {str_printf(UNIT_DIRECTORY "/%s.wants/%s", target.text, unit),
                           str_printf(UNIT_DIRECTORY "/%s.requires/%s", target.text, unit),
                           drop_in(UNIT_DIRECTORY, unit, name, ""), drop_in(RUNTIME_UNIT_DIRECTORY, unit, name, ""),
                           drop_in(RUNTIME_UNIT_DIRECTORY, unit, name, "-failures")};
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        if (!keeps_binding || !unit_is(paths[i], ".conf")) units_remove_file(paths[i]);
        free(paths[i]);
    }
}
