/* children.c - the workers that a coordinator starts: its own child processes, and those of --hosts and --launcher
 * (state.h). */
#include <stdlib.h>
#include <unistd.h>

#include "mr/coordinator/state.h"
#include "mr/plan/state/address.h"
#include "mr/job/ports.h"
#include "mr/job/warning.h"
#include "mr/key.h"
#include "mr/loop.h"
#include "mr/util.h"
#include "util/caller.h"
#include "util/processors.h"
#include "util/suspend.h"

#define DEATHS_MAX     10U             /* in a row, and as many again for each worker that is wanted */
#define QUEUED_NS      (30 * NS_PER_S) /* until a job says that no worker has joined */
#define LAUNCH_POLL_NS (50 * NS_PER_MS)

uint32_t mr__children_wanted(const struct run *r)
{
    long n = r->o->workers;
    if (n == 0 && r->launch) return 0;
    return n < 0 ? 0 : n == 0 ? processors_usable() : (uint32_t)n;
}

static void on_child_exited(void *arg, int64_t status, int signum)
{
    struct child *ch = arg;
    struct coord *c = ch->c;

    suspend_remove_follower(ch->pid);
    list_remove(&ch->link);
    free(ch);
    if (c->state == LEAVING) {
        mr__coord_end_loop(c);
        return;
    }
    if (c->wanted == 0) return; /* It was dismissed, with a warning. */
    if (signum)
        mr__warn(&c->run->plan.warnings, "a worker on %s was killed by signal %d (%s)", mr__machine_name(), signum,
                 strsignal(signum));
    else if (status)
        mr__warn(&c->run->plan.warnings, "a worker on %s exited with status %lld", mr__machine_name(),
                 (long long)status);
    mr__progress_new_warnings(&c->run->progress);
    if (c->state == PUBLISHING) return;
    if (++c->deaths > DEATHS_MAX * (1 + c->wanted)) {
        buf_printf(&c->run->why, "workers keep dying: %u in a row, and no task was finished meanwhile", c->deaths);
        mr__coord_leave(c, MR_EXIT_FAILED);
        return;
    }
    /* The first to die are replaced at once; if that does not help, more slowly. */
    arm(c, &c->spawn, c->deaths <= c->wanted ? 0 : now(c) + NS_PER_S / 4);
}

static int spawn_one(struct coord *c)
{
    /* They are helpers (caller.h), so Ctrl-C does not reach them: we end them. They survive our death, for a
     * coordinator that takes over; if none does they end by themselves. */
    SCOPED_TEXT base = str_printf("%.*s", (int)(strrchr(c->run->dir, '/') - c->run->dir), c->run->dir);
    SCOPED_TEXT ports = mr__ports_text(c->run->settings->ports);
    int key = mr__job_key_fd();
    char *argv[] = {"/proc/self/exe",
                    "mr",
                    "worker",
                    "--coordinator",
                    c->addr,
                    "--workdir",
                    base,
                    "--single-job",
                    "--ports",
                    ports,
                    key >= 0 ? "--key-on-stdin" : NULL,
                    NULL};
    struct child *ch = xcalloc(1, sizeof *ch);
    char **environment = caller_helper_environment(NULL);
    struct io_child_options o = {.argv = argv,
                                 .env = environment,
                                 .stdin_fd = key,
                                 .stdout_fd = 2,
                                 .stderr_fd = 2,
                                 .exited = on_child_exited,
                                 .arg = ch};

    ch->c = c;
    int rc = io_spawn(c->loop, &o, &ch->process);
    free(environment);
    if (rc < 0) {
        free(ch);
        return rc;
    }
    ch->pid = io_child_pid(ch->process);
    suspend_add_follower(ch->pid);
    list_push_back(&c->children, &ch->link);
    return 0;
}

/* Workers of this machine that somebody else started. */
static uint32_t adopted(const struct coord *c)
{
    uint32_t n = 0;
    list_for_each(it, &c->peers)
    {
        struct peer *p = container_of(it, struct peer, link);
        bool own = !p->joined || strcmp(p->host, c->host) != 0;
        list_for_each(at, &c->children) own =
            own || io_child_pid(container_of(at, struct child, link)->process) == p->pid;
        n += !own;
    }
    return n;
}

void mr__children_spawn(struct timer *t)
{
    struct coord *c = t->arg;
    uint32_t workers = c->run->restored[SCHED_MAP] ? adopted(c) : 0;
    list_for_each(it, &c->children) workers++;
    for (; c->state == WORKING && workers < c->wanted; workers++) {
        int rc = spawn_one(c);
        if (rc == 0) continue;
        if (!list_empty(&c->children)) return; /* the others will have to do */
        buf_printf(&c->run->why, "cannot start a worker process: %s", err_text(rc));
        mr__coord_leave(c, MR_EXIT_FAILED);
    }
}

void mr__children_kill(struct coord *c, const struct peer *p)
{
    if (strcmp(p->host, c->host) != 0) return;
    list_for_each(it, &c->children)
    {
        struct child *ch = container_of(it, struct child, link);
        if (io_child_pid(ch->process) == p->pid) io_child_kill(ch->process, SIGKILL);
    }
}

/* ---- workers on other machines ---- */

static void warn(void *run, const char *text)
{
    mr__progress_note(&((struct run *)run)->progress, "warning: %s", text);
}

/* A scheduler that has accepted the workers may start more at any time, so the job only warns. */
static void report_absence(struct coord *c)
{
    bool had_workers = c->next_id > 1;
    if (c->wanted || sched_facts(c->sched).workers || c->state != WORKING) {
        c->staffed = now(c);
        c->reported_absence = false;
    } else if (!c->reported_absence && now(c) - c->staffed > (had_workers ? 2 * c->run->job.beat_ns : QUEUED_NS)) {
        c->reported_absence = true;
        mr__progress_note(&c->run->progress,
                          "warning: %s, so the job is waiting; if no more are queued, stop it with Ctrl-C and resume "
                          "it with --hosts or --launcher",
                          had_workers ? "all workers have gone" : "no worker has joined yet");
    }
}

static void poll_launch(struct timer *t)
{
    struct coord *c = t->arg;
    if (c->state == LEAVING) return;
    bool expected = mr__launch_poll(c->run->launch, warn, c->run);
    if (expected || c->wanted || !list_empty(&c->peers) || c->state != WORKING) {
        report_absence(c);
        arm(c, t, now(c) + LAUNCH_POLL_NS);
        return;
    }
    buf_printf(&c->run->why,
               "no host has a worker for this job; correct the problems above and resume it with --hosts or "
               "--launcher");
    mr__coord_leave(c, MR_EXIT_FAILED);
}

/* The input of a chain's later jobs is in the chain's directory, and that of a resumed job may not be needed. */
static const char *needed_input(const struct run *r)
{
    if (r->plan.files_n == 0 || (r->chain && r->chain->no > 1)) return NULL;
    return access(r->plan.files[0].path, R_OK) == 0 ? r->plan.files[0].path : NULL;
}

void mr__children_launch(struct coord *c)
{
    const struct run *r = c->run;
    if (!r->launch) return;
    struct launch_job job = {.directory = r->chain ? r->chain->place->path : r->place.path,
                             .workdir = r->o->workdir,
                             .identity = mr__uses_tls(c->addr) ? io_identity_path() : NULL,
                             .input = needed_input(r)};
    mr__launch_start(r->launch, &job);
    c->staffed = now(c);
    c->launch = (struct timer){.fire = poll_launch, .arg = c};
    poll_launch(&c->launch);
}
