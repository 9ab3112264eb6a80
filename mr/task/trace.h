/* trace.h - notices that a system call of a command lacks space. A refused reservation leaves no other sign. */
#ifndef QFS_MR_TASK_TRACE_H
#define QFS_MR_TASK_TRACE_H

#define MR_TRACE_REPORT "a system call of the command failed: "

/* Returns in a new child, which should execute the command. The calling process traces that child and its descendants,
 * reports their first ENOSPC or EDQUOT on stderr, and ends as the child does. Where ptrace(2) is not permitted, the
 * command runs without it. */
void mr__trace_command(void);

#endif
