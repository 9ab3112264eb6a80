/* stream.h - the write-back stream, and what becomes of its changes when the store rejects a chunk.
 *
 *               a chunk fails              all replies are in             nothing has changed its inodes
 *     FLOWING ----------------> STOPPED ----------------------> RESUMING --------------------------------> FLOWING
 *                                                                  |        the chunks are sent again
 *                                                                  +-------------------------------------> FLOWING
 *                                                                           otherwise they are rescued
 *
 * Calls that depend on uncommitted changes wait in every state, so the mount keeps seeing its own changes until they
 * have been either applied or reported as lost. */
#ifndef QFS_CACHE_STREAM_H
#define QFS_CACHE_STREAM_H

#include "mount/cache/cache.h"
#include "mount/cache/gaps.h"

/* An inode as it was before its first change in a chunk, or just after the change that created it. */
struct base {
    struct fs_attr attr;
    bool created;
};

/* An upper bound of a file's uncommitted bytes. They are counted in rounds, each of which lasts for one commit. */
struct cache_backlog {
    uint64_t chunk; /* the first of the current round */
    uint32_t current, previous;
};

/* What the rules of admission need to know about the changes of a chunk. */
struct cache_tally {
    uint32_t allowed;  /* the bytes that the allowance for small changes has admitted */
    uint32_t reserved; /* the bytes of its reservations */
    bool large;        /* It has a large write that the allowance has not admitted. */
};

/* A chunk keeps its records until it is known to be committed. */
struct chunk {
    struct list link; /* in stream.chunks */
    struct kv_call call;
    size_t savings; /* see kv_shrunk_fn */
    bool in_flight;
    uint64_t number, position;
    uint32_t work;
    struct cache_tally tally;
    uint64_t delay; /* from its first change until it was closed */
    struct pace_mark sent;
    struct buf records, bases;
};

static inline struct chunk *chunk_of(struct list *link) { return container_of(link, struct chunk, link); }

/* Copies the base at offset *at and advances. Returns false at the end. */
static inline bool chunk_next_base(const struct chunk *chunk, size_t *at, struct base *out)
{
    if (*at == chunk->bases.n) return false;
    memcpy(out, chunk->bases.p + *at, sizeof *out);
    *at += sizeof *out;
    return true;
}

/* The WRITE record that ends the open chunk. Adjacent writes join it, because each record becomes an extent. */
struct open_write {
    struct kv_op op; /* without its data; `len` counts the bytes, and is 0 if there is no such record */
    size_t at;       /* in stream.records */
    uint32_t merged;
    uint64_t file_size; /* after this write */
    uint64_t written_at;
    /* A reservation that follows the record, if its `len` is not 0. It gets no record if the next write fills it. */
    struct kv_op reservation;
    int64_t reservation_time;
};

/* The latest large changes, for which other calls wait. */
struct bulk {
    uint64_t ino;                      /* the file of the last large write */
    uint64_t freed_bytes, freed_chunk; /* The chunks up to this one, unless committed, free at most so much. */
};

enum stream_state { STREAM_FLOWING, STREAM_STOPPED, STREAM_RESUMING };

/* Chunks are numbered from 1 over the lifetime of the cache. Their positions count from 0 in each epoch. */
struct stream {
    enum stream_state state;
    uint64_t id;               /* the epoch in which the changes were made */
    uint64_t epoch;            /* the epoch in which they are sent; another one after the stream has resumed */
    struct buf records, bases; /* of chunk `sent + 1` */
    struct open_write *write;
    uint64_t first_change_at; /* in that chunk */
    uint32_t work;
    struct cache_tally tally;
    uint64_t sent, committed;
    uint64_t last_change; /* the last chunk that has a change */
    uint64_t fenced;      /* The chunks up to this one must not be applied late. */
    uint64_t position;
    struct list chunks;
    uint64_t bytes; /* the records of `chunks` */
    uint32_t calls; /* the chunks that are in flight */
    struct pace *pace;
    struct bulk *bulk;
    uint64_t short_until; /* The queue stays short until then, because other files are being synced. */
    struct timer timer;
    struct kv_call recovery; /* in flight while the stream is resuming */
};

/* What remains of changes that were not applied. */
struct losses {
    struct omap *unsynced;  /* the affected inodes whose loss no sync of that inode has reported, and 0 for any sync */
    struct omap *damaged;   /* the affected files that have not been written again */
    struct omap *below;     /* for each directory, what has been affected in or below it */
    struct list rescues;    /* struct rescue */
    struct timer *reporter; /* is armed when a rescue begins to wait (kept.c); may be NULL */
};

/* ---- stream.c ---- */
void cache__stream_init(struct cache *c);
void cache__stream_free(struct cache *c);
void cache__stream_open(struct cache *c, uint64_t epoch);
/* Call it before cache__stream_change() for each inode that the change is the first of its chunk to use. */
void cache__stream_base(struct cache *c, const struct base *base);
/* Returns the number of the chunk that takes the change. */
uint64_t cache__stream_change(struct cache *c, const struct kv_op *op, uint64_t new_ino, int64_t time, bool heavy);
/* The same for a write that can join the previous one, which it has left with this ctime. Otherwise it returns 0. */
uint64_t cache__stream_merge(struct cache *c, const struct kv_op *op, int64_t ctime);
void cache__stream_return(struct cache *c, uint64_t ino, enum kv_lease level);
/* Closes the open chunk, and sends it if the stream is flowing. */
void cache__stream_flush(struct cache *c);
/* Notes that a program waits for the stream, in a sync of this inode. */
void cache__stream_syncing(struct cache *c, uint64_t ino);
/* Takes the time of a chunk or a synchronous change that has just been committed. */
void cache__stream_measure(struct cache *c, struct pace_mark sent, uint64_t bytes);
/* Estimates what a recall costs now. The return has to wait for the chunks before it. */
uint64_t cache__stream_recall_ns(const struct cache *c);
/* The last uncommitted chunk that may change the result of the READ, or 0. */
uint64_t cache__stream_last_overlap(const struct cache *c, const struct kv_op *read);
/* Whether the open chunk creates the inode. No other client can then see it without the next change. */
bool cache__stream_creates(const struct cache *c, uint64_t ino);
/* Notes that a change in this chunk has removed so much file data. */
void cache__stream_freed(struct cache *c, uint64_t chunk, uint64_t bytes);
/* Returns the chunk that a statfs has to wait for, or 0. Only removals of a megabyte or more in all delay it. */
uint64_t cache__stream_last_removal(const struct cache *c);
/* Whether this change alone would take too long to commit. */
bool cache__stream_too_slow(struct cache *c, const struct kv_op *op);
/* Classifies a program's call for gaps.h. Code 0 is a sync. */
enum cache_traffic cache__stream_traffic(const struct cache *c, const struct kv_op *op);
enum cache_admission { ADMISSION_REFUSED, ADMISSION_WITHIN_LIMITS, ADMISSION_BY_ALLOWANCE };
/* Decides whether a local change may be added now. If not, a commit will wake the requests. */
enum cache_admission cache__stream_admit(struct cache *c, const struct kv_op *op);
/* Counts an admitted change that has succeeded, before it is added. */
void cache__stream_count(struct cache *c, const struct kv_op *op, enum cache_admission admission);
/* Stops waiting for the chunks up to this number, which have been either committed or rescued. */
void cache__stream_settle(struct cache *c, uint64_t number);
/* Lets the stream flow again, starting with the chunks that are not committed. */
void cache__stream_resume(struct cache *c, uint64_t epoch);

/* ---- recovery.c ---- */
/* Starts when the stream has stopped and no chunk is in flight. */
void cache__recover(struct cache *c);

/* ---- loss.c ---- */
void cache__losses_init(struct cache *c);
void cache__losses_free(struct cache *c);
/* Reports that the uncommitted changes will not be applied, and starts their rescue. */
void cache__lose_changes(struct cache *c, const char *reason);
/* Whether the next sync of any inode has a loss to report. */
bool cache__loss_unreported(const struct cache *c);
/* Whether a sync of the inode, or with 0 any sync, has a loss to report. The loss then counts as reported. */
bool cache__take_loss(struct cache *c, uint64_t ino);
/* A damaged file must not be renamed or linked, because it could replace a good one. */
bool cache__damaged(const struct cache *c, uint64_t ino);
void cache__forget_damage(struct cache *c, uint64_t ino);
/* Whether one of the next two functions may have a reason to refuse a rename of the directory. */
bool cache__above_loss(const struct cache *c, uint64_t dir);
/* Whether the directory, or one below it, has lost changes. Nothing shows when a directory is complete again, so this
 * is reported only once. */
bool cache__take_incomplete(struct cache *c, uint64_t dir);
/* A damaged file that was in or below the directory, or 0. It may have been removed. Call the previous one first. */
uint64_t cache__damaged_below(struct cache *c, uint64_t dir);
/* Notes a committed change of this mount, which may have repaired a damaged file. */
void cache__note_rewrite(struct cache *c, const struct kv_op *op, const struct kv_reply *reply);

/* ---- rescue.c ---- */
/* Starts to save the files of the uncommitted chunks in lost+found. It copies what it needs. */
void cache__rescue_start(struct cache *c);
/* Whether a sync must wait for a rescue. Only the last sync waits for one that the cluster has refused. */
bool cache__rescue_busy(const struct cache *c);
uint64_t cache__rescue_bytes(const struct cache *c);
/* What a mount tells the leader about the data that the cluster has refused. */
struct refused_data {
    uint64_t files, bytes;
    struct buf paths; /* a text16 for each of the first KV_KEPT_PATHS_MAX files */
};
/* Adds the unsaved files of the rescues that have had to wait. Returns whether there is such a rescue. */
bool cache__rescue_report(const struct cache *c, struct refused_data *report);
/* Logs the files that have not been saved yet, and returns their number. */
uint64_t cache__rescue_log(const struct cache *c, const char *prefix);
void cache__rescues_free(struct cache *c);

#endif
