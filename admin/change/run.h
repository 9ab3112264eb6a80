/* run.h (public) - the command line's driver for change.h: the one loop that polls the cluster, sends requests and
 * prints. */
#ifndef QFS_CHANGE_RUN_H
#define QFS_CHANGE_RUN_H

#include "admin/change/change.h"
#include "admin/client/admin.h"

/* Carries out the actions that concern this machine. `node` is that of struct change_input. */
struct change_machine {
    int (*act)(void *arg, const struct change_action *action, const struct status *node);
    void *arg;
};

/* Runs a change to its end, and returns its exit code. `machine` may be NULL if the change needs none. */
int change_run(struct admin *admin, const struct change_intent *intent, const struct change_machine *machine);

#endif
