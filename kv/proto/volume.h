/* volume.h - the protocol of volumes. Included by kv.h; see docs/VOLUMES.md. */
#ifndef QFS_KV_VOLUME_H
#define QFS_KV_VOLUME_H

#include "fs/fs.h"

/* VOLUME_SET: the limits to change. Without any, it waits until every write-back mount obeys the current limits. */
enum { KV_VOLUME_BYTES = 1, KV_VOLUME_FILES = 2 };
enum { KV_VOLUME_ONLY_ONE = 1 }; /* VOLUME_LIST */

/* An element of the reply to VOLUME_LIST. An empty reply ends the list. */
struct kv_volume {
    struct fs_volume volume;
    struct slice key; /* of its root; empty if that is longer than a key can be */
};
void kv_volume_encode(const struct kv_volume *entry, struct buf *out);
/* Returns false at the end of the input, or with in->bad set if it is malformed. */
bool kv_volume_next(struct reader *in, struct kv_volume *out);

#endif
