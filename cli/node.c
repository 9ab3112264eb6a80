/* node.c - the options of `quorumfs node`. */
#include "daemon/node_process.h"
#include "admin/client/identities/identity.h"
#include "admin/client/identities/reissue.h"
#include "admin/monitor/monitor.h"
#include "cli/options.h"
#include "admin/client/host/stores.h"
#include "io/tls/authority.h"
#include "admin/client/address.h"
#include "admin/setup/clone.h"
#include "admin/setup/node_conf.h"
#include "raft/log/hot/hot.h"
#include "util/file.h"

#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Longer than a member needs to reach a machine that was away: the kernel repeats its call after 1, 3 and 5 seconds. */
#define FORM_MS 5000
#define CONFIG_MAX MIB

static const char usage[] =
    "usage: quorumfs node --id N --data DIR --listen ADDR [--cluster ID=ADDR,ID=ADDR,... | --join ADDR,...]\n"
    "       quorumfs node --config FILE [OPTIONS]\n"
    "\n"
    "Runs one member of a cluster in the foreground until SIGTERM or SIGINT. SIGHUP reloads its identity.\n";

#define SCRUB_INTERVAL_MAX_S (UINT64_C(3650) * 24 * 3600)

static const char *take_scrub_interval(void *seconds, const char *value)
{
    uint64_t ms = 0;
    bool off = strcmp(value, "off") == 0;
    if (!off && (!parse_ms(value, &ms) || ms < 1000 || ms > SCRUB_INTERVAL_MAX_S * 1000)) return "a time from 1s to 3650d, or off";
    *(uint64_t *)seconds = off ? NODE_SCRUB_OFF : ms / 1000;
    return NULL;
}

static const char *take_trail(void *field, const char *value)
{
    uint64_t *bytes = field;
    if (!parse_bytes(value, bytes)) return "a size such as 64M";
    *bytes = max_u64(*bytes, 1); /* 0 would select the default */
    return NULL;
}

static const char *take_ssd_cache(void *field, const char *value)
{
    return parse_bytes(strcmp(value, "off") == 0 ? "0" : value, field) ? NULL : "a size such as 20G, or off";
}

static const char *take_keep_free(void *field, const char *value)
{
    struct io_spared *spared = field;
    const size_t digits = strspn(value, "0123456789");
    const char *rest = value + digits;
    const bool has_tenth = rest[0] == '.' && rest[1] >= '0' && rest[1] <= '9';
    spared->bytes = spared->permille = 0;
    if (digits < 1 || digits > 2 || strcmp(rest + (has_tenth ? 2 : 0), "%") != 0)
        return parse_bytes(value, &spared->bytes) ? NULL : "a size such as 50G, or a percentage below 100 such as 15.5%";
    spared->permille = 10 * strtoul(value, NULL, 10) + (has_tenth ? (uint64_t)(rest[1] - '0') : 0);
    return NULL;
}

static const char *take_segment(void *field, const char *value)
{
    uint64_t bytes;
    if (!parse_bytes(value, &bytes) || bytes % 4096 || bytes < 64 * KIB || bytes > LOG_SEGMENT_MAX) return "a multiple of 4k from 64k to 256M";
    *(uint32_t *)field = (uint32_t)bytes;
    return NULL;
}

struct node_options {
    struct node_args node; /* first, because the callbacks of the options take it */
    struct option_list stores;
    const char *config, *get;
    bool plaintext;
};

#define FIELD(member) OPTION_FIELD(struct node_options, node.member)

_Static_assert(KV_DEFRAG_OFF == 1 && TRACE_DEBUG == 0, "the values that --no-defrag and --trace store");

static const struct option_row options[] = {
    {"--config FILE", OPTION_PATH, OPTION_FIELD(struct node_options, config),
     "read the settings in FILE, such as /etc/quorumfs/node.conf; other options take precedence", .once = true},
    {"--get NAME", OPTION_TEXT, OPTION_FIELD(struct node_options, get), "with --config: only print the value of this setting"},
    {"--id N", OPTION_NUMBER, FIELD(config.node.id), "this member's number", .min = 1},
    {"--data DIR", OPTION_TEXT, FIELD(data), "its data directory, which is created if it is missing"},
    {"--store DIR", OPTION_LIST, OPTION_FIELD(struct node_options, stores),
     "keep file data on this further disk, and only the log and metadata in --data; repeat it for each disk"},
    {"--keep-free SIZE", OPTION_CALL, FIELD(keep_free),
     "leave this much of the filesystem of --data to other programs, such as 50G or 20% (default 0)", .call = take_keep_free},
    {"--share SIZE", OPTION_SIZE, FIELD(keep_free.share), "take at most this much of that filesystem (default: no limit)",
     .min = 128 << 20},
    {"--listen ADDR", OPTION_TEXT, FIELD(config.listen), "the address for peers and clients: HOST:PORT, *:PORT or unix:/PATH"},
    {"--cluster LIST", OPTION_TEXT, FIELD(members),
     "the members of a new cluster, the same on every node: 1=host1:7100,2=host2:7100,... After the first start, the "
     "data directory determines the members."},
    {"--new", OPTION_OFF, FIELD(config.node.form_ms),
     "form the cluster immediately; use it only for the very first start. Otherwise an empty node waits 5 s for members "
     "that know it, or indefinitely if LIST names only itself."},
    {"--join LIST", OPTION_TEXT, FIELD(join), "addresses of a running cluster; wait there for `quorumfs member add N=ADDR`"},
    {"--witness", OPTION_ON, FIELD(config.node.witness), "vote, but keep file data only until the other members have it"},
    {"--advertise ADDR", OPTION_TEXT, FIELD(advertise),
     "with --join: tell the members that this node has moved to ADDR, and look for them also at the ID=ADDR entries of the list"},
    {"--identity FILE", OPTION_NOTE, .help = "require mutual TLS, with this identity of the role node (see `quorumfs cert`)"},
    {"--plaintext", OPTION_ON, OPTION_FIELD(struct node_options, plaintext),
     "serve TCP without an identity, so that anyone who can connect may read and change everything"},
    {"--ca DIR", OPTION_PATH, FIELD(ca), "admit machines and renew certificates with the CA in DIR, and renew the *.pem files there"},
    {"--member-file FILE", OPTION_PATH, FIELD(member_file), "keep the current addresses of the members in FILE"},
    {"--validate", OPTION_ON, FIELD(validate), "only check the options, the identity and the CA, and exit"},
    {"--http ADDR", OPTION_TEXT, FIELD(http), "serve /metrics, /health and a status page on HOST:PORT"},
    OPTION_HEADING("Tuning:"),
    {"--heartbeat TIME", OPTION_TIME, FIELD(config.node.heartbeat_ms), "the interval between heartbeats (default 100ms)", .min = 5,
     .max = 60000},
    {"--election TIME", OPTION_TIME, FIELD(config.node.election_ms), "the election timeout (default 300ms)", .min = 5, .max = 60000},
    {"--no-lease-reads", OPTION_OFF, FIELD(config.node.lease_reads),
     "confirm every read with a majority; needed if clocks drift by more than 0.1% or virtual machines are paused or migrated"},
    {"--no-defrag", OPTION_ON, FIELD(config.defrag), "do not rewrite fragmented files while this node is the leader"},
    {"--scrub-interval TIME", OPTION_CALL, FIELD(config.node.scrub.interval_s),
     "verify all data on disk this often, or never with `off` (default 7d)", .call = take_scrub_interval},
    {"--scrub-rate SIZE", OPTION_SIZE, FIELD(config.node.scrub.rate), "the bytes that a scrub reads per second (default 32M)", .min = 1 << 20},
    {"--ssd-cache SIZE", OPTION_CALL, FIELD(ssd_cache_bytes),
     "limit the copies that --data keeps of small files and databases on slower data disks, or keep none with `off` "
     "(default: while half of its disk is free)", .call = take_ssd_cache},
    {"--checkpoint SIZE", OPTION_SIZE, FIELD(config.node.checkpoint_bytes), "take a checkpoint after this much new log (default 64M)",
     .min = 1000},
    {"--eager", OPTION_ON, FIELD(config.node.checkpoint_eager), "take it even if the checkpoint is larger than that log"},
    {"--trail SIZE", OPTION_CALL, FIELD(config.node.log.trail_bytes),
     "the log retained from before a checkpoint, for slow followers (default 32M)", .call = take_trail},
    {"--segment SIZE", OPTION_CALL, FIELD(config.node.log.segment_bytes), "the size of a log segment (default 16M)", .call = take_segment},
    {"--trace", OPTION_OFF, FIELD(level), "log every step"},
    {0},
};

static const struct command_line command_line = {.name = "node", .usage = usage, .options = options};

/* Those on unix sockets run on one machine, in one directory if `up` started them. */
static uint32_t count_local(const struct cluster *c)
{
    uint32_t n = 0;
    for (unsigned i = 0; i < c->n; i++) n += address_is_local(c->members[i].addr);
    return n;
}

static bool is_member(const struct cluster *c, uint64_t id)
{
    for (unsigned i = 0; i < c->n; i++)
        if (c->members[i].id == id) return true;
    return false;
}

static int check_options(const struct node_args *a)
{
    const struct node_config *node = &a->config.node;
    if (!node->id || !a->data || !a->config.listen)
        return usage_error("node", "--id, --data and --listen are needed, and --cluster or --join for the first start");
    if (a->members && a->join) return usage_error("node", "use --cluster to form a cluster or --join to join one, not both");
    if (a->join && a->config.node.form_ms == 0) return usage_error("node", "--new forms a cluster; omit it with --join");
    if (a->advertise && !a->join) return usage_error("node", "--advertise needs --join");
    const char *fault = a->advertise ? address_fault(a->advertise, false) : NULL;
    if (fault) return usage_error("node", "the address given to --advertise is not valid: %s", fault);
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
    if (a->ca && io_identity_path() && !a->validate) {
        reissue_file(io_identity_path(), a->ca, NULL);
        reissue_directory(a->ca, NULL);
    }
    int code = cli_identity(&self);
    if (code || self.role == ROLE_NODE || self.role == ROLE_UNRESTRICTED) return code;
    return fail(EXIT_FAILED, "the identity %s has the role %s, but a node needs the role node", io_identity_path(),
                identity_role_name(self.role));
}

/* That includes loopback, where every user of the machine can connect. */
static int check_plaintext(const struct node_options *o)
{
    const char *variable = getenv("QUORUMFS_PLAINTEXT");
    bool is_allowed = o->plaintext || (variable && strcmp(variable, "1") == 0);
    if (is_allowed || io_identity_path() || address_is_local(o->node.config.listen)) return EXIT_OK;
    return fail(EXIT_USAGE, "this node has no identity, so anyone who can connect to %s could read and change everything; %s",
                o->node.config.listen,
                o->config ? "set IDENTITY in its file (see `quorumfs cert --help`), or add --plaintext to OPTIONS to accept that"
                          : "give --identity FILE (see `quorumfs cert --help`), or --plaintext to accept that");
}

static int check_ca(const char *dir)
{
    if (!io_identity_path()) return usage_error("node", "--ca needs --identity");
    struct buf why = {0};
    struct io_loop *loop = io_loop_new();
    int code = io_authority_open(loop, dir, &why) ? EXIT_OK : fail(EXIT_FAILED, "%s", (char *)why.p);
    io_loop_free(loop);
    buf_free(&why);
    return code;
}

static void list_moved(struct node_args *a)
{
    struct node_config *node = &a->config.node;
    struct raft_member *own = &node->members[node->nmembers++];
    own->id = node->id;
    snprintf(own->addr, ADDR_MAX, "%s", a->advertise);
    memcpy(node->addr, own->addr, ADDR_MAX);
    for (unsigned i = 0; !a->cluster.guessed && i < a->cluster.n && node->nmembers < RAFT_PEERS_MAX; i++)
        if (a->cluster.members[i].id != node->id) node->members[node->nmembers++] = a->cluster.members[i];
}

static int parse_members(struct node_args *a)
{
    struct node_config *node = &a->config.node;
    node->join = a->join != NULL;
    int code = a->members || a->join ? cluster_parse("node", a->members ? a->members : a->join, &a->cluster) : EXIT_OK;
    if (!code && a->advertise) list_moved(a);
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

static int add_stores(struct node_args *a, const struct option_list *paths)
{
    struct log_stores_config *stores = &a->config.node.log.stores;
    stores->data_path = a->data;
    for (size_t i = 0; i < paths->count; i++) {
        const char *fault = stores_add(stores, paths->items[i]);
        if (fault) return usage_error("node", "cannot use --store '%s': %s", paths->items[i], fault);
    }
    return EXIT_OK;
}

static int parse_options(int argc, char **argv, bool has_defaults, struct node_options *o)
{
    struct command_line line = command_line;
    line.has_defaults = has_defaults;
    free(o->stores.items);
    *o = (struct node_options){.node = {.config.node = {.lease_reads = true, .form_ms = FORM_MS}, .level = TRACE_INFO}};
    o->node.ssd_cache_bytes = LOG_HOT_UNLIMITED;
    return options_parse(&line, argc, argv, o, NULL);
}

/* ---- --config ---- */

static int read_config(const char *path, struct node_conf *conf)
{
    struct buf text = {0};
    int err = file_read(path, CONFIG_MAX, &text);
    if (!err) *conf = node_conf_parse(buf_slice(&text));
    buf_free(&text);
    return err ? fail(EXIT_USAGE, "cannot read %s: %s; see quorumfs-node.conf(5)", path, err_text(err)) : EXIT_OK;
}

static int print_setting(const struct node_options *o, const struct node_conf *conf)
{
    enum node_setting setting = node_conf_find(slice_str(o->get));
    if (!o->config) return usage_error("node", "--get needs --config");
    if (setting == CONF_COUNT) return options_bad_value("node", "--get", "a setting of quorumfs-node.conf(5)", o->get);
    if (conf->fault) fail(EXIT_OK, "warning: %s: %s", o->config, conf->fault);
    puts(node_conf_get(conf, setting));
    return EXIT_OK;
}

/* A clone would vote under the id of its original. */
static int refuse_clone(const char *config, const char *id)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s", config);
    if (!clone_is_other_machine(dirname(path))) return EXIT_OK;
    return fail(EXIT_USAGE, "node %s was set up under another machine id, so it does not start here. On a clone, run 'quorumfs leave' "
                            "and join with a new token. If this machine replaces the original, run 'quorumfs address HOST'", id);
}

/* Parses the command line again, after the arguments from the file. `o` then points into `words`. */
static int apply_config(int argc, char **argv, const struct node_conf *conf, struct buf *words, struct node_options *o)
{
    const char *fault = node_conf_arguments(conf, words);
    for (enum node_setting setting = 0; setting < CONF_COUNT; setting++) {
        char *doubt = node_conf_doubt(conf, setting);
        if (doubt) fail(EXIT_OK, "warning: %s: %s", o->config, doubt);
        free(doubt);
    }
    if (fault) return fail(EXIT_USAGE, "%s: %s; see quorumfs-node.conf(5)", o->config, fault);
    int code = refuse_clone(o->config, node_conf_get(conf, CONF_ID));
    if (code) return code;
    if (cli_identity_is_named()) {
        buf_append(words, "--identity", sizeof "--identity");
        buf_append(words, io_identity_path(), strlen(io_identity_path()) + 1);
    }
    struct option_list line = {0};
    option_list_add(&line, "quorumfs");
    option_list_add(&line, argv[0]);
    for (size_t at = 0; at < words->n; at += strlen((char *)words->p + at) + 1) option_list_add(&line, (char *)words->p + at);
    for (int i = 1; i <= argc; i++) option_list_add(&line, argv[i]);
    int count = (int)line.count - 1;
    code = cli_identity_option(&count, (char **)line.items);
    if (!code) code = parse_options(count - 1, (char **)line.items + 1, true, o);
    free(line.items);
    return code;
}

/* ---- the command ---- */

static int run(struct node_options *o)
{
    struct node_args *a = &o->node;
    int code = a->http ? monitor_check_address("node", a->http) : EXIT_OK;
    if (!code) code = check_options(a);
    if (!code) code = add_stores(a, &o->stores);
    if (!code) code = check_identity(a);
    if (!code) code = parse_members(a);
    if (!code && a->ca) code = check_ca(a->ca);
    if (!code) code = check_plaintext(o);
    if (!code && !a->validate) code = node_process_run(a);
    stores_free(&a->config.node.log.stores);
    return code;
}

int cmd_node(int argc, char **argv)
{
    struct node_options o = {0};
    struct node_conf conf = {0};
    struct buf words = {0};
    io_require_allocations();
    int code = parse_options(argc, argv, false, &o);
    if (!code && o.config) code = read_config(o.config, &conf);
    if (!code && o.config && !o.get) code = apply_config(argc, argv, &conf, &words, &o);
    if (!code) code = o.get ? print_setting(&o, &conf) : run(&o);
    node_conf_free(&conf);
    buf_free(&words);
    free(o.stores.items);
    return code;
}
