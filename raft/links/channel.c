/* channel.c - see channel.h. */
#include "raft/links/channel.h"

#include <stdlib.h>

#include "raft/links/probe.h"
#include "raft/raft.h"

#define FILLER_BYTES   (UINT64_C(64) * KIB)
#define KERNEL_TICK_NS (10 * NS_PER_MS) /* the coarsest resolution of conn_stats.busy_ns */
#define STALLED_NS     (1 * NS_PER_S)

struct link_channel {
    struct link_channel_config config;
    struct conn *out, *in;
    bool open, remote, probing, lost;
    struct link_probe probe;
    uint64_t burst_at, burst_busy_ns;
    uint64_t lost_packets; /* that have been accounted for */
};

static int send_filler(struct conn *c, uint64_t bytes)
{
    static const uint8_t zeros[FILLER_BYTES];
    int err = 0;
    for (uint64_t sent = 0; sent < bytes && !err; sent += FILLER_BYTES) {
        const struct slice filler = slice_of(zeros, min_u64(bytes - sent, FILLER_BYTES));
        err = conn_send(c, RAFT_FRAME_FILLER, &filler, 1);
    }
    return err;
}

void link_send_full_packet(struct conn *c) { send_filler(c, conn_stats(c).packet_bytes); }

static void hang_up(struct conn **c)
{
    if (!*c) return;
    (*c)->arg = NULL;
    conn_close(*c);
    *c = NULL;
}

void link_channel_disconnect(struct link_channel *ch)
{
    hang_up(&ch->out);
    *ch = (struct link_channel){.config = ch->config, .in = ch->in};
}

struct conn *link_channel_remote(const struct link_channel *ch) { return ch->remote ? ch->out : NULL; }

/* ---- loss ---- */

static bool has_new_loss(struct link_channel *ch)
{
    uint64_t before = ch->lost_packets;
    ch->lost_packets = max_u64(before, conn_stats(ch->out).lost_packets);
    return ch->lost_packets > before;
}

void link_channel_send_sample(struct link_channel *ch)
{
    if (ch->remote && !ch->probing) send_filler(ch->out, 1);
}

bool link_channel_take_loss(struct link_channel *ch)
{
    bool lost = (ch->remote && !ch->probing && has_new_loss(ch)) || ch->lost;
    ch->lost = false;
    return lost;
}

/* ---- probes ---- */

static void send_burst(struct link_channel *ch)
{
    ch->burst_at = clock_now(ch->config.clock);
    ch->burst_busy_ns = conn_stats(ch->out).busy_ns;
    ch->probing = !send_filler(ch->out, ch->probe.bytes) && !conn_send(ch->out, RAFT_FRAME_ECHO, NULL, 0);
}

void link_channel_probe(struct link_channel *ch)
{
    if (!ch->remote || ch->probing) return;
    ch->lost |= has_new_loss(ch);
    ch->probe = (struct link_probe){0};
    send_burst(ch);
}

bool link_channel_probing(const struct link_channel *ch)
{
    return ch->probing && clock_now(ch->config.clock) < ch->burst_at + STALLED_NS;
}

/* The kernel's figure omits the time in which either process was waiting for a processor. */
static void on_echo(struct link_channel *ch)
{
    uint64_t busy_ns = max_u64(conn_stats(ch->out).busy_ns, ch->burst_busy_ns) - ch->burst_busy_ns;
    uint64_t took_ns = min_u64(clock_now(ch->config.clock) - ch->burst_at, busy_ns + KERNEL_TICK_NS);
    uint64_t rate = link_probe_step(&ch->probe, took_ns, links_usual_rate(ch->config.table));
    if (!rate) {
        send_burst(ch);
        return;
    }
    ch->probing = false;
    has_new_loss(ch); /* A probe causes losses itself. */
    links_probed(ch->config.table, ch->config.peer, rate);
}

/* ---- connections ---- */

static void send_row(struct link_channel *ch)
{
    struct buf row = {0};
    links_encode_row(ch->config.table, clock_now(ch->config.clock), &row);
    const struct slice payload = buf_slice(&row);
    if (ch->remote) link_send_full_packet(ch->out);
    conn_send(ch->out, RAFT_FRAME_LINKS, &payload, 1);
    buf_free(&row);
}

static void on_open(struct conn *c)
{
    struct link_channel *ch = c->arg;
    if (!ch) return;
    ch->open = true;
    ch->remote = !conn_local(c);
    ch->config.greet(ch->config.arg, c);
    send_row(ch);
}

static void on_reply(struct conn *c, uint8_t type, struct slice payload)
{
    struct link_channel *ch = c->arg;
    if (ch && ch->probing && type == RAFT_FRAME_ECHO)
        on_echo(ch);
    else
        conn_close(c);
}

static void on_request(struct conn *c, uint8_t type, struct slice payload)
{
    struct link_channel *ch = c->arg;
    if (!ch || type == RAFT_FRAME_FILLER) return;
    if (type == RAFT_FRAME_ECHO)
        conn_send(c, RAFT_FRAME_ECHO, NULL, 0);
    else if (type != RAFT_FRAME_LINKS || !links_receive_row(ch->config.table, ch->config.peer, payload))
        conn_close(c);
}

static void on_closed(struct conn *c, int err)
{
    struct link_channel *ch = c->arg;
    if (!ch) return;
    if (c == ch->in) {
        ch->in = NULL;
    } else {
        ch->out = NULL;
        link_channel_disconnect(ch);
    }
}

void link_channel_report(struct link_channel *ch, const char *addr)
{
    static const struct conn_cb callbacks = {.open = on_open, .frame = on_reply, .closed = on_closed};
    if (ch->open)
        send_row(ch);
    else if (!ch->out)
        ch->out = net_dial(ch->config.net, addr, &callbacks, ch);
}

void link_channel_accept(struct link_channel *ch, struct conn *c)
{
    static const struct conn_cb callbacks = {.frame = on_request, .closed = on_closed};
    hang_up(&ch->in);
    ch->in = c;
    c->cb = &callbacks;
    c->arg = ch;
}

struct link_channel *link_channel_new(const struct link_channel_config *config)
{
    struct link_channel *ch = xcalloc(1, sizeof *ch);
    ch->config = *config;
    return ch;
}

void link_channel_free(struct link_channel *ch)
{
    if (!ch) return;
    hang_up(&ch->out);
    hang_up(&ch->in);
    free(ch);
}
