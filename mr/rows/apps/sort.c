/* sort.c - sorts lines, or records of a fixed size, in byte order; the parts together are in order (--partition range is
 * its default).
 *
 *   --set key=N              by the N-th field of a line, not by all of it; see also --sort-key
 *   --set key-bytes=N        by the first N bytes
 *   --set numeric=1          that as a decimal number ("-12.5"; what is none counts as 0)
 *   --set reverse=1          the last first
 *   --set unique=1           of equal ones only the first
 *
 * What is equal in its key stays in the order of the input, as with `sort -s`. Without parameters the whole line is the
 * key, and there is no value. */
#include <stdlib.h>
#include <string.h>

#include "mr/rows/apps/apps.h"
#include "mr/rows/context.h"
#include "mr/rows/grouping.h"
#include "mr/rows/rows.h"
#include "mr/util.h"

struct sorting {
    unsigned long field, bytes;
    bool numeric, reverse, unique;
    bool whole;                        /* the key is the line, the value nothing */
    bool head;                         /* the key is the line's beginning, the value its rest */
    const struct format *format;
    struct collator collator;
    struct buf line;
    uint64_t left;                     /* of --limit */
    struct context *context;
};

/* False: it is set, and no number from 1. */
static bool number_of(struct mr_ctx *c, const char *name, unsigned long *out)
{
    const char *v = c->param(c, name);
    char *end;
    if (!v) return true;
    *out = strtoul(v, &end, 10);
    if (*v >= '0' && *v <= '9' && *end == 0 && *out > 0 && *out < 1u << 30) return true;
    c->fail(c, "sort: --set %s= requires a number from 1, not '%s'", name, v);
    return false;
}

/* Every row has the selected fields, so a key beyond them is a mistake, even where a missing field is empty. */
static bool has_selected_keys(struct mr_ctx *c, const struct sorting *s)
{
    const struct format *f = mr__context_task(c)->format;
    size_t selected = f->table.columns ? mr__fields_count(MR_COMMAS, slice_str(f->table.columns)) : SIZE_MAX, last = s->field;
    for (uint32_t i = 0; i < f->order.keys_n; i++) last = max_u64(last, f->order.keys[i].from.field);
    if (last > selected)
        c->fail(c, "cannot sort by field %zu, because --columns selects only %zu; give the position that the field has in "
                   "--columns", last, selected);
    return last <= selected;
}

static int sort_begin(struct mr_ctx *c)
{
    struct sorting *s = calloc(1, sizeof *s);
    if (!s || !number_of(c, "key", &s->field) || !number_of(c, "key-bytes", &s->bytes) ||
        !flag_of(c, "sort", "numeric", &s->numeric) || !flag_of(c, "sort", "reverse", &s->reverse) ||
        !flag_of(c, "sort", "unique", &s->unique) || !has_selected_keys(c, s)) {
        free(s);
        return 1;
    }
    c->user = s;
    const struct program_context *task = mr__context_task(c);
    s->context = container_of(c, struct context, pub);
    s->format = task->format;
    s->left = mr__limit(s->format);
    s->collator.dialect = mr__input_dialect(s->format);
    s->collator.pads = mr__divides_at_blanks(s->format);
    s->collator.has_limit = s->left != UINT64_MAX;
    if (s->context->rows) s->collator.forms = (struct mr_forms){.account = s->context->rows->forms->account, .place = &s->context->rows->place};
    s->whole = !s->format->order.keys_n && !s->field && !s->bytes && !s->numeric && !s->reverse;
    s->head = s->bytes && !s->field && !s->numeric && !s->reverse;
    return 0;
}

static int sort_end(struct mr_ctx *c)
{
    struct sorting *s = c->user;
    mr__collator_free(&s->collator);
    buf_free(&s->line);
    free(s);
    c->user = NULL;
    return 0;
}

/* A key may span several fields, but a number with marks ends with the first, because the separator may be a comma. */
static struct slice select_key(struct sorting *s, const struct sort_key *key, struct slice line)
{
    struct context *x = s->context;
    if (x->fields) line = buf_slice(x->fields);
    struct mr_column *column = mr__sorts_numbers(key->flags, s->numeric) ? mr__rows_column(x->rows, key->from.field) : NULL;
    if (!column) return mr__collator_select(&s->collator, key, line);
    struct sort_key first = *key;
    if (key->to.field != key->from.field) first.to = (struct sort_position){.field = key->from.field};
    struct slice text = mr__collator_select(&s->collator, &first, line);
    if (!mr__rows_sort_number(x->rows, column, key->flags, &text)) mr__context_refuse_row(x);
    return text;
}

/* Further fields of the key decide between equal cells. */
static void append_typed(struct sorting *s, const struct mr_type *type, const struct sort_key *key, uint32_t flags,
                         struct slice line)
{
    struct context *x = s->context;
    struct collator *c = &s->collator;
    uint32_t field = key->from.field;
    if (x->fields) line = buf_slice(x->fields);
    struct mr_typed cell;
    bool is_whole = mr__collator_select_typed(c, key, flags, line, &cell);
    if (field <= x->selection->count) cell.rest = mr__selection_after(x->selection, field - 1);
    if (!mr__rows_sort_key(x->rows, type, mr__rows_column(x->rows, field), &cell, &c->out)) mr__context_refuse_row(x);
    if (!is_whole) mr__collator_append(c, flags & SORT_REVERSE, mr__collator_select(c, key, line));
}

static void append_key(struct sorting *s, const struct sort_key *key, uint32_t flags, struct slice line)
{
    struct context *x = s->context;
    struct collator *c = &s->collator;
    const struct mr_type *type = mr__type_of_key(x->rows->types, x->selection, key, flags);
    if (type) {
        append_typed(s, type, key, flags, line);
        return;
    }
    struct slice cell = select_key(s, key, line);
    uint32_t field = key->from.field;
    bool is_selected = x->selection && field <= x->selection->count;
    if (is_selected && c->rest.p && c->dialect.separator == ' ') c->rest = mr__selection_after(x->selection, field - 1);
    mr__collator_append_key(c, (size_t)(key - s->format->order.keys), flags, cell);
}

/* Different texts such as 1 and 01 may have one value, and unique must keep both unless a type makes them equal. */
static void append_spellings(struct sorting *s, struct slice line)
{
    const struct order_format *order = &s->format->order;
    if (s->context->fields) line = buf_slice(s->context->fields);
    for (const struct sort_key *k = order->keys; k < order->keys + order->keys_n; k++)
        if (mr__sorts_by_value(k->flags) && !mr__type_of_key(s->context->rows->types, s->context->selection, k, k->flags))
            mr__collator_append(&s->collator, 0, mr__collator_select(&s->collator, k, line));
}

static bool is_refused(struct sorting *s)
{
    struct context *x = s->context;
    if (!s->collator.problem.n) return x->failed;
    buf_clear(&x->rows->problem);
    buf_printf(&x->rows->problem, "%s%s", (const char *)s->collator.problem.p,
               x->c->skip || s->collator.is_ambiguous ? "" : "; --skip-bad N leaves such records out");
    x->rows->is_ambiguous |= s->collator.is_ambiguous;
    buf_clear(&s->collator.problem);
    return mr__context_refuse_row(x);
}

/* As in sort(1), the global flags apply to each key that has none of its own. */
static struct slice key_of(struct sorting *s, struct slice line)
{
    const struct order_format *order = &s->format->order;
    struct collator *c = &s->collator;
    struct sort_key field = {.from.field = (uint32_t)s->field, .to.field = (uint32_t)s->field};
    uint32_t flags = (s->numeric ? SORT_NUMERIC : 0u) | (s->reverse ? SORT_REVERSE : 0u);

    for (const struct sort_key *k = order->keys; k < order->keys + order->keys_n; k++)
        append_key(s, k, k->flags ? k->flags : flags, line);
    if (s->unique) append_spellings(s, line);
    if (order->keys_n) return buf_slice(&c->out);
    if (s->field) line = select_key(s, &field, line);
    if (!s->field && s->numeric && mr__rows_column(s->context->rows, 1))
        line = select_key(s, &(struct sort_key){.from.field = 1}, line);
    if (s->bytes && line.n > s->bytes) line.n = s->bytes;
    if (!s->reverse) return mr__collator_transform(c, flags, line);
    mr__collator_append(c, flags, line);
    return buf_slice(&c->out);
}

static int map_group(struct sorting *s, struct slice row)
{
    struct context *x = s->context;
    struct collator *c = &s->collator;
    struct slice rest = row;
    buf_clear(&s->line);
    buf_reserve(&s->line, 1);
    if (!mr__grouping_key(x, c->dialect, &rest, &c->unquoted, &s->line)) return mr__context_refuse_row(x);
    mr__collator_append(c, 0, buf_slice(&s->line));
    if (!mr__grouping_value(x, rest, &c->unquoted, &s->line)) return mr__context_refuse_row(x);
    if (s->format->order.keys_n) key_of(s, row);
    if (!is_refused(s)) x->pub.emit(&x->pub, mr__bytes(buf_slice(&c->out)), mr__bytes(buf_slice(&s->line)));
    return x->failed;
}

static int sort_map(struct mr_ctx *c, const struct mr_record *r)
{
    struct sorting *s = c->user;
    struct mr_bytes line = r->text;

    buf_clear(&s->collator.out);
    if (mr__sorts_groups(s->format)) return map_group(s, slice_of(line.p, line.n));
    if (s->whole) {
        c->emit(c, line, (struct mr_bytes){"", 0});
        return 0;
    }
    struct mr_bytes key = mr__bytes(key_of(s, slice_of(line.p, line.n)));
    if (is_refused(s)) return 1;
    c->emit(c, key, s->head ? (struct mr_bytes){line.p + key.n, line.n - key.n} : line);
    return 0;
}

static void emit_joined(struct mr_ctx *c, struct mr_bytes key, const char *between, struct mr_bytes value)
{
    struct sorting *s = c->user;
    buf_clear(&s->line);
    buf_append(&s->line, key.p, key.n);
    if (value.n) put_bytes(&s->line, slice_str(between));
    buf_append(&s->line, value.p, value.n);
    if (s->format->table.csv.cells == CELLS_IDENTITY || s->format->table.csv.cells == CELLS_TOTALS)
        c->emit(c, key, value); /* The key may hold a TAB. */
    else
        c->emit_line(c, mr__bytes(buf_slice(&s->line)));
}

/* After another mapper, each pair is a line. The values arrive sorted, so repeated lines are adjacent. */
static int reduce_pairs(struct mr_ctx *c, struct mr_bytes key, struct mr_values *values)
{
    struct sorting *s = c->user;
    size_t last = SIZE_MAX; /* length of the previous value, which ends s->line */
    for (struct mr_bytes v; values->next(values, &v); last = v.n) {
        bool repeated = v.n == last && (v.n == 0 || memcmp(s->line.p + s->line.n - last, v.p, last) == 0);
        if (!s->unique || !repeated) emit_joined(c, key, "\t", v);
    }
    return 0;
}

static int sort_reduce(struct mr_ctx *c, struct mr_bytes key, struct mr_values *values)
{
    struct sorting *s = c->user;
    struct mr_bytes v;

    if (!s->format->order.by_mapper) return reduce_pairs(c, key, values);
    while (s->left && values->next(values, &v)) {
        s->left--;
        if (s->head)
            emit_joined(c, key, "", v);
        else
            c->emit_line(c, s->whole ? key : v);
        if (s->unique) break;
    }
    return 0;
}

const struct mr_app mr__app_sort = {.abi = MR_ABI,
                                    .unit = MR_LINE,
                                    .begin = sort_begin,
                                    .end = sort_end,
                                    .map = sort_map,
                                    .reduce = sort_reduce,
                                    .partition = MR_PARTITION_RANGE};
