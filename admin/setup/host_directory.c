/* host_directory.c - runs a machine's node and mount without systemd. The directory has the layout of `quorumfs up`,
 * with one data directory. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/client/identities/identity.h"
#include "admin/client/files.h"
#include "admin/setup/fstab.h"
#include "admin/setup/host.h"
#include "admin/setup/setup.h"
#include "admin/setup/up.h"
#include "mount/mount.h"
#include "admin/setup/membership.h"
#include "admin/setup/starter.h"
#include "admin/client/address.h"
#include "admin/setup/clone.h"
#include "admin/setup/data.h"
#include "util/bare_point.h"
#include "util/file.h"

#define NODE_STOP_MS 10000

/* DIR/nID is the data directory, or a link to it. It decides over m->data, so that DIR can be moved. */
static int load(struct machine *m)
{
    char resolved[PATH_MAX];
    if (m->node.id && realpath(starter_data(m->dir, m->node.id).text, resolved))
        memcpy(m->data, resolved, sizeof resolved);
    return EXIT_OK;
}

static int check_unused(const struct machine *m)
{
    if (m->owns_tls || access(machine_path(m->dir, "cluster").text, F_OK) != 0) return EXIT_OK;
    return fail(EXIT_FAILED, "%s already holds a cluster, which was left unchanged; choose another directory", m->dir);
}

static int defaults(char data[PATH_MAX], char http[ADDR_MAX])
{
    data[0] = http[0] = '\0';
    return EXIT_OK;
}

static int accept_path(const char *path) { return EXIT_OK; }

static int give(const struct machine *m, const char *path)
{
    return data_give_store(path, data_exists(m->data) ? m->data : machine_path(m->dir, "machine").text);
}

static int do_nothing(const struct machine *m) { return EXIT_OK; }

/* An earlier membership may have had the same id. */
static int vacate(const char *path)
{
    struct stat st;
    if (lstat(path, &st) != 0 || (S_ISLNK(st.st_mode) ? unlink(path) : rmdir(path)) == 0) return 0;
    return data_rename_aside(path);
}

static int place_data(struct machine *m)
{
    struct machine_path own = starter_data(m->dir, m->node.id);
    bool inside = !m->data[0] || strcmp(m->data, own.text) == 0;
    if (inside && snprintf(m->data, sizeof m->data, "%s", own.text) >= PATH_MAX)
        return fail(EXIT_FAILED, "the path is too long");
    struct stat st;
    bool in_place =
        inside && (m->stage > STAGE_STARTED || m->adopts) && lstat(own.text, &st) == 0 && S_ISDIR(st.st_mode);
    int err = in_place ? 0 : vacate(own.text);
    if (err == -EBUSY)
        return fail(EXIT_FAILED, "a disk is mounted at %s; unmount it, and repeat the command", own.text);
    if (!err && !inside) err = file_make_directories(m->data, 0755, 0700);
    if (!err && !inside) err = symlink(m->data, own.text) == 0 ? file_sync_directory(m->dir) : -errno;
    return err ? fail(EXIT_FAILED, "cannot make %s the data directory: %s", m->data, err_text(err)) : EXIT_OK;
}

static int stop_node(const struct machine *m)
{
    if (!m->node.id || pidfile_stop(starter_lock(m->dir, m->node.id).text, NODE_STOP_MS)) return EXIT_OK;
    return fail(EXIT_FAILED, "node %" PRIu64 " does not stop", m->node.id);
}

static int poll_node(struct io_loop *loop, void *starter) { return starter_poll(loop, starter); }

static int run_node(const struct machine *m, const char *http, uint64_t wait_ms)
{
    char members[HOST_MEMBERS_BYTES];
    struct machine_path tls = machine_path(m->dir, MACHINE_TLS), identity = machine_identity(m->dir, ROLE_NODE);
    struct machine_path log = starter_log(m->dir, m->node.id), list = machine_path(m->dir, MACHINE_NODE_LIST);
    struct starter s = {.dir = m->dir,
                        .id = m->node.id,
                        .listen = m->listen,
                        .advertise = m->has_moved ? m->node.addr : NULL,
                        .members = members,
                        .joins = host_members(m, members),
                        .forms = m->founder && m->stage == STAGE_ENROLLED,
                        .witness = m->witness,
                        .stores = &m->stores,
                        .identity = identity.text,
                        .ca = tls.text,
                        .member_file = m->no_mount ? list.text : NULL,
                        .http = http[0] ? http : NULL};
    int code = files_make_directory(machine_path(m->dir, "log").text, 0755);
    return code ? code : host_await_node(m, &(struct node_wait){poll_node, &s, wait_ms, log.text});
}

static int start_node(const struct machine *m, bool restart)
{
    int code = restart ? stop_node(m) : EXIT_OK;
    return code ? code : run_node(m, m->http, 0);
}

static int run_mount(const struct machine *m, bool writeback, uint64_t wait_ms)
{
    int code = files_make_directory(machine_path(m->dir, "log").text, 0755);
    const struct machine_path usual = machine_path(m->dir, "mnt");
    if (!mount_is_at(usual.text)) bare_point_release(usual.text, BARE_DELETABLE);
    if (!code && !mount_is_at(host_mount_point(m).text)) code = files_make_directory(host_mount_point(m).text, 0755);
    check(unsetenv(IO_IDENTITY_ENV) == 0); /* The mount finds its own identity in the directory. */
    if (!code)
        code = up_start_mount(m->dir, host_mount_point(m).text,
                              &(struct up_mount){writeback, true, wait_ms, m->mount_options});
    return code ? code : host_select_identity(m);
}

static int start_mount(const struct machine *m) { return run_mount(m, m->writeback, UP_WAIT_MS); }

static int add_quickstat(const struct machine *m)
{
    if (!fstab_options_have(m->mount_options, "noquickstat")) host_apply_quickstat(m);
    return EXIT_OK;
}

static int unmount(const struct machine *m, bool force)
{
    return up_stop_mounts(m->dir, UP_WAIT_MS, force, HOST_UNSENT_REMEDY);
}

/* In a copy of the directory, a link leads to the data of the original's node. */
static int remove_all(const struct machine *m)
{
    struct stat st;
    struct machine_path own = starter_data(m->dir, m->node.id);
    bool linked = lstat(own.text, &st) == 0 && S_ISLNK(st.st_mode);
    bool shared = linked && m->is_copy && strcmp(m->first_dir, m->dir) != 0;
    bare_point_guard(machine_path(m->dir, "mnt").text, BARE_DELETABLE);
    int code = shared ? EXIT_OK : stop_node(m);
    return code || !linked ? code : files_remove(own.text);
}

const struct host directory_host = {.load = load,
                                    .check_unused = check_unused,
                                    .defaults = defaults,
                                    .check_data = accept_path,
                                    .check_mount = do_nothing,
                                    .place_data = place_data,
                                    .give = give,
                                    .save_stores = do_nothing,
                                    .start_node = start_node,
                                    .stop_node = stop_node,
                                    .mount = start_mount,
                                    .add_quickstat = add_quickstat,
                                    .unmount = unmount,
                                    .remove_mount = do_nothing,
                                    .remove = remove_all};

/* ---- `up` and `down` ---- */

static int load_local(const char *dir, struct machine *m)
{
    int code = machine_load(dir, m);
    if (code || !m->system) return code ? code : load(m);
    return fail(EXIT_FAILED, "systemd runs this machine's node and mount; use systemctl with quorumfs and %s",
                host_mount_point(m).text);
}

int setup_up(const char *dir, const struct setup_up *options)
{
    struct machine m;
    int code = load_local(dir, &m);
    if (code) return code;
    if (m.stage >= STAGE_LEAVING) return fail(EXIT_FAILED, "%s has left its cluster; use `quorumfs join`", m.dir);
    if (m.stage != STAGE_DONE)
        return fail(EXIT_FAILED, "the set-up of %s was interrupted; repeat `quorumfs %s`", m.dir,
                    m.founder ? "init" : "join");
    if (options->http && !m.node.id) return fail(EXIT_USAGE, "--http needs a node, and %s only mounts", m.dir);
    if (options->writeback && m.no_mount)
        return fail(EXIT_USAGE, "--writeback needs a mount, and %s was set up with --no-mount", m.dir);
    bool no_mount = options->no_mount || m.no_mount;
    if (host_is_refused(&m, no_mount || m.node.id ? ROLE_NODE : ROLE_READ_WRITE))
        return fail(EXIT_FAILED,
                    "the cluster has revoked the identity of %s, so nothing was started; run `quorumfs leave%s`, and "
                    "join with a new token",
                    m.dir, machine_option(&m).text);
    code = host_select_identity(&m);
    if (!code && m.node.id) code = clone_refuse_running(&m, m.node.addr);
    if (!code && options->http) code = stop_node(&m); /* The node serves the port. */
    if (code) return code;
    if (m.node.id) code = run_node(&m, options->http ? options->http : m.http, options->wait_ms);
    if (code && address_is_missing(m.node.addr)) fail(code, "%s", machine_lost_address(&m).text);
    if (!code && m.node.id) printf("node %" PRIu64 " is running at %s\n", m.node.id, m.node.addr);
    if (!code && m.node.id) membership_warn_if_removed(&m);
    if (!code && options->http) code = host_check_page(&m);
    if (code || no_mount) return code;
    if (m.node.id && host_is_refused(&m, ROLE_READ_WRITE))
        return fail(EXIT_FAILED,
                    "the cluster has revoked the identity for %s, so it was not mounted; see `quorumfs status%s`",
                    host_mount_point(&m).text, machine_option(&m).text);
    code = run_mount(&m, m.writeback || options->writeback, options->wait_ms);
    if (!code) printf("mounted at %s\n", host_mount_point(&m).text);
    return code;
}

int setup_local_members(struct cluster *cluster)
{
    struct machine m;
    if (!machine_exists(cluster->dir)) return EXIT_OK;
    int code = load_local(cluster->dir, &m);
    cluster->members[0] = m.node;
    cluster->n = m.node.id != 0;
    return code;
}
