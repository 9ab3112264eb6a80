/* service.c - the options of `quorumfs service`. */
#include <stdlib.h>

#include "admin/service/tie.h"
#include "admin/setup/setup.h"
#include "base/format.h"
#include "base/scoped.h"
#include "cli/mount/mount_options.h"
#include "cli/options.h"
#include "daemon/service/contend.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.:-\\"

enum { DEFAULT_WAIT_MS = 10 * 60 * 1000, NAME_BYTES_MAX = 200 };

struct service_args {
    struct service_request tie;
    const char *host;
    bool force, json, cleans_up, covers, binds, undoes;
};

static const char *take_address(void *request, const char *value)
{
    struct service_request *r = request;
    const bool is_none = strcmp(value, "none") == 0;
    const bool is_valid = is_none || (value[0] && moving_addresses_parse(&r->addresses, value));
    r->drops_addresses |= is_none;
    if (r->drops_addresses && r->addresses.n) return "either addresses or 'none'";
    return is_valid ? NULL : "one of at most 8 addresses of hosts, such as 192.0.2.50/24 or 2001:db8::50/64";
}

static const char *take_directory(void *list, const char *value)
{
    if (value[0]) unit_list_add(list, value);
    return value[0] ? NULL : "a directory";
}

#define FIELD(member) OPTION_FIELD(struct service_args, member)

static const struct option_row options[] = {
    {"--mountpoint DIR", OPTION_CALL, FIELD(tie.points),
     "where the units keep their data (default: /srv/NAME); it can be repeated", .call = take_directory,
     .verbs = "add"},
    {"--local DIR", OPTION_CALL, FIELD(tie.locals), "a directory that need not move; it can be repeated",
     .call = take_directory, .verbs = "add"},
    {"--volume PATH", OPTION_PATH, FIELD(tie.volume), "the volume in the cluster (default: /NAME)", .verbs = "add"},
    {"-o, --options OPTIONS", OPTION_TEXT, FIELD(tie.options), "mount options, such as writeback", .verbs = "add",
     .once = true},
    {"--address CIDR", OPTION_CALL, FIELD(tie),
     "an IP address that moves with the service, or none; it can be repeated", .call = take_address, .verbs = "add"},
    {"--check COMMAND", OPTION_TEXT, FIELD(tie.check),
     "move the service if this shell command fails three times in a row", .verbs = "add", .once = true},
    {"--replace", OPTION_ON, FIELD(tie.replaces), "describe the service as this command and this machine have it",
     .verbs = "add"},
    {"--undo", OPTION_ON, FIELD(undoes), "let the machine take services again", .verbs = "drain"},
    {"--to HOST", OPTION_PATH, FIELD(host), "the machine that is to run the service (default: any that waits)",
     .verbs = "move"},
    {"--wait TIME", OPTION_TIME, FIELD(tie.wait_ms), "how long the units may take to start or stop (default: 10m)",
     .verbs = "add start stop move drain"},
    {"--json", OPTION_ON, FIELD(json), "print JSON", .verbs = "list"},
    {"--force", OPTION_ON, FIELD(force),
     "unmount even if programs use the mount; it loses its unsaved changes and kept pages", .verbs = "suspend"},
    {"--clean-up", OPTION_ON, FIELD(cleans_up), "kill what a crashed contender has left running", .verbs = "contend"},
    {"--cover", OPTION_ON, FIELD(covers), "only protect the mount point against writes", .verbs = "contend"},
    {"--bind", OPTION_ON, FIELD(binds), "only write the drop-ins of all tied units to the directory NAME",
     .verbs = "contend"},
    {"--timeout TIME", OPTION_TIME, FIELD(tie.timeout_ms), "how long to wait for the cluster (default 30s)", .min = 1,
     .verbs = "add list start stop move drain"},
    OPTION_CLUSTER_ROWS(FIELD(tie.cluster), .verbs = "add list start stop move drain"),
    OPTION_IDENTITY,
    {0},
};

enum verb { ADD, REMOVE, START, STOP, MOVE, DRAIN, CONTEND, LIST, SUSPEND, RESUME };

static const struct command_line command_line = {
    .name = "service",
    .usage = "usage: quorumfs service add NAME [UNIT...] [OPTIONS]\n"
             "       quorumfs service remove NAME\n"
             "       quorumfs service list [--json]\n"
             "       quorumfs service start NAME\n"
             "       quorumfs service stop NAME\n"
             "       quorumfs service move NAME [--to HOST]\n"
             "       quorumfs service drain HOST [--undo]\n"
             "       quorumfs service suspend [--force]\n"
             "       quorumfs service resume\n"
             "       quorumfs service contend NAME\n"
             "\n"
             "  add       let this machine run the units whenever it has the volume\n"
             "  remove    undo that, and keep the volume\n"
             "  list      show where each service runs, and which machines wait\n"
             "  start     let a stopped or failed service run again\n"
             "  stop      stop it on all machines, and free its volume\n"
             "  move      hand it to another machine\n"
             "  drain     move all services off a machine, and keep them from it\n"
             "  suspend   unmount, stop the node, and keep both from starting at boot\n"
             "  resume    undo that, and restore missing settings\n"
             "  contend   the program of the unit quorumfs-volume@NAME\n"
             "\n"
             "A further machine needs only `add NAME`. list, start, stop, move and drain work\n"
             "on any machine. A suspended machine stays a member. Removing the package\n"
             "suspends it, and installing it again resumes it.\n",
    .options = options,
    .verbs = "add remove start stop move drain contend list suspend resume",
    .operands = OPERANDS_ANY,
};

static bool is_instance(const char *name)
{
    return name[0] && name[0] != '.' && strlen(name) <= NAME_BYTES_MAX && !name[strspn(name, NAME_CHARACTERS)];
}

/* On the machine that runs the service, a move needs no -C. */
static int run_order(const struct service_args *args, enum verb verb, const char *name)
{
    struct orders orders;
    char *held = verb == MOVE && !args->tie.cluster && is_instance(name) ? orders_held_here(name) : NULL;
    const char *cluster = held ? strtok(held, "\n") : args->tie.cluster;
    int code = orders_open(&orders, cluster, args->tie.timeout_ms, args->tie.wait_ms);
    free(held);
    if (code) return code;
    if (verb == LIST) code = orders_list(&orders, args->json);
    if (verb == START) code = orders_start(&orders, name);
    if (verb == STOP) code = orders_stop(&orders, name);
    if (verb == MOVE) code = orders_move(&orders, name, args->host);
    if (verb == DRAIN) code = orders_drain(&orders, name, args->undoes);
    orders_close(&orders);
    return code;
}

static int check_mount_options(const char *given)
{
    struct mount_config config;
    SCOPED_TEXT list = str_printf("exclusive%s%s", given[0] ? "," : "", given);
    mount_config_init(&config);
    const int code = mount_config_parse(&config, list, false);
    return code ? code : mount_config_finish(&config);
}

static int run_add(struct service_args *args, const struct parsed_line *parsed)
{
    struct service_request *r = &args->tie;
    if (r->options && check_mount_options(r->options)) return EXIT_USAGE;
    const char *const texts[] = {r->check, r->options, r->volume};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        for (const char *at = texts[i]; at && *at; at++)
            if ((uint8_t)*at < ' ')
                return usage_error("service", "an option must be one line without control characters");
    r->name = parsed->operands[0];
    r->units = (struct unit_list){parsed->operands + 1, (size_t)parsed->count - 1};
    return tie_add(r);
}

static int run_verb(struct service_args *args, const struct parsed_line *parsed)
{
    const enum verb verb = parsed->verb;
    const char *name = parsed->count ? parsed->operands[0] : "";
    if (verb >= LIST && parsed->count) return usage_error("service", "%s takes no argument", parsed->verb_name);
    if (verb < LIST && !name[0])
        return usage_error("service", "%s needs a %s", parsed->verb_name, verb == DRAIN ? "HOST" : "NAME");
    if (verb != ADD && parsed->count > 1) return options_refuse_operand(parsed, 1);
    if (verb == SUSPEND) return setup_suspend(args->force);
    if (verb == RESUME) return setup_resume();
    if (args->covers) return tie_cover(name);
    if (args->binds) return roles_generate(name);
    if (verb == CONTEND) return args->cleans_up ? service_clean_up(name) : service_contend(name);
    if (verb != ADD && verb != REMOVE) return run_order(args, verb, name);
    if (!is_instance(name))
        return usage_error("service", "NAME may have only letters, digits and the characters _.:-, such as db");
    return verb == REMOVE ? tie_remove(name) : run_add(args, parsed);
}

int cmd_service(int argc, char **argv)
{
    struct service_args args = {.tie = {.timeout_ms = SERVICE_CALL_MS, .wait_ms = DEFAULT_WAIT_MS}};
    struct parsed_line parsed;
    int code = options_parse(&command_line, argc, argv, &args, &parsed);
    if (!code) code = run_verb(&args, &parsed);
    unit_list_free(&args.tie.points);
    unit_list_free(&args.tie.locals);
    return code;
}
