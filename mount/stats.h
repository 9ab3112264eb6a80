/* stats.h - counts and times FUSE requests, and reports them together with the state of the cache. */
#ifndef QFS_MOUNT_STATS_H
#define QFS_MOUNT_STATS_H

#include <stdint.h>

#include "mount/refusals.h"

#define MOUNT_OPCODES 64u

struct operation_stats {
    uint64_t count, total_ns, max_ns;
};

struct mount_stats {
    uint64_t checks, failed_checks; /* kernel/checks.h */
    uint64_t timer_waits;           /* requests that a timeout has released */
    uint64_t started;
    uint64_t requests;                                /* of all kinds */
    struct operation_stats operations[MOUNT_OPCODES]; /* by FUSE opcode */
    struct refusals refusals;                         /* for lack of space or quota */
    struct mount_activity *activity;                  /* NULL unless `quorumfs top` is watching */
};

struct request_timing {
    struct operation_stats *operation; /* NULL: not counted */
    uint64_t started;
    uint64_t node;
    uint32_t thread, uid;
    uint64_t bytes; /* that the reply has reported */
};

struct mount;
struct request;
/* Call it while the request is still in the mount's input buffer. */
void mount__stats_begin(struct request *r);
void mount__stats_end(const struct request *r);
/* Answers a GETXATTR of MOUNT_STATS_XATTR. */
void mount__stats_reply(struct request *r);

#endif
