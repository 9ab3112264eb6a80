/* gate.h - decides whether a step may displace entries that the kernel holds, and keeps programs off them meanwhile.
 *
 * The gate closes at the helper's first lookup, when the helper holds the locks of the directories. From then on a
 * program can reach an entry only by revalidating it, and the gate parks those requests. It lets the system calls
 * finish that have already passed the entry, and then searches for users. */
#ifndef QFS_MOUNT_INOTIFY_GATE_H
#define QFS_MOUNT_INOTIFY_GATE_H

#include <sys/types.h>

#include "mount/inotify/plan.h"

struct fuse_in_header;
struct gate;
struct mount;

struct gate_hooks {
    void *arg;
    /* `used` is the node id of an entry that must stay, or 0. */
    void (*decided)(void *arg, uint64_t used);
    /* Fails a parked revalidation, so that the kernel looks the name up again. */
    void (*reject)(void *arg, uint64_t unique);
};

struct gate *gate__new(struct mount *m, struct gate_hooks hooks);
void gate__free(struct gate *g);
/* A program's lookup has found the inode. */
void gate__note_lookup(struct gate *g, pid_t thread, uint64_t ino);
/* Takes each request of a program. Returns true if it has parked the request. */
bool gate__intercept(struct gate *g, const struct fuse_in_header *request);
/* Calls decided() once, and not before it returns. The step must stay valid until the gate opens. */
void gate__close(struct gate *g, const struct replay_step *step);
/* With `displaced`, the helper must still hold its locks. An open gate ignores the call. */
void gate__open(struct gate *g, bool displaced);
/* Returns true if a program has the file or directory open. */
bool gate__has_handles(struct mount *m, uint64_t id);

#endif
