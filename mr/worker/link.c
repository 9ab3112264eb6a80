/* link.c - a worker's connection to the coordinator, and the search for a new one after it is lost. */
#include "mr/worker/state.h"

#include <stdlib.h>
#include <unistd.h>

#include "mr/plan/state/address.h"
#include "mr/job/programs/environment.h"
#include "mr/plan/state/jobfile.h"
#include "mr/job/msg.h"
#include "mr/loop.h"
#include "mr/plan/state/owner.h"
#include "mr/util.h"
#include "util/suspend.h"

#define SEEK_NS (NS_PER_S / 4)
#define ROUNDS  3u /* A launched worker tries each address this often before it gives up. */

#define FIRST_DIAL_NS (2 * NS_PER_S)
#define LATER_DIAL_NS (10 * NS_PER_S)
#define COMPLAIN_NS   (6 * NS_PER_S)     /* without a connection, while the job runs */
#define ABSENT_NS     (1500 * NS_PER_MS) /* the same when it has ended */
#define WATCH_NS      (NS_PER_S / 2)

static uint64_t silence_ns(const struct worker *w) { return w->known ? 8 * w->job.beat_ns : SILENCE_NS; }

void mr__worker_stop(struct worker *w, int code)
{
    if (w->stopped) return;
    w->stopped = true;
    w->code = code;
    io_loop_stop(w->loop);
}

void mr__worker_send(struct worker *w, uint8_t type, const struct buf *payload)
{
    struct slice s = buf_slice(payload);
    if (w->conn && conn_send(w->conn, type, &s, 1) < 0) conn_close(w->conn);
}

void mr__worker_beat(struct timer *t)
{
    struct worker *w = t->arg;
    SCOPED_BUF b = {0};
    put_u64(&b, w->bytes);
    put_u64(&b, w->reduce ? w->weight : 0);
    if (w->beats) mr__worker_send(w, MR_BEAT, &b);
    if (w->comparison) mr__worker_send(w, MR_COMPARING, &(struct buf){0});
    w->bytes = 0;
    worker_arm(w, t, worker_now(w) + w->job.beat_ns);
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
    set_text(&w->job.attempts, str_printf("%s/attempts", w->place));
    mr__repath_in(&w->job.cwd, &w->moved);
    w->site = mr__jobdir_site(w->place);
    w->server.job = w->job.id;
    if (w->needs_revocations) w->needs_revocations = !mr__loop_follow(w->loop, w->place, false);
    mr__worker_new_runner(w);
    w->beat = (struct timer){.fire = mr__worker_beat, .arg = w};
    w->touch = (struct timer){.fire = mr__worker_touch_dirs, .arg = w};
    mr__worker_touch_dirs(&w->touch);
    w->list = mr__estate_begin(w->dir, w->job.id);
}

/* The executor starts with the coordinator's environment. Without one, the coordinator compares digests. */
static void settle_environment(struct worker *w)
{
    SCOPED_BUF b = {0};
    if (!w->environment && mr__job_has_user_code(&w->job)) {
        struct environment_digest digest = mr__environment_digest(&w->job);
        put_u32(&b, digest.all);
        put_u32(&b, digest.used);
        mr__worker_send(w, MR_DIGEST, &b);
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
    mr__say(
        "cannot enter the directory %s, where the job's commands run: %s; start the job on the mount, or use --file",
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
    set_text(&w->theirs, str_printf("%.*s", (int)(n - tail), j.attempts));
    if (!w->place) w->place = str_printf("%s", w->theirs);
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
        w->job.format.grace_ms = j.format.grace_ms;
        w->job.beat_ns = j.beat_ns;
        w->job.format.skip_bad = j.format.skip_bad;
        w->job.umask = j.umask;
        w->job.files.copy = j.files.copy;
        mr__job_free(&j);
        mr__worker_end_task(w, true); /* nobody waits for it any more */
        mr__runner_reload(w->runner);
    } else {
        take_job(w, &j);
    }
    if (lacks_directory(w)) {
        mr__worker_stop(w, MR_EXIT_FAILED);
        return 0;
    }
    mr__worker_compare(w);
    settle_environment(w);
    mr__worker_adopt_all(w);
    mr__worker_tell(w);
    return 0;
}

static void on_frame(struct conn *c, uint8_t type, struct slice payload)
{
    struct worker *w = c->arg;
    int rc = 0;

    worker_arm(w, &w->silence, worker_now(w) + silence_ns(w));
    if (type == MR_BYE) {
        mr__worker_stop(w, MR_EXIT_OK);
    } else if (type == MR_REFUSED && w->known) {
        conn_close(c); /* it publishes, or has another job now: the job's directory will say */
    } else if (type == MR_REFUSED || type == MR_DISMISSED) {
        if (type == MR_REFUSED || !w->setup->launched) /* The coordinator has warned of a dismissal itself. */
            mr__say("the coordinator refuses this worker: %.*s", (int)payload.n, payload.p);
        mr__worker_stop(w, MR_EXIT_FAILED);
    } else if (type == MR_ENVIRONMENT) {
        rc = take_environment(w, payload);
    } else if (type == MR_NAMED) {
        rc = w->welcome || w->named.n ? -EBADMSG : mr__named_decode(payload, &w->named);
    } else if (type == MR_WELCOME) {
        rc = take_welcome(w, payload);
    } else {
        rc = w->welcome ? mr__worker_take_task(w, type, payload) : -EBADMSG;
    }
    if (rc == 0) return;
    mr__worker_stop_comparing(w);
    mr__say("the coordinator at %s sent an invalid message (type %u)", c->peer, type);
    conn_close(c);
}

static void on_open(struct conn *c)
{
    struct worker *w = c->arg;
    SCOPED_BUF b = {0};
    w->reached = true;
    worker_arm(w, &w->silence, worker_now(w) + silence_ns(w));
    put_u32(&b, MR_PROTOCOL);
    put_u32(&b, (uint32_t)getpid());
    put_slice16(&b, slice_str(w->host));
    put_slice16(&b, slice_str(w->dir));
    put_slice16(&b, slice_str(w->addr));
    put_slice16(&b, slice_str(w->known ? w->job.id : ""));
    put_slice16(&b, slice_str(mr__machine_name()));
    mr__worker_send(w, MR_HELLO, &b);
}

/* What it has read of a long list is a sign of life: it answers beats only. */
static void on_drained(struct conn *c)
{
    struct worker *w = c->arg;
    worker_arm(w, &w->silence, worker_now(w) + silence_ns(w));
    mr__worker_tell(w);
}

/* A frozen coordinator keeps its connections. One that Ctrl-Z stopped together with this worker needs time to speak. */
void mr__worker_silent(struct timer *t)
{
    struct worker *w = t->arg;
    if (suspend_ended_within(silence_ns(w)))
        worker_arm(w, &w->silence, worker_now(w) + silence_ns(w));
    else if (w->conn)
        conn_close(w->conn);
}

bool mr__worker_is_absence(int err)
{
    return err == 0 || err == -ECONNREFUSED || err == -ENOENT || err == -ETIMEDOUT || err == -EHOSTUNREACH ||
           err == -ENETUNREACH || err == QE_HOST;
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
    mr__worker_stop_comparing(w);
    mr__worker_end_probes(w);
    for (size_t i = 0; i < w->adoptions_n; i++) w->adoptions[i].asked = 0;
    clock_disarm(io_clock(w->loop), &w->silence);
    if (err == QE_PEER_MISSING && !w->known && w->setup->settings.found_identity && mr__uses_tls(w->coordinator))
        mr__worker_stop(w, SESSION_NEEDS_PLAIN);
    if (w->stopped) return;
    if (!w->place && !(w->setup->settings.wait && mr__worker_is_absence(err))) {
        mr__say("cannot reach the coordinator at %s: %s", w->coordinator, err_text(err ? err : -ECONNRESET));
        mr__worker_stop(w, MR_EXIT_FAILED);
        return;
    }
    /* The next coordinator can use the output of a map task, but it runs the command of `mr each` again. */
    mr__worker_end_task(w, mr__maps_are_final(&w->job));
    if (w->seek_until == 0) w->seek_until = worker_now(w) + ORPHAN * silence_ns(w);
    worker_arm(w, &w->seek, worker_now(w) + SEEK_NS);
}

/* A firewall does not reply, so a launched worker moves on to the coordinator's next address soon. */
static uint64_t dial_ns(const struct worker *w)
{
    if (w->reached || !w->setup->launched) return silence_ns(w);
    return worker_now(w) < w->began + COMPLAIN_NS ? FIRST_DIAL_NS : LATER_DIAL_NS;
}

void mr__worker_dial(struct worker *w)
{
    static const struct conn_cb cb = {.open = on_open, .frame = on_frame, .drained = on_drained, .closed = on_closed};
    worker_arm(w, &w->silence, worker_now(w) + dial_ns(w));
    w->conn = net_dial(io_net(w->loop), w->coordinator, &cb, w);
    conn_patient(w->conn); /* mr__worker_silent() says when it is gone */
}

/* `look` is NULL if the job's directory cannot be read. */
struct addresses mr__worker_addresses(const struct worker *w, const struct job_look *look)
{
    SCOPED_TEXT host = mr__this_host();
    struct addresses list = {0};
    if (look && look->address) list = mr__addresses_for(look->address, host, w->o->coordinator);
    return list;
}

/* What the job's directory says. */
bool mr__worker_job_ended(const struct worker *w, int rc, const struct job_look *l)
{
    if (rc == -ENOENT) return !w->known || mr__jobdir_at(w->place, &w->site);
    if (rc == 0 && l->state == JOB_UNBORN) return mr__owner_dead(l->owner); /* Nobody can take it over. */
    return rc == 0 && (l->state == JOB_DONE || l->state == JOB_CANCELLED);
}

static bool gives_up(const struct worker *w, const struct addresses *list)
{
    if (!w->known && w->setup->settings.wait) return false;
    if (!w->known && w->setup->launched && list->count && w->misses >= ROUNDS * list->count) return true;
    return worker_now(w) >= w->seek_until; /* also where a dead one's address is all that there is */
}

static void complain(struct worker *w)
{
    if (w->complained) return;
    w->complained = true;
    mr__say("cannot reach the coordinator at %s: %s; if it is running, open that port in its firewall, and fix the "
            "job's ports with --ports; if it has died, use mr run --resume",
            w->coordinator, err_text(w->last_error ? w->last_error : -ETIMEDOUT));
}

static bool has_dialled_for(const struct worker *w, uint64_t ns)
{
    return !w->reached && w->coordinator && w->place && !w->setup->settings.wait && worker_now(w) >= w->began + ns;
}

void mr__worker_explain_absence(struct worker *w)
{
    if (w->setup->launched && has_dialled_for(w, ABSENT_NS)) complain(w);
}

void mr__worker_watch_dialling(struct timer *t)
{
    struct worker *w = t->arg;
    struct job_look look;
    if (w->reached || !w->place) return;
    if (mr__worker_job_ended(w, mr__jobdir_look(w->place, &look), &look)) mr__worker_stop(w, MR_EXIT_OK);
    mr__look_free(&look);
    if (has_dialled_for(w, COMPLAIN_NS)) complain(w);
    worker_arm(w, t, worker_now(w) + WATCH_NS);
}

static void explain_giving_up(struct worker *w, const struct addresses *list, bool has_address)
{
    if (has_address && list->count == 0)
        mr__say("the coordinator of the job %s cannot be reached from this machine: it runs without --listen",
                w->place);
    else if (list->count && !w->known)
        complain(w);
    else
        mr__say("the job %s has no coordinator; start one with mr run --resume", w->place);
}

/* Who coordinates the job now? */
void mr__worker_seek(struct timer *t)
{
    struct worker *w = t->arg;
    struct job_look look = {0};

    if (!w->place) { /* --wait with an address */
        mr__worker_dial(w);
        return;
    }
    int rc = mr__jobdir_look(w->place, &look);
    struct addresses list = mr__worker_addresses(w, rc == 0 ? &look : NULL);
    if (mr__worker_job_ended(w, rc, &look)) {
        mr__worker_stop(w, MR_EXIT_OK);
    } else if (gives_up(w, &list) || (look.address && !list.count && !w->known && w->setup->settings.wait)) {
        explain_giving_up(w, &list, look.address != NULL);
        mr__worker_stop(w, MR_EXIT_FAILED);
    } else if (list.count) {
        set_text(&w->coordinator, str_printf("%s", list.items[w->misses % list.count]));
        mr__worker_dial(w);
    } else {
        worker_arm(w, t, worker_now(w) + SEEK_NS);
    }
    mr__addresses_free(&list);
    mr__look_free(&look);
}
