/* down.c - the options of `quorumfs down`. */
#include "cli/options.h"
#include "admin/client/identities/identity.h"
#include "admin/setup/up.h"

#define FIELD(member) OPTION_FIELD(struct down_args, member)

static const struct option_row options[] = {
    {"--dir DIR", OPTION_TEXT, FIELD(dir), "the directory given to `quorumfs up`", .required = true},
    {"--wait TIME", OPTION_TIME, FIELD(wait_ms),
     "how long to wait for a write-back mount (default 60s); then fail and leave the nodes running"},
    {"--force", OPTION_ON, FIELD(force),
     "after the wait, stop anyway; unmounted filesystems lose their unsaved changes and kept pages"},
    {0},
};

static const struct command_line command_line = {
    .name = "down",
    .usage = "usage: quorumfs down --dir DIR [--wait TIME] [--force]\n"
             "\n"
             "Unmounts DIR/mnt, waits until all mounts have stored their changes, and stops the nodes. The data\n"
             "is kept. Other mounts of the cluster stay mounted and continue after the next `quorumfs up`.\n",
    .options = options,
};

int cmd_down(int argc, char **argv)
{
    struct down_args a = {.wait_ms = UP_WAIT_MS};
    int code = options_parse(&command_line, argc, argv, &a, NULL);
    if (!code) code = cli_identity_unused();
    return code ? code : down_run(&a);
}
