/* place_space.c - the figures of a plan: the number of copies, the size of bands, and how much data fits. */
#include "kv/space/place_plan.h"

enum {
    BANDS_PER_DISK = 50,
    BANDS_PER_WITNESS = 8,
    BAND_BYTES_MIN = 4096,
    RESERVE_BANDS = 2, /* the open range, and a band that is settling */
    RESERVE_SEGMENTS = 3,
};

static uint64_t minus(uint64_t a, uint64_t b) { return a - min_u64(a, b); }

/* A member with more than the average cannot use the excess, so it takes one copy of everything and leaves the sum. */
uint64_t plan_bound(const uint64_t space[RAFT_PEERS_MAX], plan_set members, unsigned k)
{
    if (k == 0 || plan_count(members) < k) return 0;
    for (;; k--) {
        uint64_t sum = 0;
        unsigned largest = plan_first(members);
        plan_for_each(m, members)
        {
            sum += space[m];
            if (space[m] > space[largest]) largest = m;
        }
        if (k == 1 || space[largest] <= sum / k) return sum / k;
        members &= (plan_set)~plan_one(largest);
    }
}

static void classify_members(struct plan *p)
{
    const struct plan_input *in = p->in;
    unsigned voters = 0;
    for (unsigned m = 0; m < in->nmembers; m++) {
        const struct plan_member *member = &in->members[m];
        check(member->reachable >= member->complete && member->present >= member->reachable);
        p->all |= plan_one(m);
        if (member->witness) p->witnesses |= plan_one(m);
        if (member->out && !member->reachable) p->out |= plan_one(m);
        if (member->reachable) p->reachable |= plan_one(m);
        if (member->present) p->present |= plan_one(m);
        if (member->complete) p->complete |= plan_one(m);
        if (!member->witness && !member->draining) p->eligible |= plan_one(m);
        voters += member->voter && !member->draining;
    }
    unsigned storage = plan_count(p->all & ~p->witnesses), eligible = plan_count(p->eligible);
    p->min = (unsigned)min_u64(in->settings.min, storage);
    p->k = (unsigned)max_u64(kv_copies_effective(&in->settings, voters, eligible), p->min);
    p->placing = storage && (in->nbands || p->witnesses || p->k < eligible);
}

static void choose_sizes(struct plan *p)
{
    const struct plan_input *in = p->in;
    p->band_bytes = p->cut_bytes = in->band_bytes_max ? in->band_bytes_max : PLAN_BAND_BYTES_MAX;
    plan_for_each(m, p->present)
    {
        uint64_t disk = in->members[m].disk_bytes;
        if (disk == 0) continue;
        if (p->eligible & plan_one(m))
            p->band_bytes = min_u64(p->band_bytes, max_u64(disk / BANDS_PER_DISK, BAND_BYTES_MIN));
        p->cut_bytes = min_u64(p->cut_bytes, max_u64(disk / BANDS_PER_WITNESS, BAND_BYTES_MIN));
    }
    p->cut_bytes = min_u64(p->cut_bytes, p->band_bytes);
    p->reserve = p->placing ? RESERVE_BANDS * p->cut_bytes + RESERVE_SEGMENTS * in->segment_bytes : 0;
}

void plan_survey(struct plan *p, const struct plan_input *in)
{
    check(in->nmembers <= RAFT_PEERS_MAX);
    *p = (struct plan){.in = in, .open_bytes = in->open_bytes};
    classify_members(p);
    choose_sizes(p);
    for (const struct plan_band *b = in->bands; b < in->bands + in->nbands; b++) {
        plan_for_each(m, b->holders) p->assigned[m] += b->bytes;
        if (b->proven)
            plan_for_each(m, b->holders & ~b->copies) p->incoming[m] += b->bytes;
        else
            plan_for_each(m, p->all & ~b->holders) p->transit[m] += b->bytes;
    }
}

uint64_t plan_room(const struct plan *p, unsigned member)
{
    return minus(p->in->members[member].capacity, p->assigned[member] + p->reserve);
}

/* Returns the members that lack data and have no space for it, as after the loss of a disk. */
static plan_set undersized(const struct plan *p)
{
    plan_set result = 0;
    plan_for_each(m, p->reachable & ~p->complete)
    {
        if ((p->placing ? p->assigned[m] : p->open_bytes) > p->in->members[m].capacity) result |= plan_one(m);
    }
    return result;
}

plan_set plan_takers(const struct plan *p) { return p->eligible & p->present & (plan_set)~undersized(p); }

/* While storage members are absent or undersized, writes continue with fewer copies. Below the minimum, the members
 * that merely keep the data until it settles have to make up the number. */
uint64_t plan_available(const struct plan *p)
{
    uint64_t room[RAFT_PEERS_MAX] = {0};
    plan_set takers = plan_takers(p);
    unsigned k = (unsigned)min_u64(p->k, plan_count(takers));
    plan_for_each(m, p->present) room[m] = plan_room(p, m);
    if (k < p->min) {
        plan_for_each(m, p->present & ~takers) room[m] = minus(room[m], p->transit[m]);
        takers = p->present;
        k = p->min;
    }
    return minus(plan_bound(room, takers, k), p->open_bytes);
}

uint64_t plan_size(const struct plan *p)
{
    uint64_t size[RAFT_PEERS_MAX] = {0};
    plan_set known = 0;
    plan_for_each(m, p->eligible & ~p->out)
    {
        size[m] = p->in->members[m].disk_bytes;
        if (size[m]) known |= plan_one(m);
    }
    return plan_bound(size, known, (unsigned)min_u64(p->k, plan_count(known)));
}

plan_set plan_paced(const struct plan *p)
{
    plan_set paced = 0;
    plan_for_each(m, p->complete)
    {
        if (p->in->members[m].capacity > p->assigned[m] + p->in->segment_bytes) paced |= plan_one(m);
    }
    return paced;
}
