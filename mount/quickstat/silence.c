/* silence.c - sends the probe whose wait silence.h measures. */
#include "kv/promise.h"
#include "mount/quickstat/state.h"

static void on_probed(struct kv_call *call, const struct kv_reply *reply)
{
    struct quickstat *q = call->arg;
    q->silence = (struct silence){0};
}

uint64_t mount_silence(struct mount *m)
{
    struct quickstat *q = m->quickstat;
    if (!m->ledger.head->quickstat) return 0;
    if (q->silence.probing) {
        silence__sample(&q->silence, kv_client_traffic(m->client), clock_now(m->clock));
        return q->silence.length;
    }
    q->probe = (struct kv_call){.op = quickstat__op_of(m, 0, ROOT_STATFS), .done = on_probed, .arg = q};
    kv_call(m->client, &q->probe);
    q->silence = silence__begin(kv_client_traffic(m->client), clock_now(m->clock));
    return 0;
}
