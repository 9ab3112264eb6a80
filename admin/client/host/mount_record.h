/* mount_record.h - files through which other commands find running mount processes.
 *
 * A mount process can outlive its mount, because it may still have changes to send. `quorumfs down` and the shutdown
 * service use the records to wait for it, and a remount uses them to look up the options in force.
 *
 * A record is a locked pid file named MAJOR:MINOR.PID after the device of the mount, and closing.PID once the kernel
 * has released the device, or closing.kept.PID while it stays for kept pages. The lines after the pid are those of
 * mount_config_fixed(). */
#ifndef QFS_CLUSTER_MOUNT_RECORD_H
#define QFS_CLUSTER_MOUNT_RECORD_H

#include <limits.h>
#include <signal.h>
#include <sys/types.h>

#include "base/base.h"

#define MOUNT_RECORDS_SYSTEM  "/run/quorumfs-mounts" /* for the mounts of root */
#define MOUNT_RECORDS_CLUSTER "mounts"               /* in the directory of a cluster made by `up` */

struct mount_record {
    char path[PATH_MAX]; /* "" if there is no record; the functions below then do nothing */
    int fd;
};

/* Returns 0 or a negative errno. */
int mount_record_create(struct mount_record *record, const char *dir, dev_t device, struct slice options);
void mount_record_mark_closing(struct mount_record *record, bool keeps_pages);
void mount_record_remove(struct mount_record *record);
/* Closes the record and leaves it behind as lost.PID, so that `quorumfs down` reports that changes were lost. */
void mount_record_leave_loss(struct mount_record *record);

/* Returns the text of the record for a device, for the caller to free, or NULL. */
char *mount_record_read(const char *dir, dev_t device);

struct mount_server {
    dev_t device;
    pid_t pid;
    bool is_detached; /* It is no longer mounted, but may still serve open files. */
};
/* Returns a mount_server for each process that still has its device, for the caller to free. */
struct buf mount_record_list(const char *dir);
/* Finds the record of a running process that is no longer mounted. Returns false if there is none. */
bool mount_record_find_unmounted(const char *dir, char path[PATH_MAX]);
/* Returns such a process that keeps pages, or 0. */
pid_t mount_record_find_keeper(const char *dir);
/* Finds a record that mount_record_leave_loss() has left. */
bool mount_record_find_loss(const char *dir, char path[PATH_MAX]);
/* Sends a signal to every process that has a record in `dir`. */
void mount_record_signal_all(const char *dir, int signum);
bool mount_record_is_writeback(const char *path);

/* To have a write-back mount commit its changes, a command clears the modification time of the record and sends this
 * signal. The process sets the time again when nothing from before the signal is left to send. Unlike an fsync, this
 * reaches mounts that are hidden, private or in another mount namespace, and it cannot block on a frozen process. */
#define MOUNT_FLUSH_SIGNAL SIGUSR1
/* `fd` is the open record of the process. Returns 0 or a negative errno. */
int mount_record_request_flush(int fd, pid_t pid);
void mount_record_confirm_flush(const struct mount_record *record);
/* Whether the process has confirmed the request or has exited. */
bool mount_record_is_flushed(int fd);

#endif
