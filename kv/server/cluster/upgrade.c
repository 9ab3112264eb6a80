/* upgrade.c - see upgrade.h. */
#include "kv/server/cluster/upgrade.h"

enum format_level kv__level(const struct kv_server *s)
{
    if (s->store->level == LEVEL_NEWEST) return LEVEL_NEWEST;
    struct node_formats f = node_formats(s->node);
    /* The store is also empty while a restarted node has yet to replay its log. */
    bool empty = s->leading && !s->store->born && (f.caught_up || !node_cluster(s->node));
    return level_max(f.used, empty ? f.lowest_known : s->store->level);
}

uint8_t kv__batch_version(const struct kv_server *s)
{
    return (uint8_t)level_max(kv__level(s), node_formats(s->node).supported);
}

bool kv__upgrade_due(const struct kv_server *s)
{
    return s->store->level < LEVEL_NEWEST && node_formats(s->node).supported > kv__level(s);
}
