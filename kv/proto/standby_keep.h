/* standby_keep.h - the part of standby.h's protocol that keeps a copy whose changes the source may have lost. */
#ifndef QFS_KV_PROTO_STANDBY_KEEP_H
#define QFS_KV_PROTO_STANDBY_KEEP_H

#include "kv/proto/standby.h"

/* In the reply's OFF for STANDBY_REPORT. A source that does not even remember the origin has gone back in time, or is
 * another cluster. */
enum { KV_REMEMBERS_ORIGIN = 4 };

/* This step saves the tree of an idle standby in a manual snapshot, unless the newest snapshot is manual. */
#define KV_STEP_KEEP ((enum kv_standby_step)5)

#endif
