/* census.c - finds out which machines have an intact copy or column of each file.
 *
 * It takes only the location from a node, reads the simulated disk, and compares the bytes with those that the client
 * wrote. A copy is read again when it has moved, and after each fault of its machine. */
#include "tests/sim/laws/laws.h"

#include "kv/store/space/copies.h"
#include "raft/log/log_priv.h"
#include "raft/node/node_priv.h"
#include "raft/stripe.h"

/* A log keeps six segments free, and is short of space a few segments before that. */
#define FULL_BYTES (12 * LAWS_SEGMENT)

#define UNREAD 2u /* no result of location_of() */

#define EXTENTS_MAX (4 * LAWS_FILES_MAX) /* Clones share their records. */

/* ---- the extents of the present files ---- */

struct extent {
    struct node_range range;
    uint64_t ino;
    struct fs_piece piece;
    unsigned number;
};

static int compare_extents(const void *left, const void *right)
{
    const struct node_range *a = left, *b = right;
    return a->index != b->index ? (a->index > b->index) - (a->index < b->index) : (int)a->off - (int)b->off;
}

static size_t list_extents(const struct laws_model *model, struct extent out[EXTENTS_MAX])
{
    struct omap_iter it;
    size_t count = 0;
    for (omap_seek(&it, model->names[0], slice_of("", 1)); it.valid; omap_next(&it)) {
        uint64_t ino = load_u64(omap_iter_key(&it).p);
        const unsigned number = laws_model_number(omap_iter_value(&it));
        struct buf pieces = laws_model_extents(model, ino);
        for (size_t i = 0; i < pieces.n / sizeof(struct fs_piece); i++) {
            const struct fs_piece *p = (const struct fs_piece *)pieces.p + i;
            check(count < EXTENTS_MAX);
            if (p->kind == FS_PIECE_LOG)
                out[count++] = (struct extent){{p->loc.index, p->loc.off, fs_piece_stored(p).bytes}, ino, *p, number};
        }
        buf_free(&pieces);
    }
    qsort(out, count, sizeof *out, compare_extents);
    return count;
}

/* Replaces a record with those parts of it that some file still has. They inherit what is known about the copies. */
static void trim_record(struct laws *w, struct laws_file *f, const struct extent *e, const struct extent *end)
{
    const struct laws_file old = *f;
    for (uint32_t done = old.range.off; e < end && e->range.index <= old.range.index; e++) {
        if (e->range.index != old.range.index) continue;
        uint32_t from = (uint32_t)max_u64(done, e->range.off);
        uint32_t to = (uint32_t)min_u64(old.range.off + old.range.n, e->range.off + e->range.n);
        if (from >= to) continue;
        check(w->nfiles < LAWS_FILES_MAX);
        struct laws_file *part = &w->files[w->nfiles++];
        *part = old;
        part->range = (struct node_range){old.range.index, from, to - from};
        part->ino = e->ino;
        struct fs_piece bytes;
        check(fs_piece_within(&e->piece, from, to, &bytes));
        part->off = bytes.file_off;
        part->len = bytes.len;
        part->number = e->number;
        part->is_film = e->number & LAWS_FILM && !sim_overlaps(&w->documents, part->range);
        for (unsigned i = 0; i < SIM_SERVERS_MAX && to - from < old.range.n; i++) part->copies[i].location = UNREAD;
        done = to;
    }
    *f = w->files[--w->nfiles];
}

/* The data of a new entry begins as one record. Data that returns from a snapshot gets none, so only the searches below
 * and the reads judge it. */
void laws_follow_files(struct laws *w)
{
    static struct extent extents[EXTENTS_MAX];
    uint64_t known = w->model->index;
    laws_model_follow(w->model);
    if (!w->model->has_moved) return;
    w->model->has_moved = false;
    const struct extent *end = extents + list_extents(w->model, extents);
    for (const struct extent *e = extents; e < end; e++) {
        if (w->film_percent && !(e->number & LAWS_FILM) && !sim_overlaps(&w->documents, e->range))
            data_ranges_push(&w->documents, e->range.index, e->range.off, e->range.n);
        bool is_new = e->range.index > known;
        if (is_new) laws_each_file(f, w) is_new &= f->range.index != e->range.index;
        if (is_new)
            w->files[w->nfiles++] = (struct laws_file){{e->range.index, 0, UINT32_MAX}, .written_at = laws_now(w)};
    }
    for (unsigned i = w->nfiles; i-- > 0;) trim_record(w, &w->files[i], extents, end);
}

/* ---- their copies ---- */

static bool is_accessible(const struct sim_server *s, const struct sim_disk *disk)
{
    bool mounted = disk == s->disk;
    for (unsigned i = 0; s->stores && i < s->stores->n; i++) mounted |= s->stores->places[i].mounted == disk;
    return mounted && sim_disk_serves_reads(disk);
}

static const struct piece *piece_at(const struct laws_machine *m, struct node_range r, uint32_t off)
{
    return raft__place_find(&m->server->node->log->places, r.index, r.off + off);
}

static const struct seg *segment_of(const struct laws_machine *m, const struct piece *p)
{
    return raft__seg_at(m->server->node->log, p->seg);
}

static bool locate(const struct laws_machine *m, struct node_range r, uint32_t off, struct laws_block *out)
{
    const struct piece *p = piece_at(m, r, off);
    if (!p) return false;
    raft__seg_name(out->name, segment_of(m, p)->kind, segment_of(m, p)->no);
    out->number = (p->pos + r.off + off - p->off) / PAGE_DATA;
    const struct image *checkpoint = raft__image_newest(m->server->node->log);
    out->replayed = segment_of(m, p)->kind == PAGE_LOG && (!checkpoint || segment_of(m, p)->no >= checkpoint->scan_seg);
    out->disk = sim_disk_with(m->server, out->name);
    return out->disk;
}

/* Returns 0 if some part has no location. */
static uint64_t location_of(const struct laws_machine *m, struct node_range r)
{
    uint64_t hash = 0;
    for (uint32_t off = 0; off < r.n;) {
        const struct piece *p = piece_at(m, r, off);
        if (!p) return 0;
        hash = hash_mix(hash_mix(hash + segment_of(m, p)->no) + p->pos) | 1;
        off = p->off + p->len - r.off;
    }
    return hash;
}

static bool load_page(const struct laws_block *b, const struct seg *s, uint8_t page[PAGE_BYTES])
{
    struct page_tag tag;
    return disk_load(sim_disk_door(b->disk), b->name, b->number * PAGE_BYTES, page, PAGE_BYTES) == PAGE_BYTES &&
           raft__page_check(page, s->kind, s->no, (uint32_t)b->number, &tag);
}

/* Compares the next piece of a copy, and advances `off`. */
static enum copy_state read_piece(const struct laws_machine *m, struct node_range r, const uint8_t *expected,
                                  uint32_t *off)
{
    uint8_t page[PAGE_BYTES], bytes[PAGE_DATA];
    struct laws_block b;
    if (!locate(m, r, *off, &b)) return COPY_ABSENT;
    if (!is_accessible(m->server, b.disk)) return COPY_HIDDEN;
    const struct piece *p = piece_at(m, r, *off);
    const struct seg *s = segment_of(m, p);
    uint32_t end = (uint32_t)min_u64(r.n, p->off + p->len - r.off);
    for (uint32_t in_page = (p->pos + r.off + *off - p->off) % PAGE_DATA; *off < end; in_page = 0, b.number++) {
        uint32_t n = (uint32_t)min_u64(end - *off, PAGE_DATA - in_page);
        if (!load_page(&b, s, page)) return COPY_DAMAGED;
        raft__stream_get(page, in_page, bytes, n);
        if (memcmp(bytes, expected + *off, n) != 0) return COPY_DAMAGED;
        *off += n;
    }
    return COPY_INTACT;
}

bool laws_locate(const struct laws_machine *m, const struct laws_file *f, uint32_t off, struct laws_block *out)
{
    const struct node_range part = f->codes ? f->copies[m->server->at].part : f->range;
    return locate(m, part, (uint32_t)((uint64_t)off * part.n / f->range.n), out);
}

/* ---- shares: the bit of a whole copy is followed by those of the columns of each code ---- */

#define each_share(share, set)                                                                                         \
    for (unsigned rest_ = (set), share; rest_ && ((share) = (unsigned)__builtin_ctz(rest_), true); rest_ &= rest_ - 1)

static unsigned share_of(unsigned k, unsigned column) { return k ? 1 + (k - BAND_K_MIN) * RAFT_PEERS_MAX + column : 0; }
static unsigned column_of(unsigned share) { return (share - 1) % RAFT_PEERS_MAX; }
static laws_shares columns_of(unsigned k) { return ((1u << RAFT_PEERS_MAX) - 1) << share_of(k, 0); }

static struct stripe stripe_of(const struct laws_file *f, unsigned share)
{
    return (struct stripe){f->stripe, BAND_K_MIN + (share - 1) / RAFT_PEERS_MAX};
}

static struct node_range range_of(const struct laws_file *f, unsigned share)
{
    return share ? stripe_column(stripe_of(f, share), column_of(share)) : f->range;
}

unsigned laws_equivalent(const laws_shares shares[SIM_SERVERS_MAX])
{
    laws_shares columns = 0;
    unsigned whole = 0, coded = 0;
    for (unsigned i = 0; i < SIM_SERVERS_MAX; i++) {
        whole += shares[i] & LAWS_WHOLE;
        columns |= shares[i] & LAWS_WHOLE ? 0 : shares[i];
    }
    for (unsigned k = BAND_K_MIN; columns && k <= BAND_K_MAX; k++) {
        unsigned machines = 0, different = (unsigned)__builtin_popcount(columns & columns_of(k));
        for (unsigned i = 0; i < SIM_SERVERS_MAX; i++)
            machines += !(shares[i] & LAWS_WHOLE) && shares[i] & columns_of(k);
        coded = (unsigned)max_u64(coded, plan_minus(min_u64(machines, different) + 1, k));
    }
    return whole + coded;
}

static enum copy_state read_share(struct laws *w, const struct laws_machine *m, const struct laws_file *f,
                                  unsigned share)
{
    const struct node_range r = range_of(f, share);
    uint8_t *parity = log_is_parity(r.off) ? xmalloc(r.n) : NULL;
    if (parity) {
        const struct stripe stripe = stripe_of(f, share);
        const uint8_t *data[BAND_K_MAX];
        for (unsigned j = 0; j < stripe.k; j++) data[j] = laws_contents(w, stripe_column(stripe, j)).p;
        stripe_encode(stripe, column_of(share), stripe_rows_of(stripe, r), data, parity);
    }
    enum copy_state state = COPY_INTACT;
    for (uint32_t off = 0; state == COPY_INTACT && off < r.n;)
        state = read_piece(m, r, parity ? parity : laws_contents(w, r).p, &off);
    free(parity);
    return state;
}

/* Returns a hash of their locations. */
static uint64_t locate_shares(const struct laws_machine *m, struct laws_file *f)
{
    laws_shares possible = LAWS_WHOLE, located = 0;
    uint64_t hash = 0;
    for (unsigned k = BAND_K_MIN; k <= BAND_K_MAX; k++) possible |= f->codes >> k & 1 ? columns_of(k) : 0;
    each_share(share, possible)
    {
        const uint64_t location = location_of(m, range_of(f, share));
        if (!location) continue;
        located |= 1u << share;
        hash = hash_mix(hash + location + share) | 1;
    }
    laws_copy_on(f, m)->located = located;
    return hash;
}

/* A location may be known before its write has finished, so damage counts only if a fault has caused it. */
static void read_shares(struct laws *w, const struct laws_machine *m, struct laws_file *f, bool after_fault)
{
    struct laws_copy *copy = laws_copy_on(f, m);
    laws_shares found[COPY_INTACT + 1] = {0};
    each_share(share, copy->located) found[read_share(w, m, f, share)] |= 1u << share;
    if (found[COPY_DAMAGED] && after_fault) copy->damaged_at = laws_now(w);
    copy->intact = found[COPY_INTACT];
    copy->hidden = found[COPY_HIDDEN];
    copy->damaged = copy->damaged_at ? found[COPY_DAMAGED] : 0;
}

/* The band only says which share faults strike and messages show. What counts is what the disks have. */
static unsigned main_share(const struct band *b, const struct laws_machine *m, laws_shares found)
{
    const int column = band_kept_column(b, laws_id(m));
    const unsigned own = column < 0 ? 0 : share_of(b->kept_code.k, (unsigned)column);
    return !found || found >> own & 1 ? own : (unsigned)__builtin_ctz(found);
}

static void examine(struct laws *w, const struct laws_machine *m, struct laws_file *f, const struct band *b,
                    bool after_fault)
{
    struct laws_copy *copy = laws_copy_on(f, m);
    const uint64_t location = locate_shares(m, f);
    copy->committed = f->range.index <= log_sure(m->server->node->log);
    if (location != copy->location || copy->located != (copy->intact | copy->damaged | copy->hidden) || after_fault)
        read_shares(w, m, f, after_fault);
    const unsigned own = main_share(b, m, copy->intact | copy->damaged | copy->hidden);
    const enum copy_state state = copy->intact >> own & 1    ? COPY_INTACT
                                  : copy->hidden >> own & 1  ? COPY_HIDDEN
                                  : copy->damaged >> own & 1 ? COPY_DAMAGED
                                                             : COPY_ABSENT;
    if (state == COPY_HIDDEN && copy->state == COPY_ABSENT && !after_fault) { /* It was written through an open file. */
        copy->excused_until = laws_now(w) + LAWS_NOTICE_MS;
        copy->excused = copy->located;
    }
    if (state == COPY_HIDDEN) copy->excused |= copy->hidden; /* So was a new column, which gains no further time. */
    copy->state = state;
    copy->location = location;
    copy->dropped &= state == COPY_ABSENT;
    copy->part = range_of(f, own);
    copy->has_surplus = false;
    const struct node_range kept = own ? copy->part : f->stripe;
    each_share(share, f->codes ? copy->located : 0)
    {
        const struct node_range r = range_of(f, share);
        copy->has_surplus |= r.off < kept.off || r.off + r.n > kept.off + kept.n;
    }
}

static void note_stripe(void *file, uint32_t off, uint32_t len)
{
    struct laws_file *f = file;
    if (off <= f->range.off && f->range.off < off + len) f->stripe = (struct node_range){f->range.index, off, len};
}

/* Returns the committed row of a band that has been coded, or else an empty one. Columns of a document count only in a
 * band that has been coded for all data. */
static struct band follow_code(struct laws *w, struct laws_file *f)
{
    struct band b;
    if (!kv__band_from(w->model->store->map, f->range.index, &b)) b = (struct band){0};
    w->has_mixed |= w->has_coded && b.kept_code.mixed && !f->is_film;
    b = band_for_range(&b, f->is_film);
    if (!b.striped) b = (struct band){0};
    if (b.striped && !f->codes) fs_live_ranges(&w->model->store->fs, f->range.index, note_stripe, f);
    f->codes = b.striped ? f->codes | 1u << b.code.k | 1u << b.kept_code.k | 1u << b.former_k : 0;
    f->k = b.kept_code.k;
    return b;
}

/* ---- the census ---- */

/* A burst of entries can fill a disk and be trimmed again between two checks, so this takes the lowest point. */
static uint64_t spare_bytes(struct sim_disk *disk, uint64_t kept_percent)
{
    struct disk_usage usage = {0};
    check(disk_measure(sim_disk_door(disk), &usage) == 0);
    uint64_t freed = sim_disk_take_peak(disk) - sim_disk_used(disk);
    uint64_t avail = min_u64(usage.avail, sim_disk_room(disk));
    if (usage.inodes <= 1) return 0; /* Compaction needs the last one. */
    return avail - min_u64(avail, freed + usage.total * kept_percent / 100);
}

bool laws_lacks_next_segment(const struct laws_machine *m)
{
    return m->server->node && log_blocked(m->server->node->log) && sim_disk_room(m->server->disk) < LAWS_SEGMENT;
}

/* In place of a faulty store, a node uses only half of the data directory's filesystem. */
static void note_space(struct laws *w, struct laws_machine *m)
{
    const struct sim_server *s = m->server;
    uint64_t bytes = spare_bytes(s->disk, s->stores ? 50 : 0);
    bool uses_stores = !m->half_broken && sim_disk_size(s->disk, "stores"); /* A full disk cannot record the first. */
    for (unsigned i = 0; s->stores && uses_stores && i < s->stores->n; i++)
        if (!s->stores->unlisted[i] && !laws_store_retires(m, i) && m->bad_sectors_in[i] < LAWS_WORN_SECTORS)
            bytes += spare_bytes(s->stores->disks[i], 0);
    if (bytes < FULL_BYTES) m->full_until = laws_now(w) + LAWS_NOTICE_MS;
}

static void note_scrub(struct laws *w, struct laws_machine *m)
{
    if (!m->scrub_pass || log_scrub_record(m->server->node->log)->passes < m->scrub_pass) return;
    m->scrubbed_at = m->scrub_begun_at;
    m->scrub_pass = 0;
    if (!log_scrub_record(m->server->node->log)->last.unrepaired) laws_check_clean_scrub(w, m);
}

static bool is_on_failed_store(const struct laws_machine *m, const struct laws_copy *copy)
{
    const struct piece *p = m->server->node && copy->state == COPY_INTACT ? piece_at(m, copy->part, 0) : NULL;
    return p && segment_of(m, p)->store && !segment_of(m, p)->store->trusted;
}

static void count_file(struct laws *w, struct laws_file *f)
{
    const struct laws_machine *dropper = NULL;
    const struct band b = follow_code(w, f);
    laws_shares all = 0;
    laws_each_machine(m, w)
    {
        struct laws_copy *copy = laws_copy_on(f, m);
        const laws_shares were_intact = copy->committed ? copy->intact : 0;
        all |= copy->intact;
        if (!m->server->node) continue;
        examine(w, m, f, &b, false);
        bool unmet = copy->state == COPY_DAMAGED && copy->damaged_at >= m->scrubbed_at;
        unmet |= copy->state == COPY_HIDDEN && laws_now(w) < min_u64(m->hang_noticed_at, copy->excused_until);
        if (!m->unreachable && (copy->state == COPY_INTACT || unmet)) {
            copy->excused_until = laws_now(w) + LAWS_NOTICE_MS;
            copy->excused = copy->located;
        }
        if (!(were_intact & ~(copy->intact | copy->damaged | copy->hidden)) || !m->member) continue;
        copy->dropped = copy->state == COPY_ABSENT;
        if (copy->dropped) copy->excused_until = 0;
        if (!dropper || m->full_until < dropper->full_until) dropper = m;
    }
    w->has_coded |= all && !(all & LAWS_WHOLE);
    if (dropper) laws_check_drop(w, f, dropper);
    laws_each_machine(m, w) laws_copy_on(f, m)->on_failed_store =
        m->half_broken && is_on_failed_store(m, laws_copy_on(f, m));
}

void laws_note_space(struct laws *w)
{
    laws_each_machine(m, w)
    {
        if (m->server->node) note_space(w, m);
    }
}

void laws_census(struct laws *w)
{
    laws_follow_files(w);
    w->parities_until[kv__copies_load(w->model->store->map).parity.volume_parities] = laws_now(w) + LAWS_NOTICE_MS;
    laws_note_space(w);
    laws_each_file(f, w) count_file(w, f);
    laws_each_machine(m, w) note_scrub(w, m);
}

void laws_census_after_fault(struct laws *w, struct laws_machine *m)
{
    laws_note_space(w);
    if (!m->server->node) return;
    laws_each_file(f, w)
    {
        const struct band b = follow_code(w, f);
        examine(w, m, f, &b, true);
    }
}

unsigned laws_copies_without(struct laws *w, struct laws_file *f, const struct laws_machine *omitted)
{
    laws_shares shares[SIM_SERVERS_MAX] = {0};
    laws_each_machine(m, w) shares[m->server->at] = laws_serves(m) && m != omitted ? laws_copy_on(f, m)->intact : 0;
    return laws_equivalent(shares);
}

unsigned laws_intact_copies(struct laws *w, struct laws_file *f) { return laws_copies_without(w, f, NULL); }

/* A search among the extents that no fault has destroyed. Each is read from the disks once. */
struct search {
    bool (*matches)(struct laws *w, struct laws_file *f, unsigned copies);
    unsigned copies;
    bool only_documents;
    struct omap *seen;
    struct laws_file found;
};

static bool search_extent(struct laws *w, struct search *s, struct node_range range, unsigned number)
{
    const struct slice key = slice_of(&range, sizeof range);
    if (omap_get(s->seen, key, &(struct slice){0}) || sim_is_lost(w->cluster, range)) return false;
    omap_put(s->seen, key, (struct slice){0});
    s->found = (struct laws_file){.range = range, .number = number, .is_film = number & LAWS_FILM};
    const struct band b = follow_code(w, &s->found);
    laws_each_machine(m, w)
    {
        if (laws_serves(m)) examine(w, m, &s->found, &b, false);
    }
    return s->matches(w, &s->found, s->copies);
}

static bool search_tree(struct laws *w, struct search *s, uint32_t tree)
{
    const uint64_t tag = tree ? fs_snapshot_tag(tree) : 0;
    bool found = false;
    struct omap_iter it;
    for (omap_seek(&it, w->model->names[tree], slice_of("", 1)); it.valid && !found; omap_next(&it)) {
        const unsigned number = laws_model_number(omap_iter_value(&it));
        if (s->only_documents && number & LAWS_FILM) continue;
        struct buf pieces = laws_model_extents(w->model, load_u64(omap_iter_key(&it).p) | tag);
        for (size_t i = 0; i < pieces.n / sizeof(struct fs_piece) && !found; i++) {
            const struct fs_piece *p = (const struct fs_piece *)pieces.p + i;
            if (p->kind == FS_PIECE_LOG)
                found = search_extent(w, s, (struct node_range){p->loc.index, p->loc.off, fs_piece_stored(p).bytes},
                                      number);
        }
        buf_free(&pieces);
    }
    return found;
}

static bool search_trees(struct laws *w, struct search *s)
{
    s->seen = omap_new();
    bool found = search_tree(w, s, 0);
    for (struct fs_snapshot snapshot = {0}; !found && laws_model_next_snapshot(w->model, &snapshot);)
        found = search_tree(w, s, snapshot.id);
    omap_free(s->seen);
    return found;
}

static bool has_fewer_copies(struct laws *w, struct laws_file *f, unsigned copies)
{
    return laws_intact_copies(w, f) < copies;
}

bool laws_snapshot_is_out_of_reach(struct laws *w)
{
    return search_trees(w, &(struct search){has_fewer_copies, .copies = 1});
}

/* Damage is a matter for the other checks, so a copy counts if all of it has a location. */
static bool has_fewer_whole_copies(struct laws *w, struct laws_file *f, unsigned copies)
{
    unsigned whole = 0;
    laws_each_machine(m, w) whole += laws_serves(m) && laws_copy_on(f, m)->located & LAWS_WHOLE;
    return whole < copies;
}

bool laws_find_weak_document(struct laws *w, unsigned copies, struct laws_file *out)
{
    struct search s = {has_fewer_whole_copies, copies, .only_documents = true};
    const bool found = search_trees(w, &s);
    *out = s.found;
    return found;
}

bool laws_has_coded_data(struct laws *w)
{
    return search_trees(w, &(struct search){has_fewer_whole_copies, .copies = 1});
}

unsigned laws_excused_copies(struct laws *w, struct laws_file *f)
{
    laws_shares shares[SIM_SERVERS_MAX] = {0};
    laws_each_machine(m, w)
    {
        const struct laws_copy *copy = laws_copy_on(f, m);
        if (m->member && laws_now(w) < copy->excused_until) shares[m->server->at] = copy->excused;
    }
    return laws_equivalent(shares);
}
