/* alert.h - decides when the operator gets a message: when a problem begins, worsens or ends.
 *
 * A problem that keeps returning is flapping. Its end is reported only after it has stayed away for a while, so its
 * further returns cause no messages. The state is a JSON object, which the caller keeps between checks. */
#ifndef QFS_MONITOR_ALERT_H
#define QFS_MONITOR_ALERT_H

#include "admin/monitor/problem.h"

enum {
    ALERT_FLAPPING_STARTS = 3, /* A problem is flapping when it has begun this often. */
    ALERT_QUIET_S = 3600,      /* A problem that has stayed away for this long is forgotten. */
};

/* Returns a new state from the saved text, which may be NULL, damaged or the last report of release 0.5.0. */
json_t *alert_load(const char *saved);
/* Records the result of a check at the time `now`, in seconds. Returns true if a message is due. */
bool alert_update(json_t *state, const struct problems *current, int64_t now);
/* Returns the subject of the message, for the caller to free: one line with the worst problem or warning, or "ok". */
char *alert_summary(const struct problems *current);
/* Prints the message: the verdict, a line for each problem, the problems that have ended, and the remedies. */
void alert_print(FILE *to, json_t *state, const struct problems *current);
/* Records that the message has been delivered. Until then it stays due, and no problem is forgotten. */
void alert_delivered(json_t *state, const struct problems *current);

#endif
