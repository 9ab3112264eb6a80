/* recover_survivor.c - see recover_survivor.h. */
#include "admin/recover/recover_survivor.h"

#include <inttypes.h>
#include <stdlib.h>

#include "admin/client/node_advice.h"
#include "base/format.h"
#include "kv/offline.h"
#include "util/text.h"

/* ---- what the log reports ---- */

static void persisted(void *survivor, uint64_t index, uint64_t term)
{
    struct survivor *s = survivor;
    s->durable = index;
    survivors_wake(s->all);
}

static void hard_persisted(void *survivor, const struct raft_hard *hard)
{
    struct survivor *s = survivor;
    s->hard_durable = true;
    survivors_wake(s->all);
}

static void failed(void *survivor, int err, const char *what)
{
    struct survivors *all = ((struct survivor *)survivor)->all;
    all->err = err;
    all->err_what = what;
    survivors_wake(all);
}

static void trimmed(void *arg, uint64_t first) {}
static void live_ranges(void *arg, uint64_t index, void (*emit)(void *ctx, uint32_t off, uint32_t len), void *ctx) {}

static int log_result(const struct survivor *s)
{
    const struct survivors *all = s->all;
    return all->err ? fail(EXIT_FAILED, "%s: %s failed: %s", s->dir, all->err_what, err_text(all->err)) : EXIT_OK;
}

/* ---- opening ---- */

static uint64_t term_at(const struct raft_recovered *raft, uint64_t index)
{
    uint32_t after = raft->last >= raft->first && index > raft->snapshot_index ? raft->nruns : 0;
    while (after && raft->runs[after - 1].first > index) after--;
    return after ? raft->runs[after - 1].term : raft->snapshot_term;
}

/* The checkpoint's term counts too, because the log may have no entry of that term left. */
static void list_terms(const struct raft_recovered *raft, struct kv_fork *out)
{
    uint32_t count = raft->last >= raft->first ? (uint32_t)min_u64(raft->nruns, KV_FORK_RUNS) : 0;
    if (raft->snapshot_term && count < KV_FORK_RUNS && (!count || raft->snapshot_term < raft->runs[0].term))
        out->runs[out->nruns++] = (struct raft_run){raft->snapshot_index, raft->snapshot_term};
    for (uint32_t i = raft->nruns - count; i < raft->nruns; i++) out->runs[out->nruns++] = raft->runs[i];
}

/* The configuration names the former cluster even if an interrupted `recover` has replaced the id in `meta`. */
static void describe(struct survivor *s)
{
    const struct raft_recovered *raft = &s->rec.raft;
    s->last = s->durable = max_u64(raft->last, raft->snapshot_index);
    s->last_term = term_at(raft, s->last);
    s->sure = min_u64(log_sure(s->log), s->last);
    s->fork = (struct kv_fork){.cluster = s->rec.cluster_id, .committed = s->sure, .last = s->last};
    list_terms(raft, &s->fork);
    s->ckpt_err = node_stored_members(s->log, &s->members, &s->fork.cluster);
    if (s->config.rescue && s->config.rescue->lacks_meta) { /* A segment's header may be older than a recovery. */
        s->rec.cluster_id = s->fork.cluster;
        log_set_identity(s->log, s->fork.cluster);
    }
}

uint64_t survivor_sure_term(const struct survivor *s) { return term_at(&s->rec.raft, s->sure); }

bool survivor_is_intact(const struct survivor *s)
{
    const struct log_rescue *rescue = s->config.rescue;
    if (rescue && (rescue->needs_recovery || rescue->has_older_checkpoint)) return false;
    return survivor_is_usable(s) && !s->rec.damaged && s->rec.raft.hard.standing == RAFT_VOTER;
}

static void show_absent_stores(const struct survivor *s)
{
    const struct log_disk *disks;
    uint32_t n = log_disks(s->log, &disks);
    for (const struct log_disk *disk = disks; disk < disks + n; disk++)
        if (disk->state >= LOG_DISK_MISSING)
            printf("  the store %s is %s, so its data does not count here. Mount it, now or after the recovery.\n"
                   "  If it has another path now, --copy-to accepts that as a further --from-survivor.\n",
                   disk->path, log_disk_state_name(disk->state));
}

static void show_rescue(FILE *out, const struct log_rescue *rescue)
{
    if (rescue->lacks_meta)
        fputs(
            "  its file `meta` is missing or damaged. That costs no data, but the end of the log cannot be confirmed:\n"
            "  if this copy also lacks its newest `seg-*` files, the latest changes are missing\n",
            out);
    if (rescue->has_older_checkpoint)
        fputs("  its checkpoint is missing or damaged, so the log is replayed from an earlier point\n", out);
    if (rescue->patched && !rescue->reached)
        fputs("  its log has bad pages that cost only the file data in them\n", out);
}

static void show(const struct survivor *s)
{
    FILE *out = survivors_output(s->all);
    const struct log_rescue *rescue = s->config.rescue;
    if (!s->rec.cluster_id) {
        fprintf(out, "%s: node %" PRIu64 ", was never part of a cluster, or was emptied: unusable\n", s->dir,
                survivor_id(s));
        return;
    }
    if (s->all->export && s->all->export->quiet && survivor_is_intact(s)) return;
    enum raft_standing standing = s->rec.raft.hard.standing;
    const char *intact = s->all->export ? "complete log" : "intact"; /* The export reads the file data later. */
    const char *condition = standing != RAFT_VOTER  ? raft_standing_name(standing)
                            : survivor_is_intact(s) ? intact
                                                    : "damaged";
    bool is_cut = rescue ? rescue->reached > 0 : s->rec.damaged;
    fprintf(out,
            "%s: node %" PRIu64 " of cluster %016" PRIx64 ", entries up to %" PRIu64 " (term %" PRIu64
            "), checkpoint at %" PRIu64 ", %s%s\n",
            s->dir, survivor_id(s), s->rec.cluster_id, s->last, s->last_term, s->rec.raft.snapshot_index, condition,
            is_cut ? ", DAMAGED: later entries are lost" : "");
    if (rescue) show_rescue(out, rescue);
    if (!s->all->export) show_absent_stores(s);
    if (s->ckpt_err)
        fprintf(out, "  unusable, no node can start from it: its checkpoint cannot be read: %s\n",
                err_text(s->ckpt_err));
}

int survivor_check_writable(const struct survivor *s)
{
    if (!s->read_only || s->all->dry_run) return EXIT_OK;
    return fail(EXIT_FAILED, "%s cannot be written. Copy it to a working disk, and repeat the command with the copy",
                s->dir);
}

/* A segment is allocated whole, and the node may have used smaller ones than the default, which 0 selects. */
static uint32_t segment_that_fits(struct disk *disk)
{
    enum { SEGMENTS = 16, SMALLEST = 64 * KIB, ROOMY = 256 * MIB };
    struct disk_usage usage = {0};
    if (disk_measure(disk, &usage) || usage.avail >= ROOMY) return 0;
    return (uint32_t)max_u64(usage.avail / SEGMENTS / SMALLEST, 1) * SMALLEST;
}

static int open_log(struct survivor *s, bool rescues, struct buf *why)
{
    s->config = (struct log_config){.cb = {.arg = s,
                                           .persisted = persisted,
                                           .hard_persisted = hard_persisted,
                                           .failed = failed,
                                           .trimmed = trimmed,
                                           .live_ranges = live_ranges},
                                    .file_data = kv_command_file_data,
                                    .rescue = rescues ? xcalloc(1, sizeof(struct log_rescue)) : NULL,
                                    .trace = &s->all->trace};
    if (rescues) s->config.rescue->only_reads = s->all->export != NULL;
    int err = s->all->host->open_disk(s, why);
    if (!err) err = log_owner(s->disk, &s->config.node_id);
    if (err == QE_CORRUPT && rescues && log_salvage_node(s->disk, &s->config.node_id) == 0)
        err = log_salvage_cluster(s->disk, &s->config.rescue->cluster) ? QE_CORRUPT : 0;
    if (!err) s->config.segment_bytes = segment_that_fits(s->disk);
    if (!err) s->all->host->open_stores(s);
    if (!err) err = log_open(s->disk, s->clock, &s->config, &s->log, &s->rec, why);
    if (err && why->n == 0) put_bytes(why, slice_str(err_text(err)));
    return err;
}

static int refuse(const struct survivors *all, const char *dir, int err)
{
    if (err == -EMEDIUMTYPE)
        return fail(EXIT_FAILED,
                    "%s is not a node's data directory, but a data disk. It has file contents without their names, "
                    "which only a data directory has. Give that to --from-survivor%s",
                    dir, all->export ? ", and this disk to --store" : "");
    return fail(EXIT_FAILED, "%s is not a node's data directory: %s%s", dir, err_text(err),
                err == -ENOENT ? ". Name the directory that has the files `meta` and `seg-*`" : "");
}

int survivors_check_access(const struct survivors *all, const char *dir)
{
    return all->host->check_access ? all->host->check_access(all, dir) : EXIT_OK;
}

struct access_check {
    const struct survivors *all;
    int code;
};

static void check_store(void *access_check, const char *path)
{
    struct access_check *c = access_check;
    if (!c->code) c->code = survivors_check_access(c->all, path);
}

/* A recorded path does not matter if that store has been found elsewhere. */
static int check_access_to_stores(const struct survivor *s)
{
    struct access_check c = {.all = s->all};
    const struct log_stores_config *stores = &s->config.stores;
    for (uint32_t i = 0; i < stores->n; i++)
        if (log_uses_store(s->log, stores->dirs[i].path)) check_store(&c, stores->dirs[i].path);
    log_absent_stores(s->log, check_store, &c);
    return c.code;
}

int survivors_add(struct survivors *all, const char *dir, bool is_source)
{
    struct buf why = {0};
    check(all->n <= RAFT_PEERS_MAX);
    if (survivors_check_access(all, dir)) return EXIT_FAILED;
    int meta_err = all->host->find_meta(dir);
    bool is_store = meta_err != 0;
    if (is_store && !is_source) return refuse(all, dir, meta_err);
    struct survivor *s = &all->v[all->n++];
    *s = (struct survivor){.all = all, .dir = dir, .read_only = is_source || all->dry_run};
    int err = is_store ? s->all->host->open_disk(s, &why) : open_log(s, !is_source, &why);
    if (s->disk && (err == -EIO || (is_source && err == -ENOENT))) err = QE_CORRUPT;
    if (err == QE_CORRUPT) {
        fprintf(survivors_output(all), "%s: unusable, no node can start from it: %.*s\n", dir, (int)why.n,
                (const char *)why.p);
    } else if (err) {
        if (all->export && err == QE_BUSY)
            buf_printf(&why, ". Stop that node, or back up its cluster without --from-survivor");
        fail(EXIT_FAILED, "%s: %.*s", dir, (int)why.n, (const char *)why.p);
    } else if (!is_store && check_access_to_stores(s)) {
        err = -EACCES;
    } else if (!is_store) {
        describe(s);
        show(s);
    }
    buf_free(&why);
    return err && err != QE_CORRUPT ? EXIT_FAILED : EXIT_OK;
}

void survivors_close(struct survivors *all)
{
    for (struct survivor *s = all->v; s < all->v + all->n; s++) {
        kv_offline_free(s->state);
        all->host->close(s);
        free(s->config.rescue);
    }
    all->n = 0;
}

uint64_t survivor_last_shared(const struct survivor *s, const struct kv_fork *other)
{
    struct kv_fork by_term = *other;
    by_term.committed = 0;
    for (uint64_t index = min_u64(s->last, other->last); index > s->sure; index--)
        if (kv_fork_includes(&by_term, index, term_at(&s->rec.raft, index))) return index;
    return kv_fork_includes(other, s->sure, survivor_sure_term(s)) ? s->sure : other->committed;
}

const char *survivor_address_of(const struct survivor *s, uint64_t id)
{
    int at = raft_members_find(&s->members, id);
    return at < 0 ? "" : s->members.m[at].addr;
}

static void put_option(struct buf *line, const char *name, const char *value)
{
    buf_printf(line, " %s ", name);
    text_shell_quote(line, value);
}

void survivor_print_start(const struct survivor *s, const char *address, const char *join, bool uses_tls)
{
    struct buf line = {0};
    put_option(&line, "--data", s->dir);
    put_option(&line, "--listen", address);
    if (join) put_option(&line, "--join", join);
    for (uint32_t i = 0; i < s->config.stores.n; i++) put_option(&line, "--store", s->config.stores.dirs[i].path);
    put_bytes(&line, slice_str(node_security_option(address, uses_tls)));
    printf("  quorumfs node --id %" PRIu64 "%.*s\n", survivor_id(s), (int)line.n, (const char *)line.p);
    buf_free(&line);
}

/* ---- replaying ---- */

struct replay {
    struct log_fetch fetch;
    struct survivor *survivor;
    struct kv_offline *state;
    bool done;
    int err;
};

static void fetched(struct log_fetch *fetch, int err)
{
    struct replay *r = fetch->arg;
    r->err = err ? err : kv_offline_apply_cached(r->state, r->survivor->log, fetch->first);
    if (!err) log_uncache(r->survivor->log, fetch->first);
    r->done = true;
    survivors_wake(r->survivor->all);
}

int survivor_apply(void *survivor, struct kv_offline *state, uint64_t index)
{
    struct survivor *s = survivor;
    struct replay r = {.survivor = s, .state = state, .err = kv_offline_apply_cached(state, s->log, index)};
    if (r.err != -EAGAIN) return r.err;
    r.fetch = (struct log_fetch){.first = index, .last = index, .done = fetched, .arg = &r};
    log_fetch(s->log, &r.fetch);
    while (!r.done) survivors_wait(s->all);
    return r.err;
}

int survivor_replay(struct survivor *s, uint64_t last)
{
    kv_offline_free(s->state);
    int err = recover_replay(&(struct recover_log){.log = s->log, .arg = s, .apply = survivor_apply}, last, &s->state);
    if (!err) return EXIT_OK;
    return fail(EXIT_FAILED, "%s: cannot replay its log: %s. Repeat the command without this directory", s->dir,
                err_text(err));
}

int survivor_go_back(struct survivor *s, uint64_t index)
{
    s->fork.last = index;
    s->fork.committed = min_u64(s->fork.committed, index);
    return survivor_replay(s, index);
}

/* ---- writing ---- */

void survivor_append(struct survivor *s, uint64_t term, enum raft_kind kind, struct blob *data)
{
    s->last_term = term;
    log_append(s->log, &(struct log_entry){.index = ++s->last, .term = term, .kind = (uint8_t)kind, .data = data});
    blob_unref(data);
}

void survivor_void_omitted(struct survivor *s, uint64_t term)
{
    uint64_t last = s->last;
    log_truncate(s->log, s->fork.last + 1);
    s->last = s->durable = s->fork.last;
    while (s->last < last) survivor_append(s, term, RAFT_NOOP, NULL);
}

/* The log would wait for free space for ever. */
static void check_space(struct timer *timer)
{
    struct survivor *s = timer->arg;
    if (log_blocked(s->log)) failed(s, -ENOSPC, "writing the log");
    clock_arm(s->clock, timer, clock_now(s->clock) + NS_PER_S);
}

int survivor_sync(struct survivor *s)
{
    struct timer timer = {.fire = check_space, .arg = s};
    clock_arm(s->clock, &timer, clock_now(s->clock) + NS_PER_S);
    while (!s->all->err && (!s->hard_durable || s->durable < s->last)) survivors_wait(s->all);
    clock_disarm(s->clock, &timer);
    if (s->all->err != -ENOSPC) return log_result(s);
    return fail(EXIT_FAILED,
                "the filesystem of %s is full. Free 64 MiB there, without deleting anything in that directory, and "
                "repeat the command",
                s->dir);
}

static bool may_have_later_entries(const struct survivor *other, const struct survivor *s)
{
    uint64_t cluster;
    if (!other->config.rescue || other->config.rescue->reached <= s->last) return false;
    return other->log || (log_salvage_cluster(other->disk, &cluster) == 0 && cluster == s->rec.cluster_id);
}

int survivor_extend(struct survivor *s)
{
    struct disk *disks[RAFT_PEERS_MAX + 1];
    struct raft_hard *hard = &s->rec.raft.hard;
    size_t count = 0;
    uint64_t last = s->last;
    for (const struct survivor *other = s->all->v; other < s->all->v + s->all->n; other++)
        if (may_have_later_entries(other, s)) disks[count++] = other->disk;
    if (count == 0 || (count == 1 && disks[0] == s->disk)) return EXIT_OK;
    log_extend(s->log, disks, count, &s->rec.raft);
    if (log_last(s->log) == last) return EXIT_OK;
    describe(s);
    fprintf(survivors_output(s->all),
            "%s: its log continues with entries %" PRIu64 " to %" PRIu64 " from the damaged directories\n", s->dir,
            last + 1, s->last);
    if (s->read_only) return EXIT_OK;
    if (hard->term < s->last_term) hard->vote = 0;
    hard->term = max_u64(hard->term, s->last_term);
    s->durable = last;
    s->hard_durable = false;
    log_set_hard(s->log, hard);
    return survivor_sync(s);
}

int survivor_move_to(struct survivor *s, uint64_t cluster, uint64_t shared, const struct raft_hard *hard)
{
    s->hard_durable = false;
    log_move_to_cluster(s->log, cluster, shared);
    log_set_hard(s->log, hard);
    return survivor_sync(s);
}
