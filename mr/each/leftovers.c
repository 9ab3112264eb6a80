/* leftovers.c - see leftovers.h. A task counts only where both its journal entry and its directory are. The entries are
 * therefore copied first, and after a crash each directory is valid in whichever job holds it. */
#include "mr/each/leftovers.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "mr/coordinator/reclaim.h"
#include "mr/coordinator/standby.h"
#include "mr/coordinator/ticker.h"
#include "mr/each/update.h"
#include "mr/each/each.h"
#include "mr/plan/state/journal.h"
#include "mr/job/name_map.h"
#include "mr/plan/state/owner.h"
#include "mr/plan/results.h"
#include "mr/util.h"

#define TAKEN_ATTEMPT 0xffffU /* the last number of epoch 0, which the scheduler never reaches */

struct leftover {
    char *path, *attempts;
    uint32_t epoch;
    struct jobfile file;
    struct finished {
        bool exists;
        uint32_t attempt;
        uint64_t digest;
        struct buf counters;
    } * tasks;
    size_t finished_n;
};

typedef int leftover_fn(void *arg, const struct leftover *old);

struct search {
    const struct run *run;
    char *prefix; /* of the directories of this output's jobs */
    leftover_fn *visit;
    void *arg;
    int rc;
};

/* ---- finding them ---- */

static void note_finished(void *arg, const struct journal_entry *e)
{
    struct leftover *old = arg;
    if (e->kind != JOURNAL_DONE || e->task >= old->file.plan.files_n) return;
    struct finished *task = &old->tasks[e->task];
    SCOPED_TEXT directory = mr__results_directory(old->attempts, e->task, e->attempt);
    if (access(directory, F_OK) == 0) {
        old->finished_n += !task->exists;
        buf_free(&task->counters);
        *task = (struct finished){.exists = true, .attempt = e->attempt, .digest = e->digest};
        put_bytes(&task->counters, e->counters);
    }
}

static bool are_updates(const struct job *j, const struct leftover *old)
{
    return j->update.recipe && old->file.job.update.recipe;
}

static bool has_stopped(const struct run *r, struct leftover *old)
{
    if (are_updates(&r->job, old)) return true; /* This one holds the lock. */
    SCOPED_BUF unused = {0};
    SCOPED_TEXT failed = str_printf("epoch-%u/failed", old->epoch);
    bool stopped = mr__jobdir_inode(old->path, failed) ||
                   mr__await_turn(old->path, false, old->file.job.beat_ns, &old->epoch, &unused) == TURN_TAKE;
    if (!stopped && !r->place.path) mr__say("another job makes the same output: %s (mr status, mr cancel)", old->path);
    return stopped;
}

/* The results of another user are neither trusted nor removed. */
static bool is_candidate(const struct search *s, const char *path)
{
    const char *id = mr__jobdir_id(path);
    struct stat st;
    return slice_eq(slice_of(path, (size_t)(id - path)), slice_str(s->prefix)) && strcmp(id, s->run->job.id) != 0 &&
           lstat(path, &st) == 0 && st.st_uid == geteuid();
}

/* The finished files of an outdated job stay until the user cancels it. */
static void consider(void *arg, const char *path)
{
    struct search *s = arg;
    struct job_look look;
    if (s->rc < 0 || !is_candidate(s, path) || mr__jobdir_look(path, &look) < 0) return;
    struct leftover old = {
        .path = str_printf("%s", path), .attempts = str_printf("%s/attempts", path), .epoch = look.epoch};
    if (look.state == JOB_LIVE && mr__jobfile_read(path, &old.file) && mr__maps_are_final(&old.file.job) &&
        !old.file.is_outdated && has_stopped(s->run, &old)) {
        old.tasks = xcalloc(old.file.plan.files_n + 1, sizeof *old.tasks);
        if (mr__journal_read(path, note_finished, &old) == 0) s->rc = s->visit(s->arg, &old);
        for (size_t i = 0; i < old.file.plan.files_n; i++) buf_free(&old.tasks[i].counters);
        free(old.tasks);
    }
    mr__jobfile_free(&old.file);
    free(old.attempts);
    free(old.path);
    mr__look_free(&look);
}

static int for_each_leftover(const struct run *r, const char *output, leftover_fn *visit, void *arg)
{
    SCOPED_BUF unused = {0};
    struct search s = {.run = r, .prefix = mr__jobdir_path(output, "", &unused), .visit = visit, .arg = arg};
    if (!s.prefix) return 0;
    SCOPED_TEXT parent = mr__str(mr__parent(s.prefix));
    mr__jobdir_each(parent, consider, &s);
    free(s.prefix);
    return s.rc;
}

static bool has_same_command(const struct job *j, const struct leftover *old)
{
    const struct job *then = &old->file.job;
    if (then->update.recipe)
        return j->update.recipe == then->update.recipe && j->update.scripts == then->update.scripts;
    return mr__maps_are_final(j) && mr__job_command_hash(j) == mr__job_command_hash(then);
}

/* ---- refusing the new job ---- */

/* The finished files may be all that is left of the input, so the advice is not to cancel. */
static int refuse_without_input(struct run *r, const struct leftover *old)
{
    buf_printf(&r->why,
               "an earlier run has finished %zu of its files, but the input is empty now; check that it is mounted, or "
               "publish those files:\n  ",
               old->finished_n);
    text_shell_quote(&r->why, program_invocation_name);
    buf_printf(&r->why, " mr each --skip-bad %zu --resume ", old->file.plan.files_n - old->finished_n);
    text_shell_quote(&r->why, old->path);
    return -EEXIST;
}

static int check_one(void *arg, const struct leftover *old)
{
    struct run *r = arg;
    if (old->finished_n == 0) return 0;
    bool is_quiet = r->update && r->settings->selection.files_from && !r->plan.empty_input;
    if (r->plan.files_n + r->plan.unchanged_n == 0 && !is_quiet) return refuse_without_input(r, old);
    if (are_updates(&r->job, old) || !has_same_command(&r->job, old) ||
        !mr__fingerprint_compare(&r->job, old->path, old->epoch + 1).map)
        return 0;
    buf_printf(&r->why,
               "an earlier run has finished %zu of its files, but a file that the command names has changed since; "
               "resume it to keep them, or cancel it and repeat this command",
               old->finished_n);
    mr__advise_resume(&r->why, old->path, NULL);
    return -EEXIST;
}

int mr__leftovers_check(struct run *r, const char *output) { return for_each_leftover(r, output, check_one, r); }

/* ---- removing them ---- */

static bool lacks_input(const void *arg, uint32_t task)
{
    const struct plan *plan = arg;
    return task < plan->files_n && access(plan->files[task].path, F_OK) < 0;
}

static bool deletes(const struct run *r) { return r->job.update.deletes && !r->plan.empty_input; }

static int discard(void *arg, const struct leftover *old)
{
    const struct run *r = arg;
    SCOPED_TEXT kept =
        deletes(r) ? NULL : mr__results_set_aside(old->attempts, old->file.job.id, lacks_input, &old->file.plan);
    if (kept) mr__say("warning: some inputs of an earlier run are gone, so their results are kept in %s", kept);
    mr__jobdir_abolish(old->path, old->epoch);
    return 0;
}

void mr__leftovers_discard(struct run *r) { for_each_leftover(r, r->place.output, discard, r); }

/* ---- taking their files ---- */

struct taking {
    struct run *run;
    struct omap *tasks; /* of the new job, by the path of the input */
    bool *taken;        /* by task */
    bool any;
    struct buf journal;
    struct buf moves; /* pairs of paths, each with a NUL */
};

static bool is_published(const struct run *r, const struct input_file *file)
{
    struct mr_manifest_entry e;
    return r->update && mr__manifest_find(r->update->manifest, mr__input_result_name(file), &e) &&
           e.recipe == r->job.update.recipe && e.version == mr__input_version(file);
}

static void add_path(struct buf *moves, char *path)
{
    buf_append(moves, path, strlen(path) + 1);
    free(path);
}

/* Returns false if the task's files stay in the old job, and may still be wanted. */
static bool plan_move(struct taking *t, const struct leftover *old, uint32_t number)
{
    const struct input_file *then = &old->file.plan.files[number];
    const struct finished *done = &old->tasks[number];
    uint64_t task;
    if (!mr__name_get(t->tasks, slice_str(then->path), &task)) return is_published(t->run, then);
    const struct input_file *now = &t->run->plan.files[task];
    if (now->name_depth != then->name_depth) return false;
    if (t->taken[task] || !mr__each_is_current(&t->run->job, now, then->stamp, done->digest)) return true;
    t->any = t->taken[task] = true;
    mr__journal_put(&t->journal, &(struct journal_entry){.kind = JOURNAL_DONE,
                                                         .phase = SCHED_MAP,
                                                         .task = (uint32_t)task,
                                                         .attempt = TAKEN_ATTEMPT,
                                                         .digest = done->digest,
                                                         .counters = buf_slice(&done->counters)});
    add_path(&t->moves, mr__results_directory(old->attempts, number, done->attempt));
    add_path(&t->moves, mr__results_directory(t->run->place.attempts, (uint32_t)task, TAKEN_ATTEMPT));
    return true;
}

static int move_files(struct taking *t)
{
    char **paths = mr__string_vector(buf_slice(&t->moves));
    int rc = mr__jobdir_append(&t->run->place, buf_slice(&t->journal));
    for (size_t i = 0; paths[i] && rc == 0; i += 2) {
        if (rename(paths[i], paths[i + 1]) < 0) rc = -errno;
        mr__step_point("coordinator");
    }
    free(paths);
    buf_free(&t->journal);
    buf_free(&t->moves);
    return rc < 0 ? rc : file_sync_directory(t->run->place.attempts);
}

static int take_from(void *arg, const struct leftover *old)
{
    struct taking *t = arg;
    struct run *r = t->run;
    size_t left = old->finished_n;
    bool same = has_same_command(&r->job, old);
    for (uint32_t i = 0; same && i < old->file.plan.files_n; i++) left -= old->tasks[i].exists && plan_move(t, old, i);
    int rc = t->moves.n ? move_files(t) : 0;
    if (rc < 0)
        buf_printf(&r->why, "cannot take the finished files of %s: %s", old->path, err_text(rc));
    else if (left)
        mr__say("%s has %zu finished file%s of another %s, and is kept until this job succeeds", old->path, left,
                left == 1 ? "" : "s", same ? "input" : "command");
    else
        discard(r, old);
    return rc;
}

static struct omap *tasks_by_path(const struct plan *plan)
{
    struct omap *tasks = omap_new();
    for (size_t i = 0; i < plan->files_n; i++) mr__name_put(tasks, slice_str(plan->files[i].path), i);
    return tasks;
}

int mr__leftovers_take(struct run *r, bool *any)
{
    struct taking t = {
        .run = r, .tasks = tasks_by_path(&r->plan), .taken = xcalloc(r->plan.files_n + 1, sizeof *t.taken)};
    struct mr_ticker *ticker = mr__ticker_start("collecting the files of earlier runs", 0, &r->place);
    int rc = for_each_leftover(r, r->place.output, take_from, &t);
    mr__ticker_stop(ticker);
    omap_free(t.tasks);
    free(t.taken);
    *any = t.any;
    return rc;
}

/* ---- making space ---- */

struct release {
    const struct run *run;
    struct omap *tasks; /* as in struct taking */
    uint64_t files, bytes;
};

static bool is_worth_keeping(const struct release *c, const struct leftover *old, uint32_t number)
{
    const struct run *r = c->run;
    const struct input_file *then = &old->file.plan.files[number];
    uint64_t task;
    if (!mr__name_get(c->tasks, slice_str(then->path), &task))
        return !deletes(r) && lacks_input(&old->file.plan, number);
    return has_same_command(&r->job, old) &&
           mr__each_is_current(&r->job, &r->plan.files[task], then->stamp, old->tasks[number].digest);
}

static int release_from(void *arg, const struct leftover *old)
{
    struct release *c = arg;
    for (uint32_t i = 0; i < old->file.plan.files_n; i++) {
        struct mr_tally tally;
        if (!old->tasks[i].exists || is_worth_keeping(c, old, i)) continue;
        SCOPED_TEXT directory = mr__results_directory(old->attempts, i, old->tasks[i].attempt);
        if (mr__results_walk(directory, NULL, NULL, &tally) == 0 && file_remove_tree(directory) == 0) {
            c->files += tally.files;
            c->bytes += tally.bytes;
        }
    }
    return 0;
}

void mr__leftovers_release(const struct run *r, const char *output)
{
    struct release c = {.run = r, .tasks = tasks_by_path(&r->plan)};
    uint64_t before = mr__reclaim_free_bytes(output);
    for_each_leftover(r, output, release_from, &c);
    if (c.files)
        mr__say("removed %llu unpublished file%s of earlier runs, because this job needs the space",
                (unsigned long long)c.files, c.files == 1 ? "" : "s");
    mr__reclaim_await(output, before, c.bytes);
    omap_free(c.tasks);
}
