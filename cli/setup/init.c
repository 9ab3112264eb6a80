/* init.c - the options of `quorumfs init` and `quorumfs join`. */
#include <stdlib.h>

#include "cli/options.h"
#include "admin/client/compression.h"
#include "admin/client/identities/enroll.h"
#include "admin/client/host/machine.h"
#include "admin/recover/adopt.h"
#include "admin/setup/setup.h"
#include "cli/setup/standby_options.h"

struct setup_args {
    struct setup_request request;
    struct option_list stores;
    char *token; /* of --standby */
    bool standby, adopt;
    struct pairing_request pairing;
};

#define FIELD(member) OPTION_FIELD(struct setup_args, request.member)

/* clang-format off */
#define MACHINE_OPTIONS \
    {"--address HOST[:PORT]", OPTION_PATH, FIELD(address), \
     "where the other machines reach this one (default: its IP address, and port 7100)"}, \
    {"--data DIR", OPTION_PATH, FIELD(data), \
     "the node's data directory (default /var/lib/quorumfs, or DIR/nID with --dir)"}, \
    {"--store DIR", OPTION_LIST, OPTION_FIELD(struct setup_args, stores), \
     "also keep file data in DIR, on another disk; repeat the option for each disk, or the command to add one"}, \
    {"--remove-store DIR", OPTION_PATH, FIELD(remove_store), "stop using a store that has been retired", .once = true}, \
    {"--http ADDRESS", OPTION_PATH, FIELD(http), \
     "serve /metrics, /health and a status page on HOST:PORT, or stop that with `off`"}, \
    {"--zone NAME", OPTION_TEXT, FIELD(zone), \
     "the room or hypervisor whose members fail together, for warnings (default, or with '': this machine)"}, \
    {"--mount DIR", OPTION_PATH, FIELD(mount), "the mount point (default " SYSTEM_MOUNT ", or DIR/mnt with --dir)"}, \
    {"--no-mount", OPTION_ON, FIELD(no_mount), "run only the node, which needs no FUSE"}, \
    {"--mount-options LIST", OPTION_TEXT, FIELD(mount_options), \
     "further options for the mount, separated by commas; see mount.quorumfs(8)"}, \
    {"--writeback", OPTION_ON, FIELD(writeback), \
     "mount in write-back mode, where changes are durable only after fsync"}, \
    {"--dir DIR", OPTION_PATH, FIELD(dir), \
     "keep everything in DIR and do without systemd; then use DIR with -C, `up` and `down`"}
/* clang-format on */

static const char *take_standby(void *args, const char *token)
{
    struct setup_args *a = args;
    a->standby = true;
    a->token = (char *)token; /* It is a part of argv. */
    return NULL;
}

static const struct option_row init_options[] = {
    MACHINE_OPTIONS,
    {"--compression", OPTION_ON, FIELD(compression), "compress new file data, as after `quorumfs compression on`"},
    {"--adopt", OPTION_ON, OPTION_FIELD(struct setup_args, adopt),
     "continue the cluster of one machine whose data directory has survived a reinstallation"},
    {"--standby[=TOKEN]", OPTION_CALL, .call = take_standby,
     .help = "make the new cluster a standby of the one where `token create --standby` made the token; without "
             "TOKEN, ask for it or read it from stdin"},
    OPTION_PAIRING(struct setup_args, NULL),
    {0},
};

static const struct option_row join_options[] = {
    {"--witness", OPTION_ON, FIELD(witness), "vote, but keep file data only until the other members have it"},
    MACHINE_OPTIONS,
    {0},
};

static const struct command_line init_line = {
    .name = "init",
    .usage =
        "usage: quorumfs init [OPTIONS]\n"
        "\n"
        "Creates a cluster that uses TLS, starts its first node, mounts it, and makes both start at boot. It prints\n"
        "a token for each of the next two machines. An interrupted command can be repeated.\n",
    .options = init_options,
    .operands = 1,
};

static const struct command_line join_line = {
    .name = "join",
    .usage = "usage: quorumfs join [TOKEN] [OPTIONS]\n"
             "\n"
             "Adds this machine to the cluster that made the token, mounts it, and makes the node and the mount start\n"
             "at boot. It asks for the token, or reads it from stdin, because every user can see an argument in the\n"
             "process list. An interrupted command can be repeated.\n",
    .options = join_options,
    .operands = 1,
};

static int run(struct setup_args *a)
{
    struct setup_request *r = &a->request;
    r->adopt = a->adopt ? adopt_examine : NULL;
    r->stores = a->stores.items;
    r->store_count = a->stores.count;
    for (size_t i = 0; i < r->store_count; i++)
        if (!r->stores[i][0]) return options_bad_value(r->command, "--store", "a directory", "");
    int code = mount_check_options(r->command, r->mount_options, r->writeback);
    if (code) return code;
    return a->standby ? standby_run_init(r, &a->pairing) : setup_run(r);
}

int cmd_init(int argc, char **argv)
{
    struct setup_args a = {.request = {.command = "init", .founder = true}, .pairing.options = PAIRING_NO_OPTIONS};
    struct parsed_line parsed;
    int code = options_parse(&init_line, argc, argv, &a, &parsed);
    if (!code && parsed.count && (!a.standby || a.token)) code = options_refuse_operand(&parsed, 0);
    if (!code && !a.standby && pairing_options_given(&a.pairing.options))
        code = usage_error("init", "--via, --rate, --max-lag and --skip-damaged need --standby");
    if (!code && a.standby) code = standby_take_token("init", parsed.count ? parsed.operands[0] : a.token, &a.pairing);
    if (!code) code = run(&a);
    if (!code && a.request.compression)
        code = compression_enable("init", a.request.dir ? a.request.dir : MACHINE_SYSTEM_DIR);
    free(a.stores.items);
    return code;
}

static int take_token(char *operand, struct setup_request *s)
{
    char line[TOKEN_LINE_MAX];
    char *text = operand && strcmp(operand, "-") != 0 ? operand : token_read(line);
    if (!text)
        return usage_error("join", "stdin holds no token; get one with `quorumfs token create` on a member, and add "
                                   "--role for a machine that only mounts");
    const char *fault = token_parse(text, &s->token, &s->members);
    s->has_token = true;
    return fault ? fail(EXIT_USAGE, "%s", fault) : EXIT_OK;
}

int cmd_join(int argc, char **argv)
{
    struct setup_args a = {.request.command = "join"};
    struct parsed_line parsed;
    bool needs_token = true;
    char *last = argv[argc - 1], *carriage_return = strrchr(last, '\r'); /* from a command that was saved with CRLF */
    if (carriage_return && !carriage_return[1]) *carriage_return = '\0';
    int code = options_parse(&join_line, argc, argv, &a, &parsed);
    if (!code && !parsed.count) code = setup_needs_token(&a.request, &needs_token);
    if (!code && needs_token) code = take_token(parsed.count ? parsed.operands[0] : NULL, &a.request);
    if (!code) code = run(&a);
    free(a.stores.items);
    return code;
}
