/* paths.h - keeps path walks local while other clients change the entries of a directory on the path.
 *
 * A walk needs two things from a directory, and neither depends on its other entries:
 *
 * - The next name. Nobody can rename or remove an inode without recalling all its leases, so each lease also protects
 *   its inode's name. An entry is *named* while the mount knows that `parent` and `name` are current for that reason.
 * - Its permissions. A directory that is recalled for a change of its entries while it is in use keeps KV_LEASE_NAME,
 *   which is called a *passage*. Its `level` is NONE, and the replica has none of its rows.
 *
 * The mount's own changes recall nothing. A synchronous one therefore ends the names that it uses, and suspends the
 * passages that it may affect until its reply has updated them.
 *
 * Another mount can hold an exclusive lease beside a passage. It is told so, and then changes the permissions and the
 * name of that directory synchronously. */
#ifndef QFS_CACHE_PATHS_H
#define QFS_CACHE_PATHS_H

#include "mount/cache/cache.h"

struct entry;

struct cache_passage {
    struct fs_attr attr; /* The times, size, version and link count are those of the leader's latest reply. */
    unsigned misses;     /* forwarded queries about entries since such a reply showed a change */
    size_t acl_bytes;
    uint8_t acl[];
};

/* A part of struct entry. */
struct cache_path {
    struct omap *names;            /* the inodes of its named children; NULL while there are none */
    struct cache_passage *passage; /* may be NULL */
    uint64_t own_change;           /* when this mount last began to change the inode, or 0 */
    uint64_t since;                /* The mount has had a lease, and has not moved the inode, since this time. */
    uint32_t lookups;              /* since then */
    uint32_t latches;              /* synchronous changes in flight that affect its name or permissions */
    bool is_new;                   /* It is a new file (forward.c). This counts only while it is named. */
    bool is_passed;                /* Other mounts may have a passage beside the exclusive lease. */
};

static inline void cache__restart_path(struct cache_path *path, uint64_t now)
{
    path->since = now;
    path->lookups = 0;
}

/* ---- names ---- */

/* Makes the entry named, unless it has no lease or a change in flight uses the name. Its name must be current. */
void cache__protect_name(struct cache *c, struct entry *e);
/* Precedes the recall of a directory's lease. */
void cache__protect_children(struct cache *c, const struct entry *dir);
/* Takes the leader's reply to a query. All changes that had completed at `asked_at` precede the query. */
void cache__paths_learn(struct cache *c, const struct kv_op *op, const struct kv_reply *reply, uint64_t asked_at);

/* Whether this mount has changed the directory within the last second. Such calls hold the directory's lock. */
bool cache__is_changed_here(const struct cache *c, const struct entry *dir);

/* ---- passages ---- */

/* Begins or updates a passage from the replica's rows, if the inode is a directory. */
void cache__keep_passage(struct cache *c, struct entry *e);
/* Whether the passage is enough for the query. The caller checks that it is not suspended. */
bool cache__passage_covers(const struct cache_passage *passage, const struct kv_op *op);
struct kv_reply cache__passage_reply(const struct cache_passage *passage, const struct kv_op *op);

#endif
