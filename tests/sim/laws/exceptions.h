/* exceptions.h - the cases that a law excuses. Each has a ceiling on its use in random runs, and a story. */
#ifndef QFS_TESTS_SIM_LAWS_EXCEPTIONS_H
#define QFS_TESTS_SIM_LAWS_EXCEPTIONS_H

#include <stdbool.h>

/* X(NAME, the most runs in a thousand that may use it, text) */
#define LAWS_EXCEPTIONS(X)                                                                                             \
    X(UNNOTICED_DAMAGE, 5, "law 2: a removal relies on an absent copy whose damage no scrub has found")                \
    X(REBUILT_COPY, 5,                                                                                                 \
      "law 2: a removal costs a copy that a rebuilding member has fetched, and that was never counted")                \
    X(FORMER_CLUSTER, 5, "laws 3 and 6: all data disks of a member belong to a former cluster")                        \
    X(NO_ROUTE, 5, "law 5: no link leads to the only copy")                                                            \
    X(DAMAGED_SNAPSHOT, 5, "law 6: a disk or member stays, because it was the last to hold lost data of a snapshot")   \
    X(STATE_GIVEN_UP, 100, "law 7: a member has given up its last complete state, and says so")                        \
    X(RELEASED_STORE, 10, "law 6: the configuration still lists a data disk that was emptied and released")

enum laws_exception {
#define X(name, ceiling, text) EXCEPT_##name,
    LAWS_EXCEPTIONS(X)
#undef X
        LAWS_EXCEPTION_COUNT
};

struct laws;

/* Returns `applies`, and records it in the run. */
bool laws_excuse(struct laws *w, enum laws_exception which, bool applies);
/* Returns the text of an exception that more of that many runs have used than its ceiling allows, or NULL. */
const char *laws_overused_exception(unsigned runs);
const char *laws_unused_exception(void); /* or NULL */
/* Prints how many runs have used each exception, and counts from zero again. */
void laws_print_exceptions(void);

#endif
