/* text.h (public) - text decoding, shared by MapReduce and the command line. Applications do not use this header. */
#ifndef QFS_MR_TEXT_H
#define QFS_MR_TEXT_H

#include "util/text.h"

/* Decodes a whole document to UTF-8 with LF line ends, as MapReduce decodes its input. A byte order mark overrides
 * `encoding`, which is an iconv name or NULL for UTF-8. Returns 0, or a negative error and `why`. */
int text_decode(struct slice in, const char *encoding, struct buf *out, struct buf *why);

#endif
