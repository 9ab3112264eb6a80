/* scrub.h - background verification and repair of one node's disk. Private to raft/node.
 *
 * A pass checks `meta`, then the data in log order, then the checkpoint. It has one operation in flight at a time.
 * node_scrub.c schedules and paces the pass, and node_scrub_repair.c handles a batch that failed its check. */
#ifndef QFS_RAFT_NODE_SCRUB_H
#define QFS_RAFT_NODE_SCRUB_H

#include "raft/raft.h"

#define SCRUB_SPLITS_MAX 16u /* enough to halve LOG_VERIFY_RANGE_BYTES down to one byte */
#define SCRUB_LOST_MAX   1024u

enum scrub_phase { SCRUB_META, SCRUB_DATA, SCRUB_CHECKPOINT, SCRUB_SETTLE };

struct scrub_repair {
    struct log_range suspects[LOG_VERIFY_RANGES + SCRUB_SPLITS_MAX]; /* a stack with the lowest range on top */
    uint32_t nsuspects;
    struct log_range range, failed; /* the range in hand; the last one that could not be repaired */
    struct blob *copy;
    struct log_read read;
    struct log_store store;
    struct node_range lost[SCRUB_LOST_MAX]; /* ascending */
    uint32_t nlost;
};

/* Recovery reads the log and the checkpoint, so their damage is repaired only by a newer checkpoint. */
struct scrub_renewal {
    bool needed;
    uint64_t covers; /* the number of damaged places that have no other repair */
    uint64_t after;  /* a checkpoint beyond this index is awaited; 0: none */
    uint64_t deadline;
};

struct scrub {
    struct scrub_record *record;
    struct timer timer;
    enum scrub_phase phase;
    bool busy;      /* an operation is in flight */
    bool requested; /* the next step starts a new pass */
    uint64_t rate;  /* of the requested pass; 0: as configured */
    uint64_t step_at, saved_at;
    uint64_t timed_ns,
        timed_bytes;    /* recent work at the configured rate, from which the length of a pass is estimated */
    bool warned;        /* the log has said that this pass is too slow */
    uint64_t recovered; /* the last log index when the node started */
    struct log_verify verify;
    struct log_range batch[LOG_VERIFY_RANGES];
    uint32_t nbatch;
    struct log_position next; /* after the batch; it is recorded once the batch has been handled */
    struct scrub_repair repair;
    struct scrub_renewal renewal;
};

void node__scrub_init(struct node *n);
void node__scrub_free(struct node *n);
void node__scrub_status(const struct node *n, struct node_status *out);
/* Checks the top suspect, and repairs or splits it. It ends with a call of node__scrub_continue(). */
void node__scrub_repair(struct node *n);
void node__scrub_continue(struct node *n);
void node__scrub_count_repairs(struct node *n, uint64_t count);

#endif
