/* mr_format.h - the options of `quorumfs mr` that say what a job's data look like. */
#ifndef QFS_CLI_MR_FORMAT_H
#define QFS_CLI_MR_FORMAT_H

#include "base/base.h"
#include "mr/settings.h"

/* These store a value for the option table (cli/options.h). They return NULL, or what the option needs. */
const char *mr_take_input_format(void *format, const char *value);
const char *mr_take_partition(void *options, const char *value);
const char *mr_take_separator(void *separator, const char *value);
void mr_settings_words(const struct mr_settings *s, void (*add)(struct buf *b, const char *word), struct buf *b);
/* `quorumfs mr lab ...` (mr_lab.c); argv[0] is "lab". */
int mr_lab(int argc, char **argv);
/* Calls add() for each word that makes these options again. */
void mr_format_words(const struct mr_options *o, void (*add)(struct buf *b, const char *word), struct buf *b);

#endif
