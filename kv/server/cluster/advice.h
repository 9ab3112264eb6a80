/* advice.h - reports to clients who leads, and whether they should rather read from another node.
 *
 * A client that has asked once gets every change. It thus hears of an election although its connection to the old
 * leader stays silent, and can move its reads away from a disk that has stalled. */
#ifndef QFS_KV_SERVER_ADVICE_H
#define QFS_KV_SERVER_ADVICE_H

#include "base/base.h"

struct kv_server;
struct kv__conn;

void kv__advice_init(struct kv_server *s);
void kv__advice_free(struct kv_server *s);
void kv__advice_subscribe(struct kv__conn *c);
/* Sends the advice soon, if it has changed. */
void kv__advice_update(struct kv_server *s);
/* These count the reads for clients that wait for this node's own disks. */
void kv__advice_reads_began(struct kv_server *s, size_t count);
void kv__advice_read_ended(struct kv_server *s);

#endif
