/* successor.c - the guard process starts a new mount process after a crash.
 *
 * The guard's descriptor keeps the FUSE connection open, so new requests wait. It stays responsible until the successor
 * has a guard of its own. It is a fork of a process with threads, so it calls little besides system calls. */
#include "mount/state.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#define POLL_MS 10

/* The successor gives up the old leases, so the kernel's timeouts have to pass first. Returns false if the connection
 * has ended or somebody wants it to end. */
static bool wait_before_restart(const struct mount *m, int device)
{
    sigset_t pending;
    struct pollfd connection = {.fd = device};
    struct loans_aftermath wait = {0};
    while (!mount__names_outwait(m, &wait))
        if (m->ledger.head->ending || poll(&connection, 1, POLL_MS) > 0) return false;
    return sigpending(&pending) == 0 && !sigismember(&pending, SIGTERM);
}

static pid_t spawn(const struct mount *m, int device)
{
    struct mount_ledger *head = m->ledger.head;
    head->saved_size = 0;
    head->device_fd = device;
    head->guard_fd = head->pidfile_fd = -1;
    pid_t child = fork();
    if (child != 0) return child;
    setsid();
    fcntl(device, F_SETFD, 0);
    fcntl(m->ledger.fd, F_SETFD, 0);
    execv("/proc/self/exe", m->restart_argv);
    _exit(1);
}

bool mount__start_successor(const struct mount *m, int device)
{
    const volatile int32_t *guard = &m->ledger.head->guard;
    for (unsigned attempts = 0; *guard == getpid(); attempts++) {
        if (!wait_before_restart(m, device)) return false;
        if (attempts > MOUNT_RESTARTS_MAX) {
            trace_error(m->trace, "mount: the mount process has died and no new one could start; mount it again");
            return false;
        }
        pid_t child = spawn(m, device);
        while (child > 0 && *guard == getpid() && waitpid(child, NULL, WNOHANG) == 0) poll(NULL, 0, POLL_MS);
    }
    return true;
}
