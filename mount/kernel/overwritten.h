/* overwritten.h - the bytes of one file that this mount has changed since the kernel last loaded their page. Pure;
 * private to mount/.
 *
 * A direct write bypasses the kernel's pages. The kernel drops them first, but a page fault can load one again before
 * the write is applied, and a store then makes it dirty. The kernel writes back whole pages, so it would undo the
 * write. The mount therefore leaves these bytes out of a page that the kernel writes back.
 *
 * The mount drops the pages before the write returns. A range is kept beyond that, because before Linux 6.16 the drop
 * does not wait for a copy of the page that is already queued for writing. */
#ifndef QFS_MOUNT_KERNEL_OVERWRITTEN_H
#define QFS_MOUNT_KERNEL_OVERWRITTEN_H

#include "base/base.h"

#define OVERWRITTEN_MAX 1024u /* ranges; the kernel has far fewer writes in flight */

struct byte_range {
    uint64_t off, end;
};

static inline bool byte_ranges_overlap(struct byte_range a, struct byte_range b)
{
    return max_u64(a.off, b.off) < min_u64(a.end, b.end);
}

struct overwrite {
    struct byte_range range;
    uint64_t serial;
};

struct overwritten {
    struct overwrite *list; /* oldest first */
    uint32_t count;
    uint64_t serial; /* of the latest change */
};

void overwritten__free(struct overwritten *o);
/* A change of the range has been applied. */
void overwritten__add(struct overwritten *o, struct byte_range range);
/* Whether a read of the range that began at `serial` may have missed a change. */
bool overwritten__since(const struct overwritten *o, struct byte_range range, uint64_t serial);
/* The kernel's pages now hold the current bytes of the range. */
void overwritten__loaded(struct overwritten *o, struct byte_range range);
/* Returns the first part of the range that may be written back. It is empty if there is none. */
struct byte_range overwritten__next_intact(const struct overwritten *o, struct byte_range range);

#endif
