/* base64.c - see base64.h. */
#include "base/base64.h"

static const char DIGITS[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void base64_encode(struct slice bytes, struct buf *out)
{
    uint8_t *to = buf_extend(out, (bytes.n + 2) / 3 * 4);
    for (size_t i = 0; i < bytes.n; i += 3) {
        const uint8_t *p = bytes.p + i;
        size_t left = bytes.n - i;
        unsigned group = (unsigned)p[0] << 16 | (left > 1 ? (unsigned)p[1] << 8 : 0) | (left > 2 ? p[2] : 0);
        *to++ = (uint8_t)DIGITS[group >> 18];
        *to++ = (uint8_t)DIGITS[group >> 12 & 63];
        *to++ = left > 1 ? (uint8_t)DIGITS[group >> 6 & 63] : '=';
        *to++ = left > 2 ? (uint8_t)DIGITS[group & 63] : '=';
    }
}

static int value_of(uint8_t digit)
{
    if (digit >= 'A' && digit <= 'Z') return digit - 'A';
    if (digit >= 'a' && digit <= 'z') return digit - 'a' + 26;
    if (digit >= '0' && digit <= '9') return digit - '0' + 52;
    if (digit == '+') return 62;
    return digit == '/' ? 63 : -1;
}

bool base64_decode(uint8_t *text, size_t *length)
{
    size_t decoded = 0, digits = 0, padding = 0;
    unsigned pending = 0, bits = 0;
    for (size_t i = 0; i < *length; i++) {
        if (text[i] == '\r' || text[i] == '\n') continue;
        if (text[i] == '=') {
            padding++;
            continue;
        }
        int value = value_of(text[i]);
        if (value < 0 || padding) return false;
        digits++;
        pending = (pending << 6 | (unsigned)value) & 0xfff;
        bits += 6;
        if (bits < 8) continue;
        bits -= 8;
        text[decoded++] = (uint8_t)(pending >> bits);
    }
    *length = decoded;
    return padding <= 2 && (digits + padding) % 4 == 0;
}
