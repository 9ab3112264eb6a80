/* kept.h (public) - the marks of files whose pages a mount keeps (mount/cache/kept.h).
 *
 * While a session has marked a file, no other session reads or changes its data. The leader first asks the mount to
 * send its pages, and the call fails with the mark's error if the mark is still there afterwards. A change that
 * replaces all contents is allowed, and makes the mark void.
 *
 * Several mounts can mark one file, because each kernel may have dirty pages of it. Each may still send its own. */
#ifndef QFS_KV_PROTO_KEPT_H
#define QFS_KV_PROTO_KEPT_H

#include "kv/waiter.h"

/* The flags of a mark. A session that has no mark gets neither of the first two. */
enum {
    KV_KEPT_HELD = 1,
    KV_KEPT_VOID = 2,   /* The mount must drop the pages that it had. The mark no longer affects other sessions. */
    KV_KEPT_QUOTA = 4,  /* The error is EDQUOT instead of ENOSPC. This is the only flag of KEPT_MARK. */
    KV_KEPT_SHARED = 8, /* Only in replies: another session holds a mark on the file. */
};

static inline bool kv_sends_kept_pages(const struct kv_op *op)
{
    return op->code == KV_WRITE && op->flags == KV_IF_MARKED;
}

/* In the place of an inode number, this stands for all dirty pages of a kernel. A KEPT_LIST of it with an empty NAME
 * has every mount write those back, and lists the mounts that have not confirmed that. They find it in a KEPT_POLL. */
#define KV_KEPT_DIRTY (UINT64_MAX - 1)

static inline bool kv_asks_for_write_back(const struct kv_op *op)
{
    return op->code == KV_KEPT_LIST && op->ino == KV_KEPT_DIRTY && op->name.n == 0;
}

/* An element of the reply to KEPT_LIST. */
struct kv_kept_file {
    uint64_t ino;
    struct slice mount; /* the name of its session */
    struct slice key;
};
void kv_kept_file_encode(const struct kv_kept_file *file, struct buf *out);
bool kv_kept_file_next(struct reader *in, struct kv_kept_file *out);

/* Appends the marked files at or below a normalized path. */
int kv_kept_list(struct kv_waiter waiter, struct slice path, struct buf *out);
/* Passes a printable sentence about each of the first files of such a list, which says that `copy` lacks their pages.
 */
void kv_kept_explain(struct slice list, const char *copy, void (*emit)(void *ctx, const char *text), void *ctx);

#endif
