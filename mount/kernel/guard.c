/* guard.c - lets the mount process die while one of its threads is blocked in a kernel notification.
 *
 * A notification waits uninterruptibly for a page or directory lock, whose holder may be waiting for a reply from this
 * process. If the process is killed then, the blocked thread keeps /dev/fuse open, so the kernel never fails that
 * request and both sides hang. Two measures break the cycle:
 *
 *  - Notifier threads have their own descriptor tables and use a clone of the device. The main descriptor therefore
 *    closes when the other threads die, which fails the requests that the mount has already read.
 *  - A small child process fails the requests that the mount has not read, until the last notifier thread is gone. */
#include "mount/state.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define REQUEST_MAX (MOUNT_IO_MAX + FUSE_MIN_READ_BUFFER)

/* Gives the calling thread a private descriptor table that holds only the three given descriptors. */
static void keep_only(int a, int b, int c)
{
    int last = (int)max_u64((uint64_t)a, max_u64((uint64_t)b, (uint64_t)c));
    if (close_range((unsigned)last + 1, ~0U, CLOSE_RANGE_UNSHARE) != 0) { /* before Linux 5.9 */
        if (unshare(CLONE_FILES) != 0 && gettid() != getpid()) return;
        closefrom(last + 1);
    }
    for (int fd = 0; fd < last; fd++)
        if (fd != a && fd != b && fd != c) close(fd);
}

/* Returns false once the connection has ended. */
static bool fail_one_request(int device)
{
    static union {
        struct fuse_in_header header;
        char bytes[REQUEST_MAX];
    } request;
    if (read(device, &request, sizeof request) < 0) return errno == EAGAIN || errno == EINTR || errno == ENOENT;
    struct fuse_out_header reply = {.len = sizeof reply, .error = -ENOTCONN, .unique = request.header.unique};
    return write(device, &reply, sizeof reply) >= 0 || errno != ENODEV;
}

/* Replaces the inherited name and command line, so that a search for the mount process does not find the guard. */
static void rename_process(void)
{
    static const char name[] = "qfs-guard";
    char chunk[256];
    size_t size = 0;
    prctl(PR_SET_NAME, name);
    int fd = open("/proc/self/cmdline", O_RDONLY | O_CLOEXEC);
    if (fd < 0) return;
    for (ssize_t n; (n = read(fd, chunk, sizeof chunk)) > 0;) size += (size_t)n;
    close(fd);
    /* The arguments normally end where the environment begins. Any other layout is left alone. */
    if (size < sizeof name || !environ || environ[0] != program_invocation_name + size) return;
    memset(program_invocation_name, 0, size);
    memcpy(program_invocation_name, name, sizeof name);
}

static _Noreturn void run_guard(int device, int loop_alive, int threads_alive)
{
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    setsid(); /* survives a signal to the mount's process group */
    rename_process();
    keep_only(device, loop_alive, threads_alive);
    if (chdir("/") != 0) _exit(1);
    struct pollfd loop = {.fd = loop_alive};
    while (poll(&loop, 1, -1) < 0 && errno == EINTR) continue;
    struct pollfd fds[] = {{.fd = threads_alive}, {.fd = device, .events = POLLIN}};
    while (poll(fds, 2, -1) > 0 && !fds[0].revents && fail_one_request(device)) continue;
    _exit(0);
}

static int clone_device(int session_fd)
{
    uint32_t source = (uint32_t)session_fd;
    int fd = open("/dev/fuse", O_RDWR | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0 || ioctl(fd, FUSE_DEV_IOC_CLONE, &source) == 0) return fd;
    close(fd);
    return -1;
}

int mount__guard_start(struct guard *g, int session_fd)
{
    int loop[2] = {-1, -1}, threads[2] = {-1, -1};
    g->device = clone_device(session_fd);
    g->pid = g->device >= 0 && pipe2(loop, O_CLOEXEC) == 0 && pipe2(threads, O_CLOEXEC) == 0 ? fork() : -1;
    if (g->pid == 0) run_guard(g->device, loop[0], threads[0]);
    int err = g->pid < 0 ? -errno : 0;
    if (g->device < 0) g->device = fcntl(session_fd, F_DUPFD_CLOEXEC, 0);
    close(loop[0]);
    close(threads[0]);
    g->loop_alive = loop[1];
    g->threads_alive = threads[1];
    return err;
}

void mount__guard_enter_thread(const struct guard *g, int keep_fd)
{
    if (g->pid > 0) keep_only(g->device, g->threads_alive, keep_fd);
}

void mount__guard_take_over(struct guard *g)
{
    close(g->loop_alive);
    g->loop_alive = -1;
}

void mount__guard_stop(struct guard *g)
{
    if (g->pid > 0) {
        kill(g->pid, SIGKILL);
        while (waitpid(g->pid, NULL, 0) < 0 && errno == EINTR) continue;
    }
    close(g->threads_alive);
    close(g->device);
}
