/* log.c - the log of a mount process. */
#include "daemon/log.h"

#include <fcntl.h>
#include <stdlib.h>
#include <syslog.h>
#include <unistd.h>

#include "io/io.h"

void mount_log_init(struct mount_log *log, enum trace_level level)
{
    log->path[0] = '\0';
    io_trace_fd(&log->trace, STDERR_FILENO, level);
}

static void write_syslog(void *point, enum trace_level level, const char *text)
{
    static const int priorities[] = {
        [TRACE_DEBUG] = LOG_DEBUG, [TRACE_INFO] = LOG_INFO, [TRACE_WARN] = LOG_WARNING, [TRACE_ERROR] = LOG_ERR};
    syslog(priorities[level], "%s: %s", (const char *)point, text);
}

void mount_log_to_syslog(struct mount_log *log, const char *point)
{
    openlog("quorumfs", LOG_PID, LOG_DAEMON);
    log->trace.line = write_syslog;
    log->trace.arg = (void *)point;
}

static int redirect_stderr(const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    if (fd < 0) return -errno;
    dup2(fd, STDERR_FILENO);
    close(fd);
    return 0;
}

int mount_log_to_file(struct mount_log *log, const char *path)
{
    int err = redirect_stderr(path);
    if (err || !realpath(path, log->path)) log->path[0] = '\0';
    return err;
}

void mount_log_reopen(struct mount_log *log)
{
    int err = log->path[0] ? redirect_stderr(log->path) : 0;
    if (err) trace_warn(&log->trace, "cannot reopen the log file %s: %s", log->path, err_text(err));
}
