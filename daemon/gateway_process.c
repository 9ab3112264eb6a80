/* gateway_process.c - see gateway_process.h.
 *
 * After 10 seconds of silence, the process replaces its clients. A client never changes clusters, but `recover`
 * makes a new one. */
#include "daemon/gateway_process.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "admin/monitor/http.h"
#include "admin/monitor/http_linger.h"
#include "base/format.h"
#include "daemon/upkeep.h"
#include "kv/gateway/gateway.h"

#define CONNECTIONS_MAX   4096U
#define CONNECTIONS_SPARE 256U
#define OTHER_FILES       (CONNECTIONS_SPARE + HTTP_LINGER_MAX + 64U)
#define FILES_MIN         (OTHER_FILES + 64U)
/* A client keeps to the cluster that it has first met, so only new clients can follow `recover` or a restore. */
#define RECONNECT_NS (10 * NS_PER_S)

enum { MAIN_CLIENT, RENEWAL_CLIENT, CLIENTS };

struct server {
    const struct gateway_args *args;
    struct io_loop *loop;
    struct trace trace, client_trace;
    struct kv_gateway *gateway;
    struct kv_client *clients[CLIENTS];
    struct mount_upkeep upkeep;
    struct timer reconnect;
    unsigned closing; /* clients */
};

/* ---- HTTP ---- */

static void respond(void *exchange, const struct kv_gateway_response *response)
{
    struct http_header headers[6] = {0}, *next = headers;
    char index[sizeof "18446744073709551615"];
    snprintf(index, sizeof index, "%" PRIu64, response->index);
    if (response->index) *next++ = (struct http_header){"X-Consul-Index", index};
    if (response->is_read) *next++ = (struct http_header){"X-Consul-KnownLeader", "true"};
    if (response->is_read) *next++ = (struct http_header){"X-Consul-LastContact", "0"};
    if (response->allowed) *next++ = (struct http_header){"Allow", response->allowed};
    if (!response->is_json) *next = (struct http_header){"Content-Security-Policy", "sandbox"};
    const char *type = response->is_json ? "application/json" : NULL;
    http_respond(exchange, &(struct http_response){response->status, type, headers, response->body});
}

static void begin_request(void *gateway, struct http_exchange *x)
{
    const struct kv_gateway_head head = {.method = x->method,
                                         .target = x->target,
                                         .token = http_header(x, "X-Consul-Token"),
                                         .authorization = http_header(x, "Authorization"),
                                         .length = x->length,
                                         .ns = http_header(x, "X-Consul-Namespace"),
                                         .partition = http_header(x, "X-Consul-Partition")};
    x->arg = kv_gateway_begin(gateway, &head, x);
    if (kv_gateway_has_token(x->arg)) http_trust(x);
    x->is_droppable = kv_gateway_is_blocking(x->arg);
}

static void feed_request(struct http_exchange *x, struct slice part) { kv_gateway_feed(x->arg, part); }
static void run_request(struct http_exchange *x) { kv_gateway_run(x->arg); }
static void end_request(struct http_exchange *x) { kv_gateway_end(x->arg); }

static struct http *start_http(struct server *s, int listener)
{
    uint64_t connections = min_u64(max_u64(io_files_max(), FILES_MIN) - OTHER_FILES, CONNECTIONS_MAX);
    if (connections < CONNECTIONS_MAX)
        trace_warn(&s->trace, "the limit of open files allows only %" PRIu64 " connections; raise it to %u",
                   connections, CONNECTIONS_MAX + OTHER_FILES);
    const struct http_service service = {.connections_max = (unsigned)connections,
                                         .connections_spare = CONNECTIONS_SPARE,
                                         .idle_seconds = 15 * 60,
                                         .untrusted_seconds = 30,
                                         .connection_bytes = (size_t)16 * KIB, /* The longest key is 9 KiB in a URL. */
                                         .begin = begin_request,
                                         .data = feed_request,
                                         .run = run_request,
                                         .end = end_request};
    return http_start(s->loop, listener, &service, s->gateway);
}

/* ---- the cluster ---- */

static void connect_clients(struct server *s, const struct cluster *cluster)
{
    const char *addrs[RAFT_PEERS_MAX];
    for (unsigned i = 0; i < cluster->n; i++) addrs[i] = cluster->members[i].addr;
    char *name = str_printf("kv serve %s", s->args->path);
    struct kv_client_config config = {.addrs = addrs, .naddrs = cluster->n, .name = name, .trace = &s->client_trace};
    gethostname(config.host, sizeof config.host - 1);
    for (unsigned i = 0; i < CLIENTS; i++) {
        config.seed = io_random();
        s->clients[i] = kv_client_new(io_net(s->loop), io_clock(s->loop), &config);
    }
    free(name);
    mount_upkeep_start(&s->upkeep, s->loop, s->clients[MAIN_CLIENT], cluster, &s->trace);
    kv_gateway_attach(s->gateway, s->clients[MAIN_CLIENT], s->clients[RENEWAL_CLIENT]);
}

static void free_clients(struct server *s)
{
    mount_upkeep_stop(&s->upkeep);
    for (unsigned i = 0; i < CLIENTS; i++) kv_client_free(s->clients[i]);
}

/* The directory may have newer addresses than the last leader has reported, or older ones. */
static void reconnect(struct server *s)
{
    struct cluster known = s->upkeep.cluster;
    kv_gateway_detach(s->gateway);
    free_clients(s);
    connect_clients(s, &known);
    mount_upkeep_reload(&s->upkeep);
    if (!known.dir[0] || cluster_load(s->args->cluster.dir, &known) != 0) known = s->args->cluster;
    for (unsigned i = 0; i < known.n * CLIENTS; i++)
        kv_client_add_address(s->clients[i % CLIENTS], known.members[i / CLIENTS].addr);
}

static void check_connection(struct timer *timer)
{
    struct server *s = timer->arg;
    struct clock *clock = io_clock(s->loop);
    uint64_t silence = kv_gateway_silence(s->gateway);
    if (silence >= RECONNECT_NS) reconnect(s);
    clock_arm(clock, timer, clock_now(clock) + RECONNECT_NS - (silence < RECONNECT_NS ? silence : 0));
}

static void on_closed(void *arg)
{
    struct server *s = arg;
    s->closing--;
    io_loop_stop(s->loop);
}

static void close_clients(struct server *s)
{
    for (s->closing = 0; s->closing < CLIENTS; s->closing++)
        kv_client_close(s->clients[s->closing], clock_now(io_clock(s->loop)) + NS_PER_S, on_closed, s);
    while (s->closing) io_loop_run(s->loop);
    free_clients(s);
}

/* ---- the process ---- */

static void on_signal(void *arg, int signum)
{
    struct server *s = arg;
    if (signum == SIGHUP)
        mount_upkeep_reload(&s->upkeep);
    else
        io_loop_stop(s->loop);
}

static int serve(struct server *s)
{
    const int signals[] = {SIGTERM, SIGINT, SIGHUP};
    for (size_t i = 0; i < sizeof signals / sizeof *signals; i++) io_on_signal(s->loop, signals[i], on_signal, s);
    if (fputs(s->args->announcement, stdout) < 0 || fflush(stdout) != 0)
        return fail(EXIT_FAILED, "cannot write to stdout: %s", err_text(-errno));
    check_connection(&s->reconnect);
    io_loop_run(s->loop);
    clock_disarm(io_clock(s->loop), &s->reconnect);
    return EXIT_OK;
}

int gateway_process_run(const struct gateway_args *args, int listener)
{
    struct server s = {.args = args, .loop = io_loop_new(), .reconnect = {.fire = check_connection, .arg = &s}};
    io_trace_fd(&s.trace, STDERR_FILENO, TRACE_INFO);
    io_trace_fd(&s.client_trace, STDERR_FILENO, TRACE_ERROR);
    io_tls_prefer_local(s.loop);
    io_prefer_latency();
    const struct kv_gateway_config config = {.volume = args->path + 1,
                                             .node = args->node,
                                             .token = args->token,
                                             .read_only = args->read_only,
                                             .memory = KV_GATEWAY_MEMORY,
                                             .seed = io_random(),
                                             .machine = args->machine,
                                             .trace = &s.trace,
                                             .respond = respond,
                                             .is_public = args->is_public};
    s.gateway = kv_gateway_new(io_clock(s.loop), &config);
    connect_clients(&s, &args->cluster);
    struct http *http = start_http(&s, listener);
    int code = http ? serve(&s) : fail(EXIT_FAILED, "libmicrohttpd failed to start");
    kv_gateway_detach(s.gateway);
    if (http) http_stop(http);
    kv_gateway_free(s.gateway);
    close_clients(&s);
    io_loop_free(s.loop);
    return code;
}
