/* thrift.h - spares a stream of small entries the writes that its commits do not need. Private to raft/node.
 *
 * Entries form a stream while they are less than THRIFT_NS apart. The leader then sends each one at once only to as
 * many followers as the commit needs, and chooses those that acknowledged the previous entry first. For the others it
 * collects the entries into batches. To the core, this is only a delay in the network, so a commit still needs a
 * majority.
 *
 * A batch leaves when the stream pauses for THRIFT_NS. That is also how long a commit waits, once, for a chosen
 * follower that has failed. Otherwise a batch leaves after a quarter of the heartbeat interval, together with the
 * newest entry. The followers race for that entry, so the fastest ones are chosen again. Nodes that share a disk delay
 * each other's writes, and therefore treat every small entry as part of a stream. */
#ifndef QFS_RAFT_NODE_THRIFT_H
#define QFS_RAFT_NODE_THRIFT_H

#include "base/base.h"
#include "raft/core/core.h"

#define THRIFT_NS (5 * NS_PER_MS)

struct peer;

void node__thrift_init(struct peer *p);
void node__thrift_free(struct peer *p);
/* Returns true if the message has been collected. Otherwise the caller must send it, and the earlier ones have gone. */
bool node__thrift_collect(struct peer *p, const struct raft_msg *m);
void node__thrift_release(struct peer *p);
void node__thrift_discard(struct peer *p);
/* Takes note of an APPEND_RESP from the peer. */
void node__thrift_heard(struct peer *p, const struct raft_msg *m);

#endif
