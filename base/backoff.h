/* backoff.h (public) - avoids something that has failed, for a time that doubles while it keeps failing. */
#ifndef QFS_BACKOFF_H
#define QFS_BACKOFF_H

#include "base/base.h"

struct backoff_rule {
    uint64_t first_ns, max_ns;
    uint64_t memory_ns; /* A failure is a repeat until this long after a pause, plus the length of that pause. */
};

/* A zeroed struct has never failed. */
struct backoff {
    uint64_t pause_ns, until;
};

static inline bool backoff_active(const struct backoff *b, uint64_t now) { return now < b->until; }

/* Returns the pause that follows one of `previous_ns`, which is 0 before the first. */
static inline uint64_t backoff_doubled(uint64_t previous_ns, uint64_t first_ns, uint64_t max_ns)
{
    return min_u64(max_u64(2 * previous_ns, first_ns), max_ns);
}

/* Starts a pause, unless one is running. */
static inline void backoff_fail(struct backoff *b, const struct backoff_rule *rule, uint64_t now)
{
    if (backoff_active(b, now)) return;
    bool repeat = b->pause_ns && now < b->until + b->pause_ns + rule->memory_ns;
    b->pause_ns = repeat ? min_u64(2 * b->pause_ns, rule->max_ns) : rule->first_ns;
    b->until = now + b->pause_ns;
}

#endif
