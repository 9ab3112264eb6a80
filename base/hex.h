/* hex.h (public) - bytes as pairs of hexadecimal digits. */
#ifndef QFS_BASE_HEX_H
#define QFS_BASE_HEX_H

#include "base/buf.h"

/* Returns the value of a digit in either case, or -1. */
static inline int hex_value(int digit)
{
    if (digit >= '0' && digit <= '9') return digit - '0';
    digit |= 'a' - 'A';
    return digit >= 'a' && digit <= 'f' ? digit - 'a' + 10 : -1;
}

/* Reads n bytes from 2 * n digits. It stops at the first character that is no digit, and returns false. */
static inline bool hex_decode(const void *digits, uint8_t *bytes, size_t n)
{
    for (const uint8_t *at = digits; n--; at += 2) {
        if (hex_value(at[0]) < 0 || hex_value(at[1]) < 0) return false;
        *bytes++ = (uint8_t)(hex_value(at[0]) * 16 + hex_value(at[1]));
    }
    return true;
}

/* Writes 2 * n digits in lower case, without a NUL, and returns their end. */
static inline char *hex_encode(char *digits, const uint8_t *bytes, size_t n)
{
    for (size_t i = 0; i < 2 * n; i++) *digits++ = "0123456789abcdef"[i % 2 ? bytes[i / 2] % 16 : bytes[i / 2] / 16];
    return digits;
}

#endif
