/* request.h - a call that the cache could not answer at once. */
#ifndef QFS_CACHE_REQUEST_H
#define QFS_CACHE_REQUEST_H

#include "mount/cache/state.h"
#include "mount/cache/turns.h"

struct request {
    struct list link; /* in one of the lists of struct requests */
    struct cache *cache;
    struct kv_call *user;
    struct kv_op op;  /* code 0: a sync */
    struct buf bytes; /* what `op` points to */
    struct kv_call call;
    size_t savings;      /* see kv_shrunk_fn */
    bool internal;       /* The cache made the call, so the kernel does not learn of its effect. */
    bool writes_through; /* It must not complete locally. */
    bool in_flight;
    bool withdrawing;
    bool abandoned; /* The caller has gone, and `user` is a stand-in. */
    bool blind;
    bool slow;   /* It is a WRITE that occupies the link for too long. */
    int failure; /* to be reported at the next wake */
    unsigned attempts;
    enum cache_traffic traffic;
    uint64_t chunk;      /* must be committed first */
    uint64_t border;     /* of cache__border_inode(), until the store has been asked about it */
    bool is_outside;     /* No loss of the stream concerns it (modes.h). */
    unsigned vetted;     /* how many names of a RENAME are known not to refer to damaged files */
    uint64_t vetting;    /* the inode of the last of them, which may be a directory that holds some */
    bool overtakes;      /* It is a LOOKUP that does not wait for changes of the child. */
    uint64_t ordered_at; /* when `chunk` was chosen for a query */
    struct pace_mark sent;
    struct cache_turn turn; /* of a WRITE */
    struct footprint latched;
    struct timer deadline;
};

static inline struct request *request_of(struct list *link) { return container_of(link, struct request, link); }

static inline void request_move(struct request *r, struct list *list)
{
    list_remove(&r->link);
    list_push_back(list, &r->link);
}

/* request.c. The first two free the request and complete the call that it served. */
void cache__request_finish(struct request *r, const struct kv_reply *reply);
void cache__request_end(struct request *r, int status);
void cache__request_wait(struct request *r, struct list *list);

/* forward.c */
/* Latches the inodes of a change, finds the chunk that the request depends on, and proceeds. */
void cache__request_forward(struct request *r);
/* Sends or completes the request if its chunk has settled, and otherwise lets it wait. */
void cache__request_proceed(struct request *r);
/* The same for a mount without a cache. */
void cache__request_send_uncached(struct request *r);
void cache__request_unlatch(struct request *r);
void cache__request_end_turn(struct request *r, bool committed);
/* Sends the writes whose turn has come. */
void cache__send_queued(struct cache *c);

#endif
