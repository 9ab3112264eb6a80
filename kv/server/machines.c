/* machines.c - see machines.h. */
#include "kv/server/machines.h"

#include <inttypes.h>

#include "base/format.h"
#include "kv/status_keys.h"
#include "kv/store/joined.h"

void kv__machines_status(struct kv_server *s, struct buf *out)
{
    struct raft_member members[RAFT_PEERS_MAX];
    struct kv__joined machine;
    for (uint32_t i = 0, n = node_members(s->node, members); i < n; i++)
        if (kv__joined_by_node(s->store, members[i].id, &machine))
            buf_printf(out, STATUS_HOST_PREFIX "%" PRIu64 " %s\n", members[i].id, machine.name);
}
