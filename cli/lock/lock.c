/* lock.c - `quorumfs lock`: runs a command under a flock(2) lock, for as long as the mount guarantees that lock. It
 * uses only the mount, so it needs no identity. */
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/client/mount_table.h"
#include "cli/lock/watchdog.h"
#include "cli/options.h"
#include "mount/lock_lease.h"
#include "util/fatal.h"

#define FENCE_VARIABLE "QUORUMFS_FENCE"
#define WAIT_FOREVER   UINT64_MAX
#define REPLY_WAIT_MS  30000 /* with --wait 0; longer than the eviction of a dead mount */
#define RENEW_MS       200
#define CONFIRM_MS     5
#define START_LEASE_NS (2 * WATCHDOG_NOTICE_NS)

struct lock_args {
    uint64_t wait_ms;
    int words_before_command;
};

/* ---- waiting ---- */

/* During an outage, a handled signal does not end a call into the mount, but the exit of another thread does. */
struct wait_limit {
    const char *path;
    uint64_t wait_ms;
    pthread_t thread;
    int cancel[2]; /* a pipe that is closed when the wait is over */
};

static int report_not_in_time(const char *path)
{
    return fail(EXIT_CONFLICT, "did not get the lock on %s in time; `quorumfs locks` shows its holder", path);
}

static void *exit_at_limit(void *arg)
{
    const struct wait_limit *limit = arg;
    uint64_t start = watchdog_now(), limit_ms = limit->wait_ms ? limit->wait_ms : REPLY_WAIT_MS;
    for (uint64_t waited_ms = 0; waited_ms < limit_ms; waited_ms = (watchdog_now() - start) / NS_PER_MS) {
        struct pollfd cancelled = {.fd = limit->cancel[0]};
        if (poll(&cancelled, 1, (int)min_u64(limit_ms - waited_ms, INT_MAX)) > 0) return NULL;
    }
    if (limit->wait_ms) _exit(report_not_in_time(limit->path));
    _exit(fail(EXIT_UNREACHABLE, "cannot lock %s: the cluster does not reply; check `quorumfs status`", limit->path));
}

static void start_limit(struct wait_limit *limit)
{
    fatal_unless(pipe2(limit->cancel, O_CLOEXEC) == 0, "create a pipe");
    fatal_if_error(-pthread_create(&limit->thread, NULL, exit_at_limit, limit), "start a thread");
}

static void cancel_limit(const struct wait_limit *limit)
{
    close(limit->cancel[1]);
    pthread_join(limit->thread, NULL);
    close(limit->cancel[0]);
}

/* A restart of the mount fails the calls that were in flight. */
static bool is_transient(int err) { return err == -EINTR || err == -ECONNABORTED; }

/* ---- the lock ---- */

struct held_lock {
    int fd;
    uint64_t fence, deadline;
};

static bool is_in_a_mount(const char *path)
{
    struct mount_entry mount;
    char rest[PATH_MAX];
    return mount_table_locate(path, &mount, rest);
}

/* In a sticky directory, O_CREAT can fail on another user's file. */
static int open_lock_file(const char *path)
{
    const int flags = O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY;
    int fd = open(path, flags);
    if (fd < 0 && errno == ENOENT) {
        if (!is_in_a_mount(path)) return -ENOTTY;
        fd = open(path, flags | O_CREAT, 0666);
    }
    return fd < 0 ? -errno : fd;
}

static int renew(struct held_lock *lock)
{
    uint64_t asked_at = watchdog_now(), safe_ns = 0;
    if (ioctl(lock->fd, MOUNT_IOC_LOCK_LEASE, &safe_ns)) return -errno;
    lock->deadline = asked_at + safe_ns;
    return 0;
}

/* Returns -ESTALE if the file was deleted or replaced during the wait, because others would now lock another file. */
static int lock_open_file(struct held_lock *lock, const char *path, bool may_wait)
{
    struct stat opened, named;
    if (fstat(lock->fd, &opened)) return -errno;
    if (!S_ISREG(opened.st_mode)) return -ENOTTY;
    if (flock(lock->fd, LOCK_EX | (may_wait ? 0 : LOCK_NB))) return -errno;
    if (stat(path, &named)) return errno == ENOENT ? -ESTALE : -errno;
    if (named.st_ino != opened.st_ino) return -ESTALE;
    if (ioctl(lock->fd, MOUNT_IOC_LOCK_FENCE, &lock->fence)) return -errno;
    for (;; poll(NULL, 0, CONFIRM_MS)) {
        int err = renew(lock);
        if (err || lock->deadline > watchdog_now() + START_LEASE_NS) return err;
    }
}

static int acquire(struct held_lock *lock, const char *path, bool may_wait)
{
    for (;;) {
        lock->fd = open_lock_file(path);
        if (is_transient(lock->fd)) continue;
        if (lock->fd < 0) return lock->fd;
        int err = lock_open_file(lock, path, may_wait);
        if (err != -ESTALE && !is_transient(err)) return err;
        close(lock->fd);
    }
}

static int explain(const char *path, int err)
{
    switch (err) {
    case -EAGAIN:
        return report_not_in_time(path);
    case -ENOTTY:
    case -ENOSYS:
    case -EINVAL:
        return fail(
            EXIT_FAILED,
            "%s is not a regular file in a quorumfs mount of release 0.6.0 or later; check that it is mounted, or "
            "update the mount with `quorumfs mount --upgrade MOUNTPOINT`",
            path);
    default:
        return fail(EXIT_FAILED, "cannot lock %s: %s", path, err_text(err));
    }
}

static int run_locked(struct held_lock *lock, char *const *command)
{
    struct watchdog watchdog;
    char fence[sizeof "18446744073709551615"];
    snprintf(fence, sizeof fence, "%" PRIu64, lock->fence);
    setenv(FENCE_VARIABLE, fence, true);
    int err = watchdog_start(&watchdog, command, lock->deadline);
    if (err) return fail(EXIT_FAILED, "cannot start a process: %s", err_text(err));
    while ((!err || is_transient(err)) && !watchdog_ends_within(&watchdog, RENEW_MS)) {
        err = renew(lock);
        watchdog_extend(&watchdog, lock->deadline);
    }
    int code = watchdog_finish(&watchdog);
    /* Closing the file would release the lock only in the background, but an unlock waits for the cluster. */
    if (!err && lock->deadline > watchdog_now() + START_LEASE_NS) flock(lock->fd, LOCK_UN);
    return code;
}

/* ---- the command line ---- */

static int observe(void *args, const struct option_row *row, const char *word)
{
    struct lock_args *a = args;
    if (row || ++a->words_before_command == 1) return 0;
    return usage_error("lock", "put '--' between FILE and the command '%s'", word);
}

static const struct option_row options[] = {
    {"--wait DURATION", OPTION_TIME, OPTION_FIELD(struct lock_args, wait_ms),
     "give up after this time; 0 gives up if the lock is held (default: wait forever)"},
    {0},
};

static const struct command_line command_line = {
    .name = "lock",
    .usage = "usage: quorumfs lock [--wait DURATION] FILE -- COMMAND [ARGUMENT...]\n"
             "\n"
             "Runs a command on one machine at a time. FILE is in a mount, and is created if necessary.\n",
    .notes = "If the mount loses contact with the cluster, the command's process group is stopped before another\n"
             "machine can get the lock. $" FENCE_VARIABLE " is greater for each new holder.\n"
             "\n"
             "Exit codes: that of the command, or 1 failure, 2 usage error, 3 the lock was lost or the cluster\n"
             "does not reply, 5 --wait expired.\n",
    .options = options,
    .operands = OPERANDS_ANY,
    .observe = observe,
};

int cmd_lock(int argc, char **argv)
{
    struct lock_args a = {.wait_ms = WAIT_FOREVER};
    struct parsed_line parsed;
    struct held_lock lock = {0};
    int code = options_parse(&command_line, argc, argv, &a, &parsed);
    if (code) return code;
    if (!a.words_before_command || parsed.count < 2) return usage_error("lock", "expected FILE -- COMMAND");
    parsed.operands[parsed.count] = NULL;
    struct wait_limit limit = {.path = parsed.operands[0], .wait_ms = a.wait_ms};
    start_limit(&limit);
    int err = acquire(&lock, parsed.operands[0], a.wait_ms != 0);
    cancel_limit(&limit);
    return err ? explain(parsed.operands[0], err) : run_locked(&lock, parsed.operands + 1);
}
