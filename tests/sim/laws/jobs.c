/* jobs.c - see jobs.h. The linker replaces the three functions by which a job uses its event loop. */
#include "tests/sim/laws/jobs.h"

#include "admin/backup/cmd.h"
#include "admin/hold/hold.h"

#define CALL_MS    15000u
#define SESSION_MS 20000u

/* NOLINTBEGIN(clang-diagnostic-reserved-identifier): the linker requires these names */
void __wrap_io_loop_run(struct laws_job *j);
void __wrap_io_loop_stop(struct laws_job *j);
struct clock *__wrap_io_clock(struct laws_job *j);

void __wrap_io_loop_run(struct laws_job *j)
{
    j->resumes = false;
    laws_await(j->w, &j->resumes);
    if (j->waits_left && --j->waits_left == 0) backup_fail(&j->job, -EINTR, "killed");
}

void __wrap_io_loop_stop(struct laws_job *j) { j->resumes = true; }
struct clock *__wrap_io_clock(struct laws_job *j) { return sim_clock(j->w->cluster->world, SIM_CLIENT_PROC); }
/* NOLINTEND(clang-diagnostic-reserved-identifier) */

static void say(struct backup_cmd *job, const char *text)
{
    sim_say(container_of(job, struct laws_job, job)->w->cluster, "laws: job: %s", text);
}

void laws_begin_job(struct laws *w, struct laws_job *j, const struct fs_snapshot *snapshot)
{
    *j = (struct laws_job){{(struct io_loop *)j, laws_new_client(w, SESSION_MS), .timeout_ms = CALL_MS,
                            .snapshot = snapshot, .warn = say, .restore.inform = say, .advice = "repeat it"},
                           .w = w};
    j->job.holds = holds_new(j->job.loop, j->job.kv, CALL_MS);
    const int err = backup__call(&j->job, &(struct kv_op){.code = KV_STATFS}, &(struct kv_reply){0});
    if (err) backup_fail(&j->job, err, "the cluster does not respond: %s", err_text(err));
    if (!err && snapshot) backup_hold(&j->job, snapshot);
}

static void on_closed(void *job) { ((struct laws_job *)job)->resumes = true; }

static bool is_excused(const struct laws_job *j, int err)
{
    if (err == -EBUSY || err == -EUCLEAN) return j->w->has_failed_job;
    if (err == -EINTR) return true;
    return j->w->is_random && (err == -ETIMEDOUT || err == -ENOSPC || err == QE_SESSION);
}

int laws_end_job(struct laws_job *j, int refusal)
{
    const int err = j->job.err;
    holds_free(j->job.holds);
    j->resumes = err == -EINTR;
    if (!j->resumes) kv_client_close(j->job.kv, clock_now(io_clock(j->job.loop)) + CALL_MS * NS_PER_MS, on_closed, j);
    laws_await(j->w, &j->resumes);
    kv_client_free(j->job.kv);
    laws_follow_files(j->w);
    if (!err) return 0;
    say(&j->job, j->job.message);
    if (err != refusal && !is_excused(j, err))
        laws_broken(j->w, LAW_FINISH, "a job fails with %s: %s", err_text(err), j->job.message);
    j->w->has_failed_job |= err != refusal;
    return err;
}
