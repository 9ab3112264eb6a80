/* mr_options.h - the command line of `quorumfs mr`. */
#ifndef QFS_CLI_MR_OPTIONS_H
#define QFS_CLI_MR_OPTIONS_H

#include "cli/options.h"
#include "mr/settings.h"

struct mr_args {
    struct mr_options o;
    struct mr_worker_options w;
    struct mr_settings s;
    struct mr_query_settings query;
    struct mr_planning planning;
    struct option_list inputs, params, sort_keys, files, includes, excludes, with, on;
    struct buf definition; /* the options that define a task, quoted for a shell */
    const char *hosts;
    struct mr_worker_settings worker;
    const struct option_row *defining; /* a given option that only a new job takes */
    const char *program;               /* the value of the previous option, if that option names a program */
    const char *values[OPTIONS_MAX];   /* by row: the last value that was given */
    int operands_seen;
    bool map_only;                     /* --reducers 0 */
    const struct option_row *previous; /* the last option, which may be NULL */
    bool has_app;
    bool has_workers;
    bool all;
};

extern const struct command_line mr_command_line;

/* Parses the arguments that follow a subcommand or --then, which is argv[0]. Operands become inputs. Returns 0 or an
 * exit code. In either case the caller must call mr_args_free(). */
int mr_args_parse(struct mr_args *a, const char *verb, int argc, char **argv);
/* Lets the next job of a chain notice when it overrides an option that applies to the whole chain. */
void mr_args_inherit_values(struct mr_args *next, const struct mr_args *previous);
void mr_args_free(struct mr_args *a);

#endif
