/* ere.h - translates POSIX extended regular expressions, with the GNU escapes, into the syntax of RE2.
 *
 * RE2 has no \< or \>, and its \b knows only ASCII. A pattern with word boundaries is therefore "framed": it matches a
 * text in which each character stands between two copies of a mark, "w" for a word character and LF for any other.
 * RE2's own \b, ^ and $ then see the marks. */
#ifndef QFS_MR_APPS_ERE_H
#define QFS_MR_APPS_ERE_H

#include "base/base.h"

bool mr__ere_needs_frames(const char *pattern);

/* `pattern` must be valid UTF-8. Returns false if it is malformed or has a back reference. */
bool mr__ere_translate(const char *pattern, bool framed, struct buf *out);

/* Appends the framed form of valid UTF-8 text. */
void mr__ere_frame(struct slice text, struct buf *out);

#endif
