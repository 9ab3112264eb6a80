/* scan.h - the objects of a snapshot, one at a time. A directory precedes its entries, which are in byte order. */
#ifndef QFS_BACKUP_SCAN_H
#define QFS_BACKUP_SCAN_H

#include "admin/backup/archive/member.h"

/* A part of a tree that a scan is restricted to. See changes.h. */
struct backup__pick {
    struct buf path;
    bool in[2]; /* Each of two trees has the path, or not. */
    bool below; /* The pick includes everything below the path. */
    enum backup__role role;
};

/* The list gets a copy of the path. */
void backup__picks_add(struct buf *picks, struct slice path, struct backup__pick pick);
/* Of several picks with the same path, the one with the lowest role stays. */
void backup__picks_sort(struct buf *picks);
void backup__picks_free(struct buf *picks);

/* A tree that the cluster can scan: a named snapshot, or the one that this client has pinned. */
struct backup__tree {
    uint64_t handle; /* the OFF of SNAPSHOT_SCAN and SNAPSHOT_READ */
    uint64_t index;
    bool optional; /* If the tree lacks the path to scan, the scan is empty and does not fail. */
    /* Unless `picks` is NULL, a scan has only those that are in this side, and whose role is at most `farthest`. */
    const struct buf *picks;
    unsigned side;
    enum backup__role farthest;
};

struct backup__scan {
    struct backup__member member; /* the current object; the caller may take it and leave zeros */
    uint64_t pages;
    /* The remaining fields are private. */
    struct backup_cmd *cmd;
    struct backup__tree tree;
    struct buf *path;
    struct kv_request request;
    bool requested, narrows;
    struct buf page;
    struct reader unread;
    struct kv_request *ahead;        /* the first pages of the next picks */
    size_t asked, taken;             /* counts of those */
    size_t next_asked, next_taken;   /* positions in tree.picks */
    const struct backup__pick *pick; /* the one being read */
    uint64_t bytes;
};

/* Pins the current state if `snapshot` is NULL. Returns 0 or an error, which the caller reports. */
int backup__tree_open(struct backup_cmd *cmd, const struct fs_snapshot *snapshot, struct backup__tree *out);
/* Lets the scans of a named snapshot find a current path under the names that its directories had then. A diff or an
 * increment must not do this, because it treats a renamed directory as added. */
void backup__tree_follow(const struct backup_cmd *cmd, struct backup__tree *tree);
/* Does both for a named snapshot. */
struct backup__tree backup__tree_followed(struct backup_cmd *cmd, const struct fs_snapshot *snapshot);
/* Makes the command fail because a request about `path` has failed. */
int backup__read_failed(struct backup_cmd *cmd, int err, struct buf *path);

/* The paths of the objects are relative to `path`, which must outlive the scan. */
void backup__scan_open(struct backup__scan *scan, struct backup_cmd *cmd, struct backup__tree tree, struct buf *path);
/* The same, with KV_SCAN_NARROWED if `narrows`. */
void backup__scan_open_narrowing(struct backup__scan *scan, struct backup_cmd *cmd, struct backup__tree tree,
                                 struct buf *path, bool narrows);
/* Returns false at the end and after a failure of the command. */
bool backup__scan_next(struct backup__scan *scan);
/* The same, but with `skips_entries` it passes over everything below the current object. */
bool backup__scan_beyond(struct backup__scan *scan, bool skips_entries);
void backup__scan_close(struct backup__scan *scan);

/* Reads only the object at a path, and of its attributes at least those of a volume. Returns 0 or an error, which does
 * not make the command fail. The caller frees the member in any case. */
int backup__scan_top(struct backup_cmd *cmd, struct backup__tree tree, struct slice path, struct backup__member *out);

/* Compares two paths in the order of a scan. */
int backup__compare_paths(const struct buf *a, const struct buf *b);
/* One path of two trees. */
struct backup__pair {
    struct backup__member *older, *newer; /* NULL if that tree lacks the path */
    /* The walk skips the entries below the path on that side. The visitor may change these two. */
    bool skips_older, skips_newer;
};
/* Returns whether the tree omits the files of the volume whose root is that member of another tree. */
bool backup__tree_omits(struct backup_cmd *cmd, struct backup__tree tree, const struct backup__member *member);
/* The side on which a walk proposes to skip each volume whose files the other tree omits, under whatever path. That
 * costs a query for each volume that only this side has. */
enum backup__spared { SPARES_OLDER, SPARES_NEWER };
/* Calls `visit` for each path of either tree, in the order of a scan. Unless they are restricted, at least one of the
 * trees must have `path`. */
typedef void backup__pair_fn(void *ctx, struct backup__pair *pair);
int backup__scan_both(struct backup_cmd *cmd, const struct backup__tree trees[2], enum backup__spared spared,
                      struct buf *path, backup__pair_fn *visit, void *ctx);
/* Returns whether an object has neither been replaced nor changed. */
bool backup__unchanged(const struct fs_attr *older, const struct fs_attr *newer);

#endif
