/* restarts.h - the exceptions to law 8. Each needs evidence from the disks, and explains only certain problems. */
#ifndef QFS_TESTS_SIM_LAWS_RESTARTS_H
#define QFS_TESTS_SIM_LAWS_RESTARTS_H

#include "tests/sim/laws/laws.h"

/* The cluster and its disks before the restarts. */
struct laws_before {
    struct problems problems;
    uint64_t expired, snapshot_bytes;
    unsigned copies_on_small;
    uint8_t droppers[LAWS_FILES_MAX]; /* For a file that no serving member has, one bit for each that has dropped it. */
    struct {
        uint64_t avail, checkpoint;
        unsigned damaged_copies;
        bool has_file[LAWS_FILES_MAX];
        bool lists_released_store, met_quota;
    } machines[SIM_SERVERS_MAX];
};

/* A problem that has begun or ended. */
struct laws_difference {
    const struct laws_before *before;
    const struct problems *now;
    const struct problem *problem;
    bool begun;
};

/* Fills in everything except the problems. */
void laws_note_before(struct laws *w, struct laws_before *out);
/* Returns the exception that explains the difference, or LAWS_EXCEPTION_COUNT. It does not record its use. */
enum laws_exception laws_explain(struct laws *w, const struct laws_difference *d);
bool laws_lists_problem(const struct problems *list, const struct problem *p);

#endif
