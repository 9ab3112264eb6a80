/* service.c - the options of `quorumfs service`. */
#include "cli/options.h"
#include "admin/setup/setup.h"

struct service_args {
    bool force;
};

static const struct option_row options[] = {
    {"--force", OPTION_ON, OPTION_FIELD(struct service_args, force),
     "unmount even if programs use the mount; it loses its unsaved changes and kept pages", .verbs = "suspend"},
    {0},
};

static const struct command_line command_line = {
    .name = "service",
    .usage = "usage: quorumfs service suspend [--force]\n"
             "       quorumfs service resume\n"
             "\n"
             "  suspend   unmount, stop the node, and keep both from starting at boot\n"
             "  resume    undo that, and restore missing settings\n"
             "\n"
             "The machine stays a member. Removing the package suspends it, and installing\n"
             "the package again resumes it.\n",
    .options = options,
    .verbs = "suspend resume",
};

int cmd_service(int argc, char **argv)
{
    struct service_args args = {0};
    struct parsed_line parsed;
    int code = options_parse(&command_line, argc, argv, &args, &parsed);
    return code ? code : strcmp(parsed.verb_name, "suspend") == 0 ? setup_suspend(args.force) : setup_resume();
}
