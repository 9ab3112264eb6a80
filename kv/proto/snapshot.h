/* snapshot.h - the protocol for reading the tree as of one log index. Included by kv.h; see docs/BACKUP.md.
 *
 * SNAPSHOT_PREPARE stops the granting of exclusive leases. SNAPSHOT_OPEN waits until none is left, allows them again,
 * and pins the tree until the session ends. SNAPSHOT_SCAN and SNAPSHOT_READ query the pinned tree. They fail with
 * -ESTALE if the leader does not have it, or with -EUSERS if it also has KV_SNAPSHOTS_MAX others.
 *
 * For a confined identity, the leader logs VOLUME_PREPARE and VOLUME_PIN in place of the first two. They concern only
 * the leases in the session's volume. */
#ifndef QFS_KV_SNAPSHOT_H
#define QFS_KV_SNAPSHOT_H

#include "fs/fs.h"

#define KV_SNAPSHOTS_MAX       16u
#define KV_SNAPSHOT_RANGES_MAX 512u /* in one SNAPSHOT_READ */
/* Clients of 0.14.0 may add this to the OFF of SNAPSHOT_SCAN. Without it, a node of 0.14.0 starts at no file. */
#define KV_SCAN_FLAG_0_14 (UINT64_C(1) << 62)
/* A scan reports this empty attribute for a subdirectory that only puts have created (FS_SET_IMPLICIT). */
#define KV_SNAPSHOT_IMPLICIT "trusted.quorumfs.implicit"
/* It reports this one for the root of a volume, and never a stored one of that name. The value is the limits on bytes
 * and files as two decimal numbers and a space. Named snapshots do not keep limits, so they report the current ones, or
 * an empty value if the volume has been deleted. */
#define KV_SNAPSHOT_VOLUME_XATTR "trusted.quorumfs.volume"
/* This empty attribute follows it if the volume is excluded from named snapshots. */
#define KV_SNAPSHOT_EXCLUDED_XATTR "trusted.quorumfs.no-snapshots"

/* A scan visits a directory before its entries, and those in byte order. Each object is one OBJECT record, its XATTR
 * and RANGE records, and an END record. A page can end anywhere in that sequence. */
enum kv_scan_kind {
    KV_SCAN_OBJECT = 1, /* name: the path below the scanned directory; value: a symlink's target; attr */
    KV_SCAN_XATTR,      /* name, value */
    KV_SCAN_RANGE,      /* off, len: data of a regular file. Ranges ascend and may be adjacent. */
    KV_SCAN_END,
    KV_SCAN_CURSOR, /* value: the DATA of the next SNAPSHOT_SCAN. It ends every page but the last. */
};

struct kv_scan_record {
    enum kv_scan_kind kind;
    struct slice name, value;
    struct fs_attr attr;
    uint64_t off, len;
};

/* An element of SNAPSHOT_READ. It must lie within the file. */
struct kv_file_range {
    uint64_t ino, off, len;
};

/* The *_next() functions return false at the end of the input, or with in->bad set if it is malformed. */
void kv_scan_record_encode(const struct kv_scan_record *record, struct buf *out);
bool kv_scan_record_next(struct reader *in, struct kv_scan_record *out);
void kv_file_range_encode(const struct kv_file_range *range, struct buf *out);
bool kv_file_range_next(struct reader *in, struct kv_file_range *out);

#endif
