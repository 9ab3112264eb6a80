/* plain.c - sum and identity. */
#include "mr/rows/apps/apps.h"
#include "mr/decimal.h"
#include "mr/rows/context.h"
#include "mr/rows/rows.h"
#include "mr/job/key_text.h"
#include "mr/util.h"

static bool is_blank(struct slice key, struct mr_bytes value)
{
    return text_trim(key).n == 0 && text_trim(slice_of(value.p, value.n)).n == 0;
}

/* Continues a sum from its first value `v` that does not fit into a fixed sum. */
static int sum_decimals(struct mr_ctx *c, struct slice key, struct slice so_far, struct mr_bytes v, struct mr_values *values)
{
    struct decimal_sum sum;
    struct decimal d;
    SCOPED_BUF text = {0};
    bool ok = mr__decimal_parse(so_far, &d);

    mr__sum_init(&sum);
    mr__sum_add(&sum, &d);
    do {
        if (is_blank(key, v)) continue;
        ok = mr__decimal_parse(slice_of(v.p, v.n), &d);
        if (ok) mr__sum_add(&sum, &d);
    } while (ok && values->next(values, &v));
    if (ok) {
        mr__sum_print(&sum, &text);
        c->emit(c, mr__bytes(key), mr__bytes(buf_slice(&text)));
    } else {
        mr__decimal_complain(&text, "summed", key, slice_of(v.p, v.n));
        c->fail(c, "%.*s", (int)text.n, text.p);
    }
    mr__sum_free(&sum);
    return !ok;
}

static int sum_reduce(struct mr_ctx *c, struct mr_bytes key, struct mr_values *values)
{
    struct slice name = slice_of(key.p, key.n);
    struct mr_bytes v;
    struct fixed_sum sum = {0};
    char text[MR_FIXED_TEXT_MAX];
    bool any = false;

    while (values->next(values, &v)) {
        if (mr__fixed_add(&sum, slice_of(v.p, v.n)))
            any = true;
        else if (!is_blank(name, v))
            return sum_decimals(c, name, mr__fixed_print(&sum, text), v, values);
    }
    if (mr__fixed_overflows_integer(&sum)) {
        c->fail(c, "the sum for the key '%s' does not fit into 64 bits", text_show(name).text);
        return 1;
    }
    if (any) c->emit(c, key, mr__bytes(mr__fixed_print(&sum, text)));
    return 0;
}

/* Emits a value that may have lost its quotes. `is_cell` says that it is one field of the record. */
static void emit_cells(struct mr_ctx *c, struct slice key, struct slice value, bool is_cell)
{
    const struct format *f = mr__context_task(c)->format;
    bool doubtful = is_cell && f->table.csv.cells == CELLS_IDENTITY &&
                    (value.n == 0 || value.p[0] == '"' || value.p[value.n - 1] == MR_CELL_MARK ||
                     mr__find(value, f->separator) < value.n);
    if (!doubtful) {
        c->emit(c, mr__bytes(key), mr__bytes(value));
        return;
    }
    SCOPED_BUF marked = {0};
    put_bytes(&marked, value);
    put_u8(&marked, MR_CELL_MARK);
    c->emit(c, mr__bytes(key), mr__bytes(buf_slice(&marked)));
}

/* An empty cell adds nothing to a sum, but a record without one suggests a wrong separator. */
static bool lacks_summand(struct mr_ctx *c, struct slice key, bool has_value)
{
    const struct format *f = mr__context_task(c)->format;
    if (has_value || !f->sums || mr__divides_at_blanks(f) || text_trim(key).n == 0) return false;
    c->fail(c, "%s: the record '%s' has no value %safter its key; check %s--key-fields and --columns",
            mr__context_task(c)->path, text_show(key).text, f->table.summary ? "" : "to sum ",
            f->input == MR_IN_JSONL ? "" : "--field-separator, ");
    return true;
}

/* The fields 3 and 100 with a comma between them must not be read as the number 3,100. */
static bool mimics_number(struct mr_ctx *c, struct dialect d, struct slice value)
{
    struct decimal plain;
    if (!mr__context_task(c)->format->sums || mr__find(value, d.separator) == value.n) return false;
    if (!mr__is_number(value) || mr__fields_count(d, text_trim(value)) == 1 || mr__decimal_parse(value, &plain))
        return false;
    c->fail(c, "%s: the value '%s' consists of several fields; select the key and one value with --columns",
            mr__context_task(c)->path, text_show(value).text);
    return true;
}

/* The reducers sort and identity copy the records, and the keys of plain lines are bytes. */
static bool groups_by_cells(const struct program_context *task, bool has_value)
{
    const struct format *f = task->format;
    if (!mr__has_cells(f)) return false;
    if (!task->reducer || strcmp(task->reducer, "sort") == 0 || strcmp(task->reducer, "identity") == 0) return false;
    return f->input == MR_IN_CSV || (mr__reads_lines(f) && (has_value || f->table.columns || f->text.header));
}

/* Returns a field of the key, from 0, in the form of key_text.h and the spelling of its type. */
static struct slice key_cell(struct mr_ctx *c, struct dialect d, uint32_t index, struct slice field, struct buf *space)
{
    struct context *x = container_of(c, struct context, pub);
    struct slice cell = mr__key_text(x->c->format, d, field, space);
    if (!x->rows || !x->rows->types->n) return cell;
    bool is_selected = index < x->selection->count;
    if (!mr__rows_spell(x->rows, is_selected ? x->selection->columns[index] : index + 1, MR_SPELL_GROUP, &cell,
                        is_selected ? mr__selection_after(x->selection, index) : (struct slice){0}))
        mr__context_refuse_row(x);
    return cell;
}

static bool has_failed(struct mr_ctx *c) { return container_of(c, struct context, pub)->failed; }

static struct slice key_of_cells(struct mr_ctx *c, struct dialect d, struct slice fields, struct buf *out)
{
    struct buf space = {0};
    uint32_t index = 0;
    if (mr__context_task(c)->format->key_fields == 1) return key_cell(c, d, 0, fields, out);
    buf_reserve(out, 1);
    for (size_t at = 0, n; at <= fields.n; at += n + 1) {
        n = mr__fields_length(d, slice_after(fields, at), 1);
        if (at) put_u8(out, d.separator);
        put_bytes(out, key_cell(c, d, index++, slice_sub(fields, at, n), &space));
    }
    buf_free(&space);
    return buf_slice(out);
}

/* Several CSV fields become a key without quotes and with TABs between them, as mr__key_dialect() expects. */
static int map_csv_fields(struct mr_ctx *c, const struct format *f, struct slice rest)
{
    struct dialect d = mr__input_dialect(f);
    SCOPED_BUF key = {0}, space = {0};
    bool ok = true, more = true, groups = groups_by_cells(mr__context_task(c), true);

    for (uint32_t i = 0; i < f->key_fields && more && ok; i++) {
        size_t n = mr__fields_length(d, rest, 1);
        struct slice field = slice_of(rest.p, n);
        field = groups ? key_cell(c, d, i, field, &space) : mr__fields_unquote(d, field, &space);
        ok = mr__find(field, '\t') == field.n;
        if (!ok) c->fail(c, "the key field '%s' contains a TAB; use --app summary --by COLUMNS, which quotes it", text_show(field).text);
        if (i) put_u8(&key, '\t');
        put_bytes(&key, field);
        more = n < rest.n;
        rest = slice_after(rest, n + more);
    }
    bool is_cell = more && mr__fields_count(d, rest) == 1;
    ok = !has_failed(c) && !mimics_number(c, d, rest);
    if (is_cell) rest = mr__fields_unquote(d, rest, &space);
    ok = ok && !lacks_summand(c, buf_slice(&key), more);
    if (ok) emit_cells(c, key.n ? buf_slice(&key) : slice_str(""), rest, is_cell);
    return !ok;
}

/* Returns true once in a run. The application has no other use for `user`. */
static bool is_first_notice(struct mr_ctx *c)
{
    bool first = !c->user;
    c->user = c;
    return first;
}

static int identity_map(struct mr_ctx *c, const struct mr_record *r)
{
    const struct format *f = mr__context_task(c)->format;
    struct slice line = slice_of(r->text.p, r->text.n);
    struct dialect d = mr__identity_dialect(f);

    if (r->key.p) {
        c->emit(c, r->key, r->text);
    } else if (line.n == 0 && f->table.summary == MR_SUMMARY_COUNT && !f->table.columns) {
        return 0; /* a blank line */
    } else if (f->order.map_only && f->output != MR_OUT_PAIRS) {
        c->emit(c, r->text, (struct mr_bytes){"", 0});
    } else if (mr__has_quotes(f) && f->key_fields > 1) {
        return map_csv_fields(c, f, line);
    } else {
        SCOPED_BUF key_space = {0}, value_space = {0};
        struct slice key = slice_of(line.p, mr__fields_length(d, line, f->key_fields));
        struct slice value = slice_after(line, min_u64(key.n + 1, line.n));
        if (lacks_summand(c, key, key.n < line.n) || mimics_number(c, d, value)) return 1;
        bool is_cell = key.n < line.n && (d.csv ? mr__fields_count(d, value) == 1 : value.n == 0);
        if (key.n + 1 == line.n && !mr__writes_csv(f) && is_first_notice(c)) mr__warn_of_dropped_tab(mr__context_task(c));
        key = groups_by_cells(mr__context_task(c), key.n < line.n) ? key_of_cells(c, d, key, &key_space)
                                                                   : mr__fields_unquote(d, key, &key_space);
        if (!has_failed(c)) emit_cells(c, key, is_cell ? mr__fields_unquote(d, value, &value_space) : value, is_cell);
    }
    return 0;
}

static int identity_reduce(struct mr_ctx *c, struct mr_bytes key, struct mr_values *values)
{
    const struct format *f = mr__context_task(c)->format;
    struct mr_bytes v;
    while (values->next(values, &v)) {
        if (v.n == 0 && f->output == MR_OUT_LINES && !mr__writes_csv(f) && is_first_notice(c))
            mr__warn_of_added_tab(mr__context_task(c));
        c->emit(c, key, v);
    }
    return 0;
}

const struct mr_app mr__app_sum = {.abi = MR_ABI, .fold = MR_FOLD_SUM, .reduce = sum_reduce};
const struct mr_app mr__app_identity = {.abi = MR_ABI, .unit = MR_LINE, .map = identity_map, .reduce = identity_reduce};
