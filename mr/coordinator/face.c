/* face.c - the list of tasks that people look at in a job's directory (coord.h). */
#include "mr/coordinator/coord.h"

#include "mr/plan/cut.h"
#include "mr/util.h"

#define TASKS_MAX 2000u /* of a phase that are shown one by one */

static void put_task(struct buf *b, const struct run *r, enum sched_phase phase, uint32_t no,
                     const struct sched_task_facts *f)
{
    buf_printf(b, "%s %u %s", phase == SCHED_MAP ? "map" : "reduce", no, f->state);
    if (strcmp(f->state, "running") == 0)
        buf_printf(b, " attempt=%u worker=%u seconds=%.1f", f->attempt, f->worker, (double)f->ran_ns / (double)NS_PER_S);
    if (strcmp(f->state, "done") == 0) buf_printf(b, " attempt=%u", f->attempt);
    if (f->failures) buf_printf(b, " failures=%u", f->failures);
    if (f->losses) buf_printf(b, " losses=%u", f->losses);
    if (phase == SCHED_MAP) {
        const struct split *s = &r->plan.splits[no];
        if (s->more) buf_printf(b, " files=%u", s->more + 1);
        buf_printf(b, " bytes=%llu offset=%llu file=%s", (unsigned long long)mr__plan_task_bytes(&r->plan, s),
                   (unsigned long long)s->off, r->plan.files[s->file].path);
    }
    buf_printf(b, "\n");
}

static void put_phase(struct buf *b, const struct run *r, const struct sched *s, enum sched_phase phase, uint32_t n)
{
    uint32_t idle = 0, done = 0, awaited = 0;
    for (uint32_t i = 0; i < n; i++) {
        struct sched_task_facts f = sched_task(s, phase, i);
        bool is_done = strcmp(f.state, "done") == 0;
        if (n <= TASKS_MAX || strcmp(f.state, "running") == 0 || (f.failures && !is_done)) {
            put_task(b, r, phase, i, &f);
            continue;
        }
        done += is_done;
        idle += strcmp(f.state, "idle") == 0;
        awaited += strcmp(f.state, "awaited") == 0;
    }
    if (n > TASKS_MAX)
        buf_printf(b, "%s others idle=%u done=%u awaited=%u\n", phase == SCHED_MAP ? "map" : "reduce", idle, done,
                   awaited);
}

void mr__face_tasks(const struct run *r, const struct sched *s, struct buf *b)
{
    put_phase(b, r, s, SCHED_MAP, (uint32_t)r->plan.splits_n);
    put_phase(b, r, s, SCHED_REDUCE, r->job.reducers);
}
