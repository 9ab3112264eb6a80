/* calendar.h (public) - the UTC calendar for pure code, which cannot call gmtime(3) because that may read time zone
 * files. */
#ifndef QFS_BASE_CALENDAR_H
#define QFS_BASE_CALENDAR_H

#include <stdint.h>

struct utc {
    unsigned year, month, day; /* the month and the day count from 1 */
    unsigned hour, minute, second;
};

/* Converts seconds since 1970. */
struct utc utc_of(uint64_t seconds);

#endif
