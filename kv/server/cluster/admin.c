/* admin.c - changes of the cluster itself that a user asks for: members, and who leads. Each is one frame to the
 * leader, answered when it is complete, refused or out of time; what it has to wait for - a learner that catches up,
 * another change - is looked at again after each turn that applied something, and by a timer. Nothing is lost if the
 * connection or the leader goes: the same request to the next leader goes on where it stands. */
#include "base/format.h"
#include "kv/server/cluster/admin.h"
#include "kv/server/space/lost.h"
#include "kv/space/place.h"
#include "kv/server/server.h"
#include "raft/trial.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define LOOK_NS (20 * NS_PER_MS)
#define LOST_PAGE_RANGES 1024u

struct kv__admins {
    struct list waiting;
    struct timer timer;
    const struct kv__admin *trying; /* The node reads one page of a trial at a time. */
};

struct kv__admin {
    struct list link; /* kv__admins.waiting */
    struct kv__conn *conn;
    struct kv__admin_ask ask;
    uint64_t deadline;
    int64_t index; /* of the change; 0: not taken yet */
    bool handing;  /* a transfer is under way */
};

static void drop(struct kv_server *s, struct kv__admin *a)
{
    if (s->admins->trying == a) s->admins->trying = NULL;
    list_remove(&a->link);
    kv__conn_end(a->conn, sizeof *a);
    free(a);
}

static void answer(struct kv_server *s, struct kv__admin *a, int status, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

static void answer(struct kv_server *s, struct kv__admin *a, int status, const char *fmt, ...)
{
    char text[ADDR_MAX + 400];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    struct raft_member m = {0};
    if (s->leader && !node_member(s->node, s->leader, &m)) m = (struct raft_member){0};
    kv__admin_resp_encode(status, s->leader, m.addr, text, kv__out(a->conn));
    kv__send_out(a->conn, KV_FRAME_ADMIN_RESP);
    drop(s, a);
}

static void look_at_transfer(struct kv_server *s, struct kv__admin *a)
{
    unsigned long long id = a->ask.id;
    struct node_status st;
    if (a->handing && !s->leading) {
        answer(s, a, 0, "handed over");
        return;
    }
    if (!s->leading) {
        answer(s, a, QE_NOT_LEADER, "this node is not the leader");
        return;
    }
    if (!a->handing && id == s->config.node.id) {
        answer(s, a, -EALREADY, "node %llu is already the leader", id);
        return;
    }
    if (!a->handing) node_transfer(s->node, id);
    node_status(s->node, &st);
    if (a->handing && !st.raft.transferee)
        answer(s, a, -ETIMEDOUT, "the other node did not take over in time; this node remains the leader");
    else if (!st.raft.transferee && id)
        answer(s, a, -EPERM, "node %llu cannot take over: it is not a voter, is unreachable or is fenced", id);
    else if (!st.raft.transferee)
        answer(s, a, -EPERM, "no other reachable voter can take over");
    else
        a->handing = true;
}

static void try_change(struct kv_server *s, struct kv__admin *a, uint64_t now)
{
    struct buf why = {0};
    struct node_change c = {.what = (enum node_change_what)a->ask.what, .id = a->ask.id};
    if (a->ask.what == KV_ADMIN_REMOVE_FORCED) c.what = NODE_CHANGE_REMOVE;
    memcpy(c.addr, a->ask.addr, sizeof c.addr);
    int64_t r = 0;
    if (c.what == NODE_CHANGE_REMOVE) r = kv__place_may_remove(s->place, c.id, a->ask.what == KV_ADMIN_REMOVE_FORCED, &why);
    if (r == 0) r = node_change(s->node, &c, &why);
    bool later = (r == QE_BUSY || r == -EAGAIN) && now < a->deadline;
    if (r > 0) a->index = r;
    else if (!later) answer(s, a, (int)r, "%.*s", (int)why.n, (const char *)why.p);
    buf_free(&why);
}

static void put_range(struct buf *text, const struct node_range *r)
{
    buf_printf(text, "%llu %u %u\n", (unsigned long long)r->index, r->off, r->n);
}

static void answer_with_lines(struct kv_server *s, struct kv__admin *a, int status, struct buf *text)
{
    put_u8(text, 0);
    kv__admin_resp_encode(status, 0, "", (const char *)text->p, kv__out(a->conn));
    kv__send_out(a->conn, KV_FRAME_ADMIN_RESP);
    buf_free(text);
    drop(s, a);
}

static void list_lost_ranges(struct kv_server *s, struct kv__admin *a)
{
    struct node_status st;
    struct buf text = {0};
    node_status(s->node, &st);
    struct node_range lost = {0}, block;
    for (uint64_t i = 0; i < a->ask.id + LOST_PAGE_RANGES; i++) {
        const struct node_range *r = kv__lost_invalid_block(s, i, &block) ? &block : &lost;
        if (r == &lost && !node_next_lost(s->node, &lost, UINT64_MAX)) break;
        if (i >= a->ask.id) put_range(&text, r);
    }
    answer_with_lines(s, a, st.scrub.running ? QE_BUSY : 0, &text);
}

static void begin_trial(struct kv_server *s, struct kv__admin *a)
{
    char *end;
    struct trial_position from = {.index = strtoull(a->ask.addr, &end, 10)};
    from.off = (uint32_t)strtoul(end, &end, 10);
    if (*end || a->ask.id == s->config.node.id) {
        answer(s, a, -EINVAL, "a trial needs a position, and cannot do without the node that makes it");
        return;
    }
    s->admins->trying = a;
    node_trial_begin(s->node, a->ask.id, from);
}

static void look_at_trial(struct kv_server *s, struct kv__admin *a)
{
    struct trial_page page;
    struct buf text = {0};
    if (!s->admins->trying) {
        begin_trial(s, a);
    } else if (s->admins->trying == a && node_trial_page(s->node, &page)) {
        buf_printf(&text, "%llu %u\n", (unsigned long long)page.next.index, page.next.off);
        for (size_t i = 0; i < page.count; i++) put_range(&text, &page.unreadable[i]);
        answer_with_lines(s, a, 0, &text);
    }
}

static void look_at(struct kv_server *s, struct kv__admin *a, uint64_t now)
{
    if (!a->conn->conn) { /* nobody waits any more */
        drop(s, a);
    } else if (a->ask.what == KV_ADMIN_SCRUB) {
        answer(s, a, 0, "%llu", (unsigned long long)node_scrub(s->node, a->ask.id));
    } else if (a->ask.what == KV_ADMIN_LOST_RANGES) {
        list_lost_ranges(s, a);
    } else if (a->ask.what == KV_ADMIN_TRIAL) {
        look_at_trial(s, a);
    } else if (a->ask.what == KV_ADMIN_TRANSFER) {
        look_at_transfer(s, a);
    } else if (a->index && node_change_done(s->node, a->index)) {
        answer(s, a, 0, "done");
    } else if (!s->leading) {
        answer(s, a, QE_NOT_LEADER, "this node is not the leader");
    } else if (!a->index) {
        try_change(s, a, now);
    } else if (now >= a->deadline) {
        answer(s, a, -ETIMEDOUT,
               "the change is in progress, but too few of the old and new voters have confirmed it; it will "
               "complete when they are reachable");
    }
}

static void look(struct kv_server *s)
{
    uint64_t now = clock_now(s->clock);
    list_for_each_safe(l, next, &s->admins->waiting) look_at(s, container_of(l, struct kv__admin, link), now);
    if (!list_empty(&s->admins->waiting)) clock_arm(s->clock, &s->admins->timer, now + LOOK_NS);
}

static void look_fired(struct timer *t) { look(t->arg); }

void kv__admin_init(struct kv_server *s)
{
    s->admins = xcalloc(1, sizeof *s->admins);
    list_init(&s->admins->waiting);
    s->admins->timer = (struct timer){.fire = look_fired, .arg = s};
}

void kv__admin_soon(struct kv_server *s)
{
    if (!list_empty(&s->admins->waiting)) clock_arm(s->clock, &s->admins->timer, 0);
}

void kv__admin(struct kv__conn *c, const struct kv__admin_ask *ask)
{
    struct kv_server *s = c->server;
    struct kv__admin *a = xcalloc(1, sizeof *a);
    *a = (struct kv__admin){.conn = c, .ask = *ask};
    a->deadline = clock_now(s->clock) + min_u64(ask->wait_ms, KV_ADMIN_WAIT_MAX_MS) * NS_PER_MS;
    kv__conn_begin(c, sizeof *a);
    list_push_back(&s->admins->waiting, &a->link);
    clock_arm(s->clock, &s->admins->timer, 0);
}

void kv__admin_free(struct kv_server *s)
{
    clock_disarm(s->clock, &s->admins->timer);
    list_for_each_safe(l, next, &s->admins->waiting) drop(s, container_of(l, struct kv__admin, link));
    free(s->admins);
}
