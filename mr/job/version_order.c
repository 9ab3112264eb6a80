/* version_order.c - see version_order.h. A version alternates between text and numbers. Names are compared first
 * without their extensions, such as ".tar.gz", and then whole. */
#include "mr/job/version_order.h"

/* Both lists are in sort order. */
enum { NAME_EMPTY, NAME_DOT, NAME_DOT_DOT, NAME_HIDDEN, NAME_ORDINARY };
enum { RANK_TILDE = 1, RANK_END, RANK_LETTER, RANK_OTHER };

static bool is_digit(uint8_t ch) { return ch >= '0' && ch <= '9'; }

static uint8_t rank_of(uint8_t ch)
{
    if (ch == '~') return RANK_TILDE;
    return (ch >= 'a' && ch <= 'z') || (ch >= 'A' && ch <= 'Z') ? RANK_LETTER : RANK_OTHER;
}

static uint8_t kind_of(struct slice name)
{
    if (name.n == 0) return NAME_EMPTY;
    if (name.p[0] != '.') return NAME_ORDINARY;
    if (name.n == 1) return NAME_DOT;
    return slice_eq(name, slice_str("..")) ? NAME_DOT_DOT : NAME_HIDDEN;
}

/* An extension is a dot followed by letters, digits and tildes, of which the first is not a digit. */
static struct slice without_extensions(struct slice name)
{
    for (size_t at = name.n; at-- > 0;) {
        if (is_digit(name.p[at]) || rank_of(name.p[at]) != RANK_OTHER) continue;
        if (name.p[at] != '.' || at + 1 == name.n || is_digit(name.p[at + 1])) break;
        name.n = at;
    }
    return name;
}

/* A missing number counts as zero. */
static void put_components(struct buf *out, struct slice text)
{
    size_t at = 0;
    do {
        for (; at < text.n && !is_digit(text.p[at]); at++) {
            put_u8(out, rank_of(text.p[at]));
            put_u8(out, text.p[at]);
        }
        put_u8(out, RANK_END);
        while (at < text.n && text.p[at] == '0') at++;
        size_t start = at;
        while (at < text.n && is_digit(text.p[at])) at++;
        store_be32(buf_extend(out, sizeof(uint32_t)), (uint32_t)(at - start));
        put_bytes(out, slice_sub(text, start, at - start));
    } while (at < text.n);
    put_u8(out, RANK_END);
}

void mr__version_order_encode(struct buf *out, struct slice text)
{
    put_u8(out, kind_of(text));
    if (text.n == 0) return;
    put_components(out, without_extensions(text));
    put_components(out, text);
}
