/* plan.h - the changes that make a part of the current tree equal to a snapshot. Making a plan changes nothing. */
#ifndef QFS_BACKUP_PLAN_H
#define QFS_BACKUP_PLAN_H

#include "admin/backup/scan.h"

enum backup__action {
    ACTION_KEEP,       /* has no step */
    ACTION_ADD,        /* follows an ACTION_REMOVE if the path has an object that cannot be replaced in one step */
    ACTION_REMOVE,     /* precedes the removals below it */
    ACTION_REPLACE,    /* a regular file takes the place of another */
    ACTION_ATTRIBUTES, /* the inode stays */
    ACTION_SKIP,       /* a volume that snapshots leave out */
};

struct backup__step {
    enum backup__action action;
    uint64_t parent, ino; /* in the current tree; `parent` is 0 for the top of the plan */
    uint64_t version;     /* of `ino` */
    uint32_t uid, gid;    /* likewise */
    bool is_directory;    /* in the current tree */
    bool has_kept_pages;  /* A mount writes them to `ino` as soon as there is space. */
    struct buf path;
    struct buf surplus_xattrs; /* ACTION_ATTRIBUTES: slice32 names */
};

/* What a plan creates and removes of one user or group. */
struct backup__turnover {
    struct fs_amount added, freed;
};

struct backup__plan {
    struct backup__step *steps; /* in the order of a scan */
    size_t count;
    size_t next;              /* the first step that the copier has not reached */
    uint64_t changes;         /* the number of paths that differ */
    struct fs_amount needed;  /* by the objects to create */
    struct omap *owners;      /* from the u64 id of an account to its struct backup__turnover */
    struct buf files;         /* the u64 numbers of the current regular files that have been compared */
    struct buf revived;       /* the slice32 path of each volume that is none now */
    struct backup__tree tree; /* the snapshot, restricted to `picks` if only those have been compared */
    struct buf picks;
    bool lacks_space;   /* The cluster is full, so every file that is to be replaced is removed first. */
    struct omap *links; /* from a struct backup__link_key to the current inode that is kept */
};

/* Compares a path in cmd->snapshot with that in `present`, or in the current tree if that is NULL.
 * With `whole`, it does not use the history. `report` may be NULL. Fails if a volume or a protected inode is in the
 * way. The caller frees the plan in any case. */
int backup__plan_make(struct backup__plan *plan, struct backup_cmd *cmd, const struct fs_snapshot *present,
                      struct buf *path, bool whole, backup_diff_fn *report, void *ctx);
void backup__plan_free(struct backup__plan *plan);

#endif
