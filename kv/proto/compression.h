/* compression.h (public) - how clients learn a cluster's setting for compression, and pass it to a standby. */
#ifndef QFS_KV_PROTO_COMPRESSION_H
#define QFS_KV_PROTO_COMPRESSION_H

#include "kv/kv.h"

/* A STANDBY_NOTE with one of these flags has no DATA, and changes the standby's setting. */
enum { KV_STANDBY_COMPRESSION_OFF = 2, KV_STANDBY_COMPRESSION_ON = 4 };

/* Returns the setting as the leader last announced it. It is at least as recent as the last query's start. */
bool kv_client_compression(const struct kv_client *c);

#endif
