/* calendar.c - see calendar.h. */
#include "base/calendar.h"

#include <stdbool.h>

enum { MINUTE_S = 60, HOUR_S = 60 * MINUTE_S, DAY_S = 24 * HOUR_S, CYCLE_YEARS = 400, CYCLE_DAYS = 146097 };

static unsigned days_in_month(unsigned year, unsigned month)
{
    static const uint8_t days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    bool leap_day = month == 2 && year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    return days[month - 1] + (leap_day ? 1U : 0U);
}

struct utc utc_of(uint64_t seconds)
{
    uint64_t days = seconds / DAY_S;
    unsigned in_day = (unsigned)(seconds % DAY_S);
    struct utc t = {.year = 1970 + (unsigned)(days / CYCLE_DAYS) * CYCLE_YEARS,
                    .month = 1,
                    .day = (unsigned)(days % CYCLE_DAYS) + 1,
                    .hour = in_day / HOUR_S,
                    .minute = in_day % HOUR_S / MINUTE_S,
                    .second = in_day % MINUTE_S};
    while (t.day > days_in_month(t.year, t.month)) {
        t.day -= days_in_month(t.year, t.month);
        t.month = t.month % 12 + 1;
        t.year += t.month == 1;
    }
    return t;
}
