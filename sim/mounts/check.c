/* check.c - checks the history of the mounts against a store that knows nothing of leases.
 *
 * The checker constructs one order of all committed changes. A synchronous change takes effect when its log entry is
 * first applied, and a local change when it returns. The reference store executes them in that order and must give the
 * same replies. Every other call must agree with the reference store at some point between its start and its return.
 *
 * The suffix rule: a local change may be missing from the log only if its mount crashed or reported a loss, no later
 * change before that point is in the log, and no sync claimed that it was committed. If the mount survived, the
 * bytes must be in lost+found (rescued.c).
 *
 * A local change may be late only after its leases were revoked or its session ended. It then takes effect with its log
 * entry, and no other client may have changed its inodes since it returned. */
#include "sim/mounts/world.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "kv/store/entries/entries.h"
#include "sim/check/check_log.h"
#include "sim/codec.h"

struct step {
    uint64_t tick, order;
    uint64_t index, stamp, cluster; /* of its command */
    struct kv_lease_record change;
    struct slice part;   /* of a merged write or a late copy: where the log entry has the data */
    uint64_t next_ino;   /* of the real store before a synchronous change */
    struct event *event; /* NULL if nobody recorded a reply */
    bool ends_loss;      /* `event` is the last change of a loss, and is not executed. */
};

struct opened {
    uint64_t stream, session;
    bool revoked;
};

#define INODES_MAX 64u
#define PAIR(a, b) slice_of((const uint64_t[]){(a), (b)}, 2 * sizeof(uint64_t))

void sim__reject(const struct world *w, const struct event *e, const char *why)
{
    struct kv_op op = {0};
    kv_op_decode(buf_slice(&e->op), &op);
    sim_fail(w->cluster, "%s: call %zu of mount %u at %llu ms, %s of inode %llu '%.*s', status %d", why,
             (size_t)(e - w->events), e->life, (unsigned long long)e->invoked_ms,
             op.code ? kv_code_name(op.code) : "sync", (unsigned long long)op.ino, (int)op.name.n,
             op.name.n ? (const char *)op.name.p : "", e->status);
}

struct kv_op sim__decoded(struct slice bytes)
{
    struct kv_op op;
    check(kv_op_decode(bytes, &op) == 0);
    return op;
}

/* Leaves out what the cache does not promise: the log index, block counts and the attributes in a READDIR. */
uint64_t sim__reply_digest(enum kv_code code, const struct kv_reply *reply)
{
    struct kv_reply plain = *reply;
    struct buf bytes = {0};
    struct slice name;
    struct fs_attr attr;
    bool lists = code == KV_READDIR || code == KV_LIST;
    plain.index = plain.attr.blocks = 0;
    if (lists || code == KV_TXN) plain.data.n = 0;
    kv_reply_encode(code, &plain, &bytes);
    for (struct reader in = reader_of(reply->data); lists && kv_dirent_next(&in, &name, &attr);) {
        put_slice16(&bytes, name);
        put_u64(&bytes, attr.ino);
        put_u64(&bytes, code == KV_LIST ? attr.version : 0);
    }
    uint64_t digest = hash64(0, bytes.p, bytes.n);
    buf_free(&bytes);
    return digest;
}

uint64_t sim__walk_digest(enum kv_code code, const struct kv_reply *reply)
{
    struct kv_reply plain = *reply;
    if (S_ISDIR(reply->attr.mode)) {
        plain.attr.atime = plain.attr.mtime = plain.attr.ctime = 0;
        plain.attr.size = plain.attr.version = plain.attr.nlink = 0;
    }
    return sim__reply_digest(code, &plain);
}

static struct slice entry_at(const struct checker *k, uint64_t index)
{
    const uint64_t last = sim_applied_last(k->world->cluster->checks);
    if (index > last) return buf_slice((const struct buf *)k->unpacked.p + (index - last - 1));
    const struct blob *data = sim_applied_at(k->world->cluster->checks, index)->data;
    return data ? blob_slice(data) : (struct slice){0};
}

/* ---- the committed changes ---- */

static void add_step(struct checker *k, struct step step)
{
    step.order = k->steps.n;
    if (!step.index) step.index = k->index;
    step.stamp = k->store->fs.stamp;
    step.cluster = k->store->cluster;
    if (step.event) step.event->committed = true;
    buf_append(&k->steps, &step, sizeof step);
}

static struct event *next_local_change(struct checker *k, uint64_t epoch)
{
    struct world *w = k->world;
    struct omap_iter it;
    uint8_t key[3 * sizeof(uint64_t)] = {0};
    store_u64(key + sizeof epoch, epoch);
    if (!omap_seek(&it, k->positions, slice_of(key, sizeof key)) ||
        memcmp(omap_iter_key(&it).p, key, 2 * sizeof epoch) != 0)
        sim_fail(w->cluster, "entry %llu has a streamed change that no mount made", (unsigned long long)k->index);
    struct event *e = &w->events[load_u64(omap_iter_value(&it).p)];
    omap_del(k->positions, omap_iter_key(&it));
    return e;
}

static uint64_t applied_tick(const struct checker *k)
{
    return load_u64(k->world->applied.p + k->index * sizeof(uint64_t));
}

static struct opened find_epoch(const struct checker *k, uint64_t epoch)
{
    struct opened opened = {0};
    struct slice found;
    if (omap_get(k->epochs, slice_of(&epoch, sizeof epoch), &found)) memcpy(&opened, found.p, sizeof opened);
    return opened;
}

static void save_epoch(struct checker *k, uint64_t epoch, struct opened opened)
{
    omap_put(k->epochs, slice_of(&epoch, sizeof epoch), slice_of(&opened, sizeof opened));
}

static void note_revocation(struct checker *k, const struct kv_op *op)
{
    struct opened opened = find_epoch(k, op->off);
    if (!k->world->faults)
        sim_fail(k->world->cluster, "only a timer has ended a recall, in entry %llu", (unsigned long long)k->index);
    opened.revoked |= op->flags & KV_REVOKE_ALL;
    save_epoch(k, op->off, opened);
}

static void note_resumption(struct checker *k, const struct kv_op *op, uint64_t session, uint64_t epoch)
{
    struct opened first = find_epoch(k, op->off);
    struct kv__session alive;
    if (!first.revoked && kv__session_load(k->store->map, first.session, &alive))
        sim_fail(k->world->cluster, "entry %llu resumes a stream that was not interrupted",
                 (unsigned long long)k->index);
    k->world->sums->late_in_new_session += session != first.session;
    save_epoch(k, epoch, (struct opened){.stream = op->off, .session = session});
}

/* Until a late change is applied, its own mount may see it, and no sync may succeed. */
static void check_lateness(struct checker *k, const struct event *late)
{
    struct world *w = k->world;
    w->sums->late_changes++;
    for (struct event *e = w->events; e < w->events + w->nevents; e++) {
        if (e->life != late->life || e->returned <= late->returned || e->returned > applied_tick(k)) continue;
        e->excused |= !e->from_cluster;
        if (e->op.n == 0 && !e->is_spared && e->status == 0 && e->invoked > late->returned)
            sim__reject(w, e, "a sync succeeded before a late change was applied");
    }
}

/* Takes the bytes of one call from the start of a merged write. The reference store runs each call by itself. */
static struct slice split_write(struct checker *k, struct kv_op *merged, const struct event *e)
{
    struct kv_op op = sim__decoded(buf_slice(&e->op));
    bool copies = op.code == KV_COPY_RANGE;
    uint64_t start = copies ? op.off2 : e->off;
    for (; !(merged->flags & KV_AT_END) && merged->off < start && merged->data.n; merged->off++) {
        if (merged->data.p[0]) sim__reject(k->world, e, "a merged write has data in a hole");
        merged->data = slice_sub(merged->data, 1, merged->data.n - 1);
    }
    struct slice part = slice_of(merged->data.p, min_u64(copies ? e->off : op.data.n, merged->data.n));
    bool in_place = merged->flags & KV_AT_END ? op.flags & KV_AT_END : merged->off == e->off;
    if (!copies && (op.code != KV_WRITE || op.ino != merged->ino || !in_place || !slice_eq(part, op.data)))
        sim__reject(k->world, e, "a merged write differs from its parts");
    merged->off += part.n;
    merged->data = slice_sub(merged->data, part.n, merged->data.n - part.n);
    k->world->sums->merged_writes++;
    return part;
}

/* The reference store needs the plain bytes of each call. Returns the index of the entry that has them. */
static uint64_t unpack_record(struct checker *k, struct kv_lease_record *change)
{
    struct buf data = {0}, entry = {0};
    const struct kv_op packed = sim__decoded(change->op), plain = sim_unpacked(&packed, &data);
    if (!packed.table.n) return k->index;
    kv_op_encode(&plain, &entry, NULL);
    buf_free(&data);
    buf_append(&k->unpacked, &entry, sizeof entry);
    change->op = buf_slice(&entry);
    return sim_applied_last(k->world->cluster->checks) + k->unpacked.n / sizeof entry;
}

static void add_record(struct checker *k, struct kv_lease_record *change, uint64_t stream, bool late)
{
    const uint64_t index = unpack_record(k, change);
    struct kv_op op = sim__decoded(change->op);
    uint32_t calls = kv_lease_changes(&op);
    for (uint32_t i = 1; i <= calls; i++) {
        struct event *e = next_local_change(k, stream);
        struct step step = {
            .tick = late ? applied_tick(k) : e->returned, .index = index, .change = *change, .event = e};
        bool copies = sim__decoded(buf_slice(&e->op)).code == KV_COPY_RANGE;
        if (calls > 1 || (copies && late)) step.part = split_write(k, &op, e);
        if (i < calls) step.change.time = e->ctime;
        if (calls > 1 || copies) step.change.op = buf_slice(&e->op);
        if (!slice_eq(step.change.op, buf_slice(&e->op)))
            sim__reject(k->world, e, "the stream skipped or reordered a change");
        if (late) check_lateness(k, e);
        if (!late && sim__border_was_turned_off(k->world->border, e->returned, applied_tick(k)))
            sim__reject(k->world, e, "write-back was turned off before a change was committed");
        add_step(k, step);
    }
}

static void add_chunk(struct checker *k, const struct kv_op *chunk)
{
    struct kv_lease_record change;
    uint64_t stream = find_epoch(k, chunk->off).stream;
    for (struct reader in = reader_of(chunk->data); kv_lease_record_next(&in, &change);)
        if (change.op.n) add_record(k, &change, stream, stream != chunk->off);
}

static void on_outcome(void *arg, uint32_t pos, enum kv__outcome what, enum kv_code code, const struct kv_reply *reply)
{
    struct checker *k = arg;
    struct kv__record record;
    struct slice found;
    check(kv__batch_next(&k->batch, &record) == 0);
    struct slice number = PAIR(record.session, record.seq);
    struct step step = {.change = {.op = record.op, .time = k->store->wall}, .next_ino = k->next_ino};
    k->next_ino = fs_reserve_inos(&k->store->fs, 0);
    struct kv_op op = {0};
    if (kv_op_decode(record.op, &op) == 0 && op.code == KV_LEASE_REVOKE) note_revocation(k, &op);
    if (what != KV__ANSWER || omap_get(k->executed, number, &found)) return;
    if (code == KV_LEASE_STREAM && reply->status < 0 && reply->status != -ESTALE && reply->status != QE_SESSION)
        sim_fail(k->world->cluster, "the store rejected a chunk under a valid epoch: %s", err_name(reply->status));
    if (reply->status < 0) return;
    omap_put(k->executed, number, (struct slice){0});
    if (code == KV_LEASE_OPEN)
        save_epoch(k, reply->off, (struct opened){.stream = reply->off, .session = record.session});
    if (code == KV_LEASE_RESUME) note_resumption(k, &op, record.session, reply->off);
    if (code == KV_LEASE_STREAM) add_chunk(k, &op);
    if ((code >= KV_SESSION_OPEN && code != KV_VOLUME_CREATE && code != KV_DISPLACE) || code == KV_RELEASE) return;
    step.tick = applied_tick(k);
    if (omap_get(k->positions, number, &found)) step.event = &k->world->events[load_u64(found.p)];
    sim__entries_after_change(k, &op, step.event);
    add_step(k, step);
}

static void index_events(struct checker *k)
{
    for (uint64_t i = 0; i < k->world->nevents; i++) {
        const struct event *e = &k->world->events[i];
        uint8_t key[3 * sizeof(uint64_t)] = {0};
        store_u64(key + sizeof i, e->epoch);
        store_be64(key + 2 * sizeof i, e->returned);
        if (e->epoch) omap_put(k->positions, slice_of(key, sizeof key), slice_of(&i, sizeof i));
        if (e->seq && e->status >= 0) omap_put(k->positions, PAIR(e->session, e->seq), slice_of(&i, sizeof i));
    }
}

static void collect_steps(struct checker *k)
{
    k->store = kv__store_new(&(struct kv__store_cb){.arg = k, .outcome = on_outcome});
    k->entries = sim__entries_new();
    for (k->index = 1; k->index <= sim_applied_last(k->world->cluster->checks); k->index++) {
        struct slice entry = entry_at(k, k->index);
        if (entry.n == 0) continue;
        k->batch = reader_of(slice_sub(entry, KV_BATCH_HEAD, entry.n - KV_BATCH_HEAD));
        check(kv__store_apply(k->store, k->index, entry) == 0);
        if (!k->birth) k->birth = k->store->wall;
        if (k->world->top == TOP_ENTRIES) sim__entries_after_batch(k);
    }
    sim__entries_free(k->entries);
    kv__store_free(k->store);
}

/* ---- the suffix rule ---- */

static bool has_survived(const struct world *w, const struct event *lost)
{
    for (const struct actor *a = w->actors; a < w->actors + w->nactors; a++) {
        if (a->life != lost->life) continue;
        if (cache_stats(a->cache).losses == lost->losses) sim__reject(w, lost, "a loss was not reported");
        return true;
    }
    return false;
}

static void check_loss(struct checker *k, struct event *lost)
{
    struct world *w = k->world;
    const struct event *next_sync = NULL;
    bool is_last = has_survived(w, lost);
    w->sums->lost_changes++;
    for (struct event *e = w->events; e < w->events + w->nevents; e++) {
        if (e->life != lost->life || e->returned <= lost->returned) continue;
        bool later = e->invoked > lost->returned;
        bool decisive = e->op.n == 0 && !e->is_spared && (e->status == -EIO || (later && e->status == 0));
        if (decisive && (!next_sync || e->returned < next_sync->returned)) next_sync = e;
        if (e->losses != lost->losses) continue;
        e->excused = true;
        is_last &= !e->epoch;
        if (later && e->committed && !e->is_spared)
            sim__reject(w, e, "a change survived although an earlier one was lost");
    }
    if (next_sync && next_sync->status == 0) sim__reject(w, next_sync, "a sync succeeded although a change was lost");
    const struct step step = {.tick = lost->returned, .event = lost, .ends_loss = true};
    if (is_last) buf_append(&k->steps, &step, sizeof step);
}

static void check_suffixes(struct checker *k)
{
    struct world *w = k->world;
    for (struct event *e = w->events; e < w->events + w->nevents; e++) {
        if (e->epoch && !e->committed) check_loss(k, e);
        if (e->seq && e->status >= 0 && !e->committed) sim__reject(w, e, "an acknowledged change is not in the log");
    }
}

/* ---- linearizability ---- */

static int read_entry(void *checker, struct node_range range, uint8_t *out)
{
    const uint8_t *entry = entry_at(checker, range.index).p;
    check(entry);
    memcpy(out, entry + range.off, range.n);
    return 0;
}

static void fill_pieces(struct checker *k, struct kv__result *result)
{
    check(kv__result_fill(result, 0, sim_expand, read_entry, k) == 0);
}

static uint64_t run_op(struct checker *k, struct kv_op op, const struct kv_lease_record *change, uint64_t index,
                       const uint8_t *entry)
{
    struct kv_reply reply = {0};
    k->store->fs.freed = 0;
    k->store->streamed = change;
    kv__history_open(&k->store->local.history, ++k->index);
    (op.code == KV_DISPLACE ? kv__exec : kv__exec_unwatched)(k->store, &op, index, entry, &reply);
    kv__history_close(&k->store->local.history);
    if (op.code == KV_TXN || !kv__is_draft(op.code, &reply) || !k->store->fs.stamp)
        return sim__reply_digest(op.code, &reply);
    check(kv__entries_reply(&reply, &k->result) == 0);
    fill_pieces(k, &k->result);
    return sim__reply_digest(op.code, &k->result.reply);
}

uint64_t sim__run_change(struct checker *k, const struct kv_lease_record *change, uint64_t index, const uint8_t *entry)
{
    return run_op(k, sim__decoded(change->op), change, index, entry);
}

void sim__run_query(struct checker *k, const struct kv_op *op)
{
    kv__query(k->store, op, &(struct kv_statfs){0}, &k->result);
    fill_pieces(k, &k->result);
}

/* The inodes that a step uses, and their ctimes before it. */
struct inodes {
    unsigned n;
    uint64_t ino[INODES_MAX];
    int64_t ctime[INODES_MAX];
};

static void add_inode(void *ctx, uint64_t ino, enum kv_access access)
{
    struct inodes *used = ctx;
    if (used->n < INODES_MAX) used->ino[used->n++] = ino;
}

static int64_t ctime_of(const struct checker *k, uint64_t ino)
{
    struct fs_attr attr;
    return fs_getattr(&k->store->fs, ino, &attr) == 0 ? attr.ctime : 0;
}

static bool is_late(const struct step *step)
{
    return step->event && step->event->epoch && step->tick != step->event->returned;
}

static void check_untouched(struct checker *k, const struct step *step, struct inodes *used)
{
    struct slice tick;
    for (unsigned i = 0; i < used->n; i++) {
        used->ctime[i] = ctime_of(k, used->ino[i]);
        if (is_late(step) && omap_get(k->touched, slice_of(&used->ino[i], sizeof(uint64_t)), &tick) &&
            load_u64(tick.p) > step->event->returned)
            sim__reject(k->world, step->event, "a late change was applied over another client's change");
    }
}

/* A late change counts from its return, so that it does not conflict with the later changes of its own stream. */
static void note_touched(struct checker *k, const struct step *step, const struct inodes *used)
{
    uint64_t tick = is_late(step) ? step->event->returned : step->tick;
    for (unsigned i = 0; i < used->n; i++)
        if (ctime_of(k, used->ino[i]) != used->ctime[i])
            omap_put(k->touched, slice_of(&used->ino[i], sizeof(uint64_t)), slice_of(&tick, sizeof tick));
}

static void take_step(struct checker *k, const struct step *step)
{
    if (step->ends_loss) {
        sim__expect_rescue(k, step->event);
        return;
    }
    uint64_t next_ino = fs_reserve_inos(&k->store->fs, 0);
    if (step->next_ino > next_ino) fs_reserve_inos(&k->store->fs, step->next_ino - next_ino);
    struct inodes used = {0};
    struct kv_op op = sim__decoded(step->change.op);
    /* A mount reads the source of a small copy during the call, so only the write can be late. */
    bool is_late_copy = op.code == KV_COPY_RANGE && is_late(step);
    if (is_late_copy) op = (struct kv_op){.code = KV_WRITE, .ino = op.ino2, .off = op.off2, .caller = op.caller};
    kv_footprint(&k->store->fs, &op, add_inode, &used);
    check_untouched(k, step, &used);
    if (step->part.n) op.data = step->part;
    k->store->fs.stamp = step->stamp;
    k->store->cluster = step->cluster;
    uint64_t digest = run_op(k, op, &step->change, step->index, entry_at(k, step->index).p);
    k->store->fs.stamp = 0;
    note_touched(k, step, &used);
    if (step->event && !is_late_copy && digest != step->event->digest)
        sim__reject(k->world, step->event, "a change is not linearizable");
}

static void shorten_listing(struct kv_reply *reply, size_t entries)
{
    struct reader in = reader_of(reply->data);
    struct slice name;
    for (struct fs_attr attr; entries && kv_dirent_next(&in, &name, &attr);) entries--;
    reply->data.n -= reader_left(&in);
    reply->off = 0;
}

/* A change that failed, or had no effect, is an observation as well. */
static bool is_explained(struct checker *k, const struct event *e)
{
    struct kv_op op = sim__decoded(buf_slice(&e->op));
    struct kv__result *result = &k->result;
    if (kv_is_change(op.code)) {
        struct omap *before = omap_snapshot(k->store->map);
        uint64_t digest = sim__run_change(k, &(struct kv_lease_record){.op = buf_slice(&e->op)}, k->index, e->op.p);
        omap_rollback(k->store->map, before);
        return digest == e->digest;
    }
    sim__run_query(k, &op);
    if (e->listed) shorten_listing(&result->reply, e->listed);
    if (e->walks) return e->digest == sim__walk_digest(op.code, &result->reply);
    return e->digest == (e->name_only ? result->reply.attr.ino : sim__reply_digest(op.code, &result->reply));
}

static bool is_observation(const struct event *e)
{
    bool fault =
        e->status == -EINTR || e->status == QE_SESSION || e->status == -ENOSPC || (e->status == -EIO && e->losses);
    fault |= e->status == QE_GONE;
    return e->op.n && e->returned && !e->committed && !e->epoch && !e->excused && !fault;
}

static int by_tick(const void *left, const void *right)
{
    const struct step *a = left;
    const struct step *b = right;
    if (a->tick != b->tick) return a->tick < b->tick ? -1 : 1;
    return a->order < b->order ? -1 : 1;
}

static void replay(struct checker *k)
{
    struct world *w = k->world;
    struct step *steps = (struct step *)k->steps.p;
    size_t nsteps = k->steps.n / sizeof *steps;
    size_t *open = xcalloc(w->nevents + 1, sizeof *open); /* observations that no state has explained yet */
    size_t nopen = 0;
    size_t started = 0;
    if (nsteps) qsort(steps, nsteps, sizeof *steps, by_tick);
    for (size_t s = 0; s <= nsteps; s++) {
        uint64_t until = s < nsteps ? steps[s].tick : UINT64_MAX;
        for (; started < w->nevents && w->events[started].invoked < until; started++)
            if (is_observation(&w->events[started])) open[nopen++] = started;
        for (size_t i = nopen; i-- > 0;) {
            const struct event *e = &w->events[open[i]];
            if (is_explained(k, e)) {
                open[i] = open[--nopen];
            } else if (e->returned < until) {
                sim__reject(w, e, "no state during the call explains its reply");
            }
        }
        if (s < nsteps) take_step(k, &steps[s]);
    }
    free(open);
}

void sim__check_mounts(struct world *w)
{
    struct checker k = {
        .world = w, .positions = omap_new(), .executed = omap_new(), .epochs = omap_new(), .touched = omap_new()};
    sim__tick(w);
    index_events(&k);
    collect_steps(&k);
    check_suffixes(&k);
    k.store = kv__store_new(&(struct kv__store_cb){0});
    omap_free(k.store->map);
    k.store->map = k.store->fs.map = omap_new();
    kv__store_set_level(k.store, w->cluster->opt.node.level);
    fs_format(&k.store->fs, k.birth);
    replay(&k);
    sim__check_rescues(&k);
    kv__store_free(k.store);
    kv__result_free(&k.result);
    omap_free(k.positions);
    omap_free(k.executed);
    omap_free(k.epochs);
    omap_free(k.touched);
    buf_free(&k.steps);
    for (size_t i = 0; i < k.unpacked.n / sizeof(struct buf); i++) buf_free((struct buf *)k.unpacked.p + i);
    buf_free(&k.unpacked);
}
