/* fields.c - see fields.h. */
#include "mr/cells/fields.h"

#include "mr/util.h"

static size_t find_from(struct slice text, size_t at, uint8_t byte)
{
    return at + mr__find(slice_after(text, at), byte);
}

static bool is_escaped(struct dialect d, struct slice text, size_t open, size_t quote)
{
    size_t escapes = 0;
    while (d.escape && quote - escapes - 1 > open && text.p[quote - escapes - 1] == d.escape) escapes++;
    return escapes % 2;
}

size_t mr__closing_quote(struct dialect d, struct slice text, size_t open)
{
    size_t at = open + 1;
    for (; (at = find_from(text, at, '"')) < text.n; at++) {
        if (is_escaped(d, text, open, at)) continue;
        if (at + 1 == text.n || text.p[at + 1] != '"') break;
        at++;
    }
    return at;
}

/* A quote at the start of a field in a later line opens that field. */
bool mr__quote_is_broken(struct dialect d, struct slice text, size_t open, size_t close)
{
    if (close == text.n) return true;
    uint8_t before = text.p[close - 1], after = close + 1 < text.n ? text.p[close + 1] : '\n';
    if (!mr__borders_field(d, after) && after != '\n' && after != '\r') return true;
    return mr__borders_field(d, before) && find_from(slice_of(text.p, close), open, '\n') < close;
}

bool mr__has_broken_quote(struct dialect d, struct slice record)
{
    for (size_t at = 0; (at = find_from(record, at, '"')) < record.n; at++) {
        if (at > 0 && !mr__borders_field(d, record.p[at - 1])) continue;
        size_t open = at;
        at = mr__closing_quote(d, record, open);
        if (mr__quote_is_broken(d, record, open, at)) return true;
    }
    return false;
}

size_t mr__csv_record_end(struct dialect d, struct slice text)
{
    size_t end = mr__find(text, '\n');
    if (mr__starts_comment(d, text)) return end;
    for (size_t at = 0; (at = find_from(slice_of(text.p, end), at, '"')) < end; at++) {
        if (at > 0 && !mr__borders_field(d, text.p[at - 1])) continue;
        size_t open = at;
        at = mr__closing_quote(d, text, open);
        if (mr__is_log(d) && mr__quote_is_broken(d, text, open, at)) return end;
        if (at == text.n) return MR_CSV_UNCLOSED;
        if (at > end) end = find_from(text, at, '\n');
    }
    return end;
}

static inline __attribute__((always_inline)) size_t field_end(struct dialect d, struct slice record, size_t start)
{
    bool quoted = d.csv && start < record.n && record.p[start] == '"';
    return find_from(record, quoted ? mr__closing_quote(d, record, start) : start, d.separator);
}

size_t mr__fields_length(struct dialect d, struct slice record, uint32_t count)
{
    size_t end = field_end(d, record, 0);
    for (uint32_t i = 1; i < count && end < record.n; i++) end = field_end(d, record, end + 1);
    return end;
}

size_t mr__fields_count(struct dialect d, struct slice record)
{
    size_t count = 1;
    for (size_t end = field_end(d, record, 0); end < record.n; count++) end = field_end(d, record, end + 1);
    return count;
}

size_t mr__fields_filled(struct dialect d, struct slice record)
{
    while (record.n && (record.p[record.n - 1] == d.separator || record.p[record.n - 1] == ' ')) record.n--;
    return record.n ? mr__fields_count(d, record) : 0;
}

bool mr__fields_are_empty(struct dialect d, struct slice record)
{
    for (size_t at = 0, fields = 1;; fields++) {
        if (d.csv && at + 1 < record.n && record.p[at] == '"' && record.p[at + 1] == '"') at += 2;
        if (at == record.n) return fields > 1;
        if (record.p[at++] != d.separator) return false;
    }
}

static bool starts_field(uint8_t separator, struct slice lines, size_t at)
{
    while (at && separator != ' ' && lines.p[at - 1] == ' ') at--;
    return at == 0 || lines.p[at - 1] == separator || lines.p[at - 1] == '\n';
}

/* `rest` starts with the field's opening quote. */
static size_t find_close(uint8_t separator, struct slice rest)
{
    struct dialect d = {.separator = separator};
    size_t close = mr__closing_quote(d, rest, 0);
    if (close == rest.n || rest.p[close - 1] != '\\') return close;
    d.escape = '\\';
    size_t later = mr__closing_quote(d, rest, 0);
    return later < rest.n ? later : close;
}

/* Returns the length of a leading "text" without a separator, quote or escape in it, or 0. Most quoted fields are so.
 */
static size_t plain_quoted_length(uint8_t separator, struct slice rest)
{
    size_t at = 1;
    while (at < rest.n && rest.p[at] != '"' && rest.p[at] != separator) at++;
    if (at == rest.n || rest.p[at] != '"' || rest.p[at - 1] == '\\') return 0;
    return at + 1 == rest.n || rest.p[at + 1] == separator ? at + 1 : 0;
}

size_t mr__fields_find_cut(uint8_t separator, struct slice lines, uint32_t last, bool multiline)
{
    struct dialect d = {.separator = separator};
    size_t end = 0, used = 0; /* of the current line, and of its first `last` fields */
    for (size_t at = 0; at < lines.n && (at = find_from(lines, at, '"')) < lines.n;) {
        if (at >= end) {
            const uint8_t *lf = memrchr(lines.p + end, '\n', at - end);
            size_t start = lf ? (size_t)(lf - lines.p) + 1 : 0;
            end = find_from(lines, at, '\n');
            used = last ? start + mr__fields_length(d, slice_sub(lines, start, end - start), last) : start;
        }
        struct slice rest = slice_sub(lines, at, end - at);
        size_t plain = plain_quoted_length(separator, rest);
        if (!plain && starts_field(separator, lines, at)) {
            size_t close = find_close(separator, rest);
            if (close < rest.n ? at < used && mr__find(rest, separator) < close
                               : multiline && !mr__quote_is_broken(d, lines, at, mr__closing_quote(d, lines, at)))
                return at;
        }
        at += (plain ? plain : mr__find(rest, separator)) + 1;
    }
    return lines.n;
}

struct slice mr__fields_unquote(struct dialect d, struct slice fields, struct buf *space)
{
    if (!d.csv || mr__find(fields, '"') == fields.n) return fields;
    buf_clear(space);
    buf_reserve(space, fields.n);
    for (size_t at = 0; at < fields.n; at++) {
        if (fields.p[at] != '"' || (at > 0 && fields.p[at - 1] != d.separator)) {
            put_u8(space, fields.p[at]);
            continue;
        }
        size_t close = mr__closing_quote(d, fields, at);
        for (at++; at < close; at++) {
            bool escapes = d.escape && fields.p[at] == d.escape && at + 1 < close &&
                           (fields.p[at + 1] == '"' || fields.p[at + 1] == d.escape);
            at += escapes || fields.p[at] == '"';
            put_u8(space, fields.p[at]);
        }
    }
    return buf_slice(space);
}

struct slice mr__fields_next(struct dialect d, struct slice *record)
{
    struct slice field = slice_of(record->p, field_end(d, *record, 0));
    *record = slice_after(*record, min_u64(field.n + 1, record->n));
    return field;
}

struct slice mr__fields_take(struct dialect d, struct slice *record, bool *more, struct buf *space)
{
    size_t length = record->n;
    struct slice field = mr__fields_next(d, record);
    *more = field.n < length;
    return mr__fields_unquote(d, field, space);
}

struct slice mr__fields_at(struct dialect d, struct slice record, uint32_t field, struct buf *space)
{
    size_t start = field > 1 ? mr__fields_length(d, record, field - 1) + 1 : 0;
    if (start >= record.n) return slice_str("");
    return mr__fields_unquote(d, slice_sub(record, start, field_end(d, record, start) - start), space);
}

struct slice mr__fields_join(struct dialect d, struct slice first, struct slice rest, uint32_t count, struct buf *space)
{
    SCOPED_BUF unquoted = {0};
    buf_clear(space);
    put_bytes(space, first);
    for (bool more = rest.n; more && count; count--) {
        put_u8(space, ' ');
        put_bytes(space, mr__fields_take(d, &rest, &more, &unquoted));
    }
    return buf_slice(space);
}

void mr__put_quoted(struct dialect d, const char *prefix, struct slice text, struct buf *out)
{
    put_u8(out, '"');
    put_bytes(out, slice_str(prefix));
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] == '"' || (d.escape && text.p[i] == d.escape)) put_u8(out, text.p[i]);
        put_u8(out, text.p[i]);
    }
    put_u8(out, '"');
}

/* Most cells are short, and one loop then costs less than the searches. */
bool mr__put_between_tabs(struct buf *out, struct slice value, bool quotes)
{
    if (value.n == 0) return true;
    uint8_t *to = buf_extend(out, value.n);
    size_t plain = 0;
    for (; plain < value.n && value.p[plain] > '"'; plain++) to[plain] = value.p[plain];
    if (plain == value.n) return true;
    out->n -= value.n;
    bool has_break = mr__find(value, '\t') < value.n || mr__find(value, '\n') < value.n;
    if (!quotes || !(has_break || mr__find(value, '\r') < value.n || (value.n && value.p[0] == '"'))) {
        put_bytes(out, value);
        return !has_break;
    }
    mr__put_quoted(MR_TABS, "", value, out);
    return true;
}

bool mr__fields_convert(struct dialect from, struct slice record, uint8_t separator, struct buf *out)
{
    for (size_t start = 0, end; start <= record.n; start = end + 1) {
        end = field_end(from, record, start);
        struct slice field = slice_sub(record, start, end - start);
        bool quoted = from.csv && field.n && field.p[0] == '"';
        if (start) put_u8(out, separator);
        if (quoted || mr__find(field, separator) == field.n)
            put_bytes(out, field);
        else if (from.csv)
            mr__put_quoted(from, "", field, out);
        else
            return false;
    }
    return true;
}
