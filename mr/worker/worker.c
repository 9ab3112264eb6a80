/* worker.c - a worker: a process that runs one task at a time for a coordinator and keeps map outputs for the others
 * (mr__worker_session()).
 *
 * Happy path: it makes its directory, listens for workers of other machines, dials the coordinator, says hello, is
 * welcomed with the job, then runs what it is given, beating all the while, until it is told that the job is over.
 *
 * Failure modes: the coordinator is lost or silent: the worker looks into the job's directory for who coordinates now,
 * joins, and says which map outputs it has; if nobody does for a while, or the job is over, it ends. The task's process
 * crashes or hangs: runner.c. The worker itself is frozen: the coordinator does without it; when it wakes up its
 * connection is closed, and it joins anew. It dies: another worker that can lock its directory, which proves both, takes
 * it over, serves what the list there names (estate.h), and removes it in the end; a worker looks for such directories
 * beside its own when it joins, and where the coordinator says. It reads them bit by bit, beside all else.
 *
 * This file starts and ends a session; state.h lists the other parts. */
#include "base/address.h"
#include "io/net/warn.h"
#include "mr/job/ports.h"
#include "mr/worker/state.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mr/plan/state/address.h"
#include "mr/loop.h"
#include "mr/util.h"
#include "mr/plan/state/workdir.h"
#include "util/boot_id.h"

/* The same files under the same names: this boot, this user, this mount namespace. */
char *mr__this_host(void)
{
    SCOPED_TEXT boot = boot_id();
    struct stat st = {0};
    (void)!stat("/proc/self/ns/mnt", &st);
    return str_printf("%s-%u-%llx", boot ? boot : "unknown", (unsigned)geteuid(), (unsigned long long)st.st_ino);
}

/* Where other machines fetch from. A coordinator at a unix socket is on this machine, and so are all its workers. */
static int listen_for_fetches(struct worker *w, struct buf *why)
{
    bool local = w->coordinator && address_is_local(w->coordinator);
    struct net *n = io_net(w->loop);
    if (local && !w->o->listen) {
        w->addr = str_printf("unix:%s/fetch", w->dir);
        return net_listen(n, w->addr, mr__fetch_accept, &w->server);
    }
    struct mr_ports ports = w->setup->settings.ports;
    if (!ports.first && w->place) ports = mr__ports_of_job(w->place);
    return mr__ports_listen(n, w->o->listen ? w->o->listen : ":0", ports, mr__fetch_accept, &w->server, &w->addr, why);
}

static void on_signal(void *arg, int signum)
{
    struct worker *w = arg;
    w->told_to_end = true;
    mr__worker_stop(w, MR_EXIT_FAILED);
}

/* Nobody will ask for what we have. Who is told to end does so at once, whatever ails the job's directory. */
static bool job_is_over(const struct worker *w)
{
    struct job_look look;
    if (w->told_to_end || !w->known) return false;
    bool over = mr__worker_job_ended(w, mr__jobdir_look(w->place, &look), &look);
    mr__look_free(&look);
    return over;
}

static void worker_free(struct worker *w)
{
    sigset_t term, old_mask; /* A supervisor's SIGTERM must not interrupt the removal of the directories. */
    sigemptyset(&term);
    sigaddset(&term, SIGTERM);
    sigprocmask(SIG_BLOCK, &term, &old_mask);
    if (w->gather) mr__gather_cancel(w->gather);
    mr__runner_free(w->runner);
    if (w->known) clock_disarm(io_clock(w->loop), &w->beat);
    if (w->known) clock_disarm(io_clock(w->loop), &w->touch);
    clock_disarm(io_clock(w->loop), &w->seek);
    clock_disarm(io_clock(w->loop), &w->silence);
    clock_disarm(io_clock(w->loop), &w->adopt);
    clock_disarm(io_clock(w->loop), &w->unreached);
    mr__worker_stop_comparing(w);
    mr__worker_end_probes(w);
    io_loop_free(w->loop);
    mr__worker_forget_reduce(w);
    while (w->adoptions_n) mr__worker_forget_adoption(w, w->adoptions_n - 1);
    free(w->adoptions);
    if (w->list >= 0) close(w->list);
    bool over = job_is_over(w);
    for (size_t i = 0; i < w->dirs_n; i++) {
        if (over)
            mr__workdir_remove(w->dirs[i]);
        else
            mr__workdir_leave(w->dirs[i]);
        close(w->locks[i]);
        free(w->dirs[i]);
    }
    free(w->dirs);
    free(w->locks);
    if (over) mr__workdir_sweep(w->o->workdir, w->job.id);
    mr__job_free(&w->job);
    for (size_t i = 0; i < w->held_n; i++) buf_free(&w->held[i].result);
    free(w->held);
    free(w->environment);
    free(w->theirs);
    free(w->coordinator);
    free(w->host);
    free(w->addr);
    sigprocmask(SIG_SETMASK, &old_mask, NULL);
}

/* A first look, to know whether the job is of this machine alone. */
static void find_coordinator(struct worker *w)
{
    struct job_look look;
    if (!w->place) {
        w->coordinator = str_printf("%s", w->o->coordinator);
    } else if (mr__jobdir_look(w->place, &look) == 0) {
        struct addresses list = mr__worker_addresses(w, &look);
        if (list.count) w->coordinator = str_printf("%s", list.items[0]);
        mr__addresses_free(&list);
        mr__look_free(&look);
    }
}

/* A worker that does not know its coordinator's address yet listens on TCP. */
static void prepare_tls(struct worker *w)
{
    if (!mr__uses_tls(w->coordinator ? w->coordinator : "*") && !mr__uses_tls(w->o->listen)) return;
    mr__loop_reloads(w->loop, NULL, NULL);
    w->needs_revocations = !mr__loop_follow(w->loop, w->place, true);
}

int mr__worker_session(const struct worker_setup *setup, char **place)
{
    const struct mr_worker_options *o = &setup->options;
    struct worker w = {.setup = setup, .o = o, .place = *place, .list = -1, .code = MR_EXIT_FAILED};
    SCOPED_BUF why = {0};
    int lock;

    w.loop = mr__loop_new();
    list_init(&w.probes);
    io_expect_dial_errors(mr__worker_is_absence); /* It tries several addresses, and explains it if none works. */
    w.server.clock = io_clock(w.loop);
    w.seek = (struct timer){.fire = mr__worker_seek, .arg = &w};
    w.silence = (struct timer){.fire = mr__worker_silent, .arg = &w};
    w.adopt = (struct timer){.fire = mr__worker_adopt_some, .arg = &w};
    w.unreached = (struct timer){.fire = mr__worker_watch_dialling, .arg = &w};
    w.host = o->host ? str_printf("%s", o->host) : mr__this_host();
    find_coordinator(&w);
    prepare_tls(&w);
    int rc = mr__workdir_make(o->workdir, &w.dir, &lock, &why);
    if (rc == 0) {
        mr__worker_add_dir(&w, w.dir, lock);
        rc = listen_for_fetches(&w, &why);
    }
    if (rc < 0) {
        mr__say("%.*s", (int)why.n, why.p);
    } else {
        io_on_signal(w.loop, SIGINT, on_signal, &w);
        io_on_signal(w.loop, SIGTERM, on_signal, &w);
        w.began = worker_now(&w);
        w.seek_until = w.began + ORPHAN * SILENCE_NS;
        worker_arm(&w, &w.unreached, w.began + NS_PER_S);
        if (w.coordinator)
            mr__worker_dial(&w);
        else
            mr__worker_seek(&w.seek);
        if (!w.stopped) io_loop_run(w.loop);
        mr__worker_explain_absence(&w);
    }
    worker_free(&w);
    io_expect_dial_errors(NULL);
    *place = w.place;
    return w.code;
}
