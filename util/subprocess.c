/* subprocess.c - see subprocess.h. */
#include "util/subprocess.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/base.h"
#include "util/syscalls.h"

static bool redirect(int source, int target)
{
    return source == 0 || dup2(source == SUBPROCESS_NULL ? open("/dev/null", O_RDWR) : source, target) >= 0;
}

static _Noreturn void execute(const char *const *argv, const struct subprocess_options *o, volatile int *err)
{
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    signal(SIGPIPE, SIG_DFL);
    if (redirect(o->input, STDIN_FILENO) && redirect(o->output, STDOUT_FILENO) && redirect(o->errors, STDERR_FILENO)) {
        closefrom(STDERR_FILENO + 1);
        if (o->enter && o->enter(o->arg)) _exit(EXIT_FAILURE);
        execvp(argv[0], (char *const *)argv);
    }
    *err = -errno;
    _exit(EXIT_FAILURE);
}

/* Returns 0 if the child has ended in time. Otherwise it kills the child, and returns a negative errno. */
static int enforce_limit(pid_t child, uint64_t limit_ms)
{
    struct pollfd end = {sys_pidfd_open(child), POLLIN, 0};
    const long ready = end.fd < 0 ? -1 : TEMP_FAILURE_RETRY(poll(&end, 1, (int)min_u64(limit_ms, INT_MAX)));
    const int err = ready > 0 ? 0 : ready == 0 ? -ETIMEDOUT : -errno;
    if (err) kill(child, SIGKILL);
    if (end.fd >= 0) close(end.fd);
    return err;
}

static int await_exit_code(pid_t child, uint64_t limit_ms)
{
    const int err = limit_ms ? enforce_limit(child, limit_ms) : 0, status = subprocess_wait(child);
    if (err || status < 0) return err ? err : status;
    return WIFEXITED(status) ? WEXITSTATUS(status) : SUBPROCESS_SIGNAL + WTERMSIG(status);
}

/* The child reports why it cannot start in shared memory, because it closes its descriptors first. */
int subprocess_run(const char *const *argv, const struct subprocess_options *options)
{
    static const struct subprocess_options defaults;
    struct sigaction on_child;
    if (!options) options = &defaults;
    /* A caller that ignores this signal would lose the exit code. */
    if (sigaction(SIGCHLD, NULL, &on_child) == 0 && on_child.sa_handler == SIG_IGN) signal(SIGCHLD, SIG_DFL);
    int *err = mmap(NULL, sizeof *err, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (err == MAP_FAILED) return -errno;
    const pid_t child = fork();
    if (child == 0) execute(argv, options, err);
    int code = child < 0 ? -errno : await_exit_code(child, options->limit_ms);
    if (*err) code = *err;
    munmap(err, sizeof *err);
    return code;
}

pid_t subprocess_fork(int signum)
{
    const pid_t parent = getpid(), child = fork();
    if (child != 0) return child;
    prctl(PR_SET_PDEATHSIG, signum);
    if (getppid() != parent) _exit(EXIT_FAILURE);
    return 0;
}

int subprocess_wait(pid_t child)
{
    int status;
    while (waitpid(child, &status, 0) < 0)
        if (errno != EINTR) return -errno;
    return status;
}
