/* named.h - the scripts and side files that a job's commands name. A worker on another machine must have the same
 * versions as the coordinator.
 *
 * A file is identified by the word that names it, because a word such as ~/map.py has another path on each machine. */
#ifndef QFS_MR_JOB_NAMED_H
#define QFS_MR_JOB_NAMED_H

#include <stdatomic.h>

#include "mr/job/job.h"

struct named_file {
    char *word, *path;
    uint64_t size;
    uint64_t shared_inode; /* 0 unless the file is on the filesystem of the job's directory */
    bool hashed;
    uint64_t hash;
};

/* A zeroed one is empty. */
struct named_files {
    struct named_file *v;
    size_t n;
};

/* Finds the files with this process's environment, and reads none of them completely. */
struct named_files mr__named_find(const struct job *j);
/* Hashes the coordinator's files, except for large ones that every worker sees through the job's filesystem. */
void mr__named_hash(struct named_files *files);
void mr__named_free(struct named_files *files);

void mr__named_encode(struct buf *b, const struct named_files *files);
/* Returns 0 or -EBADMSG. The caller frees `out` in either case. */
int mr__named_decode(struct slice in, struct named_files *out);

/* Returns true if `own` has each of the coordinator's files. Otherwise `why` names the first that differs. It reads the
 * files, on any thread, and gives up when `*stop` is set. */
bool mr__named_match(const struct named_files *coordinators, const struct named_files *own, const atomic_bool *stop,
                     struct buf *why);

#endif
