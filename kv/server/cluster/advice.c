/* advice.c - see advice.h. */
#include "kv/server/cluster/advice.h"
#include "kv/server/server.h"
#include "raft/links.h"

#include <stdlib.h>

#define CHECK_NS (20 * NS_PER_MS)
#define STALL_NS (100 * NS_PER_MS)
#define SLOW_NS  (500 * NS_PER_MS) /* A disk is slow if its stalls add up to this, */
#define CALM_NS  (5 * NS_PER_S)    /* without this much time between two of them. */

struct kv__advice {
    uint64_t term, leader; /* as last sent */
    uint8_t flags;
    struct timer update, disk_check;
    size_t disk_reads;     /* in flight */
    unsigned quiet_checks; /* since one of them last finished */
    bool stalled;
    uint64_t stalled_ns, stalled_at;
};

static uint8_t current_flags(struct kv_server *s)
{
    const struct links *links = node_links(s->node);
    uint8_t flags = s->config.node.witness ? KV_ADVICE_WITNESS : 0;
    if (links_is_impaired(links, s->config.node.id)) flags |= KV_ADVICE_BAD_LINK;
    if (links_disk_is_slow(links, s->config.node.id, clock_now(s->clock))) flags |= KV_ADVICE_SLOW_DISK;
    return flags | (s->advice->stalled ? KV_ADVICE_SLOW_DISK : 0);
}

static void send_advice(struct kv__conn *c)
{
    const struct kv__advice *a = c->server->advice;
    struct buf *out = kv__out(c);
    put_u64(out, a->term);
    put_u64(out, a->leader);
    put_u8(out, a->flags);
    kv__send_out(c, KV_FRAME_ADVICE);
}

static void on_update(struct timer *timer)
{
    struct kv_server *s = timer->arg;
    struct kv__advice *a = s->advice;
    uint8_t flags = current_flags(s);
    if (a->term == s->term && a->leader == s->leader && a->flags == flags) return;
    a->term = s->term;
    a->leader = s->leader;
    a->flags = flags;
    list_for_each_safe(link, next, &s->conns)
    {
        struct kv__conn *c = container_of(link, struct kv__conn, link);
        c->refs++;
        if (c->wants_advice) send_advice(c);
        kv__conn_unref(c);
    }
}

void kv__advice_update(struct kv_server *s) { clock_arm(s->clock, &s->advice->update, 0); }

void kv__advice_subscribe(struct kv__conn *c)
{
    c->wants_advice = true;
    send_advice(c);
}

/* A disk counts as stalled when the network would have delivered a whole read meanwhile. Counting checks instead of
 * time keeps a suspended process from blaming its disk.
 *
 * A sound disk also stalls briefly after large writes. Readers then come back as soon as a read has finished. */
static void on_disk_check(struct timer *timer)
{
    struct kv_server *s = timer->arg;
    struct links *links = node_links(s->node);
    uint64_t now = clock_now(s->clock), rate = links_usual_rate(links);
    if (!s->advice->disk_reads) return;
    clock_arm(s->clock, timer, now + CHECK_NS);
    if (++s->advice->quiet_checks * CHECK_NS < max_u64(STALL_NS, rate ? MIB * NS_PER_S / rate : 0)) return;
    struct kv__advice *a = s->advice;
    if (now - a->stalled_at > CALM_NS) a->stalled_ns = 0;
    a->stalled_ns += a->stalled ? CHECK_NS : STALL_NS;
    a->stalled = true;
    a->stalled_at = now;
    if (a->stalled_ns >= SLOW_NS || links_disk_stays_slow(links, now))
        links_penalize(links, s->config.node.id, LINKS_DISK, now);
    kv__advice_update(s);
}

void kv__advice_reads_began(struct kv_server *s, size_t count)
{
    if (!s->advice->disk_reads) clock_arm(s->clock, &s->advice->disk_check, clock_now(s->clock) + CHECK_NS);
    s->advice->disk_reads += count;
}

void kv__advice_read_ended(struct kv_server *s)
{
    check(s->advice->disk_reads > 0);
    s->advice->disk_reads--;
    s->advice->quiet_checks = 0;
    if (s->advice->stalled) kv__advice_update(s);
    s->advice->stalled = false;
}

void kv__advice_init(struct kv_server *s)
{
    s->advice = xcalloc(1, sizeof *s->advice);
    s->advice->update = (struct timer){.fire = on_update, .arg = s};
    s->advice->disk_check = (struct timer){.fire = on_disk_check, .arg = s};
}

void kv__advice_free(struct kv_server *s)
{
    clock_disarm(s->clock, &s->advice->update);
    clock_disarm(s->clock, &s->advice->disk_check);
    free(s->advice);
}
