/* originals.h - the contents that the kernel's pages of one file had before programs stored to them. Pure; private to
 * mount/.
 *
 * The kernel writes back whole pages. If another mount has changed other bytes of such a page under its own lock, only
 * the bytes that differ from the original may be written. A byte without an original counts as changed.
 *
 * To save memory, a checksum can stand in for the original of a block. It later recognizes the original in the file,
 * unless another mount has changed that block. */
#ifndef QFS_MOUNT_KERNEL_ORIGINALS_H
#define QFS_MOUNT_KERNEL_ORIGINALS_H

#include "mount/kernel/overwritten.h"

#define ORIGINAL_BYTES 4096U /* of one block; it divides every page size */

/* The initial state is all zeros. */
struct originals {
    struct omap *blocks; /* from the big-endian number of a block to its u64 generation and its bytes */
    uint64_t generation; /* of the blocks that are loaded now */
    struct omap *sums;   /* from the big-endian number of a group of blocks to their u32 checksums, or 0 for none */
};

static inline uint64_t originals__block_end(uint64_t off) { return off - off % ORIGINAL_BYTES + ORIGINAL_BYTES; }

void originals__free(struct originals *o);
/* It omits the checksums, which take a thousandth of their blocks. */
uint64_t originals__bytes(const struct originals *o);
/* The kernel now has `data` at the start of the range, and zeros in the rest. A block that the range covers only in
 * part is updated if it exists. */
void originals__load(struct originals *o, struct byte_range range, struct slice data);
/* The cluster has accepted these bytes of dirty pages, or the mount keeps them. */
void originals__update(struct originals *o, uint64_t off, struct slice data);
/* Returns the first run of changed bytes in `range`, or the empty range at its end. `data` begins at `off`. */
struct byte_range originals__next_changed(const struct originals *o, uint64_t off, struct slice data,
                                          struct byte_range range);

/* Replaces all originals by checksums, and then records only those of a load. The range may be empty. */
void originals__condense(struct originals *o, struct byte_range range, struct slice data);
enum original_kind { ORIGINAL_KEPT, ORIGINAL_UNKNOWN, ORIGINAL_SUMMED };
/* Returns the last of these kinds that a block of the range has. */
enum original_kind originals__kind(const struct originals *o, struct byte_range range);
/* Restores the originals of the blocks whose checksums match `data`, which is padded with zeros. */
void originals__recognize(struct originals *o, uint64_t off, struct slice data);

/* Call the first before the kernel drops all pages, and the second afterwards. What is loaded in between stays. The
 * other blocks get checksums, because before Linux 6.16 their writes can still arrive. */
void originals__begin_drop(struct originals *o);
void originals__end_drop(struct originals *o);

/* Loading sets in->bad if the input is malformed. Checksums are not saved. */
void originals__save(const struct originals *o, struct buf *out);
void originals__restore(struct originals *o, struct reader *in);

#endif
