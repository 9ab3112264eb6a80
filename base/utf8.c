/* utf8.c - see utf8.h. */
#include "base/utf8.h"

#include "base/check.h"

enum { SURROGATE_FIRST = 0xd800, SURROGATE_LAST = 0xdfff, CODE_POINT_MAX = 0x10ffff, LENGTH_MAX = 4 };

/* The first code point of each length. */
static const uint32_t LEAST[] = {0, 0, 0x80, 0x800, 0x10000};

static bool is_surrogate(uint32_t point) { return point >= SURROGATE_FIRST && point <= SURROGATE_LAST; }

size_t utf8_length(struct slice text)
{
    size_t length = 0;
    while (length < 8 && text.p[0] & 0x80U >> length) length++;
    if (length == 0) return 1;
    if (length < 2 || length > LENGTH_MAX || length > text.n) return 0;
    uint32_t point = text.p[0] & 0x7fU >> length;
    for (size_t i = 1; i < length; i++) {
        if ((text.p[i] & 0xc0) != 0x80) return 0;
        point = point << 6 | (text.p[i] & 0x3fU);
    }
    return point < LEAST[length] || point > CODE_POINT_MAX || is_surrogate(point) ? 0 : length;
}

size_t utf8_write(uint32_t point, uint8_t *out)
{
    check(point <= CODE_POINT_MAX);
    if (is_surrogate(point)) point = UTF8_REPLACEMENT;
    size_t length = 1;
    while (length < LENGTH_MAX && point >= LEAST[length + 1]) length++;
    for (size_t i = length - 1; i > 0; i--, point >>= 6) out[i] = (uint8_t)(0x80 | (point & 0x3f));
    out[0] = (uint8_t)(length == 1 ? point : 0xff00U >> length | point);
    return length;
}
