/* single_task.c - runs one task of a job in this process, and prints its output (mr_task()). */
#include <stdlib.h>
#include <sys/stat.h>

#include "mr/coordinator/coord.h"
#include "mr/define/validate.h"
#include "mr/job/query.h"
#include "mr/job/warning.h"
#include "mr/shuffle/fold.h"
#include "mr/shuffle/order.h"
#include "mr/shuffle/shuffle.h"
#include "mr/shuffle/unfold.h"
#include "mr/task/sample.h"
#include "mr/task/unkey.h"
#include "mr/util.h"

static void no_touch(void *arg, uint64_t bytes) {}
static void no_idle(void *arg) {}

static int parse_only(const struct run *r, const char *only, enum sched_phase *phase, uint32_t *no, struct buf *why)
{
    int64_t n = -1;
    const char *colon = only ? strchr(only, ':') : NULL;
    bool map = colon && strncmp(only, "map:", 4) == 0, reduce = colon && strncmp(only, "reduce:", 7) == 0;

    if ((!map && !reduce) || !mr__number(slice_str(colon + 1), &n) || n < 0) {
        buf_printf(why, "--only requires map:N or reduce:N, not '%s'", only ? only : "");
        return -EINVAL;
    }
    size_t tasks = map ? r->plan.splits_n : r->job.reducers;
    if ((uint64_t)n >= tasks) {
        buf_printf(why, "this job has %zu %s tasks, so there is no '%s'", tasks, map ? "map" : "reduce", only);
        return -EINVAL;
    }
    *phase = map ? SCHED_MAP : SCHED_REDUCE;
    *no = (uint32_t)n;
    return 0;
}

/* Runs a task; a failure goes to r->why as a report. */
static int run_task(struct run *r, const struct programs *p, const struct task *t, const char *output)
{
    struct task_place at = {
        .dir = r->dir, .output = output, .touch = no_touch, .idle = r->o->task_timeout_s ? no_idle : NULL};
    struct task_result result;

    mr__task_run(&r->job, p, t, &at, &result);
    int rc = result.outcome == TASK_DONE ? 0 : -ECANCELED;
    mr__warnings_merge(&r->plan.warnings, buf_slice(&result.counters.warnings));
    if (rc < 0) mr__report(&r->why, r->o, &r->job, &r->plan, &result, 1, NULL);
    mr__result_free(&result);
    return rc;
}

static int run_map(struct run *r, const struct programs *p, uint32_t no)
{
    struct task t;
    mr__run_map_task(r, no, 0, &t);
    int rc = run_task(r, p, &t, NULL);
    mr__task_free(&t);
    return rc;
}

static void write_pair(struct buf *b, struct slice key, struct slice value)
{
    put_bytes(b, key);
    put_u8(b, '\t');
    put_bytes(b, value);
    put_u8(b, '\n');
    if (b->n < MIB) return;
    (void)!file_write_all(1, b->p, b->n);
    buf_clear(b);
}

/* The pairs of a map output, partition by partition. */
static int print_pairs(struct run *r, uint32_t no)
{
    SCOPED_TEXT path = mr__map_output(r->dir, no, 0);
    struct merge_options o = {.dir = r->dir, .name = "print", .memory = r->job.memory};
    SCOPED_BUF b = {0};
    int rc = 0;

    for (uint32_t part = 0; part < r->job.reducers && rc == 0; part++) {
        struct run_source s = {.path = path, .parts = r->job.reducers, .part = part};
        struct slice key, value;
        struct merge *m;
        if ((rc = mr__merge_open(&s, 1, &o, &m, NULL)) < 0) break;
        struct order_reader reader;
        struct sorted *in = mr__order_unwrap(&r->job.format, mr__merge_sorted(m), &reader);
        struct mr_unfold *totals = mr__fold_suits(&r->job) ? mr__unfold_new(&r->job, in, &o) : NULL;
        if (totals) in = mr__unfold_pairs(totals);
        struct mr_unkey unkey = {0};
        if (mr__has_internal_keys(&r->job)) in = mr__unkey_begin(&unkey, &r->job.format, in);
        while (in->next(in, &key, &value)) write_pair(&b, key, value);
        rc = in->err;
        mr__unkey_end(&unkey);
        if (totals) mr__unfold_end(totals);
        mr__merge_close(m);
    }
    if (rc == 0)
        rc = file_write_all(1, b.p, b.n);
    else
        buf_printf(&r->why, "cannot read the map output: %s", err_text(rc));
    return rc;
}

/* The output of a map-only task is printed as it would appear in its part. */
static int print_part(struct run *r, const struct programs *p, uint32_t no, uint32_t part)
{
    struct run_source source = {.path = mr__map_output(r->dir, no, 0), .parts = r->job.reducers};
    source.part = part;
    int rc = run_task(r, p, &(struct task){.phase = SCHED_REDUCE, .sources = &source, .sources_n = 1}, "-");
    free(source.path);
    return rc;
}

/* The pairs of a summary are binary, so it prints the summary of the task's rows. */
static int print_map_output(struct run *r, const struct programs *p, uint32_t no)
{
    int rc = 0;
    if (r->job.format.order.map_only) return print_part(r, p, no, mr__job_part_of_task(&r->job, no));
    if (!mr__summarizes(&r->job.format)) return print_pairs(r, no);
    for (uint32_t part = 0; rc == 0 && part < r->job.reducers; part++) rc = print_part(r, p, no, part);
    return rc;
}

/* A reduce task needs what every map task has for it. */
static int run_reduce(struct run *r, const struct programs *p, uint32_t no)
{
    struct task t = {.phase = SCHED_REDUCE, .no = no};
    int rc = 0;

    t.sources = xcalloc(r->plan.splits_n + 1, sizeof *t.sources);
    for (uint32_t m = 0; m < r->plan.splits_n && rc == 0; m++) {
        rc = run_map(r, p, m);
        t.sources[t.sources_n++] = (struct run_source){
            .path = mr__map_output(r->dir, m, 0), .parts = r->job.reducers, .part = no, .tag = mr__output_tag(m, 0)};
    }
    if (rc == 0) rc = run_task(r, p, &t, "-");
    mr__task_free(&t);
    return rc;
}

int mr_task(const struct mr_options *o) { return mr_task_with(o, NULL); }

int mr_task_with(const struct mr_options *o, const struct mr_extras *x)
{
    return mr_run_task(o, &(struct mr_settings){.extras = x ? *x : (struct mr_extras){0}});
}

int mr_run_task(const struct mr_options *o, const struct mr_settings *s)
{
    struct mr_options alone = *o;
    struct programs p = {0};
    enum sched_phase phase;
    struct run r;
    uint32_t no;

    alone.local = true; /* its stderr goes where ours goes */
    alone.rerun = NULL;
    int rc = mr__run_prepare(&r, &alone, s, NULL);
    if (rc == 0) rc = mr__run_equip(&r);
    if (rc == 0) rc = mr__sample_cuts(&r.job, &r.plan, r.dir, &r.why);
    if (rc == 0) rc = parse_only(&r, o->only, &phase, &no, &r.why);
    if (rc == 0) rc = mr__programs_open(&r.job, &p, &r.why);
    if (rc == 0 && phase == SCHED_MAP) {
        rc = run_map(&r, &p, no);
        if (rc == 0) rc = print_map_output(&r, &p, no);
    } else if (rc == 0) {
        rc = run_reduce(&r, &p, no);
    }
    mr__warnings_print(buf_slice(&r.plan.warnings));
    if (rc < 0) mr__say("%.*s", (int)r.why.n, r.why.p);
    mr__programs_close(&p);
    mr__run_free(&r);
    return rc < 0 ? MR_EXIT_FAILED : MR_EXIT_OK;
}
