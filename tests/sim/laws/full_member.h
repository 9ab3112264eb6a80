/* full_member.h - law 7: `recover` from one member that is assigned all data gives the tree of some earlier moment,
 * with every file readable. */
#ifndef QFS_TESTS_SIM_LAWS_FULL_MEMBER_H
#define QFS_TESTS_SIM_LAWS_FULL_MEMBER_H

#include "raft/data/ranges.h"
#include "sim/cluster.h"

struct laws_recovery {
    uint64_t index, omitted_entries;
    uint64_t intact_bytes, unreadable_bytes;
    bool assigned_all;
    bool has_whole_snapshot; /* All files of some scheduled snapshot are readable. */
};

/* Runs `recover` on what a power cut would leave of the server's disks, and compares all file data of
 * that state with what the clients wrote. The server keeps running. */
struct laws_recovery laws_try_recovery(const struct sim_server *s);
/* The same, but of a mixed band it compares only these ranges. */
struct laws_recovery laws_try_recovery_of(const struct sim_server *s, const struct ranges *documents);
/* Returns whether the state after this entry assigns all its data to the server. */
bool laws_was_assigned_all(const struct sim_server *s, uint64_t index);

#endif
