/* group_probe.h - tells whether a signal was sent to a whole process group, which kill(2) does not reveal.
 *
 * A probe is an idle child in that group. It blocks all signals, so those of the group stay pending. Linux signals
 * the newest member of a group first, so the probe has a signal before an older member can react to it. */
#ifndef QFS_UTIL_GROUP_PROBE_H
#define QFS_UTIL_GROUP_PROBE_H

#include <stdbool.h>
#include <sys/types.h>

/* It starts as zeros. */
struct group_probe {
    pid_t pid, group; /* `pid` is 0 if there is none */
};

/* All signals must be blocked. The child is hidden from waitpid(-1), and dies with its parent. */
void group_probe_start(struct group_probe *p, pid_t group);
void group_probe_stop(struct group_probe *p);
/* Returns true if the group has had this signal since the last such answer. Without a probe it returns false. */
bool group_probe_saw(struct group_probe *p, int signal_number);

#endif
