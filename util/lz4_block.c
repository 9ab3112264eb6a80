/* lz4_block.c - see lz4_block.h. */
#include "util/lz4_block.h"

#include <lz4.h>

size_t lz4_block_compress(struct slice plain, uint8_t *out, size_t capacity)
{
    check(plain.n <= LZ4_MAX_INPUT_SIZE && capacity <= LZ4_MAX_INPUT_SIZE);
    return (size_t)LZ4_compress_default((const char *)plain.p, (char *)out, (int)plain.n, (int)capacity);
}

/* The library accepts a match at distance 0, which must not reveal the earlier contents of `out`. */
bool lz4_block_expand(struct slice block, uint8_t *out, size_t length)
{
    check(block.n <= LZ4_MAX_INPUT_SIZE && length <= LZ4_MAX_INPUT_SIZE);
    memset(out, 0, length);
    return LZ4_decompress_safe((const char *)block.p, (char *)out, (int)block.n, (int)length) == (int)length;
}
