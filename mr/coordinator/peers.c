/* peers.c - the connections of workers and the messages that arrive on them (state.h). */
#include <stdio.h>
#include <stdlib.h>

#include "base/address.h"
#include "mr/coordinator/state.h"
#include "mr/job/msg.h"
#include "mr/job/warning.h"
#include "mr/job/excerpts.h"
#include "mr/util.h"

#define TEXT_MAX 4096U /* of what a worker says of itself: a path */

/* All workers' texts go into one frame for each reduce task, so none may be as long as it likes. */
static char *get_text(struct reader *r)
{
    struct slice s = get_slice16(r);
    if (s.n > TEXT_MAX || (s.n && memchr(s.p, 0, s.n))) r->bad = true;
    return mr__str(r->bad ? (struct slice){0} : s);
}

static char *get_dir(struct reader *r)
{
    char *dir = get_text(r);
    if (dir[0] != '/') r->bad = true;
    return dir;
}

/* ":port" becomes an address that other machines can dial: where the worker's connection came from. One from this
 * machine stays as it is: a worker elsewhere knows this machine's address by itself, by having dialled us. */
static char *complete_addr(const struct conn *conn, char *addr)
{
    struct slice host = address_host_part(conn->peer);
    if (addr[0] != ':' || !conn->peer[host.n] || address_is_loopback(conn->peer)) return addr;
    char *full = str_printf("%.*s%s", (int)host.n, conn->peer, addr);
    free(addr);
    return full;
}

static void refuse(struct peer *p, uint8_t type, const char *why)
{
    SCOPED_BUF b = {0};
    buf_printf(&b, "%s", why);
    mr__coord_send(p, type, &b);
    p->dismissed = true;
    conn_close(p->conn);
}

void mr__peer_dismiss(struct peer *p, const char *why) { refuse(p, MR_DISMISSED, why); }

/* Nobody else can read what is sent on a Unix socket or with TLS. */
static bool is_private(const struct coord *c) { return address_is_local(c->addr) || net_identity(io_net(c->loop)); }

static void welcome(struct peer *p)
{
    const struct job *job = &p->c->run->job;
    SCOPED_BUF b = {0};
    if (is_private(p->c) && mr__job_has_user_code(job)) {
        mr__environment_export(&b);
        mr__coord_send(p, MR_ENVIRONMENT, &b);
        buf_clear(&b);
    }
    if (p->c->named.n && strcmp(p->host, p->c->host) != 0) mr__coord_send(p, MR_NAMED, &p->c->named);
    mr__job_encode(&b, job);
    mr__coord_send(p, MR_WELCOME, &b);
    buf_clear(&b);
    if (p->c->state == LEAVING) mr__coord_send(p, MR_BYE, &b);
}

static void ask_for_site(struct peer *p)
{
    SCOPED_BUF b = {0};
    put_slice16(&b, slice_str(mr__sites_input(p->c)));
    mr__coord_send(p, MR_LOCATE, &b);
    p->owes_site = true;
}

/* A worker that was not sent the environment uses its own, which must agree with that of the other workers. These have
 * the coordinator's if it started them. Otherwise the first worker sets the standard. */
static void take_digest(struct peer *p, struct environment_digest digest)
{
    struct coord *c = p->c;
    struct buf *warnings = &c->run->plan.warnings;

    if (!c->has_digest) c->digest = c->wanted || c->run->launch ? mr__environment_digest(&c->run->job) : digest;
    c->has_digest = true;
    if (digest.all == c->digest.all) return;
    if (digest.used == c->digest.used) {
        mr__warn(warnings,
                 "a worker on %s keeps its own environment, which differs from the job's; only TLS, --hosts "
                 "and --set pass variables to other machines",
                 p->name);
        return;
    }
    mr__warn(warnings,
             "a worker on %s was refused because its environment would change the output; use TLS, --hosts "
             "or --set",
             p->name);
    refuse(p, MR_DISMISSED,
           "its locale, its time zone or a variable that the job's programs name differs from the job's, and the "
           "environment is not sent over TCP without TLS; set the same values here, or use TLS, --hosts or --set");
}

static void take_unfit(struct peer *p, struct slice problem)
{
    SCOPED_TEXT text = str_printf("%.*s; give every host the same file, or pass it with --file",
                                  (int)min_u64(problem.n, TEXT_MAX), problem.p);
    mr__warn(&p->c->run->plan.warnings, "host %s was refused: %s", p->name, text);
    mr__progress_new_warnings(&p->c->run->progress);
    mr__peer_dismiss(p, text);
}

static int take_blocked(struct peer *p, struct slice payload)
{
    struct reader r = reader_of(payload);
    uint32_t target = get_u32(&r);
    SCOPED_TEXT address = get_text(&r), error = get_text(&r);
    if (reader_done(&r)) mr__reach_blocked(p, target, address, error);
    return reader_done(&r) ? 0 : -EBADMSG;
}

static int take_hello(struct peer *p, struct slice payload)
{
    struct coord *c = p->c;
    struct reader r = reader_of(payload);
    uint32_t version = get_u32(&r);

    if (p->joined || p->host) return -EBADMSG;
    if (version != MR_PROTOCOL) {
        mr__warn(&c->run->plan.warnings, "a worker at %.*s was refused because it runs another release",
                 (int)address_host_part(p->conn->peer).n, p->conn->peer);
        refuse(p, MR_REFUSED, "the worker uses another version of the protocol; run the same release on every machine");
        return 0;
    }
    p->pid = (pid_t)get_u32(&r);
    p->host = get_text(&r);
    char *dir = get_dir(&r);
    p->addr = complete_addr(p->conn, get_text(&r));
    struct slice job = get_slice16(&r);
    bool ours = job.n == 0 || slice_eq(job, slice_str(c->run->job.id));
    p->name = reader_left(&r) ? get_text(&r) : str_printf("%s", p->conn->peer);
    int rc = reader_done(&r) ? 0 : -EBADMSG;
    /* A new worker that is merely late is welcomed, so that it leaves quietly or finds the next job of the chain. */
    if (rc < 0 || (c->state != WORKING && (job.n || c->given_away)) || !ours) {
        free(dir);
        if (rc == 0) refuse(p, MR_REFUSED, ours ? "the job is over" : "the worker belongs to another job");
        return rc;
    }
    p->id = c->next_id++;
    p->joined = true;
    p->own = mr__home_of(c, p, dir);
    p->conn->guest = false;
    clock_disarm(io_clock(c->loop), &p->stranger);
    welcome(p);
    if (c->state == WORKING && c->sites) ask_for_site(p);
    uint32_t machine = (uint32_t)hash64(1, p->host, strlen(p->host));
    mr__coord_step(c, (struct sched_event){.kind = SCHED_ARRIVED, .worker = p->id, .machine = machine});
    mr__reach_joined(p);
    mr__homes_find_keepers(c);
    return 0;
}

/* Of a task that there is, and no more outputs than there are can be lost. */
static bool makes_sense(const struct coord *c, const struct task_result *r)
{
    size_t maps = c->run->plan.splits_n;
    return r->no < (r->phase == SCHED_MAP ? maps : c->run->job.reducers) && r->lost_n <= maps;
}

/* Of an attempt that its worker was given; else anybody could make any number of files. */
static void keep_stderr(struct coord *c, const struct sched_event *e, const struct task_result *r)
{
    char name[64];
    if (r->err.n == 0 || c->state != WORKING || !sched_runs(c->sched, e)) return;
    snprintf(name, sizeof name, MR_LOG_NAME, r->phase == SCHED_MAP ? "map" : "reduce", r->no, r->attempt);
    SCOPED_TEXT dir = str_printf("%s/stderr", c->run->place.path);
    mr__scribe_file(c->scribe, dir, name, buf_slice(&r->err));
}

static struct sched_event event_of(const struct peer *p, const struct task_result *r)
{
    return (struct sched_event){.phase = r->phase, .worker = p->id, .task = r->no, .attempt = r->attempt};
}

static void probe_holder(struct peer *p, uint32_t map)
{
    const struct home *h = map < p->c->run->plan.splits_n ? p->c->held_in[map] : NULL;
    if (h && h->keeper) mr__reach_probe(p, h->keeper);
}

/* A built-in mapper fails on the same records everywhere. */
static uint64_t doubtful_skips(const struct coord *c, const struct task_result *r)
{
    return r->phase == SCHED_MAP && !mr__program_is_built_in(c->run->job.map) ? r->counters.built_in[MR_SKIPPED] : 0;
}

static bool is_stored(const struct coord *c, const struct task_result *r) { return c->run->pieces && r->piece.bytes; }

static void drop_pieces(struct coord *c)
{
    mr__run_drop_pieces(c->run);
    mr__coord_step(c, (struct sched_event){.kind = SCHED_UNSTORED});
    mr__homes_find_keepers(c);
}

static void conclude(struct peer *p, struct task_result *r)
{
    struct coord *c = p->c;
    static const enum sched_event_kind kinds[] = {SCHED_DONE, SCHED_FAILED, SCHED_STARVED, SCHED_STARVED};
    struct sched_event e = event_of(p, r);

    if (c->run->pieces && mr__result_drops_pieces(r)) drop_pieces(c);
    e.stored = is_stored(c, r);
    e.digest = r->digest;
    e.is_certain = r->is_certain;
    e.skipped = doubtful_skips(c, r);
    e.has_pairs = r->counters.built_in[MR_MAP_PAIRS] > 0;
    c->result = r;
    c->result_in = p->own;
    c->result_from = p->name;
    if (r->outcome == TASK_DONE) c->deaths = 0;
    if (r->outcome != TASK_DONE && c->state == WORKING) mr__notices_failure(&c->run->progress.notices, r, p->name);
    keep_stderr(c, &e, r);
    if (r->outcome == TASK_UNREACHED && r->lost_n) probe_holder(p, (uint32_t)(r->lost[0] >> 32));
    if (r->phase == SCHED_REDUCE && r->outcome == TASK_DONE)
        sched_weigh_running(c->sched, p->id, MR_TASK_WEIGHT + r->counters.built_in[MR_SHUFFLE_BYTES]);
    for (size_t i = 0; i < r->lost_n; i++) {
        e.kind = r->outcome == TASK_UNREACHED ? SCHED_UNREACHED : SCHED_LOST;
        e.map = (uint32_t)(r->lost[i] >> 32);
        e.output = (uint32_t)r->lost[i];
        mr__coord_step(c, e);
    }
    e.kind = kinds[r->outcome];
    mr__coord_step(c, e);
    c->result = NULL;
}

/* A reduce task's file, by which its worker's word is checked: what is missing at the end would fail the whole job. On
 * a pool thread, as publishing; the worker may be gone, or the attempt over, before the answer is there. */
struct claim {
    struct coord *c;
    uint32_t worker;
    struct task_result r;
    bool there;
};

static void look_for_part(void *arg)
{
    struct claim *l = arg;
    l->there = mr__run_has_part(l->c->run, l->r.no, l->r.attempt, l->r.counters.built_in[MR_OUTPUT_BYTES]);
}

static void on_looked(void *arg)
{
    struct claim *l = arg;
    struct peer *p = mr__coord_find_peer(l->c, l->worker);
    if (!l->there) {
        l->r.outcome = TASK_FAILED;
        buf_clear(&l->r.why);
        buf_printf(&l->r.why, "the worker reported success, but its output of %llu bytes is not there",
                   (unsigned long long)l->r.counters.built_in[MR_OUTPUT_BYTES]);
    }
    if (p && l->c->state == WORKING) conclude(p, &l->r);
    mr__result_free(&l->r);
    free(l);
}

static bool is_claim(const struct peer *p, const struct task_result *r)
{
    struct sched_event e = event_of(p, r);
    return r->phase == SCHED_REDUCE && r->outcome == TASK_DONE && p->c->state == WORKING && sched_runs(p->c->sched, &e);
}

static int take_result(struct peer *p, struct slice payload)
{
    struct coord *c = p->c;
    struct task_result r;

    if (mr__result_decode(payload, &r) < 0) return -EBADMSG;
    if (!makes_sense(c, &r)) {
        mr__result_free(&r);
        return -EBADMSG;
    }
    if (!is_claim(p, &r)) {
        conclude(p, &r);
    } else if (!p->claims || p->claimed_no != r.no || p->claimed_attempt != r.attempt) {
        struct claim *l = xcalloc(1, sizeof *l);
        *l = (struct claim){.c = c, .worker = p->id, .r = r};
        p->claims = true;
        p->claimed_no = r.no;
        p->claimed_attempt = r.attempt;
        io_work(c->loop, look_for_part, on_looked, l);
        return 0;
    }
    mr__result_free(&r);
    return 0;
}

/* What a worker has done for an earlier coordinator, or for us before its connection broke, or taken over. */
static int take_held(struct peer *p, struct slice payload)
{
    struct coord *c = p->c;
    struct task_result r;
    struct reader in = reader_of(payload);
    char *dir = get_dir(&in);

    if (in.bad || mr__result_decode(get_bytes(&in, reader_left(&in)), &r) < 0) {
        free(dir);
        return -EBADMSG;
    }
    c->result = &r;
    c->result_from = p->name;
    struct home *h = c->result_in = mr__home_of(c, p, dir);
    int rc = r.phase == SCHED_MAP && r.outcome == TASK_DONE && makes_sense(c, &r) ? 0 : -EBADMSG;
    struct sched_event held = {.kind = SCHED_HELD,
                               .worker = p->id,
                               .task = r.no,
                               .attempt = r.attempt,
                               .digest = r.digest,
                               .skipped = doubtful_skips(c, &r),
                               .stored = is_stored(c, &r)};
    if (rc == 0 && !mr__run_outdated(c->run, SCHED_MAP, r.attempt)) mr__coord_step(c, held);
    bool taken = rc == 0 && c->held_in[r.no] == h;
    if (h != p->own && !taken && !mr__home_needed(c, h))
        mr__home_free(h); /* of no use, and anybody could name any number */
    c->result = NULL;
    mr__result_free(&r);
    return rc;
}

static int take_adopted(struct peer *p, struct slice payload)
{
    struct coord *c = p->c;
    struct reader in = reader_of(payload);
    SCOPED_TEXT dir = get_dir(&in);
    int rc = reader_done(&in) ? 0 : -EBADMSG;

    list_for_each(it, &c->homes)
    {
        struct home *h = container_of(it, struct home, link);
        if (rc < 0 || h->asked != p || strcmp(h->dir, dir) != 0) continue;
        h->asked = NULL;
        if (h->ask_again)
            mr__home_find_keeper(c, h);
        else if (!h->keeper || h->keeper == p)
            mr__home_abandon(c, h);
        break;
    }
    return rc;
}

static void note_life(struct peer *p)
{
    bool joins = p->beats && !p->owes_site && !p->takes_tasks;
    p->takes_tasks |= joins;
    mr__coord_step(p->c,
                   (struct sched_event){.kind = joins ? SCHED_JOINED : SCHED_HEARD, .worker = p->id, .site = p->site});
}

static void take_reader(struct peer *p, uint64_t cluster, uint64_t member)
{
    p->site = mr__sites_of_reader(p->c, cluster, member);
    p->owes_site = false;
    note_life(p);
}

/* The first one comes behind what the worker has to tell of its own map outputs: they are not made again. */
static void take_beat(struct peer *p, uint64_t bytes, uint64_t weight)
{
    if (weight) sched_weigh_running(p->c->sched, p->id, MR_TASK_WEIGHT + weight);
    mr__progress_bytes(&p->c->run->progress, bytes);
    p->beats = true;
    note_life(p);
    if (p->c->state != LEAVING) mr__coord_send(p, MR_BEAT, &(struct buf){0});
}

static void on_frame(struct conn *conn, uint8_t type, struct slice payload)
{
    struct peer *p = conn->arg;
    int rc = -EBADMSG;

    if (p->dismissed) return;
    mr__reach_heard(p);
    if (type == MR_HELLO) {
        rc = take_hello(p, payload);
    } else if (p->joined && type == MR_BEAT && payload.n == 16) {
        take_beat(p, load_u64(payload.p), load_u64(payload.p + 8));
        rc = 0;
    } else if (p->owes_site && type == MR_READER && payload.n == 16) {
        take_reader(p, load_u64(payload.p), load_u64(payload.p + 8));
        rc = 0;
    } else if (p->joined && type == MR_DIGEST && payload.n == 8) {
        take_digest(p, (struct environment_digest){load_u32(payload.p), load_u32(payload.p + 4)});
        rc = 0;
    } else if (p->joined && type == MR_COMPARING && payload.n == 0) {
        mr__coord_step(p->c, (struct sched_event){.kind = SCHED_HEARD, .worker = p->id});
        mr__coord_send(p, MR_BEAT, &(struct buf){0});
        rc = 0;
    } else if (p->joined && type == MR_UNFIT && payload.n) {
        take_unfit(p, payload);
        rc = 0;
    } else if (p->joined && type == MR_BLOCKED) {
        rc = take_blocked(p, payload);
    } else if (p->joined && type == MR_HELD) {
        rc = take_held(p, payload);
    } else if (p->joined && type == MR_ADOPTED) {
        rc = take_adopted(p, payload);
    } else if (p->joined && type == MR_RESULT) {
        rc = take_result(p, payload);
    }
    if (rc == 0) return;
    mr__progress_note(&p->c->run->progress, "%s sent an invalid worker message and was disconnected", conn->peer);
    conn_close(conn);
}

static void on_closed(struct conn *conn, int err)
{
    struct peer *p = conn->arg;
    struct coord *c = p->c;

    list_remove(&p->link);
    clock_disarm(io_clock(c->loop), &p->stranger);
    mr__homes_forget_keeper(c, p);
    if (p->joined) {
        mr__coord_step(c, (struct sched_event){.kind = SCHED_LEFT, .worker = p->id});
        mr__homes_find_keepers(c);
    }
    mr__homes_free(c, false);
    if (p->joined && c->state == WORKING && c->run->restored[SCHED_MAP]) arm(c, &c->spawn, now(c) + NS_PER_S / 4);
    free(p->host);
    free(p->addr);
    free(p->name);
    free(p);
}

/* The scheduler misses only those that have joined. */
static void on_stranger(struct timer *t) { conn_close(((struct peer *)t->arg)->conn); }

void mr__peers_accept(void *arg, struct conn *conn)
{
    static const struct conn_cb cb = {.frame = on_frame, .closed = on_closed};
    struct coord *c = arg;
    struct peer *p = xcalloc(1, sizeof *p);

    p->c = c;
    p->conn = conn;
    conn->cb = &cb;
    conn->arg = p;
    conn->guest = true;
    conn_patient(conn); /* the scheduler says who has been silent for too long */
    list_push_back(&c->peers, &p->link);
    p->stranger = (struct timer){.fire = on_stranger, .arg = p};
    arm(c, &p->stranger, now(c) + 8 * c->run->job.beat_ns);
}
