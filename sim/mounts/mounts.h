/* mounts.h - simulated runs of several caching mounts and key/value clients that share a few files.
 *
 * A run adds to the cluster, workload and faults of a swarm. Mounts also crash, pause, lose their connections and
 * cancel calls. Afterwards the run checks progress, the rules of write-back, and linearizability. */
#ifndef QFS_SIM_MOUNTS_H
#define QFS_SIM_MOUNTS_H

#include "sim/swarm.h"

/* From SIM_FEATURE_SEEDS on, the multiples of this number run at the format level of the previous release. */
#define SIM_EARLIER_LEVEL_EVERY 5U

/* From this seed on, the runs in a volume also use its entries and sessions (kv/proto/entries.h). */
#define SIM_ENTRY_SEEDS 300000U

/* From this seed on, in the multiples of SIM_WATCHED_EVERY one mount works, and the others look from time to time. */
#define SIM_WATCHED_SEEDS 400000U
#define SIM_WATCHED_EVERY 3U

/* From this seed on, the runs that follow such a multiple mostly walk paths, and change the permissions of directories.
 * Their mounts are upgraded. Without faults, they
 * also model the locks of directories, and fail if only a timer ends a call's wait for lent names. */
#define SIM_WALK_SEEDS 600000U

/* From this seed on, in the runs that are neither watched nor walked, the mounts write back only in a volume with that
 * option (border.c). */
#define SIM_BORDER_SEEDS 900000U

/* What happened in some runs. */
struct sim_mount_sums {
    uint64_t calls, hits, kernel_hits, local_changes, recalls, conflicts;
    uint64_t local_bytes, follower_bytes, fallbacks; /* of reads from the nearest node */
    uint64_t staged_bytes, stage_fallbacks;          /* of changes that went through a mount's own node */
    uint64_t fetched_pages, confirmed_pages, short_listings, merged_writes;
    uint64_t crashes, pauses, partitions, cancellations;
    uint64_t lost_changes, reported_losses, rescued_files;
    uint64_t late_changes, late_in_new_session;
    uint64_t injured_watchers;
    uint64_t passage_hits, injured_passers, upgrades, displacements;
    uint64_t expiries, stale_under_lock;
    uint64_t options_turned_off, spared_calls;
    uint64_t entry_wakes, expired_sessions;
};

/* Adds to both sums, or ends in sim_fail(). */
void sim_mounts_run(const struct sim_swarm *swarm, struct sim_sums *sums, struct sim_mount_sums *mount_sums);

#endif
