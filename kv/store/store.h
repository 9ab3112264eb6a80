/* store.h - the state machine: one ordered map, changed by nothing but the batches of the log. It needs no node, no
 * network and no clock; the server (kv/server.c) and the tests drive it alike. Private to kv/ and its tests. */
#ifndef QFS_KV_STORE_H
#define QFS_KV_STORE_H

#include "kv/proto/standby.h"
#include "kv/store/space/bands.h"
#include "kv/store/watches/feed.h"
#include "kv/store/watches/history.h"
#include "kv/store/leases/lease_exec.h"
#include "kv/store/snapshots/pins.h"
#include "kv/store/session.h"
#include "kv/proto/wire.h"
#include "raft/log/hot/hot.h"

enum kv__outcome {
    KV__ANSWER,                 /* the reply */
    KV__SILENT,                 /* nobody waits: the number is below the session's floor */
    KV__UNDECIDED,              /* a compare-and-set that needs bytes of the log, or that the leader had compared, but
                                 * the file has changed since: not executed, not remembered; to be compared (again) */
    KV__BLOCKED,                /* waits for a lease: not executed, not remembered; to be proposed again */
};

struct kv__store_cb {
    void *arg;
    /* Payload references of an entry change by delta bytes (also for all of them, at the end of a restore). */
    void (*live)(void *arg, uint64_t index, int64_t delta);
    /* The outcome of record `pos` of the batch being applied; the reply's slices live during the call. `code` says
     * how to encode it; 0 only where the status is an error. */
    void (*outcome)(void *arg, uint32_t pos, enum kv__outcome what, enum kv_code code, const struct kv_reply *reply);
    /* An operation has created or changed this band. May be NULL. */
    void (*band)(void *arg, const struct band *band);
    /* The reply to the change being applied contains these bytes of a band, which the change may also delete. May be NULL. */
    void (*replies_with)(void *arg, struct node_range range);
    /* A standby's source has sent the bytes of this range again. May be NULL. */
    void (*supplied)(void *arg, struct node_range range, const uint8_t *bytes);
    /* These bytes were written to a file. May be NULL. */
    void (*wrote)(void *arg, const struct log_file_write *write);
    /* Whether the leader has stopped hearing a session that has locks. Only queries ask. May be NULL. */
    bool (*is_silent)(void *arg, uint64_t session);
    /* For how long no leader will evict that session. Only queries ask. May be NULL. */
    uint64_t (*promise_ns)(void *arg, uint64_t session);
};

/* The part of the store that differs between replicas. Applying an entry may report to it, but must not read it. The
 * `tidy` test enforces that (tests/tidy/replicas.py). */
struct kv__local {
    uint64_t applied;           /* index of the batch applied last, or of the image restored */
    uint64_t as_of;             /* up to here the log has been applied, entries that are none of the store's included: what queries
                                 * name. By `applied` they would go back where a server answers that restored no image */
    uint64_t due;               /* no session expires up to this cluster time. 0: not known */
    bool revocations_enforced;  /* cleared when the set of revoked certificates may have grown */
    bool lock_notices;          /* a lock poll may have news */
    uint64_t lease_releases;    /* rises whenever an operation that waits for a lease may have become free to run */
    uint64_t rewritten_bytes;   /* by defragmentation */
    uint64_t live_index;        /* what cb.live is to hear next: an entry has many pieces, and they come together */
    int64_t live_delta;
    struct kv__history history; /* what happened to keys lately */
    struct kv__feed feed;
    struct kv__pins pins;
    struct kv__restore *restore;
    struct fs_donors *donors;
};

struct kv__store {
    struct omap *map;
    struct fs fs;
    struct kv__store_cb cb;
    struct kv__local local;

    /* These follow from the map. Restoring an image must give each the value that it has on every other replica. */
    int64_t wall;               /* the time of the last batch: fs_time_after */
    uint64_t cluster;           /* ns during which some leader led, as the log tells it; never falling */
    uint64_t previous;          /* the index that counts as the one before the batch being applied: see store.c */
    uint64_t sessions, mounts;
    enum format_level level;    /* the highest batch version applied so far, and at least LEVEL_0_1 */
    bool born;                  /* a batch has been applied: the root directory has its date */
    bool subscribed;            /* The change feed has a reader. */
    enum kv_site_role site;
    struct kv__band_sizes band_sizes;
    struct kv__lease_state leases;

    /* These carry nothing from one batch to the next. */
    struct kv__session cur;     /* the session of the last record; id 0: none. Written back at the batch's end */
    struct buf scratch;
    struct buf draft;           /* the answer of a transaction (kv/txn.h) */
    bool holding;
    struct buf held;            /* what was not yet said to cb.live: u64 index, i64 delta each */
    const struct kv__record *record;        /* the one being applied */
    const struct kv_lease_record *streamed; /* gives the change being executed its time and inode number; usually NULL */
};

struct kv__store *kv__store_new(const struct kv__store_cb *cb);
void kv__store_free(struct kv__store *st);
/* Executes one entry of the log. QE_FRAME or QE_VERSION: this program does not understand it, so it cannot go on; the
 * state is then not to be used any more. */
int kv__store_apply(struct kv__store *st, uint64_t index, struct slice entry);
uint64_t kv__store_digest(const struct kv__store *st);

/* ---- images of the state (kv/snap.c): see struct node_sm in raft/raft.h for the order of calls ---- */
#define KV_SNAP_BLOCK (64u * 1024)
void *kv__snap_begin(struct kv__store *st);
int kv__snap_next(void *snap, struct buf *block);
void *kv__snap_copy(const void *snap);
void kv__snap_end(void *snap);
void kv__restore_begin(struct kv__store *st);
int kv__restore_block(struct kv__store *st, struct slice block);
/* Saves memory by keeping only the image's *outline*: the rows that say which file data the node needs. */
void kv__restore_keep_outline(struct kv__store *st);
/* Returns true if only the outline was kept. It has then freed the old state, and needs all blocks again. */
bool kv__restore_again(struct kv__store *st);
int kv__restore_end(struct kv__store *st, uint64_t index);
void kv__restore_cancel(struct kv__store *st);
const struct omap *kv__restore_map(const struct kv__store *st);
void kv__restore_ranges(struct kv__store *st, void (*emit)(void *ctx, uint64_t index, uint32_t off, uint32_t len),
                        void *ctx);
bool kv__restore_is_marked(const struct kv__store *st, struct fs_loc loc);

/* ---- shared by the files of the store ---- */
/* Executes one change that is neither a session's opening nor its end (kv/exec.c). `entry` begins where the entry
 * does, so that payload can be named by its place. False: undecided. */
bool kv__exec(struct kv__store *st, const struct kv_op *op, uint64_t index, const uint8_t *entry,
              struct kv_reply *reply);
/* The same, except that filesystem changes produce no events for watchers. */
bool kv__exec_unwatched(struct kv__store *st, const struct kv_op *op, uint64_t index, const uint8_t *entry,
                        struct kv_reply *reply);
/* From here on cb.live hears nothing, until it hears all of it (keep) or nothing of it. */
void kv__store_hold(struct kv__store *st);
void kv__store_release(struct kv__store *st, bool keep);
/* For cb.live, which hears it at the latest with the next kv__store_tell_live(). */
void kv__store_tell_live(struct kv__store *st);
/* Are the contents of that file `value`? 1, 0, KV__IN_LOG: only bytes in the log can tell, or an error. */
#define KV__IN_LOG 2
int kv__contents_are(const struct kv__store *st, const struct fs_attr *attr, struct slice value);
void kv__store_set_level(struct kv__store *st, enum format_level level);
/* Derives the store's fields from its map, which is the image at this index. */
void kv__store_load_state(struct kv__store *st, uint64_t index);
/* A filesystem over another map, for looking at an image that is being restored. */
struct fs kv__store_fs_of(struct omap *map);
/* The refusal a change gets on a full disk: -ENOSPC for what needs new space, 0 for the rest. */
int kv__full_disk_error(const struct kv__store *st, const struct kv_op *op);
/* Returns whether the change is a write to a range without holes. */
bool kv__writes_allocated_range(const struct fs *fs, const struct kv_op *op);

#define KV_ROW_STATE ((struct slice){(const uint8_t[]){ROW_STATE}, 1})

#endif
