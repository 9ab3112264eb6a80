/* holding.c - see holding.h. */
#include "raft/node/node_priv.h"

#define STEP_ROUNDS      256u /* Each covers a small band, or about 1 MiB of a large one. */
#define STEP_RANGES      4096u
#define STEP_GAP_NS      (2 * NS_PER_MS)
#define POLL_NS          (20 * NS_PER_MS)
#define CLAIMS_PER_FRAME 1024u
#define CLAIM_AGAIN_NS   (500 * NS_PER_MS)
#define STALLED_NS       (1 * NS_PER_S)
#define CORRUPT_RANGES   1024u

static uint64_t now(const struct node *n) { return clock_now(n->clock); }

static void step_at(struct node *n, uint64_t at) { clock_arm(n->clock, &n->holding.timer, at); }

/* ---- looking up bands ---- */

bool node__band_from(const struct node *n, uint64_t index, struct band *out)
{
    return n->sm.band_from && n->sm.band_from(n->sm.arg, index, out);
}

bool node__band_at(const struct node *n, uint64_t index, struct band *out)
{
    return node__band_from(n, index, out) && out->first <= index;
}

static bool has_role(const struct node *n, uint64_t index, uint64_t *until, bool (*role)(const struct band *, uint64_t))
{
    struct band b;
    *until = UINT64_MAX;
    if (!node__band_from(n, index, &b)) return true;
    *until = index < b.first ? b.first - 1 : b.last;
    return index < b.first || !b.keepers.n || role(&b, n->cfg.id);
}

bool node__owes(const struct node *n, uint64_t index, uint64_t *until)
{
    return has_role(n, index, until, band_owed_by);
}

bool node__keeps(const struct node *n, uint64_t index, uint64_t *until)
{
    return has_role(n, index, until, band_involves);
}

/* ---- duties ---- */

static struct slice key_of(uint8_t key[ORDERED_MAX], uint64_t last) { return slice_of(key, store_ordered(key, last)); }

/* Returns the first duty that ends at or after the entry. */
static struct duty *duty_from(const struct holding *h, uint64_t index)
{
    uint8_t key[ORDERED_MAX];
    struct omap_iter it;
    void *duty = NULL;
    if (omap_seek(&it, h->duties, key_of(key, index))) memcpy((void *)&duty, omap_iter_value(&it).p, sizeof duty);
    return duty;
}

static struct duty *duty_of(const struct holding *h, uint64_t last, uint64_t serial)
{
    struct duty *d = duty_from(h, last);
    return d && d->serial == serial ? d : NULL;
}

static struct duty *duty_new(struct holding *h, uint64_t last)
{
    uint8_t key[ORDERED_MAX];
    struct duty *d = xcalloc(1, sizeof *d);
    void *duty = d;
    d->last = last;
    list_init(&d->link);
    list_init(&d->claim_link);
    omap_put(h->duties, key_of(key, last), slice_of((void *)&duty, sizeof duty));
    return d;
}

static void duty_end(struct holding *h, struct duty *d)
{
    uint8_t key[ORDERED_MAX];
    omap_del(h->duties, key_of(key, d->last));
    list_remove(&d->link);
    list_remove(&d->claim_link);
    free(d->corrupt.v);
    free(d);
}

static enum band_holding finding_of(const struct duty *d)
{
    if (d->state == DUTY_COMPLETE) return BAND_COMPLETE;
    return d->state == DUTY_EXCUSED ? BAND_EXCUSED : BAND_LACKING;
}

static bool is_fulfilled(const struct duty *d) { return d->state == DUTY_COMPLETE && !d->differs[BAND_COMPLETE]; }

/* Starts or stops claiming, after a change of the duty or of its row. claim_step() also ends a fulfilled duty. */
static void compare_with_row(struct node *n, struct duty *d)
{
    bool differs = d->state != DUTY_UNCHECKED && d->differs[finding_of(d)];
    if (differs && !list_empty(&d->claim_link)) return;
    list_remove(&d->claim_link);
    if (!differs && !is_fulfilled(d)) return;
    d->claim_at = 0;
    list_push_front(&n->holding.claims, &d->claim_link);
    step_at(n, 0);
}

static void enter(struct node *n, struct duty *d, enum duty_state state)
{
    struct holding *h = &n->holding;
    d->state = state;
    d->serial = ++h->serials;
    list_remove(&d->link);
    list_remove(&d->claim_link);
    if (state == DUTY_UNCHECKED) {
        list_push_back(&h->unchecked, &d->link);
        step_at(n, 0);
    } else if (state != DUTY_COMPLETE && d->holds) {
        list_push_back(&h->incomplete, &d->link);
        node__refill_poll(n);
    }
    compare_with_row(n, d);
}

/* A copy is read before it is confirmed if it will be the only one, if it is left over from a time when no scrub
 * covered it, or if it may have been retracted for corruption. */
static bool must_verify(const struct node *n, const struct band *b)
{
    const struct scrub_record *scrub = log_scrub_record(n->log);
    enum band_holding recorded = band_holding_of(b, n->cfg.id);
    if (recorded != BAND_LACKING) return recorded == BAND_EXCUSED;
    if (b->holders.n == 1 && b->holders.ids[0] == n->cfg.id) return true;
    if (b->keepers.n && !band_has(&b->keepers, n->cfg.id)) return true;
    return scrub->last.unrepaired || scrub->current.unrepaired;
}

/* Brings the band's duty up to date, or creates it. The band may have absorbed its neighbours. */
static struct duty *duty_for(struct node *n, const struct band *b)
{
    struct holding *h = &n->holding;
    struct duty *d = duty_from(h, b->last), *part;
    if (!d || d->last != b->last) d = duty_new(h, b->last);
    while ((part = duty_from(h, b->first)) != d) {
        for (size_t i = 0; i < part->corrupt.n; i++)
            node__ranges_push(&d->corrupt, part->corrupt.v[i].index, part->corrupt.v[i].off, part->corrupt.v[i].n);
        duty_end(h, part);
    }
    d->first = b->first;
    for (enum band_holding finding = BAND_LACKING; finding <= BAND_EXCUSED; finding++)
        d->differs[finding] = band_claim_differs(b, n->cfg.id, finding);
    d->holds = band_has(&b->holders, n->cfg.id);
    d->copies = band_copies(b).n;
    d->owed = band_owed_by(b, n->cfg.id);
    if (d->generation == b->generation) return d;
    d->generation = b->generation;
    d->verifies = must_verify(n, b);
    d->backoff_ns = 0;
    enter(n, d, DUTY_UNCHECKED);
    return d;
}

/* The refill's count does not look at a band that is moving away. */
static bool needs_duty(const struct node *n, const struct band *b)
{
    bool may_lack = !n->refill.filled || n->refill.missing;
    return band_claim_differs(b, n->cfg.id, BAND_COMPLETE) || (may_lack && !band_has(&b->holders, n->cfg.id));
}

void node_band_changed(struct node *n, const struct band *b)
{
    struct holding *h = &n->holding;
    struct duty *d = duty_from(h, b->first);
    node__refill_note_band_entry(n);
    if (!band_involves(b, n->cfg.id)) {
        for (; d && d->last <= b->last; d = duty_from(h, b->first)) duty_end(h, d);
        if (band_surplus_on(b, n->cfg.id)) node__surplus_review(n, b->first, b->last);
    } else if ((d && d->last <= b->last) || needs_duty(n, b)) {
        compare_with_row(n, duty_for(n, b));
    }
}

static struct duty *duty_at(struct node *n, uint64_t index)
{
    struct band b;
    struct duty *d = duty_from(&n->holding, index);
    if (d && d->first <= index) return d;
    return node__band_at(n, index, &b) && band_involves(&b, n->cfg.id) ? duty_for(n, &b) : NULL;
}

void node__holding_lacks(struct node *n, uint64_t index)
{
    const struct duty *d = duty_at(n, index);
    n->holding.losses_pending |= d && d->state == DUTY_UNCHECKED;
}

static bool add_corrupt(struct duty *d, struct node_range range)
{
    for (const struct node_range *r = d->corrupt.v; r && r < d->corrupt.v + d->corrupt.n; r++)
        if (r->index == range.index && r->off <= range.off && range.off + range.n <= r->off + r->n) return false;
    node__ranges_push(&d->corrupt, range.index, range.off, range.n);
    d->missing += range.n;
    return true;
}

void node__holding_corrupt(struct node *n, struct node_range range)
{
    struct duty *d = duty_at(n, range.index);
    if (!d || d->corrupt.n >= CORRUPT_RANGES || !add_corrupt(d, range)) return;
    if (d->state != DUTY_UNCHECKED) enter(n, d, DUTY_LACKING);
}

/* An empty band is deleted without notice. */
static bool is_current(const struct node *n, const struct duty *d)
{
    struct band b;
    return node__band_at(n, d->last, &b) && b.last == d->last && b.generation == d->generation;
}

/* ---- checking ---- */

static struct duty *first_unchecked(const struct holding *h)
{
    return list_empty(&h->unchecked) ? NULL : container_of(h->unchecked.next, struct duty, link);
}

static void verified(struct log_verify *v, bool intact)
{
    struct node *n = v->arg;
    struct holding *h = &n->holding;
    struct duty *d = first_unchecked(h);
    h->check.busy = false;
    step_at(n, 0);
    if (!d || d->serial != h->check.serial || (intact && !h->check.singly)) {
        h->check.nbatch = 0;
    } else if (!h->check.singly) {
        h->check.singly = true;
    } else {
        const struct log_range *r = &h->check.batch[--h->check.nbatch];
        if (!intact) add_corrupt(d, (struct node_range){r->index, r->off, r->n});
    }
}

static void verify_batch(struct node *n)
{
    struct holding *h = &n->holding;
    uint32_t skipped = h->check.singly ? h->check.nbatch - 1 : 0;
    h->check.busy = true;
    log_verify_ranges(n->log, &h->check.verify, h->check.batch + skipped, h->check.nbatch - skipped);
}

static uint32_t absent_bytes(const struct node *n, const struct log_range *r)
{
    const struct log_read entry = {.index = r->index};
    uint32_t absent = 0;
    for (uint32_t off = r->off, end = off + r->n, run; off < end; off += run) {
        bool here;
        run = log_run(n->log, &entry, off, end - off, &here);
        if (!here) absent += run;
    }
    return absent;
}

/* Examines the next ranges of the band, and leaves those to be verified in the batch. Returns their number. */
static uint32_t check_some(struct node *n, struct duty *d)
{
    struct holding *h = &n->holding;
    uint32_t count = log_list_used(n->log, &h->check.at, d->last, h->check.batch);
    h->check.singly = false;
    for (uint32_t i = 0; i < count; i++) {
        struct log_range r = h->check.batch[i];
        uint32_t absent = absent_bytes(n, &r);
        d->missing += absent;
        if (d->verifies && absent < r.n) h->check.batch[h->check.nbatch++] = r;
    }
    return count;
}

static void begin_check(struct holding *h, struct duty *d)
{
    h->check.serial = d->serial;
    h->check.at = (struct log_position){.index = d->first};
    h->check.nbatch = 0;
    d->missing = node__ranges_bytes(&d->corrupt);
}

/* Returns when the checks continue. */
static uint64_t check_step(struct node *n)
{
    struct holding *h = &n->holding;
    struct duty *d;
    uint32_t ranges = 0;
    for (uint32_t round = 0; !h->check.busy && (d = first_unchecked(h)); round++) {
        if (round == STEP_ROUNDS || ranges >= STEP_RANGES) return now(n) + STEP_GAP_NS;
        if (!node__refill_reached_goal(n) || log_durable(n->log) < d->last) return now(n) + POLL_NS;
        if (d->serial != h->check.serial) begin_check(h, d);
        if (h->check.nbatch)
            verify_batch(n);
        else if (h->check.at.index <= d->last)
            ranges += (uint32_t)max_u64(check_some(n, d), 1);
        else
            enter(n, d, d->missing ? DUTY_LACKING : DUTY_COMPLETE);
    }
    if (h->losses_pending && list_empty(&h->unchecked)) {
        h->losses_pending = false;
        node__refill_poll(n);
    }
    return UINT64_MAX;
}

/* ---- lost data ---- */

uint64_t node__holding_lost(const struct node *n)
{
    uint64_t bytes = 0;
    list_for_each(l, &n->holding.incomplete)
    {
        const struct duty *d = container_of(l, struct duty, link);
        if (d->state == DUTY_EXCUSED) bytes += d->missing;
    }
    return bytes;
}

/* A range that is partly absent also counts as corrupt, so this omits that part. */
static uint64_t live_corrupt_bytes(const struct node *n, const struct duty *d)
{
    uint64_t bytes = 0;
    for (const struct node_range *r = d->corrupt.v; r && r < d->corrupt.v + d->corrupt.n; r++) {
        const struct log_range range = {r->index, r->off, r->n};
        if (log_is_live(n->log, range)) bytes += r->n - absent_bytes(n, &range);
    }
    return bytes;
}

/* Returns false if the budget has ended before the band. */
static bool recount_band(struct node *n, struct duty *d, uint32_t *budget)
{
    struct holding *h = &n->holding;
    struct log_range batch[LOG_VERIFY_RANGES];
    if (h->recount.serial != d->serial) {
        h->recount.serial = d->serial;
        h->recount.at = (struct log_position){.index = d->first};
        h->recount.missing = 0;
    }
    while (h->recount.at.index <= d->last) {
        if (*budget == 0) return false;
        uint32_t count = log_list_used(n->log, &h->recount.at, d->last, batch);
        for (uint32_t i = 0; i < count; i++) h->recount.missing += absent_bytes(n, &batch[i]);
        *budget -= (uint32_t)min_u64(*budget, max_u64(count, 1));
    }
    d->missing = h->recount.missing + live_corrupt_bytes(n, d);
    h->recount.serial = 0;
    if (!d->missing) { /* A pass ends the excuse. */
        d->backoff_ns = 0;
        node__refill_poll(n);
    }
    return true;
}

void node__holding_recount(struct node *n)
{
    struct holding *h = &n->holding;
    uint32_t budget = STEP_RANGES;
    if (n->dead || n->in.active) return;
    for (struct duty *d; (d = duty_from(h, h->recount.last)); h->recount.last = d->last + 1)
        if (d->state == DUTY_EXCUSED && !recount_band(n, d, &budget)) return;
    h->recount.last = 0;
}

/* ---- claiming ---- */

/* A restart must find the assignment, or it would drop the data under an older row. It must also know that the band's
 * entries are committed, or a snapshot would discard them. */
static bool may_confirm(struct node *n, const struct duty *d)
{
    struct holding *h = &n->holding;
    h->recovered |= !log_trimming(n->log);
    return h->recovered && !n->report.disowns && log_commit_recorded(n->log, &h->commit, d->generation);
}

void node__claims_received(struct node *n, uint64_t member, struct slice claims)
{
    bool stalled = n->commit < log_last(n->log) && now(n) > n->moved_at + STALLED_NS; /* Repetitions would pile up. */
    if (!n->dead && n->role == RAFT_LEADER && !stalled && n->sm.claims) n->sm.claims(n->sm.arg, member, claims);
}

bool node__holding_disowns(struct node *n, bool lags)
{
    struct holding *h = &n->holding;
    h->knows_rows = n->surplus.fenced && (h->knows_rows || node__may_drop(n, n->applied));
    return (n->surplus.fenced && !h->knows_rows) || (lags && log_awaits_store(n->log));
}

void node__claims_void(struct node *n, uint64_t member)
{
    struct buf claims = {0};
    for (struct band b = {0}; n->role == RAFT_LEADER && node__band_from(n, b.last + 1, &b);)
        if (band_claim_differs(&b, member, BAND_LACKING))
            band_claim_encode(&(struct band_claim){b.last, b.generation, BAND_LACKING}, &claims);
    if (claims.n) node__claims_received(n, member, buf_slice(&claims));
    buf_free(&claims);
}

static void send_claims(struct node *n, struct slice claims)
{
    const struct peer *leader = n->leader ? node__peer(n, n->leader) : NULL;
    if (n->role == RAFT_LEADER)
        node__claims_received(n, n->cfg.id, claims);
    else if (leader && leader->up && leader->level >= LEVEL_0_4)
        conn_send(leader->out, RAFT_FRAME_CLAIMS, &claims, 1);
}

/* Sends the claims that are due, and returns when the next ones are. */
static uint64_t claim_step(struct node *n)
{
    struct holding *h = &n->holding;
    struct buf out = {0};
    uint64_t next = UINT64_MAX;
    uint32_t count = 0;
    list_for_each_safe(l, following, &h->claims)
    {
        struct duty *d = container_of(l, struct duty, claim_link);
        const struct band_claim claim = {.last = d->last, .generation = d->generation, .holding = finding_of(d)};
        if (d->claim_at > now(n) || count++ == CLAIMS_PER_FRAME) {
            next = min_u64(next, max_u64(d->claim_at, now(n) + POLL_NS));
            break;
        }
        if (is_fulfilled(d) || !is_current(n, d)) {
            duty_end(h, d);
        } else if (claim.holding != BAND_LACKING && !may_confirm(n, d)) {
            next = now(n) + POLL_NS;
        } else {
            if (n->cfg.watch && n->cfg.watch->claiming) n->cfg.watch->claiming(n->cfg.watch->arg, &claim);
            band_claim_encode(&claim, &out);
            d->claim_at = now(n) + CLAIM_AGAIN_NS;
            next = min_u64(next, d->claim_at);
            list_remove(l);
            list_push_back(&h->claims, l);
        }
    }
    if (out.n) send_claims(n, buf_slice(&out));
    buf_free(&out);
    return next;
}

static void step(struct timer *t)
{
    struct node *n = t->arg;
    if (n->dead) return;
    uint64_t next = now(n) + POLL_NS;
    if (!n->in.active) {
        next = check_step(n);
        next = min_u64(next, claim_step(n));
    }
    if (next != UINT64_MAX) step_at(n, next);
}

/* ---- fetching ---- */

static bool precedes(const struct duty *a, const struct duty *b)
{
    if (a->state != b->state) return a->state == DUTY_LACKING;
    return a->owed != b->owed && a->copies == b->copies ? a->owed : a->copies < b->copies;
}

struct duty *node__holding_next(struct node *n, bool urgent, uint64_t *due_at)
{
    struct holding *h = &n->holding;
    struct duty *best = NULL;
    *due_at = UINT64_MAX;
    list_for_each(l, &h->incomplete)
    {
        struct duty *d = container_of(l, struct duty, link);
        uint64_t at = d->failed_at < h->woken_at || !d->backoff_ns ? 0 : d->failed_at + d->backoff_ns;
        if (urgent && (!d->owed || d->backoff_ns)) continue;
        *due_at = min_u64(*due_at, at);
        if (at <= now(n) && (!best || precedes(d, best))) best = d;
    }
    return best;
}

bool node__holding_wants(const struct node *n, uint64_t last, uint64_t serial)
{
    return duty_of(&n->holding, last, serial);
}

void node__holding_stored(struct node *n, uint64_t last, uint64_t serial, uint64_t bytes)
{
    struct duty *d = duty_of(&n->holding, last, serial);
    if (d) d->missing -= min_u64(d->missing, bytes);
}

void node__holding_fetched(struct node *n, uint64_t last, uint64_t serial, enum pass_result result)
{
    struct duty *d = duty_of(&n->holding, last, serial);
    if (!d) return;
    d->failed_at = now(n);
    d->backoff_ns =
        min_u64(max_u64(2 * d->backoff_ns, PULL_RETRY_NS), result == PASS_EXCUSED ? LOST_RETRY_NS : PULL_RETRY_NS_MAX);
    if (result == PASS_COMPLETE) {
        d->corrupt.n = 0;
        enter(n, d, DUTY_COMPLETE);
    } else if (result == PASS_EXCUSED && d->state != DUTY_EXCUSED) {
        enter(n, d, DUTY_EXCUSED);
        node_own_report(n)->lost_bytes += d->missing;
        node__report_send(n); /* The leader needs the amount when the claim arrives. */
    }
}

uint64_t node__holding_incoming(const struct node *n)
{
    uint64_t bytes = 0;
    list_for_each(l, &n->holding.incomplete)
    {
        const struct duty *d = container_of(l, struct duty, link);
        if (!d->owed && d->state == DUTY_LACKING) bytes += d->missing;
    }
    return bytes;
}

/* ---- starting and stopping ---- */

static void end_all(struct holding *h)
{
    for (struct duty *d; (d = duty_from(h, 0));) duty_end(h, d);
}

void node__holding_init(struct node *n)
{
    struct holding *h = &n->holding;
    h->timer = (struct timer){.fire = step, .arg = n};
    h->check.verify = (struct log_verify){.done = verified, .arg = n};
    h->duties = omap_new();
    list_init(&h->unchecked);
    list_init(&h->incomplete);
    list_init(&h->claims);
}

void node__holding_free(struct node *n)
{
    clock_disarm(n->clock, &n->holding.timer);
    end_all(&n->holding);
    omap_free(n->holding.duties);
}

/* The refill's count examines the owed bands that the node has confirmed. */
void node__holding_begin(struct node *n)
{
    end_all(&n->holding);
    n->holding.losses_pending = false;
    for (struct band b = {0}; node__band_from(n, b.last + 1, &b);) {
        bool counted = band_holding_of(&b, n->cfg.id) == BAND_COMPLETE && band_owed_by(&b, n->cfg.id);
        if (band_involves(&b, n->cfg.id) && !counted) duty_for(n, &b);
    }
}
