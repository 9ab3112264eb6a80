/* join_summary.c - see join_summary.h. An entry is the byte ENTRY_BAD and a problem, or ENTRY_GOOD and each cell as a
 * struct stored_cell and its text. */
#include "mr/join/join_summary.h"

#include <stdlib.h>
#include <utf8proc.h>

#include "mr/job/key_text.h"
#include "mr/rows/summary.h"
#include "mr/job/key_column.h"
#include "mr/job/totals.h"
#include "mr/util.h"

#define JOINED "the joined rows"

enum { ENTRY_GOOD, ENTRY_BAD };

struct __attribute__((packed)) stored_cell {
    int64_t units;
    uint32_t text_bytes;
    uint32_t sign; /* as a form of MR_TRAIT_SIGN; 0: the cell is no number */
    uint8_t scale;
};

struct source {
    size_t index, column;     /* among the cells, and in the file; both from 0 */
    struct mr_column *number; /* may be NULL */
    uint32_t sign;            /* that the other table had last */
    bool is_text;             /* A bare field is the text of its cell. */
};

struct mr_join_summary {
    struct selection selection; /* It has the columns of this file. */
    struct mr_summary_row *row;
    size_t own_n;
    struct source sources[]; /* the cells of this table, and then those of the other */
};

static int select_joined(const struct format *f, struct selection *s, struct buf *why)
{
    const struct mr_join *join = &f->table.join;
    uint32_t width = join->tables[MR_JOIN_INPUT].width + join->tables[MR_JOIN_OTHER].printed;
    struct dialect d = {.separator = '\t', .csv = join->quotes};
    *s = (struct selection){0};
    if (!f->table.columns || !join->tables[MR_JOIN_INPUT].width) return 0;
    int rc = mr__selection_of_job(f, s, d, buf_slice(&f->table.header), JOINED, why);
    if (rc < 0 || s->highest <= width) return rc;
    return mr__refuse(why, "%s selects column %u, but " JOINED " have only %u", s->option, s->highest, width);
}

int mr__join_summary_plan(struct format *f, struct buf *why)
{
    SCOPED_SELECTION s = {0};
    struct slice names = buf_slice(&f->table.header);
    int rc = select_joined(f, &s, why);
    bool has_names = rc == 0 && s.count && f->text.header && mr__selection_apply(&s, &names);
    return rc < 0 ? rc : mr__summary_header_plan(f, has_names ? &s : NULL, names, why);
}

static uint32_t use_of(const struct mr_query *q, size_t index)
{
    return mr__use(MR_USE_FIGURE, q->conditions_n + index - q->keys_n);
}

struct mr_join_summary *mr__join_summary_new(struct mr_rows *rows, enum mr_join_side side, const struct selection *keys)
{
    const struct format *f = rows->task->format;
    const struct mr_query *q = f->table.query;
    const uint32_t width = f->table.join.tables[MR_JOIN_INPUT].width;
    struct mr_join_summary *s = xcalloc(1, sizeof *s + (q->keys_n + q->values_n) * sizeof *s->sources);
    struct selection *selection = &s->selection;
    if (select_joined(f, selection, &rows->problem) < 0) selection->count = 0; /* The planner has refused that. */
    s->row = mr__summary_row_new(q, rows, selection);
    for (size_t i = 0, others = selection->count; i < selection->count; i++) {
        uint32_t *column = &selection->columns[i];
        if ((*column > width) != (side == MR_JOIN_OTHER)) {
            s->sources[--others].index = i;
            continue;
        }
        if (side == MR_JOIN_OTHER) *column = mr__selection_skip(keys, *column - width);
        bool is_text = i < q->keys_n ? !selection->periods || !selection->periods[i].period
                                     : q->is_distinct && q->is_distinct[i - q->keys_n];
        is_text &= !mr__type_spells(mr__type_of(rows->types, *column));
        s->sources[s->own_n++] = (struct source){.index = i, .column = *column - 1, .is_text = is_text};
        if (i < q->keys_n || q->demands[i - q->keys_n] == MR_ANY_TEXT) continue;
        mr__rows_add_column(rows, selection, (uint32_t)i + 1);
        rows->columns[rows->columns_n - 1].use = use_of(q, i);
        rows->columns[rows->columns_n - 1].is_deferred = side == MR_JOIN_OTHER;
    }
    for (size_t i = 0; i < s->own_n; i++)
        if (!mr__type_ranks(mr__type_of(rows->types, (uint32_t)s->sources[i].column + 1)))
            s->sources[i].number = mr__rows_column(rows, (uint32_t)s->sources[i].index + 1);
    return s;
}

void mr__join_summary_free(struct mr_join_summary *s)
{
    if (!s) return;
    mr__summary_row_free(s->row);
    mr__selection_free(&s->selection);
    free(s);
}

static bool read_slowly(struct mr_join_summary *s, const struct source *source, const struct mr_line *line,
                        struct slice field)
{
    size_t end = min_u64((size_t)(field.p + field.n - line->text) + 1, line->length);
    buf_clear(&s->row->rows->problem);
    return !mr__rows_is_invalid(s->row->rows, field) &&
           mr__summary_read(s->row, source->index, field, slice_of(line->text + end, line->length - end));
}

static inline __attribute__((always_inline)) bool read_cell(struct mr_join_summary *s, const struct source *source,
                                                            const struct mr_line *line, bool is_ascii)
{
    struct mr_cell *cell = &s->row->cells[source->index];
    size_t start = source->column < line->fields ? line->starts[source->column] : line->length;
    size_t end = source->column < line->fields ? line->starts[source->column + 1] - 1 : line->length;
    struct slice field = slice_of(line->text + start, end - start);
    cell->text = (struct slice){0};
    if (source->number && mr__term_parse(field, &cell->term) && mr__column_is_settled(source->number, field))
        return true;
    *cell = (struct mr_cell){.term.scale = MR_TERM_EMPTY, .text = field};
    return (source->is_text && is_ascii && mr__is_bare_key(field)) || read_slowly(s, source, line, field);
}

/* The input has the other table's cells in the reverse order. */
bool mr__join_summary_entry(struct mr_join_summary *s, const struct mr_line *line, struct buf *out)
{
    struct mr_rows *rows = s->row->rows;
    buf_clear(out);
    put_u8(out, ENTRY_GOOD);
    for (size_t i = s->own_n; i-- > 0;) {
        struct mr_column *number = s->sources[i].number;
        if (number) number->sign = 0;
        if (!read_cell(s, &s->sources[i], line, false)) {
            buf_clear(out);
            put_u8(out, ENTRY_BAD);
            put_bytes(out, buf_slice(&rows->problem));
            return !rows->is_ambiguous;
        }
        const struct mr_cell *cell = &s->row->cells[s->sources[i].index];
        struct stored_cell stored = {cell->term.units, (uint32_t)cell->text.n, 0, cell->term.scale};
        if (number && (cell->term.scale < MR_TERM_TIME || cell->text.n)) stored.sign = 1 + number->sign;
        buf_append(out, &stored, sizeof stored);
        put_bytes(out, cell->text);
    }
    return true;
}

static bool refuse_match(struct mr_rows *rows, struct slice entry)
{
    if (entry.p[0] != ENTRY_BAD) return false;
    buf_clear(&rows->problem);
    buf_printf(&rows->problem, "in its match in --with, %.*s", (int)entry.n - 1, entry.p + 1);
    return true;
}

/* Only the numbers that are used must agree in their signs. */
static void note_sign(struct mr_join_summary *s, struct source *source, uint32_t sign)
{
    const struct mr_cell *cell = &s->row->cells[source->index];
    char space[MR_FIXED_TEXT_MAX];
    uint8_t bytes[sizeof sign];
    SCOPED_BUF shown = {0};
    source->sign = sign;
    if (sign > 1) buf_append(&shown, bytes, (size_t)utf8proc_encode_char((int32_t)sign - 1, bytes));
    put_bytes(&shown,
              cell->text.n
                  ? cell->text
                  : mr__fixed_print(&(struct fixed_sum){.units = cell->term.units, .scale = cell->term.scale}, space));
    mr__forms_note(s->row->rows->forms, use_of(s->row->query, source->index), MR_TRAIT_SIGN, sign, buf_slice(&shown));
}

/* `at` is NULL for a row without a match. */
static inline void add_joined(struct mr_join_summary *s, const uint8_t *at, struct mr_folder *folder)
{
    for (size_t i = s->own_n; i < s->selection.count; i++) {
        struct stored_cell stored = {.scale = MR_TERM_EMPTY};
        if (at) memcpy(&stored, at, sizeof stored);
        if (at) at += sizeof stored;
        s->row->cells[s->sources[i].index] = (struct mr_cell){{stored.units, stored.scale}, {at, stored.text_bytes}};
        if (stored.sign && stored.sign != s->sources[i].sign) note_sign(s, &s->sources[i], stored.sign);
        if (at) at += stored.text_bytes;
    }
    mr__summary_add(s->row, folder);
}

uint64_t mr__join_summary_add(struct mr_join_summary *s, const struct mr_line *line, bool is_ascii,
                              struct mr_matches *matches, struct mr_folder *folder)
{
    struct slice first = {0}, entry;
    uint64_t added = 1;
    for (size_t i = 0; i < s->own_n; i++)
        if (!read_cell(s, &s->sources[i], line, is_ascii)) return 0;
    if (mr__matches_next(matches, &first) && refuse_match(s->row->rows, first)) return 0;
    for (struct mr_matches further = {matches->entries, matches->next, matches->last};
         mr__matches_next(&further, &entry);)
        if (refuse_match(s->row->rows, entry)) return 0;
    add_joined(s, first.n ? first.p + 1 : NULL, folder);
    for (; mr__matches_next(matches, &entry); added++) add_joined(s, entry.p + 1, folder);
    return added;
}
