/* place_status.c - see place.h. */
#include "kv/server/place.h"
#include "kv/server/server.h"
#include "kv/store/copies.h"

void kv__place_status(struct kv_server *s, struct kv_copies_status *out)
{
    struct raft_member members[RAFT_PEERS_MAX];
    *out = (struct kv_copies_status){.settings = kv__copies_load(s->store->map)};
    out->effective = out->nmembers = node_members(s->node, members);
    for (uint32_t i = 0; i < out->nmembers; i++) {
        const struct node_report *report = node_member_report(s->node, members[i].id);
        bool draining = kv__member_flags(s->store->map, members[i].id) & MEMBER_DRAINING;
        out->members[i] = (struct kv_member_copies){.id = members[i].id,
                                                    .witness = report && report->witness,
                                                    .reachable = report != NULL,
                                                    .state = draining ? KV_MEMBER_DRAINING : KV_MEMBER_IN};
    }
}

void kv__place_query(struct kv_server *s, struct kv__result *res)
{
    struct kv_copies_status status;
    kv__place_status(s, &status);
    kv__query_blank(s->store, res);
    kv_copies_status_encode(&status, &res->data);
    res->reply.data = buf_slice(&res->data);
}
