/* upgrade.c - see upgrade.h. */
#include "kv/server/upgrade.h"

bool kv__extended(const struct kv_server *s)
{
    if (s->store->fs.extended) return true;
    struct node_formats f = node_formats(s->node);
    /* The store is also empty while a restarted node has yet to replay its log. */
    bool empty = s->leading && !s->store->born && (f.caught_up || !node_cluster(s->node));
    return f.extended || (empty && !f.some_outdated);
}

uint8_t kv__batch_version(const struct kv_server *s)
{
    return kv__extended(s) || node_formats(s->node).all_support ? KV_BATCH_VERSION : KV_BATCH_VERSION_LEGACY;
}

bool kv__upgrade_due(const struct kv_server *s) { return !kv__extended(s) && node_formats(s->node).all_support; }
