/* group_probe.c - see group_probe.h. */
#include "util/group_probe.h"

#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "util/descendants.h"

#define STACK_BYTES ((size_t)64 * KIB)

static int idle(void *parent)
{
    prctl(PR_SET_NAME, "qfs-probe");
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    while (getppid() == *(const pid_t *)parent) pause();
    return 0;
}

/* With a shared table of descriptors, the child keeps no file open that its parent has closed. */
void group_probe_start(struct group_probe *p, pid_t group)
{
    char *stack = xmalloc(STACK_BYTES);
    pid_t parent = getpid(), pid = clone(idle, stack + STACK_BYTES, CLONE_FILES, &parent);
    free(stack);
    *p = (struct group_probe){.pid = pid > 0 ? pid : 0, .group = group};
    if (p->pid && setpgid(p->pid, group) < 0) group_probe_stop(p);
}

void group_probe_stop(struct group_probe *p)
{
    if (p->pid && kill(p->pid, SIGKILL) == 0) waitpid(p->pid, NULL, __WALL);
    p->pid = 0;
}

bool group_probe_saw(struct group_probe *p, int signal_number)
{
    if (!p->pid || !descendant_has_pending(p->pid, signal_number)) return false;
    group_probe_stop(p);
    group_probe_start(p, p->group);
    return true;
}
