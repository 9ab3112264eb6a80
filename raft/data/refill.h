/* refill.h - fetches the file data that this node's state refers to and its disk lacks.
 *
 * A snapshot brings only the metadata. After each installation and each start, the node walks its live ranges in log
 * order, fetches the absent ones from all members, and stores them in payload segments. The stored data is the only
 * record of progress, so a refill continues after a restart, a leader change or another snapshot.
 *
 *     start, snapshot --> COUNT -- nothing is missing --> DONE
 *                         ^   |
 *                         |   +--> FETCH --> PAUSE
 *                         +--------------------+
 *
 * Later entries carry their own data and never revive a dead range, so the set of missing bytes only shrinks between
 * two snapshots, and one walk is enough to prove it empty.
 *
 * The node is *filled* once nothing is missing, or once a whole FETCH pass has left only ranges that are deleted or
 * that every member has denied. The core knows this flag (RAFT_EV_FILLED): until it is set, a fenced node stays fenced
 * and a leader does not count the node as a copy. A member that does not reply has denied nothing, so the node waits
 * for it. Lost ranges are requested again at growing intervals, in case a copy reappears.
 *
 * The walk covers only the data that the node owes (node__owes()). Between its passes, the same code fetches single
 * bands for holding.h.
 *
 * Memory is bounded by the request window, the pending stores and the ranges of one entry. */
#ifndef QFS_RAFT_NODE_REFILL_H
#define QFS_RAFT_NODE_REFILL_H

#include "raft/data/ranges.h"

#define REFILL_REQUESTS 64u  /* in flight */
#define REFILL_STORES   256u /* requested or not yet durable */

enum refill_phase { REFILL_PAUSE, REFILL_COUNT, REFILL_FETCH, REFILL_DONE };

/* A set of members that may have data and did not reply. */
struct silent_members {
    uint64_t ids[RAFT_PEERS_MAX];
    uint32_t n;
};

struct refill_outcome {
    uint64_t lost_bytes;    /* every member denied them */
    uint64_t waiting_bytes; /* only the silent members may have them */
    struct silent_members silent;
    bool no_space;
};

/* The band that a FETCH pass is confined to. */
struct refill_band {
    uint64_t last, serial; /* of its duty; `last` is 0 in any other pass */
    bool owed, excused;
    enum refill_phase resumes;
};

struct refill {
    struct timer timer;
    enum refill_phase phase;
    bool filled;
    uint64_t missing; /* bytes, as last counted, less those stored since */
    uint64_t goal;    /* until this entry is applied, deleted data may look live */
    bool replaying;   /* That is so because the node has just started, and it fetches nothing yet. */
    uint64_t cursor;  /* the next entry of the walk; UINT64_MAX after the last */
    uint64_t counted;
    uint64_t phase_at, count_at, fetch_at, backoff_ns;

    /* The FETCH pass. */
    struct refill_band band;
    bool conclusive;        /* it began after `goal` was applied */
    uint64_t members_index; /* of the configuration at its start */
    struct ranges queue;    /* those from `queue_at` on are still to be requested */
    size_t queue_at;
    struct ranges halves; /* a stack of parts of ranges that no member has whole */
    struct ranges lost;   /* the first of the lost ranges */
    struct refill_outcome pass, last;
    uint64_t pass_bytes;
    uint64_t waiting_since; /* for silent members, without any progress; 0: it is not waiting */

    uint32_t requests, nstores;
    uint64_t request_bytes, store_bytes;
    struct log_store stores[REFILL_STORES]; /* a slot is free while its `done` is NULL */

    uint64_t seen_applied, busy_until; /* clients count as active for a moment after each applied entry */
    uint64_t band_entries;             /* those since `seen_applied` that changed bands, which do not count */
    uint64_t band_entry_after;
    struct {
        uint64_t begun_at, bytes, next_at;
        uint64_t ended_at, logged; /* the time and log_logged() at the end of the previous one */
    } burst;
    uint64_t begun_at, fetched_bytes; /* since the last summary in the log */
    bool announced;
};

struct node;
struct fetch;

void node__refill_start(struct node *n);
/* Starts again after an installation or a change of disks. `missing` is an estimate until the first count ends. */
void node__refill_begin(struct node *n, uint64_t missing);
void node__refill_free(struct node *n);
/* A member has connected or left, so a refill that waits for one tries again. */
void node__refill_wake(struct node *n);
void node__refill_poll(struct node *n); /* A band may have become due. */
void node__refill_note_band_entry(struct node *n);
bool node__refill_reached_goal(const struct node *n);
/* Returns true if the node has all that the others have, except for this member, which is unreachable. */
bool node__refill_waits_only_for(struct node *n, uint64_t id);
bool node__refilling(const struct node *n); /* it is fetching data that it is not yet excused from having */
/* Returns log_room() without the space that the missing data will take. */
uint64_t node__own_room(const struct node *n);
void node__refill_status(const struct node *n, struct node_status *out);

/* Adds the members that did not reply to a fetch that ended with -ENOTCONN. */
void node__silent_add(struct silent_members *set, const struct fetch *f);
void node__silent_warn(const struct node *n, const struct silent_members *set, uint64_t bytes);

#endif
