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

static struct slice take_word(struct slice *rest)
{
    struct slice word = slice_of(rest->p, mr__find(*rest, ' '));
    *rest = slice_after(*rest, min_u64(word.n + 1, rest->n));
    return word;
}

/* A word such as -1234 may be another column, so only a zone that some place could have counts. */
static bool is_zone(struct slice word)
{
    struct scan s = scan_without_brackets(word);
    if ((size_t)(s.end - s.p) < strlen("+0200") || (*s.p != '+' && *s.p != '-')) return false;
    int64_t minutes = llabs(get_zone_minutes(&s));
    return is_done(&s) && minutes <= 14L * 60 && (minutes % 30 == 0 || minutes % 60 == 45);
}

/* Reads the time of day from `s`, and AM, PM and a zone also from the words that follow. */
INLINE bool end_with_clock(struct scan s, struct slice rest, struct mr_log_time *time)
{
    const int64_t noon = DAY_MINUTES / 2;
    int64_t clock = get_clock(&s, &(int64_t){0});
    if (is_done(&s) && rest.n) {
        struct slice word = take_word(&rest);
        struct scan bare = scan_without_brackets(word);
        if (clock < noon + 60 && (skip(&bare, 'A') || skip(&bare, 'P')) && skip(&bare, 'M') && at_end(&bare)) {
            clock = clock % noon + (word.p[0] == 'P' ? noon : 0);
            word = take_word(&rest);
        }
        if (is_zone(word)) s = scan_without_brackets(word);
    }
    time->minutes += clock;
    return end_with_zone(s, time);
}

static bool parse_iso(struct scan s, bool is_closed, struct slice rest, struct mr_log_time *out)
{
    out->minutes = get_iso_day(&s);
    if (is_done(&s) && rest.n > 2 && rest.p[2] == ':') {
        struct slice clock = take_word(&rest);
        is_closed = clock.n && clock.p[clock.n - 1] == ']';
        s = scan_without_brackets(clock);
    } else if (!skip(&s, 'T') && !skip(&s, ' ')) {
        out->is_date = true;
        return is_done(&s);
    }
    return end_with_clock(s, is_closed ? slice_str("") : rest, out);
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

static bool parse_apache(struct scan s, bool is_closed, struct slice rest, struct mr_log_time *out)
{
    int64_t day = get_pair(&s, 0, 31), month = get_month_name(&s);
    out->minutes = midnight_of(&s, get_year(&s, '/'), month, day);
    if (!skip(&s, ':')) return false;
    out->minutes += get_clock(&s, &(int64_t){0});
    if (is_done(&s) && !is_closed && rest.n > 1 && (rest.p[0] == '+' || rest.p[0] == '-') && rest.p[1] != ' ')
        s = scan_without_brackets(take_word(&rest));
    return end_with_zone(s, out);
}

/* As seconds, 2024 and 20240531 lie before 1974, and 202405310815 after 2285. Only an hour such as 2024053108 has the
 * length of a present time. */
static bool may_be_date(struct slice digits, int64_t seconds)
{
    if (digits.n != strlen("2024053108")) return seconds >= 1000 && digits.n != strlen("999999999");
    if (digits.p[0] != '2' || digits.p[1] != '0') return false;
    struct scan s = scan_of(digits);
    int64_t year = get_year(&s, 0), month = get_pair(&s, 0, 12);
    midnight_of(&s, year, month, get_pair(&s, 0, 31));
    get_pair(&s, 0, 23);
    return is_done(&s);
}

static bool parse_seconds(struct slice text, struct mr_log_time *out)
{
    const int64_t too_many = 1000L * 1000 * 1000 * 1000;
    struct scan s = scan_of(text);
    int64_t seconds = 0;
    while (at_digit(&s) && seconds < too_many) seconds = 10 * seconds + (*s.p++ - '0');
    out->is_dubious = may_be_date(slice_of(text.p, (size_t)(s.p - text.p)), seconds);
    if (s.p > text.p && skip(&s, '.'))
        while (at_digit(&s)) s.p++;
    if (!at_end(&s)) {
        if (!mr__decimal_parse(text, &(struct decimal){0})) return false;
        char *copy = mr__str(text);
        long double value = strtold(copy, NULL);
        free(copy);
        out->is_dubious = false;
        if (value <= -too_many || value >= too_many) return false;
        seconds = (int64_t)value - (value < (int64_t)value);
    }
    out->minutes = (days_before(1970, 1) + 1) * DAY_MINUTES + seconds / 60 - (seconds % 60 < 0);
    return true;
}

bool mr__log_time_parse(struct slice cell, const struct slice *rest, struct mr_log_time *out)
{
    struct scan s = scan_without_brackets(cell);
    size_t length = (size_t)(s.end - s.p);
    bool is_long = length >= strlen("2024-05-31"), ok = length > 0;
    bool is_closed = ok && cell.p[cell.n - 1] == ']', is_open = ok && cell.p[0] == '[' && !is_closed;
    struct slice following = rest ? *rest : slice_str("");
    *out = (struct mr_log_time){0};
    if (is_open && rest && mr__find(*rest, ']') == rest->n) return false; /* The line was cut inside its time. */
    if (is_long && s.p[4] == '-')
        ok = parse_iso(s, is_closed, following, out);
    else if (is_long && s.p[2] == '/')
        ok = parse_apache(s, is_closed, following, out);
    else if (ok) /* With only its closing bracket, +0200] is the zone of a time. */
        ok = is_closed == (cell.p[0] == '[') && parse_seconds(slice_of(s.p, length), out);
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
