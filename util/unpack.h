/* unpack.h - gzip, zstd, bzip2 and xz files as streams of what is in them. */
#ifndef QFS_UTIL_UNPACK_H
#define QFS_UTIL_UNPACK_H

#include "base/base.h"

enum packing { PACKING_NONE, PACKING_GZIP, PACKING_ZSTD, PACKING_BZIP2, PACKING_XZ, PACKING_ZLIB };
/* By the name's end: ".gz", ".zst". */
enum packing packing_of(const char *path);

/* A file may consist of several streams, one behind the other; what comes out is all of them. */
struct unpack;
/* `memory` limits the window of zstd and xz; unpack_next() returns -ENOMEM for a stream that needs more. */
struct unpack *unpack_new(enum packing kind, uint64_t memory);
/* Returns true if bytes other than padding followed the last gzip or bzip2 stream. They were ignored. */
bool unpack_trailing(const struct unpack *u);
void unpack_free(struct unpack *u);        /* NULL is allowed */
/* Takes from `in` (which moves on) and appends to `out` up to about `want` bytes. 0, or -EBADMSG and `why`. */
int unpack_next(struct unpack *u, struct slice *in, struct buf *out, size_t want, struct buf *why);
/* The input is over: was that the end of a stream? Else it was cut off: -EBADMSG and `why`. */
int unpack_end(const struct unpack *u, struct buf *why);

#endif
