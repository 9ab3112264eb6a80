/* diagnose.c - see diagnose.h. */
#include "mr/input/diagnose.h"

#include <ctype.h>
#include <strings.h>

#include "mr/input/decode.h"
#include "mr/job/warning.h"
#include "mr/util.h"

#define BOM_FIRST_BYTE 0xef

static void check_separator(const struct format *f, const char *path, struct slice record, struct buf *warnings)
{
    if (mr__fields_count(mr__input_dialect(f), record) > 1) return;
    for (const char *other = ",;\t|"; *other; other++) {
        if (mr__fields_count((struct dialect){(uint8_t)*other, true, f->table.escape, false}, record) == 1) continue;
        mr__warn(warnings, "the first record of %s has only one field; the file may need --field-separator '%s'", path,
                 text_show(slice_of(other, 1)).text);
        return;
    }
}

static void check_header(const struct format *f, const char *path, struct slice header, struct slice rest,
                         struct buf *warnings)
{
    struct format_record next = {0};
    struct dialect dialect = mr__input_dialect(f);
    while (mr__format_record(f, &rest, &next) && next.text.n == 0) continue;
    struct slice named = header;
    while (named.n && named.p[named.n - 1] == dialect.separator) named.n--;
    size_t columns = mr__fields_count(dialect, named);
    if (named.n == 0 || (columns == 1 && mr__fields_count(dialect, next.text) > 1))
        mr__warn(warnings,
                 "--header takes the first line of %s, '%s', which does not name every column; remove any lines above "
                 "the header",
                 path, text_show(header).text);
}

static bool has_padded_quote(struct dialect dialect, struct slice record)
{
    while (record.n) {
        size_t n = mr__fields_length(dialect, record, 1);
        if (record.p[0] == ' ' && mr__starts_with(text_trim(slice_of(record.p, n)), slice_str("\""))) return true;
        record = slice_after(record, min_u64(n + 1, record.n));
    }
    return false;
}

/* Without --csv-escape, "a\", b" reads as the field a\ and an unquoted one that ends in a quote. */
static bool has_escaped_quote(struct dialect dialect, struct slice record)
{
    for (bool suspect = false; record.n && !dialect.escape;) {
        struct slice field = slice_of(record.p, mr__fields_length(dialect, record, 1));
        bool quoted = field.n && field.p[0] == '"';
        if (suspect && !quoted && mr__find(field, '"') < field.n) return true;
        suspect |= quoted && field.n > 2 && field.p[field.n - 2] == '\\';
        record = slice_after(record, min_u64(field.n + 1, record.n));
    }
    return false;
}

void mr__diagnose_escapes(const struct format *f, const char *path, struct slice records, struct buf *warnings)
{
    if (mr__find(records, '\\') == records.n || !memmem(records.p, records.n, "\\\"", 2)) return;
    for (struct format_record record; mr__format_record(f, &records, &record);) {
        if (!has_escaped_quote(mr__input_dialect(f), record.text)) continue;
        mr__warn(warnings, "%s seems to escape quotes with a backslash; if so, use --csv-escape '\\'", path);
        return;
    }
}

static void check_quotes(const struct format *f, const char *path, struct slice records, struct buf *warnings)
{
    for (struct format_record record; mr__format_record(f, &records, &record);) {
        if (!has_padded_quote(mr__input_dialect(f), record.text)) continue;
        mr__warn(warnings, "%s has a space before a quote in '%s', so that field is read as unquoted; remove the space",
                 path, text_show(record.text).text);
        return;
    }
}

void mr__diagnose_start(const struct format *f, const char *path, struct slice records, struct buf *warnings)
{
    struct format_record first;
    if (mr__find(records, 0) < records.n)
        mr__warn(warnings,
                 "%s contains NUL bytes; use --encoding NAME if it is UTF-16 text (such as UTF-16LE), or --raw-input "
                 "if it is binary",
                 path);
    if (f->input == MR_IN_CSV) check_quotes(f, path, records, warnings);
    if (!mr__format_record(f, &records, &first)) return;
    if (f->input == MR_IN_CSV) check_separator(f, path, first.text, warnings);
    if (f->text.header) check_header(f, path, first.text, records, warnings);
}

static bool is_filler(uint8_t byte, uint8_t separator) { return byte <= ' ' || byte == separator || byte == '"'; }

void mr__diagnose_end(const struct format *f, const char *path, struct slice records, struct buf *warnings)
{
    static const char *const labels[] = {"total", "totals", "grand total", "sum", "summe", "gesamt"};
    while (records.n && is_filler(records.p[records.n - 1], f->separator)) records.n--;
    const uint8_t *lf = records.n ? memrchr(records.p, '\n', records.n) : NULL;
    struct slice row = lf ? slice_after(records, (size_t)(lf - records.p) + 1) : records, cell = row;
    while (cell.n && is_filler(cell.p[0], f->separator)) cell = slice_after(cell, 1);
    cell.n = mr__find(cell, f->separator);
    while (cell.n && (is_filler(cell.p[cell.n - 1], f->separator) || cell.p[cell.n - 1] == ':')) cell.n--;
    for (size_t i = 0; i < sizeof labels / sizeof *labels; i++)
        if (cell.n == strlen(labels[i]) && strncasecmp((const char *)cell.p, labels[i], cell.n) == 0)
            mr__warn(warnings, "%s ends with '%s', which is read as data; remove that row if it holds totals", path,
                     text_show(row).text);
}

void mr__diagnose_repeated_header(const struct format *f, const char *path, struct slice header, struct slice records,
                                  struct buf *warnings)
{
    if (header.n == 0 || mr__fields_count(mr__input_dialect(f), header) == 1) return; /* One name may be a value. */
    const uint8_t *end = records.p + records.n;
    for (const uint8_t *at = records.p; (at = memmem(at, (size_t)(end - at), header.p, header.n)); at += header.n) {
        if (at > records.p && at[-1] != '\n') continue;
        mr__warn(warnings, "%s repeats its header in a row that is read as data; remove that row", path);
        return;
    }
}

static bool has_line_with_bom(struct slice text)
{
    for (size_t at = 0; (at += mr__find(slice_after(text, at), BOM_FIRST_BYTE)) < text.n; at++)
        if ((at == 0 || text.p[at - 1] == '\n') && mr__bom_length(slice_after(text, at))) return true;
    return false;
}

void mr__diagnose_encoding(const char *path, struct slice records, struct buf *warnings)
{
    if (text_ascii_prefix(records) == records.n) return;
    if (has_line_with_bom(records))
        mr__warn(warnings,
                 "%s has a byte order mark after its start, which is read as data; if it was joined from several "
                 "files, give those as the input",
                 path);
    if (text_valid_prefix(records) < records.n)
        mr__warn(
            warnings,
            "%s is not valid UTF-8; use --encoding NAME (such as latin1 or cp1252, and utf-8,cp1252 if other files are "
            "UTF-8), or --raw-input if it is binary",
            path);
}

bool mr__diagnose_conversion(const struct source *s, struct slice records, struct buf *warnings)
{
    const char *given = s->format->text.encoding;
    struct buf unused = {0};
    if (!s->decoder.encoding || !given || mr__fallback_encoding(given) != given) return true;
    if (text_ascii_prefix(records) == records.n) return false;
    if (mr__source_is_utf8(s, &unused) > 0)
        mr__warn(warnings,
                 "%s is valid UTF-8, so --encoding has probably garbled it; give --encoding utf-8,%s to "
                 "convert only the other files",
                 s->path, given);
    buf_free(&unused);
    return true;
}

static bool borders_cell(uint8_t byte) { return byte == ';' || byte == '"' || byte == '\n' || byte == '\r'; }

bool mr__diagnose_copied_numbers(const struct source *s, struct slice records, struct buf *warnings)
{
    const struct format *f = s->format;
    struct buf bare = {0}, plain = {0};
    unsigned shows = 0;
    bool copies = f->table.join.kind || f->table.csv.cells == CELLS_RECORDS || f->table.csv.cells == CELLS_IDENTITY;
    if (f->separator != ';' || !copies || f->table.layout.numbers == NUMBERS_POINT) return true;
    for (size_t at = 0; shows != MR_SHOWS_BOTH && (at += mr__find(slice_after(records, at), '.')) + 3 < records.n;
         at++) {
        size_t start = at;
        if (!isdigit(records.p[at + 2]) || !isdigit(records.p[at + 3])) continue;
        while (start && !borders_cell(records.p[start - 1])) start--;
        while (at + 1 < records.n && !borders_cell(records.p[at + 1])) at++;
        struct slice cell = slice_sub(records, start, at + 1 - start), number = cell;
        mr__number_take_sign(&number, &bare);
        if (!mr__number_read(NUMBERS_EITHER, &number, &plain, &shows))
            mr__warn(warnings,
                     "%s has semicolons, so the point in '%s' may separate thousands, which the result no "
                     "longer shows; give --decimal-mark to the job that reads it",
                     s->path, text_show(cell).text);
    }
    buf_free(&bare);
    buf_free(&plain);
    return shows == MR_SHOWS_BOTH;
}

void mr__diagnose_grep_prefix(const char *path, struct slice records, struct buf *warnings)
{
    size_t colon = mr__find(records, ':'), end = colon + 1;
    if (!mr__starts_with(records, slice_str("/"))) return;
    while (end < records.n && isdigit(records.p[end])) end++;
    if (end == colon + 1 || end >= records.n || records.p[end] != ':') return;
    mr__warn(warnings,
             "the first column of %s starts with '%s', like the FILE:OFFSET: of grep; to filter a table, use "
             "--where 'COLUMN~REGEX' instead",
             path, text_show(slice_of(records.p, end + 1)).text);
}

void mr__diagnose_split(const struct format *f, const char *path, struct buf *warnings)
{
    const char *suffix = strrchr(path, '.');
    if (!mr__reads_lines(f) || !suffix || strcasecmp(suffix, ".csv") != 0) return;
    mr__warn(warnings, "%s is split at line ends; use --input-format csv to keep quoted fields whole%s", path,
             f->text.header ? "" : ", and --header if its first line names the columns");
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
