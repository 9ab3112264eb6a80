/* scrub.h - background verification and repair of one node's disk.
 *
 * A pass checks `meta`, then the data in log order, then the checkpoint. It has one batch in flight at a time.
 * The ranges of a batch that fails its check go to the repair queue. After its own data, the node reads what is in no
 * member's share (vacancy.h), and stores none of that. */
#ifndef QFS_RAFT_DATA_SCRUB_H
#define QFS_RAFT_DATA_SCRUB_H

#include "raft/data/ranges.h"

enum scrub_phase { SCRUB_META, SCRUB_DATA, SCRUB_VACANT, SCRUB_CHECKPOINT, SCRUB_SETTLE };

struct scrub_repair {
    bool due;             /* The batch has failed its check. */
    struct ranges failed; /* the parts of the batch that could not be repaired */
    const char *reason;
    struct node_range last_failed;
    bool only_lost; /* The pass has run from its start, and has left no damage but lost ranges. */
    bool forgotten; /* The pass found damage before a restart, so another one must see whether it is still there. */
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

void data__scrub_init(struct node_data *nd);
void data__scrub_free(struct node_data *nd);
void data__scrub_status(const struct node_data *nd, struct node_status *out);
/* Stops reporting the damage of the last pass once no data is lost any more. */
void data__scrub_review(struct node_data *nd);

#endif
