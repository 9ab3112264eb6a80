/* mount_caller.h - finds out whether the user of mount(8) asked for suid or dev.
 *
 * A helper cannot tell from its own arguments. mount(8) removes both words because they are its defaults, and
 * mount.fuse3 adds both. The request is therefore read where the user wrote it: on the command line of the calling
 * mount(8), and in the table entry that this command line selects. In case of doubt nothing counts as requested. */
#ifndef QFS_CLI_MOUNT_CALLER_H
#define QFS_CLI_MOUNT_CALLER_H

#include "cli/mount/mount_options.h"

/* Returns false, and leaves `out` unchanged, unless a mount(8) run by root started this process. A nosuid or nodev that
 * cancels the request is not considered, because mount(8) does pass those on. Resets the state of getopt(3). */
bool mount_caller_request(const char *source, const char *target, bool remount, struct mount_privileges *out);

#endif
