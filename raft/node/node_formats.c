/* node_formats.c - tracks which members can read the extended formats, which 0.1.0 cannot read.
 *
 * A node announces its support in HELLO_ACK (node_peer.c). The state machine decides when the cluster switches. From
 * then on the node refuses peers that run 0.1.0, and its data directory is marked so that 0.1.0 does not open it. */
#include "raft/node/node_priv.h"

struct node_formats node_formats(const struct node *n)
{
    struct node_formats f = {.extended = log_extended(n->log),
                             .all_support = true,
                             .caught_up = n->role == RAFT_LEADER && n->applied >= n->noop_index};
    for (uint32_t i = 0; i < n->npeers; i++) {
        const struct peer *p = &n->peers[i];
        if (!p->used || !p->is_member) continue;
        if (p->outdated) f.some_outdated = true;
        if (p->outdated || !p->up) f.all_support = false;
    }
    return f;
}

void node_extend(struct node *n)
{
    if (log_extended(n->log)) return;
    log_set_extended(n->log);
    for (uint32_t i = 0; i < n->npeers; i++) {
        struct peer *p = &n->peers[i];
        if (!p->used || !p->outdated) continue;
        if (p->out) conn_close(p->out);
        if (p->in) conn_close(p->in);
    }
}
