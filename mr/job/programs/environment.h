/* environment.h - the part of a process's environment that belongs to a job rather than to a machine.
 *
 * The programs of a job see the coordinator's job variables and their own worker's machine variables. A block is a
 * sequence of "NAME=VALUE" strings, each ended by a NUL. Blocks may hold secrets, so they are never stored, and are
 * sent only through ssh, TLS or a Unix socket. */
#ifndef QFS_MR_JOB_ENVIRONMENT_H
#define QFS_MR_JOB_ENVIRONMENT_H

#include "mr/job/job.h"

/* Appends the job variables of this process. */
void mr__environment_export(struct buf *block);

/* Returns this process's machine variables followed by the job variables in `block`, or NULL if the block is invalid.
 * The result is one allocation, which the caller frees. */
char **mr__environment_import(struct slice block);

/* Two processes compare these hashes when they cannot send a block. */
struct environment_digest {
    uint32_t all;  /* of all job variables */
    uint32_t used; /* of the locale, the time zone and the variables whose names occur in the job's programs */
};
struct environment_digest mr__environment_digest(const struct job *j);

/* Returns true if a program of the job is not built in, so that it may read the environment or use files. */
bool mr__job_has_user_code(const struct job *j);

/* `program` may be NULL. */
bool mr__is_command(const char *program);

/* Returns true if a program of the job is a command. */
bool mr__job_runs_commands(const struct job *j);

#endif
