/* layout.c - see layout.h. */
#include "mr/job/layout.h"

#include <strings.h>

#include "mr/cells/fields.h"
#include "mr/job/columns.h"
#include "mr/job/warning.h"
#include "mr/job/query.h"
#include "mr/util.h"

#define SEPARATORS_MAX 3U
#define LINES_MAX      1000U /* The header is one of these first lines. */
#define RIVAL_LINES    20U   /* So many lines below the header are searched for a second one. */

/* A line, divided at one separator. */
struct reading {
    struct layout layout;
    struct slice text;
    struct name_count names;
    size_t fields, cells;  /* A cell is a field that is not empty. */
    uint32_t widest_above; /* the line above with the most cells */
    size_t cells_above;
};

/* The lines of the text under one separator. They differ where quotes enclose a line end. */
struct walk {
    struct dialect dialect;
    size_t at;
    uint32_t widest;
    size_t widest_cells;
};

struct search {
    const struct format *format;
    struct slice text;
    bool whole;
    bool reads_comments; /* a line that starts with # may be the header */
    struct walk walks[SEPARATORS_MAX];
    size_t walks_n;
    struct reading *best, *rival; /* There is none if its line is 0. */
};

static struct name_count count_names(const struct format *f, struct dialect d, struct slice header)
{
    struct name_count count = {0};
    if (f->table.columns) mr__columns_count(d, f->table.columns, header, &count);
    if (mr__filters(f)) mr__columns_count(d, f->table.query->tested, header, &count);
    for (uint32_t i = 0; i < f->order.keys_n; i++) {
        struct named_key key;
        const char *text = f->table.key_texts[i];
        if (!text || mr__sort_key_parse(text, &(struct sort_key){0}, NULL) == 0) continue;
        bool exact = mr__key_named(d, header, text, false, &key);
        count.wanted++;
        count.exact += exact;
        count.found += exact || mr__key_named(d, header, text, true, &key);
    }
    return count;
}

bool mr__layout_applies(const struct format *f)
{
    return f->text.header && f->table.layout.finds_header && count_names(f, MR_TABS, slice_str("")).wanted;
}

static uint8_t usual_separator(const struct format *f)
{
    if (!f->table.layout.finds_separator) return f->separator;
    return f->input == MR_IN_CSV ? ',' : '\t';
}

static struct dialect dialect_with(const struct format *f, uint8_t separator)
{
    struct dialect d = mr__record_dialect(f);
    d.separator = separator;
    return d;
}

/* Takes the record at w->at. Returns false if the text ends before the record does. */
static bool next_record(const struct search *s, struct walk *w, bool quotes, struct slice *record)
{
    struct slice rest = slice_after(s->text, w->at);
    size_t n = quotes && w->dialect.csv ? mr__csv_record_end(w->dialect, rest) : mr__find(rest, '\n');
    w->at += n < rest.n ? n + 1 : rest.n;
    if (n > rest.n || (n == rest.n && !s->whole)) return false;
    *record = slice_of(rest.p, n && rest.p[n - 1] == '\r' && !s->format->text.untouched ? n - 1 : n);
    return true;
}

static size_t count_cells(struct dialect d, struct slice record)
{
    size_t cells = 0;
    while (record.n) {
        struct slice field = mr__fields_next(d, &record);
        cells += text_trim(field).n && !(d.csv && slice_eq(field, slice_str("\"\"")));
    }
    return cells;
}

static bool fits(const struct reading *r) { return r->layout.line && r->names.found == r->names.wanted; }

/* A row of data may hold a name in another case, as the state ID does below the column id. */
static bool is_rival(const struct reading *best, const struct reading *r)
{
    if (!fits(r)) return false;
    if (r->layout.line == best->layout.line) return r->fields > 1 || best->fields > 1;
    return r->layout.separator != best->layout.separator || r->fields != best->fields ||
           r->names.exact >= best->names.exact;
}

static bool starts_comment(const struct search *s, size_t at)
{
    return mr__starts_comment(mr__record_dialect(s->format), slice_after(s->text, at));
}

static void consider(struct search *s, struct walk *w, uint32_t line)
{
    struct reading r = {.layout = {.separator = w->dialect.separator, .line = line, .start = w->at},
                        .widest_above = w->widest,
                        .cells_above = w->widest_cells};
    bool comment = starts_comment(s, w->at) || (s->text.p[w->at] == '#' && !s->reads_comments);
    if (!next_record(s, w, !comment, &r.text) || comment) return;
    r.layout.end = w->at;
    r.names = count_names(s->format, w->dialect, r.text);
    r.fields = mr__fields_count(w->dialect, r.text);
    r.cells = count_cells(w->dialect, r.text);
    if (r.cells > w->widest_cells && r.text.p[0] != '#') {
        w->widest = line;
        w->widest_cells = r.cells;
    }
    if (fits(s->best)) {
        if (!s->rival->layout.line && is_rival(s->best, &r)) *s->rival = r;
    } else if (r.names.found > s->best->names.found) {
        *s->best = r;
    }
}

/* Returns the character of a first line such as sep=; or 0. A spreadsheet that saves it again pads or quotes it. */
static uint8_t declared_separator(struct slice line)
{
    size_t at = line.n && line.p[0] == '"', prefix = strlen("sep=");
    if (line.n <= at + prefix || strncasecmp((const char *)line.p + at, "sep=", prefix) != 0) return 0;
    uint8_t separator = line.p[at + prefix];
    for (at += prefix + 1; at < line.n; at++)
        if (line.p[at] != separator && !strchr("\",;\t\r ", line.p[at])) return 0;
    return strchr("\"\r", separator) ? 0 : separator;
}

static void add_walk(struct search *s, uint8_t separator, size_t at)
{
    bool known = s->walks_n && s->walks[0].dialect.separator == separator;
    if (known || separator == s->format->table.escape) return;
    check(s->walks_n < SEPARATORS_MAX);
    s->walks[s->walks_n++] = (struct walk){.dialect = dialect_with(s->format, separator), .at = at};
}

static void search_lines(struct search *s)
{
    struct slice first = slice_of(s->text.p, mr__find(s->text, '\n'));
    uint8_t declared = declared_separator(first);
    bool finds = s->format->table.layout.finds_separator;
    s->walks_n = 0;
    add_walk(s, finds && declared ? declared : usual_separator(s->format), declared ? first.n + 1 : 0);
    for (const char *other = ",;\t"; finds && !declared && *other; other++) add_walk(s, (uint8_t)*other, 0);
    size_t at = 0;
    for (uint32_t line = 1; at < s->text.n; line++) {
        if (line > (fits(s->best) ? s->best->layout.line + RIVAL_LINES : LINES_MAX)) break;
        for (size_t i = 0; i < s->walks_n; i++)
            if (s->walks[i].at == at) consider(s, &s->walks[i], line);
        at += mr__find(slice_after(s->text, at), '\n') + 1;
    }
}

static int refuse_doubt(const struct search *s, const char *path, struct buf *why)
{
    const struct layout *best = &s->best->layout, *rival = &s->rival->layout;
    if (rival->line == best->line)
        buf_printf(why,
                   "%s has two readings: its header '%s' has the named columns with the separator '%s' and with '%s'; "
                   "choose one with --field-separator",
                   path, text_show(s->best->text).text, text_show(slice_of(&best->separator, 1)).text,
                   text_show(slice_of(&rival->separator, 1)).text);
    else if (rival->line)
        buf_printf(
            why,
            "%s has two readings: line %u, '%s', and line %u, '%s', both have the named columns; make the header "
            "the first line, and write the names as it does",
            path, best->line, text_show(s->best->text).text, rival->line, text_show(s->rival->text).text);
    else
        buf_printf(why,
                   "%s has two readings: line %u, '%s', has the named columns, but line %u above it has as many cells "
                   "and may belong to the table; check the names, or remove the lines above the header",
                   path, best->line, text_show(s->best->text).text, s->best->widest_above);
    return -EINVAL;
}

/* A title or a comment may have the names by chance, above all if the job names only one column. */
static void search_below_title(struct search *s, uint8_t separator)
{
    struct walk w = {.dialect = dialect_with(s->format, separator), .at = s->best->layout.end};
    bool is_comment = s->text.p[0] == '#';
    struct slice text;
    for (uint32_t line = 2; line <= RIVAL_LINES + 1 && w.at < s->text.n && !s->rival->layout.line; line++) {
        bool is_skipped = starts_comment(s, w.at);
        if (!next_record(s, &w, true, &text)) return;
        if (is_skipped) continue;
        if (is_comment ? slice_eq(text, s->best->text) : count_cells(w.dialect, text) <= s->best->cells) continue;
        struct name_count names = count_names(s->format, w.dialect, text);
        if (names.exact == names.wanted) *s->rival = (struct reading){.layout.line = line, .text = text};
    }
}

static int accept_first_line(struct search *s, const char *path, struct buf *why)
{
    const struct format *f = s->format;
    bool finds = f->table.layout.finds_separator;
    s->best->cells = count_cells(dialect_with(f, usual_separator(f)), s->best->text);
    search_below_title(s, usual_separator(f));
    for (const char *other = ",;\t"; finds && *other; other++)
        if ((uint8_t)*other != usual_separator(f)) search_below_title(s, (uint8_t)*other);
    return s->rival->layout.line ? refuse_doubt(s, path, why) : 1;
}

/* Only a sep= line changes the separator, because the user has counted the columns with the usual one. */
static void find_without_names(const struct search *s, struct layout *out)
{
    const struct format *f = s->format;
    struct slice first = slice_of(s->text.p, mr__find(s->text, '\n')), record;
    uint8_t declared = first.n < s->text.n ? declared_separator(first) : 0;
    *out = (struct layout){.separator = f->separator};
    if (f->chain.exact_csv || f->text.untouched || f->record_lines) return;
    if (f->table.layout.finds_separator && declared && declared != f->table.escape) {
        out->separator = declared;
        out->other_separator = declared != usual_separator(f);
    }
    struct walk w = {.dialect = dialect_with(f, out->separator), .at = declared ? first.n + 1 : 0};
    for (uint32_t line = declared ? 2 : 1; w.at < s->text.n || line == 2; line++) {
        out->line = line > 1 ? line : 0;
        out->start = out->end = w.at;
        bool is_comment = starts_comment(s, w.at);
        if (!next_record(s, &w, false, &record) || (!is_comment && count_cells(w.dialect, record))) break;
    }
}

/* ---- the result ---- */

int mr__layout_find(const struct format *f, const char *path, struct slice text, bool whole, struct layout *out,
                    struct buf *why)
{
    struct reading best = {0}, rival = {0};
    struct search s = {.format = f, .text = text, .whole = whole, .best = &best, .rival = &rival};
    struct walk first = {.dialect = dialect_with(f, usual_separator(f))};
    struct slice record = {0};
    bool complete = next_record(&s, &first, true, &record);
    struct name_count names = count_names(f, first.dialect, record);
    if (names.wanted == 0) {
        find_without_names(&s, out);
        return 1;
    }
    *out = (struct layout){.separator = first.dialect.separator, .line = 1, .end = first.at};
    if (f->chain.exact_csv || f->chain.exact_lines) return 1; /* The job before has written the header first. */
    if (names.exact == names.wanted && !starts_comment(&s, 0)) {
        *s.best = (struct reading){.layout = *out, .text = record};
        return accept_first_line(&s, path, why);
    }
    if (!complete && !whole && mr__find(text, '\n') == text.n) return 0;
    search_lines(&s);
    s.reads_comments = true;
    if (!fits(s.best) && mr__find(text, '#') < text.n) search_lines(&s);
    if (!s.best->layout.line) return 0;
    if (fits(s.best) && (s.rival->layout.line || s.best->cells_above >= s.best->cells))
        return refuse_doubt(&s, path, why);
    *out = s.best->layout;
    out->other_separator = out->separator != first.dialect.separator;
    out->other_case = s.best->names.exact < s.best->names.found;
    return fits(s.best);
}

/* ---- the rows below the header ---- */

bool mr__layout_uses_names(const struct format *f)
{
    return !f->record_lines && count_names(f, MR_TABS, slice_str("")).wanted;
}

/* Returns the fields of a row if none of the first ones matches the header, and otherwise 0. It prefers a row that has
 * one field less. */
static size_t find_other_width(const struct format *f, struct slice header, struct slice text, bool whole)
{
    struct search s = {.format = f, .text = text, .whole = whole};
    struct walk w = {.dialect = mr__record_dialect(f)};
    size_t width = mr__fields_count(w.dialect, header), named = mr__fields_filled(w.dialect, header), other = 0;
    SCOPED_BUF squeezed = {0};
    struct slice row;
    for (uint32_t rows = 0; rows < RIVAL_LINES && w.at < text.n && next_record(&s, &w, true, &row);) {
        if (text_trim(row).n == 0 || (row.p[0] == '#' && header.p[0] == '#')) continue;
        row = mr__squeezed(f, row, &squeezed);
        size_t fields = mr__fields_count(w.dialect, row);
        if (fields >= named && mr__fields_filled(w.dialect, row) <= width) return 0;
        if (rows++ == 0 || fields + 1 == named) other = fields;
    }
    return other;
}

/* Logs announce their columns with a word such as #fields, which would give each name the number of the next column. */
int mr__layout_check_rows(const struct format *f, const char *path, struct slice header, struct slice text, bool whole,
                          struct buf *why)
{
    struct dialect d = mr__input_dialect(f);
    struct format_record line;
    if (!mr__format_record(f, &header, &line) || mr__fields_filled(d, line.text) < 2) return 0;
    size_t fields = find_other_width(f, line.text, text, whole), named = mr__fields_filled(d, line.text);
    if (fields && fields + 1 == named && line.text.p[0] == '#' && count_names(f, d, line.text).found) {
        buf_printf(why,
                   "the header of %s starts with '%s' and has one field more than the rows, so the names may be off by "
                   "one; omit --header, leave out the comments with --where '1!~^#', and give the columns by their "
                   "numbers in the rows",
                   path, text_show(slice_of(line.text.p, mr__fields_length(d, line.text, 1))).text);
        if (mr__divides_at_blanks(f) || f->separator == (d.csv ? ',' : '\t')) return -EINVAL;
        return mr__refuse(why, ", with --field-separator '%s'", text_show(slice_of(&f->separator, 1)).text);
    }
    return 0;
}

/* ---- warnings ---- */

void mr__layout_report(const struct layout *layout, const char *path, struct buf *warnings)
{
    if (layout->other_separator)
        mr__warn(warnings, "%s is assumed to have the separator '%s'", path,
                 text_show(slice_of(&layout->separator, 1)).text);
    if (layout->line > 1)
        mr__warn(warnings, "%s is assumed to have its header on line %u; the text above it is skipped", path,
                 layout->line);
    if (layout->other_case)
        mr__warn(warnings, "%s is assumed to have the named columns, although their letter case differs", path);
}
