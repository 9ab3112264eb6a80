/* part.h - writes the output file of a reduce attempt in the job's output format. */
#ifndef QFS_MR_TASK_PART_H
#define QFS_MR_TASK_PART_H

#include "mr/job/counters.h"
#include "mr/job/format.h"
#include "mr/job/sorted.h"
#include "mr/job/csv_output.h"

struct part {
    struct sink sink;
    const struct format *format;
    struct compressor *compressor;
    int fd;
    bool to_stdout;
    struct buf pending;
    struct row_writer rows; /* for CSV output */
    struct buf open_row;    /* the lines of a row whose quotes are not closed yet */
    bool has_undivided_row; /* a line without a TAB has the separator of the CSV input */
    struct buf *why;
    uint64_t records, bytes;
};

/* A NULL path means stdout. Returns 0, or a negative error and `why`, which also receives later errors. */
int mr__part_open(struct part *p, const char *path, const struct format *f, bool has_header, struct buf *why);

/* Appends a file of `bytes` bytes that are in the part's format. A mount shares the data instead of copying it. */
int mr__part_append(struct part *p, const char *path, uint64_t bytes, uint64_t records);

/* Closes the file after the task ended with `rc`. A result of 0 means that the file is complete and durable: a worker
 * must not report it earlier, because a write-back mount may still lose it. */
int mr__part_close(struct part *p, int rc, struct counters *counters);

static inline bool mr__part_has_header(const struct format *f, uint32_t part)
{
    return f->chain.header == MR_HEADER_EVERYWHERE || (f->chain.header == MR_HEADER_ONCE && part == 0);
}

#endif
