/* history.h - the old rows that snapshots need.
 *
 * Before a row changes for the first time since the newest snapshot, its value is saved under its key and that
 * snapshot's id. Snapshot s therefore sees the key's first saved row with an id of at least s, or else the current row.
 * Rows of inodes that are newer than a snapshot are invisible to it and need no saving, and neither do those of
 * fs/snapshots/hidden.h. A saved extent holds its own payload reference, so that checkpoints, compaction and repair
 * treat its data like any other. For a row of a volume, the snapshots that omit it do not count (omitted.h). */
#ifndef QFS_FS_HISTORY_H
#define QFS_FS_HISTORY_H

#include "fs/key.h"

#define SAVED_KEY_MAX (1u + KEY_MAX + 5u)

struct saved_key {
    uint8_t p[SAVED_KEY_MAX];
};

struct saved_row {
    struct slice key, value;
    uint64_t volume; /* of fs__omitted_with(). If it is not 0, the snapshots that omit it do not need the row. */
    uint32_t id;
    bool present; /* false: the row did not exist */
};

/* The row `T`. It is absent until the first snapshot and after fs_snapshots_retire(). */
struct snapshot_state {
    struct fs_snapshot_totals totals;
    bool sweep_again; /* a snapshot was deleted during the current pass */
    bool recalls;     /* This pass drops nothing, and serves fs_snapshots_upgrade(). An ordinary one follows. */
    size_t cursor_bytes;
    struct saved_key cursor; /* the pass continues at this key */
};

/* snapshot.c and record.c */
void fs__snapshot_state_get(const struct omap *map, struct snapshot_state *out);
void fs__snapshot_state_put(struct omap *map, const struct snapshot_state *state);
void fs__snapshot_put(struct omap *map, const struct fs_snapshot *snapshot);
void fs__snapshot_remove(struct omap *map, const struct fs_snapshot *snapshot);
/* Finds the cluster's newest snapshot whose id is at most `id`. The second function includes those of volumes. */
bool fs__snapshot_at_most(const struct fs *fs, uint32_t id, struct fs_snapshot *out);
bool fs__any_snapshot_at_most(const struct fs *fs, uint32_t id, struct fs_snapshot *out);
/* Replaces *out with the result of fs_volume_snapshot_at_most() if that is newer, or if nothing was `found`. Returns
 * whether *out has a snapshot. */
bool fs__snapshot_or_newer_own(const struct fs *fs, uint64_t volume, uint32_t id, bool found, struct fs_snapshot *out);
void fs__retained_add(struct omap *map, int64_t bytes, bool marked);

/* Returns whether snapshots contain rows of this kind. */
bool fs__history_covers(struct slice key);
struct slice fs__saved_key(struct saved_key *k, struct slice key, uint32_t id);
/* Returns false if the iterator is not at a well-formed saved row. */
bool fs__saved_row(const struct omap_iter *it, struct saved_row *out);
/* Finds the first saved row of `key` whose id is at least `id`. */
bool fs__saved_find(const struct omap *map, struct slice key, uint32_t id, struct saved_row *out);
/* Replaces the value of a saved row without changing any reference. */
void fs__saved_put(struct omap *map, struct slice key, uint32_t id, const struct slice *value);
/* Saves a value that no view shows: see fs/accounts/volume_settings.h and last_rights.h. */
void fs__saved_add(struct omap *map, struct slice key, uint32_t id, struct slice value);
/* Loads an inode as it is in that snapshot. Returns false if it is missing. */
struct inode;
bool fs__saved_inode(const struct omap *map, uint64_t ino, uint32_t snapshot, struct inode *out);

/* Makes all changes of fs->map save their rows, or stops that if fs->last says that there is no snapshot. */
void fs__history_attach(struct fs *fs);
/* Returns the id of the newest snapshot that shows the current row with this key, or 0. */
uint32_t fs__history_showing(const struct fs *fs, struct slice key);
/* Saves a row ahead of its change. An extent must be saved before its payload loses the reference. */
void fs__history_preserve(struct fs *fs, struct slice key);
/* Drops saved rows that no snapshot needs, until fs->freed reaches fs__step(). A pass that `recalls` gives each row to
 * the function instead, which may change the map. */
typedef void saved_row_fn(struct fs *fs, const struct saved_row *row);
void fs__history_sweep(struct fs *fs, saved_row_fn *recall);

#endif
