/* recover_options.c - the options of `quorumfs recover`. */
#include "admin/recover/recover.h"
#include "admin/client/address.h"
#include "admin/setup/recovered.h"
#include "cli/options.h"

static const char usage[] =
    "usage: quorumfs recover --from-survivor DIR [--from-survivor DIR ...] [--survivor ID ...] [--address ADDR] "
    "[--yes]\n"
    "       quorumfs recover --from-survivor DIR --rejoin CLUSTER [--address ADDR] [--yes]\n"
    "       quorumfs recover --from-survivor DIR --copy-to DIR [--yes]\n"
    "\n"
    "Turns the most up-to-date of the given data directories into a new cluster with one voter.\n"
    "Use it only if a majority of the voters is permanently lost; restoring a majority instead loses no data.\n"
    "The other two forms bring the data of another directory back into a cluster.\n";

static const char *take_survivor(void *args, const char *dir)
{
    struct recovery *r = args;
    if (r->ndirs == RAFT_PEERS_MAX) return "at most one directory for each member of a cluster";
    r->dirs[r->ndirs++] = dir;
    return NULL;
}

static const char *take_survivor_id(void *args, const char *text)
{
    struct recovery *r = args;
    uint64_t id;
    if (!parse_u64(text, &id) || id == 0) return "the number of a member";
    if (r->elsewhere.n == RAFT_PEERS_MAX) return "at most one id for each member of a cluster";
    band_add(&r->elsewhere, id);
    return NULL;
}

#define FIELD(member) OPTION_FIELD(struct recovery, member)

static const struct option_row options[] = {
    {"--from-survivor DIR", OPTION_CALL,
     .help = "data directory of a surviving member, which must be stopped; list every survivor", .call = take_survivor},
    {"--survivor ID", OPTION_CALL,
     .help = "a surviving member on another machine, which will rejoin with its data; repeatable",
     .call = take_survivor_id},
    {"--address ADDR", OPTION_TEXT, FIELD(address),
     "where the node will listen (HOST:PORT or unix:/PATH); not needed on a machine made by `init` or `join`"},
    {"--rejoin CLUSTER", OPTION_TEXT, FIELD(rejoin),
     "make the survivor a member of this recovered cluster, with its data"},
    {"--copy-to DIR", OPTION_TEXT, FIELD(copy_to),
     "give the stopped member with this data directory the file data that it lacks"},
    {"--newest", OPTION_ON, FIELD(newest),
     "keep the newest changes even if their file data is missing, instead of the last complete state"},
    {"--yes", OPTION_ON, FIELD(yes), "perform the recovery; otherwise only show each copy and what may be lost"},
    {0},
};

static const struct command_line command_line = {.name = "recover",
                                                 .usage = usage,
                                                 .notes = "Exit codes: 0 done, 1 not done, 2 usage, 3 no leader.\n",
                                                 .options = options};

static int check_options(struct recovery *r, struct cluster *rejoin)
{
    bool own = false;
    for (unsigned i = 0; i < r->ndirs && !own; i++) own = recovered_find_machine(r->dirs[i], &r->machine);
    if (!r->ndirs) return usage_error("recover", "--from-survivor is required");
    if (!(r->address || own || r->rejoin || r->copy_to))
        return usage_error(
            "recover",
            "--address is required, because no settings of `init` or `join` were found for '%s'. "
            "Check the path. If the node was set up with --dir DIR and --data, give its link DIR/nID instead",
            r->dirs[0]);
    if (r->copy_to && (r->rejoin || r->address || r->elsewhere.n))
        return usage_error("recover", "--copy-to cannot be combined with --rejoin, --address or --survivor");
    if (r->newest && (r->rejoin || r->copy_to))
        return usage_error("recover", "--newest cannot be combined with --rejoin or --copy-to");
    if (r->rejoin && (r->ndirs > 1 || r->elsewhere.n))
        return usage_error("recover", "--rejoin takes one survivor at a time");
    const char *fault = r->address ? address_fault(r->address, true) : NULL;
    if (fault)
        return usage_error("recover", "'%s' is not a valid address (HOST:PORT or unix:/PATH): %s", r->address, fault);
    if (r->rejoin && own && recovered_select_identity(&r->machine)) return EXIT_FAILED;
    return r->rejoin ? cluster_parse("recover", r->rejoin, rejoin) : EXIT_OK;
}

int cmd_recover(int argc, char **argv)
{
    struct recovery r = {0};
    struct cluster rejoin;
    if (options_parse(&command_line, argc, argv, &r, NULL)) return EXIT_USAGE;
    int code = check_options(&r, &rejoin);
    return code ? code : recover_run(&r, &rejoin);
}
