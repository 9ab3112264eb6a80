/* jobfile.h - "job" in a job's directory: all that a coordinator has to know to go on with it, written once. */
#ifndef QFS_MR_JOBFILE_H
#define QFS_MR_JOBFILE_H

#include "base/format.h"
#include "mr/job/job.h"
#include "mr/plan/split.h"

#define MR_JOBFILE_MAX ((size_t)1024 * MIB)

struct jobfile {
    struct job job;
    struct plan plan;
    char *rerun;                       /* see struct mr_options */
    uint32_t attempts;                 /* that a task has */
    bool replace;
    bool is_outdated;                  /* A release before 0.14.0 started it, so it must not run. */
};

/* What it shares with the description of a chain. Opening returns an error, 0, or 1 for an older version. */
void mr__description_put(struct buf *b, const char mark[8], struct slice body);
int mr__description_open(struct reader *r, const char mark[8], uint32_t oldest, bool *is_outdated);
int mr__description_read(const char *directory, struct buf *out);

void mr__jobfile_encode(struct buf *b, const struct jobfile *f);
/* QE_CORRUPT, or QE_VERSION: made by another version of this program. The caller frees what is in it. */
int mr__jobfile_decode(struct slice in, struct jobfile *out);
/* Reads the description in a job's directory, with the paths that its inputs have here. Returns false if there is no
 * valid one. The caller frees `out` in either case. */
bool mr__jobfile_read(const char *directory, struct jobfile *out);
void mr__jobfile_free(struct jobfile *f);

/* One directory under two mount points. */
struct moved {
    const char *from, *to;             /* borrowed; `to` is its name here */
    size_t from_n, to_n;               /* of them, what differs: the mount points, so far as it can be known */
    bool known;                        /* false: the filesystem did not say */
};
/* Asks the filesystem at `to`, unless both are the same. */
struct moved mr__moved(const char *from, const char *to);
/* The path as it is called here. One that is not below that mount point stays. free() it. */
char *mr__repath(const char *path, const struct moved *m);
void mr__repath_in(char **path, const struct moved *m);            /* the same, in its place; NULL stays */
/* The same for an input file. `*name` keeps the first path that the file had, because programs may print it. */
void mr__repath_input(char **path, char **name, const struct moved *m);

#endif
