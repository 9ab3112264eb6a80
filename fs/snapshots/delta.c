/* delta.c - computes a delta. See delta.h.
 *
 * The saved rows between two snapshots name the inodes, entries and attributes that may differ, so the work follows the
 * retained history and not the size of the tree. Data is compared by its address at equal offsets. Selecting it by age
 * would miss holes and old data that has been shared into a file.
 *
 * Replaying system calls on a standby would need an order for renames, and exceptions for flags and quotas. Shipping
 * the log would also replicate the deletion of snapshots. */
#include "fs/snapshots/delta_walk.h"
#include "fs/dirent.h"
#include "fs/snapshots/history.h"
#include "fs/snapshots/last_rights.h"
#include "fs/snapshots/omitted.h"
#include "fs/snapshots/unsent.h"

enum {
    PAGE_BYTES = 128 * KIB,
    LISTING_BYTES = 16 * KIB,     /* One difference makes a comparison fetch a whole page. */
    SHARED_BYTES_MIN = 256 * KIB, /* Less shared data in a page does not pay for a search of the base. */
};

struct walk {
    const struct fs *fs;
    struct fs_delta *delta;
    struct fs_view *from, *to;
    struct donor_index *donors;
    struct buf records;
    uint64_t work;
    uint64_t shared_bytes; /* that a new index of donors might save */
    int err;
    struct inode before, after; /* of the current inode; the mode is 0 if that tree lacks it */
};

static bool must_stop(const struct walk *w)
{
    const struct fs_delta *delta = w->delta;
    if (w->err || w->from->exhausted || w->to->exhausted || w->work >= DELTA_PAGE_WORK) return true;
    if (!fs_position_before(&delta->at, &delta->until)) return true;
    if (delta->style != FS_DELTA_LISTING) return w->records.n >= PAGE_BYTES;
    return w->records.n >= LISTING_BYTES || delta->data_bytes + FS_DELTA_DATA_MAX > FS_DELTA_LISTED_MAX;
}

/* Moves to a record's position. Returns false if the record belongs to the next page. */
static bool reach(struct walk *w, const struct fs_record *record)
{
    w->delta->at = fs_record_position(record);
    return !must_stop(w);
}

static void emit(struct walk *w, const struct fs_record *record)
{
    fs_record_encode(record, &w->records);
    if (record->kind == FS_RECORD_DATA) w->delta->data_bytes += record->len;
}

/* ---- candidates ---- */

static bool saved_between(const struct fs_view *a, const struct fs_view *b, uint32_t id)
{
    return (id < a->id) != (id < b->id);
}

static bool omits_more(const struct fs_view *view, const struct fs_view *other)
{
    for (struct reader in = reader_of(view->unsent); reader_left(&in);)
        if (!fs__view_omits(other, get_u64(&in))) return true;
    if (!fs_snapshot_is_whole(view->rows, view->id)) return false; /* No standby copies such a snapshot. */
    for (uint64_t id = 0; (id = fs_omitted_next(view->rows, view->id, id));)
        if (!fs__view_omits(other, id)) return true;
    return false;
}

void fs__delta_pair(struct fs_view *a, struct fs_view *b, bool rewinds)
{
    a->unsent = fs__unsent_list(a->rows, rewinds ? FS_DELTA_LIVE : a->id);
    b->unsent = fs__unsent_list(b->rows, rewinds ? FS_DELTA_LIVE : b->id);
    a->omits_otherwise = b->omits_otherwise = omits_more(a, b) || omits_more(b, a);
}

/* If only one tree omits a volume, no saved row names its files, so every inode is a candidate. */
bool fs__delta_next_inode(const struct fs_view *a, const struct fs_view *b, uint64_t *ino, uint64_t *work)
{
    struct key k;
    struct saved_key start;
    struct saved_row row;
    struct omap_iter it;
    const uint64_t first_new = a->omits_otherwise ? 0 : min_u64(a->next_ino, b->next_ino);
    const uint64_t end = max_u64(a->next_ino, b->next_ino);
    uint64_t found = fs_next_inode(&(struct fs){.map = (struct omap *)a->rows}, max_u64(*ino, first_new));
    if (!found || found > end) found = end;
    omap_seek(&it, a->rows, fs__saved_key(&start, fs__key_id(&k, ROW_INODE, *ino), 0));
    for (; fs__saved_row(&it, &row) && row.key.p[0] == ROW_INODE; omap_next(&it)) {
        *ino = fs__key_get_id(row.key);
        if (*ino >= found) break;
        if (*ino >= first_new || saved_between(a, b, row.id)) return true;
        if (++*work >= DELTA_PAGE_WORK) return false;
    }
    *ino = found < end ? found : FS_INO_END;
    return true;
}

/* ---- entries and extended attributes ---- */

static struct fs_record named_record(struct slice key, bool present)
{
    struct fs_record record = {.ino = fs__key_get_id(key), .name = fs__key_tail(key)};
    if (key.p[0] == ROW_ENTRY)
        record.kind = present ? FS_RECORD_ENTRY : FS_RECORD_NO_ENTRY;
    else
        record.kind = present ? FS_RECORD_XATTR : FS_RECORD_NO_XATTR;
    return record;
}

static struct slice portable_value(struct slice key, struct slice value)
{
    return key.p[0] == ROW_ENTRY ? fs__dirent_unstamped(value) : value;
}

/* Like the other walk_*() functions, this returns false if the page has ended. */
static bool walk_all_rows(struct walk *w, struct slice first, bool present)
{
    struct omap_iter it;
    omap_seek(&it, present ? w->to->map : w->from->map, first);
    for (; it.valid; omap_next(&it)) {
        struct fs_record record = named_record(omap_iter_key(&it), present);
        record.value = portable_value(omap_iter_key(&it), omap_iter_value(&it));
        if (!reach(w, &record)) return false;
        emit(w, &record);
        w->work += DELTA_ROW_WORK;
    }
    return true;
}

static void compare_row(struct walk *w, struct slice key)
{
    struct slice before, after;
    bool had = omap_get(w->from->map, key, &before), has = omap_get(w->to->map, key, &after);
    struct fs_record record = named_record(key, has);
    if (has) record.value = portable_value(key, after);
    if (had != has || (has && !slice_eq(portable_value(key, before), record.value))) emit(w, &record);
    w->work += DELTA_ROW_WORK;
}

static bool walk_saved_rows(struct walk *w, struct slice first)
{
    struct saved_key start;
    struct saved_row row;
    struct omap_iter it;
    struct slice compared = {0};
    omap_seek(&it, w->fs->map, fs__saved_key(&start, first, 0));
    for (; fs__saved_row(&it, &row) && fs__key_of(row.key, first.p[0], w->delta->at.ino); omap_next(&it)) {
        w->work++;
        if (slice_eq(row.key, compared)) continue;
        const struct fs_record record = named_record(row.key, true);
        if (!reach(w, &record)) return false;
        if (!saved_between(w->from, w->to, row.id)) continue;
        compare_row(w, row.key);
        compared = row.key;
    }
    return true;
}

static bool walk_rows(struct walk *w, int kind)
{
    struct key k;
    const struct fs_position *at = &w->delta->at;
    struct slice first = fs__key_name(&k, kind, at->ino, slice_of(at->name, at->name_bytes));
    const bool may_omit = kind == ROW_ENTRY && w->to->omits_otherwise;
    const bool had = w->before.a.mode && !(may_omit && fs__view_omits(w->from, at->ino));
    const bool has = w->after.a.mode && !(may_omit && fs__view_omits(w->to, at->ino));
    if (kind == ROW_ENTRY && fs__view_omits(w->from, at->ino) && fs__view_omits(w->to, at->ino)) return true;
    return had && has ? walk_saved_rows(w, first) : walk_all_rows(w, first, has);
}

/* ---- ranges ---- */

/* The extents of a file in one tree. After the last one, `extent` is empty and starts at FS_SIZE_MAX. */
struct side {
    struct extent_iter it;
    struct extent extent;
};

static void side_took(struct walk *w, struct side *side, int got)
{
    if (got < 0) w->err = got;
    if (got <= 0) side->extent = (struct extent){.off = FS_SIZE_MAX};
}

static void side_open(struct walk *w, struct side *side, const struct omap *map, const struct inode *n, uint64_t off)
{
    side_took(w, side, fs__is_regular(n) ? fs__extent_first(&side->it, map, n->contents, off, &side->extent) : 0);
}

static void side_advance(struct walk *w, struct side *side, const struct omap *map, const struct inode *n, uint64_t off)
{
    uint64_t end = fs__extent_end(&side->extent);
    if (end == off) side_took(w, side, fs__extent_next(&side->it, &side->extent));
    if (end < off) side_open(w, side, map, n, off);
}

static bool same_storage(const struct extent *a, const struct extent *b)
{
    if (a->inlined != b->inlined || a->reserved != b->reserved) return false;
    if (a->inlined) return memcmp(a->bytes, b->bytes, a->len) == 0;
    return a->reserved || (a->loc.index == b->loc.index && fs__extent_address(a) == fs__extent_address(b));
}

/* A record does not cross a multiple of this length. */
static uint64_t alignment_of(enum fs_record_kind kind)
{
    if (kind == FS_RECORD_DATA) return FS_DELTA_DATA_MAX;
    return kind == FS_RECORD_RESERVED ? FS_DELTA_RESERVE_MAX : FS_DELTA_SHARE_MAX;
}

static void describe_storage(struct walk *w, const struct extent *e, struct fs_record *range)
{
    range->kind = e->reserved ? FS_RECORD_RESERVED : FS_RECORD_DATA;
    range->len = min_u64(range->len, alignment_of(range->kind) - range->off % alignment_of(range->kind));
    if (w->delta->style == FS_DELTA_REWIND && !e->reserved) {
        range->kind = FS_RECORD_FROM_BASE;
        range->donor = range->ino;
        range->donor_off = range->off;
    } else if (w->delta->donors && fs__extent_is_shared(w->fs->map, e)) {
        if (w->donors) fs__donors_apply(w->donors, e, range);
        if (!w->donors || (!range->donor && fs__donors_predate(w->donors, w->fs, e))) w->shared_bytes += range->len;
    }
}

/* Describes the range that starts at `off`. Its kind is 0 if it is the same in both trees. */
static struct fs_record next_range(struct walk *w, const struct extent *before, const struct extent *after,
                                   uint64_t off)
{
    struct fs_record range = {.ino = w->after.a.ino, .off = off};
    if (after->off > off) {
        range.len = after->off - off;
        if (before->off < after->off || w->delta->style == FS_DELTA_LISTING) range.kind = FS_RECORD_HOLE;
        return range;
    }
    bool had = before->off <= off;
    uint64_t end = min_u64(fs__extent_end(after), had ? fs__extent_end(before) : before->off);
    const struct extent part = fs__extent_part(after, off, end);
    const struct extent old = had ? fs__extent_part(before, off, end) : part;
    range.len = part.len;
    if (!had || !same_storage(&old, &part)) describe_storage(w, &part, &range);
    return range;
}

static bool extends(const struct walk *w, const struct fs_record *range, const struct fs_record *next)
{
    if (!next->kind || next->kind != range->kind || next->off % alignment_of(next->kind) == 0) return false;
    if (w->work >= DELTA_PAGE_WORK && w->delta->style != FS_DELTA_LISTING) return false;
    if (!range->donor) return true;
    if (next->snapshot != range->snapshot) return false;
    bool feeds_itself =
        next->kind == FS_RECORD_FROM_TREE && next->donor == next->ino && next->donor_off + next->len > range->off;
    return next->donor == range->donor && next->donor_off == range->donor_off + range->len && !feeds_itself;
}

static bool walk_ranges(struct walk *w)
{
    struct side before, after;
    struct fs_record range = {.off = w->delta->at.off};
    side_open(w, &before, w->from->map, &w->before, range.off);
    side_open(w, &after, w->to->map, &w->after, range.off);
    for (uint64_t off = range.off; off < FS_SIZE_MAX; off = range.off + range.len) {
        side_advance(w, &before, w->from->map, &w->before, off);
        side_advance(w, &after, w->to->map, &w->after, off);
        const struct fs_record next = next_range(w, &before.extent, &after.extent, off);
        w->work += DELTA_ROW_WORK;
        if (extends(w, &range, &next)) {
            range.len += next.len;
            continue;
        }
        if (range.kind) emit(w, &range);
        w->delta->at.off = off;
        if (must_stop(w)) return false;
        range = next;
    }
    if (range.kind) emit(w, &range);
    return true;
}

/* ---- inodes ---- */

static void load_inode(struct walk *w, const struct omap *map, struct inode *out)
{
    int err = fs__inode_get(map, w->delta->at.ino, out);
    if (err) *out = (struct inode){0};
    if (err && err != -ENOENT) w->err = err;
}

static bool has_parity(const struct walk *w)
{
    struct fs_volume volume;
    return w->delta->with_options && fs__is_regular(&w->after) && fs_volume_get(w->fs, w->after.volume, &volume) &&
           volume.parity;
}

static void compare_attributes(struct walk *w)
{
    struct buf before = {0}, after = {0};
    if (w->before.a.mode) fs__delta_inode_encode(w->from->map, &w->before, &before);
    fs__delta_inode_encode(w->to->map, &w->after, &after);
    if (!slice_eq(buf_slice(&before), buf_slice(&after))) {
        if (has_parity(w)) fs__delta_options_encode(FS_VOLUME_PARITY, &after);
        emit(w, &(struct fs_record){.kind = FS_RECORD_INODE, .ino = w->after.a.ino, .value = buf_slice(&after)});
    }
    buf_free(&before);
    buf_free(&after);
}

/* A directory loses its entries one by one before it goes, which bounds the work of applying a page. */
static bool walk_part(struct walk *w)
{
    uint64_t ino = w->delta->at.ino;
    switch (w->delta->at.part) {
    case FS_PART_INODE:
        if (w->after.a.mode) compare_attributes(w);
        break;
    case FS_PART_XATTRS:
        return !(w->before.a.has_xattr || w->after.a.has_xattr) || walk_rows(w, ROW_XATTR);
    case FS_PART_ENTRIES:
        return !(fs__is_dir(&w->before) || fs__is_dir(&w->after)) || walk_rows(w, ROW_ENTRY);
    case FS_PART_RANGES:
        return !fs__is_regular(&w->after) || walk_ranges(w);
    case FS_PART_REMOVAL:
        if (w->before.a.mode && !w->after.a.mode && ino != FS_ROOT_INO)
            emit(w, &(struct fs_record){.kind = FS_RECORD_NO_INODE, .ino = ino});
        break;
    }
    return true;
}

static void advance_inode(struct walk *w)
{
    struct fs_position *at = &w->delta->at;
    uint64_t ino = at->ino;
    bool found = fs__delta_next_inode(w->from, w->to, &ino, &w->work);
    if (ino != at->ino) *at = (struct fs_position){.ino = ino};
    if (!found || ino == FS_INO_END) return;
    load_inode(w, w->from->map, &w->before);
    load_inode(w, w->to->map, &w->after);
    w->work += DELTA_ROW_WORK;
    while (at->ino == ino && !must_stop(w) && walk_part(w)) {
        if (at->part == FS_PART_REMOVAL)
            *at = (struct fs_position){.ino = ino + 1};
        else
            *at = (struct fs_position){.ino = ino, .part = at->part + 1};
    }
}

/* Snapshots do not keep the settings of volumes, so every delta has the current ones. Only the option that decides
 * about the files is as the newer tree has it. */
static void advance_volume(struct walk *w)
{
    struct fs_position *at = &w->delta->at;
    struct fs_volume volume;
    struct buf settings = {0};
    if (!fs_volume_next(w->fs, at->off ? at->off - 1 : 0, &volume)) {
        *at = FS_POSITION_END;
        return;
    }
    volume.no_standby =
        fs__unsent_has(w->to->unsent, volume.id) || fs__unsent_has(fs__unsent_list(w->fs->map, w->to->id), volume.id);
    fs__delta_volume_encode(&volume, &settings);
    if (w->delta->with_options) fs__delta_options_encode(fs_volume_options(&volume), &settings);
    emit(w, &(struct fs_record){.kind = FS_RECORD_VOLUME, .ino = volume.id, .value = buf_slice(&settings)});
    buf_free(&settings);
    at->off = volume.id + 1;
}

/* ---- pages ---- */

bool fs_delta_view_open(struct fs_view *view, const struct fs *fs, uint64_t id, bool bounded)
{
    struct fs_snapshot snapshot = {0};
    if (id == FS_DELTA_LIVE)
        snapshot = (struct fs_snapshot){.id = FS_DELTA_LIVE, .next_ino = FS_INO_END};
    else if (id != FS_DELTA_EMPTY && !fs_snapshot_get(fs, id, &snapshot))
        return false;
    fs_view_open(view, fs, &snapshot, bounded && id != FS_DELTA_LIVE ? fs->local.gaps : NULL);
    return true;
}

static int fill_page(struct walk *w)
{
    struct fs_delta *delta = w->delta;
    if (delta->style == FS_DELTA_LAST_RIGHTS) {
        fs__last_rights_page(w->fs, delta, &w->records);
        return 0;
    }
    w->donors = delta->donors ? fs__donors_find(delta) : NULL;
    if (w->donors && !fs__donors_build(w->donors, w->fs)) return -EAGAIN;
    while (!must_stop(w) && delta->at.ino < FS_INO_END) advance_inode(w);
    while (!must_stop(w) && delta->at.ino == FS_INO_END) advance_volume(w);
    if (w->from->exhausted || w->to->exhausted) return -EAGAIN;
    if (w->err || w->shared_bytes < SHARED_BYTES_MIN) return w->err;
    fs__donors_start(delta, w->fs);
    return -EAGAIN;
}

int fs_delta_page(const struct fs *fs, struct fs_delta *delta, struct buf *records)
{
    struct fs_delta next = *delta;
    struct fs_view from = {0}, to = {0};
    struct walk w = {.fs = fs, .delta = &next, .from = &from, .to = &to};
    bool bounded = delta->style != FS_DELTA_REWIND;
    next.data_bytes = 0;
    if (delta->style != FS_DELTA_CHANGES || delta->from == FS_DELTA_LIVE || delta->to == FS_DELTA_LIVE)
        next.donors = NULL;
    bool exist =
        fs_delta_view_open(w.from, fs, delta->from, bounded) && fs_delta_view_open(w.to, fs, delta->to, bounded);
    if (exist) fs__delta_pair(w.from, w.to, delta->style == FS_DELTA_REWIND);
    int err = exist && !w.from->volume && !w.to->volume ? fill_page(&w) : -ESTALE;
    if (!err) {
        *delta = next;
        put_bytes(records, buf_slice(&w.records));
    }
    fs_view_close(w.from);
    fs_view_close(w.to);
    buf_free(&w.records);
    return err;
}
