/* key_column.h - resolves the text of a --sort-key to a column and a kind of order.
 *
 * A text in the notation of sort(1), such as 2r or 2,2r, is a position if the row has that many columns. Any other
 * text, such as price:r or 2:r, is a name. If a number could be either, only 2,2r and 2:r are accepted for the rows of
 * a table, and only positions for a summary, whose columns --by 2 names. */
#ifndef QFS_MR_JOB_KEY_COLUMN_H
#define QFS_MR_JOB_KEY_COLUMN_H

#include "mr/job/columns.h"

struct mr_key_scope {
    struct dialect dialect;
    const struct slice *headers; /* The first one that has the name counts. All have the same number of columns. */
    size_t headers_n;
    enum { MR_KEYS_OF_ROWS, MR_KEYS_OF_JSON, MR_KEYS_OF_SUMMARY } kind; /* Whole lines of JSON have no positions. */
    uint32_t flags;                                                     /* for a named key that has none */
};

enum mr_key_match {
    MR_KEY_POSITION,
    MR_KEY_NAME,
    MR_KEY_BEYOND,    /* a position after the last column; `out` has it */
    MR_KEY_AMBIGUOUS, /* a number that is the name of another column */
    MR_KEY_REPEATED,  /* Several columns have the name. */
    MR_KEY_UNKNOWN,
};

#define MR_KEY_TWO_MEANINGS "the number is a position, and also the name of another column; "
#define MR_KEY_ROW_REMEDY   "write 2,2r for a position or 2:r for a name"

enum mr_key_match mr__key_resolve(const struct mr_key_scope *scope, const char *text, struct sort_key *out);

/* Sets the sort keys, and puts their columns after those of --by. It is called without a header when the job is
 * defined, and again when one is known. Returns 0, or -EINVAL and `why`. */
int mr__grouping_resolve(struct format *f, struct slice header, struct buf *why);

/* Names the columns of a summary's result, and finds those that its --sort-key names. `names` is the result of applying
 * the selection to the first header. Without a selection, the options name them. Returns 0, or -EINVAL and `why`. */
int mr__summary_header_plan(struct format *f, const struct selection *selection, struct slice names, struct buf *why);

#endif
