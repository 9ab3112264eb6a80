/* holds.h - the named snapshots that sessions are using. From LEVEL_0_4.
 *
 *   key                 value
 *   B | id | session    empty */
#ifndef QFS_KV_STORE_HOLDS_H
#define QFS_KV_STORE_HOLDS_H

#include "fs/fs.h"

void kv__hold_add(struct omap *map, uint32_t id, uint64_t session);
/* Returns false if there was no such hold. */
bool kv__hold_remove(struct omap *map, uint32_t id, uint64_t session);
/* Removes all holds of a session. Returns false if it had none. */
bool kv__holds_remove(struct omap *map, uint64_t session);
bool kv__is_held(const struct omap *map, uint32_t id);
/* Returns the first snapshot that the session holds, or 0. A mount holds at most one. */
uint32_t kv__hold_of(const struct omap *map, uint64_t session);

#endif
