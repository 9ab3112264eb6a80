/* link.c - see link.h. */
#include "raft/links/link.h"

#define DOWN_TICKS 4u

#define SLOWER_BY    3u
#define RECOVERED_BY 2u
#define STRIKES      4u

#define USED_TICKS      3u
#define USED_BYTES      (UINT64_C(512) * KIB)
#define USED_BUSY_BYTES (UINT64_C(16) * KIB) /* suffice if they keep the link busy */
#define BUSY_NS         (200 * NS_PER_MS)

/* The least number of ticks between two probes. */
#define BUSY_TICKS        3u
#define RECHECK_TICKS_MIN 8u
#define REFRESH_TICKS     120u

#define LOSS_WINDOW  12u /* ticks */
#define LOSSY_TICKS  6u
#define BENIGN_TICKS 1u

/* ---- rate ---- */

static bool is_slow(const struct link_health *l) { return l->strikes >= STRIKES; }

static bool is_fast(uint64_t rate, const struct link_context *c) { return rate * SLOWER_BY >= c->usual_rate; }

static void judge_probe(struct link_health *l, const struct link_activity *a, const struct link_context *c)
{
    l->rate = min_u64(max_u64(l->probed, a->bytes), LINK_RATE_MAX);
    l->load = a->bytes;
    l->probed = l->age = 0;
    l->load_changed = l->probe_due = false;
    if (is_slow(l) ? l->rate * RECOVERED_BY >= c->usual_rate : is_fast(l->rate, c))
        l->strikes = 0;
    else if (!is_slow(l) && !is_fast(c->traffic, c))
        l->strikes++;
    else if (!is_slow(l) && l->strikes)
        l->strikes--; /* The other traffic may have been a probe. */
}

/* A steady load needs no new probe, and neither does one that leaves the link mostly idle or shows that it is fast. */
static bool load_needs_probe(const struct link_health *l, const struct link_activity *a, const struct link_context *c)
{
    if (l->used_ticks < USED_TICKS) return false;
    if (!l->rate || l->age >= REFRESH_TICKS) return true;
    return a->busy_ns >= BUSY_NS && l->load_changed && l->age >= BUSY_TICKS + c->peers && !is_fast(c->traffic, c);
}

static unsigned tick_rate(struct link_health *l, const struct link_activity *a, const struct link_context *c)
{
    bool used = a->bytes >= (a->busy_ns >= BUSY_NS ? USED_BUSY_BYTES : USED_BYTES);
    l->age++;
    l->used_ticks = used ? l->used_ticks + 1 : 0;
    l->load_changed |= a->bytes > 2 * l->load || 2 * a->bytes < l->load;
    if (l->probed) judge_probe(l, a, c);
    l->slow_ticks = is_slow(l) ? l->slow_ticks + 1 : 0;
    if (is_slow(l)) {
        l->probe_due |= l->age >= min_u64(max_u64(l->slow_ticks / 4, RECHECK_TICKS_MIN), REFRESH_TICKS);
        return 0;
    }
    /* The last probe was slow, but met other traffic or had nothing to be compared with. */
    l->probe_due |= l->rate && l->age >= BUSY_TICKS && !is_fast(max_u64(l->rate, c->traffic), c);
    if (!l->strikes && !load_needs_probe(l, a, c)) return 0;
    l->probe_due |= l->age > 0;
    if (!l->strikes) return LINK_SURVEY_RATE;
    /* Before the verdict, the rates that it is compared with are measured once more. */
    return l->strikes == STRIKES / 2 && !l->age ? LINK_SURVEY_RATE | LINK_SURVEY_WITNESSES : 0;
}

/* ---- loss ---- */

static unsigned lossy_ticks(const struct link_health *l) { return (unsigned)__builtin_popcount(l->losses); }

/* A full link drops packets by design. */
static unsigned tick_loss(struct link_health *l, const struct link_activity *a, const struct link_context *c)
{
    bool congested = c->usual_rate && 3 * c->traffic >= 2 * c->usual_rate;
    bool lost = a->lost_sample && (l->lossy || !congested);
    l->losses = (l->losses << 1 | lost) & ((1U << LOSS_WINDOW) - 1);
    l->lossy = lossy_ticks(l) >= (l->lossy ? BENIGN_TICKS + 1 : LOSSY_TICKS);
    if (l->sampling_ticks) l->sampling_ticks--;
    if (lost || (a->retransmitted && !congested)) l->sampling_ticks = LOSS_WINDOW;
    return lossy_ticks(l) > BENIGN_TICKS ? LINK_SURVEY_LOSS : 0;
}

/* ---- both ---- */

unsigned link_tick(struct link_health *l, const struct link_activity *activity, const struct link_context *context)
{
    check(l->strikes <= STRIKES && l->rate <= LINK_RATE_MAX);
    if (++l->silent_ticks >= DOWN_TICKS) {
        *l = (struct link_health){.silent_ticks = DOWN_TICKS};
        return 0;
    }
    unsigned surveys = tick_rate(l, activity, context);
    return surveys | tick_loss(l, activity, context);
}

void link_survey(struct link_health *l, unsigned surveys, bool to_witness)
{
    bool spared = to_witness && !(surveys & LINK_SURVEY_WITNESSES);
    if (surveys & LINK_SURVEY_LOSS) l->sampling_ticks = LOSS_WINDOW;
    if (surveys & LINK_SURVEY_RATE && !spared && !is_slow(l) && l->age > 2) l->probe_due = true;
}

enum link_state link_state_of(const struct link_health *l)
{
    if (l->silent_ticks >= DOWN_TICKS) return LINK_DOWN;
    if (is_slow(l)) return l->lossy ? LINK_LOSSY : LINK_SLOW;
    if (l->lossy) return LINK_LOSSY;
    return l->strikes || lossy_ticks(l) > BENIGN_TICKS ? LINK_SUSPECT : LINK_OK;
}

const char *link_state_name(enum link_state state)
{
    static const char *const names[] = {
        [LINK_OK] = "ok", [LINK_SUSPECT] = "ok", [LINK_LOSSY] = "lossy", [LINK_SLOW] = "slow", [LINK_DOWN] = "down"};
    return names[state];
}
