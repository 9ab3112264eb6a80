/* zone.h (public) - the name of a member's zone. The cluster only stores and reports it; see
 * admin/client/reports/zones.h. */
#ifndef QFS_KV_PROTO_ZONE_H
#define QFS_KV_PROTO_ZONE_H

#include "kv/kv.h"

#define KV_ZONE_MAX 64 /* bytes, as in a host name */

/* A name must fit on one line of a node's status. */
static inline bool kv_zone_is_storable(struct slice name)
{
    for (size_t i = 0; i < name.n; i++)
        if (name.p[i] < ' ') return false;
    return name.n <= KV_ZONE_MAX;
}

/* An empty name makes the member's machine its zone again. The operation borrows the name. It
 * fails with -ENOENT if there is no such member. */
static inline struct kv_op kv_op_member_zone(uint64_t member, const char *name)
{
    return (struct kv_op){.code = KV_MEMBER_ZONE, .ino = member, .name = slice_str(name)};
}

#endif
