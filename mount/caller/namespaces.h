/* namespaces.h - finds the names that lead to other filesystems, in the mount namespaces of all visible processes. */
#ifndef QFS_MOUNT_CALLER_NAMESPACES_H
#define QFS_MOUNT_CALLER_NAMESPACES_H

#include <sys/types.h>

#include "base/base.h"

enum nesting {
    NESTING_NONE,
    NESTING_ABOVE, /* A filesystem is mounted somewhere below the name. */
    NESTING_AT,    /* The name is a mount point in at least one namespace. */
};

/* It covers only as much of a name as the ledger keeps of the request that is being dispatched. */
uint64_t nesting__hash(struct slice name);
/* Returns the highest nesting of the names with this hash in any directory of the device. The result can be a second
 * old. */
enum nesting nesting__of(dev_t device, uint64_t name_hash);

#endif
