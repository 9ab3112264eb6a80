/* lost.h - the parts of files that no member has any more, for the log and the status. */
#ifndef QFS_KV_SERVER_LOST_H
#define QFS_KV_SERVER_LOST_H

#include "kv/server/server.h"

#define KV_LOST_MAX 64u

void kv__lost_init(struct kv_server *s);
void kv__lost_free(struct kv_server *s);
/* Notes a piece that could not be read. `off` is its offset in the file. */
void kv__lost_read(struct kv_server *s, uint64_t ino, uint64_t off, const struct kv__piece *p);
/* This is node_sm.lost, with the server as its argument. */
void kv__lost_ranges(void *arg, const struct node_range *v, size_t n);
void kv__lost_tick(struct kv_server *s);
uint32_t kv__lost_count(const struct kv_server *s);
void kv__lost_status(struct kv_server *s, struct buf *out);

#endif
