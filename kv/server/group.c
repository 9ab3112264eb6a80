/* group.c - group commit, see group.h. */
#include "kv/server/group.h"

#include "base/base.h"

void kv__group_applied(struct kv__group *g, uint32_t answered, uint32_t before, uint64_t took, uint64_t now)
{
    g->answered = answered;
    g->before = before;
    g->until = 0;
    if (answered + before < 2) return;
    if (g->skipped++ < g->skip) return;
    g->until = now + min_u64(took, KV_GROUP_NS);
}

uint64_t kv__group_wait(struct kv__group *g, uint32_t waiting, uint64_t now)
{
    if (g->until == 0) return 0;
    if (waiting < g->before + g->answered && now < g->until) return g->until;
    bool in_vain = waiting <= g->before + g->answered / 2;
    g->skip = !in_vain ? 0 : g->skip == 0 ? 1 : (uint32_t)min_u64(g->skip * 2, KV_GROUP_SKIP_MAX);
    g->skipped = 0;
    g->until = 0;
    return 0;
}
