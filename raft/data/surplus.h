/* surplus.h - deletes this node's copies of the bands that have settled on other members.
 *
 * Entries that followers may still need whole stay until the log is trimmed. */
#ifndef QFS_RAFT_NODE_SURPLUS_H
#define QFS_RAFT_NODE_SURPLUS_H

#include "raft/raft.h"

struct surplus {
    struct timer timer;
    struct buf spans; /* the ranges of indexes that may have surplus data */
    uint64_t floor;   /* The node has confirmed no assignment after this entry that it has not applied. */
    uint64_t trimmed; /* log_first() at the last review */
    bool fenced;
    uint32_t target, min; /* see node_set_copies() */
};

struct node;

void node__surplus_init(struct node *n);
void node__surplus_free(struct node *n);
/* Surplus data may have appeared in these entries. */
void node__surplus_review(struct node *n, uint64_t first, uint64_t last);
void node__surplus_trimmed(struct node *n);
void node__surplus_standing(struct node *n, enum raft_standing standing); /* at the start, and whenever it may change */
/* Returns whether the bands as of this entry are at least as new as every confirmation that this node has ever sent. */
bool node__may_drop(const struct node *n, uint64_t as_of);

#endif
