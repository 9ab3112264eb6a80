/* link.h - judges one outgoing link from its traffic and from probes.
 *
 * A fast transfer proves that a link is fast, but a slow one proves nothing while other traffic fills either end. Such
 * measurements are therefore ignored. "Slow" is relative to the rate that most members reach, so a cluster whose links
 * are all slow has no slow link. Time is counted in ticks of a second, so a suspended process blames nobody. */
#ifndef QFS_RAFT_LINKS_LINK_H
#define QFS_RAFT_LINKS_LINK_H

#include "base/base.h"

#define LINK_RATE_MAX (UINT64_C(150) * MIB) /* Bytes per second. Above it, a probe would measure the processors. */

/* From best to worst. The numbers are part of the peer protocol. */
enum link_state { LINK_OK, LINK_SUSPECT, LINK_LOSSY, LINK_SLOW, LINK_DOWN };

/* What a member asks the others to measure, so that it can compare. The numbers are part of the peer protocol. */
enum {
    LINK_SURVEY_RATE = 1,
    LINK_SURVEY_WITNESSES = 2, /* also the rate towards witnesses, which are otherwise spared the traffic */
    LINK_SURVEY_LOSS = 4,
};

/* What happened on a link during one tick. */
struct link_activity {
    uint64_t bytes, busy_ns; /* of replication and repairs; see struct conn_stats */
    bool retransmitted;      /* any of that */
    bool lost_sample;        /* one of the small packets that measure loss */
};

/* In bytes per second. */
struct link_context {
    uint64_t usual_rate; /* 0 if it is unknown */
    uint64_t traffic;    /* all that the sender sends, or that the receiver receives, whichever is more */
    unsigned peers;      /* of the sender */
};

/* A zeroed struct is a link about which nothing is known. */
struct link_health {
    uint64_t rate;       /* bytes per second; 0 if it is unknown */
    uint64_t probed;     /* a result that the next tick judges, or 0 */
    uint64_t load;       /* bytes per tick at the last probe */
    unsigned age;        /* ticks since that probe */
    unsigned used_ticks; /* consecutive ones with much data */
    unsigned strikes;    /* slow probes since the last fast one */
    unsigned slow_ticks, silent_ticks, sampling_ticks;
    unsigned losses; /* one bit for each recent tick */
    bool lossy, load_changed, probe_due;
};

/* Returns the surveys that the link calls for. */
unsigned link_tick(struct link_health *l, const struct link_activity *activity, const struct link_context *context);
void link_survey(struct link_health *l, unsigned surveys, bool to_witness);
enum link_state link_state_of(const struct link_health *l);
const char *link_state_name(enum link_state state);
static inline bool link_is_bad(enum link_state state) { return state > LINK_SUSPECT; }

#endif
