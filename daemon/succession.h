/* succession.h - what a mount process tells the process that will take over from it (mount/restart.h).
 *
 * A successor gets the original command line after one of the three words below. Relative paths and the members of the
 * cluster may mean something else by then, so their values come from the environment and from the ledger. */
#ifndef QFS_DAEMON_SUCCESSION_H
#define QFS_DAEMON_SUCCESSION_H

#include "daemon/process.h"
#include "mount/restart.h"

#define SUCCESSION_RESTARTED "--restarted"
#define SUCCESSION_UPGRADED  "--upgraded"
#define SUCCESSION_CHECK     "--check-upgrade" /* only print SUCCESSION_READY if a takeover would work */
#define SUCCESSION_READY     "ready to take over\n"

struct succession {
    const char *word; /* the one that this process was started with, or NULL */
    char **argv;      /* for a successor; see succession_argv() */
    int ledger_fd;
    struct mount_ledger *ledger;
};

/* Copies the arguments, before parsing changes them. If argv[1] is one of the words, it is removed. */
void succession_init(struct succession *s, int *argc, char **argv);
void succession_free(struct succession *s);
char **succession_argv(const struct succession *s, const char *word);

/* In the first process: creates the ledger and fills the environment. `log` is absolute or empty. */
void succession_begin(struct succession *s, const struct mount_args *args, const struct cluster *cluster,
                      const char *log);
/* In a successor: completes the parsed arguments and the cluster. Returns an exit code after printing any error. */
int succession_resume(struct succession *s, struct mount_args *args, struct cluster *cluster);
/* Counts a restart after a crash. Returns false after logging why the mount ends instead. */
bool succession_admit_restart(const struct succession *s, const struct trace *trace);
void succession_note_members(struct mount_ledger *ledger, const struct cluster *cluster);
/* The path through which the first process was started. */
const char *succession_program(void);

/* Whether the process took over the mount at `point` after a crash. */
bool succession_is_restarted(pid_t pid, const char *point);

#endif
