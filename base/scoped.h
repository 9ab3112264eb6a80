/* scoped.h (public) - local variables that free themselves at the end of their scope.
 *
 *     SCOPED_BUF path = {0}, reply = {0};
 *     SCOPED_TEXT name = str_printf("%u", id);
 *
 * Each needs an initializer. Its memory must not be returned or stored, and no `goto` may jump past it. */
#ifndef QFS_BASE_SCOPED_H
#define QFS_BASE_SCOPED_H

#include <stdlib.h>

#include "base/buf.h"

typedef char *scoped_text;
static inline void scoped_text_free(const scoped_text *text) { free(*text); }

#define SCOPED_BUF  __attribute__((cleanup(buf_free))) struct buf
#define SCOPED_TEXT __attribute__((cleanup(scoped_text_free))) scoped_text

#endif
