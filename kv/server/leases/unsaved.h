/* unsaved.h - finds the stores to mappings that only a mount or its kernel has (kv/proto/kept.h). */
#ifndef QFS_KV_SERVER_UNSAVED_H
#define QFS_KV_SERVER_UNSAVED_H

#include "kv/server/server.h"

/* For a query that asks for a write-back: passes that on to the mounts, and returns whether it has to wait. */
bool kv__unsaved_await(const struct kv__query *q);
/* Adds to the store's result of a KEPT_LIST what only the leader knows. */
void kv__unsaved_list(const struct kv__query *q, struct kv__result *res);
/* Logs the files whose kept pages `copy` lacks. */
void kv__unsaved_warn(struct kv_server *s, const char *copy);

#endif
