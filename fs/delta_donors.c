/* delta_donors.c - finds the data of a delta that its receiver already has, as after `cp` or `undelete`.
 *
 * No row leads from an address to its files, so one pass over the base and the changed files indexes their shared
 * extents. It is the only work for a delta that grows with the tree. */
#include <stdlib.h>

#include "fs/delta_walk.h"
#include "fs/payload.h"

enum {
    INDEXES = 32,         /* more than there are standbys, so that their transfers do not displace each other */
    DONORS_MAX = 1 << 20, /* of one index; further shared data is sent again */
    OVERLAPS_MAX = 16,    /* donors that one search examines */
    ADDRESS_BYTES = sizeof(uint64_t) + 2 * sizeof(uint32_t),
};

struct donor {
    enum fs_record_kind kind;
    uint64_t ino, off;
    struct fs_loc loc;
    uint32_t len;
};

enum pass { PASS_BASE, PASS_CHANGES, PASS_DONE };

struct donor_index {
    uint64_t from, to;
    struct omap *by_address; /* NULL if the index is unused */
    enum pass pass;
    struct fs_extent_at at;
};

struct fs_donors {
    struct donor_index indexes[INDEXES];
    unsigned started;
};

static void forget(struct donor_index *index)
{
    omap_free(index->by_address);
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
        if (index->by_address && index->from == delta->from && index->to == delta->to) return index;
    }
    return NULL;
}

void fs__donors_start(const struct fs_delta *delta)
{
    struct donor_index *index = &delta->donors->indexes[delta->donors->started++ % INDEXES];
    forget(index);
    *index = (struct donor_index){.from = delta->from, .to = delta->to, .by_address = omap_new()};
}

/* ---- searching ---- */

static struct slice address_key(uint8_t key[ADDRESS_BYTES], struct fs_loc loc, uint32_t len)
{
    store_be64(key, loc.index);
    store_be32(key + sizeof loc.index, loc.off);
    store_be32(key + sizeof loc.index + sizeof loc.off, len);
    return slice_of(key, ADDRESS_BYTES);
}

static bool has_arrived(const struct donor *donor, const struct fs_record *record)
{
    if (donor->kind == FS_RECORD_FROM_BASE || donor->ino < record->ino) return true;
    return donor->ino == record->ino && donor->off + donor->len <= record->off;
}

void fs__donors_apply(const struct donor_index *index, struct fs_loc loc, struct fs_record *record)
{
    uint8_t key[ADDRESS_BYTES];
    struct omap_iter it;
    struct donor donor;
    omap_seek_le(&it, index->by_address, address_key(key, loc, UINT32_MAX));
    for (unsigned seen = 0; it.valid && seen < OVERLAPS_MAX; seen++, omap_prev(&it)) {
        memcpy(&donor, omap_iter_value(&it).p, sizeof donor);
        if (donor.loc.index != loc.index) return;
        uint32_t skipped = loc.off - donor.loc.off;
        if (skipped >= donor.len || !has_arrived(&donor, record)) continue;
        record->kind = donor.kind;
        record->donor = donor.ino;
        record->donor_off = donor.off + skipped;
        record->len = min_u64(record->len, donor.len - skipped);
        return;
    }
}

/* ---- building ---- */

static void note_sharing(void *shared, const struct run *run)
{
    if (run->refs / REFERENCE_SAVED + run->refs % REFERENCE_SAVED > 1) *(bool *)shared = true;
}

bool fs__extent_is_shared(const struct omap *rows, const struct extent *e)
{
    bool shared = false;
    if (fs__extent_in_log(e)) fs__payload_runs(rows, e->loc, e->len, note_sharing, &shared);
    return shared;
}

static void add_donor(struct donor_index *index, const struct extent *e)
{
    uint8_t key[ADDRESS_BYTES];
    struct fs_record known = {.ino = index->at.ino, .off = e->off, .len = e->len};
    fs__donors_apply(index, e->loc, &known);
    if ((known.donor && known.len == e->len) || omap_count(index->by_address) >= DONORS_MAX) return;
    enum fs_record_kind kind = index->pass == PASS_BASE ? FS_RECORD_FROM_BASE : FS_RECORD_FROM_TREE;
    const struct donor donor = {kind, index->at.ino, e->off, e->loc, e->len};
    omap_put(index->by_address, address_key(key, e->loc, e->len), slice_of(&donor, sizeof donor));
}

/* Returns true at the end of the file. */
static bool index_file(struct donor_index *index, const struct fs_view *view, uint64_t *work)
{
    struct inode n;
    struct extent_iter it;
    struct extent e;
    if (fs__inode_get(view->map, index->at.ino, &n) || !fs__is_regular(&n)) return true;
    int got = fs__extent_first(&it, view->map, n.contents, index->at.off, &e);
    for (; got > 0 && !view->exhausted && *work < DELTA_PAGE_WORK; got = fs__extent_next(&it, &e)) {
        if (fs__extent_is_shared(view->rows, &e)) add_donor(index, &e);
        index->at.off = fs__extent_end(&e);
        *work += DELTA_ROW_WORK;
    }
    return got <= 0 && !view->exhausted;
}

bool fs__donors_build(struct donor_index *index, const struct fs_view *from, const struct fs_view *to)
{
    const struct fs_view empty = {.rows = from->rows};
    if (index->pass == PASS_DONE) return true;
    bool in_base = index->pass == PASS_BASE;
    for (uint64_t work = 0; work < DELTA_PAGE_WORK; work += DELTA_ROW_WORK) {
        if (!fs__delta_next_inode(from, in_base ? &empty : to, &index->at.ino, &work)) break;
        if (index->at.ino == FS_INO_END) {
            index->pass++;
            index->at = (struct fs_extent_at){0};
            break;
        }
        if (!index_file(index, in_base ? from : to, &work)) break;
        index->at = (struct fs_extent_at){.ino = index->at.ino + 1};
    }
    return false;
}
