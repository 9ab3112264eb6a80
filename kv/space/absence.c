/* absence.c - see absence.h. */
#include "kv/space/absence.h"

/* Other programs change a capacity all the time. A record may be off by a segment, or by this part of the capacity. */
enum { TOLERANCE_DIVISOR = 256 };
enum { STARTING_TICKS = 30, SETTLED_TICKS_MIN = 300 };

static bool is_expected(const struct budget *b, unsigned m, const struct place_member *seen)
{
    return !b->members[m].reachable && !b->members[m].out && seen->silent_ticks < b->settings.out_after_s;
}

static bool expects_disk(const struct budget *b, const struct place_member *seen)
{
    return seen->mending_ticks && seen->degraded_ticks < b->settings.out_after_s;
}

static plan_set given_up(const struct budget *b, const struct place_member *seen)
{
    plan_set result = 0;
    plan_for_each(m, b->all & ~b->reachable) result |= is_expected(b, m, &seen[m]) ? 0 : plan_one(m);
    return result;
}

bool absence_keeps_snapshots(const struct budget *b, const struct place_member *seen)
{
    struct budget lasting = *b;
    plan_for_each(m, b->reachable)
    {
        if (seen[m].settled_ticks >= max_u64(b->settings.out_after_s, SETTLED_TICKS_MIN))
            lasting.members[m].shortage.cause = SHORTAGE_BY_CLUSTER;
    }
    return budget_keeps_snapshots(&lasting, given_up(b, seen));
}

bool absence_moves_data(const struct budget *b, const struct place_member *seen)
{
    plan_for_each(m, b->eligible & b->reachable)
    {
        if (seen[m].present_ticks < STARTING_TICKS || expects_disk(b, &seen[m])) return true;
    }
    return false;
}

static struct member_space largest_space(const struct budget *b)
{
    struct member_space largest = {0};
    plan_for_each(m, b->all)
    {
        const struct plan_member *member = &b->members[m];
        if (member->capacity > largest.capacity) largest = (struct member_space){member->capacity, member->disk_bytes};
    }
    return largest;
}

static void set_space(struct plan_member *member, struct member_space space)
{
    member->capacity = min_u64(space.capacity, LOG_CAPACITY_MAX);
    member->disk_bytes = min_u64(space.disk_bytes, LOG_CAPACITY_MAX);
    member->shortage = (struct shortage){0};
}

/* A node reports before all its data disks have been mounted or have spun up. */
static bool is_starting(const struct place_member *seen)
{
    bool is_whole = seen->report.complete && !seen->report.degraded;
    return seen->reachable && !is_whole && seen->present_ticks < STARTING_TICKS;
}

bool absence_ignore(struct budget *b, const struct place_member *seen, const struct omap *map)
{
    const struct member_space largest = largest_space(b);
    bool knows_all = true;
    plan_for_each(m, b->all)
    {
        struct plan_member *member = &b->members[m];
        const struct member_space usual = seen[m].whole.disk_bytes ? seen[m].whole : kv__member_space(map, member->id);
        member->capacity += min_u64(seen[m].report.full_margin, LOG_CAPACITY_MAX - member->capacity);
        const bool is_partial = expects_disk(b, &seen[m]);
        if ((is_partial || is_starting(&seen[m])) && usual.disk_bytes > member->disk_bytes) set_space(member, usual);
        member->degraded &= !is_partial;
        if (!is_expected(b, m, &seen[m])) continue;
        if (!seen[m].has_reported) {
            /* A learner that has only just been added brings no space yet, so it must not cost the others any. */
            member->draining |= !usual.disk_bytes && !member->voter;
            if (!usual.disk_bytes && !member->voter) continue;
            knows_all &= usual.disk_bytes != 0;
            set_space(member, usual.disk_bytes ? usual : largest);
        }
        member->reachable = member->present = true;
        member->complete = seen[m].report.complete;
        member->degraded = seen[m].report.degraded && !is_partial;
    }
    budget_derive(b);
    return knows_all;
}

bool absence_needs_record(const struct budget *b, const struct place_member *seen, unsigned member,
                          const struct omap *map)
{
    const struct plan_member *m = &b->members[member];
    const bool adds_up = b->placing || seen[member].report.total_bytes > seen[member].report.data_total_bytes;
    if (!adds_up || seen[member].mending_ticks) return false;
    if (!m->complete || m->degraded || shortage_is_imposed(m->shortage) || !m->disk_bytes) return false;
    const struct member_space recorded = kv__member_space(map, m->id);
    uint64_t error = max_u64(m->capacity, recorded.capacity) - min_u64(m->capacity, recorded.capacity);
    return !recorded.disk_bytes || error > max_u64(b->segment_bytes, m->capacity / TOLERANCE_DIVISOR);
}
