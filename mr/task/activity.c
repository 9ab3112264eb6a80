/* activity.c - see activity.h, and proc(5) for the fields. */
#include "mr/task/activity.h"

#include <dirent.h>
#include <stdlib.h>

#include "mr/util.h"

enum { STAT_NAME = 2, STAT_PARENT = 4, STAT_FIRST_TIME = 14, STAT_LAST_TIME = 17, ANCESTORS_MAX = 64 };

static char *read_proc(int64_t pid, const char *name)
{
    char *path = str_printf("/proc/%lld/%s", (long long)pid, name), *text = file_read_text(path);
    free(path);
    return text;
}

/* Returns the sum of a range of fields, or 0 if the process has ended. */
static int64_t stat_fields(int64_t pid, unsigned first, unsigned last)
{
    char *text = read_proc(pid, "stat");
    const char *at = text ? strrchr(text, ')') : NULL;
    int64_t sum = 0;
    for (unsigned field = STAT_NAME; at && field <= last; field++, at = strchr(at + 1, ' '))
        if (field >= first) sum += strtoll(at, NULL, 10);
    free(text);
    return sum;
}

static bool descends_from(int64_t pid, pid_t root)
{
    for (unsigned i = 0; i < ANCESTORS_MAX && pid > 1 && pid != root; i++)
        pid = stat_fields(pid, STAT_PARENT, STAT_PARENT);
    return pid == root;
}

uint64_t mr__activity(pid_t root)
{
    DIR *processes = opendir("/proc");
    uint64_t activity = 0;
    if (!processes) return 0;
    for (const struct dirent *e; (e = readdir(processes));) {
        int64_t pid;
        if (!mr__number(slice_str(e->d_name), &pid) || !descends_from(pid, root)) continue;
        char *io = read_proc(pid, "io");
        if (io) activity += hash64(0, io, strlen(io));
        activity += (uint64_t)stat_fields(pid, STAT_FIRST_TIME, STAT_LAST_TIME);
        free(io);
    }
    closedir(processes);
    return activity;
}
