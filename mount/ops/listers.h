/* listers.h - recognizes the threads that examine the files which they list, as ls -l and du do. Pure; private to
 * mount/.
 *
 * Only they get attributes with a listing. For plain ls and find -name, the leases and kernel inodes would be wasted.
 * With write-back, rm -r gets none either, because the removal of a lent name costs more requests than its lookup
 * (loans.h). In the default mode, every removal causes those requests. */
#ifndef QFS_MOUNT_OPS_LISTERS_H
#define QFS_MOUNT_OPS_LISTERS_H

#include <sys/types.h>

#include "base/base.h"

#define LISTERS_MAX      64u
#define LISTER_LOOKUPS   8u
#define LISTER_MEMORY_NS NS_PER_S

struct listers {
    struct lister {
        pid_t thread;
        unsigned lookups;
        uint64_t dir; /* that it listed last */
        uint64_t active_at;
    } slots[LISTERS_MAX];
};

void listers__listed(struct listers *all, pid_t thread, uint64_t dir, uint64_t now);
void listers__found_file(struct listers *all, pid_t thread, uint64_t dir, uint64_t now);
void listers__removed_file(struct listers *all, pid_t thread);
bool listers__examines(const struct listers *all, pid_t thread, uint64_t now);

#endif
