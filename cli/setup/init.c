/* init.c - the options of `quorumfs init` and `quorumfs join`. */
#include "cli/options.h"
#include "cluster/enroll.h"
#include "cluster/machine.h"
#include "setup/setup.h"

#define FIELD(member) OPTION_FIELD(struct setup_request, member)

static const struct option_row options[] = {
    {"--address HOST[:PORT]", OPTION_PATH, FIELD(address),
     "where the other machines reach this one (default: its IP address, and port 7100)"},
    {"--data DIR", OPTION_PATH, FIELD(data),
     "the node's data directory (default /var/lib/quorumfs, or DIR/nID with --dir)"},
    {"--http ADDRESS", OPTION_PATH, FIELD(http),
     "serve /metrics, /health and a status page on HOST:PORT, or stop that with `off`"},
    {"--mount DIR", OPTION_PATH, FIELD(mount), "the mount point (default " SYSTEM_MOUNT ", or DIR/mnt with --dir)"},
    {"--mount-options LIST", OPTION_TEXT, FIELD(mount_options),
     "further options for the mount, separated by commas; see mount.quorumfs(8)"},
    {"--writeback", OPTION_ON, FIELD(writeback),
     "mount in write-back mode, where changes are durable only after fsync"},
    {"--dir DIR", OPTION_PATH, FIELD(dir),
     "keep everything in DIR and do without systemd; then use DIR with -C, `up` and `down`"},
    {0},
};

static const struct command_line init_line = {
    .name = "init",
    .usage =
        "usage: quorumfs init [OPTIONS]\n"
        "\n"
        "Creates a cluster that uses TLS, starts its first node, mounts it, and makes both start at boot. It prints\n"
        "a command for each of the next two machines. An interrupted command can be repeated.\n",
    .options = options,
};

static const struct command_line join_line = {
    .name = "join",
    .usage = "usage: quorumfs join TOKEN [OPTIONS]\n"
             "\n"
             "Adds this machine to the cluster that made the token, mounts it, and makes the node and the mount start\n"
             "at boot. If TOKEN is -, it is read from stdin. An interrupted command can be repeated.\n",
    .options = options,
    .operands = 1,
};

int cmd_init(int argc, char **argv)
{
    struct setup_request s = {.command = "init", .founder = true};
    int code = options_parse(&init_line, argc, argv, &s, NULL);
    if (!code) code = mount_check_options(s.command, s.mount_options, s.writeback);
    return code ? code : setup_run(&s);
}

/* A script may pass all that follows "join" in a command that `init` has printed as one word. */
static void take_printed_option(char *text, struct setup_request *s)
{
    char *option = strstr(text, MACHINE_WRITEBACK);
    const char *rest = option ? option + strlen(MACHINE_WRITEBACK) : NULL;
    if (!option || rest[strspn(rest, " \r\n")]) return;
    *option = '\0';
    s->writeback = true;
}

int cmd_join(int argc, char **argv)
{
    struct setup_request s = {.command = "join"};
    struct parsed_line parsed;
    char line[8 * RAFT_PEERS_MAX * ADDR_MAX] = "";
    int code = options_parse(&join_line, argc, argv, &s, &parsed);
    if (code) return code;
    s.has_token = parsed.count > 0;
    bool piped = s.has_token && strcmp(parsed.operands[0], "-") == 0;
    if (piped && !fgets(line, sizeof line, stdin)) return usage_error("join", "stdin holds no token");
    char *text = s.has_token && !piped ? parsed.operands[0] : line;
    take_printed_option(text, &s);
    code = mount_check_options(s.command, s.mount_options, s.writeback);
    if (code) return code;
    const char *fault = s.has_token ? token_parse(text, &s.token, &s.members) : NULL;
    return fault ? fail(EXIT_USAGE, "%s", fault) : setup_run(&s);
}
