/* resume.c - see resume.h.
 *
 * Happy path: the job's directory is found, its coordinator is dead, the token is renamed, description and journals are
 * read. Reduce tasks whose file is there are done. Map outputs are on their workers' disks: those that workers bring
 * when they join are kept; what belonged to a worker that is known to be dead is waited for only if its directory is
 * still there, for one of ours to take over.
 *
 * A chain (chain.c) is taken over in the same way.
 *
 * Failure modes: somebody else is faster, the job is over meanwhile, the description is damaged or of another version:
 * said, and nothing is changed but the epoch. */
#include "mr/coordinator/resume.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mr/plan/state/chainfile.h"
#include "mr/job/warning.h"
#include "mr/worker/estate.h"
#include "mr/plan/state/journal.h"
#include "mr/coordinator/standby.h"
#include "mr/task/piece.h"
#include "mr/util.h"
#include "mr/coordinator/kind.h"
#include "mr/coordinator/publication.h"
#include "mr/plan/state/workdir.h"

/* ---- the description ---- */

static int read_description(struct run *r, const char *path, struct jobfile *f)
{
    struct chainfile chain = {0};
    SCOPED_BUF b = {0};
    int rc = mr__description_read(path, &b);

    if (rc == 0 && mr__chainfile_is(buf_slice(&b)))
        rc = mr__chainfile_decode(buf_slice(&b), &chain); /* it was none that could be read */
    else if (rc == 0)
        rc = mr__jobfile_decode(buf_slice(&b), f);
    if (rc == 0 && (f->is_outdated || chain.is_outdated)) rc = QE_VERSION;
    if (rc == QE_CORRUPT && mr__jobdir_state(path) == JOB_UNBORN) rc = -ENOENT; /* its maker died over it */
    if (rc == -ENOENT)
        buf_printf(&r->why, "the job %s never began; start it again", path);
    else if (rc == QE_VERSION)
        buf_printf(&r->why,
                   "the job %s was started by another release, and this one cannot continue it; finish it with "
                   "that release, or remove it and its finished files with mr cancel and start it again",
                   path);
    else if (rc < 0)
        buf_printf(&r->why, "cannot read the job's description %s/job: %s", path, err_text(rc));
    mr__chainfile_free(&chain);
    return rc;
}

/* The job's directory may have another name here than where the job was started: another mount point. */
static void adopt(struct run *r, const char *path, struct jobfile *f)
{
    SCOPED_TEXT from = mr__job_home(&f->job);
    struct moved m = mr__moved(from, path);

    mr__repath_in(&r->place.output, &m);
    mr__repath_in(&f->job.attempts, &m);
    mr__repath_in(&f->job.cwd, &m);
    for (uint32_t i = 0; i < f->job.files.count; i++) mr__repath_in(&f->job.files.paths[i], &m);
    for (size_t i = 0; i < f->plan.files_n; i++) mr__repath_input(&f->plan.files[i].path, &f->plan.files[i].name, &m);
    r->job = f->job;
    if (r->settings && r->settings->extras.force) r->job.force = true;
    r->plan = f->plan;
    r->rerun = f->rerun;
    r->own = *r->o;
    r->own.rerun = *f->rerun ? f->rerun : NULL;
    r->own.replace = r->o->replace || f->replace;
    if (!r->own.attempts) r->own.attempts = f->attempts;
    r->o = &r->own;
    if (r->chain) r->place.above = r->chain->place;
}

int mr__resume_turn(const char *path, bool standby, uint64_t beat_ns, struct jobdir *out, struct buf *why)
{
    uint32_t epoch = 0;
    int rc;
    do {
        rc = mr__await_turn(path, standby, beat_ns, &epoch, why);
        if (rc != TURN_TAKE) return rc == TURN_DONE ? -EALREADY : rc;
        buf_clear(why);
        rc = mr__jobdir_take(path, epoch, out, why);
    } while (rc == -ESTALE && standby);
    return rc;
}

/* Who holds the chain's token need not wait for who held it before. */
static int take_of_chain(struct run *r, const char *path)
{
    struct job_look look;
    int rc;
    do {
        if ((rc = mr__jobdir_look(path, &look)) < 0) return rc;
        buf_clear(&r->why);
        rc = look.state == JOB_DONE ? -EALREADY : mr__jobdir_take(path, look.epoch, &r->place, &r->why);
        mr__look_free(&look);
    } while (rc == -ESTALE);
    return rc;
}

void mr_note_new_run(const char *output)
{
    if (output && access(output, F_OK) == 0) mr__jobdir_supersede(output);
}

/* The coordinator that published the output may have died before it synced. */
int mr__resume_say_done(const char *asked, const char *path, struct buf *why)
{
    if (mr__jobdir_is_superseded(asked, path)) {
        buf_printf(why, "the last run for %s has not begun a job, so the output is still that of the earlier job "
                        "%s; start it again without --resume", asked, mr__jobdir_id(path));
        return -ENOENT;
    }
    int rc = file_sync_directory(path);
    if (rc == 0) rc = file_sync_parent(path);
    if (rc < 0) {
        buf_printf(why, "cannot make the output of the job %s durable: %s", path, err_text(rc));
        return rc;
    }
    SCOPED_TEXT output = mr__jobdir_output_here(path), marker = str_printf("%s/_SUCCESS", output);
    mr__output_clean(path);
    rc = access(marker, F_OK) < 0 ? -errno : MR_RESUME_DONE;
    if (rc < 0)
        buf_printf(why, "the job %s is done, but its output is gone (%s: %s); run it again without --resume",
                   mr__jobdir_id(path), marker, err_text(rc));
    else
        mr__say("the job %s is done; its output is %s", mr__jobdir_id(path), output);
    return rc;
}

static int resume_each(struct run *r, struct job *j)
{
    if (r->o->skip_bad) j->format.skip_bad = r->o->skip_bad;
    if (mr__maps_are_final(j)) return 0;
    buf_printf(&r->why, "mr each did not start this job; continue it with mr run --resume");
    return -EINVAL;
}

int mr__resume_take(struct run *r)
{
    SCOPED_TEXT path = mr__jobdir_find(r->o->resume, &r->why);
    struct jobfile f = {0};
    if (path) mr__jobdir_await_birth(path);
    int rc = path ? read_description(r, path, &f) : -ENOENT;

    uint64_t beat_ns = f.job.beat_ns; /* of the previous coordinator */
    if (rc == 0) rc = mr__job_set_limits(&f.job, r->o, &r->why);
    if (rc == 0 && r->settings && r->settings->command) rc = resume_each(r, &f.job);
    if (rc == 0)
        rc = r->chain ? take_of_chain(r, path) : mr__resume_turn(path, r->o->standby, beat_ns, &r->place, &r->why);
    if (rc == -EALREADY) rc = mr__resume_say_done(r->o->resume, path, &r->why);
    if (rc == 0) {
        adopt(r, path, &f);
        r->own.output = r->place.output;
    } else {
        mr__jobfile_free(&f);
    }
    return rc;
}

/* ---- the journals ---- */

/* Of this machine, and gone. "HOST PID". */
static bool is_gone(struct slice holder)
{
    SCOPED_TEXT text = mr__str(holder), host = mr__this_host();
    const char *space = strrchr(text, ' ');
    bool here = space && strlen(host) == (size_t)(space - text) && strncmp(text, host, strlen(host)) == 0;
    int pid = here ? atoi(space + 1) : 0;
    return pid > 1 && kill(pid, 0) < 0 && errno == ESRCH;
}

struct replay {
    struct run *run;
    bool *lies_here; /* by map task: its output is in a directory where our workers will look */
    uint64_t beat_at;
};

/* There may be very many on a slow disk, and a standby shall not take us for dead. */
static void beat(struct replay *p)
{
    if (mr__now() < p->beat_at) return;
    (void)!mr__jobdir_beat(&p->run->place); /* whoever has the job by now will be noticed soon enough */
    p->beat_at = mr__now() + p->run->job.beat_ns;
}

static void note_outputs(void *arg, const char *path)
{
    struct replay *p = arg;
    struct estate *e = mr__estate_open(path, p->run->job.id, p->run->job.reducers);
    struct task_result r;
    bool whole;
    while (mr__estate_next(e, &r, &whole)) {
        if (whole && r.no < p->run->plan.splits_n) p->lies_here[r.no] = true;
        mr__result_free(&r);
        beat(p);
    }
    mr__estate_close(e);
}

static void replay(void *arg, const struct journal_entry *e)
{
    struct replay *p = arg;
    struct run *r = p->run;
    struct counters c = {0};

    beat(p);
    if (e->kind != JOURNAL_DONE || e->task >= (e->phase == SCHED_MAP ? r->plan.splits_n : r->job.reducers)) return;
    if (mr__run_outdated(r, e->phase, e->attempt) || !mr__counters_decode(e->counters, &c)) return;
    if (mr__kind(r)->is_kept && !mr__kind(r)->is_kept(r, e, &c)) {
        mr__counters_free(&c);
        return;
    }
    struct restored *t = &r->restored[e->phase][e->task];
    bool differs = e->phase == SCHED_MAP && t->digest && t->digest != e->digest;
    *t = (struct restored){.done = true, .attempt = e->attempt, .digest = e->digest};
    for (uint32_t i = 0; i < r->job.reducers && differs; i++) r->restored[SCHED_REDUCE][i].done = false;
    if (e->phase == SCHED_MAP) {
        bool gone = is_gone(e->holder);
        if (r->pieces) r->pieces[e->task] = e->piece;
        t->done = mr__maps_are_final(&r->job) || (!r->o->local && (!gone || p->lies_here[e->task]));
        r->waits = r->waits || (t->done && !gone && e->holder.n); /* A file from an earlier job has no holder. */
    }
    if (r->update) r->digests[e->task] = e->digest;
    mr__run_commit(r, e->phase, e->task, e->attempt, &c);
}

/* The file is what was counted. (A coordinator on a filesystem without links may have taken it away.) */
static bool is_there(const struct run *r, uint32_t no)
{
    return mr__run_has_part(r, no, r->restored[SCHED_REDUCE][no].attempt, r->of_reduces[no].built_in[MR_OUTPUT_BYTES]);
}

/* Forgets the pieces that are gone, and returns the number of the others. */
static uint32_t check_pieces(struct replay *p)
{
    struct run *r = p->run;
    uint32_t n = 0;
    for (size_t i = 0; r->pieces && i < r->plan.splits_n; i++) {
        struct piece *piece = &r->pieces[i];
        struct stat st;
        if (!piece->bytes) continue;
        SCOPED_TEXT path = mr__piece_path(r->place.attempts, piece);
        if (stat(path, &st) < 0 || (uint64_t)st.st_size != piece->bytes) *piece = (struct piece){0};
        n += piece->bytes != 0;
        beat(p);
    }
    return n;
}

/* Returns true if a task of the previous release may have given another result. */
static bool has_new_rules(const struct job *j) { return mr__has_cells(&j->format) || j->format.table.rules; }

static void compare_programs(struct run *r)
{
    r->valid = mr__fingerprint_compare(&r->job, r->place.path, r->place.epoch);
    if (has_new_rules(&r->job) && r->valid.rules > r->valid.map) {
        r->valid.map = r->valid.rules;
        r->valid.reduce = (uint32_t)max_u64(r->valid.reduce, r->valid.map);
        mr__say("the previous release has read tables by other rules, so its tasks run again");
    } else if (r->valid.map == r->place.epoch) {
        mr__say("the map or combine program has changed since the job last ran, so all tasks run again");
    } else if (r->valid.reduce == r->place.epoch) {
        mr__say("the reduce program has changed since the job last ran, so all reduce tasks run again");
    }
}

/* The files of `mr each` do not depend on each other, so a repaired script costs none of them. */
static void prepare_each(struct replay *p)
{
    struct run *r = p->run;
    if (mr__fingerprint_compare(&r->job, r->place.path, r->place.epoch).map)
        mr__warn(&r->plan.warnings, "a file that the command names has changed, but finished files are kept; to make "
                                    "them again, cancel the job and start it anew");
    for (size_t i = 0; i < r->plan.files_n; i++) {
        mr__kind(r)->refresh_input(&r->plan, i);
        beat(p);
    }
}

int mr__resume_replay(struct run *r)
{
    struct replay p = {.run = r, .lies_here = xcalloc(r->plan.splits_n + 1, sizeof *p.lies_here)};
    uint32_t maps = 0, reduces = 0;
    SCOPED_TEXT base = str_printf("%.*s", (int)(strrchr(r->dir, '/') - r->dir), r->dir);

    if (mr__kind(r)->refresh_input) {
        prepare_each(&p);
    } else {
        compare_programs(r);
        mr__workdir_each(base, note_outputs, &p);
    }
    r->restored[SCHED_MAP] = xcalloc(r->plan.splits_n + 1, sizeof(struct restored));
    r->restored[SCHED_REDUCE] = xcalloc(r->job.reducers, sizeof(struct restored));
    int rc = mr__journal_read(r->place.path, replay, &p);
    free(p.lies_here);
    if (rc < 0) {
        buf_printf(&r->why, "cannot read the journals in %s: %s", r->place.path, err_text(rc));
        return rc;
    }
    for (uint32_t i = 0; i < r->job.reducers; i++) {
        struct restored *t = &r->restored[SCHED_REDUCE][i];
        t->done = t->done && is_there(r, i) && mr__publication_has_named_files(r, i);
        beat(&p);
        reduces += t->done;
    }
    for (size_t i = 0; i < r->plan.splits_n; i++) maps += r->restored[SCHED_MAP][i].done;
    if (mr__maps_are_final(&r->job) && !r->o->resume) {
        mr__say("%u of %zu files are kept from an earlier run of this command", maps, r->plan.files_n);
        return 0;
    }
    if (mr__maps_are_final(&r->job)) {
        mr__say("resuming the job %s: %u of %zu files are done; any that were added since its start are not read",
                r->job.id, maps, r->plan.files_n);
        return 0;
    }
    mr__say("resuming the job %s in epoch %u: %u of %u reduce tasks are done, and %u of %zu map outputs may still "
            "be with their workers",
            r->job.id, r->place.epoch, reduces, r->job.reducers, maps, r->plan.splits_n);
    uint32_t pieces = check_pieces(&p);
    if (pieces) mr__say("%u of %zu map outputs are on the mount, and need no worker", pieces, r->plan.splits_n);
    return 0;
}
