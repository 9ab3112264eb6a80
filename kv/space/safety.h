/* safety.h (public) - decides from the members' status what a cluster survives.
 *
 * The functions are pure. The commands and the simulator call the same ones. */
#ifndef QFS_KV_SPACE_SAFETY_H
#define QFS_KV_SPACE_SAFETY_H

#include "kv/space/forecast.h"
#include "kv/status.h"

struct safety_member {
    uint64_t id;
    uint64_t match;              /* the last entry that the leader knows it to have stored */
    const struct status *status; /* NULL if it has not replied */
    bool votes, fenced, silent;  /* according to the leader */
    bool needs_checkpoint;
};

/* Decodes what the `source` of a row says about that member. Unless it leads, that is only whether the member votes. */
struct safety_member safety_member_of(const struct status *source, const struct status_member *row);

/* It borrows the status of each member. */
struct safety_view {
    const struct status *leader; /* If it is NULL, there are no members. */
    unsigned nmembers;
    struct safety_member members[RAFT_PEERS_MAX];
};

/* `replies` are from nodes of one cluster, in any order. The leader of the highest term defines the members. */
struct safety_view safety_view_of(const struct status *const *replies, unsigned count);
/* Returns NULL if there is no such member. */
const struct safety_member *safety_member(const struct safety_view *v, uint64_t id);

enum safety_fault {
    SAFETY_SOUND,
    SAFETY_DOWN,
    SAFETY_FORKED,
    SAFETY_UNFORMED,
    SAFETY_FENCED,
    SAFETY_LEADERLESS,
    SAFETY_LOG_FULL,
    SAFETY_DISK_STALLED,
    SAFETY_COMMIT_STALLED,
};
/* Returns why a node cannot take part in its cluster. `status` is NULL if it has not replied. */
enum safety_fault safety_fault_of(const struct status *status);
/* Returns the same as a phrase, or NULL for SAFETY_SOUND. */
const char *safety_node_fault(const struct status *status);
bool safety_log_is_full(const struct status *status);
bool safety_is_catching_up(const struct status *status);
bool safety_has_faulty_disk(const struct status *status);

/* Returns true if a majority of the voters follows a leader. */
bool safety_has_majority(const struct safety_view *v);
/* Returns why operations hang in spite of that, or NULL. */
const char *safety_outage(const struct safety_view *v);
/* Returns true if the cluster completes operations. */
bool safety_has_quorum(const struct safety_view *v);
unsigned safety_working_voters(const struct safety_view *v);
/* Gathers the input of the forecast. It has no members if the leader has reported no census. */
void safety_input(const struct safety_view *v, struct forecast_input *out);
/* Returns the forecast for that input. `change` may be NULL. */
struct forecast safety_forecast(const struct safety_view *v, const struct forecast_change *change);
/* Returns zone_risk_of() for that input. */
unsigned safety_zone_risk(const struct safety_view *v, const struct forecast_change *change,
                          const uint64_t ids[RAFT_PEERS_MAX]);
/* Returns how many more members can fail while every file stays readable and writes continue. */
unsigned safety_survives(const struct safety_view *v);
/* Returns true if the voters that `change` does not stop and that have stored the entry form a majority. */
bool safety_others_have(const struct safety_view *v, const struct forecast_change *change, uint64_t index);

#endif
