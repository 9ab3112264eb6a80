/* rebuild.c - fetches a part of a data column, or rebuilds it from the same rows of K other columns; see coding.h.
 *
 * The sources are tried from the fastest to the slowest, so a silent member costs no time while the others suffice. If
 * the keepers' code fails, the columns of the band's next and earlier codes are tried, which the checksums make safe.
 * The part is lost when its own column has been denied, and so many others that fewer than K remain.
 *
 * Each denial says which columns the peer has (stock.h), so a loss costs about one request for each peer, as with
 * copies. If the band has fewer than K whole columns, a *survey* gathers those denials before any other column is
 * fetched. Simultaneous rebuilds of one range share it.
 *
 * A read of most of a range first tries any K columns that are at hand. It thus fetches none twice, and uses this
 * node's parity in place of a remote column. If they do not suffice, the read is split into its columns. */
#include <inttypes.h>

#include "raft/data/data_priv.h"

/* The ways to get a column, in the order in which they are tried. */
enum way { WAY_LOCAL_PROMPT, WAY_PROMPT, WAY_SURVEY, WAY_HEARD, WAY_LOCAL, WAY_ANY, WAYS };

enum { ALL_COLUMNS = RAFT_PEERS_MAX }; /* in place of a column; its source is never tried */

struct source {
    struct rebuild *rebuild;
    struct node_range range;
    struct band_members owners;
    enum way way; /* the next one */
    bool is_pending, is_complete;
    bool may_return; /* Somebody who may have it has not denied it. */
    uint8_t *bytes;
    struct log_read read;
    struct repair_fetch fetch;
};

struct rebuild {
    struct list link;
    struct node_data *data;
    struct repair_fetch *repair;
    struct band band;
    unsigned tried_codes; /* a bit for each K */
    struct data_stock stock;
    uint32_t part_columns; /* those of the tried codes in which the part lies */
    bool is_doubtful;      /* The band has fewer than K whole columns. */
    bool is_surveying, has_waited;
    const struct rebuild *surveyor; /* for whose survey it waits */
    bool may_return;                /* The silent members could still supply the part. */
    bool is_advancing;

    /* The attempt with one code. */
    struct stripe stripe;
    struct stripe_rows rows;
    unsigned column, needed;
    bool is_uneven; /* Some rows may fare better than others. */
    struct source sources[ALL_COLUMNS + 1];
};

static void advance(struct rebuild *r);

static void rebuild_free(struct rebuild *r)
{
    for (unsigned j = 0; j < RAFT_PEERS_MAX; j++) free(r->sources[j].bytes);
    list_remove(&r->link);
    free(r);
}

static void finish(struct rebuild *r, int err, struct slice bytes)
{
    r->repair->done(r->repair, err, bytes);
    rebuild_free(r);
}

static struct source *target_of(struct rebuild *r) { return &r->sources[r->column]; }

/* ---- one source ---- */

/* Only a client's read starts a repair. A repair or an encoding would find the same damage and start another one. */
static void report_damage(struct source *s)
{
    struct rebuild *r = s->rebuild;
    if (r->repair->request.cause != REPAIR_READ || !list_empty(&r->data->coding->encodings)) return;
    if (!data__share_excludes(r->data, s->range)) data_damaged(r->data, s->range);
}

static void source_read(struct log_read *read, int err)
{
    struct source *s = read->arg;
    s->is_pending = false;
    s->is_complete = !err;
    s->rebuild->is_uneven |= err == QE_CORRUPT && read->run < read->n;
    if (err == QE_CORRUPT || (!err && read->damaged)) report_damage(s);
    advance(s->rebuild);
}

static struct rebuild *find_surveyor(const struct rebuild *r)
{
    list_for_each(l, &r->data->coding->rebuilds)
    {
        struct rebuild *other = container_of(l, struct rebuild, link);
        if (other->is_surveying && other->band.settled_generation == r->band.settled_generation &&
            other->stripe.range.index == r->stripe.range.index && other->stripe.range.off == r->stripe.range.off)
            return other;
    }
    return NULL;
}

/* Each waiting rebuild then asks the peers that have not denied its own column. */
static void end_survey(struct rebuild *r)
{
    r->is_surveying = false;
    list_for_each_safe(l, next, &r->data->coding->rebuilds)
    {
        struct rebuild *other = container_of(l, struct rebuild, link);
        if (other->surveyor != r) continue;
        for (uint32_t i = 0; i < r->stock.n; i++)
            data__stock_note(&other->stock, r->stock.peers[i].id, r->stock.peers[i].columns);
        other->surveyor = NULL;
        other->has_waited = true;
        target_of(other)->is_pending = false;
        advance(other);
    }
}

static void source_fetched(struct repair_fetch *fetch, int err, struct slice bytes)
{
    struct source *s = container_of(fetch, struct source, fetch);
    struct rebuild *r = s->rebuild;
    if (r->is_surveying) end_survey(r);
    s->is_pending = false;
    s->is_complete = !err;
    s->may_return = err == -ENOTCONN;
    r->is_uneven |= err && fetch->split;
    r->repair->obsolete |= fetch->obsolete;
    if (!err && s == target_of(r)) { /* Nothing else is pending, so the bytes need no copy. */
        check(!r->is_advancing);
        finish(r, 0, bytes);
        return;
    }
    if (!err && !s->bytes) s->bytes = xmalloc(bytes.n);
    if (!err) memcpy(s->bytes, bytes.p, bytes.n);
    advance(r);
}

static bool some_owner(const struct source *s, bool (*is)(const struct node_data *nd, uint64_t id))
{
    for (uint32_t i = 0; i < s->owners.n; i++)
        if (is(s->rebuild->data, s->owners.ids[i])) return true;
    return false;
}

/* The queue has already tried to read the part itself, but has not waited for a disk that stalls. */
static bool is_worth_trying(struct source *s)
{
    struct rebuild *r = s->rebuild;
    if (r->column == ALL_COLUMNS && s->way > WAY_PROMPT) return false;
    if (s->way == WAY_PROMPT) return some_owner(s, data__peer_is_prompt);
    if (s->way == WAY_SURVEY) return r->is_doubtful && s == target_of(r) && r->stripe.k;
    if (s->way == WAY_HEARD) return some_owner(s, data__peer_is_heard);
    if (s->way == WAY_ANY) return true;
    if (s == target_of(r) && (s->way == WAY_LOCAL_PROMPT || r->repair->request.corrupt)) return false;
    if (s->way == WAY_LOCAL_PROMPT) return log_has(r->data->log, s->range.index, s->range.off, s->range.n);
    bool here; /* A failed disk comes after the peers. */
    log_readable_run(r->data->log, &(struct log_read){.index = s->range.index}, s->range.off, s->range.n, &here);
    return here;
}

static struct fetch_sources sources_of(struct source *s, enum way way)
{
    struct rebuild *r = s->rebuild;
    struct fetch_sources sources = {.owners = s->owners, .stock = &r->stock, .wanted = r->part_columns};
    if (s != target_of(r)) sources.wanted = data__stock_column(r->stripe.k, (unsigned)(s - r->sources));
    if (way == WAY_SURVEY) sources.owners = data__member_set(r->data);
    sources.scope = !r->stripe.k        ? FETCH_ALL
                    : way <= WAY_SURVEY ? FETCH_PROMPT_OWNERS
                    : way == WAY_HEARD  ? FETCH_HEARD
                                        : FETCH_HEARD_OR_OWNERS;
    return sources;
}

static void start(struct source *s)
{
    struct rebuild *r = s->rebuild;
    const struct repair_request *request = &r->repair->request;
    s->is_pending = true;
    if (s->way == WAY_SURVEY && !r->has_waited && (r->surveyor = find_surveyor(r))) return;
    const enum way way = s->way++;
    if (way == WAY_LOCAL_PROMPT || way == WAY_LOCAL) {
        if (!s->bytes) s->bytes = xmalloc(s->range.n);
        s->read = (struct log_read){.index = s->range.index,
                                    .off = s->range.off,
                                    .n = s->range.n,
                                    .p = s->bytes,
                                    .small = request->small,
                                    .done = source_read,
                                    .arg = s};
        (way == WAY_LOCAL ? log_read : log_read_promptly)(r->data->log, &s->read);
        return;
    }
    const struct fetch_sources sources = sources_of(s, way);
    s->fetch = (struct repair_fetch){.request = *request, .done = source_fetched};
    s->fetch.request.range = s->range;
    r->is_surveying = way == WAY_SURVEY;
    data__fetch_column(r->data, &s->fetch, &sources);
}

/* ---- choosing a source ---- */

/* Returns the columns of a code that this node has, or that a peer which it hears has not denied. */
static uint32_t within_reach(const struct rebuild *r, unsigned k)
{
    const struct node_data *nd = r->data;
    uint32_t columns = data__stock_here(nd, (struct stripe){r->stripe.range, k});
    for (uint32_t slot = 0; slot < DATA_PEERS; slot++) {
        const uint64_t id = nd->host.peer(nd->host.arg, slot).id;
        if (id && data__peer_is_heard(nd, id)) columns |= data__stock_of(&r->stock, id);
    }
    return columns;
}

/* Returns whether the denials so far leave fewer than K other columns, in whichever rows. */
static bool is_hopeless(const struct rebuild *r)
{
    const struct node_data *nd = r->data;
    if (!r->stock.n || !r->stripe.k) return false;
    const struct band_members members = data__member_set(nd);
    const uint32_t reachable = within_reach(r, r->stripe.k);
    unsigned possible = 0;
    for (unsigned j = 0; j < RAFT_PEERS_MAX; j++) {
        const struct source *s = &r->sources[j];
        uint32_t columns = s->is_complete ? UINT32_MAX : reachable;
        for (const uint64_t *id = s->owners.ids; id < s->owners.ids + s->owners.n; id++)
            if (*id == nd->cfg->id ? log_may_regain_data(nd->log) : band_has(&members, *id))
                columns |= data__stock_of(&r->stock, *id);
        possible += j != r->column && columns & data__stock_column(r->stripe.k, j);
    }
    return possible < r->stripe.k;
}

/* One fetch of the part itself is cheaper than a rebuild, even if a source of that is local. */
static unsigned rank_of(struct source *s)
{
    if (s != target_of(s->rebuild)) return 2 * s->way + 1;
    return s->way == WAY_PROMPT || s->way == WAY_SURVEY ? 0 : 2 * s->way;
}

static struct source *next_source(struct rebuild *r)
{
    const bool only_target = is_hopeless(r);
    struct source *best = NULL;
    for (struct source *s = r->sources; s < r->sources + RAFT_PEERS_MAX && !(best && rank_of(best) == 0); s++) {
        if (s->is_pending || s->is_complete || (only_target && s != target_of(r))) continue;
        while (s->way < WAYS && !is_worth_trying(s)) s->way++;
        if (s->way < WAYS && (!best || rank_of(s) < rank_of(best))) best = s;
    }
    return best;
}

/* ---- one code ---- */

static void add_owners(struct rebuild *r, const struct band_members *set, const struct band_code *code)
{
    for (uint32_t i = 0; code->k == r->stripe.k && i < set->n; i++)
        band_add(&r->sources[code->columns[i]].owners, set->ids[i]);
}

static bool wants_all_columns(const struct rebuild *r)
{
    const struct node_range part = r->repair->request.range, whole = r->stripe.range;
    if (!r->repair->request.forwards || r->is_doubtful || r->stripe.k != r->band.kept_code.k) return false;
    if (part.off + part.n > whole.off + whole.n) return false;
    return part.n >= whole.n - stripe_column(r->stripe, 0).n / 2;
}

/* Returns false if the request has to be split first. With copies, the part itself is the only source. */
static bool begin_code(struct rebuild *r, unsigned k)
{
    const struct node_range part = r->repair->request.range;
    r->stripe.k = k;
    r->tried_codes |= 1u << k;
    r->needed = (unsigned)max_u64(r->stripe.k, 1);
    r->column = r->stripe.k ? stripe_column_at(r->stripe, part.off) : 0;
    r->is_uneven = false;
    const struct node_range column = stripe_column(r->stripe, r->column);
    if (part.off + part.n > column.off + column.n) {
        r->repair->split = column.off + column.n - part.off;
        if (!wants_all_columns(r)) return false;
        r->column = ALL_COLUMNS;
    }
    const struct node_range span = r->column == ALL_COLUMNS ? stripe_column(r->stripe, 0) : part;
    r->rows = r->stripe.k ? stripe_rows_of(r->stripe, span) : (struct stripe_rows){0};
    for (unsigned j = 0; j < RAFT_PEERS_MAX; j++) {
        struct source *s = &r->sources[j];
        free(s->bytes);
        *s = (struct source){.rebuild = r, .range = part, .way = r->stripe.k || !j ? WAY_LOCAL_PROMPT : WAYS};
        if (r->stripe.k && j != r->column) s->range = stripe_cells(r->stripe, j, r->rows);
        s->is_complete = !s->range.n;
        if (s->is_complete) s->bytes = xmalloc(1);
    }
    if (!r->stripe.k) return true;
    if (r->column != ALL_COLUMNS) r->part_columns |= data__stock_column(k, r->column);
    add_owners(r, &r->band.keepers, &r->band.kept_code);
    add_owners(r, &r->band.holders, &r->band.code);
    return true;
}

/* Ends the request if the complete sources agree with their checksums. */
static bool decode(struct rebuild *r)
{
    const bool is_whole = r->column == ALL_COLUMNS;
    const struct node_range part = r->repair->request.range;
    const struct node_range all = is_whole ? r->stripe.range : stripe_cells(r->stripe, r->column, r->rows);
    const uint8_t *sources[RAFT_PEERS_MAX];
    uint8_t *bytes = xmalloc(all.n);
    bool agree = true;
    for (unsigned j = 0; j < RAFT_PEERS_MAX; j++) sources[j] = r->sources[j].is_complete ? r->sources[j].bytes : NULL;
    for (unsigned j = 0; j < r->stripe.k && agree; j++) {
        const struct node_range cells = stripe_cells(r->stripe, j, r->rows);
        if (is_whole && sources[j])
            memcpy(bytes + (cells.off - all.off), sources[j], cells.n);
        else if (is_whole || j == r->column)
            agree = stripe_decode(r->stripe, j, r->rows, sources, bytes + (cells.off - all.off));
    }
    if (agree) finish(r, 0, slice_of(bytes + (part.off - all.off), part.n));
    free(bytes);
    if (agree) return true;
    if (r->needed++ == r->stripe.k && r->rows.end - r->rows.first == 1)
        trace_warn(r->data->trace, "entry %" PRIu64 ", bytes %u+%u: the rebuilt data does not match its checksum",
                   part.index, part.off, part.n);
    r->is_uneven = true;
    return false;
}

static bool is_partly_here(const struct source *s)
{
    bool here;
    const struct log_read entry = {.index = s->range.index};
    if (s->is_complete) return false;
    return log_readable_run(s->rebuild->data->log, &entry, s->range.off, s->range.n, &here) < s->range.n;
}

/* Returns the length of the first of two parts that are worth another attempt, or 0. */
static uint32_t split_of(struct rebuild *r)
{
    const struct stripe_rows second = {(r->rows.first + r->rows.end) / 2, r->rows.end};
    if (second.first == r->rows.first || is_hopeless(r)) return target_of(r)->fetch.split;
    for (unsigned j = 0; j < RAFT_PEERS_MAX; j++) r->is_uneven |= is_partly_here(&r->sources[j]);
    return r->is_uneven ? stripe_cells(r->stripe, r->column, second).off - r->repair->request.range.off : 0;
}

static void note_silent(struct rebuild *r)
{
    struct band_members *silent = &r->repair->silent;
    unsigned possible = 0;
    for (struct source *s = r->sources; s < r->sources + RAFT_PEERS_MAX; s++) {
        s->may_return |= band_has(&s->owners, r->data->cfg->id) && log_may_regain_data(r->data->log);
        possible += s->is_complete || s->may_return;
        for (uint32_t i = 0; !s->is_complete && i < s->fetch.silent.n && silent->n < RAFT_PEERS_MAX; i++)
            band_add(silent, s->fetch.silent.ids[i]);
    }
    r->may_return |= target_of(r)->may_return || possible >= r->needed;
}

/* A band with lost data may have changed its code several times, and the row records only the last. Members of 0.11.0
 * do not name their columns, so they are not searched for any earlier ones. */
static bool may_have_parity(const struct rebuild *r, unsigned k)
{
    uint32_t columns = data__stock_here(r->data, (struct stripe){r->stripe.range, k});
    for (uint32_t i = 0; i < r->stock.n; i++) columns |= r->stock.peers[i].columns;
    if (k == r->band.former_k) columns |= within_reach(r, k);
    return columns & data__stock_columns_from(k, k);
}

/* Returns false if no other code is left, or if the request is to be split. */
static bool next_code(struct rebuild *r)
{
    if (r->column == ALL_COLUMNS) return false;
    note_silent(r);
    if (r->repair->obsolete || (r->repair->split = split_of(r))) return false;
    if (!(r->tried_codes >> r->band.code.k & 1)) return begin_code(r, r->band.code.k);
    for (unsigned k = BAND_K_MIN; k <= BAND_K_MAX; k++)
        if (!(r->tried_codes >> k & 1) && may_have_parity(r, k)) return begin_code(r, k);
    return false;
}

/* ---- the request ---- */

/* Data never counts as lost because its band has moved between two replies. */
static void fail(struct rebuild *r)
{
    struct band b;
    const bool moved =
        !data__band_at(r->data, r->stripe.range.index, &b) || b.settled_generation != r->band.settled_generation;
    finish(r, r->may_return || moved ? -ENOTCONN : QE_GONE, (struct slice){0});
}

/* A fetch may fail at once, and then calls this function again. */
static void advance(struct rebuild *r)
{
    if (r->is_advancing) return;
    for (r->is_advancing = true;;) {
        struct source *target = target_of(r);
        unsigned pending = 0, complete = 0;
        for (const struct source *s = r->sources; s < r->sources + RAFT_PEERS_MAX; s++)
            pending += s->is_pending, complete += s->is_complete;
        if (target->is_complete) {
            finish(r, 0, slice_of(target->bytes, target->range.n));
            return;
        }
        if (complete == r->needed && decode(r)) return;
        struct source *next = target->is_pending || complete + pending == r->needed ? NULL : next_source(r);
        if (pending && (!next || next == target)) break;
        if (next) {
            start(next);
        } else if (!next_code(r)) {
            fail(r);
            return;
        }
    }
    r->is_advancing = false;
}

static bool has_k_whole_columns(const struct node_data *nd, const struct band *b)
{
    struct band_members members = data__member_set(nd);
    for (uint32_t i = 0; i < b->excused.n; i++) band_remove(&members, b->excused.ids[i]);
    return band_copies_among(b, &members) > 0;
}

void data__rebuild(void *nd, struct repair_fetch *repair)
{
    struct node_range range = repair->request.range;
    struct band b;
    if (!data__band_of_range(nd, range.index, range.off, &b) || !b.striped ||
        !data__stripe_at(nd, range.index, range.off, &range) || range.n < STRIPE_BYTES_MIN) {
        data__fetch(nd, repair);
        return;
    }
    struct rebuild *r = xmalloc(sizeof *r);
    *r = (struct rebuild){
        .data = nd, .repair = repair, .band = b, .stripe.range = range, .is_doubtful = !has_k_whole_columns(nd, &b)};
    list_push_back(&r->data->coding->rebuilds, &r->link);
    repair->request.hurries = b.kept_code.k;
    if (begin_code(r, b.kept_code.k))
        advance(r);
    else
        fail(r);
}

void data__rebuilds_free(struct data_coding *coding)
{
    list_for_each_safe(l, next, &coding->rebuilds) rebuild_free(container_of(l, struct rebuild, link));
}
