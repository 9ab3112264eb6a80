/* quota.h (public) - the protocol of quotas. See fs/accounts/account.h and docs/VOLUMES.md. */
#ifndef QFS_KV_PROTO_QUOTA_H
#define QFS_KV_PROTO_QUOTA_H

#include "fs/accounts/account.h"
#include "kv/waiter.h"

/* The accounts in one QUOTA_GET: a user, a group, and the supplementary groups that Linux allows. */
#define KV_QUOTA_GET_MAX 65538U

/* The FLAGS of QUOTA_LIST and QUOTA_GET. */
enum { KV_QUOTA_SETTINGS = 1 /* Return only accounts with settings of their own, and not what they retain. */ };

/* The OFF of their replies. */
enum {
    KV_QUOTA_ENABLED = 1,   /* Users and groups are counted. */
    KV_QUOTA_COUNTING = 2,  /* Their use is not complete yet. */
    KV_QUOTA_SURVEYING = 4, /* The retained bytes are being determined again. */
    KV_QUOTA_SPREADING = 8, /* A write-back mount may lack the latest limits, for KV_LEASE_VALID_NS at most. */
    KV_QUOTA_CONFINED = 16, /* The caller may see only its volume. */
    KV_QUOTA_MORE = 32,     /* Further entries follow. Only a mount sets it; see mount/ops/ops_quota.h. */
};

/* An element of their DATA, which is empty after the last page of a list. */
struct kv_quota {
    struct fs_account account;
    uint64_t retained; /* bytes that only snapshots keep */
    bool refused;      /* Writes fail because of those. */
    struct slice key;  /* of a volume's root; empty if the process that has asked may not list its way there */
};
void kv_quota_encode(const struct kv_quota *entry, struct buf *out);
/* Returns false at the end of the input, or with in->bad set if it is malformed. */
bool kv_quota_next(struct reader *in, struct kv_quota *out);

/* Appends all pages of QUOTA_LIST to `entries`. Unless `state` is NULL, it gets the OFF of the first reply. */
int kv_quota_list(struct kv_waiter waiter, uint32_t flags, struct buf *entries, uint64_t *state);

/* Returns the operation that calls fs_account_set(). */
struct kv_op kv_op_quota_set(uint64_t id, uint32_t unset, struct fs_limits limit);
/* Compares only the limits that are given. */
bool kv_same_settings(const struct fs_limits *a, const struct fs_limits *b);

/* Reports each account that the change may charge (kv/store/space/payers.c), together with the inode that grows or that
 * gets a new entry. It also works on a partial copy that has the change's footprint. */
typedef void kv_payer_fn(void *ctx, uint64_t account, uint64_t ino);
void kv_payers(const struct fs *fs, const struct kv_op *op, kv_payer_fn *visit, void *ctx);

#endif
