/* mounted_drafts.h - the drafts (draft.h) of an undelete through a mount. A draft's suffix is the id of its user. */
#ifndef QFS_BACKUP_MOUNTED_DRAFTS_H
#define QFS_BACKUP_MOUNTED_DRAFTS_H

#include "admin/backup/undelete/draft.h"

struct backup__draft_name mounted__draft_name(const char *name);
/* An append-only directory allows no rename, so a draft could not be published there. */
bool mounted__takes_drafts(int dir);
/* These take the real name in a directory, and return 0 or a negative errno. -EEXIST means that another run has the
 * draft or that name. Discarding succeeds if there is no draft, and fails with -EPERM if it is another user's. */
int mounted__draft_discard(int dir, const char *name);
/* Discards the drafts that root has lent to the user, for this name or for all if it is NULL. */
void mounted__drafts_discard_lent(int dir, const char *name);
/* The draft is the open directory `fd`. */
int mounted__draft_publish(int dir, const char *name, int fd);
int mounted__draft_abandon(int dir, const char *name, int fd);
/* Returns whether no other run has taken it. */
bool mounted__draft_is_held(int dir, const char *name, int fd);

#endif
