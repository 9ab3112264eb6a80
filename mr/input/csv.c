/* csv.c - see csv.h. */
#include "mr/input/csv.h"

#include "mr/cells/scan.h"
#include "mr/util.h"

static size_t find(const struct csv_scan *s, size_t from, size_t to, uint8_t byte)
{
    return from + mr__find(slice_of(s->text + from, to - from), byte);
}

/* Returns the offset of the next quote that starts a field, or the length. Replaces the lone CRs before it. */
static size_t opening_quote(struct csv_scan *s, size_t at)
{
    for (;; at++) {
        size_t quote = find(s, at, s->length, '"');
        for (; s->lone_cr && (at = find(s, at, quote, '\r')) < quote; at++)
            if (at + 1 < s->length ? s->text[at + 1] != '\n' : s->at_end) s->text[at] = '\n';
        at = quote;
        if (at == 0 || at == s->length || mr__borders_field(s->dialect, s->text[at - 1]) || s->text[at - 1] == '\n')
            return at;
    }
}

static bool ends_field(const struct csv_scan *s, size_t at)
{
    if (at == s->length || mr__borders_field(s->dialect, s->text[at]) || s->text[at] == '\n') return true;
    return s->text[at] == '\r' && (s->lone_cr || at + 1 == s->length || s->text[at + 1] == '\n');
}

static bool is_broken(const struct csv_scan *s)
{
    return mr__is_log(s->dialect) && (s->closed < s->length || s->at_end) &&
           mr__quote_is_broken(s->dialect, slice_of(s->text, s->length), s->opened, s->closed);
}

/* The vector scan would take the quotes of a comment for those of fields. */
static struct slice before_comments(struct dialect d, struct slice text)
{
    const uint8_t *lf = d.comment && text.n ? memmem(text.p, text.n, (uint8_t[]){'\n', d.comment}, 2) : NULL;
    return slice_of(text.p, mr__starts_comment(d, text) ? 0 : lf ? (size_t)(lf - text.p) : text.n);
}

size_t mr__csv_scan(struct csv_scan *s)
{
    struct slice own = before_comments(s->dialect, slice_of(s->text, min_u64(s->length, s->limit - 1)));
    size_t complete = mr__can_scan(s->dialect) ? mr__scan_records(s->dialect, own, &s->quotes_line_end) : 0,
           next_lf = 0;
    s->fault = CSV_VALID;
    for (size_t at = complete; s->length; at = s->closed + 1) {
        s->opened = opening_quote(s, at);
        size_t last_line = max_u64(at, s->limit - 1);
        size_t end = last_line < s->opened ? find(s, last_line, s->opened, '\n') : s->opened;
        if (end < s->opened) return end + 1;
        const uint8_t *lf =
            s->opened == at + 1 && s->text[at] != '\n' ? NULL : memrchr(s->text + at, '\n', s->opened - at);
        if (lf) complete = (size_t)(lf - s->text) + 1;
        if (s->opened == s->length) return s->at_end ? s->length : complete;
        s->closed = s->opened;
        if (mr__starts_comment(s->dialect, slice_of(s->text + complete, 1))) continue;
        s->closed = mr__closing_quote(s->dialect, slice_of(s->text, s->length), s->opened);
        if (next_lf <= s->opened) next_lf = find(s, s->opened, s->length, '\n');
        if (is_broken(s)) {
            s->has_broken_quote = true;
            s->closed = next_lf - 1;
            continue;
        }
        s->quotes_line_end |= next_lf < s->closed;
        if (s->closed == s->length) {
            if (s->at_end) s->fault = CSV_UNCLOSED;
            break;
        }
        if (!ends_field(s, s->closed + 1)) {
            s->fault = CSV_TEXT_AFTER_QUOTE;
            break;
        }
    }
    return complete;
}
