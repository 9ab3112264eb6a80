/* lease_table.h - leases and their holders as rows of the replicated map.
 *
 *   key                                value
 *   G | ino | epoch                    u64 session, u8 level
 *   H | epoch | exclusive | ino        empty; finds the rows G of an epoch
 *   I | session                        struct kv__holder
 *   J | 0 | epoch                      empty; the epoch has ended and its rows have not all been removed yet
 *   J | 1 | session                    struct kv__barrier
 *
 * A row G counts only while its epoch is the holder's current one, so ending an epoch takes constant time. */
#ifndef QFS_KV_LEASE_TABLE_H
#define QFS_KV_LEASE_TABLE_H

#include "kv/kv.h"

struct kv__holder {
    uint64_t session;
    uint64_t epoch;             /* 0: revoked */
    uint64_t chunks;            /* how many LEASE_STREAM changes of its stream have been applied */
    uint64_t resumed;           /* the interrupted stream that this epoch continues, or 0 */
    uint64_t next_ino, end_ino; /* the unused part of its range of inode numbers */
    uint32_t leases, exclusive; /* counts */
    bool writeback;
    bool volumes;   /* It has sent KV_LEASE_VOLUMES. Other holders get no exclusive leases in a volume. */
    bool by_volume; /* It writes back only in the volumes with that option, and has `writeback` once it has met one. */
    bool expired;   /* Only its exclusive leases still count, and it gets no new ones. */
};

bool kv__holder_load(const struct omap *map, uint64_t session, struct kv__holder *out);
/* Loads the holder with the lowest session above `after`. */
bool kv__holder_next(const struct omap *map, uint64_t after, struct kv__holder *out);
void kv__holder_save(struct omap *map, const struct kv__holder *holder);
/* Voids all leases of the holder. The caller saves or deletes the holder. */
void kv__holder_end_epoch(struct omap *map, struct kv__holder *holder);
void kv__holder_delete(struct omap *map, uint64_t session);

enum kv_lease kv__lease_get(const struct omap *map, const struct kv__holder *holder, uint64_t ino);
/* Whether the session has a lease that another one would have to recall before it changes the inode's contents. */
bool kv__lease_excludes_writers(const struct omap *map, uint64_t session, uint64_t ino);
/* Updates the holder's counts. The caller saves the holder. */
void kv__lease_set(struct omap *map, struct kv__holder *holder, uint64_t ino, enum kv_lease level);
/* The lowest inode above `after` that the holder has leased exclusively, or 0. */
uint64_t kv__lease_next_exclusive(const struct omap *map, const struct kv__holder *holder, uint64_t after);
/* Removes a bounded number of rows of ended epochs. */
void kv__lease_sweep(struct omap *map);

/* A lease that must fall to `keep` before an operation can run. */
struct kv__conflict {
    uint64_t session, epoch, ino;
    enum kv_lease level, keep;
};
typedef void kv__conflict_fn(void *ctx, const struct kv__conflict *conflict);
/* Whether a session other than `self` holds more than `keep`. Reports each such lease unless `report` is NULL. */
bool kv__leased_above(const struct omap *map, uint64_t ino, uint64_t self, enum kv_lease keep, kv__conflict_fn *report,
                      void *ctx);

/* Change `next` of a session is waiting for a recall, and the changes up to `last` are waiting for that change. */
struct kv__barrier {
    uint64_t next, last;
};
bool kv__barrier_load(const struct omap *map, uint64_t session, struct kv__barrier *out);
void kv__barrier_save(struct omap *map, uint64_t session, const struct kv__barrier *barrier);
void kv__barrier_delete(struct omap *map, uint64_t session);

/* Whether the map has any of these rows. */
bool kv__lease_rows_exist(const struct omap *map);

#endif
