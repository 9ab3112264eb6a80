/* owner.h - a process as others can know it: whether it is dead, and a place where tests end or freeze it. */
#ifndef QFS_MR_OWNER_H
#define QFS_MR_OWNER_H

#include "base/base.h"

/* "BOOT-NAMESPACE PID START", of this process. free() it. */
char *mr__owner_text(void);
/* True only if it is certain: a process of this very boot and pid namespace that is gone. NULL and nonsense: false. */
bool mr__owner_dead(const char *text);
/* Likewise, true only if it is certain. */
bool mr__owner_alive(const char *text);

/* The coordinator and workers call this before each step that others can see the effect of. It does nothing in the
 * product. Tests replace it with the failpoint in tests/failpoint/step_point.c. */
void mr__step_point(const char *who);
/* Returns how long a job may be brief (jobdir.h). That file replaces it too. */
uint64_t mr__brief_ns(void);

#endif
