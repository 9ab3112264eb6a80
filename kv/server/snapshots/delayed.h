/* delayed.h - delays the reply to a change of the named snapshots until no mount relies on their earlier list
 * (kv/proto/vouch.h). The change itself does not wait, and the delay does not depend on any mount. */
#ifndef QFS_KV_SERVER_DELAYED_H
#define QFS_KV_SERVER_DELAYED_H

#include "kv/server/server.h"

/* Sends the reply to a change that has been applied, now or after the delay. */
void kv__send_change_reply(struct kv__conn *c, uint64_t id, enum kv_code code, const struct kv_reply *reply);
/* Discards the replies of a closed connection. Its client repeats the calls. */
void kv__delayed_drop(struct kv__conn *c);

#endif
