/* recover.h - rewrites the data directories of stopped members after a majority of the voters is lost. */
#ifndef QFS_RECOVER_RECOVER_H
#define QFS_RECOVER_RECOVER_H

#include "admin/client/host/machine.h"
#include "admin/recover/recover_data.h"

struct recovery {
    const char *dirs[RAFT_PEERS_MAX];
    unsigned ndirs;
    struct band_members elsewhere; /* survivors whose directories were not given */
    const char *address, *rejoin, *copy_to;
    struct machine machine; /* supplies the address if none was given */
    bool newest;            /* Keep all entries, even if their file data is missing. */
    bool yes;
    struct survivors all;
    struct raft_members members; /* of the new cluster; the voter is first */
    uint64_t cluster;            /* its id */
    struct survivor *chosen;     /* the directory that it continues */
};

struct survivor *recover_best(struct survivors *all);
/* Returns the best directory, or NULL after it has printed why none can be used. */
struct survivor *recover_choose(struct survivors *all);
/* Builds the state of d->target, which is its last complete one unless `newest` is set, and makes the other directories
 * its sources. Returns an exit code. */
int recover_prepare(struct recover_data *d, bool newest);
/* Prints which later entries damage has cost that state, and returns whether there are any. */
bool recover_show_dropped(const struct survivor *best);
/* Makes the best of the opened directories a new cluster with the id r->cluster. Returns an exit code. */
int recover_continue(struct recovery *r);
/* `rejoin` is the parsed form of r->rejoin, if that is set. Returns an exit code. */
int recover_run(struct recovery *r, const struct cluster *rejoin);

#endif
