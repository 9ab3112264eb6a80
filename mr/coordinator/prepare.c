/* prepare.c - makes the job, plan and directories of a run (coord.h). It refuses what it can before any task runs. */
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mr/coordinator/coord.h"
#include "mr/coordinator/feedback.h"
#include "mr/coordinator/fit.h"
#include "mr/coordinator/handoff.h"
#include "mr/coordinator/kind.h"
#include "mr/coordinator/losses.h"
#include "mr/coordinator/reclaim.h"
#include "mr/define/define.h"
#include "mr/define/validate.h"
#include "mr/job/programs/environment.h"
#include "mr/job/programs/shipped.h"
#include "mr/plan/cut.h"
#include "mr/plan/document.h"
#include "mr/plan/state/access.h"
#include "mr/plan/state/owner.h"
#include "mr/plan/state/workdir.h"
#include "mr/shuffle/fold.h"
#include "mr/task/piece.h"
#include "mr/task/sample.h"
#include "mr/util.h"

#define SPLIT_DEFAULT  (16ULL * MIB)
#define MAP_ONLY_PARTS 32U /* at most; each part opens every map output */

static const struct mr_run_kind *const kinds[] = {&mr__ordinary_runs, &mr__each_runs, &mr__join_runs, NULL};

/* Frees everything but the job, its plan and its options. */
static void forget_work(struct run *r)
{
    for (size_t i = 0; r->of_maps && i < r->plan.splits_n; i++) mr__counters_free(&r->of_maps[i]);
    for (uint32_t i = 0; r->of_reduces && i < r->job.reducers; i++) mr__counters_free(&r->of_reduces[i]);
    mr__counters_free(&r->so_far);
    mr__counters_free(&r->earlier);
    mr__notices_free(&r->progress.notices);
    mr__excerpts_free(r->excerpts);
    free(r->of_maps);
    free(r->of_reduces);
    free(r->final_attempts);
    free(r->digests);
    free(r->pieces);
    if (mr__kind(r)->close) mr__kind(r)->close(r);
    free(r->restored[SCHED_MAP]);
    free(r->restored[SCHED_REDUCE]);
    mr__jobdir_close(&r->place);
    if (r->dir) mr__workdir_remove(r->dir);
    if (r->lock >= 0) close(r->lock);
    free(r->dir);
    buf_free(&r->why);
}

void mr__run_free(struct run *r)
{
    forget_work(r);
    free(r->rerun);
    mr__plan_free(&r->plan);
    mr__job_free(&r->job);
}

/* What depends on the plan, and the working directory. */
int mr__run_equip(struct run *r)
{
    int rc = mr__workdir_make(r->o->workdir, &r->dir, &r->lock, &r->why);
    if (rc < 0) return rc;
    if (strcmp(r->job.map, "ii") == 0) mr__name_documents(r->plan.files, r->plan.files_n);
    r->recount = r->plan.unreadable_n > 0;
    r->of_maps = xcalloc(r->plan.splits_n + 1, sizeof *r->of_maps);
    r->of_reduces = xcalloc(r->job.reducers, sizeof *r->of_reduces);
    r->final_attempts =
        xcalloc(mr__maps_are_final(&r->job) ? r->plan.splits_n : r->job.reducers, sizeof *r->final_attempts);
    if (mr__pieces_suit(&r->job) && (r->o->resume || mr__run_may_span_machines(r)))
        r->pieces = xcalloc(r->plan.splits_n + 1, sizeof *r->pieces);
    if (r->job.update.recipe) r->digests = xcalloc(r->plan.splits_n + 1, sizeof *r->digests);
    return 0;
}

static void count_tasks(struct job *j, const struct plan *plan)
{
    j->maps = (uint32_t)plan->splits_n;
    if (j->format.order.map_only && !mr__job_kind(j)->chooses_parts)
        j->reducers = (uint32_t)max_u64(1, min_u64(j->maps, MAP_ONLY_PARTS));
    if (mr__maps_are_final(j)) j->reducers = 0;
}

static int make_plan(struct run *r)
{
    const struct mr_options *o = r->o;
    const char *output = r->chain && r->chain->place->output ? r->chain->place->output : o->output;
    struct plan_options how = {.output = output, .progress = mr__progress_planned, .arg = &r->progress};

    how.find_earlier = mr__feedback_find_outputs;
    how.job = &r->job;
    how.fit = mr__fit_job(&r->job, o, r->settings);
    if (mr__fit_may_guess(r)) how.guessed_step = &r->job.planning.guessed_step;
    how.growing = r->job.planning.growing;
    how.grows_splits = !o->split_bytes && mr__fold_suits(&r->job) && !mr__splits_can_change_result(&r->job);
    how.has_own_mapper = !mr__program_is_built_in(r->job.map);
    if (r->job.planning.selects) how.selection = r->settings->selection;
    if (r->job.planning.selects && !mr_selects(&how.selection)) {
        buf_printf(&r->why, "the chain stopped before it had selected its input; start it again");
        return -ENOENT;
    }
    mr__progress_planning(&r->progress, o->json);
    uint64_t split_bytes = o->split_bytes ? o->split_bytes : SPLIT_DEFAULT;
    int rc = mr__kind(r)->plan(r, split_bytes, &how);
    mr__progress_clear(&r->progress);
    if (rc == 0) mr__handoff_numbers(&r->job, &r->plan);
    count_tasks(&r->job, &r->plan);
    mr__job_limit_parts(&r->job, &r->plan.warnings);
    if (rc == 0) rc = mr__job_check(&r->job, &r->plan.warnings, &r->why);
    if (rc == 0 && mr__kind(r)->settle) rc = mr__kind(r)->settle(r);
    mr__fit_note_rerun(r);
    return rc;
}

static bool lacks_input(const struct run *r)
{
    return r->plan.files_n == 0 || (mr__kind(r)->lacks_input && mr__kind(r)->lacks_input(r));
}

/* In a chain, the first job knows the input, and so it checks the output of the whole chain. */
static int check_losses(const struct run *r, const char *output, bool finished, struct buf *why)
{
    if (r->chain ? r->chain->no > 1 : !r->o->replace) return 0;
    if (r->chain && r->chain->place->output) output = r->chain->place->output;
    int rc = lacks_input(r) ? mr__losses_check_results(r, output, NULL, why) : mr__losses_check_mounts(r, output, why);
    if (rc < 0 || r->plan.files_n == 0) return rc;
    return mr__losses_check_originals(r, output, finished, why);
}

int mr__run_check_replace(const struct run *r, const char *output, bool finished, struct buf *why)
{
    SCOPED_BUF refusal = {0};
    int rc = r->o->replace ? mr__output_replaceable(output, r->job.force, &refusal) : 0;
    int loss = rc == 0 || rc == -ENOTEMPTY ? check_losses(r, output, finished, why) : 0;
    if (loss == 0) put_bytes(why, buf_slice(&refusal)); /* Otherwise its advice to add --force would not help. */
    return loss ? loss : rc;
}

int mr__run_check_output(struct run *r, const char *output)
{
    int rc = r->update ? 0 : mr__output_check(output, r->o->replace, &r->why);
    if (rc == -EEXIST && mr__kind(r)->existing_output_advice)
        buf_printf(&r->why, "%s", mr__kind(r)->existing_output_advice);
    if (rc == 0) rc = mr__shipped_check_output(&r->job, output, &r->why);
    return rc < 0 ? rc : mr__run_check_replace(r, output, false, &r->why);
}

/* Job and plan. */
int mr__run_prepare(struct run *r, const struct mr_options *o, const struct mr_settings *s,
                    const struct in_chain *chain)
{
    signal(SIGPIPE, SIG_IGN); /* programs may stop reading, and so may whoever reads our stdout */
    *r = (struct run){
        .o = o, .settings = s, .chain = chain, .lock = -1, .place = {.journal = -1, .beat = -1}, .ours = true};
    if (o->resume) return 0;
    int rc = 0;
    if (chain) {
        r->job = *chain->job;
        *chain->job = (struct job){0};
    } else {
        rc = mr__job_make(o, s, &r->job, &r->why);
        if (rc == 0 && o->only && o->inputs_n == 1) rc = mr__handoff_task(o->inputs[0], &r->job, &r->why);
    }
    if (rc == 0 && o->inputs_n == 0 && !r->job.planning.selects) {
        buf_printf(&r->why, "a job needs --input");
        rc = -EINVAL;
    }
    return rc < 0 ? rc : make_plan(r);
}

/* Built-in programs have no effects, and a job of a second is run again as fast as it is resumed. The reader of --json
 * is told of the job's directory, and other machines find the job there. */
static bool may_be_brief(const struct run *r, const char *path)
{
    const struct job *j = &r->job;
    if (r->chain || r->o->local || r->o->json || r->o->workers < 0 || mr__run_may_span_machines(r)) return false;
    return mr__brief_ns() && !mr__maps_are_final(j) && !j->files.count && !mr__job_has_user_code(j) &&
           !mr__access_is_guest(path);
}

static int clear_way(struct run *r, const char *output)
{
    int rc = 0;
    for (const struct mr_run_kind *const *k = kinds; rc == 0 && *k; k++)
        if ((*k)->leftovers.examine) rc = (*k)->leftovers.examine(r, output);
    if (rc < 0 || !(r->plan.files_n || r->update) || r->chain || !mr__reclaim_runs(output, r->o->workdir)) return rc;
    for (const struct mr_run_kind *const *k = kinds; *k; k++)
        if ((*k)->leftovers.release) (*k)->leftovers.release(r, output);
    return 0;
}

/* The job comes into being. */
int mr__run_begin(struct run *r, const struct mr_options *o)
{
    SCOPED_BUF text = {0};
    SCOPED_TEXT output = mr__output_path(o->output), path = mr__jobdir_path(o->output, r->job.id, &r->why);
    int rc = path ? 0 : -EINVAL;

    if (rc == 0) rc = mr__run_check_output(r, output);
    if (rc == 0) rc = clear_way(r, output);
    if (rc == 0) rc = mr__run_equip(r);
    if (rc == 0) rc = mr__sample_cuts(&r->job, &r->plan, r->dir, &r->why);
    if (rc == 0) {
        free(r->job.attempts);
        r->job.attempts = str_printf("%s/attempts", path);
        struct jobfile f = {.job = r->job,
                            .plan = r->plan,
                            .rerun = (char *)r->o->rerun,
                            .attempts = mr__run_attempts(r),
                            .replace = o->replace};
        mr__jobfile_encode(&text, &f);
        rc = (may_be_brief(r, path) ? mr__jobdir_reserve : mr__jobdir_create)(path, output, buf_slice(&text),
                                                                              o->workdir, &r->place, &r->why);
    }
    if (r->chain) r->place.above = r->chain->place;
    return rc;
}

/* Turns a job that has retreated from guessed cuts into a new one with the same files. */
int mr__run_plan_again(struct run *r, const char *output)
{
    struct plan_options how = {.progress = mr__progress_planned, .arg = &r->progress};
    struct format format = mr__job_input_format(&r->job);
    uint64_t step = r->job.planning.guessed_step;

    mr__progress_note(&r->progress, "a CSV file could not be cut at the guessed line ends, so the job scans its input "
                                    "and starts again");
    forget_work(r);
    struct run old = *r;
    *r = (struct run){.o = &r->own,
                      .own = *r->o,
                      .settings = old.settings,
                      .chain = old.chain,
                      .job = old.job,
                      .plan = old.plan,
                      .rerun = old.rerun,
                      .lock = -1,
                      .place = {.journal = -1, .beat = -1},
                      .ours = true};
    r->own.resume = NULL;
    r->own.output = output;
    free(r->job.id);
    r->job.id = mr__job_id();
    r->job.planning.guessed_step = 0;
    r->job.has_umask = false;
    r->job.files.copy = 0;
    buf_clear(&r->plan.warnings); /* The tasks have read broken records. */
    mr__progress_planning(&r->progress, r->o->json);
    int rc = mr__plan_recut(&r->plan, step, &format, &how, &r->why);
    mr__progress_clear(&r->progress);
    count_tasks(&r->job, &r->plan);
    return rc;
}

void mr__run_clean(struct run *r)
{
    struct mr_ticker *ticker = mr__ticker_start("removing temporary files", 0, NULL);
    mr__output_clean(r->place.path);
    for (const struct mr_run_kind *const *k = kinds; *k; k++)
        if ((*k)->leftovers.discard) (*k)->leftovers.discard(r);
    if (r->plan.files_n || r->update) mr__jobdir_discard_dead(r->place.path, r->o->workdir);
    if (r->update) mr__excerpts_prune_logs(r->excerpts, r->place.path); /* The next update would pay for each. */
    mr__access_hand_over_job(&r->place);
    mr__ticker_stop(ticker);
}
