/* lease_conflict.c - see lease_conflict.h. */
#include "kv/store/leases/lease_conflict.h"

#include <sys/stat.h>

#include "base/affix.h"
#include "fs/keys/reach.h"
#include "kv/exclusive.h"
#include "kv/proto/file_effect.h"
#include "kv/store/entries/entries.h"
#include "kv/store/locks/exclusive.h"
#include "kv/store/space/protection.h"
#include "kv/store/space/volumes.h"

#define DIRENT_BYTES_MIN 24u   /* A READDIR entry takes at least this much of a page. */
#define SNAPSHOT_RECALLS 4096u /* A snapshot recalls this many leases of a holder at a time. */

struct search {
    const struct kv__store *st;
    const struct kv_op *op;
    uint64_t session;
    kv__conflict_fn *report;
    void *ctx;
    bool found;
    uint64_t entries_left; /* READDIR */
    bool reads_leased;     /* A request for entries passes an inode with an exclusive lease. */
    bool returns_index;    /* The request is an ENTRY_READ. */
};

bool kv__may_run(const struct kv__store *st, const struct fs_attr *attr)
{
    return st->level >= LEVEL_0_14 && S_ISREG(attr->mode);
}

/* A resumed stream can do anything to its files. */
static bool changes_contents(const struct kv_op *op, enum kv_access access)
{
    const struct kv_file_effect effect = kv_file_effect_of(op);
    if (effect.ino) return effect.contents;
    return op->code == KV_LEASE_RESUME || (access == KV_ACCESS_WRITE && op->code != KV_LINK);
}

struct file_change {
    struct search *search;
    bool overwrites;
};

static void check_file_lease(void *ctx, const struct kv__conflict *lease)
{
    const struct file_change *change = ctx;
    struct search *s = change->search;
    struct kv__conflict conflict = *lease;
    if (lease->level == KV_LEASE_NAME && !change->overwrites) return;
    conflict.keep = KV_LEASE_NAME;
    s->found = true;
    if (s->report) s->report(s->ctx, &conflict);
}

/* Returns false unless the inode is a file that another session may be running. */
static bool check_file_change(struct search *s, uint64_t ino, enum kv_access access)
{
    struct fs_attr attr;
    if (access < KV_ACCESS_WRITE || !kv__leased_above(s->st->map, ino, s->session, KV_LEASE_NONE, NULL, NULL) ||
        fs_getattr(&s->st->fs, ino, &attr) || !kv__may_run(s->st, &attr))
        return false;
    struct file_change change = {s, changes_contents(s->op, access)};
    return kv__leased_above(s->st->map, ino, s->session, KV_LEASE_NONE, check_file_lease, &change);
}

static void check_inode(void *ctx, uint64_t ino, enum kv_access access)
{
    static const enum kv_lease compatible[] = {
        [KV_ACCESS_ATTR] = KV_LEASE_SHARED, [KV_ACCESS_READ] = KV_LEASE_SHARED, [KV_ACCESS_WRITE] = KV_LEASE_NAME,
        [KV_ACCESS_RIGHTS] = KV_LEASE_NONE, [KV_ACCESS_MOVE] = KV_LEASE_NONE,
    };
    struct search *s = ctx;
    if (check_file_change(s, ino, access)) return;
    if (access == KV_ACCESS_RIGHTS && s->st->level < LEVEL_0_11) access = KV_ACCESS_WRITE;
    s->found |= kv__leased_above(s->st->map, ino, s->session, compatible[access], s->report, s->ctx);
}

static bool check_entry(void *ctx, struct slice name, const struct fs_attr *attr)
{
    struct search *s = ctx;
    check_inode(s, attr->ino, KV_ACCESS_ATTR);
    return s->entries_left-- > 0;
}

/* A listing carries the attributes of its entries. Lease holders use only the inode number and the type. */
static void check_readdir(struct search *s, const struct kv_op *op)
{
    struct kv__holder self;
    if (kv__holder_load(s->st->map, s->session, &self)) return;
    s->entries_left = min_u64(op->len, KV_PAGE_MAX) / DIRENT_BYTES_MIN;
    fs_entries(&s->st->fs, op->ino, op->name, check_entry, s);
}

struct key_match {
    struct slice prefix;
    bool matches;
};

static bool match_key(void *ctx, struct slice key)
{
    struct key_match *m = ctx;
    m->matches = slice_starts_with(key, m->prefix);
    return !m->matches;
}

/* Whether a change of the inode can alter the keys that start with `prefix`. Unless `volume` is 0, only inodes of that
 * volume count, and no directories above the prefix. */
static bool affects_prefix(const struct fs *fs, uint64_t ino, struct slice prefix, uint64_t volume)
{
    struct fs_attr attr;
    struct key_match m = {.prefix = prefix};
    struct buf path = {0};
    if ((volume && fs_volume_of(fs, ino) != volume) || fs_getattr(fs, ino, &attr)) return false;
    if (!S_ISDIR(attr.mode)) {
        fs_keys(fs, ino, match_key, &m);
    } else if (fs_path(fs, ino, slice_str("x"), &path) == 0) {
        struct slice dir = slice_of(path.p, path.n - 1);
        m.matches = slice_starts_with(dir, prefix) || (!volume && slice_starts_with(prefix, dir));
    }
    buf_free(&path);
    return m.matches;
}

static void search_leases(struct search *s, struct slice prefix, uint64_t volume)
{
    const struct omap *map = s->st->map;
    struct kv__holder holder = {0};
    while (kv__holder_next(map, holder.session, &holder)) {
        uint64_t ino = kv__lease_next_exclusive(map, &holder, 0);
        for (; ino; ino = kv__lease_next_exclusive(map, &holder, ino))
            if (affects_prefix(&s->st->fs, ino, prefix, volume)) check_inode(s, ino, KV_ACCESS_READ);
    }
}

static void check_listed(void *search, uint64_t ino) { check_inode(search, ino, KV_ACCESS_READ); }

/* It searches what the listing reads or the exclusive leases, whichever are fewer. */
static void check_list(struct search *s, struct fs_reach listing, uint64_t volume)
{
    const struct kv__store *st = s->st;
    if (st->leases.writers == 0) return;
    listing.with_ancestors = !volume;
    listing.budget = st->leases.exclusive + st->mounts;
    listing.visit = check_listed;
    listing.ctx = s;
    if (st->level < LEVEL_0_12 || !fs_reach(&st->fs, listing)) search_leases(s, listing.prefix, volume);
}

/* The key after the last one of a page decides whether the reply announces more. */
static void check_page(struct search *s, const struct kv_op *op)
{
    const uint64_t keys = min_u64(op->len ? op->len : KV_LIST_DEFAULT, KV_PAGE_MAX / DIRENT_BYTES_MIN);
    check_list(s, (struct fs_reach){.prefix = op->name, .from = op->name2, .before = op->data, .keys = keys + 1}, 0);
}

static bool is_exclusive(const struct search *s, uint64_t ino)
{
    return kv__leased_above(s->st->map, ino, s->session, KV_LEASE_SHARED, NULL, NULL);
}

/* A mount can remove or replace a name locally only if it has exclusive leases on both the directory and the inode.
 * Other changes of a directory on the path do not concern the entry, and neither do those outside its volume. An
 * absent entry has the index of its deepest directory, even if a file is in its way. */
static void check_entry_path(const void *search, enum kv_code code, struct slice path, bool alone)
{
    struct search *s = *(struct search *const *)search;
    uint64_t at = FS_ROOT_INO;
    uint32_t type = S_IFDIR;
    for (size_t start = 0, end; S_ISDIR(type) && start < path.n; start = end + 1) {
        const uint8_t *slash = memchr(path.p + start, '/', path.n - start);
        end = slash ? (size_t)(slash - path.p) : path.n;
        uint64_t child = fs_child(&s->st->fs, at, slice_sub(path, start, end - start), &type);
        if (!child) break;
        if (is_exclusive(s, at) && fs_volume_of(&s->st->fs, child)) check_inode(s, child, KV_ACCESS_READ);
        const bool is_in_the_way = !S_ISDIR(type) && (slash || !S_ISREG(type));
        if (is_in_the_way && s->returns_index) check_inode(s, at, KV_ACCESS_READ);
        at = child;
    }
    check_inode(s, at, KV_ACCESS_READ);
}

static void check_entry_inode(void *search, uint64_t ino, enum kv_access access)
{
    struct search *s = search;
    if (access >= KV_ACCESS_WRITE)
        check_inode(s, ino, access);
    else
        s->reads_leased |= is_exclusive(s, ino);
}

static void check_entry_prefix(struct search *s, struct slice root, struct slice prefix)
{
    if (s->st->level < LEVEL_0_9) return check_list(s, (struct fs_reach){.prefix = prefix}, 0);
    uint64_t volume = fs_volume_at(&s->st->fs, root);
    if (!volume) return;
    check_list(s, (struct fs_reach){.prefix = prefix}, volume);
    while (prefix.p[prefix.n - 1] != '/') prefix.n--;
    check_entry_path(&s, KV_GET, prefix, false);
}

static void check_entry_lists(struct search *s, const struct kv_op *op)
{
    struct reader in = reader_of(op->data);
    struct kv_entry_step step;
    struct buf prefix = {0};
    for (unsigned n = 0; n < KV_ENTRY_STEPS_MAX && kv_entry_step_next_at(s->st->level, &in, &step); n++) {
        if (!kv_verb_takes_prefix(step.verb)) continue;
        fs_entry_path(&s->st->fs, op->name, step.key, &prefix);
        check_entry_prefix(s, op->name, buf_slice(&prefix));
    }
    buf_free(&prefix);
}

static bool is_decided(const struct search *s) { return s->st->leases.writers == 0 || (s->found && !s->report); }

/* A snapshot reads every inode, or those of one volume. */
static void check_snapshot(struct search *s, uint64_t volume)
{
    struct kv__holder holder = {0};
    while (!is_decided(s) && kv__holder_next(s->st->map, holder.session, &holder)) {
        uint64_t ino = 0;
        for (unsigned n = 0; n < SNAPSHOT_RECALLS && (ino = kv__lease_next_exclusive(s->st->map, &holder, ino));) {
            if (is_decided(s)) return;
            if (volume && fs_volume_of(&s->st->fs, ino) != volume) continue;
            check_inode(s, ino, KV_ACCESS_READ);
            n++;
        }
    }
}

/* A nearly full or held volume gets no new exclusive leases, so this wait ends even if a holder is busy. A mount with
 * -o writeback does not depend on a volume's option, so a change of that option does not wait for it. */
static void check_volume(struct search *s, uint64_t volume)
{
    struct kv__holder holder = {0};
    while (!is_decided(s) && kv__holder_next(s->st->map, holder.session, &holder)) {
        if (s->op->code == KV_VOLUME_WRITE_MODE && !holder.by_volume && !holder.resumed) continue;
        for (uint64_t ino = 0; !is_decided(s) && (ino = kv__lease_next_exclusive(s->st->map, &holder, ino));)
            if (fs_volume_of(&s->st->fs, ino) == volume) check_inode(s, ino, KV_ACCESS_READ);
    }
}

bool kv__conflicts(const struct kv__store *st, uint64_t session, const struct kv_op *op, kv__conflict_fn *report,
                   void *ctx)
{
    struct search s = {.st = st, .op = op, .session = session, .report = report, .ctx = ctx};
    if (!st->leases.present || (!kv_is_change(op->code) && st->leases.writers == 0)) return false;
    if (kv__adoption_delays(st, op)) return true;
    s.returns_index = op->code == KV_ENTRY_READ;
    bool has_entries = st->level >= LEVEL_0_9 && (op->code == KV_ENTRY_READ || kv__changes_entries(op->code));
    kv_footprint(&st->fs, op, has_entries ? check_entry_inode : check_inode, &s);
    if (s.reads_leased) kv__entries_paths(&st->fs, op, check_entry_path, &(struct search *){&s});
    if (op->code == KV_READDIR) check_readdir(&s, op);
    if (op->code == KV_LIST) check_page(&s, op);
    if (op->code == KV_ENTRY_READ || op->code == KV_ENTRY_CHANGE) check_entry_lists(&s, op);
    if (kv__pins_opens(op) || op->code == KV_SNAPSHOT_CREATE || op->code == KV_SNAPSHOT_TAKE ||
        op->code == KV_VSNAP_TAKE)
        check_snapshot(&s, kv__pins_volume(st, session, op));
    if (op->code == KV_STANDBY_DEMOTE || op->code == KV_STANDBY_FOLLOW) check_snapshot(&s, 0);
    if (op->code == KV_VOLUME_SET && !op->flags && kv__volume_nearly_full(&st->fs, op->ino)) check_volume(&s, op->ino);
    if (op->code == KV_VOLUME_WRITE_MODE && op->ino && op->flags != FS_VOLUME_WRITES_BACK &&
        !kv__volume_writes_back(&st->fs, op->ino))
        check_volume(&s, op->ino);
    if (op->code == KV_VOLUME_USE && op->flags & KV_USE_AWAITS_WRITERS && session &&
        kv__exclusive_holder(st, op->ino) == session)
        check_volume(&s, op->ino);
    return s.found;
}

/* ---- the order of a session's changes ---- */

/* Moves the barrier past the changes that have been decided. Returns false if none is left. */
static bool advance(const struct omap *map, const struct kv__session *session, struct kv__barrier *barrier)
{
    struct slice answer;
    barrier->next = max_u64(barrier->next, session->floor);
    while (barrier->next <= barrier->last && kv__answer_get(map, session, barrier->next, &answer)) barrier->next++;
    return barrier->next <= barrier->last;
}

bool kv__behind_barrier(const struct kv__store *st, const struct kv__session *session, uint64_t seq)
{
    struct kv__barrier barrier;
    return kv__barrier_load(st->map, session->id, &barrier) && advance(st->map, session, &barrier) &&
           seq > barrier.next;
}

bool kv__lease_blocks(struct kv__store *st, uint64_t seq, const struct kv_op *op)
{
    struct kv__barrier barrier;
    struct kv__holder holder;
    uint64_t session = st->cur.id;
    if (!st->leases.present) return false;
    bool stored = kv__barrier_load(st->map, session, &barrier);
    bool waiting = stored && advance(st->map, &st->cur, &barrier);
    bool blocked = waiting && seq > barrier.next;
    bool may_wait = op->code == KV_LEASE_RESUME || !kv__holder_load(st->map, session, &holder);
    if (!blocked && may_wait && !kv_entries_are_retried(st->level, op))
        blocked = kv__conflicts(st, session, op, NULL, NULL);
    if (blocked) {
        barrier.next = waiting ? min_u64(barrier.next, seq) : seq;
        barrier.last = waiting ? max_u64(barrier.last, seq) : seq;
    }
    if (blocked || waiting) {
        kv__barrier_save(st->map, session, &barrier);
        st->local.lease_releases++;
    } else if (stored) {
        kv__barrier_delete(st->map, session);
    }
    return blocked;
}
