/* types.c - see types.h. */
#include "mr/job/types.h"

#include <stdlib.h>

#include "mr/decimal.h"
#include "mr/job/key_text.h"
#include "mr/job/query.h"
#include "mr/cells/time_format.h"
#include "mr/util.h"

const char *mr__type_next(struct slice *list, struct slice *name)
{
    if (list->n == 0) return NULL;
    const char *text = (const char *)list->p, *rest = text;
    *list = slice_after(*list, strlen(text) + 1);
    mr__take_name(&rest, "=", name);
    return text;
}

static const char *parse(struct mr_type *type, const char *text)
{
    struct slice name;
    *type = (struct mr_type){.text = text};
    bool has_name = mr__take_name(&text, "=", &name) && name.n && mr__fields_count(MR_COMMAS, name) == 1;
    bool has_format = mr__starts_with(slice_str(text), slice_str("time:"));
    int kind = has_format ? MR_KIND_TIME : text_word_position("text number time", text);
    if (!has_name || kind < 0) return "COLUMN=text, COLUMN=number, COLUMN=time or COLUMN=time:FORMAT";
    type->kind = (enum mr_kind)kind;
    type->counts_seconds = strcmp(text, "time:%s") == 0;
    if (!has_format || type->counts_seconds) return NULL;
    return mr__time_format_new(slice_str(text + strlen("time:")), &type->format);
}

static int parse_all(struct mr_types *t, const struct format *f, struct buf *why)
{
    struct slice list = buf_slice(&mr__rules(f)->types), name;
    *t = (struct mr_types){0};
    for (const char *text; (text = mr__type_next(&list, &name));) {
        t->v = xrealloc(t->v, (t->n + 1) * sizeof *t->v);
        const char *expected = parse(&t->v[t->n++], text);
        if (t->n > MR_QUERY_ITEMS_MAX) expected = "fewer types";
        if (!expected) continue;
        return mr__refuse(why, "invalid --type '%s': expected %s", text_show(slice_str(text)).text, expected);
    }
    return 0;
}

int mr__types_check(const struct format *f, struct buf *why)
{
    SCOPED_TYPES unused = {0};
    return parse_all(&unused, f, why);
}

static struct slice name_of(const struct mr_type *type)
{
    struct slice name;
    mr__take_name(&(const char *){type->text}, "=", &name);
    return name;
}

static int refuse_name(const struct mr_type *type, struct slice header, struct buf *why)
{
    buf_printf(why, "--type '%s' names no column", text_show(slice_str(type->text)).text);
    if (header.n) buf_printf(why, " of the header '%s'", text_show(header).text);
    return -EINVAL;
}

int mr__types_open(struct mr_types *t, const struct format *f, struct dialect d, struct slice header, struct buf *why)
{
    int rc = parse_all(t, f, why);
    if (mr__rules(f)->types_pairs) header = (struct slice){0};
    for (size_t i = 0; i < t->n; i++) {
        struct mr_type *type = &t->v[i];
        type->column = mr__find_column(name_of(type), d, header);
        if (!type->column && rc == 0) rc = refuse_name(type, header, why);
    }
    return rc;
}

/* Finds the column of a type in each table of a join, or 0. */
static void find_in_join(const struct mr_type *type, const struct mr_join *join, const struct selection *other_keys,
                         uint32_t columns[MR_JOIN_SIDES])
{
    uint32_t width = join->tables[MR_JOIN_INPUT].width;
    int64_t number;
    for (int side = 0; side < MR_JOIN_SIDES; side++)
        columns[side] = mr__find_column(name_of(type), other_keys->dialect, buf_slice(&join->tables[side].header));
    if (!mr__number(name_of(type), &number) || columns[0] != number || columns[1] != number) return;
    bool is_other = number > width && number - width <= join->tables[MR_JOIN_OTHER].printed;
    columns[MR_JOIN_INPUT] = number <= width ? (uint32_t)number : 0;
    columns[MR_JOIN_OTHER] = is_other ? mr__selection_skip(other_keys, (uint32_t)number - width) : 0;
}

int mr__types_of_join(struct mr_types *t, const struct format *f, enum mr_join_side side, struct buf *why)
{
    const struct mr_join *join = &f->table.join;
    struct selection keys[MR_JOIN_SIDES] = {0};
    int rc = parse_all(t, f, why);
    if (!t->n || !join->tables[MR_JOIN_INPUT].width || !join->tables[MR_JOIN_OTHER].width) return rc;
    uint32_t *partners = xcalloc(t->n, sizeof *partners);
    for (int i = 0; rc == 0 && i < MR_JOIN_SIDES; i++)
        rc = mr__selection_open("--on", &keys[i], (struct dialect){.separator = '\t', .csv = join->quotes},
                                join->tables[i].keys, buf_slice(&join->tables[i].header), NULL, why);
    for (size_t i = 0; rc == 0 && i < t->n; i++) {
        uint32_t columns[MR_JOIN_SIDES];
        find_in_join(&t->v[i], join, &keys[MR_JOIN_OTHER], columns);
        if (!columns[side] && !columns[!side]) rc = refuse_name(&t->v[i], (struct slice){0}, why);
        t->v[i].column = columns[side];
        for (size_t k = 0; k < keys->count; k++)
            if (keys[!side].columns[k] == columns[!side]) partners[i] = keys[side].columns[k];
    }
    for (size_t i = t->n; i-- > 0;)
        if (!t->v[i].column && partners[i] && !mr__type_of(t, partners[i])) t->v[i].column = partners[i];
    for (int i = 0; i < MR_JOIN_SIDES; i++) mr__selection_free(&keys[i]);
    free(partners);
    return rc;
}

void mr__types_free(struct mr_types *t)
{
    for (size_t i = 0; i < t->n; i++) mr__time_format_free(t->v[i].format);
    free(t->v);
    *t = (struct mr_types){0};
}

const struct mr_type *mr__type_of(const struct mr_types *t, uint32_t column)
{
    for (size_t i = t->n; i-- > 0;)
        if (t->v[i].column == column) return &t->v[i];
    return NULL;
}

/* Gives the types of both tables the positions of their columns in the joined rows. */
static void open_joined(struct mr_types *t, const struct format *f, struct buf *why)
{
    const struct mr_join *join = &f->table.join;
    const struct mr_join_table *table = &join->tables[MR_JOIN_OTHER];
    struct mr_types other;
    SCOPED_SELECTION keys = {0};
    mr__types_of_join(t, f, MR_JOIN_INPUT, why);
    mr__types_of_join(&other, f, MR_JOIN_OTHER, why);
    mr__selection_open("--on", &keys, (struct dialect){.separator = '\t', .csv = join->quotes}, table->keys,
                       buf_slice(&table->header), NULL, why);
    t->v = xrealloc(t->v, (t->n + other.n + 1) * sizeof *t->v);
    for (struct mr_type *type = other.v; type < other.v + other.n; type++) {
        uint32_t position = table->printed;
        while (position && mr__selection_skip(&keys, position) != type->column) position--;
        type->column = position ? join->tables[MR_JOIN_INPUT].width + position : 0;
        t->v[t->n++] = *type;
    }
    free(other.v);
}

/* The planner has checked the names. An input without a header has no rows. */
struct mr_field_types *mr__field_types_new(const struct format *f)
{
    struct mr_field_types *t = xcalloc(1, sizeof *t);
    struct slice header = buf_slice(f->input == MR_IN_JSONL ? &f->table.query->paths : &f->table.header);
    SCOPED_BUF unused = {0};
    struct dialect d = mr__input_dialect(f);
    if (mr__joins(f)) {
        d = (struct dialect){.separator = '\t', .csv = f->table.join.quotes};
        open_joined(&t->types, f, &unused);
    } else {
        mr__types_open(&t->types, f, d, header, &unused);
    }
    if (f->table.columns && mr__selection_of_job(f, &t->columns, d, header, "", &unused) < 0) mr__types_free(&t->types);
    return t;
}

void mr__field_types_free(struct mr_field_types *t)
{
    if (!t) return;
    mr__types_free(&t->types);
    mr__selection_free(&t->columns);
    free(t);
}

const struct mr_type *mr__type_of_field(const struct mr_types *t, const struct selection *s, uint32_t field)
{
    if (!s->count) return mr__type_of(t, field);
    return field > s->count || (s->periods && s->periods[field - 1].period) ? NULL
                                                                            : mr__type_of(t, s->columns[field - 1]);
}

const struct mr_type *mr__type_of_figure(const struct mr_field_types *t, const struct mr_query *q, uint32_t field)
{
    if (field <= q->keys_n) return mr__type_of_field(&t->types, &t->columns, field);
    const struct mr_figure *figure = field <= q->keys_n + q->figures_n ? &q->figures[field - q->keys_n - 1] : NULL;
    if (!figure || (figure->function != MR_MIN && figure->function != MR_MAX)) return NULL;
    return mr__type_of_field(&t->types, &t->columns, (uint32_t)(q->keys_n + figure->value + 1));
}

const struct mr_time_format *mr__format_of_figure(const struct mr_field_types *t, const struct mr_query *q,
                                                  const struct mr_figure *figure)
{
    const struct mr_type *type =
        t ? mr__type_of_figure(t, q, (uint32_t)(q->keys_n + (size_t)(figure - q->figures) + 1)) : NULL;
    return type ? type->format : NULL;
}

/* ---- reading a time ---- */

bool mr__type_has_period(const struct mr_type *type, enum mr_period period)
{
    return !type->format || mr__time_format_has(type->format, period);
}

/* A format may cover the further columns of a range too, or only the day before them. */
static enum mr_time_fault read_formatted(const struct mr_time_format *f, struct mr_typed *cell, struct buf *spelled)
{
    struct slice more = text_trim(cell->more);
    struct mr_time *time = &cell->time;
    enum mr_time_fault fault =
        mr__time_format_read(f, text_trim(cell->text), more.n ? more : cell->rest, time, spelled);
    if (fault || !more.n || time->taken == more.n) return fault;
    return time->is_date && !time->taken ? mr__time_add_clock(more, time) : MR_TIME_UNKNOWN;
}

enum mr_time_fault mr__type_time(const struct mr_type *type, struct mr_typed *cell)
{
    cell->time = (struct mr_time){0};
    if (type->kind != MR_KIND_TIME) return MR_TIME_UNKNOWN;
    if (type->format) return read_formatted(type->format, cell, NULL);
    struct slice text = text_trim(cell->text);
    enum mr_time_fault fault = type->counts_seconds ? mr__seconds_read(text, &cell->time) : MR_TIME_UNKNOWN;
    return fault == MR_TIME_UNKNOWN ? mr__time_read(text, cell->rest.p ? &cell->rest : NULL, &cell->time) : fault;
}

/* ---- keys ---- */

static void spell_number(struct slice text, const struct decimal *number, struct buf *out)
{
    char space[MR_FIXED_TEXT_MAX];
    struct mr_term term;
    size_t start = out->n;
    if (mr__term_parse(text, &term))
        put_bytes(out, mr__fixed_print(&(struct fixed_sum){.units = term.units, .scale = term.scale}, space));
    else
        mr__decimal_print(number, out);
    if (!memchr(out->p + start, '.', out->n - start)) return;
    while (out->p[out->n - 1] == '0') out->n--;
    out->n -= out->p[out->n - 1] == '.';
}

static void spell_time(const struct mr_time *time, struct buf *out)
{
    bool is_midnight = time->minutes % MR_DAY_MINUTES == 0 && time->ns == 0;
    uint8_t seconds = (uint8_t)(time->ns / (int64_t)NS_PER_S);
    mr__period_put(out, is_midnight ? MR_DAY : MR_MINUTE, time->minutes);
    if (is_midnight) return;
    buf_append(out, (uint8_t[]){':', (uint8_t)('0' + seconds / 10), (uint8_t)('0' + seconds % 10)}, strlen(":00"));
    mr__time_put_fraction(out, '.', time);
    put_u8(out, 'Z');
}

/* A group has the local time, so it does not matter which of two that is. */
static enum mr_time_fault put_time(const struct mr_type *type, struct mr_typed *cell, struct buf *out)
{
    if (cell->spelling == MR_SPELL_GROUP && type->format) return read_formatted(type->format, cell, out);
    enum mr_time_fault fault = mr__type_time(type, cell);
    if (fault || (cell->spelling && cell->time.repeats_after)) return fault ? fault : MR_TIME_REPEATED;
    if (cell->spelling)
        spell_time(&cell->time, out);
    else
        mr__collate_time(out, &cell->time, cell->is_reversed);
    return MR_TIME_VALID;
}

bool mr__type_key(const struct mr_type *type, struct mr_typed *cell, struct buf *out)
{
    struct slice text = text_trim(cell->text);
    struct decimal number;
    if (text.n == 0 || type->kind == MR_KIND_TEXT) {
        SCOPED_BUF space = {0};
        if (!cell->spelling) mr__collate_text(out, mr__composed(text, &space), cell->is_reversed);
    } else if (type->kind == MR_KIND_NUMBER) {
        if (!mr__decimal_parse(text, &number)) return false;
        if (cell->spelling)
            spell_number(text, &number, out);
        else
            mr__collate_number(out, &number, cell->is_reversed);
    } else {
        return !(cell->fault = put_time(type, cell, out));
    }
    return true;
}

/* The user may mean the clock of the column, while a time without an offset is in UTC everywhere else. */
static void offer_offsets(const struct mr_typed *bound, int offset, struct buf *why)
{
    SCOPED_BUF time = {0};
    mr__period_put(&time, MR_MINUTE, bound->time.minutes);
    buf_printf(&time, ":%02d", (int)(bound->time.ns / (int64_t)NS_PER_S));
    mr__time_put_fraction(&time, '.', &bound->time);
    buf_printf(
        why,
        "'%s' may be in the time zone of its column or in UTC; write %.*s%c%02d:%02d for the first, or %.*sZ for "
        "UTC. A value in the format of the cells has their time zone",
        text_show(bound->text).text, (int)time.n, time.p, offset < 0 ? '-' : '+', abs(offset) / 60, abs(offset) % 60,
        (int)time.n, time.p);
}

bool mr__type_bound(const struct mr_type *type, struct mr_typed *bound, struct buf *out, struct buf *why)
{
    struct mr_time *time = &bound->time;
    bool fits = mr__type_key(type, bound, out);
    if (!fits && type->format && bound->fault == MR_TIME_UNKNOWN && !mr__time_read(bound->text, NULL, time)) {
        int offset = time->has_offset ? 0 : mr__time_format_offset(type->format, time);
        if (offset) offer_offsets(bound, offset, why);
        mr__collate_time(out, time, false);
        return !offset;
    }
    if (time->repeats_after) bound->fault = MR_TIME_REPEATED;
    if (!fits || bound->fault) mr__type_complain(type, bound, why);
    return fits && !bound->fault;
}

void mr__type_complain(const struct mr_type *type, const struct mr_typed *cell, struct buf *why)
{
    buf_printf(why, "'%s' ", text_show(cell->text).text);
    if (cell->fault == MR_TIME_SKIPPED || cell->fault == MR_TIME_REPEATED)
        buf_printf(why, "%s", mr__time_fault_text(cell->fault));
    else
        buf_printf(why, "does not fit --type '%s'", text_show(slice_str(type->text)).text);
}

/* ---- min and max ---- */

static uint32_t flags_of(struct slice ranked)
{
    return load_u32(ranked.p + ranked.n - sizeof(uint32_t)) & MR_RANKED_FLAGS;
}

/* The clocks never repeat two hours of one day. */
static bool share_hour(struct slice a, struct slice b)
{
    if (!(flags_of(a) & flags_of(b) & MR_RANKED_REPEATS)) return false;
    return llabs(mr__collated_minutes(slice_after(a, 1)) - mr__collated_minutes(slice_after(b, 1))) < MR_DAY_MINUTES;
}

void mr__ranked_offer(struct buf *best, struct slice cell, bool smallest)
{
    struct slice old = buf_slice(best);
    bool is_rival = mr__is_ranked(old) && share_hour(old, cell);
    bool is_contested = is_rival && (!slice_eq(mr__ranked_text(old), mr__ranked_text(cell)) ||
                                     (flags_of(old) | flags_of(cell)) & MR_RANKED_CONTESTED);
    if (!old.n || (slice_cmp(cell, old) < 0) == smallest) {
        buf_clear(best);
        put_bytes(best, cell);
    }
    if (is_contested) best->p[best->n - 1] |= MR_RANKED_CONTESTED >> 24;
}

bool mr__ranked_is_certain(struct slice cell)
{
    return !mr__is_ranked(cell) || !(flags_of(cell) & MR_RANKED_CONTESTED);
}
