/* state.h - what the files of mount/cache/ share.
 *
 *   local.c     answers from the replica       request.c   keeps the other calls
 *   acquire.c   asks for leases                release.c   returns them
 *   data.c      serves and fetches data        stream.c    sends local changes and returns, in order
 *   epoch.c     renews, and starts over        kernel.c    tracks what the kernel has cached
 *   entry.c     the table of inodes            cache.c     lifetime, memory limit and statistics
 *   readahead.c prefetches and drops data      pattern.c   recognizes access patterns
 *   recovery.c  applies changes late           loss.c      reports those that cannot be applied
 *   rescue*.c   saves them in lost+found       pace.c      limits the uncommitted bytes
 *   wall.c      estimates the leader's clock   forward.c   sends calls to the cluster
 *   paths.c     walks through busy directories
 *   listing.c   pages of large directories     scan.c      asks for leases ahead of a program
 *   loans.c     names that the kernel has      turns.c     shares the link between users
 *   snapshots.c metadata of named snapshots    tour.c      reads their directories ahead
 *   gaps.c      lets small calls pass a copy   forecast.c  limits the small files fetched ahead
 *   modes.c     volumes that write back
 *   tenure.c    leases of mapped files        programs.c  leases of running programs
 *
 * An entry has two lease levels. The cache relies on `level`. The store will record `held` when it has applied the
 * returns that are in the stream.
 *
 *                  grant                             grant, or a creation
 *     NONE -------------------> ATTR or SHARED -------------------------------> EXCLUSIVE
 *      ^                             |     ^    a reader's recall, 1 s without      |
 *      |                             |     +--- a change, or a slow write ----------+
 *      |                             |                                              |
 *      +-----------------------------+---- a writer's recall, eviction or removal --+
 *      |                             |
 *      +-------- DEFERRED <----------+  if the kernel may still get the attributes:
 *        it has dropped them            `level` is NONE, and `held` stays ATTR
 *
 * A passage (paths.h) is deferred in the same way, with `held` at NAME. A running program (programs.h) has that
 * level too, but no timeout ends it.
 *
 * All leases belong to one epoch, and they all become NONE without a return when it ends:
 *
 *                        reply               any doubt              the stream has settled, and
 *     NONE --> OPENING ---------> ACTIVE ---------------> CLOSING ------------------------------> NONE
 *                                                                   the kernel's timeouts are over
 *
 * Invariants. check() asserts each one where it could break, and sim/mounts checks the first two end to end.
 *
 *  1. The cache answers only while the epoch is ACTIVE and renewed.
 *  2. It then has the current rows of every entry whose level is at least ATTR, unless a synchronous change that may
 *     touch the entry is in flight. At level ATTR, a directory's entries are current only in part (listing.h).
 *  3. level <= held, and an entry is in leases.deferred exactly if level < held, unless it is held only for a program.
 *  4. A local change uses only entries that are EXCLUSIVE and not latched.
 *  5. An entry is not freed while it is held, latched or dirty.
 *  6. committed <= sent, and every chunk after `committed` is in memory.
 *  7. A synchronous change is sent only when the local changes that preceded its call have settled, unless it is
 *     outside their volumes (modes.h).
 *  8. An epoch ends only when the stream has settled, so all uncommitted changes belong to one epoch.
 *  9. Local changes are made, and chunks are sent, only while the stream is flowing (stream.h). */
#ifndef QFS_CACHE_STATE_H
#define QFS_CACHE_STATE_H

#include "base/contention.h"
#include "mount/cache/cache.h"
#include "mount/cache/holes.h"
#include "mount/cache/listing.h"
#include "mount/cache/modes.h"
#include "mount/cache/paths.h"
#include "mount/cache/pattern.h"
#include "mount/cache/ranges.h"
#include "mount/cache/scan.h"
#include "mount/cache/searches.h"
#include "mount/cache/snapshots.h"
#include "mount/cache/stream.h"
#include "mount/cache/wall.h"

#define FOOTPRINT_MAX 4u /* A rename uses two directories and two files. */

/* Counts events that happen close together. */
struct burst {
    uint64_t since;
    uint32_t count;
};

/* What the kernel may have cached of an inode. The times include a safety margin. */
struct loan {
    struct list link;    /* in kernel.lent while the attributes have not been invalidated */
    uint64_t attr_until; /* 0 after a successful invalidation */
    uint64_t quiet_at;   /* The directory has changed recently, so it lends no names of files before this time. */
    struct burst absent; /* lookups of absent names */
};

/* What decides when to ask for a lease. */
struct demand {
    bool asking;
    bool withdrawn; /* A return follows the request, so its grant must be ignored. */
    uint32_t misses;
    uint32_t served; /* weighs the queries that the current lease has served */
    uint64_t listed; /* when the directory was last read */
    struct burst child_misses;
    struct burst recalls;  /* of the inode and of those below it */
    uint64_t recalled_via; /* the child that led to the last of them, or the inode itself */
    struct contention shared, exclusive;
};

struct entry {
    struct entry *next; /* in its hash bucket */
    struct list lru;
    struct list aging;             /* in leases.exclusive or leases.deferred */
    struct list children, sibling; /* the entries that were seen in a directory since its last sweep */
    uint64_t ino;
    uint64_t parent; /* With `name`, where the inode was last seen. This may be out of date. */
    char *name;
    enum kv_lease level; /* what the cache may rely on */
    enum kv_lease held;  /* what the store will have after the queued returns; at least `level` */
    uint32_t latches;    /* synchronous changes in flight that use the inode */
    uint64_t chunk;      /* the last chunk with a change of the inode */
    bool unlinked;       /* A local change has removed its last name. */
    bool is_wanted;      /* The mount wants its lease, so it is not returned for being idle (tenure.h). */
    bool wrote_back;     /* Its last synchronous change was in a volume that writes back. */
    bool delays_return;  /* of cache_delay_return() */
    uint64_t tenure;     /* of the lease that `held` stands for */
    uint64_t used, changed;
    struct cache_backlog backlog;
    struct demand demand;
    struct loan loan;
    struct scan_marks scan;
    struct cache_dense dense;
    struct listing *listing; /* may be NULL */
    struct cache_path path;
    struct contention *new_files; /* of a directory that has had one (forward.c); otherwise NULL */
};

static inline bool cache__has_lease(const struct entry *e) { return e->level != KV_LEASE_NONE || e->path.passage; }

static inline bool cache__meets_tenure(const struct entry *e, uint32_t write_flags)
{
    return e && e->held >= KV_LEASE_ATTR && write_flags == kv_if_leased(e->tenure);
}

struct entries {
    bool shrunk;        /* Memory has been freed since the last call of that hook. */
    uint64_t shrink_at; /* the earliest time for the next call */
    struct entry **buckets;
    size_t nbuckets, count;
    uint64_t bytes;
    struct list lru;
};

/* The inodes of one operation as far as the replica knows them. The pointers are valid until the cache is trimmed. */
struct footprint {
    struct cache *cache;
    unsigned n;
    struct entry *entry[FOOTPRINT_MAX];
    enum kv_access access[FOOTPRINT_MAX];
};

enum epoch_state {
    EPOCH_NONE,
    EPOCH_OPENING,
    EPOCH_ACTIVE,
    EPOCH_CLOSING, /* Nothing is answered locally. The stream drains, and the kernel's timeouts run out. */
};

struct epoch {
    enum epoch_state state;
    uint64_t id;
    uint64_t valid_until;
    uint64_t open_after;
    bool credit;
    bool polling, refused;
    struct kv_call open, poll;
    uint64_t polled;   /* when `poll` was sent */
    uint64_t timed_at; /* when a poll last asked for an immediate reply */
    uint64_t next_ino, end_ino;
};

struct leases {
    struct cache_wanted *wanted;                              /* requests that have not been sent */
    enum { INOS_UNWANTED, INOS_WANTED, INOS_REQUESTED } inos; /* a new range of inode numbers */
    uint64_t tenures;                                         /* how many have begun */
    uint64_t commit_ns;                                       /* the usual time of a small commit */
    uint64_t limit;                                           /* how many the store allows */
    struct buf tight;        /* the accounts whose growth is synchronous (kv/proto/tight.h); empty without quotas */
    struct fs_amount growth; /* of all accounts since the chunk `grown_after`, without writes (quota.c) */
    uint64_t grown_after;
    struct list exclusive; /* entries, least recently changed first */
    struct list deferred;  /* passages, and entries whose return waits for a kernel timeout */
};

struct requests {
    struct list stalled;  /* will try the cache again */
    struct list draining; /* wait for a chunk to commit */
    struct list sent;     /* in flight, or queued in `turns` */
    struct cache_turns *turns;
    struct cache_gaps *gaps;
    uint32_t last_writer; /* the user whose stalled write has completed last */
    uint32_t blind;       /* changes in flight that may use inodes that the replica cannot name */
    bool timed;           /* A stalled request waits for the next tick. */
    struct timer wake, gap_end;
};

struct kernel {
    struct list lent;  /* entries, oldest loan first */
    uint64_t clear_at; /* when every loan that cannot be invalidated has run out */
    struct loans *names;
    struct searches *searches;
    uint64_t lendable;     /* the inode in the local reply that is being delivered */
    uint64_t lendable_dir; /* the directory, if that is the reply to a LOOKUP */
    bool lending;
};

struct cache {
    struct clock *clock;
    struct kv_client *client;
    struct cache_config config;
    uint64_t now;  /* read at the start of each call and callback */
    uint64_t root; /* the directory that the mount shows */
    bool retired, freeing;
    bool paused; /* no epoch is opened (handover.c) */
    struct kv_replica *replica;
    struct fs *fs;
    struct entries entries;
    struct omap *current_names; /* (directory, first name) to the last name of a range (listing.c) */
    struct cache_programs *programs;
    struct omap *volumes; /* those that write back; NULL unless the mount follows them (modes.h) */
    struct scans scans;
    struct cache_snapshots *snapshots;
    struct ranges data;
    struct patterns patterns;
    struct list fetches;
    uint64_t data_used;
    uint64_t charged; /* by cache_charge() */
    struct epoch epoch;
    struct leases leases;
    struct wall wall;
    struct stream stream;
    struct losses losses;
    struct requests requests;
    struct kernel kernel;
    struct timer tick;
    uint64_t tick_at; /* UINT64_MAX: not armed */
    struct cache_stats stats;
};

/* Reads the clock, and returns the cache for the convenience of callbacks. */
static inline struct cache *cache__enter(struct cache *c)
{
    c->now = clock_now(c->clock);
    return c;
}

/* ---- cache.c ---- */
void cache__tick_by(struct cache *c, uint64_t at);
uint64_t cache__entries_max(const struct cache *c);
/* Whether the entries have taken most of their share. */
bool cache__is_crowded(const struct cache *c);
/* Enforces the memory limit. This frees entries. */
void cache__trim(struct cache *c);
/* Drops a large directory if the metadata is far over its share. Eviction misses one that is changed without pause. */
void cache__limit_listing(struct cache *c, struct entry *e);

/* ---- entry.c ---- */
void cache__entries_init(struct entries *table);
void cache__entries_free(struct entries *table);
struct entry *cache__find(const struct cache *c, uint64_t ino);
/* Finds or adds the entry, and marks it as used. */
struct entry *cache__entry(struct cache *c, uint64_t ino);
void cache__entry_free(struct entries *table, struct entry *e);
void cache__set_parent(struct cache *c, struct entry *e, uint64_t parent);
void cache__seen_at(struct cache *c, struct entry *e, uint64_t parent, struct slice name);
/* These keep the index of named entries (paths.h). For cache__unname(), `e` may be NULL and need not be named. */
void cache__name(struct cache *c, struct entry *e);
void cache__unname(struct cache *c, const struct entry *e);
bool cache__is_named(const struct cache *c, const struct entry *e);
struct entry *cache__find_named(const struct cache *c, uint64_t dir, struct slice name);
/* Frees the previous passage, and takes ownership of this one, which may be NULL. */
void cache__set_passage(struct entries *table, struct entry *e, struct cache_passage *passage);
/* Makes a named file new. */
void cache__begin_new(struct cache *c, struct entry *e);
/* Returns `new_files` of the entry's directory if it is one of them, or else NULL. */
struct contention *cache__new_among(const struct cache *c, const struct entry *e);
/* Stores the last known name of the inode and returns its directory, or returns 0. */
uint64_t cache__locate(const struct cache *c, uint64_t ino, char name[FS_NAME_MAX + 1]);
#define LOGGED_PATH_BYTES 900u /* fits into a line of the log */
/* The last known path of the inode, for messages. It is stored in `out`. An unknown or overlong start becomes "?". */
const char *cache__path(const struct cache *c, uint64_t ino, char *out, size_t size);
/* Puts a slash and the name before *start, if that leaves one byte of `out` free. */
bool cache__path_prepend(const char *out, char **start, const char *name);
static inline bool cache__is_dots(struct slice name)
{
    return slice_eq(name, slice_str(".")) || slice_eq(name, slice_str(".."));
}
/* Records an event, and returns how many there have been in the current window. */
uint32_t cache__burst(struct burst *burst, uint64_t now, uint64_t window);

/* ---- local.c ---- */
struct footprint cache__footprint(struct cache *c, const struct kv_op *op);
enum verdict {
    VERDICT_DONE,
    VERDICT_STALL, /* Try again after the next grant, commit or fetch. */
    VERDICT_FORWARD,
};
/* Without `may_ask` it starts nothing new to wait for, which bounds how often a call stalls. */
enum verdict cache__try_local(struct cache *c, const struct kv_op *op, bool may_ask, struct kv_reply *reply);

/* ---- request.c and forward.c ---- */
void cache__requests_init(struct cache *c);
void cache__requests_free(struct cache *c);
/* Sends a call to the cluster, after the local changes that it depends on. done() runs later. */
void cache__forward(struct cache *c, struct kv_call *call);
/* The same for a READ of a leased file, which depends only on the changes of its range. */
void cache__forward_fetch(struct cache *c, struct kv_call *call);
/* Schedules a look at the stalled and draining requests. */
void cache__wake(struct cache *c);
/* The entries of `dir` may differ from the replica's by the time that latched changes are applied. */
void cache__names_uncertain(struct cache *c, const struct entry *dir);
/* Fails the waiting changes and syncs, because changes that precede them were lost. */
void cache__fail_dependents(struct cache *c);

/* ---- acquire.c ---- */
/* Queues a request, unless it is needless or would be denied. Returns whether it did. */
bool cache__ask(struct cache *c, struct entry *e, enum kv_lease level);
/* Notes work that a lease of this level has saved, or would have saved (base/contention.h). */
void cache__note_saved(struct entry *e, enum kv_lease level, unsigned work);
void cache__note_missed(const struct cache *c, struct entry *e, enum kv_lease level, unsigned work);
/* Notes attributes that came from the leader, which may show that the inode has become quiet. */
void cache__note_attributes(struct cache *c, const struct fs_attr *attr);
/* When the oldest request in flight was sent, or the current time. */
uint64_t cache__asking_since(const struct cache *c);
/* Notes that `op` lacks a lease, and queues requests if that is worthwhile. */
void cache__want(struct cache *c, const struct kv_op *op, struct entry *e, enum kv_lease level);
/* Returns whether the requests of queries are collected, to save commits. */
bool cache__batches_requests(const struct cache *c);
/* A scan that uses its guesses earns the commits for its next misses. */
void cache__note_guess_used(struct cache *c);
void cache__send_wanted(struct cache *c);
/* Applies the renewal and the images that came with the reply to a change sent at `sent`. */
void cache__apply_update(struct cache *c, struct slice update, uint64_t sent);
/* Gives up the exclusive leases that have been requested but not granted yet. */
void cache__withdraw_exclusive(struct cache *c);
bool cache__is_acquiring(const struct cache *c);
void cache__acquisitions_init(struct cache *c);
void cache__acquisitions_free(struct cache *c);

/* ---- release.c ---- */
/* Records a lease that the store has granted, or a change under an exclusive one. */
void cache__hold(struct cache *c, struct entry *e, enum kv_lease level);
/* Stops relying on more than `keep`, and returns the rest as soon as the kernel's cache allows. It begins no
 * passage, and only KV_LEASE_NONE ends one. */
void cache__release(struct cache *c, struct entry *e, enum kv_lease keep);
/* Answers the recalls in the reply to a poll. */
void cache__recall(struct cache *c, struct reader *recalls);
/* Makes the exclusive leases shared whose inodes have not been changed for `idle`. */
void cache__share_unchanged(struct cache *c, uint64_t idle);
void cache__release_idle(struct cache *c);
/* Forgets all leases without returning them. */
void cache__release_epoch(struct cache *c);

/* ---- stream.h has the rest of the stream ---- */
static inline bool cache__dirty(const struct cache *c, const struct entry *e) { return e->chunk > c->stream.committed; }

/* ---- epoch.c ---- */
/* Opens an epoch, or polls, if that is due. */
void cache__epoch_step(struct cache *c);
/* Abandons the active epoch, because the replica may be wrong. */
void cache__epoch_close(struct cache *c);
/* Reads a renewal. Returns whether the epoch is still active. */
bool cache__renew(struct cache *c, struct reader *in, uint64_t sent);
static inline bool cache__valid_at(const struct cache *c, uint64_t time)
{
    return c->epoch.state == EPOCH_ACTIVE && time < c->epoch.valid_until;
}

/* ---- data.c ---- */
#define FETCH_PAGE  ((uint64_t)4 * KIB)
#define SMALL_FETCH ((uint64_t)128 * KIB) /* for the start of a file and for short runs of reads */
static inline uint64_t round_up(uint64_t n, uint64_t unit) { return (n + unit - 1) / unit * unit; }
/* Whether the start of the file is cached or requested. */
bool cache__has_start(struct cache *c, uint64_t ino);
/* Fetches the parts of [off, end) that are neither cached nor requested. No request crosses a multiple of `unit`. */
void cache__prefetch(struct cache *c, const struct entry *e, uint64_t off, uint64_t end, uint64_t unit);
enum verdict cache__read(struct cache *c, struct entry *e, const struct kv_op *op, bool may_ask,
                         struct kv_reply *reply);
/* Returns the replica's attributes of the file whose contents the operation changes, or all zeros. */
struct fs_attr cache__data_before(const struct cache *c, const struct kv_op *op);
/* Brings the cached data in line with a successful change of this mount. The replica had `before` until that change. */
void cache__data_changed(struct cache *c, const struct kv_op *op, const struct fs_attr *before,
                         const struct kv_reply *reply);
void cache__data_truncate(struct cache *c, uint64_t ino, uint64_t size);

/* ---- readahead.c ---- */
/* Reacts to a READ that is about to be served from a file of the given size. */
void cache__read_ahead(struct cache *c, const struct entry *e, const struct kv_op *op, uint64_t size);

/* ---- kernel.c ---- */
/* Completes a call that was answered locally. */
void cache__deliver(struct cache *c, struct kv_call *call, const struct kv_reply *reply);
void cache__kernel_init(struct cache *c);
void cache__kernel_tick(struct cache *c);
/* The entry is about to change, on this mount or elsewhere. */
void cache__disturb(const struct cache *c, struct entry *e);
/* The names of the directory may change without the kernel's knowledge. */
void cache__recall_names(struct cache *c, uint64_t ino);
/* The same, but its own name and its owner stay protected. */
void cache__recall_entries(struct cache *c, uint64_t dir);
/* Whether returning the lease would make lent names stale, which can hold calls until they time out. */
bool cache__backs_names(struct cache *c, const struct entry *e);
/* Repeats an invalidation that has failed, too. */
void cache__invalidate(struct cache *c, struct entry *e);
void cache__invalidate_all(struct cache *c);
/* The lease that must be kept for the sake of the kernel's cache. */
enum kv_lease cache__kernel_needs(const struct cache *c, const struct entry *e);

#endif
