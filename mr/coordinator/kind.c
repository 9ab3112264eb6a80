/* kind.c - see kind.h. */
#include "mr/coordinator/kind.h"

#include "mr/plan/cut.h"
#include "mr/rows/header.h"
#include "mr/util.h"

int mr__run_plan_input(struct run *r, uint64_t split_bytes, struct plan_options *how)
{
    int rc = mr__plan_with(r->o->inputs, r->o->inputs_n, split_bytes, &r->job.format, how, &r->plan, &r->why);
    return rc < 0 ? rc : mr__header_plan(&r->job, &r->plan, &r->why);
}

void mr__run_describe(const struct run *r, const char *more, struct buf *out)
{
    const struct plan *p = &r->plan;
    buf_printf(out, "map:      %s\n", r->job.map);
    if (r->job.combine) buf_printf(out, "combine:  %s\n", r->job.combine);
    buf_printf(out, "reduce:   %s\ninput:    %zu files, %s\n", r->job.reduce, p->files_n,
               mr__size_text((double)p->bytes).text);
    buf_printf(out, "%s", more);
    for (size_t i = 0; i < p->splits_n; i++) {
        buf_printf(out, "map %zu:    ", i);
        mr__plan_describe(out, p, &p->splits[i]);
        put_u8(out, '\n');
    }
    buf_printf(out, "%zu map tasks, %u reduce tasks; %llu MiB of memory per task; output: %s\n", p->splits_n,
               r->job.reducers, (unsigned long long)(r->job.memory / MIB), r->o->output);
}

const struct mr_run_kind mr__ordinary_runs = {.units = "records", .plan = mr__run_plan_input};
