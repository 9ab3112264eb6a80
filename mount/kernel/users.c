/* users.c - see users.h. A process keeps its name and its mappings in fork(2), and replaces both in execve(2). */
#include "mount/kernel/users.h"

#include <string.h>

/* Returns the thread's process and stores the name of that process, or returns 0. */
static pid_t describe_process(pid_t thread, char name[PROC_NAME_MAX])
{
    const pid_t process = thread ? thread__describe(thread, name) : 0;
    if (process && process != thread) thread__describe(process, name);
    return process;
}

struct file_opener users__opener(uint64_t handle, pid_t thread)
{
    struct file_opener opener = {.handle = handle};
    opener.process = describe_process(thread, opener.name);
    return opener;
}

struct file_locker users__locker(pid_t thread)
{
    struct file_locker locker = {.thread = thread, .lineage = {thread}};
    pid_t process = describe_process(thread, locker.name);
    if (!process) return locker;
    thread__find_nfs_server(thread, &locker.is_nfs_server);
    for (unsigned i = 0; i < LOCKER_GENERATIONS; i++) {
        char name[PROC_NAME_MAX];
        locker.lineage[i] = process;
        if (!thread__find_above(process, &process) || !describe_process(process, name)) break;
        if (strcmp(name, locker.name) != 0) break;
    }
    return locker;
}

/* A handle that outlives its opener has been inherited, as by a daemon. */
bool users__share_mappings(const struct file_opener *opener, const struct file_locker *locker)
{
    if (!opener->process) return false;
    for (unsigned i = 0; i < LOCKER_GENERATIONS; i++)
        if (locker->lineage[i] == opener->process) return true;
    return strncmp(opener->name, locker->name, PROC_NAME_MAX) == 0 && thread__has_ended(opener->process);
}
