/* diagnose.h - warnings about input that a job can read, but probably not as the user intends. */
#ifndef QFS_MR_INPUT_DIAGNOSE_H
#define QFS_MR_INPUT_DIAGNOSE_H

#include "mr/input/csv.h"
#include "mr/input/source.h"

/* Checks the first records of a text file against the job's format. */
void mr__diagnose_start(const struct format *f, const char *path, struct slice records, struct buf *warnings);

/* Checks whether the last of these records, which end a table, is a row of totals. */
void mr__diagnose_end(const struct format *f, const char *path, struct slice records, struct buf *warnings);

/* Checks whether one of the records equals the header, which includes its line end. */
void mr__diagnose_repeated_header(const struct format *f, const char *path, struct slice header, struct slice records,
                                  struct buf *warnings);

/* Checks CSV records for quotes that were meant to be escaped. */
void mr__diagnose_escapes(const struct format *f, const char *path, struct slice records, struct buf *warnings);

/* Checks that `records` are UTF-8 text. */
void mr__diagnose_encoding(const char *path, struct slice records, struct buf *warnings);

/* Checks that --encoding does not convert a file that is UTF-8 already. Returns true once that is decided. */
bool mr__diagnose_conversion(const struct source *s, struct slice records, struct buf *warnings);

/* Checks for a cell such as 1.234 that the job copies without the semicolons which make it ambiguous. Returns true if
 * the rest of the file needs no check. */
bool mr__diagnose_copied_numbers(const struct source *s, struct slice records, struct buf *warnings);

/* Checks whether the first of these records starts with the FILE:OFFSET: of the application grep. */
void mr__diagnose_grep_prefix(const char *path, struct slice records, struct buf *warnings);

/* Checks the options for a file that is cut into several splits. */
void mr__diagnose_split(const struct format *f, const char *path, struct buf *warnings);

/* Describes a record for which mr__has_broken_quote() is true, and the remedy. */
void mr__explain_broken_quote(struct dialect d, struct slice record, struct buf *why);

/* Describes the fault CSV_TEXT_AFTER_QUOTE of a scan that started at `offset` of the stream. */
void mr__explain_text_after_quote(const struct source *s, const struct csv_scan *scan, uint64_t offset,
                                  struct buf *why);

#endif
