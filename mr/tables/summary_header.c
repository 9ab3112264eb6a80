/* summary_header.c - see summary_header.h. */
#include "mr/tables/summary_header.h"

#include "mr/tables/query.h"
#include "mr/util.h"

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
    struct buf space = {0};
    size_t column = figure ? q->keys_n + figure->value : index;
    struct slice name = text_trim(mr__fields_at(names->dialect, names->record, (uint32_t)column + 1, &space));
    const char *prefix = figure ? mr__function_name(figure->function) : NULL;
    if (!figure && q->has_periods)
        prefix = mr__period_name(names->selection ? names->selection->periods[index] : mr__period_take(&name));
    if (prefix) put_bytes(out, slice_str(prefix));
    if (!figure || figure->function != MR_ROW_COUNT) {
        if (prefix) put_u8(out, (uint8_t)joint);
        put_bytes(out, name);
    }
    buf_free(&space);
}

static void put_header(const struct names *names, char joint, bool quotes, struct buf *out)
{
    struct buf name = {0};
    for (size_t i = 0; i < names->query->keys_n + names->query->figures_n; i++) {
        buf_clear(&name);
        put_name(names, i, joint, &name);
        if (i) put_u8(out, '\t');
        mr__put_between_tabs(out, buf_slice(&name), quotes);
    }
    buf_free(&name);
}

/* A column may be named as in the header of the result, or as in the options. */
static bool find_name(const struct names *found, const struct names *given, const char *text, struct named_key *key)
{
    struct buf header = {0};
    bool is_named = false;
    for (int form = 0; form < 4 && !is_named; form++) {
        buf_clear(&header);
        put_header(form < 2 ? found : given, form % 2 ? ':' : '_', true, &header);
        is_named = mr__key_named(MR_QUOTED_TABS, buf_slice(&header), text, true, key);
    }
    buf_free(&header);
    return is_named && key->from > 0 && key->to > 0;
}

/* Returns false if the text names no column of the result. */
static bool resolve_rank(const struct names *found, const struct names *given, const char *text, struct sort_key *key)
{
    struct buf numbered = {0}, unused = {0};
    struct named_key named;
    bool ok = mr__sort_key_parse(text, key, &unused) == 0 &&
              key->from.field <= given->query->keys_n + given->query->figures_n;
    if (!ok && find_name(found, given, text, &named)) {
        buf_printf(&numbered, "%d,%d%.*s", named.from, named.to, (int)named.options.n, named.options.p);
        ok = mr__sort_key_parse((const char *)numbered.p, key, &unused) == 0;
    }
    if (!key->to.field) key->to.field = key->from.field;
    if (key->flags & (SORT_NUMERIC | SORT_GENERAL | SORT_HUMAN) && mr__key_is_field(key)) key->flags |= SORT_CELL;
    buf_free(&numbered);
    buf_free(&unused);
    return ok;
}

int mr__summary_header_plan(struct format *f, const struct selection *selection, struct slice names, struct buf *why)
{
    struct mr_query *q = f->table.query;
    struct names given = {q, NULL, MR_COMMAS, slice_str(f->table.columns ? f->table.columns : "")};
    struct names found = selection ? (struct names){q, selection, selection->dialect, names} : given;
    if (f->table.copies_header) put_header(&found, '_', f->table.join.quotes, &f->table.output_header);
    q->ranks_n = 0;
    for (size_t at = 0; at < q->order.n; at += strlen((const char *)q->order.p + at) + 1) {
        const char *text = (const char *)q->order.p + at;
        struct buf header = {0};
        if (resolve_rank(&found, &given, text, &q->ranks[q->ranks_n++])) continue;
        put_header(&found, '_', false, &header);
        for (size_t i = 0; i < header.n; i++) header.p[i] = header.p[i] == '\t' ? ',' : header.p[i];
        buf_printf(why,
                   "invalid --sort-key '%s': expected NAME[:OPTS], such as count:r, or a field number; the summary has "
                   "the columns '%s', and --by or --compute adds others",
                   text, text_show(buf_slice(&header)).text);
        buf_free(&header);
        return -EINVAL;
    }
    return 0;
}
