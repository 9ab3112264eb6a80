/* choice.h - chooses the snapshot from which undelete takes a path. Functions that return an exit code have printed the
 * error. */
#ifndef QFS_CLI_CHOICE_H
#define QFS_CLI_CHOICE_H

#include "cli/backup/resolve.h"

/* `undelete --replace` saves the present state under this prefix and the time. */
#define CHOICE_SAVED_PREFIX "replaced-"

struct choice {
    /* The caller sets these fields. The paths are in the cluster. */
    char path[PATH_MAX], target[PATH_MAX];
    char from[FS_NAME_MAX + 1]; /* the name of the snapshot; "": the newest suitable one */
    const char *given;          /* the operand */
    bool in_snapshots;          /* The operand leads through .snapshots. */
    bool was_absent;            /* before the first attempt of a rollback */

    const struct fs_snapshot *snapshot;
    struct fs_attr attr;
};

/* With `replaces`, the states that earlier replacements have saved are used only by name. */
int choice_make(const struct resolver *r, struct choice *choice, bool replaces);
/* Explains that no snapshot has been found. */
int choice_not_found(const struct resolver *r, const struct choice *choice);
/* Prints a note if older snapshots have entries that the chosen one lacks. */
void choice_mention_older(const struct resolver *r, const struct choice *choice, bool replaces);

#endif
