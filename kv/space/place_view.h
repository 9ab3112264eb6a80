/* place_view.h - gathers the input of the placement policy from the map and from the members' reports.
 *
 * It keeps a compact copy of the band rows, so that a round reads only those that have changed. */
#ifndef QFS_KV_SPACE_PLACE_VIEW_H
#define QFS_KV_SPACE_PLACE_VIEW_H

#include "kv/space/place.h"
#include "kv/space/place_plan.h"
#include "kv/store/space/copies.h"

#define PLACE_LAGGING_TICKS 6u /* A member that is so far behind counts as incomplete. */

struct place_member {
    uint64_t id;
    struct node_report report; /* the latest one */
    struct member_space whole; /* from the last report in which it had all its disks and its data */
    bool has_reported, reachable;
    uint32_t present_ticks;  /* since it was last out of reach */
    uint32_t silent_ticks;   /* while there was a leader */
    uint32_t mending_ticks;  /* Counts down once it no longer lacks a disk, because a new one may follow. */
    uint32_t degraded_ticks; /* for which `mending_ticks` has not been 0 */
    bool fetching;           /* see plan.fetching; the caller sets it */
    uint32_t waiting_ticks;  /* for which it has been fetching without progress */
    uint32_t shunned_ticks;  /* for which it still counts as stalled */
    uint32_t omitted_ticks;  /* since its last thin entry */
    uint64_t drain_index;    /* the entry applied when it was first seen draining; 0: it is not draining */
    uint64_t foreign_bytes;  /* of other programs, when they last grew */
    uint32_t settled_ticks;  /* since then, in which they have left free space alone */
    uint64_t loss_index;
    uint32_t lagging_ticks; /* for which the leader has waited for the oldest committed entry that it lacks */
    uint32_t needed_ticks;  /* for which its drain has stood in the way of a repair */
    uint32_t drained_ticks; /* for which its drain has been complete and has lowered the copies */
};

struct place_view {
    struct plan_input input;
    struct place_member members[RAFT_PEERS_MAX]; /* in the order of input.members */
    bool only_witnesses;                         /* Every member asks to be a witness. */
    bool awaits_reports;                         /* The space of some member is not known yet. */
    bool has_retractions;                        /* Some band has `retracting` members. */
    bool knows_volumes;                          /* They have been searched for a parity volume since the last tick. */
    uint32_t ticks;                              /* for which this process has known a leader */
    uint32_t moved_ticks;                        /* Counts down from the last move of a copy; the caller keeps it. */
    uint64_t commits[PLACE_LAGGING_TICKS];       /* the commit index at the last ticks, newest first */
    struct plan_band *bands;
    size_t capacity;
    uint64_t moved_bytes; /* confirmed by new holders; the caller resets it */
};

/* Updates the members in `input`. */
void place_view_members(struct place_view *v, const struct kv__place_env *env);
/* Updates all of `input`, except for `open_idle`, `pressed` and `cut`. */
void place_view_update(struct place_view *v, const struct kv__place_env *env);
void place_view_tick(struct place_view *v, const struct kv__place_env *env);
void place_view_band_changed(struct place_view *v, uint64_t last);
void place_view_claimed(struct place_view *v, uint64_t member, const struct band_claim *claim);
void place_view_lost(struct place_view *v, uint64_t member, uint64_t last, uint64_t bytes);
/* Call this when an entry has been applied. The members repeat the retractions that still apply. */
void place_view_forget_retractions(struct place_view *v);
void place_view_forget_bands(struct place_view *v);
/* Returns true shortly after a start, while some member has yet to say which data it has. */
bool place_view_is_starting(const struct place_view *v);
/* Returns the member's position, or -1. */
int place_view_find(const struct place_view *v, uint64_t id);

#endif
