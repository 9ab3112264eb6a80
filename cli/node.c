/* node.c - the options of `quorumfs node`. */
#include "cli/node.h"
#include "cli/identity.h"
#include "cli/monitor/monitor.h"
#include "cli/admin/scrub.h"

#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Longer than a member needs to reach a machine that was away: the kernel repeats its call after 1, 3 and 5 seconds. */
#define FORM_MS 5000

static const char help[] =
    "usage: quorumfs node --id N --data DIR --listen ADDR [--cluster ID=ADDR,ID=ADDR,... | --join ADDR,...]\n"
    "\n"
    "Runs one member of a cluster in the foreground until SIGTERM or SIGINT. SIGHUP reloads its identity.\n"
    "\n"
    "  --id N             this member's number\n"
    "  --data DIR         its data directory, which is created if it is missing\n"
    "  --listen ADDR      the address for peers and clients: HOST:PORT, *:PORT or unix:/PATH\n"
    "  --cluster LIST     the members of a new cluster, the same on every node: 1=host1:7100,2=host2:7100,...\n"
    "                     After the first start, the data directory determines the members.\n"
    "  --new              form the cluster immediately; use it only for the very first start. Otherwise an empty\n"
    "                     node waits 5 s for members that know it, or indefinitely if LIST names only itself.\n"
    "  --join LIST        addresses of a running cluster; wait there for `quorumfs member add N=ADDR`\n"
    "  --identity FILE    require mutual TLS, with this identity of the role node (see `quorumfs cert`)\n"
    "  --http ADDR        serve /metrics, /health and a status page on HOST:PORT\n"
    "  --heartbeat TIME   the interval between heartbeats (default 100ms)\n"
    "  --election TIME    the election timeout (default 300ms)\n"
    "  --no-lease-reads   confirm every read with a majority; needed if clocks drift by more than 0.1%\n"
    "                     or virtual machines are paused or migrated\n"
    "  --no-defrag        do not rewrite fragmented files while this node is the leader\n"
    "  --scrub-interval TIME  verify all data on disk this often, or never with `off` (default 7d)\n"
    "  --scrub-rate SIZE  the bytes that a scrub reads per second (default 32M)\n"
    "  --checkpoint SIZE  take a checkpoint after this much new log (default 64M)\n"
    "  --eager            take it even if the checkpoint is larger than that log\n"
    "  --trail SIZE       the log retained from before a checkpoint, for slow followers (default 32M)\n"
    "  --segment SIZE     the size of a log segment (default 16M)\n"
    "  --trace            log every step\n";

/* Those on unix sockets run on one machine, in one directory if `up` started them. */
static uint32_t count_local(const struct cluster *c)
{
    uint32_t n = 0;
    for (unsigned i = 0; i < c->n; i++) n += strncmp(c->members[i].addr, "unix:", 5) == 0;
    return n;
}

static bool is_member(const struct cluster *c, uint64_t id)
{
    for (unsigned i = 0; i < c->n; i++)
        if (c->members[i].id == id) return true;
    return false;
}

static int parse_tuning(struct node_config *node, int letter, const char *value)
{
    uint64_t v;
    switch (letter) {
    case 'n': node->lease_reads = false; break;
    case 'E': node->checkpoint_eager = true; break;
    case 'S': return scrub_parse_interval("node", value, &node->scrub.interval_s);
    case 'R': return scrub_parse_rate("node", value, &node->scrub.rate);
    case 'b':
    case 'e':
        if (!parse_ms(value, &v) || v < 5 || v > 60000) return usage_error("node", "'%s' is not a time between 5ms and 60s", value);
        *(letter == 'b' ? &node->heartbeat_ms : &node->election_ms) = (uint32_t)v;
        break;
    case 'k':
        if (!parse_bytes(value, &node->checkpoint_bytes) || node->checkpoint_bytes < 1000)
            return usage_error("node", "--checkpoint needs a size of at least 1000 bytes");
        break;
    case 'r':
        if (!parse_bytes(value, &v)) return usage_error("node", "--trail needs a size");
        node->log.trail_bytes = max_u64(v, 1); /* 0 means the default there */
        break;
    case 's':
        if (!parse_bytes(value, &v) || v % 4096 || v < 64 * KIB || v > LOG_SEGMENT_MAX)
            return usage_error("node", "--segment needs a multiple of 4k from 64k to 256M");
        node->log.segment_bytes = (uint32_t)v;
        break;
    default: return usage_option("node");
    }
    return EXIT_OK;
}

static int parse_option(struct node_args *a, int letter, const char *value)
{
    switch (letter) {
    case 'd': a->data = value; break;
    case 'l': a->config.listen = value; break;
    case 'c': a->members = value; break;
    case 'j': a->join = value; break;
    case 'F': a->config.defrag = KV_DEFRAG_OFF; break;
    case 'N': a->config.node.form_ms = 0; break;
    case 't': a->level = TRACE_DEBUG; break;
    case 'H':
        a->http = value;
        return monitor_check_address("node", value) ? EXIT_USAGE : EXIT_OK;
    case 'i':
        if (!parse_u64(value, &a->config.node.id) || !a->config.node.id) return usage_error("node", "--id needs a number greater than 0");
        break;
    default: return parse_tuning(&a->config.node, letter, value);
    }
    return EXIT_OK;
}

static int check_options(const struct node_args *a)
{
    const struct node_config *node = &a->config.node;
    if (!node->id || !a->data || !a->config.listen)
        return usage_error("node", "--id, --data and --listen are needed, and --cluster or --join for the first start");
    if (a->members && a->join) return usage_error("node", "use --cluster to form a cluster or --join to join one, not both");
    if (a->join && a->config.node.form_ms == 0) return usage_error("node", "--new forms a cluster; omit it with --join");
    if (strlen(a->config.listen) >= ADDR_MAX) return usage_error("node", "the address given to --listen is too long");
    uint32_t heartbeat = node->heartbeat_ms ? node->heartbeat_ms : 100, election = node->election_ms ? node->election_ms : 300;
    if (election < 2 * heartbeat)
        return usage_error("node", "--election must be at least twice --heartbeat (now %u ms and %u ms)", election, heartbeat);
    return EXIT_OK;
}

static int check_identity(const struct node_args *a)
{
    struct identity self;
    if (address_is_local(a->config.listen)) return cli_identity_unused();
    int code = cli_identity(&self);
    if (code || self.role == ROLE_NODE || self.role == ROLE_UNRESTRICTED) return code;
    return fail(EXIT_FAILED, "the identity %s has the role %s, but a node needs the role node", io_identity_path(),
                identity_role_name(self.role));
}

static int parse_members(struct node_args *a)
{
    struct node_config *node = &a->config.node;
    node->join = a->join != NULL;
    int code = a->members || a->join ? cluster_parse("node", a->members ? a->members : a->join, &a->cluster) : EXIT_OK;
    if (code || !a->members) return code;
    if (!is_member(&a->cluster, node->id))
        return fail(EXIT_FAILED, "node %llu is not a member in --cluster %s; to add it to that cluster, start it with --join "
                                 "instead and run: quorumfs member add %llu=ADDR -C ...",
                    (unsigned long long)node->id, a->members, (unsigned long long)node->id);
    memcpy(node->members, a->cluster.members, sizeof a->cluster.members);
    node->nmembers = a->cluster.n;
    node->log.sharers = count_local(&a->cluster);
    return EXIT_OK;
}

int cmd_node(int argc, char **argv)
{
    static const struct option options[] = {
        {"id", 1, 0, 'i'},        {"data", 1, 0, 'd'},     {"listen", 1, 0, 'l'},         {"cluster", 1, 0, 'c'},
        {"no-defrag", 0, 0, 'F'}, {"scrub-interval", 1, 0, 'S'}, {"scrub-rate", 1, 0, 'R'},
        {"heartbeat", 1, 0, 'b'}, {"election", 1, 0, 'e'}, {"no-lease-reads", 0, 0, 'n'}, {"checkpoint", 1, 0, 'k'},
        {"eager", 0, 0, 'E'},     {"trail", 1, 0, 'r'},    {"join", 1, 0, 'j'},           {"http", 1, 0, 'H'},
        {"segment", 1, 0, 's'},   {"trace", 0, 0, 't'},    {"new", 0, 0, 'N'},            {"help", 0, 0, 'h'}, {0}};
    struct node_args a = {.config.node = {.lease_reads = true, .form_ms = FORM_MS}, .level = TRACE_INFO};
    int code = EXIT_OK;
    for (int c; !code && (c = getopt_long(argc, argv, "", options, NULL)) != -1;) {
        if (c == 'h') {
            fputs(help, stdout);
            return EXIT_OK;
        }
        code = parse_option(&a, c, optarg);
    }
    if (!code && optind < argc) code = usage_error("node", "unexpected argument '%s'", argv[optind]);
    if (!code) code = check_options(&a);
    if (!code) code = check_identity(&a);
    if (!code) code = parse_members(&a);
    return code ? code : node_process_run(&a);
}
