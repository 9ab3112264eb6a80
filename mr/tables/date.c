/* date.c - see date.h. strptime(3) accepts February 31 and reads no fractions, and timegm(3) is too slow for each row.
 */
#include "mr/tables/date.h"

#include <ctype.h>

#include "mr/util.h"

static bool skip(struct reader *r, uint8_t byte)
{
    struct reader ahead = *r;
    bool found = reader_left(r) && get_u8(&ahead) == byte;
    if (found) *r = ahead;
    return found;
}

/* Reads two digits, which follow `before` unless that is 0. */
static int64_t get_pair(struct reader *r, uint8_t before, int64_t most)
{
    if (before && !skip(r, before)) r->bad = true;
    uint8_t tens = get_u8(r), ones = get_u8(r);
    int64_t value = (tens - '0') * 10 + ones - '0';
    if (!isdigit(tens) || !isdigit(ones) || value > most) r->bad = true;
    return r->bad ? 0 : value;
}

/* It counts years from March, so that a leap day comes last. The month may be 13. */
static int64_t days_before(int64_t year, int64_t month)
{
    int64_t years = year + 400 - (month < 3), months = month < 3 ? month + 9 : month - 3;
    return 365 * years + years / 4 - years / 100 + years / 400 + (153 * months + 2) / 5;
}

static int64_t get_day(struct reader *r)
{
    int64_t year = 100 * get_pair(r, 0, 99);
    year += get_pair(r, 0, 99);
    int64_t month = get_pair(r, '-', 12), day = get_pair(r, '-', 31), start = days_before(year, month);
    if (!month || !day || start + day > days_before(year, month + 1)) r->bad = true;
    return start + day;
}

static int64_t get_seconds_as_ns(struct reader *r)
{
    int64_t unit = NS_PER_S, ns = unit * get_pair(r, 0, 60);
    if (!skip(r, '.')) return ns;
    for (struct reader ahead = *r; isdigit(get_u8(&ahead));) ns += (get_u8(r) - '0') * (unit /= 10);
    if (unit == NS_PER_S) r->bad = true;
    return ns;
}

static int64_t get_zone_minutes(struct reader *r)
{
    if (!reader_left(r) || skip(r, 'Z')) return 0;
    bool west = skip(r, '-');
    int64_t minutes = 60 * get_pair(r, west ? 0 : '+', 23);
    if (skip(r, ':') || reader_left(r)) minutes += get_pair(r, 0, 59);
    return west ? -minutes : minutes;
}

bool mr__date_parse(struct slice text, __int128 *instant)
{
    struct reader r = reader_of(text_trim(text));
    int64_t minutes = get_day(&r) * 24 * 60, ns = 0;
    if (skip(&r, 'T') || skip(&r, ' ')) {
        minutes += 60 * get_pair(&r, 0, 23);
        minutes += get_pair(&r, ':', 59);
        if (skip(&r, ':')) ns = get_seconds_as_ns(&r);
        minutes -= get_zone_minutes(&r);
    }
    *instant = (__int128)minutes * 60 * NS_PER_S + ns;
    return reader_done(&r);
}
