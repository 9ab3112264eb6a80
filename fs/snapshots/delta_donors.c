/* delta_donors.c - finds the data of a delta that its receiver already has, as after `cp` or `undelete`.
 *
 * No row leads from an address to its files, so the shared extents are indexed in passes: over the base, over what
 * differs in each other snapshot of the receiver, and over the changed files. The first pass is the only work for a
 * delta that grows with the tree. */
#include <stdlib.h>

#include "fs/snapshots/delta_walk.h"
#include "fs/data/payload.h"
#include "fs/data/remnant.h"

enum {
    INDEXES = 32,         /* more than there are standbys, so that their transfers do not displace each other */
    DONORS_MAX = 1 << 20, /* of one index; further shared data is sent again */
    OVERLAPS_MAX = 16,    /* donors that one search examines */
    ADDRESS_BYTES = 2 * sizeof(uint64_t) + sizeof(uint32_t),
};

struct donor {
    enum fs_record_kind kind;
    uint64_t ino, off;
    uint64_t entry, address; /* see fs__extent_address() */
    uint32_t len, snapshot;
};

struct donor_index {
    uint64_t from, to;
    uint64_t moved_index;    /* of the latest move before the first pass */
    struct omap *by_address; /* NULL if the index is unused */
    struct buf others;
    size_t pass;
    struct fs_extent_at at;
};

struct fs_donors {
    struct donor_index indexes[INDEXES];
    unsigned started;
};

static void forget(struct donor_index *index)
{
    omap_free(index->by_address);
    buf_free(&index->others);
    *index = (struct donor_index){0};
}

struct fs_donors *fs_donors_new(void) { return xcalloc(1, sizeof(struct fs_donors)); }

void fs_donors_free(struct fs_donors *donors)
{
    for (unsigned i = 0; i < INDEXES; i++) forget(&donors->indexes[i]);
    free(donors);
}

void fs_donors_prune(struct fs_donors *donors, const struct fs *fs)
{
    struct fs_snapshot snapshot;
    for (struct donor_index *index = donors->indexes; index < donors->indexes + INDEXES; index++) {
        if (!index->by_address) continue;
        bool has_base = index->from == FS_DELTA_EMPTY || fs_snapshot_get(fs, index->from, &snapshot);
        if (!has_base || !fs_snapshot_get(fs, index->to, &snapshot)) forget(index);
    }
}

struct donor_index *fs__donors_find(const struct fs_delta *delta)
{
    for (unsigned i = 0; i < INDEXES; i++) {
        struct donor_index *index = &delta->donors->indexes[i];
        if (!index->by_address || index->from != delta->from || index->to != delta->to) continue;
        if (slice_eq(buf_slice(&index->others), delta->others)) return index;
    }
    return NULL;
}

void fs__donors_start(const struct fs_delta *delta, const struct fs *fs)
{
    struct donor_index *index = fs__donors_find(delta);
    if (!index) index = &delta->donors->indexes[delta->donors->started++ % INDEXES];
    forget(index);
    *index = (struct donor_index){.from = delta->from, .to = delta->to, .by_address = omap_new()};
    index->moved_index = fs_remnants(fs).moved_index;
    put_bytes(&index->others, delta->others);
}

bool fs__donors_predate(const struct donor_index *index, const struct fs *fs, const struct extent *e)
{
    return e->loc.index > index->moved_index && e->loc.index <= fs_remnants(fs).moved_index;
}

/* ---- searching ---- */

static struct slice address_key(uint8_t key[ADDRESS_BYTES], const struct extent *e, uint32_t len)
{
    store_be64(key, e->loc.index);
    store_be64(key + sizeof(uint64_t), fs__extent_address(e));
    store_be32(key + 2 * sizeof(uint64_t), len);
    return slice_of(key, ADDRESS_BYTES);
}

static bool has_arrived(const struct donor *donor, const struct fs_record *record)
{
    if (donor->kind != FS_RECORD_FROM_TREE || donor->ino < record->ino) return true;
    return donor->ino == record->ino && donor->off + donor->len <= record->off;
}

void fs__donors_apply(const struct donor_index *index, const struct extent *e, struct fs_record *record)
{
    uint8_t key[ADDRESS_BYTES];
    struct omap_iter it;
    struct donor donor;
    omap_seek_le(&it, index->by_address, address_key(key, e, UINT32_MAX));
    for (unsigned seen = 0; it.valid && seen < OVERLAPS_MAX; seen++, omap_prev(&it)) {
        memcpy(&donor, omap_iter_value(&it).p, sizeof donor);
        if (donor.entry != e->loc.index) return;
        uint64_t skipped = fs__extent_address(e) - donor.address;
        if (skipped >= donor.len || !has_arrived(&donor, record)) continue;
        record->kind = donor.kind;
        record->donor = donor.ino;
        record->snapshot = donor.snapshot;
        record->donor_off = donor.off + skipped;
        record->len = min_u64(record->len, donor.len - skipped);
        return;
    }
}

/* ---- building ---- */

static void note_sharing(void *shared, const struct run *run)
{
    if (fs__run_references(run) > 1) *(bool *)shared = true;
}

bool fs__extent_is_shared(const struct omap *rows, const struct extent *e)
{
    bool shared = false;
    if (fs__extent_in_log(e)) fs__payload_runs(rows, e->loc, fs__extent_stored(e), note_sharing, &shared);
    return shared;
}

/* A pass visits the extents that `tree` has in the files that may differ from `other`. */
struct pass {
    uint64_t tree, other;
    struct fs_extent_at *at;
    fs_extent_fn *emit;
    void *ctx;
};

/* Returns true at the end of the file. */
static bool visit_file(const struct pass *pass, const struct fs_view *view, uint64_t *work)
{
    struct inode n;
    struct extent_iter it;
    struct extent e;
    if (fs__inode_get(view->map, pass->at->ino, &n) || !fs__is_regular(&n)) return true;
    int got = fs__extent_first(&it, view->map, n.contents, pass->at->off, &e);
    for (; got > 0 && !view->exhausted && *work < DELTA_PAGE_WORK; got = fs__extent_next(&it, &e)) {
        const struct fs_piece piece = fs__extent_piece(&e);
        bool goes_on = !fs__extent_in_log(&e) || pass->emit(pass->ctx, n.a.ino, &piece);
        pass->at->off = fs__extent_end(&e);
        *work += goes_on ? DELTA_ROW_WORK : DELTA_PAGE_WORK;
    }
    return got <= 0 && !view->exhausted;
}

static int advance_pass(const struct fs *fs, const struct pass *pass)
{
    struct fs_view tree = {0}, other = {0};
    struct fs_extent_at *at = pass->at;
    bool exist = fs_delta_view_open(&tree, fs, pass->tree, true) && fs_delta_view_open(&other, fs, pass->other, true);
    if (exist) fs__delta_pair(&tree, &other, false);
    for (uint64_t work = 0; exist && work < DELTA_PAGE_WORK; work += DELTA_ROW_WORK) {
        if (!fs__delta_next_inode(&tree, &other, &at->ino, &work) || at->ino == FS_INO_END) break;
        if (!visit_file(pass, &tree, &work)) break;
        *at = (struct fs_extent_at){.ino = at->ino + 1};
    }
    fs_view_close(&tree);
    fs_view_close(&other);
    return exist ? 0 : -ESTALE;
}

int fs_delta_extents(const struct fs *fs, uint64_t snapshot, struct fs_extent_at *at, fs_extent_fn *emit, void *ctx)
{
    return advance_pass(fs, &(struct pass){snapshot, FS_DELTA_EMPTY, at, emit, ctx});
}

struct builder {
    const struct fs *fs;
    struct donor_index *index;
    enum fs_record_kind kind;
    uint32_t snapshot;
};

static bool add_donor(void *builder, uint64_t ino, const struct fs_piece *piece)
{
    const struct builder *b = builder;
    const struct extent e = {.off = piece->file_off, .len = piece->len, .loc = piece->loc, .pack = piece->pack};
    uint8_t key[ADDRESS_BYTES];
    struct fs_record known = {.ino = ino, .off = e.off, .len = e.len};
    if (!fs__extent_is_shared(b->fs->map, &e)) return true;
    fs__donors_apply(b->index, &e, &known);
    if ((known.donor && known.len == e.len) || omap_count(b->index->by_address) >= DONORS_MAX) return true;
    const struct donor donor = {b->kind, ino, e.off, e.loc.index, fs__extent_address(&e), e.len, b->snapshot};
    omap_put(b->index->by_address, address_key(key, &e, e.len), slice_of(&donor, sizeof donor));
    return true;
}

/* Number 0 is the base. */
static uint64_t received_tree(const struct donor_index *index, size_t number)
{
    return number ? load_u32(index->others.p + (number - 1) * sizeof(uint32_t)) : index->from;
}

/* A pass whose snapshot has been deleted is left out. */
bool fs__donors_build(struct donor_index *index, const struct fs *fs)
{
    size_t last = index->others.n / sizeof(uint32_t) + 1;
    struct builder builder = {.fs = fs, .index = index, .kind = FS_RECORD_FROM_TREE};
    struct pass pass = {index->to, index->from, &index->at, add_donor, &builder};
    if (index->pass > last) return true;
    if (index->pass < last) {
        pass.tree = received_tree(index, index->pass);
        pass.other = index->pass ? received_tree(index, index->pass - 1) : FS_DELTA_EMPTY;
        builder.kind = index->pass ? FS_RECORD_FROM_OTHER : FS_RECORD_FROM_BASE;
        builder.snapshot = (uint32_t)pass.tree;
    }
    if (advance_pass(fs, &pass) || index->at.ino == FS_INO_END) {
        index->pass++;
        index->at = (struct fs_extent_at){0};
    }
    return false;
}
