/* promise.h (public) - renews the leader's promise not to evict a mount (kv_locks_safe_ns) while the mount's own polls
 * wait behind large writes on a slow link. A second connection then polls in the name of the same session. */
#ifndef QFS_KV_PROMISE_H
#define QFS_KV_PROMISE_H

#include "kv/kv.h"

struct kv_locks;

/* Must be called regularly while a program relies on the promise. It sends nothing while the polls are on time. */
void kv_locks_renew_promise(struct kv_locks *locks);

/* Returns a new client that names the session of `c` in its queries. It must send no change, and must not be closed. */
struct kv_client *kv_client_new_observer(const struct kv_client *c);
/* Returns the time before which the session cannot expire, or 0 if the client is disconnected or does not know. */
uint64_t kv_client_session_safe_until(const struct kv_client *c);
/* Returns a number that changes as bytes arrive from or at the leader, or 0 if the client is disconnected. */
uint64_t kv_client_traffic(const struct kv_client *c);

#endif
