/* up.c - the options of `quorumfs up`. */
#include "cli/options.h"
#include "admin/client/identities/identity.h"
#include "admin/monitor/monitor.h"
#include "admin/setup/up.h"

#define FIELD(member) OPTION_FIELD(struct up_args, member)

static const struct option_row rows[] = {
    {"--dir DIR", OPTION_TEXT, FIELD(dir), "the directory for data, sockets and logs", .required = true},
    {"--nodes N", OPTION_NUMBER, FIELD(nodes), "the number of nodes in a new cluster (default 3)", .min = 1,
     .max = RAFT_PEERS_MAX},
    {"--no-mount", OPTION_ON, FIELD(no_mount), "start only the nodes"},
    {"--writeback", OPTION_ON, FIELD(writeback),
     "mount in write-back mode, where changes are durable only after fsync"},
    {"--compression", OPTION_ON, FIELD(compression), "compress new file data, as after `quorumfs compression on`"},
    {"--http ADDR", OPTION_TEXT, FIELD(http), "serve /metrics, /health and a status page on HOST:PORT"},
    {"--wait TIME", OPTION_TIME, FIELD(wait_ms), "how long to wait for a leader (default 60s)"},
    {0},
};

static const struct command_line command_line = {
    .name = "up",
    .usage = "usage: quorumfs up --dir DIR [OPTIONS]\n"
             "\n"
             "Starts a cluster on this machine and mounts it at DIR/mnt. Only missing processes are started, so run\n"
             "the command again after `quorumfs down`, a crash or a power failure. The data is kept.\n",
    .options = rows,
};

static int parse_up(struct up_args *a, int argc, char **argv)
{
    *a = (struct up_args){.wait_ms = UP_WAIT_MS};
    int code = options_parse(&command_line, argc, argv, a, NULL);
    if (code) return code;
    if (a->writeback && a->no_mount) return usage_error("up", "--writeback does not apply with --no-mount");
    return a->http ? monitor_check_address("up", a->http) : 0;
}

int cmd_up(int argc, char **argv)
{
    struct up_args a;
    int code = parse_up(&a, argc, argv);
    if (!code) code = cli_identity_unused();
    return code ? code : up_run(&a);
}
