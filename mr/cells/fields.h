/* fields.h - finds the records and fields of delimited text in place.
 *
 * CSV follows RFC 4180. As in spreadsheets, a quote opens a quoted field only at the start of a field. */
#ifndef QFS_MR_CELLS_FIELDS_H
#define QFS_MR_CELLS_FIELDS_H

#include "base/base.h"

struct dialect {
    uint8_t separator;
    bool csv;        /* fields may be quoted */
    uint8_t escape;  /* inside quotes, it makes a quote or itself data; 0: none */
    bool blanks;     /* a TAB may also border a quoted field */
    uint8_t comment; /* a record that starts with it has no fields, and ends with its line; 0: none */
};

static inline bool mr__borders_field(struct dialect d, uint8_t byte)
{
    return byte == d.separator || (d.blanks && byte == '\t');
}

static inline bool mr__starts_comment(struct dialect d, struct slice text)
{
    return d.comment && text.n && text.p[0] == d.comment;
}

#define MR_TABS        ((struct dialect){.separator = '\t'})
#define MR_QUOTED_TABS ((struct dialect){.separator = '\t', .csv = true})
#define MR_COMMAS      ((struct dialect){.separator = ',', .csv = true})

/* Returns the offset of the quote that closes the one at `open`, or text.n. */
size_t mr__closing_quote(struct dialect d, struct slice text, size_t open);

/* Spaces separate the fields of a log, whose lines may be cut off. A quote that does not enclose a valid field then
 * makes its line a bad record, instead of breaking the rest of the file. */
static inline bool mr__is_log(struct dialect d) { return d.csv && d.separator == ' '; }
/* Returns true for such a quote. `close` is the result of mr__closing_quote(). */
bool mr__quote_is_broken(struct dialect d, struct slice text, size_t open, size_t close);
bool mr__has_broken_quote(struct dialect d, struct slice record);

/* Returns the offset of the LF that ends the first CSV record, text.n if there is no such LF, or MR_CSV_UNCLOSED if
 * the text ends inside a quoted field and is no log. */
#define MR_CSV_UNCLOSED SIZE_MAX
size_t mr__csv_record_end(struct dialect d, struct slice text);

/* Returns the length of the first `count` fields without the separator after them; record.n if there are no more. */
size_t mr__fields_length(struct dialect d, struct slice record, uint32_t count);

size_t mr__fields_count(struct dialect d, struct slice record);

/* Returns the number of fields without the empty ones at the end. */
size_t mr__fields_filled(struct dialect d, struct slice record);

/* Returns true if there are several fields and all are empty, which is how a spreadsheet saves an empty row. */
bool mr__fields_are_empty(struct dialect d, struct slice record);

/* Returns the offset of the first quoted field that is cut if `lines` are divided at every separator, or lines.n. Only
 * the first `last` fields of a line count, but with `multiline` also any that ends in a later line. */
size_t mr__fields_find_cut(uint8_t separator, struct slice lines, uint32_t last, bool multiline);

/* Returns one or more whole fields without their CSV quoting. The result is `fields` itself or lies in `space`. */
struct slice mr__fields_unquote(struct dialect d, struct slice fields, struct buf *space);

/* Takes the first field off `record`, as it is written. */
struct slice mr__fields_next(struct dialect d, struct slice *record);
/* Takes the first field off `record`, and returns it without its quotes. `*more` says whether a separator followed. */
struct slice mr__fields_take(struct dialect d, struct slice *record, bool *more, struct buf *space);

/* Returns a field, from 1, without its quotes. It is empty if the record ends before it. */
struct slice mr__fields_at(struct dialect d, struct slice record, uint32_t field, struct buf *space);

/* Returns `first` and up to `count` fields of `rest`, without their quotes and with spaces between. It lies in `space`.
 */
struct slice mr__fields_join(struct dialect d, struct slice first, struct slice rest, uint32_t count,
                             struct buf *space);

/* Appends a field in quotes, with the quotes inside it doubled. `prefix` becomes the start of its text. */
void mr__put_quoted(struct dialect d, const char *prefix, struct slice text, struct buf *out);

/* Appends a field of a row that TABs divide. With `quotes`, it is quoted if it starts with a quote or has a TAB, CR or
 * LF. Returns false if it needs quotes and may have none. */
bool mr__put_between_tabs(struct buf *out, struct slice value, bool quotes);

/* Appends a record with another separator. Returns false if a field has that separator and cannot be quoted. */
bool mr__fields_convert(struct dialect from, struct slice record, uint8_t separator, struct buf *out);

/* blanks.c divides records at runs of spaces and TABs, as awk does. The separator of the dialect must be a space. */

/* Appends the fields of a record with one space between them, and returns their number. */
size_t mr__blanks_squeeze(struct dialect d, struct slice record, struct buf *out);

/* Returns the offset of the first line in which a further space moves one of the first `fields`, or lines.n. */
size_t mr__blanks_find_run(struct dialect d, struct slice lines, uint32_t fields);

#endif
