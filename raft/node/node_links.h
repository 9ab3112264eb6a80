/* node_links.h - feeds the link table (node_links.c), and moves the leadership by it (node_handover.c). */
#ifndef QFS_RAFT_NODE_LINKS_H
#define QFS_RAFT_NODE_LINKS_H

#include "raft/links.h"
#include "raft/links/backlog.h"
#include "raft/links/channel.h"

struct peer;

struct peer_link {
    struct link_channel *channel;
    struct conn_stats counted[3]; /* of the connections that carry data, at the last tick */
    struct net_traffic traffic;   /* likewise */
    struct link_backlog backlog;
    enum link_state logged;
};

/* ---- node_links.c ---- */
void node__links_init(struct node *n);
void node__links_free(struct node *n);
void node__links_tick(struct node *n);
void node__link_init(struct peer *p);
void node__link_free(struct peer *p);
void node__link_traits(struct peer *p); /* passes them to the core */
/* Called before anything else is sent on a new connection. */
void node__link_connected(struct peer *p);

/* ---- node_handover.c ---- */
void node__handover_init(struct node *n);
void node__handover_free(struct node *n);
void node__handover_tick(struct node *n);
/* The member has a second connection under this node's id (clones.h). */
void node__handover_from_clone(struct node *n, uint64_t challenger);

#endif
