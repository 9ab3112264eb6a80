/* links.h (public) - a node's link table, for the layer above. */
#ifndef QFS_RAFT_LINKS_H
#define QFS_RAFT_LINKS_H

#include "raft/links/table.h"
#include "raft/raft.h"

struct links *node_links(struct node *n);
/* Leader: returns the seconds that a follower needs before it can help to commit. */
uint64_t node_backlog_seconds(struct node *n, const struct raft_peer_status *follower);
/* Sets the time since the member's last report. Returns false if it has sent none to this process. */
bool node_report_age(struct node *n, uint64_t id, uint64_t *seconds);
/* Whether the node can serve all these reads from its own disks. */
bool node_has_payloads(const struct node *n, const struct log_read *reads, size_t count);

#endif
