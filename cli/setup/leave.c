/* leave.c - the options of `quorumfs leave`. */
#include "cli/options.h"
#include "admin/setup/setup.h"

struct leave_args {
    const char *dir;
    bool force, dry_run;
};

#define FIELD(member) OPTION_FIELD(struct leave_args, member)

static const struct option_row options[] = {
    {"--dir DIR", OPTION_PATH, FIELD(dir), "the directory that was given to `init` or `join`"},
    {"--force", OPTION_ON, FIELD(force),
     "leave even if the mount is in use, the cluster cannot be reached, this is its last node, or its data cannot "
     "move; it lists the files that this damages"},
    {"--dry-run", OPTION_ON, FIELD(dry_run),
     "print the space and the failures survived, before and after, and change nothing"},
    OPTION_IDENTITY,
    {0},
};

static const struct command_line command_line = {
    .name = "leave",
    .usage = "usage: quorumfs leave [--dir DIR] [--force] [--dry-run]\n"
             "\n"
             "Moves this machine's data to the other members, unmounts the cluster, removes its node, and deletes its "
             "identities and settings. The data directory and the stores are kept. An interrupted command can be "
             "repeated.\n",
    .options = options,
};

int cmd_leave(int argc, char **argv)
{
    struct leave_args a = {0};
    int code = options_parse(&command_line, argc, argv, &a, NULL);
    return code ? code : setup_leave(a.dir, a.force, a.dry_run);
}
