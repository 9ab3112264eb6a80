/* mr_format.h - the options of `quorumfs mr` that say what a job's data look like. */
#ifndef QFS_CLI_MR_FORMAT_H
#define QFS_CLI_MR_FORMAT_H

#include "cli/options.h"
#include "mr/settings.h"

/* These store a value for the option table (cli/options.h). They return NULL, or what the option needs. */
const char *mr_take_input_format(void *format, const char *value);
const char *mr_take_partition(void *options, const char *value);
const char *mr_take_separator(void *separator, const char *value);
/* `quorumfs mr lab ...` (mr_lab.c); argv[0] is "lab". */
int mr_lab(int argc, char **argv);
/* Appends an option as the user gave it, for the command that reruns one task. `value` may be NULL. */
void mr_rerun_add(struct buf *definition, const struct option_row *row, const char *value);
/* Completes that command's options with the inputs and with what a chain shares. The caller frees the result. */
char *mr_rerun_text(struct slice definition, const struct mr_options *o);

#endif
