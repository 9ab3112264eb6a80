/* limits.h (public) - counts that the nodes enforce and that monitoring warns about. */
#ifndef QFS_KV_PROTO_LIMITS_H
#define QFS_KV_PROTO_LIMITS_H

#define KV_SESSIONS_MAX 65536U
#define KV_WATCHES_MAX  16384U /* of all connections */

#endif
