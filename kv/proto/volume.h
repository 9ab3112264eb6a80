/* volume.h - the protocol of volumes. Included by kv.h; see docs/VOLUMES.md. */
#ifndef QFS_KV_VOLUME_H
#define QFS_KV_VOLUME_H

#include "fs/fs.h"

/* VOLUME_SET: the limits to change. Without any, it waits until every write-back mount obeys the current limits. */
enum { KV_VOLUME_BYTES = 1, KV_VOLUME_FILES = 2 };
/* VOLUME_LIST. Clients of 0.14.0 also set the flags 2, 16 and 64, which mean nothing. */
enum {
    KV_VOLUME_ONLY_ONE = 1,
    KV_VOLUME_OWN = 4, /* A confined caller gets its own volume, wherever that is now. */
};
enum { KV_VOLUME_NO_SNAPSHOTS = FS_VOLUME_NO_SNAPSHOTS }; /* VOLUME_CREATE_WITH takes all FS_VOLUME_OPTIONS. */

/* Creates a volume with the limit and the options of `settings`. Below the level of an option, it fails with
 * EOPNOTSUPP. */
struct kv_op;
struct kv_op kv_op_volume_create(uint64_t parent, struct slice name, const struct fs_volume *settings, uint32_t uid,
                                 uint32_t gid);

/* An element of the reply to VOLUME_LIST. An empty reply ends the list. */
struct kv_volume {
    struct fs_volume volume;
    struct slice key; /* of its root; empty if that is longer than a key can be */
};
void kv_volume_encode(const struct kv_volume *entry, struct buf *out);
/* Returns false at the end of the input, or with in->bad set if it is malformed. */
bool kv_volume_next(struct reader *in, struct kv_volume *out);

#endif
