/* The failpoint of the MapReduce tests. It replaces the empty mr__step_point() of the product at link time.
 *
 * With QFS_MR_STOP=WHO:K:FILE, the first process of kind WHO to reach its K-th step creates FILE and kills itself.
 * With the suffix ":freeze" it stops itself with SIGSTOP, and with ":hang" the thread waits until FILE is removed. */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "mr/job/owner.h"

void mr__step_point(const char *who)
{
    static unsigned long steps;
    const char *plan = getenv("QFS_MR_STOP");
    size_t n = strlen(who);
    char *end, path[512];

    if (!plan || strncmp(plan, who, n) != 0 || plan[n] != ':') return;
    unsigned long at = strtoul(plan + n + 1, &end, 10);
    if (++steps != at || *end != ':') return;
    snprintf(path, sizeof path, "%s", end + 1);
    char *freeze = strstr(path, ":freeze"), *hang = strstr(path, ":hang");
    if (freeze) *freeze = 0;
    if (hang) *hang = 0;
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
    if (fd < 0) return;
    close(fd);
    while (hang && access(path, F_OK) == 0) usleep(1000);
    if (hang) return;
    raise(freeze ? SIGSTOP : SIGKILL);
}
