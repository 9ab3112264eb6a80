/* proc.h - reads the files of /proc/PID. Only this folder may include it. */
#ifndef QFS_MOUNT_CALLER_PROC_H
#define QFS_MOUNT_CALLER_PROC_H

#include <stdio.h>

#include "mount/proc_status.h"

#define PROC_PATH_BYTES 48

static inline const char *proc_path(char path[PROC_PATH_BYTES], pid_t thread, const char *file)
{
    snprintf(path, PROC_PATH_BYTES, "/proc/%d/%s", (int)thread, file);
    return path;
}

/* Reads the start of /proc/TID/NAME. Returns the number of bytes, or a negative errno. */
ssize_t proc_read(pid_t tid, const char *name, void *out, size_t size);

#endif
