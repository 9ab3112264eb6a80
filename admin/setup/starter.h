/* starter.h - starts a node as a background process. Its data is in DIR/nID, and its output goes to DIR/log/nID.log. */
#ifndef QFS_SETUP_STARTER_H
#define QFS_SETUP_STARTER_H

#include "admin/client/host/machine.h"

struct starter {
    const char *dir;
    uint64_t id;
    const char *listen;
    const char *members;                                        /* for --cluster, or with `joins` for --join */
    bool joins, forms;                                          /* `forms` adds --new */
    const char *advertise, *identity, *ca, *http, *member_file; /* each may be NULL */
    const struct machine_stores *stores;                        /* may be NULL */
    bool witness;

    bool started, exited; /* the process of this starter, as opposed to one that ran before */
    off_t log_start;      /* where its output begins */
};

struct machine_path starter_data(const char *dir, uint64_t id);
struct machine_path starter_log(const char *dir, uint64_t id);
/* The pid file that a running node keeps locked. */
struct machine_path starter_lock(const char *dir, uint64_t id);

/* Starts the node unless it is running. Call it in every round of a wait that runs `loop`, because a node that was just
 * killed may still hold its lock. If the process that it started has exited, it prints that process's last messages
 * and fails. `s` must stay valid for as long as the loop runs. Returns an exit code. */
int starter_poll(struct io_loop *loop, struct starter *s);

#endif
