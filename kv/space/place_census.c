/* place_census.c - counts the copies of the data, for status and for the check before a member is removed. */
#include "kv/space/place_plan.h"

/* Returns the members that keep the band or are to fetch it. Every member keeps an unproven band, but new data does not
 * count for one that is draining, or its drain would never end. */
static plan_set held_by(const struct plan *p, const struct plan_band *b)
{
    plan_set members = b->holders | b->keepers;
    if (b->proven || !p->placing) return members;
    plan_for_each(m, p->all)
    {
        const struct plan_member *member = &p->in->members[m];
        if (member->draining ? !member->witness && b->first <= member->drain_index : member->reachable)
            members |= plan_one(m);
    }
    return members;
}

/* Any member may have an unproven band. A sole holder counts before it has the band, because the others then drop it.
 * If no copy is whole, the keepers still have the remaining parts, or a disk that may come back. */
static plan_set last_copies(const struct plan *p, const struct plan_band *b)
{
    plan_set trusted = plan_copies(p, b) & p->complete, result = plan_count(b->holders) == 1 ? b->holders : 0;
    if (plan_count(trusted) > 1) return result;
    if (trusted) return result | trusted;
    return result | (!b->proven ? p->all : b->copies ? b->copies : b->keepers);
}

/* Returns how much of the band its excused holders lack. Each reports only its total, which `lost` spreads over its
 * bands. One that has just restarted reports nothing yet, and is taken to lack everything. */
static uint64_t take_lost(const struct plan *p, const struct plan_band *b, uint64_t lost[RAFT_PEERS_MAX])
{
    plan_set excused = b->excused & p->reachable;
    uint64_t bytes = excused ? b->bytes : 0;
    plan_for_each(m, excused)
    {
        if (p->in->members[m].lost_bytes) bytes = min_u64(bytes, lost[m]);
    }
    plan_for_each(m, excused) lost[m] -= min_u64(lost[m], bytes);
    return bytes;
}

/* Without bands, data is lost if every complete member reports it. */
static uint64_t lost_everywhere(const struct plan *p)
{
    uint64_t bytes = p->complete && !p->in->nbands ? p->in->open_bytes : 0;
    plan_for_each(m, p->complete) bytes = min_u64(bytes, p->in->members[m].lost_bytes);
    return bytes;
}

static void count_bytes(const struct plan *p, uint64_t bytes, unsigned copies, struct kv_copies_status *out)
{
    if (bytes == 0) return;
    out->bytes_by_copies[copies] += bytes;
    if (copies < p->k) out->short_bytes += bytes;
    out->survives = (uint32_t)min_u64(out->survives, copies ? copies - 1 : 0);
}

static void count_band(const struct plan *p, const struct plan_band *b, uint64_t lost, struct kv_copies_status *out)
{
    plan_set reachable = plan_copies(p, b) & p->reachable;
    unsigned copies = plan_count(reachable);
    if (!b->proven) copies = (unsigned)min_u64(copies, p->k); /* The others are about to drop it. */
    count_bytes(p, b->bytes - lost, copies, out);
    count_bytes(p, lost, b->proven ? plan_count(reachable & b->confirmed & ~b->excused) : 0, out);
    plan_for_each(m, held_by(p, b)) out->members[m].held_bytes += b->bytes;
    plan_for_each(m, last_copies(p, b)) out->members[m].last_copy_bytes += b->bytes;
}

static void describe_member(const struct plan *p, unsigned m, struct kv_member_copies *out)
{
    const struct plan_member *member = &p->in->members[m];
    out->id = member->id;
    out->witness = member->witness;
    out->reachable = member->reachable;
    out->state = member->draining ? KV_MEMBER_DRAINING : p->out & plan_one(m) ? KV_MEMBER_OUT : KV_MEMBER_IN;
    out->disk_bytes = member->reachable ? member->disk_bytes : 0;
    if (!p->placing) out->held_bytes = member->draining ? out->last_copy_bytes : p->in->open_bytes;
    if (out->state != KV_MEMBER_IN && out->held_bytes && !(p->advancing & plan_one(m))) out->stuck = p->stuck[m];
    if (member->draining && !member->witness && plan_count(p->eligible) < p->min) out->stuck = KV_STUCK_MEMBERS;
}

void plan_describe(const struct plan *p, struct kv_copies_status *out)
{
    const struct plan_input *in = p->in;
    uint64_t lost[RAFT_PEERS_MAX] = {0};
    unsigned voters = 0;
    for (unsigned m = 0; m < in->nmembers; m++) voters += in->members[m].voter;
    /* The newest writes are certain to be only on a majority. */
    *out = (struct kv_copies_status){.settings = in->settings,
                                     .placing = p->placing,
                                     .effective = p->k,
                                     .survives = (uint32_t)min_u64(p->k ? p->k - 1 : 0, voters / 2),
                                     .moving_bytes = p->waiting_bytes,
                                     .bands = in->nbands,
                                     .nmembers = in->nmembers};
    plan_for_each(m, p->all) lost[m] = in->members[m].lost_bytes;
    for (size_t i = 0; i < in->nbands; i++) count_band(p, &in->bands[i], take_lost(p, &in->bands[i], lost), out);
    count_band(p, &(struct plan_band){.first = in->open_first, .bytes = in->open_bytes}, lost_everywhere(p), out);
    plan_for_each(m, p->reachable) out->moving_bytes += p->incoming[m];
    plan_for_each(m, p->all) describe_member(p, m, &out->members[m]);
}
