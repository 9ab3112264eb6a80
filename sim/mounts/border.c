/* border.c - runs in which the mounts write back only in a volume, whose option an administrator keeps changing.
 *
 * The actors also work in the directory OUTSIDE_NAME. The rules are:
 * - No change outside completes locally, and none inside while the option is off.
 * - When the option has been turned off, the earlier changes are committed, unless their mount was interrupted.
 * - A loss fails no write or sync outside.
 * - A removal outside obeys the suffix rule of check.c, so a file that is moved into the volume keeps one copy. */
#include "sim/mounts/world.h"

#include <stdlib.h>

#include "kv/proto/volume_changes.h"

#define ON_NS  (12 * NS_PER_S) /* The option stays on, and off, for up to this long. */
#define OFF_NS (1 * NS_PER_S)

struct sim_border {
    struct world *world;
    uint64_t directory;   /* OUTSIDE_NAME */
    struct omap *outside; /* the inodes that the actors have found there */
    struct kv_client *client;
    struct kv_call call;
    struct sim_event next;
    enum { TURNS_ON, TURNS_OFF, AWAITS_MOUNTS } step;
    bool is_off;
    struct buf off_at; /* the u64 ticks at which the wait for the mounts has ended */
};

static void on_switched(struct kv_call *call, const struct kv_reply *reply)
{
    struct sim_border *b = call->arg;
    struct world *w = b->world;
    uint64_t pause = 0;
    if (w->finishing) return;
    if (reply->status < 0) {
        pause = OFF_NS;
    } else if (b->step == TURNS_ON) {
        pause = prng_below(&w->rng, ON_NS);
        b->step = TURNS_OFF;
    } else if (b->step == TURNS_OFF) {
        b->step = AWAITS_MOUNTS;
    } else {
        put_u64(&b->off_at, sim__tick(w));
        w->sums->options_turned_off++;
        pause = prng_below(&w->rng, OFF_NS);
        b->is_off = true;
        b->step = TURNS_ON;
    }
    sim_at(w->cluster->world, &b->next, sim_now(w->cluster->world) + pause);
}

static void switch_option(struct sim_event *event)
{
    struct sim_border *b = event->arg;
    struct world *w = b->world;
    uint64_t volume = 0;
    for (unsigned i = 0; i < w->nactors; i++) volume = max_u64(volume, w->actors[i].top);
    if (!volume) return sim_at(w->cluster->world, event, sim_now(w->cluster->world) + 10 * NS_PER_MS);
    b->is_off = false;
    b->call = (struct kv_call){.done = on_switched, .arg = b};
    b->call.op = kv_op_write_mode(volume, b->step == TURNS_ON ? FS_VOLUME_WRITES_BACK : 0);
    kv_call(b->client, &b->call);
}

struct sim_border *sim__border_new(struct world *w, unsigned proc)
{
    struct sim_cluster *c = w->cluster;
    struct sim_border *b = xmalloc(sizeof *b);
    const char *addrs[SIM_SERVERS_MAX];
    for (unsigned i = 0; i < c->opt.n; i++) addrs[i] = c->servers[i].addr;
    const struct kv_client_config config = {.addrs = addrs, .naddrs = c->opt.n, .name = "volume", .seed = c->opt.seed};
    if (!sim_alive(c->world, proc)) sim_start(c->world, proc);
    *b = (struct sim_border){.world = w, .outside = omap_new(), .next = {.run = switch_option, .arg = b}};
    b->client = kv_client_new(sim_net_door(c->net, proc), sim_clock(c->world, proc), &config);
    sim_at(c->world, &b->next, sim_now(c->world));
    return b;
}

void sim__border_free(struct sim_border *b)
{
    if (!b) return;
    sim_cancel(b->world->cluster->world, &b->next);
    kv_client_free(b->client);
    omap_free(b->outside);
    buf_free(&b->off_at);
    free(b);
}

static bool is_outside(const struct sim_border *b, uint64_t ino)
{
    return omap_get(b->outside, ORDERED_KEY(ino), &(struct slice){0});
}

/* Such a change can also depend on a source inside the volume. */
static bool has_source(const struct kv_op *op) { return op->code == KV_COPY_RANGE || op->code == KV_LINK; }

bool sim__border_spares(const struct sim_border *b, const struct kv_op *op)
{
    if (!b || op->code == KV_UNLINK || op->code == KV_RMDIR || op->code == KV_RENAME) return false;
    if (op->code == KV_SETATTR && op->flags & FS_SET_SIZE) return false;
    return is_outside(b, has_source(op) ? op->ino2 : op->ino);
}

uint64_t sim__border_outside(const struct sim_border *b) { return b ? b->directory : 0; }

static void learn(struct sim_border *b, const struct kv_op *op, const struct kv_reply *reply)
{
    if (reply->status < 0 || (op->code != KV_LOOKUP && op->code != KV_CREATE && op->code != KV_MKNOD)) return;
    const bool is_top = op->ino == FS_ROOT_INO && slice_eq(op->name, slice_str(OUTSIDE_NAME));
    if (is_top) b->directory = reply->attr.ino;
    if (is_top || is_outside(b, op->ino)) omap_put(b->outside, ORDERED_KEY(reply->attr.ino), (struct slice){0});
}

const char *sim__border_observe(struct sim_border *b, const struct kv_op *op, const struct kv_reply *reply,
                                const struct event *e)
{
    if (!b) return NULL;
    learn(b, op, reply);
    b->world->sums->spared_calls += e->is_spared && e->losses;
    if (e->epoch && is_outside(b, has_source(op) ? op->ino2 : op->ino)) return "a change outside was deferred";
    if (e->epoch && b->is_off) return "a change was deferred although the option is off";
    const bool is_independent = e->is_spared && (!has_source(op) || is_outside(b, op->ino));
    return is_independent && reply->status == -EIO ? "a loss in the volume has failed a call outside" : NULL;
}

bool sim__border_was_turned_off(const struct sim_border *b, uint64_t after, uint64_t before)
{
    for (size_t at = 0; b && at < b->off_at.n; at += sizeof(uint64_t))
        if (load_u64(b->off_at.p + at) > after && load_u64(b->off_at.p + at) < before) return true;
    return false;
}
