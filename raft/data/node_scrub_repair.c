/* node_scrub_repair.c - repairs one range for a scrub.
 *
 * The good copy comes from this node's caches if they have one, and otherwise from a peer. A range that no member has
 * in full is halved, because the members may be damaged in different places. A repair counts once it is durable. */
#include "raft/node/node_priv.h"

#include <inttypes.h>

static void note_lost(struct scrub_repair *r)
{
    struct node_range *last = r->nlost ? &r->lost[r->nlost - 1] : NULL;
    if (last && last->index == r->range.index && last->off + last->n == r->range.off)
        last->n += r->range.n;
    else if (r->nlost < SCRUB_LOST_MAX)
        r->lost[r->nlost++] = (struct node_range){.index = r->range.index, .off = r->range.off, .n = r->range.n};
}

/* Adjacent failures count as one range. */
static void give_up(struct node *n, const char *reason)
{
    struct scrub_repair *r = &n->scrub.repair;
    bool adjacent = r->failed.index == r->range.index && r->failed.off + r->failed.n == r->range.off;
    r->failed = r->range;
    if (adjacent) return;
    n->scrub.record->current.unrepaired++;
    trace_warn(n->trace, "scrub: cannot repair entry %" PRIu64 " at byte %u: %s", r->range.index, r->range.off, reason);
}

static void postpone(struct node *n, const char *reason)
{
    const struct log_range *range = &n->scrub.repair.range;
    node__holding_corrupt(n, (struct node_range){range->index, range->off, range->n});
    give_up(n, reason);
}

static void stored(struct log_store *store, int err)
{
    struct node *n = store->arg;
    node__surplus_review(n, store->index, store->index);
    if (err)
        postpone(n, err_text(err));
    else
        node__scrub_count_repairs(n, 1);
    node__scrub_continue(n);
}

static void store_copy(struct node *n)
{
    struct scrub_repair *r = &n->scrub.repair;
    r->store =
        (struct log_store){.index = r->range.index, .off = r->range.off, .data = r->copy, .done = stored, .arg = n};
    log_store(n->log, &r->store);
}

static void split(struct scrub_repair *r)
{
    struct log_range low = r->range, high = r->range;
    low.n /= 2;
    high.off += low.n;
    high.n -= low.n;
    check(r->nsuspects + 2 <= LOG_VERIFY_RANGES + SCRUB_SPLITS_MAX);
    r->suspects[r->nsuspects++] = high;
    r->suspects[r->nsuspects++] = low;
}

static void unavailable(struct node *n, int err, bool peer_has_part)
{
    struct scrub_repair *r = &n->scrub.repair;
    if (!log_is_live(n->log, r->range)) return; /* it was deleted meanwhile */
    if (peer_has_part || (err == QE_GONE && r->range.n > FETCH_HALVES_MIN)) {
        split(r);
    } else if (err == QE_GONE) {
        note_lost(r);
        give_up(n, "no member has a good copy");
    } else {
        postpone(n, "a member that may have a good copy does not answer");
    }
}

static void fetched(struct fetch *f, int err, struct slice bytes)
{
    struct node *n = f->arg;
    if (err) {
        unavailable(n, err, f->partly);
        node__scrub_continue(n);
        return;
    }
    memcpy(n->scrub.repair.copy->p, bytes.p, bytes.n);
    store_copy(n);
}

static void cache_read(struct log_read *read, int err)
{
    struct node *n = read->arg;
    if (err)
        node__fetch(n, 0, read->index, read->off, read->n, fetched, n);
    else
        store_copy(n);
}

static void find_copy(struct node *n)
{
    struct scrub_repair *r = &n->scrub.repair;
    blob_unref(r->copy);
    r->copy = blob_new(r->range.n);
    r->read = (struct log_read){
        .index = r->range.index, .off = r->range.off, .n = r->range.n, .p = r->copy->p, .done = cache_read, .arg = n};
    log_read(n->log, &r->read);
}

static void suspect_checked(struct log_verify *v, bool intact)
{
    struct node *n = v->arg;
    struct scrub *s = &n->scrub;
    uint64_t until;
    if (!intact && log_is_live(n->log, s->repair.range) && node__keeps(n, s->repair.range.index, &until)) {
        s->renewal.needed = true;
        find_copy(n);
        return;
    }
    if (!intact && s->repair.range.index > n->ckpt_index) {
        s->renewal.needed = true;
        s->renewal.covers++;
    }
    node__scrub_continue(n);
}

void node__scrub_repair(struct node *n)
{
    struct scrub *s = &n->scrub;
    s->repair.range = s->repair.suspects[--s->repair.nsuspects];
    s->verify.done = suspect_checked;
    log_verify_ranges(n->log, &s->verify, &s->repair.range, 1);
}
