/* ranking.c - see ranking.h. The rows are sorted like the pairs of a map task, so ties keep the order of their keys. */
#include "mr/rows/ranking.h"

#include <stdlib.h>
#include <unistd.h>

#include "mr/shuffle/collect.h"
#include "mr/job/account.h"
#include "mr/job/query.h"
#include "mr/job/types.h"
#include "mr/util.h"

struct mr_ranking {
    struct sink sink;
    const struct format *format;
    struct merge_options space;
    struct collator collator;
    struct collect *rows;
    struct format plain; /* for the collector, which needs only the limit */
    struct mr_query limit;
};

/* Figures have a decimal point, as do keys with a type, while other keys are copied from the input. Without options,
 * each column sorts by value. */
static void append_rank(struct mr_ranking *r, struct sort_key key, struct slice row)
{
    const struct mr_query *q = r->format->table.query;
    struct collator *c = &r->collator;
    bool by_value = mr__sorts_plainly(key.flags) && key.from.character <= 1 && !key.to.character;
    uint32_t last = by_value ? (uint32_t)min_u64(key.to.field, q->keys_n + q->figures_n) : key.from.field;
    for (; key.from.field <= last; key.from.field++) {
        if (by_value) key.to.field = key.from.field;
        c->numbers = key.from.field > q->keys_n ? NUMBERS_UNCHANGED : mr__cell_numbers(r->format);
        const struct mr_type *type =
            c->types && (by_value || key.flags & SORT_TIME) ? mr__type_of_figure(c->types, q, key.from.field) : NULL;
        if (mr__key_takes_type(&key, key.flags, type))
            mr__collator_append_typed(c, key.from.field, type, &key, row);
        else
            mr__collator_append_key(c, key.from.field, key.flags | (by_value ? SORT_CELL : 0U),
                                    mr__collator_select(c, &key, row));
    }
}

static void take_row(struct sink *sink, struct slice row)
{
    struct mr_ranking *r = container_of(sink, struct mr_ranking, sink);
    const struct mr_query *q = r->format->table.query;
    struct collator *c = &r->collator;
    buf_clear(&c->out);
    for (size_t i = 0; i < q->ranks_n; i++) append_rank(r, q->ranks[i], row);
    if (c->problem.n) {
        sink->err = -EINVAL;
        return;
    }
    mr__collect_pair(r->rows, buf_slice(&c->out), row);
    sink->err = mr__collect_error(r->rows, &(struct slice){0});
}

struct sink *mr__ranking_new(const struct program_context *c, const struct merge_options *space)
{
    struct mr_ranking *r = xmalloc(sizeof *r);
    *r = (struct mr_ranking){.sink.line = take_row, .format = c->format, .space = *space};
    r->collator.dialect = (struct dialect){.separator = '\t', .csv = c->format->table.join.quotes};
    r->collator.forms.account = mr__account_of(c->counters, c->format);
    buf_reserve(&r->collator.out, 1);
    r->collator.has_limit = c->format->table.query->limit != 0;
    if (mr__rules(c->format)->types.n) r->collator.types = mr__field_types_new(c->format);
    r->plain = mr__format_default;
    r->plain.table.query = &r->limit;
    r->limit.limit = c->format->table.query->limit;
    r->rows = mr__collect_new(&(struct collect_options){.parts = 1,
                                                        .format = &r->plain,
                                                        .memory = space->memory,
                                                        .dir = space->dir,
                                                        .name = space->name,
                                                        .touch = space->touch,
                                                        .arg = space->arg});
    return &r->sink;
}

static int write_rows(struct mr_ranking *r, char *path, struct sink *out)
{
    const uint64_t touch_rows = 1024;
    struct merge *merge;
    struct slice key, row;
    int rc = mr__merge_open(&(struct run_source){.path = path, .parts = 1}, 1, &r->space, &merge, &(size_t){0});
    if (rc < 0) return rc;
    struct sorted *in = mr__merge_sorted(merge);
    for (uint64_t n = 0; n < mr__limit(&r->plain) && out->err == 0 && in->next(in, &key, &row); n++) {
        out->line(out, row);
        if (n % touch_rows == 0) r->space.touch(r->space.arg);
    }
    rc = out->err ? out->err : in->err;
    mr__merge_close(merge);
    return rc;
}

int mr__ranking_finish(struct sink *ranking, int rc, struct sink *out, struct buf *why)
{
    struct mr_ranking *r = container_of(ranking, struct mr_ranking, sink);
    SCOPED_TEXT path = str_printf("%s/%s", r->space.dir, r->space.name);
    bool is_own_error = rc == 0 || r->sink.err;
    if (rc == 0) rc = mr__collect_finish(r->rows, path, NULL, NULL);
    mr__collect_free(r->rows);
    if (rc == 0) rc = write_rows(r, path, out);
    if (rc < 0 && why->n == 0) put_bytes(why, buf_slice(&r->collator.problem));
    if (rc < 0 && is_own_error && why->n == 0)
        buf_printf(why, "cannot sort the summary in %s: %s", r->space.dir, err_text(rc));
    unlink(path);
    mr__collator_free(&r->collator);
    free(r);
    return rc;
}
