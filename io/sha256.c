/* sha256.c - see sha256.h. */
#include "io/sha256.h"

#include <openssl/sha.h>

void io_sha256(struct slice bytes, uint8_t out[IO_SHA256_BYTES]) { check(SHA256(bytes.p, bytes.n, out)); }
