/* repair.h - the queue through which a node gets all file data that it cannot read from its own disks.
 *
 *     submit --> WAITING --> VERIFY --> READ --> FETCH --> STORE --> result
 *                   ^        (these two are local)  |
 *                   +------- two parts -------------+
 *
 * A range that no member has whole is split where one copy changes between intact and damaged. Damage on every disk
 * therefore loses nothing, as long as each byte is intact on one.
 *
 * Each request has a cause, which is also its priority. The causes share one window, of which a cause gets what the
 * more urgent ones leave, but at least one request. No callback runs inside a call of this interface. */
#ifndef QFS_RAFT_DATA_REPAIR_H
#define QFS_RAFT_DATA_REPAIR_H

#include "raft/data/ranges.h"

#define REPAIR_WINDOW_BYTES (8u * MIB)
#define REPAIR_READS        256u /* in flight for clients */
#define REPAIR_REQUESTS     64u  /* in flight for any other cause */

enum repair_cause { REPAIR_READ, REPAIR_INSTALL, REPAIR_COMPACTION, REPAIR_REFILL, REPAIR_SCRUB, REPAIR_CAUSES };

struct repair_request {
    enum repair_cause cause;
    struct node_range range;
    uint64_t leader;   /* REPAIR_INSTALL: it is asked first, and says who the members are */
    uint64_t without;  /* a member that is not asked, or 0 */
    bool spare_leader; /* The leader is asked last. */
    bool forwards;     /* The data is not stored. */
    bool probes;   /* Only `leader` is asked, and only whether the range is deleted. It yields OBSOLETE or WAITING. */
    bool small;    /* see log_read.small */
    bool hurries;  /* The local read does not wait for a disk that stalls, because the fetch does so if it has to. */
    bool replaces; /* The local copy is not read. */
    bool corrupt;  /* The local copy is damaged, as opposed to absent. */
};

enum repair_outcome {
    REPAIR_FETCHED, /* It is followed by one of the next two, unless the request forwards. */
    REPAIR_STORED,
    REPAIR_INTACT, /* The local copy has passed its verification. Only the host gets this result. */
    REPAIR_NO_SPACE,
    REPAIR_OBSOLETE, /* A newer state has deleted the range, or assigned it to other members. */
    REPAIR_LOST,     /* Every member has denied it. */
    REPAIR_WAITING,  /* Only members that did not reply may have it. */
};

struct repair_result {
    struct repair_request part; /* the request, with the range that this result covers */
    enum repair_outcome outcome;
    const struct band_members *silent; /* for REPAIR_WAITING */
};

/* The receiver of one cause's results. Only `result` is required. */
struct repair_client {
    void *arg;
    bool (*wanted)(void *arg, struct node_range part); /* is asked before each part is read or fetched */
    void (*result)(void *arg, const struct repair_result *result);
    void (*progress)(void *arg); /* repair_load() has fallen */
};

/* One attempt to get a whole range from any peer. */
struct repair_fetch {
    struct repair_request request;
    /* `err` is 0, QE_GONE if every member has denied the range, or -ENOTCONN. It may be called at once. */
    void (*done)(struct repair_fetch *fetch, int err, struct slice bytes);
    uint32_t split; /* If it is not 0, a peer may have one of the two parts that this length divides. */
    bool obsolete;
    struct band_members silent;
};

/* The first part of a read that could not be had. */
struct repair_failure {
    struct node_range range;
    bool obsolete;
    struct band_members silent;
};

struct repair_host {
    void *arg;
    void (*fetch)(void *arg, struct repair_fetch *fetch);
    void (*result)(void *arg, const struct repair_result *result); /* gets those of all causes, before their clients */
};

struct repair_load {
    uint32_t requests, stores; /* Requests include those that wait. */
    uint64_t request_bytes, store_bytes;
};

struct repair_queue;

struct repair_queue *repair_new(struct log *log, struct clock *clock, struct repair_host host);
void repair_free(struct repair_queue *q); /* The log must be closed before the loop runs again. */
void repair_set_client(struct repair_queue *q, enum repair_cause cause, struct repair_client client);
void repair_submit(struct repair_queue *q, struct repair_request request);
/* Stores a copy of these bytes instead of fetching the range. */
void repair_supply(struct repair_queue *q, struct repair_request request, const uint8_t *bytes);
/* Completes a read that has failed locally with `err`. It does not wait until the data is stored. */
void repair_read(struct repair_queue *q, struct log_read *read, int err, bool forwards);
/* Reads a range from wherever it is, and stores nothing. If that fails, it fills in `failure`. */
void repair_gather(struct repair_queue *q, struct log_read *read, struct repair_failure *failure);
/* The cause's requests yield no further results, but count in its load until they have ended. */
void repair_cancel(struct repair_queue *q, enum repair_cause cause);
struct repair_load repair_load(const struct repair_queue *q, enum repair_cause cause);
bool repair_idle(const struct repair_queue *q, enum repair_cause cause);
/* A client with many ranges submits the next one only while this is true. */
bool repair_has_room(const struct repair_queue *q, enum repair_cause cause, uint32_t bytes);

/* ---- for clients that work in passes ---- */

struct repair_tally {
    uint64_t lost_bytes, waiting_bytes;
    struct band_members silent;
    bool no_space;
};

void repair_tally_add(struct repair_tally *tally, const struct repair_result *result);
/* These two report the silent members. */
void repair_tally_warn(const struct repair_tally *tally, const struct node_config *node);
void repair_tally_status(const struct repair_tally *tally, struct node_status *out);
/* Returns the pause before the next pass, given the previous pause or 0. */
uint64_t repair_backoff(uint64_t previous_ns, bool only_lost);

#endif
