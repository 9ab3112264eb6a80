/* advice.h - the whole commands that complete or undo a rollback. `before` has the state before its first attempt. */
#ifndef QFS_CLI_BACKUP_ADVICE_H
#define QFS_CLI_BACKUP_ADVICE_H

#include "cli/backup/rollback.h"

/* These print a line each. */
void advice_complete(const struct rollback *r);
void advice_undo(const struct rollback *r, const struct fs_snapshot *before);
/* These are for a rollback that has run out of space. `volume` is the path of the snapshot's volume, if it has one. */
void advice_free_space(const struct rollback *r, const struct fs_snapshot *saved, const char *volume);
void advice_without_undo(const struct rollback *r);

/* Returns a sentence with both commands, in a form that works on every machine. `before` may be NULL. The caller frees
 * the result. */
char *advice_for_others(const struct rollback *r, const struct fs_snapshot *before);
/* The same for the volume of a `restore --replace`. */
char *advice_after_restore(const struct rollback *r, const struct fs_snapshot *before);

#endif
