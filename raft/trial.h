/* trial.h (public) - finds the file data that cannot be read without a certain member, by reading it.
 *
 * The rows of the bands cannot tell, because a member with one bad sector counts as lacking its whole band. A *trial*
 * therefore reads, as a client would, every band that the other running members are not known to have whole.
 *
 * For example, A, B, C and D keep 3+1 columns, D is dead, and A has a bad sector. A trial without D reads that one
 * band, and fails only in the rows of the sector. */
#ifndef QFS_RAFT_TRIAL_H
#define QFS_RAFT_TRIAL_H

#include "raft/raft.h"

#define TRIAL_PAGE_RANGES 1024u

/* A place in the file data. The index 0 is the beginning in a request, and the end in a page. */
struct trial_position {
    uint64_t index;
    uint32_t off;
};

/* The result of about a second of reading. It is valid until the node's next event. */
struct trial_page {
    const struct node_range *unreadable; /* ascending, and at most TRIAL_PAGE_RANGES */
    size_t count;
    struct trial_position next;
};

/* Begins a page, and abandons any earlier one. `without` must be another node. */
void node_trial_begin(struct node *n, uint64_t without, struct trial_position from);
/* Returns false while the page is not finished. */
bool node_trial_page(const struct node *n, struct trial_page *out);

#endif
