/* protection.h (public) - the operations that make a directory with files a volume, and that change how a volume is
 * protected.
 *
 * VOLUME_PROTECT can give FS_VOLUME_PARITY and FS_VOLUME_NO_STANDBY, and can take only the second. Giving parity begins
 * a pass that marks the volume's data (fs/data/parity_mark.h), even if the volume has parity already.
 *
 * VOLUME_ADOPT only begins an adoption (fs/accounts/adoption.h). The leader finishes it, or gives it up if the tree has
 * an obstacle, which VOLUME_SURVEY can name. */
#ifndef QFS_KV_PROTO_PROTECTION_H
#define QFS_KV_PROTO_PROTECTION_H

#include "fs/accounts/adoption.h"
#include "kv/kv.h"

/* No volume can get FS_VOLUME_NO_STANDBY until every standby has reported that it knows the option. */
#define KV_STANDBY_IS_OLDER (-EPROTONOSUPPORT)

static inline struct kv_op kv_op_volume_protect(uint64_t volume, uint32_t given, uint32_t taken)
{
    return (struct kv_op){.code = KV_VOLUME_PROTECT, .ino = volume, .flags = given, .mode = taken};
}

/* With this as its DATA, VOLUME_ADOPT changes nothing, and only returns the refusal that the options would get in the
 * directory INO. That is ENOMEM if the leader's memory does not suffice to adopt so many files. */
struct kv_volume_trial {
    uint32_t options;
    uint64_t files;
};
void kv_volume_trial_encode(const struct kv_volume_trial *trial, struct buf *out);
bool kv_volume_trial_decode(struct slice data, struct kv_volume_trial *out);

/* After the survey, a reply has the key of the culprit, if there is one. */
struct kv_protection_progress {
    uint64_t adopting; /* the directory, or 0 */
    bool is_marking;
    uint64_t left_bytes;  /* see fs_marks_left_bytes() */
    bool declines_parity; /* The owner has turned it off. */
    bool lacks_reserve;   /* The members have not yet had the space to reserve for beginning parity. */
};
void kv_protection_progress_encode(const struct kv_protection_progress *progress, struct buf *out);
bool kv_protection_progress_decode(struct slice reply, struct kv_protection_progress *out);

#endif
