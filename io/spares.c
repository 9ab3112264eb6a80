/* spares.c - see spares.h. A request is one message with three descriptors. It has a struct head, and then the
 * arguments and the environment, each string with its NUL. */
#include "io/spares.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "io/child.h"
#include "util/caller.h"
#include "util/file.h"
#include "util/syscalls.h"

#define SPARES_MAX    64U
#define REQUEST_BYTES (128UL * KIB)
#define STREAMS       3
#define EXIT_UNUSABLE 127

struct head {
    uint32_t arguments, variables, dies_with_parent;
};

union streams {
    struct cmsghdr header;
    char space[CMSG_SPACE(STREAMS * sizeof(int))];
};

static struct {
    pid_t pid;
    int socket;
} spares[SPARES_MAX];
static unsigned spares_n;
static int (*spare_main)(int argc, char **argv);

static struct msghdr message_of(struct iovec *bytes, union streams *streams)
{
    return (struct msghdr){
        .msg_iov = bytes, .msg_iovlen = 1, .msg_control = streams, .msg_controllen = sizeof *streams};
}

static char **take_strings(char **at, uint32_t count)
{
    char **strings = xcalloc(count + 1, sizeof *strings);
    for (uint32_t i = 0; i < count; i++, *at += strlen(*at) + 1) strings[i] = *at;
    return strings;
}

/* ps(1) shows the new arguments as far as they fit into the place of the old ones. */
static void set_title(struct slice arguments)
{
    struct buf old = {0};
    if (file_read("/proc/self/cmdline", REQUEST_BYTES, &old) == 0 && old.n)
        memcpy(memset(program_invocation_name, 0, old.n), arguments.p, min_u64(old.n - 1, arguments.n));
    buf_free(&old);
}

static __attribute__((noreturn)) void await_request(int socket, pid_t parent)
{
    static char request[REQUEST_BYTES], **argv, **variables;
    union streams streams;
    struct iovec bytes = {request, sizeof request};
    struct msghdr m = message_of(&bytes, &streams);
    struct head head;
    int fds[STREAMS];
    io__reset_signals();
    if (recvmsg(socket, &m, 0) <= 0 || m.msg_flags & MSG_CTRUNC) _exit(0);
    memcpy(fds, CMSG_DATA(&streams.header), sizeof fds);
    memcpy(&head, request, sizeof head);
    if (head.dies_with_parent && (prctl(PR_SET_PDEATHSIG, SIGKILL) < 0 || getppid() != parent)) _exit(EXIT_UNUSABLE);
    if (!io__set_fds(&(struct io_child_options){.stdin_fd = fds[0], .stdout_fd = fds[1], .stderr_fd = fds[2]}))
        _exit(EXIT_UNUSABLE);
    close_range(STREAMS, ~0U, 0);
    char *at = request + sizeof head;
    argv = take_strings(&at, head.arguments);
    set_title(slice_of(argv[0], (size_t)(at - argv[0])));
    environ = variables = take_strings(&at, head.variables);
    caller_forget();
    exit(spare_main((int)head.arguments, argv));
}

void io_fork_spares(unsigned count, int (*run)(int argc, char **argv))
{
    pid_t self = getpid();
    int pair[2];
    if (run) spare_main = run;
    fflush(NULL);
    for (; spare_main && count && spares_n < SPARES_MAX; count--) {
        if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) < 0) return;
        spares[spares_n].socket = pair[0];
        pid_t pid = spares[spares_n++].pid = fork();
        while (pid == 0 && spares_n) close(spares[--spares_n].socket);
        if (pid == 0) await_request(pair[1], self);
        close(pair[1]);
        if (pid < 0) close(spares[--spares_n].socket);
    }
}

static uint32_t put_strings(struct buf *out, char *const *strings)
{
    uint32_t count = 0;
    for (; strings[count]; count++) buf_append(out, strings[count], strlen(strings[count]) + 1);
    return count;
}

pid_t io__start_spare(const struct io_child_options *o)
{
    if (!spares_n || strcmp(o->argv[0], "/proc/self/exe") != 0 || !o->env || o->cwd || o->detached) return 0;
    union streams streams = {
        .header = {.cmsg_len = CMSG_LEN(STREAMS * sizeof(int)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS}};
    int null = open("/dev/null", O_RDWR | O_CLOEXEC), fds[] = {o->stdin_fd, o->stdout_fd, o->stderr_fd};
    struct head head = {.dies_with_parent = o->die_with_parent};
    struct buf request = {0};
    for (int i = 0; i < STREAMS; i++) fds[i] = fds[i] < 0 ? null : fds[i];
    memcpy(CMSG_DATA(&streams.header), fds, sizeof fds);
    buf_extend(&request, sizeof head);
    head.arguments = put_strings(&request, o->argv);
    head.variables = put_strings(&request, o->env);
    memcpy(request.p, &head, sizeof head);
    struct iovec bytes = {request.p, request.n};
    struct msghdr m = message_of(&bytes, &streams);
    bool is_taken = request.n <= REQUEST_BYTES && sendmsg(spares[spares_n - 1].socket, &m, MSG_NOSIGNAL) > 0;
    close(spares[--spares_n].socket);
    if (null >= 0) close(null);
    buf_free(&request);
    return is_taken ? spares[spares_n].pid : 0;
}
