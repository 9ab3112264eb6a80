/* blanks.c - divides records at runs of blanks (fields.h). */
#include "mr/cells/fields.h"

#include "mr/util.h"

#define BLOCK_BYTES 128U

typedef uint8_t byte_vector __attribute__((vector_size(2 * sizeof(uint64_t))));

static bool is_blank(uint8_t byte) { return byte == ' ' || byte == '\t'; }

size_t mr__blanks_squeeze(struct dialect d, struct slice record, struct buf *out)
{
    check(d.separator == ' ');
    buf_reserve(out, record.n + 1);
    uint8_t *start = out->p + out->n, *to = start;
    size_t fields = 0;
    for (size_t at = 0; at < record.n; at++) {
        if (is_blank(record.p[at])) continue;
        size_t close = d.csv && record.p[at] == '"' ? mr__closing_quote(d, record, at) : at;
        if (fields++) *to++ = ' ';
        while (at < close) *to++ = record.p[at++];
        while (at < record.n && !is_blank(record.p[at])) *to++ = record.p[at++];
    }
    out->n += (size_t)(to - start);
    return fields;
}

/* Examines BLOCK_BYTES and the byte before them. */
static inline bool has_further_space(const uint8_t *block)
{
    byte_vector before, here, found = {0};
#pragma GCC unroll 8
    for (size_t at = 0; at < BLOCK_BYTES; at += sizeof here) {
        memcpy(&before, block + at - 1, sizeof before);
        memcpy(&here, block + at, sizeof here);
        found |= (byte_vector)((here == ' ') & (before <= ' '));
    }
    return load_u64(&found) | load_u64((const uint8_t *)&found + sizeof(uint64_t));
}

/* Finds a space at the start, or after white space. Most logs have none. */
static size_t find_further_space(struct slice text)
{
    size_t at = 1;
    if (text.p[0] == ' ') return 0;
    while (at + BLOCK_BYTES <= text.n && !has_further_space(text.p + at)) at += BLOCK_BYTES;
    while (at < text.n && (text.p[at] != ' ' || text.p[at - 1] > ' ')) at++;
    return at;
}

static bool has_gap(struct dialect d, struct slice line, uint32_t fields)
{
    for (; fields && line.n; fields--) {
        if (line.p[0] == ' ') return text_trim(line).n > 0;
        line = slice_after(line, min_u64(mr__fields_length(d, line, 1) + 1, line.n));
    }
    return false;
}

size_t mr__blanks_find_run(struct dialect d, struct slice lines, uint32_t fields)
{
    check(d.separator == ' ');
    for (size_t at = 0; at < lines.n && (at += find_further_space(slice_after(lines, at))) < lines.n; at++) {
        const uint8_t *lf = memrchr(lines.p, '\n', at);
        size_t start = lf ? (size_t)(lf - lines.p) + 1 : 0;
        at += mr__find(slice_after(lines, at), '\n');
        if (has_gap(d, slice_sub(lines, start, at - start), fields)) return start;
    }
    return lines.n;
}
