/* lone_writer.c - see lone_writer.h. */
#include "raft/node/lone_writer.h"

#include <string.h>

#define LONE_SECONDS  2u
#define OTHERS_FACTOR 16u /* A lone writer makes so many times as many changes as all others together. */
#define PASSING_SCORE 16u /* A prompt sample adds one, */
#define LATE_PENALTY  2u  /* and a late one subtracts this. A busy machine is late now and then. */
#define NCOUNTS       (RAFT_PEERS_MAX + 1)

static const struct backoff_rule trial_rule = {2 * NS_PER_S, 16 * NS_PER_S, 10 * NS_PER_S};
static const struct backoff_rule move_rule = {2 * LONE_CALM_NS, 4 * (3600 * NS_PER_S), 3600 * NS_PER_S};

void lone_writer_set_leader(struct lone_writer *w, uint64_t leader, uint64_t now)
{
    if (!leader || leader == w->leader) return;
    if (w->leader) w->calm_until = now + LONE_CALM_NS;
    w->leader = leader;
    w->pinned = false;
    w->heir = 0;
}

void lone_writer_count(struct lone_writer *w, uint64_t member)
{
    unsigned i = 0;
    while (i < NCOUNTS && w->counts[i].member != member && (i == 0 || w->counts[i].member)) i++;
    if (i == NCOUNTS) return; /* The members have changed within this second. */
    w->counts[i].member = member;
    w->counts[i].changes++;
}

static void note_busy(struct lone_writer *w, uint64_t member, uint64_t now)
{
    if (member != w->writer) {
        w->calm_until = max_u64(w->calm_until, w->writer_until);
        w->seconds = 0;
    }
    w->writer = member;
    w->writer_until = now + LONE_CALM_NS;
}

uint64_t lone_writer_tick(struct lone_writer *w, uint64_t now)
{
    uint64_t total = 0;
    unsigned top = 0;
    for (unsigned i = 0; i < NCOUNTS; i++) {
        total += w->counts[i].changes;
        if (w->counts[i].changes > w->counts[top].changes) top = i;
    }
    const uint64_t most = w->counts[top].changes, others = total - most;
    if (others >= LONE_BUSY_CHANGES) w->calm_until = now + LONE_CALM_NS;
    if (most >= LONE_BUSY_CHANGES) note_busy(w, w->counts[top].member, now);
    w->seconds = most >= LONE_BUSY_CHANGES && most >= OTHERS_FACTOR * others ? w->seconds + 1 : 0;
    memset(w->counts, 0, sizeof w->counts);
    w->heir = 0;
    if (w->pinned || w->seconds < LONE_SECONDS || now < w->calm_until) return 0;
    return backoff_active(&w->trials, now) || backoff_active(&w->moves, now) ? 0 : w->writer;
}

void lone_writer_begin_trial(struct lone_writer *w, uint64_t member, uint64_t now)
{
    check(member && member == w->writer && !w->pinned);
    w->heir = member;
    w->score = 0;
    backoff_fail(&w->trials, &trial_rule, now);
}

void lone_writer_sample(struct lone_writer *w, bool is_prompt)
{
    w->score = is_prompt ? w->score + 1 : w->score - (unsigned)min_u64(w->score, LATE_PENALTY);
}

bool lone_writer_passed(const struct lone_writer *w) { return w->heir && w->score >= PASSING_SCORE; }

uint64_t lone_writer_move(struct lone_writer *w, uint64_t now)
{
    check(lone_writer_passed(w) && !w->pinned && now >= w->calm_until);
    w->heir = 0;
    backoff_fail(&w->moves, &move_rule, now);
    return w->writer;
}

void lone_writer_pin(struct lone_writer *w, uint64_t leader, bool pinned)
{
    check(leader);
    *w = (struct lone_writer){.leader = leader, .pinned = pinned};
}
