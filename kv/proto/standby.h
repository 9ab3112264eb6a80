/* standby.h (public) - the protocol by which a standby cluster copies the snapshots of its source.
 *
 * The clusters never talk to each other. A client of both (admin/standby/transfer/transfer.h) reads a delta from the
 * source, imports it into the standby's current tree, and publishes that tree as a snapshot, which is called a copy. */
#ifndef QFS_KV_PROTO_STANDBY_H
#define QFS_KV_PROTO_STANDBY_H

#include "fs/snapshots/delta.h"
#include "kv/kv.h"

#define KV_STANDBYS_MAX      16U
#define KV_STANDBY_ERROR_MAX 512U
#define KV_STANDBY_LATEST    "latest"
#define KV_STANDBY_MAX_LAG_S 3600U
#define KV_STANDBY_SET_MAX   16384U
/* A standby proves with its site key, a random secret, that a new token is for the same cluster as an earlier one. */
#define KV_SITE_KEY_BYTES 16U
/* Both clusters store the error of a transfer as text alone, so these two texts are part of the format and cannot be
 * reworded. Only kv_standby_fault_of() looks for them. The first is the error of a standby that copies everything else.
 * The second follows the title of a cluster that does not reply. */
#define KV_STANDBY_WITHHELD                                                                                            \
    "the files that the source cannot read; all others arrive, and `quorumfs standby verify` names these"
#define KV_STANDBY_UNREACHED " cannot be reached"
#define KV_STANDBY_FULL      " is full" /* Health chooses its remedy by this one. */

/* ---- deltas ---- */

/* The MODE of DELTA. Its reply's DATA has the next position, followed by what the mode names. In the request,
 * fs_delta.others may follow the positions. */
enum kv_delta_mode {
    KV_DELTA_CHANGES,
    KV_DELTA_SIZE,         /* nothing; only the reply's OFF is wanted */
    KV_DELTA_LISTING,      /* see FS_DELTA_LISTING */
    KV_DELTA_LISTING_HASH, /* one hash of those records and their data */
    KV_DELTA_WITH_OPTIONS, /* as KV_DELTA_CHANGES, with the volumes' options; see struct fs_delta */
    KV_DELTA_LAST_RIGHTS,  /* see FS_DELTA_LAST_RIGHTS */
};

/* The reply to DELTA_READ covers each range with segments. Blocks stay packed if that is shorter, or with this flag. */
enum { KV_DELTA_ALL_BLOCKS = 1 };

struct kv_segment {
    uint32_t len; /* in the file */
    struct fs_pack pack;
    struct slice stored;
};

/* A segment starts with its u32 length and these blocks, which may be none. Its stored bytes follow. */
void kv_optional_pack_encode(const struct fs_pack *pack, struct buf *out);
struct fs_pack kv_optional_pack_decode(struct reader *in, uint64_t len);
/* Returns false unless the input continues with a segment of at most `most` bytes. It borrows from the input. */
bool kv_segment_next(struct reader *in, uint64_t most, struct kv_segment *out);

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

/* Two snapshots of any clusters have the same files if they have the same original. */
struct kv_origin {
    struct kv_snapshot_ref snapshot;
    struct kv_snapshot_ref original; /* in the cluster that first took it, which may be this one */
    bool has_holes;                  /* in place of some data of the original */
};

/* Any hole in this part of a file may stand for data that the source could not read. */
struct kv_gap {
    uint64_t ino, off, end;
};

/* The reply to STANDBY_DAMAGE has these, and then one without a length that holds the next position. For the snapshot
 * 0, it has only a hash of all lost ranges in OFF, which is 0 if the leader knows of none. From 0.8.0, its DATA
 * is then a u8 that is 1 if some file cannot be read. For STANDBY_LOSSES, kv_optional_pack_encode() follows each. */
struct kv_damage {
    struct kv_file_range range;
    struct fs_loc loc;
};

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
    /* The extension: */
    uint8_t pairing[IDENTITY_ID_BYTES];  /* the machine that runs the transfers, or zero */
    uint64_t dialer;                     /* its node, if that belongs to this cluster */
    uint32_t start;                      /* Unless it is 0, the transfer starts from this snapshot and not the base. */
    struct kv_snapshot_ref start_origin; /* the source's snapshot that equals it */
    /* Unless it is 0, the base has earlier versions of the files with gaps. This hidden snapshot has them as they
     * arrived, and the next transfer starts from it. */
    uint32_t partial;
    bool unverified; /* The last comparison has kept data that the source could not read. */
};

/* A standby, as its source records it. The name is empty until its first report. */
struct kv_standby {
    uint8_t machine[IDENTITY_ID_BYTES];
    struct kv_standby_progress progress;
    /* The extension: */
    uint64_t dialer;     /* the node that pushes to it, or 0 */
    int64_t seen_at;     /* the last report of a working transfer, or 0 */
    int64_t promoted_at; /* 0 unless it has reported its promotion */
    /* No reply has these: */
    uint8_t key[KV_SITE_KEY_BYTES];
    int64_t remembered; /* the time of the newest snapshot that it has copied from here */
    bool damaged;       /* It cannot read some of its data. */
    bool takes_blocks;  /* Packed data stays packed there. */
    bool omits_volumes; /* It knows FS_VOLUME_NO_STANDBY. */
};

/* A u8 with these flags follows the progress in a report, and ends the row of a standby. */
enum { KV_REPORT_DAMAGED = 1, KV_REPORT_TAKES_BLOCKS = 2, KV_REPORT_DAMAGE_UNKNOWN = 4, KV_REPORT_OMITS = 8 };

/* The reply to STANDBY_STATUS. With FLAGS 1, a struct kv_standby follows for each standby. */
struct kv_site_status {
    struct kv_site_state state;
    struct kv_snapshot_ref newest;
    uint64_t newest_bytes, next_ino; /* of that snapshot */
    int64_t lineage;                 /* the root's time of birth, which copies inherit */
    bool empty;
    int64_t current_at; /* No standby of this demoted cluster had taken over by this time. */
};

/* ---- changes ---- */

/* The MODE of STANDBY_STEP. Its DATA is one kv_snapshot_ref, or two for a rebase and for a publication with
 * KV_STANDBY_ORIGINAL. */
enum kv_standby_step {
    KV_STEP_COPY,    /* starts a transfer of this snapshot, of LEN bytes; the standby must be idle */
    KV_STEP_COMPARE, /* the same from any state of the tree */
    KV_STEP_REBASE,  /* The first snapshot is the standby's own, or its origin, and it equals the source's second. */
    KV_STEP_REWIND,  /* returns part of the tree to the base; the phase is idle after the last part */
    KV_STEP_PUBLISH, /* LEN is the next_ino of the snapshot, and FLAGS may be KV_STANDBY_FINAL */
    KV_STEP_KEEP,    /* saves the tree of an idle standby in a manual snapshot, unless the newest snapshot is one */
    /* A COPY from any state that starts at another snapshot than the base. Two more references follow:
     * that snapshot, and its equal on the source. The step is repeated until the phase is KV_STANDBY_COPYING. */
    KV_STEP_COPY_FROM,
};

/* STANDBY_IMPORT and STANDBY_STEP name the current step in OFF, or fail with QE_MISMATCH. This returns the step after
 * one of them. It is a hash and not a count, so that a delayed import cannot follow another predecessor than its own.
 */
uint64_t kv_standby_next_step(const struct kv_op *op);

/* FLAGS */
enum {
    KV_STANDBY_FINAL = 1,
    KV_STANDBY_ORIGINAL = 2,
    KV_STANDBY_UNVERIFIED = 4,
    KV_STANDBY_PROMOTED = 1, /* of STANDBY_PAIR */
    KV_STANDBY_WITH_LIST = 1,
    KV_STANDBY_FORCE = 1,  /* of STANDBY_PROMOTE, and of a STANDBY_CLAIM that displaces another machine */
    KV_STANDBY_PUSHED = 1, /* of STANDBY_FOLLOW: the cluster must be demoted, and keeps its pusher */
    KV_STANDBY_REPAIR = 1, /* of STANDBY_NOTE, which then has no DATA */
};

/* The reply's OFF for STANDBY_REPORT says which of the two snapshots the source has. A source that does not even
 * remember the origin has gone back in time, or is another cluster. */
enum { KV_HAS_ORIGIN = 1, KV_HAS_TARGET = 2, KV_REMEMBERS_ORIGIN = 4 };

enum kv_standby_fault { KV_FAULT_NONE, KV_FAULT_WITHHELD, KV_FAULT_UNREACHED, KV_FAULT_OTHER };

enum kv_standby_fault kv_standby_fault_of(const char *error);
/* Returns the start of an error, which is free of file names. A semicolon or a parenthesis ends it. */
struct slice kv_standby_cause_of(const char *error);

static inline bool kv_standby_has_failed(const struct kv_standby_progress *progress)
{
    return kv_standby_fault_of(progress->error) > KV_FAULT_WITHHELD;
}

/* Returns the progress of a standby as its status and its reports show it. */
struct kv_standby_progress kv_site_progress(const struct kv_site_state *state);

/* The decoders set in->bad if the input is malformed. An extension follows the other fields. */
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
void kv_site_extension_encode(const struct kv_site_state *state, struct buf *out);
void kv_site_extension_decode(struct reader *in, struct kv_site_state *out);
void kv_standby_extension_encode(const struct kv_standby *standby, struct buf *out);
void kv_standby_extension_decode(struct reader *in, struct kv_standby *out);
void kv_origin_encode(const struct kv_origin *origin, struct buf *out);
bool kv_origin_next(struct reader *in, struct kv_origin *out);
void kv_gap_encode(const struct kv_gap *gap, struct buf *out);
bool kv_gap_next(struct reader *in, struct kv_gap *out);
void kv_damage_encode(const struct kv_damage *damage, struct buf *out);
bool kv_damage_next(struct reader *in, struct kv_damage *out);

#endif
