/* assignments.c - what the scheduler and the workers are told about the tasks of a run (coord.h). */
#include <stdlib.h>
#include <sys/stat.h>

#include "mr/coordinator/coord.h"
#include "mr/coordinator/fit.h"
#include "mr/job/programs/environment.h"
#include "mr/job/query.h"
#include "mr/plan/cut.h"

#define LOSSES     10U             /* for each attempt that a task has of its own */
#define COMPANY_NS (10 * NS_PER_S) /* for launched workers to join */
#define RETURN_NS  (3 * NS_PER_S)  /* for workers to find a new coordinator */

/* Commands may have side effects, so with --attempts 1 none starts a second time. */
bool mr__run_starts_once(const struct run *r, enum sched_phase phase)
{
    const struct job *j = &r->job;
    if (mr__run_attempts(r) > 1) return false;
    return phase == SCHED_MAP ? mr__is_command(j->map) || mr__is_command(j->combine) : mr__is_command(j->reduce);
}

/* A sole reducer often loads a database or writes a file of its own, and a long run does not show that it is slow. */
static bool reducer_may_have_effects(const struct job *j)
{
    return j->reduce && !mr__program_is_built_in(j->reduce) && !j->format.backup_attempts;
}

static bool expects_several_machines(const struct run *r)
{
    return r->launch && (r->settings->launcher || r->settings->hosts_n + (r->o->workers > 0) > 1);
}

struct sched *mr__run_sched(const struct run *r, uint64_t now)
{
    struct sched_config c = {.maps = (uint32_t)r->plan.splits_n,
                             .reduces = r->job.reducers,
                             .attempts = mr__run_attempts(r),
                             .losses = LOSSES * mr__run_attempts(r),
                             .silence_ns = 8 * r->job.beat_ns,
                             .backup_ns = mr__fit_makes_backups(r) ? MR_BACKUP_S * NS_PER_S : 0,
                             .shared = mr__maps_are_final(&r->job),
                             .once = {mr__run_starts_once(r, SCHED_MAP), mr__run_starts_once(r, SCHED_REDUCE)},
                             .company_ns = r->job.format.skip_bad && expects_several_machines(r) ? COMPANY_NS : 0,
                             .first_attempt = r->place.epoch << 16,
                             .grace_ns = r->o->local ? 0 : 4 * r->job.beat_ns + RETURN_NS};
    const struct format *format = &r->job.format;
    struct sched *s = sched_new(&c, now);
    for (uint32_t i = 0; i < c.maps; i++) {
        sched_weigh(s, SCHED_MAP, i, MR_TASK_WEIGHT + mr__plan_task_work(&r->plan, format, &r->plan.splits[i]));
        if (r->restored[SCHED_MAP]) sched_remember(s, i, r->restored[SCHED_MAP][i].digest);
        if (r->pieces && r->pieces[i].bytes)
            sched_restore_stored(s, i, r->pieces[i].attempt);
        else if (r->restored[SCHED_MAP] && r->restored[SCHED_MAP][i].done)
            sched_restore(s, SCHED_MAP, i, r->restored[SCHED_MAP][i].attempt);
    }
    for (uint32_t i = 0; i < c.reduces; i++)
        if (r->restored[SCHED_REDUCE] && r->restored[SCHED_REDUCE][i].done)
            sched_restore(s, SCHED_REDUCE, i, r->restored[SCHED_REDUCE][i].attempt);
    mr__fit_order(r, s);
    mr__fit_streams(r, s);
    if (reducer_may_have_effects(&r->job)) sched_guard_reducer(s);
    return s;
}

void mr__run_map_task(const struct run *r, uint32_t no, uint32_t attempt, struct task *out)
{
    const struct split *s = &r->plan.splits[no];
    const struct input_file *f = &r->plan.files[s->file];
    const struct format *format = &r->job.format;
    uint32_t more = s->more + (mr__joins_in_memory(format) ? format->table.join.other.files : 0);
    *out = (struct task){.phase = SCHED_MAP,
                         .no = no,
                         .attempt = attempt,
                         .path = str_printf("%s", f->path),
                         .name = f->name ? str_printf("%s", f->name) : NULL,
                         .once = mr__run_starts_once(r, SCHED_MAP),
                         .uses_pieces = r->pieces && r->place.path && mr__run_may_span_machines(r),
                         .size = f->size,
                         .mtime_ns = f->mtime_ns,
                         .stream_bytes = f->stream_bytes,
                         .mark = f->mark,
                         .off = s->off,
                         .len = s->len,
                         .name_depth = f->name_depth,
                         .more = xcalloc(more + 1, sizeof *out->more),
                         .more_n = more};
    for (uint32_t i = 0; i < more; i++) {
        const struct input_file *next = i < s->more ? &f[i + 1] : &r->plan.files[i - s->more];
        out->more[i] = *next;
        out->more[i].path = str_printf("%s", next->path);
        if (next->name) out->more[i].name = str_printf("%s", next->name);
    }
}

void mr__run_add_pieces(const struct run *r, struct task *t)
{
    if (!r->pieces) return;
    t->uses_pieces = true;
    t->pieces = xcalloc(r->plan.splits_n + 1, sizeof *t->pieces);
    for (uint32_t m = 0; m < r->plan.splits_n; m++)
        if (r->pieces[m].bytes && mr__job_part_of_task(&r->job, m) == t->no) t->pieces[t->pieces_n++] = r->pieces[m];
}

bool mr__run_reads_run(const struct run *r, uint32_t part, uint32_t map)
{
    return !r->pieces || (!r->pieces[map].bytes && mr__job_part_of_task(&r->job, map) == part);
}

void mr__run_drop_pieces(struct run *r)
{
    free(r->pieces);
    r->pieces = NULL;
}
