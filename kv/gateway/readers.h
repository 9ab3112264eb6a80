/* readers.h - reads of keys, and their waiting.
 *
 * Requests that ask the same question form one *query*, which has at most one read in flight and shares its response.
 * A request uses only reads that were sent after its arrival, so each is linearizable. It stays in the query while the
 * index of those reads is at most its own, and each event of the volume's watch makes the matching queries read again.
 * A request joins before its first read, so it cannot miss an event.
 *
 * A listing with a separator skips the keys of large folders. Its index then also counts the last event below its
 * directory, so a change of a skipped key still ends the wait. */
#ifndef QFS_KV_GATEWAY_READERS_H
#define QFS_KV_GATEWAY_READERS_H

#include "kv/gateway/request.h"

/* Starts the watch on the gateway's client. */
struct kv__readers *kv__readers_new(struct kv_gateway *g);
/* No request may be left. */
void kv__readers_free(struct kv__readers *readers);

void kv__readers_add(struct kv__readers *readers, struct kv_gateway_request *r);
/* Does nothing if the request is in no query. */
void kv__readers_remove(struct kv_gateway_request *r);

/* Returns the revision that the watch has reached, or 0. */
uint64_t kv__readers_revision(const struct kv__readers *readers);
/* Starts a new watch if the last one has ended. With `restart`, it replaces one that may have missed changes. */
void kv__readers_watch(struct kv__readers *readers, bool restart);
void kv__readers_wake_all(struct kv__readers *readers);

#endif
