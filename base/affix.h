/* affix.h (public) - tests text for a prefix or a suffix. */
#ifndef QFS_BASE_AFFIX_H
#define QFS_BASE_AFFIX_H

#include "base/format.h"

static inline bool str_starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static inline bool slice_starts_with(struct slice s, struct slice prefix)
{
    return s.n >= prefix.n && slice_eq(slice_of(s.p, prefix.n), prefix);
}

/* Whether at least one byte follows the prefix. */
static inline bool slice_extends(struct slice s, const char *prefix)
{
    return s.n > strlen(prefix) && slice_starts_with(s, slice_str(prefix));
}

static inline bool slice_ends_with(struct slice s, const char *suffix)
{
    return s.n >= strlen(suffix) && slice_eq(slice_after(s, s.n - strlen(suffix)), slice_str(suffix));
}

/* Removes the prefix, and returns whether it was there. */
static inline bool slice_take_prefix(struct slice *s, const char *prefix)
{
    const bool found = slice_starts_with(*s, slice_str(prefix));
    if (found) *s = slice_after(*s, strlen(prefix));
    return found;
}

#endif
