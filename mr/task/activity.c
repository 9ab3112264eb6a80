/* activity.c - see activity.h. */
#include "mr/task/activity.h"

#include <stdlib.h>

#include "util/descendants.h"
#include "util/proc_stat.h"

/* Returns 0 if the process has ended. */
static int64_t processor_ticks(pid_t pid)
{
    char *text = descendant_read(pid, "stat");
    int64_t sum = 0;
    for (unsigned field = PROC_STAT_FIRST_TIME; field <= PROC_STAT_LAST_TIME; field++) {
        const char *ticks = proc_stat_field(text, field);
        if (ticks) sum += strtoll(ticks, NULL, 10);
    }
    free(text);
    return sum;
}

uint64_t mr__activity(pid_t root)
{
    struct descendants all = descendants_of(root);
    uint64_t activity = 0;
    for (size_t i = 0; i < all.count; i++) {
        char *io = descendant_read(all.pids[i], "io");
        if (io) activity += hash64(0, io, strlen(io));
        activity += (uint64_t)processor_ticks(all.pids[i]);
        free(io);
    }
    free(all.pids);
    return activity;
}
