/* varint.h - integers in seven bits to a byte, which keep the shuffled rows of summaries and joins small. */
#ifndef QFS_MR_CELLS_VARINT_H
#define QFS_MR_CELLS_VARINT_H

#include "base/base.h"
#include "base/format.h"

#define MR_VARINT_MAX 10U

static inline void mr__put_varint(struct buf *b, uint64_t n)
{
    buf_reserve(b, MR_VARINT_MAX);
    uint8_t *at = b->p + b->n;
    for (; n > INT8_MAX; n >>= 7) *at++ = (uint8_t)(n | 0x80);
    *at++ = (uint8_t)n;
    b->n = (size_t)(at - b->p);
}

static inline bool mr__take_varint(struct slice *in, uint64_t *out)
{
    uint64_t n = 0;
    for (size_t i = 0; i < in->n && i < MR_VARINT_MAX; i++) {
        n |= (uint64_t)(in->p[i] & INT8_MAX) << 7 * i;
        if (in->p[i] > INT8_MAX) continue;
        *in = slice_after(*in, i + 1);
        *out = n;
        return true;
    }
    return false;
}

#endif
