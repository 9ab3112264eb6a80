/* lost.h - the parts of files that no member has any more, for the log and the status. */
#ifndef QFS_KV_SERVER_LOST_H
#define QFS_KV_SERVER_LOST_H

#include "kv/server/server.h"

#define KV_LOST_MAX 64u

void kv__lost_init(struct kv_server *s);
void kv__lost_free(struct kv_server *s);
void kv__lost_tick(struct kv_server *s);
/* Calls kv__piece_finish(). An invalid block then counts as lost until no file has it, or the node restarts. */
int kv__lost_finish_piece(struct kv_server *s, const struct kv__result *res, uint32_t number,
                          const struct log_read *read);
/* Returns false if the node knows no more than `number` invalid blocks. */
bool kv__lost_invalid_block(const struct kv_server *s, uint64_t number, struct node_range *out);
uint32_t kv__lost_count(const struct kv_server *s);
void kv__lost_status(struct kv_server *s, struct buf *out);
/* Returns the sum of the lost bytes that the reachable members report. */
uint64_t kv__lost_by_members(const struct kv_server *s);

#endif
