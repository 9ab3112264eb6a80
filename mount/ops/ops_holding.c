/* ops_holding.c - see ops_holding.h. */
#include "mount/ops/ops_holding.h"

#include "kv/exclusive.h"
#include "mount/exclusive.h"
#include "mount/state.h"

#define HOLD_NS (20 * NS_PER_S) /* the wait for another holder */

/* A change of the mode goes on if its caller is killed, because the cluster may have made it. */
static struct {
    struct kv_takeover *takeover;
    struct kv_call release;
    struct buf data;
    struct list callers; /* at most one */
    bool is_running;
} change;

static void answer(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0) return mount__reply_err(r, reply->status);
    mount__reply_xattr(r, reply->data);
}

/* Returns false after answering the request. */
static bool begin_change(struct request *r, bool holds)
{
    const bool is_busy = change.is_running || !r->m->root.ino;
    if (is_busy || holds == (r->m->ledger.head->volume != 0)) {
        answer(r, &(struct kv_reply){.status = is_busy ? -EBUSY : 0});
        return false;
    }
    change.is_running = true;
    r->finish = answer;
    list_init(&change.callers);
    mount__park(r, &change.callers);
    return true;
}

static void end_change(int status)
{
    struct list *caller = list_pop_front(&change.callers);
    change.is_running = false;
    if (caller) answer(container_of(caller, struct request, parked), &(struct kv_reply){.status = status});
}

static bool is_wanted(void *mount) { return true; }

static void on_taken(void *mount, const struct kv_takeover_result *result)
{
    struct mount *m = mount;
    change.takeover = NULL;
    if (result->status == 0) {
        m->ledger.head->volume = result->volume;
        mount__exclusive_keep(m);
        mount__exclusive_start(m);
    }
    end_change(result->status);
}

void mount__holding_take(struct request *r)
{
    struct mount *m = r->m;
    if (!begin_change(r, true)) return;
    change.takeover = kv_takeover_start(&(struct kv_takeover_config){.clock = m->clock,
                                                                     .client = m->client,
                                                                     .volume = m->root.ino,
                                                                     .wait_ns = HOLD_NS,
                                                                     .is_wanted = is_wanted,
                                                                     .done = on_taken,
                                                                     .arg = m});
}

static void on_released(struct kv_call *call, const struct kv_reply *reply)
{
    buf_free(&change.data);
    end_change(reply->status == QE_SESSION ? 0 : reply->status);
}

/* The next holder waits for this mount's write-back changes. After a crash, the successor reclaims no lock. */
void mount__holding_release(struct request *r)
{
    struct mount *m = r->m;
    const uint64_t volume = m->ledger.head->volume;
    if (!begin_change(r, false)) return;
    kv_locks_forget_volume(m->locks.client, volume);
    m->ledger.head->volume = 0;
    mount__exclusive_stop(m);
    change.release = (struct kv_call){.op = kv_op_volume_release(volume, &change.data), .done = on_released};
    kv_call(m->client, &change.release);
}

void mount__holding_tell_use(struct request *r)
{
    r->call.op.code = KV_VOLUME_USE;
    r->finish = answer;
    mount__send(r);
}

void mount__holding_stop(struct mount *m)
{
    if (change.takeover) kv_takeover_cancel(change.takeover);
    change.takeover = NULL;
    kv_cancel(m->client, &change.release);
}
