/* upgrade.h - replaces the mount process when `quorumfs mount --upgrade` asks for that. */
#ifndef QFS_DAEMON_UPGRADE_H
#define QFS_DAEMON_UPGRADE_H

#include <sys/stat.h>

#include "daemon/succession.h"

struct mount_upgrade {
    struct clock *clock;
    struct mount *mount;
    const struct succession *succession;
    const struct trace *trace;
    const char *point;
    int pidfile_fd;             /* or -1 */
    void (*stepped)(void *arg); /* mount_paused() may have changed */
    void *arg;

    /* The rest is private and starts as zeros. */
    bool running, signals_blocked;
    struct timer timer;
    uint64_t deadline;
    pid_t checker; /* the new program, while it is being tested */
    int checker_output;
    struct stat program;
};

/* Starts an upgrade if one has been requested. If it succeeds, the process is replaced from within the event loop. */
void mount_upgrade_poll(struct mount_upgrade *u);
/* Abandons the upgrade, if one is running. */
void mount_upgrade_stop(struct mount_upgrade *u);

#endif
