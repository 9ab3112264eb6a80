/* text.h - validates UTF-8, and escapes text for messages and shells. */
#ifndef QFS_UTIL_TEXT_H
#define QFS_UTIL_TEXT_H

#include "base/base.h"

/* Returns the length of the longest prefix that is valid UTF-8. */
size_t text_valid_prefix(struct slice text);

/* Returns the length of the longest prefix that is ASCII. */
size_t text_ascii_prefix(struct slice text);

/* Returns the number of columns that the text takes in a terminal. An invalid byte takes one. */
size_t text_columns(struct slice text);

/* Returns the length of the longest prefix that takes at most this many columns of a terminal. */
size_t text_fitting_prefix(struct slice text, size_t columns);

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
/* The same for a command that a message puts in backquotes. The result has no backquote, and text_escape() keeps it. */
void text_shell_inline(struct buf *out, const char *word);
/* Appends " OPTION VALUE" in that form. Like buf_printf(), it leaves a NUL after the text. */
void text_shell_option(struct buf *out, const char *option, const char *value);
/* Returns a word in that form, for messages: printf("%s", text_word(path).text). */
struct text_word {
    char text[8192];
};
struct text_word text_word(const char *word);

/* Returns the position of `word` in a list separated by spaces, or -1. */
int text_word_position(const char *list, const char *word);

#endif
