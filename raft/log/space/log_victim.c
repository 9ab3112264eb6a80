/* log_victim.c - chooses the segment that compaction empties next.
 *
 * Candidates are kept in a heap, the sparsest first. Freeing a byte of a segment that is 90 % live costs nine bytes of
 * copying, so fuller segments are taken only as the disk fills:
 *
 *   SPARSE  below compact_live_percent  once their dead bytes exceed compact_slack_bytes
 *   DENSE   below 75 %                  while less than a third of the disk is free, and they hide much of that
 *   PACKED  below 93 %                  while the disk is nearly full; df assumes no more overhead than this leaves
 *   FULL    after deletions             while the disks have no other space, if at least 1/256 of the segment has died
 *
 * With stores, segments whose data belongs on another disk come first, however full they are. */
#include "raft/log/space/circulation.h"
#include "raft/log/log_priv.h"

enum {
    DENSE_PERCENT = 75,
    PACKED_PERCENT = 93,
    DENSE_FREE_DIVISOR = 3,    /* of the disk */
    DENSE_HIDDEN_DIVISOR = 8,  /* of the free space */
    PACKED_FREE_DIVISOR = 100, /* of the disk */
    FULL_DIED_DIVISOR = 256,   /* of the segment; it bounds the copying for each byte that is freed */
    FULL_DIED_BYTES = 8 * PAGE_BYTES,
    COPY_OVERHEAD_DIVISOR = 64,           /* Page headers, outlines and padding add at most this part to copies, */
    COPY_OVERHEAD_BYTES = 4 * PAGE_BYTES, /* and the last batch adds this. */
};

/* A segment of an earlier process is judged by its size. Its copies are fresh, so that cannot repeat for ever. */
static uint64_t died_in(const struct seg *s)
{
    const uint64_t written = (uint64_t)s->used * PAGE_BYTES, needed = s->live + s->live / COPY_OVERHEAD_DIVISOR;
    return s->is_fresh ? s->died : written - min_u64(written, needed + COPY_OVERHEAD_BYTES);
}

static bool has_had_deletions(const struct seg *s)
{
    return died_in(s) >= max_u64(FULL_DIED_BYTES, (uint64_t)s->pages * PAGE_BYTES / FULL_DIED_DIVISOR);
}

/* Returns VICTIM_TIERS unless the copies take fewer pages than the segment has used, including the padding of two
 * batches. Each compaction therefore leaves less on disk, and they come to an end. A nearly full disk also regains the
 * unwritten end of a log segment, or of a payload segment that a restart has closed early. That happens only once,
 * because the copies go to the open payload segment. */
static enum victim_tier tier_of(const struct log *log, const struct seg *s, uint64_t bytes)
{
    uint64_t percent = (uint64_t)(s->pages - 1) * PAGE_DATA / 100;
    uint64_t copies = raft__stream_pages(bytes) + 3u;
    bool regains_end = s->kind == PAGE_LOG || (!s->store && s->used < s->pages / 2);
    if (copies >= (regains_end ? s->pages : s->used)) return VICTIM_TIERS;
    if (copies >= s->used && bytes < percent * PACKED_PERCENT) return VICTIM_PACKED;
    if (bytes < percent * log->cfg.compact_live_percent) return VICTIM_SPARSE;
    if (bytes < percent * DENSE_PERCENT) return VICTIM_DENSE;
    if (bytes < percent * PACKED_PERCENT) return VICTIM_PACKED;
    return has_had_deletions(s) ? VICTIM_FULL : VICTIM_TIERS;
}

bool raft__victim_worth(const struct log *log, const struct seg *s, uint64_t bytes)
{
    return tier_of(log, s, bytes) != VICTIM_TIERS;
}

/* Copies have about the overhead that a payload segment has already, and that is much of what a dense one wastes. */
uint32_t raft__victim_waste(const struct log *log, const struct seg *s)
{
    const uint64_t size = (uint64_t)s->pages * PAGE_BYTES;
    const enum victim_tier tier = tier_of(log, s, s->live);
    if (tier < VICTIM_PACKED || (tier == VICTIM_PACKED && s->kind != PAGE_PAYLOAD)) return 0;
    const uint64_t at_first = size - min_u64(size, s->live + died_in(s));
    return (uint32_t)min_u64(at_first, s->live / COPY_OVERHEAD_DIVISOR + COPY_OVERHEAD_BYTES);
}

/* Estimates the space that the live bytes would take elsewhere. Dead pieces are assumed to be as long as live
 * ones. */
static uint64_t cost_of(const struct seg *s)
{
    uint64_t heads = s->npieces * RECORD_HEAD, all = (uint64_t)s->used * PAGE_DATA;
    uint64_t live_heads = all > heads ? min_u64(heads, heads * s->live / (all - heads)) : heads;
    return s->live + live_heads * PIECE_OVERHEAD / RECORD_HEAD;
}

/* A corrupt range leaves the segment when it is repaired or deleted. */
static bool is_corrupt(const struct log *log, const struct seg *s)
{
    const struct piece *p = s->rot_index ? raft__place_find(&log->places, s->rot_index, s->rot_off) : NULL;
    return p && p->seg == s->slot;
}

static bool is_settled(const struct seg *s) { return s->sealed && !s->pins && s->npieces && list_empty(&s->link); }

/* Emptying a segment of an absent store succeeds only if all its pieces are dead. */
static bool belongs_elsewhere(const struct log *log, const struct seg *s)
{
    const struct store *store = s->store;
    if (s->lost || (!store && !log->cfg.stores.n) || !is_settled(s) || is_corrupt(log, s)) return false;
    if (!store) return true;
    if (!store->readable) return store->swept;
    return !s->unscanned && (!store->trusted || store->dir->has_retire || s->forked);
}

static void rank_move(struct log *log, struct seg *s)
{
    if (!belongs_elsewhere(log, s))
        list_remove(&s->move);
    else if (list_empty(&s->move))
        list_push_back(s->store ? &log->stores.draining : &log->stores.outgoing, &s->move);
}

/* A shortage drops nothing from a failed store, but it would drop the data from any other disk. */
static bool may_rescue(const struct log *log, const struct seg *s)
{
    return clock_now(log->clock) >= s->store->left_until && raft__rescue_fits(log, cost_of(s));
}

static bool fits_elsewhere(const struct log *log, const struct seg *s)
{
    if (!s->store) return raft__stores_have_room(log); /* What does not fit is compacted in place. */
    if (!s->store->readable) return true;
    if (!s->store->trusted && !may_rescue(log, s)) return false;
    return raft__stores_can_take(log, cost_of(s)) || raft__data_has_room(log);
}

bool raft__victim_moves(const struct log *log, const struct seg *s)
{
    return belongs_elsewhere(log, s) && fits_elsewhere(log, s);
}

static struct seg *first_queued(const struct list *queue)
{
    return list_empty(queue) ? NULL : container_of(queue->next, struct seg, move);
}

/* A segment stays in the queue until its next review, even if it was just found to be corrupt. */
bool raft__drain_lacks_room(const struct log *log)
{
    const struct seg *s = first_queued(&log->stores.draining);
    return s && belongs_elsewhere(log, s) && !fits_elsewhere(log, s);
}

static struct seg *next_move(const struct log *log, const struct list *queue)
{
    struct seg *s = first_queued(queue);
    return s && raft__victim_moves(log, s) ? s : NULL;
}

static bool is_candidate(const struct log *log, const struct seg *s)
{
    if (!is_settled(s) || !raft__seg_present(s) || s->unscanned) return false;
    if (s->keep && s->live >= s->keep_live - s->keep_live / 8) return false;
    return raft__victim_worth(log, s, cost_of(s)) && !is_corrupt(log, s);
}

void raft__victim_rank(struct log *log, struct seg *s)
{
    struct gc *g = &log->gc;
    uint64_t size = (uint64_t)s->pages * PAGE_BYTES, cost = cost_of(s);
    if (heap_contains(&s->rank)) {
        g->dead[s->tier] -= s->dead;
        heap_remove(&g->candidates, &s->rank);
    }
    rank_move(log, s);
    if (!is_candidate(log, s)) return;
    s->tier = (uint8_t)tier_of(log, s, cost);
    s->dead = (uint32_t)(size - s->live);
    g->dead[s->tier] += s->dead;
    /* A store has a reserve for its own compaction. A dense segment in a full data directory could only hold that up.
     */
    const uint64_t order = log->cfg.stores.n && !s->store && s->tier != VICTIM_SPARSE ? VICTIM_TIERS : s->tier;
    heap_insert(&g->candidates, &s->rank, order << 32 | (cost << 16) / size);
}

static bool is_due(const struct log *log, enum victim_tier tier)
{
    const struct gc *g = &log->gc;
    uint64_t in_stores = raft__stores_free_bytes(log), size = log->disk_bytes + raft__stores_size(log);
    if (in_stores ? !raft__stores_have_room(log) : log_tight(log) || size > log->disk_bytes) return true;
    if (tier == VICTIM_FULL) return false;
    if (tier == VICTIM_SPARSE && g->dead[VICTIM_SPARSE] > log->cfg.compact_slack_bytes) return true;
    if (log->room == UINT64_MAX) return false; /* The disk does not report its space. */
    uint64_t unused = 2 * raft__room_without_copies(log) + in_stores;
    uint64_t hidden = g->dead[VICTIM_SPARSE] + g->dead[VICTIM_DENSE];
    if (unused < size / PACKED_FREE_DIVISOR) return true;
    return tier != VICTIM_PACKED && unused < size / DENSE_FREE_DIVISOR && hidden > unused / DENSE_HIDDEN_DIVISOR;
}

/* What the stores cannot take of a move goes back to the data directory, which may be full. So they are compacted until
 * they can take all of it. */
struct seg *raft__victim_next(const struct log *log)
{
    struct heap_node *first = heap_min(&log->gc.candidates);
    struct seg *best = first ? container_of(first, struct seg, rank) : NULL;
    struct seg *moving = next_move(log, &log->stores.outgoing);
    if (best && !is_candidate(log, best)) best = NULL;
    if (moving && best && !log->gc.retains && !raft__stores_can_take(log, cost_of(moving))) return best;
    if (moving || (moving = next_move(log, &log->stores.draining))) return moving;
    return best && is_due(log, best->tier) ? best : NULL;
}

void log_look_again(struct log *log)
{
    log->damage.retried_at = clock_now(log->clock);
    for (uint32_t i = 0; i < log->nseg; i++) {
        struct seg *s = log->seg[i];
        if (!s || !s->rot_index) continue;
        s->rot_index = 0;
        raft__seg_touch(log, s);
    }
    raft__gc_wake(log);
}

const char *raft__victim_invariant(const struct log *log)
{
    uint64_t dead[VICTIM_TIERS] = {0};
    for (uint32_t i = 0; i < log->nseg; i++) {
        const struct seg *s = log->seg[i];
        if (!s) continue;
        bool ranked = heap_contains(&s->rank);
        if (ranked) dead[s->tier] += s->dead;
        if (s->changed || s->slot == log->gc.victim) continue;
        if (ranked != is_candidate(log, s) || (ranked && s->dead != (uint64_t)s->pages * PAGE_BYTES - s->live))
            return "a segment has changed without being marked for review";
        if (s->sealed && !s->npieces && !s->pins && !s->readers && !s->unscanned && list_empty(&s->link) &&
            !log->failed)
            return "an empty segment was not freed";
    }
    return memcmp(dead, log->gc.dead, sizeof dead) == 0 ? NULL : "the sums of dead bytes are wrong";
}

/* ---- on a disk without space for another segment; see circulation.h ---- */

#define YIELD_NS (15 * RETRY_NS) /* Compaction repeats a failed attempt after ten. */

static bool is_exhausted(const struct log *log)
{
    return log->room == 0 && log->cfg.spare_segments && !log->gc.retains && raft__payload_must_borrow(log);
}

static bool yields_spare(const struct log *log, const struct seg *s)
{
    if (!s || s->store || s->lost || (s->waste && !heap_contains(&s->rank))) return false;
    return s->pages == log->cfg.segment_bytes / PAGE_BYTES;
}

/* Returns whether compacting the segment would yield a spare, and fill at most half of another. */
static bool is_sparse(const struct log *log, const struct seg *s)
{
    return yields_spare(log, s) && s->live <= log->cfg.segment_bytes / 2;
}

/* The log alternates between two segments, and the values get half of a third. */
enum log_exhaustion log_exhaustion(const struct log *log)
{
    uint64_t segment = log->cfg.segment_bytes, needed = 2 * segment + segment / 2;
    uint64_t unused = segment * (log->nspares + log->w.take.busy + log->pay.take.busy);
    for (uint32_t i = 0; i < log->nseg && unused < needed; i++)
        if (is_sparse(log, log->seg[i])) unused += segment - log->seg[i]->live;
    return unused < needed ? LOG_EXHAUSTED : LOG_EXHAUSTED_BUT_COMPACTS;
}

/* The copies of any victim fit in one segment. A dense one counts too, because the disk may have no other. */
bool raft__victim_replaces_spare(const struct log *log)
{
    const struct gc *g = &log->gc;
    if (g->victim == SEG_NONE || g->bad || g->damaged || log->borrowed) return false;
    return yields_spare(log, raft__seg_at(log, g->victim));
}

/* Compaction takes only the segments that a checkpoint has covered, and a checkpoint needs its file. */
static bool has_uncovered_victim(const struct log *log)
{
    if (!log->ckpt && !log->reserve.first && !raft__ops_on_data_disk(log)) return false;
    list_for_each(l, &log->table.recent)
    {
        const struct seg *s = raft__seg_of(l);
        if (s->sealed && s->live && is_sparse(log, s)) return true;
    }
    return false;
}

static bool has_victim(const struct log *log)
{
    return raft__victim_replaces_spare(log) || is_sparse(log, raft__victim_next(log));
}

/* A checkpoint would make a running compaction fail. */
bool raft__compaction_needs_ckpt(const struct log *log)
{
    return log->nspares <= log->cfg.spare_segments && is_exhausted(log) && has_uncovered_victim(log) &&
           !has_victim(log);
}

/* Entries that the node has applied never wait, because it may have freed data that its stored state needs. */
bool raft__compaction_needs_spare(const struct log *log)
{
    if (raft__spares_ready(log) != 1 || log->pay.seg != SEG_NONE || !is_exhausted(log)) return false;
    if (log->applied > log->w.durable || clock_now(log->clock) >= log->w.started + YIELD_NS) return false;
    return log->gc.sweeping || has_victim(log) || has_uncovered_victim(log);
}

void raft__renew_payload_segment(struct log *log)
{
    struct pay *p = &log->pay;
    if (p->seg == SEG_NONE || p->busy || p->unsynced || !list_empty(&p->queue) || !log->nspares) return;
    const struct seg *s = raft__seg_at(log, p->seg);
    bool is_spent = s->used >= s->pages / 2 && (uint64_t)s->used * PAGE_BYTES > s->live + log->cfg.segment_bytes / 4;
    if (!is_spent || s->pins || !is_sparse(log, s) || !is_exhausted(log)) return;
    raft__seg_seal(log, p->seg);
    p->seg = SEG_NONE;
    raft__table_review(log);
    raft__gc_wake(log);
}
