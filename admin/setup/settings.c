/* settings.c - see settings.h. */
#include "admin/setup/settings.h"

#include <stdlib.h>
#include <unistd.h>

#include "admin/client/address.h"
#include "admin/client/files.h"
#include "admin/monitor/monitor.h"
#include "mount/mount.h"
#include "admin/setup/data.h"
#include "admin/setup/host.h"
#include "admin/setup/network.h"
#include "admin/setup/readdress.h"
#include "admin/setup/stores.h"
#include "admin/setup/unmount.h"
#include "util/bare_point.h"
#include "util/path.h"

#define HTTP_OFF "off"

/* ---- directories ---- */

int settings_make_directory(struct setup *s, const char *path, mode_t mode)
{
    char prefix[PATH_MAX];
    for (size_t end = 1; end <= strlen(path) && end < sizeof prefix; end++) {
        if (path[end] && path[end] != '/') continue;
        snprintf(prefix, sizeof prefix, "%.*s", (int)end, path);
        if (access(prefix, F_OK) != 0 && errno == ENOENT) buf_append(&s->created, prefix, end + 1);
    }
    return files_make_directory(path, mode);
}

void settings_finish(struct setup *s)
{
    for (size_t at = s->refused ? s->created.n : 0; at > 0;) {
        for (at--; at > 0 && s->created.p[at - 1];) at--;
        rmdir((char *)s->created.p + at);
    }
    buf_free(&s->created);
}

/* ---- single settings ---- */

static int check_path(const char *command, const char *path)
{
    if (!path || !strpbrk(path, "\n,")) return EXIT_OK;
    return usage_error(command, "the path '%s' must not contain a comma or a line break", path);
}

int settings_check_syntax(const struct setup_request *r)
{
    if (r->no_mount && (r->mount || r->mount_options))
        return usage_error(r->command, "--no-mount cannot be combined with %s",
                           r->mount ? "--mount" : "--mount-options");
    int code = check_path(r->command, r->dir);
    if (!code) code = check_path(r->command, r->mount);
    if (code || !r->http || strcmp(r->http, HTTP_OFF) == 0) return code;
    const char *fault = strpbrk(r->http, "'\n") ? "it contains a quote or a line break" : address_fault(r->http, true);
    if (fault) return usage_error(r->command, "--http needs HOST:PORT, not '%s': %s", r->http, fault);
    return monitor_check_address(r->command, r->http);
}

static int choose_mount(struct setup *s, struct machine *m)
{
    const char *given = s->request.mount ? s->request.mount : m->system ? SYSTEM_MOUNT : NULL;
    struct machine_path wanted = machine_path(m->dir, "mnt");
    if (given) snprintf(wanted.text, sizeof wanted.text, "%s", given);
    int code = check_path(s->request.command, wanted.text);
    if (!code && !given && !mount_is_at(wanted.text))
        bare_point_release(wanted.text, BARE_DELETABLE); /* after `leave` */
    if (!code && !mount_is_at(wanted.text)) code = settings_make_directory(s, wanted.text, 0755);
    char *point = code ? NULL : mount_point(wanted.text);
    if (!point) return code ? code : fail(EXIT_FAILED, "cannot mount at %s: %s", wanted.text, err_text(-errno));
    if (mount_is_at(point) || access(point, R_OK) != 0 || bare_point_has_files(point) || strcmp(point, m->dir) == 0)
        code =
            fail(EXIT_FAILED, "%s is not an empty directory with nothing mounted on it; choose another --mount", point);
    snprintf(m->mount, sizeof m->mount, "%s", given ? point : "");
    free(point);
    return code ? code : host_of(m)->check_mount(m);
}

static void take_mount_options(const struct setup_request *r, struct machine *m)
{
    if (r->mount_options) snprintf(m->mount_options, sizeof m->mount_options, "%s", r->mount_options);
}

/* An option takes precedence over node.conf. Once the node is a member, the settings in force are the default. */
static int take_node_options(const struct setup_request *r, struct machine *m)
{
    char data[PATH_MAX], http[ADDR_MAX];
    bool unsettled = m->stage < STAGE_MEMBER;
    int code = host_of(m)->defaults(data, http);
    if (r->http) snprintf(m->http, sizeof m->http, "%s", strcmp(r->http, HTTP_OFF) == 0 ? "" : r->http);
    m->http_given |= r->http != NULL;
    m->data_given |= r->data != NULL;
    if (unsettled && !m->http_given) memcpy(m->http, http, sizeof http);
    const char *path = r->data ? r->data : unsettled && !m->data_given ? data : "";
    return code || !path[0] ? code : data_resolve(r->command, path, m->data);
}

static int prepare_new_data(struct setup *s, struct machine *m)
{
    if (m->adopts) return data_check_adopted(m);
    if (!m->data[0]) return EXIT_OK;
    int code = data_check_new(m);
    return code ? code : settings_make_directory(s, m->data, 0700);
}

int settings_choose(struct setup *s)
{
    struct machine *m = &s->machine;
    take_mount_options(&s->request, m);
    if (m->role != ROLE_NODE) return choose_mount(s, m);
    s->guessed = m->founder && !s->request.address;
    int code = network_choose(s->request.command, s->request.address, m);
    if (!code) code = take_node_options(&s->request, m);
    if (!code) code = network_check_port(m);
    if (!code) code = network_check_http(m->http);
    if (!code && !m->no_mount) code = choose_mount(s, m);
    if (!code) code = prepare_new_data(s, m);
    return code ? code : stores_choose(s, m);
}

/* ---- corrections ---- */

/* The mount's settings can change until it has been configured. */
static int correct_mount(struct setup *s, struct machine *changed)
{
    const struct setup_request *r = &s->request;
    if (r->no_mount || changed->no_mount) return EXIT_OK;
    char *point = r->mount ? mount_point(r->mount) : NULL;
    bool other_point = r->mount && (!point || strcmp(point, host_mount_point(changed).text) != 0);
    free(point);
    const char *option = other_point ? "--mount" : r->writeback && !changed->writeback ? "--writeback" : NULL;
    if (!option) return EXIT_OK;
    /* A mount point that was changed in /etc/fstab would have no seal. */
    const char *advice = other_point ? "; run the command with --no-mount, and then with the new --mount"
                                     : "; edit /etc/fstab to change the mount";
    if (changed->stage >= STAGE_MEMBER)
        return fail(EXIT_FAILED, "%s is already set up without this %s, and was left unchanged%s",
                    machine_subject(changed), option, changed->system ? advice : "");
    changed->writeback |= r->writeback;
    return other_point ? choose_mount(s, changed) : EXIT_OK;
}

/* The data may be in a subdirectory of the one that was given; see data_make_empty(). */
static bool is_same_data(const struct machine *m, const char *wanted)
{
    char resolved[PATH_MAX];
    const char *data = realpath(m->data, resolved) ? resolved : m->data;
    return strcmp(data, wanted) == 0 || strcmp(m->data, wanted) == 0 ||
           (path_is_within(data, wanted) && strncmp(data + strlen(wanted), "/data", strlen("/data")) == 0 &&
            !strchr(data + strlen(wanted) + 1, '/') && m->has_left);
}

/* The cluster does not depend on this node yet, so it can start again from nothing. */
static int correct_new_node(struct setup *s, struct machine *changed, bool other_data)
{
    struct machine *m = &s->machine;
    if (other_data && m->adopts)
        return fail(EXIT_FAILED, "%s has adopted %s; repeat the command with that --data", machine_subject(m), m->data);
    int code = other_data ? prepare_new_data(s, changed) : EXIT_OK;
    if (!code) code = host_of(m)->stop_node(m);
    if (!code && other_data && data_exists(m->data)) printf("%s is no longer used, and can be deleted\n", m->data);
    if (!code && other_data) code = data_make_empty(changed->data);
    if (!code) code = host_of(m)->place_data(changed);
    if (code) return code;
    *m = *changed;
    s->restart = true;
    return machine_save(m, m->stage);
}

/* A member keeps its old address until its data directory works, because the cluster must agree to a new one. The
 * status page moves in the same restart as the node, since both old addresses may be gone. */
static int correct_member(struct setup *s, struct machine *changed, bool other_data, bool other_address)
{
    struct machine *m = &s->machine;
    bool new_disk = s->request.data && !other_data && !data_exists(m->data);
    int code = other_data || new_disk ? data_check_move(m, changed->data) : EXIT_OK;
    if (!code && new_disk) code = host_of(m)->place_data(changed);
    s->restart = new_disk;
    changed->node = m->node;
    memcpy(changed->listen, m->listen, sizeof m->listen);
    bool only_other_http = !other_address && strcmp(changed->http, m->http) != 0;
    if (!code && (other_data || only_other_http)) code = host_reconfigure(m, changed);
    if (code || !other_address) return code;
    m->http_given = changed->http_given;
    return readdress(m, &(struct address_request){.address = s->request.address, .http = changed->http});
}

static bool changes_mount_options(const struct setup *s)
{
    return s->request.mount_options && strcmp(s->request.mount_options, s->machine.mount_options) != 0;
}

/* The earlier stage makes the command configure the mount again, also after an interruption. */
static int correct_mount_options(struct setup *s)
{
    struct machine *m = &s->machine;
    if (!changes_mount_options(s)) return EXIT_OK;
    int code = m->stage >= STAGE_MEMBER ? unmount_if_unused(m) : EXIT_OK;
    if (code) return code;
    take_mount_options(&s->request, m);
    return machine_save(m, m->stage == STAGE_DONE ? STAGE_MEMBER : m->stage);
}

static bool overlaps_data(const struct machine *m)
{
    bool overlaps = path_is_within(m->mount, m->data);
    for (unsigned i = 0; i < m->stores.n; i++) overlaps |= path_is_within(m->mount, m->stores.path[i]);
    return overlaps;
}

static int add_mount(struct setup *s, struct machine *m)
{
    int code = choose_mount(s, m);
    if (!code && overlaps_data(m))
        return fail(EXIT_FAILED, "%s is inside the node's data; choose another --mount", m->mount);
    m->writeback |= s->request.writeback;
    return code;
}

/* The node restarts, because it takes over the list of members from the mount. */
static int drop_mount(struct setup *s, const struct machine *m)
{
    s->restart = true;
    if (m->stage < STAGE_MEMBER) return EXIT_OK;
    int code = unmount_if_unused(m);
    return code ? code : host_of(m)->remove_mount(m);
}

/* --no-mount stays in force until a command has --mount. */
static int correct_no_mount(struct setup *s)
{
    struct machine *m = &s->machine;
    if (m->no_mount ? !s->request.mount : !s->request.no_mount) return EXIT_OK;
    int code = m->no_mount ? add_mount(s, m) : drop_mount(s, m);
    if (code) return code;
    m->no_mount = !m->no_mount;
    return machine_save(m, m->stage == STAGE_DONE ? STAGE_MEMBER : m->stage);
}

static int correct_locations(struct setup *s)
{
    struct machine *m = &s->machine, changed = *m;
    int code = correct_mount(s, &changed);
    if (!code && s->request.address) code = network_choose(s->request.command, s->request.address, &changed);
    if (!code && m->role == ROLE_NODE) code = take_node_options(&s->request, &changed);
    if (code) return code;
    bool other_address = strcmp(changed.node.addr, m->node.addr) != 0, other_http = strcmp(changed.http, m->http) != 0;
    bool other_data = !is_same_data(m, changed.data);
    if (!other_data) memcpy(changed.data, m->data, sizeof m->data);
    /* The node itself may hold the port. */
    bool same_http_port =
        strcmp(m->http + address_host_part(m->http).n, changed.http + address_host_part(changed.http).n) == 0;
    if (!same_http_port || (s->request.http && address_is_missing(changed.http)))
        code = network_check_http(changed.http);
    if (code) return code;
    if (m->stage >= STAGE_MEMBER) return correct_member(s, &changed, other_data, other_address);
    if (other_address || other_http || other_data) return correct_new_node(s, &changed, other_data);
    *m = changed;
    return machine_save(m, m->stage);
}

int settings_correct(struct setup *s)
{
    struct machine *m = &s->machine, copy = *m;
    if (s->request.witness && !m->witness)
        return fail(EXIT_FAILED,
                    "%s is already set up without --witness, and was left unchanged; run `quorumfs leave%s`, and join "
                    "again",
                    machine_subject(m), machine_option(m).text);
    if (m->no_mount && s->request.mount_options && !s->request.mount)
        return usage_error(s->request.command, "%s has no mount, so --mount-options needs --mount", machine_subject(m));
    int code = stores_choose(s, &copy); /* A bad store or a busy mount is refused before anything else changes. */
    if (!code && m->stage >= STAGE_MEMBER && (s->request.no_mount || changes_mount_options(s))) code = unmount_check(m);
    if (!code) code = correct_locations(s);
    if (!code) code = stores_correct(s);
    if (!code) code = correct_no_mount(s);
    return code ? code : correct_mount_options(s);
}
