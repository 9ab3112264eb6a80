/* decode.h - character encodings and line ends of text input. */
#ifndef QFS_MR_CELLS_DECODE_H
#define QFS_MR_CELLS_DECODE_H

#include <iconv.h>

#include "base/base.h"

#define MR_ENCODING_ADVICE                                                                                             \
    "use --encoding NAME (such as latin1 or cp1252, and utf-8,cp1252 if other files are UTF-8), or --raw-input to "    \
    "take its bytes as they are"

/* Converts a byte stream to UTF-8. A zeroed decoder is inactive. */
struct decoder {
    const char *encoding; /* NULL: the input is UTF-8 already and needs no conversion */
    iconv_t iconv;
    uint64_t consumed;
};

/* Returns the length of the UTF-8 byte order mark at the start of `text`, or 0. */
size_t mr__bom_length(struct slice text);

/* The lines that have bytes beyond ASCII and no NUL. */
struct utf8_votes {
    uint64_t valid, invalid;
};

void mr__utf8_vote(struct utf8_votes *votes, struct slice lines);
static inline bool mr__is_mostly_utf8(struct utf8_votes votes) { return votes.valid && votes.valid >= votes.invalid; }

/* Returns NAME if `encoding` is utf-8,NAME, which applies only to the files that are not UTF-8. Otherwise it returns
 * `encoding`, which may be NULL. */
const char *mr__fallback_encoding(const char *encoding);

/* Chooses the encoding from the byte order mark in `head`, or else takes `encoding` (borrowed; NULL means UTF-8).
 * Returns -EINVAL and `why` for an unknown encoding. */
int mr__decoder_open(struct decoder *d, struct slice head, const char *encoding, struct buf *why);
void mr__decoder_close(struct decoder *d);

/* Converts `in` and appends the result to `out`. An incomplete character stays in `in` unless this is the `last` call.
 * A byte order mark is converted like any other character. Returns 0, or -EILSEQ and `why`. */
int mr__decoder_run(struct decoder *d, struct buf *in, bool last, struct buf *out, struct buf *why);

/* Replaces `out` with the bytes that the input has for this UTF-8 text, or with nothing if they are unknown. */
void mr__decoder_reverse(const struct decoder *d, struct slice text, struct buf *out);

/* Line ends are normalized in two steps, so that records keep their file offsets until they are delivered.
 * The first step replaces each CR at or after `from` that no LF follows with LF. */
void mr__replace_lone_cr(struct buf *text, size_t from);

/* The second step drops each CR and adds a missing final LF. Returns `lines` itself if nothing changes, and otherwise
 * a copy in `space`. */
struct slice mr__clean_lines(struct slice lines, struct buf *space);

#endif
