/* refusals.h - remembers whose requests have failed for lack of space or quota.
 *
 * A job asks for this after a command has failed. A refusal concerns the asking process if it went to the same user, to
 * root, or to one of its descendants, such as a command under sudo. Root also sees those whose process is unknown. */
#ifndef QFS_MOUNT_REFUSALS_H
#define QFS_MOUNT_REFUSALS_H

#include <sys/types.h>

#include "base/base.h"

#define REFUSALS_USER_BUCKETS 251u

/* It starts as zeros. Each time is that of the last refusal, or 0. */
struct refusals {
    uint64_t count;
    uint64_t by_user[REFUSALS_USER_BUCKETS]; /* by the remainder of the uid */
    uint64_t of_unknown;
    struct omap *by_process; /* for each refused thread, its process and its ancestors */
    uint64_t prune_at;       /* the size of that map at which the processes that have ended are dropped */
};

/* Call it while the thread still waits for its reply. It reads /proc at most once a second for each process. */
void refusals_note(struct refusals *r, uid_t uid, pid_t thread, uint64_t now);
/* Returns the time of the last refusal that concerns the thread's process, or 0. */
uint64_t refusals_last(const struct refusals *r, uid_t uid, pid_t thread);
void refusals_free(struct refusals *r);

#endif
