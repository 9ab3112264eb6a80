/* unpack.c - decompression by zlib, libzstd, libbz2 and liblzma (unpack.h).
 *
 * Zeros between streams are padding. Other bytes after a complete gzip or bzip2 stream are ignored and reported, as
 * those programs do, unless they begin another stream. */
#include "util/unpack.h"

#include <bzlib.h>
#include <lzma.h>
#include <stdlib.h>
#include <zlib.h>
#include <zstd.h>
#include <zstd_errors.h>

#include "base/format.h"

#define STEP_BYTES  (1u << 30) /* zlib and libbz2 count in 32 bits */
#define XZ_OVERHEAD MIB        /* the decoder's state beside its dictionary */

struct unpack {
    enum packing kind;
    uint64_t memory;
    bool within;                       /* a stream has begun and not ended */
    bool completed;                    /* at least one stream has ended */
    bool trailing;                     /* the rest of the file is not compressed data */
    size_t magic_seen;                 /* bytes of the current stream's signature that were checked */
    z_stream z;
    ZSTD_DStream *zstd;
    bz_stream bz;
    lzma_stream xz;
};

enum packing packing_of(const char *path)
{
    size_t n = strlen(path);
    if (n > 3 && strcmp(path + n - 3, ".gz") == 0) return PACKING_GZIP;
    if (n > 4 && strcmp(path + n - 4, ".zst") == 0) return PACKING_ZSTD;
    return PACKING_NONE;
}

struct unpack *unpack_new(enum packing kind, uint64_t memory)
{
    struct unpack *u = xcalloc(1, sizeof *u);
    u->kind = kind;
    u->memory = memory;
    if (kind == PACKING_GZIP) check(inflateInit2(&u->z, 15 + 16) == Z_OK);
    if (kind == PACKING_ZLIB) check(inflateInit(&u->z) == Z_OK);
    if (kind == PACKING_ZSTD) {
        int bits = 63 - __builtin_clzll(memory), most = ZSTD_dParam_getBounds(ZSTD_d_windowLogMax).upperBound;
        u->zstd = ZSTD_createDStream();
        check(u->zstd);
        check(!ZSTD_isError(ZSTD_DCtx_setParameter(u->zstd, ZSTD_d_windowLogMax, bits < most ? bits : most)));
    }
    return u;
}

void unpack_free(struct unpack *u)
{
    if (!u) return;
    if (u->z.state) inflateEnd(&u->z);
    if (u->bz.state) BZ2_bzDecompressEnd(&u->bz);
    ZSTD_freeDStream(u->zstd);
    lzma_end(&u->xz);
    free(u);
}

bool unpack_trailing(const struct unpack *u) { return u->trailing; }

/* Each step consumes from `in` and writes at most *to_n bytes, then sets *to_n to the number written. It returns 1 at
 * the end of a stream, 0 within one, or a negative error and `why`. */
typedef int unpack_step(struct unpack *u, struct slice *in, uint8_t *to, size_t *to_n, struct buf *why);

static int gunzip(struct unpack *u, struct slice *in, uint8_t *to, size_t *to_n, struct buf *why)
{
    if (!u->within) check(inflateReset(&u->z) == Z_OK);
    u->z.next_in = (Bytef *)(uintptr_t)in->p;
    u->z.avail_in = (uInt)min_u64(in->n, STEP_BYTES);
    u->z.next_out = to;
    u->z.avail_out = (uInt)*to_n;
    size_t given = u->z.avail_in;
    int rc = inflate(&u->z, Z_NO_FLUSH);
    *in = slice_after(*in, given - u->z.avail_in);
    *to_n -= u->z.avail_out;
    if (rc == Z_STREAM_END || rc == Z_OK || rc == Z_BUF_ERROR) return rc == Z_STREAM_END;
    buf_printf(why, "%s", u->z.msg ? u->z.msg : "invalid deflate data");
    return -EBADMSG;
}

static int unzstd(struct unpack *u, struct slice *in, uint8_t *to, size_t *to_n, struct buf *why)
{
    ZSTD_inBuffer from = {in->p, in->n, 0};
    ZSTD_outBuffer out = {to, *to_n, 0};
    size_t rc = ZSTD_decompressStream(u->zstd, &out, &from);
    *in = slice_after(*in, from.pos);
    *to_n = out.pos;
    if (!ZSTD_isError(rc)) return rc == 0;
    if (ZSTD_getErrorCode(rc) == ZSTD_error_frameParameter_windowTooLarge) {
        buf_printf(why, "its zstd window is larger than --memory allows (%llu MiB); raise --memory",
                   (1ull << (63 - __builtin_clzll(u->memory))) / MIB);
        return -ENOMEM;
    }
    buf_printf(why, "%s", ZSTD_getErrorName(rc));
    return -EBADMSG;
}

static int bunzip2(struct unpack *u, struct slice *in, uint8_t *to, size_t *to_n, struct buf *why)
{
    if (!u->within) check(BZ2_bzDecompressInit(&u->bz, 0, 0) == BZ_OK);
    u->bz.next_in = (char *)(uintptr_t)in->p;
    u->bz.avail_in = (unsigned)min_u64(in->n, STEP_BYTES);
    u->bz.next_out = (char *)to;
    u->bz.avail_out = (unsigned)*to_n;
    size_t given = u->bz.avail_in;
    int rc = BZ2_bzDecompress(&u->bz);
    *in = slice_after(*in, given - u->bz.avail_in);
    *to_n -= u->bz.avail_out;
    if (rc == BZ_STREAM_END) BZ2_bzDecompressEnd(&u->bz);
    if (rc == BZ_STREAM_END || rc == BZ_OK) return rc == BZ_STREAM_END;
    buf_printf(why, "invalid bzip2 data");
    return -EBADMSG;
}

static int unxz(struct unpack *u, struct slice *in, uint8_t *to, size_t *to_n, struct buf *why)
{
    if (!u->within) check(lzma_stream_decoder(&u->xz, u->memory + XZ_OVERHEAD, 0) == LZMA_OK);
    u->xz.next_in = in->p;
    u->xz.avail_in = in->n;
    u->xz.next_out = to;
    u->xz.avail_out = *to_n;
    lzma_ret rc = lzma_code(&u->xz, LZMA_RUN);
    *in = slice_after(*in, in->n - u->xz.avail_in);
    *to_n -= u->xz.avail_out;
    if (rc == LZMA_STREAM_END || rc == LZMA_OK || rc == LZMA_BUF_ERROR) return rc == LZMA_STREAM_END;
    if (rc == LZMA_MEMLIMIT_ERROR) {
        buf_printf(why, "its xz dictionary of %llu MiB is larger than --memory allows; raise --memory",
                   (unsigned long long)lzma_memusage(&u->xz) / MIB);
        return -ENOMEM;
    }
    buf_printf(why, "invalid xz data");
    return -EBADMSG;
}

/* Skips padding and trailing bytes. The next stream's signature may arrive in pieces. */
static void skip_between_streams(struct unpack *u, struct slice *in)
{
    const char *magic = u->kind == PACKING_GZIP ? "\x1f\x8b" : u->kind == PACKING_BZIP2 ? "BZh" : "";
    if (!u->within) u->magic_seen = 0;
    while (!u->within && u->kind != PACKING_ZSTD && in->n && in->p[0] == 0) *in = slice_after(*in, 1);
    for (size_t i = 0; i < in->n && magic[u->magic_seen]; i++)
        if (in->p[i] != (uint8_t)magic[u->magic_seen++]) u->trailing = true;
    if (!u->trailing) return;
    u->within = false;
    *in = slice_after(*in, in->n);
}

int unpack_next(struct unpack *u, struct slice *in, struct buf *out, size_t want, struct buf *why)
{
    static unpack_step *const steps[] = {
        [PACKING_GZIP] = gunzip, [PACKING_ZSTD] = unzstd, [PACKING_BZIP2] = bunzip2, [PACKING_XZ] = unxz,
        [PACKING_ZLIB] = gunzip};
    size_t enough = out->n + want;

    while (out->n < enough) {
        if (u->completed) skip_between_streams(u, in);
        size_t room = enough - out->n, before = in->n;
        if (in->n == 0 && !u->within) break;
        buf_reserve(out, room);
        int rc = steps[u->kind](u, in, out->p + out->n, &room, why);
        out->n += room;
        u->within = rc != 1;
        if (rc < 0) return rc;
        u->completed = u->completed || rc == 1;
        if (room == 0 && in->n == before) break;   /* it wants more */
    }
    return 0;
}

int unpack_end(const struct unpack *u, struct buf *why)
{
    if (!u->within) return 0;
    buf_printf(why, "it ends in the middle of its compressed data");
    return -EBADMSG;
}
