/* swarm.h - a run drawn from a seed: a cluster, a workload of key/value and filesystem operations, a set of faults. They
 * run against each other for a while of virtual time (safety: check_log.h watches), then all faults end and the cluster
 * has to come back within a bound (liveness): every operation answered, all servers alike and voting. check_history.h
 * judges at the end. */
#ifndef QFS_TESTS_SIM_SWARM_H
#define QFS_TESTS_SIM_SWARM_H

#include "sim/check/linear.h"
#include "sim/faults/nemesis.h"

struct sim_swarm {
    struct sim_options cluster;
    struct sim_load_options load;
    sim_fault_set faults;
    struct sim_features features; /* only sim_swarm_run() uses them */
    bool stores; /* sim_swarm_run() gives the servers stores, which have faults of their own */
    uint64_t run_ms, pause_ms, quiet_ms; /* quiet: before the first fault */
};

/* What happened in some runs. */
struct sim_sums {
    uint64_t runs, operations, entries, terms, crashes, snapshots, repairs, relayed_bytes, virtual_ms, steps;
    uint64_t thin_entries;
    uint64_t confirmations, drops, trims; /* of bands, as checked against the disks */
    uint64_t features[SIM_FEATURES]; /* see enum sim_feature */
    struct sim_linear_sums linear;
    struct sim_fault_counts faults;
};

/* only: NULL, or the set of faults that the run has, all of them, instead of a drawn one. also: faults that it has in any
 * case. */
void sim_swarm_draw(uint64_t seed, const sim_fault_set *only, sim_fault_set also, struct sim_swarm *out);
/* Gives the run bands. A quarter of the seeds have them anyway. */
void sim_swarm_add_bands(struct sim_swarm *w);
/* Runs it, or ends in sim_fail(). Adds to *sums. */
void sim_swarm_run(const struct sim_swarm *w, struct sim_sums *sums);
/* The end of a run: no more faults, so all has to come back. */
void sim_swarm_heal(struct sim_cluster *c, struct sim_load *l);

/* Adds a finished run to *sums. */
void sim_sums_add(struct sim_cluster *c, struct sim_load *load, const struct sim_nemesis *m, struct sim_sums *sums);
/* Kinds of faults that never happened in all these runs. */
sim_fault_set sim_sums_missing(const struct sim_sums *s);

#endif
