/* standby.h - the protocol by which a standby cluster copies the snapshots of its source. From LEVEL_0_6.
 *
 * The clusters never talk to each other. A client of both (standby/standby.h) reads a delta from the source, imports
 * it into the standby's current tree, and publishes that tree as a snapshot, which is called a copy. */
#ifndef QFS_KV_PROTO_STANDBY_H
#define QFS_KV_PROTO_STANDBY_H

#include "fs/delta.h"
#include "kv/kv.h"

#define KV_STANDBYS_MAX      16U
#define KV_STANDBY_ERROR_MAX 512U
#define KV_STANDBY_LATEST    "latest"
#define KV_STANDBY_MAX_LAG_S 3600U

/* ---- deltas ---- */

/* The MODE of DELTA. Its reply's DATA has the next position, followed by what the mode names. */
enum kv_delta_mode {
    KV_DELTA_CHANGES,
    KV_DELTA_SIZE,         /* nothing; only the reply's OFF is wanted */
    KV_DELTA_LISTING,      /* see FS_DELTA_LISTING */
    KV_DELTA_LISTING_HASH, /* one hash of those records and their data */
};

/* The reply's DATA for SNAPSHOT_DIFF has the next position, and then these records. The decoder borrows the path. */
void kv_path_change_encode(const struct fs_path_change *change, struct buf *out);
bool kv_path_change_next(struct reader *in, struct fs_path_change *out);

/* ---- state ---- */

/* `recover` reuses the ids of snapshots, so the id alone does not identify one. An id of 0 means none. */
struct kv_snapshot_ref {
    uint32_t id;
    uint64_t index;
    int64_t time;
};

static inline bool kv_same_snapshot(struct kv_snapshot_ref a, struct kv_snapshot_ref b)
{
    return a.id == b.id && a.index == b.index && a.time == b.time;
}

/* What both clusters know about a standby. The snapshots are the source's. */
struct kv_standby_progress {
    char name[IDENTITY_NAME_MAX + 1], error[KV_STANDBY_ERROR_MAX]; /* without control characters */
    struct kv_snapshot_ref origin;                                 /* of the latest copy */
    struct kv_snapshot_ref target;                                 /* of the transfer in progress */
    int64_t as_of;                                                 /* The lag counts from this time. */
    uint64_t max_lag_s;
    uint64_t left;    /* bytes of the transfer, estimated */
    uint64_t skipped; /* ranges that the source could not read */
    bool final;       /* The source is demoted, and `origin` is its last snapshot. */
};

enum kv_site_role { KV_SITE_PRIMARY, KV_SITE_DEMOTED, KV_SITE_STANDBY };

/* The current tree of a standby equals its base only while it is idle. */
enum kv_standby_phase { KV_STANDBY_IDLE, KV_STANDBY_COPYING, KV_STANDBY_COMPARING, KV_STANDBY_REWINDING };

struct kv_site_state {
    enum kv_site_role role;
    enum kv_standby_phase phase;
    uint64_t step;               /* see kv_standby_next_step() */
    struct kv_snapshot_ref base; /* this cluster's snapshot that equals progress.origin; `latest` leads to it */
    struct fs_position cursor;
    uint64_t imported;                 /* bytes of the transfer in progress */
    bool repair;                       /* The next transfer is to compare everything. */
    uint8_t pusher[IDENTITY_ID_BYTES]; /* the machine that may import without the role admin, or zero */
    struct kv_standby_progress progress;
};

/* A standby, as its source records it. The name is empty until its first report. */
struct kv_standby {
    uint8_t machine[IDENTITY_ID_BYTES];
    struct kv_standby_progress progress;
};

/* The reply to STANDBY_STATUS. With FLAGS 1, a struct kv_standby follows for each standby. */
struct kv_site_status {
    struct kv_site_state state;
    struct kv_snapshot_ref newest;
    uint64_t newest_bytes, next_ino; /* of that snapshot */
    int64_t lineage;                 /* the root's time of birth, which copies inherit */
    bool empty;
};

/* ---- changes ---- */

/* The MODE of STANDBY_STEP. Its DATA is one kv_snapshot_ref, or two for a rebase. */
enum kv_standby_step {
    KV_STEP_COPY,    /* starts a transfer of this snapshot, of LEN bytes; the standby must be idle */
    KV_STEP_COMPARE, /* the same from any state of the tree */
    KV_STEP_REBASE,  /* The first snapshot is the standby's own, or its origin, and it equals the source's second. */
    KV_STEP_REWIND,  /* returns part of the tree to the base; the phase is idle after the last part */
    KV_STEP_PUBLISH, /* LEN is the next_ino of the snapshot, and FLAGS may be KV_STANDBY_FINAL */
    KV_STEP_KEEP,    /* saves the tree of an idle standby in a manual snapshot, unless the newest snapshot is manual */
};

/* STANDBY_IMPORT and STANDBY_STEP name the current step in OFF, or fail with QE_MISMATCH. This returns the step after
 * one of them. It is a hash and not a count, so that a delayed import cannot follow another predecessor than its own.
 */
uint64_t kv_standby_next_step(const struct kv_op *op);

/* FLAGS */
enum {
    KV_STANDBY_FINAL = 1,
    KV_STANDBY_WITH_LIST = 1,
    KV_STANDBY_FORCE = 1,  /* of STANDBY_PROMOTE */
    KV_STANDBY_PUSHED = 1, /* of STANDBY_FOLLOW: the cluster must be demoted, and keeps its pusher */
    KV_STANDBY_REPAIR = 1, /* of STANDBY_NOTE, which then has no DATA */
};

/* The reply's OFF for STANDBY_REPORT says which of the two snapshots the source has. A source that does not even
 * remember the origin has gone back in time, or is another cluster. */
enum { KV_HAS_ORIGIN = 1, KV_HAS_TARGET = 2, KV_REMEMBERS_ORIGIN = 4 };

/* The decoders set in->bad if the input is malformed. */
void kv_snapshot_ref_encode(struct kv_snapshot_ref ref, struct buf *out);
struct kv_snapshot_ref kv_snapshot_ref_decode(struct reader *in);
void kv_standby_progress_encode(const struct kv_standby_progress *progress, struct buf *out);
void kv_standby_progress_decode(struct reader *in, struct kv_standby_progress *out);
void kv_site_state_encode(const struct kv_site_state *state, struct buf *out);
void kv_site_state_decode(struct reader *in, struct kv_site_state *out);
void kv_site_status_encode(const struct kv_site_status *status, struct buf *out);
void kv_site_status_decode(struct reader *in, struct kv_site_status *out);
void kv_standby_encode(const struct kv_standby *standby, struct buf *out);
/* Also returns false at the end of the input. */
bool kv_standby_next(struct reader *in, struct kv_standby *out);

#endif
