/* quantity.c - see quantity.h. */
#include "daemon/volume/quantity.h"

#include <ctype.h>
#include <stdlib.h>

#include "fs/fs.h"
#include "util/text.h"

#define DECIMAL      10
#define EXPONENT_MAX 100
#define DIGITS_MAX   ((unsigned __int128)1 << 120) /* One more digit still fits. */

/* The value is digits * 10^exponent * 2^shift. */
struct quantity {
    unsigned __int128 digits;
    long exponent;
    int shift;
};

/* Returns the text after the number. */
static const char *parse_number(const char *text, struct quantity *q)
{
    bool in_fraction = false;
    for (; q->digits < DIGITS_MAX; text++) {
        if (*text == '.' && !in_fraction) {
            in_fraction = true;
            continue;
        }
        if (!isdigit((unsigned char)*text)) break;
        q->digits = q->digits * DECIMAL + (unsigned)(*text - '0');
        if (in_fraction) q->exponent--;
    }
    return text;
}

static bool parse_exponent(const char *text, struct quantity *q)
{
    char *end = NULL;
    if (*text != 'e' && *text != 'E') return false;
    long exponent = strtol(text + 1, &end, DECIMAL);
    if (end == text + 1 || *end || exponent > EXPONENT_MAX || exponent < -EXPONENT_MAX) return false;
    q->exponent += exponent;
    return true;
}

static bool parse_suffix(const char *text, struct quantity *q)
{
    enum { BITS_PER_STEP = 10, DIGITS_PER_STEP = 3 };
    if (!*text) return true;
    int binary = text_word_position("Ki Mi Gi Ti Pi Ei", text) + 1;
    long up = text_word_position("k M G T P E", text) + 1;
    long down = text_word_position("m u n", text) + 1;
    q->shift = BITS_PER_STEP * binary;
    q->exponent += DIGITS_PER_STEP * (up - down);
    return binary || up || down || parse_exponent(text, q);
}

uint64_t quantity_bytes(const char *text)
{
    struct quantity q = {0};
    if (*text == '+') text++;
    if (!parse_suffix(parse_number(text, &q), &q) || q.digits > DIGITS_MAX >> q.shift) return 0;
    unsigned __int128 bytes = q.digits << q.shift;
    for (; q.exponent > 0 && bytes <= FS_SIZE_MAX; q.exponent--) bytes *= DECIMAL;
    for (; q.exponent < 0; q.exponent++) bytes = (bytes + DECIMAL - 1) / DECIMAL;
    return bytes <= FS_SIZE_MAX ? (uint64_t)bytes : 0;
}
