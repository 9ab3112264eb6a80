/* scan.h - finds the records and fields of delimited text with vector instructions, 64 bytes at a time.
 *
 * A mask of the quoted bytes tells which separators and line ends count. The mask is right as long as each quote
 * borders a field or is doubled. For other text, both functions stop, and the plain reader of fields.h decides. */
#ifndef QFS_MR_CELLS_SCAN_H
#define QFS_MR_CELLS_SCAN_H

#include "mr/cells/fields.h"

#define MR_ROW_FIELDS_MAX 1024U
#define MR_ROW_MARGIN     64U /* So many bytes must follow a row. */

struct mr_row {
    size_t fields;
    size_t length;                        /* with the line end */
    bool has_quotes;                      /* some byte is a quote */
    bool is_ascii;                        /* Apart from the separators and its line end, it has only printable ASCII. */
    size_t starts[MR_ROW_FIELDS_MAX + 1]; /* A field ends one byte before the next start. */
};

static inline bool mr__can_scan(struct dialect d)
{
    return d.separator && d.separator != '"' && d.separator != '\r' && d.separator != '\n';
}

/* Scans the first record of `text`, which ends in LF or CRLF. It declines, by returning false, a record with an
 * irregular quote, near the end of the text, or with about MR_ROW_FIELDS_MAX fields. */
bool mr__scan_row(struct dialect d, struct slice text, struct mr_row *row);

/* Returns the length of some leading records of CSV that are valid and have no lone CR. Sets `quotes_line_end` if one
 * of them may have a LF in a field. */
size_t mr__scan_records(struct dialect d, struct slice text, bool *quotes_line_end);

/* Returns false only if the record has no `mark`, and no point with a digit three bytes after it. */
bool mr__may_have_groups(struct slice record, uint8_t mark);

/* Returns the offset of the next `name` that may end a cell, or text.n. It ignores the bit in which the cases of ASCII
 * and Latin-1 letters differ. The name is not empty. */
size_t mr__find_name(struct slice text, size_t at, struct slice name, uint8_t separator);

/* Returns a field, from 0, with its quotes. */
static inline struct slice mr__row_field(const struct mr_row *row, struct slice text, size_t index)
{
    return slice_of(text.p + row->starts[index], row->starts[index + 1] - row->starts[index] - 1);
}

/* Returns the record without its line end. */
static inline struct slice mr__row_record(const struct mr_row *row, struct slice text)
{
    return slice_of(text.p, row->starts[row->fields] - 1);
}

/* Copies a part of a scanned row, and returns the end of the copy. It may overwrite MR_ROW_MARGIN bytes after that. */
static inline uint8_t *mr__row_copy(uint8_t *to, struct slice part)
{
    const size_t step = 16;
    size_t at = 0;
    do memcpy(to + at, part.p + at, step);
    while ((at += step) < part.n);
    return to + part.n;
}

#endif
