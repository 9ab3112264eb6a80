/* outcome.c - reports how a run has ended, and how to continue one that has failed (coord.h). */
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "mr/coordinator/audit.h"
#include "mr/coordinator/coord.h"
#include "mr/coordinator/kind.h"
#include "mr/coordinator/reclaim.h"
#include "mr/plan/growing.h"
#include "mr/plan/state/workdir.h"
#include "mr/plan/unchanged.h"
#include "mr/task/named_files.h"
#include "mr/task/space.h"
#include "mr/util.h"
#include "util/interrupt.h"

void mr__run_report(struct run *r, const struct sched_facts *facts, double local_share)
{
    const struct counters *counters = mr__run_so_far(r);
    if (mr__kind(r)->warn) mr__kind(r)->warn(r, counters);
    struct mr_audit audit = mr__run_audit(r);
    SCOPED_BUF rows = {0}, examples = {0};
    mr__audit_report(&audit, r->o->json, &r->plan.warnings, &rows, &examples);
    uint64_t named = mr__named_files_reported(counters).files;
    if (named)
        buf_printf(&rows, r->o->json ? ", \"named_files\": %llu" : "; named files: %llu", (unsigned long long)named);
    if (r->job.planning.growing) mr__growing_report(&r->plan, r->o->json, &rows);
    if (local_share >= 0 && r->o->json) buf_printf(&rows, ", \"local_share\": %.3f", local_share);
    if (local_share >= 0 && !r->o->json) buf_printf(&rows, "; %.0f %% of the input was local", 100 * local_share);
    mr__idle_report(r, facts, &rows);
    mr__progress_done(&r->progress, counters, facts, buf_slice(&rows), buf_slice(&examples));
}

bool mr__run_lost(struct run *r, int err)
{
    /* The chain's directory tells what happened to all of it. */
    const struct jobdir *above = r->place.above;
    const struct jobdir *d = above && mr__jobdir_mine(above) == -ESTALE ? above : &r->place;
    struct job_look look = {0};
    bool over = false;

    if (err != -ESTALE) {
        if (mr__space_is_error(err)) r->causes |= RUN_LACKS_SPACE;
        buf_printf(&r->why, "cannot write to the job's directory %s: %s", r->place.path, err_text(err));
        return false;
    }
    int rc = mr__jobdir_look(d->path, &look);
    if (rc == -ENOENT && !mr__jobdir_at(d->path, &d->site)) {
        buf_printf(&r->why, "the job's directory %s and its parent have disappeared; is it mounted?", d->path);
        return false;
    }
    r->ours = false;
    /* One that was born and looks unborn is being removed: its marks may go before the rest. */
    if (rc == -ENOENT || (rc == 0 && (look.state == JOB_CANCELLED || look.state == JOB_UNBORN))) {
        buf_printf(&r->why, "the job was cancelled");
        r->cancelled = d->path;
        over = true;
    } else if (rc == 0 && look.state == JOB_DONE) {
        buf_printf(&r->why, "another coordinator has taken this job over, and finished it");
        over = true;
    } else {
        buf_printf(&r->why, "another coordinator has taken this job over (epoch %u; this one had %u)", look.epoch,
                   d->epoch);
    }
    mr__look_free(&look);
    return over;
}

void mr__stopped_by(struct buf *why, int signum)
{
    buf_printf(why, "stopped by %s", signum == SIGINT ? "Ctrl-C" : "SIGTERM");
}

void mr__say_how_to_go_on(const char *path, const char *workdir)
{
    SCOPED_BUF b = {0};
    buf_printf(&b, "the finished work is kept in %s", path);
    mr__advise_resume(&b, path, workdir);
    mr__say("%.*s", (int)b.n, b.p);
}

/* Unless it is done, or given away. */
static void say_how_to_go_on(const struct run *r)
{
    if (!r->place.path || !r->ours) return;
    const char *path = r->chain ? r->chain->place->path : r->place.path;
    if (r->causes & RUN_INPUT_CHANGED)
        mr__say("the job cannot be resumed with a changed or removed input; the next run with this output removes %s",
                path);
    else if (mr__run_is_refused_for_good(r))
        mr__say("resuming would fail in the same way; the next successful run with this output removes %s", path);
    else
        mr__say_how_to_go_on(path, r->o->workdir);
}

static bool reads_changed_input(const struct run *r, uint32_t map)
{
    int64_t began_ns = mr__job_began(r->place.path);
    bool has_changed = false;
    struct task t;
    mr__run_map_task(r, map, 0, &t);
    for (uint32_t i = 0; i <= t.more_n && !has_changed; i++) {
        struct input_file file = mr__task_file(&t, i);
        has_changed = mr__input_has_changed(&file, began_ns);
    }
    mr__task_free(&t);
    return has_changed;
}

/* Another program reports a lack of space only in its messages. */
void mr__run_note_failed_task(struct run *r, const struct task_result *result)
{
    if (result->lacks_space || mr__space_named_in(buf_slice(&result->err))) r->causes |= RUN_LACKS_SPACE;
    if (result->phase == SCHED_MAP && !mr__maps_are_final(&r->job) && reads_changed_input(r, result->no))
        r->causes |= RUN_INPUT_CHANGED;
}

void mr__run_record_failure(const struct run *r,
                            void (*write)(void *arg, const char *dir, const char *name, struct slice text), void *arg)
{
    const char *const dirs[] = {r->place.own, r->place.above ? r->place.above->own : NULL};
    for (size_t i = 0; i < 2 && dirs[i]; i++) {
        write(arg, dirs[i], "failed", buf_slice(&r->why));
        write(arg, dirs[i], MR_CAUSE_FILE, slice_str(r->causes & RUN_LACKS_SPACE ? MR_CAUSE_SPACE : MR_CAUSE_OTHER));
    }
}

static void write_now(void *arg, const char *dir, const char *name, struct slice text)
{
    mr__write_file(dir, name, text);
}

/* A job in a pipe cannot be resumed. */
static void abandon(struct run *r)
{
    if (!r->settings || !r->settings->pipes || !r->place.path || !r->ours) return;
    r->ours = false;
    r->cancelled = r->chain ? r->chain->place->path : r->place.path;
    mr__jobdir_drop_outputs(r->cancelled, r->o->workdir);
}

void mr__run_fail(struct run *r)
{
    abandon(r);
    mr__progress_failed(&r->progress, buf_slice(&r->why));
    if (r->o->local && r->place.path && r->ours)
        mr__run_record_failure(r, write_now, NULL); /* Otherwise the scribe has. */
    say_how_to_go_on(r);
}

void mr__run_leave(struct run *r)
{
    mr__run_fail(r);
    if (r->cancelled) mr__rmtree(r->cancelled);
    mr__workdir_remove(r->dir);
    interrupt_finish();
    _Exit(MR_EXIT_FAILED);
}
