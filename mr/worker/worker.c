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
 * beside its own when it joins, and where the coordinator says. It reads them bit by bit, beside all else. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mr/job/address.h"
#include "mr/job/environment.h"
#include "mr/worker/estate.h"
#include "mr/worker/fetch.h"
#include "mr/job/jobdir.h"
#include "mr/job/jobfile.h"
#include "mr/job/msg.h"
#include "mr/job/owner.h"
#include "mr/util.h"
#include "mr/worker/session.h"
#include "mr/worker/workdir.h"
#include "mr/worker/worker.h"
#include "mr/loop.h"

#define PORT_TRIES 64
#define SEEK_NS    (NS_PER_S / 4)
#define SILENCE_NS (10 * NS_PER_S) /* until a job says otherwise */
#define ORPHAN     6u              /* so many times the silence of a lost one a new coordinator is looked for */
#define DYING_NS   (1 * NS_PER_S)  /* so long the kernel may take to end a process whose connection is broken already */
#define ROUNDS     3u              /* A launched worker tries each address this often before it gives up. */
#define RETRY_NS   (20 * NS_PER_MS)
#define QUEUE_MAX  (2u * MIB) /* of what is said about map outputs: there may be very many */

/* A map task that is done: its result, as it was sent, and which of our directories has the output. */
struct held {
    size_t dir;
    struct buf result;
};

/* A directory that is to be taken over, as soon as its worker is dead. */
struct adoption {
    char *dir;
    uint64_t until;
    size_t at;           /* of our directories, once it is one */
    struct estate *rest; /* of what is there; NULL: not begun, or over */
    bool over;           /* all of it is held; or it cannot be had */
    unsigned asked;      /* on this connection: so often the coordinator wants to hear that all was said */
};

struct worker {
    const struct worker_setup *setup;
    const struct mr_worker_options *o;
    struct io_loop *loop;
    bool needs_revocations; /* it uses TLS and knows no cluster yet */
    struct conn *conn; /* to the coordinator; NULL: none */
    char *coordinator; /* its address */
    unsigned misses;   /* connections that ended without a welcome; it selects the next address to try */
    int last_error;    /* of the last one */
    char **environment; /* the job's, if it was sent on this connection */
    char *host, *dir, *addr;
    int code;
    char **dirs; /* our own, and those taken over */
    int *locks;
    size_t dirs_n;
    int list; /* of what is finished in our own; -1: none */
    struct adoption *adoptions;
    size_t adoptions_n;
    bool welcome, known, stopped; /* on this connection; there is a job; the end */
    bool beats;                   /* on this connection: all was said that is held, and we take tasks */
    bool told_to_end;             /* by a signal */
    struct job job;
    char *place, *theirs; /* the job's directory; what the coordinator calls it. NULL: not known yet */
    struct moved moved;   /* from theirs to ours */
    struct job_site site; /* while `known` */
    struct held *held;
    size_t held_n, held_cap, told; /* told: so many of them, on this connection */
    struct fetch_server server;
    struct runner *runner;
    struct gather *gather; /* of the reduce task at hand, before it runs */
    struct task *reduce;   /* while it runs: its fetched files are to be removed */
    uint32_t no, attempt;  /* of the gather */
    struct timer beat, touch, seek, silence, adopt;
    uint64_t seek_until; /* 0: not looking */
    uint64_t bytes;      /* read since the last beat */
    uint64_t weight; /* of the reduce task at hand, once it is known */
};

static uint64_t now(const struct worker *w) { return clock_now(io_clock(w->loop)); }
static void arm(struct worker *w, struct timer *t, uint64_t at) { clock_arm(io_clock(w->loop), t, at); }
static uint64_t silence_ns(const struct worker *w) { return w->known ? 8 * w->job.beat_ns : SILENCE_NS; }

static void stop(struct worker *w, int code)
{
    if (w->stopped) return;
    w->stopped = true;
    w->code = code;
    io_loop_stop(w->loop);
}

static void send(struct worker *w, uint8_t type, const struct buf *payload)
{
    struct slice s = buf_slice(payload);
    if (w->conn && conn_send(w->conn, type, &s, 1) < 0) conn_close(w->conn);
}

static void on_beat(struct timer *t)
{
    struct worker *w = t->arg;
    struct buf b = {0};
    put_u64(&b, w->bytes);
    put_u64(&b, w->reduce ? w->weight : 0);
    if (w->beats) send(w, MR_BEAT, &b);
    buf_free(&b);
    w->bytes = 0;
    arm(w, t, now(w) + w->job.beat_ns);
}

static void on_touch_dirs(struct timer *t)
{
    struct worker *w = t->arg;
    for (size_t i = 0; i < w->dirs_n; i++) mr__workdir_touch(w->locks[i]);
    arm(w, t, now(w) + MR_WORKDIR_TOUCH_NS);
}

/* ---- tasks ---- */

static void on_touch(void *arg, uint64_t bytes) { ((struct worker *)arg)->bytes += bytes; }

static void on_weigh(void *arg, uint64_t bytes) { ((struct worker *)arg)->weight = bytes; }

static void forget_reduce(struct worker *w)
{
    w->weight = 0;
    if (!w->reduce) return;
    mr__gather_clean(w->dir, w->reduce);
    mr__task_free(w->reduce);
    free(w->reduce);
    w->reduce = NULL;
}

/* For a coordinator that does not know it yet; without the task's stderr. */
static void keep(struct worker *w, const struct task_result *r, size_t dir)
{
    struct task_result quiet = *r;
    if (w->held_n == w->held_cap) {
        w->held_cap = w->held_cap ? 2 * w->held_cap : 16;
        w->held = xrealloc(w->held, w->held_cap * sizeof *w->held);
    }
    struct held *h = &w->held[w->held_n++];
    *h = (struct held){.dir = dir};
    quiet.err = (struct buf){0};
    mr__result_encode(&h->result, &quiet);
    if (dir || w->list < 0 || mr__estate_add(w->list, &h->result) == 0) return;
    close(w->list); /* a full disk: it ends here */
    w->list = -1;
}

static void on_result(void *arg, struct task_result *r)
{
    struct worker *w = arg;
    struct buf b = {0};
    bool all_told = w->beats && w->told == w->held_n;
    forget_reduce(w);
    mr__result_encode(&b, r);
    if (r->phase == SCHED_MAP && r->outcome == TASK_DONE) keep(w, r, 0);
    if (all_told) w->told = w->held_n;
    mr__step_point("worker");
    if (w->welcome) send(w, MR_RESULT, &b);
    mr__step_point("worker");
    buf_free(&b);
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
        mr__repath_in(&t.path, &w->moved);
        for (uint32_t i = 0; i < t.more_n; i++) mr__repath_in(&t.more[i].path, &w->moved);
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
        forget_reduce(w);
    }
    return 0;
}

/* ---- what dead workers leave ---- */

static void add_dir(struct worker *w, char *path, int lock)
{
    w->dirs = xrealloc(w->dirs, (w->dirs_n + 1) * sizeof *w->dirs);
    w->locks = xrealloc(w->locks, (w->dirs_n + 1) * sizeof *w->locks);
    w->dirs[w->dirs_n] = path;
    w->locks[w->dirs_n++] = lock;
    w->server.dirs = w->dirs;
    w->server.dirs_n = w->dirs_n;
}

/* -EBUSY: its worker, or who has taken it over, lives. */
static int take_over(struct worker *w, struct adoption *a)
{
    int lock;
    for (size_t i = 0; i < w->dirs_n; i++)
        if (strcmp(w->dirs[i], a->dir) == 0) return -EEXIST;
    if (!mr__estate_is_of(a->dir, w->job.id)) return -ENOENT;
    int rc = mr__workdir_take(a->dir, &lock);
    if (rc < 0) return rc;
    if (!mr__estate_is_of(a->dir, w->job.id)) { /* another one by now */
        close(lock);
        return -ENOENT;
    }
    a->at = w->dirs_n;
    add_dir(w, mr__strf("%s", a->dir), lock);
    mr__estate_tidy(a->dir);
    a->rest = mr__estate_open(a->dir, w->job.id, w->job.reducers);
    return 0;
}

/* The next output, which may take the disk a while. */
static void go_through(struct worker *w, struct adoption *a)
{
    struct task_result r;
    bool whole;
    if (mr__estate_next(a->rest, &r, &whole)) {
        if (whole) keep(w, &r, a->at);
        mr__result_free(&r);
        return;
    }
    mr__estate_close(a->rest);
    a->rest = NULL;
    a->over = true;
}

static struct adoption *adopt(struct worker *w, char *dir, uint64_t until)
{
    for (size_t i = 0; i < w->adoptions_n; i++) {
        struct adoption *a = &w->adoptions[i];
        if (a->over || strcmp(a->dir, dir) != 0) continue;
        free(dir);
        a->until = max_u64(a->until, until);
        return a;
    }
    w->adoptions = xrealloc(w->adoptions, (w->adoptions_n + 1) * sizeof *w->adoptions);
    struct adoption *a = &w->adoptions[w->adoptions_n++];
    *a = (struct adoption){.dir = dir, .until = until};
    return a;
}

static void adopt_if_dead(void *arg, const char *path) { adopt(arg, mr__strf("%s", path), 0); }

static void adopt_all(struct worker *w)
{
    char *base = mr__strf("%.*s", (int)(strrchr(w->dir, '/') - w->dir), w->dir);
    mr__workdir_each(base, adopt_if_dead, w);
    free(base);
    arm(w, &w->adopt, 0);
}

static void forget_adoption(struct worker *w, size_t i)
{
    mr__estate_close(w->adoptions[i].rest);
    free(w->adoptions[i].dir);
    w->adoptions[i] = w->adoptions[--w->adoptions_n];
}

static void answer_adoptions(struct worker *w)
{
    for (size_t i = 0; i < w->adoptions_n;) {
        struct adoption *a = &w->adoptions[i];
        struct buf b = {0};
        if (!a->over) {
            i++;
            continue;
        }
        put_slice16(&b, slice_str(a->dir));
        while (a->asked--) send(w, MR_ADOPTED, &b);
        buf_free(&b);
        forget_adoption(w, i);
    }
}

/* Says what is held, each output once on a connection, and only as fast as it is heard; behind that, what follows from
 * its being said. */
static void tell(struct worker *w)
{
    struct buf b = {0};
    if (!w->welcome) return;
    for (; w->told < w->held_n && conn_queued(w->conn) < QUEUE_MAX; w->told++) {
        const struct held *h = &w->held[w->told];
        buf_clear(&b);
        put_slice16(&b, slice_str(w->dirs[h->dir]));
        put_bytes(&b, buf_slice(&h->result));
        send(w, MR_HELD, &b);
    }
    buf_free(&b);
    if (w->told < w->held_n) return; /* on_drained() */
    answer_adoptions(w);
    if (w->beats) return;
    w->beats = true;
    on_beat(&w->beat);
}

/* A bit of each, then the loop has its turn. */
static void on_adopt(struct timer *t)
{
    struct worker *w = t->arg;
    bool reads = false, waits = false;
    for (size_t i = 0; i < w->adoptions_n; i++) {
        struct adoption *a = &w->adoptions[i];
        int rc = a->over || a->rest ? 0 : take_over(w, a);
        if (rc == -EBUSY && now(w) < a->until) {
            waits = true;
            continue;
        }
        a->over = a->over || rc < 0;
        if (a->rest) go_through(w, a);
        reads = reads || a->rest;
    }
    if (reads || waits) arm(w, t, reads ? 0 : now(w) + RETRY_NS);
    tell(w);
}

static int take_adopt(struct worker *w, struct slice payload)
{
    struct reader r = reader_of(payload);
    struct slice dir = get_slice16(&r);
    if (!reader_done(&r) || dir.n == 0 || dir.p[0] != '/' || memchr(dir.p, 0, dir.n)) return -EBADMSG;
    adopt(w, mr__str(dir), now(w) + DYING_NS)->asked++;
    arm(w, &w->adopt, 0);
    return 0;
}

/* ---- the coordinator ---- */

static void end_task(struct worker *w, bool map_too)
{
    if (w->gather) mr__gather_cancel(w->gather);
    w->gather = NULL;
    if (!w->runner || (!map_too && !w->reduce)) return;
    mr__runner_cancel(w->runner);
    forget_reduce(w);
}

static void set_text(char **at, char *text)
{
    free(*at);
    *at = text;
}

static void take_job(struct worker *w, struct job *j)
{
    w->job = *j;
    w->known = true;
    set_text(&w->job.attempts, mr__strf("%s/attempts", w->place));
    mr__repath_in(&w->job.cwd, &w->moved);
    w->site = mr__jobdir_site(w->place);
    w->server.job = w->job.id;
    if (w->needs_revocations) w->needs_revocations = !mr__loop_follow(w->loop, w->place, false);
    struct runner_options o = {
        .loop = w->loop, .dir = w->dir, .job = &w->job, .touch = on_touch, .weigh = on_weigh, .result = on_result, .arg = w};
    w->runner = mr__runner_new(&o);
    w->beat = (struct timer){.fire = on_beat, .arg = w};
    w->touch = (struct timer){.fire = on_touch_dirs, .arg = w};
    on_touch_dirs(&w->touch);
    w->list = mr__estate_begin(w->dir, w->job.id);
}

/* The executor starts with the coordinator's environment. Without one, the coordinator compares digests. */
static void settle_environment(struct worker *w)
{
    struct buf b = {0};
    if (!w->environment && mr__job_has_user_code(&w->job)) {
        struct environment_digest digest = mr__environment_digest(&w->job);
        put_u32(&b, digest.all);
        put_u32(&b, digest.used);
        send(w, MR_DIGEST, &b);
        buf_free(&b);
    }
    mr__runner_environment(w->runner, w->environment);
    w->environment = NULL;
}

static int take_environment(struct worker *w, struct slice payload)
{
    if (w->welcome || w->environment) return -EBADMSG;
    w->environment = mr__environment_import(payload);
    return w->environment ? 0 : -EBADMSG;
}

/* Every command would fail on this machine, so it leaves the job to the others. */
static bool lacks_directory(const struct worker *w)
{
    const struct job *j = &w->job;
    if (!w->setup->launched || !j->cwd || j->files.count || !mr__job_runs_commands(j) || access(j->cwd, X_OK) == 0)
        return false;
    mr__say("cannot enter the directory %s, where the job's commands run: %s; start the job on the mount, or use --file",
            j->cwd, err_text(-errno));
    return true;
}

static int take_welcome(struct worker *w, struct slice payload)
{
    struct job j;
    int rc = w->welcome ? -EBADMSG : mr__job_decode(payload, &j);
    if (rc < 0) return rc;
    size_t n = strlen(j.attempts), tail = strlen("/attempts");
    if (n <= tail || strcmp(j.attempts + n - tail, "/attempts") != 0 || (w->known && strcmp(j.id, w->job.id) != 0)) {
        mr__job_free(&j);
        return -EBADMSG;
    }
    set_text(&w->theirs, mr__strf("%.*s", (int)(n - tail), j.attempts));
    if (!w->place) w->place = mr__strf("%s", w->theirs);
    if (strcmp(basename(w->place), basename(w->theirs)) != 0) { /* Another job has this address now. */
        mr__job_free(&j);
        conn_close(w->conn);
        return 0;
    }
    w->moved = mr__moved(w->theirs, w->place);
    w->welcome = true;
    w->seek_until = 0;
    if (w->known) {
        w->job.memory = j.memory; /* --resume may set other limits, and the programs may have changed. */
        w->job.task_timeout_ns = j.task_timeout_ns;
        w->job.beat_ns = j.beat_ns;
        w->job.files.copy = j.files.copy;
        mr__job_free(&j);
        end_task(w, true); /* nobody waits for it any more */
        mr__runner_reload(w->runner);
    } else {
        take_job(w, &j);
    }
    if (lacks_directory(w)) {
        stop(w, MR_EXIT_FAILED);
        return 0;
    }
    settle_environment(w);
    adopt_all(w);
    tell(w);
    return 0;
}

static int take_task(struct worker *w, uint8_t type, struct slice payload)
{
    switch (type) {
    case MR_TASK_MAP:
        return take_map(w, payload);
    case MR_TASK_REDUCE:
        return take_reduce(w, payload);
    case MR_CANCEL:
        return take_cancel(w, payload);
    case MR_ADOPT:
        return take_adopt(w, payload);
    case MR_BEAT:
        return payload.n == 0 ? 0 : -EBADMSG;
    default:
        return -EBADMSG;
    }
}

static void on_frame(struct conn *c, uint8_t type, struct slice payload)
{
    struct worker *w = c->arg;
    int rc = 0;

    arm(w, &w->silence, now(w) + silence_ns(w));
    if (type == MR_BYE) {
        stop(w, MR_EXIT_OK);
    } else if (type == MR_REFUSED && w->known) {
        conn_close(c); /* it publishes, or has another job now: the job's directory will say */
    } else if (type == MR_REFUSED || type == MR_DISMISSED) {
        mr__say("the coordinator refuses this worker: %.*s", (int)payload.n, payload.p);
        stop(w, MR_EXIT_FAILED);
    } else if (type == MR_ENVIRONMENT) {
        rc = take_environment(w, payload);
    } else if (type == MR_WELCOME) {
        rc = take_welcome(w, payload);
    } else {
        rc = w->welcome ? take_task(w, type, payload) : -EBADMSG;
    }
    if (rc == 0) return;
    mr__say("the coordinator at %s sent an invalid message (type %u)", c->peer, type);
    conn_close(c);
}

static void on_open(struct conn *c)
{
    struct worker *w = c->arg;
    struct buf b = {0};
    put_u32(&b, MR_PROTOCOL);
    put_u32(&b, (uint32_t)getpid());
    put_slice16(&b, slice_str(w->host));
    put_slice16(&b, slice_str(w->dir));
    put_slice16(&b, slice_str(w->addr));
    put_slice16(&b, slice_str(w->known ? w->job.id : ""));
    put_slice16(&b, slice_str(mr__machine_name()));
    send(w, MR_HELLO, &b);
    buf_free(&b);
}

/* What it has read of a long list is a sign of life: it answers beats only. */
static void on_drained(struct conn *c)
{
    struct worker *w = c->arg;
    arm(w, &w->silence, now(w) + silence_ns(w));
    tell(w);
}

/* A frozen coordinator keeps its connections. */
static void on_silence(struct timer *t)
{
    struct worker *w = t->arg;
    if (w->conn) conn_close(w->conn);
}

/* These mean that nothing listens at the address, as opposed to a coordinator that rejects this worker. */
static const int absent_errors[] = {-ECONNREFUSED, -ENOENT, -ETIMEDOUT, -EHOSTUNREACH, -ENETUNREACH, QE_HOST};

static bool is_absent(int err)
{
    for (size_t i = 0; i < sizeof absent_errors / sizeof *absent_errors; i++)
        if (err == absent_errors[i]) return true;
    return err == 0;
}

/* A worker tries several addresses, and explains it only if none works. */
static void print_network_warning(void *arg, enum trace_level level, const char *text)
{
    const char *reason = strstr(text, "cannot connect to ") ? strrchr(text, ':') : NULL;
    for (size_t i = 0; reason && i < sizeof absent_errors / sizeof *absent_errors; i++)
        if (strstr(reason, err_text(absent_errors[i]))) return;
    mr__say("%s", text);
}

static void on_closed(struct conn *c, int err)
{
    struct worker *w = c->arg;
    w->conn = NULL;
    w->misses += !w->welcome;
    w->last_error = err ? err : -ETIMEDOUT;
    free(w->environment);
    w->environment = NULL;
    w->welcome = w->beats = false;
    w->told = 0;
    for (size_t i = 0; i < w->adoptions_n; i++) w->adoptions[i].asked = 0;
    clock_disarm(io_clock(w->loop), &w->silence);
    if (w->stopped) return;
    if (!w->place && !(w->setup->settings.wait && is_absent(err))) {
        mr__say("cannot reach the coordinator at %s: %s", w->coordinator, err_text(err ? err : -ECONNRESET));
        stop(w, MR_EXIT_FAILED);
        return;
    }
    end_task(w, false); /* a map task goes on: its output is as good for the next coordinator */
    if (w->seek_until == 0) w->seek_until = now(w) + ORPHAN * silence_ns(w);
    arm(w, &w->seek, now(w) + SEEK_NS);
}

static void dial(struct worker *w)
{
    static const struct conn_cb cb = {.open = on_open, .frame = on_frame, .drained = on_drained, .closed = on_closed};
    arm(w, &w->silence, now(w) + silence_ns(w));
    w->conn = net_dial(io_net(w->loop), w->coordinator, &cb, w);
    conn_patient(w->conn); /* on_silence() says when it is gone */
}

/* `look` is NULL if the job's directory cannot be read. */
static struct addresses addresses_in(const struct worker *w, const struct job_look *look)
{
    char *host = mr__this_host();
    struct addresses list = {0};
    if (look && look->address) list = mr__addresses_for(look->address, host, w->o->coordinator);
    free(host);
    return list;
}

/* What the job's directory says. */
static bool is_over(const struct worker *w, int rc, const struct job_look *l)
{
    if (rc == -ENOENT) return !w->known || mr__jobdir_at(w->place, &w->site);
    return rc == 0 && (l->state == JOB_DONE || l->state == JOB_CANCELLED);
}

static bool gives_up(const struct worker *w, const struct addresses *list)
{
    if (!w->known && w->setup->settings.wait) return false;
    if (!w->known && w->setup->launched && list->count && w->misses >= ROUNDS * list->count) return true;
    return now(w) >= w->seek_until; /* also where a dead one's address is all that there is */
}

static void explain_giving_up(const struct worker *w, const struct addresses *list, bool has_address)
{
    if (has_address && list->count == 0)
        mr__say("the coordinator of the job %s cannot be reached from this machine: it runs without --listen", w->place);
    else if (list->count && !w->known)
        mr__say("cannot reach the coordinator at %s: %s; if it is running, check the firewall and --listen",
                w->coordinator, err_text(w->last_error));
    else
        mr__say("the job %s has no coordinator; start one with mr run --resume", w->place);
}

/* Who coordinates the job now? */
static void on_seek(struct timer *t)
{
    struct worker *w = t->arg;
    struct job_look look = {0};

    if (!w->place) { /* --wait with an address */
        dial(w);
        return;
    }
    int rc = mr__jobdir_look(w->place, &look);
    struct addresses list = addresses_in(w, rc == 0 ? &look : NULL);
    if (is_over(w, rc, &look)) {
        stop(w, MR_EXIT_OK);
    } else if (gives_up(w, &list) || (look.address && !list.count && !w->known && w->setup->settings.wait)) {
        explain_giving_up(w, &list, look.address != NULL);
        stop(w, MR_EXIT_FAILED);
    } else if (list.count) {
        set_text(&w->coordinator, mr__strf("%s", list.items[w->misses % list.count]));
        dial(w);
    } else {
        arm(w, t, now(w) + SEEK_NS);
    }
    mr__addresses_free(&list);
    mr__look_free(&look);
}

/* ---- life ---- */

/* The same files under the same names: this boot, this user, this mount namespace. */
char *mr__this_host(void)
{
    char *boot = mr__first_line("/proc/sys/kernel/random/boot_id");
    struct stat st = {0};
    (void)!stat("/proc/self/ns/mnt", &st);
    char *host = mr__strf("%s-%u-%llx", boot ? boot : "unknown", (unsigned)geteuid(), (unsigned long long)st.st_ino);
    free(boot);
    return host;
}

/* Where other machines fetch from. A coordinator at a unix socket is on this machine, and so are all its workers. */
static int listen_for_fetches(struct worker *w, struct buf *why)
{
    bool local = w->coordinator && strncmp(w->coordinator, "unix:", 5) == 0;
    struct net *n = io_net(w->loop);
    int rc = -EADDRINUSE;

    if (w->o->listen) {
        w->addr = mr__strf("%s", w->o->listen);
        rc = net_listen(n, w->addr, mr__fetch_accept, &w->server);
        if (rc < 0) mr__fmt(why, "cannot listen on %s: %s", w->addr, err_text(rc));
        return rc;
    }
    if (local) {
        w->addr = mr__strf("unix:%s/fetch", w->dir);
        return net_listen(n, w->addr, mr__fetch_accept, &w->server);
    }
    for (int i = 0; i < PORT_TRIES && rc == -EADDRINUSE; i++) {
        unsigned port = 20000 + (unsigned)(io_random() % 40000);
        char *any = mr__strf("*:%u", port);
        rc = net_listen(n, any, mr__fetch_accept, &w->server);
        free(any);
        if (rc == 0) w->addr = mr__strf(":%u", port);
    }
    if (rc < 0) mr__fmt(why, "cannot listen on any port: %s", err_text(rc));
    return rc;
}

static void on_signal(void *arg, int signum)
{
    struct worker *w = arg;
    w->told_to_end = true;
    stop(w, MR_EXIT_FAILED);
}

/* Nobody will ask for what we have. Who is told to end does so at once, whatever ails the job's directory. */
static bool job_is_over(const struct worker *w)
{
    struct job_look look;
    if (w->told_to_end || !w->known) return false;
    bool over = is_over(w, mr__jobdir_look(w->place, &look), &look);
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
    io_loop_free(w->loop);
    forget_reduce(w);
    while (w->adoptions_n) forget_adoption(w, w->adoptions_n - 1);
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
        w->coordinator = mr__strf("%s", w->o->coordinator);
    } else if (mr__jobdir_look(w->place, &look) == 0) {
        struct addresses list = addresses_in(w, &look);
        if (list.count) w->coordinator = mr__strf("%s", list.items[0]);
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
    struct buf why = {0};
    int lock;

    static const struct trace warnings = {.level = TRACE_INFO, .line = print_network_warning};
    w.loop = mr__loop_new();
    io_loop_trace(w.loop, &warnings);
    w.server.clock = io_clock(w.loop);
    w.seek = (struct timer){.fire = on_seek, .arg = &w};
    w.silence = (struct timer){.fire = on_silence, .arg = &w};
    w.adopt = (struct timer){.fire = on_adopt, .arg = &w};
    w.host = o->host ? mr__strf("%s", o->host) : mr__this_host();
    find_coordinator(&w);
    prepare_tls(&w);
    int rc = mr__workdir_make(o->workdir, &w.dir, &lock, &why);
    if (rc == 0) {
        add_dir(&w, w.dir, lock);
        rc = listen_for_fetches(&w, &why);
    }
    if (rc < 0) {
        mr__say("%.*s", (int)why.n, why.p);
    } else {
        io_on_signal(w.loop, SIGINT, on_signal, &w);
        io_on_signal(w.loop, SIGTERM, on_signal, &w);
        w.seek_until = now(&w) + ORPHAN * SILENCE_NS;
        if (w.coordinator)
            dial(&w);
        else
            on_seek(&w.seek);
        if (!w.stopped) io_loop_run(w.loop);
    }
    buf_free(&why);
    worker_free(&w);
    *place = w.place;
    return w.code;
}
