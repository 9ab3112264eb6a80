/* service.c - the options of `quorumfs service`. */
#include "cli/options.h"
#include "admin/setup/setup.h"

static const struct option_row options[] = {{0}};

static const struct command_line command_line = {
    .name = "service",
    .usage = "usage: quorumfs service suspend\n"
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
    struct parsed_line parsed;
    int code = options_parse(&command_line, argc, argv, &parsed, &parsed);
    return code ? code : strcmp(parsed.verb_name, "suspend") == 0 ? setup_suspend() : setup_resume();
}
