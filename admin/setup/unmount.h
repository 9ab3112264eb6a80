/* unmount.h - removes a machine's mount, unless programs use it. */
#ifndef QFS_SETUP_UNMOUNT_H
#define QFS_SETUP_UNMOUNT_H

#include "admin/client/host/machine.h"

/* Returns an exit code once the mount has stored its changes. One that is in use or keeps pages stays. */
int unmount_if_unused(const struct machine *m);
/* Refuses as that function would, as far as this is known without unmounting. */
int unmount_check(const struct machine *m);
/* These two also cover the further mounts of the machine's directory, which need its identity. */
int unmount_all_if_unused(const struct machine *m);
int unmount_check_all(const struct machine *m);
#define UNMOUNT_ANY_SERVER (-1)
/* Refuses if this mount process was unmounted lazily, and programs still use it. */
int unmount_check_detached(const struct machine *m, pid_t server);

#endif
