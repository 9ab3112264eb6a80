/* inherited.h - reads the mappings of a thread in a notifier thread, because that can wait for this mount. */
#ifndef QFS_MOUNT_KERNEL_INHERITED_H
#define QFS_MOUNT_KERNEL_INHERITED_H

#include "mount/state.h"

struct mapped_files {
    pid_t thread;
    struct buf inodes; /* a u64 for each mapping of this mount, which is the number that stat(2) shows */
    bool is_hidden;    /* The mount may not inspect the thread. */
};

typedef void inherited_fn(struct request *r, const struct mapped_files *mapped);
typedef void mapped_files_fn(struct mount *m, const struct mapped_files *mapped);

/* Parks the request until it calls found(). If the request is cancelled meanwhile, it gets r->finish() instead. */
void mount__inherited_search(struct request *r, inherited_fn *found);
/* The same for a thread that has no request. */
void mount__inherited_examine(struct mount *m, pid_t thread, mapped_files_fn *examined);

#endif
