/* fields.c - see fields.h. */
#include "mr/input/fields.h"

#include "mr/util.h"

static size_t find_from(struct slice text, size_t at, uint8_t byte) { return at + mr__find(mr__after(text, at), byte); }

/* Returns the offset of the quote that closes the one at `open`, or text.n. */
static size_t closing_quote(struct slice text, size_t open)
{
    size_t at = find_from(text, open + 1, '"');
    while (at + 1 < text.n && text.p[at + 1] == '"') at = find_from(text, at + 2, '"');
    return at;
}

size_t mr__csv_record_end(struct slice text, uint8_t separator)
{
    size_t end = mr__find(text, '\n');
    for (size_t at = 0; (at = find_from(slice_of(text.p, end), at, '"')) < end; at++) {
        if (at > 0 && text.p[at - 1] != separator) continue;
        at = closing_quote(text, at);
        if (at == text.n) return MR_CSV_UNCLOSED;
        if (at > end) end = find_from(text, at, '\n');
    }
    return end;
}

static size_t field_end(struct dialect d, struct slice record, size_t start)
{
    bool quoted = d.csv && start < record.n && record.p[start] == '"';
    return find_from(record, quoted ? closing_quote(record, start) : start, d.separator);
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
        size_t close = closing_quote(fields, at);
        for (at++; at < close; at += fields.p[at] == '"' ? 2 : 1) put_u8(space, fields.p[at]);
    }
    return buf_slice(space);
}
