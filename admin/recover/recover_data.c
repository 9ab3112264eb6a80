/* recover_data.c - see recover_data.h. */
#include "admin/recover/recover_data.h"

#include <stdlib.h>

#define RUN_BYTES     (1u * MIB)
#define STORING_BYTES (16u * MIB)

struct transfer {
    struct recover_data *r;
    struct survivors *all;
    bool copy;
    uint64_t storing; /* bytes that are not durable yet */
    int err, read_err;
    bool reading;
    bool writing; /* the target's stores are in use */
};

static bool has_failed(const struct transfer *t) { return t->err || t->all->err; }

static void was_read(struct log_read *read, int err)
{
    struct transfer *t = read->arg;
    t->reading = false;
    t->read_err = err;
    io_loop_stop(t->all->loop);
}

static void was_stored(struct log_store *store, int err)
{
    struct transfer *t = store->arg;
    t->storing -= store->data->n;
    if (err) t->err = err;
    blob_unref(store->data);
    free(store);
    io_loop_stop(t->all->loop);
}

static void await_stores(struct transfer *t, uint64_t limit)
{
    while (t->storing > limit && !t->all->err) io_loop_run(t->all->loop);
}

/* Takes the reference to `data`. */
static void store_range(struct transfer *t, struct node_range range, struct blob *data)
{
    struct log_store *store = xmalloc(sizeof *store);
    *store = (struct log_store){.index = range.index, .off = range.off, .data = data, .done = was_stored, .arg = t};
    if (!t->writing) log_inspect_stores(t->r->target->log, false);
    t->writing = true;
    t->storing += range.n;
    log_store(t->r->target->log, store);
    await_stores(t, STORING_BYTES);
}

/* Returns false if the source cannot read the range. */
static bool copy_range(struct transfer *t, struct log *source, struct node_range range)
{
    struct blob *data = blob_new(range.n);
    struct log_read read = {
        .index = range.index, .off = range.off, .n = range.n, .p = data->p, .done = was_read, .arg = t};
    t->reading = true;
    log_read(source, &read);
    while (t->reading && !t->all->err) io_loop_run(t->all->loop);
    if (t->reading) return false; /* the disk may still write to the buffer */
    if (t->read_err) {
        blob_unref(data);
        return false;
    }
    store_range(t, range, data);
    return true;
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

/* Handles a prefix of a range that the target lacks, and returns its length. */
static uint32_t complete_prefix(struct transfer *t, struct node_range range)
{
    struct recover_data *r = t->r;
    for (const struct recover_source *s = r->sources; s < r->sources + r->nsources && !has_failed(t); s++) {
        if (!source_has_prefix(s, &range) || (t->copy && !copy_range(t, s->log, range))) continue;
        r->found += range.n;
        return range.n;
    }
    r->absent += range.n;
    return range.n;
}

/* The target's disk need not be large enough for the bands of other members. */
static bool is_wanted(const struct survivor *target, uint64_t index)
{
    struct band band;
    return !kv_offline_band(target->state, index, &band) || band_wanted_by(&band, survivor_id(target));
}

static void complete_range(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    struct transfer *t = ctx;
    if (!is_wanted(t->r->target, index)) return;
    for (uint32_t end = off + len; off < end && !has_failed(t);) {
        struct node_range range = {index, off, (uint32_t)min_u64(end - off, RUN_BYTES)};
        off += has_prefix(t->r->target->log, &range) ? range.n : complete_prefix(t, range);
    }
}

/* ---- sources without a log ---- */

struct salvaged {
    struct transfer *t;
    struct buf wanted; /* the live struct node_range of which the target lacks something, ascending */
    uint64_t last;
    struct node_range record;
    const uint8_t *bytes;
};

static void note_wanted(void *salvaged, uint64_t index, uint32_t off, uint32_t len)
{
    struct salvaged *s = salvaged;
    const struct survivor *target = s->t->r->target;
    if (is_wanted(target, index) && !log_has(target->log, index, off, len))
        buf_append(&s->wanted, &(struct node_range){index, off, len}, sizeof(struct node_range));
}

static void take_part(const struct salvaged *s, uint32_t off, uint32_t len)
{
    uint32_t end = (uint32_t)min_u64((uint64_t)off + len, (uint64_t)s->record.off + s->record.n);
    for (off = (uint32_t)max_u64(off, s->record.off); off < end && !has_failed(s->t);) {
        struct node_range range = {s->record.index, off, end - off};
        bool lacks = !has_prefix(s->t->r->target->log, &range);
        if (lacks) s->t->r->found += range.n;
        if (lacks && s->t->copy) {
            struct blob *data = blob_new(range.n);
            memcpy(data->p, s->bytes + (off - s->record.off), range.n);
            store_range(s->t, range, data);
        }
        off += range.n;
    }
}

static int take_record(void *salvaged, uint64_t index, uint32_t off, struct slice bytes)
{
    struct salvaged *s = salvaged;
    const struct node_range *wanted = (const struct node_range *)s->wanted.p;
    size_t count = s->wanted.n / sizeof *wanted, at = 0;
    if (index > s->last) return 0;
    for (size_t end = count; at < end;) {
        size_t middle = (at + end) / 2;
        if (wanted[middle].index < index)
            at = middle + 1;
        else
            end = middle;
    }
    s->record = (struct node_range){index, off, (uint32_t)bytes.n};
    s->bytes = bytes.p;
    for (; at < count && wanted[at].index == index; at++) take_part(s, wanted[at].off, wanted[at].n);
    return s->t->err ? s->t->err : s->t->all->err;
}

static void salvage_sources(struct transfer *t)
{
    const struct recover_data *r = t->r;
    for (const struct recover_source *s = r->sources; s < r->sources + r->nsources && !has_failed(t); s++) {
        struct salvaged salvaged = {.t = t, .last = s->last};
        if (!s->log) kv_offline_ranges(r->target->state, note_wanted, &salvaged);
        int err = salvaged.wanted.n ? log_salvage(s->disk, take_record, &salvaged) : 0;
        await_stores(t, 0);
        buf_free(&salvaged.wanted);
        if (err) t->err = err;
    }
}

int recover_data(struct recover_data *r, bool copy)
{
    struct transfer t = {.r = r, .all = r->target->all, .copy = copy};
    r->found = r->absent = 0;
    salvage_sources(&t);
    uint64_t uncopied = copy ? 0 : r->found;
    kv_offline_ranges(r->target->state, complete_range, &t);
    r->absent -= min_u64(r->absent, uncopied);
    await_stores(&t, 0);
    log_inspect_stores(r->target->log, true);
    if (!has_failed(&t)) return EXIT_OK;
    if (t.err == -ENOSPC && r->target->config.stores.n)
        fail(EXIT_FAILED,
             "the stores of %s are full or unavailable. Mount them, or start the node once with a further "
             "--store",
             r->target->dir);
    return fail(EXIT_FAILED,
                "%s: cannot complete its file data: %s. No copy has lost anything; correct this and repeat the command",
                r->target->dir, err_text(t.err ? t.err : t.all->err));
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

static uint32_t count_lost(void *ctx, struct fs_loc loc, uint32_t len)
{
    const struct recover_data *r = ctx;
    uint32_t lost = 0;
    if (may_be_elsewhere(r, loc.index)) return 0;
    for (uint32_t done = 0; done < len;) {
        struct node_range range = {loc.index, loc.off + done, len - done};
        bool here = has_prefix(r->target->log, &range);
        for (unsigned i = 0; i < r->nsources && !here; i++) here = source_has_prefix(&r->sources[i], &range);
        if (!here) lost += range.n;
        done += range.n;
    }
    return lost;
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
