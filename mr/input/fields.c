/* fields.c - see fields.h. */
#include "mr/input/fields.h"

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

size_t mr__csv_record_end(struct dialect d, struct slice text)
{
    size_t end = mr__find(text, '\n');
    for (size_t at = 0; (at = find_from(slice_of(text.p, end), at, '"')) < end; at++) {
        if (at > 0 && text.p[at - 1] != d.separator) continue;
        at = mr__closing_quote(d, text, at);
        if (at == text.n) return MR_CSV_UNCLOSED;
        if (at > end) end = find_from(text, at, '\n');
    }
    return end;
}

static size_t field_end(struct dialect d, struct slice record, size_t start)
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
