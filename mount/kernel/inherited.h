/* inherited.h - reads the mappings of a request's caller in a notifier thread, because that can wait for this mount. */
#ifndef QFS_MOUNT_KERNEL_INHERITED_H
#define QFS_MOUNT_KERNEL_INHERITED_H

#include "mount/state.h"

/* `inodes` has a u64 for each mapping of this mount, which is the number that stat(2) shows. */
typedef void inherited_fn(struct request *r, struct slice inodes);

/* Parks the request until it calls found(). If the request is cancelled meanwhile, it gets r->finish() instead. */
void mount__inherited_search(struct request *r, inherited_fn *found);

#endif
