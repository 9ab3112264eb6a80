/* pass.c - see pass.h. */
#include "mr/rows/pass.h"

#include <stdlib.h>

#include "mr/cells/scan.h"
#include "mr/shuffle/fold.h"
#include "mr/job/key_text.h"
#include "mr/job/totals.h"
#include "mr/util.h"

#define INLINE static inline __attribute__((always_inline))

enum value_use { ADDS, COUNTS_DISTINCT, TAKES_TIMES };

struct source_field {
    size_t index;               /* in the row */
    struct mr_column *column;   /* NULL: it is not read as a number */
    uint32_t flags;             /* of a sort key; for a value, one of enum value_use */
    const struct mr_type *type; /* NULL unless it changes how the cell is read */
    struct buf text;            /* of a value with a type */
};

struct mr_pass {
    enum mr_aim aim;
    struct mr_rows *rows;
    const struct selection *selection;
    struct collect *out;
    struct mr_cell *cells;            /* the values of a row; NULL for the reducer count */
    const struct mr_missing *missing; /* NULL without --missing */
    struct dialect dialect;
    size_t least, most; /* fields of an ordinary row */
    size_t spaced;      /* With blanks, so many leading fields must have one space between them. */
    bool keeps_cr;
    bool has_bare_key;      /* The key is one field as it stands. */
    bool looks_first;       /* A row may be dropped, or be blank although it has all keys. */
    bool copies_all;        /* The value of a sort has all columns. */
    bool ranks_number;      /* --limit applies to one key that orders numbers. */
    struct mr_term dropped; /* the best such number that was beyond the limit; it starts empty */
    struct buf key, value;
    struct collator *collator;
    /* The fields of the key, then the values of the totals or the sort keys, and then the other columns of a sort: */
    size_t keys_n, values_n, copied_n;
    struct source_field *fields;
};

/* ---- planning ---- */

static bool suits_totals(const struct mr_rows *rows, const struct selection *selection, bool folds)
{
    const struct format *f = rows->task->format;
    if (mr__summarizes(f)) return true;
    if (f->order.keys_n || f->partition == MR_PARTITION_FIELD || (f->key_fields > 1 && !rows->dialect.csv))
        return false;
    if (selection->count && selection->count != f->key_fields + f->sums) return false;
    if (f->table.summary == MR_SUMMARY_COUNT) return selection->count || !f->table.query;
    return f->sums && folds;
}

static bool suits_sort(const struct mr_rows *rows, const struct selection *selection)
{
    const struct format *f = rows->task->format;
    if (f->sums || f->table.summary || f->separator != rows->dialect.separator || f->input == MR_IN_JSONL) return false;
    if (rows->missing->markers.n || mr__flag_is_set(f, "unique")) return false;
    for (const struct sort_key *key = f->order.keys; key < f->order.keys + f->order.keys_n; key++) {
        bool is_selected = !selection->count || key->from.field <= selection->count;
        if (!is_selected || !mr__key_is_field(key) || key->flags & SORT_BLANKS) return false;
    }
    return f->order.keys_n || mr__sorts_groups(f);
}

/* `field` counts the selected columns from 1. */
static struct source_field source_of(struct mr_pass *p, uint32_t field)
{
    size_t column = p->selection->count ? p->selection->columns[field - 1] : field;
    p->least = max_u64(p->least, column);
    const struct mr_type *type = mr__type_of_field(p->rows->types, p->selection, field);
    return (struct source_field){
        .index = column - 1, .column = mr__rows_column(p->rows, field), .type = mr__type_spells(type) ? type : NULL};
}

/* Returns false if only the mapper can read the value. */
static bool plan_value(const struct mr_pass *p, const struct mr_query *q, size_t i, struct source_field *field)
{
    const struct mr_type *type = mr__type_of(p->rows->types, (uint32_t)field->index + 1);
    if (q && q->is_distinct && q->is_distinct[i]) {
        field->flags = COUNTS_DISTINCT;
        return true;
    }
    bool compares = q && q->demands[i] == MR_NUMBER_OR_DATE;
    if (compares && !type && p->dialect.separator != ' ') field->flags = TAKES_TIMES;
    field->type = field->column && mr__type_ranks(type) ? type : NULL;
    if (field->type) field->column = NULL;
    return compares || !field->type;
}

static bool plan_totals(struct mr_pass *p, const struct format *f)
{
    p->keys_n = mr__summarizes(f) ? f->table.query->keys_n : f->key_fields;
    p->values_n = mr__summarizes(f) ? f->table.query->values_n : f->sums;
    if (f->sums && !p->selection->count) p->most = min_u64(p->most, p->keys_n + p->values_n);
    for (uint32_t i = 0; i < p->keys_n + p->values_n; i++) p->fields[i] = source_of(p, i + 1);
    if (mr__summarizes(f) || f->sums) p->cells = xcalloc(p->values_n + 1, sizeof *p->cells);
    for (size_t i = 0; i < p->values_n; i++)
        if (!plan_value(p, mr__summarizes(f) ? f->table.query : NULL, i, &p->fields[p->keys_n + i])) return false;
    return true;
}

/* The line of a group does not repeat such a column. */
static bool is_in_key(const struct mr_pass *p, size_t index)
{
    for (size_t i = 0; i < p->keys_n; i++)
        if (p->fields[i].index == index && !(p->selection->periods && p->selection->periods[i].period)) return true;
    return false;
}

static void plan_sort(struct mr_pass *p, const struct format *f)
{
    struct source_field *field = p->fields;
    p->keys_n = mr__sorts_groups(f) ? f->table.query->keys_n : 0;
    p->values_n = f->order.keys_n;
    for (uint32_t i = 0; i < p->keys_n; i++) *field++ = source_of(p, i + 1);
    for (const struct sort_key *key = f->order.keys; key < f->order.keys + f->order.keys_n; key++, field++) {
        *field = source_of(p, key->from.field);
        field->flags = mr__sort_flags(f, key);
        field->type = mr__type_of_key(p->rows->types, p->selection, key, field->flags);
        if (!mr__sorts_numbers(field->flags, false)) field->column = NULL;
    }
    size_t first = p->keys_n ? p->keys_n + p->values_n : 0;
    p->copies_all = p->selection->count == first;
    for (size_t i = first; i < p->selection->count; i++)
        if (!is_in_key(p, p->selection->columns[i] - 1)) field[p->copied_n++] = source_of(p, (uint32_t)i + 1);
    bool has_limit = mr__limit(f) != UINT64_MAX;
    p->ranks_number =
        has_limit && p->values_n == 1 && mr__sorts_numbers(p->fields->flags, false) && !mr__type_ranks(p->fields->type);
    p->dropped.scale = MR_TERM_EMPTY;
    *p->collator = (struct collator){.dialect = p->dialect,
                                     .has_limit = has_limit,
                                     .forms = {.account = p->rows->forms->account, .place = &p->rows->place}};
}

struct mr_pass *mr__pass_new(enum mr_aim aim, struct mr_rows *rows, const struct selection *selection,
                             struct collect *out)
{
    const struct format *f = rows->task->format;
    const struct mr_query *q = f->table.query;
    if (!(mr__reads_lines(f) || f->input == MR_IN_CSV) || !mr__can_scan(rows->dialect)) return NULL;
    if (aim == MR_AIM_TOTALS && !suits_totals(rows, selection, mr__collect_folder(out))) return NULL;
    if (aim == MR_AIM_SORT && !suits_sort(rows, selection)) aim = MR_AIM_OTHER;
    if (aim == MR_AIM_OTHER && (!q || f->input == MR_IN_JSONL || mr__divides_at_blanks(f))) return NULL;
    size_t room = selection->count + f->key_fields + 1 + f->order.keys_n + (q ? q->keys_n + q->values_n : 0);
    struct mr_pass *p = xmalloc(sizeof *p);
    *p = (struct mr_pass){.aim = aim,
                          .rows = rows,
                          .selection = selection,
                          .out = out,
                          .collator = xcalloc(1, sizeof *p->collator),
                          .fields = xcalloc(room, sizeof *p->fields),
                          .missing = q && q->missing ? rows->missing : NULL,
                          .dialect = rows->dialect,
                          .least = max_u64(selection->width, mr__rows_highest(rows, selection->highest)),
                          .most = selection->width ? selection->width : SIZE_MAX,
                          .keeps_cr = f->text.untouched};
    if (aim == MR_AIM_TOTALS && !plan_totals(p, f)) {
        mr__pass_free(p);
        return NULL;
    }
    if (aim == MR_AIM_SORT) plan_sort(p, f);
    if (mr__divides_at_blanks(f)) p->spaced = p->most == SIZE_MAX && aim == MR_AIM_TOTALS ? p->least : SIZE_MAX;
    p->has_bare_key = p->keys_n == 1 && !selection->periods && !p->fields->type;
    p->looks_first = rows->conditions_n || !p->keys_n || (f->chain.hides_rows && aim != MR_AIM_TOTALS);
    buf_reserve(&p->key, 1);
    return p;
}

void mr__pass_free(struct mr_pass *p)
{
    if (!p) return;
    for (size_t i = 0; i < p->values_n; i++) buf_free(&p->fields[p->keys_n + i].text);
    buf_free(&p->key);
    buf_free(&p->value);
    mr__collator_free(p->collator);
    free(p->collator);
    free(p->cells);
    free(p->fields);
    free(p);
}

/* ---- cells ---- */

/* Removes the quotes of a cell. Returns false if it has a control character, or a quote that needs more care. */
static bool unquote(const struct mr_pass *p, struct slice *cell)
{
    bool is_quoted = cell->n && cell->p[0] == '"', is_plain = p->dialect.csv || !is_quoted;
    if (is_quoted && is_plain) *cell = slice_sub(*cell, 1, cell->n - 2);
    for (size_t i = 0; i < cell->n; i++) is_plain &= cell->p[i] >= ' ' && !(is_quoted && cell->p[i] == '"');
    return is_plain;
}

INLINE bool find_cell(const struct mr_pass *p, const struct mr_row *row, struct slice text, size_t index,
                      struct slice *cell)
{
    *cell = mr__row_field(row, text, index);
    if (row->is_ascii && cell->p[0] != '"') return true;
    struct slice inside = *cell; /* The cell itself can then stay in registers. */
    bool is_plain = unquote(p, &inside);
    *cell = inside;
    return is_plain;
}

/* Returns false also for a cell that is empty, padded or missing. */
INLINE bool find_filled_cell(const struct mr_pass *p, const struct mr_row *row, struct slice text, size_t index,
                             struct slice *cell)
{
    if (!find_cell(p, row, text, index, cell) || !cell->n || cell->p[0] == ' ' || cell->p[cell->n - 1] == ' ')
        return false;
    return !p->missing || !mr__missing_match(p->missing, (uint32_t)index + 1, *cell);
}

static struct slice fields_after(const struct mr_row *row, struct slice text, size_t index)
{
    struct slice record = mr__row_record(row, text);
    return slice_after(record, min_u64(row->starts[index + 1], record.n));
}

INLINE void append_part(struct buf *out, struct slice part)
{
    buf_reserve(out, part.n + MR_ROW_MARGIN);
    out->n = (size_t)(mr__row_copy(out->p + out->n, part) - out->p);
}

/* ---- keys and totals ---- */

INLINE bool find_key_cell(const struct mr_pass *p, const struct mr_row *row, struct slice text, size_t i,
                          struct slice *cell)
{
    return find_filled_cell(p, row, text, p->fields[i].index, cell) && (row->is_ascii || mr__is_composed(*cell));
}

/* The mapper will meet the same problem. */
static bool decline(struct mr_pass *p)
{
    buf_clear(&p->rows->problem);
    p->rows->is_ambiguous = false;
    return false;
}

static bool spell(struct mr_pass *p, const struct mr_row *row, struct slice text, size_t i, struct slice *cell)
{
    size_t index = p->fields[i].index;
    enum mr_spelling spelling = i < p->keys_n ? MR_SPELL_GROUP : MR_SPELL_COMMON;
    if (!mr__rows_spell(p->rows, (uint32_t)index + 1, spelling, cell, fields_after(row, text, index)))
        return decline(p);
    return cell->n && cell->p[0] != '"' && unquote(p, cell);
}

INLINE bool find_key(struct mr_pass *p, const struct mr_row *row, struct slice text, struct slice *key)
{
    if (__builtin_expect(p->has_bare_key, true)) return find_key_cell(p, row, text, 0, key);
    buf_clear(&p->key);
    for (size_t i = 0; i < p->keys_n; i++) {
        if (!find_key_cell(p, row, text, i, key)) return false;
        if (p->fields[i].type && !spell(p, row, text, i, key)) return false;
        if (i) put_u8(&p->key, '\t');
        if (!p->selection->periods || !p->selection->periods[i].period)
            append_part(&p->key, *key);
        else if (mr__rows_period(p->rows, p->selection, i, *key, fields_after(row, text, p->fields[i].index), &p->key))
            return false;
    }
    buf_reserve(&p->key, MR_ROW_MARGIN); /* The key may be copied like a part of the row. */
    *key = buf_slice(&p->key);
    return true;
}

static bool find_typed_value(struct mr_pass *p, const struct mr_row *row, struct slice text, size_t i)
{
    struct source_field *field = &p->fields[p->keys_n + i];
    struct mr_typed cell = {.rest = fields_after(row, text, field->index)};
    buf_clear(&field->text);
    if (!find_key_cell(p, row, text, p->keys_n + i, &cell.text)) return false;
    if (field->flags == COUNTS_DISTINCT) {
        if (!spell(p, row, text, p->keys_n + i, &cell.text)) return false;
        put_bytes(&field->text, cell.text);
    } else if (!mr__rows_rank(p->rows, field->type, false, cell, &p->cells[i].term, &field->text)) {
        return decline(p);
    }
    p->cells[i].text = buf_slice(&field->text);
    return true;
}

INLINE bool find_value(struct mr_pass *p, const struct mr_row *row, struct slice text, size_t i)
{
    const struct source_field *field = &p->fields[p->keys_n + i];
    struct mr_cell *out = &p->cells[i];
    struct slice cell = mr__row_field(row, text, field->index);
    out->text.n = 0;
    if (field->column && !p->missing && mr__term_parse(cell, &out->term))
        return mr__column_is_settled(field->column, cell);
    out->term = (struct mr_term){.scale = cell.n && field->flags != COUNTS_DISTINCT ? 0 : MR_TERM_EMPTY};
    if (cell.n == 0) return true;
    if (field->type) return find_typed_value(p, row, text, i);
    if (field->flags == COUNTS_DISTINCT) return find_key_cell(p, row, text, p->keys_n + i, &out->text);
    if (!find_filled_cell(p, row, text, field->index, &cell)) return false;
    if (field->flags == TAKES_TIMES && mr__has_date_marks(cell)) return mr__term_parse_time(cell, &out->term);
    return !field->column || (mr__term_parse(cell, &out->term) && mr__column_is_settled(field->column, cell));
}

INLINE bool add_to_totals(struct mr_pass *p, const struct mr_row *row, struct slice text, struct mr_folder *folder,
                          uint64_t *folded)
{
    struct slice key;
    if (!find_key(p, row, text, &key)) return false;
    for (size_t i = 0; i < p->values_n; i++)
        if (!find_value(p, row, text, i)) return false;
    if (!p->cells) {
        mr__collect_number(p->out, key, 1);
        return true;
    }
    mr__fold_row(folder, key, p->cells);
    ++*folded;
    return true;
}

/* ---- sorting ---- */

/* Only the mapper knows whether a separator in a number of sort(1) was quoted. */
INLINE bool append_sort_key(struct mr_pass *p, const struct mr_row *row, struct slice text, size_t i)
{
    const struct source_field *field = &p->fields[p->keys_n + i];
    struct collator *c = p->collator;
    struct slice cell;
    if (!find_cell(p, row, text, field->index, &cell)) return false;
    if (row->has_quotes && field->flags & SORT_NUMBERS && mr__find(cell, p->dialect.separator) < cell.n) return false;
    if (field->type) {
        struct mr_typed typed = {
            .text = cell, .rest = fields_after(row, text, field->index), .is_reversed = field->flags & SORT_REVERSE};
        return mr__rows_sort_key(p->rows, field->type, field->column, &typed, &c->out);
    }
    if (field->column && !mr__rows_sort_number(p->rows, field->column, field->flags, &cell)) return false;
    if (p->dialect.separator == ' ') c->rest = fields_after(row, text, field->index);
    mr__collator_append_key(c, i, field->flags, cell);
    return !c->problem.n;
}

/* The mapper counts the altered cells of a row that is left to it. */
INLINE bool append_sort_keys(struct mr_pass *p, const struct mr_row *row, struct slice text)
{
    uint64_t *counts = p->rows->account->counts, numbers = counts[MR_CELLS_NUMBER], signs = counts[MR_CELLS_SIGN];
    size_t i = 0;
    while (i < p->values_n && append_sort_key(p, row, text, i)) i++;
    if (i == p->values_n) return true;
    counts[MR_CELLS_NUMBER] = numbers;
    counts[MR_CELLS_SIGN] = signs;
    buf_clear(&p->collator->problem);
    return decline(p);
}

static bool add_to_group(struct mr_pass *p, const struct mr_row *row, struct slice text)
{
    const struct source_field *copied = p->fields + p->keys_n + p->values_n;
    struct slice cell;
    if (!find_key(p, row, text, &cell)) return false;
    buf_clear(&p->collator->out);
    buf_clear(&p->value);
    mr__collator_append(p->collator, 0, cell);
    append_part(&p->value, cell);
    for (size_t i = 0; i < (p->copies_all ? row->fields : p->copied_n); i++) {
        if (p->copies_all && is_in_key(p, i)) continue;
        if (!find_cell(p, row, text, p->copies_all ? i : copied[i].index, &cell)) return false;
        put_u8(&p->value, '\t');
        append_part(&p->value, cell);
    }
    if (!append_sort_keys(p, row, text)) return false;
    mr__collect_pair(p->out, buf_slice(&p->collator->out), buf_slice(&p->value));
    return true;
}

INLINE bool find_rank(const struct mr_pass *p, const struct mr_row *row, struct slice text, struct mr_term *number)
{
    const struct mr_column *column = p->fields->column;
    struct slice cell = mr__row_field(row, text, p->fields->index);
    return mr__term_parse(cell, number) && (!column || mr__column_is_settled(column, cell));
}

/* Once 17.5 is not among the largest ten, no later row with 17.5 or less needs a key. */
static bool add_to_sort(struct mr_pass *p, const struct mr_row *row, struct slice text)
{
    const struct source_field *copied = p->fields + p->values_n;
    struct mr_term number;
    bool has_rank = p->ranks_number && find_rank(p, row, text, &number);
    if (has_rank && p->dropped.scale != MR_TERM_EMPTY &&
        mr__term_compare(number, p->dropped) != (p->fields->flags & SORT_REVERSE ? 1 : -1)) {
        mr__collect_count(p->out, 1);
        return true;
    }
    buf_clear(&p->collator->out);
    if (!append_sort_keys(p, row, text)) return false;
    struct slice key = buf_slice(&p->collator->out);
    if (p->collator->has_limit && mr__collect_drops(p->out, key)) {
        if (has_rank) p->dropped = number;
        return true;
    }
    buf_clear(&p->value);
    for (size_t i = 0; i < p->copied_n; i++) {
        if (i) put_u8(&p->value, p->dialect.separator);
        append_part(&p->value, mr__row_field(row, text, copied[i].index));
    }
    mr__collect_pair(p->out, key, p->copies_all ? mr__row_record(row, text) : buf_slice(&p->value));
    return true;
}

/* ---- rows ---- */

/* Returns true if blanks divide the row just as single spaces do. */
static bool has_single_spaces(const struct mr_pass *p, const struct mr_row *row, struct slice text)
{
    bool has_gap = !row->is_ascii && mr__find(mr__row_record(row, text), '\t') < row->starts[row->fields] - 1;
    for (size_t i = 0, end = min_u64(p->spaced, row->fields); i < end; i++)
        has_gap |= row->starts[i + 1] - row->starts[i] == 1;
    return !has_gap;
}

INLINE bool has_ordinary_shape(const struct mr_pass *p, enum mr_aim aim, struct mr_row *row, struct slice text)
{
    const struct mr_rows *rows = p->rows;
    if (p->keeps_cr && row->starts[row->fields] != row->length) return false;
    if (p->spaced && !has_single_spaces(p, row, text)) return false;
    if (aim != MR_AIM_OTHER && rows->trailing == MR_TRAILS && row->fields == rows->width + 1 &&
        mr__row_field(row, text, rows->width).n == 0)
        row->fields--;
    return row->fields >= p->least && row->fields <= p->most;
}

INLINE struct mr_line line_of(const struct mr_row *row, struct slice text)
{
    return (struct mr_line){text.p, row->starts, row->fields, row->starts[row->fields] - 1};
}

INLINE enum mr_verdict look_first(struct mr_pass *p, enum mr_aim aim, const struct mr_row *row, struct slice text)
{
    struct slice record = mr__row_record(row, text);
    if ((text.p[0] <= '"' || text.p[0] == p->dialect.separator) && mr__rows_is_blank(p->rows, record))
        return MR_ROW_BAD;
    if (aim != MR_AIM_TOTALS && p->rows->task->format->chain.hides_rows) mr__rows_observe_copy(p->rows, record);
    return p->rows->conditions_n ? mr__rows_filter(p->rows, line_of(row, text)) : MR_ROW_KEPT;
}

/* It is compiled once for each aim. */
INLINE bool take_rows(struct mr_pass *p, enum mr_aim aim, struct slice *rest, uint64_t offset)
{
    struct mr_rows *rows = p->rows;
    struct mr_folder *folder = mr__collect_folder(p->out);
    struct slice text = *rest;
    struct mr_row row;
    uint64_t taken = 0, folded = 0, end = offset + text.n;
    bool is_sifted = false;
    for (; mr__scan_row(p->dialect, text, &row) && has_ordinary_shape(p, aim, &row, text); taken++) {
        rows->place.offset = end - text.n;
        enum mr_verdict verdict = p->looks_first ? look_first(p, aim, &row, text) : MR_ROW_KEPT;
        if (verdict == MR_ROW_BAD) break;
        if (verdict == MR_ROW_KEPT) {
            if (aim == MR_AIM_TOTALS && !add_to_totals(p, &row, text, folder, &folded)) break;
            if (aim == MR_AIM_SORT && !(p->keys_n ? add_to_group : add_to_sort)(p, &row, text)) break;
            if (rows->conditions_n) mr__rows_count_tested(rows, line_of(&row, text), p->selection);
            is_sifted = aim == MR_AIM_OTHER;
            if (is_sifted) break;
        }
        text = slice_after(text, row.length);
    }
    rows->account->read += taken;
    mr__collect_count(p->out, folded);
    *rest = text;
    return is_sifted;
}

/* With --skip-bad, the mapper must first have seen that some row has data. */
bool mr__pass_take(struct mr_pass *p, struct slice *rest, uint64_t offset)
{
    if (p->rows->records->needs_care) return false;
    if (p->aim == MR_AIM_OTHER) return take_rows(p, MR_AIM_OTHER, rest, offset);
    if (p->rows->task->skip && !p->rows->account->has_data) return false;
    return p->aim == MR_AIM_TOTALS ? take_rows(p, MR_AIM_TOTALS, rest, offset)
                                   : take_rows(p, MR_AIM_SORT, rest, offset);
}

/* A sort keeps the spacing of the record, which the row has lost. */
bool mr__pass_take_rewritten(struct mr_pass *p, struct buf *row)
{
    if (p->aim != MR_AIM_TOTALS) return false;
    buf_reserve(row, 1 + MR_ROW_MARGIN);
    struct slice padded = slice_of(row->p, row->n + 1 + MR_ROW_MARGIN), rest = padded;
    memset(row->p + row->n + 1, 0, MR_ROW_MARGIN);
    row->p[row->n] = '\n';
    mr__pass_take(p, &rest, p->rows->place.offset);
    p->rows->account->read -= rest.n < padded.n;
    return rest.n < padded.n;
}
