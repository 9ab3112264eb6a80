/* lease_exec.h - executes the changes of lease holders: epochs, grants, returns and write-back streams. */
#ifndef QFS_KV_LEASE_EXEC_H
#define QFS_KV_LEASE_EXEC_H

#include "kv/kv.h"

struct kv__result;
struct kv__store;

/* Derived from the map or from the record being applied. */
struct kv__lease_state {
    bool present;       /* The map has rows of lease_table.h, or has had some during this batch. */
    uint32_t writers;   /* holders with exclusive leases */
    uint64_t exclusive; /* those leases */
    /* Set while the outcome of a holder's successful change is reported for the first time. */
    const struct kv_op *op;
    struct buf touched; /* struct kv__touched: the inodes that it granted or changed */
};

struct kv__touched {
    struct kv_lease_request lease;
    enum kv_image_kind kind;
};

/* Executes a change of the current session, like kv__exec(). */
bool kv__lease_exec(struct kv__store *st, const struct kv_op *op, uint64_t index, uint32_t pos, const uint8_t *entry,
                    struct kv_reply *reply);
#define KV_REVOKE_ALL 1u /* LEASE_REVOKE: exclusive leases too, and with them the rest of the stream */
void kv__lease_revoke(struct kv__store *st, const struct kv_op *op);
/* Answers LEASE_POSITION. Returns -ENOENT if the stream is unknown. */
int kv__lease_position(const struct kv__store *st, uint64_t stream, uint64_t *chunks);
/* Call it before the session's locks are removed. */
void kv__lease_session_ends(struct kv__store *st, uint64_t session);
void kv__lease_batch_ends(struct kv__store *st);
void kv__lease_recount(struct kv__store *st);

/* lease_image.c */
/* Whether the current session may cache the inode. */
bool kv__cacheable(const struct kv__store *st, uint64_t ino, struct fs_attr *attr);
/* Appends the images of the touched inodes. Only the leader needs them. */
void kv__lease_images(const struct kv__store *st, struct buf *out);
/* Replies to LEASE_PAGE. */
int kv__lease_page(const struct kv__store *st, const struct kv_op *op, struct kv__result *res);

#endif
