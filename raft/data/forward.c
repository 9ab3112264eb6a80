/* forward.c - see forward.h.
 *
 * A window limits the requests in flight, and with them the memory that one member's clients take on the holders. */
#include "raft/node/node_priv.h"

#define WINDOW_REQUESTS 256u
#define WINDOW_BYTES    (8u * MIB)

struct forward {
    struct list link;
    struct log_read *read;
    bool partly;
};

static void request_waiting(struct node *n);

static void received(struct fetch *f, int err, struct slice bytes)
{
    struct node *n = f->node;
    struct forward *forward = f->arg;
    struct log_read *read = forward->read;
    bool partly = forward->partly || f->partly;
    list_remove(&forward->link);
    free(forward);
    n->forwarding.requests--;
    n->forwarding.request_bytes -= f->n;
    n->forwarding.bytes += err ? 0 : f->n;
    request_waiting(n);
    if (!err) memcpy(read->p, bytes.p, bytes.n);
    if (err && partly)
        node__read_halves(n, read);
    else
        read->done(read, err);
}

static void request_waiting(struct node *n)
{
    struct forwarding *all = &n->forwarding;
    if (all->requesting) return; /* A fetch can end before it returns. */
    all->requesting = true;
    while (!list_empty(&all->waiting) && all->requests < WINDOW_REQUESTS && all->request_bytes < WINDOW_BYTES) {
        struct forward *next = container_of(list_pop_front(&all->waiting), struct forward, link);
        const struct log_read *read = next->read;
        list_push_back(&all->requested, &next->link);
        all->requests++;
        all->request_bytes += read->n;
        node__fetch_spread(n, (struct node_range){read->index, read->off, read->n}, false, received, next);
    }
    all->requesting = false;
}

void node__forward(struct node *n, struct log_read *read, bool partly)
{
    struct forward *forward = xmalloc(sizeof *forward);
    *forward = (struct forward){.read = read, .partly = partly};
    list_push_back(&n->forwarding.waiting, &forward->link);
    request_waiting(n);
}

void node__forward_init(struct node *n)
{
    list_init(&n->forwarding.waiting);
    list_init(&n->forwarding.requested);
}

static void free_all(struct list *forwards)
{
    list_for_each_safe(l, next, forwards) free(container_of(l, struct forward, link));
    list_init(forwards);
}

void node__forward_free(struct node *n)
{
    free_all(&n->forwarding.waiting);
    free_all(&n->forwarding.requested);
}
