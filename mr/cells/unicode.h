/* unicode.h - character classes and normalization for the built-in applications. Everything is inline, so that wc.c
 * and ii.c also build as shared objects. */
#ifndef QFS_MR_CELLS_UNICODE_H
#define QFS_MR_CELLS_UNICODE_H

#include <stdlib.h>
#include <string.h>
#include <utf8proc.h>

#include "mr/mr.h"

#define UNICODE_JAMO_FIRST 0x1100
#define UNICODE_JAMO_LAST  0x11ff
#define UNICODE_CACHED     0x10000
#define UNICODE_MARKS_MAX  30U /* Reordering a run of marks takes quadratic time, so longer runs are left alone. */

/* Normalization form C (NFC) may replace an UNSTABLE character, or join it to an earlier one. It only reorders those
 * that are ORDERED. */
enum { UNICODE_KNOWN = 1, UNICODE_LETTER = 2, UNICODE_MARK = 4, UNICODE_UNSTABLE = 8, UNICODE_ORDERED = 16 };

static inline bool unicode_is_letter(const utf8proc_property_t *p)
{
    return p->category >= UTF8PROC_CATEGORY_LU && p->category <= UTF8PROC_CATEGORY_LO;
}

static inline bool unicode_is_mark(const utf8proc_property_t *p)
{
    return p->category >= UTF8PROC_CATEGORY_MN && p->category <= UTF8PROC_CATEGORY_ME;
}

static inline bool unicode_decomposes(const utf8proc_property_t *p)
{
    return p->decomp_seqindex != UINT16_MAX && p->decomp_type == 0;
}

/* Returns true if a mark may follow the first character of some decomposition. The first call lists them. */
static inline bool unicode_may_join(int32_t mark)
{
    static bool is_listed, joins[UNICODE_CACHED];
    for (int32_t ch = 0, parts[4]; !is_listed && ch < 2 * UNICODE_CACHED; ch++) {
        if (!unicode_decomposes(utf8proc_get_property(ch))) continue;
        utf8proc_ssize_t n = utf8proc_decompose_char(ch, parts, 4, UTF8PROC_DECOMPOSE, NULL);
        while (--n > 0)
            if (n < 4 && parts[n] < UNICODE_CACHED) joins[parts[n]] = true;
    }
    is_listed = true;
    return mark >= UNICODE_CACHED || joins[mark];
}

static inline bool unicode_is_replaced(int32_t ch)
{
    uint8_t text[4], *composed = NULL;
    utf8proc_ssize_t n = utf8proc_encode_char(ch, text);
    bool is_kept = utf8proc_map(text, n, &composed, UTF8PROC_STABLE | UTF8PROC_COMPOSE) == n &&
                   memcmp(text, composed, (size_t)n) == 0;
    free(composed);
    return !is_kept;
}

static inline __attribute__((cold)) unsigned unicode_classify(int32_t ch)
{
    const utf8proc_property_t *p = utf8proc_get_property(ch);
    bool is_letter = unicode_is_letter(p), is_mark = unicode_is_mark(p);
    bool is_unstable = (ch >= UNICODE_JAMO_FIRST && ch <= UNICODE_JAMO_LAST) || (is_mark && unicode_may_join(ch)) ||
                       (unicode_decomposes(p) && (is_mark || ch >= UNICODE_CACHED || unicode_is_replaced(ch)));
    return UNICODE_KNOWN | (is_letter ? UNICODE_LETTER : 0U) | (is_mark ? UNICODE_MARK : 0U) |
           (is_unstable ? UNICODE_UNSTABLE : 0U) | (p->combining_class ? UNICODE_ORDERED : 0U);
}

/* Reads a character beyond ASCII, and returns its class, or 0 if it is invalid. */
static inline __attribute__((always_inline)) unsigned unicode_read(const uint8_t *p, const uint8_t *end, int32_t *ch,
                                                                   size_t *length)
{
    static uint8_t classes[UNICODE_CACHED];
    if (p[0] >= 0xc2 && p[0] <= 0xdf && end - p >= 2 && (p[1] & 0xc0) == 0x80) {
        *ch = (p[0] & 0x1f) << 6 | (p[1] & 0x3f);
        *length = 2;
    } else {
        utf8proc_ssize_t n = utf8proc_iterate(p, end - p, ch);
        if (n <= 0) return 0;
        *length = (size_t)n;
        if (*ch >= UNICODE_CACHED) return unicode_classify(*ch);
    }
    if (!classes[*ch]) classes[*ch] = (uint8_t)unicode_classify(*ch);
    return classes[*ch];
}

/* This is the quick check of Unicode's annex 15. */
static inline bool unicode_needs_composing(struct mr_bytes text)
{
    const uint8_t *p = (const uint8_t *)text.p;
    bool needed = false;
    unsigned marks = 0;
    int order = 0;
    for (size_t at = 0, length; at < text.n; at += length) {
        int32_t ch = 0;
        length = 1;
        unsigned class = p[at] < 0x80 ? UNICODE_KNOWN : unicode_read(p + at, p + text.n, &ch, &length);
        marks = class & UNICODE_MARK ? marks + 1 : 0;
        if (!class || marks > UNICODE_MARKS_MAX) return false;
        int previous = order;
        order = class & UNICODE_ORDERED ? utf8proc_get_property(ch)->combining_class : 0;
        needed = needed || class & UNICODE_UNSTABLE || (order && order < previous);
    }
    return needed;
}

/* Points *text at its NFC form. Returns the memory to free afterwards, or NULL if the text was left as it is. */
static inline void *unicode_compose(struct mr_bytes *text)
{
    uint8_t *composed = NULL;
    if (!unicode_needs_composing(*text)) return NULL;
    utf8proc_ssize_t n = utf8proc_map((const uint8_t *)text->p, (utf8proc_ssize_t)text->n, &composed,
                                      UTF8PROC_STABLE | UTF8PROC_COMPOSE);
    if (n >= 0) *text = (struct mr_bytes){(const char *)composed, (size_t)n};
    return composed;
}

#endif
