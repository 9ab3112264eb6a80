/* creations.h - keeps the helper's unlocked lookups away from a name that a program is creating.
 *
 * While open(2) waits for the reply to CREATE, the kernel has a negative entry for the name. Any lookup that meets this
 * entry drops it without a request, and the new file then appears as deleted. A step therefore waits for creations of
 * its name. New ones wait in their lookup until the helper has passed the cache or waits for their lock. */
#ifndef QFS_MOUNT_INOTIFY_CREATIONS_H
#define QFS_MOUNT_INOTIFY_CREATIONS_H

#include <sys/types.h>

#include "mount/inotify/plan.h"

struct creations;
struct mount;
struct request;

struct creations *creations__new(struct mount *m, void (*ready)(void *arg), void *arg);
void creations__free(struct creations *c);
/* Returns true if the helper may look the name up now. Otherwise it calls ready() later. */
bool creations__suspend(struct creations *c, const struct replay_target *target, pid_t helper);
void creations__resume(struct creations *c);
/* Takes the reply to each request of a program. Returns the list in which the request must wait, or NULL. */
struct list *creations__note_reply(struct creations *c, const struct request *r, int status);

#endif
