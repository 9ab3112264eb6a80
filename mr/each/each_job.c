/* each_job.c - see each_job.h. The attempts keep their files until the output is published, so a coordinator that is
 * killed or replaced while it links them takes nothing from its successor. */
#include "mr/each/each_job.h"

#include <stdlib.h>

#include "mr/coordinator/losses.h"
#include "mr/job/state/access.h"
#include "mr/each/each.h"
#include "mr/job/plan/omitted.h"
#include "mr/each/results.h"
#include "mr/util.h"

void mr__each_dry_run(const struct run *r, struct buf *out)
{
    struct buf command = {0};
    char **removals = mr__string_vector(buf_slice(&r->plan.update.removals));
    for (size_t i = 0; removals[i]; i++) {
        buf_printf(out, "# delete ");
        text_escape(out, slice_str(removals[i]), "");
        put_u8(out, '\n');
    }
    free(removals);
    for (size_t i = 0; i < r->plan.files_n; i++) {
        buf_clear(&command);
        mr__each_describe(&command, &r->job, &r->plan.files[i], r->o->output);
        text_escape(out, buf_slice(&command), "");
        put_u8(out, '\n');
    }
    buf_free(&command);
}

void mr__each_refresh_input(struct plan *plan, size_t task)
{
    struct input_file *file = &plan->files[task];
    struct stat st;
    if (stat(file->path, &st) < 0) return;
    plan->bytes += (uint64_t)st.st_size - file->size;
    plan->splits[task].len = file->size = (uint64_t)st.st_size;
    file->mtime_ns = mr__mtime(&st);
}

/* The plan keeps the stamps from the start of the job. Only an update can check a file whose stamp has changed since.
 */
static bool has_same_input(const struct run *r, const struct journal_entry *entry)
{
    struct input_file now = r->plan.files[entry->task];
    uint64_t planned = now.stamp;
    struct stat st;
    if (r->update && stat(now.path, &st) == 0) now.stamp = mr__each_stamp(&st);
    return mr__each_is_current(&r->job, &now, planned, entry->digest);
}

bool mr__each_is_kept(const struct run *r, const struct journal_entry *entry, const struct counters *reported)
{
    struct mr_tally tally;
    if (reported->built_in[MR_SKIPPED] || !has_same_input(r, entry)) return false;
    char *directory = mr__results_directory(r->place.attempts, entry->task, entry->attempt);
    bool kept = mr__results_walk(directory, NULL, NULL, &tally) == 0 && mr__results_complete(&tally, reported);
    free(directory);
    return kept;
}

/* ---- publishing ---- */

struct assembly {
    const struct run *run;
    char *tree;
    struct buf directories; /* pairs of an attempt's directory and its copy in the tree; each ends in a NUL */
    uint32_t task;
    struct buf *why;
};

char *mr__each_directory(const struct run *r, uint32_t task)
{
    return mr__results_directory(r->place.attempts, task, r->final_attempts[task]);
}

static const char *earlier_producer(const struct assembly *a, const char *name)
{
    for (uint32_t task = 0; task < a->task; task++) {
        char *directory = mr__each_directory(a->run, task);
        bool found = mr__jobdir_inode(directory, name) != 0;
        free(directory);
        if (found) return a->run->plan.files[task].path;
    }
    return mr__is_output_record(name) ? "the job itself" : "an earlier file";
}

/* Several inputs may share a directory, which gets the attributes of the first. */
static int add_directory(struct assembly *a, const struct mr_result *result, const char *path)
{
    struct stat st;
    if (lstat(path, &st) == 0) return S_ISDIR(st.st_mode) ? 0 : -EEXIST;
    buf_append(&a->directories, result->path, strlen(result->path) + 1);
    buf_append(&a->directories, path, strlen(path) + 1);
    return mkdir(path, result->st->st_mode & ALLPERMS) < 0 ? -errno : 0;
}

static int add_file(const struct assembly *a, const struct mr_result *result, const char *path)
{
    int rc = a->run->o->replace ? mr__access_replace_file(result, a->run->place.output, a->why) : 0;
    return rc < 0 ? rc : mr__output_link(result->path, path);
}

static int add_result(void *arg, const struct mr_result *result)
{
    struct assembly *a = arg;
    char *path = str_printf("%s/%s", a->tree, result->name);
    int rc = -EEXIST;
    if (!mr__is_output_record(result->name))
        rc = S_ISDIR(result->st->st_mode) ? add_directory(a, result, path) : add_file(a, result, path);
    if (rc == -EEXIST)
        buf_printf(a->why, "%s and %s both produce %s; to keep both, rename %s in its directory and resume the job",
                   earlier_producer(a, result->name), a->run->plan.files[a->task].path, result->name, result->path);
    free(path);
    return rc;
}

static int adopt_and_visit(void *arg, const struct mr_result *result)
{
    struct mr_each_walk *w = arg;
    if (!mr__access_adopt(result->path, result->st, result->directory, &w->attempts)) w->has_other_owners = true;
    return w->visit(w->arg, result);
}

int mr__each_walk(const struct run *r, uint32_t task, struct mr_each_walk *w, struct buf *why)
{
    const struct counters *reported = &r->of_maps[task];
    struct mr_tally tally;
    if (reported->built_in[MR_SKIPPED]) return 0;
    if (!w->attempts.st_mode && stat(r->place.attempts, &w->attempts) < 0) return -errno;
    char *directory = mr__each_directory(r, task);
    int rc = mr__results_walk(directory, adopt_and_visit, w, &tally);
    if (rc == -ENOENT || (rc == 0 && !mr__results_complete(&tally, reported))) {
        buf_printf(why, "the results of %s changed after its command ended; --resume makes them again",
                   r->plan.files[task].path);
        rc = -EIO;
    }
    w->checksum += tally.checksum;
    free(directory);
    return rc;
}

void mr__each_warn_if_empty(const struct run *r, const struct counters *all)
{
    if (r->plan.bytes && !r->plan.unchanged_n && !all->built_in[MR_OUTPUT_BYTES] && !mr__each_names_output(&r->job))
        mr__say("warning: all results are empty, because the command has no {out} and wrote nothing to stdout; write "
                "{out} where it takes its output file, or make it print the result, as gzip -c does");
}

static int replace_directory(const struct assembly *a, const char *source, const char *copy)
{
    struct stat st, directory;
    const char *name = copy + strlen(a->tree) + 1;
    const struct mr_result result = {.path = source, .name = name, .st = &st, .directory = &directory};
    char *attempt = mr__str(slice_of(source, strlen(source) - strlen(name)));
    int rc = lstat(source, &st) < 0 || lstat(attempt, &directory) < 0 ? -errno : 0;
    free(attempt);
    return rc < 0 ? rc : mr__access_replace_directory(&result, a->run->place.output, copy, a->why);
}

static int finish_directories(const struct assembly *a)
{
    char **paths = mr__string_vector(buf_slice(&a->directories));
    int rc = 0;
    for (size_t i = 0; paths[i] && rc == 0; i += 2) {
        rc = mr__access_copy_directory(paths[i], paths[i + 1]);
        if (rc == 0 && a->run->o->replace) rc = replace_directory(a, paths[i], paths[i + 1]);
        if (rc == 0) rc = file_sync_directory(paths[i + 1]);
    }
    free(paths);
    return rc;
}

int mr__each_publish(struct run *r, struct counters *all, struct mr_ticker *ticker, struct buf *why)
{
    struct assembly a = {.run = r, .why = why};
    struct mr_each_walk walk = {.visit = add_result, .arg = &a};
    int rc = mr__output_begin(&r->place, &a.tree);
    for (; rc == 0 && a.task < r->plan.files_n; a.task++) {
        rc = mr__each_walk(r, a.task, &walk, why);
        mr__ticker_count(ticker);
    }
    if (rc == 0 && r->o->replace && (r->plan.empty_input || all->built_in[MR_SKIPPED] == r->plan.files_n))
        rc = mr__losses_check_results(r, r->place.output, a.tree, why);
    if (rc == 0 && r->o->replace && all->built_in[MR_SKIPPED]) rc = mr__losses_keep_skipped(r, a.tree, why);
    if (rc == 0) rc = finish_directories(&a);
    if (walk.has_other_owners) mr__access_warn_of_owners(r->place.output);
    if (rc == 0) mr__each_warn_if_empty(r, all);
    mr__results_seal(all, walk.checksum);
    buf_free(&a.directories);
    free(a.tree);
    return mr__output_finish(&r->place, rc, r->o->replace, all, why);
}
