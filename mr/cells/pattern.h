/* pattern.h - POSIX extended regular expressions over UTF-8 text.
 *
 * Matching takes time linear in the length of the line, unless the pattern has a back reference.
 * Pattern and line are compared in NFC. An invalid byte counts as one character. */
#ifndef QFS_MR_CELLS_PATTERN_H
#define QFS_MR_CELLS_PATTERN_H

#include "base/base.h"

struct pattern;

/* With `bytes`, every byte is a character. Returns NULL and `why` if the pattern is invalid, too large, or
 * written in another dialect. The result is valid until the next call. The process keeps it, because
 * compiling costs more than searching a small file. */
struct pattern *mr__pattern_get(const char *text, bool ignore_case, bool bytes, struct buf *why);

/* The same for a pattern that the caller frees. */
struct pattern *mr__pattern_new(const char *text, struct buf *why);
void mr__pattern_free(struct pattern *p);

bool mr__pattern_matches(struct pattern *p, struct slice line);

/* Returns an offset in the first line of `text` that may match, or text.n if none can. */
size_t mr__pattern_candidate(const struct pattern *p, struct slice text);

bool mr__pattern_is_linear(const struct pattern *p);

#endif
