/* idle_advice.c - says in a job's summary why its workers were idle, and which option helps (coord.h). */
#include "mr/coordinator/coord.h"

#include "mr/coordinator/fit.h"
#include "mr/plan/cut.h"
#include "mr/plan/lengths.h"
#include "mr/job/programs/environment.h"
#include "mr/coordinator/kind.h"
#include "mr/util.h"

#define SLOW_FACTOR 2

void mr__idle_note_commit(struct run *r, const struct sched_effect *e, const char *host, const struct counters *c)
{
    const struct format *f = &r->job.format;
    uint64_t bytes = e->phase == SCHED_MAP ? mr__plan_task_work(&r->plan, f, &r->plan.splits[e->task])
                                           : c->built_in[MR_SHUFFLE_BYTES];
    sched_idle_finished(&r->idle, e, bytes, host);
}

static void put_name(struct buf *b, const struct input_file *file)
{
    text_escape(b, slice_str(basename(file->path)), "");
}

static bool is_undivided_stream(const struct run *r, const struct split *s)
{
    if (r->job.planning.fits_splits || r->job.format.input == MR_IN_FILES || s->more) return false;
    return mr__lengths_sample(&r->plan.files[s->file], &r->job.format) > 0;
}

/* Returns true if the last task's file has shares, but its mapper is too fast for all workers to have taken them. */
static bool is_bound_by_unpacking(const struct run *r, const struct sched_idle_phase *p)
{
    const struct split *s = &r->plan.splits[p->last.task];
    const struct input_file *file = &r->plan.files[s->file];
    if (!file->stream_bytes) return false;
    if (mr__program_is_built_in(r->job.map)) return true;
    double whole_ns = (double)p->last.ns * (double)file->size / (double)s->len;
    return whole_ns < 2.0 * p->workers * (double)mr__lengths_unpack_ns(file, &r->job.format);
}

/* Returns false if the last task was not slow for its size, or if nothing can be done about its worker. */
static bool put_slow_worker(struct buf *b, const struct run *r, enum sched_phase phase)
{
    const struct sched_idle_phase *p = &r->idle.phases[phase];
    const struct sched_timing *last = &p->last;
    double slowness = sched_idle_slowness(p);
    bool lacks_backups = !mr__fit_makes_backups(r), has_others = r->idle.has_several_hosts;
    if (!last->was_overtaken && (slowness < SLOW_FACTOR || (!lacks_backups && !has_others))) return false;
    if (mr__maps_are_final(&r->job))
        put_name(b, &r->plan.files[last->task]);
    else
        buf_printf(b, "%s task %u", phase == SCHED_MAP ? "map" : "reduce", last->task);
    if (last->was_overtaken)
        buf_printf(b, " ran on %s until a backup attempt overtook it", text_show(slice_str(last->host)).text);
    else
        buf_printf(b, " took %.0f times as long on %s as its size explains", slowness,
                   text_show(slice_str(last->host)).text);
    if (has_others) buf_printf(b, ": leave that host out if it is slow");
    if (!lacks_backups) return true;
    bool needs_option = r->job.format.order.map_only && mr__is_command(r->job.map) && !r->job.format.backup_attempts;
    bool needs_attempts = r->o->attempts == 1;
    buf_printf(b, "%s use %s%s%s to repeat such a task after %u s, if its program may run twice at once",
               has_others ? ", or" : ":", needs_attempts ? "--attempts 2" : "",
               needs_attempts && needs_option ? " " : "", needs_option ? "--backup-attempts" : "", MR_BACKUP_S);
    return true;
}

static void put_map_cause(struct buf *b, const struct run *r, const struct sched_idle_phase *p, bool is_whole)
{
    const struct input_file *file = &r->plan.files[r->plan.splits[p->last.task].file];
    if (is_whole || r->job.format.input == MR_IN_FILES) {
        put_name(b, file);
        buf_printf(b, " is %sone task", is_whole ? "compressed or not UTF-8, and so is " : "");
    } else if (r->job.maps < p->workers) {
        buf_printf(b, "the input made only %u map task%s", r->job.maps, r->job.maps == 1 ? "" : "s");
    } else {
        buf_printf(b, "map task %u, in ", p->last.task);
        put_name(b, file);
        buf_printf(b, ", ended long after the others");
    }
}

static void put_map_remedy(struct buf *b, const struct run *r, const struct sched_idle_phase *p, bool is_whole)
{
    const struct job *j = &r->job;
    const struct split *last = &r->plan.splits[p->last.task];
    const struct input_file *file = &r->plan.files[last->file];
    uint64_t bytes = mr__plan_task_bytes(&r->plan, last);
    bool is_large = is_whole || file->is_uncut || bytes > r->plan.bytes / MR_FIT_ROUNDS / p->workers;
    if (j->format.input == MR_IN_FILES || j->format.task_records == 1)
        buf_printf(b, "no option divides such a task, so fewer --workers would do");
    else if (j->format.task_records)
        buf_printf(b, "lower --task-records");
    else if (!j->planning.fits_splits && is_large)
        buf_printf(b, "use --split-size auto%s",
                   mr__program_is_built_in(j->map) ? "" : " if the mapper can start at any record");
    else if (j->planning.fits_splits && j->planning.workers < p->workers)
        buf_printf(b, "use --fit-workers %u", p->workers);
    else if (file->stream_bytes)
        buf_printf(b, "use --fit-workers %u for smaller tasks",
                   (uint32_t)min_u64(4ULL * j->planning.workers, MR_REDUCERS_MAX));
    else
        buf_printf(b, "use --split-size %llu unless a single record is slow",
                   (unsigned long long)max_u64(1, bytes / p->workers));
}

static void put_map_advice(struct buf *b, const struct run *r, const struct sched_idle_phase *p)
{
    const struct split *last = &r->plan.splits[p->last.task];
    bool is_whole = is_undivided_stream(r, last);
    if (is_whole ? mr__program_is_built_in(r->job.map) : is_bound_by_unpacking(r, p)) {
        put_name(b, &r->plan.files[last->file]);
        buf_printf(b, " is compressed or not UTF-8, and the mapper is too fast for all workers to share it: store it "
                      "as plain UTF-8, or as several files");
    } else if (is_whole || !put_slow_worker(b, r, SCHED_MAP)) {
        put_map_cause(b, r, p, is_whole);
        buf_printf(b, ": ");
        put_map_remedy(b, r, p, is_whole);
    }
}

static void put_reduce_advice(struct buf *b, const struct job *j, const struct sched_idle_phase *p)
{
    if (mr__fit_has_one_part(j) || (j->format.order.map_only && !mr__job_kind(j)->chooses_parts)) {
        buf_printf(b, "one task writes each part, and no option gives this job more parts");
    } else if (j->reducers < p->workers) {
        buf_printf(b, "the job has only %u reduce task%s: ", j->reducers, j->reducers == 1 ? "" : "s");
        if (j->planning.fits_reducers)
            buf_printf(b, "use --fit-workers %u", p->workers);
        else
            buf_printf(b, "use --reducers auto if the result may have several parts");
    } else {
        buf_printf(b,
                   "reduce task %u ended long after the others: raise --reducers, or use --combine if one key has "
                   "most of the values",
                   p->last.task);
    }
}

static void put_advice(struct buf *b, const struct run *r, const struct sched_facts *facts, enum sched_phase phase)
{
    const struct sched_idle_phase *p = &r->idle.phases[phase];
    uint32_t tasks = phase == SCHED_MAP ? r->job.maps : r->job.reducers;
    buf_printf(b, "at least half of the %u workers were idle for %.0f s, because ", p->workers,
               (double)p->mostly_idle_ns / (double)NS_PER_S);
    if (tasks >= p->workers && (facts->lost || r->o->resume)) {
        buf_printf(b, "few tasks were left after an interruption");
    } else if (phase == SCHED_MAP) {
        put_map_advice(b, r, p);
    } else if (!put_slow_worker(b, r, phase)) {
        put_reduce_advice(b, &r->job, p);
    }
}

void mr__idle_report(const struct run *r, const struct sched_facts *facts, struct buf *summary)
{
    SCOPED_BUF advice = {0};
    for (enum sched_phase phase = SCHED_MAP; phase <= SCHED_REDUCE; phase++) {
        const struct sched_idle_phase *p = &r->idle.phases[phase];
        if (r->o->json)
            buf_printf(summary, ", \"%s_idle\": %.3f", phase == SCHED_MAP ? "map" : "reduce", sched_idle_share(p));
        if (!sched_idle_is_notable(p)) continue;
        if (advice.n) buf_printf(&advice, "; ");
        put_advice(&advice, r, facts, phase);
    }
    if (advice.n && r->o->json) {
        buf_printf(summary, ", \"idle_advice\": ");
        mr__json_str(summary, buf_slice(&advice));
    } else if (advice.n) {
        buf_printf(summary, "; %.*s", (int)advice.n, advice.p);
    }
}
