/* users.c - see users.h. A process keeps its program and its mappings in fork(2), and replaces both in execve(2). */
#include "mount/kernel/users.h"

struct file_opener users__opener(uint64_t handle, pid_t thread)
{
    struct file_opener opener = {.handle = handle};
    if (thread) opener.process = thread__program(thread, &opener.program);
    return opener;
}

struct file_locker users__locker(pid_t thread, uint64_t now)
{
    struct file_locker locker = {.thread = thread, .lineage = {thread}, .seen_at = now};
    pid_t process = thread ? thread__program(thread, &locker.program) : 0;
    if (!process) return locker;
    thread__find_nfs_server(thread, &locker.is_nfs_server);
    for (unsigned i = 0; i < LOCKER_GENERATIONS; i++) {
        uint64_t program;
        locker.lineage[i] = process;
        if (!thread__find_above(process, &process) || !thread__program(process, &program)) break;
        if (program != locker.program) break;
    }
    return locker;
}

/* A handle that outlives its opener has been inherited, as by a daemon. */
bool users__share_mappings(const struct file_opener *opener, const struct file_locker *locker)
{
    if (!opener->process) return false;
    for (unsigned i = 0; i < LOCKER_GENERATIONS; i++)
        if (locker->lineage[i] == opener->process) return true;
    return users__may_share_mappings(opener, locker) && thread__has_ended(opener->process);
}

bool users__may_share_mappings(const struct file_opener *opener, const struct file_locker *locker)
{
    return !opener->process || opener->program == locker->program;
}
