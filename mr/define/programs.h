/* programs.h - opens the programs of a job. */
#ifndef QFS_MR_DEFINE_PROGRAMS_H
#define QFS_MR_DEFINE_PROGRAMS_H

#include "mr/job/job.h"

/* `text` is as the user gave it (mr.h, struct mr_options); it must outlive the program. 0 or a negative error and
 * `why`: no such program, not a shared object of this ABI, without the function that the role needs. */
int mr__program_open(const char *text, enum program_role role, struct program *out, struct buf *why);
void mr__program_close(struct program *p);
/* The parameters (--set) that a shipped program knows, with blanks between them; NULL: it is none of ours, which may
 * know any. */
const char *mr__program_params(const struct program *p);

/* Like mr__program_open(), but the program may be one of the job's files. */
int mr__shipped_open_program(const struct job *j, const char *text, enum program_role role, struct program *out,
                             struct buf *why);

/* What a kind of job keeps from one map task to the next, such as the other table of a join. */
struct mr_kept {
    void *state;
    void (*release)(void *state);
};

struct programs {
    struct program map, combine, reduce;
    bool combines;
    struct mr_kept *kept;
};

int mr__programs_open(const struct job *j, struct programs *out, struct buf *why);
/* Releases what was kept. */
void mr__programs_forget(const struct programs *p);
void mr__programs_close(struct programs *p);

#endif
