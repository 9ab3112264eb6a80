/* publication.c - see publication.h. The attempts keep their files until the output is published, so a coordinator that
 * is killed or replaced while it links them takes nothing from its successor. */
#include "mr/coordinator/publication.h"

#include "mr/coordinator/assembly.h"
#include "mr/coordinator/losses.h"
#include "mr/plan/omitted.h"
#include "mr/plan/state/access.h"
#include "mr/task/named_files.h"
#include "mr/util.h"

bool mr__publication_has_named_files(const struct run *r, uint32_t task)
{
    struct mr_tally tally, reported = mr__named_files_reported(&r->of_reduces[task]);
    if (reported.files == 0) return true;
    SCOPED_TEXT directory = mr__publication_directory(r, task);
    return mr__results_walk(directory, NULL, NULL, &tally) == 0 && mr__results_complete(&tally, reported);
}

/* The tasks are the map tasks of `mr each`, and otherwise the reduce tasks. */
struct publication {
    const struct run *run;
    struct mr_assembly assembly;
    uint32_t task;
};

char *mr__publication_directory(const struct run *r, uint32_t task)
{
    return (mr__maps_are_final(&r->job) ? mr__results_directory : mr__named_files_directory)(r->place.attempts, task,
                                                                                             r->final_attempts[task]);
}

static void put_producer(const struct run *r, uint32_t task, struct buf *out)
{
    if (mr__maps_are_final(&r->job))
        buf_printf(out, "%s", r->plan.files[task].path);
    else
        buf_printf(out, "reduce task %u", task);
}

static void put_earlier_producer(const struct publication *p, const char *name, struct buf *out)
{
    for (uint32_t task = 0; task < p->task; task++) {
        SCOPED_TEXT directory = mr__publication_directory(p->run, task);
        if (!mr__jobdir_inode(directory, name)) continue;
        put_producer(p->run, task, out);
        return;
    }
    buf_printf(out, "%s", mr__is_output_record(name) ? "the job itself" : "an earlier file");
}

static int add_result(void *arg, const struct mr_result *result)
{
    struct publication *p = arg;
    struct buf *why = p->assembly.why;
    int rc = mr__assembly_add(&p->assembly, result);
    if (rc != -EEXIST) return rc;
    put_earlier_producer(p, result->name, why);
    buf_printf(why, " and ");
    put_producer(p->run, p->task, why);
    buf_printf(why, " both produce %s; to keep both, rename %s in its directory and resume the job", result->name,
               result->path);
    return rc;
}

static int adopt_and_visit(void *arg, const struct mr_result *result)
{
    struct mr_publication_walk *w = arg;
    if (!mr__access_adopt(result->path, result->st, result->directory, &w->attempts)) w->has_other_owners = true;
    return w->visit(w->arg, result);
}

int mr__publication_walk(const struct run *r, uint32_t task, struct mr_publication_walk *w, struct buf *why)
{
    bool each = mr__maps_are_final(&r->job);
    struct mr_tally tally,
        reported = each ? mr__results_reported(&r->of_maps[task]) : mr__named_files_reported(&r->of_reduces[task]);
    if (each ? r->of_maps[task].built_in[MR_SKIPPED] : !reported.files) return 0;
    if (!w->attempts.st_mode && stat(r->place.attempts, &w->attempts) < 0) return -errno;
    SCOPED_TEXT directory = mr__publication_directory(r, task);
    int rc = mr__results_walk(directory, adopt_and_visit, w, &tally);
    if (rc == -ENOENT || (rc == 0 && !mr__results_complete(&tally, reported))) {
        buf_printf(why, "the results of ");
        put_producer(r, task, why);
        buf_printf(why, " changed after its command ended; --resume makes them again");
        rc = -EIO;
    }
    w->checksum += tally.checksum;
    return rc;
}

/* Adds the results of the tasks to the tree, and seals them together with the parts that have `checksum`. */
static int add_results(struct publication *p, size_t tasks, uint64_t checksum, struct counters *all,
                       struct mr_ticker *ticker)
{
    struct mr_publication_walk walk = {.visit = add_result, .arg = p, .checksum = checksum};
    int rc = 0;
    for (; rc == 0 && p->task < tasks; p->task++) {
        rc = mr__publication_walk(p->run, p->task, &walk, p->assembly.why);
        if (ticker) mr__ticker_count(ticker);
    }
    if (walk.has_other_owners) mr__access_warn_of_owners(p->run->place.output);
    mr__results_seal(all, walk.checksum);
    return rc;
}

static struct publication publication_of(const struct run *r, const char *tree, struct buf *why)
{
    const char *replaced = r->o->replace ? r->place.output : NULL;
    return (struct publication){r, {.tree = tree, .replaced = replaced, .link = mr__output_link, .why = why}, 0};
}

int mr__publish_files(struct run *r, struct counters *all, struct mr_ticker *ticker, struct buf *why)
{
    SCOPED_TEXT tree = NULL;
    int rc = mr__output_begin(&r->place, &tree);
    struct publication p = publication_of(r, tree, why);
    if (rc == 0) rc = add_results(&p, r->plan.files_n, 0, all, ticker);
    if (rc == 0 && r->o->replace && (r->plan.empty_input || all->built_in[MR_SKIPPED] == r->plan.files_n))
        rc = mr__losses_check_results(r, r->place.output, tree, why);
    if (rc == 0 && r->o->replace && all->built_in[MR_SKIPPED]) rc = mr__losses_keep_skipped(r, tree, why);
    rc = mr__assembly_finish(&p.assembly, rc);
    return mr__output_finish(&r->place, rc, r->o->replace, false, all, why);
}

/* The job's counters may have overflowed, so each task is asked. */
static bool names_files(const struct run *r)
{
    for (uint32_t task = 0; task < r->job.reducers; task++)
        if (mr__named_files_reported(&r->of_reduces[task]).files) return true;
    return false;
}

int mr__publish_parts(struct run *r, struct counters *all, struct buf *why)
{
    struct mr_tally parts;
    SCOPED_TEXT tree = NULL;
    if (!mr__may_name_files(&r->job) || !names_files(r))
        return mr__output_publish(&r->place, r->o->replace, r->final_attempts, r->job.reducers, all, why);
    if (r->settings && r->settings->pipes & MR_WRITES_PIPE) {
        buf_printf(why, "--output - prints only the parts, so the files in $MR_FILES would be lost; give a directory");
        return -EINVAL;
    }
    if (r->chain && r->chain->no < r->chain->of) {
        buf_printf(why,
                   "a chain keeps only its last output, so the files in $MR_FILES would be lost; run the job after "
                   "--then by itself");
        return -EINVAL;
    }
    int rc = mr__output_begin(&r->place, &tree);
    struct publication p = publication_of(r, tree, why);
    if (rc == 0) rc = mr__output_add_parts(&r->place, tree, r->final_attempts, r->job.reducers);
    if (rc == 0) rc = mr__results_walk(tree, NULL, NULL, &parts);
    if (rc == 0) rc = add_results(&p, r->job.reducers, parts.checksum, all, NULL);
    rc = mr__assembly_finish(&p.assembly, rc);
    return mr__output_finish(&r->place, rc, r->o->replace, true, all, why);
}
