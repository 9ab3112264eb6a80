/* exclusive.h (public) - the lock that makes a session the only writer of a volume (law 13).
 *
 * It is an ordinary lock on the volume's root inode, which no program can take, because the kernel keeps the locks on
 * directories to itself. A mount with -o exclusive takes it, and so does a command that replaces or removes the volume
 * (admin/hold/hold.h). The store refuses the changes of all other sessions in that volume. A mount
 * never delegates the lock, and releases it only once its writers have ended (mount/exclusive.h). The mount ends when
 * it loses its locks, and so never sends their changes in another session.
 *
 * For example, A has the volume and is cut off, and B asks for it. After 10 s the leader ends the session of A through
 * the log, and B gets the lock. When A returns, the store refuses its changes, and A exits. If A opened a new session,
 * as an ordinary mount does, its database would open its files again once B had gone, and mix them with its memory.
 *
 * A command marks the volume as unfinished before its first change, and removes the mark after its last. No mount gets
 * the lock of a marked volume, so no service starts on half a rollback, even if the command has been killed. */
#ifndef QFS_KV_EXCLUSIVE_H
#define QFS_KV_EXCLUSIVE_H

#include "fs/accounts/marks.h"
#include "kv/kv.h"

#define KV_VOLUME_LOCK_OWNER UINT64_MAX /* The owner of a program's flock is its file handle, which is never this. */

static inline struct kv_lock kv_volume_lock(void)
{
    return (struct kv_lock){
        .owner = KV_VOLUME_LOCK_OWNER, .last = KV_LOCK_EOF, .kind = KV_LOCK_FLOCK, .type = KV_LOCK_EXCLUSIVE};
}

static inline bool kv_is_volume_lock(const struct kv_lock *lock)
{
    return lock->kind == KV_LOCK_FLOCK && lock->owner == KV_VOLUME_LOCK_OWNER;
}

/* ---- who has a volume (proto/volume.c) ---- */

/* With this flag, VOLUME_USE first waits until other mounts have sent their write-back changes of the volume. */
enum { KV_USE_AWAITS_WRITERS = 1 };
/* With this one, it returns fs_volume_settings_of() instead, so INO may be in a snapshot. */
enum { KV_USE_SETTINGS = 2 };

/* Restores into parts of one volume share its mark. If the DATA of VOLUME_MARK starts with one of these bytes, the rest
 * is a sentence without a semicolon, which it adds to the advice or removes from it. The mark ends with the last one.
 * An addition fails with -E2BIG if there is no room for it. */
enum { KV_MARK_ADDS = 1, KV_MARK_REMOVES = 2 };

struct kv_volume_use {
    uint64_t volume, session; /* The session is 0 if nobody holds it. */
    bool is_silent;           /* The holder would lose the volume at once to anybody who asks. */
    bool is_unfinished;
    struct slice key, holder; /* as in struct kv_volume; the name of the session */
    struct slice advice;      /* of an unfinished volume; a copy of such a volume has none */
};
void kv_volume_use_encode(const struct kv_volume_use *use, struct buf *out);
bool kv_volume_use_decode(struct slice reply, struct kv_volume_use *out);

/* ---- taking the lock (lock/exclusive.c) ---- */

struct kv_takeover_result {
    /* 0, or -EAGAIN if a live holder has the volume, -EUCLEAN if it is unfinished, -ENODEV outside a volume, -EROFS in
     * a snapshot or on a standby, -ECANCELED, or the error of a call. */
    int status;
    uint64_t volume, directory; /* inode numbers */
    struct kv_volume_use use;   /* with -EAGAIN and -EUCLEAN; it is valid during the callback */
};

struct kv_takeover_config {
    struct clock *clock;
    struct kv_client *client; /* With a path, it is that of a mount that serves no program yet. */
    const char *path;         /* A mount names a directory in the volume. The path must outlive the takeover. */
    uint64_t volume;          /* A command or a running mount gives the id instead. */
    uint64_t wait_ns;         /* for a live holder to unmount. The eviction of a silent one is always awaited. */
    /* Called a few times per second while the takeover waits. Returning false cancels it. */
    bool (*is_wanted)(void *arg);
    /* The takeover has been freed. After a success, the callback must call kv_locks_keep_volume() or
     * kv_heartbeat_start() before it returns, or close the client. */
    void (*done)(void *arg, const struct kv_takeover_result *result);
    void *arg;
};

/* Appends the data of a KV_LOCK or KV_LOCK_QUERY for kv_volume_lock(). */
void kv_volume_lock_encode(struct buf *out);
/* Returns whether the reply to that query shows a holder. For a silent one, the query fails with -EBUSY instead. */
bool kv_volume_lock_is_held(const struct kv_reply *reply);

struct kv_takeover *kv_takeover_start(const struct kv_takeover_config *config);
/* Frees a takeover that has not ended. It may have got the lock, which stays until the session ends. */
void kv_takeover_cancel(struct kv_takeover *takeover);

/* Makes the lock client count the volume's lock as held, and poll for it. After a crash, it is one of the restored
 * locks that kv_locks_reclaim() follows. kv_locks_save() includes it. */
void kv_locks_keep_volume(struct kv_locks *locks, uint64_t volume);
/* Undoes that. The caller then sends kv_op_volume_release(). */
void kv_locks_forget_volume(struct kv_locks *locks, uint64_t volume);

/* Returns whether the client has lacked a leader for 10 s, and a node at one of its addresses is now part of another
 * cluster, as after `recover` (client/client_waiting.c). A volume then has another holder, or soon will. */
bool kv_client_is_orphaned(const struct kv_client *c);

/* Keeps the volumes of a command (lock/heartbeat.c), and calls kv_client_bind_session(). Stopping accepts NULL. */
struct kv_heartbeat *kv_heartbeat_start(struct clock *clock, struct kv_client *client);
void kv_heartbeat_stop(struct kv_heartbeat *heartbeat);
/* With this operation, a command releases a volume. It borrows from `data`. */
struct kv_op kv_op_volume_release(uint64_t volume, struct buf *data);

/* ---- listing the holders (proto/volume.c) ---- */

/* A flag of VOLUME_LIST. The reply then has only the volumes that are locked, as the struct below. */
enum { KV_VOLUME_HOLDERS = 8 };

/* Release 0.12.0 marks the root of an exclusive volume with this attribute. It becomes the volume's option when the
 * level rises, when the directory becomes a volume, or when a command sets it. GETXATTR reports it for every exclusive
 * volume. */
#define KV_EXCLUSIVE_XATTR FS_EXCLUSIVE_MARK
/* A scan reports that attribute, and this one with the other FS_VOLUME_CARRIED in decimal, from the record. */
#define KV_OPTIONS_XATTR "trusted.quorumfs.options"

struct kv_volume_holder {
    uint64_t volume;
    struct slice key;   /* as in struct kv_volume */
    struct slice mount; /* the name of the session, which may be dormant */
    bool is_silent;     /* as in struct kv_volume_use */
};
void kv_volume_holder_encode(const struct kv_volume_holder *holder, struct buf *out);
/* Returns false at the end of the input, or with in->bad set if it is malformed. */
bool kv_volume_holder_next(struct reader *in, struct kv_volume_holder *out);

#endif
