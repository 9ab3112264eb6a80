/* mr_format.h - the options of `quorumfs mr` that say what a job's data look like. */
#ifndef QFS_CLI_MR_FORMAT_H
#define QFS_CLI_MR_FORMAT_H

#include "base/base.h"
#include "mr/mr.h"

enum {
    OPT_INPUT_FORMAT = 512,
    OPT_RECORD_SIZE,
    OPT_NO_RECURSIVE,
    OPT_NO_DECOMPRESS,
    OPT_PIPE,
    OPT_OUTPUT_FORMAT,
    OPT_KEY_FIELDS,
    OPT_PARTITION,
    OPT_SEPARATOR,
    OPT_SORT_VALUES,
    OPT_SKIP_BAD,
    OPT_SET,
    OPT_ENCODING, /* This and the following go into struct mr_extras. */
    OPT_RAW_INPUT,
    OPT_HEADER,
    OPT_COMPRESS,
    OPT_SORT_KEY,
};

#define MR_FORMAT_OPTIONS                                                                                              \
    {"input-format", 1, 0, OPT_INPUT_FORMAT}, {"record-size", 1, 0, OPT_RECORD_SIZE},                                  \
        {"no-recursive", 0, 0, OPT_NO_RECURSIVE}, {"no-decompress", 0, 0, OPT_NO_DECOMPRESS},                          \
        {"pipe", 1, 0, OPT_PIPE}, {"output-format", 1, 0, OPT_OUTPUT_FORMAT}, {"key-fields", 1, 0, OPT_KEY_FIELDS},    \
        {"partition", 1, 0, OPT_PARTITION}, {"field-separator", 1, 0, OPT_SEPARATOR},                                  \
        {"sort-values", 0, 0, OPT_SORT_VALUES}, {"skip-bad", 1, 0, OPT_SKIP_BAD}, {"set", 1, 0, OPT_SET},             \
        {"encoding", 1, 0, OPT_ENCODING}, {"raw-input", 0, 0, OPT_RAW_INPUT}, {"header", 0, 0, OPT_HEADER},            \
        {"compress", 1, 0, OPT_COMPRESS}, {"sort-key", 1, 0, OPT_SORT_KEY}

extern const char mr_help[];
/* Returns what to do instead of an option of Hadoop streaming, or NULL for any other option. */
const char *mr_hadoop_advice(const char *option);

/* Takes one of those options with its value. NULL, or what it would have wanted. `params` has room. */
const char *mr_format_take(struct mr_options *o, const char **params, int opt, const char *value);
const char *mr_extras_take(struct mr_extras *x, const char **sort_keys, int opt, const char *value);
void mr_extras_words(const struct mr_extras *x, void (*add)(struct buf *b, const char *word), struct buf *b);
/* `quorumfs mr lab ...` (mr_lab.c); argv[0] is "lab". */
int mr_lab(int argc, char **argv);
/* Calls add() for each word that makes these options again. */
void mr_format_words(const struct mr_options *o, void (*add)(struct buf *b, const char *word), struct buf *b);

#endif
