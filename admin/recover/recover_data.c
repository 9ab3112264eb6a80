/* recover_data.c - see recover_data.h. */
#include "admin/recover/recover_data.h"

#include <stdlib.h>

#include "kv/offline.h"

#define RUN_BYTES     (1u * MIB)
#define STORING_BYTES (16u * MIB)

struct transfer {
    struct recover_data *r;
    struct survivors *all;
    const struct recover_source *source; /* the one that is being salvaged */
    bool copy;
    uint64_t storing; /* bytes that are not durable yet */
    int err, read_err;
    bool reading;
    bool writing; /* the target's stores are in use */
};

static bool has_failed(const struct transfer *t)
{
    return t->err || t->all->err || (t->r->cancelled && *t->r->cancelled);
}

static void was_read(struct log_read *read, int err)
{
    struct transfer *t = read->arg;
    t->reading = false;
    t->read_err = err;
    survivors_wake(t->all);
}

static void was_stored(struct log_store *store, int err)
{
    struct transfer *t = store->arg;
    t->storing -= store->data->n;
    if (err) t->err = err;
    blob_unref(store->data);
    free(store);
    survivors_wake(t->all);
}

static void await_stores(struct transfer *t, uint64_t limit)
{
    while (t->storing > limit && !t->all->err) survivors_wait(t->all);
}

/* Takes the reference to `data`. */
static void store_range(struct transfer *t, struct node_range range, struct blob *data)
{
    t->r->found += range.n;
    if (!t->copy) {
        blob_unref(data);
        return;
    }
    struct log_store *store = xmalloc(sizeof *store);
    *store = (struct log_store){.index = range.index, .off = range.off, .data = data, .done = was_stored, .arg = t};
    if (!t->writing) log_inspect_stores(t->r->target->log, false);
    t->writing = true;
    t->storing += range.n;
    log_store(t->r->target->log, store);
    await_stores(t, STORING_BYTES);
}

/* Shortens the range to a prefix that the log has entirely or not at all, and returns which. */
static bool has_prefix(const struct log *log, struct node_range *range)
{
    bool here;
    range->n = log_run(log, &(struct log_read){.index = range->index}, range->off, range->n, &here);
    return here;
}

static bool source_has_prefix(const struct recover_source *source, struct node_range *range)
{
    return source->log && range->index <= source->last && has_prefix(source->log, range);
}

/* Shortens the range to a prefix that the log can read entirely or not at all. Returns its bytes, or NULL. */
static struct blob *read_prefix(struct transfer *t, struct log *log, struct node_range *range)
{
    has_prefix(log, range);
    while (!has_failed(t)) {
        struct blob *data = blob_new(range->n);
        struct log_read read = {
            .index = range->index, .off = range->off, .n = range->n, .p = data->p, .done = was_read, .arg = t};
        t->reading = true;
        log_read(log, &read);
        while (t->reading && !t->all->err) survivors_wait(t->all);
        if (t->reading) break; /* The log still refers to the buffer. */
        if (!t->read_err) return data;
        blob_unref(data);
        if (t->read_err != QE_CORRUPT || read.run == range->n) break;
        range->n = read.run;
    }
    return NULL;
}

/* ---- the missing ranges, by their ends ---- */

static struct slice key_of(uint8_t key[2 * ORDERED_MAX], uint64_t index, uint32_t end)
{
    size_t len = store_ordered(key, index);
    return slice_of(key, len + store_ordered(key + len, end));
}

static void add_missing(struct recover_data *r, struct node_range range)
{
    uint8_t key[2 * ORDERED_MAX];
    if (range.n) omap_put(r->missing, key_of(key, range.index, range.off + range.n), slice_of(&range, sizeof range));
    r->absent += range.n;
}

/* Finds the first missing range that overlaps the bytes from `off` to `end`. */
static bool find_missing(const struct recover_data *r, uint64_t index, uint32_t off, uint32_t end,
                         struct node_range *out)
{
    uint8_t key[2 * ORDERED_MAX];
    struct omap_iter it;
    if (off >= end || !omap_seek(&it, r->missing, key_of(key, index, off + 1))) return false;
    memcpy(out, omap_iter_value(&it).p, sizeof *out);
    return out->index == index && out->off < end;
}

/* ---- sources with a log ---- */

/* The target's disk need not be large enough for the bands of other members, but a backup needs them. */
static bool is_wanted(const struct survivor *target, uint64_t index)
{
    struct band band;
    if (target->all->export) return true;
    return !kv_offline_band(target->state, index, &band) || band_wanted_by(&band, survivor_id(target));
}

static struct blob *read_from_sources(struct transfer *t, struct node_range *range)
{
    struct blob *copy = NULL;
    for (const struct recover_source *s = t->r->sources; s < t->r->sources + t->r->nsources && !copy; s++)
        if (s->log && range->index <= s->last) copy = read_prefix(t, s->log, range);
    return copy;
}

static void complete_range(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    struct transfer *t = ctx;
    struct recover_data *r = t->r;
    struct node_range range;
    if (!is_wanted(r->target, index)) return;
    for (uint32_t end = off + len; off < end && !has_failed(t); off += range.n) {
        range = (struct node_range){index, off, (uint32_t)min_u64(end - off, RUN_BYTES)};
        struct blob *own = read_prefix(t, r->target->log, &range), *copy = own ? NULL : read_from_sources(t, &range);
        if (copy) store_range(t, range, copy);
        if (!own && !copy) add_missing(r, range);
        blob_unref(own);
    }
}

/* ---- sources without a log ---- */

static bool is_shared(const struct recover_source *source, const struct log_salvaged *part)
{
    return (part->committed && part->index <= source->last) ||
           kv_fork_includes(&source->terms, part->index, part->term);
}

struct salvaged {
    struct node_range range;
    struct disk *disk;
    struct log_salvage_location location;
};

static struct blob *read_salvaged(const struct recover_data *r, struct node_range *range)
{
    uint8_t key[2 * ORDERED_MAX];
    struct omap_iter it;
    struct salvaged found;
    if (!r->salvaged || !omap_seek(&it, r->salvaged, key_of(key, range->index, range->off + 1))) return NULL;
    memcpy(&found, omap_iter_value(&it).p, sizeof found);
    if (found.range.index != range->index || found.range.off > range->off) return NULL;
    found.location.pos += range->off - found.range.off;
    range->n = (uint32_t)min_u64(range->n, found.range.off + found.range.n - range->off);
    struct blob *data = blob_new(range->n);
    if (log_salvage_read(found.disk, found.location, range->n, data->p) == 0) return data;
    blob_unref(data);
    return NULL;
}

static int take_record(void *transfer, const struct log_salvaged *part)
{
    struct transfer *t = transfer;
    struct node_range gap;
    uint8_t key[2 * ORDERED_MAX];
    uint64_t index = part->index;
    uint32_t off = part->off, end = off + (uint32_t)part->bytes.n;
    const bool shared = is_shared(t->source, part);
    while (shared && !has_failed(t) && find_missing(t->r, index, off, end, &gap)) {
        uint32_t from = (uint32_t)max_u64(off, gap.off), to = (uint32_t)min_u64(end, gap.off + gap.n);
        struct blob *data = blob_new(to - from);
        memcpy(data->p, part->bytes.p + (from - off), data->n);
        omap_del(t->r->missing, key_of(key, index, gap.off + gap.n));
        t->r->absent -= gap.n;
        add_missing(t->r, (struct node_range){index, gap.off, from - gap.off});
        add_missing(t->r, (struct node_range){index, to, gap.off + gap.n - to});
        struct salvaged found = {{index, from, to - from}, t->source->disk, part->location};
        found.location.pos += from - off;
        if (!t->copy) omap_put(t->r->salvaged, key_of(key, index, to), slice_of(&found, sizeof found));
        store_range(t, found.range, data);
    }
    return t->err ? t->err : t->all->err;
}

static void salvage_sources(struct transfer *t)
{
    const struct recover_data *r = t->r;
    for (t->source = r->sources; t->source < r->sources + r->nsources && r->absent && !has_failed(t); t->source++)
        if (!t->source->log) t->err = log_salvage(t->source->disk, take_record, t);
}

/* After a fork, the same address has different data in the two clusters. */
int recover_add_source(struct recover_data *r, const struct survivor *s)
{
    struct kv_fork fork = r->target->fork;
    uint64_t cluster = s->log ? s->rec.cluster_id : 0;
    int err = s->log ? 0 : log_salvage_cluster(s->disk, &cluster);
    if (!cluster) return err ? err : -ENOENT;
    if (cluster != r->target->rec.cluster_id && !kv_offline_fork(r->target->state, cluster, &fork)) return -EXDEV;
    if (s->log)
        r->sources[r->nsources++] = (struct recover_source){.log = s->log, .last = survivor_last_shared(s, &fork)};
    if (s->log && !s->rec.damaged) return 0; /* A damaged log ends at the damage. */
    struct recover_source *search = &r->sources[r->nsources++];
    *search = (struct recover_source){.disk = s->disk, .last = fork.committed, .terms = fork};
    search->terms.committed = 0;
    return 0;
}

void recover_data_free(struct recover_data *r)
{
    omap_free(r->missing);
    omap_free(r->salvaged);
    r->missing = r->salvaged = NULL;
}

int recover_data(struct recover_data *r, bool copy)
{
    struct transfer t = {.r = r, .all = r->target->all, .copy = copy};
    r->found = r->absent = 0;
    r->missing = omap_new();
    r->salvaged = omap_new();
    kv_offline_ranges(r->target->state, complete_range, &t);
    salvage_sources(&t);
    await_stores(&t, 0);
    log_inspect_stores(r->target->log, true);
    if (!has_failed(&t)) return EXIT_OK;
    recover_data_free(r);
    if (t.err == -ENOSPC && r->target->config.stores.n)
        fail(EXIT_FAILED,
             "the stores of %s are full or unavailable. Mount them, or start the node once with a further "
             "--store",
             r->target->dir);
    return fail(EXIT_FAILED,
                "%s: cannot complete its file data: %s. No copy has lost anything; correct this and repeat the command",
                r->target->dir, err_text(t.err ? t.err : t.all->err));
}

void recover_retained_data(struct recover_data *r, bool shared)
{
    struct transfer t = {.r = r, .all = r->target->all};
    if (r->missing) return;
    r->missing = omap_new();
    (shared ? kv_offline_ranges : kv_offline_retained)(r->target->state, complete_range, &t);
}

bool recover_read(struct recover_data *r, struct node_range range, uint8_t *to)
{
    struct transfer t = {.r = r, .all = r->target->all};
    for (uint32_t end = range.off + range.n; range.off < end; range.off += range.n, to += range.n) {
        range.n = end - range.off;
        struct blob *data = read_prefix(&t, r->target->log, &range);
        if (!data) data = read_from_sources(&t, &range);
        if (!data) data = read_salvaged(r, &range);
        if (!data) return false;
        memcpy(to, data->p, range.n);
        blob_unref(data);
    }
    return true;
}

/* ---- what is lost ---- */

static bool may_be_elsewhere(const struct recover_data *r, uint64_t index)
{
    struct band band;
    if (!r->elsewhere.n) return false;
    if (!kv_offline_band(r->target->state, index, &band) || !band.keepers.n) return true;
    struct band_members copies = band_copies(&band);
    for (uint32_t i = 0; i < copies.n; i++)
        if (band_has(&r->elsewhere, copies.ids[i])) return true;
    return false;
}

static uint32_t count_missing(const struct recover_data *r, struct fs_loc loc, uint32_t len)
{
    struct node_range gap;
    uint64_t bytes = 0;
    for (uint32_t off = loc.off, end = off + len; find_missing(r, loc.index, off, end, &gap); off = gap.off + gap.n)
        bytes += min_u64(end, gap.off + gap.n) - max_u64(off, gap.off);
    return (uint32_t)bytes;
}

static uint32_t count_absent(void *ctx, struct node_range whole)
{
    const struct recover_data *r = ctx;
    uint32_t absent = 0;
    for (uint32_t done = 0; done < whole.n;) {
        struct node_range range = {whole.index, whole.off + done, whole.n - done};
        bool here = has_prefix(r->target->log, &range);
        for (unsigned i = 0; i < r->nsources && !here; i++) here = source_has_prefix(&r->sources[i], &range);
        if (!here) absent += range.n;
        done += range.n;
    }
    return absent;
}

static uint32_t count_lost(void *ctx, struct fs_loc loc, uint32_t len)
{
    const struct recover_data *r = ctx;
    if (may_be_elsewhere(r, loc.index)) return 0;
    if (is_wanted(r->target, loc.index)) return count_missing(r, loc, len);
    return count_absent(ctx, (struct node_range){loc.index, loc.off, len});
}

static int apply_to_target(void *ctx, struct kv_offline *state, uint64_t index)
{
    return survivor_apply(((struct recover_data *)ctx)->target, state, index);
}

uint64_t recover_complete_index(struct recover_data *r)
{
    const struct recover_log log = {r->target->log, survivor_id(r->target), r, apply_to_target, count_absent};
    uint64_t index;
    return recover_point(&log, &index) ? r->target->last : index;
}

struct loss {
    struct recover_data *r;
    uint64_t bytes;
};

static void add_lost(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    struct loss *loss = ctx;
    loss->bytes += count_lost(loss->r, (struct fs_loc){index, off}, len);
}

uint64_t recover_lost(struct recover_data *r, struct at_risk *out)
{
    struct loss loss = {.r = r};
    kv_offline_ranges(r->target->state, add_lost, &loss);
    if (loss.bytes) kv_offline_at_risk(r->target->state, count_lost, r, &out->records);
    return loss.bytes;
}
