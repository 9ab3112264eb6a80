/* site.h - the rows that describe a cluster as a standby or a source (kv/proto/standby.h). standby_exec.h has their
 * rules.
 *
 *   key             value
 *   w               kv_site_state_encode(); absent in a cluster that has always been a primary
 *   w | machine     kv_standby_encode() of one standby of this cluster
 *
 * From LEVEL_0_7, both have their extension, and a standby's row then has its site key and `remembered`. From
 * LEVEL_0_8, a u8 1 follows while it is `damaged`. These keys end with a big-endian u64:
 *
 *   {g | inode      kv_gap_encode(), and u8 1 if the transfer in progress has failed to fill it
 *   {k | 0          the site key
 *   {o | snapshot   kv_origin_encode(); a snapshot without a row is its own original
 *   {p | 0          the fields of struct kv__site_past
 *   {r | time       u8 1; a standby that has been removed had copied the snapshot of this time
 *   {s | 0          the DATA of STANDBY_SET */
#ifndef QFS_KV_STORE_SITE_H
#define QFS_KV_STORE_SITE_H

#include "kv/store/store.h"

enum kv__site_row {
    KV__SITE_GAP = 'g',
    KV__SITE_HOLES = 'h', /* see fs_import.left_holes */
    KV__SITE_KEY = 'k',
    KV__SITE_ORIGIN = 'o',
    KV__SITE_PAST = 'p',
    KV__SITE_REMOVED = 'r',
    KV__SITE_SETTINGS = 's',
};

/* An empty value stands for an absent row. */
struct slice kv__site_get(const struct kv__store *st, enum kv__site_row row, uint64_t number);
void kv__site_put(struct kv__store *st, enum kv__site_row row, uint64_t number, struct slice value);

struct kv_site_state kv__site_state(const struct kv__store *st);
void kv__site_save(struct kv__store *st, const struct kv_site_state *state);

/* What a cluster remembers of its earlier roles. */
struct kv__site_past {
    uint32_t kept_through;       /* Only a command deletes the snapshots up to this id, which a promotion has found. */
    int64_t followed_at;         /* when it last became a standby */
    uint32_t own_files;          /* the snapshot of its files at that time */
    uint64_t first_ino, end_ino; /* It gave out these inode numbers while it was last a primary. */
    uint64_t source_ino;         /* the source's next number as of the latest copy, or 0 */
    int64_t promoted_at;         /* when it last became a primary, or 0 */
    bool follows_successor;      /* The source was promoted with a copy that it took from this cluster since then. */
};

struct kv__site_past kv__site_past(const struct kv__store *st);
/* Does nothing below LEVEL_0_7. */
void kv__site_past_save(struct kv__store *st, const struct kv__site_past *past);

/* ---- standbys ---- */

bool kv__standby_find(const struct kv__store *st, const uint8_t machine[IDENTITY_ID_BYTES], struct kv_standby *out);
/* Replaces `standby` with the next one. Start with a zeroed struct. */
bool kv__standby_next(const struct kv__store *st, struct kv_standby *standby);
void kv__standby_save(struct kv__store *st, const struct kv_standby *standby);
void kv__standby_delete(struct kv__store *st, const struct kv_standby *standby);
/* Returns whether the last copy of a present or removed standby was of this cluster's snapshot of that time. */
bool kv__standby_has_copied(const struct kv__store *st, int64_t time);
/* Returns whether the next transfer to one of the standbys needs the snapshot. */
bool kv__standby_holds(const struct kv__store *st, uint32_t id);
/* The same for a transfer to this cluster, or back from it after a promotion. */
bool kv__site_holds(const struct kv__store *st, uint32_t id);

/* A schedule spares such a snapshot, and a full disk deletes it last. */
static inline bool kv__standby_needs(const struct kv__store *st, uint32_t id)
{
    return kv__standby_holds(st, id) || kv__site_holds(st, id);
}

/* ---- snapshots ---- */

struct kv_snapshot_ref kv__snapshot_ref(const struct fs_snapshot *snapshot);
bool kv__snapshot_exists(const struct fs *fs, struct kv_snapshot_ref ref);
struct kv_origin kv__origin_of(const struct kv__store *st, struct kv_snapshot_ref snapshot);
/* These two do nothing below LEVEL_0_7. The second gives the origin to all snapshots whose id is above `after`. */
void kv__origin_save(struct kv__store *st, struct kv_origin origin);
void kv__origin_share(struct kv__store *st, uint32_t after, struct kv_origin origin);

/* ---- gaps ---- */

struct kv__gap {
    struct kv_gap range;
    bool failed;
};

/* Finds the gap of the first file after the inode `after`. */
bool kv__gap_next(const struct kv__store *st, uint64_t after, struct kv__gap *out);
void kv__gap_save(struct kv__store *st, const struct kv__gap *gap);

#endif
