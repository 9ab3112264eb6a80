/* proc.h - reads facts about other processes from /proc. */
#ifndef QFS_CLI_PROC_H
#define QFS_CLI_PROC_H

#include <sys/types.h>

#include "base/base.h"

#define PROC_NAME_MAX 16

struct proc_status {
    char name[PROC_NAME_MAX];
    pid_t parent;
    uid_t real_uid;
};

/* Returns false if the process cannot be inspected. */
bool proc_status(pid_t pid, struct proc_status *out);

/* Returns the NULL-terminated command line, or NULL if the process cannot be inspected. */
char **proc_arguments(pid_t pid, int *count);
void proc_arguments_free(char **arguments);

#endif
