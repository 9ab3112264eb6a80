/* sim_host.c - the titles' world in the simulator: virtual time, everything follows from the seed. A crash is a power
 * cut or a kill by chance, so that a server must not rely on what it has not made durable. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "sim/lab/host.h"
#include "sim/box.h"
#include "sim/check/check_log.h"

_Static_assert(LAB_SERVERS_MAX <= SIM_SERVERS_MAX, "the titles' clusters fit");

struct host {
    struct sim_cluster *c;
    struct host_options opt;
    uint64_t ever[LAB_SERVERS_MAX]; /* visible index applied by any life of the server */
    bool unreliable, reordering, was_unreliable, was_reordering;
    uint64_t late, held; /* requests and replies, by such a network */
};

/* The labs' network carries calls. So between servers a raft message is a request or a reply by itself, as on real
 * processes (tests/lab/proxy.c): lost where the way is cut; else requests take 0 to 26 ms more in an unreliable
 * network, and long reordering holds two of three replies back for 0.2 to 2.2 s. Messages overtake each other. */
static uint64_t travels(void *arg, uint8_t type, struct slice payload)
{
    struct host *h = arg;
    struct prng *r = &h->c->rng;
    if (type != RAFT_FRAME_MSG) return 0;
    uint64_t ns = prng_between(r, 20, 200) * NS_PER_US;
    if (!host_is_reply(payload)) {
        if (!h->unreliable) return ns;
        h->late++;
        return ns + prng_below(r, 27) * NS_PER_MS;
    }
    if (!h->reordering || prng_below(r, 3) == 2) return ns;
    h->held++;
    return ns + (200 + prng_below(r, 1 + prng_below(r, 2000))) * NS_PER_MS;
}

/* In an unreliable network one in ten messages between servers is lost. All other frames are of streams, which lose
 * nothing and keep their order, as TCP does: where the way is cut they wait, and of the calls between clients and servers as
 * many break their connection. */
void host_unreliable(struct host *h, bool on)
{
    struct sim_net_config *w = sim_net_config(h->c->net);
    w->delay_min = on ? 0 : 20 * NS_PER_US;
    w->delay_max = on ? 27 * NS_PER_MS : 200 * NS_PER_US;
    w->lossy_first = w->lossy_last = RAFT_FRAME_MSG;
    w->loss_percent = on ? 10 : 0;
    w->reset_first = 64; /* kv's frames */
    w->reset_last = 127;
    w->reset_ppm = on ? 100000 : 0;
    h->unreliable = on;
    h->was_unreliable |= on;
    if (!on) h->reordering = false;
}

void host_reorder(struct host *h) { h->reordering = h->was_reordering = true; }

/* The labs' clusters exist when a title begins. Ours does once all its empty servers have met. */
static bool formed(void *arg)
{
    struct sim_cluster *c = arg;
    struct node_status st;
    unsigned i = 0;
    for (; i < c->opt.n; i++) {
        sim_status(c, i, &st);
        if (st.raft.standing != RAFT_VOTER) break;
    }
    return i == c->opt.n;
}

struct host *host_new(const struct host_options *opt)
{
    struct host *h = xcalloc(1, sizeof *h);
    struct sim_options o;
    sim_options_default(&o, opt->seed);
    h->opt = *opt;
    o.integers = opt->integers;
    o.n = opt->n;
    o.title = opt->title;
    snprintf(o.text, sizeof o.text, "%s", opt->title);
    bool snapshots = opt->maxraftstate > 0;
    o.node.checkpoint_bytes = snapshots ? (uint64_t)opt->maxraftstate : 0; /* 0: more than a title ever logs */
    o.node.checkpoint_eager = snapshots;
    o.node.log.trail_bytes = snapshots;
    o.net.alone = travels;
    o.net.alone_arg = h;
    h->c = sim_cluster_new(&o);
    host_unreliable(h, opt->unreliable);
    sim_start_all(h->c);
    if (!sim_wait(h->c, formed, h->c, 5000)) host_fail(h, "no cluster forms");
    return h;
}

/* A title whose faults never happened shows nothing. */
static void check_faults(struct host *h)
{
    struct sim_net_stats net;
    sim_net_stats(h->c->net, &net);
    bool lost = net.lost || h->late < 200; /* so few may all get through */
    if (h->was_unreliable && (!lost || !h->late)) host_fail(h, "the unreliable network has lost or delayed nothing");
    if (h->was_reordering && !h->held) host_fail(h, "the reordering network has held back nothing");
}

void host_free(struct host *h)
{
    check_faults(h);
    if (sim_ms(h->c) > 120000) host_fail(h, "the test took more than 120 s");
    sim_cluster_free(h->c);
    free(h);
}

uint64_t host_random(struct host *h) { return prng_u64(&h->c->rng); }

/* ---- time and words ---- */

uint64_t host_now(struct host *h) { return sim_now(h->c->world); }
void host_sleep(struct host *h, uint64_t ms) { sim_sleep(h->c, ms); }
bool host_wait(struct host *h, bool (*done)(void *arg), void *arg, uint64_t ms)
{
    return sim_wait(h->c, done, arg, ms);
}

#define FORMAT(text, fmt)                                                                                              \
    char text[512];                                                                                                    \
    va_list ap;                                                                                                        \
    va_start(ap, fmt);                                                                                                 \
    vsnprintf(text, sizeof text, fmt, ap);                                                                             \
    va_end(ap)

void host_fail(struct host *h, const char *fmt, ...)
{
    FORMAT(text, fmt);
    sim_fail(h->c, "%s", text);
}

void host_say(struct host *h, const char *fmt, ...)
{
    FORMAT(text, fmt);
    sim_say(h->c, "%s", text);
}

struct task {
    struct sim_event ev;
    struct host *host;
    struct host_task *user;
};

/* A step takes at least 10 us, so that time goes on. */
static void run_step(struct sim_event *ev)
{
    struct task *t = ev->arg;
    uint64_t pause = t->user->step(t->user);
    if (pause == HOST_DONE) {
        t->user->done = true;
        free(t);
        return;
    }
    sim_at(t->host->c->world, &t->ev, host_now(t->host) + max_u64(pause, 10 * NS_PER_US));
}

void host_begin(struct host *h, struct host_task *user)
{
    struct task *t = xcalloc(1, sizeof *t);
    *t = (struct task){.ev = {.run = run_step, .arg = t}, .host = h, .user = user};
    user->done = false;
    sim_at(h->c->world, &t->ev, host_now(h));
}

/* ---- network ---- */

void host_way(struct host *h, unsigned i, unsigned j, bool open)
{
    sim_cut(h->c->net, i, j, !open);
    sim_cut(h->c->net, j, i, !open);
}

void host_reset(struct host *h, unsigned i, unsigned j) { sim_reset(h->c->net, i, j); }

/* ---- servers ---- */

bool host_up(struct host *h, unsigned i) { return sim_server_up(h->c, i); }

static void note_applied(struct host *h, unsigned i)
{
    if (h->opt.integers && host_up(h, i)) h->ever[i] = max_u64(h->ever[i], sim_box_applied(h->c->servers[i].box));
}

void host_kill(struct host *h, unsigned i)
{
    note_applied(h, i);
    sim_server_end(h->c, i, prng_chance(&h->c->rng, 50) ? SIM_KILLED : SIM_POWER_CUT);
}

void host_start(struct host *h, unsigned i) { sim_server_start(h->c, i); }

/* ---- of the Raft suite ---- */

bool host_offer(struct host *h, unsigned i, uint64_t command, uint64_t *index, uint64_t *term)
{
    return host_up(h, i) && sim_box_start(h->c->servers[i].box, command, index, term);
}

bool host_leads(struct host *h, unsigned i, uint64_t *term)
{
    struct node_status st;
    *term = 0;
    if (!host_up(h, i)) return false;
    sim_status(h->c, i, &st);
    *term = st.raft.term;
    return st.raft.role == RAFT_LEADER;
}

/* That no two servers differ is check_log's. */
unsigned host_committed(struct host *h, uint64_t index, uint64_t *value)
{
    unsigned n = 0;
    for (unsigned i = 0; i < h->opt.n; i++) {
        note_applied(h, i);
        if (h->ever[i] < index) continue;
        n++;
        if (host_up(h, i) && sim_box_applied(h->c->servers[i].box) >= index)
            *value = sim_box_value(h->c->servers[i].box, index);
    }
    return n;
}

uint64_t host_rpcs(struct host *h)
{
    uint64_t n = 0;
    for (unsigned i = 0; i < h->opt.n; i++) n += h->c->servers[i].last_received;
    return n;
}

/* ---- of the key/value suite ---- */

struct net *host_clerk_net(struct host *h, unsigned k)
{
    if (!sim_alive(h->c->world, SIM_CLIENT_PROC + k)) sim_start(h->c->world, SIM_CLIENT_PROC + k);
    return sim_net_door(h->c->net, SIM_CLIENT_PROC + k);
}

struct clock *host_clerk_clock(struct host *h, unsigned k) { return sim_clock(h->c->world, SIM_CLIENT_PROC + k); }
const char *host_addr(struct host *h, unsigned i) { return h->c->servers[i].addr; }

void host_clerk_way(struct host *h, unsigned k, unsigned i, bool open)
{
    sim_cut(h->c->net, SIM_CLIENT_PROC + k, i, !open);
    sim_cut(h->c->net, i, SIM_CLIENT_PROC + k, !open);
}

void host_clerk_end(struct host *h, unsigned k) { sim_kill(h->c->world, SIM_CLIENT_PROC + k); }

uint64_t host_settle_ms(struct host *h) { return 0; }
uint64_t host_pause_ms(struct host *h) { return 20; }

void host_figures(struct host *h, unsigned i, struct host_figures *out)
{
    struct node_status st;
    *out = (struct host_figures){0};
    if (!host_up(h, i)) return;
    sim_status(h->c, i, &st);
    *out = (struct host_figures){.leads = st.raft.role == RAFT_LEADER,
                                 .log_bytes = st.log.log_bytes,
                                 .snapshot_bytes = st.log.checkpoint_bytes,
                                 .installed = st.snapshots_installed};
}
