/* log.h - the log of a mount process: a file, stderr or syslog. */
#ifndef QFS_DAEMON_LOG_H
#define QFS_DAEMON_LOG_H

#include <limits.h>

#include "base/base.h"

struct mount_log {
    struct trace trace;
    char path[PATH_MAX]; /* absolute, or "" without a log file */
};

/* Logs to stderr until one of the next two functions is called. */
void mount_log_init(struct mount_log *log, enum trace_level level);
/* Prefixes each message with `point`, which must outlive the log. */
void mount_log_to_syslog(struct mount_log *log, const char *point);
/* Redirects stderr to the file, so that crash reports go there too. Returns 0 or a negative errno. */
int mount_log_to_file(struct mount_log *log, const char *path);
/* Opens the log file again after it was rotated. Does nothing without a log file. */
void mount_log_reopen(struct mount_log *log);

#endif
