/* key_column.c - see key_column.h. */
#include "mr/job/key_column.h"

#include <stdlib.h>
#include <stdio.h>

#include "mr/job/key_text.h"
#include "mr/job/query.h"
#include "mr/util.h"

static bool find_name(const struct mr_key_scope *s, const char *text, bool any_case, struct named_key *out)
{
    for (size_t i = 0; i < s->headers_n; i++)
        if (mr__key_named(s->dialect, s->headers[i], text, any_case, out)) return true;
    return false;
}

/* Returns true if a column is named like the number in the key, but has another position. */
static bool has_two_meanings(const struct mr_key_scope *s, const char *text, uint32_t position)
{
    char number[MR_DECIMAL_MAX];
    struct named_key named;
    snprintf(number, sizeof number, "%u", position);
    if (!find_name(s, text, false, &named) && !find_name(s, number, false, &named)) return false;
    return named.from > 0 && (uint32_t)named.from != position;
}

/* A column named 2t is older than the option t, and keeps its meaning. */
enum mr_key_match mr__key_resolve(const struct mr_key_scope *s, const char *text, struct sort_key *out)
{
    struct named_key named;
    struct slice options;
    int64_t number = 0;
    size_t columns = mr__fields_count(s->dialect, s->headers[0]);
    bool is_summary = s->kind == MR_KEYS_OF_SUMMARY;
    bool is_position = s->kind != MR_KEYS_OF_JSON && mr__sort_key_parse(text, out, NULL) == 0;
    bool is_name = find_name(s, text, !is_position || is_summary, &named);
    if (is_position)
        number = out->from.field;
    else if (s->kind != MR_KEYS_OF_JSON)
        mr__number(mr__sort_key_name(text, &options), &number);
    bool has_column = number > 0 && (uint64_t)number <= columns;
    if (is_position && !is_name && !has_column) return MR_KEY_BEYOND;
    is_position &= !is_name || (has_column && !(out->flags & SORT_TIME));
    if (!is_position && !is_name) {
        if (!is_summary || !has_column) return MR_KEY_UNKNOWN;
        named = (struct named_key){(int)number, (int)number, options};
    }
    if (!is_position && (named.from < 0 || named.to < 0)) return MR_KEY_REPEATED;
    if (!is_position && !mr__sort_key_make((uint32_t)named.from, (uint32_t)named.to, named.options, out))
        return MR_KEY_UNKNOWN;
    bool is_explicit = is_summary ? is_position : !is_position || strchr(text, ',');
    if (has_column && !is_explicit && has_two_meanings(s, text, (uint32_t)number)) return MR_KEY_AMBIGUOUS;
    if (is_summary && !out->to.field) out->to.field = out->from.field;
    uint32_t flags = out->flags ? out->flags : s->flags;
    if (flags & SORT_NUMBERS && (!is_position || (is_summary && mr__key_is_field(out))))
        *out = (struct sort_key){out->from, {.field = out->from.field}, flags | SORT_CELL};
    return is_position ? MR_KEY_POSITION : MR_KEY_NAME;
}

/* ---- the sort keys of a job with --by ---- */

/* A list of columns takes a number for a name if the header has it, so such a position needs its own name. */
static void put_column(const struct mr_key_scope *s, uint32_t column, bool is_named, struct buf *list)
{
    SCOPED_TEXT number = str_printf("%u", column);
    SCOPED_BUF space = {0};
    if (is_named || (column <= mr__fields_count(s->dialect, s->headers[0]) &&
                     mr__key_named(s->dialect, s->headers[0], number, false, &(struct named_key){0})))
        mr__put_quoted(MR_COMMAS, "",
                       mr__drop_padded_quotes(s->dialect, mr__fields_at(s->dialect, s->headers[0], column, &space)),
                       list);
    else
        buf_printf(list, "%s", number);
}

/* Like --by, a key counts the columns of the file, and one without options sorts by value. A name that `s` lacks is
 * left to the selection, which finds or refuses it. */
static const char *add_sort_key(struct format *f, const struct mr_key_scope *s, const char *text, struct buf *list)
{
    static const char expected[] = "expected one column and its options, such as price:r or 3n";
    struct sort_key *key = &f->order.keys[f->order.keys_n++];
    enum mr_key_match match = mr__key_resolve(s, text, key);
    if (match == MR_KEY_AMBIGUOUS) return MR_KEY_TWO_MEANINGS MR_KEY_ROW_REMEDY;
    put_u8(list, ',');
    if (match == MR_KEY_UNKNOWN || match == MR_KEY_REPEATED) {
        struct slice options, name = mr__sort_key_name(text, &options);
        if (name.n == 0 || !mr__sort_key_make(1, 1, options, key)) return expected;
        mr__put_quoted(MR_COMMAS, "", name, list);
    } else {
        if (!key->to.field) key->to.field = key->from.field;
        if (!mr__key_is_field(key)) return expected;
        put_column(s, key->from.field, match == MR_KEY_NAME, list);
    }
    key->from.field = key->to.field = (uint32_t)f->table.query->keys_n + f->order.keys_n;
    if (key->flags & SORT_NUMBERS || mr__sorts_plainly(key->flags)) key->flags |= SORT_CELL;
    return NULL;
}

int mr__grouping_resolve(struct format *f, struct slice header, struct buf *why)
{
    const struct mr_query *q = f->table.query;
    struct mr_key_scope scope = {mr__input_dialect(f), &header, 1,
                                 f->input == MR_IN_JSONL ? MR_KEYS_OF_JSON : MR_KEYS_OF_ROWS, 0};
    struct slice old = slice_str(f->table.columns);
    struct slice others = slice_after(old, mr__fields_length(MR_COMMAS, old, (uint32_t)q->keys_n + f->order.keys_n));
    SCOPED_BUF list = {0};
    int rc = 0;
    buf_append(&list, old.p, mr__fields_length(MR_COMMAS, old, (uint32_t)q->keys_n));
    f->order.keys_n = 0;
    f->order.removes_keys = true;
    for (size_t at = 0; rc == 0 && at < q->order.n; at += strlen((const char *)q->order.p + at) + 1) {
        const char *text = (const char *)q->order.p + at;
        const char *problem = add_sort_key(f, &scope, text, &list);
        if (problem) rc = mr__refuse(why, "invalid --sort-key '%s': %s", text, problem);
    }
    put_bytes(&list, others);
    free(f->table.columns);
    f->table.columns = mr__str(buf_slice(&list));
    return rc;
}

/* ---- the columns of a summary ---- */

/* The keys and then the values of a summary. */
struct names {
    const struct mr_query *query;
    const struct selection *selection; /* NULL: a name includes its period */
    struct dialect dialect;
    struct slice record;
};

/* `joint` stands between a function or period and its column. */
static void put_name(const struct names *names, size_t index, char joint, struct buf *out)
{
    const struct mr_query *q = names->query;
    const struct mr_figure *figure = index < q->keys_n ? NULL : &q->figures[index - q->keys_n];
    SCOPED_BUF space = {0};
    size_t column = figure ? q->keys_n + figure->value : index;
    struct slice name = text_trim(mr__drop_padded_quotes(
        names->dialect, mr__fields_at(names->dialect, names->record, (uint32_t)column + 1, &space)));
    const char *prefix = figure ? mr__figure_name(q, figure) : NULL;
    if (!figure && q->has_periods)
        prefix =
            mr__period_name(names->selection ? names->selection->periods[index].period : mr__period_take(&name, NULL));
    if (prefix) put_bytes(out, slice_str(prefix));
    if (!figure || figure->function != MR_ROW_COUNT) {
        if (prefix) put_u8(out, (uint8_t)joint);
        put_bytes(out, name);
    }
}

static void put_header(const struct names *names, char joint, bool quotes, struct buf *out)
{
    SCOPED_BUF name = {0};
    for (size_t i = 0; i < names->query->keys_n + names->query->figures_n; i++) {
        buf_clear(&name);
        put_name(names, i, joint, &name);
        if (i) put_u8(out, '\t');
        mr__put_between_tabs(out, buf_slice(&name), quotes);
    }
}

/* A column may be named as in the header of the result, or as in the options. */
static int resolve_ranks(struct mr_query *q, const struct names *found, const struct names *given, struct buf *why)
{
    enum { FORMS = 4 };
    struct buf texts[FORMS] = {0};
    struct slice headers[FORMS];
    struct mr_key_scope scope = {MR_QUOTED_TABS, headers, FORMS, MR_KEYS_OF_SUMMARY, 0};
    int rc = 0;
    for (int form = 0; form < FORMS; form++) {
        put_header(form < 2 ? found : given, form % 2 ? ':' : '_', true, &texts[form]);
        headers[form] = buf_slice(&texts[form]);
    }
    q->ranks_n = 0;
    for (size_t at = 0; rc == 0 && at < q->order.n; at += strlen((const char *)q->order.p + at) + 1) {
        const char *text = (const char *)q->order.p + at;
        enum mr_key_match match = mr__key_resolve(&scope, text, &q->ranks[q->ranks_n++]);
        if (match <= MR_KEY_NAME) continue;
        for (size_t i = 0; i < texts->n; i++) texts->p[i] = texts->p[i] == '\t' ? ',' : texts->p[i];
        rc = mr__refuse(
            why, "invalid --sort-key '%s': %s; the summary has the columns '%s', and --by or --compute adds others",
            text,
            match == MR_KEY_AMBIGUOUS ? MR_KEY_TWO_MEANINGS "give the position in the result, as in 1r"
                                      : "expected NAME[:OPTS], such as count:r, or a field number",
            text_show(headers[0]).text);
    }
    for (int form = 0; form < FORMS; form++) buf_free(&texts[form]);
    return rc;
}

int mr__summary_header_plan(struct format *f, const struct selection *selection, struct slice names, struct buf *why)
{
    struct mr_query *q = f->table.query;
    struct names given = {q, NULL, MR_COMMAS, slice_str(f->table.columns ? f->table.columns : "")};
    struct names found = selection ? (struct names){q, selection, selection->dialect, names} : given;
    if (f->table.copies_header) put_header(&found, '_', f->table.join.quotes, &f->table.output_header);
    return resolve_ranks(q, &found, &given, why);
}
