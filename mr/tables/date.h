/* date.h - reads ISO 8601 dates such as 2024-05-31, 2024-05-31 08:15 and 2024-05-31T08:15:00.25+02:00, and finds the
 * minute, hour, day or month of a time in a log. A missing time is midnight, and a missing zone is UTC. */
#ifndef QFS_MR_TABLES_DATE_H
#define QFS_MR_TABLES_DATE_H

#include "base/base.h"

/* Sets `instant` to nanoseconds since a fixed day. */
bool mr__date_parse(struct slice text, __int128 *instant);

enum mr_period { MR_NO_PERIOD, MR_MINUTE, MR_HOUR, MR_DAY, MR_MONTH };

const char *mr__period_name(enum mr_period period);
/* Removes a prefix such as "hour:" from the name of a column. */
enum mr_period mr__period_take(struct slice *name);

struct mr_log_time {
    int64_t minutes; /* since that fixed day, in UTC */
    bool is_shifted; /* It was written in another zone. */
    bool is_date;    /* It has no time of day. */
    bool is_dubious; /* It was read as seconds, but may be a date such as 20240531. */
};

/* Reads an ISO time, one like Apache's [31/May/2024:08:15:00 +0200], or seconds since 1970. Where spaces divide the
 * fields, `rest` is the line after the cell, in which the time may continue. Otherwise it is NULL. */
bool mr__log_time_parse(struct slice cell, const struct slice *rest, struct mr_log_time *out);

/* Appends the period as 2024-05-31T06:15, 2024-05-31T06:00, 2024-05-31 or 2024-05. */
void mr__period_put(struct buf *out, enum mr_period period, struct mr_log_time time);

#endif
