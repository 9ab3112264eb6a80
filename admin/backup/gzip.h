/* gzip.h - decompresses gzip with zlib, because libarchive does not compare the CRC at the end of a stream. */
#ifndef QFS_BACKUP_GZIP_H
#define QFS_BACKUP_GZIP_H

#define ZLIB_CONST
#include <zlib.h>

#include "base/base.h"

struct backup__gzip {
    z_stream stream;
    bool within;  /* A stream has begun, and its CRC has not been compared yet. */
    bool ignored; /* The rest of the input is padding or other data. */
};

bool backup__gzip_detect(struct slice start);
void backup__gzip_init(struct backup__gzip *gzip);
/* Consumes some input and replaces `out`. If that is empty, more input is needed. Returns NULL, or the damage found. */
const char *backup__gzip_step(struct backup__gzip *gzip, struct slice *in, struct buf *out);
/* Also accepts a zeroed structure. */
void backup__gzip_free(struct backup__gzip *gzip);

#endif
