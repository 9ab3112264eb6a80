/* node_fetch.c - file bytes out of the log, and their repair. A range that is rotten or missing here is asked from the
 * peers, one after the other; what comes back is checked by the frame's checksum, stored again (log_store) and handed
 * out. Where nobody has all of it, but some have a part, its halves are asked for: damage of a few blocks on every disk
 * loses nothing as long as each byte is good on one.
 *
 * A range is lost when every member of the cluster has said that it lacks it; while one has not, it is asked again. Nothing
 * is written down about that: who reads such a range asks anew, so a copy that turns up is found.
 *
 * Of a band that has settled, only its keepers and holders have to say so. The others are asked last.
 *
 * FETCH       u64 request, u64 index, u32 offset, u32 length, and the u64 settled generation of its band unless that is 0
 * FETCH_RESP  u64 request, i32 error, bytes. -ENODATA is QE_CORRUPT where no part is stored, so that halving is useless.
 *             -ENXIO is the same from a member that does not hold the band, and -ESTALE from one that knows a later
 *             settled generation. */
#include "raft/node/node_priv.h"

#define LAST_RESORT (UINT64_C(1) << 40) /* more than any number of requested bytes */

/* ---- asking ---- */

static void finish(struct fetch *f, int err, struct slice bytes)
{
    list_remove(&f->link);
    f->done(f, err, bytes);
    free(f);
}

static uint64_t asked_of(const struct node *n, uint64_t peer)
{
    uint64_t bytes = 0;
    list_for_each(l, &n->fetches)
    {
        const struct fetch *f = container_of(l, struct fetch, link);
        if (f->at_peer == peer) bytes += f->n;
    }
    return bytes;
}

/* Answers come one after the other. */
static uint64_t time_for(const struct node *n, uint64_t peer) { return FETCH_TIMEOUT_NS + asked_of(n, peer) * FETCH_NS_A_BYTE; }

static bool ask(struct fetch *f, uint32_t place)
{
    struct node *n = f->node;
    struct peer *p = &n->peers[place];
    f->tried |= 1u << place;
    uint8_t payload[32];
    store_u64(payload, f->id);
    store_u64(payload + 8, f->index);
    store_u32(payload + 16, f->off);
    store_u32(payload + 20, f->n);
    store_u64(payload + 24, f->settled);
    struct slice v = slice_of(payload, f->settled ? sizeof payload : 24);
    if (conn_send(p->out, RAFT_FRAME_FETCH, &v, 1)) return false;
    f->at_peer = p->member.id;
    f->deadline = clock_now(n->clock) + time_for(n, f->at_peer);
    node__slow_at(n, f->deadline);
    return true;
}

/* ---- who may have it ---- */

static bool lacks(const struct fetch *f, uint64_t id)
{
    uint32_t i = 0;
    while (i < f->nlacks && f->lacks[i] != id) i++;
    return i < f->nlacks;
}

/* Who may have what others have lost: the members. One that is being removed is given up by whoever asked for that. */
static uint32_t holders(const struct node *n, uint64_t ids[RAFT_PEERS_MAX])
{
    const struct raft_members *ms = raft_members_now(n->core);
    uint32_t count = 0;
    for (uint32_t i = 0; i < ms->n; i++)
        if (!ms->joint || ms->next[i] != RAFT_NO_SEAT) ids[count++] = ms->m[i].id;
    return count;
}

static bool is_responsible(const struct band *b, uint64_t id) { return band_has(&b->keepers, id) || band_has(&b->holders, id); }

static uint64_t settled_generation(const struct node *n, uint64_t index)
{
    struct band b;
    return node__band_at(n, index, &b) ? b.settled_generation : 0;
}

/* By the configuration here; or, for a node that is yet to get the newest one, by the leader's. */
uint32_t node__fetch_silent(const struct fetch *f, uint64_t *ids, uint32_t max)
{
    uint64_t all[RAFT_PEERS_MAX];
    uint32_t silent = 0, count = f->nholders;
    if (f->first)
        memcpy(all, f->holders, sizeof all);
    else
        count = holders(f->node, all);
    struct band b;
    bool banded = f->settled && node__band_at(f->node, f->index, &b);
    for (uint32_t i = 0; i < count && silent < max; i++)
        if (all[i] != f->node->cfg.id && !lacks(f, all[i]) && (!banded || is_responsible(&b, all[i]))) ids[silent++] = all[i];
    if (f->first && !f->holders_told && silent < max) ids[silent++] = f->first;
    return silent;
}

/* Lower is better. The leader's link and disk also serve the clients. */
static uint64_t load_of(const struct node *n, const struct peer *p, bool spare_leader)
{
    uint64_t load = asked_of(n, p->member.id);
    if (clock_now(n->clock) < p->avoid_until) return load + 2 * LAST_RESORT;
    return spare_leader && p->member.id == n->leader ? load + LAST_RESORT : load;
}

/* Asks the least busy member that was not asked yet, preferring those that have a copy of the band. */
static bool ask_best(struct fetch *f, bool spare_leader)
{
    struct node *n = f->node;
    struct band b;
    struct band_members copies = f->settled && node__band_at(n, f->index, &b) ? band_copies(&b) : (struct band_members){0};
    uint64_t least = UINT64_MAX;
    uint32_t best = 0;
    for (uint32_t i = 0; i < n->npeers && !raft_forsaken(n->core); i++) {
        const struct peer *p = &n->peers[i];
        if (!p->used || !p->up || !p->is_member || f->tried & 1u << i) continue;
        uint64_t load = load_of(n, p, spare_leader) + (band_has(&copies, p->member.id) ? 0 : 3 * LAST_RESORT);
        if (load < least) least = load, best = i;
    }
    return least != UINT64_MAX && ask(f, best);
}

/* Asks the next peer that is up and was not asked yet, guests too. Where none is left: QE_GONE if every member has said that
 * it lacks it, else -ENOTCONN: bytes are never taken for gone because somebody could not be asked, or because their band has
 * moved between two answers. Of another history nobody is asked: there other bytes have the same place. */
static void ask_next(struct fetch *f)
{
    struct node *n = f->node;
    uint64_t silent;
    if (f->settled && ask_best(f, false)) return;
    for (int pass = f->first ? 0 : 1; pass < 2 && !raft_forsaken(n->core); pass++)
        for (uint32_t i = 0; i < n->npeers; i++) {
            const struct peer *p = &n->peers[i];
            bool due = p->used && p->up && !(f->tried & 1u << i) && (pass || p->member.id == f->first);
            if (due && ask(f, i)) return;
        }
    bool moved = f->moved || (!f->first && f->settled != settled_generation(n, f->index));
    finish(f, moved || node__fetch_silent(f, &silent, 1) ? -ENOTCONN : QE_GONE, (struct slice){NULL, 0});
}

/* An installation fetches only data that has no keepers in its snapshot, whatever the old state says. */
static struct fetch *fetch_new(struct node *n, uint64_t first, struct node_range range,
                               void (*done)(struct fetch *f, int err, struct slice bytes), void *arg)
{
    struct fetch *f = xcalloc(1, sizeof *f);
    *f = (struct fetch){.node = n, .id = ++n->fetch_id, .index = range.index, .off = range.off, .n = range.n, .first = first,
                        .settled = first ? 0 : settled_generation(n, range.index), .done = done, .arg = arg};
    list_push_back(&n->fetches, &f->link);
    return f;
}

void node__fetch(struct node *n, uint64_t first, uint64_t index, uint32_t off, uint32_t len,
                 void (*done)(struct fetch *f, int err, struct slice bytes), void *arg)
{
    ask_next(fetch_new(n, first, (struct node_range){index, off, len}, done, arg));
}

void node__fetch_spread(struct node *n, struct node_range range, bool spare_leader,
                        void (*done)(struct fetch *f, int err, struct slice bytes), void *arg)
{
    struct fetch *f = fetch_new(n, 0, range, done, arg);
    if (!ask_best(f, spare_leader)) ask_next(f);
}

static bool is_all_dead(const struct fetch *f, int err, struct slice told)
{
    struct reader r = reader_of(told);
    return err == QE_GONE && get_u32(&r) == f->n;
}

/* Does the answer leave open that other parts of the range are there? */
static bool has_a_part(const struct fetch *f, int err, struct slice told)
{
    struct reader r = reader_of(told);
    uint32_t dead = get_u32(&r), next = get_u32(&r);
    if (err != QE_GONE) return err == QE_CORRUPT && f->n > FETCH_HALVES_MIN;
    return reader_done(&r) && dead + (uint64_t)next > 0 && dead < f->n && f->n > 1;
}

static void take_holders(struct fetch *f, struct slice told)
{
    struct reader r = reader_of(told);
    uint8_t count = get_u8(&r);
    for (f->nholders = 0; f->nholders < count && f->nholders < RAFT_PEERS_MAX; f->nholders++)
        f->holders[f->nholders] = get_u64(&r);
    f->holders_told = reader_done(&r) && count > 0;
    if (!f->holders_told) f->nholders = 0;
}

static void lacking(struct fetch *f, uint64_t id, int err, struct slice told)
{
    f->partly |= has_a_part(f, err, told);
    f->dead |= is_all_dead(f, err, told);
    f->moved |= err == -ESTALE;
    if (err == -ENODATA) err = QE_CORRUPT;
    if (err == QE_CORRUPT && f->first == id) take_holders(f, told);
    if ((err == QE_CORRUPT || err == QE_GONE || err == -ENXIO) && f->nlacks < NODE_PEERS && !lacks(f, id)) f->lacks[f->nlacks++] = id;
    if (err == QE_GONE && f->first == id && told.n)
        finish(f, QE_GONE, told);
    else if (f->moved && f->first)
        finish(f, -ESTALE, told);
    else
        ask_next(f);
}

void node__fetch_resp(struct node *n, struct peer *p, struct slice payload)
{
    struct reader r = reader_of(payload);
    uint64_t id = get_u64(&r);
    int32_t err = (int32_t)get_u32(&r);
    struct slice bytes = get_bytes(&r, reader_left(&r));
    if (r.bad) return;
    list_for_each(l, &n->fetches)
    {
        struct fetch *f = container_of(l, struct fetch, link);
        if (f->id != id || f->at_peer != p->member.id) continue;
        if (err == 0 && bytes.n == f->n)
            finish(f, 0, bytes);
        else
            lacking(f, p->member.id, err, bytes);
        return;
    }
}

void node__fetch_peer_down(struct node *n, uint64_t id)
{
    list_for_each_safe(l, next, &n->fetches)
    {
        struct fetch *f = container_of(l, struct fetch, link);
        if (f->at_peer == id) ask_next(f);
    }
}

void node__fetch_timeouts(struct node *n, uint64_t now)
{
    list_for_each_safe(l, next, &n->fetches)
    {
        struct fetch *f = container_of(l, struct fetch, link);
        if (f->deadline > now) {
            node__slow_at(n, f->deadline);
            continue;
        }
        struct peer *late = node__peer(n, f->at_peer);
        if (late) late->avoid_until = now + FETCH_AVOID_NS;
        ask_next(f);
    }
}

void node__fetch_stop(struct node *n)
{
    struct list *l;
    while ((l = list_pop_front(&n->fetches))) free(container_of(l, struct fetch, link));
}

/* ---- answering ---- */

struct answer {
    struct node *node;
    struct conn *conn;
    uint64_t id, peer, settled;
    struct log_read read;
    uint8_t told[1 + 8 * RAFT_PEERS_MAX]; /* of a range that is not all here */
    uint8_t bytes[];
};

static void answer(struct conn *c, uint64_t id, int err, struct slice bytes)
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
    uint64_t end = (uint64_t)off + len;
    if (off > c->off) c->n = (uint32_t)min_u64(c->n, off - c->off);
    if (off > c->off || end <= c->off) return;
    c->live = true;
    c->n = (uint32_t)min_u64(c->n, end - c->off);
}

/* Not all of the bytes are here. Some may have died since whoever asks saw them alive, others were lost by damage and
 * are on other disks only: how many at the beginning are dead, and of how many behind these each is here or each is
 * lost, which are to be asked for by themselves. QE_CORRUPT where all are lost. Of an entry that was not applied here
 * nothing is known to be dead: whose disk was emptied has none of it, and says no more. */
static int which_are_here(struct answer *a, struct slice *told)
{
    struct node *n = a->node;
    const struct log_read *r = &a->read;
    uint32_t dead = 0, next = 0;
    bool knows = r->index <= n->applied;
    while (dead + next < r->n) {
        bool here;
        struct cut c = {.off = r->off + dead + next};
        c.n = log_run(n->log, r, c.off, r->n - dead - next, &here);
        if (!here && knows) n->sm.live_ranges(n->sm.arg, r->index, cut_at_live, &c);
        if (here || c.live || !knows) {
            if (c.n == r->n && !here) return knows ? QE_CORRUPT : QE_GONE;
            next = c.n;
            break;
        }
        dead += c.n;
    }
    store_u32(a->told, dead);
    store_u32(a->told + 4, next);
    *told = slice_of(a->told, 8);
    return QE_GONE;
}

static const struct raft_peer_status *member(const struct raft_status *st, uint64_t id)
{
    for (uint32_t i = 0; i < st->npeers; i++)
        if (st->peers[i].id == id) return &st->peers[i];
    return NULL;
}

/* Nothing is committed without whoever is being installed: then bytes that only a member that is gone may have keep a
 * majority from working. It goes on without them; who reads them asks everybody anew. (What a fenced node acknowledges
 * commits nothing.) */
static bool is_needed(const struct node *n, const struct raft_peer_status *who)
{
    return who && !who->fenced && n->commit < log_last(n->log) && clock_now(n->clock) >= n->moved_at + FETCH_WAIT_NS;
}

/* The bytes belong to a file and are lost here. A leader, which knows the newest configuration, says who is a member:
 * until each of them has said the same they may be there. */
static void tell_holders(struct answer *a, struct slice *told)
{
    struct node *n = a->node;
    uint64_t ids[RAFT_PEERS_MAX];
    if (n->role != RAFT_LEADER) return;
    uint32_t all = holders(n, ids), count = 0;
    struct raft_status st;
    raft_status(n->core, &st);
    bool needed = is_needed(n, member(&st, a->peer));
    for (uint32_t i = 0; i < all; i++) {
        const struct raft_peer_status *p = member(&st, ids[i]);
        if (!needed || (p && p->recent)) store_u64(a->told + 1 + 8 * count++, ids[i]);
    }
    a->told[0] = (uint8_t)count;
    *told = slice_of(a->told, 1 + 8 * count);
}

/* Distinguishes live data that this node has lost from data that it has dropped or never had to keep. */
static int why_absent(const struct answer *a)
{
    struct band b;
    if (!node__band_at(a->node, a->read.index, &b)) return QE_CORRUPT;
    if (b.settled_generation > a->settled) return -ESTALE;
    /* A keeper that is being replaced may have the last copy on an absent disk, so the new holders must wait for it. */
    if (band_has(&b.keepers, a->node->cfg.id) && log_awaits_store(a->node->log)) return -EAGAIN;
    return band_wanted_by(&b, a->node->cfg.id) ? QE_CORRUPT : -ENXIO;
}

static void answer_read(struct log_read *r, int err)
{
    struct answer *a = r->arg;
    struct peer *p = node__peer(a->node, a->peer);
    struct slice bytes = slice_of(a->bytes, err ? 0 : r->n);
    bool absent = err == QE_GONE;
    if (absent) err = which_are_here(a, &bytes);
    if (absent && err == QE_CORRUPT) err = why_absent(a);
    if (err == QE_CORRUPT && log_awaits_store(a->node->log)) err = -EAGAIN; /* The data may come back with its disk. */
    if (err == QE_CORRUPT) tell_holders(a, &bytes);
    if (err == QE_CORRUPT && absent && p && p->level > LEVEL_0_3) err = -ENODATA;
    if (p && p->in == a->conn) answer(a->conn, a->id, err, bytes);
    free(a);
}

void node__fetch_frame(struct node *n, struct conn *c, struct slice payload)
{
    struct reader r = reader_of(payload);
    uint64_t id = get_u64(&r), index = get_u64(&r);
    uint32_t off = get_u32(&r), len = get_u32(&r);
    uint64_t settled = reader_left(&r) ? get_u64(&r) : 0;
    if (!reader_done(&r) || len == 0 || len > FETCH_BYTES_MAX) {
        conn_close(c);
        return;
    }
    /* An entry that is not known to be committed may be another one than the cluster's. It may be that one, too: no answer
     * then. While a snapshot comes in it is about to go, and what counts is what has come. Of another history none are. */
    bool sure = index <= max_u64(n->commit, log_sure(n->log));
    if (raft_forsaken(n->core) || (!sure && !n->in.active && index <= log_last(n->log))) {
        answer(c, id, -EAGAIN, (struct slice){NULL, 0});
        return;
    }
    struct answer *a = xmalloc(sizeof *a + len);
    *a = (struct answer){.node = n, .conn = c, .id = id, .peer = ((struct peer *)c->arg)->member.id, .settled = settled};
    a->read = (struct log_read){.index = index, .off = off, .n = len, .p = a->bytes, .done = answer_read, .arg = a};
    a->read.staged = !sure;
    log_read(n->log, &a->read);
}

/* ---- reading payload here, with repair ---- */

struct repair {
    struct node *node;
    struct log_read *want; /* the caller's */
    struct log_read mine;
    struct log_store store;
    bool partly; /* some of it may be good here */
    bool corrupt;
};

/* A range that is read in two parts, one after the other. */
struct halves {
    struct node *node;
    struct log_read *want, part;
};

static void half_read(struct log_read *part, int err)
{
    struct halves *h = part->arg;
    struct log_read *want = h->want;
    uint32_t done = part->off + part->n - want->off;
    if (!err && done < want->n) {
        part->off += part->n;
        part->n = want->n - done;
        part->p = want->p + done;
        node_payload(h->node, part);
        return;
    }
    free(h);
    want->done(want, err);
}

void node__read_halves(struct node *n, struct log_read *want)
{
    struct halves *h = xcalloc(1, sizeof *h);
    *h = (struct halves){.node = n, .want = want};
    h->part = (struct log_read){
        .index = want->index, .off = want->off, .n = want->n / 2, .p = want->p, .done = half_read, .arg = h};
    node_payload(n, &h->part);
}

/* What is damaged stays so for now: compaction, which leaves it alone, is to come upon it again. */
static void mend_later(struct node *n)
{
    if (!n->mend_at) n->mend_at = clock_now(n->clock) + MEND_AGAIN_NS;
    node__slow_at(n, n->mend_at);
}

static void stored(struct log_store *s, int err)
{
    struct repair *rp = s->arg;
    if (err) {
        trace_warn(rp->node->trace, "a repaired range of entry %llu could not be stored: %s",
                   (unsigned long long)s->index, err_text(err));
        mend_later(rp->node);
    }
    if (err && rp->corrupt) node__holding_corrupt(rp->node, (struct node_range){s->index, s->off, rp->mine.n});
    node__surplus_review(rp->node, s->index, s->index);
    free(rp);
}

static void repaired(struct fetch *f, int err, struct slice bytes)
{
    struct repair *rp = f->arg;
    struct log_read *want = rp->want;
    if (err) {
        bool halves = rp->partly || f->partly;
        struct node *n = rp->node;
        if (err == -ENOTCONN && rp->corrupt && !halves) node__holding_corrupt(n, (struct node_range){f->index, f->off, f->n});
        free(rp);
        if (halves)
            node__read_halves(n, want);
        else
            want->done(want, err);
        return;
    }
    rp->node->repairs++;
    memcpy(want->p, bytes.p, bytes.n);
    struct blob *copy = blob_new(bytes.n);
    memcpy(copy->p, bytes.p, bytes.n);
    rp->store = (struct log_store){.index = want->index, .off = want->off, .data = copy, .done = stored, .arg = rp};
    struct node *n = rp->node;
    log_store(n->log, &rp->store);
    blob_unref(copy);
    want->done(want, 0);
}

/* Logs the first repair, and then one summary for each interval in which there were more. */
static void log_repair(struct node *n, const struct log_read *r, int err)
{
    if (n->repair_log.until) {
        n->repair_log.ranges++;
        n->repair_log.bytes += r->n;
        return;
    }
    trace_warn(n->trace, "entry %llu, bytes %u+%u: %s; asking the peers", (unsigned long long)r->index, r->off, r->n,
               err_text(err));
    n->repair_log.until = clock_now(n->clock) + REPAIR_SUMMARY_NS;
    node__slow_at(n, n->repair_log.until);
}

void node__repair_summary(struct node *n, uint64_t now)
{
    if (n->repair_log.until && now >= n->repair_log.until) {
        if (n->repair_log.ranges)
            trace_warn(n->trace, "asked the peers for %llu more damaged or missing ranges, %llu bytes in all",
                       (unsigned long long)n->repair_log.ranges, (unsigned long long)n->repair_log.bytes);
        n->repair_log.until = n->repair_log.ranges ? now + REPAIR_SUMMARY_NS : 0;
        n->repair_log.ranges = n->repair_log.bytes = 0;
    }
    if (n->repair_log.until) node__slow_at(n, n->repair_log.until);
}

/* Data that is still being moved here is left to the refill. */
static bool is_kept_here(const struct node *n, uint64_t index, bool corrupt)
{
    struct band b;
    return !node__band_at(n, index, &b) || (corrupt && band_involves(&b, n->cfg.id)) || band_owed_by(&b, n->cfg.id);
}

static void payload_read(struct log_read *r, int err)
{
    struct repair *rp = r->arg;
    if (err == QE_CORRUPT || err == QE_GONE) {
        bool here;
        rp->partly = err == QE_CORRUPT ? r->n > FETCH_HALVES_MIN
                                       : log_run(rp->node->log, r, r->off, r->n, &here) < r->n;
        rp->corrupt = err == QE_CORRUPT;
        if (!is_kept_here(rp->node, r->index, rp->corrupt)) {
            node__forward(rp->node, rp->want, rp->partly);
            free(rp);
            return;
        }
        if (rp->want->done != half_read) log_repair(rp->node, r, err); /* a part: the whole was told of */
        node__fetch(rp->node, 0, r->index, r->off, r->n, repaired, rp);
        return;
    }
    rp->want->done(rp->want, err);
    free(rp);
}

int node_try_payload(struct node *n, uint64_t index, uint32_t off, uint32_t len, uint8_t *p)
{
    n->reads.bytes += len;
    return log_try_read(n->log, index, off, len, p) == 0 ? 0 : -EAGAIN;
}

void node_payload(struct node *n, struct log_read *r)
{
    struct repair *rp = xcalloc(1, sizeof *rp);
    rp->node = n;
    rp->want = r;
    rp->mine =
        (struct log_read){.index = r->index, .off = r->off, .n = r->n, .p = r->p, .done = payload_read, .arg = rp};
    log_read(n->log, &rp->mine);
}

void node_try_payloads(struct node *n, struct log_read *reads, size_t count)
{
    for (size_t i = 0; i < count; i++) n->reads.bytes += reads[i].n;
    log_try_read_many(n->log, reads, count);
}

static void read_single(void *node, struct log_read *r) { node_payload(node, r); }

void node_payloads(struct node *n, struct log_read *reads, size_t count)
{
    log_read_many(n->log, reads, count, read_single, n);
}

struct mend {
    struct node *node;
    struct log_read read;
    uint8_t bytes[];
};

static void mended(struct log_read *r, int err)
{
    struct mend *m = r->arg;
    if (err == -ENOTCONN) mend_later(m->node);
    free(m);
}

/* Reading it is what repairs it. */
void node__mend(struct node *n, uint64_t index, uint32_t off, uint32_t len)
{
    struct mend *m = xmalloc(sizeof *m + len);
    m->node = n;
    m->read = (struct log_read){.index = index, .off = off, .n = len, .p = m->bytes, .done = mended, .arg = m};
    node_payload(n, &m->read);
}

void node__mend_again(struct node *n, uint64_t now)
{
    if (!n->mend_at) return;
    if (now < n->mend_at) {
        node__slow_at(n, n->mend_at);
        return;
    }
    n->mend_at = 0;
    log_look_again(n->log);
}
