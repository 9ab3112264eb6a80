/* cache.h - the public interface of mount/cache/: a mount's coherent cache, between the FUSE adapter and the kv client.
 *
 * The cache answers an operation locally if it holds leases on every inode that the operation uses. Otherwise it
 * forwards the operation and asks for the leases. Either way, operations are linearizable with those of all other
 * clients. docs/dev/ARCHITECTURE.md describes the protocol. The code is pure and runs unchanged in the simulator. */
#ifndef QFS_CACHE_H
#define QFS_CACHE_H

#include "mount/cache/loans.h"
#include "kv/kv.h"

#define CACHE_KERNEL_NS LOANS_SHORT_NS /* how long the kernel may keep attributes */
#define CACHE_HOST_MAX  64u

/* One consequence of a loss of changes. The ledger stores these numbers. */
enum cache_mark_kind {
    CACHE_MARK_UNSYNCED,   /* The next sync of the inode fails; with inode 0, the next of all. */
    CACHE_MARK_CONTENTS,   /* The file cannot be renamed or linked. `detail` bytes at its start have been rewritten. */
    CACHE_MARK_ATTRIBUTES, /* The same, but setting its attributes also repairs it. */
    CACHE_MARK_BELOW, /* The damaged file `detail` is below this directory; with 0, a directory has lost changes. */
    CACHE_MARK_KEPT,  /* The file has kept pages (kept.h), which a crash loses. It is not for cache_mark(). */
};
struct cache_mark {
    enum cache_mark_kind kind;
    uint64_t ino, detail;
};

/* The hooks must not call the cache. The first three are required. */
struct cache_hooks {
    void *arg;
    /* Makes the kernel forget the inode's attributes. Returns false if a reply in flight could still install them. */
    bool (*invalidate)(void *arg, uint64_t ino);
    /* Changes of the inode that had completed locally will not be applied to it. */
    void (*lost)(void *arg, uint64_t ino);
    /* The cache has stopped relying on the inode's lease. With `waits`, cache_delay_return() keeps it in force. */
    void (*lease_ends)(void *arg, uint64_t ino, bool waits);
    /* The idle cache has freed memory, which can go back to the system. */
    void (*shrunk)(void *arg);
    /* Whether the machine needs the memory of idle data. */
    bool (*lacks_memory)(void *arg);
    /* For an inode whose name the cache has forgotten: stores a name and returns its directory, or returns 0. */
    uint64_t (*locate)(void *arg, uint64_t ino, char name[FS_NAME_MAX + 1]);
    /* The changes up to this value of cache_last_change() are committed, or have been reported to lost(). */
    void (*committed)(void *arg, uint64_t change);
    /* Keep a copy of each mark for a successor. marked() returns the id that unmarked() will get, which is not 0. */
    uint64_t (*marked)(void *arg, const struct cache_mark *mark);
    void (*unmarked)(void *arg, uint64_t id);
    /* As in struct loans_hooks. cache_lend_name() requires them. */
    struct loans_probe (*probe)(void *arg, int32_t thread);
    bool (*expire)(void *arg, uint64_t dir, struct slice names, uint64_t ticket);
};

/* Allocates blocks of CACHE_BLOCK bytes for large files. Huge pages save most of the page faults of a cold read. */
#define CACHE_BLOCK ((size_t)2 * MIB)
struct cache_allocator {
    void *(*alloc)(size_t bytes);
    void (*free)(void *block, size_t bytes);
};

struct cache_config {
    uint64_t bytes; /* The memory limit. With 0 the cache forwards everything, and has only the leases of tenure.h. */
    bool writeback;
    /* The simulator lowers these limits. With 0 they follow from the memory limit. A page has at least two entries. */
    uint32_t page_entries, leases_max;
    char host[CACHE_HOST_MAX + 1]; /* names the mount's directories in lost+found */
    struct cache_hooks hooks;
    const struct cache_allocator *blocks; /* NULL: use the heap */
    struct loans_summary *loans_summary;  /* may be NULL */
    const struct trace *trace;
};

struct cache;

/* All filesystem changes of the client's session must go through the cache from now on. */
struct cache *cache_new(struct clock *clock, struct kv_client *client, const struct cache_config *config);
/* Makes a sub-directory the start of logged paths and the location of lost+found. */
void cache_set_root(struct cache *c, uint64_t ino);
/* Stops answering locally and stops polling, so that the client can be closed after a last cache_sync(). */
void cache_retire(struct cache *c);
/* Discards uncommitted changes. Unanswered calls get -EINTR. Call it before the client is freed. */
void cache_free(struct cache *c);

/* Like kv_call(), with these differences:
 * - done() may run before this function returns, and reply->data is valid only until the cache is called again;
 * - calls that are in progress together may take effect in any order;
 * - the attributes in a READDIR reply have only a valid inode number and file type, except in a snapshot;
 * - in a snapshot, the inode flags are valid only in the reply to a GETATTR with CACHE_WITH_FLAGS;
 * - a LOOKUP or GETATTR with CACHE_WALK may get the old times, size, version and link count of a directory;
 * - a READDIR reply that does not end the directory may be short, but it is never empty;
 * - changes by key (PUT, APPEND, DELETE, CAS, TXN) are not allowed. */
#define CACHE_WITH_FLAGS 1u
#define CACHE_WALK       2u
void cache_call(struct cache *c, struct kv_call *call);
static inline bool cache_is_walk(const struct kv_op *op)
{
    return (op->code == KV_LOOKUP || op->code == KV_GETATTR) && op->flags & CACHE_WALK;
}
/* The same for a change that must be committed before it completes, even with write-back. */
void cache_write_through(struct cache *c, struct kv_call *call);
/* Completes `call` when all changes that have completed so far are committed or rescued. It fails with -EIO if changes
 * were not applied since the previous sync, or changes of the inode call->op.ino since the previous sync of that inode.
 */
#define CACHE_SYNC_PEEK 1u /* in call->op.flags: the next sync reports the loss again */
void cache_sync(struct cache *c, struct kv_call *call);
/* Saves pages of a mapping in lost+found, at their offsets in a sparse file. */
void cache_rescue_pages(struct cache *c, const struct fs_attr *file, uint64_t off, struct slice data);
/* Logs the path of everything whose changes are only in memory, each after `prefix`, and returns their number. */
uint64_t cache_log_uncommitted(const struct cache *c, const char *prefix);
/* Like kv_cancel(). */
void cache_cancel(struct cache *c, struct kv_call *call);
/* Cancels the call only if it has not taken effect and never will. Returns whether it did. */
bool cache_withdraw(struct cache *c, struct kv_call *call);

/* Whether a GETATTR of the inode would be answered without recalling another mount's lease. */
bool cache_is_leased(struct cache *c, uint64_t ino);
/* Whether CACHE_WALK could save a GETATTR of the inode its round trip. */
bool cache_has_passage(const struct cache *c, uint64_t ino);
/* Whether the kernel may keep these attributes for CACHE_KERNEL_NS. Call it from the done() of a query. */
bool cache_lend_attr(struct cache *c, const struct fs_attr *attr);
/* Returns for how long the deletion of the inode's snapshot cannot complete. */
uint64_t cache_vouched_ns(struct cache *c, uint64_t ino);
/* Returns for how long the kernel may keep the name of a LOOKUP, or 0. `attr` is NULL for an absent name. */
uint64_t cache_lend_name(struct cache *c, struct loans_name at, const struct fs_attr *attr, int32_t thread);
/* The lent names, advanced to the current time. The cache itself recalls them and calls loans_tick(). */
struct loans *cache_loans(struct cache *c);
/* Looks up a listed name if it can be lent without waiting, and moves a scan on as a LOOKUP would. After a success, the
 * result may be lent. cache_replied() must follow the reply that carries the results. */
bool cache_peek(struct cache *c, struct loans_name at, struct fs_attr *attr);
void cache_replied(struct cache *c);

/* Counts the current size of the caller's own tables against the memory limit, up to 1/CACHE_CHARGE_SHARE of it. */
#define CACHE_CHARGE_SHARE 4u
void cache_charge(struct cache *c, uint64_t bytes);

/* A number that covers all changes that have completed locally. It never decreases. */
uint64_t cache_last_change(const struct cache *c);
/* The session has ended while programs held locks, so its uncommitted changes must not be applied late. */
void cache_fence(struct cache *c);
/* Two steps empty the cache while calls continue. Each is repeated until it returns true. The first waits until
 * `change` is committed and the kernel's names have timed out. After the second, all calls go to the cluster. */
bool cache_prepare_pause(struct cache *c, uint64_t change);
bool cache_pause(struct cache *c);
/* Undoes both steps. In a new cache, it voids the leases of the session's previous cache. */
void cache_unpause(struct cache *c);
/* Adds or replaces a mark. `id` is that of a predecessor's copy, or 0 if there is none yet. */
void cache_mark(struct cache *c, struct cache_mark mark, uint64_t id);

struct cache_stats {
    uint64_t hits, misses;                   /* queries about inodes */
    uint64_t fetched_pages, confirmed_pages; /* of large directories; a confirmed page was not sent again */
    uint64_t local_changes, synchronous_changes;
    uint64_t recalls;   /* leases that other clients took away */
    uint64_t conflicts; /* changes that waited for another mount's lease */
    uint64_t pauses;    /* queries that waited until a recalled lease could be requested again */
    uint64_t losses;    /* how often uncommitted changes could not be applied */
    uint64_t epoch;     /* 0 until the first one starts */
    uint64_t late_changes, rescued_changes, rescued_files;
    uint64_t leases, exclusive_leases;
    uint64_t bytes, limit_bytes, uncommitted_bytes;
};
struct cache_stats cache_stats(const struct cache *c);

#endif
