/* stores.h - the directories on further disks that `init` and `join` give to a machine's node. Nothing here deletes
 * data. Private to the set-up; the functions print their errors and return an exit code. */
#ifndef QFS_SETUP_STORES_H
#define QFS_SETUP_STORES_H

#include "admin/setup/settings.h"

/* Returns the position of the store that --store PATH has set up, or -1. */
int stores_find(const struct machine_stores *stores, const char *path);
void stores_drop(struct machine_stores *stores, const char *path);
/* Refuses a path that cannot become a further store of the machine. */
int stores_check_new(const char *command, const struct machine *m, const char *path);
/* Checks the stores of the request, creates their directories, and adds those that `m` lacks to it. */
int stores_choose(struct setup *s, struct machine *m);
/* Readies the stores that `m` has and `before` lacks for the node. `before` may be NULL. */
int stores_prepare(struct machine *m, const struct machine *before);
/* Adds and removes the stores of a repeated command, and restarts a member's node if they have changed. */
int stores_correct(struct setup *s);

#endif
