/* program.h - recognizes the few programs that the mount treats differently, by their names. */
#ifndef QFS_MOUNT_CALLER_PROGRAM_H
#define QFS_MOUNT_CALLER_PROGRAM_H

#include <stdbool.h>
#include <sys/types.h>

/* Whether the program exists to change a file's attributes, or to copy them to another file or an archive. */
bool program__passes_attributes_on(pid_t thread);
bool program__is_shell(pid_t thread);
bool program__is_umount(pid_t thread);
/* Whether it is ls(1) without an option that shows security labels. */
bool program__is_ls_without_labels(pid_t thread);

#endif
