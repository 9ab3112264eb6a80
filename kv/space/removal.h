/* removal.h (public) - decides from the members' status whether a member can be removed. It is pure.
 *
 * A member that runs goes only when the others have confirmed the target number of copies of its data. They read
 * their copies before they confirm (raft/data/reading.h). Without bands, the command has them scrubbed instead. */
#ifndef QFS_KV_SPACE_REMOVAL_H
#define QFS_KV_SPACE_REMOVAL_H

#include "kv/space/safety.h"

enum drain_step {
    DRAIN_DONE,     /* the member can be removed */
    DRAIN_MOVE,     /* its data must move first */
    DRAIN_BLOCKED,  /* its data must move, but that cannot finish */
    DRAIN_STRANDED, /* it is down, and has the only copy of some data */
    DRAIN_TOO_FEW,  /* the remaining storage members could not accept writes */
};

struct removal {
    enum drain_step step;
    enum kv_stuck obstacle; /* of DRAIN_BLOCKED */
    uint64_t bytes;         /* for which the cluster still relies on the member; DRAIN_STRANDED: on its disks */
    uint64_t lagging;       /* the member whose backlog is the only reason for DRAIN_MOVE, or 0 */
};

/* The id in `join` of a successor of which nothing is known yet. */
#define REMOVAL_ANY_SUCCESSOR UINT64_MAX

/* Judges the removal of change->leave, whose place change->join may take. `since` is the commit index from when the
 * removal began, or 0 for a preview. Later writes are only certain to remain on a majority, like any new write. */
struct removal removal_judge(const struct safety_view *v, const struct forecast_change *change, uint64_t since);

#endif
