/* sweep.h - empties the kernel's pages of a mapping (mappings.h), and holds the lock operations that depend on that.
 *
 * A sweep drops the pages, which makes the kernel write the dirty ones back. It ends when each of those writes has been
 * accepted, or is kept under a mark that stops other clients (cache/kept.h). A file has one sweep at a time. */
#ifndef QFS_MOUNT_KERNEL_SWEEP_H
#define QFS_MOUNT_KERNEL_SWEEP_H

#include "mount/request.h"

struct mapping;

enum sweep_scope {
    SWEEP_STALE = 1, /* It only catches up with other clients' changes. */
    SWEEP_ALL = 2,
};

struct sweeps {
    struct list due;
    struct list requests, calls; /* that wait */
    unsigned batches;            /* in flight */
    uint64_t serial;             /* of the latest demand */
    struct timer timer;
};

void mount__sweeps_init(struct mount *m);
void mount__sweeps_free(struct mount *m);
bool mount__sweeps_are_idle(const struct mount *m);
/* Demands a sweep that begins later. No callback runs before this returns. */
void mount__sweep(struct mount *m, struct mapping *f, enum sweep_scope scope);
/* For a file that has no descriptor left, and so no dirty page. Its sweep still sends the kept pages. */
void mount__sweep_detach(struct mount *m, struct mapping *f);

/* Whether a page write of the file that began up to this time is still in progress. */
bool mount__sweep_awaits_writes(const struct mount *m, uint64_t ino, uint64_t time);

/* These wait for the sweeps that have been demanded so far for the mappings that a file's locks protect. The first then
 * calls r->finish(), and the second sends the lock client's call. */
void mount__sweeps_await(struct request *r);
void mount__sweeps_send(struct mount *m, struct kv_call *call);
/* The callback `cancel` of the lock client. */
void mount__sweeps_cancel_call(void *mount, struct kv_call *call);

#endif
