/* tasks.c - runs the tasks that the coordinator sends, one at a time, and reports their results. */
#include "mr/worker/state.h"

#include <stdlib.h>

#include "mr/job/msg.h"
#include "mr/plan/where.h"
#include "mr/util.h"

static void on_touch(void *arg, uint64_t bytes) { ((struct worker *)arg)->bytes += bytes; }

static void on_weigh(void *arg, uint64_t bytes) { ((struct worker *)arg)->weight = bytes; }

void mr__worker_forget_reduce(struct worker *w)
{
    w->weight = 0;
    if (!w->reduce) return;
    mr__gather_clean(w->dir, w->reduce);
    mr__task_free(w->reduce);
    free(w->reduce);
    w->reduce = NULL;
}

static void on_result(void *arg, struct task_result *r)
{
    struct worker *w = arg;
    SCOPED_BUF b = {0};
    bool all_told = w->beats && w->told == w->held_n;
    mr__worker_forget_reduce(w);
    mr__result_encode(&b, r);
    if (r->phase == SCHED_MAP && r->outcome == TASK_DONE && !mr__maps_are_final(&w->job)) mr__worker_keep(w, r, 0);
    if (all_told) w->told = w->held_n;
    mr__step_point("worker");
    if (w->welcome) mr__worker_send(w, MR_RESULT, &b);
    mr__step_point("worker");
    mr__result_free(r);
}

static void on_gathered(void *arg, struct task *t, struct task_result *failed)
{
    struct worker *w = arg;
    w->gather = NULL;
    if (!t) {
        on_result(w, failed);
        return;
    }
    w->reduce = t;
    mr__step_point("worker");
    mr__runner_start(w->runner, t);
}

static bool busy(const struct worker *w) { return w->gather || mr__runner_busy(w->runner); }

static int take_map(struct worker *w, struct slice payload)
{
    struct task t;
    int rc = busy(w) ? -EBADMSG : mr__task_decode(payload, &t);
    if (rc < 0) return rc;
    if (t.phase != SCHED_MAP) {
        rc = -EBADMSG;
    } else {
        if (!w->moved.known) w->moved = mr__moved(w->theirs, w->place);
        mr__repath_input(&t.path, &t.name, &w->moved);
        for (uint32_t i = 0; i < t.more_n; i++) mr__repath_input(&t.more[i].path, &t.more[i].name, &w->moved);
        mr__step_point("worker");
        mr__runner_start(w->runner, &t);
    }
    mr__task_free(&t);
    return rc;
}

static int take_reduce(struct worker *w, struct slice payload)
{
    struct gather_options o = {.loop = w->loop,
                               .dir = w->dir,
                               .host = w->host,
                               .coordinator = w->coordinator,
                               .job = w->job.id,
                               .parts = w->job.reducers,
                               .timeout_ns = 8 * w->job.beat_ns,
                               .done = on_gathered,
                               .arg = w};
    if (busy(w)) return -EBADMSG;
    w->gather = mr__gather_start(&o, payload, &w->no, &w->attempt);
    return w->gather ? 0 : -EBADMSG;
}

/* The task may be over by now; what else runs is another attempt. */
static int take_cancel(struct worker *w, struct slice payload)
{
    struct reader r = reader_of(payload);
    uint8_t phase = get_u8(&r);
    uint32_t no = get_u32(&r), attempt = get_u32(&r);

    if (!reader_done(&r)) return -EBADMSG;
    if (w->gather && phase == SCHED_REDUCE && w->no == no && w->attempt == attempt) {
        mr__gather_cancel(w->gather);
        w->gather = NULL;
    } else if (mr__runner_runs(w->runner, (enum sched_phase)phase, no, attempt)) {
        mr__runner_cancel(w->runner);
        mr__worker_forget_reduce(w);
    }
    return 0;
}

static int take_locate(struct worker *w, struct slice payload)
{
    struct reader r = reader_of(payload);
    struct slice name = get_slice16(&r);
    struct locality locality;
    SCOPED_BUF b = {0};
    if (!reader_done(&r)) return -EBADMSG;
    SCOPED_TEXT path = mr__str(name);
    mr__repath_in(&path, &w->moved);
    bool is_known = mr__where_is_range(path, 0, 0, &locality);
    put_u64(&b, is_known ? locality.cluster : 0);
    put_u64(&b, is_known ? locality.reader : 0);
    mr__worker_send(w, MR_READER, &b);
    return 0;
}

int mr__worker_take_task(struct worker *w, uint8_t type, struct slice payload)
{
    switch (type) {
    case MR_TASK_MAP:
        return take_map(w, payload);
    case MR_TASK_REDUCE:
        return take_reduce(w, payload);
    case MR_CANCEL:
        return take_cancel(w, payload);
    case MR_ADOPT:
        return mr__worker_take_adopt(w, payload);
    case MR_PROBE:
        return mr__worker_take_probe(w, payload);
    case MR_LOCATE:
        return take_locate(w, payload);
    case MR_BEAT:
        return payload.n == 0 ? 0 : -EBADMSG;
    default:
        return -EBADMSG;
    }
}

void mr__worker_end_task(struct worker *w, bool map_too)
{
    if (w->gather) mr__gather_cancel(w->gather);
    w->gather = NULL;
    if (!w->runner || (!map_too && !w->reduce)) return;
    mr__runner_cancel(w->runner);
    mr__worker_forget_reduce(w);
}

void mr__worker_new_runner(struct worker *w)
{
    struct runner_options o = {.loop = w->loop,
                               .dir = w->dir,
                               .job = &w->job,
                               .touch = on_touch,
                               .weigh = on_weigh,
                               .result = on_result,
                               .arg = w};
    w->runner = mr__runner_new(&o);
}
