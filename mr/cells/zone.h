/* zone.h - the names of time zones, and their offsets. */
#ifndef QFS_MR_CELLS_ZONE_H
#define QFS_MR_CELLS_ZONE_H

#include <time.h>

#include "base/base.h"

#define MR_NO_ZONE      INT16_MAX       /* The word is something else. */
#define MR_UNCLEAR_ZONE (INT16_MAX - 1) /* It may be a zone, but its offset is not certain. */

/* Returns the minutes by which the zone is east of UTC, or one of those two values. */
int mr__zone_by_name(struct slice word);

#define MR_ZONES "/usr/share/zoneinfo"

/* Returns NULL unless the database has this zone, such as Europe/Paris. */
struct mr_zone *mr__zone_open(struct slice name);
/* `zone` may be NULL. */
void mr__zone_free(struct mr_zone *zone);
/* Finds the seconds by which a minute of local time is ahead of UTC. Returns false if the clocks skip or repeat it. */
bool mr__zone_offset(struct mr_zone *zone, time_t local, long *offset);

#endif
