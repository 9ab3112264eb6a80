/* processors.h - how many processors this process may use, and how it leaves them to others. */
#ifndef QFS_UTIL_PROCESSORS_H
#define QFS_UTIL_PROCESSORS_H

#include <stdint.h>

/* Counts those of its affinity mask, or fewer if a control group has a lower quota. The result is at least 1. */
uint32_t processors_usable(void);

/* Adds to the nice value of the calling thread, which later threads and children inherit. */
void processors_be_nicer(int increment);
/* With autogroups (sched(7)), a nice value counts only within its session. If this process leads a session, that gets
 * the same value. The kernel may refuse, because it limits how often users do so. */
void processors_renice_session(void);

#endif
