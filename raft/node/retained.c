/* retained.c - see retained.h. */
#include "raft/node/retained.h"

#include <stdlib.h>

struct node_retained *node__retained_at(const struct list *states, uint64_t index)
{
    for (struct list *l = states->prev; l != states; l = l->prev) {
        struct node_retained *state = container_of(l, struct node_retained, link);
        if (state->index <= index) return state;
    }
    return NULL;
}

void node__retained_drop_before(struct list *states, uint64_t index, const struct node_sm *sm)
{
    list_for_each_safe(l, next, states)
    {
        struct node_retained *state = container_of(l, struct node_retained, link);
        if (state->index >= index) return;
        list_remove(l);
        sm->snap_end(state->snap);
        buf_free(&state->members);
        free(state);
    }
}
