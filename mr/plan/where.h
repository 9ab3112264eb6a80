/* where.h - asks the filesystem where the input is kept (base/locality.h). Only a quorumfs mount knows. */
#ifndef QFS_MR_PLAN_WHERE_H
#define QFS_MR_PLAN_WHERE_H

#include "base/locality.h"
#include "mr/plan/split.h"

/* Both may block, and return false if there is no reply. */
bool mr__where_is_range(const char *path, uint64_t off, uint64_t len, struct locality *out);
bool mr__where_is_task(const struct plan *p, const struct split *s, struct locality *out);

#endif
