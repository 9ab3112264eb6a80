/* Compares the vector scanner with a reader that looks at one byte at a time. It needs only scan.c, so that a cross
 * compiler can build it alone. */
#include <stdio.h>
#include <stdlib.h>

#include "mr/cells/scan.h"

#define ROUNDS     20000U
#define TEXT_BYTES 4096U

#define expect(condition)                                                                                              \
    do {                                                                                                               \
        if (!(condition)) fail(#condition);                                                                            \
    } while (0)

static unsigned round_no;
static uint64_t state = 1;

static void fail(const char *condition)
{
    fprintf(stderr, "check failed in round %u: %s\n", round_no, condition);
    exit(1);
}

static size_t draw(size_t n)
{
    state = state * 6364136223846793005U + 1442695040888963407U;
    return (size_t)(state >> 33) % n;
}

/* `damage` is the chance in 1,000 that a byte is replaced with one that may break the rules. */
static size_t make_text(struct dialect d, uint8_t *text, size_t damage)
{
    const uint8_t inside[] = {'a', ' ', d.separator, '\n', '\r', '"', '\t', '\\', 0xc3};
    size_t n = 0, size = draw(TEXT_BYTES / 2), longest = 1 + draw(draw(4) ? 12 : 200), width = 1 + draw(30);
    size_t quoted = draw(3) * draw(60), kinds = 1 + draw(sizeof inside), crlf = draw(3);
    while (n < size) {
        bool is_quoted = draw(100) < quoted;
        if (is_quoted) text[n++] = '"';
        for (size_t left = draw(longest); left; left--) {
            uint8_t byte = is_quoted ? inside[draw(kinds)] : draw(300) ? 'a' : 0xc3;
            if (byte == '"') text[n++] = byte;
            text[n++] = byte;
        }
        if (is_quoted) text[n++] = '"';
        bool ends_row = draw(width) == 0;
        if (ends_row && draw(2) < crlf) text[n++] = '\r';
        text[n++] = ends_row ? '\n' : d.separator;
    }
    for (size_t i = 0; i < n; i++)
        if (draw(1000) < damage) text[i] = inside[draw(sizeof inside)];
    return n;
}

struct plain {
    struct mr_row row;
    bool is_valid;   /* It is complete, and only a separator or line end follows each closing quote. */
    bool is_regular; /* The scanner has no reason to decline it. */
    bool has_lone_cr, quotes_lf;
};

/* Returns the offset after the closing quote. */
static size_t skip_quoted(struct dialect d, struct slice text, size_t at, struct plain *out)
{
    for (at++; at < text.n; at++) {
        bool has_next = at + 1 < text.n;
        out->quotes_lf |= text.p[at] == '\n';
        out->is_regular &= !d.escape || text.p[at] != d.escape;
        out->row.is_ascii &= text.p[at] >= ' ' && text.p[at] < 0x80;
        if (d.escape && text.p[at] == d.escape && has_next && (text.p[at + 1] == '"' || text.p[at + 1] == d.escape))
            at++;
        else if (text.p[at] == '"' && (!has_next || text.p[++at] != '"'))
            return has_next ? at : text.n;
    }
    return text.n;
}

static void read_plainly(struct dialect d, struct slice text, struct plain *out)
{
    struct mr_row *row = &out->row;
    *out = (struct plain){.row = {.fields = 1, .is_ascii = true}, .is_regular = true};
    for (size_t at = 0; at < text.n && row->fields < MR_ROW_FIELDS_MAX; at++) {
        bool is_quoted = d.csv && text.p[at] == '"' && at == row->starts[row->fields - 1];
        row->has_quotes |= text.p[at] == '"';
        if (is_quoted && (at = skip_quoted(d, text, at, out)) == text.n) return;
        bool is_crlf = text.p[at] == '\r' && at + 1 < text.n && text.p[at + 1] == '\n';
        if (is_crlf || text.p[at] == '\n') {
            row->starts[row->fields] = at + 1;
            row->length = at + 1 + is_crlf;
            out->is_valid = true;
            out->is_regular &= !(d.csv && (out->has_lone_cr || (d.separator == ' ' && out->quotes_lf)));
            return;
        }
        if (text.p[at] == d.separator) {
            row->starts[row->fields++] = at + 1;
            continue;
        }
        if (is_quoted) return;
        out->has_lone_cr |= text.p[at] == '\r';
        out->is_regular &= !d.csv || text.p[at] != '"';
        row->is_ascii &= text.p[at] >= ' ' && text.p[at] < 0x80;
    }
}

/* Returns the number of rows that the scanner took. */
static size_t compare(struct dialect d, struct slice text)
{
    static struct plain plain;
    static struct mr_row row;
    bool quotes_lf = false, all_regular = true;
    size_t records = d.csv ? mr__scan_records(d, text, &quotes_lf) : 0, taken = 0;
    for (size_t at = 0; at < text.n; at += plain.row.length) {
        struct slice rest = slice_of(text.p + at, text.n - at);
        read_plainly(d, rest, &plain);
        bool is_taken = mr__scan_row(d, rest, &row), is_regular = plain.is_valid && plain.is_regular;
        bool has_margin = plain.row.length + MR_ROW_MARGIN <= rest.n;
        expect(is_taken == (is_regular && has_margin) || plain.row.fields > MR_ROW_FIELDS_MAX - MR_ROW_MARGIN);
        if (at < records) expect(is_regular && at + plain.row.length <= records && (quotes_lf || !plain.quotes_lf));
        if (d.csv && all_regular && !plain.is_valid && plain.row.fields < MR_ROW_FIELDS_MAX) expect(records <= at);
        if (!plain.is_valid) break;
        all_regular &= is_regular;
        if (!is_taken) continue;
        expect(row.fields == plain.row.fields && row.length == plain.row.length);
        expect(memcmp(row.starts, plain.row.starts, (row.fields + 1) * sizeof *row.starts) == 0);
        expect(row.has_quotes == plain.row.has_quotes);
        expect(row.is_ascii == plain.row.is_ascii || (!row.is_ascii && row.length % MR_ROW_MARGIN == 1));
        taken++;
    }
    return records || !d.csv ? taken : 0;
}

static void compare_search(struct slice text, uint8_t separator)
{
    if (text.n == 0) return;
    size_t from = draw(2) * draw(text.n), at = from, first = draw(text.n);
    struct slice name = slice_of(text.p + first, 1 + draw(min_u64(text.n - first, draw(2) ? 4 : 80)));
    for (; at + name.n <= text.n; at++) {
        uint8_t next = at + name.n < text.n ? text.p[at + name.n] : '\n';
        size_t same = 0;
        while (same < name.n && (text.p[at + same] | ' ') == (name.p[same] | ' ')) same++;
        if (same == name.n && (next <= '"' || next == separator)) break;
    }
    expect(mr__find_name(text, from, name, separator) == (at + name.n <= text.n ? at : text.n));
}

int main(void)
{
    static uint8_t text[TEXT_BYTES];
    size_t taken = 0;
    for (; round_no < ROUNDS; round_no++) {
        struct dialect d = {.separator = (uint8_t) ",\t; "[draw(4)], .csv = draw(4), .escape = draw(8) ? 0 : '\\'};
        size_t n = make_text(d, text, draw(2) * draw(10));
        uint8_t *exact = malloc(n + !n); /* A sanitizer then notices each read beyond the text. */
        expect(exact);
        taken += compare(d, slice_of(memcpy(exact, text, n), n));
        compare_search(slice_of(exact, n), d.separator);
        free(exact);
    }
    expect(taken > 5UL * ROUNDS);
    printf("%zu rows agree\n", taken);
    return 0;
}
