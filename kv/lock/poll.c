/* poll.c - the long poll that brings grants and recalls to a mount and shows the leader that the mount is alive.
 *
 * Each reply renews the lease: the time during which the mount knows that it has not been evicted. The lease runs
 * from the moment the poll was sent, and is half of what the leader promises, to allow for clock drift. */
#include "kv/lock/client.h"

#define LEASE_NS (KV_LOCK_SILENCE_S * NS_PER_S / 2)
#define RETRY_NS (250 * NS_PER_MS) /* also how soon an idle mount notices that the cluster has been upgraded */

static void on_reply(struct kv_call *call, const struct kv_reply *reply);

static void send_op(struct kv_locks *locks, struct kv_op op)
{
    locks->poll.active = true;
    locks->poll.sent_at = kv__locks_now(locks);
    locks->poll.call = (struct kv_call){.op = op, .done = on_reply, .arg = locks};
    kv_call(locks->config.client, &locks->poll.call);
}

void kv__lock_poll_start(struct kv_locks *locks)
{
    uint64_t session = kv_client_session(locks->config.client);
    if (locks->poll.active || !session || (list_empty(&locks->files) && !locks->reclaim.pending)) return;
    bool may_wait = kv__locks_now(locks) + LEASE_NS / 2 < locks->poll.lease_until;
    send_op(locks, kv_op_lock_poll(session, locks->poll.digest, may_wait));
}

/* A notice is repeated until the mount's next operation on its file, so it may be out of date. That is harmless:
 * request ids are not reused, and a delegation may be returned at any time. */
static void deliver_notices(struct kv_locks *locks, struct slice notices)
{
    struct reader r = reader_of(notices);
    struct kv_lock_entry notice;
    while (kv_lock_entry_next(&r, &notice)) {
        struct lock_file *file = kv__lock_file_find(locks, notice.ino);
        if (!file) continue;
        if (notice.lock.state == KV_LOCK_GRANTED)
            kv__lock_mark_granted(file, notice.lock.id);
        else
            file->delegation.recalled = true;
        kv__lock_file_run(file);
    }
}

static void renew(struct kv_locks *locks, const struct kv_reply *reply)
{
    bool lapsed = !kv__locks_leased(locks);
    locks->poll.heard_at = kv__locks_now(locks);
    locks->poll.lease_until = locks->poll.sent_at + LEASE_NS;
    kv__lock_promise_note(locks, locks->poll.sent_at, UINT64_MAX);
    /* A reply that is older than a lease may grant a lock that has been lost since. */
    if (!kv__locks_leased(locks)) return;
    locks->poll.digest = reply->off;
    if (!locks->reclaim.pending) deliver_notices(locks, reply->data); /* A new process does reuse request ids. */
    if (lapsed) {
        list_for_each_safe(l, next, &locks->busy) kv__lock_file_run(container_of(l, struct lock_file, busy_link));
    }
    locks->config.confirmed(locks->config.arg);
}

static void on_reply(struct kv_call *call, const struct kv_reply *reply)
{
    struct kv_locks *locks = call->arg;
    if (!locks->poll.active) return;
    locks->poll.active = false;
    if (call->op.code == KV_LOCK_POLL && reply->status >= 0) {
        renew(locks, reply);
        kv__lock_poll_start(locks);
    } else if (call->op.code == KV_LOCK_POLL && reply->status == QE_SESSION) {
        /* The kv client notices the end of its session only in the reply to a change, which also wakes a dormant one.
         */
        locks->poll.lease_until = 0;
        kv__lock_promise_end(locks);
        send_op(locks, (struct kv_op){.code = KV_SESSION_KEEP});
    } else {
        clock_arm(locks->config.clock, &locks->poll.retry, kv__locks_now(locks) + RETRY_NS);
    }
}

static void on_retry(struct timer *timer) { kv__lock_poll_start(timer->arg); }

void kv__lock_poll_init(struct kv_locks *locks) { locks->poll.retry = (struct timer){.fire = on_retry, .arg = locks}; }

static void cancel(struct kv_locks *locks)
{
    if (!locks->poll.active) return;
    locks->poll.active = false;
    kv_cancel(locks->config.client, &locks->poll.call);
}

void kv__lock_poll_forget(struct kv_locks *locks)
{
    if (locks->poll.digest && locks->poll.call.op.code == KV_LOCK_POLL) cancel(locks);
    locks->poll.digest = 0;
}

void kv__lock_poll_restart(struct kv_locks *locks)
{
    cancel(locks);
    locks->poll.digest = 0;
    kv__lock_poll_start(locks);
}

void kv__lock_poll_stop(struct kv_locks *locks)
{
    clock_disarm(locks->config.clock, &locks->poll.retry);
    locks->poll.lease_until = locks->poll.digest = 0;
    kv__lock_promise_end(locks);
    cancel(locks);
}
