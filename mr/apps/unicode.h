/* unicode.h - character classes and normalization for the built-in applications. Everything is inline, so that wc.c
 * and ii.c also build as shared objects. */
#ifndef QFS_MR_APPS_UNICODE_H
#define QFS_MR_APPS_UNICODE_H

#include <utf8proc.h>

#include "mr/mr.h"

#define UNICODE_FIRST_MARK 0x300
#define UNICODE_JAMO_FIRST 0x1100
#define UNICODE_JAMO_LAST  0x11ff
#define UNICODE_MARKS_MAX  30U /* Reordering a run of marks takes quadratic time, so longer runs are left alone. */

static inline bool unicode_is_letter(const utf8proc_property_t *p)
{
    return p->category >= UTF8PROC_CATEGORY_LU && p->category <= UTF8PROC_CATEGORY_LO;
}

static inline bool unicode_is_mark(const utf8proc_property_t *p)
{
    return p->category >= UTF8PROC_CATEGORY_MN && p->category <= UTF8PROC_CATEGORY_ME;
}

/* Text without such characters is in normalization form C (NFC) already. */
static inline bool unicode_may_compose(int32_t ch, const utf8proc_property_t *p)
{
    if (ch < UNICODE_FIRST_MARK) return false;
    return unicode_is_mark(p) || (ch >= UNICODE_JAMO_FIRST && ch <= UNICODE_JAMO_LAST) ||
           (p->decomp_seqindex != UINT16_MAX && p->decomp_type == 0);
}

static inline bool unicode_needs_composing(struct mr_bytes text)
{
    bool needed = false;
    unsigned marks = 0;
    for (size_t at = 0; at < text.n;) {
        if ((uint8_t)text.p[at] < 0x80) {
            marks = 0;
            at++;
            continue;
        }
        int32_t ch;
        utf8proc_ssize_t n = utf8proc_iterate((const uint8_t *)text.p + at, (utf8proc_ssize_t)(text.n - at), &ch);
        if (n <= 0) return false;
        const utf8proc_property_t *p = utf8proc_get_property(ch);
        marks = unicode_is_mark(p) ? marks + 1 : 0;
        if (marks > UNICODE_MARKS_MAX) return false;
        needed = needed || unicode_may_compose(ch, p);
        at += (size_t)n;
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
