/* flow.c - how much may be under way: what is not read yet costs the server nothing, so whoever has too much here is
 * not read from for a while.
 *
 * A connection is paused while it has too many calls, too many bytes of calls, or too many unsent answers; one that
 * brings a change is, too, while all changes together are too many bytes (the others go on reading). Should all calls
 * together become twice that many - each of thousands of connections may bring one before it is paused - all are
 * paused until half is gone: the flood.
 *
 * Unsent answers are counted over all connections, too: beyond KV_UNSENT_BYTES only small answers go out, some KiB at a
 * time to a connection, and large ones to those that have read much before and all of it (up to twice that). And no turn of the
 * loop makes more than KV_TURN_BYTES of large answers, so that a crowd of readers keeps a leader from neither its
 * heartbeats nor its small clients; the others go on in the next turns, each in its turn. */
#include "kv/server/server.h"

#include <stdlib.h>

#define RECOUNT_NS (10 * NS_PER_MS)

struct kv__flow {
    struct kv__load load;
    size_t writes_max, unsent_max;
    uint64_t counted_at; /* when the unsent bytes of each connection were last counted */
    uint64_t turns;      /* the number of this loop iteration */
    bool placed;         /* The connection with which the next iteration begins has been chosen. */
};

void kv__flow_set_limits(struct kv_server *s, size_t writes_max, size_t unsent_max)
{
    s->flow->writes_max = writes_max;
    s->flow->unsent_max = unsent_max;
}

void kv__flow_init(struct kv_server *s)
{
    s->flow = xcalloc(1, sizeof *s->flow);
    kv__flow_set_limits(s, KV_WRITES_BYTES, KV_UNSENT_BYTES);
}

void kv__flow_free(struct kv_server *s) { free(s->flow); }
const struct kv__load *kv__flow_load(const struct kv_server *s) { return &s->flow->load; }

static bool crowded(const struct kv__conn *c, unsigned share)
{
    const struct kv_server *s = c->server;
    unsigned calls_max = list_empty(&c->held) ? KV_CONN_CALLS : KV_CONN_HELD;
    uint64_t calls = c->calls - min_u64(c->blocked.nqueries, KV_BLOCKED_QUERIES_MAX);
    return s->flow->load.flooded || calls > calls_max / share || c->bytes > KV_CONN_BYTES / share ||
           (c->conn && conn_queued(c->conn) > KV_CONN_SEND_HIGH / share);
}

static void hold_back(struct kv__conn *c)
{
    if (c->paused || !c->conn) return;
    c->paused = true;
    conn_pause(c->conn, true);
}

static void pause_if_crowded(struct kv__conn *c)
{
    if (!c->paused && crowded(c, 1)) hold_back(c);
}

void kv__flow_change(struct kv__conn *c)
{
    struct kv_server *s = c->server;
    if (s->flow->load.writes_bytes <= s->flow->writes_max) return;
    s->flow->load.choked = c->choked = true;
    hold_back(c);
}

void kv__flow_ease(struct kv__conn *c)
{
    if (!c->paused || !c->conn || crowded(c, 2)) return;
    if (c->choked && c->server->flow->load.writes_bytes > c->server->flow->writes_max / 2) return;
    c->paused = c->choked = false;
    conn_pause(c->conn, false);
}

static void ease_all(struct kv_server *s)
{
    list_for_each(l, &s->conns) kv__flow_ease(container_of(l, struct kv__conn, link));
}

/* ---- calls ---- */

uint64_t kv__flow_bytes(const struct kv_server *s) { return max_u64(s->flow->load.calls_bytes, s->flow->load.writes_bytes); }

void kv__flow_add_writes(struct kv_server *s, size_t bytes) { s->flow->load.writes_bytes += bytes; }

void kv__flow_drop_writes(struct kv_server *s, size_t bytes)
{
    check(s->flow->load.writes_bytes >= bytes);
    s->flow->load.writes_bytes -= bytes;
}

void kv__conn_begin(struct kv__conn *c, size_t bytes)
{
    struct kv_server *s = c->server;
    c->refs++;
    c->calls++;
    c->bytes += bytes;
    s->flow->load.calls_bytes += bytes;
    pause_if_crowded(c);
    if (s->flow->load.flooded || kv__flow_bytes(s) <= 2 * s->flow->writes_max) return;
    s->flow->load.flooded = true;
    trace_warn(s->trace, "%llu MiB of requests are in progress; pausing all clients until half have completed",
               (unsigned long long)(kv__flow_bytes(s) / MIB));
    list_for_each(l, &s->conns)
    {
        struct kv__conn *other = container_of(l, struct kv__conn, link);
        if (other->client) hold_back(other);
    }
}

void kv__conn_end(struct kv__conn *c, size_t bytes)
{
    struct kv_server *s = c->server;
    check(c->calls > 0 && c->bytes >= bytes && s->flow->load.calls_bytes >= bytes);
    c->calls--;
    c->bytes -= bytes;
    s->flow->load.calls_bytes -= bytes;
    kv__flow_ease(c);
    if (s->flow->load.flooded && kv__flow_bytes(s) <= s->flow->writes_max) clock_arm(s->clock, &s->turn, 0);
    kv__conn_unref(c);
}

void kv__flow_joined(struct kv__conn *c)
{
    if (c->server->flow->load.flooded) hold_back(c);
}

void kv__flow_turn(struct kv_server *s)
{
    bool over = s->flow->load.flooded && kv__flow_bytes(s) <= s->flow->writes_max;
    if (over) s->flow->load.flooded = false;
    if (!over && !(s->flow->load.choked && s->flow->load.writes_bytes <= s->flow->writes_max / 2)) return;
    s->flow->load.choked = false;
    ease_all(s);
}

/* ---- answers ---- */

void kv__flow_add_reads(struct kv__conn *c, size_t bytes)
{
    c->busy += bytes;
    c->server->flow->load.reads_bytes += bytes;
}

void kv__flow_drop_reads(struct kv__conn *c, size_t bytes)
{
    struct kv_server *s = c->server;
    check(c->busy >= bytes && s->flow->load.reads_bytes >= bytes);
    c->busy -= bytes;
    s->flow->load.reads_bytes -= bytes;
    if (s->flow->load.starved) clock_arm(s->clock, &s->turn, 0);
}

void kv__flow_starve(struct kv_server *s) { s->flow->load.starved = true; }

static void count_unsent(struct kv__conn *c)
{
    struct kv_server *s = c->server;
    size_t now = c->conn ? conn_queued(c->conn) : 0;
    s->flow->load.unsent_bytes += now - c->unsent;
    c->unsent = now;
}

void kv__flow_sent(struct kv__conn *c)
{
    count_unsent(c);
    pause_if_crowded(c);
}

void kv__flow_closed(struct kv__conn *c) { count_unsent(c); }

/* Connections whose queue the kernel has taken meanwhile are counted anew before that is believed, now and then. */
static bool much_unsent(struct kv_server *s, size_t max)
{
    uint64_t now = clock_now(s->clock);
    if (s->flow->load.unsent_bytes <= max) return false;
    if (now < s->flow->counted_at + RECOUNT_NS) return true;
    s->flow->counted_at = now;
    list_for_each(l, &s->conns) count_unsent(container_of(l, struct kv__conn, link));
    return s->flow->load.unsent_bytes > max;
}

/* Where all unsent answers together are many, less of them is enough to be closed for. */
bool kv__flow_unread(struct kv__conn *c, uint64_t now)
{
    struct kv_server *s = c->server;
    size_t queued = conn_queued(c->conn), much = KV_CONN_SEND_HIGH;
    if (c->nwatches) much = KV_WATCH_SEND_HIGH / 2;
    if (s->flow->load.unsent_bytes > s->flow->unsent_max / 2) much = min_u64(much, KV_SMALL_ANSWER);
    uint64_t taken = c->offered - min_u64(queued, c->offered);
    if (queued <= much || taken != c->taken) {
        c->taken = taken;
        c->taken_at = now;
    }
    return now - c->taken_at >= KV_UNREAD_NS;
}

bool kv__flow_may_answer(struct kv__conn *c, size_t bytes)
{
    struct kv_server *s = c->server;
    size_t queued = conn_queued(c->conn);
    if (queued > KV_CONN_SEND_HIGH) return false;
    if (bytes > KV_SMALL_ANSWER && s->flow->load.turn_bytes > KV_TURN_BYTES) {
        s->flow->load.starved = true;
        clock_arm(s->clock, &s->turn, 0);
        return false;
    }
    if (queued <= KV_SMALL_ANSWER / 4 && bytes <= KV_SMALL_ANSWER) return true;
    bool reads = queued == 0 && c->offered > KV_PROVEN_BYTES;
    return !much_unsent(s, reads ? 2 * s->flow->unsent_max : s->flow->unsent_max);
}

/* A part of what the loop's turn has for large answers went to this connection. */
void kv__flow_took(struct kv__conn *c, size_t bytes)
{
    struct kv_server *s = c->server;
    s->flow->load.turn_bytes += bytes;
    c->turn = s->flow->turns;
    clock_arm(s->clock, &s->turn, 0);
}

/* A query of this connection found nothing left. The first such one decides where the next turn begins: with it, or, if it had
 * something of this turn already, behind it. */
void kv__flow_next(struct kv__conn *c)
{
    struct kv_server *s = c->server;
    if (s->flow->placed || s->flow->load.turn_bytes <= KV_TURN_BYTES) return;
    s->flow->placed = true;
    list_remove(&s->conns);
    if (c->turn == s->flow->turns) list_push_front(&c->link, &s->conns);
    else list_push_back(&c->link, &s->conns);
}

/* Those that were left over go on where the last turn ended, so that each has its turn. One whose query needs more room than is
 * free keeps its place until there is so much. */
void kv__flow_release(struct kv_server *s, void (*resume)(struct kv__conn *c))
{
    s->flow->load.turn_bytes = 0;
    s->flow->turns++;
    s->flow->placed = false;
    if (!s->flow->load.starved) return;
    s->flow->load.starved = false;
    struct kv__conn *last = NULL;
    while (!s->flow->load.starved && !list_empty(&s->conns)) {
        struct kv__conn *c = container_of(s->conns.next, struct kv__conn, link);
        if (c == last) break;
        if (!last) last = c;
        list_remove(&c->link);
        list_push_back(&s->conns, &c->link);
        c->refs++;
        size_t before = s->flow->load.reads_bytes;
        resume(c);
        if (c->conn && s->flow->load.starved && s->flow->load.reads_bytes == before) {
            list_remove(&c->link);
            list_push_front(&s->conns, &c->link);
        }
        if (c == last && c->refs == 1) last = NULL;
        kv__conn_unref(c);
    }
}
