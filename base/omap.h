/* omap.h - copy-on-write ordered map from byte strings to byte strings: a B+tree with reference-counted nodes.
 *
 * omap_snapshot() is O(1): it retains the root; afterwards a change copies the nodes on its path that are shared.
 * The map keeps a digest of its contents (a sum over hash(key, value)), so two maps with equal digests hold, but for
 * a collision of a 64-bit hash, the same rows. One loop owns a map and its snapshots: nothing here is thread-safe.
 *
 * Limits: keys of 1 .. OMAP_KEY_MAX bytes, values of 0 .. OMAP_VALUE_MAX bytes; beyond is a caller's mistake. */
#ifndef QFS_OMAP_H
#define QFS_OMAP_H

#include "base/buf.h"

#define OMAP_KEY_MAX 512u
#define OMAP_VALUE_MAX (128u * 1024)

struct omap;

struct omap *omap_new(void);
/* Releases a map or a snapshot; in either order, they do not depend on each other. NULL is allowed. */
void omap_free(struct omap *m);
/* Releases a map in steps, which bounds the pause for a large one. omap_retire() moves it to `retired`, which starts
 * empty. omap_reclaim() then releases up to `pages` pages per call, until `retired` is empty again. NULL is allowed. */
void omap_retire(struct omap *m, struct buf *retired);
void omap_reclaim(struct buf *retired, size_t pages);
/* An immutable map that shares the nodes of m; every reading function and omap_snapshot() work on it, a change of it is
 * a caller's mistake. */
struct omap *omap_snapshot(const struct omap *m);
/* Lets go of a snapshot's pages before `key`, which must not point into it. Afterwards it may only be read from that
 * key on, and freed. Its iterators become invalid. */
void omap_shed(struct omap *snapshot, struct slice key);
/* m becomes again what it was when this snapshot of it was taken; releases the snapshot. */
void omap_rollback(struct omap *m, struct omap *snapshot);

uint64_t omap_count(const struct omap *m);     /* rows */
uint64_t omap_digest(const struct omap *m);
uint64_t omap_bytes(const struct omap *m);     /* memory of the nodes and large values this map reaches, about */

/* The value lives until the next change of m. */
bool omap_get(const struct omap *m, struct slice key, struct slice *value);
/* Inserts or replaces. `key` and `value` may point into m itself. */
void omap_put(struct omap *m, struct slice key, struct slice value);
/* Where a row of a map was found. It may be kept and used over any changes, as long as the map lives: a put that finds
 * the row still there replaces it without a search, if the value has the same size. Zero: nowhere. */
struct omap_spot {
    void *page;
    uint64_t shape;
    unsigned at;
};
bool omap_get_at(const struct omap *m, struct slice key, struct slice *value, struct omap_spot *spot);
void omap_put_at(struct omap *m, struct slice key, struct slice value, const struct omap_spot *spot);
/* False if there was none. `key` may point into m itself. */
bool omap_del(struct omap *m, struct slice key);

/* An observer is called before each put or deletion of a key that it wants. It may change rows that it does not want.
 * `value` is NULL for a deletion. */
struct omap_observer {
    void *ctx;
    bool (*wants)(void *ctx, struct slice key);
    void (*before)(void *ctx, struct slice key, const struct slice *value);
};
void omap_observe(struct omap *m, const struct omap_observer *observer);        /* NULL removes the observer */

/* A view is a read-only map whose rows come from a source. It supports gets and iterators. */
struct omap_direction {
    bool forward, inclusive;
};
struct omap_source {
    void *ctx;
    bool (*get)(void *ctx, struct slice key, struct slice *value);
    /* Finds the row that is nearest to `from`. The results must stay valid while the view is in use. */
    bool (*step)(void *ctx, struct slice from, struct omap_direction to, struct slice *key, struct slice *value);
};
struct omap *omap_new_view(const struct omap_source *source);

/* An iterator is a plain value; it is valid until the next change of its map. */
#define OMAP_DEPTH_MAX 16
struct omap_iter {
    const struct omap *m;
    struct {
        const void *node;
        unsigned at;
    } path[OMAP_DEPTH_MAX];
    unsigned depth;
    struct slice key, value;    /* in a view */
    bool valid;
};

/* To the first row with a key >= key. Returns it->valid. */
bool omap_seek(struct omap_iter *it, const struct omap *m, struct slice key);
/* To the last row with a key <= key. Returns it->valid. */
bool omap_seek_le(struct omap_iter *it, const struct omap *m, struct slice key);
bool omap_next(struct omap_iter *it);          /* returns it->valid; once invalid it stays so */
bool omap_prev(struct omap_iter *it);
struct slice omap_iter_key(const struct omap_iter *it);     /* it->valid must hold; lives as long as the iterator */
struct slice omap_iter_value(const struct omap_iter *it);

#endif
