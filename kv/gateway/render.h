/* render.h - the bodies of the gateway's responses. */
#ifndef QFS_KV_GATEWAY_RENDER_H
#define QFS_KV_GATEWAY_RENDER_H

#include "kv/gateway/command.h"

/* Starts the next element of an array. The first one also opens the array, which starts at the offset `start`. */
void kv__render_element(struct buf *out, size_t start);
void kv__render_array_end(struct buf *out, size_t start);

void kv__render_entry(struct buf *out, const struct kv_entry *entry);
/* These return false if the items are malformed. */
bool kv__render_sessions(struct buf *out, struct slice sessions, struct slice node); /* `node` may be empty. */
bool kv__render_txn_results(struct buf *out, struct reader items);
bool kv__render_txn_failures(struct buf *out, struct reader items);
/* Renders a transaction with one invalid step. */
void kv__render_txn_refusal(struct buf *out, unsigned step, const char *text);
void kv__render_self(struct buf *out, struct slice node);
void kv__render_peers(struct buf *out, const struct raft_member *members, uint32_t count);

/* These append a sentence, and return the status that goes with it outside a transaction. */
enum kv__http_status kv__render_failure(struct buf *out, const struct kv_entry_failure *failure);
enum kv__http_status kv__render_error(struct buf *out, int err, const char *volume);

#endif
