/* trace.c - see trace.h. When the tracer exits, the kernel lets the remaining processes continue. */
#include "mr/task/trace.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>

#include "mr/util.h"

#define TRACE_OPTIONS (PTRACE_O_TRACESYSGOOD | PTRACE_O_TRACEFORK | PTRACE_O_TRACEVFORK | PTRACE_O_TRACECLONE)
#define SYSCALL_STOP  (SIGTRAP | 0x80)
#define EVENT_SHIFT   16

static bool report_lack(pid_t pid)
{
    struct __ptrace_syscall_info call = {0};
    if (ptrace(PTRACE_GET_SYSCALL_INFO, pid, sizeof call, &call) <= 0 || call.op != PTRACE_SYSCALL_INFO_EXIT)
        return false;
    if (call.exit.rval != -ENOSPC && call.exit.rval != -EDQUOT) return false;
    mr__say(MR_TRACE_REPORT "%s", strerror((int)-call.exit.rval));
    return true;
}

/* Signals are delivered, and a process that one has stopped stays stopped. */
static void resume(pid_t pid, int status)
{
    long event = status >> EVENT_SHIFT, number = WSTOPSIG(status);
    if (event == PTRACE_EVENT_STOP && number != SIGTRAP)
        ptrace(PTRACE_LISTEN, pid, 0L, 0L);
    else
        ptrace(PTRACE_SYSCALL, pid, 0L, event || number == SYSCALL_STOP ? 0L : number);
}

/* Returns the command's wait status. */
static int follow(pid_t command)
{
    bool reported = false;
    for (int status;;) {
        pid_t pid = waitpid(-1, &status, __WALL);
        check(pid > 0);
        if (WIFSTOPPED(status)) {
            if (!reported && WSTOPSIG(status) == SYSCALL_STOP) reported = report_lack(pid);
            resume(pid, status);
        } else if (pid == command) {
            return status;
        }
    }
}

static _Noreturn void end_like(int status)
{
    sigset_t others;
    if (WIFEXITED(status)) _exit(WEXITSTATUS(status));
    prctl(PR_SET_DUMPABLE, 0);
    signal(WTERMSIG(status), SIG_DFL);
    sigfillset(&others);
    sigdelset(&others, WTERMSIG(status));
    sigprocmask(SIG_SETMASK, &others, NULL);
    raise(WTERMSIG(status));
    _exit(EXIT_FAILURE);
}

void mr__trace_command(void)
{
    int start[2]; /* The command waits until this pipe is closed. */
    sigset_t blocked;
    if (pipe2(start, O_CLOEXEC) < 0) return;
    pid_t command = fork();
    if (command <= 0) {
        close(start[1]);
        (void)!read(start[0], &(char){0}, 1);
        return;
    }
    /* Signals to the process group are meant for the command, but the supervisor must see it wait for the terminal. */
    sigfillset(&blocked);
    sigdelset(&blocked, SIGTTIN);
    sigdelset(&blocked, SIGTTOU);
    sigprocmask(SIG_SETMASK, &blocked, NULL);
    if (ptrace(PTRACE_SEIZE, command, 0L, (long)TRACE_OPTIONS) == 0) ptrace(PTRACE_INTERRUPT, command, 0L, 0L);
    close(STDIN_FILENO);
    close(STDOUT_FILENO);
    closefrom(STDERR_FILENO + 1);
    end_like(follow(command));
}
