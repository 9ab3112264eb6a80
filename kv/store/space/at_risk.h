/* at_risk.h - names the files and snapshots whose data is lost, or would be without certain members. */
#ifndef QFS_KV_STORE_AT_RISK_H
#define QFS_KV_STORE_AT_RISK_H

#include "kv/kv.h"

struct kv__store;
struct kv__result;

/* Appends the file's first name, or a description if it has none. */
void kv__file_name(const struct fs *fs, uint64_t ino, struct buf *out);
/* Appends some records (kv/proto/recovery.h) and advances the position. Returns as fs_users_step(). */
int kv__at_risk_step(const struct fs *fs, uint32_t (*lost)(void *ctx, struct fs_loc loc, uint32_t len), void *ctx,
                     struct buf *position, struct buf *records);
int kv__at_risk_query(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);

#endif
