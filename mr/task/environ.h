/* environ.h - what a command finds in its environment about the job and the task. */
#ifndef QFS_MR_ENVIRON_H
#define QFS_MR_ENVIRON_H

#include "mr/job/programs/program.h"

struct environment {
    char **v;                          /* "NAME=value", NULL at the end */
    size_t n;
};

/* The job's parameters and the task's variables, under our names and under Hadoop's. */
void mr__environment(const struct program_context *c, struct environment *e);
void mr__environment_free(struct environment *e);

#endif
