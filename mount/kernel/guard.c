/* guard.c - lets the mount process die while one of its threads is blocked in a kernel notification.
 *
 * A notification waits uninterruptibly for a page or directory lock, whose holder may be waiting for a reply from this
 * process. If the process is killed then, the blocked thread keeps /dev/fuse open, so the kernel never fails that
 * request and both sides hang. Two measures break the cycle:
 *
 *  - Notifier threads have a descriptor table of their own and use a clone of the device, so they do not hold the main
 *    descriptor open.
 *  - When the other threads have died, a small child process closes the last copy of the main descriptor, which fails
 *    the requests that the mount has already read. Some lookups need a reply first (nested.h). The child then fails
 *    the requests that the mount has not read, until the last notifier thread is gone.
 *
 * If the mount is to be restarted, the child starts a successor instead, which answers those requests. */
#include "mount/nested.h"
#include "mount/state.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* Gives the calling thread a private descriptor table that holds only the given descriptors. The guard
 * process keeps its table, because ThreadSanitizer's own thread would hold the old one open. */
static void keep_only(const int *fds, size_t count)
{
    int last = 0;
    for (size_t i = 0; i < count; i++) last = fds[i] > last ? fds[i] : last;
    bool is_thread = gettid() != getpid();
    if (close_range((unsigned)last + 1, ~0U, is_thread ? CLOSE_RANGE_UNSHARE : 0) != 0) { /* before Linux 5.9 */
        if (is_thread && unshare(CLONE_FILES) != 0) return;
        closefrom(last + 1);
    }
    for (int fd = 0; fd < last; fd++) {
        bool kept = false;
        for (size_t i = 0; i < count; i++) kept |= fds[i] == fd;
        if (!kept) syscall(SYS_close, fd); /* ThreadSanitizer assumes that close() affects all threads. */
    }
}

/* Returns false once the connection has ended. */
static bool fail_one_request(int device)
{
    static union {
        struct fuse_in_header header;
        char bytes[MOUNT_REQUEST_MAX];
    } request;
    if (read(device, &request, sizeof request) < 0) return errno == EAGAIN || errno == EINTR || errno == ENOENT;
    struct fuse_out_header reply = {.len = sizeof reply, .error = -ENOTCONN, .unique = request.header.unique};
    return write(device, &reply, sizeof reply) >= 0 || errno != ENODEV;
}

/* The copy of the main descriptor waits in a socket, from which an upgrade can take it back. Otherwise a previous guard
 * that is stopped would keep the requests of the new program pending after a crash. */
struct parcel {
    struct msghdr message;
    struct iovec data;
    char byte;
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
};

static struct msghdr *parcel_init(struct parcel *p)
{
    *p = (struct parcel){.data = {&p->byte, 1}};
    p->message = (struct msghdr){
        .msg_iov = &p->data, .msg_iovlen = 1, .msg_control = p->control, .msg_controllen = sizeof p->control};
    return &p->message;
}

/* Returns -1 if no descriptor is waiting. */
static int take_descriptor(int socket)
{
    struct parcel parcel;
    int fd = -1;
    if (recvmsg(socket, parcel_init(&parcel), MSG_DONTWAIT | MSG_CMSG_CLOEXEC) <= 0) return fd;
    const struct cmsghdr *header = CMSG_FIRSTHDR(&parcel.message);
    if (header) memcpy(&fd, CMSG_DATA(header), sizeof fd);
    return fd;
}

void mount__guard_entrust(const struct guard *g, int session_fd)
{
    struct parcel parcel;
    int previous = take_descriptor(g->loop_alive[0]);
    if (previous >= 0) close(previous);
    if (session_fd < 0) return;
    struct msghdr *message = parcel_init(&parcel);
    struct cmsghdr *header = (struct cmsghdr *)parcel.control;
    *header = (struct cmsghdr){.cmsg_len = CMSG_LEN(sizeof(int)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(header), &session_fd, sizeof session_fd);
    sendmsg(g->loop_alive[1], message, MSG_DONTWAIT | MSG_NOSIGNAL);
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

static _Noreturn void run_guard(const struct mount *m, int device, int loop_alive, int threads_alive)
{
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    setsid(); /* survives a signal to the mount's process group */
    rename_process();
    keep_only((int[]){device, loop_alive, threads_alive, m->ledger.fd, m->restart_argv ? STDERR_FILENO : -1}, 5);
    if (chdir("/") != 0) _exit(1);
    struct pollfd loop = {.fd = loop_alive};
    while (poll(&loop, 1, -1) < 0 && errno == EINTR) continue;
    if (m->ledger.head->guard != getpid()) _exit(0);
    int session_fd = take_descriptor(loop_alive);
    if (session_fd >= 0) {
        mount__nested_after_crash(m, session_fd);
        close(session_fd);
    }
    if (m->restart_argv && mount__start_successor(m, device)) _exit(0);
    struct pollfd fds[] = {{.fd = threads_alive}, {.fd = device, .events = POLLIN}};
    while (poll(fds, 2, -1) > 0 && !fds[0].revents && fail_one_request(device)) continue;
    _exit(0);
}

int mount__clone_device(int device)
{
    uint32_t source = (uint32_t)device;
    int fd = open("/dev/fuse", O_RDWR | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0 || ioctl(fd, FUSE_DEV_IOC_CLONE, &source) == 0) return fd;
    close(fd);
    return -1;
}

/* After an upgrade, the previous guard is a child of this process. After a crash, it exits by itself. */
static void replace_guard(struct mount_ledger *ledger, pid_t guard)
{
    pid_t previous = ledger->guard;
    ledger->guard = guard;
    if (ledger->guard_fd < 0) return;
    close(ledger->guard_fd);
    if (previous <= 0 || waitpid(previous, NULL, WNOHANG) != 0) return;
    kill(previous, SIGKILL);
    while (waitpid(previous, NULL, 0) < 0 && errno == EINTR) continue;
}

int mount__guard_start(struct mount *m, int session_fd)
{
    struct guard *g = &m->notifier.guard;
    int *loop = g->loop_alive, threads[2] = {-1, -1};
    loop[0] = loop[1] = -1;
    g->device = mount__clone_device(session_fd);
    bool is_linked = g->device >= 0 && socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, loop) == 0;
    g->pid = is_linked && pipe2(threads, O_CLOEXEC) == 0 ? fork() : -1;
    if (g->pid == 0) run_guard(m, g->device, loop[0], threads[0]);
    int err = g->pid < 0 ? -errno : 0;
    if (g->device < 0) g->device = fcntl(session_fd, F_DUPFD_CLOEXEC, 0);
    close(threads[0]);
    g->threads_alive = threads[1];
    replace_guard(m->ledger.head, g->pid);
    mount__guard_entrust(g, session_fd);
    return err;
}

void mount__guard_enter_thread(const struct guard *g, int keep_fd)
{
    if (g->pid > 0) keep_only((int[]){g->device, g->threads_alive, keep_fd}, 3);
}

void mount__guard_take_over(struct guard *g)
{
    close(g->loop_alive[1]);
    g->loop_alive[1] = -1;
}

void mount__guard_stop(struct guard *g)
{
    if (g->pid > 0) {
        kill(g->pid, SIGKILL);
        while (waitpid(g->pid, NULL, 0) < 0 && errno == EINTR) continue;
    }
    close(g->loop_alive[0]);
    close(g->threads_alive);
    close(g->device);
}
