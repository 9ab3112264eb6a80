/* lease.h - the lease protocol between the store and a mount's cache. Included by kv.h; see docs/dev/ARCHITECTURE.md.
 *
 * A session becomes a lease holder with LEASE_OPEN, which starts an epoch. Grants, returns, write-back changes and
 * ordinary changes are all numbered changes of that session, so both sides see them in the same order. */
#ifndef QFS_KV_LEASE_H
#define QFS_KV_LEASE_H

#include "fs/fs.h"

/* Each level includes the ones below it. */
enum kv_lease {
    KV_LEASE_NONE,
    KV_LEASE_NAME,      /* The directory is not renamed or removed, and keeps its permissions. */
    KV_LEASE_ATTR,      /* The directory does not change, but the holder lacks some or all of its entries. */
    KV_LEASE_SHARED,    /* No other client changes the inode. */
    KV_LEASE_EXCLUSIVE, /* No other client reads it either. */
};

#define KV_LEASE_POLL_NS     (500 * NS_PER_MS) /* The leader holds a poll this long if there is no recall. */
#define KV_LEASE_VALID_NS    (2 * NS_PER_S)    /* A renewal lasts this long from when the request was sent. */
#define KV_LEASES_MAX        131072u           /* Every holder may have this many. */
#define KV_LEASES_POOL       1048576u /* It may have more while all holders together stay within this number. */
#define KV_LEASE_PAGE_MAX    1024u    /* directory entries in one page */
#define KV_LEASE_BATCH_MAX   512u     /* requests in one LEASE_ACQUIRE, or records in one LEASE_STREAM */
#define KV_LEASE_ENTRIES_MAX 16384u   /* directory entries sent for one LEASE_ACQUIRE */
#define KV_LEASE_XATTR_MAX   4096u    /* An inode with more bytes of extended attributes is not leased. */
#define KV_LEASE_INOS        16384u   /* inode numbers in one range */
#define KV_LEASE_CREDIT      ((uint64_t)16 * MIB) /* uncommitted bytes per holder */

#define KV_LEASE_WRITEBACK 1u /* LEASE_OPEN: the holder may get exclusive leases. */
#define KV_LEASE_WANT_INOS 1u /* LEASE_ACQUIRE: replace the holder's range of inode numbers. */
#define KV_LEASE_VOLUMES   2u /* LEASE_ACQUIRE: the holder obeys the rules of volumes. */
#define KV_LEASE_PASSAGES  4u /* LEASE_ACQUIRE: the holder obeys KV_IMAGE_PASSED. */
#define KV_LEASE_BY_VOLUME 8u /* LEASE_ACQUIRE: the holder writes back where KV_IMAGE_MODE says so; from 0.15.0. */
#define KV_LEASE_NO_WAIT   1u /* LEASE_POLL: reply at once. */

/* From level 0.5.0, the upper half of some flags is a number. In LEASE_ACQUIRE it is the holder's page size, or 0: a
 * larger directory is granted without its entries. In a streamed WRITE it counts the writes merged into the first. */
#define KV_LEASE_COUNT_SHIFT 16u

#define KV_PAGE_LAST      1u /* reply to LEASE_PAGE: no entry follows. */
#define KV_PAGE_UNCHANGED 2u /* reply to LEASE_PAGE: the holder has these entries. */

/* Every kv_lease_*_next() function returns false at the end of the input, or with in->bad set if it is malformed. */

/* An element of LEASE_ACQUIRE, or a recall, which names the highest level that the holder may keep. */
struct kv_lease_request {
    uint64_t ino;
    enum kv_lease level;
    enum kv_lease cached; /* The rows of this level need not be sent again. */
};
#define KV_LEASE_REQUEST_BYTES 10u
void kv_lease_request_encode(const struct kv_lease_request *request, struct buf *out);
bool kv_lease_request_next(struct reader *in, struct kv_lease_request *out);

/* An element of LEASE_STREAM: a change that the holder has made locally or, if `op` is empty, a returned lease. */
struct kv_lease_record {
    struct slice op;
    uint64_t ino;        /* the number of the inode that the change creates, or the inode of the lease */
    int64_t time;        /* of a change */
    enum kv_lease level; /* what remains of a returned lease */
};
struct kv_op;
void kv_lease_change_encode(const struct kv_op *op, uint64_t ino, int64_t time, struct buf *out);
/* Merges a write into the WRITE record that starts at offset `at` and ends `out`. `time` is the file's new ctime. */
void kv_lease_write_extend(struct buf *out, size_t at, struct slice data, int64_t time);
/* The number of changes that the operation of a record stands for. */
uint32_t kv_lease_changes(const struct kv_op *op);
void kv_lease_return_encode(uint64_t ino, enum kv_lease level, struct buf *out);
bool kv_lease_record_next(struct reader *in, struct kv_lease_record *out);

/* An element of LEASE_RESUME: the state in which the remaining chunks expect to find an inode. Every change of an inode
 * raises its ctime. */
struct kv_lease_condition {
    uint64_t ino, version;
    int64_t ctime;
    bool unlinked; /* The file had no name, so it may have been freed with the mount's session. */
};
void kv_lease_condition_encode(const struct kv_lease_condition *condition, struct buf *out);
bool kv_lease_condition_next(struct reader *in, struct kv_lease_condition *out);

/* Starts the data of a LEASE_POLL reply, where recalls follow, and kv_reply.update, where images follow. */
struct kv_lease_renewal {
    uint64_t epoch; /* 0: the leases are not renewed, and the holder must start a new epoch. */
    int64_t wall;   /* the leader's time, which is later than that of any committed change */
    bool credit;    /* The disks have room for KV_LEASE_CREDIT more bytes. */
    /* See kv/proto/tight.h. It is empty if the holder has the current list. */
    struct slice tight;
};
void kv_lease_renewal_encode(const struct kv_lease_renewal *renewal, struct buf *out);
struct kv_lease_renewal kv_lease_renewal_decode(struct reader *in);
int64_t kv_lease_update_time(struct slice update);

enum kv_image_kind {
    KV_IMAGE_GRANTED, /* A requested lease. The rows are omitted if the holder has them. */
    KV_IMAGE_CREATED, /* A lease on an inode that the holder has just created. */
    KV_IMAGE_CHANGED, /* The holder's own change; `entries` has the affected names only. */
    KV_IMAGE_GONE,    /* The inode can no longer be cached. */
    KV_IMAGE_FULL,    /* This volume is nearly full, so all exclusive leases in it are recalled. */
    KV_IMAGE_LIMIT,   /* `ino` is the number of leases that the holder may have. It needs a page size to get this. */
    KV_IMAGE_PASSED,  /* Follows an exclusive grant. Others keep KV_LEASE_NAME, which no streamed change may break. */
    KV_IMAGE_MODE,    /* The request concerns this volume. It writes back if `level` is KV_LEASE_EXCLUSIVE. */
};
struct kv_lease_image {
    uint64_t ino;
    enum kv_image_kind kind;
    enum kv_lease level;
    struct slice inode, entries; /* in the formats of fs/partial.h */
};
void kv_lease_image_encode(const struct kv_lease_image *image, struct buf *out);
bool kv_lease_image_next(struct reader *in, struct kv_lease_image *out);

/* ---- footprints (kv/store/leases/footprint.c) ---- */

enum kv_access {
    KV_ACCESS_ATTR,   /* reads attributes only */
    KV_ACCESS_READ,   /* reads data or entries */
    KV_ACCESS_WRITE,  /* changes the inode */
    KV_ACCESS_RIGHTS, /* changes its mode, owner, group, flags or extended attributes */
    KV_ACCESS_MOVE,   /* renames or removes it */
};
typedef void kv_access_fn(void *ctx, uint64_t ino, enum kv_access access);
/* Reports each existing inode that the operation would use, a directory before its children. An inode may be reported
 * more than once. The keys of LIST and the children of READDIR are not reported. */
void kv_footprint(const struct fs *fs, const struct kv_op *op, kv_access_fn *visit, void *ctx);
/* Whether a holder of exclusive leases on the footprint can compute the exact result of the change by itself. */
bool kv_streamable(const struct fs *fs, const struct kv_op *op);
/* The inode that the successful change created, or 0. */
struct kv_reply;
uint64_t kv_created(const struct kv_op *op, const struct kv_reply *reply);

/* ---- a holder's partial copy of the store (kv/store/leases/replica.c) ---- */

struct kv_replica;
struct kv_replica *kv_replica_new(void);
void kv_replica_free(struct kv_replica *replica);
struct fs *kv_replica_fs(struct kv_replica *replica);
/* Answers a query about metadata. The reply's data is valid until the replica is used again. */
void kv_replica_query(struct kv_replica *replica, const struct kv_op *op, struct kv_reply *reply);
/* Executes a streamable change at the given time. An inode that it creates gets the number `ino`. */
void kv_replica_change(struct kv_replica *replica, const struct kv_op *op, uint64_t ino, int64_t time,
                       struct kv_reply *reply);

/* This flag of CREATE asks for an exclusive lease on the file, if the operation creates it. */
#define KV_LEASE_NEW_FILE 8u

#endif
