/* volume_changes.h (public) - the operations that read a volume's settings, and that give it others. The functions are
 * pure.
 *
 * The store keeps the settings in several rows. Only this file knows which operation changes which. */
#ifndef QFS_KV_PROTO_VOLUME_CHANGES_H
#define QFS_KV_PROTO_VOLUME_CHANGES_H

#include "fs/accounts/volume_settings.h"
#include "kv/kv.h"

/* Its reply is for fs_volume_settings_decode(), and is about the volume that contains the inode. */
struct kv_op kv_op_volume_settings(uint64_t ino);

/* To end write-back, send it twice. The second one returns when the mounts have committed their changes. */
static inline struct kv_op kv_op_write_mode(uint64_t volume, uint8_t mode)
{
    return (struct kv_op){.code = KV_VOLUME_WRITE_MODE, .ino = volume, .flags = mode};
}

/* With this flag and without KV_VOLUME_ONLY_ONE, VOLUME_LIST returns the names of kv/store/leases/silent.h instead. */
enum { KV_VOLUME_SILENT_WRITERS = 128 };

/* The parts of the settings, in the order in which they must be changed. */
enum kv_volume_part {
    KV_PART_STANDBY,
    KV_PART_SHARING,
    KV_PART_ACCOUNT,
    KV_PART_LIMITS,
    KV_PART_SCHEDULE,
    KV_PART_WRITE_MODE,
    KV_VOLUME_PARTS
};
/* Returns false if the part needs no change. The operation borrows from `wants`. */
bool kv_volume_change(const struct fs_volume_settings *has, const struct fs_volume_settings *wants,
                      enum kv_volume_part part, struct kv_op *out);

/* Returns those settings that must precede the files. The others would refuse or retain some of them. */
struct fs_volume_settings kv_volume_before_files(const struct fs_volume_settings *has,
                                                 const struct fs_volume_settings *wants);

/* Precedes the creation of a volume with parity. It turns parity on for such volumes, unless it is on or the owner has
 * turned it off. Below LEVEL_0_14, it fails with -EINVAL. */
enum { KV_PARITY_BY_DEFAULT = 2 };
static inline struct kv_op kv_op_parity_by_default(void)
{
    return (struct kv_op){.code = KV_PARITY_SCOPE, .flags = KV_PARITY_BY_DEFAULT};
}
/* Returns why the cluster does not code the files of such volumes, with the next step, or NULL if it does. */
const char *kv_parity_obstacle(const struct kv_copies_status *status);

#endif
