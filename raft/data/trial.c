/* trial.c - reads the data that may be unreadable; see raft/trial.h.
 *
 * A page passes over the bands that are known to be whole, and reads from at most one other. Its requests have a queue
 * of their own, and their results are not recorded as damage, because the omitted member may have the data. */
#include "raft/data/trial.h"

#include "raft/data/data_priv.h"

#define PAGE_NS     (1 * NS_PER_S) /* after which no further read begins */
#define STEP_GAP_NS (2 * NS_PER_MS)
#define STEP_ROUNDS 64u /* Each passes a band, or lists about 1 MiB. */

struct data_trial {
    struct node_data *data;
    struct repair_queue *queue;
    struct timer timer;
    uint64_t without, ends_at;
    struct log_position at;
    struct log_position first_read; /* Its index is 0 until the page has met data in doubt. */
    uint64_t last, settled;         /* of that data's band */
    struct ranges failed;
    bool is_running;
    struct trial_page page;
};

/* ---- what is in doubt ---- */

static bool counts(const struct data_trial *t, const struct band *b, uint64_t id)
{
    const struct node_data *nd = t->data;
    if (id == t->without || band_has(&b->excused, id)) return false;
    return id == nd->cfg->id || data__peer_is_heard(nd, id);
}

static bool is_known_whole(const struct data_trial *t, const struct band *b)
{
    uint64_t ids[RAFT_PEERS_MAX];
    struct band_members sources = {0};
    for (uint32_t i = data__members(t->data, ids); i-- > 0;)
        if (counts(t, b, ids[i])) band_add(&sources, ids[i]);
    return band_copies_among(b, &sources) > 0;
}

static bool has_damage(const struct node_data *nd, uint64_t first, uint64_t last)
{
    return data__damage_next(nd, &(struct damage_item){.range.index = first}, last, DAMAGE_ANY);
}

/* Returns the band of the entry. Every member keeps the data between bands, as it does a band without keepers. */
static struct band span_at(const struct node_data *nd, uint64_t index)
{
    struct band b;
    if (!data__band_from(nd, index, &b)) return (struct band){.last = data__view(nd).applied};
    return b.first <= index ? b : (struct band){.last = b.first - 1};
}

/* The node's record of damage may be ahead of the row. */
static bool is_in_doubt(const struct data_trial *t, const struct band *b)
{
    const struct node_data *nd = t->data;
    if (has_damage(nd, t->at.index, b->last)) return true;
    return b->keepers.n ? !is_known_whole(t, b) : !data_lacks_nothing(nd) || nd->omitted.last;
}

/* ---- reading ---- */

static void ignore_result(void *nd, const struct repair_result *result) {}

static void on_result(void *trial, const struct repair_result *result)
{
    struct data_trial *t = trial;
    const struct node_range r = result->part.range;
    if (result->outcome == REPAIR_LOST || result->outcome == REPAIR_WAITING)
        data_ranges_add(&t->failed, r.index, r.off, r.n);
}

static void on_progress(void *trial)
{
    struct data_trial *t = trial;
    if (t->is_running) clock_arm(t->data->clock, &t->timer, 0);
}

struct listed {
    struct data_trial *trial;
    struct log_range range;
};

/* A cluster without bands has all its data in one span, so there the node trusts the copies that it has. */
static void read_overlap(void *listed, uint32_t off, uint32_t len)
{
    const struct listed *l = listed;
    struct data_trial *t = l->trial;
    const uint64_t from = max_u64(off, l->range.off);
    const uint64_t to = min_u64((uint64_t)off + len, (uint64_t)l->range.off + l->range.n);
    if (from >= to) return;
    const struct node_range r = {l->range.index, (uint32_t)from, (uint32_t)(to - from)};
    if (!t->settled && log_has(t->data->log, r.index, r.off, r.n) && !has_damage(t->data, r.index, r.index)) return;
    repair_submit(t->queue,
                  (struct repair_request){.cause = REPAIR_SCRUB, .range = r, .forwards = true, .without = t->without});
}

/* The log also lists the recent entries themselves, of which only the file data matters here. */
static void read_some(struct data_trial *t)
{
    const struct node_data *nd = t->data;
    struct log_range batch[LOG_VERIFY_RANGES];
    const uint32_t count =
        log_list_used(nd->log, (struct log_lister){nd->sm->live_ranges, nd->sm->arg}, &t->at, t->last, batch);
    for (uint32_t i = 0; i < count; i++)
        nd->sm->live_ranges(nd->sm->arg, batch[i].index, read_overlap, &(struct listed){t, batch[i]});
}

/* ---- pages ---- */

static void examine_span(struct data_trial *t)
{
    const struct band b = span_at(t->data, t->at.index);
    if (!is_in_doubt(t, &b)) {
        t->at = (struct log_position){.index = b.last + 1};
        return;
    }
    t->first_read = t->at;
    t->last = b.last;
    t->settled = b.settled_generation;
}

static bool is_page_full(const struct data_trial *t)
{
    if (t->at.index > (t->first_read.index ? t->last : data__view(t->data).applied)) return true;
    return t->failed.n >= TRIAL_PAGE_RANGES || clock_now(t->data->clock) >= t->ends_at;
}

/* A read proves nothing if its band has moved between two replies, so the next page repeats it. */
static void end_page(struct data_trial *t)
{
    if (t->first_read.index && span_at(t->data, t->first_read.index).settled_generation != t->settled) {
        t->at = t->first_read;
        t->failed.n = 0;
    }
    data_ranges_join(&t->failed);
    t->page = (struct trial_page){.unreadable = t->failed.v, .count = min_u64(t->failed.n, TRIAL_PAGE_RANGES)};
    if (t->page.count < t->failed.n)
        t->page.next = (struct trial_position){t->failed.v[t->page.count].index, t->failed.v[t->page.count].off};
    else if (t->at.index <= data__view(t->data).applied)
        t->page.next = (struct trial_position){t->at.index, (uint32_t)t->at.off};
    t->is_running = false;
}

static void step(struct timer *timer)
{
    struct data_trial *t = timer->arg;
    if (data__view(t->data).stopped || !t->is_running) return;
    for (uint32_t round = 0; !is_page_full(t); round++) {
        if (!repair_has_room(t->queue, REPAIR_SCRUB, MIB)) return;
        if (round == STEP_ROUNDS || data_installing(t->data)) {
            clock_arm(t->data->clock, &t->timer, clock_now(t->data->clock) + STEP_GAP_NS);
            return;
        }
        (t->first_read.index ? read_some : examine_span)(t);
    }
    if (repair_idle(t->queue, REPAIR_SCRUB)) end_page(t);
}

void data_trial_begin(struct node_data *nd, uint64_t without, struct trial_position from)
{
    struct data_trial *t = nd->reading->trial;
    check(without != nd->cfg->id);
    repair_cancel(t->queue, REPAIR_SCRUB);
    t->without = without;
    t->ends_at = clock_now(nd->clock) + PAGE_NS;
    t->at = (struct log_position){.index = max_u64(from.index, 1), .off = from.off};
    t->first_read = (struct log_position){0};
    t->failed.n = 0;
    t->is_running = true;
    clock_arm(nd->clock, &t->timer, 0);
}

bool data_trial_page(const struct node_data *nd, struct trial_page *out)
{
    *out = nd->reading->trial->page;
    return !nd->reading->trial->is_running;
}

struct data_trial *data__trial_new(struct node_data *nd)
{
    struct data_trial *t = xcalloc(1, sizeof *t);
    t->data = nd;
    t->timer = (struct timer){.fire = step, .arg = t};
    t->queue = repair_new(nd->log, nd->clock, (struct repair_host){nd, data__rebuild, ignore_result});
    repair_set_client(t->queue, REPAIR_SCRUB,
                      (struct repair_client){.arg = t, .result = on_result, .progress = on_progress});
    return t;
}

void data__trial_free(struct data_trial *t)
{
    clock_disarm(t->data->clock, &t->timer);
    repair_free(t->queue);
    free(t->failed.v);
    free(t);
}
