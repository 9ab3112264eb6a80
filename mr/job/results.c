/* results.c - see results.h. */
#include "mr/job/results.h"

#include <dirent.h>
#include <fts.h>
#include <jansson.h>
#include <stdlib.h>

#include "mr/job/omitted.h"
#include "mr/util.h"

#define TASK_PREFIX  "map-%u-"
#define SEAL_COUNTER "output_checksum"
#define SEAL_MASK    ((1ULL << 53) - 1) /* Every reader of JSON can hold such a number. */

char *mr__results_directory(const char *attempts, uint32_t task, uint32_t attempt)
{
    return str_printf("%s/" TASK_PREFIX "%u", attempts, task, attempt);
}

static void count(struct mr_tally *tally, const struct mr_result *result)
{
    uint64_t size = (uint64_t)result->st->st_size;
    if (S_ISDIR(result->st->st_mode)) return;
    tally->files++;
    tally->bytes += size;
    if (!mr__is_output_record(result->name)) tally->checksum += hash64(size, result->name, strlen(result->name));
}

int mr__results_walk(const char *directory, mr_result_fn *visit, void *arg, struct mr_tally *tally)
{
    char *roots[] = {str_printf("%s", directory), NULL};
    FTS *walk = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
    const FTSENT *e = NULL;
    struct stat root = {0};
    int rc = 0;
    *tally = (struct mr_tally){0};
    while (walk && rc == 0 && (e = fts_read(walk))) {
        if (e->fts_info == FTS_DNR || e->fts_info == FTS_ERR || e->fts_info == FTS_NS) {
            rc = -e->fts_errno;
        } else if (e->fts_level == FTS_ROOTLEVEL) {
            root = *e->fts_statp;
        } else if (e->fts_info != FTS_DP) {
            struct mr_result result = {e->fts_path, e->fts_path + strlen(directory) + 1, e->fts_statp, &root};
            count(tally, &result);
            if (visit) rc = visit(arg, &result);
        }
    }
    if (!e) rc = -errno;
    if (walk) fts_close(walk);
    free(roots[0]);
    return rc;
}

static void move_if_it_has_files(const char *attempts, const char *name, const char *destination)
{
    char *from = str_printf("%s/%s", attempts, name), *to = str_printf("%s/%s", destination, name);
    struct mr_tally tally;
    bool is_empty = mr__results_walk(from, NULL, NULL, &tally) == 0 && tally.files == 0;
    if (!is_empty && (mkdir(destination, ACCESSPERMS) == 0 || errno == EEXIST)) rename(from, to);
    free(to);
    free(from);
}

char *mr__results_set_aside(const char *attempts, const char *job_id, uint32_t task)
{
    char *prefix = str_printf(TASK_PREFIX, task);
    char *destination = str_printf("%s/../../unfinished-%s-%u", attempts, job_id, task);
    DIR *listing = opendir(attempts);
    for (const struct dirent *e; listing && (e = readdir(listing));) {
        if (mr__starts_with(slice_str(e->d_name), slice_str(prefix)))
            move_if_it_has_files(attempts, e->d_name, destination);
    }
    if (listing) closedir(listing);
    char *made = realpath(destination, NULL);
    free(destination);
    free(prefix);
    return made;
}

void mr__results_seal(struct counters *counters, uint64_t checksum)
{
    mr__counters_add(counters, slice_str(SEAL_COUNTER), (int64_t)(checksum & SEAL_MASK));
}

enum mr_seal mr__results_check_seal(const char *output)
{
    char *path = str_printf("%s/_counters", output);
    json_t *counters = json_load_file(path, 0, NULL);
    const json_t *seal = json_object_get(counters, SEAL_COUNTER);
    enum mr_seal state = seal ? MR_SEAL_BROKEN : MR_SEAL_NONE;
    struct mr_tally tally;
    if (seal && mr__results_walk(output, NULL, NULL, &tally) == 0 &&
        (tally.checksum & SEAL_MASK) == (uint64_t)json_integer_value(seal))
        state = MR_SEAL_INTACT;
    json_decref(counters);
    free(path);
    return state;
}
