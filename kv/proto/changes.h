/* changes.h (public) - what lets a client read only the changed parts of a tree. */
#ifndef QFS_KV_PROTO_CHANGES_H
#define QFS_KV_PROTO_CHANGES_H

#include <stdint.h>

/* These are added to the MODE of SNAPSHOT_DIFF. See struct fs_path_delta. */
enum { KV_DIFF_EXACT = 1 << 8, KV_DIFF_ALL_VOLUMES = 1 << 9, KV_DIFF_FLAGS = KV_DIFF_EXACT | KV_DIFF_ALL_VOLUMES };

/* These are added to the LEN of SNAPSHOT_SCAN. With the first, the scan ends after the object at which it starts. With
 * the second, that object is described as if the scan had started above it. */
#define KV_SCAN_ALONE (UINT64_C(1) << 63)
#define KV_SCAN_INNER (UINT64_C(1) << 62)
/* With this one, each object of a named snapshot that has left its path also has its FS_NARROWED_XATTR, if it has one.
 */
#define KV_SCAN_NARROWED (UINT64_C(1) << 61)

#endif
