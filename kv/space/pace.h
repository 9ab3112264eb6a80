/* pace.h - decides how long writes wait for full logs, which gain space when earlier data settles. Pure. */
#ifndef QFS_KV_SPACE_PACE_H
#define QFS_KV_SPACE_PACE_H

#include "base/base.h"

#define PACE_MAJORITY_NS (40 * NS_PER_S) /* for the logs that a commit needs, since data last settled */
#define PACE_VAIN_NS     (3 * NS_PER_S)  /* instead, if only a checkpoint could free those logs */
#define PACE_MINORITY_NS (10 * NS_PER_S) /* for the other logs, which can catch up later */

/* A lack of space in logs. */
struct log_wait {
    uint64_t since, seen; /* `since` is 0 if there is none */
};

struct pace {
    struct log_wait majority, minority;
};

/* What the logs can take of one write. */
struct pace_facts {
    bool blocks_commit; /* No majority has space for it. */
    bool some_full;     /* A log that will gain space has none for it now. */
    bool in_vain;       /* see budget_waits_in_vain() */
};

struct pace pace_of_new_leader(uint64_t now);
/* Returns 0, -EAGAIN to wait, or -ENOSPC if waiting has been in vain. */
int pace_decide(struct pace *pace, struct pace_facts facts, uint64_t now);
/* Data has settled, so the logs of a majority are worth another wait. */
void pace_note_progress(struct pace *pace);
/* Returns whether writes have been meeting full logs on a majority for at least this long. */
bool pace_has_blocked(const struct pace *pace, uint64_t duration_ns);
/* Returns whether the wait for those logs has run out. */
bool pace_has_given_up(const struct pace *pace, uint64_t now);

#endif
