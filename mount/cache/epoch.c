/* epoch.c - keeps the leases valid, and starts over when they are in doubt.
 *
 * While the mount holds any lease, one LEASE_POLL is in flight. Its reply renews all leases and brings the recalls.
 * The reply to each change renews them too.
 *
 * There is one recovery for every doubt, such as a lost reply or a revocation: the cache stops
 * answering, commits what it still can, forgets everything and opens a new epoch.
 *
 * Grants, returns, chunks and synchronous changes are numbered in one session, so the mount and the store see them
 * in the same order. */
#include "mount/cache/programs.h"
#include "mount/cache/state.h"
#include "kv/proto/tight.h"

#define REOPEN_NS (1 * NS_PER_S) /* after the store has refused to open an epoch */
/* The time between a writer's immediate polls, which bound the leader's clock tightly. */
#define TIMING_NS (KV_LEASE_POLL_NS / 2)

void cache__epoch_close(struct cache *c)
{
    if (c->epoch.state != EPOCH_ACTIVE) return;
    trace_debug(c->config.trace, "cache: closing epoch %llx", (unsigned long long)c->epoch.id);
    c->epoch.state = EPOCH_CLOSING;
    cache__invalidate_all(c);
    cache__stream_flush(c);
    cache__wake(c);
    cache__tick_by(c, 0);
}

bool cache__renew(struct cache *c, struct reader *in, uint64_t sent)
{
    struct epoch *epoch = &c->epoch;
    struct kv_lease_renewal renewal = kv_lease_renewal_decode(in);
    if (renewal.tight.n) {
        buf_clear(&c->leases.tight);
        put_bytes(&c->leases.tight, renewal.tight);
    }
    if (renewal.epoch != epoch->id) {
        epoch->refused = true;
        cache__epoch_close(c);
    }
    if (epoch->state != EPOCH_ACTIVE) return false;
    epoch->valid_until = max_u64(epoch->valid_until, sent + KV_LEASE_VALID_NS);
    epoch->credit = renewal.credit;
    cache__wall_observe(&c->wall, renewal.wall, sent, c->now);
    return true;
}

static void on_polled(struct kv_call *call, const struct kv_reply *reply)
{
    struct cache *c = cache__enter(call->arg);
    struct reader in = reader_of(reply->data);
    c->epoch.polling = false;
    if (reply->status == -EINTR) return;
    cache__renew(c, &in, c->epoch.polled);
    if (reader_left(&in) > 0) cache__recall(c, &in);
    cache__epoch_step(c);
}

static void send_poll(struct cache *c)
{
    struct epoch *epoch = &c->epoch;
    bool urgent = epoch->state == EPOCH_ACTIVE && epoch->valid_until < c->now + 2 * KV_LEASE_POLL_NS;
    urgent |= c->stats.exclusive_leases && c->now - epoch->timed_at >= TIMING_NS;
    if (urgent) epoch->timed_at = c->now;
    epoch->polling = true;
    epoch->polled = c->now;
    epoch->poll = (struct kv_call){.op = {.code = KV_LEASE_POLL, .off = epoch->id}, .done = on_polled, .arg = c};
    epoch->poll.op.flags = kv_tight_tag(buf_slice(&c->leases.tight)) | (urgent ? KV_LEASE_NO_WAIT : 0);
    kv_call(c->client, &epoch->poll);
    cache__programs_report(c);
}

static void on_opened(struct kv_call *call, const struct kv_reply *reply)
{
    struct cache *c = cache__enter(call->arg);
    struct epoch *epoch = &c->epoch;
    if (reply->status < 0) {
        epoch->state = EPOCH_NONE;
        epoch->open_after = c->now + REOPEN_NS;
        return;
    }
    *epoch = (struct epoch){.state = EPOCH_ACTIVE, .id = reply->off, .credit = true};
    cache__stream_open(c, epoch->id);
}

static void send_open(struct cache *c)
{
    struct epoch *epoch = &c->epoch;
    epoch->state = EPOCH_OPENING;
    epoch->open = (struct kv_call){.op.code = KV_LEASE_OPEN, .done = on_opened, .arg = c};
    epoch->open.op.flags = c->config.writeback ? KV_LEASE_WRITEBACK : 0;
    kv_call(c->client, &epoch->open);
}

/* Opening the next epoch voids all leases, so it has to wait until the kernel no longer relies on any. */
static void finish_closing(struct cache *c)
{
    cache__stream_flush(c);
    if (c->stream.committed < c->stream.sent || c->stream.state != STREAM_FLOWING) return;
    if (c->now < c->kernel.clear_at) {
        cache__tick_by(c, c->kernel.clear_at);
        return;
    }
    c->epoch.state = EPOCH_NONE;
    if (c->epoch.polling) kv_cancel(c->client, &c->epoch.poll);
    cache__release_epoch(c);
}

void cache__epoch_step(struct cache *c)
{
    struct epoch *epoch = &c->epoch;
    if (c->retired) return;
    if (epoch->state == EPOCH_CLOSING) finish_closing(c);
    bool may_open = !c->paused && c->now >= epoch->open_after && kv_client_has_met_leader(c->client);
    if (epoch->state == EPOCH_NONE && may_open) send_open(c);
    if (c->stats.leases && !epoch->polling && !epoch->refused) send_poll(c);
}
