/* results.c - see results.h.
 *
 * The coordinator links the files of the attempts into `parts-E` instead of moving them, so a replaced coordinator
 * takes nothing from its successor. */
#include "mr/plan/results.h"

#include <fnmatch.h>
#include <fts.h>
#include <jansson.h>
#include <stdlib.h>

#include "base/affix.h"
#include "mr/plan/omitted.h"
#include "mr/util.h"
#include "util/listing.h"

#define TASK_PREFIX  "map-"
#define JOB_ID       "[a-z0-9][a-z0-9][a-z0-9][a-z0-9][a-z0-9][a-z0-9][a-z0-9][a-z0-9][a-z0-9][a-z0-9]"
#define SEAL_COUNTER "output_checksum"
#define SEAL_MASK    ((1ULL << 53) - 1) /* Every reader of JSON can hold such a number. */

char *mr__results_directory(const char *attempts, uint32_t task, uint32_t attempt)
{
    return str_printf("%s/" TASK_PREFIX "%u-%u", attempts, task, attempt);
}

static void count(struct mr_tally *tally, const struct mr_result *result)
{
    uint64_t size = (uint64_t)result->st->st_size;
    if (S_ISDIR(result->st->st_mode)) return;
    tally->files++;
    tally->bytes += size;
    if (!mr__is_output_record(result->name)) tally->checksum += mr__results_hash(result->name, size);
}

int mr__results_walk(const char *directory, mr_result_fn *visit, void *arg, struct mr_tally *tally)
{
    char *roots[] = {str_printf("%s", directory), NULL};
    FTS *walk = fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
    const FTSENT *e = NULL;
    struct stat root = {0};
    int rc = 0;
    if (tally) *tally = (struct mr_tally){0};
    while (walk && rc == 0 && (e = fts_read(walk))) {
        if (e->fts_info == FTS_DNR || e->fts_info == FTS_ERR || e->fts_info == FTS_NS) {
            rc = -e->fts_errno;
        } else if (e->fts_level == FTS_ROOTLEVEL) {
            root = *e->fts_statp;
        } else if (e->fts_info != FTS_DP) {
            struct mr_result result = {e->fts_path, e->fts_path + strlen(directory) + 1, e->fts_statp, &root};
            if (tally) count(tally, &result);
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
    SCOPED_TEXT from = str_printf("%s/%s", attempts, name), to = str_printf("%s/%s", destination, name);
    struct mr_tally tally;
    bool is_empty = mr__results_walk(from, NULL, NULL, &tally) == 0 && tally.files == 0;
    if (!is_empty && (mkdir(destination, ACCESSPERMS) == 0 || errno == EEXIST)) rename(from, to);
}

/* Returns the name of the next attempt in the listing, or NULL at its end. */
static const char *next_attempt(struct listing *listing, uint32_t *task)
{
    while (listing_next(listing)) {
        if (!str_starts_with(listing->name, TASK_PREFIX)) continue;
        *task = (uint32_t)strtoul(listing->name + strlen(TASK_PREFIX), NULL, 0);
        return listing->name;
    }
    return NULL;
}

static bool has_attempts(const char *directory)
{
    LISTING(listing, directory);
    uint32_t task;
    return next_attempt(&listing, &task) != NULL;
}

/* A job without results is deleted, so a listing that fails counts as one that has some. */
bool mr__results_exist(const char *job)
{
    SCOPED_TEXT path = str_printf("%s/attempts", job);
    LISTING(attempts, path);
    uint32_t task;
    return next_attempt(&attempts, &task) || (attempts.err && attempts.err != -ENOENT && attempts.err != -ENOTDIR);
}

/* A user's folder may have such a name, so each kind must also look as a job makes it. */
bool mr__results_are_set_aside(const char *path)
{
    struct stat st;
    if (fnmatch("unfinished-" JOB_ID "?(-+([0-9]))", basename(path), FNM_EXTMATCH) == 0) return has_attempts(path);
    return fnmatch("replaced-" JOB_ID, basename(path), 0) == 0 && lstat(path, &st) == 0 && S_ISDIR(st.st_mode) &&
           (st.st_mode & ACCESSPERMS) == S_IRWXU;
}

char *mr__results_set_aside(const char *attempts, const char *label, mr_task_filter_fn *wanted, const void *arg)
{
    SCOPED_TEXT destination = str_printf("%s/../../unfinished-%s", attempts, label);
    LISTING(listing, attempts);
    uint32_t task;
    for (const char *name; (name = next_attempt(&listing, &task));)
        if (wanted(arg, task)) move_if_it_has_files(attempts, name, destination);
    return realpath(destination, NULL);
}

void mr__results_seal(struct counters *counters, uint64_t checksum)
{
    mr__counters_add(counters, slice_str(SEAL_COUNTER), (int64_t)(checksum & SEAL_MASK));
}

bool mr__results_counter(const char *output, const char *name, uint64_t *value)
{
    SCOPED_TEXT path = str_printf("%s/_counters", output);
    json_t *counters = json_load_file(path, 0, NULL);
    const json_t *counter = json_object_get(counters, name);
    bool found = counter != NULL;
    *value = (uint64_t)json_integer_value(counter);
    json_decref(counters);
    return found;
}

bool mr__results_have_seal(const char *output, uint64_t checksum)
{
    uint64_t seal;
    return mr__results_counter(output, SEAL_COUNTER, &seal) && seal == (checksum & SEAL_MASK);
}

enum mr_seal mr__results_check_seal(const char *output)
{
    struct mr_tally tally;
    uint64_t seal;
    if (!mr__results_counter(output, SEAL_COUNTER, &seal)) return MR_SEAL_NONE;
    bool intact = mr__results_walk(output, NULL, NULL, &tally) == 0 && (tally.checksum & SEAL_MASK) == seal;
    return intact ? MR_SEAL_INTACT : MR_SEAL_BROKEN;
}
