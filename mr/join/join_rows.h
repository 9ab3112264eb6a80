/* join_rows.h - reads a table of a join, and gives each row in the form that it has in the result.
 *
 * In that form, TABs separate the fields. If the join quotes, a field is quoted as in CSV when it starts with a quote
 * or contains a TAB, CR or LF. Each value has only one such form, so keys are compared in it too. */
#ifndef QFS_MR_JOIN_JOIN_ROWS_H
#define QFS_MR_JOIN_JOIN_ROWS_H

#include "mr/plan/split.h"
#include "mr/job/account.h"
#include "mr/join/join_summary.h"
#include "mr/task/kind.h"

struct mr_join_scan {
    const struct format *format; /* of the job */
    enum mr_join_side side;
    /* `key` is empty if any of its fields is. For the input, `text` is the whole row. For the other table it is what a
     * match appends to that: each field outside the key, after a TAB. A result other than 0 ends the scan. */
    int (*row)(void *arg, struct slice key, struct slice text, struct mr_place place);
    /* In a summary, that text is an entry of join_summary.h, and the rows of the input go here instead. Returns false
     * and a `problem` for a bad row. */
    bool (*summarize)(void *arg, struct mr_join_summary *s, struct mr_rows *rows, struct slice key,
                      const struct mr_line *line, bool is_ascii);
    /* Offers to skip a bad row, whose error starts at `error_at` of `why`. Returns false to fail. May be NULL. */
    bool (*skip)(void *arg, uint64_t offset, uint64_t length, size_t error_at);
    void (*progress)(void *arg, uint64_t bytes);
    void *arg;
    struct buf *warnings, *why;
    const struct program_context *task; /* The rows of the input enter its account. NULL in the planner. */
};

/* Reads a split. Returns 0, what `row` has returned, or a negative error and `why`. */
int mr__join_scan(const struct mr_join_scan *scan, const struct input_file *file, uint64_t offset, uint64_t length);

/* Sets the header and the widths of `table` from the header or the first row of a file, and appends what the header
 * adds to that of the result. The width stays 0 if the file is empty. It uses no function of `scan`. */
int mr__join_learn(const struct mr_join_scan *scan, const struct input_file *file, struct mr_join_table *table,
                   struct buf *output_header);

/* Appends the result for a row of the input that has no match. */
void mr__join_put_unmatched(struct buf *line, const struct mr_join *join, struct slice text);

/* plan.c: plans both tables like mr__plan_with(), chooses the method, and completes the job's format. */
int mr__join_plan(struct job *j, const struct mr_options *o, uint64_t split_bytes, const struct plan_options *how,
                  struct plan *out, struct buf *why);

/* reduce.c: `space` has the memory for the other table's rows of one key, and names the file to which they spill.
 * Returns 0, or a negative error and `why`. */
int mr__join_reduce(const struct program_context *c, const struct merge_options *space, struct sorted *in,
                    struct sink *out, struct buf *why);

#endif
