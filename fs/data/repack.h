/* repack.h (public) - finds the data that should be packed, packed again or made plain. fs/data/defrag.c implements
 * it. */
#ifndef QFS_FS_REPACK_H
#define QFS_FS_REPACK_H

#include "fs/fs.h"

enum fs_span_kind {
    FS_SPAN_SETTLED, /* It has the wanted form already, or has no bytes in the log. */
    FS_SPAN_SHARED,  /* Another current extent has the same data, so a rewrite would free nothing. */
    FS_SPAN_OWN,
};

/* Adjacent extents of one kind. Unless it is settled, a span has at most FS_RUN_BYTES_MAX, and may end within one. */
struct fs_span {
    enum fs_span_kind kind;
    struct fs_run run; /* in_snapshot holds if a snapshot has any part; `fragments` is not counted */
    uint32_t stored;   /* its length in the log */
};

/* Finds the first span at or after `off`, as fs_next_run() does. `packs` gives the wanted form. */
bool fs_next_span(const struct fs *fs, uint64_t ino, uint64_t off, bool packs, struct fs_span *span);
/* Returns the bytes that the run takes in the log. A block that it shares with the data beside it counts in full. */
uint64_t fs_run_stored_bytes(const struct fs *fs, uint64_t ino, const struct fs_run *run);
/* Returns whether any file has packed data. */
bool fs_has_packed_data(const struct fs *fs);
/* Returns whether accounts are charged for more than the file's data (fs/data/packing.h). */
bool fs_has_excess(const struct fs *fs, uint64_t ino);
/* As fs_rewrite(), but snapshots may have the range, and then retain its old copy. */
int fs_repack(struct fs *fs, uint64_t ino, const struct fs_piece *copy, uint64_t fingerprint);

#endif
