/* listings.h - runs long reads of entries in slices, one slice in each iteration of the loop. */
#ifndef QFS_KV_SERVER_LISTINGS_H
#define QFS_KV_SERVER_LISTINGS_H

#include "kv/server/server.h"

struct kv__listings;

/* `resume` gets a query whose result is ready, or whose connection has closed. */
struct kv__listings *kv__listings_new(struct clock *clock, void (*resume)(struct kv__query *q));
void kv__listings_free(struct kv__listings *all);

/* Starts an ENTRY_READ. The blank `res` gets the reply, unless kv__listings_have() is true afterwards. */
void kv__listings_start(struct kv__listings *all, struct kv__query *q, struct kv__result *res);
/* The others take any query. */
bool kv__listings_have(const struct kv__listings *all, const struct kv__query *q);
/* Moves the result of a resumed query to `res`, and forgets the query. */
void kv__listings_collect(struct kv__listings *all, const struct kv__query *q, struct kv__result *res);
void kv__listings_forget(struct kv__listings *all, const struct kv__query *q);

#endif
