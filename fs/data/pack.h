/* pack.h - packed data: the bytes of one write as independently compressed blocks. Included by fs.h.
 *
 * A table gives the stored length of each block, and a block that is as long as its plain bytes is not compressed.
 * Compressed bytes differ between library versions, so applying a change uses only the table. docs/dev/FORMATS.md has
 * the encodings. */
#ifndef QFS_FS_PACK_H
#define QFS_FS_PACK_H

#include "base/base.h"

enum {
    FS_PACK_BLOCK = 16 * KIB,
    FS_PACK_BYTES_MIN = 4 * KIB, /* of a write */
    FS_PACK_BYTES_MAX = 4 * MIB,
    FS_PACK_ENCODED_MAX = 32 + 2 * (FS_PACK_BYTES_MAX / FS_PACK_BLOCK),
};

/* A length in the log. It has its own type so that it cannot be mistaken for a length in a file. */
struct fs_stored {
    uint32_t bytes;
};

/* The consecutive blocks of a write that some range of a file touches. It is all zero for plain data. */
struct fs_pack {
    const uint8_t *sizes;    /* borrowed: for each block, its stored length minus one as a u16 */
    uint32_t plain;          /* the length of these blocks; only the last one can be short */
    struct fs_stored stored; /* and their length in the log */
    uint32_t position;       /* of the range among the plain bytes of the write */
    uint32_t offset;         /* of the first block among its stored bytes */
    uint32_t tag;            /* a checksum of all the write's stored bytes, which identifies them in any cluster */
};

/* Returns the length of the compressed block, or 0 if that would exceed `capacity`. */
typedef size_t fs_compress_fn(struct slice plain, uint8_t *out, size_t capacity);
/* Returns false unless the block is valid and has exactly `length` plain bytes. */
typedef bool fs_expand_fn(struct slice block, uint8_t *out, size_t length);

/* ---- tables ---- */

static inline uint32_t fs_pack_blocks(const struct fs_pack *pack)
{
    return (pack->plain + FS_PACK_BLOCK - 1) / FS_PACK_BLOCK;
}

/* Returns the stored length of a range of `len` bytes, which may be plain. */
static inline struct fs_stored fs_pack_stored(const struct fs_pack *pack, uint32_t len)
{
    return pack->sizes ? pack->stored : (struct fs_stored){len};
}

/* Decodes the table of a whole write. */
bool fs_pack_of_write(struct slice table, struct fs_pack *out);
/* Encodes the blocks of a range in at most FS_PACK_ENCODED_MAX bytes, and returns their end. */
uint8_t *fs_pack_put(uint8_t *p, const struct fs_pack *pack);
void fs_pack_encode(const struct fs_pack *pack, struct buf *out);
/* Sets in->bad unless the input has exactly the blocks that a range of `len` bytes touches. */
struct fs_pack fs_pack_decode(struct reader *in, uint64_t len);
/* Narrows the range, which may be plain, to the `len` bytes after its first `skip`. Returns the number of stored bytes
 * that it loses at its start. */
uint32_t fs_pack_cut(struct fs_pack *pack, uint32_t skip, uint32_t len);
/* Returns whether both have the same stored bytes. They may belong to different clusters. */
bool fs_pack_same_blocks(const struct fs_pack *a, const struct fs_pack *b);

/* ---- data ---- */

/* Replaces the contents of both buffers. Returns false if the data should stay plain. */
bool fs_pack_data(fs_compress_fn *compress, struct slice plain, struct buf *stored, struct buf *table);
/* Writes the range's `len` bytes to `out`, or only checks them if that is NULL. Returns the number of those that
 * precede the first invalid block. Without `expand`, every compressed block is invalid. */
uint32_t fs_unpack(fs_expand_fn *expand, const struct fs_pack *pack, const uint8_t *stored, uint8_t *out, uint32_t len);

#endif
