/* feature_admin.h - an administrator who scrubs and upgrades members, manages tokens and observes drains. */
#ifndef QFS_SIM_FEATURE_ADMIN_H
#define QFS_SIM_FEATURE_ADMIN_H

#include "sim/workload/feature.h"
#include "sim/faults/nemesis.h"

struct sim_admin {
    struct sim_cluster *cluster;
    struct sim_nemesis *nemesis;
    struct sim_features *features;
    struct prng rng;
    struct sim_event next;
    uint64_t tokens;                            /* created so far */
    bool had_bands[SIM_SERVERS_MAX];            /* at the last look */
    unsigned old_incarnations[SIM_SERVERS_MAX]; /* the last ones at the first level; 0 before the upgrade */
};

void sim_admin_start(struct sim_admin *a, struct sim_nemesis *nemesis, struct sim_features *features);
/* Completes the upgrade. Drains and scrubs continue. Call it before the nemesis stops. */
void sim_admin_stop(struct sim_admin *a);
/* Checks and counts the results once the cluster has healed. */
void sim_admin_check(struct sim_admin *a);

#endif
