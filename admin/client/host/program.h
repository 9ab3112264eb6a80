/* program.h - runs another program to its end. */
#ifndef QFS_CLUSTER_PROGRAM_H
#define QFS_CLUSTER_PROGRAM_H

/* Returns the program's exit code, or a negative errno. A descriptor of -1 stands for /dev/null. */
int program_run(const char *const *argv, int stdin_fd, int stdout_fd, int stderr_fd);

#endif
