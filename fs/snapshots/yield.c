/* yield.c - see yield.h. */
#include <stdlib.h>

#include "fs/data/extent.h"
#include "fs/snapshots/history.h"
#include "fs/data/payload.h"
#include "fs/accounts/quota.h"
#include "fs/snapshots/of_volume.h"
#include "fs/snapshots/omitted.h"

enum { STEP_ROWS = 2048, STEP_ROWS_BY_ACCOUNT = 512 };

/* The last member stands for all snapshots of volumes. They are never deleted for space, and they must not separate the
 * cluster's snapshots that retain the data of another volume. */
#define OF_VOLUMES UINT32_MAX

struct member {
    uint32_t id;
    uint64_t next_ino;
};

/* Data that the members from `first` to `last` retain. */
struct span {
    uint32_t first, last;
    struct fs_tally data;
};

struct fs_yield {
    struct member *members; /* the snapshots when the survey began, oldest first */
    uint32_t count;
    uint64_t pinned;
    struct saved_key cursor; /* the next saved row to examine */
    size_t cursor_bytes;     /* 0: all have been examined */
    struct omap *shared;     /* the key of a payload row with several saved references, to a struct span */
    struct omap *spans;      /* the positions of the last and the first member, to a struct span */
    /* Only a survey by account has the rest. */
    struct omap *files;    /* the number that a file's extents are found by, to its inode if that differs */
    struct omap *retained; /* an account to its bytes */
    struct {
        uint64_t volume;
        uint32_t from, found;
    } showing; /* the last result of first_showing() */
};

struct fs_yield *fs_yield_new(const struct fs *fs, uint64_t pinned)
{
    struct buf members = {0};
    struct fs_yield *survey = xmalloc(sizeof *survey);
    for (struct fs_snapshot s = {0}; fs_snapshot_next(fs, s.id, &s);)
        buf_append(&members, &(struct member){s.id, s.next_ino}, sizeof(struct member));
    buf_append(&members, &(struct member){OF_VOLUMES, UINT64_MAX}, sizeof(struct member));
    *survey = (struct fs_yield){.members = (struct member *)members.p,
                                .count = (uint32_t)(members.n / sizeof(struct member)),
                                .pinned = pinned,
                                .cursor = {{ROW_SAVED, ROW_EXTENT}},
                                .cursor_bytes = 2,
                                .shared = omap_new(),
                                .spans = omap_new()};
    return survey;
}

/* Saved inodes sort before saved extents. */
struct fs_yield *fs_yield_new_by_account(const struct fs *fs)
{
    struct fs_yield *survey = fs_yield_new(fs, 0);
    survey->cursor.p[1] = ROW_INODE;
    survey->files = omap_new();
    survey->retained = omap_new();
    return survey;
}

void fs_yield_free(struct fs_yield *survey)
{
    if (!survey) return;
    omap_free(survey->shared);
    omap_free(survey->spans);
    omap_free(survey->files);
    omap_free(survey->retained);
    free(survey->members);
    free(survey);
}

/* ---- accounts ---- */

static uint64_t get_number(const struct omap *map, uint64_t id)
{
    struct key k;
    struct slice value;
    return omap_get(map, fs__key_id(&k, ROW_ACCOUNT, id), &value) ? load_u64(value.p) : 0;
}

static void put_number(struct omap *map, uint64_t id, uint64_t number)
{
    struct key k;
    uint8_t value[sizeof number];
    store_u64(value, number);
    omap_put(map, fs__key_id(&k, ROW_ACCOUNT, id), slice_of(value, sizeof value));
}

uint64_t fs_yield_retained(const struct fs_yield *survey, uint64_t account)
{
    return get_number(survey->retained, account);
}

uint64_t fs_yield_next_account(const struct fs_yield *survey, uint64_t after)
{
    struct key k;
    struct omap_iter it;
    bool found = after < UINT64_MAX && omap_seek(&it, survey->retained, fs__key_id(&k, ROW_ACCOUNT, after + 1));
    return found ? fs__key_get_id(omap_iter_key(&it)) : 0;
}

static void examine_inode(struct fs_yield *survey, const struct saved_row *row)
{
    struct inode n;
    if (!row->present || fs__inode_decode(row->value, fs__key_get_id(row->key), &n)) return;
    if (n.a.nlink && n.contents != n.a.ino) put_number(survey->files, n.contents, n.a.ino);
}

static void charge(struct fs_yield *survey, const struct fs *fs, uint64_t contents, uint32_t snapshot, uint64_t bytes)
{
    struct inode n;
    uint64_t ino = get_number(survey->files, contents);
    if (!fs__saved_inode(fs->map, ino ? ino : contents, snapshot, &n)) return;
    const struct fs_payers payers = fs__payers_of_inode(fs->map, &n);
    for (const uint64_t *id = payers.ids; id < payers.ids + FS_PAYERS; id++)
        if (*id) put_number(survey->retained, *id, get_number(survey->retained, *id) + bytes);
}

/* ---- surveying ---- */

static struct span span_of(struct slice value)
{
    struct span span;
    check(value.n == sizeof span);
    memcpy(&span, value.p, sizeof span);
    return span;
}

static void add_span(struct fs_yield *survey, struct span span)
{
    struct key k;
    struct slice key = fs__key_pair(&k, ROW_SNAPSHOT, span.last, span.first), value;
    check(span.first <= span.last && span.last < survey->count);
    if (omap_get(survey->spans, key, &value)) span.data = fs_tally_add(span.data, span_of(value).data);
    omap_put(survey->spans, key, slice_of(&span, sizeof span));
}

/* Returns the position of the first member that is newer than both the snapshot `id` and the inode `ino`. */
static uint32_t first_after(const struct fs_yield *survey, uint32_t id, uint64_t ino)
{
    uint32_t lo = 0, hi = survey->count;
    while (lo < hi) {
        uint32_t middle = lo + (hi - lo) / 2;
        if (survey->members[middle].id > id && survey->members[middle].next_ino > ino)
            hi = middle;
        else
            lo = middle + 1;
    }
    return lo;
}

/* Returns the position of the first member from `from` on that shows the volume. */
static uint32_t first_showing(struct fs_yield *survey, const struct fs *fs, uint64_t volume, uint32_t from)
{
    uint32_t at = survey->showing.volume == volume && survey->showing.from == from ? survey->showing.found : from;
    while (at < survey->count && fs_snapshot_omits(fs->map, survey->members[at].id, volume)) at++;
    survey->showing.volume = volume;
    survey->showing.from = from;
    return survey->showing.found = at;
}

struct reference {
    struct fs_yield *survey;
    struct extent extent;
    uint32_t first, last;
    uint64_t new_bytes; /* retained bytes that no earlier reference has reached */
};

static void attribute_run(void *ctx, const struct run *run)
{
    struct reference *r = ctx;
    const bool is_shared = run->refs != REFERENCE_SAVED;
    const uint64_t lo = r->extent.loc.off, hi = lo + fs__extent_stored(&r->extent);
    const uint64_t bytes = is_shared ? run->hi - run->lo : min_u64(run->hi, hi) - max_u64(run->lo, lo);
    struct span span = {r->first, r->last, {bytes, run->marked ? bytes : 0}};
    struct key k;
    struct slice key = fs__key_payload(&k, r->extent.loc.index, (uint32_t)run->lo), value;
    if (!fs__is_retained(run->refs)) return;
    if (!is_shared) {
        add_span(r->survey, span);
        r->new_bytes += bytes;
        return;
    }
    if (omap_get(r->survey->shared, key, &value)) {
        span.first = (uint32_t)min_u64(span.first, span_of(value).first);
        span.last = (uint32_t)max_u64(span.last, span_of(value).last);
    } else {
        r->new_bytes += bytes;
    }
    omap_put(r->survey->shared, key, slice_of(&span, sizeof span));
}

/* Returns the id of the newest snapshot of a volume that shows the row, or 0. */
static uint32_t shown_by_volume(const struct fs *fs, const struct saved_row *row, uint32_t previous)
{
    struct fs_snapshot own;
    if (!fs->volume_snapshots || !fs_volume_snapshot_at_most(fs, row->volume, row->id, &own)) return 0;
    return own.id > previous && fs__key_get_id(row->key) < own.next_ino ? own.id : 0;
}

/* A saved row serves the snapshots after the key's previous saved row, up to its own id. */
static void examine_row(struct fs_yield *survey, const struct fs *fs, const struct omap_iter *it,
                        const struct saved_row *row)
{
    struct reference r = {.survey = survey};
    struct omap_iter back = *it;
    struct saved_row previous;
    if (!row->present || fs__extent_decode(row->key, row->value, &r.extent) || !fs__extent_in_log(&r.extent)) return;
    omap_prev(&back);
    bool has_previous = fs__saved_row(&back, &previous) && slice_eq(previous.key, row->key);
    uint32_t end = first_after(survey, row->id, 0);
    r.first = first_after(survey, has_previous ? previous.id : 0, fs__key_get_id(row->key));
    if (row->volume) {
        struct fs_snapshot last;
        r.first = first_showing(survey, fs, row->volume, r.first);
        end = fs__snapshot_showing(fs, row->id, row->volume, &last) ? first_after(survey, last.id, 0) : 0;
    }
    const uint32_t own = shown_by_volume(fs, row, has_previous ? previous.id : 0);
    if (own) {
        end = survey->count;
        r.first = end - 1;
    }
    r.last = end - 1;
    if (r.first < end && r.extent.loc.index > survey->pinned)
        fs__payload_runs(fs->map, r.extent.loc, fs__extent_stored(&r.extent), attribute_run, &r);
    if (survey->retained && r.new_bytes)
        charge(survey, fs, fs__key_get_id(row->key), own ? own : survey->members[r.last].id, r.new_bytes);
}

bool fs_yield_step(struct fs_yield *survey, const struct fs *fs)
{
    struct omap_iter it;
    struct saved_row row;
    unsigned rows = 0, limit = survey->retained ? STEP_ROWS_BY_ACCOUNT : STEP_ROWS;
    if (survey->cursor_bytes) {
        omap_seek(&it, fs->map, slice_of(survey->cursor.p, survey->cursor_bytes));
        for (; fs__saved_row(&it, &row) && row.key.p[0] <= ROW_EXTENT; omap_next(&it)) {
            if (rows++ == limit) {
                survey->cursor_bytes = omap_iter_key(&it).n;
                memcpy(survey->cursor.p, omap_iter_key(&it).p, survey->cursor_bytes);
                return false;
            }
            if (row.key.p[0] == ROW_INODE) examine_inode(survey, &row);
            if (row.key.p[0] == ROW_EXTENT) examine_row(survey, fs, &it, &row);
        }
        survey->cursor_bytes = 0;
    }
    for (; rows < limit && omap_seek(&it, survey->shared, slice_of("", 1)); rows++) {
        add_span(survey, span_of(omap_iter_value(&it)));
        omap_del(survey->shared, omap_iter_key(&it));
    }
    return omap_count(survey->shared) == 0;
}

/* ---- choosing ---- */

void fs_yield_shares(const struct fs_yield *survey, struct buf *out)
{
    struct omap_iter it;
    uint64_t *changes = xcalloc(survey->count + 1, sizeof *changes), bytes = 0;
    check(survey->cursor_bytes == 0);
    for (omap_seek(&it, survey->spans, slice_of("", 1)); it.valid; omap_next(&it)) {
        const struct span span = span_of(omap_iter_value(&it));
        changes[span.first] += span.data.bytes;
        changes[span.last + 1] -= span.data.bytes;
    }
    for (uint32_t at = 0; survey->members[at].id != OF_VOLUMES; at++) {
        const struct fs_yield_share share = {survey->members[at].id, bytes += changes[at]};
        buf_append(out, &share, sizeof share);
    }
    free(changes);
}

struct slot {
    bool gone;
    uint32_t open_from;       /* The members from this position up to this one may all be deleted. */
    struct fs_tally starting; /* the data of the open spans that start here */
};

static bool is_freeable(const struct slot *slots, struct span span) { return slots[span.last].open_from <= span.first; }

static struct fs_tally sum_spans(const struct fs_yield *survey, const struct slot *slots, bool freeable)
{
    struct omap_iter it;
    struct fs_tally total = {0};
    for (omap_seek(&it, survey->spans, slice_of("", 1)); it.valid; omap_next(&it)) {
        const struct span span = span_of(omap_iter_value(&it));
        if (is_freeable(slots, span) == freeable) total = fs_tally_add(total, span.data);
    }
    return total;
}

/* Goes from the newest member to the oldest, and spares each one without whose data `freed` still meets the goal. A
 * span is open while it includes the current member and no spared one. */
static void spare_newest(const struct fs_yield *survey, struct slot *slots, struct fs_tally freed,
                         struct fs_yield_goal goal, struct buf *ids)
{
    struct omap_iter it;
    struct fs_tally open = {0};
    omap_seek_le(&it, survey->spans, slice_str("\xff"));
    for (uint32_t at = survey->count; at-- > 0; open = fs_tally_less(open, slots[at].starting)) {
        for (; it.valid && span_of(omap_iter_value(&it)).last == at; omap_prev(&it)) {
            struct span span = span_of(omap_iter_value(&it));
            if (!is_freeable(slots, span)) continue;
            slots[span.first].starting = fs_tally_add(slots[span.first].starting, span.data);
            open = fs_tally_add(open, span.data);
        }
        if (slots[at].gone) continue;
        if (!goal.is_met(goal.ctx, fs_tally_less(freed, open))) {
            put_u32(ids, survey->members[at].id);
            continue;
        }
        freed = fs_tally_less(freed, open);
        for (uint32_t i = at; open.bytes; i--) {
            open = fs_tally_less(open, slots[i].starting);
            slots[i].starting = (struct fs_tally){0};
        }
    }
}

/* The caller frees the result. */
static struct slot *new_slots(const struct fs_yield *survey, const struct fs *fs, fs_deletable_fn *deletable, void *ctx)
{
    struct slot *slots = xcalloc(survey->count + 1, sizeof *slots);
    check(survey->cursor_bytes == 0);
    for (uint32_t at = 0, open_from = 0; at < survey->count; at++) {
        struct fs_snapshot snapshot;
        const bool of_volumes = survey->members[at].id == OF_VOLUMES;
        slots[at].gone = !of_volumes && !fs_snapshot_get(fs, survey->members[at].id, &snapshot);
        if (of_volumes || (!slots[at].gone && !deletable(ctx, &snapshot))) open_from = at + 1;
        slots[at].open_from = open_from;
    }
    return slots;
}

struct fs_tally fs_yield_kept(const struct fs_yield *survey, const struct fs *fs, fs_deletable_fn *deletable, void *ctx)
{
    struct slot *slots = new_slots(survey, fs, deletable, ctx);
    const struct fs_tally kept = sum_spans(survey, slots, false);
    free(slots);
    return kept;
}

bool fs_yield_choose(const struct fs_yield *survey, const struct fs *fs, struct fs_yield_goal goal,
                     fs_deletable_fn *deletable, void *ctx, struct buf *ids)
{
    struct slot *slots = new_slots(survey, fs, deletable, ctx);
    size_t before = ids->n;
    check(!goal.is_met(goal.ctx, (struct fs_tally){0}));
    const struct fs_tally total = sum_spans(survey, slots, true);
    if (goal.is_met(goal.ctx, total)) spare_newest(survey, slots, total, goal, ids);
    free(slots);
    return ids->n > before;
}
