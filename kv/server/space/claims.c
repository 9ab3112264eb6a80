/* claims.c - see claims.h. */
#include "kv/server/space/claims.h"

#include "kv/server/server.h"
#include "kv/space/place.h"

/* A member whose disk was emptied can retract its confirmation only when it has the band's row again. */
static bool rests_on_lost_disk(const struct kv_server *s, const struct raft_status *raft, uint64_t last)
{
    struct band b;
    check(kv__band_from(s->store->map, last, &b));
    for (const struct raft_peer_status *p = raft->peers; p < raft->peers + raft->npeers; p++)
        if (p->fenced && p->match < b.generation && band_has(&b.confirmed, p->id)) return true;
    return false;
}

void kv__claims_propose(void *server, uint64_t member, struct slice claims, bool stalled)
{
    struct kv_server *s = server;
    struct band_claim claim;
    struct buf news = {0};
    struct node_status status;
    node_status(s->node, &status);
    for (struct reader r = reader_of(claims); news.n < KV_PAGE_MAX && band_claim_next(&r, &claim);) {
        if (!claim.generation && claim.holding == BAND_EXCUSED)
            kv__place_lost(s->place, member, claim.last, get_u64(&r));
        else if (!claim.generation)
            kv__place_claimed(s->place, member, &claim);
        if (!kv__band_claim_has_effect(s->store, member, &claim)) continue;
        kv__place_claimed(s->place, member, &claim);
        if (stalled) continue;
        if (claim.holding == BAND_LACKING || !rests_on_lost_disk(s, &status.raft, claim.last))
            band_claim_encode(&claim, &news);
    }
    struct kv_op op = kv_op_band_confirm(member, buf_slice(&news));
    if (news.n && s->leading) kv__propose_own(s, &op);
    buf_free(&news);
}
