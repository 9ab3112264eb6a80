/* launch.h - the processes that start workers elsewhere: one ssh for each of --hosts, and the --launcher.
 *
 * They last for a whole chain, while each job of the chain has its own event loop. They are therefore polled. */
#ifndef QFS_MR_COORDINATOR_LAUNCH_H
#define QFS_MR_COORDINATOR_LAUNCH_H

#include "base/base.h"
#include "mr/settings.h"

#define MR_CPUS_PREFIX "quorumfs mr: CPUs: "

struct launch;

struct launch_job {
    const char *directory;          /* of the job or chain; NULL: the host only prints its number of CPUs */
    const char *workdir, *identity; /* may be NULL */
    const char *input;              /* a file that every machine needs; may be NULL */
};

typedef void launch_warn_fn(void *arg, const char *text);

/* Returns NULL if the settings name no host and no launcher. It borrows the settings and starts nothing. */
struct launch *mr__launch_new(const struct mr_settings *settings);

/* Makes the job's key (mr/key.h) if the settings ask for one, and uses it until the launch ends. The key is also stored
 * in `epoch_directory` if there is a launcher, or if the job is `open_to_others` that were started by hand. `l` may be
 * NULL. Returns 0, or a negative error and `why`. */
int mr__launch_secure(struct launch *l, const char *scratch, const char *epoch_directory, bool open_to_others,
                      struct buf *why);

/* Starts the processes, unless an earlier call did. */
void mr__launch_start(struct launch *l, const struct launch_job *job);

/* `l` may be NULL. */
bool mr__launch_started(const struct launch *l);

/* Reports each new problem once, without blocking. Returns false if no further worker can be expected. */
bool mr__launch_poll(struct launch *l, launch_warn_fn *warn, void *arg);

/* Ends the processes and frees `l`, which may be NULL. After a job that succeeded, it reports the remaining problems to
 * stderr, including the hosts that never replied. */
void mr__launch_end(struct launch *l, bool succeeded);

/* Sets the slots of each host that has none to its number of CPUs, unless the host fails to reply within seconds. */
void mr__launch_count_cpus(struct mr_host *hosts, size_t n);

/* ---- launch_command.c ---- */

/* Each returns an argument vector, which the caller frees with one free(). */
char **mr__command_for_host(const struct mr_host *host, unsigned name, const struct launch_job *job);
char **mr__command_for_launcher(const char *launcher, const struct launch_job *job);

#endif
