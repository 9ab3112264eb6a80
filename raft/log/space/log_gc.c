/* log_gc.c - background work: the trail's end, dead payload, compaction. A bounded step at a time, none before the state
 * machine has reported its references (the first log_applied() after log_open or an install).
 *
 * Trim: behind a new checkpoint whole entries are let go up to the trail; payload nobody refers to goes with them.
 * Sweep: once after a restart, the same for all that lies before the trail.
 * Compaction of one segment, the one with the least live payload below the limit: walk its pieces, ask which ranges are
 * live, read and verify them, put them into the payload segment, sync, and only then switch the places and free the victim.
 * Pieces are immutable and named by (index, offset, length), so a crash at any step leaves a valid copy somewhere.
 * Damaged ranges stay in the victim, which is tried again when the first of them is repaired or dead. No space: later. */
#include "raft/log/space/drop.h"
#include "raft/log/space/grouping.h"
#include "raft/log/log_priv.h"

#define CHUNK_BYTES (1u * MIB)
#define GROUP_BYTES (16u * MIB)         /* of a chunk that is sorted */
#define FUTILE_MAX  64u                 /* even the fullest victims free six segments */
#define FUTILE_FAILURE 16u              /* an attempt that found no space, and is repeated a second later */
#define TIGHT_NS    (60 * NS_PER_S)     /* a snapshot that had no room comes again */
#define MAKE_ROOM_NS (5 * NS_PER_S)

void raft__gc_wake(struct log *log)
{
    if (log->gc.armed || log->failed) return;
    log->gc.armed = true;
    clock_arm(log->clock, &log->gc.timer, clock_now(log->clock) + max_u64(STEP_NS, log->gc.rest_ns));
}

/* ---- trim and sweep ---- */

/* Part of the entry may have died. If that was a damaged byte, no repair will come for it. */
static void forget_damage(struct log *log, uint64_t index)
{
    struct place_at it;
    raft__place_seek(&log->places, index, 0, &it);
    for (const struct piece *p; (p = raft__place_get(&log->places, &it)) && p->index == index; raft__place_next(&log->places, &it)) {
        struct seg *s = p->seg == SEG_NONE ? NULL : raft__seg_at(log, p->seg);
        if (!s || s->rot_index != index) continue;
        s->rot_index = 0;
        raft__seg_touch(log, s);
    }
}

static void drop_if_dead(struct log *log, uint64_t index)
{
    if (log->gc.retains) return;
    if (raft__place_live_of(&log->places, index) == 0)
        raft__place_drop(log, &log->places, index);
    else
        forget_damage(log, index);
}

void log_retain_dead(struct log *log, bool on)
{
    struct gc *g = &log->gc;
    if (g->retains == on) return;
    g->retains = on;
    if (on && g->victim != SEG_NONE && g->phase == GC_WALK && !g->moving) g->bad = true;
    g->sweeping = g->ready && !on;
    g->sweep_index = 0;
    raft__gc_wake(log);
}

static bool trim_step(struct log *log)
{
    struct gc *g = &log->gc;
    if (log->first >= g->trim_to || raft__installing(log)) return false;
    uint64_t to = min_u64(g->trim_to, log->first + STEP_ITEMS);
    for (uint64_t i = log->first; i < to; i++)
        if (raft__ent(log, i)->len) drop_if_dead(log, i);
    for (uint64_t i = log->first; i < to; i++)
        if (log_is_thin(log, i)) raft__thin_drop_body(log, i);
    raft__log_trim(log, to);
    log->cfg.cb.trimmed(log->cfg.cb.arg, to);
    return log->first < g->trim_to;
}

bool log_trimming(const struct log *log) { return log->first < log->gc.trim_to || raft__ops_on_data_disk(log); }

static bool sweep_step(struct log *log)
{
    struct gc *g = &log->gc;
    struct place_at it;
    uint32_t n = 0;
    if (!g->sweeping) return false;
    while (n++ < STEP_ITEMS && raft__place_seek(&log->places, g->sweep_index, 0, &it)) {
        uint64_t index = raft__place_get(&log->places, &it)->index;
        if (index >= log->first) break;
        g->sweep_index = index + 1;
        drop_if_dead(log, index);
    }
    g->sweeping = n > STEP_ITEMS;
    return g->sweeping;
}

void log_live_add(struct log *log, uint64_t index, int64_t delta)
{
    raft__place_live(log, &log->places, index, delta);
    if (!log->gc.ready) return;
    if (delta > 0) log->referenced += (uint64_t)delta;
    if (delta >= 0 || index >= log->first) return;
    drop_if_dead(log, index);
    raft__gc_wake(log);
}

uint64_t log_referenced(const struct log *log) { return log->referenced; }

/* ---- choosing ---- */

static bool may_compact(const struct log *log)
{
    return !raft__installing(log) && !log->gc.sweeping;
}

bool log_reclaiming(const struct log *log)
{
    const struct gc *g = &log->gc;
    if (raft__stores_starting(log)) return true;
    if (!g->ready || log->failed || !may_compact(log) || g->futile >= FUTILE_MAX) return false;
    return g->victim != SEG_NONE || raft__victim_next(log);
}

static void choose(struct log *log)
{
    struct gc *g = &log->gc;
    struct seg *best = may_compact(log) && clock_now(log->clock) >= g->retry_at ? raft__victim_next(log) : NULL;
    if (!best || (g->retains && !raft__victim_moves(log, best))) return;
    raft__seg_sort_runs(best);
    g->moving = raft__victim_moves(log, best);
    g->victim = best->slot;
    g->phase = GC_WALK;
    g->at_index = best->lo;
    g->at_off = 0;
    g->bad = false;
    g->live_seen = 0;
}

/* Returns the next piece from (at_index, at_off) on that may be in the victim, or NULL. */
static const struct piece *next_piece(struct log *log, const struct seg *victim)
{
    struct gc *g = &log->gc;
    struct place_at it;
    while (raft__place_seek(&log->places, g->at_index, g->at_off, &it)) {
        const struct piece *p = raft__place_get(&log->places, &it);
        uint64_t index = raft__seg_next_index(victim, p->index);
        g->visits++;
        if (index == p->index) return p;
        if (index == UINT64_MAX) break;
        g->at_index = index;
        g->at_off = 0;
    }
    return NULL;
}

/* ---- live ranges ---- */

struct range {
    uint32_t off, len;
};
struct ranges {
    uint64_t index;
    struct range *v;
    size_t n, cap;
};

static void emit(void *ctx, uint32_t off, uint32_t len)
{
    struct ranges *r = ctx;
    if (len == 0) return;
    array_reserve(r->v, r->n, r->cap, 64);
    r->v[r->n++] = (struct range){off, len};
}

/* Repeats the ranges in each plane in which the entry has parity here. */
static void add_planes(const struct log *log, struct ranges *r, uint64_t index)
{
    struct place_at it;
    size_t count = r->n;
    for (uint32_t plane = LOG_PARITY_OFFSET; raft__place_seek(&log->places, index, plane, &it); plane += LOG_PLANE_BYTES) {
        const struct piece *p = raft__place_get(&log->places, &it);
        if (p->index != index || !log_is_parity(p->off)) return;
        plane = log_plane_of(p->off);
        for (size_t i = 0; i < count; i++) emit(r, plane + r->v[i].off, r->v[i].len);
    }
}

static void ask_state(struct log *log, struct ranges *r, uint64_t index)
{
    if (index >= log->first || log->gc.retains) {       /* followers or `recover` may want it whole */
        emit(r, 0, LOG_ENTRY_MAX);
        return;
    }
    log->cfg.cb.live_ranges(log->cfg.cb.arg, index, emit, r);
    if (r->n || raft__place_live_of(&log->places, index) == 0) return;
    trace_error(log->trace, "log: entry %llu has live bytes but the state machine names none; all are kept",
                (unsigned long long)index);
    emit(r, 0, LOG_ENTRY_MAX);
}

static void ask(struct log *log, struct ranges *r, uint64_t index)
{
    if (r->index == index) return;
    r->index = index;
    r->n = 0;
    ask_state(log, r, index);
    add_planes(log, r, index);
}

/* ---- letting go ---- */

struct naming {                         /* of an entry the ranges named so far */
    struct log *log;
    struct ranges named;
};

/* Returns the stored parts of these ranges, which the caller frees. */
static struct piece *pieces_within(struct log *log, uint64_t index, const struct ranges *r, size_t *count)
{
    struct place_at it;
    struct piece *v = NULL;
    size_t n = 0, at = 0;
    raft__place_seek(&log->places, index, 0, &it);
    for (const struct piece *p; (p = raft__place_get(&log->places, &it)) && p->index == index; raft__place_next(&log->places, &it)) {
        while (at < r->n && r->v[at].off + r->v[at].len <= p->off) at++;
        v = xrealloc(v, (n + r->n - at + 1) * sizeof *v);
        for (size_t i = at; i < r->n && r->v[i].off < p->off + p->len; i++) {
            uint32_t from = (uint32_t)max_u64(r->v[i].off, p->off);
            uint32_t to = (uint32_t)min_u64((uint64_t)r->v[i].off + r->v[i].len, (uint64_t)p->off + p->len);
            v[n++] = (struct piece){.off = from, .len = to - from, .seg = p->seg, .pos = p->pos + (from - p->off)};
        }
    }
    *count = n;
    return v;
}

/* Of the entry's bytes only those that are named stay. */
static void keep_named(struct log *log, uint64_t index, const struct ranges *r)
{
    size_t n;
    struct piece *v = pieces_within(log, index, r, &n);
    uint64_t live = raft__place_live_of(&log->places, index);
    raft__place_drop(log, &log->places, index);
    if (n) raft__place_put(log, &log->places, index, v, n, SEG_NONE);
    raft__place_live(log, &log->places, index, (int64_t)live);      /* the state here still refers to them */
    free(v);
}

/* The entry whose ranges were named, and those from there to `index`, of which none were. */
static void keep_until(struct naming *x, uint64_t index)
{
    struct places *m = &x->log->places;
    struct place_at it;
    uint64_t at = x->named.index;
    while (raft__place_seek(m, at, 0, &it) && (at = raft__place_get(m, &it)->index) < min_u64(index, x->log->first)) {
        if (at != x->named.index) x->named.n = 0;
        add_planes(x->log, &x->named, at);
        keep_named(x->log, at++, &x->named);
    }
    x->named.index = index;
    x->named.n = 0;
}

static void name(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    struct naming *x = ctx;
    if (index != x->named.index) keep_until(x, index);
    emit(&x->named, off, len);
}

void log_keep_only(struct log *log, void (*ranges)(void *arg, log_range_fn *emit, void *ctx), void *arg)
{
    struct naming x = {.log = log};
    ranges(arg, name, &x);
    keep_until(&x, UINT64_MAX);
    free(x.named.v);
    log->tight_until = clock_now(log->clock) + TIGHT_NS;
    raft__gc_wake(log);
}

bool log_make_room(struct log *log)
{
    log->tight_until = max_u64(log->tight_until, clock_now(log->clock) + MAKE_ROOM_NS);
    raft__gc_wake(log);
    return log->gc.sweeping || log_reclaiming(log);
}

/* These two free the ranges. */
static uint64_t bytes_within(struct log *log, uint64_t index, struct ranges r)
{
    size_t n;
    uint64_t bytes = 0;
    struct piece *v = pieces_within(log, index, &r, &n);
    while (n) bytes += v[--n].len;
    free(v);
    free(r.v);
    return bytes;
}

static void drop_outside(struct log *log, uint64_t index, struct ranges r)
{
    check(index < log->first);
    keep_named(log, index, &r);
    raft__gc_wake(log);
    free(r.v);
}

struct log_excess log_excess(struct log *log, uint64_t index, struct log_lister lister)
{
    struct ranges live = {0}, listed = {0};
    ask(log, &live, index);
    lister.list(lister.arg, index, emit, &listed);
    uint64_t count, bytes = bytes_within(log, index, live);
    return (struct log_excess){.live = bytes - bytes_within(log, index, listed), .dead = log_stored_bytes(log, index, &count) - bytes};
}

void log_drop_dead(struct log *log, uint64_t index)
{
    struct ranges live = {0};
    ask(log, &live, index);
    drop_outside(log, index, live);
}

void log_drop_unlisted(struct log *log, uint64_t index, struct log_lister lister)
{
    struct ranges listed = {0};
    lister.list(lister.arg, index, emit, &listed);
    drop_outside(log, index, listed);
}

/* ---- copying ---- */

/* The copies of one chunk on their way: read, then put. */
struct chunk {
    size_t n, cap;
    struct pay_item **v;
    struct buf holes;                   /* struct hole, ascending */
};

/* A damaged range of v[item], relative to the start of that item. */
struct hole {
    size_t item;
    uint32_t off, end;
};

static void chunk_free(struct log *log, struct chunk *c)
{
    for (size_t i = 0; i < c->n; i++) raft__pay_free(log, c->v[i]);
    buf_free(&c->holes);
    free(c->v);
    free(c);
}

static void moved_item(struct log *log, struct pay_item *it, int err)
{
    struct gc *g = &log->gc;
    check(g->out > 0);
    g->out--;
    if (err) {
        g->bad = true;
        g->retry_at = clock_now(log->clock) + 10 * RETRY_NS;
    }
    for (size_t i = 0; i < it->n && !err; i++) {
        array_reserve(g->moved, g->nmoved, g->moved_cap, 64);
        g->moved[g->nmoved++] = it->v[i];
        raft__seg_at(log, it->v[i].seg)->pins++;
    }
    raft__pay_free(log, it);
    raft__gc_wake(log);
}

static struct pay_item *item_new(uint64_t index, uint32_t off, struct blob *data)
{
    struct pay_item *it = xcalloc(1, sizeof *it);
    *it = (struct pay_item){.index = index, .off = off, .data = data, .done = moved_item};
    list_init(&it->link);
    return it;
}

static void chunk_add(struct log *log, struct chunk *c, struct job *j, const struct piece *p, uint32_t off, uint32_t len)
{
    struct pay_item *it = item_new(p->index, off, blob_new(len));
    array_reserve(c->v, c->n, c->cap, 64);
    c->v[c->n++] = it;
    raft__job_span(j, (struct span){.seg = p->seg, .pos = p->pos + (off - p->off), .len = len, .to = it->data->p});
}

/* Records the damage at which the job has stopped, and moves the job past it. */
static void skip_damage(struct job *j, struct chunk *c)
{
    struct hole hole = {j->at, j->at_off, j->at_off + j->bad_len};
    struct hole *last = c->holes.n ? (struct hole *)(c->holes.p + c->holes.n) - 1 : NULL;
    if (last && last->item == hole.item && last->end == hole.off)
        last->end = hole.end;
    else
        buf_append(&c->holes, &hole, sizeof hole);
    j->err = 0;
    j->at_off = hole.end < j->v[j->at].len ? hole.end : 0;
    j->at += j->at_off == 0;
}

static bool is_live(struct log *log, uint64_t index, uint32_t off)
{
    struct ranges r = {0};
    bool live = false;
    ask(log, &r, index);
    for (size_t i = 0; i < r.n; i++) live |= off >= r.v[i].off && off - r.v[i].off < r.v[i].len;
    free(r.v);
    return live;
}

static void report_damage(struct log *log, uint64_t index, uint32_t off, uint32_t len)
{
    struct gc *g = &log->gc;
    struct seg *s = raft__seg_at(log, g->victim);
    if (!g->damaged) {
        g->damaged = omap_new();
        s->rot_index = g->ready && is_live(log, index, off) ? index : 0;    /* It may have died during the read. */
        s->rot_off = off;
        if (raft__seg_answers(s))
            trace_warn(log->trace, "log: segment %llu is damaged; it is kept until the damaged data is repaired or deleted",
                       (unsigned long long)s->no);
    }
    omap_put(g->damaged, slice_of(&index, sizeof index), slice_str(""));
    if (raft__seg_answers(s) && log->cfg.cb.damaged) log->cfg.cb.damaged(log->cfg.cb.arg, index, off, len);
}

static void move_part(struct log *log, const struct pay_item *item, uint32_t off, uint32_t end)
{
    if (log->gc.bad || off == end) return;
    struct blob *data = end - off == item->data->n ? blob_ref(item->data) : blob_new(end - off);
    if (data != item->data) memcpy(data->p, item->data->p + off, data->n);
    log->moved_bytes += data->n;
    log->gc.out++;
    struct pay_item *part = item_new(item->index, item->off + off, data);
    part->has_copy = item->has_copy;
    raft__pay_put(log, part);
}

static void move_chunk(struct log *log, const struct chunk *c)
{
    const struct hole *holes = (const struct hole *)c->holes.p;
    for (size_t i = 0, h = 0; i < c->n; i++) {
        const struct pay_item *item = c->v[i];
        uint32_t off = 0;
        for (; h < c->holes.n / sizeof *holes && holes[h].item == i; off = holes[h++].end) {
            move_part(log, item, off, holes[h].off);
            report_damage(log, item->index, item->off + holes[h].off, holes[h].end - holes[h].off);
        }
        move_part(log, item, off, item->data->n);
    }
}

/* A damaged victim may not become free, so its copies must not take the last space. */
static bool may_salvage(const struct log *log)
{
    const struct seg *s = raft__seg_at(log, log->gc.victim);
    return raft__seg_answers(s) && (log->gc.moving || (s->store ? raft__stores_have_room(log) : !log_tight(log)));
}

static void chunk_read(struct job *j)
{
    struct log *log = j->log;
    struct gc *g = &log->gc;
    struct chunk *c = j->priv;
    if (j->err) {
        skip_damage(j, c);
        g->bad |= !may_salvage(log);
        if (!g->bad) {
            raft__job_start(j);
            return;
        }
    }
    g->reading = false;
    for (size_t i = 0; i < c->n; i++) c->v[i]->has_copy = j->v[i].has_copy;
    move_chunk(log, c);
    chunk_free(log, c);
    raft__job_free(j);
    raft__gc_wake(log);
}

static void chunk_drop(struct job *j) { chunk_free(j->log, j->priv); }

/* The live parts of one piece of the victim. Returns what they will take. */
static uint64_t add_live(struct log *log, struct chunk *c, struct job *j, const struct piece *p, const struct ranges *r)
{
    uint64_t bytes = 0, end = (uint64_t)p->off + p->len, at = p->off;
    for (size_t i = 0; i < r->n && at < end; i++) {
        uint64_t from = max_u64(r->v[i].off, at), to = min_u64((uint64_t)r->v[i].off + r->v[i].len, end);
        if (from >= to) continue;
        chunk_add(log, c, j, p, (uint32_t)from, (uint32_t)(to - from));
        bytes += PIECE_OVERHEAD + to - from;
        at = to;
    }
    return bytes;
}

struct ranked {
    uint64_t file;
    struct span span;
    struct pay_item *item;
};

static int by_file_and_position(const void *a, const void *b)
{
    const struct ranked *x = a, *y = b;
    if (x->file != y->file) return x->file < y->file ? -1 : 1;
    return (x->span.pos > y->span.pos) - (x->span.pos < y->span.pos);
}

/* Data that enters a store is grouped by file. Data that is in a store keeps its order, so it is read without seeks. */
static void chunk_sort(const struct log *log, struct chunk *c, struct job *j, bool by_file)
{
    struct ranked *all = xcalloc(c->n + 1, sizeof *all);
    for (size_t i = 0; i < c->n; i++)
        all[i] = (struct ranked){by_file ? raft__file_at(log, c->v[i]->index, c->v[i]->off) : 0, j->v[i], c->v[i]};
    qsort(all, c->n, sizeof *all, by_file_and_position);
    for (size_t i = 0; i < c->n; i++) {
        j->v[i] = all[i].span;
        c->v[i] = all[i].item;
    }
    free(all);
}

static void walk_step(struct log *log)
{
    struct gc *g = &log->gc;
    struct seg *s = raft__seg_at(log, g->victim);
    struct ranges r = {0};
    bool sorted = s->store || (g->moving && raft__files_alternate(log, s->lo, s->hi));
    uint64_t bytes = 0, limit = sorted ? GROUP_BYTES : CHUNK_BYTES;
    uint32_t looked = 0;
    struct chunk *c = xcalloc(1, sizeof *c);
    struct job *j = raft__job_new(log, chunk_read, NULL);
    j->priv = c;
    j->drop = chunk_drop;
    j->moves = j->rescues = true;
    for (const struct piece *p; looked < STEP_ITEMS && bytes < limit && (p = next_piece(log, s)); looked++) {
        g->at_index = p->index;
        g->at_off = p->off + (p->len ? p->len : 1);     /* its parts, should it be cut before the next step, are copied now */
        if (p->seg != g->victim) continue;
        ask(log, &r, p->index);
        bytes += add_live(log, c, j, p, &r);
    }
    free(r.v);
    if (sorted) chunk_sort(log, c, j, !s->store);
    g->live_seen += bytes;
    if (looked < STEP_ITEMS && bytes < limit) g->phase = GC_SYNC;
    /* The outline and any trailer may be almost empty in the first and the last batch of the copies. */
    uint64_t outlines = g->live_seen && s->kind == PAGE_PAYLOAD ? 2u * (1u + raft__keeps_apart(log)) * PAGE_DATA : 0;
    if (!g->moving && !raft__victim_worth(log, s, g->live_seen + outlines)) {
        s->keep = true;
        s->keep_live = s->live;
        g->bad = true;
    }
    g->reading = true;
    raft__job_start(j);
}

/* ---- switching ---- */

static void finish(struct log *log)
{
    struct gc *g = &log->gc;
    uint32_t slot = g->victim;
    bool frees_little = slot != SEG_NONE && log->seg[slot] && log->seg[slot]->tier == VICTIM_FULL;
    for (size_t i = 0; i < g->nmoved; i++) raft__seg_unpin(log, g->moved[i].seg);
    g->nmoved = g->moved_at = 0;
    g->victim = SEG_NONE;
    if (!g->bad && !g->damaged) log->compactions++;
    omap_free(g->damaged);
    g->damaged = NULL;
    if (g->futile < FUTILE_MAX) g->futile += g->bad ? FUTILE_FAILURE : !frees_little;
    if (slot != SEG_NONE && log->seg[slot]) raft__seg_touch(log, log->seg[slot]);
}

/* Puts the copies in place of the victim's pieces, entry by entry; what has no copy is dead or damaged. */
static bool switch_step(struct log *log)
{
    struct gc *g = &log->gc;
    const struct seg *s = raft__seg_at(log, g->victim);
    for (uint32_t n = 0; n < STEP_ITEMS; n++) {
        const struct piece *p = next_piece(log, s);
        if (!p) return true;
        g->at_index = p->index;
        g->at_off = p->off + 1;
        if (p->seg != g->victim) continue;
        while (g->moved_at < g->nmoved && g->moved[g->moved_at].index < p->index) g->moved_at++;
        size_t first = g->moved_at, k = 0;
        while (first + k < g->nmoved && g->moved[first + k].index == p->index) k++;
        g->at_index = p->index + 1;
        g->at_off = 0;
        bool damaged = g->damaged && omap_get(g->damaged, slice_of(&p->index, sizeof p->index), &(struct slice){0});
        raft__place_put(log, &log->places, p->index, k ? g->moved + first : NULL, k, damaged ? SEG_NONE : g->victim);
        g->moved_at += k;
    }
    return false;
}

static int by_address(const void *a, const void *b)
{
    const struct piece *x = a, *y = b;
    if (x->index != y->index) return x->index < y->index ? -1 : 1;
    return (x->off > y->off) - (x->off < y->off);
}

static bool compact_step(struct log *log)
{
    struct gc *g = &log->gc;
    if (g->victim == SEG_NONE) choose(log);
    if (g->victim == SEG_NONE || g->reading) return false;
    if (g->bad) {
        if (g->out == 0) {
            finish(log);
            return true;
        }
        raft__pay_sync(log);
        return false;
    }
    if (g->phase == GC_WALK) {
        if (log->pay.queued >= CHUNK_BYTES) return true;        /* the disk is behind */
        walk_step(log);
        return false;
    }
    if (g->phase == GC_SYNC) {
        if (g->out) {
            raft__pay_sync(log);
            return false;
        }
        if (g->nmoved) qsort(g->moved, g->nmoved, sizeof *g->moved, by_address);
        g->phase = GC_SWITCH;
        g->at_index = raft__seg_at(log, g->victim)->lo;
        g->at_off = 0;
    }
    if (switch_step(log)) finish(log);
    return true;
}

/* The state is replaced: what was found live no longer counts. */
void raft__gc_cancel(struct log *log)
{
    struct gc *g = &log->gc;
    g->ready = g->sweeping = false;
    if (g->victim != SEG_NONE) g->bad = true;
}

void raft__gc_fired(struct timer *t)
{
    struct log *log = t->arg;
    struct gc *g = &log->gc;
    g->armed = false;
    if (log->failed) return;
    uint64_t begun = clock_now(log->clock);
    bool more = false;
    if (g->ready) {
        more |= trim_step(log);
        more |= sweep_step(log);
        more |= raft__table_review(log);
    }
    if (g->ready || g->victim != SEG_NONE) more |= compact_step(log);
    more |= raft__table_review(log);
    raft__seg_housekeep(log);
    uint64_t now = clock_now(log->clock);
    /* The limit is for a machine that has slept. */
    g->rest_ns = log_tight(log) ? 0 : min_u64(9 * (now - begun), RETRY_NS);
    if (more) {
        raft__gc_wake(log);
    } else if (!g->armed && max_u64(log->spare_retry_at, g->retry_at) > now) {
        clock_arm(log->clock, &g->timer, max_u64(log->spare_retry_at, g->retry_at));    /* or when it is woken before */
    }
}
