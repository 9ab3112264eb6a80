/* log_pay.c - PAYLOAD segments: bytes of entries apart from the log, those that compaction moves and those that a peer gave.
 *
 * Items wait in a queue until they are many or one of them is urgent; one write is under way at a time, not durable
 * by itself; one sync makes all that was written
 * durable, and only then an item's new place counts. A record tells (index, offset, length), and any valid copy of these is
 * right, so a crash at any step leaves at worst a copy too many. Items are cut where a segment ends. No space: the items
 * fail with -ENOSPC. Any other failed write or sync is fatal: what the file holds then is not known (ATC'20).
 * If that happens in a store, the items are written again from memory, to another segment. */
#include "raft/log/log_priv.h"

#define ONE_PAGE_BYTES (PAGE_DATA - BATCH_HEAD) /* the space for records in a batch of one page */
#define SYNC_BYTES (4u * MIB)
#define STORE_SYNC_BYTES (28u * MIB) /* A sync takes a hard disk as long as writing 5 MiB. */
#define STREAM_BYTES (1u * MIB)
#define STREAM_GAP_NS (80 * NS_PER_MS)

void raft__pay_free(struct log *log, struct pay_item *it)
{
    for (size_t i = 0; i < it->n; i++) raft__seg_unpin(log, it->v[i].seg);
    list_remove(&it->link);
    blob_unref(it->data);
    free(it->v);
    free(it);
}

void raft__pay_drop(struct log *log)
{
    struct list *lists[] = {&log->pay.queue, &log->pay.writing, &log->pay.written};
    for (int i = 0; i < 3; i++)
        while (!list_empty(lists[i])) raft__pay_free(log, container_of(lists[i]->next, struct pay_item, link));
    raft__pages_free(&log->pay.batch.mem);
}

void raft__pay_put(struct log *log, struct pay_item *it)
{
    check(it->data && it->data->n > 0);
    list_push_back(&log->pay.queue, &it->link);
    log->pay.queued += it->data->n;
    log->pay.want_sync |= it->sync;
    raft__log_wake(log);
}

void raft__pay_sync(struct log *log)
{
    log->pay.want_sync = true;
    raft__log_wake(log);
}

static void move_all(struct list *from, struct list *to)
{
    for (struct list *l; (l = list_pop_front(from));) list_push_back(to, l);
}

static void fail_items(struct log *log, struct list *items)
{
    while (!list_empty(items)) {
        struct pay_item *it = container_of(items->next, struct pay_item, link);
        it->done(log, it, -ENOSPC);
    }
}

/* Fails every item that is not durable yet, and gives up the segment, whose unsynced part is now unknown. */
static void out_of_space(struct log *log)
{
    struct pay *p = &log->pay;
    struct list failed;
    list_init(&failed);
    move_all(&p->written, &failed);
    move_all(&p->writing, &failed);
    move_all(&p->queue, &failed);
    if (p->seg != SEG_NONE) {
        raft__seg_seal(log, p->seg);
        raft__gc_wake(log);
    }
    p->seg = SEG_NONE;
    p->busy = false;
    p->queued = p->unsynced = 0;
    fail_items(log, &failed);
}

/* Puts an item back at the head of the queue, to be written from its beginning. */
static void restart_item(struct log *log, struct pay_item *it)
{
    for (size_t i = 0; i < it->n; i++) raft__seg_unpin(log, it->v[i].seg);
    log->pay.queued += it->at;
    log->pay.want_sync = true;
    it->n = it->at = 0;
    list_remove(&it->link);
    list_push_front(&log->pay.queue, &it->link);
}

static void close_segment(struct log *log)
{
    raft__seg_seal(log, log->pay.seg);
    log->pay.seg = SEG_NONE;
    raft__gc_wake(log);
}

/* The items keep their order. */
static void restart_all(struct log *log)
{
    struct pay *p = &log->pay;
    if (!list_empty(&p->queue)) restart_item(log, container_of(p->queue.next, struct pay_item, link));
    while (!list_empty(&p->writing)) restart_item(log, container_of(p->writing.prev, struct pay_item, link));
    while (!list_empty(&p->written)) restart_item(log, container_of(p->written.prev, struct pay_item, link));
    close_segment(log);
    p->busy = false;
    p->unsynced = 0;
    raft__log_wake(log);
}

/* An item may have begun in an earlier segment, whose store has failed since. */
static bool written_is_present(const struct log *log)
{
    list_for_each(l, &log->pay.written) {
        const struct pay_item *it = container_of(l, struct pay_item, link);
        for (size_t i = 0; i < it->n; i++)
            if (!raft__seg_present(raft__seg_at(log, it->v[i].seg))) return false;
    }
    return true;
}

/* ---- writing ---- */

static uint64_t room(const struct log *log)
{
    const struct pay *p = &log->pay;
    if (p->seg == SEG_NONE) return 0;
    uint32_t at = p->page ? p->page : 1, pages = raft__seg_at(log, p->seg)->pages;
    return at >= pages ? 0 : (uint64_t)(pages - at) * PAGE_DATA - BATCH_HEAD;
}

/* The segment stays pinned while the item lives. */
static void item_place(struct log *log, struct pay_item *it, uint32_t seg, uint32_t pos, uint32_t len)
{
    raft__seg_at(log, seg)->pins++;
    it->v = xrealloc(it->v, (it->n + 1) * sizeof *it->v);
    it->v[it->n++] = (struct piece){.index = it->index, .off = it->off + it->at, .len = len, .seg = seg, .pos = pos};
    it->at += len;
}

/* A batch without an outline has only one page, so a bad page never hides the records in another. */
static bool deserves_outline(const struct log *log)
{
    uint64_t bytes = 0;
    if (room(log) <= 3 * PAGE_DATA) return false;
    list_for_each(l, &log->pay.queue) {
        const struct pay_item *it = container_of(l, struct pay_item, link);
        bytes += RECORD_HEAD + it->data->n - it->at;
        if (bytes > ONE_PAGE_BYTES) return true;
    }
    return log->redundancy.on;
}

/* The runs of pages of a batch that get a copy (hot.h). */
struct copied_runs {
    uint32_t n;
    struct hot_pages v[OUTLINE_ROWS];
};

static bool deserves_copy(const struct log *log, const struct pay_item *it, const struct record *r)
{
    return raft__seg_gets_copies(log, raft__seg_at(log, log->pay.seg)) &&
           (it->has_copy || raft__hints_select(&log->stores.hot->hints, r->index, r->off, r->len));
}

static void add_copied(struct copied_runs *runs, uint64_t seg, uint32_t pos, uint32_t len)
{
    struct hot_pages *last = runs->n ? &runs->v[runs->n - 1] : NULL;
    if (!last || last->first + last->n < pos / PAGE_DATA) {
        check(runs->n < OUTLINE_ROWS);
        last = &runs->v[runs->n++];
        *last = (struct hot_pages){.seg = seg, .first = pos / PAGE_DATA};
    }
    last->n = raft__stream_pages((uint64_t)pos + len) - last->first;
}

/* Gathers items; returns the bytes of records. */
static uint64_t build(struct log *log, uint32_t first, bool outlined, struct copied_runs *copied)
{
    struct pay *p = &log->pay;
    struct seg *s = raft__seg_at(log, p->seg);
    uint64_t left = outlined ? room(log) - PAGE_DATA * (1u + raft__keeps_apart(log)) : min_u64(room(log), ONE_PAGE_BYTES);
    uint64_t used = 0;
    raft__batch_begin(&p->batch, first - p->page);
    while (!list_empty(&p->queue) && used < READ_BYTES_MAX && (!outlined || p->batch.records < OUTLINE_ROWS)) {
        struct pay_item *it = container_of(p->queue.next, struct pay_item, link);
        uint32_t rest = it->data->n - it->at;
        if (left - used < min_u64(RECORD_HEAD + rest, ONE_PAGE_BYTES)) break;
        uint32_t len = (uint32_t)min_u64(rest, left - used - RECORD_HEAD);
        struct record r = {.index = it->index, .kind = KIND_PIECE, .len = len, .off = it->off + it->at,
                           .total = it->off + it->data->n};
        uint32_t pos = raft__batch_add(&p->batch, &r, it->data->p + it->at);
        if (deserves_copy(log, it, &r)) add_copied(copied, s->no, first * PAGE_DATA + pos, len);
        item_place(log, it, p->seg, first * PAGE_DATA + pos, len);
        raft__seg_note(s, it->index);
        used += RECORD_HEAD + len;
        p->queued -= len;
        if (it->at < it->data->n) break;
        list_remove(&it->link);
        list_push_back(&p->writing, &it->link);
    }
    return used;
}

static void written(struct disk_io *io, int64_t result)
{
    struct log *log = io->arg;
    struct pay *p = &log->pay;
    if (raft__submitted(log)) return;
    if (p->in_store && result != (int64_t)io->n) {
        restart_all(log);
        return;
    }
    if (result == -ENOSPC) {
        out_of_space(log);
        return;
    }
    if (result != (int64_t)io->n) {
        raft__log_fail(log, result < 0 ? (int)result : -EIO, "writing payload");
        return;
    }
    p->busy = false;
    p->unsynced += io->n;
    p->uncovered += io->n;
    log->stores.sync_at = clock_now(log->clock) + STREAM_GAP_NS;
    log->bytes_written += io->n;
    move_all(&p->writing, &p->written);
    raft__log_wake(log);
}

static void write_items(struct log *log, uint32_t first, bool outlined, const struct copied_runs *copied)
{
    struct pay *p = &log->pay;
    struct seg *s = raft__seg_at(log, p->seg);
    struct batch_head h = {.seq = ++p->seq, .prev_seg = s->no};
    raft__batch_seal(&p->batch, PAGE_PAYLOAD, s->no, first, &h);
    if (outlined) raft__outline_put(&p->batch, s->no, first, &h);
    if (outlined && raft__keeps_apart(log)) raft__trailer_put(&p->batch, s->no, first, &h);
    if (p->page == 0) {
        struct seg_head sh = {.cluster = log->meta.cluster, .node = log->meta.node, .number = s->no, .kind = PAGE_PAYLOAD,
                              .pages = s->pages, .first_seq = h.seq, .prev_seg = s->no};
        raft__seg_head_put(p->batch.mem.p, &sh);
    }
    for (const struct hot_pages *run = copied->v; run < copied->v + copied->n; run++)
        raft__hot_put(raft__hot(log), raft__hot_pages(log, s, run->first, run->n), p->batch.mem.p + (size_t)(run->first - p->page) * PAGE_BYTES);
    p->io = (struct disk_io){.op = DISK_WRITE, .lane = DISK_LANE_BULK, .p = p->batch.mem.p,
                             .off = (uint64_t)p->page * PAGE_BYTES, .n = p->batch.mem.n * PAGE_BYTES,
                             .done = written, .arg = log};
    raft__seg_name(p->io.name, PAGE_PAYLOAD, s->no);
    p->page += p->batch.mem.n;
    check(p->page <= s->pages);
    p->busy = true;
    raft__store_submit(log, s->store, &p->io, &p->batch.mem);
}

/* ---- becoming durable ---- */

static void synced(struct disk_io *io, int64_t result)
{
    struct log *log = io->arg;
    struct pay *p = &log->pay;
    if (raft__submitted(log)) return;
    if (result < 0 ? p->in_store : !written_is_present(log)) {
        restart_all(log);
        return;
    }
    if (result == -ENOSPC) {
        out_of_space(log);
        return;
    }
    if (result < 0) {
        raft__log_fail(log, (int)result, "syncing payload");
        return;
    }
    struct list done;
    list_init(&done);
    move_all(&p->written, &done);
    raft__seg_at(log, p->seg)->used = p->page;
    raft__seg_at(log, p->seg)->last_page = p->page - 1;
    p->busy = false;
    p->unsynced = 0;
    raft__log_wake(log);
    while (!list_empty(&done)) {
        struct pay_item *it = container_of(done.next, struct pay_item, link);
        it->done(log, it, 0);
    }
}

static void sync_now(struct log *log)
{
    struct pay *p = &log->pay;
    p->want_sync &= !list_empty(&p->queue);     /* for those that are yet to be written */
    p->io = (struct disk_io){.op = DISK_SYNC, .lane = DISK_LANE_BULK, .done = synced, .arg = log};
    raft__seg_name(p->io.name, PAGE_PAYLOAD, raft__seg_at(log, p->seg)->no);
    p->busy = true;
    raft__store_submit(log, raft__seg_at(log, p->seg)->store, &p->io, NULL);
}

static void rolled(struct log *log, int err, uint32_t slot)
{
    struct pay *p = &log->pay;
    p->busy = false;
    raft__log_wake(log);
    if (err == -ENOSPC) {
        out_of_space(log);
        return;
    }
    if (err) {
        raft__log_fail(log, err, "creating a payload segment");
        return;
    }
    p->seg = slot;
    p->page = 0;
    p->in_store = raft__seg_at(log, slot)->store != NULL;
}

static void made_in_store(struct disk_io *io, int64_t result)
{
    struct log *log = io->arg;
    struct store_dir *d = log->pay.taking;
    uint64_t no = raft__store_file_number(io->name);
    if (raft__submitted(log)) return;
    if (result < 0) {       /* another disk is next */
        if (result == -ENOSPC && d->store) raft__remove_from_store(log, d->store, io->name, 0);
        log->pay.busy = false;
        raft__log_wake(log);
        return;
    }
    d->store->bytes += io->off;
    raft__store_account(d, (int64_t)io->off);
    rolled(log, 0, raft__seg_add(log, PAGE_PAYLOAD, no, (uint32_t)(io->off / PAGE_BYTES))->slot);
}

/* Returns false if the next segment is not to be in a store. */
static bool roll_in_store(struct log *log)
{
    struct pay *p = &log->pay;
    uint32_t bytes;
    p->taking = raft__store_choose(log, &bytes);
    if (!p->taking) return raft__stores_starting(log);
    p->io = (struct disk_io){.op = DISK_ALLOC, .lane = DISK_LANE_BULK, .off = bytes, .done = made_in_store, .arg = log};
    raft__seg_name(p->io.name, PAGE_PAYLOAD, (uint64_t)p->taking->store->number << STORE_NUMBER_SHIFT | log->next_no++);
    p->busy = true;
    raft__store_submit(log, p->taking->store, &p->io, NULL);
    return true;
}

/* Whether the open segment is on a disk that should get no more data. */
static bool is_misplaced(const struct log *log)
{
    const struct seg *s = raft__seg_at(log, log->pay.seg);
    if (s->store) return !raft__store_writable(log, s->store);
    return s->lost || raft__store_choose(log, NULL);
}

/* While fetched data streams into a store, the sync waits for more of it. */
static bool shares_sync(const struct log *log)
{
    const struct pay *p = &log->pay;
    return p->in_store && !log->gc.out && p->unsynced >= STREAM_BYTES && p->unsynced < STORE_SYNC_BYTES &&
           clock_now(log->clock) < log->stores.sync_at;
}

/* Between two checkpoints, compaction and the repair of damaged bytes may use the space of the next one, because they free
 * segments. Data that is new here would keep that space, and without a checkpoint the log would fill up for good. */
bool raft__pay_frees_space(const struct log *log)
{
    if (log->ckpt) return false;
    list_for_each(l, &log->pay.queue) {
        const struct pay_item *it = container_of(l, struct pay_item, link);
        if (log_has(log, it->index, it->off, (uint32_t)it->data->n)) return true;
    }
    return log->gc.out;
}

/* If new data filled the segment that compaction has borrowed, each compaction would cost the log another spare.
 * Nor may compaction open the data directory to the data of a faulty store. That would cause a shortage, which drops it. */
static bool segment_takes_new_data(const struct log *log)
{
    const struct pay *p = &log->pay;
    if (p->seg == SEG_NONE || p->in_store) return true;
    return raft__data_takes_fetched(log) && !(p->take.borrows && raft__payload_must_borrow(log));
}

static void refuse_new_data(struct log *log)
{
    struct pay *p = &log->pay;
    struct list refused;
    if (list_empty(&p->queue) || (segment_takes_new_data(log) && !raft__endangers_rescue(log))) return;
    list_init(&refused);
    list_for_each_safe(l, next, &p->queue) {
        const struct pay_item *it = container_of(l, struct pay_item, link);
        if (!it->sync || it->at || log_has(log, it->index, it->off, (uint32_t)it->data->n)) continue;
        p->queued -= it->data->n;
        list_remove(l);
        list_push_back(&refused, l);
    }
    fail_items(log, &refused);
}

void raft__pay_turn(struct log *log)
{
    struct pay *p = &log->pay;
    if (log->failed || p->busy || !log->meta.exists) return;
    if (p->seg != SEG_NONE && is_misplaced(log)) {
        if (p->unsynced) {
            sync_now(log);
            return;
        }
        close_segment(log);
    }
    refuse_new_data(log);
    bool queued = !list_empty(&p->queue);
    if (p->unsynced && p->want_sync && (!queued || p->unsynced >= (p->in_store ? STORE_SYNC_BYTES : SYNC_BYTES))) {
        if (shares_sync(log)) clock_arm(log->clock, &log->stores.sync, log->stores.sync_at);
        else sync_now(log);
        return;
    }
    if (!queued) p->want_sync = false;
    if (!queued || (!p->want_sync && p->queued < READ_BYTES_MAX)) return;       /* a batch begins a page: wait for more */
    bool outlined = deserves_outline(log);
    uint32_t first = (p->page ? p->page : 1) + outlined;
    struct copied_runs copied = {0};
    if (p->seg != SEG_NONE && build(log, first, outlined, &copied)) {
        write_items(log, first, outlined, &copied);
        return;
    }
    if (p->seg != SEG_NONE && p->unsynced) {        /* the old segment is closed durable */
        sync_now(log);
        return;
    }
    raft__seg_seal(log, p->seg);
    p->seg = SEG_NONE;
    if (roll_in_store(log)) return;
    if (!raft__data_takes_payload(log) || (raft__payload_must_borrow(log) && !raft__pay_frees_space(log))) {
        rolled(log, -ENOSPC, SEG_NONE);
        return;
    }
    p->busy = true;
    raft__seg_take(log, &p->take, PAGE_PAYLOAD, DISK_LANE_BULK, rolled);
}

uint64_t log_uncovered(const struct log *log) { return log->pay.uncovered; }

/* ---- bytes that a peer gave ---- */

/* Stored parity counts as live, so nothing would free it if its entry died while it was being written. */
static bool is_dead_parity(const struct log *log, const struct pay_item *it)
{
    return log_is_parity(it->off) && it->index < log->first && log->gc.ready && !log->gc.retains &&
           raft__place_live_of(&log->places, it->index) == 0;
}

/* Unlike file data, parity may be replaced by other bytes. Compaction must not put its copy of the old ones back. */
static bool replaces_moving_parity(const struct log *log, const struct pay_item *it)
{
    struct place_at at;
    if (!log_is_parity(it->off)) return false;
    raft__place_seek(&log->places, it->index, log_plane_of(it->off), &at);
    for (const struct piece *p; (p = raft__place_get(&log->places, &at)) && p->index == it->index; raft__place_next(&log->places, &at))
        if (p->seg == log->gc.victim && p->off < it->off + it->data->n && it->off < p->off + p->len) return true;
    return false;
}

static void store_done(struct log *log, struct pay_item *it, int err)
{
    struct log_store *s = it->arg;
    bool ours = it->index <= raft__trusted(log);    /* else it belongs to a snapshot, which may have been given up meanwhile */
    if (!err && log->gc.victim != SEG_NONE && replaces_moving_parity(log, it)) log->gc.bad = true;
    if (!err && (ours || raft__installing(log)) && !is_dead_parity(log, it))
        raft__place_put(log, ours ? &log->places : &log->staged, it->index, it->v, it->n, SEG_NONE);
    raft__pay_free(log, it);
    raft__gc_wake(log);     /* The segment of the replaced bytes may be free now. */
    s->done(s, err);
}

void log_store(struct log *log, struct log_store *s)
{
    struct pay_item *it = xcalloc(1, sizeof *it);
    check(s->data->n > 0 && log_is_payload(s->off, s->data->n));
    *it = (struct pay_item){.index = s->index, .off = s->off, .data = blob_ref(s->data), .sync = true, .done = store_done, .arg = s};
    list_init(&it->link);
    raft__pay_put(log, it);
}
