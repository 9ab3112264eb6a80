/* compress.c - see compress.h. With valid parameters, both libraries fail only when memory runs out. */
#include "mr/task/compress.h"

#define ZLIB_CONST
#include <stdlib.h>
#include <zlib.h>
#include <zstd.h>

#define STEP_BYTES        65536U
#define GZIP_WINDOW_BITS  (MAX_WBITS + 16) /* Adding 16 selects the gzip container. */
#define GZIP_MEMORY_LEVEL 8

struct compressor {
    z_stream gzip;
    ZSTD_CCtx *zstd; /* NULL: gzip */
    struct buf out;
};

const char *mr__compress_suffix(enum mr_compression kind)
{
    static const char *const suffixes[] = {
        [MR_COMPRESS_NONE] = "", [MR_COMPRESS_GZIP] = ".gz", [MR_COMPRESS_ZSTD] = ".zst"};
    return suffixes[kind];
}

struct compressor *mr__compressor_new(enum mr_compression kind)
{
    if (kind == MR_COMPRESS_NONE) return NULL;
    struct compressor *c = xcalloc(1, sizeof *c);
    if (kind == MR_COMPRESS_GZIP) {
        int rc = deflateInit2(&c->gzip, Z_DEFAULT_COMPRESSION, Z_DEFLATED, GZIP_WINDOW_BITS, GZIP_MEMORY_LEVEL,
                              Z_DEFAULT_STRATEGY);
        check(rc == Z_OK);
    } else {
        c->zstd = ZSTD_createCCtx();
        check(c->zstd);
        ZSTD_CCtx_setParameter(c->zstd, ZSTD_c_checksumFlag, 1);
    }
    return c;
}

void mr__compressor_free(struct compressor *c)
{
    if (!c) return;
    if (c->zstd)
        ZSTD_freeCCtx(c->zstd);
    else
        deflateEnd(&c->gzip);
    buf_free(&c->out);
    free(c);
}

static void put_gzip(struct compressor *c, struct slice in, bool last)
{
    check(in.n <= UINT32_MAX);
    c->gzip.next_in = in.p;
    c->gzip.avail_in = (uInt)in.n;
    do {
        c->gzip.next_out = buf_extend(&c->out, STEP_BYTES);
        c->gzip.avail_out = STEP_BYTES;
        int rc = deflate(&c->gzip, last ? Z_FINISH : Z_NO_FLUSH);
        check(rc != Z_STREAM_ERROR);
        c->out.n -= c->gzip.avail_out;
    } while (c->gzip.avail_out == 0);
}

static void put_zstd(struct compressor *c, struct slice in, bool last)
{
    ZSTD_inBuffer from = {in.p, in.n, 0};
    size_t pending;
    do {
        ZSTD_outBuffer to = {buf_extend(&c->out, STEP_BYTES), STEP_BYTES, 0};
        pending = ZSTD_compressStream2(c->zstd, &to, &from, last ? ZSTD_e_end : ZSTD_e_continue);
        check(!ZSTD_isError(pending));
        c->out.n -= to.size - to.pos;
    } while (from.pos < from.size || (last && pending));
}

struct slice mr__compress(struct compressor *c, struct slice in, bool last)
{
    if (!c) return in;
    buf_clear(&c->out);
    if (c->zstd)
        put_zstd(c, in, last);
    else
        put_gzip(c, in, last);
    return buf_slice(&c->out);
}
