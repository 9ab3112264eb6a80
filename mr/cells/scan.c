/* scan.c - see scan.h. Bit N of each mask stands for byte N of a block. */
#include "mr/cells/scan.h"

#if defined(__SSE2__)
#include <emmintrin.h>
#elif defined(__aarch64__)
#include <arm_neon.h>
#endif

#define INLINE       static inline __attribute__((always_inline))
#define BLOCK_BYTES  64U
#define VECTOR_BYTES 16U

typedef int8_t vector __attribute__((vector_size(VECTOR_BYTES)));

struct block {
    vector a, b, c, d;
};

INLINE struct block load_block(const uint8_t *bytes)
{
    struct block v;
    memcpy(&v.a, bytes, VECTOR_BYTES);
    memcpy(&v.b, bytes + VECTOR_BYTES, VECTOR_BYTES);
    memcpy(&v.c, bytes + 2 * sizeof(vector), VECTOR_BYTES);
    memcpy(&v.d, bytes + 3 * sizeof(vector), VECTOR_BYTES);
    return v;
}

/* Makes a mask of the results of comparisons. */
INLINE uint64_t mask_of(vector a, vector b, vector c, vector d)
{
#if defined(__SSE2__)
    uint32_t low = (uint32_t)_mm_movemask_epi8((__m128i)a) | (uint32_t)_mm_movemask_epi8((__m128i)b) << 16;
    uint32_t high = (uint32_t)_mm_movemask_epi8((__m128i)c) | (uint32_t)_mm_movemask_epi8((__m128i)d) << 16;
    return (uint64_t)high << 32 | low;
#elif defined(__aarch64__)
    const uint8x16_t own_bit = {1, 2, 4, 8, 16, 32, 64, 128, 1, 2, 4, 8, 16, 32, 64, 128};
    uint8x16_t sums = vpaddq_u8(vpaddq_u8((uint8x16_t)a & own_bit, (uint8x16_t)b & own_bit),
                                vpaddq_u8((uint8x16_t)c & own_bit, (uint8x16_t)d & own_bit));
    return vgetq_lane_u64(vreinterpretq_u64_u8(vpaddq_u8(sums, sums)), 0);
#else
    const vector all[] = {a, b, c, d};
    uint64_t mask = 0;
    for (unsigned i = 0; i < BLOCK_BYTES; i++) mask |= (uint64_t)(all[i / VECTOR_BYTES][i % VECTOR_BYTES] & 1) << i;
    return mask;
#endif
}

INLINE uint64_t matches(struct block v, uint8_t byte)
{
    return mask_of(v.a == (int8_t)byte, v.b == (int8_t)byte, v.c == (int8_t)byte, v.d == (int8_t)byte);
}

/* The bytes are signed, so those beyond ASCII lie below the space too. */
INLINE vector is_unusual(vector v) { return (v < ' ') | (v == '"'); }

INLINE uint64_t through_first(uint64_t mask) { return mask ^ (mask - 1); }

/* What the last byte of the previous block was. */
struct quoting {
    uint64_t inside;               /* all ones or 0 */
    uint64_t may_open, has_closed; /* 1 or 0 */
};

struct borders {
    uint64_t quotes, inside; /* An opening quote is inside, and a closing one is not. */
    uint64_t separators, lfs;
    uint64_t irregular; /* a quote in a plain field, text after a closing quote, a lone CR, or an escape */
};

/* It also reads the byte after the block. */
INLINE struct borders find_borders(struct dialect d, const uint8_t *bytes, struct quoting *q)
{
    struct block v = load_block(bytes);
    struct borders b = {.quotes = matches(v, '"'), .separators = matches(v, d.separator), .lfs = matches(v, '\n')};
    if (!d.csv) return b;
    b.inside = b.quotes;
#pragma GCC unroll 6
    for (unsigned shift = 1; shift < BLOCK_BYTES; shift *= 2) b.inside ^= b.inside << shift;
    b.inside ^= q->inside;
    uint64_t crs = matches(v, '\r'), any = b.quotes | b.separators | b.lfs, closing = b.quotes & ~b.inside;
    uint64_t before_lf = b.lfs >> 1 | (uint64_t)(bytes[BLOCK_BYTES] == '\n') << 63;
    b.irregular = (b.quotes & b.inside & ~(any << 1 | q->may_open)) | ((closing << 1 | q->has_closed) & ~(any | crs)) |
                  (crs & ~before_lf & ~b.inside);
    if (d.escape) b.irregular |= matches(v, d.escape) & b.inside;
    if (d.separator == ' ') b.irregular |= b.lfs & b.inside; /* It may be a line of a log that was cut off. */
    *q = (struct quoting){-(b.inside >> 63), any >> 63, closing >> 63};
    return b;
}

/* The state at an offset that is neither inside quotes nor right after them. */
INLINE struct quoting outside_quotes(struct dialect d, const uint8_t *text, size_t at)
{
    return (struct quoting){.may_open = at == 0 || text[at - 1] == d.separator || text[at - 1] == '\n'};
}

INLINE size_t add_fields(struct mr_row *row, size_t fields, size_t at, uint64_t separators)
{
    for (; separators; separators &= separators - 1)
        row->starts[fields++] = at + 1 + (size_t)__builtin_ctzll(separators);
    return fields;
}

INLINE bool end_row(struct mr_row *row, struct slice text, size_t fields, size_t lf)
{
    row->fields = fields;
    row->length = lf + 1;
    row->starts[fields] = lf && text.p[lf - 1] == '\r' ? lf : lf + 1;
    return row->length + MR_ROW_MARGIN <= text.n;
}

INLINE bool has_room(struct slice text, size_t at, size_t fields)
{
    return at + BLOCK_BYTES < text.n && fields + BLOCK_BYTES <= MR_ROW_FIELDS_MAX;
}

/* Continues a row from the block at `at`, which has its first unusual byte. */
static __attribute__((noinline)) bool scan_unusual_row(struct dialect d, struct slice text, struct mr_row *row,
                                                       size_t at, size_t fields)
{
    struct quoting q = outside_quotes(d, text.p, at);
    uint64_t quotes = 0, others = 0;
    for (; has_room(text, at, fields); at += BLOCK_BYTES) {
        struct block v = load_block(text.p + at);
        struct borders b = find_borders(d, text.p + at, &q);
        uint64_t ends = b.lfs & ~b.inside, end = ends & -ends, own = through_first(ends);
        uint64_t unusual =
            mask_of(v.a < ' ', v.b < ' ', v.c < ' ', v.d < ' ') & own & ~end & ~(b.separators & ~b.inside);
        if (b.irregular & own) return false;
        fields = add_fields(row, fields, at, b.separators & ~b.inside & own);
        quotes |= b.quotes & own;
        if (!ends) {
            others |= unusual;
            continue;
        }
        size_t lf = at + (size_t)__builtin_ctzll(ends);
        if (lf && text.p[lf - 1] == '\r') unusual &= ~(end >> 1);
        row->has_quotes = quotes != 0;
        row->is_ascii = !(others | unusual);
        return end_row(row, text, fields, lf);
    }
    return false;
}

/* Returns the unusual bytes in half a block, apart from its separators. */
INLINE uint64_t find_stops(vector a, vector b, uint8_t separator, uint64_t *separators)
{
    const vector none = {0};
    *separators = mask_of(a == (int8_t)separator, b == (int8_t)separator, none, none);
    return mask_of(is_unusual(a), is_unusual(b), none, none) & ~*separators;
}

/* The first unusual byte of most rows is their line end. */
bool mr__scan_row(struct dialect d, struct slice text, struct mr_row *row)
{
    size_t fields = 1;
    row->starts[0] = 0;
    for (size_t at = 0; has_room(text, at, fields); at += BLOCK_BYTES) {
        struct block v = load_block(text.p + at);
        uint64_t separators, stops = find_stops(v.a, v.b, d.separator, &separators);
        if (!stops) { /* A short row ends in the first half. */
            uint64_t later;
            stops = find_stops(v.c, v.d, d.separator, &later) << BLOCK_BYTES / 2;
            separators |= later << BLOCK_BYTES / 2;
        }
        if (!stops) {
            fields = add_fields(row, fields, at, separators);
            continue;
        }
        size_t lf = at + (size_t)__builtin_ctzll(stops);
        if (text.p[lf] != '\n' && (text.p[lf] != '\r' || text.p[++lf] != '\n'))
            return scan_unusual_row(d, text, row, at, fields);
        row->has_quotes = false;
        row->is_ascii = true;
        return end_row(row, text, add_fields(row, fields, at, separators & through_first(stops)), lf);
    }
    return false;
}

/* Returns the offset of the next quote or CR, or `end`. Each of `next` remembers one, so that no byte is searched
 * twice. */
INLINE size_t skip_plain(const uint8_t *text, size_t at, size_t end, size_t next[2])
{
    for (int i = 0; i < 2; i++) {
        if (next[i] > at) continue;
        const uint8_t *found = memchr(text + at, i ? '\r' : '"', end - at);
        next[i] = found ? (size_t)(found - text) : end;
    }
    return min_u64(next[0], next[1]);
}

size_t mr__scan_records(struct dialect d, struct slice text, bool *quotes_line_end)
{
    struct quoting q = {.may_open = 1};
    size_t length = 0, next[2] = {0};
    for (size_t at = 0; at + BLOCK_BYTES < text.n;) {
        struct borders b = find_borders(d, text.p + at, &q);
        uint64_t ends = b.lfs & ~b.inside;
        if (b.irregular) break;
        if (ends) length = at + BLOCK_BYTES - (size_t)__builtin_clzll(ends);
        if (b.lfs & b.inside) *quotes_line_end = true;
        at += BLOCK_BYTES;
        if (q.inside || b.quotes >> 32) continue;
        size_t stop = skip_plain(text.p, at, text.n, next);
        if (stop < at + BLOCK_BYTES) continue;
        const uint8_t *lf = memrchr(text.p + at, '\n', stop - at);
        if (lf) length = (size_t)(lf - text.p) + 1;
        at = stop;
        q = outside_quotes(d, text.p, at);
    }
    return length;
}

INLINE vector load_vector(const uint8_t *bytes)
{
    vector v;
    memcpy(&v, bytes, sizeof v);
    return v;
}

INLINE bool has_any(vector v) { return mask_of(v, (vector){0}, (vector){0}, (vector){0}) != 0; }

/* The last vector overlaps the one before it, so that nothing beyond the record is read. */
bool mr__may_have_groups(struct slice record, uint8_t mark)
{
    const size_t group = 3, span = VECTOR_BYTES + group;
    vector found = {0};
    if (record.n < span) return memchr(record.p, mark, record.n) || memchr(record.p, '.', record.n);
    for (size_t at = 0; at + group < record.n; at += VECTOR_BYTES) {
        const uint8_t *bytes = record.p + min_u64(at, record.n - span);
        vector here = load_vector(bytes), later = load_vector(bytes + group);
        found |= ((here == '.') & (later >= '0') & (later <= '9')) | (here == (int8_t)mark) | (later == (int8_t)mark);
    }
    return has_any(found);
}

#define CASE_BIT ('a' - 'A')

/* Compares the first and the last byte. */
INLINE vector may_start(const uint8_t *bytes, struct slice name)
{
    return ((load_vector(bytes) | CASE_BIT) == (int8_t)(name.p[0] | CASE_BIT)) &
           ((load_vector(bytes + name.n - 1) | CASE_BIT) == (int8_t)(name.p[name.n - 1] | CASE_BIT));
}

INLINE bool has_name_at(struct slice text, size_t at, struct slice name, uint8_t separator)
{
    size_t end = at + name.n;
    if (end < text.n && text.p[end] > '"' && text.p[end] != separator) return false;
    for (size_t i = 0; i < name.n; i++)
        if ((text.p[at + i] | CASE_BIT) != (name.p[i] | CASE_BIT)) return false;
    return true;
}

size_t mr__find_name(struct slice text, size_t at, struct slice name, uint8_t separator)
{
    for (; at + BLOCK_BYTES + name.n <= text.n; at += BLOCK_BYTES) {
        const uint8_t *bytes = text.p + at;
        vector a = may_start(bytes, name), b = may_start(bytes + sizeof a, name);
        vector c = may_start(bytes + 2 * sizeof a, name), d = may_start(bytes + 3 * sizeof a, name);
        if (!has_any(a | b | c | d)) continue;
        struct block next = load_block(bytes + name.n);
        uint64_t ends = mask_of(next.a <= '"', next.b <= '"', next.c <= '"', next.d <= '"') | matches(next, separator);
        for (uint64_t left = mask_of(a, b, c, d) & ends; left; left &= left - 1) {
            size_t found = at + (size_t)__builtin_ctzll(left);
            if (has_name_at(text, found, name, separator)) return found;
        }
    }
    for (; at + name.n <= text.n; at++)
        if ((text.p[at] | CASE_BIT) == (name.p[0] | CASE_BIT) && has_name_at(text, at, name, separator)) return at;
    return text.n;
}
