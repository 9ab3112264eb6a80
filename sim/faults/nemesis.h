/* nemesis.h - what goes wrong in a run: faults of the kinds that the seed chose (faults.h), at random moments, for
 * random whiles.
 *
 * A budget keeps it repairable: lost disks, and disks that may hold damage, are at most as many at a time as leave a
 * majority of voters without; where members change, in each configuration that a server knows. A server that ends itself,
 * or does not start, because of its disk is started again as a supervisor would; where it says that its directory has to be
 * emptied, that is done.
 *
 * Left out: a start from a disk whose last durable write to a file was stale or misdirected (sim_disk_lies()). Such a disk is
 * emptied first, which no operator would know to do. It may look just as if the write had never been asked for, so the server
 * breaks a promise without knowing: no Raft is safe against that in general. What can be mended is `last_write_lost` in
 * test_sim_damage.c. */
#ifndef QFS_TESTS_SIM_NEMESIS_H
#define QFS_TESTS_SIM_NEMESIS_H

#include "sim/faults/faults.h"
#include "sim/workload/workload.h"

struct sim_nemesis;

struct sim_nemesis *sim_nemesis_new(struct sim_cluster *c, struct sim_load *l, sim_fault_set kinds, uint64_t pause_ms);
/* No more faults, and all that can be repaired is: servers run, ways are open, disks are quick and have space. What
 * damage there is on disks stays there. */
void sim_nemesis_stop(struct sim_nemesis *m);
/* How often each kind has happened so far; the weather's faults, too. Adds to *out. */
void sim_nemesis_count(const struct sim_nemesis *m, struct sim_fault_counts *out);
void sim_nemesis_free(struct sim_nemesis *m);

#endif
