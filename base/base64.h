/* base64.h (public) - the standard encoding of RFC 4648, with padding. */
#ifndef QFS_BASE_BASE64_H
#define QFS_BASE_BASE64_H

#include "base/buf.h"

void base64_encode(struct slice bytes, struct buf *out);
/* Decodes in place and updates *length. It skips line breaks, and returns false for anything else that is invalid. */
bool base64_decode(uint8_t *text, size_t *length);

#endif
