/* query.c - see query.h. The parsers return what they expected, or NULL if they succeed. */
#include "mr/job/query.h"

#include <stdlib.h>

#include "mr/cells/pattern.h"
#include "mr/job/account.h"
#include "mr/job/columns.h"
#include "mr/cells/date.h"
#include "mr/job/key_column.h"
#include "mr/cells/json_row.h"
#include "mr/job/key_text.h"
#include "mr/job/missing.h"
#include "mr/job/types.h"
#include "mr/util.h"

#define TOO_MANY "at most 1000 items"
_Static_assert(MR_QUERY_ITEMS_MAX == 1000, "TOO_MANY names the limit");
_Static_assert(MR_QUERY_ITEMS_MAX <= MR_TALLIES_MAX, "each condition and path has a tally");

static const char *const function_names[] = {"count", "sum", "min", "max", "mean", "count"};

static bool is_distinct(const struct mr_query *q, size_t value) { return q->is_distinct && q->is_distinct[value]; }

const char *mr__figure_name(const struct mr_query *q, const struct mr_figure *f)
{
    return f->function == MR_SUM && is_distinct(q, f->value) ? "distinct" : function_names[f->function];
}

/* ---- parsing ---- */

/* Returns false unless the name remains one item of the list, which a stray quote prevents. */
static bool add_name(struct buf *list, struct slice name)
{
    if (name.n == 0) return false;
    if (name.p[0] == '"' ? mr__closing_quote(MR_COMMAS, name, 0) != name.n - 1 : mr__find(name, ',') < name.n)
        return false;
    if (list->n) put_u8(list, ',');
    put_bytes(list, name);
    return true;
}

/* The column of a period may be quoted, as in hour:"sent, UTC". The list then gets the quotes around both. */
static bool add_key(struct buf *list, struct slice name)
{
    struct slice column = name;
    enum mr_period period = mr__period_take(&column, NULL);
    if (!period || column.n == 0 || column.p[0] != '"') return add_name(list, name);
    struct slice zone = slice_after(name, (size_t)(column.p + column.n - name.p));
    if (column.n < 2 || column.p[column.n - 1] != '"') return false;
    SCOPED_TEXT quoted =
        str_printf("\"%s:%.*s%.*s\"", mr__period_name(period), (int)column.n - 2, column.p + 1, (int)zone.n, zone.p);
    return add_name(list, slice_str(quoted));
}

static bool names_period(const char *by)
{
    struct slice name;
    for (bool more = by != NULL; more;) {
        more = mr__take_name(&by, ",", &name);
        if (mr__period_take(&name, NULL)) return true;
    }
    return false;
}

static const char *parse_keys(struct mr_query *q, struct buf *columns)
{
    const char *text = q->by;
    for (bool more = text != NULL; more; q->keys_n++) {
        struct slice name;
        more = mr__take_name(&text, ",", &name);
        if (!add_key(columns, name)) return "names or numbers of columns, with commas between them";
    }
    return q->keys_n > MR_QUERY_ITEMS_MAX ? TOO_MANY : NULL;
}

/* Figures that name the same column share one value, unless one of them is a distinct count.
 * `names` has those of the values so far. */
static bool parse_figure(struct mr_query *q, struct slice item, struct slice *names, struct buf *columns)
{
    static const enum mr_demand demands[] = {MR_ANY_TEXT, MR_NUMBER, MR_NUMBER_OR_DATE, MR_NUMBER_OR_DATE, MR_NUMBER};
    struct mr_figure *f = &q->figures[q->figures_n++];
    size_t colon = mr__find(item, ':');
    struct slice function = text_trim(slice_of(item.p, colon));
    if (colon == item.n) {
        f->function = MR_ROW_COUNT;
        return slice_eq(item, slice_str("count"));
    }
    bool counts_distinct = slice_eq(function, slice_str("distinct"));
    if (counts_distinct) {
        function = slice_str("sum");
        if (!q->is_distinct) q->is_distinct = xcalloc(MR_QUERY_ITEMS_MAX, sizeof *q->is_distinct);
    }
    while (!slice_eq(function, slice_str(function_names[f->function])))
        if (++f->function == MR_ROW_COUNT) return false;
    names[q->values_n] = text_trim(slice_after(item, colon + 1));
    if (q->is_distinct) q->is_distinct[q->values_n] = counts_distinct;
    while (!slice_eq(names[f->value], names[q->values_n]) || is_distinct(q, f->value) != counts_distinct) f->value++;
    if (!counts_distinct && demands[f->function] > q->demands[f->value]) q->demands[f->value] = demands[f->function];
    return f->value < q->values_n || add_name(columns, names[q->values_n++]);
}

static const char *parse_figures(struct mr_query *q, struct buf *columns)
{
    struct slice names[MR_QUERY_ITEMS_MAX] = {0}, item;
    const char *text = q->compute;
    q->figures = xcalloc(MR_QUERY_ITEMS_MAX, sizeof *q->figures);
    q->demands = xcalloc(MR_QUERY_ITEMS_MAX, sizeof *q->demands);
    for (bool more = true; more;) {
        if (q->figures_n == MR_QUERY_ITEMS_MAX) return TOO_MANY;
        more = mr__take_name(&text, ",", &item);
        if (!parse_figure(q, item, names, columns))
            return "count, count:COLUMN, distinct:COLUMN, sum:COLUMN, min:COLUMN, max:COLUMN or mean:COLUMN, with "
                   "commas between them";
    }
    return NULL;
}

static void parse_bound(struct mr_condition *c, enum number_style style)
{
    struct slice plain = c->value;
    if (style == NUMBERS_POINT || style == NUMBERS_COMMA) mr__number_read(style, &plain, &c->digits, &(unsigned){0});
    c->is_time = mr__time_read(c->value, NULL, &c->time) == MR_TIME_VALID;
    if (mr__decimal_parse(plain, &c->number)) return;
    c->test = MR_TEST_DATE;
    c->needs_type = !c->is_time;
}

static const char *parse_condition(struct mr_condition *c, const char *text, enum number_style style,
                                   struct buf *tested)
{
    static const struct {
        const char *text;
        enum mr_test test;
        unsigned accepts;
    } operators[] = {
        {"<=", MR_TEST_NUMBER, MR_BELOW | MR_EQUAL}, {"<", MR_TEST_NUMBER, MR_BELOW},
        {">=", MR_TEST_NUMBER, MR_ABOVE | MR_EQUAL}, {">", MR_TEST_NUMBER, MR_ABOVE},
        {"!=", MR_TEST_TEXT, MR_BELOW | MR_ABOVE},   {"=", MR_TEST_TEXT, MR_EQUAL},
        {"!~", MR_TEST_PATTERN, MR_ABOVE},           {"~", MR_TEST_PATTERN, MR_EQUAL},
    };
    struct slice name;
    bool has_column = mr__take_name(&text, "<>!=~", &name) && add_name(tested, name);
    for (size_t i = 0; has_column && i < sizeof operators / sizeof *operators; i++) {
        if (!mr__starts_with(slice_str(text - 1), slice_str(operators[i].text))) continue;
        const char *value = text - 1 + strlen(operators[i].text);
        if (text[-2] == ' ') value += strspn(value, " ");
        *c = (struct mr_condition){
            .test = operators[i].test, .accepts = operators[i].accepts, .value = slice_str(value)};
        if (c->test == MR_TEST_TEXT && *value && strchr("=<>~", *value))
            return "one of =, !=, <, <=, >, >=, ~ and !~; for text that starts with such a character, use ~";
        c->is_number = c->test == MR_TEST_TEXT && mr__decimal_parse(c->value, &c->number);
        if (c->test == MR_TEST_NUMBER) parse_bound(c, style);
        return NULL;
    }
    return "a column, one of =, !=, <, <=, >, >=, ~ and !~, and a value, in quotes for the shell: 'price>10'";
}

static int verdict(const char *option, const char *text, const char *expected, struct buf *why)
{
    if (expected) buf_printf(why, "invalid %s '%s': expected %s", option, text_show(slice_str(text)).text, expected);
    return expected ? -EINVAL : 0;
}

/* The header is not known yet, so this sees only the items that apply to all columns. */
static bool is_emptied(const struct mr_query *q, const struct mr_condition *c)
{
    struct mr_missing *missing = mr__missing_new(q->missing, MR_COMMAS, (struct slice){0});
    bool is_empty = mr__is_missing(missing, 0, c->value);
    mr__missing_free(missing);
    return is_empty;
}

/* With !=, a text that no cell has would keep every row. */
static const char *check_text(const struct format *f, const struct mr_condition *c, bool may_inherit)
{
    struct slice v = c->value;
    if (c->needs_type && !mr__rules(f)->types.n && !may_inherit) return MR_EXPECTED_BOUND;
    if (c->test != MR_TEST_TEXT) return NULL;
    if (is_emptied(f->table.query, c)) return "no text after the =, because --missing makes such a cell empty";
    bool is_quoted = v.n > 1 && strchr("\"'", v.p[0]) && v.p[v.n - 1] == v.p[0];
    return is_quoted && mr__has_quotes(f) ? "the text without quotes around it; if they are data, use ~" : NULL;
}

static int parse_conditions(const struct format *f, struct buf *why)
{
    struct mr_query *q = f->table.query;
    SCOPED_BUF tested = {0};
    const char *text = (const char *)q->where.p;
    size_t count = mr__count(buf_slice(&q->where), 0);
    if (count > MR_QUERY_ITEMS_MAX) return verdict("--where", text, TOO_MANY, why);
    int rc = 0;
    q->conditions = xcalloc(count, sizeof *q->conditions);
    for (; rc == 0 && q->conditions_n < count; text += strlen(text) + 1) {
        struct mr_condition *c = &q->conditions[q->conditions_n++];
        const char *expected = parse_condition(c, text, f->table.layout.numbers, &tested);
        c->text = text;
        q->tests_numbers |= c->test == MR_TEST_NUMBER;
        if (!expected && c->test == MR_TEST_TEXT) c->value = mr__composed(c->value, &c->digits);
        rc = verdict("--where", text, expected, why);
    }
    q->tested = mr__str(buf_slice(&tested));
    return rc;
}

static void add_columns(const struct format *f, struct buf *list)
{
    const struct mr_query *q = f->table.query;
    struct slice columns = slice_str(f->table.columns), name;
    const char *by = q->by;
    for (size_t i = 0; q->has_periods && i < q->keys_n; i++) {
        mr__take_name(&by, ",", &name);
        mr__period_take(&name, NULL);
        add_name(list, name);
    }
    if (q->has_periods) columns = slice_after(columns, mr__fields_length(MR_COMMAS, columns, (uint32_t)q->keys_n));
    put_bytes(list, columns);
}

/* Without --columns, the sort keys name the paths. */
static void add_sort_keys(const struct format *f, struct buf *list)
{
    for (uint32_t i = 0; i < f->order.keys_n && f->table.key_texts[i]; i++) {
        if (i) put_u8(list, ',');
        mr__put_quoted(MR_COMMAS, "", mr__sort_key_name(f->table.key_texts[i], &(struct slice){0}), list);
    }
}

static int collect_paths(struct format *f, struct buf *why)
{
    struct mr_query *q = f->table.query;
    SCOPED_BUF list = {0};
    buf_clear(&q->paths);
    (f->table.columns ? add_columns : add_sort_keys)(f, &list);
    if (q->tested) buf_printf(&list, "%s%s", list.n ? "," : "", q->tested);
    if (q->missing) mr__missing_put_columns(q->missing, &list);
    for (struct slice types = buf_slice(&mr__rules(f)->types), name; mr__type_next(&types, &name);)
        add_name(&list, name);
    int count = mr__json_header(buf_slice(&list), &q->paths);
    put_u8(&list, 0);
    const char *expected = count < 0 ? "paths such as request.uri" : count > (int)MR_QUERY_ITEMS_MAX ? TOO_MANY : NULL;
    return verdict("columns", (const char *)list.p, expected, why);
}

/* The columns of a job that was decoded are complete. */
static int parse(struct format *f, bool is_new, struct buf *why)
{
    struct mr_query *q = f->table.query;
    SCOPED_BUF columns = {0};
    int rc = q->where.n ? parse_conditions(f, why) : 0;
    if (rc == 0 && q->missing && mr__fields_count(MR_COMMAS, slice_str(q->missing)) > MR_QUERY_ITEMS_MAX)
        rc = verdict("--missing", q->missing, TOO_MANY, why);
    if (rc == 0 && q->by) rc = verdict("--by", q->by, parse_keys(q, &columns), why);
    if (rc == 0 && q->compute) rc = verdict("--compute", q->compute, parse_figures(q, &columns), why);
    bool defines_groups = rc == 0 && is_new && mr__sorts_groups(f);
    if (defines_groups && f->table.columns) buf_printf(&columns, ",%s", f->table.columns);
    if (q->compute || defines_groups) {
        free(f->table.columns);
        f->table.columns = columns.n ? mr__str(buf_slice(&columns)) : NULL;
    }
    if (q->compute && !mr__joins(f)) f->table.join.quotes = mr__has_quotes(f) || mr__writes_csv(f);
    if (defines_groups) rc = mr__grouping_resolve(f, slice_str(""), why);
    return rc == 0 && f->input == MR_IN_JSONL ? collect_paths(f, why) : rc;
}

/* ---- the query of a job ---- */

static char *copy_of(const char *text) { return text ? mr__str(slice_str(text)) : NULL; }

int mr__query_define(struct job *j, const struct mr_settings *s, struct buf *why)
{
    const struct mr_query_settings *given = s->query ? s->query : &(struct mr_query_settings){0};
    bool summarizes = strcmp(j->map, MR_SUMMARY_PROGRAM) == 0;
    bool rewrites = j->format.input == MR_IN_JSONL || given->blanks;
    if (!summarizes && !rewrites && !given->by && !given->where_n && !given->missing && !given->limit) return 0;
    struct mr_query *q = j->format.table.query = xmalloc(sizeof *q);
    *q = (struct mr_query){.by = copy_of(given->by), .missing = copy_of(given->missing), .limit = given->limit};
    q->blanks = given->blanks;
    if (q->blanks) j->format.table.layout.finds_header = false;
    if (summarizes) q->compute = copy_of(given->compute ? given->compute : "count");
    q->has_periods = names_period(q->by);
    for (size_t i = 0; (summarizes || q->by) && i < s->extras.sort_keys_n; i++)
        buf_append(&q->order, s->extras.sort_keys[i], strlen(s->extras.sort_keys[i]) + 1);
    for (size_t i = 0; i < given->where_n; i++) buf_append(&q->where, given->where[i], strlen(given->where[i]) + 1);
    int rc = parse(&j->format, true, why);
    for (size_t i = 0; rc == 0 && i < q->conditions_n; i++)
        rc = verdict("--where", q->conditions[i].text, check_text(&j->format, &q->conditions[i], given->inherits_types),
                     why);
    return rc < 0 ? rc : mr__query_compile(q, why);
}

int mr__query_drop_periods(struct format *f, struct buf *why)
{
    f->table.query->has_periods = false;
    return collect_paths(f, why);
}

const char *mr__one_part_cause(const struct format *f)
{
    const struct mr_query *q = f->table.query;
    if (mr__summarizes(f) && !q->by) return "a summary without --by";
    if (q && q->limit) return "a job with --limit";
    return mr__ranks(f) ? "a summary with --sort-key" : NULL;
}

int mr__query_compile(struct mr_query *q, struct buf *why)
{
    for (size_t i = 0; i < q->conditions_n; i++) {
        struct mr_condition *c = &q->conditions[i];
        if (c->test != MR_TEST_PATTERN || c->pattern) continue;
        c->pattern = mr__pattern_new((const char *)c->value.p, why);
        if (!c->pattern) return -EINVAL;
    }
    return 0;
}

void mr__query_free(struct mr_query *q)
{
    if (!q) return;
    for (size_t i = 0; i < q->conditions_n; i++) {
        mr__pattern_free(q->conditions[i].pattern);
        buf_free(&q->conditions[i].digits);
    }
    free(q->by);
    free(q->compute);
    free(q->missing);
    free(q->conditions);
    free(q->tested);
    free(q->figures);
    free(q->demands);
    free(q->is_distinct);
    buf_free(&q->order);
    buf_free(&q->where);
    buf_free(&q->paths);
    free(q);
}

/* The byte that holds these is left out if it is 0. */
enum { HAS_BLANKS = 1, HAS_PERIODS = 4, HAS_ORDER = 8, HAS_ALL = 15 };

static void code_order(struct codec c, struct mr_query *q)
{
    code_buf32(c, q->order);
    code_at_most(c, q->ranks_n, MR_SORT_KEYS_MAX);
    const size_t texts = mr__count(buf_slice(&q->order), 0);
    codec_expect(c, q->compute || q->by);
    codec_expect(c, texts && !q->order.p[q->order.n - 1] && texts <= MR_SORT_KEYS_MAX && q->ranks_n <= texts);
    for (size_t i = 0; i < q->ranks_n; i++) mr__sort_key_code(c, &q->ranks[i]);
}

void mr__query_code(struct codec c, struct format *f)
{
    if (c.reads) f->table.query = xcalloc(1, sizeof *f->table.query);
    struct mr_query *q = f->table.query;
    uint8_t flags = (q->blanks ? HAS_BLANKS : 0) | (q->has_periods ? HAS_PERIODS : 0) | (q->order.n ? HAS_ORDER : 0);
    mr__code_text(c, &q->by);
    mr__code_text(c, &q->compute);
    mr__code_text(c, &q->missing);
    code_buf32(c, q->where);
    code_u64(c, q->limit);
    if (codec_has(c, flags)) code_at_most(c, flags, HAS_ALL);
    if (flags & HAS_ORDER) code_order(c, q);
    if (!c.reads) return;
    q->blanks = flags & HAS_BLANKS;
    q->has_periods = flags & HAS_PERIODS;
    codec_expect(c, (!q->has_periods || q->by) && (!mr__sorts_groups(f) || f->table.columns));
    codec_expect(c, !q->blanks || f->separator == ' ');
    codec_expect(c, !q->where.n || !q->where.p[q->where.n - 1]);
}

bool mr__query_complete(struct format *f)
{
    SCOPED_BUF unused = {0};
    return parse(f, false, &unused) >= 0;
}

bool mr__query_reads_numbers(const struct mr_query *q)
{
    if (q && q->tests_numbers) return true;
    for (size_t i = 0; q && i < q->values_n; i++)
        if (q->demands[i] != MR_ANY_TEXT) return true;
    return false;
}
