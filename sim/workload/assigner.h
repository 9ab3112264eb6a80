/* assigner.h - has the leader cut, move, merge and delete bands at random, which tries the mechanism harder than any
 * policy would. Each band gets at least sim_options.copies holders, or as many equivalent copies if it is coded, which
 * placement.parity permits. In a run with placement.copies, it only stores the settings. */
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
