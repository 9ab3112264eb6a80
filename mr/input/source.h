/* source.h - an input file as a stream of bytes: read, decompressed, converted to UTF-8, with each lone CR replaced by
 * LF. The job's format and the first bytes of the file decide which of these steps apply. In CSV, csv.h
 * replaces the CRs instead. */
#ifndef QFS_MR_INPUT_SOURCE_H
#define QFS_MR_INPUT_SOURCE_H

#include "mr/cells/decode.h"
#include "util/unpack.h"
#include "mr/job/format.h"

struct source {
    /* The caller sets these before mr__source_open() and keeps owning them. */
    const struct format *format;
    const char *path;
    int fd;
    uint64_t size;

    bool text;       /* the stream is normalized text */
    bool eof;        /* the whole stream has been delivered */
    bool is_whole;   /* it must be read from its start, although it needs no conversion */
    uint64_t offset; /* the next byte to read from the file */

    struct {
        struct unpack *codec; /* NULL: not compressed */
        struct buf bytes;
        size_t used;
    } packed;
    struct decoder decoder;
    struct buf pending; /* decompressed, but not yet decoded or delivered */
    bool drained;       /* nothing follows `pending` */
    bool held_cr;       /* a CR waits for the next byte */
};

/* Examines the start of the file. Returns 0, or a negative error and `why`. Close the source in either case. */
int mr__source_open(struct source *s, struct buf *why);
void mr__source_close(struct source *s);

/* In a seekable source, stream offsets are file offsets. Any other must be read from its start. */
static inline bool mr__source_seekable(const struct source *s)
{
    return !s->packed.codec && !s->decoder.encoding && !s->is_whole;
}

/* Moves a seekable source before its first read. */
void mr__source_seek(struct source *s, uint64_t offset);

/* Appends about `want` bytes, and at least one unless it sets `eof`. Returns 0, or a negative error and `why`. */
int mr__source_read(struct source *s, size_t want, struct buf *out, struct buf *why);

/* Returns the bytes of the file from which the delivered part of the stream was made. */
static inline uint64_t mr__source_consumed(const struct source *s)
{
    return s->offset - (s->packed.bytes.n - s->packed.used);
}

/* Returns the likely length of a new source's stream, or 0 on an error. It reads about `least` bytes of the stream, and
 * then up to `most` within the first quarter of the file. */
uint64_t mr__source_estimate(struct source *s, uint64_t least, uint64_t most);

/* Finds the file offset after the last line end of an uncompressed source, which is 0 if it has none. Returns 0, or a
 * negative error and `why`. */
int mr__source_last_line_end(const struct source *s, uint64_t *end, struct buf *why);

/* Returns the number of the line that holds an offset of the stream. It reads the file again, so it is for messages. */
unsigned long long mr__source_line(const struct source *s, uint64_t offset);
/* The same, and appends the start of the text from there to the end of the line. */
unsigned long long mr__source_quote(const struct source *s, uint64_t offset, struct buf *out);

/* Reads the file again. Returns 1 if at least half of its lines beyond ASCII are UTF-8, 0 if fewer are or it has none,
 * or a negative error and `why`. */
int mr__source_is_utf8(const struct source *s, struct buf *why);

/* Returns the compression that the name of a file implies, whatever its contents. */
enum packing mr__packing_by_name(const struct format *f, const char *path);

/* Describes `err` for an input file and returns it. -ESTALE means that the file has changed. */
int mr__input_error(struct buf *why, int err, const char *path);

#endif
