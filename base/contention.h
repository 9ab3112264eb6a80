/* contention.h (public) - decides when a mount asks again for an inode lease or a lock delegation that it has lost.
 *
 * After a recall or a denial, the mount *pauses* for as long as that loss has cost, which lets the other client finish.
 * The pause doubles while losses follow each other closely, because the other client is then busy too. If the lease
 * saved too little to pay for its loss, the mount also *waits for demand*: until it has missed the lease often enough,
 * or for much longer than the pause.
 *
 * Every path below a directory pays for its missing lease. A few replies in a row that show no change of a directory
 * therefore end the wait. They also end the pause, once nobody has changed it for the time of several recalls. */
#ifndef QFS_CONTENTION_H
#define QFS_CONTENTION_H

#include "base/base.h"

/* The refused change, the return, the repeated change and the next grant each take one commit. */
#define CONTENTION_RECALL_COMMITS 4u
#define CONTENTION_MAX_NS         (30 * NS_PER_S)

/* Amounts of work, in round trips to the leader. */
#define CONTENTION_QUERY  1u
#define CONTENTION_COMMIT 4u
#define CONTENTION_RECALL (CONTENTION_RECALL_COMMITS * CONTENTION_COMMIT)

/* A zeroed struct has lost nothing. */
struct contention {
    uint64_t pause_ns, pause_until;
    uint64_t ask_at; /* the end of both the pause and the wait */
    uint32_t stamp;
    uint16_t calm;   /* how many replies in a row had that stamp */
    uint16_t saved;  /* work, since the last loss */
    uint16_t demand; /* So much more missed work ends the wait. */
    uint8_t wasted;  /* losses in a row that were not paid for */
    bool futile;     /* The last loss came without a change, so an old ctime proves nothing. */
};

static inline bool contention_may_ask(const struct contention *c, uint64_t now) { return now >= c->ask_at; }
/* Whether the mount has had to hold back within the last few seconds. */
bool contention_is_recent(const struct contention *c, uint64_t now);

/* Records a recall or a denial that took `cost_ns`. */
void contention_lost(struct contention *c, uint64_t now, uint64_t cost_ns);
/* Another client is known to be at work, so the pause starts again. */
void contention_seen(struct contention *c, uint64_t now, uint64_t cost_ns);
/* These record work that the lease has saved, and work that it would have saved. */
void contention_saved(struct contention *c, unsigned work);
void contention_missed(struct contention *c, uint64_t now, unsigned work);
/* Takes the ctime from a reply. Many equal ones show that the other client has finished, which ends even the pause. */
void contention_observed(struct contention *c, uint64_t now, int64_t ctime);
/* Follows that call for a directory with so many entries, whose ctime is `age_ns` old. */
void contention_observed_directory(struct contention *c, uint64_t now, uint64_t cost_ns, uint64_t age_ns,
                                   uint64_t entries);

/* The cost of a recall. */
static inline uint64_t contention_cost(uint64_t commit_ns) { return CONTENTION_RECALL_COMMITS * commit_ns; }
/* Updates an estimate of the time of a commit, which starts as 0. An election or an outage hardly raises it. */
void contention_measure(uint64_t *commit_ns, uint64_t sample_ns);

#endif
