/* assigner.h - has the leader cut, move, merge and delete bands at random, which tries the mechanism harder than any
 * policy would. Each band gets at least sim_options.copies holders. In a run with sim_options.placement, it only stores
 * those settings. */
#ifndef QFS_SIM_ASSIGNER_H
#define QFS_SIM_ASSIGNER_H

#include "sim/cluster.h"

struct sim_assigner {
    struct sim_cluster *cluster;
    struct prng rng;
    struct sim_event next;
    uint64_t pause_ms; /* the longest between two operations */
};

void sim_assigner_start(struct sim_assigner *a, struct sim_cluster *c); /* does nothing in a run without bands */
void sim_assigner_stop(struct sim_assigner *a);

#endif
