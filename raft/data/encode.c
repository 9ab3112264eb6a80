/* encode.c - gets a part of a parity column; see coding.h.
 *
 * It is copied if another member has confirmed the same column, as in a move. Otherwise it is computed from the data,
 * which may itself have to be rebuilt. Parity is lost only in the rows in which data is lost. */
#include "raft/data/data_priv.h"

struct input {
    struct log_read read;
    struct repair_failure failure;
    int err;
};

struct encoding {
    struct list link;
    struct node_data *data;
    struct repair_fetch *repair, copy;
    struct stripe stripe;
    struct stripe_rows rows;
    unsigned column, pending;
    struct input inputs[BAND_K_MAX];
};

static void encoding_free(struct encoding *e)
{
    for (unsigned j = 0; j < BAND_K_MAX; j++) free(e->inputs[j].read.p);
    list_remove(&e->link);
    free(e);
}

static void finish(struct encoding *e, int err, struct slice bytes)
{
    e->repair->done(e->repair, err, bytes);
    encoding_free(e);
}

static void compute(struct encoding *e)
{
    const struct node_range part = e->repair->request.range, cells = stripe_cells(e->stripe, e->column, e->rows);
    const uint8_t *data[BAND_K_MAX];
    uint8_t *parity = xmalloc(cells.n);
    for (unsigned j = 0; j < BAND_K_MAX; j++) data[j] = e->inputs[j].read.p;
    stripe_encode(e->stripe, e->column, e->rows, data, parity);
    finish(e, 0, slice_of(parity + (part.off - cells.off), part.n));
    free(parity);
}

static void fail(struct encoding *e, const struct input *failed)
{
    const struct stripe_rows lost = stripe_rows_of(e->stripe, failed->failure.range);
    const struct stripe_rows second = {lost.first > e->rows.first ? lost.first : lost.end, e->rows.end};
    e->repair->obsolete = failed->failure.obsolete;
    e->repair->silent = failed->failure.silent;
    if (failed->err == QE_GONE && second.first < second.end)
        e->repair->split = stripe_cells(e->stripe, e->column, second).off - e->repair->request.range.off;
    finish(e, failed->err, (struct slice){0});
}

static void input_read(struct log_read *read, int err)
{
    struct encoding *e = read->arg;
    container_of(read, struct input, read)->err = err;
    if (--e->pending) return;
    for (const struct input *in = e->inputs; in < e->inputs + e->stripe.k; in++) {
        if (!in->err) continue;
        fail(e, in);
        return;
    }
    compute(e);
}

static void copied(struct repair_fetch *copy, int err, struct slice bytes)
{
    struct encoding *e = container_of(copy, struct encoding, copy);
    if (!err) {
        finish(e, 0, bytes);
        return;
    }
    for (unsigned j = 0; j < e->stripe.k; j++) {
        const struct node_range cells = stripe_cells(e->stripe, j, e->rows);
        struct input *in = &e->inputs[j];
        if (!cells.n) continue;
        in->read = (struct log_read){
            .index = cells.index, .off = cells.off, .n = cells.n, .p = xmalloc(cells.n), .done = input_read, .arg = e};
        e->pending++;
        repair_gather(e->data->coding->sources, &in->read, &in->failure);
    }
}

/* Parity that nobody has confirmed may stem from a history that `recover` has discarded. */
static struct band_members confirmed_owners(const struct encoding *e, const struct band *b)
{
    const struct band_members copies = band_copies(b);
    struct band_members owners = {0};
    for (uint32_t i = 0; b->kept_code.k == e->stripe.k && i < copies.n; i++)
        if (band_kept_column(b, copies.ids[i]) == (int)e->column) band_add(&owners, copies.ids[i]);
    return owners;
}

void data__encode(void *nd, struct repair_fetch *repair)
{
    const struct node_range part = repair->request.range;
    struct encoding *e = xmalloc(sizeof *e);
    struct band b;
    *e = (struct encoding){.data = nd, .repair = repair, .stripe.k = stripe_k_at(part.off)};
    list_push_back(&e->data->coding->encodings, &e->link);
    repair->obsolete = data__share_excludes(nd, (struct node_range){part.index, part.off, 1});
    if (repair->obsolete) {
        finish(e, QE_GONE, (struct slice){0});
        return;
    }
    check(data__band_at(nd, part.index, &b) && data__stripe_at(nd, part.index, part.off, &e->stripe.range));
    e->column = stripe_column_at(e->stripe, part.off);
    const struct node_range column = stripe_column(e->stripe, e->column);
    if (part.off + part.n > column.off + column.n) {
        repair->split = column.off + column.n - part.off;
        finish(e, QE_GONE, (struct slice){0});
        return;
    }
    const struct band_members owners = confirmed_owners(e, &b);
    e->rows = stripe_rows_of(e->stripe, part);
    e->copy = (struct repair_fetch){.request = repair->request, .done = copied};
    data__fetch_column(nd, &e->copy, &(struct fetch_sources){.scope = FETCH_PROMPT_OWNERS, .owners = owners});
}

void data__encodings_free(struct data_coding *coding)
{
    list_for_each_safe(l, next, &coding->encodings) encoding_free(container_of(l, struct encoding, link));
}
