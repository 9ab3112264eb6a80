/* text.h - validates UTF-8, and escapes text for messages and shells. */
#ifndef QFS_UTIL_TEXT_H
#define QFS_UTIL_TEXT_H

#include "base/base.h"

/* Returns the length of the longest prefix that is valid UTF-8. */
size_t text_valid_prefix(struct slice text);

/* Returns the length of the longest prefix that is ASCII. */
size_t text_ascii_prefix(struct slice text);

/* Removes a leading UTF-8 byte order mark. */
struct slice text_skip_bom(struct slice text);

/* Removes ASCII white space from both ends. */
struct slice text_trim(struct slice text);

/* Appends `text` with invalid bytes and invisible characters escaped. The ASCII characters in `keep` are not escaped.
 */
void text_escape(struct buf *out, struct slice text, const char *keep);

/* The escaped start of a value, for messages: printf("%s", text_show(value).text). */
#define TEXT_SHOWN_BYTES 100U
struct text_shown {
    char text[sizeof "\\xff" * TEXT_SHOWN_BYTES];
};
struct text_shown text_show(struct slice value);

/* Appends `word`, quoted for a POSIX shell. */
void text_shell_quote(struct buf *out, const char *word);

/* Returns the position of `word` in a list separated by spaces, or -1. */
int text_word_position(const char *list, const char *word);

#endif
