/* surplus.h - deletes this node's copies of the bands that have settled on other members.
 *
 * A settled row does not suffice, because its holders may have died since, or be fewer than the target. A copy goes
 * only while the target number of holders are reachable and complete. A node that is short of space gives up its copy
 * as soon as the minimum number are reachable. Any other copy is kept, serves reads, and is reviewed again.
 *
 * Entries that followers may still need whole stay until the log is trimmed. */
#ifndef QFS_RAFT_NODE_SURPLUS_H
#define QFS_RAFT_NODE_SURPLUS_H

#include "raft/raft.h"

struct index_span {
    uint64_t first, last;
};

struct surplus {
    struct timer timer;
    struct buf spans;       /* the ranges of indexes that may have surplus data */
    struct index_span kept; /* covers the copies that had to stay; `last` is 0 if there are none */
    uint64_t kept_at;
    uint64_t horizon; /* the commit index a second ago; 0 if there was no leader */
    bool current;     /* The node has reached it. Otherwise its rows and its target may be obsolete. */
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
/* Returns whether the other members' copies of the band allow this node to delete its own. */
bool node__can_spare(struct node *n, const struct band *b, bool short_of_space);

#endif
