/* host_directory.c - runs a machine's node and mount without systemd. The directory has the layout of `quorumfs up`,
 * with one data directory. */
#include <inttypes.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "cluster/identity.h"
#include "cluster/files.h"
#include "setup/host.h"
#include "setup/setup.h"
#include "setup/up.h"
#include "mount/mount.h"
#include "setup/starter.h"

#define NODE_STOP_MS 10000
#define POLL_MS      50

static struct machine_path node_path(const struct machine *m, const char *prefix, const char *suffix)
{
    char name[NAME_MAX];
    snprintf(name, sizeof name, "%sn%" PRIu64 "%s", prefix, m->node.id, suffix);
    return machine_path(m->dir, name);
}

static int check_unused(struct machine *m)
{
    if (access(machine_path(m->dir, "cluster").text, F_OK) != 0) return EXIT_OK;
    return fail(EXIT_FAILED, "%s already holds a cluster, which was left unchanged; choose another directory", m->dir);
}

static int check_mount(const struct machine *m) { return EXIT_OK; }

/* The data of an earlier membership may have the same id. */
static int place_data(struct machine *m)
{
    struct machine_path data = node_path(m, "", ""), aside = data;
    char suffix[32];
    for (unsigned n = 1; access(aside.text, F_OK) == 0; n++) {
        snprintf(suffix, sizeof suffix, ".old%u", n);
        aside = node_path(m, "", suffix);
    }
    if (strcmp(data.text, aside.text) != 0) {
        if (rename(data.text, aside.text) != 0)
            return fail(EXIT_FAILED, "cannot rename %s: %s", data.text, err_text(-errno));
        printf("the earlier data is now in %s\n", aside.text);
    }
    return snprintf(m->data, sizeof m->data, "%s", data.text) < PATH_MAX ? EXIT_OK
                                                                         : fail(EXIT_FAILED, "the path is too long");
}

static int stop_node(const struct machine *m)
{
    if (!m->node.id || pidfile_stop(node_path(m, "", "/lock").text, NODE_STOP_MS)) return EXIT_OK;
    return fail(EXIT_FAILED, "node %" PRIu64 " does not stop", m->node.id);
}

static int run_node(const struct machine *m, const char *http, uint64_t wait_ms)
{
    char members[HOST_PEERS_BYTES];
    struct machine_path tls = machine_path(m->dir, MACHINE_TLS), identity = machine_identity(m->dir, ROLE_NODE);
    struct starter s = {.dir = m->dir,
                        .id = m->node.id,
                        .listen = m->listen,
                        .members = members,
                        .joins = !m->founder && host_peers(m, members),
                        .forms = m->founder && m->stage == STAGE_ENROLLED,
                        .identity = identity.text,
                        .ca = tls.text,
                        .http = http};
    if (!s.joins) snprintf(members, sizeof members, "%" PRIu64 "=%s", m->node.id, m->node.addr);
    int code = files_make_directory(machine_path(m->dir, "log").text, 0755);
    struct io_loop *loop = io_loop_new();
    for (time_t end = time(NULL) + (time_t)(wait_ms / 1000); !code; pause_ms(POLL_MS)) {
        code = starter_poll(loop, &s);
        int err = code ? 0 : host_ask_node(loop, m);
        if (!err) break;
        if (time(NULL) > end) code = host_node_silent(m, err, starter_log(m->dir, m->node.id).text);
    }
    io_loop_free(loop);
    return code;
}

static int start_node(const struct machine *m, bool restart)
{
    int code = restart ? stop_node(m) : EXIT_OK;
    return code ? code : run_node(m, NULL, HOST_START_MS);
}

static int run_mount(const struct machine *m, bool writeback, uint64_t wait_ms)
{
    int code = files_make_directory(machine_path(m->dir, "log").text, 0755);
    if (!code && !mount_is_at(host_mount_point(m).text)) code = files_make_directory(host_mount_point(m).text, 0755);
    check(unsetenv(IO_IDENTITY_ENV) == 0); /* The mount finds its own identity in the directory. */
    if (!code) code = up_start_mount(m->dir, host_mount_point(m).text, &(struct up_mount){writeback, true, wait_ms});
    return code ? code : host_select_identity(m);
}

static int start_mount(const struct machine *m) { return run_mount(m, m->writeback, UP_WAIT_MS); }

static int unmount(const struct machine *m, bool force) { return up_stop_mounts(m->dir, UP_WAIT_MS, force); }

const struct host directory_host = {check_unused, check_mount, place_data, start_node, start_mount, unmount, stop_node};

/* ---- `up` and `down` ---- */

static int load_local(const char *dir, struct machine *m)
{
    int code = machine_load(dir, m);
    if (code || !m->system) return code;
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
    code = host_select_identity(&m);
    if (!code && options->http) code = stop_node(&m); /* The node serves the port. */
    if (!code && m.node.id) code = run_node(&m, options->http, options->wait_ms);
    if (!code && m.node.id) printf("node %" PRIu64 " is running at %s\n", m.node.id, m.node.addr);
    if (code || options->no_mount) return code;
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
