/* compress.h - gzip and zstd compression of output parts. */
#ifndef QFS_MR_TASK_COMPRESS_H
#define QFS_MR_TASK_COMPRESS_H

#include "base/base.h"
#include "mr/mr.h"

struct compressor;

/* Returns NULL for MR_COMPRESS_NONE. */
struct compressor *mr__compressor_new(enum mr_compression kind);
void mr__compressor_free(struct compressor *c);

/* Returns the bytes to write for `in`, valid until the next call. `last` ends the stream. A NULL compressor returns
 * `in`. */
struct slice mr__compress(struct compressor *c, struct slice in, bool last);

/* Returns "", ".gz" or ".zst". */
const char *mr__compress_suffix(enum mr_compression kind);

#endif
