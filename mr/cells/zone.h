/* zone.h - the names of time zones, and their offsets. */
#ifndef QFS_MR_CELLS_ZONE_H
#define QFS_MR_CELLS_ZONE_H

#include "base/base.h"

#define MR_NO_ZONE      INT16_MAX       /* The word is something else. */
#define MR_UNCLEAR_ZONE (INT16_MAX - 1) /* It may be a zone, but its offset is not certain. */

/* Returns the minutes by which the zone is east of UTC, or one of those two values. */
int mr__zone_by_name(struct slice word);

#define MR_ZONES "/usr/share/zoneinfo"

/* Returns NULL unless the database has this zone, such as Europe/Paris. A zone lasts as long as the process, and only
 * one thread may use zones. Times are minutes since 1970, and offsets are minutes east of UTC. */
struct mr_zone *mr__zone_find(struct slice name);
int mr__zone_offset(struct mr_zone *zone, int64_t utc);
/* Finds the offsets of both readings of a local time, which differ only if the clocks repeat it. Returns false if they
 * skip it. */
bool mr__zone_offsets(struct mr_zone *zone, int64_t local, int *earlier, int *later);

#endif
