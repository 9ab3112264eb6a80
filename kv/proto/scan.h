/* scan.h (public) - the long queries about space, DU and SNAPSHOT_DRY_RUN.
 *
 * The result comes in pages of items, and describes the moment of the first request. OFF is the number of the page. The
 * reply's OFF is 1 for the last page, and an earlier one may be empty. The state belongs to the connection, so after
 * QE_GONE the client starts again. EUSERS means that the leader runs too many scans.
 *
 * A dry run has two items: FS_DU_SNAPSHOTS is freed at once, and FS_DU_BACKUPS when the running backups have ended. */
#ifndef QFS_KV_PROTO_SCAN_H
#define QFS_KV_PROTO_SCAN_H

#include "fs/accounts/du.h"
#include "kv/waiter.h"

enum {
    KV_DU_BY_USER = 1,
    /* Makes the DU of a volume a dry run of emptying it, after the leader has deleted the snapshots that it would give
     * up for space. A leader before 0.14.0 answers EINVAL. */
    KV_DU_EMPTYING = 2,
};

/* The name of an FS_DU_SESSION is that of its mount. */
void kv_scan_item_encode(const struct fs_du_item *item, struct buf *out);
/* Returns false at the end, or after setting in->bad. */
bool kv_scan_item_next(struct reader *in, struct fs_du_item *out);

/* Asks the mounts to release deleted files, which an idle one does only rarely, and which a scan counts until then.
 * What they still hold after `patience_ms` is open. Returns 0 or an error. */
int kv_await_releases(struct kv_waiter waiter, unsigned patience_ms);

#endif
