/* unmount.h - removes a machine's mount for a change of its settings, unless programs use it. */
#ifndef QFS_SETUP_UNMOUNT_H
#define QFS_SETUP_UNMOUNT_H

#include "admin/client/host/machine.h"

/* Returns an exit code once the mount has stored its changes. A mount that is in use keeps running. */
int unmount_if_unused(const struct machine *m);

#endif
