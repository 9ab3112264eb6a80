/* replay.h - the state that events.c and replies.c share. */
#ifndef QFS_MOUNT_INOTIFY_REPLAY_H
#define QFS_MOUNT_INOTIFY_REPLAY_H

#include "mount/inotify/creations.h"
#include "mount/inotify/gate.h"
#include "mount/inotify/helper.h"
#include "mount/inotify/queue.h"
#include "mount/state.h"

/* The mount's record of a name when the plan was made. A program that looks the name up afterwards changes it. */
struct name_record {
    struct buf key; /* of dentry.c */
    uint64_t node, lookups;
};

/* The helper and the step that it has been given (replies.c). */
struct replay {
    struct mount *m;
    void (*ready)(void *arg); /* a step has ended, or the helper waits for one */
    void *arg;
    struct helper_config config;
    bool running, stopped;
    bool failed; /* the helper could not start, which costs the next step */
    uint64_t started;
    uint64_t order_request; /* the id of the request with which it waits for an order, or 0 */
    struct timer idle;
    const struct replay_step *step; /* NULL between steps */
    const struct name_record *records;
    int result; /* of the last step: an errno, which is EAGAIN if a program has used one of its names meanwhile */
    bool raced;
    struct creations *creations;
    struct gate *gate;
    struct buf gated_lookup; /* the helper's request that has closed the gate in this step */
    uint64_t used;           /* the node id that the last step could not displace, or 0 */
    bool resolved[2];        /* the helper has looked up the target, and the destination */
    bool timed_out;          /* the cluster has not replied, so the result is ETIMEDOUT and the step can be repeated */
    int logged_error;
    struct {
        bool active;
        uint64_t unique, id, parent;
        uint64_t recorded; /* what `name` referred to when the lookup arrived */
        uint32_t opcode, type;
        struct buf name; /* of a lookup, as a key of dentry.c */
        struct kv_call call;
        struct fs_attr attr; /* of the reply */
    } fetch;                 /* of the attributes for one request */
    struct buf parked_opens; /* requests to execute the file that the step opens for writing */
    struct buf dead_helpers; /* u64 ids of the SLOT_HELPER */
    struct {
        uint64_t ino, size;  /* ino is 0 if there is no such reply */
        struct list waiters; /* requests that have found another size */
    } unapplied;             /* the reply to a SETATTR of this step */
    uint64_t stand_ins;      /* a serial number */
    uint64_t hidden_id, last_stand_in;
    char hidden_name[48];
};

static inline bool replay__is_stand_in(uint64_t id) { return id >> ALIAS_SHIFT == ALIAS_STAND_IN; }

/* Returns true if the inode is a directory whose entry in the kernel may have another parent. */
bool replay__is_elsewhere(struct mount *m, uint64_t id, uint64_t parent);
void replay__init(struct replay *r, struct mount *m, void (*ready)(void *arg), void *arg);
void replay__stop(struct replay *r);
void replay__free(struct replay *r);
/* Gives the step to the helper and returns true, or returns false and calls ready() later. The step has ended when
 * r->step is NULL. `records` has the two names of the change. */
bool replay__offer(struct replay *r, const struct replay_step *step, const struct name_record records[2]);
struct fuse_in_header;
bool replay__intercept(struct replay *r, const struct fuse_in_header *request);
bool replay__postpone(struct replay *r, struct request *request, const struct kv_reply *reply);

#endif
