/* ere.h - translates POSIX extended regular expressions, with the GNU escapes, into the syntax of RE2.
 *
 * RE2 has no \< or \>, and its \b knows only ASCII. A pattern with word boundaries is therefore "framed": it matches a
 * text in which each character stands between two copies of a mark, "w" for a word character and LF for any other.
 * RE2's own \b, ^ and $ then see the marks. */
#ifndef QFS_MR_CELLS_ERE_H
#define QFS_MR_CELLS_ERE_H

#include "base/base.h"

bool mr__ere_needs_frames(const char *pattern);

struct ere_options {
    bool framed;
    bool unrolled; /* write counted repetitions out, because RE2 counts only to 1,000 */
};

struct ere_notes {
    bool approximate;    /* back references match any text, so a match has to be confirmed */
    const char *mistake; /* describes syntax that is valid but probably not meant; NULL: none */
    uint64_t size;       /* its characters up to any error, with all repetitions written out */
};

/* `pattern` must be valid UTF-8. Returns false if it is malformed or too large. */
bool mr__ere_translate(const char *pattern, struct ere_options options, struct buf *out, struct ere_notes *notes);

/* Appends the framed form of valid UTF-8 text. */
void mr__ere_frame(struct slice text, struct buf *out);

#endif
