/* proc_stat.h - finds the fields in the text of /proc/PID/stat, which have the numbers of proc(5). */
#ifndef QFS_UTIL_PROC_STAT_H
#define QFS_UTIL_PROC_STAT_H

#include <string.h>

enum proc_stat_field {
    PROC_STAT_STATE = 3,
    PROC_STAT_FIRST_TIME = 14, /* Four processor times follow each other. */
    PROC_STAT_LAST_TIME = 17,
    PROC_STAT_START = 22, /* in ticks since the boot */
    PROC_STAT_PROCESSOR = 39,
};

/* Returns the start of a field from the state on, or NULL if the text is NULL or ends before the space that follows the
 * field. The program's name precedes the state, and may contain spaces and parentheses. */
static inline const char *proc_stat_field(const char *text, unsigned number)
{
    const char *at = text ? strrchr(text, ')') : NULL;
    for (unsigned field = PROC_STAT_STATE; at && field <= number; field++) at = strchr(at + 1, ' ');
    return at && strchr(at + 1, ' ') ? at + 1 : NULL;
}

#endif
