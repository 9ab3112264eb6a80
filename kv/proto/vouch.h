/* vouch.h (public) - how long a mount may rely on the list of named snapshots. */
#ifndef QFS_KV_PROTO_VOUCH_H
#define QFS_KV_PROTO_VOUCH_H

#include "kv/kv.h"

/* From level 0.5.0, the leader's reply to a query in a snapshot, or in their list, holds for this long from when the
 * query was sent. No change of the list that the reply has missed returns earlier. */
#define KV_VOUCH_NS (40 * NS_PER_MS)

#endif
