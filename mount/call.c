/* call.c - passes operations to the cache, with or without a request. */
#include "mount/kernel/mappings.h"

uint64_t mount__deadline(const struct mount *m)
{
    return m->soft_timeout_ms ? clock_now(m->clock) + m->soft_timeout_ms * NS_PER_MS : 0;
}

void mount__call(struct mount *m, struct kv_call *call)
{
    const uint64_t originals = m->locks.mappings ? m->locks.mappings->original_bytes : 0;
    cache_charge(m->cache, m->nodes.count * NODE_BYTES + m->offsets.claim_bytes + originals);
    kept_call(m->kept, call);
}

void mount__call_cancel(struct mount *m, struct kv_call *call) { kept_cancel(m->kept, call); }
