/* lock_list.h - fetches the file locks of all mounts, and the locks on keys. */
#ifndef QFS_CLI_LOCK_LIST_H
#define QFS_CLI_LOCK_LIST_H

#include "cli/cli.h"
#include "kv/gateway/gateway.h"

/* Such a record stands for a mount that manages the file's locks and has not reported them. */
static inline bool lock_is_delegation(const struct kv_lock *lock) { return lock->state >= KV_LOCK_DELEGATED; }

/* Fills `entries` for kv_lock_entry_next(). Returns the number of delegations among them, or an error. */
int lock_list_fetch(struct cli_client *client, uint64_t timeout_ms, struct buf *entries);
/* Fills `locks` for kv_entry_lock_next(). Returns 0 or an error. */
int lock_list_fetch_keys(struct cli_client *client, uint64_t timeout_ms, struct buf *locks);
/* The running programs, as entries of file locks. There are none until the cluster has the format level 0.15.0. */
int lock_list_fetch_programs(struct cli_client *client, uint64_t timeout_ms, struct buf *entries);

#endif
