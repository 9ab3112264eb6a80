/* help_text.h - lays out the text of --help, and finds the word that a mistyped one resembles. */
#ifndef QFS_CLI_HELP_TEXT_H
#define QFS_CLI_HELP_TEXT_H

#include "base/base.h"

#define HELP_WIDTH 80

/* Appends the words of `text` and a newline. The output is at column `indent`, where further lines also start. */
void help_wrap(struct buf *out, struct slice text, size_t indent);

/* Appends a usage text, wrapped. It consists of the synopses, which end at the first empty line, then of paragraphs
 * and indented lines. If `verb` is not NULL, the synopses and indented descriptions of other subcommands are omitted.
 */
void help_layout(struct buf *out, const char *command, const char *usage, const char *verb);

/* Appends `text` and a NUL byte. A paragraph whose first line is "@VERB..." is kept, without that line, only for those
 * subcommands or if `verb` is NULL. */
void help_select(struct buf *out, const char *text, const char *verb);

/* Returns true if `usage` has a synopsis of that subcommand, or an indented description that starts with it. */
bool help_describes(const char *command, const char *usage, const char *verb);

/* Returns the word of `list`, which is separated by spaces, that `word` is probably a misspelling of. The result is
 * empty if there is none. */
struct slice help_nearest(const char *list, struct slice word);

#endif
