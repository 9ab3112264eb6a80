/* compare.c - compares this machine's copies of the files that the job names (mr/job/programs/named.h) with the
 * coordinator's.
 *
 * A large file takes long to read, so a pool thread does that. The worker asks for tasks only after the comparison. */
#include "mr/worker/state.h"

#include <stdlib.h>
#include <unistd.h>

#include "mr/job/msg.h"

struct comparison {
    struct worker *worker; /* NULL: the result is no longer wanted */
    struct named_files coordinators, own;
    atomic_bool stop;
    bool equal;
    struct buf why;
};

static void compare(void *arg)
{
    struct comparison *c = arg;
    c->equal = mr__named_match(&c->coordinators, &c->own, &c->stop, &c->why);
}

static void on_compared(void *arg)
{
    struct comparison *c = arg;
    struct worker *w = c->worker;
    if (w) {
        w->comparison = NULL;
        w->fit = c->equal;
        if (w->fit)
            mr__worker_tell(w);
        else
            mr__worker_send(w, MR_UNFIT, &c->why);
    }
    mr__named_free(&c->coordinators);
    mr__named_free(&c->own);
    buf_free(&c->why);
    free(c);
}

/* A word such as $DATA/table, or a script in PATH, must be resolved as a task would resolve it. */
static struct named_files find_own(const struct worker *w)
{
    char **own = environ;
    if (w->environment) environ = w->environment;
    struct named_files files = mr__named_find(&w->job);
    environ = own;
    return files;
}

void mr__worker_compare(struct worker *w)
{
    check(!w->comparison);
    w->fit = w->named.n == 0;
    if (w->fit) return;
    w->comparison = xcalloc(1, sizeof *w->comparison);
    *w->comparison = (struct comparison){.worker = w, .coordinators = w->named, .own = find_own(w)};
    w->named = (struct named_files){0};
    io_work(w->loop, compare, on_compared, w->comparison);
    worker_arm(w, &w->beat, worker_now(w) + w->job.beat_ns);
}

void mr__worker_stop_comparing(struct worker *w)
{
    mr__named_free(&w->named);
    w->fit = false;
    if (!w->comparison) return;
    w->comparison->worker = NULL;
    w->comparison->stop = true;
    w->comparison = NULL;
}
