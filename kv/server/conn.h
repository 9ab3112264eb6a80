/* conn.h - sends frames to a client, and closes its connection. Any send can close the connection. */
#ifndef QFS_KV_SERVER_CONN_H
#define QFS_KV_SERVER_CONN_H

#include "kv/store/txn.h"

struct kv__conn;

/* `on_close` is called when the server closes a connection, and releases what the features hold for it. */
void kv__sender_init(struct kv_server *s, void (*on_close)(struct kv__conn *c));
void kv__sender_free(struct kv_server *s);
void kv__sender_role_changed(struct kv_server *s);

void kv__conn_unref(struct kv__conn *c);
void kv__conn_close(struct kv__conn *c);
/* Sends the reason, and closes the connection. */
void kv__conn_refuse(struct kv__conn *c, int err, const char *text);

void kv__send_reply(struct kv__conn *c, uint64_t id, enum kv_code code, const struct kv_reply *reply);
/* During a transfer of the leadership, the redirect waits until it can name the new leader. A client that gets no name
 * pauses for at least 20 ms. */
void kv__send_redirect(struct kv__conn *c, uint64_t id);
void kv__send_frame(struct kv__conn *c, uint8_t type, const struct slice *v, unsigned nv);
/* Returns the server's empty buffer for a small frame, which kv__send_out() then sends. */
struct buf *kv__out(struct kv__conn *c);
void kv__send_out(struct kv__conn *c, uint8_t type);

#endif
