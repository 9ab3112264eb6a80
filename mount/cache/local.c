/* local.c - answers queries, and with write-back executes changes, on the replica. */
#include "base/locality.h"
#include "mount/cache/exclusion.h"
#include "mount/cache/quota.h"
#include "kv/proto/file_effect.h"

#include <sys/stat.h>

#define GRANT_WAIT_NS    (100 * NS_PER_MS) /* Queries must work even if nothing can be committed. */
#define PAUSE_WAIT_NS    (50 * NS_PER_MS)  /* A scan of a large directory waits for such a pause after a recall. */
#define READDIR_WEIGHT   64u
#define LOCAL_WRITE_MAX  ((uint64_t)1 * MIB)
#define LOCAL_COPY_MAX   ((uint64_t)256 * KIB) /* Larger copies share extents in the store, at the price of a commit. */
#define LOCAL_UNLINK_MAX ((uint64_t)8 * MIB)   /* The removal of a larger file shows at once in df on other mounts. */

enum { SEARCH_COST_MAX = 4096, SEARCH_DIRECTORY_COST = 16 }; /* of a search for volumes, in which a file costs 1 */

/* Returns an empty name, which leads to no inode, if the replica's entry may be outdated. */
static struct slice if_current(const struct cache *c, uint64_t ino, struct slice name)
{
    const struct entry *dir = name.n ? cache__find(c, ino) : NULL;
    bool outdated = dir && dir->listing && !cache__is_dots(name) && !cache__knows_name(c, dir, name, NULL);
    return outdated ? slice_str("") : name;
}

static void add_to_footprint(void *ctx, uint64_t ino, enum kv_access access)
{
    struct footprint *f = ctx;
    check(f->n < FOOTPRINT_MAX);
    f->entry[f->n] = cache__entry(f->cache, ino);
    f->access[f->n++] = access;
}

struct footprint cache__footprint(struct cache *c, const struct kv_op *op)
{
    struct footprint f = {.cache = c};
    struct kv_op known = *op;
    known.name = if_current(c, op->ino, op->name);
    known.name2 = if_current(c, op->ino2, op->name2);
    if (op->code != KV_GET) kv_footprint(c->fs, &known, add_to_footprint, &f);
    return f;
}

/* Whether no change in flight uses the inode's only name. A blind change then cannot touch it. */
static bool is_anchored(const struct cache *c, const struct entry *e)
{
    struct fs_attr attr;
    if (e->ino == FS_ROOT_INO) return true;
    const struct entry *dir = cache__find(c, e->parent);
    if (!cache__is_named(c, e) && (!dir || dir->latches || !cache__is_listed_in(c, dir, e))) return false;
    if (e->path.passage) return true;
    return fs_getattr(c->fs, e->ino, &attr) == 0 && (S_ISDIR(attr.mode) || attr.nlink == 1);
}

static bool is_settled(const struct cache *c, const struct entry *e)
{
    return e->latches == 0 && (c->requests.blind == 0 || is_anchored(c, e));
}

static enum kv_lease level_for(const struct kv_op *op, enum kv_access access)
{
    if (kv_is_change(op->code)) return KV_LEASE_EXCLUSIVE;
    return access == KV_ACCESS_ATTR ? KV_LEASE_ATTR : KV_LEASE_SHARED;
}

/* VERDICT_DONE if the leases cover the operation, and VERDICT_STALL if all the missing ones have been requested. */
static enum verdict check_leases(const struct footprint *f, const struct kv_op *op, bool may_ask)
{
    struct cache *c = f->cache;
    bool missing = false;
    bool hopeless = f->n == 0;
    const struct entry *asked = NULL;
    cache__scan_note(f, op);
    for (unsigned i = 0; i < f->n; i++) {
        struct entry *e = f->entry[i];
        enum kv_lease level = level_for(op, f->access[i]);
        if (e->level >= level || (e->level == KV_LEASE_ATTR && cache__pages_cover(c, e, op))) {
            hopeless |= !is_settled(c, e);
            continue;
        }
        cache__note_missed(c, e, level, kv_is_change(op->code) ? CONTENTION_COMMIT : CONTENTION_QUERY);
        const bool was_asking = e->demand.asking;
        if (may_ask && !hopeless) cache__want(c, op, e, level);
        if (e->demand.asking && !was_asking) asked = e;
        missing = true;
        hopeless |= !e->demand.asking;
    }
    if (hopeless) return VERDICT_FORWARD;
    if (asked && kv_is_change(op->code)) cache__scan_regain(c, asked);
    if (missing) return VERDICT_STALL;
    return cache__valid_at(c, c->now) ? VERDICT_DONE : VERDICT_FORWARD;
}

static bool wait_until(struct cache *c, uint64_t time)
{
    if (time <= c->now) return false;
    c->requests.timed = true;
    cache__tick_by(c, time);
    return true;
}

/* The leader replies faster than a commit, so a single query does not wait for a grant. A scan does, because all its
 * queries would be forwarded in the meantime. */
static bool scan_waits(const struct footprint *f, const struct kv_op *op, bool requested)
{
    struct cache *c = f->cache;
    if (f->n == 0 || (op->code != KV_LOOKUP && op->code != KV_READDIR)) return false;
    const struct entry *dir = f->entry[0];
    if (op->code == KV_LOOKUP ? !cache__is_scanned(c, dir) : !dir->listing) return false;
    if (requested) return wait_until(c, cache__asking_since(c) + GRANT_WAIT_NS);
    if (!dir->listing) return false;
    if (dir->level == KV_LEASE_ATTR) return dir->listing->fetching && !cache__pages_cover(c, dir, op);
    /* The lookups of a change would pause under the directory's lock, and stop all other calls there. */
    if (op->code == KV_LOOKUP && cache__is_changed_here(c, dir)) return false;
    const struct contention *recalled = &dir->demand.shared;
    bool pauses = !recalled->wasted && recalled->pause_ns <= PAUSE_WAIT_NS && wait_until(c, recalled->ask_at);
    c->stats.pauses += pauses;
    return pauses;
}

/* Returns the inode that the query is about, or NULL if that depends on a name that no lease protects. */
static struct entry *subject_of(const struct footprint *f, const struct kv_op *op)
{
    const struct cache *c = f->cache;
    if (op->code != KV_LOOKUP) return f->entry[0];
    const struct entry *dir = f->entry[0];
    if (f->n == 2 && cache__knows_name(c, dir, op->name, NULL) && is_settled(c, dir)) return f->entry[1];
    return cache__find_named(c, op->ino, op->name);
}

/* Answers a step of a path walk from a protected name or a passage (paths.h). */
static bool try_walk(const struct footprint *f, const struct kv_op *op, struct kv_reply *reply)
{
    struct cache *c = f->cache;
    struct entry *e = f->n && cache__valid_at(c, c->now) ? subject_of(f, op) : NULL;
    if (!e) return false;
    if (e->path.passage) {
        const bool is_suspended = e->path.latches || (c->requests.blind && !is_anchored(c, e));
        if (is_suspended || !cache__passage_covers(e->path.passage, op)) return false;
        *reply = cache__passage_reply(e->path.passage, op);
    } else {
        if (op->code != KV_LOOKUP || e->level < KV_LEASE_ATTR || !is_settled(c, e)) return false;
        cache__note_saved(e, KV_LEASE_SHARED, CONTENTION_QUERY);
        kv_replica_query(c->replica, &(struct kv_op){.code = KV_GETATTR, .ino = e->ino}, reply);
    }
    cache__entry(c, e->ino);
    return true;
}

static enum verdict try_query(struct cache *c, const struct kv_op *op, bool may_ask, struct kv_reply *reply)
{
    struct footprint f = cache__footprint(c, op);
    if (op->code == KV_LOOKUP && f.n == 2) cache__seen_at(c, f.entry[1], op->ino, op->name);
    if (op->code == KV_EDITS || (op->code == KV_SEEK && !cache__holes_seek(c, op, reply))) return VERDICT_FORWARD;
    enum verdict verdict = check_leases(&f, op, may_ask);
    if (verdict != VERDICT_DONE) {
        if (try_walk(&f, op, reply)) return VERDICT_DONE;
        bool requested = verdict == VERDICT_STALL;
        return (may_ask || requested) && scan_waits(&f, op, requested) ? VERDICT_STALL : VERDICT_FORWARD;
    }
    f.entry[0]->demand.served += op->code == KV_READDIR ? READDIR_WEIGHT : 1;
    for (unsigned i = 0; i < f.n; i++) cache__note_saved(f.entry[i], KV_LEASE_SHARED, CONTENTION_QUERY);
    if (op->code == KV_READ) return cache__read(c, f.entry[0], op, may_ask, reply);
    if (op->code != KV_SEEK) kv_replica_query(c->replica, op, reply);
    if (op->code == KV_READDIR) cache__finish_readdir(c, f.entry[0], op, reply);
    return VERDICT_DONE;
}

/* ---- changes ---- */

/* The store lists all keys below a renamed directory for watchers. */
static bool is_heavy(const struct cache *c, const struct kv_op *op)
{
    uint32_t type;
    return op->code == KV_RENAME && fs_child(c->fs, op->ino2, op->name2, &type) && S_ISDIR(type);
}

static void mark_changed(struct cache *c, struct entry *e, uint64_t chunk)
{
    struct contention *new_files = cache__new_among(c, e);
    e->chunk = chunk;
    e->path.own_change = c->now;
    if (new_files) contention_saved(new_files, CONTENTION_COMMIT);
    cache__note_saved(e, KV_LEASE_EXCLUSIVE, CONTENTION_COMMIT);
    cache__disturb(c, e);
    cache__hold(c, e, KV_LEASE_EXCLUSIVE);
}

/* Stores the inodes that the open chunk has not changed yet, and returns their number. */
static unsigned find_bases(const struct footprint *f, struct base bases[FOOTPRINT_MAX])
{
    struct cache *c = f->cache;
    unsigned n = 0;
    for (unsigned i = 0; i < f->n; i++) {
        const struct entry *e = f->entry[i];
        check(e->level == KV_LEASE_EXCLUSIVE && e->latches == 0);
        bases[n].created = false;
        if (e->chunk <= c->stream.sent && fs_getattr(c->fs, e->ino, &bases[n].attr) == 0) n++;
    }
    return n;
}

static void note_names(const struct footprint *f, const struct kv_op *op)
{
    struct cache *c = f->cache;
    struct fs_attr attr;
    if (op->code == KV_LINK) cache__seen_at(c, f->entry[1], op->ino2, op->name);
    if (op->code == KV_RENAME) cache__seen_at(c, f->entry[1], op->ino2, op->name2);
    if (op->code == KV_RENAME && op->flags & FS_RENAME_EXCHANGE) cache__seen_at(c, f->entry[3], op->ino, op->name);
    for (unsigned i = 0; i < f->n; i++) {
        if (f->access[i] != KV_ACCESS_MOVE) continue;
        cache__unname(c, f->entry[i]);
        cache__restart_path(&f->entry[i]->path, c->now);
        bool exists = fs_getattr(c->fs, f->entry[i]->ino, &attr) == 0;
        f->entry[i]->unlinked = !exists || attr.nlink == 0;
        if (!exists) loans_removed(c->kernel.names, f->entry[i]->ino);
        if (!exists) cache__release(c, f->entry[i], KV_LEASE_NONE);
    }
}

/* Returns the weight of the named files that the change could remove or shorten. */
static uint64_t removable_weight(const struct footprint *f, const struct kv_op *op)
{
    struct fs_attr attr;
    uint64_t bytes = 0;
    if (op->code == KV_WRITE) return 0;
    for (unsigned i = 0; i < f->n; i++)
        if (fs_getattr(f->cache->fs, f->entry[i]->ino, &attr) == 0 && S_ISREG(attr.mode) && attr.nlink)
            bytes += kv_removal_weight(attr.blocks * S_BLKSIZE, 1);
    return bytes;
}

static void execute(const struct footprint *f, const struct kv_op *op, enum cache_admission admission,
                    struct kv_reply *reply)
{
    struct cache *c = f->cache;
    struct base bases[FOOTPRINT_MAX];
    check(cache__valid_at(c, c->now));
    unsigned nbases = find_bases(f, bases);
    /* The store applies the change with exactly this time, so programs never see a timestamp change afterwards. */
    int64_t time = cache__wall_next(&c->wall, c->now, clock_wall(c->clock), kv_client_leader_time(c->client));
    uint64_t removable = removable_weight(f, op);
    const struct fs_attr before = cache__data_before(c, op);
    kv_replica_change(c->replica, op, c->epoch.next_ino, time, reply);
    if (reply->status < 0) return;
    uint64_t created = kv_created(op, reply);
    for (unsigned i = 0; i < nbases; i++) cache__stream_base(c, &bases[i]);
    if (created) cache__stream_base(c, &(struct base){.attr = reply->attr, .created = true});
    cache__stream_count(c, op, admission);
    uint64_t chunk = cache__stream_merge(c, op, reply->attr.ctime);
    if (!chunk) chunk = cache__stream_change(c, op, created, time, is_heavy(c, op));
    c->stream.write->file_size = reply->attr.size;
    c->stats.local_changes++;
    if (removable) cache__stream_freed(c, chunk, removable - min_u64(removable, removable_weight(f, op)));
    /* Other processes can see the change now, but the kernel updates its attributes only when the caller resumes. */
    if (kv_file_effect_of(op).contents || op->code == KV_SETATTR) cache__invalidate(c, f->entry[0]);
    for (unsigned i = 0; i < f->n; i++) mark_changed(c, f->entry[i], chunk);
    if (created) {
        struct entry *e = cache__entry(c, c->epoch.next_ino++);
        cache__seen_at(c, e, op->ino, op->name);
        mark_changed(c, e, chunk);
    }
    cache__data_changed(c, op, &before, reply);
    note_names(f, op);
    for (unsigned i = 0; i < f->n; i++) cache__limit_listing(c, f->entry[i]);
}

/* forward.c decides whether a damaged file, or a directory above one, may be renamed or linked. A repair goes there
 * too, because a crash could undo a local one after it has removed the mark. */
static bool uses_damaged_file(const struct footprint *f, const struct kv_op *op)
{
    for (unsigned i = 0; op->code != KV_UNLINK && i < f->n; i++) {
        uint64_t ino = f->entry[i]->ino;
        if (cache__damaged(f->cache, ino)) return true;
        if (op->code == KV_RENAME && f->access[i] == KV_ACCESS_MOVE && cache__above_loss(f->cache, ino)) return true;
    }
    return false;
}

/* Only the store can recall the passages of other mounts. */
static bool breaks_passage(const struct footprint *f)
{
    for (unsigned i = 0; i < f->n; i++)
        if (f->access[i] >= KV_ACCESS_RIGHTS && f->entry[i]->path.is_passed) return true;
    return false;
}

struct volume_search {
    const struct cache *cache;
    unsigned cost;
};

/* Returns whether the leases prove that an entry neither is nor contains a volume. */
static bool lacks_volumes(void *search, struct slice name, const struct fs_attr *attr)
{
    struct volume_search *s = search;
    const struct cache *c = s->cache;
    s->cost += S_ISDIR(attr->mode) ? SEARCH_DIRECTORY_COST : 1;
    if (s->cost > SEARCH_COST_MAX) return false;
    if (!S_ISDIR(attr->mode)) return true;
    const struct entry *e = cache__find(c, attr->ino);
    if (!e || e->level < KV_LEASE_SHARED || !is_settled(c, e) || fs_volume_of(c->fs, attr->ino)) return false;
    return attr->nlink == 2 || fs_readdir(c->fs, attr->ino, slice_str(""), lacks_volumes, s) == 1;
}

/* Only the store knows whether somebody holds a volume below a directory. */
static bool may_move_volume(const struct footprint *f, const struct kv_op *op)
{
    struct fs_attr attr;
    for (unsigned i = 0; op->code == KV_RENAME && i < f->n; i++) {
        const uint64_t ino = f->entry[i]->ino;
        if (f->access[i] == KV_ACCESS_MOVE && fs_getattr(f->cache->fs, ino, &attr) == 0 && S_ISDIR(attr.mode) &&
            attr.nlink > 2 && !fs_volume_of(f->cache->fs, ino) &&
            !lacks_volumes(&(struct volume_search){.cache = f->cache}, slice_str(""), &attr))
            return true;
    }
    return false;
}

static enum verdict try_change(struct cache *c, const struct kv_op *op, bool may_ask, struct kv_reply *reply)
{
    if (op->data.n > LOCAL_WRITE_MAX || !kv_streamable(c->fs, op)) return VERDICT_FORWARD;
    if (cache__stream_too_slow(c, op)) return VERDICT_FORWARD;
    struct footprint f = cache__footprint(c, op);
    if (uses_damaged_file(&f, op)) return VERDICT_FORWARD;
    if (op->code == KV_UNLINK && removable_weight(&f, op) >= LOCAL_UNLINK_MAX) return VERDICT_FORWARD;
    if (breaks_passage(&f)) return VERDICT_FORWARD;
    enum verdict verdict = check_leases(&f, op, may_ask);
    if (verdict == VERDICT_FORWARD || may_move_volume(&f, op)) return VERDICT_FORWARD;
    if ((op->code == KV_CREATE || op->code == KV_MKNOD) && c->epoch.next_ino == c->epoch.end_ino) {
        if (may_ask && c->leases.inos == INOS_UNWANTED) c->leases.inos = INOS_WANTED;
        return c->leases.inos == INOS_UNWANTED ? VERDICT_FORWARD : VERDICT_STALL;
    }
    const enum cache_admission admission = verdict == VERDICT_STALL ? ADMISSION_REFUSED : cache__stream_admit(c, op);
    if (admission == ADMISSION_REFUSED) return VERDICT_STALL;
    verdict = cache__quota_admit(c, op);
    /* Both admissions can send the chunk that creates the directory, so this comes last. */
    if (cache__excludes_user(c->fs, op) && !cache__stream_creates(c, op->ino)) return VERDICT_FORWARD;
    if (verdict == VERDICT_DONE) execute(&f, op, admission, reply);
    return verdict;
}

/* The stream has no conditions, and needs none: under the exclusive lease, the replica has the latest version. */
static enum verdict try_conditional_write(struct cache *c, const struct kv_op *op, bool may_ask, struct kv_reply *reply)
{
    struct fs_attr attr;
    struct kv_op plain = *op;
    plain.flags = 0;
    if (fs_getattr(c->fs, op->ino, &attr)) return VERDICT_FORWARD;
    const struct entry *e = cache__find(c, op->ino);
    if (op->flags != kv_if_version(attr.version) && !cache__meets_tenure(e, op->flags)) return VERDICT_FORWARD;
    return try_change(c, &plain, may_ask, reply);
}

/* cp(1) uses copy_file_range for every file. A small copy becomes a read and a write, and a copy at the end of the
 * source changes nothing, so neither needs a commit. */
static enum verdict try_copy(struct cache *c, const struct kv_op *op, bool may_ask, struct kv_reply *reply)
{
    struct kv_reply source;
    struct kv_op step = {.code = KV_GETATTR, .ino = op->ino};
    if (op->ino == op->ino2 || try_query(c, &step, may_ask, &source) != VERDICT_DONE) return VERDICT_FORWARD;
    step.ino = op->ino2;
    if (try_query(c, &step, may_ask, reply) != VERDICT_DONE) return VERDICT_FORWARD;
    if (!S_ISREG(source.attr.mode) || !S_ISREG(reply->attr.mode) || reply->attr.flags || op->off2 > FS_SIZE_MAX)
        return VERDICT_FORWARD;
    uint64_t length = min_u64(op->len, source.attr.size - min_u64(op->off, source.attr.size));
    if (length == 0) return VERDICT_DONE;
    if (length > LOCAL_COPY_MAX || !c->epoch.credit || cache__entry(c, op->ino2)->level != KV_LEASE_EXCLUSIVE)
        return VERDICT_FORWARD;
    step = (struct kv_op){.code = KV_READ, .ino = op->ino, .off = op->off, .len = length};
    enum verdict verdict = try_query(c, &step, may_ask, &source);
    if (verdict != VERDICT_DONE) return verdict;
    step =
        (struct kv_op){.code = KV_WRITE, .ino = op->ino2, .off = op->off2, .data = source.data, .caller = op->caller};
    verdict = try_change(c, &step, may_ask, reply);
    reply->off = length;
    return verdict;
}

enum verdict cache__try_local(struct cache *c, const struct kv_op *op, bool may_ask, struct kv_reply *reply)
{
    enum verdict verdict = VERDICT_FORWARD;
    if (op->code == KV_GETXATTR && locality_is_name(op->name)) return verdict; /* The replica has no bands. */
    if (kv_reads_snapshot(op)) return cache__snapshots_query(c->snapshots, op, c->now, reply) ? VERDICT_DONE : verdict;
    if (c->epoch.state != EPOCH_ACTIVE) return verdict;
    if (!kv_is_change(op->code)) {
        verdict = try_query(c, op, may_ask, reply);
    } else if (op->code == KV_COPY_RANGE) {
        verdict = try_copy(c, op, may_ask, reply);
    } else if (c->epoch.credit && cache_writes_back(c, op->ino)) {
        const bool is_conditional = op->code == KV_WRITE && op->flags & (KV_CONDITIONAL | KV_IF_LEASED);
        verdict = (is_conditional ? try_conditional_write : try_change)(c, op, may_ask, reply);
    }
    cache__send_wanted(c);
    return verdict;
}
