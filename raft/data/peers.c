/* peers.c - finds peers and members. */
#include "raft/data/data_priv.h"

struct data_peer data__peer(const struct node_data *nd, uint64_t id)
{
    for (uint32_t slot = 0; slot < DATA_PEERS; slot++) {
        struct data_peer peer = nd->host.peer(nd->host.arg, slot);
        if (peer.id == id) return peer;
    }
    return (struct data_peer){0};
}

bool data__peer_is_heard(const struct node_data *nd, uint64_t id)
{
    return data__peer(nd, id).out && nd->host.report(nd->host.arg, id);
}

bool data__peer_is_prompt(const struct node_data *nd, uint64_t id)
{
    return data__peer_is_heard(nd, id) && nd->host.source_cost(nd->host.arg, id, 1) < DATA_COST_AVOIDED;
}

uint32_t data__members(const struct node_data *nd, uint64_t ids[RAFT_PEERS_MAX])
{
    const struct raft_members *ms = raft_members_now(nd->core);
    uint32_t count = 0;
    for (uint32_t i = 0; i < ms->n; i++)
        if (!ms->joint || ms->next[i] != RAFT_NO_SEAT) ids[count++] = ms->m[i].id;
    return count;
}

struct band_members data__member_set(const struct node_data *nd)
{
    struct band_members members = {0};
    uint64_t ids[RAFT_PEERS_MAX];
    for (uint32_t i = data__members(nd, ids); i-- > 0;) band_add(&members, ids[i]);
    return members;
}
