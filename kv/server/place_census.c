/* place_census.c - counts the copies of the data, for status and for the check before a member is removed. */
#include "kv/server/place_plan.h"

/* Returns the members that the cluster relies on for the band. */
static plan_set relied_on(const struct plan *p, const struct plan_band *b)
{
    plan_set members = b->holders | b->keepers;
    if (b->proven || !p->placing) return members;
    plan_for_each(m, p->all & ~p->eligible & ~p->witnesses)
    {
        if (b->first <= p->in->members[m].drain_index) members |= plan_one(m);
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

static void count_band(const struct plan *p, const struct plan_band *b, struct kv_copies_status *out)
{
    unsigned copies = plan_count(plan_copies(p, b) & p->reachable);
    if (b->bytes == 0) return;
    if (!b->proven) copies = (unsigned)min_u64(copies, p->k); /* The others are about to drop it. */
    out->bytes_by_copies[copies] += b->bytes;
    if (copies < p->k) out->short_bytes += b->bytes;
    out->survives = (uint32_t)min_u64(out->survives, copies ? copies - 1 : 0);
    plan_for_each(m, relied_on(p, b)) out->members[m].held_bytes += b->bytes;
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
    for (size_t i = 0; i < in->nbands; i++) count_band(p, &in->bands[i], out);
    count_band(p, &(struct plan_band){.first = in->open_first, .bytes = in->open_bytes}, out);
    plan_for_each(m, p->reachable) out->moving_bytes += p->incoming[m];
    plan_for_each(m, p->all) describe_member(p, m, &out->members[m]);
}
