/* fetch_reply.c - replies to the requests of fetch.h. */
#include "raft/data/data_priv.h"

#define FETCH_WAIT_NS (10 * NS_PER_S) /* for an absent member, while nothing can be committed */

struct reply {
    struct node_data *data;
    struct conn *conn;
    uint64_t id, peer, settled;
    struct log_read read;
    uint8_t details[1 + 8 * RAFT_PEERS_MAX]; /* of a range that is not all here */
    uint8_t bytes[];
};

static void reply(struct conn *c, uint64_t id, int err, struct slice bytes)
{
    uint8_t head[12];
    store_u64(head, id);
    store_u32(head + 8, (uint32_t)err);
    struct slice v[2] = {slice_of(head, sizeof head), bytes};
    conn_send(c, RAFT_FRAME_FETCH_RESP, v, bytes.n ? 2 : 1);
}

/* Cuts the range behind what is here or alive, whichever ends first, so that it is all of one kind. */
struct cut {
    uint32_t off, n;
    bool live; /* its first byte belongs to a file */
};

static void cut_at_live(void *ctx, uint32_t off, uint32_t len)
{
    struct cut *c = ctx;
    off += log_plane_of(c->off);
    uint64_t end = (uint64_t)off + len;
    if (off > c->off) c->n = (uint32_t)min_u64(c->n, off - c->off);
    if (off > c->off || end <= c->off) return;
    c->live = true;
    c->n = (uint32_t)min_u64(c->n, end - c->off);
}

static int describe_parts(struct reply *a, uint32_t deleted, uint32_t run, struct slice *details)
{
    store_u32(a->details, deleted);
    store_u32(a->details + 4, run);
    *details = slice_of(a->details, 8);
    return QE_GONE;
}

/* Describes a range that is not all stored here, or returns QE_CORRUPT if all of it is live and absent. Only a node
 * that has applied the entry knows which of its bytes are deleted. */
static int which_are_here(struct reply *a, struct slice *details)
{
    struct node_data *nd = a->data;
    const struct log_read *r = &a->read;
    uint32_t dead = 0, next = 0;
    bool knows = r->index <= data__view(nd).applied;
    while (dead + next < r->n) {
        bool here;
        struct cut c = {.off = r->off + dead + next};
        c.n = log_readable_run(nd->log, r, c.off, r->n - dead - next, &here);
        if (!here && knows) nd->sm->live_ranges(nd->sm->arg, r->index, cut_at_live, &c);
        if (here || c.live || !knows) {
            if (c.n == r->n && !here) return knows ? QE_CORRUPT : QE_GONE;
            next = c.n;
            break;
        }
        dead += c.n;
    }
    return describe_parts(a, dead, next, details);
}

static const struct raft_peer_status *member(const struct raft_status *st, uint64_t id)
{
    for (uint32_t i = 0; i < st->npeers; i++)
        if (st->peers[i].id == id) return &st->peers[i];
    return NULL;
}

/* Returns whether commits wait for this member's installation. It then continues without the data that only an absent
 * member may have. */
static bool is_needed(const struct node_data *nd, const struct raft_peer_status *who)
{
    return who && !who->fenced && data__view(nd).commit < log_last(nd->log) &&
           clock_now(nd->clock) >= data__view(nd).committed_at + FETCH_WAIT_NS;
}

/* A leader adds the members, each of which has to deny the range before it counts as lost. */
static void add_members(struct reply *a, struct slice *details)
{
    struct node_data *nd = a->data;
    uint64_t ids[RAFT_PEERS_MAX];
    if (!data__view(nd).leads) return;
    uint32_t all = data__members(nd, ids), count = 0;
    struct raft_status st;
    raft_status(nd->core, &st);
    bool needed = is_needed(nd, member(&st, a->peer));
    for (uint32_t i = 0; i < all; i++) {
        const struct raft_peer_status *p = member(&st, ids[i]);
        if (!needed || (p && p->recent)) store_u64(a->details + 1 + 8 * count++, ids[i]);
    }
    a->details[0] = (uint8_t)count;
    *details = slice_of(a->details, 1 + 8 * count);
}

/* Distinguishes live data that this node has lost from data that it has dropped or never had to keep. */
static int why_absent(const struct reply *a)
{
    struct band b;
    if (!data__band_at(a->data, a->read.index, &b)) return QE_CORRUPT;
    if (b.settled_generation > a->settled) return -ESTALE;
    /* A keeper that is being replaced may have the last copy on an absent disk, so the new holders must wait for it. */
    if (band_has(&b.keepers, a->data->cfg->id) && log_may_regain_data(a->data->log)) return -EAGAIN;
    return band_wanted_by(&b, a->data->cfg->id) ? QE_CORRUPT : -ENXIO;
}

/* The list stands for further denials, so it must not come from a later generation, which may have dropped columns. */
static void add_stock(struct reply *a, struct slice *details)
{
    const struct node_data *nd = a->data;
    struct stripe stripe;
    struct band b;
    uint32_t columns = 0;
    if (!a->settled || a->read.staged) return;
    if (!data__band_of_range(nd, a->read.index, a->read.off - log_plane_of(a->read.off), &b)) return;
    if (!b.striped || b.settled_generation > a->settled) return;
    if (!data__stripe_at(nd, a->read.index, a->read.off, &stripe.range) || stripe.range.n < STRIPE_BYTES_MIN) return;
    for (stripe.k = BAND_K_MIN; stripe.k <= BAND_K_MAX; stripe.k++) columns |= data__stock_here(nd, stripe);
    store_u32(a->details, columns);
    *details = slice_of(a->details, sizeof columns);
}

static void reply_read(struct log_read *r, int err)
{
    struct reply *a = r->arg;
    struct data_peer peer = data__peer(a->data, a->peer);
    struct slice bytes = slice_of(a->bytes, err ? 0 : r->n);
    bool absent = err == QE_GONE;
    if (!err && r->damaged && !r->staged) data_damaged(a->data, (struct node_range){r->index, r->off, r->n});
    if (err == QE_CORRUPT && r->run < r->n) err = describe_parts(a, 0, r->run, &bytes);
    if (err == QE_CORRUPT && !r->staged && !log_may_regain_data(a->data->log))
        data__damage_corrupt(a->data, (struct node_range){r->index, r->off, r->n});
    if (absent) err = which_are_here(a, &bytes);
    if (absent && err == QE_CORRUPT) err = why_absent(a);
    if (err == QE_CORRUPT && log_may_regain_data(a->data->log))
        err = -EAGAIN; /* The data may come back with its disk. */
    if (err == QE_CORRUPT) add_members(a, &bytes);
    if (err == QE_CORRUPT) err = -ENODATA;
    if (err == -ENODATA || err == -ENXIO) add_stock(a, &bytes);
    if (peer.in == a->conn) reply(a->conn, a->id, err, bytes);
    free(a);
}

/* Dead bytes may still be on this disk, so only the state can tell whether a range begins with some. */
static void reply_to_probe(struct node_data *nd, struct conn *c, uint64_t id, struct node_range range)
{
    struct cut cut = {.off = range.off, .n = range.n};
    uint8_t details[8] = {0};
    bool knows = range.index <= data__view(nd).applied;
    if (knows) nd->sm->live_ranges(nd->sm->arg, range.index, cut_at_live, &cut);
    store_u32(details, cut.n);
    if (knows && !cut.live)
        reply(c, id, QE_GONE, slice_of(details, sizeof details));
    else
        reply(c, id, -EAGAIN, (struct slice){NULL, 0});
}

void data_fetch_requested(struct node_data *nd, uint64_t peer, struct conn *c, struct slice payload)
{
    struct reader r = reader_of(payload);
    uint64_t id = get_u64(&r), index = get_u64(&r);
    uint32_t off = get_u32(&r), len = get_u32(&r);
    uint64_t settled = reader_left(&r) ? get_u64(&r) : 0;
    uint8_t flag = reader_left(&r) ? get_u8(&r) : 0;
    if (!reader_done(&r) || len == 0 || len > FETCH_BYTES_MAX) {
        conn_close(c);
        return;
    }
    if (flag == FETCH_PROBE) {
        reply_to_probe(nd, c, id, (struct node_range){index, off, len});
        return;
    }
    /* An entry that is not known to be committed may differ from the cluster's. An incoming checkpoint is about to
     * discard it, so the data that came with the checkpoint is read instead. */
    bool sure = index <= max_u64(data__view(nd).commit, log_sure(nd->log));
    if (raft_forsaken(nd->core) || (!sure && !data__view(nd).receiving && index <= log_last(nd->log))) {
        reply(c, id, -EAGAIN, (struct slice){NULL, 0});
        return;
    }
    struct reply *a = xmalloc(sizeof *a + len);
    *a = (struct reply){.data = nd, .conn = c, .id = id, .peer = peer, .settled = settled};
    a->read = (struct log_read){.index = index, .off = off, .n = len, .p = a->bytes, .done = reply_read, .arg = a};
    a->read.staged = !sure;
    a->read.small = flag == FETCH_SMALL;
    log_read(nd->log, &a->read);
}
