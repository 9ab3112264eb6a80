/* choice.h - the snapshot from which undelete takes a path, for a caller with an identity. Functions that return an
 * exit code have printed the error. */
#ifndef QFS_CLI_CHOICE_H
#define QFS_CLI_CHOICE_H

#include "admin/backup/undelete/choice.h"
#include "cli/backup/resolve.h"

struct choice {
    /* The caller sets these fields. The paths are in the cluster. */
    char path[PATH_MAX], target[PATH_MAX];
    const struct fs_snapshot *from; /* in the catalog; NULL: the newest suitable one */
    const char *given;              /* the operand */
    bool in_snapshots;              /* The operand leads through .snapshots. */
    const struct catalog *catalog;  /* from resolver_catalog() */
    bool was_absent;                /* before the first attempt of a rollback */

    bool needs_check; /* The data has yet to be read. */
    const struct fs_snapshot *snapshot;
    struct backup_version version;
};

/* Chooses the snapshot, and keeps the schedule from deleting it. With `replaces`, the states that earlier replacements
 * have saved are used only by name. */
int choice_take(const struct resolver *r, struct choice *choice, bool replaces, bool verifies);
/* Prepares the command for the work on this path. */
void choice_start(const struct resolver *r, const struct choice *choice);
/* See undelete_verify(). */
int choice_verify(const struct resolver *r, const struct choice *choice, bool replaces);
/* Prints the distinct versions, below the path if `with_path` is set. */
int choice_list(const struct resolver *r, const struct choice *choice, bool with_path);
/* Prints a note if older snapshots have entries that the chosen one lacks. */
void choice_mention_older(const struct resolver *r, const struct choice *choice, bool replaces);

#endif
