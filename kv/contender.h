/* contender.h (public) - decides when one machine runs the service of a volume (laws 14 and 15). It is pure: the caller
 * says what the machine is doing, and gets what it should do. daemon/service/contend.c carries that out, and so does
 * the simulator.
 *
 *     wait -> mount -> claim -> run -> stop or kill -> unmount -> pause -> wait
 *
 * The volume's lock protects the files. Two rules keep the processes and the address on one machine as well:
 *
 * - The leader promises not to evict the mount for some time. The service answers only until shortly before the last
 *   promise ends, and is frozen from then on. It thaws with the next promise, and is killed if the volume is lost.
 * - A mount can also end before its promise, as after `umount -l`. A machine therefore reports itself as active before
 *   it starts anything, and its successor waits until that report is withdrawn or all promises have run out.
 *
 * A machine takes the service only if it matches the description, has a link for the addresses and is not drained. One
 * that already runs it leaves for a dead link, a failing check or a drain, but only if another machine is able.
 *
 * A cluster may be unable to describe the service: the identity is confined, or the path is wrong. The mount then
 * waits for the volume, as its only guard. */
#ifndef QFS_KV_CONTENDER_H
#define QFS_KV_CONTENDER_H

#include "kv/proto/service.h"

#define CONTENDER_STEP_NS (100 * NS_PER_MS) /* between two calls of contender_step() */
#define CONTENDER_TTL_MS  30000U            /* of its session; a dead machine counts as waiting for this long */

/* ENDED and FAILED last until the plan has had the remains removed. The state is NONE only after that. */
enum contender_mount { CONTENDER_NO_MOUNT, CONTENDER_MOUNTING, CONTENDER_MOUNTED, CONTENDER_MOUNT_ENDED };
enum contender_units { CONTENDER_NO_UNITS, CONTENDER_STARTING, CONTENDER_RUNNING, CONTENDER_PAUSED, CONTENDER_FAILED };

struct contender_machine {
    enum contender_mount mount;
    enum contender_units units;
    struct kv_service_description description; /* It is empty until it is known. */
    /* These texts are NULL if they do not apply. */
    const char *cause;     /* of a failure of the units */
    const char *dead_link; /* says which address has no link */
    const char *warning;   /* about a unit that cannot move the service */
    const char *outside;   /* a local file that the service has written */
    enum { CONTENDER_NO_VERDICT, CONTENDER_CHECK_PASSED, CONTENDER_CHECK_FAILED } verdict; /* since the last step */
    bool is_deactivating;    /* systemd stops a unit of its own accord, as at the start of a shutdown. */
    bool cannot_stay_frozen; /* The kernel cannot freeze the units, or something waits for their end. */
    bool must_exit;
};

struct contender_plan {
    bool has_mount;
    enum { CONTENDER_STOP, CONTENDER_RUN, CONTENDER_KILL } units;
    /* The processes and the address must be gone or frozen by this time, even if the caller hangs. With 0, they must be
     * so now. */
    uint64_t answers_until;
    bool may_check; /* A check counts only if this was set while it ran. */
    bool is_done;   /* after `must_exit` */
};

/* The strings must outlive the contender. */
struct contender_config {
    struct clock *clock;
    struct kv_client *client;
    uint64_t machine;
    const char *name, *path, *host;
    const char *mount_name; /* under which the cluster shows this machine's mount */
    bool has_check;
    bool yields;        /* The others go first, because this machine has just left. */
    uint64_t inherited; /* `answers_until` of a previous process whose units still run, or 0 */
    void (*log)(void *arg, const char *text);
    void *arg;
};

/* The failures of one unit that systemd restarts. It starts as zeros. */
struct contender_strikes {
    uint64_t failures, strikes, failed_at;
};
/* Takes the number of all its failures so far, and returns whether they should move the service. */
bool contender_keeps_failing(struct contender_strikes *s, uint64_t failures, uint64_t now);

struct contender *contender_new(const struct contender_config *config);
void contender_free(struct contender *c);
struct contender_plan contender_step(struct contender *c, const struct contender_machine *machine);

#endif
