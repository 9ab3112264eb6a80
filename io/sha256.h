/* sha256.h (public) - the hash by which two clusters compare their files. */
#ifndef QFS_IO_SHA256_H
#define QFS_IO_SHA256_H

#include "base/base.h"

#define IO_SHA256_BYTES 32U

void io_sha256(struct slice bytes, uint8_t out[IO_SHA256_BYTES]);

#endif
