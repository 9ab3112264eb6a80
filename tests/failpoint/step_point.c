/* The failpoint of the MapReduce tests. It replaces the empty mr__step_point() of the product at link time.
 *
 * With QFS_MR_STOP=WHO:K:FILE, the first process of kind WHO to reach its K-th step creates FILE and kills itself.
 * With the suffix ":freeze" it stops itself with SIGSTOP, and with ":hang" the thread waits until FILE is removed.
 *
 * The scribe takes one step for all results that have arrived, so a short job may end after two. The suffix ":hold"
 * makes any K certain: each worker waits before its second task until FILE exists, while the scribe writes beats.
 *
 * A job is brief only for the milliseconds in QFS_MR_BRIEF, because most tests stop it where it writes its directory.
 */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "mr/plan/state/owner.h"

#define STEPS_PER_TASK 3

uint64_t mr__brief_ns(void)
{
    const char *text = getenv("QFS_MR_BRIEF");
    return text ? strtoull(text, NULL, 10) * NS_PER_MS : 0;
}

static bool remove_suffix(char *path, const char *suffix)
{
    char *found = strstr(path, suffix);
    if (found) *found = 0;
    return found != NULL;
}

static void hold_worker(const char *path)
{
    static unsigned long steps;
    if (++steps != STEPS_PER_TASK + 1) return;
    while (access(path, F_OK) != 0) usleep(1000);
}

void mr__step_point(const char *who)
{
    static unsigned long steps;
    const char *plan = getenv("QFS_MR_STOP"), *colon = plan ? strchr(plan, ':') : NULL;
    size_t n = strlen(who);
    char *end, path[512];

    if (!colon) return;
    unsigned long at = strtoul(colon + 1, &end, 10);
    if (*end != ':') return;
    snprintf(path, sizeof path, "%s", end + 1);
    bool freeze = remove_suffix(path, ":freeze"), hang = remove_suffix(path, ":hang");
    if (remove_suffix(path, ":hold") && strcmp(who, "worker") == 0) hold_worker(path);
    if (strncmp(plan, who, n) != 0 || plan[n] != ':' || ++steps != at) return;
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
    if (fd < 0) return;
    close(fd);
    while (hang && access(path, F_OK) == 0) usleep(1000);
    if (hang) return;
    raise(freeze ? SIGSTOP : SIGKILL);
}
