/* node_process.c - the process that runs one node: start-up, signals and shutdown. */
#include <inttypes.h>
#include <time.h>
#include <unistd.h>

#include "admin/client/identities/identity.h"
#include "admin/client/host/machine.h"
#include "admin/client/member_name.h"
#include "admin/monitor/monitor.h"
#include "base/version.h"
#include "daemon/member_file.h"
#include "daemon/memory_watch.h"
#include "daemon/node_process.h"
#include "admin/client/host/store_request.h"
#include "admin/client/host/stores.h"
#include "admin/client/identities/renewal.h"
#include "io/tls/authority.h"
#include "io/disk/store.h"
#include "kv/enroll.h"
#include "kv/status.h"
#include "raft/log/hot/hot.h"
#include "raft/log/stores/store_change.h"
#include "raft/log/segment_size.h"
#include "admin/client/address.h"
#include "daemon/standby_service.h"
#include "io/sha256.h"
#include "util/boot_id.h"
#include "util/lz4_block.h"

#define FILES_RESERVED   512 /* for the disk, the peers and libraries */
#define FILES_OF_STORE   264
#define CLIENT_FILES_MIN 64
#define ADDRESS_CHECK_NS (60 * NS_PER_S)
#define JOIN_PROBE_NS    (10 * NS_PER_S)

struct process {
    const struct node_args *args;
    struct kv_server_config config;
    struct io_loop *loop;
    struct kv_server *server;
    struct renewal *renewal;
    struct store_receiver stores;
    struct trace trace;
    struct kv_status_call probes[RAFT_PEERS_MAX];
    struct timer address_check;
    bool address_missing;
    int code;
    bool stopping;
};

/* process_status() reports these. */
static char machine_dir[PATH_MAX]; /* the directory that `init` or `join` has set up, or "" */
static struct monitor *monitor;

static void stopped(void *arg)
{
    struct process *p = arg;
    io_loop_stop(p->loop);
}

/* A second signal does not wait for the transfer of leadership. */
static void on_signal(void *arg, int signum)
{
    struct process *p = arg;
    if (p->stopping)
        stopped(p);
    else
        kv_server_stop(p->server, stopped, p);
    p->stopping = true;
}

/* Returns NULL without --ca, and after logging an error. */
static struct authority *load_authority(struct process *p)
{
    struct buf why = {0};
    struct authority *authority = p->args->ca ? io_authority_open(p->loop, p->args->ca, &why) : NULL;
    if (why.n) trace_error(&p->trace, "cannot load the CA: %s", (char *)why.p);
    buf_free(&why);
    return authority;
}

static void reload(void *arg)
{
    struct process *p = arg;
    if (!io_tls_reload(p->loop)) trace_info(&p->trace, "received SIGHUP, but this node has no identity to reload");
    load_authority(p);
}

static void on_hangup(void *arg, int signum)
{
    struct process *p = arg;
    reload(p);
    renewal_check(p->renewal);
}

static uint32_t list_members(void *arg, struct raft_member out[RAFT_PEERS_MAX])
{
    struct process *p = arg;
    return node_members(kv_server_node(p->server), out);
}

static void on_fatal(void *arg, int err, const char *text)
{
    struct process *p = arg;
    p->code = fail(EXIT_FAILED, "this node stops: %s (%s)", text, err_text(err));
    io_loop_stop(p->loop);
}

/* Each client needs a file descriptor. */
static void bound_clients(struct process *p)
{
    uint64_t reserved = FILES_RESERVED + (uint64_t)p->config.node.log.stores.n * FILES_OF_STORE;
    uint64_t files = io_files_max(), left = max_u64(files, reserved + CLIENT_FILES_MIN) - reserved;
    p->config.strangers_max = (uint32_t)min_u64(KV_STRANGERS_MAX, left / 8);
    p->config.clients_max = (uint32_t)min_u64(KV_CLIENTS_MAX, left - left / 8);
    if (p->config.clients_max < KV_CLIENTS_MAX)
        trace_warn(&p->trace,
                   "this node serves at most %u clients, because it may open only %" PRIu64 " files (ulimit -n)",
                   p->config.clients_max, files);
}

static void announce(struct process *p)
{
    char date[IO_DATE_MAX];
    const struct identity *self = net_identity(io_net(p->loop));
    trace_info(&p->trace, "node %" PRIu64 ": quorumfs " QFS_VERSION " started, listening on %s, data in %s",
               p->config.node.id, p->config.listen, p->args->data);
    if (self)
        trace_line(&p->trace, cli_expires_soon(self->expires) ? TRACE_WARN : TRACE_INFO,
                   "TLS is on: the identity is %s, serial %s, and expires on %s", self->name, self->serial,
                   io_date(self->expires, date));
    else if (!address_is_local(p->config.listen))
        trace_warn(&p->trace, "TLS is off: anyone who can connect to %s can read and change everything; use --identity",
                   p->config.listen);
}

/* A node that listens on all interfaces would otherwise only find that nobody connects to it. */
static void check_address(struct timer *t)
{
    struct process *p = t->arg;
    struct raft_member own;
    struct clock *clock = io_clock(p->loop);
    bool missing = node_member(kv_server_node(p->server), p->config.node.id, &own) && address_is_missing(own.addr);
    if (missing && !p->address_missing)
        trace_warn(&p->trace,
                   "this machine does not have the address %s, at which the members look for it; unless that is "
                   "forwarded here, run `quorumfs address NEW_ADDRESS`",
                   own.addr);
    p->address_missing = missing;
    clock_arm(clock, t, clock_now(clock) + ADDRESS_CHECK_NS);
}

static void probe_done(struct kv_status_call *call, int err, struct slice text) {}

/* A joining node only waits to be dialled. Dialling the cluster once makes the network layer log wrong addresses and
 * certificates, and tells it whether the peers are remote. */
static void probe_cluster(struct process *p)
{
    struct clock *clock = io_clock(p->loop);
    for (unsigned i = 0; i < p->args->cluster.n; i++) {
        p->probes[i] = (struct kv_status_call){.done = probe_done, .deadline = clock_now(clock) + JOIN_PROBE_NS};
        memcpy(p->probes[i].addr, p->args->cluster.members[i].addr, ADDR_MAX);
        kv_status(io_net(p->loop), clock, &p->probes[i]);
    }
}

static void stop_monitor(void)
{
    monitor_stop(monitor);
    monitor = NULL;
}

/* A new node refuses a wrong address, but the cluster needs the vote and the data of a member more than its page. */
static int start_monitor(struct process *p)
{
    struct node_status status;
    if (!p->args->http) return EXIT_OK;
    monitor = monitor_start(
        p->loop, &(struct monitor_config){p->args->http, p->server, p->config.listen, machine_dir, p->config.node.id});
    if (!monitor_fault(monitor)) return EXIT_OK;
    node_status(kv_server_node(p->server), &status);
    if (status.raft.persisted) {
        trace_warn(&p->trace, "cannot serve HTTP on %s; the node runs without its status page", monitor_fault(monitor));
        return EXIT_OK;
    }
    fail(EXIT_FAILED, "cannot serve HTTP on %s; give --http another address", monitor_fault(monitor));
    stop_monitor();
    return EXIT_FAILED;
}

static void serve(struct process *p)
{
    if (start_monitor(p) != EXIT_OK) {
        p->code = EXIT_FAILED;
        return;
    }
    io_on_signal(p->loop, SIGTERM, on_signal, p);
    io_on_signal(p->loop, SIGINT, on_signal, p);
    announce(p);
    if (p->args->join) probe_cluster(p);
    struct authority *authority = load_authority(p);
    if (authority) kv_server_use_authority(p->server, authority);
    p->renewal = renewal_start(p->loop, &(struct renewal_config){p->args->ca, &p->trace, list_members, reload, p});
    p->address_check = (struct timer){.fire = check_address, .arg = p};
    if (p->args->ca) check_address(&p->address_check);
    const char *list = p->args->member_file;
    struct member_file *member_file =
        list ? member_file_start(list, kv_server_node(p->server), io_clock(p->loop), &p->trace) : NULL;
    struct standby_service *standby = standby_service_start(p->loop, p->args->ca, p->args->config.node.id, &p->trace);
    store_receiver_start(&p->stores, p->args->data, node_log(kv_server_node(p->server)));
    io_loop_run(p->loop);
    store_receiver_stop(&p->stores);
    standby_service_stop(standby);
    member_file_stop(member_file);
    clock_disarm(io_clock(p->loop), &p->address_check);
    renewal_stop(p->renewal);
    p->renewal = NULL;
    stop_monitor();
}

enum { MARGIN_SEGMENTS = 8 }; /* that a log has open, spare or unused when it refuses writes */

static void open_and_serve(struct process *p, struct buf *why)
{
    struct disk *disk;
    const char *data = p->args->data;
    if (io_disk_open(p->loop, data, &disk, why)) {
        p->code = fail(EXIT_FAILED, "data directory %s: %.*s", data, (int)why->n, why->p);
        return;
    }
    struct io_spared spared = p->args->keep_free;
    spared.margin =
        MARGIN_SEGMENTS * (p->config.node.log.segment_bytes ? p->config.node.log.segment_bytes : LOG_SEGMENT_DEFAULT);
    if (!io_disk_spare(disk, spared)) {
        p->code = fail(EXIT_USAGE, "--keep-free leaves no space in the filesystem of %s; lower it", data);
        io_disk_close(disk);
        return;
    }
    p->config.node.log.zero_ahead_bytes = io_disk_copies_on_write(disk) ? 0 : LOG_ZERO_AHEAD_BYTES;
    stores_open(p->loop, disk, &p->config.node.log.stores);
    p->stores = (struct store_receiver){.loop = p->loop, .disk = disk, .config = &p->config.node.log.stores};
    if (kv_server_new(disk, io_net(p->loop), io_clock(p->loop), &p->config, &p->server, why)) {
        p->code = fail(EXIT_FAILED, "node %" PRIu64 " (%s): %.*s", p->config.node.id, data, (int)why->n, why->p);
    } else {
        struct disk *hot = io_hot_open(p->loop, disk);
        log_hot_start(node_log(kv_server_node(p->server)), hot, p->args->ssd_cache_bytes);
        serve(p);
        io_disk_close(hot);
    }
    if (p->code && p->args->ca && address_is_missing(p->config.listen))
        fail(p->code, "this machine does not have the address %s; restore it, or run `quorumfs address NEW_ADDRESS`",
             p->config.listen);
    io_disk_close(disk); /* first, because its threads may still write from the server's buffers */
    stores_close(&p->config.node.log.stores, p->code);
    kv_server_free(p->server);
}

static void find_machine_dir(const char *ca)
{
    const char *slash = ca ? strrchr(ca, '/') : NULL;
    if (!slash || ca[0] != '/' || strchr(ca, '\n')) return;
    snprintf(machine_dir, sizeof machine_dir, "%.*s", (int)(slash - ca), ca);
    if (!machine_exists(machine_dir)) machine_dir[0] = '\0';
}

/* Commands on this machine use another identity, so they would not notice. */
static void report_revoked_mount(const struct kv_server *server, struct buf *out)
{
    struct identity id;
    struct buf why = {0};
    if (!io_cert_read(machine_identity(machine_dir, ROLE_READ_WRITE).text, &id, &why) &&
        kv_server_has_revoked(server, &id))
        STATUS_PRINT(out, mount_revoked, "%s", machine_path(machine_dir, MACHINE_TLS).text);
    buf_free(&why);
}

static struct {
    char host[IDENTITY_NAME_MAX + 1];
    uint64_t machine_key;
    time_t time;
} at_start;

static void process_status(struct kv_server *server, struct buf *out)
{
    STATUS_PRINT(out, hostname, "%s", at_start.host);
    STATUS_PRINT(out, machine_key, "0x%016" PRIx64, at_start.machine_key);
    STATUS_PUT(out, started, at_start.time);
    if (machine_dir[0]) report_revoked_mount(server, out);
    memory_watch_status(out);
    if (monitor_fault(monitor)) STATUS_PRINT(out, http_error, "%s", monitor_fault(monitor));
    if (machine_dir[0] && strcmp(machine_dir, MACHINE_SYSTEM_DIR) != 0)
        STATUS_PRINT(out, machine_dir, "%s", machine_dir);
}

int node_process_run(const struct node_args *args)
{
    struct buf why = {0};
    own_host_name(at_start.host);
    at_start.machine_key = machine_key();
    at_start.time = time(NULL);
    struct process p = {.args = args, .config = args->config, .loop = io_loop_new()};
    reuse_data_buffers();
    io_prefer_latency();
    io_share_replies(p.loop);
    io_trace_fd(&p.trace, STDERR_FILENO, args->level);
    io_loop_trace(p.loop, &p.trace);
    io_on_signal(p.loop, SIGHUP, on_hangup, &p);
    p.config.trace = p.config.node.trace = &p.trace;
    p.config.node.seed = io_random();
    p.config.fatal = on_fatal;
    p.config.fatal_arg = &p;
    p.config.process_status = process_status;
    p.config.memory = memory_watch_measure;
    p.config.hash = io_sha256;
    p.config.compress = lz4_block_compress;
    p.config.expand = lz4_block_expand;
    find_machine_dir(args->ca);
    memory_watch_start(&p.trace);
    bound_clients(&p);
    open_and_serve(&p, &why);
    io_loop_free(p.loop);
    buf_free(&why);
    return p.code;
}
