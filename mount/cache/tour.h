/* tour.h - fetches the listings and symbolic links that a walk of a named snapshot will read next.
 *
 * The tour is a list of queries, its *steps*, in depth-first order. When a listing arrives, steps for its
 * subdirectories, its links and its next page are inserted after it. Nothing is fetched ahead until a program reaches
 * one of them. */
#ifndef QFS_CACHE_TOUR_H
#define QFS_CACHE_TOUR_H

#include "mount/cache/cache.h"

struct cache_tour;

struct cache_tour *cache__tour_new(struct kv_client *client, uint64_t bytes);
void cache__tour_free(struct cache_tour *t);
void cache__tour_clear(struct cache_tour *t);
uint64_t cache__tour_bytes(const struct cache_tour *t);
/* Hands over the reply to a READDIR or READLINK, if it has arrived and is no older than `age`. Its data is valid until
 * the next call. */
bool cache__tour_take(struct cache_tour *t, const struct kv_op *op, uint64_t now, uint64_t age, struct kv_reply *reply);
/* Notes that a program has got this reply from the cluster instead. */
void cache__tour_visit(struct cache_tour *t, const struct kv_op *op, const struct kv_reply *reply, uint64_t now);

#endif
