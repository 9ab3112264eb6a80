/* stage.h - lets a follower distribute the data of a command before the leader has heard of the command.
 *
 * The follower, called the origin, sends the data to the leader, usually through the other followers. Each node on the
 * way keeps it in memory as a *stage*. If the leader proposes exactly that data, those nodes get a reference in its
 * place (raft/node/relay.h). A stage promises nothing: it is dropped when the term ends, and after ten seconds. */
#ifndef QFS_RAFT_STAGE_H
#define QFS_RAFT_STAGE_H

#include "raft/raft.h"

/* The followers that have a stage. */
struct node_holders {
    uint64_t stage; /* 0 for a command that was not staged */
    uint32_t n;
    uint64_t ids[RAFT_PEERS_MAX];
};

enum node_stage_state { STAGE_FAILED, STAGE_SENDING, STAGE_ARRIVED };

/* Starts to send `data` to the leader, and takes the reference. Returns the id of the stage, or 0 if this node has no
 * leader or too much staged data. */
uint64_t node_stage(struct node *n, struct blob *data);
/* For the origin. node_sm.relayed() is called when the state changes. */
enum node_stage_state node_stage_state(const struct node *n, uint64_t stage);
/* For the leader. Returns the data of a complete stage and forgets the stage, provided that the data starts with
 * `prefix`. Otherwise it returns NULL and changes nothing. */
struct blob *node_take_stage(struct node *n, uint64_t stage, struct slice prefix, struct node_holders *holders);
/* As node_relay(), for data from node_take_stage() of which only the first `head` bytes have changed. */
int64_t node_relay_staged(struct node *n, struct slice data, uint32_t head, const struct node_holders *holders);

#endif
