/* records.c - see records.h. */
#include "mr/rows/records.h"

#include "mr/cells/fields.h"
#include "mr/cells/decode.h"
#include "mr/cells/scan.h"
#include "mr/job/columns.h"
#include "mr/cells/number.h"
#include "mr/job/query.h"
#include "mr/util.h"

#define BOM_FIRST_BYTE 0xef

static bool has_rows(const struct format *f) { return mr__reads_lines(f) || f->input == MR_IN_CSV; }

static void skip(struct mr_records *r, size_t bytes)
{
    r->rest = slice_after(r->rest, bytes);
    r->at += bytes;
}

/* Returns the start of the record that has the byte at `at`. `start` is that of the same record or an earlier one. */
static size_t start_of_record(const struct mr_records *r, size_t start, size_t at)
{
    struct slice rest = slice_after(r->rest, start);
    struct format_record record;
    if (!mr__split_may_quote_lines(r->in)) {
        const uint8_t *lf = memrchr(rest.p, '\n', at - start);
        return lf ? (size_t)(lf - r->rest.p) + 1 : start;
    }
    while (mr__format_record(mr__split_format(r->in), &rest, &record) && start + record.raw.n <= at)
        start += record.raw.n;
    return start;
}

static size_t find_mark(const struct mr_records *r)
{
    size_t at = 0;
    if (r->is_ascii || !mr__split_is_text(r->in)) return r->rest.n;
    for (size_t start = 0; (at += mr__find(slice_after(r->rest, at), BOM_FIRST_BYTE)) < r->rest.n; at++)
        if (mr__bom_length(slice_after(r->rest, at)) && (start = start_of_record(r, start, at)) == at) break;
    return at;
}

static size_t find_comment(const struct mr_records *r)
{
    uint8_t sign = mr__rules(mr__split_format(r->in))->comment;
    size_t at = 0;
    if (!sign) return r->rest.n;
    for (size_t start = 0; (at += mr__find(slice_after(r->rest, at), sign)) < r->rest.n; at++)
        if ((at == 0 || r->rest.p[at - 1] == '\n') && (start = start_of_record(r, start, at)) == at) break;
    return at;
}

static bool is_in_word(struct dialect d, uint8_t byte) { return byte > '"' && byte != d.separator; }

/* Returns the word of the header that follows *at, or else the first. Any other spelling of the header has it too. */
static struct slice next_clue(struct dialect d, struct slice header, size_t *at)
{
    for (size_t passed = 0; passed <= header.n; passed++, (*at)++) {
        if (*at >= header.n) *at = 0;
        size_t start = *at;
        while (*at < header.n && is_in_word(d, header.p[*at])) (*at)++;
        if (*at > start) return slice_sub(header, start, *at - start);
    }
    return header;
}

/* It does not depend on the order, case, quotes or padding of the cells. */
static size_t checksum_of(struct dialect d, struct slice record)
{
    size_t sum = 0;
    for (size_t i = 0; i < record.n; i++) sum += is_in_word(d, record.p[i]) ? record.p[i] | ' ' : 0;
    return sum;
}

enum likeness { OTHER_ROW, SAME_HEADER, SAME_NAMES, SAME_CELL };

static bool has_only_numbers(struct dialect d, struct slice header)
{
    SCOPED_BUF space = {0};
    bool more = true, is_number = true;
    while (more && is_number) is_number = mr__is_number(mr__fields_take(d, &header, &more, &space));
    return is_number;
}

/* The header ,name has two cells, since its first column is an index. */
static bool has_one_cell(struct dialect d, struct slice header)
{
    return mr__fields_filled(d, header) < 2 && header.p[0] != d.separator;
}

/* One equal cell may be a word of the column or a further header. Only a type tells them apart. */
static enum likeness judge_one_cell(const struct mr_records *r)
{
    const struct format *f = mr__split_format(r->in);
    const struct mr_type *type = mr__type_of(r->types, 1);
    if (type) return type->kind == MR_KIND_TEXT ? OTHER_ROW : SAME_HEADER;
    return f->chain.exact_csv || f->chain.exact_lines ? OTHER_ROW : SAME_CELL;
}

/* The very row 0,1 may be data below the header 0,1. */
static enum likeness compare_with_header(const struct mr_records *r, struct slice record)
{
    const struct format *f = mr__split_format(r->in);
    struct dialect d = mr__input_dialect(f);
    SCOPED_BUF squeezed = {0};
    struct slice header;
    mr__split_header_text(r->in, &header);
    record = mr__squeezed(f, record, &squeezed);
    enum likeness likeness = OTHER_ROW;
    if (mr__headers_equal(d, header, record))
        likeness = has_one_cell(d, header) ? judge_one_cell(r) : SAME_HEADER;
    else if (mr__fields_filled(d, header) > 1 && mr__headers_share_names(d, header, record))
        likeness = SAME_NAMES;
    if (likeness == SAME_HEADER && has_only_numbers(d, header)) likeness = SAME_NAMES;
    return likeness;
}

/* Returns the offset of the next record with the names of the header, or else that of the next mark or comment. The
 * search takes another word whenever one turns up in the data, as "station 12" does below the name station. */
static size_t find_header(const struct mr_records *r)
{
    const struct format *f = mr__split_format(r->in);
    struct dialect d = mr__input_dialect(f);
    struct slice text = slice_of(r->rest.p, (size_t)(min_u64(r->mark, r->comment) - r->at)), header;
    if (!mr__split_header_text(r->in, &header) || !mr__fields_filled(d, header)) return text.n;
    size_t checksum = checksum_of(d, header), word = 0;
    for (size_t start = 0, at; (at = mr__find_name(text, start, next_clue(d, header, &word), d.separator)) < text.n;) {
        struct format_record record;
        start = start_of_record(r, start, at);
        struct slice rest = slice_after(text, start);
        mr__format_record(f, &rest, &record);
        if (checksum_of(d, record.text) == checksum && compare_with_header(r, record.text)) return start;
        start += record.raw.n;
    }
    return text.n;
}

static int refill(struct mr_records *r, struct buf *why)
{
    int rc = mr__split_next(r->in, &r->rest, &r->at, why);
    r->taken += mr__split_taken(r->in);
    if (rc <= 0) return rc;
    r->is_ascii = text_ascii_prefix(r->rest) == r->rest.n;
    r->has_invalid_text = !r->is_ascii && mr__split_is_text(r->in) && text_valid_prefix(r->rest) < r->rest.n;
    struct utf8_votes votes = {0};
    if (r->has_invalid_text) mr__utf8_vote(&votes, r->rest);
    r->is_mostly_utf8 = mr__is_mostly_utf8(votes);
    r->has_nul = mr__split_is_text(r->in) && mr__find(r->rest, 0) < r->rest.n;
    r->mark = r->at + find_mark(r);
    r->comment = r->at + find_comment(r);
    return 1;
}

/* Skips the mark, the comment or the header that comes next. */
static int skip_joint(struct mr_records *r)
{
    struct format_record header;
    if (r->at == r->mark) {
        skip(r, mr__bom_length(r->rest));
        r->mark = r->at + find_mark(r);
        r->comment = r->at + find_comment(r);
        return 0;
    }
    mr__format_record(mr__split_format(r->in), &r->rest, &header);
    bool is_comment = r->at == r->comment;
    enum likeness likeness = is_comment ? OTHER_ROW : compare_with_header(r, header.text);
    if (likeness == SAME_CELL || likeness == SAME_NAMES) {
        mr__split_locate(r->in, r->path, r->at, &r->failure);
        buf_printf(&r->failure, ": '%s' %s", text_show(header.text).text,
                   likeness == SAME_CELL
                       ? "may be data or a further header; give joined files separately, or if it is data, rename the "
                         "column (a built-in mapper also takes --type NAME=text)"
                       : "has the names of the header, and may start another table; give the tables as separate files "
                         "and name their columns, or rename a column if this row is data");
        return r->error = -EINVAL;
    }
    if (r->headers++ == 0) r->first_header = r->at;
    r->at += header.raw.n;
    if (is_comment) r->comment = r->at + find_comment(r);
    return 0;
}

int mr__records_next(struct mr_records *r, struct slice *chunk, uint64_t *offset, struct buf *why)
{
    const struct format *f = mr__split_format(r->in);
    size_t length = 0;
    r->taken = 0;
    r->totals = MR_NO_TOTALS;
    do {
        int rc = r->rest.n ? 1 : refill(r, why);
        if (rc <= 0) return rc;
        length = has_rows(f) ? find_header(r) : r->rest.n;
        if (length == 0 && has_rows(f) && skip_joint(r) < 0) return r->error;
    } while (length == 0 && has_rows(f));
    *chunk = slice_of(r->rest.p, length);
    *offset = r->at;
    skip(r, length);
    r->ends_table = r->minds_totals && has_rows(f) && (r->rest.n || mr__split_ends_file(r->in));
    return 1;
}

void mr__records_end_search(struct mr_records *r, struct mr_records *search, int rc)
{
    if (rc < 0 && !r->error) {
        r->error = rc;
        put_bytes(&r->failure, buf_slice(&search->failure));
    }
    mr__split_close(search->in);
    buf_free(&search->failure);
}
