/* journal.h - what a coordinator writes down before it counts: "epoch-N/journal" in the job's directory, one file a
 * coordinator, records with checksums, only appended to. All of them in the order of their epochs are the job's
 * history; a torn record at the end of one is as if it had never been written. Format: docs/dev/FORMATS.md. */
#ifndef QFS_MR_JOURNAL_H
#define QFS_MR_JOURNAL_H

#include "base/codec.h"
#include "mr/job/counters.h"
#include "mr/sched/sched.h"

/* The output of a map attempt as a file in the job's directory (mr/task/piece.h). */
struct piece {
    uint32_t map, attempt;
    uint64_t bytes, records;           /* 0 bytes: there is no piece */
    uint64_t run_bytes, pairs;         /* of its run file, for the job's counters */
};

/* Reading fails if the piece has no bytes. */
void mr__piece_code(struct codec c, struct piece *piece);

enum journal_kind {
    JOURNAL_EPOCH = 1,                 /* first in each file: the token's inode, as this coordinator found it */
    JOURNAL_DONE = 2,                  /* a task is done */
    JOURNAL_PUBLISH = 3,               /* the inode of the directory that will be the output */
};

struct journal_entry {
    enum journal_kind kind;
    uint64_t inode;                    /* EPOCH, PUBLISH */
    /* DONE */
    enum sched_phase phase;
    uint32_t task, attempt;
    uint64_t digest;                   /* of a map output */
    struct slice holder;               /* who has it: "HOST PID" */
    struct slice counters;             /* encoded */
    struct piece piece;
};

#define MR_RECORD_HEAD 8u
void mr__record_put(struct buf *b, struct slice body);
/* Returns false at the end, and for a record that is torn or damaged. */
bool mr__record_take(struct slice *in, struct slice *body);

void mr__journal_put(struct buf *b, const struct journal_entry *e);
/* Hands out the entries of all journals of a job's directory; what is damaged ends its file. 0, or the error of a file
 * that could not be read. */
int mr__journal_read(const char *job, void (*each)(void *arg, const struct journal_entry *e), void *arg);

#endif
