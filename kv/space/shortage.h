/* shortage.h (public) - a member's state of shortage: what it lacks, on which disk, and who has used it up.
 *
 * The state is a pure function of the member's report. That has only facts which the node stores or measures again
 * after a restart, so neither the node nor the leader has to remember anything. Admission, placement, the deletion of
 * snapshots and the forecast get the state from the budget (budget.h), and health gets it from the node's status.
 *
 * Admission also has to judge each change by its size, and by facts that are newer than a report. It applies the
 * thresholds below to them, which are those that define the state. */
#ifndef QFS_KV_SPACE_SHORTAGE_H
#define QFS_KV_SPACE_SHORTAGE_H

#include "kv/status.h"
#include "raft/raft.h"

/* Each level includes the earlier ones. */
enum shortage_level {
    SHORTAGE_NONE,
    SHORTAGE_LOW,       /* Its disks are nearly full, or too small for the data that it lacks. */
    SHORTAGE_FULL,      /* It takes no new file data. */
    SHORTAGE_EXHAUSTED, /* Its log cannot grow, so it stores entries only in its spare segments. */
    SHORTAGE_BLOCKED,   /* It has stopped storing entries. */
    SHORTAGE_LEVELS,
};

/* Who has taken the space. It is known at every level, because the budget also asks what a member could still take. */
enum shortage_cause {
    SHORTAGE_BY_CLUSTER,
    SHORTAGE_BY_RESIDENTS, /* Other programs have long used most of its disks. */
    SHORTAGE_BY_OTHERS,    /* Other programs have taken more than they usually do. */
    SHORTAGE_BY_UNKNOWN,   /* A disk refuses writes although it reports free space. */
    SHORTAGE_CAUSES,
};

#define SHORTAGE_ALL_DISKS UINT32_MAX

/* A zeroed struct means that nothing is short. */
struct shortage {
    enum shortage_level level; /* of the disks */
    enum shortage_cause cause;
    uint32_t disk; /* 0 is the data directory, and the stores follow; or SHORTAGE_ALL_DISKS */
    bool inodes;   /* That disk runs out of inodes before it runs out of bytes. */
    bool memory;   /* The map has reached the member's memory budget. */
};

struct shortage shortage_of(const struct node_report *report, uint64_t segment_bytes, uint64_t map_bytes);
/* Returns the state that the member would have if its log could take so many bytes. */
struct shortage shortage_with_free(struct shortage s, uint64_t free_bytes, uint64_t segment_bytes);

/* Returns whether something other than the cluster has lately taken the member's space. Its shortage may then pass. */
static inline bool shortage_is_imposed(struct shortage s) { return s.cause >= SHORTAGE_BY_OTHERS; }

/* ---- the thresholds ---- */

/* Returns the free space that changes of this size need. Large entries leave the ends of segments unused. */
static inline uint64_t shortage_space_for(uint64_t bytes) { return 2 * bytes; }
/* Returns whether so much free space is too little for changes of this size. A member is full if that holds for any. */
static inline bool shortage_refuses(uint64_t free_bytes, uint64_t bytes)
{
    return free_bytes < shortage_space_for(bytes);
}
/* Returns whether a map of this size has reached the budget. A budget of 0 is unknown, and limits nothing. */
static inline bool shortage_lacks_memory(uint64_t budget, uint64_t map_bytes) { return budget && map_bytes >= budget; }
/* Returns whether so much free space lets a log take new file data for longer than a moment. */
static inline bool shortage_suffices(uint64_t free_bytes, uint64_t segment_bytes)
{
    return free_bytes > segment_bytes / 2;
}

/* ---- in a node's status ---- */

/* Appends the state to a node's status. */
void shortage_put_status(struct shortage s, struct buf *out);
/* Reads it back. */
struct shortage shortage_of_status(const struct status *status);
static inline bool shortage_is_full(const struct status *status)
{
    return shortage_of_status(status).level >= SHORTAGE_FULL;
}

#endif
