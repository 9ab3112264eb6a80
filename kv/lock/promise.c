/* promise.c - see kv/promise.h. The second connection's polls do not keep the session alive, so their promise ends no
 * later than the session can. They do not renew the lease, and their notices are left to the regular poll. */
#include "kv/promise.h"

#include "kv/lock/client.h"

#define PROMISE_NS (KV_LOCK_SILENCE_S * NS_PER_S)
#define LATE_NS    (3 * NS_PER_S)  /* the age of a promise whose renewal is overdue */
#define IDLE_NS    (30 * NS_PER_S) /* after which the second connection is closed */

void kv__lock_promise_note(struct kv_locks *locks, uint64_t sent_at, uint64_t limit)
{
    locks->promise.until = max_u64(locks->promise.until, min_u64(sent_at + PROMISE_NS, limit));
}

uint64_t kv_locks_safe_ns(const struct kv_locks *locks)
{
    return locks->promise.until - min_u64(locks->promise.until, kv__locks_now(locks));
}

static void on_reply(struct kv_call *call, const struct kv_reply *reply)
{
    struct kv_locks *locks = call->arg;
    locks->promise.active = false;
    if (reply->status < 0) return;
    kv__lock_promise_note(locks, locks->promise.sent_at, kv_client_session_safe_until(locks->config.client));
}

static void disconnect(struct kv_locks *locks)
{
    if (!locks->promise.client) return;
    clock_disarm(locks->config.clock, &locks->promise.idle);
    kv_client_free(locks->promise.client);
    locks->promise.client = NULL;
    locks->promise.active = false;
}

static void on_idle(struct timer *timer) { disconnect(timer->arg); }

void kv_locks_renew_promise(struct kv_locks *locks)
{
    const struct kv_client *owner = locks->config.client;
    uint64_t now = kv__locks_now(locks);
    bool overdue = locks->promise.until && kv_locks_safe_ns(locks) < PROMISE_NS - LATE_NS;
    if (!overdue || locks->promise.active || kv_client_session_safe_until(owner) <= locks->promise.until) return;
    if (!locks->promise.client) {
        locks->promise.client = kv_client_new_observer(owner);
        locks->promise.idle = (struct timer){.fire = on_idle, .arg = locks};
    }
    clock_arm(locks->config.clock, &locks->promise.idle, now + IDLE_NS);
    locks->promise.active = true;
    locks->promise.sent_at = now;
    locks->promise.call =
        (struct kv_call){.op = kv_op_lock_poll(kv_client_session(owner), 0, false), .done = on_reply, .arg = locks};
    kv_call(locks->promise.client, &locks->promise.call);
}

void kv__lock_promise_end(struct kv_locks *locks)
{
    disconnect(locks);
    locks->promise.until = 0;
}
