/* summary_header.c - see summary_header.h. */
#include "mr/job/summary_header.h"

#include "mr/job/key_column.h"
#include "mr/job/query.h"
#include "mr/job/key_text.h"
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
