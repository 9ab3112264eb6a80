/* date.h - reads ISO 8601 dates such as 2024-05-31, 2024-05-31 08:15 and 2024-05-31T08:15:00.25+02:00. */
#ifndef QFS_MR_TABLES_DATE_H
#define QFS_MR_TABLES_DATE_H

#include "base/base.h"

/* Sets `instant` to nanoseconds since a fixed day. A missing time is midnight, and a missing zone is UTC. */
bool mr__date_parse(struct slice text, __int128 *instant);

#endif
