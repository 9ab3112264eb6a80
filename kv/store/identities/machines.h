/* machines.h - the rows that describe the machines of a cluster. Rows are never deleted.
 *
 *   key                  value
 *   Z | machine id       kv_machine_encode()
 *   d | origin serial    the id of the machine that owns an identity which was issued by hand
 *   f | node id          the id of the machine whose identity the node uses
 *
 * The identities that a machine receives when it joins need no row, because token_serial() derives them from its id. */
#ifndef QFS_KV_STORE_MACHINES_H
#define QFS_KV_STORE_MACHINES_H

#include "kv/proto/machine.h"
#include "kv/store/store.h"

void kv__machine_save(struct kv__store *st, const struct kv_machine *machine);
void kv__machine_add_origin(struct kv__store *st, const struct kv_machine *machine, const char *origin);
void kv__machine_add_node(struct kv__store *st, const struct kv_machine *machine, uint64_t node);

bool kv__machine_find(const struct kv__store *st, const uint8_t id[IDENTITY_ID_BYTES], struct kv_machine *out);
/* Replaces `machine` with the one that has the next higher id. Start with a zeroed struct. */
bool kv__machine_next(const struct kv__store *st, struct kv_machine *machine);
bool kv__machine_of_node(const struct kv__store *st, uint64_t node, struct kv_machine *out);
bool kv__machine_of_origin(const struct kv__store *st, const char *origin, struct kv_machine *out);
/* Returns the role of an identity that a machine received when it joined, and ROLE_UNRESTRICTED for any other. */
enum role kv__joined_role(const struct kv__store *st, const char *origin);
bool kv__machine_name_used(const struct kv__store *st, const char *name);

/* Calls `visit` with the origin of each identity of the machine. `visit` may change the map. */
typedef void kv__origin_fn(void *arg, const struct kv_machine *machine, const char *origin);
void kv__machine_each_origin(const struct kv__store *st, const struct kv_machine *machine, kv__origin_fn *visit,
                             void *arg);

#endif
