/* diagnose.h - finds input that a job would not read as the user intends. Each check returns 0, or -EINVAL and `why`.
 */
#ifndef QFS_MR_INPUT_DIAGNOSE_H
#define QFS_MR_INPUT_DIAGNOSE_H

#include "mr/input/csv.h"
#include "mr/cells/decode.h"
#include "mr/input/source.h"

#define MR_DAMAGE_ADVICE "other lines are, so use --skip-bad for a damaged one"
#define MR_NUL_ADVICE    "use --encoding NAME if it is UTF-16 text (such as UTF-16LE), or --raw-input if it is binary"

/* Checks that text which does not consist of rows has no NUL. */
int mr__diagnose_text(const char *path, struct slice records, struct buf *why);

/* Checks that --encoding does not convert a file that is UTF-8 already. Returns 1 once that is certain. */
int mr__diagnose_conversion(const struct source *s, struct slice records, struct buf *why);

/* Checks that the first record of a table has several fields, or none of the usual separators. */
int mr__diagnose_separator(const struct format *f, const char *path, struct slice record, struct buf *why);

/* Checks that the header is no title or comment above the real one, which would be among the `records`. */
int mr__diagnose_header(const struct format *f, const char *path, struct slice header, struct slice records,
                        struct buf *why);

/* Both check CSV records for a quoted field that is cut: after a space, or at a quote that was meant to be escaped. */
int mr__diagnose_padded_quotes(const struct format *f, const char *path, struct slice records, struct buf *why);
int mr__diagnose_escapes(const struct format *f, const char *path, struct slice records, struct buf *why);

/* Checks that a key does not start with the FILE:OFFSET: of the application grep. */
int mr__diagnose_grep_prefix(const char *path, struct slice key, struct buf *why);

/* Describes a record for which mr__has_broken_quote() is true, and the remedy. */
void mr__explain_broken_quote(struct dialect d, struct slice record, struct buf *why);

/* Describes the fault CSV_TEXT_AFTER_QUOTE of a scan that started at `offset` of the stream. */
void mr__explain_text_after_quote(const struct source *s, const struct csv_scan *scan, uint64_t offset,
                                  struct buf *why);

#endif
