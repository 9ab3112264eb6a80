/* date.c - see date.h. strptime(3) accepts February 31 and reads no fractions, and timegm(3) is too slow for each row.
 */
#include "mr/tables/date.h"

#include <stdlib.h>

#include "mr/decimal.h"
#include "mr/util.h"

#define INLINE      static inline __attribute__((always_inline))
#define DAY_MINUTES (24L * 60)
#define ERA_DAYS    146097 /* in 400 years */

/* It is like struct reader, whose calls would cost more than the parsing. */
struct scan {
    const uint8_t *p, *end;
    bool bad;
};

INLINE struct scan scan_of(struct slice text)
{
    return (struct scan){text.p, text.n ? text.p + text.n : text.p, false};
}
INLINE bool at_end(const struct scan *s) { return s->p == s->end; }
INLINE bool is_done(const struct scan *s) { return at_end(s) && !s->bad; }
INLINE bool at_digit(const struct scan *s) { return !at_end(s) && *s->p >= '0' && *s->p <= '9'; }

INLINE bool skip(struct scan *s, uint8_t byte)
{
    if (at_end(s) || *s->p != byte) return false;
    s->p++;
    return true;
}

/* Reads two digits, which follow `before` unless that is 0. */
INLINE int64_t get_pair(struct scan *s, uint8_t before, unsigned most)
{
    if ((!before || skip(s, before)) && s->end - s->p >= 2) {
        unsigned tens = (unsigned)(s->p[0] - '0'), ones = (unsigned)(s->p[1] - '0');
        s->p += 2;
        if (tens < 10 && ones < 10 && 10 * tens + ones <= most) return 10 * tens + ones;
    }
    s->bad = true;
    return 0;
}

INLINE int64_t get_year(struct scan *s, uint8_t before)
{
    int64_t century = get_pair(s, before, 99);
    return 100 * century + get_pair(s, 0, 99);
}

/* It counts years from March, so that a leap day comes last. The month may be 13. */
INLINE int64_t days_before(int64_t year, int64_t month)
{
    uint32_t years = (uint32_t)(year + 400 - (month < 3)), months = (uint32_t)(month < 3 ? month + 9 : month - 3);
    return 365 * years + years / 4 - years / 100 + years / 400 + (153 * months + 2) / 5;
}

INLINE int64_t midnight_of(struct scan *s, int64_t year, int64_t month, int64_t day)
{
    int64_t start = days_before(year, month);
    if (!month || !day || (day > 28 && start + day > days_before(year, month + 1))) s->bad = true;
    return (start + day) * DAY_MINUTES;
}

INLINE int64_t get_iso_day(struct scan *s)
{
    int64_t year = get_year(s, 0), month = get_pair(s, '-', 12);
    return midnight_of(s, year, month, get_pair(s, '-', 31));
}

/* Returns the minutes, and sets `ns` to the rest. */
INLINE int64_t get_clock(struct scan *s, int64_t *ns)
{
    int64_t minutes = 60 * get_pair(s, 0, 23), unit = NS_PER_S;
    minutes += get_pair(s, ':', 59);
    if (!skip(s, ':')) return minutes;
    *ns = unit * get_pair(s, 0, 60);
    if (!skip(s, '.') && !skip(s, ',')) return minutes;
    if (!at_digit(s)) s->bad = true;
    while (at_digit(s)) *ns += (*s->p++ - '0') * (unit /= 10);
    return minutes;
}

INLINE int64_t get_zone_minutes(struct scan *s)
{
    if (at_end(s) || skip(s, 'Z')) return 0;
    skip(s, ' ');
    bool west = skip(s, '-');
    int64_t minutes = 60 * get_pair(s, west ? 0 : '+', 23);
    if (skip(s, ':') || !at_end(s)) minutes += get_pair(s, 0, 59);
    return west ? -minutes : minutes;
}

bool mr__date_parse(struct slice text, __int128 *instant)
{
    struct scan s = scan_of(text_trim(text));
    int64_t minutes = get_iso_day(&s), ns = 0;
    if (skip(&s, 'T') || skip(&s, ' ')) {
        minutes += get_clock(&s, &ns);
        minutes -= get_zone_minutes(&s);
    }
    *instant = (__int128)minutes * 60 * NS_PER_S + ns;
    return is_done(&s);
}

/* ---- the times of logs ---- */

INLINE struct scan scan_without_brackets(struct slice text)
{
    struct scan s = scan_of(text);
    skip(&s, '[');
    if (!at_end(&s) && s.end[-1] == ']') s.end--;
    return s;
}

INLINE bool end_with_zone(struct scan s, struct mr_log_time *time)
{
    int64_t zone = get_zone_minutes(&s);
    time->minutes -= zone;
    time->is_shifted = zone != 0;
    return is_done(&s);
}

static bool parse_iso(struct scan s, struct slice next, struct mr_log_time *out)
{
    out->minutes = get_iso_day(&s);
    if (is_done(&s) && next.n > 2 && next.p[2] == ':')
        s = scan_without_brackets(next);
    else if (!skip(&s, 'T') && !skip(&s, ' '))
        return is_done(&s);
    out->minutes += get_clock(&s, &(int64_t){0});
    return end_with_zone(s, out);
}

static int64_t get_month_name(struct scan *s)
{
    static const char names[] = "/Jan/Feb/Mar/Apr/May/Jun/Jul/Aug/Sep/Oct/Nov/Dec";
    const size_t length = strlen("/Jan");
    for (size_t at = 0; names[at] && (size_t)(s->end - s->p) >= length; at += length) {
        if (memcmp(s->p, names + at, length) != 0) continue;
        s->p += length;
        return (int64_t)(at / length) + 1;
    }
    return 0;
}

static bool parse_apache(struct scan s, bool is_closed, struct slice next, struct mr_log_time *out)
{
    int64_t day = get_pair(&s, 0, 31), month = get_month_name(&s);
    out->minutes = midnight_of(&s, get_year(&s, '/'), month, day);
    if (!skip(&s, ':')) return false;
    out->minutes += get_clock(&s, &(int64_t){0});
    if (is_done(&s) && !is_closed && next.n > 1 && (next.p[0] == '+' || next.p[0] == '-'))
        s = scan_without_brackets(next);
    return end_with_zone(s, out);
}

static bool parse_seconds(struct slice text, struct mr_log_time *out)
{
    const int64_t too_many = 1000L * 1000 * 1000 * 1000;
    struct scan s = scan_of(text);
    int64_t seconds = 0;
    while (at_digit(&s) && seconds < too_many) seconds = 10 * seconds + (*s.p++ - '0');
    if (s.p > text.p && skip(&s, '.'))
        while (at_digit(&s)) s.p++;
    if (!at_end(&s)) {
        if (!mr__decimal_parse(text, &(struct decimal){0})) return false;
        char *copy = mr__str(text);
        long double value = strtold(copy, NULL);
        free(copy);
        if (value <= -too_many || value >= too_many) return false;
        seconds = (int64_t)value - (value < (int64_t)value);
    }
    out->minutes = (days_before(1970, 1) + 1) * DAY_MINUTES + seconds / 60 - (seconds % 60 < 0);
    return true;
}

bool mr__log_time_parse(struct slice cell, struct slice next, struct mr_log_time *out)
{
    struct scan s = scan_without_brackets(cell);
    size_t length = (size_t)(s.end - s.p);
    bool is_long = length >= strlen("2024-05-31"), ok = length > 0;
    *out = (struct mr_log_time){0};
    if (is_long && s.p[4] == '-')
        ok = parse_iso(s, next, out);
    else if (is_long && s.p[2] == '/')
        ok = parse_apache(s, cell.p[cell.n - 1] == ']', next, out);
    else if (ok)
        ok = parse_seconds(slice_of(s.p, length), out);
    return ok && out->minutes >= (days_before(0, 1) + 1) * DAY_MINUTES &&
           out->minutes < (days_before(10000, 1) + 1) * DAY_MINUTES;
}

/* ---- periods ---- */

const char *mr__period_name(enum mr_period period)
{
    static const char *const names[] = {NULL, "minute", "hour", "day", "month"};
    return names[period];
}

enum mr_period mr__period_take(struct slice *name)
{
    size_t colon = mr__find(*name, ':');
    for (enum mr_period period = MR_MINUTE; colon + 1 < name->n && period <= MR_MONTH; period++) {
        if (!slice_eq(slice_of(name->p, colon), slice_str(mr__period_name(period)))) continue;
        *name = text_trim(slice_after(*name, colon + 1));
        return period;
    }
    return MR_NO_PERIOD;
}

INLINE void store_pair(uint8_t *to, uint32_t value)
{
    to[0] = (uint8_t)('0' + value / 10);
    to[1] = (uint8_t)('0' + value % 10);
}

/* It reverses days_before(). */
void mr__period_put(struct buf *out, enum mr_period period, struct mr_log_time time)
{
    static const char form[] = "0000-00-00T00:00";
    uint32_t days = (uint32_t)(time.minutes / DAY_MINUTES) - 1, minutes = (uint32_t)(time.minutes % DAY_MINUTES);
    uint32_t of_era = days % ERA_DAYS, years = (of_era - of_era / 1460 + of_era / 36524 - of_era / 146096) / 365;
    uint32_t of_year = of_era - (365 * years + years / 4 - years / 100), months = (5 * of_year + 2) / 153;
    uint32_t year = days / ERA_DAYS * 400 + years + (months > 9) - 400;
    check(period != MR_NO_PERIOD && year < 10000);
    uint8_t *to = memcpy(buf_extend(out, sizeof form - 1), form, sizeof form - 1);
    store_pair(to, year / 100);
    store_pair(to + strlen("00"), year % 100);
    store_pair(to + strlen("0000-"), months > 9 ? months - 9 : months + 3);
    store_pair(to + strlen("0000-00-"), of_year - (153 * months + 2) / 5 + 1);
    store_pair(to + strlen("0000-00-00T"), minutes / 60);
    if (period == MR_MINUTE) store_pair(to + strlen("0000-00-00T00:"), minutes % 60);
    if (period >= MR_DAY) out->n -= strlen(period == MR_DAY ? "T00:00" : "-00T00:00");
}
