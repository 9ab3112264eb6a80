/* log.h - the log on disk, which is also the store of all file bytes.
 *
 * Entries are appended to segments, a batch at a time: all that arrived while one durable write ran is the next batch
 * (group commit without a timer). An entry's bytes are written once and stay where they are: a file's extent is (log
 * index, offset, length), and this module maps an index to a segment and a place in it. What lies before the newest
 * checkpoint (and a trail kept for slow followers) need not be replayed any more; of it only payload that is still
 * referenced ("live") is kept, and compaction moves live payload out of sparse segments into fresh ones.
 *
 * Files (docs/dev/FORMATS.md has the bytes): `meta` two checksummed slots with hard state and identity; `seg-N` segments of
 * 4 KiB pages, each with a CRC32C seeded by (segment number, page number), so that a torn, stale or misdirected page
 * is told from a good one; `ckpt-INDEX` checkpoints.
 *
 * Recovery: scan behind the newest checkpoint; a damaged tail of the last batch is a torn write and cut off; damage
 * before that (a later valid page or segment exists) is never guessed at: the intact prefix is kept and the node comes up
 * FENCED. An I/O error of a durable write is fatal (`failed`): the process stops and never retries (ATC'20, "Can
 * Applications Recover from fsync Failures?"). */
#ifndef QFS_RAFT_LOG_H
#define QFS_RAFT_LOG_H

#include "raft/core/core.h"
#include "raft/log/stores/disks.h"

/* Bytes of one entry. Two values of the largest kind fit in, and an entry fits in a frame. */
#define LOG_ENTRY_MAX (12u * 1024 * 1024)
#define LOG_SEGMENT_MAX (256u * 1024 * 1024)
/* What is to be done about a node that cannot go on from its disk: in these words wherever that is said. It may be the last
 * that has the data. */
#define LOG_EMPTY_IT                                                                                                     \
    "move the data directory aside and keep it, because it may hold last copies; restart with a new one to rebuild the " \
    "node, and use `quorumfs recover --copy-to` if data is then missing"

struct log;

struct log_entry {
    uint64_t index, term;
    uint8_t kind;                       /* enum raft_kind */
    struct blob *data;                  /* may be NULL: no bytes */
};

struct log_callbacks {
    void *arg;
    void (*persisted)(void *arg, uint64_t index, uint64_t term);        /* all up to index are durable */
    void (*hard_persisted)(void *arg, const struct raft_hard *hard);
    void (*failed)(void *arg, int err, const char *what);               /* stop the process; nothing is written any more */
    void (*trimmed)(void *arg, uint64_t first);                         /* entries before first can no longer be sent */
    /* Compaction asks which bytes of an entry are live: call emit for each range, ascending. */
    void (*live_ranges)(void *arg, uint64_t index, void (*emit)(void *ctx, uint32_t off, uint32_t len), void *ctx);
    /* Compaction has read these bytes of a file and found damage. May be NULL; it may call log_read(). */
    void (*damaged)(void *arg, uint64_t index, uint32_t off, uint32_t len);
    /* Little space: entries wait, or soon do, for what a checkpoint would set free. May be NULL. */
    void (*starved)(void *arg);
    /* Returns whether a new segment may take the space that is kept for the next checkpoint. NULL: it may. */
    bool (*may_take_reserve)(void *arg);
    /* A store has gone or returned, so log_has() may have changed for any entry. May be NULL. */
    void (*stores_changed)(void *arg);
};

#define LOG_ZERO_AHEAD_BYTES (256u * KIB)

/* Reports the parts of a command that applying it does not read. They ascend, and point into the command. */
typedef void thin_omit_fn(void *ctx, struct slice part);
typedef void thin_parts_fn(struct slice command, thin_omit_fn *omit, void *ctx);

struct log_rescue;

struct log_config {
    uint64_t cluster_id;                /* 0 while not known; see log_set_identity */
    uint64_t node_id;
    uint32_t segment_bytes;             /* multiple of 4096; 16 MiB by default */
    bool whole_entries;                 /* Only an entry larger than a segment is split, as up to 0.3.0. For tests. */
    uint32_t spare_segments;            /* pre-written ones kept ready */
    uint32_t cushion_segments;          /* up to two further spares, which count as free space (log_seg.c) */
    uint32_t zero_ahead_bytes;          /* Small writes to a segment that is only allocated add these zeros (zeros.h). */
    uint32_t sharers;                   /* logs on this disk, which fill it alike; 0: this one only */
    uint32_t spare_keep;                /* so many spent ones are kept to be written again, if that is more */
    uint64_t cache_bytes;               /* entries kept in memory for followers, apply and reads */
    uint64_t trail_bytes;               /* log kept behind the newest checkpoint for slow followers */
    uint32_t compact_live_percent;      /* segments with less live payload are compacted (see log_victim.c), */
    uint64_t compact_slack_bytes;       /* once so many dead bytes lie in them, or space is tight: what waits dies */
    uint32_t tight_bytes;               /* log_tight() is true with less room than this; 0: LOG_ENTRY_MAX */
    thin_parts_fn *file_data;           /* NULL: commands have none */
    struct log_rescue *rescue;          /* NULL for a node; see rescue.h */
    struct log_stores_config stores;
    struct log_callbacks cb;
    const struct trace *trace;
};

struct log_recovered {
    struct raft_recovered raft;         /* runs are owned by the log, valid until the next call */
    uint64_t cluster_id, node_id;       /* 0: an empty directory */
    bool damaged;                       /* standing was set to FENCED because of damage */
    uint64_t torn_bytes;                /* cut off at the tail, for the report */
};

/* Blocking. 0, QE_CORRUPT (no usable meta slot or checkpoint; `why` says which file and what to do), QE_VERSION,
 * QE_CLUSTER (another node's or cluster's directory), or -errno. `why` is a text for the user, set on every failure. */
int log_open(struct disk *disk, struct clock *clock, const struct log_config *config, struct log **out,
             struct log_recovered *recovered, struct buf *why);
/* Blocking: whose data directory it is. 0, -ENOENT (nobody's yet), QE_CORRUPT, QE_VERSION, or -errno. */
int log_owner(struct disk *disk, uint64_t *node_id);
/* Operations under way must have completed (log_idle), else they are abandoned: a crash. log_open() itself leaves what it
 * has to ask of the disk to the loop's next turn, so a start that fails before may close the log at once. */
void log_close(struct log *log);
bool log_idle(const struct log *log);

/* ---- the log proper --- */
void log_append(struct log *log, const struct log_entry *e);    /* index = last + 1; takes a reference to e->data */
void log_truncate(struct log *log, uint64_t from);              /* implicit on disk: a later record of an index wins */
void log_set_hard(struct log *log, const struct raft_hard *hard);
void log_set_identity(struct log *log, uint64_t cluster_id);    /* written at once; nobody is told when it is durable */
/* Likewise, for `quorumfs recover`. Both clusters have the same entries up to `shared`, and up to log_sure(). */
void log_move_to_cluster(struct log *log, uint64_t cluster_id, uint64_t shared);
/* Marks the directory so that releases below this level do not open it. The level can only rise. */
void log_raise_level(struct log *log, enum format_level level);
enum format_level log_level(const struct log *log);
uint64_t log_first(const struct log *log);                      /* first entry still whole */
uint64_t log_last(const struct log *log);
uint64_t log_term_of(const struct log *log, uint64_t index);    /* 0 if the log does not have the entry */
uint64_t log_durable(const struct log *log);                    /* entries up to it are on disk */
uint32_t log_span(void *log, uint64_t first, uint64_t last, uint64_t bytes_max, uint64_t *bytes);
/* The entry if it is in memory; e->data is borrowed until the loop's next turn (take a reference to keep it). */
bool log_cached(struct log *log, uint64_t index, struct log_entry *e);
/* Brings whole entries first..last back into memory, where they stay at least until done() has returned. */
struct log_fetch {
    uint64_t first, last;
    void (*done)(struct log_fetch *f, int err);     /* 0, QE_GONE, QE_CORRUPT */
    void *arg;
    void *priv;
};
void log_fetch(struct log *log, struct log_fetch *f);
void log_applied(struct log *log, uint64_t index);              /* the cache may let go what is persisted and applied */
/* Entries up to index are committed. It is written down with what is written anyway, so after a restart nearly as much is
 * known: log_sure(), up to where what the log has is the cluster's. */
void log_committed(struct log *log, uint64_t index);
uint64_t log_sure(const struct log *log);

/* ---- payload: bytes of entries at (index, offset), also long after the entry itself is compacted --- */
struct log_read {
    uint64_t index;
    uint32_t off, n;
    uint8_t *p;                                     /* n bytes, the caller's until done */
    bool staged;                                    /* of what a snapshot that is being received has brought so far */
    bool small;                                     /* It belongs to a small query, so its pages deserve a copy (hot.h). */
    bool damaged;                                   /* Set before done(0): a copy has stood in for damaged bytes. */
    uint32_t run;                                   /* After QE_CORRUPT, so many bytes at the start are all intact or all damaged. */
    void (*done)(struct log_read *r, int err);      /* 0; QE_CORRUPT: rotten here; QE_GONE: not here */
    void *arg;
    void *priv;
};
/* 0: done at once (from memory or the page cache), -EAGAIN: would wait, QE_CORRUPT, QE_GONE. */
int log_try_read(struct log *log, uint64_t index, uint32_t off, uint32_t n, uint8_t *p);
void log_read(struct log *log, struct log_read *r);
/* Both merge reads that are neighbours on disk; none may be `staged`. The first completes what it can without waiting, sets
 * `n` of those reads to 0, and does not call done(). The second passes a read to single() if it cannot be merged or the
 * merged read fails. */
void log_try_read_many(struct log *log, struct log_read *reads, size_t n);
/* It leaves ranges of this size to the threads of the disk, even if the page cache has them. */
enum { LOG_LARGE_READ = 256 * KIB };
typedef void log_read_fn(void *arg, struct log_read *r);
void log_read_many(struct log *log, struct log_read *reads, size_t n, log_read_fn *single, void *arg);
bool log_has(const struct log *log, uint64_t index, uint32_t off, uint32_t n);
/* Returns the first index from `from` on that has stored or referenced payload, or UINT64_MAX. */
uint64_t log_next_payload(const struct log *log, uint64_t from);
/* Of a read's n > 0 bytes from off on: so many at the beginning are all here (*here), or all not. At least 1; there may be
 * more. */
uint32_t log_run(const struct log *log, const struct log_read *r, uint32_t off, uint32_t n, bool *here);
/* The same for the bytes that log_read() would try. They include those on a failed store, which count as no copy. */
uint32_t log_readable_run(const struct log *log, const struct log_read *r, uint32_t off, uint32_t n, bool *here);
/* Stores bytes of an entry that a peer gave (repair, snapshot install); done(0) once they are durable. */
struct log_store {
    uint64_t index;
    uint32_t off;
    struct blob *data;                              /* a reference is taken */
    void (*done)(struct log_store *s, int err);
    void *arg;
    void *priv;
};
void log_store(struct log *log, struct log_store *s);
/* Of entries before log_first() only the bytes that ranges() names, ascending, are still needed: others go, though the state
 * machine's references to them count until it takes them back. */
typedef void log_range_fn(void *ctx, uint64_t index, uint32_t off, uint32_t len);
void log_keep_only(struct log *log, void (*ranges)(void *arg, log_range_fn *emit, void *ctx), void *arg);
/* live bytes of entry `index` change by delta. After log_open (or a snapshot install) all counts are 0: the state machine
 * reports all its references again while it is restored. */
void log_live_add(struct log *log, uint64_t index, int64_t delta);

/* ---- checkpoints: opaque blocks of at most LOG_BLOCK_MAX bytes, written in order --- */
#define LOG_BLOCK_MAX (256u * 1024)
struct log_ckpt;
/* One at a time (NULL if one is being written). install: the blocks come from the leader; on commit the log is reset to
 * start behind index (keep_suffix: entries behind index stay). */
bool log_ckpt_ready(const struct log *log);     /* one could be begun; of a new directory: once its identity is durable */
/* What the newest checkpoint lets go of is on its way. While a snapshot comes in nothing is let go. */
bool log_trimming(const struct log *log);
struct log_ckpt *log_ckpt_begin(struct log *log, uint64_t index, uint64_t term, bool install);
/* 0, or -EAGAIN while too much is unwritten: `room` is called when to go on. */
int log_ckpt_write(struct log_ckpt *ck, struct slice block);
void log_ckpt_on_room(struct log_ckpt *ck, void (*room)(void *arg), void *arg);
/* About how many bytes the state takes by now. A full disk keeps room for the next checkpoint, which is larger than the newest by
 * what this has grown since. */
void log_ckpt_state(struct log *log, uint64_t bytes);
/* Followers will need entries behind `index`, which is smaller than the checkpoint's: some stay, though the disk be tight. */
void log_ckpt_trail(struct log_ckpt *ck, uint64_t index);
/* Keeps all entries from `first` on for a follower that is catching up, unless the disk is tight. 0 keeps only the trail. */
void log_ckpt_keep(struct log_ckpt *ck, uint64_t first);
void log_ckpt_omit_trail(struct log_ckpt *ck); /* Only the entries that the two calls above ask for are kept. */
/* Returns the space in mostly dead log segments, which a checkpoint without a trail would release. */
uint64_t log_dead_bytes(const struct log *log);
/* done(0): durable, it is the newest checkpoint now. The struct is gone after done() or abort. */
void log_ckpt_commit(struct log_ckpt *ck, bool keep_suffix, void (*done)(void *arg, int err), void *arg);
void log_ckpt_abort(struct log_ckpt *ck);
bool log_ckpt_newest(const struct log *log, uint64_t *index, uint64_t *term, uint32_t *blocks);
/* Blocking, for recovery: each block of the newest checkpoint in order; stops at a non-zero return of each(). */
int log_ckpt_load(struct log *log, int (*each)(void *arg, struct slice block), void *arg);
/* One block of the newest checkpoint (for sending it to a follower). done(QE_GONE) if index is not the newest any more;
 * log_ckpt_hold keeps one from being removed while it is sent. */
struct log_ckpt_read {
    uint64_t index;
    uint32_t block;
    void (*done)(struct log_ckpt_read *r, int err, struct slice block);
    void *arg;
    void *priv;
};
void log_ckpt_read(struct log *log, struct log_ckpt_read *r);
void log_ckpt_hold(struct log *log, uint64_t index, bool on);

/* ---- figures --- */
struct log_stats {
    uint64_t disk_bytes;                /* of all files */
    uint64_t live_bytes;                /* payload referenced by the state machine */
    uint64_t log_bytes;                 /* records behind the newest checkpoint: what a restart replays */
    uint64_t checkpoint_bytes;          /* of its blocks; 0: there is none */
    uint64_t batches, entries, bytes_written, compactions, moved_bytes;
    uint64_t sync_ns_p50, sync_ns_p99, sync_ns_max;     /* of the last 1,024 durable writes, by clock_now */
    uint32_t segments, spares;
};
/* Compaction is to try again where it found damage. */
void log_look_again(struct log *log);
void log_stats(const struct log *log, struct log_stats *out);
uint64_t log_cache_used(const struct log *log);
/* Changes log_config.cache_bytes. Entries leave the cache only when they are durable and applied. */
void log_set_cache(struct log *log, uint64_t bytes);
/* True when so little space is left that only what frees space should be accepted. */
bool log_disk_full(const struct log *log);
bool log_blocked(const struct log *log); /* a write waits for free space */
bool log_has_spare(const struct log *log); /* The next segment needs no free space. */
/* So many bytes of entries surely fit before that is so. */
uint64_t log_room(struct log *log);
/* Returns the live bytes that the disks could hold in all, if compaction freed what it can. */
#define LOG_CAPACITY_MAX (UINT64_C(1) << 58) /* for a disk that does not report its space */
uint64_t log_capacity(struct log *log);
/* So many bytes of entries, in so many ranges, surely do not fit, for the disk lacks what it returns; 0: they may. */
uint64_t log_lacks(const struct log *log, uint64_t bytes, uint64_t ranges);
/* An entry may be refused for want of room, or a snapshot had none, so all is done to make some. */
bool log_tight(const struct log *log);
/* Bytes of disk that entries have taken since the log was opened: whole pages, so those of a lone client cost several times
 * their length. */
uint64_t log_logged(const struct log *log);
/* The part of log_logged() that became file data, which costs little to replay. */
uint64_t log_referenced(const struct log *log);
/* Bytes that compaction and repair have written since the newest checkpoint. A restart reads them again. */
uint64_t log_uncovered(const struct log *log);
uint64_t log_ckpt_file_bytes(const struct log *log);    /* of the newest checkpoint, without padding; 0: there is none */
/* True while compaction is freeing space, unless it has long failed to make the disk writable. */
bool log_reclaiming(const struct log *log);

#endif
