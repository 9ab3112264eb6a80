/* records.h - gives a mapper the chunks of its split, without what joining files with cat leaves between their rows:
 * a further header, and a byte order mark at the start of a line. It also leaves out the lines of --comment. A chunk
 * ends before each of these, so offsets stay right.
 *
 * A header with its names in another order is an error, because the rows below it may lie in other splits. */
#ifndef QFS_MR_ROWS_RECORDS_H
#define QFS_MR_ROWS_RECORDS_H

#include "mr/plan/split.h"
#include "mr/job/types.h"

#define MR_NO_TOTALS UINT64_MAX

/* The caller sets the first four fields, and zeroes the others. */
struct mr_records {
    struct split_reader *in;
    const char *path; /* for messages */
    const struct mr_types *types;
    bool minds_totals; /* last_row.c applies to the mapper */

    /* Of the last chunk: */
    uint64_t taken;  /* as in mr__split_taken() */
    uint64_t totals; /* last_row.c: the offset of a row of totals */
    bool ends_table; /* with `minds_totals`: no row follows it before the next header or comment */
    bool is_ascii;
    bool has_invalid_text; /* It may have bytes that are not UTF-8, although the job reads text. */
    bool is_mostly_utf8;   /* It is set only with `has_invalid_text`. */
    bool has_nul;          /* It has a NUL, although the job reads text. */
    bool needs_care;       /* rows.h: It may have a row that no fast path can take. */

    int error;          /* rows.h: It fails the task, whatever --skip-bad allows. */
    struct buf failure; /* describes it */

    uint64_t headers, first_header; /* the further headers and comments so far, and the offset of the first */
    struct slice rest;              /* of the reader's chunk */
    uint64_t at;                    /* its offset */
    uint64_t mark;                  /* the offset of its next byte order mark, or of its end */
    uint64_t comment;               /* likewise of its next comment */
};

/* Works like mr__split_next(). */
int mr__records_next(struct mr_records *r, struct slice *chunk, uint64_t *offset, struct buf *why);
/* Closes a second reader of the same file. If `rc` is negative, its failure becomes that of `r`. */
void mr__records_end_search(struct mr_records *r, struct mr_records *search, int rc);

#endif
