/* lz4_block.h - the codec of stored file data. These are an fs_compress_fn and an fs_expand_fn (fs/data/pack.h). */
#ifndef QFS_UTIL_LZ4_BLOCK_H
#define QFS_UTIL_LZ4_BLOCK_H

#include "base/base.h"

size_t lz4_block_compress(struct slice plain, uint8_t *out, size_t capacity);
bool lz4_block_expand(struct slice block, uint8_t *out, size_t length);

#endif
