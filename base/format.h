/* format.h (public) - builds text with printf formats, and takes slices of it apart. */
#ifndef QFS_BASE_FORMAT_H
#define QFS_BASE_FORMAT_H

#include <stdarg.h>

#include "base/buf.h"

/* Both append to `b`, and leave a NUL after the text that b->n does not count. */
__attribute__((format(printf, 2, 3))) void buf_printf(struct buf *b, const char *format, ...);
__attribute__((format(printf, 2, 0))) void buf_vprintf(struct buf *b, const char *format, va_list args);
/* Returns a new string, which the caller frees. */
__attribute__((format(printf, 1, 2), malloc, returns_nonnull)) char *str_printf(const char *format, ...);

/* Returns `s` without its first n bytes. */
static inline struct slice slice_after(struct slice s, size_t n) { return n ? slice_of(s.p + n, s.n - n) : s; }

#endif
