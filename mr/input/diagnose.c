/* diagnose.c - see diagnose.h. */
#include "mr/input/diagnose.h"

#include <ctype.h>

#include "mr/cells/date.h"
#include "mr/cells/decode.h"
#include "mr/util.h"

#define TITLE_LINES_MAX 20U

int mr__diagnose_text(const char *path, struct slice records, struct buf *why)
{
    if (mr__find(records, 0) == records.n) return 0;
    return mr__refuse(why, "%s contains NUL bytes; " MR_NUL_ADVICE, path);
}

int mr__diagnose_conversion(const struct source *s, struct slice records, struct buf *why)
{
    const char *given = s->format->text.encoding;
    if (!s->decoder.encoding || !given || mr__fallback_encoding(given) != given) return 1;
    if (text_ascii_prefix(records) == records.n) return 0;
    int is_utf8 = mr__source_is_utf8(s, why);
    if (is_utf8 <= 0) return is_utf8 < 0 ? is_utf8 : 1;
    return mr__refuse(
        why,
        "%s is valid UTF-8, so --encoding would garble it; give --encoding utf-8,%s to convert only the other "
        "files",
        s->path, given);
}

int mr__diagnose_separator(const struct format *f, const char *path, struct slice record, struct buf *why)
{
    if (!f->table.layout.finds_separator || mr__fields_count(mr__input_dialect(f), record) > 1) return 0;
    for (const char *other = ",;\t|"; *other; other++) {
        if (mr__fields_count((struct dialect){.separator = (uint8_t)*other, .csv = true, .escape = f->table.escape},
                             record) == 1)
            continue;
        return mr__refuse(
            why,
            "the first record of %s has only one field; give %s--field-separator '%s', or '%s' if the file has "
            "one column",
            path, f->input == MR_IN_CSV ? "" : "--input-format csv ", text_show(slice_of(other, 1)).text,
            text_show(slice_of(&f->separator, 1)).text);
    }
    return 0;
}

static bool has_value(struct dialect d, struct slice record)
{
    SCOPED_BUF space = {0}, bare = {0};
    bool more = true, found = false;
    while (more && !found) {
        struct slice cell = text_trim(mr__fields_take(d, &record, &more, &space));
        mr__number_take_sign(&cell, &bare);
        found = mr__is_number(cell) || mr__has_date_marks(cell) || mr__looks_like_time(cell);
    }
    return found;
}

/* The real header is much wider than a title. Or it is wider or follows a comment, and has words above values. */
static bool precedes_header(const struct format *f, struct slice first, struct slice records)
{
    struct dialect d = mr__input_dialect(f);
    struct slice above = {0};
    size_t named = max_u64(mr__fields_filled(d, first), 1), rows = 0, cells_above = 0;
    for (struct format_record row; rows < TITLE_LINES_MAX && mr__format_record(f, &records, &row);) {
        size_t cells = mr__fields_filled(d, row.text);
        if (cells == 0) continue;
        if (2 * named <= cells && (rows == 0 || cells == cells_above)) return true;
        bool may_name =
            cells == cells_above && (cells > named || (rows == 1 && mr__starts_with(first, slice_str("#"))));
        if (may_name && !has_value(d, above) && has_value(d, row.text)) return true;
        above = row.text;
        cells_above = cells;
        rows++;
    }
    return false;
}

int mr__diagnose_header(const struct format *f, const char *path, struct slice header, struct slice records,
                        struct buf *why)
{
    if (!precedes_header(f, header, records)) return 0;
    return mr__refuse(
        why,
        "--header takes the first line of %s, '%s', which does not name every column; give the columns by "
        "their names, or remove any lines above the header",
        path, text_show(header).text);
}

static bool has_padded_quote(struct dialect dialect, struct slice record)
{
    while (record.n) {
        struct slice written = mr__fields_next(dialect, &record), field = text_trim(written);
        if (field.n && written.p[0] == ' ' && field.p[0] == '"' && mr__closing_quote(dialect, field, 0) == field.n)
            return true;
    }
    return false;
}

int mr__diagnose_padded_quotes(const struct format *f, const char *path, struct slice records, struct buf *why)
{
    if (!memmem(records.p, records.n, " \"", 2)) return 0;
    for (struct format_record record; mr__format_record(f, &records, &record);) {
        if (!has_padded_quote(mr__input_dialect(f), record.text)) continue;
        return mr__refuse(why, "%s has a space before a quote in '%s', so that field is cut; remove the space", path,
                          text_show(record.text).text);
    }
    return 0;
}

/* Without --csv-escape, "a\", b" reads as the field a\ and an unquoted one that ends in a quote. */
static bool has_escaped_quote(struct dialect dialect, struct slice record)
{
    for (bool suspect = false; record.n && !dialect.escape;) {
        struct slice field = mr__fields_next(dialect, &record);
        bool quoted = field.n && field.p[0] == '"';
        if (suspect && !quoted && mr__find(field, '"') < field.n) return true;
        suspect |= quoted && field.n > 2 && field.p[field.n - 2] == '\\';
    }
    return false;
}

int mr__diagnose_escapes(const struct format *f, const char *path, struct slice records, struct buf *why)
{
    if (mr__find(records, '\\') == records.n || !memmem(records.p, records.n, "\\\"", 2)) return 0;
    for (struct format_record record; mr__format_record(f, &records, &record);) {
        if (!has_escaped_quote(mr__input_dialect(f), record.text)) continue;
        return mr__refuse(why, "%s escapes a quote with a backslash in '%s'; use --csv-escape '\\'", path,
                          text_show(record.text).text);
    }
    return 0;
}

int mr__diagnose_grep_prefix(const char *path, struct slice key, struct buf *why)
{
    size_t colon = mr__find(key, ':'), end = colon + 1;
    if (!mr__starts_with(key, slice_str("/"))) return 0;
    while (end < key.n && isdigit(key.p[end])) end++;
    if (end == colon + 1 || end >= key.n || key.p[end] != ':') return 0;
    return mr__refuse(why,
                      "the first column of %s starts with '%s', like the FILE:OFFSET: of grep; to filter a table, use "
                      "--where 'COLUMN~REGEX' instead",
                      path, text_show(slice_of(key.p, end + 1)).text);
}

void mr__explain_broken_quote(struct dialect d, struct slice record, struct buf *why)
{
    buf_printf(why, "the line is cut off or has a stray quote: '%s'; ", text_show(record).text);
    if (!d.escape && memmem(record.p, record.n, "\\\"", 2))
        buf_printf(why, "it writes \\\" inside quotes, so use --csv-escape '\\'");
    else
        buf_printf(why, "correct it, or use --skip-bad");
}

void mr__explain_text_after_quote(const struct source *s, const struct csv_scan *scan, uint64_t offset, struct buf *why)
{
    struct slice rest = slice_after(slice_of(scan->text, scan->length), scan->closed);
    unsigned long long opened = mr__source_line(s, offset + scan->opened);
    unsigned long long closed = mr__source_line(s, offset + scan->closed);
    buf_printf(why, "%s, line %llu: text follows a closing quote: '%s'; ", s->path, closed,
               text_show(slice_of(rest.p, mr__find(rest, '\n'))).text);
    if (opened != closed) buf_printf(why, "the quote was opened on line %llu and may be a stray one; ", opened);
    buf_printf(why, "write a quote inside quotes as \"\", and check --field-separator");
    if (!scan->dialect.escape) buf_printf(why, "; if the file writes \\\", use --csv-escape '\\'");
}
