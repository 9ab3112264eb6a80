/* activity.c - see activity.h, and proc(5) for the fields. */
#include "mr/task/activity.h"

#include <stdlib.h>

#include "util/descendants.h"

enum { STAT_NAME = 2, STAT_FIRST_TIME = 14, STAT_LAST_TIME = 17 };

/* Returns the sum of a range of fields, or 0 if the process has ended. */
static int64_t stat_fields(pid_t pid, unsigned first, unsigned last)
{
    char *text = descendant_read(pid, "stat");
    const char *at = text ? strrchr(text, ')') : NULL;
    int64_t sum = 0;
    for (unsigned field = STAT_NAME; at && field <= last; field++, at = strchr(at + 1, ' '))
        if (field >= first) sum += strtoll(at, NULL, 10);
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
        activity += (uint64_t)stat_fields(all.pids[i], STAT_FIRST_TIME, STAT_LAST_TIME);
        free(io);
    }
    free(all.pids);
    return activity;
}
