/* hints.c - reports which files writers have closed, while some mount subscribes to the change feed.
 *
 * No call waits for a hint. Hints are sent in batches, after the changes that precede them, and they stay in the ledger
 * until they are committed. An empty batch announces that this session sends hints, so that a watching mount does not
 * take a pause in its writes for a close. */
#include "mount/cache/modes.h"
#include "mount/state.h"

#include "kv/proto/close.h"

#define BATCH_NS (25 * NS_PER_MS) /* between two batches */
#define DELAY_NS (10 * NS_PER_MS) /* A batch waits this long for a change whose commit it can share. */

static void send_batch(struct mount *m);

static void schedule(struct mount *m)
{
    struct close_hints *h = &m->hints;
    if (h->calling || h->stopped || !h->slots.n) return;
    clock_arm(m->clock, &h->timer, max_u64(h->not_before, clock_now(m->clock)) + DELAY_NS);
}

static void on_timer(struct timer *timer) { send_batch(timer->arg); }

/* A hint fails if the session has ended, and that event makes the watching mounts infer the close. */
static void on_sent(struct kv_call *call, const struct kv_reply *reply)
{
    struct mount *m = call->arg;
    struct close_hints *h = &m->hints;
    size_t bytes = h->withdrawing ? 0 : h->sent * sizeof(uint64_t);
    for (size_t at = 0; at < bytes; at += sizeof(uint64_t)) mount__slot_free(&m->ledger, load_u64(h->slots.p + at));
    h->slots.n -= bytes;
    memmove(h->slots.p, h->slots.p + bytes, h->slots.n);
    h->calling = false;
    if (h->sent == KV_FEED_CLOSED_MAX) h->not_before = 0;
    schedule(m);
}

static void send_batch(struct mount *m)
{
    struct close_hints *h = &m->hints;
    uint64_t inos[KV_FEED_CLOSED_MAX];
    check(!h->calling && h->slots.n);
    h->sent = min_u64(h->slots.n / sizeof(uint64_t), KV_FEED_CLOSED_MAX);
    for (size_t i = 0; i < h->sent; i++)
        inos[i] = mount__slot(&m->ledger, load_u64(h->slots.p + i * sizeof(uint64_t)))->target;
    clock_disarm(m->clock, &h->timer);
    h->calling = true;
    h->not_before = clock_now(m->clock) + BATCH_NS;
    h->call = (struct kv_call){
        .op = {.code = KV_FEED_CLOSED, .data = slice_of(inos, h->sent * sizeof *inos)}, .done = on_sent, .arg = m};
    mount__call(m, &h->call);
}

void mount__hints_closed(struct mount *m, uint64_t ino)
{
    if (!kv_client_feed_wanted(m->client) || m->hints.stopped) return;
    put_u64(&m->hints.slots, mount__slot_new(&m->ledger, (struct slot){.kind = SLOT_CLOSE_HINT, .target = ino}, NULL));
    if (m->hints.slots.n == sizeof(uint64_t)) schedule(m);
}

static void on_announced(struct kv_call *call, const struct kv_reply *reply)
{
    ((struct close_hints *)call->arg)->announcing = false;
}

/* ---- closes that a rename or removal carries ---- */

static uint64_t source_of(const struct request *r)
{
    return mount__dentry_get(&r->m->nodes.dentries, buf_slice(&r->dentry[0]));
}

/* Returns false if the batch is on its way, so that no later change can overtake it. */
static bool withdraw_batch(struct mount *m)
{
    m->hints.withdrawing = true;
    cache_withdraw(m->cache, &m->hints.call);
    m->hints.withdrawing = false;
    return !m->hints.calling;
}

/* Removes the file's hints that have not been sent, and returns whether there were any. */
static bool take_hints(struct mount *m, uint64_t ino)
{
    struct close_hints *h = &m->hints;
    size_t before = h->slots.n;
    for (size_t i = before / sizeof(uint64_t); i-- > 0;) {
        uint8_t *id = h->slots.p + i * sizeof(uint64_t);
        if (mount__slot(&m->ledger, load_u64(id))->target != ino) continue;
        if (h->calling && i < h->sent && !withdraw_batch(m)) break;
        mount__slot_free(&m->ledger, load_u64(id));
        h->slots.n -= sizeof(uint64_t);
        memmove(id, id + sizeof(uint64_t), h->slots.n - i * sizeof(uint64_t));
    }
    if (!h->slots.n) clock_disarm(m->clock, &h->timer);
    return h->slots.n < before;
}

/* A close must be reported under the name that the file had, but a write-back change would overtake its hint. */
static void attach_close(struct request *r)
{
    struct kv_op *op = &r->call.op;
    if (!take_hints(r->m, source_of(r))) return;
    *(op->code == KV_RENAME ? &op->mode : &op->flags) |= KV_JUST_CLOSED;
}

void mount__hints_change_failed(const struct request *r)
{
    if (kv_carries_close(&r->call.op)) mount__hints_closed(r->m, source_of(r));
}

/* The announcement bypasses the cache, so that later write-back changes cannot overtake it. Waiting hints go before a
 * rename or removal, which may be that of their directory. */
void mount__hints_before_change(struct request *r)
{
    struct mount *m = r->m;
    struct close_hints *h = &m->hints;
    bool removes_name = r->call.op.code == KV_RENAME || r->call.op.code == KV_UNLINK;
    if (removes_name && h->slots.n) attach_close(r);
    uint64_t session = kv_client_feed_wanted(m->client) ? kv_client_session(m->client) : 0;
    if (h->stopped || h->announcing) return;
    uint32_t lapses = kv_client_feed_lapses(m->client);
    bool announces = session && (session != h->announced_session || lapses != h->announced_lapses);
    h->announced_session = session;
    h->announced_lapses = lapses;
    if (announces) {
        h->announcing = true;
        h->announcement = (struct kv_call){.op.code = KV_FEED_CLOSED, .done = on_announced, .arg = h};
        kv_call(m->client, &h->announcement);
    }
    if (!h->slots.n || h->calling || cache_writes_back(m->cache, mount__inode_of(r->call.op.ino))) return;
    if (removes_name || clock_now(m->clock) >= h->not_before) send_batch(m);
}

void mount__hints_start(struct mount *m)
{
    struct close_hints *h = &m->hints;
    h->timer = (struct timer){.fire = on_timer, .arg = m};
    for (uint32_t i = 0; i < m->ledger.count; i++)
        if (m->ledger.slots[i].kind == SLOT_CLOSE_HINT) put_u64(&h->slots, mount__slot_id(&m->ledger, i));
    schedule(m);
}

void mount__hints_stop(struct mount *m)
{
    struct close_hints *h = &m->hints;
    h->stopped = true;
    clock_disarm(m->clock, &h->timer);
    if (h->calling) mount__call_cancel(m, &h->call);
    if (h->announcing) kv_cancel(m->client, &h->announcement);
    buf_free(&h->slots);
}
