/* results.h - the files that `mr each` produces, in an attempt's directory or in the published output. */
#ifndef QFS_MR_PLAN_RESULTS_H
#define QFS_MR_PLAN_RESULTS_H

#include <sys/stat.h>

#include "mr/job/counters.h"

/* Returns the directory of an attempt. The caller frees it. */
char *mr__results_directory(const char *attempts, uint32_t task, uint32_t attempt);

struct mr_result {
    const char *path, *name;           /* the name is relative to the directory */
    const struct stat *st, *directory; /* of the entry, and of the directory that is walked */
};

/* It covers everything but directories. */
struct mr_tally {
    uint64_t files, bytes;
    uint64_t checksum; /* the sum of a hash of each name and size, apart from the output's own records */
};

static inline uint64_t mr__results_hash(const char *name, uint64_t size) { return hash64(size, name, strlen(name)); }

/* Returns 0 or a negative errno, which ends the walk. */
typedef int mr_result_fn(void *arg, const struct mr_result *result);

/* Visits everything below `directory`, parents first, and follows no symbolic link. `visit` and `tally` may be NULL. */
int mr__results_walk(const char *directory, mr_result_fn *visit, void *arg, struct mr_tally *tally);

/* Returns true if the directory of a job has attempts of `mr each`. */
bool mr__results_exist(const char *job);

/* Returns true for a directory in which a job has kept results beside its output. */
bool mr__results_are_set_aside(const char *path);

typedef bool mr_task_filter_fn(const void *arg, uint32_t task);

/* Moves the wanted attempts that have files into a directory beside the job's output, where the job does not remove
 * them. Returns that directory, which the caller frees, or NULL if neither this call nor an earlier one has made it. */
char *mr__results_set_aside(const char *attempts, const char *label, mr_task_filter_fn *wanted, const void *arg);

/* Returns what an attempt of `mr each` has reported. It has no checksum. */
static inline struct mr_tally mr__results_reported(const struct counters *c)
{
    return (struct mr_tally){.files = c->built_in[MR_OUTPUT_LINES], .bytes = c->built_in[MR_OUTPUT_BYTES]};
}

static inline bool mr__results_complete(const struct mr_tally *tally, struct mr_tally reported)
{
    return tally->files == reported.files && tally->bytes == reported.bytes;
}

/* Adds the output's checksum to its counters, by which --replace later recognizes it. */
void mr__results_seal(struct counters *counters, uint64_t checksum);
bool mr__results_have_seal(const char *output, uint64_t checksum);

/* Reads a number from the output's _counters. Returns false if it is not there. */
bool mr__results_counter(const char *output, const char *name, uint64_t *value);

enum mr_seal { MR_SEAL_NONE, MR_SEAL_INTACT, MR_SEAL_BROKEN };
enum mr_seal mr__results_check_seal(const char *output);

#endif
