/* entry_rows.h - the rows of a volume's entry sessions. A *hold* records that a session has locked a key.
 *
 * Every key starts with `|` and the volume. A hash is 16 bytes of the entry's key, and numbers in keys are big-endian.
 *
 *   rest of the key      value
 *   1 | session          u64 cluster time of the last renewal, the session as on the wire
 *   2 | hash             the session, u64 the entry's fs_entry.named, the entry's key
 *   3 | session | hash   empty: the hold, found by session
 *   4 | hash             u64 cluster time at which the lock delay ends, and from LEVEL_0_9 the entry's key
 *   5 | time | hash      empty: the lock delay, found by its end
 *   6                    u32 the count of kv__entry_count_file(); absent if it is 0, and unused from LEVEL_0_9
 *   7                    struct kv__entry_service: u64 stamp, u64 began_at, the root
 *   8                    struct kv__entry_reserve: u64 keys, u64 stamp; absent if the reserve is unused
 *   9 | owner | hash     only in the volume 0: u64 cluster time at which a grace period ends, the path of its tree */
#ifndef QFS_KV_STORE_ENTRY_ROWS_H
#define QFS_KV_STORE_ENTRY_ROWS_H

#include "fs/keys/entry.h"
#include "kv/proto/entry_sessions.h"

/* The entries of one volume. */
struct kv__entries {
    const struct fs *fs;
    uint64_t volume;
    struct slice root; /* its key */
};

/* Returns 0, -ENODEV or -ENAMETOOLONG. */
int kv__entries_open(const struct fs *fs, struct slice root, struct kv__entries *out);

/* A key, with all that is stored for it. */
struct kv__found {
    struct slice key;
    struct buf path;
    struct fs_entry file;
    struct kv_uuid holder;
    bool present; /* An ephemeral file without a holder is absent. */
};

/* Reuses out->path, which the caller frees. Returns 0 or -EUCLEAN. */
int kv__entry_find(const struct kv__entries *v, struct slice key, struct kv__found *out);
bool kv__entry_is_present(const struct fs_entry *file, struct kv_uuid holder);

/* What these functions load borrows from the map. */
struct kv__entry_session {
    struct kv_entry_session is;
    uint64_t renewed;
};
bool kv__entry_session_load(const struct kv__entries *v, struct kv_uuid id, struct kv__entry_session *out);
/* Moves on to the next session. It starts with a zeroed one. */
bool kv__entry_session_next(const struct kv__entries *v, struct kv__entry_session *session);
void kv__entry_session_save(const struct kv__entries *v, const struct kv__entry_session *session);
void kv__entry_session_delete(const struct kv__entries *v, struct kv_uuid id);

/* Returns the session that holds the entry, or none. A hold is void once its file has lost the name that was locked. */
struct kv_uuid kv__entry_holder(const struct kv__entries *v, struct slice key, const struct fs_entry *entry);
/* Both replace an earlier hold on the key. */
void kv__entry_hold(const struct kv__entries *v, struct slice key, uint64_t named, struct kv_uuid session);
void kv__entry_unhold(const struct kv__entries *v, struct slice key);
/* Counts a session's holds, void ones included. Unless `keys` is NULL, it appends each key as a text16. */
unsigned kv__entry_holds(const struct kv__entries *v, struct kv_uuid session, struct buf *keys);
/* Returns the session of the key's hold, even if that is void. */
struct kv_uuid kv__entry_claimant(const struct kv__entries *v, struct slice key);

/* A position among the holds of a volume. A zeroed one precedes them all. */
struct kv__hold_cursor {
    uint8_t hash[16];
};
/* Moves on to the next hold, and sets `key` to its key. */
bool kv__entry_hold_next(const struct kv__entries *v, struct kv__hold_cursor *cursor, struct buf *key);

void kv__entry_delay(const struct kv__entries *v, struct slice key, uint64_t until);
bool kv__entry_is_delayed(const struct kv__entries *v, struct slice key, uint64_t now);
/* Returns how long the holders of keys in a tree may need to stop, including those that are in their lock delay. */
uint64_t kv__entry_time_to_stop(const struct kv__entries *v, struct slice tree, uint64_t now);
/* Deletes ended delays, more than the end of one session can add. */
void kv__entry_delays_sweep(const struct kv__entries *v, uint64_t now);

/* Returns whether the volume has fewer than 1,024 sessions and as few holds. */
bool kv__entry_locks_are_few(const struct kv__entries *v);
/* Counts a new ephemeral file, or the deletion of any entry. The count stays between 0 and 1,024. A release keeps the
 * file, so the number of holds alone does not limit what locks add to a volume. */
void kv__entry_count_file(const struct kv__entries *v, bool is_new);
/* Returns whether that count is below 1,024. */
bool kv__entry_lock_files_are_few(const struct kv__entries *v);

/* Marks a volume of keys; see entry_locks.h. */
struct kv__entry_service {
    uint64_t stamp, began_at; /* of the first change of its sessions in this cluster */
    struct slice root;        /* the path under which it has granted its locks */
};
/* Returns false, and zeroes *out, if the volume has no such row. */
bool kv__entry_service_load(const struct fs *fs, uint64_t volume, struct kv__entry_service *out);
void kv__entry_service_save(const struct fs *fs, uint64_t volume, const struct kv__entry_service *service);

/* Starts or prolongs a grace period. `owner` is a session of the store, or 0. If an owner has many trees, a further one
 * stands for the whole cluster. */
void kv__entry_grace_add(const struct fs *fs, uint64_t owner, struct slice tree, uint64_t until);
/* Deletes the owner's grace periods that end by this time. */
void kv__entry_grace_sweep(const struct fs *fs, uint64_t owner, uint64_t time);
bool kv__entry_grace_covers(const struct fs *fs, struct slice path, uint64_t now);

/* See entry_reserve.h. */
struct kv__entry_reserve {
    uint64_t keys;
    uint64_t stamp; /* of the change that has put the first of them */
};
struct kv__entry_reserve kv__entry_reserve_load(const struct kv__entries *v);
void kv__entry_reserve_save(const struct kv__entries *v, struct kv__entry_reserve reserve);

/* Returns the next volume that has rows, or 0. */
uint64_t kv__entry_rows_after(const struct fs *fs, uint64_t volume);
void kv__entry_rows_drop(const struct fs *fs, uint64_t volume);

#endif
