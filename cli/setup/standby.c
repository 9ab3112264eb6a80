/* standby.c - the options of `quorumfs standby`. */
#include "cli/setup/standby_options.h"

#include "admin/client/identities/enroll.h"
#include "base/address.h"
#include "cli/cli.h"

enum verb { SYNC, VERIFY, SET, DEMOTE, PROMOTE, FOLLOW, PUSH, REMOVE, RELEASE, RUN };

struct standby_args {
    const char *spec, *operand;
    struct pairing_request pairing;
    uint64_t timeout_ms, node;
    bool force, repair;
};

const char *standby_take_via(void *field, const char *value)
{
    struct address address;
    bool off = strcmp(value, "off") == 0;
    *(const char **)field = off ? "" : value;
    bool valid = strlen(value) < ADDR_MAX && !strchr(value, ',') && address_parse(value, &address) && address.host[0];
    return off || valid ? NULL : "HOST:PORT or off";
}

int standby_take_token(const char *command, char *argument, struct pairing_request *out)
{
    char line[TOKEN_LINE_MAX];
    char *text = argument && strcmp(argument, "-") != 0 ? argument : token_read(line);
    if (!text)
        return usage_error(command, "stdin holds no token; get one with `quorumfs %s` on the other cluster",
                           out->pushes ? "standby demote" : "token create --standby");
    const char *fault = token_parse(text, &out->token, &out->members);
    memset(text, 'x', strlen(text));
    return fault ? fail(EXIT_USAGE, "%s", fault) : EXIT_OK;
}

#define FIELD(member) OPTION_FIELD(struct standby_args, member)
static const struct option_row options[] = {
    {"--repair", OPTION_ON, FIELD(repair), "fetch what differs, and publish a new copy", .verbs = "verify"},
    {"--force", OPTION_ON, FIELD(force), "go on although some changes or files have not been copied",
     .verbs = "demote promote follow"},
    OPTION_PAIRING(struct standby_args, "set follow push"),
    {"--no-skip-damaged", OPTION_OFF, FIELD(pairing.options.skip_damaged), "undo --skip-damaged", .verbs = "set"},
    {"--timeout TIME", OPTION_TIME, FIELD(timeout_ms),
     "give up after this time (default: only if a cluster is out of reach)", .min = 1,
     .verbs = "sync verify demote promote follow push remove release"},
    {"--node ID", OPTION_NUMBER, FIELD(node), "the node that has started the service", .verbs = "run"},
    OPTION_CLIENT(FIELD(spec)),
    {0},
};

static const struct command_line command_line = {
    .name = "standby",
    .usage = "usage: quorumfs standby sync [OPTIONS]\n"
             "       quorumfs standby verify [--repair]\n"
             "       quorumfs standby set [OPTIONS]\n"
             "       quorumfs standby demote [--force]\n"
             "       quorumfs standby promote [--force]\n"
             "       quorumfs standby follow [TOKEN] [OPTIONS]\n"
             "       quorumfs standby push [TOKEN] [OPTIONS]\n"
             "       quorumfs standby remove NAME\n"
             "       quorumfs standby release\n"
             "       quorumfs standby run\n"
             "\n"
             "  sync     wait until the standby has the source's newest snapshot\n"
             "  verify   compare the standby's latest copy with its origin\n"
             "  set      show or change the settings of this machine's transfers\n"
             "  demote   stop all changes on the source, and print a token for push\n"
             "  promote  make the standby accept changes\n"
             "  follow   make this cluster a standby of the one that made the token\n"
             "  push     make the demoted cluster a standby, and send to it from here\n"
             "  remove   make the source forget a standby, and revoke its identity\n"
             "  release  let the schedule delete the snapshots that a promotion has kept\n"
             "  run      the service that transfers the snapshots; the node starts it\n",
    .notes = "To set up a standby, run `quorumfs token create --standby` on the source, and\n"
             "`quorumfs init --standby` on a machine at the other site. That command, follow\n"
             "and push ask for the token, or read it from stdin.\n",
    .options = options,
    .verbs = "sync verify set demote promote follow push remove release run",
    .operands = 1,
};

static int run_set(const char *home, const struct pairing_options *changes)
{
    struct pairing pairing;
    char rate[SIZE_TEXT_MAX];
    int code = pairing_load(home, &pairing);
    if (!code && pairing_options_given(changes)) code = pairing_save(&pairing, changes);
    if (code) return code;
    printf("--via %s --rate %s --max-lag %llus --%sskip-damaged\n", pairing.via[0] ? pairing.via : "off",
           size_text(pairing.settings.rate, rate), (unsigned long long)pairing.settings.max_lag_s,
           pairing.settings.skip_damaged ? "" : "no-");
    return EXIT_OK;
}

static int run_on_site(enum verb verb, const struct standby_args *a, struct own_site *own)
{
    switch (verb) {
    case SYNC:
        return standby_run_sync(own);
    case VERIFY:
        return standby_run_verify(own, a->repair);
    case DEMOTE:
        return standby_run_demote(own, a->force);
    case PROMOTE:
        return standby_run_promote(own, a->force);
    case FOLLOW:
        return standby_run_follow(own, &a->pairing, a->force);
    case PUSH:
        return standby_run_push(own, &a->pairing);
    case RELEASE:
        return standby_run_release(own);
    default:
        return standby_run_remove(own, a->operand);
    }
}

static int take_operand(const struct parsed_line *parsed, struct standby_args *a)
{
    char *operand = parsed->count ? parsed->operands[0] : NULL;
    a->operand = operand;
    a->pairing.pushes = parsed->verb == PUSH;
    if (parsed->verb == FOLLOW || parsed->verb == PUSH) return standby_take_token("standby", operand, &a->pairing);
    if (parsed->verb == REMOVE) return operand ? EXIT_OK : usage_error("standby", "remove needs a NAME");
    return operand ? usage_error("standby", "unexpected argument '%s'", operand) : EXIT_OK;
}

int cmd_standby(int argc, char **argv)
{
    struct standby_args a = {.pairing.options = PAIRING_NO_OPTIONS};
    struct parsed_line parsed;
    struct cluster cluster;
    struct own_site own;
    int code = options_parse(&command_line, argc, argv, &a, &parsed);
    if (!code) code = take_operand(&parsed, &a);
    if (!code) code = cluster_parse("standby", a.spec, &cluster);
    if (code) return code;
    if (parsed.verb == RUN) return standby_run_service(cluster.dir, a.node);
    if (parsed.verb == SET) return run_set(cluster.dir, &a.pairing.options);
    code = own_site_open(&own, &cluster, a.timeout_ms);
    if (!code) code = run_on_site(parsed.verb, &a, &own);
    own_site_close(&own);
    return code;
}
