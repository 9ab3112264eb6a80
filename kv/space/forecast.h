/* forecast.h - predicts what a cluster survives and how much space it has, now or after a change.
 *
 * Health and every command that stops, adds or removes something ask this one pure function. safety_input() gathers
 * its input from the members' status. */
#ifndef QFS_KV_SPACE_FORECAST_H
#define QFS_KV_SPACE_FORECAST_H

#include "kv/space/census.h"

/* A voter with a longer backlog cannot take over in time, so it does not count towards a quorum. */
#define FORECAST_BACKLOG_MAX_MS 3000u

/* The sets and the array refer to the members of the census. */
struct forecast_input {
    struct census census;
    plan_set serving;                    /* members whose copies can be read */
    plan_set working;                    /* members without a fault, which a commit can rely on if they vote */
    uint64_t backlog_ms[RAFT_PEERS_MAX]; /* how long a member needs to store the entries that it lacks */
    plan_set cut[RAFT_PEERS_MAX];        /* the members to which its link is down */
};

/* Any parts can be combined, and a zeroed struct changes nothing. Ids that are not members are ignored. */
struct forecast_change {
    uint64_t stop[RAFT_PEERS_MAX]; /* members that are switched off */
    uint64_t leave;                /* a member that is removed */
    uint64_t promote[2];           /* learners that get a vote, including the one that joins */
    struct {
        uint64_t id; /* It is ignored if it is a member already. */
        bool witness;
        uint64_t capacity, disk_bytes;
    } join;
    struct {
        uint64_t member;
        uint64_t removed_bytes, added_bytes; /* of its capacity */
        bool loses_data;                     /* The disk is not emptied first. Any of the member's data may be on it. */
        bool ends_fault;                     /* The member's only faulty disk is given up. */
    } disk;
    const struct kv_copies *settings;
    uint64_t marked_bytes; /* of present data that joins the parity volumes */
    bool ages; /* All data becomes old enough for parity. Otherwise only the data that is coded now counts as old. */
};

/* The first of these that applies. */
enum forecast_fault {
    FORECAST_OK,         /* Every file is readable, and writes continue. */
    FORECAST_NO_QUORUM,  /* Too few voters work and keep up. */
    FORECAST_UNREADABLE, /* Some data has no reachable copy. */
    FORECAST_LOGS_FULL,  /* Too few voters have space in their logs. */
    FORECAST_TOO_FEW,    /* Too few members run for the minimum of copies. */
    FORECAST_NO_SPACE,
    FORECAST_NO_MEMORY, /* Too few voters have memory for more metadata. */
};

/* It describes the cluster once the data has moved. No data moves for a member that only stops. */
struct forecast {
    enum forecast_fault fault;
    uint64_t limiting; /* the member that causes the fault, or 0 if no single one does */
    uint64_t fullest;  /* the present storage member with the least room, or 0 */
    bool quorum, writes;
    unsigned voters, storage_members;
    unsigned stopped_voters, stopped_storage; /* those of them that the change switches off */
    unsigned copies;                          /* the target */
    unsigned weakest_copies;                  /* see budget_weakest() */
    unsigned columns;                         /* the K of old data, or 0 for copies */
    unsigned parities;                        /* its P */
    unsigned volume_parities;                 /* see budget_volume_parities() */
    bool codes_only_volumes;
    unsigned survives; /* Any so many further members can stop without a fault. */
    uint64_t bytes_by_copies[RAFT_PEERS_MAX + 1];
    uint64_t size_bytes, avail_bytes; /* see budget_df() */
    uint64_t coded_bytes;
    uint64_t coding_awaits;    /* a member that is out, and without which no further data is coded, or 0 */
    uint64_t stored_bytes;     /* on all disks together */
    uint64_t limit_bytes;      /* the most data that fits, if all is old, and all further data can be coded */
    uint64_t excess_bytes;     /* data that does not fit in `copies` copies, so that the change cannot finish */
    uint64_t too_small;        /* with an excess: the member that is most short of space */
    bool too_small_is_unknown; /* It is absent, and the leader has no report of its size. */
    uint64_t displaced_bytes;  /* data that no longer fits on the member whose disk goes */
    uint64_t unbacked_bytes;   /* of the reservations of fallocate, for which there is no space */
};

/* `change` may be NULL. */
struct forecast forecast_of(const struct forecast_input *in, const struct forecast_change *change);
/* Returns an amount of disk space with which the data fits after the change, and with which writes continue if space
 * can achieve that. The space goes to one member, or to each if `member` is 0. Returns 0 if no amount helps. */
uint64_t forecast_space_needed(const struct forecast_input *in, const struct forecast_change *change, uint64_t member);

#endif
