/* claims.h - the leader proposes what holders report about their bands (raft/data/holding.h). */
#ifndef QFS_KV_SERVER_CLAIMS_H
#define QFS_KV_SERVER_CLAIMS_H

#include "kv/kv.h"

/* This is node_sm.claims, with the server as its argument. */
void kv__claims_propose(void *server, uint64_t member, struct slice claims, bool stalled);

#endif
