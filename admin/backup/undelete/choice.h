/* choice.h (public) - chooses the snapshot from which undelete takes a path.
 *
 * The rules are the same whether the snapshots are read with an identity (cluster_history.c) or in a mount (mounted.h).
 * Each of those presents them as a struct backup_history. */
#ifndef QFS_BACKUP_CHOICE_H
#define QFS_BACKUP_CHOICE_H

#include "admin/backup/backup.h"

/* `undelete --replace` saves the present state under this prefix and the time. */
#define BACKUP_SAVED_PREFIX "replaced-"

struct backup_version {
    size_t age; /* the number of newer snapshots in its history */
    struct slice snapshot;
    int64_t taken_s; /* 0: unknown */
    struct fs_attr attr;
};

struct backup_count {
    uint64_t missing, compared;
};

/* What the snapshots have at one path. */
struct backup_history {
    const struct backup_history_ops *ops;
    size_t count;
    uint64_t compared_max; /* No further snapshot is compared after this many entries. */
};

struct backup_history_ops {
    /* Returns whether the snapshot of this age has the path. */
    bool (*find)(struct backup_history *h, size_t age, struct backup_version *out);
    /* Returns whether the path is a volume whose files the snapshot omits. */
    bool (*is_omitted)(struct backup_history *h, const struct backup_version *version);
    /* Returns whether the snapshot was taken while an undelete was filling the directory. */
    bool (*is_unfinished)(struct backup_history *h, const struct backup_version *version);
    /* Returns the age of the snapshot that an interrupted run was copying to `target`, or h->count. */
    size_t (*interrupted)(struct backup_history *h, const char *target);
    /* Adds the entries that only the older version has to out->missing, and all to out->compared. Returns false if it
     * has not finished. */
    bool (*compare)(struct backup_history *h, const struct backup_version *older, const struct backup_version *newer,
                    struct backup_count *out);
    /* Reads the version's files. Returns 0, or the error that has kept it from finishing. */
    int (*find_unreadable)(struct backup_history *h, const struct backup_version *version, struct backup_check *check);
};

/* Returns false if there is no snapshot of this age, or if it lacks the path. */
bool backup_version_at(struct backup_history *h, size_t age, struct backup_version *out);

enum backup_choice {
    BACKUP_NO_VERSION,
    BACKUP_NEWEST,     /* of those that no undelete was filling, if there are any */
    BACKUP_RESUMED,    /* An interrupted run has begun with it. */
    BACKUP_ONLY_SAVED, /* With `replaces`, a state that a replacement has saved must be chosen by name. */
};
enum backup_choice backup_choose(struct backup_history *h, const char *target, bool replaces,
                                 struct backup_version *out);

/* Replaces *version, which starts zeroed, with the next older one that differs from it and is no omitted volume.
 * Returns false at the end. */
bool backup_next_version(struct backup_history *h, struct backup_version *version);

/* Leaves a version that is a readable regular file, and otherwise replaces it with the next older one that is. With
 * `replaces`, it passes over saved states. Returns 0, -ENOENT if there is none, or the error of a check. */
int backup_find_readable(struct backup_history *h, bool replaces, struct backup_check *check,
                         struct backup_version *version);

/* The older versions that have more entries than the chosen one, and than each other. */
enum { BACKUP_FULLER_MAX = 3 };
struct backup_fuller {
    struct {
        struct slice snapshot;
        uint64_t missing;
    } v[BACKUP_FULLER_MAX];
    unsigned count;
    bool complete; /* All older snapshots have been compared. */
};
struct backup_fuller backup_find_fuller(struct backup_history *h, const struct backup_version *chosen);

/* ---- cluster_history.c ---- */

struct backup_cluster_history {
    struct backup_history history;
    struct backup_cmd *cmd;
    const struct fs_snapshot *snapshots; /* oldest first */
    const char *path;
};
/* A failure of the command makes the remaining snapshots appear to lack the path. */
struct backup_cluster_history backup_cluster_history(struct backup_cmd *cmd, const struct fs_snapshot *snapshots,
                                                     size_t count, const char *path);
const struct fs_snapshot *backup_snapshot_of(const struct backup_cluster_history *h, size_t age);

#endif
