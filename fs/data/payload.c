/* payload.c - an exact interval map of the live payload bytes of the log, with reference counts.
 *
 * The `p` rows of one entry are ascending runs without overlap, none empty, none with zero references; what no row
 * covers is dead. A change loads the rows that its bytes overlap or touch, computes the new ones, neighbours with equal
 * counts and marks joined, and writes the difference. Bytes that come to life or die are told to fs->on_live. */
#include "fs/data/payload.h"

#include <stdlib.h>

#include "fs/data/move.h"
#include "fs/snapshots/history.h"
#include "fs/snapshots/pinned.h"
#include "fs/varint.h"

enum { RUN_MARKED = 1 }; /* the last byte of a marked row */

struct runs {
    struct run *v;
    size_t n, cap;
    struct run few[6];        /* room for the common case */
};

static void runs_init(struct runs *r)
{
    r->v = r->few;
    r->n = 0;
    r->cap = sizeof(r->few) / sizeof(r->few[0]);
}

static void runs_free(struct runs *r)
{
    if (r->v != r->few) free(r->v);
}

static void runs_push(struct runs *r, struct run x)
{
    if (r->n == r->cap) {
        struct run *grown = xmalloc(2 * r->cap * sizeof(*grown));
        memcpy(grown, r->v, r->n * sizeof(*grown));
        runs_free(r);
        r->v = grown;
        r->cap *= 2;
    }
    r->v[r->n++] = x;
}

int fs__run_decode(struct slice key, struct slice row, struct run *out)
{
    if (!fs__key_second(key, &out->lo) || out->lo > UINT32_MAX) return -EUCLEAN;
    struct reader r = reader_of(row);
    uint64_t len = varint_get(&r);
    out->refs = varint_get(&r);
    out->marked = reader_left(&r) > 0;
    if (out->marked && get_u8(&r) != RUN_MARKED) return -EUCLEAN;
    out->hi = out->lo + len;
    bool sane = len > 0 && len <= UINT32_MAX && out->hi <= UINT32_MAX && out->refs > 0 && out->refs <= REFERENCE_STRIPE;
    return reader_done(&r) && sane ? 0 : -EUCLEAN;
}

bool fs__run_at(const struct omap_iter *it, uint64_t *index, struct run *run)
{
    if (!it->valid || !fs__key_of_kind(omap_iter_key(it), ROW_PAYLOAD)) return false;
    *index = fs__key_get_id(omap_iter_key(it));
    return fs__run_decode(omap_iter_key(it), omap_iter_value(it), run) == 0;
}

static void run_put(struct omap *map, uint64_t index, const struct run *x)
{
    uint8_t row[2 * VARINT_MAX + 1];
    uint8_t *p = varint_put(row, x->hi - x->lo);
    p = varint_put(p, x->refs);
    if (x->marked) *p++ = RUN_MARKED;
    struct key k;
    omap_put(map, fs__key_payload(&k, index, (uint32_t)x->lo), slice_of(row, (size_t)(p - row)));
}

/* The runs of entry `index` that overlap or touch [lo, hi). */
static int runs_load(const struct omap *map, uint64_t index, uint64_t lo, uint64_t hi, struct runs *out)
{
    struct omap_iter it;
    struct key k;
    struct slice from = fs__key_payload(&k, index, (uint32_t)(lo ? lo - 1 : 0));     /* one may end at lo */
    bool ok = omap_seek_le(&it, map, from);
    if (!ok) {
        ok = omap_seek(&it, map, from);
    } else if (!fs__key_of(omap_iter_key(&it), ROW_PAYLOAD, index)) {
        ok = omap_next(&it);
    }
    uint64_t end = 0;
    for (; ok && fs__key_of(omap_iter_key(&it), ROW_PAYLOAD, index); ok = omap_next(&it)) {
        struct run x;
        int err = fs__run_decode(omap_iter_key(&it), omap_iter_value(&it), &x);
        if (err || x.lo < end) return -EUCLEAN;
        if (x.lo > hi) break;
        end = x.hi;
        if (x.hi >= lo) runs_push(out, x);
    }
    return 0;
}

int fs__payload_check(const struct omap *map, struct fs_loc loc, uint32_t len, bool must_live)
{
    if (len == 0 || len > UINT32_MAX - loc.off) return -EINVAL;
    uint64_t pos = loc.off, hi = pos + len;
    struct runs rows;
    runs_init(&rows);
    int err = runs_load(map, loc.index, pos, hi, &rows);
    for (size_t i = 0; !err && i < rows.n && pos < hi; i++)
        if (rows.v[i].lo <= pos && rows.v[i].refs != REFERENCE_STRIPE) pos = max_u64(pos, rows.v[i].hi);
    runs_free(&rows);
    if (err) return err;
    return must_live && pos < hi ? -EUCLEAN : 0;
}

bool fs_is_referenced(const struct fs *fs, struct fs_loc loc, uint32_t len)
{
    return len == 0 || fs__payload_check(fs->map, loc, len, true) == 0;
}

void fs__payload_runs(const struct omap *map, struct fs_loc loc, uint32_t len, run_fn *emit, void *ctx)
{
    uint64_t hi = (uint64_t)loc.off + len;
    struct runs rows;
    runs_init(&rows);
    int err = runs_load(map, loc.index, loc.off, hi, &rows);
    for (size_t i = 0; !err && i < rows.n; i++)
        if (rows.v[i].lo < hi && rows.v[i].hi > loc.off && rows.v[i].refs != REFERENCE_STRIPE) emit(ctx, &rows.v[i]);
    runs_free(&rows);
}

static void note_references(void *most, const struct run *run) { *(uint64_t *)most = max_u64(*(uint64_t *)most, run->refs); }

uint64_t fs__payload_references(const struct omap *map, struct fs_loc loc, uint32_t len)
{
    uint64_t most = 0;
    fs__payload_runs(map, loc, len, note_references, &most);
    return most;
}

/* What one change is about, while the new runs are computed. */
struct adjust {
    struct fs *fs;
    uint64_t index, lo, hi;
    int64_t step;
    bool pinnable;            /* a pin may keep the bytes that die */
    bool marks;               /* the bytes that come to life */
    int64_t remnants;         /* the change of fs_remnants.bytes */
    int64_t retained[2];      /* the change of fs_snapshot_totals.retained, by mark */
    struct runs out;
};

static void emit_run(struct adjust *a, uint64_t lo, uint64_t hi, uint64_t refs, bool marked)
{
    if (lo >= hi || refs == 0) return;
    struct run *last = a->out.n ? &a->out.v[a->out.n - 1] : NULL;
    if (last && last->hi == lo && last->refs == refs && last->marked == marked) {
        last->hi = hi;
    } else {
        runs_push(&a->out, (struct run){lo, hi, refs, marked});
    }
}

/* Bytes of the changed range, all with `refs` references before. */
static void emit_changed(struct adjust *a, uint64_t lo, uint64_t hi, uint64_t refs, bool marked)
{
    if (lo >= hi || (refs == 0 && a->step < 0)) return;
    if (refs == REFERENCE_STRIPE && a->step < 0) {
        emit_run(a, lo, hi, refs, marked);
        return;
    }
    uint64_t now = refs % REFERENCE_STRIPE + (uint64_t)a->step;
    struct fs_loc loc = {.index = a->index, .off = (uint32_t)lo};
    if (now == 0 && a->pinnable && fs__keep_if_pinned(a->fs, loc, (uint32_t)(hi - lo))) now = 1;
    if (now == 0 && a->fs->is_striped && a->fs->is_striped(a->fs->map, a->index, marked)) now = REFERENCE_STRIPE;
    a->remnants += ((now == REFERENCE_STRIPE) - (refs == REFERENCE_STRIPE)) * (int64_t)(hi - lo);
    a->retained[marked] += (fs__is_retained(now) - fs__is_retained(refs)) * (int64_t)(hi - lo);
    if ((refs == 0 || now == 0) && a->fs->on_live)
        a->fs->on_live(a->fs->on_live_arg, loc, (uint32_t)(hi - lo), a->step > 0 ? 1 : -1, marked);
    emit_run(a, lo, hi, now, marked);
}

static void compute(struct adjust *a, const struct runs *rows)
{
    uint64_t pos = a->lo;
    for (size_t i = 0; i < rows->n; i++) {
        struct run x = rows->v[i];
        emit_changed(a, pos, min_u64(x.lo, a->hi), 0, a->marks);
        emit_run(a, x.lo, min_u64(x.hi, a->lo), x.refs, x.marked);
        emit_changed(a, max_u64(x.lo, a->lo), min_u64(x.hi, a->hi), x.refs, x.marked);
        pos = max_u64(pos, min_u64(x.hi, a->hi));
        emit_run(a, max_u64(x.lo, a->hi), x.hi, x.refs, x.marked);
    }
    emit_changed(a, pos, a->hi, 0, a->marks);
}

static void store(struct omap *map, uint64_t index, const struct runs *was, const struct runs *is)
{
    size_t i = 0;
    for (size_t j = 0; j < was->n; j++) {
        while (i < is->n && is->v[i].lo < was->v[j].lo) i++;
        if (i < is->n && is->v[i].lo == was->v[j].lo) continue;
        struct key k;
        omap_del(map, fs__key_payload(&k, index, (uint32_t)was->v[j].lo));
    }
    size_t j = 0;
    for (i = 0; i < is->n; i++) {
        const struct run *x = &is->v[i];
        while (j < was->n && was->v[j].lo < x->lo) j++;
        bool same = j < was->n && was->v[j].lo == x->lo && was->v[j].hi == x->hi && was->v[j].refs == x->refs &&
                    was->v[j].marked == x->marked;
        if (!same) run_put(map, index, x);
    }
}

/* Equal neighbours are joined, so a run without any of its mark is all that is left of its range. */
static void release_if_alone(struct fs *fs, uint64_t index, const struct run *x)
{
    const struct fs_loc loc = {.index = index, .off = (uint32_t)x->lo};
    struct runs around;
    struct key k;
    runs_init(&around);
    const int err = runs_load(fs->map, index, x->lo, x->hi, &around);
    size_t in_range = 0;
    for (size_t i = 0; i < around.n; i++) in_range += around.v[i].marked == x->marked;
    if (!err && in_range == 1) {
        omap_del(fs->map, fs__key_payload(&k, index, loc.off));
        fs__remnants_add(fs, -(int64_t)(x->hi - x->lo));
        if (fs->on_live) fs->on_live(fs->on_live_arg, loc, (uint32_t)(x->hi - x->lo), -1, x->marked);
    }
    runs_free(&around);
}

static void adjust(struct fs *fs, struct fs_loc loc, uint32_t len, int64_t step, bool pinnable, bool marks)
{
    check(step == 1 || step == -1 || step == REFERENCE_SAVED || step == -REFERENCE_SAVED);
    struct adjust a = {.fs = fs, .index = loc.index, .lo = loc.off, .hi = (uint64_t)loc.off + len, .step = step,
                       .pinnable = pinnable, .marks = marks};
    struct runs rows;
    runs_init(&rows);
    runs_init(&a.out);
    check(runs_load(fs->map, loc.index, a.lo, a.hi, &rows) == 0);
    compute(&a, &rows);
    store(fs->map, loc.index, &rows, &a.out);
    if (a.remnants) fs__remnants_add(fs, a.remnants);
    for (size_t i = 0; a.remnants > 0 && i < a.out.n; i++)
        if (a.out.v[i].refs == REFERENCE_STRIPE) release_if_alone(fs, loc.index, &a.out.v[i]);
    for (unsigned marked = 0; marked < 2; marked++) {
        if (!a.retained[marked]) continue;
        fs__retained_add(fs->map, a.retained[marked], marked);
        if (fs->on_retained)
            fs->on_retained(fs->on_retained_arg, loc.index, a.retained[marked], step != 1 && step != -1, marked);
    }
    runs_free(&a.out);
    runs_free(&rows);
}

void fs__payload_adjust(struct fs *fs, struct fs_loc loc, uint32_t len, int64_t step) { adjust(fs, loc, len, step, true, false); }

void fs__payload_add(struct fs *fs, struct fs_loc loc, uint32_t len, int64_t step, bool marked)
{
    check(step > 0);
    adjust(fs, loc, len, step, true, marked);
}

void fs__payload_release(struct fs *fs, struct fs_loc loc, uint32_t len) { adjust(fs, loc, len, -1, false, false); }

/* Loads the runs around the range into `rows`. */
static bool may_mark(const struct fs *fs, struct fs_loc loc, uint32_t len, struct runs *rows)
{
    const uint64_t lo = loc.off, hi = lo + len;
    bool has_past = fs_pin_newest(fs) != 0, continues = false;
    if (fs->is_striped && fs->is_striped(fs->map, loc.index, true)) return false;
    if (runs_load(fs->map, loc.index, lo, hi, rows)) return false;
    for (const struct run *x = rows->v; x < rows->v + rows->n; x++) {
        const bool is_inside = x->lo < hi && x->hi > lo;
        if (is_inside && (x->marked || x->refs % REFERENCE_SAVED != 1)) return false;
        has_past |= is_inside && x->refs != 1;
        continues |= !x->marked && (x->lo < lo || x->hi > hi);
    }
    return !has_past || !continues;
}

bool fs__payload_may_mark(const struct fs *fs, struct fs_loc loc, uint32_t len)
{
    struct runs rows;
    runs_init(&rows);
    const bool marks = may_mark(fs, loc, len, &rows);
    runs_free(&rows);
    return marks;
}

bool fs__payload_mark(struct fs *fs, struct fs_loc loc, uint32_t len)
{
    struct adjust a = {.fs = fs, .index = loc.index, .lo = loc.off, .hi = (uint64_t)loc.off + len};
    struct runs rows;
    runs_init(&rows);
    runs_init(&a.out);
    const bool marks = may_mark(fs, loc, len, &rows);
    for (const struct run *x = rows.v; marks && x < rows.v + rows.n; x++) {
        emit_run(&a, x->lo, min_u64(x->hi, a.lo), x->refs, x->marked);
        emit_run(&a, max_u64(x->lo, a.lo), min_u64(x->hi, a.hi), x->refs, true);
        emit_run(&a, max_u64(x->lo, a.hi), x->hi, x->refs, x->marked);
    }
    if (marks) store(fs->map, loc.index, &rows, &a.out);
    if (marks && fs->on_live) {
        fs->on_live(fs->on_live_arg, loc, len, 1, true);
        fs->on_live(fs->on_live_arg, loc, len, -1, false);
    }
    runs_free(&a.out);
    runs_free(&rows);
    return marks;
}

/* Joins runs that differ only in their counts, for those who ask what is live. */
struct joiner {
    uint64_t index, lo, hi;
    bool marked;
    void (*emit)(void *ctx, uint64_t index, uint32_t off, uint32_t len);
    void *ctx;
};

static void join_flush(struct joiner *j)
{
    if (j->hi > j->lo) j->emit(j->ctx, j->index, (uint32_t)j->lo, (uint32_t)(j->hi - j->lo));
    j->lo = j->hi = 0;
}

static void join_run(struct joiner *j, uint64_t index, const struct run *x)
{
    if (j->index != index || j->hi != x->lo || j->marked != x->marked) {
        join_flush(j);
        j->index = index;
        j->lo = x->lo;
        j->marked = x->marked;
    }
    j->hi = x->hi;
}

void fs_all_ranges(const struct fs *fs, void (*emit)(void *ctx, uint64_t index, uint32_t off, uint32_t len), void *ctx)
{
    struct joiner j = {.emit = emit, .ctx = ctx};
    struct omap_iter it;
    const uint8_t first = ROW_PAYLOAD;
    for (bool ok = omap_seek(&it, fs->map, slice_of(&first, 1)); ok; ok = omap_next(&it)) {
        struct slice key = omap_iter_key(&it);
        struct run x;
        if (key.p[0] != ROW_PAYLOAD) break;
        if (fs__run_decode(key, omap_iter_value(&it), &x) == 0) join_run(&j, fs__key_get_id(key), &x);
    }
    join_flush(&j);
}

void fs_report_live(const struct fs *fs)
{
    struct omap_iter it;
    const uint8_t first = ROW_PAYLOAD;
    omap_seek(&it, fs->map, slice_of(&first, 1));
    for (; it.valid && fs__key_of_kind(omap_iter_key(&it), ROW_PAYLOAD); omap_next(&it)) {
        struct run x;
        uint64_t index;
        if (fs__run_at(&it, &index, &x))
            fs->on_live(fs->on_live_arg, (struct fs_loc){index, (uint32_t)x.lo}, (uint32_t)(x.hi - x.lo), 1, x.marked);
    }
}

uint64_t fs_live_span(const struct fs *fs, uint64_t first, uint64_t last, uint64_t max_bytes, uint64_t *bytes)
{
    struct omap_iter it;
    struct key k;
    *bytes = 0;
    for (bool ok = omap_seek(&it, fs->map, fs__key_payload(&k, first, 0)); ok; ok = omap_next(&it)) {
        struct slice key = omap_iter_key(&it);
        struct run x;
        if (key.p[0] != ROW_PAYLOAD || fs__key_get_id(key) > last) break;
        if (fs__run_decode(key, omap_iter_value(&it), &x) == 0) *bytes += x.hi - x.lo;
        if (*bytes >= max_bytes) last = fs__key_get_id(key);
    }
    return last;
}

struct one_entry {
    void (*emit)(void *ctx, uint32_t off, uint32_t len);
    void *ctx;
};

static void emit_one(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    (void)index;
    const struct one_entry *one = ctx;
    one->emit(one->ctx, off, len);
}

void fs_live_ranges(const struct fs *fs, uint64_t index, void (*emit)(void *ctx, uint32_t off, uint32_t len), void *ctx)
{
    struct one_entry one = {.emit = emit, .ctx = ctx};
    struct joiner j = {.emit = emit_one, .ctx = &one};
    struct omap_iter it;
    for (bool ok = fs__seek_rows(&it, fs->map, ROW_PAYLOAD, index); ok; ok = fs__next_row(&it, ROW_PAYLOAD, index)) {
        struct run x;
        if (fs__run_decode(omap_iter_key(&it), omap_iter_value(&it), &x) == 0) join_run(&j, index, &x);
    }
    join_flush(&j);
}
