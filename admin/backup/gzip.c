/* gzip.c - see gzip.h. */
#include "admin/backup/gzip.h"

enum { MAGIC_0 = 0x1f, MAGIC_1 = 0x8b, GZIP_WINDOW_BITS = 16 + MAX_WBITS, OUTPUT_BYTES = 256 * 1024 };

bool backup__gzip_detect(struct slice start)
{
    return start.n > 2 && start.p[0] == MAGIC_0 && start.p[1] == MAGIC_1 && start.p[2] == Z_DEFLATED;
}

void backup__gzip_init(struct backup__gzip *gzip)
{
    *gzip = (struct backup__gzip){0};
    check(inflateInit2(&gzip->stream, GZIP_WINDOW_BITS) == Z_OK);
}

const char *backup__gzip_step(struct backup__gzip *gzip, struct slice *in, struct buf *out)
{
    z_stream *z = &gzip->stream;
    buf_clear(out);
    buf_reserve(out, OUTPUT_BYTES);
    do {
        gzip->ignored |= !gzip->within && in->n && in->p[0] != MAGIC_0;
        if (gzip->ignored) in->n = 0;
        if (!gzip->within && in->n == 0) break;
        z->next_in = in->p;
        z->avail_in = (uInt)in->n;
        z->next_out = out->p;
        z->avail_out = OUTPUT_BYTES;
        int status = inflate(z, Z_NO_FLUSH);
        if (status != Z_OK && status != Z_STREAM_END && status != Z_BUF_ERROR)
            return "its gzip data is invalid or does not match its checksum";
        *in = slice_of(z->next_in, z->avail_in);
        out->n = OUTPUT_BYTES - z->avail_out;
        gzip->within = status != Z_STREAM_END;
        if (!gzip->within) check(inflateReset(z) == Z_OK);
    } while (out->n == 0 && in->n);
    return NULL;
}

void backup__gzip_free(struct backup__gzip *gzip) { inflateEnd(&gzip->stream); }
