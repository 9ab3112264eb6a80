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

uint32_t data__members(const struct node_data *nd, uint64_t ids[RAFT_PEERS_MAX])
{
    const struct raft_members *ms = raft_members_now(nd->core);
    uint32_t count = 0;
    for (uint32_t i = 0; i < ms->n; i++)
        if (!ms->joint || ms->next[i] != RAFT_NO_SEAT) ids[count++] = ms->m[i].id;
    return count;
}
