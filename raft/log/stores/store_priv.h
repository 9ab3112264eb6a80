/* store_priv.h - what the files that implement disks.h share.
 *
 * A *store* is a set of payload segments with an identity. A *directory* is a path that the operator has given. The log
 * probes each directory once a second, and attaches the store that its marker names.
 *
 * The number of a segment includes that of its store, and the pieces of an absent store stay in the places and in
 * checkpoints. They only stop counting as present, so losing or regaining a store reads none of its data. Segments that
 * no checkpoint describes, or whose data was replaced meanwhile, are scanned, and never deleted before that.
 *
 *   store_list.c   the file `stores` and the markers   store_io.c     operations, errors and hangs
 *   store_dir.c    probing a directory                 store_scan.c   the segments of a store that is attached
 *   store_match.c  which store a directory holds       store_space.c  free space, placement and figures
 *   store.c        start, stop and the timer           store_change.c adding and removing directories */
#ifndef QFS_RAFT_LOG_STORES_STORE_PRIV_H
#define QFS_RAFT_LOG_STORES_STORE_PRIV_H

#include "raft/log/stores/disks.h"
#include "raft/log/hot/hot_eras.h"
#include "raft/log/hot/hot_files.h"
#include "raft/log/hot/hot_hints.h"
#include "raft/log/lineage.h"
#include "raft/log/pages.h"
#include "raft/log/stores/store_change.h"
#include "raft/log/stores/store_history.h"

#define STORES_KNOWN_MAX      (2 * LOG_STORES_MAX)
#define STORE_NUMBER_SHIFT    46u /* a segment's number has that of its store above NUMBER_MAX */
#define STORE_NUMBER_MAX      0xffffu
#define STORE_MARKER_PAGES    2u
#define STORE_READ_ERRORS_MAX 16u /* A store with this many bad pages is emptied. */
#define STORE_NOTE_MAX        1000u
#define STORE_RETIRED         "it holds no data any more; run `quorumfs disk remove` for it, and then unmount it"
#define STORE_NOT_GIVEN                                                                                                \
    "no --store option names it; use it with `quorumfs disk add`, or give it up with `quorumfs disk remove`"

struct image;
struct job;
struct seg;

struct store_marker {
    uint64_t id, generation, cluster, node;
    uint32_t number;
    struct lineage lineage;
    uint64_t token; /* differs in each write of the marker; 0 from releases before 0.12.0 */
    struct store_history history;
};

struct store {
    /* These are kept in the file `stores`. */
    uint64_t id;
    uint64_t generation; /* rises before the first write after each attachment, which exposes an older copy */
    uint64_t since;      /* a checkpoint describes the store only if its next_seg is higher */
    uint64_t horizon;    /* if not 0, entries from this one on may be of another history; it moves to the marker */
    uint64_t token;      /* of the marker that this node wrote last */
    uint64_t salt;       /* in the keys of its copies (hot.h); it changes when the marker has another token */
    uint32_t number;
    bool adopted;         /* its unscanned data may belong to entries that this log has yet to receive */
    bool told_to_retire;  /* by log_store_retire(), and no file `retire` has taken over */
    bool has_own_horizon; /* It stems from log_expect_no_later_data(), and so holds within this cluster too. */
    bool retired;
    bool expendable; /* the node lacks nothing that it could have */
    bool worn;       /* It has failed for its bad pages, which a new process would not notice. */
    struct log_disk_errors errors;
    struct store_history history;
    char path[LOG_STORE_PATH_MAX];

    struct store_dir *dir; /* NULL while it is absent */
    bool readable;
    bool has_new_salt;
    bool is_ahead; /* see log_store_ahead() */
    bool was_worn; /* in an earlier process, and it has not been attached since */
    bool trusted;  /* its data counts as present */
    bool swept;    /* it is absent, and compaction removes those of its pieces that are dead */
    uint32_t nsegs, unscanned;
    uint64_t npieces, bytes;
    uint64_t freed_at;     /* log.next_no when one of its segments was last freed, wholly or in part */
    uint64_t left_until;   /* see log_leave_on_faulty_stores() */
    uint64_t list_version; /* of the file `stores` that must be durable before data is written */
    uint64_t scan_version; /* and before it is scanned */
};

/* Such a store is not written to, because the scan may find newer writes than the recovered cluster has. */
static inline bool raft__store_may_be_forked(const struct store *store) { return store->horizon && store->unscanned; }

enum store_step {
    STORE_IDLE,
    STORE_PROBE,
    STORE_READ_MARKER,
    STORE_FIND_RETIRE,
    STORE_FIND_NEW,
    STORE_TEST_REPAIR,
    STORE_LIST,
    STORE_MATCH,
    STORE_CHECK_TAIL,
    STORE_RECONCILE,
    STORE_CREATE_MARKER,
    STORE_WRITE_MARKER,
    STORE_REMOVE_NEW,
    STORE_SYNC_SEGMENT,
    STORE_SCAN_SEGMENT,
    STORE_RELEASE,
};

struct store_dir {
    struct log *log;
    const char *path;
    struct store_door *door;
    struct store *store;
    enum log_disk_state problem; /* LOG_DISK_OK: none */
    char note[STORE_NOTE_MAX];
    struct disk_advice advice;
    bool open, create, probe_due;
    bool failed; /* it has given errors; this lasts until the disk is unmounted, or declared new */
    bool parked; /* it has failed and holds nothing, so it is left alone while its marker has `parked_id` */
    bool hanging;
    bool active; /* the marker has the present generation */
    bool removed;
    uint64_t parked_id;
    uint64_t warned_id;  /* of the store whose newer writes have been reported; see raft__store_dir_forked() */
    bool new_is_stale;   /* The file `new` is older than that report. */
    uint64_t valid_from; /* the lowest generation that the marker may show */

    /* What the latest probe found. */
    struct disk_probe probe, probing;
    struct store_marker marker;
    int marker_err; /* 0, -ENOENT without a valid marker, or another error */
    bool has_retire, has_new;
    struct buf files;      /* struct disk_file */
    uint64_t listed_bytes; /* of the segments among them */

    enum store_step step;
    bool busy; /* with `io` */
    struct disk_io io;
    struct pages mem;
    uint32_t *queue, nqueued; /* slots of the segments to scan, the newest last */
    uint32_t scan_page;       /* where `mem` begins */
    uint32_t scan_next;       /* where the next read begins */
    struct job *check;        /* It verifies the copies in use of what the latest read has found again. */
    struct buf duplicates;    /* struct piece: what was found, for each span of `check` */
    bool synced;              /* the last segment of the queue */
    uint64_t scan_after;      /* the scan waits until this entry is known to be committed */
    uint32_t scan_ticks;      /* for which it has waited */
    bool tail_differs;

    struct list ops; /* struct store_op of store_io.c */
    uint32_t quiet_ticks[DISK_LANES];
    struct log_disk_errors errors, earlier_errors; /* since and before its store was attached */
    bool dead;    /* Not even its marker can be read, so its errors say nothing about single pages. */
    bool stalled; /* No read has completed for a few seconds. */
    uint32_t full_ticks;
    uint32_t failed_probes;
};

struct store_list {
    uint64_t cluster;
    uint64_t version, writing, saved; /* it is dirty while version > saved */
    bool busy, warned;
    bool allocated; /* The file has its space. */
    struct pages mem;
    struct disk_io io;
};

struct stores_hot {
    struct hot_hints hints;
    struct hot_files *files;
    struct hot_eras eras;
    uint64_t era; /* the id of this process's */
};

struct stores {
    struct store *known[STORES_KNOWN_MAX];
    uint32_t nknown;
    struct store_dir *dirs; /* LOG_STORES_MAX, of which cfg.stores.n are set up */
    struct store_list list;
    bool opening; /* log_open() is running */
    bool adopting;
    bool changed;         /* the callback is due */
    bool crowded;         /* the data directory lacks the space for a checkpoint, without which no data moves */
    uint64_t scan_budget; /* bytes that log_open() may still scan */
    uint64_t data_limit;  /* of log.file_bytes; 0: none. See raft__data_limit(). */
    struct prng rng;
    struct list refused;            /* disk_io.link of operations that fail at the next turn */
    struct list outgoing, draining; /* seg.move of those that leave the data directory; that leave a store */
    struct timer tick, soon, sync;
    uint64_t sync_at; /* see shares_sync() in log_pay.c */
    struct log_disk *report;
    struct stores_hot *hot;
};

/* ---- hot/hot_keys.c ---- */

void raft__hot_init(struct log *log);
struct hot_pages raft__hot_pages(const struct log *log, const struct seg *s, uint32_t first, uint32_t n);
uint64_t raft__hot_marker_token(const struct log *log, const struct store *store); /* for its next marker */
void raft__hot_attach(struct log *log, struct store *store, uint64_t token);       /* that its marker has */

/* ---- hot/hot_compare.c ---- */

/* `pages` are the copies of the first `n` pages in the job's buffer. Their file is deleted if any differs. */
void raft__hot_compare(struct job *j, const uint8_t *pages, uint32_t n);

/* ---- store.c ---- */

void raft__stores_init(struct log *log);
void raft__stores_open(struct log *log); /* Blocks. The places must have been recovered. */
void raft__stores_free(struct log *log);
void raft__stores_wake(struct log *log);
void raft__stores_changed(struct log *log);
struct store *raft__store_add(struct log *log);
/* Returns the store of a segment number, or NULL. */
struct store *raft__store_of(const struct log *log, uint64_t seg);
struct store_dir *raft__store_dir_at(const struct log *log, const char *path);
void raft__store_dir_init(struct store_dir *d, struct log *log, struct log_store_dir dir);
void raft__store_dir_free(struct store_dir *d);
void raft__store_touch(struct log *log, const struct store *store); /* has all its segments reviewed */
/* Gives up an absent store and frees it. If it returns, it is scanned like any unknown store of this node. */
void raft__store_forget(struct log *log, struct store *store);

/* ---- store_list.c ---- */

void raft__store_tell_to_retire(struct log *log, struct store *store, bool retire);
void raft__store_set_expendable(struct log *log, struct store *store, bool expendable);
void raft__store_list_load(struct log *log); /* Blocks. */
void raft__store_list_turn(struct log *log);
void raft__store_list_change(struct log *log, struct store *store); /* `store` may be NULL */
void raft__store_marker_put(uint8_t *pages, const struct store_marker *m);
/* Returns 0, -ENOENT if neither copy is valid, or QE_VERSION. */
int raft__store_marker_get(const uint8_t *pages, uint64_t bytes, struct store_marker *m);

/* ---- store_dir.c ---- */

/* Prepares d->io for the next step. Returns false if there is nothing to do for now. */
bool raft__store_dir_next(struct store_dir *d);
void raft__store_dir_result(struct store_dir *d, int64_t result);
void raft__store_dir_advance(struct store_dir *d);
/* Sets the state that the operator sees, and logs it if it is new. */
__attribute__((format(printf, 3, 4))) void raft__store_dir_report(struct store_dir *d, enum log_disk_state problem,
                                                                  const char *format, ...);
/* Reports a problem whose note has the formatted cause, the `purpose`, and then the step's command with the path. */
__attribute__((format(printf, 5, 6))) void raft__store_dir_advise(struct store_dir *d, enum log_disk_state problem,
                                                                  enum disk_step step, const char *purpose,
                                                                  const char *format, ...);
void raft__store_dir_detach(struct store_dir *d);
void raft__store_dir_fail(struct store_dir *d, int err, const char *what);
void raft__store_dir_forked(struct store_dir *d); /* The scan has met an entry beyond the store's horizon. */

/* ---- store_match.c ---- */

/* Attaches the store that the directory holds, makes it a new one, or reports why it cannot be used. */
void raft__store_match(struct store_dir *d);
void raft__store_report_absent(struct store_dir *d, int err);
struct store *raft__store_absent_from(const struct log *log, const char *path);
bool raft__store_may_create(const struct store_dir *d);

/* ---- store_io.c ---- */

/* Filesystems report damage with these errors. */
static inline bool raft__is_media_error(int64_t err)
{
    return err == -EIO || err == -ENODATA || err == -EBADMSG || err == -EUCLEAN || err == -EILSEQ;
}
/* As raft__submit(), on the disk of `store`, which may be NULL. If the store goes away first, the operation fails and
 * `mem`, its buffer or NULL, is emptied. An `urgent` read also fails while the store is stalled. */
void raft__store_submit(struct log *log, struct store *store, struct disk_io *io, struct pages *mem);
void raft__store_control(struct store_dir *d); /* runs d->io, and passes its result to raft__store_dir_result() */
void raft__store_abandon_ops(struct store_dir *d);
void raft__store_watch(struct store_dir *d); /* once a tick */
void raft__store_free_ops(struct store_dir *d);
int64_t raft__seg_try_read(struct log *log, const struct seg *s, uint64_t off, void *p, uint32_t n);

/* ---- store_scan.c ---- */

/* Returns the segment number in a file's name, or 0 if it is no segment of a store. */
uint64_t raft__store_file_number(const char *name);
/* Adds a segment that a checkpoint names. Returns NULL if the checkpoint does not describe its store. */
struct seg *raft__store_expect(struct log *log, const struct image *im, uint64_t no);
void raft__store_covered(struct seg *s, uint32_t pages);
void raft__store_lose(struct log *log, struct seg *s); /* its file is gone, or is not what the places describe */
void raft__store_lose_all(struct log *log, const struct store *store);
const struct seg *raft__store_tail(const struct store_dir *d); /* that of the newest file, if it is known */
void raft__store_reconcile(struct store_dir *d);
struct seg *raft__store_scanning(const struct store_dir *d);
void raft__store_scan(struct store_dir *d, int64_t result); /* of the read into d->mem */

/* ---- store_space.c ---- */

bool raft__store_writable(const struct log *log, const struct store *store);
/* Returns the directory for the next payload segment and its size, or NULL if no store has room. */
struct store_dir *raft__store_choose(const struct log *log, uint32_t *bytes);
bool raft__stores_have_room(const struct log *log);
bool raft__stores_can_take(const struct log *log, uint64_t bytes);
bool raft__stores_starting(const struct log *log);        /* one may be about to accept data */
bool raft__data_has_room(const struct log *log);          /* for the data of a store */
bool raft__data_takes_payload(const struct log *log);     /* if no store has room */
bool raft__data_takes_fetched(const struct log *log);     /* also in a segment that is open already */
uint64_t raft__data_kept_free(const struct log *log);     /* the bytes of its filesystem that the log must not use */
void raft__data_limit(struct log *log, uint64_t reserve); /* after each update of log.room */
bool raft__data_at_limit(const struct log *log);          /* it may not get another segment */
bool raft__stores_relieve(const struct log *log);         /* data is leaving the data directory's filesystem */
/* Returns whether so many bytes can leave a failed store without causing a shortage, in which they would be dropped. */
bool raft__rescue_fits(const struct log *log, uint64_t bytes);
/* Returns whether new data could cause a shortage, which would drop the copies that have left a failed store, and those
 * that compaction is moving from there. */
bool raft__endangers_rescue(const struct log *log);
uint64_t raft__stores_free_bytes(const struct log *log);
void raft__usual_use_begin(struct log *log); /* A new node takes the files that it finds as usual. */
uint64_t raft__stores_size(const struct log *log);
uint64_t raft__stores_used(const struct log *log);     /* on the filesystems that stay in use */
uint64_t raft__stores_retiring(const struct log *log); /* the free space that the data of retiring ones will take */
void raft__store_account(struct store_dir *d, int64_t bytes); /* a file was created or removed */

#endif
