/* check.h - exact checks of a history of completed operations on one object. They are pure and take O(n log n) time.
 * Each may reorder the history, and returns false after describing a violation in *failure. */
#ifndef QFS_VERIFY_CHECK_H
#define QFS_VERIFY_CHECK_H

#include "admin/verify/verify.h"

struct history {
    struct verify_event *v;
    size_t n;
};

/* Linearizability of a register. No value is written twice, and the history includes the initial write. */
bool verify__check_register(struct history history, struct verify_failure *failure);
/* Linearizability of a counter that starts at 0. A write is the increment that produced its value. A read returns
 * the counter, or a bound on it. */
bool verify__check_counter(struct history history, struct verify_failure *failure);
/* Mutual exclusion: a write overlaps no other event. */
bool verify__check_exclusion(struct history history, struct verify_failure *failure);
/* Removes and counts the torn reads. A torn read is a violation if `atomic` is set or if it overlaps no write. */
bool verify__check_torn(struct history *history, bool atomic, uint64_t *count, struct verify_failure *failure);
/* Sets the reason, adds the events that are not NULL to the counterexample, and returns false. */
bool verify__violation(struct verify_failure *failure, const char *reason, const struct verify_event *a,
                       const struct verify_event *b);

#endif
