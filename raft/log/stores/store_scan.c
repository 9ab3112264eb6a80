/* store_scan.c - compares the segments that the log expects on a store with its files, and scans the unknown ones. */
#include "raft/log/log_priv.h"

uint64_t raft__store_file_number(const char *name)
{
    uint64_t no = 0;
    bool is_segment = strncmp(name, "pay-", 4) == 0 && raft__parse_no(name + 4, &no);
    bool possible = no >= NUMBER_MAX && no % NUMBER_MAX < NUMBER_MAX / 2;
    return is_segment && possible && no >> STORE_NUMBER_SHIFT <= STORE_NUMBER_MAX ? no : 0;
}

static struct seg *add_unscanned(struct log *log, uint64_t no, uint32_t pages)
{
    struct seg *s = raft__seg_add(log, PAGE_PAYLOAD, no, pages);
    s->sealed = s->unscanned = true;
    s->store->unscanned++;
    return s;
}

static void set_scanned(struct seg *s)
{
    s->store->unscanned -= s->unscanned;
    s->unscanned = false;
    s->used = s->pages;
}

struct seg *raft__store_expect(struct log *log, const struct image *im, uint64_t no)
{
    const struct store *store = raft__store_of(log, no);
    if (!store || store->retired || im->next_seg <= store->since) return NULL;
    return add_unscanned(log, no, LOG_SEGMENT_MAX / PAGE_BYTES);
}

void raft__store_covered(struct seg *s, uint32_t pages)
{
    s->used = pages;
    if (pages >= s->pages) set_scanned(s);
}

void raft__store_lose(struct log *log, struct seg *s)
{
    struct store *store = s->store;
    struct store_dir *d = store->dir;
    if (d && d->nqueued && s->unscanned) return; /* The scan will fail on it. */
    set_scanned(s);
    if (store->readable) store->bytes -= (uint64_t)s->pages * PAGE_BYTES;
    store->nsegs--;
    store->npieces -= s->npieces;
    s->store = NULL;
    s->lost = true;
    raft__hot_forget(raft__hot(log), s->no);
    raft__seg_touch(log, s);
    raft__gc_wake(log);
}

void raft__store_lose_all(struct log *log, const struct store *store)
{
    for (uint32_t i = 0; i < log->nseg; i++)
        if (log->seg[i] && log->seg[i]->store == store) raft__store_lose(log, log->seg[i]);
}

/* ---- attaching ---- */

static uint64_t own_number(const struct store_dir *d, const struct disk_file *file)
{
    uint64_t no = raft__store_file_number(file->name);
    return no >> STORE_NUMBER_SHIFT == d->store->number ? no : 0;
}

static uint64_t newest_file(const struct store_dir *d)
{
    const struct disk_file *files = (const struct disk_file *)d->files.p;
    uint64_t newest = 0;
    for (size_t i = 0; i < d->files.n / sizeof *files; i++) newest = max_u64(newest, own_number(d, &files[i]));
    return newest;
}

/* A copy that was made while the node ran has the right generation, but may lack the end of this segment. */
const struct seg *raft__store_tail(const struct store_dir *d)
{
    uint64_t newest = newest_file(d);
    for (uint32_t i = 0; i < d->log->nseg; i++) {
        const struct seg *s = d->log->seg[i];
        if (s && s->store == d->store && s->no == newest && s->last_page) return s;
    }
    return NULL;
}

struct listed {
    uint64_t no;
    uint32_t pages;
    struct seg *seg;
};

static int compare_listed(const void *a, const void *b)
{
    const struct listed *x = a, *y = b;
    return (x->no > y->no) - (x->no < y->no);
}

static size_t sorted_files(const struct store_dir *d, struct listed **out)
{
    const struct disk_file *files = (const struct disk_file *)d->files.p;
    size_t count = d->files.n / sizeof *files, n = 0;
    struct listed *v = *out = xcalloc(count + 1, sizeof *v);
    for (size_t i = 0; i < count; i++) {
        v[n].no = own_number(d, &files[i]);
        v[n].pages = (uint32_t)(min_u64(files[i].size, LOG_SEGMENT_MAX) / PAGE_BYTES);
        n += v[n].no != 0;
    }
    qsort(v, n, sizeof *v, compare_listed);
    return n;
}

static void scan_ended(struct store_dir *d)
{
    struct store *store = d->store;
    raft__pages_free(&d->mem);
    raft__stores_changed(d->log);
    if (store->horizon) raft__store_touch(d->log, store); /* It has kept its unused segments during the scan. */
    if (store->unscanned || !store->adopted) return;
    store->adopted = false;
    raft__store_list_change(d->log, store);
}

static void pair_with_files(struct store_dir *d, struct listed *files, size_t n)
{
    struct log *log = d->log;
    for (uint32_t i = 0; i < log->nseg; i++) {
        struct seg *s = log->seg[i];
        if (!s || s->store != d->store) continue;
        struct listed *file = bsearch(&(struct listed){.no = s->no}, files, n, sizeof *files, compare_listed);
        if (file && s->last_page < file->pages && !(d->tail_differs && file == files + n - 1))
            file->seg = s;
        else
            raft__store_lose(log, s);
    }
}

/* The file of a freed segment can return with its store. The scan then finds data that was dropped, but a restart would
 * skip the file if the checkpoint still listed it. That checkpoint therefore ceases to describe the store. */
static void outdate_checkpoint(struct log *log, struct store *store)
{
    const struct image *im = raft__image_newest(log);
    if (!im || im->next_seg <= store->since || im->next_seg > store->freed_at) return;
    store->since = log->next_no++;
    log->pay.uncovered += store->bytes;
    raft__store_list_change(log, store);
    store->scan_version = store->list_version;
}

/* The replaced parts of a segment return like a freed segment. A start has just read their replacements. */
static bool rescan_if_replaced(struct log *log, struct seg *s)
{
    bool rescans = s->replaced && s->sealed && !log->stores.opening;
    s->replaced = false;
    if (!rescans) return false;
    s->store->freed_at = log->next_no;
    s->store->unscanned += !s->unscanned;
    s->unscanned = true;
    s->used = 0;
    return true;
}

void raft__store_reconcile(struct store_dir *d)
{
    struct log *log = d->log;
    struct store *store = d->store;
    struct listed *files;
    size_t n = sorted_files(d, &files);
    pair_with_files(d, files, n);
    bool has_unknown_data = false;
    d->queue = xrealloc(d->queue, (n + 1) * sizeof *d->queue);
    d->synced = false;
    d->scan_after = store->bytes = 0;
    log->next_no = max_u64(log->next_no, d->marker.lineage.former[0].id);
    for (const struct listed *file = files; file < files + n; file++) {
        struct seg *s = file->seg ? file->seg : add_unscanned(log, file->no, file->pages);
        bool rescans = rescan_if_replaced(log, s);
        has_unknown_data |= rescans || !file->seg;
        s->pages = file->pages;
        store->bytes += (uint64_t)s->pages * PAGE_BYTES;
        log->next_no = max_u64(log->next_no, file->no % NUMBER_MAX + 1);
        if (max_u64(s->used, 1) >= s->pages) set_scanned(s);
        if (s->unscanned) d->queue[d->nqueued++] = s->slot;
    }
    if (has_unknown_data) outdate_checkpoint(log, store);
    free(files);
    buf_free(&d->files);
    if (log->gc.victim != SEG_NONE) log->gc.bad = true; /* The scan may add pieces that its walk has passed. */
    store->readable = store->trusted = true;
    raft__store_touch(log, store);
    raft__stores_changed(log);
    if (!d->nqueued) scan_ended(d);
}

/* ---- scanning ---- */

struct seg *raft__store_scanning(const struct store_dir *d) { return raft__seg_at(d->log, d->queue[d->nqueued - 1]); }

static bool is_wanted(const struct log *log, const struct record *r)
{
    /* Such an entry may not have been applied yet. */
    bool is_recent = raft__is_partial(log, r->index) || raft__is_recent_parity(log, r->index, r->off);
    if (r->kind != KIND_PIECE || r->len == 0 || (r->index >= log->first && !is_recent)) return false;
    return !log->gc.ready || is_recent || raft__place_live_of(&log->places, r->index) != 0;
}

static void take_piece(struct log *log, const struct piece *p)
{
    raft__place_put(log, &log->places, p->index, p, 1, SEG_NONE);
    raft__seg_note(raft__seg_at(log, p->seg), p->index);
}

static void next_segment(struct store_dir *d)
{
    d->synced = false;
    if (--d->nqueued == 0) scan_ended(d);
}

/* From now on, whatever the scan has not taken from the pages before scan_next can be deleted. */
static void advance_scan(struct store_dir *d)
{
    struct seg *s = raft__store_scanning(d);
    s->used = d->scan_next;
    if (s->used < s->pages) return;
    set_scanned(s);
    raft__seg_touch(d->log, s);
    raft__gc_wake(d->log);
    next_segment(d);
}

/* Replaces the span at which the check has failed. Returns false if the places have changed since it began. */
static bool take_duplicate(struct store_dir *d, const struct job *j)
{
    const struct piece *duplicate = (const struct piece *)d->duplicates.p + j->at;
    const struct piece *used = raft__place_find(&d->log->places, duplicate->index, duplicate->off + j->at_off);
    if (raft__installing(d->log) || !used || used->seg != j->v[j->at].seg) return false;
    take_piece(d->log, duplicate);
    return true;
}

/* Unless the check reaches its end, the scan reads the same pages again. */
static void check_stopped(struct job *j)
{
    struct store_dir *d = j->user;
    if (d->check == j) {
        if (j->err && take_duplicate(d, j)) return raft__job_skip_span(j);
        d->check = NULL;
        buf_free(&d->duplicates);
        if (!j->err && !raft__installing(d->log)) advance_scan(d);
        raft__stores_wake(d->log);
    }
    raft__job_free(j);
}

/* A duplicate may be the last intact copy, so the copy that is in use is read before the duplicate is given up. */
static void add_duplicate(struct store_dir *d, struct piece p)
{
    if (!d->check) {
        d->check = raft__job_new(d->log, check_stopped, d);
        d->check->verify = true;
        buf_clear(&d->duplicates);
    }
    size_t span = d->check->n;
    check(raft__job_range(d->check, &d->log->places, p.index, p.off, p.len, NULL));
    for (; span < d->check->n; span++, p.off += p.len, p.pos += p.len) {
        p.len = d->check->v[span].len;
        buf_append(&d->duplicates, &p, sizeof p);
    }
}

/* The piece has just been read intact. A start prefers it, because it may be the repair of a damaged copy. */
static void offer_piece(struct store_dir *d, struct piece p)
{
    struct log *log = d->log;
    if ((log->stores.opening && d->store->trusted) || !raft__place_present(log, p.index, p.off, p.len))
        take_piece(log, &p);
    else if (!log->stores.opening)
        add_duplicate(d, p);
}

/* Returns false if the batch has to wait until the log has caught up. */
static bool take_batch(struct store_dir *d, struct seg *s, uint32_t page, struct batch_walk *walk)
{
    struct log *log = d->log;
    uint32_t at;
    struct record r;
    uint64_t discarded = raft__lineage_segment_horizon(&d->marker.lineage, s->no % NUMBER_MAX);
    while (raft__walk_next(walk, &r, &at)) {
        if (discarded && r.index >= discarded) {
            s->forked = true;
            continue;
        }
        if (d->store->horizon && r.index >= d->store->horizon) {
            s->forked = true;
            raft__store_dir_forked(d);
            continue;
        }
        d->store->is_ahead |= log->stores.opening && r.index > log->last;
        if (d->store->adopted && r.index > raft__trusted(log)) {
            d->scan_after = r.index;
            return false;
        }
        struct piece p = {.index = r.index, .off = r.off, .len = r.len, .seg = s->slot, .pos = page * PAGE_DATA + at};
        if (is_wanted(log, &r)) offer_piece(d, p);
    }
    s->last_page = (uint32_t)max_u64(s->last_page, page + walk->pages - 1);
    log->pay.uncovered += (uint64_t)walk->pages * PAGE_BYTES;
    return true;
}

static bool is_intact(const struct store_dir *d, const struct seg *s, uint32_t page)
{
    struct page_tag tag;
    return raft__page_check(d->mem.p + (size_t)(page - d->scan_page) * PAGE_BYTES, PAGE_PAYLOAD, s->no, page, &tag);
}

/* Returns whether a run of bad blocks may begin here. It may have taken an outline whose trailer has not been read. */
static bool begins_bad_run(const struct store_dir *d, const struct seg *s, uint32_t page, uint32_t end)
{
    return page >= d->scan_page + (end - d->scan_page) / 4 && !is_intact(d, s, page) && is_intact(d, s, page - 1);
}

/* Returns the page at which the next read begins. */
static uint32_t take_pages(struct store_dir *d, struct seg *s, uint32_t end)
{
    struct batch_walk walk;
    struct page_tag tag;
    uint32_t page = d->scan_page;
    raft__outlines_restore(d->mem.p, s->no, page, end);
    while (page < end) {
        const uint8_t *batch = d->mem.p + (size_t)(page - d->scan_page) * PAGE_BYTES;
        if (raft__walk_begin(&walk, batch, end, PAGE_PAYLOAD, s->no, page)) {
            if (!take_batch(d, s, page, &walk)) break;
            page += walk.pages;
            continue;
        }
        bool may_be_cut = page > d->scan_page && end < s->pages;
        if (may_be_cut && raft__page_check(batch, PAGE_PAYLOAD, s->no, page, &tag) && tag.head) break;
        if (may_be_cut && begins_bad_run(d, s, page, end)) break;
        page++;
    }
    return page;
}

/* Pages of zeros were never written or are unreadable, and the last page of a write may have been torn by a crash. */
static void count_damage(struct store_dir *d, const struct seg *s)
{
    static const uint8_t zeros[PAGE_BYTES];
    struct page_tag tag;
    bool followed = false;
    for (uint32_t page = (uint32_t)min_u64(d->scan_next, d->scan_page + d->io.n / PAGE_BYTES); page-- > d->scan_page;) {
        const uint8_t *p = d->mem.p + (size_t)(page - d->scan_page) * PAGE_BYTES;
        if (raft__page_check(p, PAGE_PAYLOAD, s->no, page, &tag))
            followed = true;
        else if (followed && memcmp(p, zeros, PAGE_BYTES) != 0)
            raft__damage_note(d->log, s, page, QE_CORRUPT, true);
        else if (d->errors.read && page <= s->last_page && memcmp(p, zeros, PAGE_BYTES) == 0)
            raft__damage_note(d->log, s, page, 0, true); /* continue_read() has counted it. */
    }
}

void raft__store_scan(struct store_dir *d, int64_t result)
{
    struct log *log = d->log;
    struct seg *s = raft__store_scanning(d);
    if (raft__installing(log)) return;
    log->stores.scan_budget -= min_u64(log->stores.scan_budget, d->io.n);
    if (result != (int64_t)d->io.n) { /* The segment stays unscanned, and so it is never deleted. */
        raft__store_dir_fail(d, result < 0 ? (int)result : -EIO, "reading");
        return next_segment(d);
    }
    d->scan_next = take_pages(d, s, d->scan_page + d->io.n / PAGE_BYTES);
    count_damage(d, s);
    if (d->check)
        raft__job_start(d->check);
    else
        advance_scan(d);
}
