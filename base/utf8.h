/* utf8.h (public) - UTF-8 for the pure folders. Replicas must agree on what is valid, so this cannot come from a
 * library. */
#ifndef QFS_BASE_UTF8_H
#define QFS_BASE_UTF8_H

#include "base/buf.h"

#define UTF8_REPLACEMENT 0xfffdU

/* Returns the length of the character at the start of a text that is not empty, or 0 if it is invalid. */
size_t utf8_length(struct slice text);
/* Writes up to four bytes and returns their number. A surrogate becomes UTF8_REPLACEMENT. */
size_t utf8_write(uint32_t point, uint8_t *out);

#endif
