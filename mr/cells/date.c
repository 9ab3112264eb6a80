/* date.c - see date.h. strptime(3) accepts February 31 and reads no fractions, and timegm(3) is too slow for each row.
 */
#include "mr/cells/date.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "mr/decimal.h"
#include "mr/util.h"

#define INLINE         static inline __attribute__((always_inline))
#define DAY_MINUTES    ((int64_t)MR_DAY_MINUTES)
#define ZONE_WORDS_MAX 3U     /* before Standard Time */
#define ERA_DAYS       146097 /* in 400 years */

/* It is like struct reader, whose calls would cost more than the parsing. */
struct scan {
    const uint8_t *p, *end;
    bool bad;
};

INLINE struct scan scan_of(struct slice text)
{
    return (struct scan){text.p, text.n ? text.p + text.n : text.p, false};
}
INLINE size_t left_in(const struct scan *s) { return (size_t)(s->end - s->p); }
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

static int64_t get_month_name(struct scan *s)
{
    static const char names[] = "/Jan/Feb/Mar/Apr/May/Jun/Jul/Aug/Sep/Oct/Nov/Dec";
    const size_t length = strlen("/Jan");
    for (size_t at = 0; names[at] && left_in(s) >= length; at += length) {
        if (memcmp(s->p, names + at, length) != 0) continue;
        s->p += length;
        return (int64_t)(at / length) + 1;
    }
    return 0;
}

/* Reads 2024-05-31, 2024/05/31, 20240531 or 31/May/2024, and returns the minutes. */
INLINE int64_t get_day(struct scan *s)
{
    int64_t first = get_pair(s, 0, 99);
    if (!at_digit(s)) {
        int64_t month = get_month_name(s);
        return midnight_of(s, get_year(s, '/'), month, first);
    }
    int64_t year = 100 * first + get_pair(s, 0, 99);
    uint8_t mark = !at_end(s) && (*s->p == '-' || *s->p == '/') ? *s->p : 0;
    int64_t month = get_pair(s, mark, 12);
    if (!mark && (year < 1000 || year > 2999) && year != 9999)
        s->bad = true; /* 31121105 is no date of the year 3112. */
    return midnight_of(s, year, month, get_pair(s, mark, 31));
}

INLINE bool at_clock(const struct scan *s)
{
    return at_digit(s) && left_in(s) > 2 && (s->p[1] == ':' || s->p[2] == ':');
}

/* Reads 8:15, 08:15:00.25 or 081500. Returns the minutes, and sets `ns` to the rest. */
INLINE int64_t get_clock(struct scan *s, int64_t *ns)
{
    uint8_t mark = at_clock(s) ? ':' : 0;
    int64_t hours = mark && s->p[1] == ':' ? *s->p++ - '0' : get_pair(s, 0, 23), unit = NS_PER_S;
    int64_t minutes = 60 * hours + get_pair(s, mark, 59);
    if (mark ? !skip(s, mark) : !at_digit(s)) return minutes;
    *ns = unit * get_pair(s, 0, 60);
    if (left_in(s) < 2 || !isdigit(s->p[1]) || (!skip(s, '.') && !skip(s, ','))) return minutes;
    while (at_digit(s)) *ns += (*s->p++ - '0') * (unit /= 10);
    return minutes;
}

/* ---- zones ---- */

/* Returns the minutes of +02, +0200, -3:30, UTC+02:00 or a name. A word that `may_be_other` than a zone counts only if
 * some place has that offset, so -1234 does not. People also write +2 and +5.5, which are as likely to be amounts. */
static int64_t zone_of(struct scan word, bool may_be_other)
{
    struct scan s = word;
    bool has_name = left_in(&s) > strlen("UTC") && (memcmp(s.p, "UTC", 3) == 0 || memcmp(s.p, "GMT", 3) == 0) &&
                    (s.p[3] == '+' || s.p[3] == '-');
    if (has_name) s.p += strlen("UTC");
    bool west = skip(&s, '-');
    if (!west && !skip(&s, '+')) return mr__zone_by_name(slice_of(word.p, left_in(&word)));
    if (may_be_other && at_digit(&s) && (left_in(&s) == 1 || s.p[1] == '.')) return MR_UNCLEAR_ZONE;
    int64_t minutes = 60 * (at_clock(&s) && s.p[1] == ':' ? (int64_t)(*s.p++ - '0') : get_pair(&s, 0, 23));
    bool has_minutes = skip(&s, ':') || !at_end(&s);
    if (has_minutes) minutes += get_pair(&s, 0, 59);
    if (has_name && !has_minutes) return MR_UNCLEAR_ZONE; /* POSIX gives UTC+2 the opposite sign. */
    if (!is_done(&s)) return has_name ? MR_UNCLEAR_ZONE : MR_NO_ZONE;
    if (may_be_other && (minutes > 14L * 60 || (minutes % 30 && minutes % 60 != 45))) return MR_NO_ZONE;
    if (may_be_other && !has_minutes && minutes >= 10L * 60) return MR_UNCLEAR_ZONE;
    return west ? -minutes : minutes;
}

/* ---- dates with their times of day ---- */

/* The parts of a time that have not been read. All of the cell belongs to the time, and nothing after a closing
 * bracket. */
struct words {
    struct scan cell, rest;
    bool is_open; /* A bracket has not been closed yet. */
};

/* Takes the next word, which a closing bracket also ends. */
INLINE struct scan take_word(struct words *w)
{
    struct scan *s = at_end(&w->cell) ? &w->rest : &w->cell;
    while (skip(s, ' ') || skip(s, '\t')) continue;
    struct scan word = {s->p, s->p, false};
    while (!at_end(s) && *s->p != ' ' && *s->p != '\t' && *s->p != ']') word.end = ++s->p;
    if (!skip(s, ']')) return word;
    w->is_open = false;
    w->rest.end = w->rest.p;
    return word;
}

/* Takes a word that may be AM, PM or a zone. Punctuation may follow it in a log, as in "CEST:". */
INLINE struct scan take_suffix(struct words *w)
{
    bool is_in_cell = !at_end(&w->cell);
    struct scan word = take_word(w);
    for (const uint8_t *p = word.p; !is_in_cell && p < word.end; p++)
        if (*p == ',' || *p == ';' || (*p == ':' && (*word.p >= 'A' || p + 1 == word.end))) w->rest.p = word.end = p;
    return word;
}

/* Returns 'a' for AM, 'p' for pm or p.m., and otherwise 0. */
INLINE int half_of_day(struct scan word)
{
    int half = at_end(&word) ? 0 : tolower(*word.p++);
    if (half != 'a' && half != 'p') return 0;
    bool has_points = skip(&word, '.');
    return (skip(&word, 'm') || skip(&word, 'M')) && has_points == skip(&word, '.') && at_end(&word) ? half : 0;
}

/* Returns true for the rest of "UTC +02:00". */
static bool zone_follows(struct words w)
{
    struct scan word = take_suffix(&w);
    return !at_end(&word) && (*word.p == '+' || *word.p == '-') && zone_of(word, true) != MR_NO_ZONE;
}

/* Returns true for names such as W. Europe Standard Time, which Windows and browsers write. */
static bool spells_zone(struct words w)
{
    static const char *const endings[] = {"Standard Time", "Daylight Time", "Summer Time"};
    for (unsigned i = 0; i < ZONE_WORDS_MAX; i++) {
        struct scan word = take_word(&w);
        skip(&word, '(');
        if (left_in(&word) < 2 || !isupper(word.p[0]) || isupper(word.p[1]) || !skip(&w.rest, ' ')) return false;
        for (size_t k = 0; k < sizeof endings / sizeof *endings; k++)
            if (mr__starts_with(slice_of(w.rest.p, left_in(&w.rest)), slice_str(endings[k]))) return true;
    }
    return false;
}

/* Reads the time of day, which comes next. AM, PM and the zone may be attached to it, or be the next words. */
INLINE enum mr_time_fault read_clock(struct words *w, struct mr_time *out)
{
    const int64_t noon = DAY_MINUTES / 2;
    bool is_in_cell = !at_end(&w->cell);
    struct scan s = is_in_cell ? w->cell : w->rest;
    int64_t clock = get_clock(&s, &out->ns);
    if (s.bad) return MR_TIME_BAD_CLOCK;
    if (!at_end(&s) && strchr(",;.", *s.p) && (left_in(&s) == 1 || isblank(s.p[1]))) s.p++;
    if (is_in_cell && (at_end(&s) ? at_end(&w->rest) : left_in(&s) == 1 && *s.p == 'Z')) { /* the usual ISO time */
        out->minutes += clock;
        out->has_offset = !at_end(&s);
        w->cell.p = w->cell.end;
        return MR_TIME_VALID;
    }
    if (is_in_cell)
        w->cell = s;
    else
        w->rest = s;
    struct scan word = at_end(&s) || *s.p == ' ' || *s.p == '\t' ? (struct scan){0} : take_word(w);
    struct words next = *w;
    if (at_end(&word)) word = take_suffix(&next);
    int half = clock < noon + 60 ? half_of_day(word) : 0;
    if (half) {
        clock = clock % noon + (half == 'p' ? noon : 0);
        *w = next;
        word = take_suffix(&next);
    }
    out->minutes += clock;
    if (at_end(&word)) return MR_TIME_VALID;
    bool is_last_offset = w->is_open && !next.is_open && (*word.p == '+' || *word.p == '-');
    bool may_be_other = next.rest.p != w->rest.p && !is_last_offset;
    int64_t zone = zone_of(word, may_be_other);
    const uint8_t *digit = word.p + (*word.p == '+' || *word.p == '-');
    if (may_be_other && digit < word.end && isdigit(*digit)) out->next = slice_of(word.p, left_in(&word));
    out->next_is_zone = zone != MR_NO_ZONE;
    if (zone == MR_NO_ZONE && may_be_other) return spells_zone(*w) ? MR_TIME_BAD_ZONE : MR_TIME_VALID;
    if (zone >= MR_UNCLEAR_ZONE) return zone == MR_NO_ZONE ? MR_TIME_BAD_CLOCK : MR_TIME_BAD_ZONE;
    *w = next;
    if (zone == 0 && isalpha(*word.p) && zone_follows(next)) return MR_TIME_BAD_ZONE;
    out->minutes -= zone;
    out->has_offset = true;
    out->is_shifted = zone != 0;
    return MR_TIME_VALID;
}

INLINE enum mr_time_fault read_written(struct words *w, struct mr_time *out)
{
    out->minutes = get_day(&w->cell);
    if (w->cell.bad) return MR_TIME_UNKNOWN;
    bool is_joined = skip(&w->cell, 'T') || skip(&w->cell, ':') || skip(&w->cell, ' ');
    if (!is_joined && !at_end(&w->cell)) return MR_TIME_UNKNOWN;
    bool is_in_cell = !at_end(&w->cell);
    struct scan next = is_in_cell ? w->cell : w->rest;
    while (skip(&next, ' ')) continue;
    out->is_date = !is_joined && !at_clock(&next);
    if (out->is_date) return MR_TIME_VALID;
    if (is_joined != is_in_cell || !at_digit(&next)) return MR_TIME_UNKNOWN;
    if (is_in_cell)
        w->cell = next;
    else
        w->rest = next;
    enum mr_time_fault fault = read_clock(w, out);
    return fault || at_end(&w->cell) ? fault : MR_TIME_UNKNOWN;
}

/* ---- numbers ---- */

/* Returns true for 2024053108, 202405310815 and 20240531081500. The first two have the length of a count. */
INLINE bool may_be_date(struct slice digits)
{
    struct scan s = scan_of(digits);
    if (memcmp(digits.p, "20", 2) != 0 && (digits.n <= 10 || memcmp(digits.p, "19", 2) != 0)) return false;
    get_day(&s);
    get_pair(&s, 0, 23);
    for (int i = 0; i < 2 && !at_end(&s); i++) get_pair(&s, 0, 59);
    return is_done(&s);
}

/* No count since 1970 has the 14 digits of 20240531081500. */
static enum mr_time_fault read_date_digits(struct scan s, struct mr_time *out)
{
    if (left_in(&s) != strlen("20240531081500")) return MR_TIME_DATE_OR_COUNT;
    out->minutes = get_day(&s);
    out->minutes += get_clock(&s, &out->ns);
    out->unit = 5;
    return MR_TIME_VALID;
}

/* A number without its sign. */
struct count {
    uint64_t whole, billionths;
    size_t digits; /* of `whole`, without leading zeros; above 19, it has overflowed */
    bool is_negative;
};

INLINE bool get_plain(struct scan s, struct count *out)
{
    *out = (struct count){.is_negative = skip(&s, '-')};
    if (!at_digit(&s)) return false;
    while (skip(&s, '0')) continue;
    for (; at_digit(&s); out->digits++) out->whole = 10 * out->whole + (uint64_t)(*s.p++ - '0');
    if (skip(&s, '.'))
        for (uint64_t unit = NS_PER_S; at_digit(&s);) out->billionths += (uint64_t)(*s.p++ - '0') * (unit /= 10);
    return at_end(&s);
}

/* Reads the rare numbers with a plus or an exponent. */
static bool get_other_number(struct slice text, struct count *out)
{
    char plain[64];
    if (!mr__decimal_parse(text, &(struct decimal){0})) return false;
    SCOPED_TEXT copy = mr__str(text);
    snprintf(plain, sizeof plain, "%.9Lf", strtold(copy, NULL));
    return get_plain(scan_of(slice_str(plain)), out);
}

INLINE void set_instant(struct count seconds, struct mr_time *out)
{
    int64_t minutes = (int64_t)(seconds.whole / 60), ns = (int64_t)(seconds.whole % 60 * NS_PER_S + seconds.billionths);
    out->minutes = MR_1970_MINUTES + (seconds.is_negative ? -minutes - (ns > 0) : minutes);
    out->has_offset = true;
    out->ns = seconds.is_negative && ns ? 60 * (int64_t)NS_PER_S - ns : ns;
}

/* The digits tell the unit for the years 1973 to 2286: seconds have 9 or 10, and each finer unit has three more. A
 * shorter number may be a year, a date such as 240531, a spreadsheet's day or a placeholder. */
INLINE enum mr_time_fault read_count(struct slice text, struct count n, struct mr_time *out)
{
    const uint64_t last_day = 253402214400; /* 9999-12-31 stands for "never". */
    if (n.digits > 9 && may_be_date(text)) return read_date_digits(scan_of(text), out);
    if (n.digits < 9 || n.digits > 19 || n.digits % 3 == 2) return MR_TIME_AMBIGUOUS;
    out->unit = !n.is_negative && n.whole - last_day < 60 * DAY_MINUTES ? 1 : (uint8_t)(n.digits / 3 - 2);
    for (unsigned i = 1; i < out->unit; i++, n.whole /= 1000)
        n.billionths = (n.whole % 1000 * NS_PER_S + n.billionths) / 1000;
    set_instant(n, out);
    return MR_TIME_VALID;
}

INLINE enum mr_time_fault read_any(struct words *w, bool is_balanced, struct mr_time *out)
{
    struct slice text = slice_of(w->cell.p, left_in(&w->cell));
    struct count n = {0};
    bool has_marks = mr__has_date_marks(text) || (text.n >= strlen("31/May/2024") && text.p[2] == '/');
    bool is_number = !has_marks && (get_plain(w->cell, &n) || get_other_number(text, &n));
    if (is_number && !is_balanced) return MR_TIME_UNKNOWN; /* +0200] is the zone of a time. */
    if (is_number && (n.digits != strlen("20240531") || n.is_negative)) return read_count(text, n, out);
    enum mr_time_fault fault = read_written(w, out);
    return is_number && fault == MR_TIME_UNKNOWN ? MR_TIME_AMBIGUOUS : fault;
}

INLINE bool has_four_digit_year(const struct mr_time *time)
{
    return time->minutes >= (days_before(0, 1) + 1) * DAY_MINUTES &&
           time->minutes < (days_before(10000, 1) + 1) * DAY_MINUTES;
}

enum mr_time_fault mr__seconds_read(struct slice cell, struct mr_time *out)
{
    struct count n;
    if (!get_plain(scan_of(cell), &n) && !get_other_number(cell, &n)) return MR_TIME_UNKNOWN;
    set_instant(n, out);
    return n.digits <= strlen("253402214400") && has_four_digit_year(out) ? MR_TIME_VALID : MR_TIME_AMBIGUOUS;
}

enum mr_time_fault mr__time_read(struct slice cell, const struct slice *rest, struct mr_time *out)
{
    if (!rest && cell.n == strlen("2024-05-31") && mr__has_date_marks(cell)) { /* the usual date */
        struct scan s = scan_of(cell);
        *out = (struct mr_time){.minutes = get_day(&s), .is_date = true};
        return s.bad ? MR_TIME_UNKNOWN : MR_TIME_VALID;
    }
    if (cell.n && (cell.p[0] <= ' ' || cell.p[cell.n - 1] <= ' ')) cell = text_trim(cell);
    struct words w = {.cell = scan_of(cell), .rest = scan_of(rest ? *rest : slice_str(""))};
    const uint8_t *start = w.rest.p;
    w.is_open = skip(&w.cell, '[');
    bool is_closed = !at_end(&w.cell) && w.cell.end[-1] == ']', is_balanced = is_closed == w.is_open;
    if (is_closed) w = (struct words){{w.cell.p, w.cell.end - 1, false}, {start, start, false}, false};
    *out = (struct mr_time){0};
    if (w.is_open && at_digit(&w.cell) && rest && mr__find(*rest, ']') == rest->n) return MR_TIME_CUT;
    enum mr_time_fault fault = read_any(&w, is_balanced, out);
    out->taken = (size_t)(w.rest.p - start);
    return fault || has_four_digit_year(out) ? fault : MR_TIME_UNKNOWN;
}

enum mr_time_fault mr__time_add_clock(struct slice text, struct mr_time *date)
{
    struct words w = {.cell = scan_of(text), .rest = scan_of(slice_str(""))};
    enum mr_time_fault fault = at_digit(&w.cell) ? read_clock(&w, date) : MR_TIME_BAD_CLOCK;
    date->is_date = false;
    return fault || (at_end(&w.cell) && has_four_digit_year(date)) ? fault : MR_TIME_BAD_CLOCK;
}

bool mr__time_shift(struct mr_time *time, int minutes)
{
    time->minutes += minutes;
    time->is_shifted = minutes != 0;
    return has_four_digit_year(time);
}

void mr__time_put_fraction(struct buf *out, uint8_t mark, const struct mr_time *time)
{
    int64_t left = time->ns % (int64_t)NS_PER_S;
    if (left) put_u8(out, mark);
    for (int64_t unit = NS_PER_S / 10; left; left %= unit, unit /= 10) put_u8(out, (uint8_t)('0' + left / unit));
}

int64_t mr__midnight(int year, int month, int day)
{
    struct scan s = {0};
    int64_t minutes = midnight_of(&s, year, month, day);
    return s.bad ? -1 : minutes;
}

uint32_t mr__clock_read(struct slice cell, struct slice rest, struct mr_time *out)
{
    const int64_t noon = 12;
    struct words w = {.cell = scan_of(cell), .rest = scan_of(rest)};
    int64_t hours = 0, unit = NS_PER_S;
    if (!at_digit(&w.cell)) return 0;
    while (at_digit(&w.cell) && hours < 1000) hours = 10 * hours + (*w.cell.p++ - '0');
    *out = (struct mr_time){.minutes = get_pair(&w.cell, ':', 59)};
    bool has_seconds = skip(&w.cell, ':');
    if (has_seconds) out->ns = unit * get_pair(&w.cell, 0, 60);
    if (skip(&w.cell, '.') || skip(&w.cell, ','))
        while (at_digit(&w.cell)) out->ns += (*w.cell.p++ - '0') * (unit /= 10);
    struct words next = w;
    int half = hours <= noon ? half_of_day(take_suffix(&next)) : 0;
    out->minutes += 60 * (half ? hours % noon + (half == 'p' ? noon : 0) : hours);
    if (!is_done(half ? &next.cell : &w.cell)) return 0;
    return half ? 3 : 1U + has_seconds;
}

/* ---- text that needs a format ---- */

static size_t skip_digits(struct scan *s)
{
    size_t count = 0;
    for (; at_digit(s); s->p++) count++;
    return count;
}

const char *const mr__month_names[] = {"january", "february",  "march",   "april",    "may",      "june", "july",
                                       "august",  "september", "october", "november", "december", NULL};
const char *const mr__weekday_names[] = {"sunday",   "monday", "tuesday",  "wednesday",
                                         "thursday", "friday", "saturday", NULL};

/* Takes an English name of a month or weekday, which may be shortened to three letters or more. */
static bool take_name(struct scan *s, const char *const *names)
{
    size_t length = 0;
    for (const char *const *name = names; left_in(s) >= strlen("May") && *name; name++) {
        if ((*name)[0] != (s->p[0] | ' ') || (*name)[1] != (s->p[1] | ' ')) continue;
        while (length < left_in(s) && isalpha(s->p[length])) length++;
        if (length < strlen("May") || strncasecmp(*name, (const char *)s->p, length) != 0) continue;
        s->p += length;
        return true;
    }
    return false;
}

static void skip_marks(struct scan *s)
{
    while (!at_end(s) && *s->p && strchr(" ,./-'", *s->p)) s->p++;
}

/* Recognizes Apr 1 2000, Mon, 01-Apr-00, April 2000 and 1st April. */
static bool has_month_name(struct scan s)
{
    unsigned names = 0, numbers = 0;
    if (take_name(&s, mr__weekday_names)) skip_marks(&s);
    for (; !at_end(&s) && names + numbers < 3; skip_marks(&s)) {
        size_t digits = skip_digits(&s);
        if (!digits) {
            if (names++ || !take_name(&s, mr__month_names)) return false;
            continue;
        }
        if (digits == 3 || digits > 4) return false;
        if (left_in(&s) >= 2 && memmem("st nd rd th", strlen("st nd rd th"), s.p, 2) && isalpha(*s.p)) s.p += 2;
        numbers++;
    }
    return names && numbers;
}

/* Recognizes 9:55, 9 pm, 12/31/2023, 31.12.23, 12/2023 and 2023-5-1 by the lengths of their numbers. The version 1.2.10
 * is none of these, and 2023-05 has the order of its text. */
static bool has_numeric_time(struct scan s)
{
    size_t first = skip_digits(&s);
    if (first > 4 || at_end(&s)) return false;
    if (half_of_day(take_word(&(struct words){.cell = s}))) return true;
    uint8_t mark = *s.p++;
    size_t second = skip_digits(&s), third = skip(&s, mark) ? skip_digits(&s) : 0;
    if (mark == ':') return second == 2 && !skip(&s, mark);
    if (!mark || !strchr("/.-", mark) || first == 3 || !second) return false;
    bool is_alone = at_end(&s), is_joined = skip(&s, ',') || skip(&s, 'T');
    while (skip(&s, ' ') || skip(&s, '\t')) is_joined = true;
    if (!is_alone && !(is_joined && at_digit(&s))) return false;
    if (!third) return second == (first == 4 ? 1 : 4);
    if (first == 4) return second <= 2 && third <= 2 && (mark != '.' || second + third < 4);
    return second <= 2 && (third == 4 || (third == 2 && (mark != '.' || first + second == 4)));
}

bool mr__looks_like_time(struct slice cell)
{
    struct scan s = scan_of(cell);
    return has_month_name(s) || (at_digit(&s) && has_numeric_time(s));
}

const char *mr__time_fault_text(enum mr_time_fault fault)
{
    static const char *const texts[] = {
        [MR_TIME_UNKNOWN] = "is not a time such as 2024-05-31T08:15:00Z, [31/May/2024:08:15:00 +0200] or 1717143300",
        [MR_TIME_AMBIGUOUS] = "is not a time that has one meaning; give its format, as in --type NAME=time:%y%m%d or "
                              "NAME=time:%s for seconds since 1970, or name a placeholder with --missing",
        [MR_TIME_DATE_OR_COUNT] = "may be a date or a count since 1970; give --type NAME=time:%Y%m%d%H or another "
                                  "format for a date, or NAME=time:%s for seconds",
        [MR_TIME_BAD_CLOCK] = "is not a time, because its zone or time of day is invalid",
        [MR_TIME_BAD_ZONE] = "is not a time with a certain zone; give the zone, as in --type 'NAME=time:%F %T "
                             "CST@America/Chicago', or end the format before a field that is no zone",
        [MR_TIME_CUT] = "is not a time, because the line ends before its closing bracket",
        [MR_TIME_NO_CLOCK] = "has no time of day; use day: or month: and compare it with dates alone, or name the next "
                             "column too, as in hour:DATE..TIME",
        [MR_TIME_NO_DAY] = "lacks the day or month that its period needs",
        [MR_TIME_SKIPPED] = "falls into a change of the clocks, so it never occurs in its zone",
        [MR_TIME_REPEATED] =
            "occurs twice at a change of the clocks, and the result depends on which it is; " MR_REPEAT_ADVICE};
    check(fault != MR_TIME_VALID);
    return texts[fault];
}

/* ---- periods ---- */

const char *mr__period_name(enum mr_period period)
{
    static const char *const names[] = {NULL, "minute", "hour", "day", "week", "month", "year"};
    return names[period];
}

enum mr_period mr__period_take(struct slice *name, struct mr_zone **zone)
{
    size_t colon = mr__find(*name, ':');
    enum mr_period period = colon + 1 < name->n ? MR_YEAR : MR_NO_PERIOD;
    while (period && !slice_eq(slice_of(name->p, colon), slice_str(mr__period_name(period)))) period--;
    if (period) *name = text_trim(slice_after(*name, colon + 1));
    const uint8_t *at = period ? memrchr(name->p, '@', name->n) : NULL;
    struct mr_zone *found = at && at > name->p ? mr__zone_find(slice_after(*name, (size_t)(at - name->p) + 1)) : NULL;
    if (found) name->n = (size_t)(at - name->p);
    if (zone) *zone = found;
    return period;
}

INLINE void store_pair(uint8_t *to, uint32_t value)
{
    to[0] = (uint8_t)('0' + value / 10);
    to[1] = (uint8_t)('0' + value % 10);
}

/* It reverses days_before(). */
struct mr_date mr__date_of(int64_t minutes)
{
    uint32_t days = (uint32_t)(minutes / DAY_MINUTES) - 1;
    uint32_t of_era = days % ERA_DAYS, years = (of_era - of_era / 1460 + of_era / 36524 - of_era / 146096) / 365;
    uint32_t of_year = of_era - (365 * years + years / 4 - years / 100), months = (5 * of_year + 2) / 153;
    return (struct mr_date){(int)(days / ERA_DAYS * 400 + years + (months > 9)) - 400,
                            (int)(months > 9 ? months - 9 : months + 3), (int)(of_year - (153 * months + 2) / 5 + 1)};
}

/* As in ISO 8601, a week starts on Monday, and belongs to the year of its Thursday. */
void mr__period_put(struct buf *out, enum mr_period period, int64_t minutes)
{
    static const char form[] = "0000-00-00T00:00";
    static const uint8_t lengths[] = {
        [MR_MINUTE] = 16, [MR_HOUR] = 16, [MR_DAY] = 10, [MR_WEEK] = 8, [MR_MONTH] = 7, [MR_YEAR] = 4};
    if (period == MR_WEEK) minutes += (3 - (mr__weekday(minutes) + 6) % 7) * DAY_MINUTES;
    struct mr_date date = mr__date_of(minutes);
    uint32_t year = (uint32_t)date.year, clock = (uint32_t)(minutes % DAY_MINUTES);
    if (date.year < 0) { /* the first two days of the year 0 */
        buf_printf(out, "-0001-W52");
        return;
    }
    check(period != MR_NO_PERIOD && year < 10000);
    uint8_t *to = memcpy(buf_extend(out, sizeof form - 1), form, sizeof form - 1);
    out->n -= sizeof form - 1 - lengths[period];
    store_pair(to, year / 100);
    store_pair(to + strlen("00"), year % 100);
    store_pair(to + strlen("0000-"), (uint32_t)date.month);
    store_pair(to + strlen("0000-00-"), (uint32_t)date.day);
    store_pair(to + strlen("0000-00-00T"), clock / 60);
    if (period == MR_MINUTE) store_pair(to + strlen("0000-00-00T00:"), clock % 60);
    if (period != MR_WEEK) return;
    to[strlen("0000-")] = 'W';
    store_pair(to + strlen("0000-W"), (uint32_t)((minutes / DAY_MINUTES - days_before(date.year, 1) - 1) / 7 + 1));
}

/* ---- packed times ---- */

#define PACKED_FIRST_YEAR 1000
enum { MONTH_AT = 5, DAY_AT = 8, HOUR_AT = 11, MINUTE_AT = 14, SECOND_AT = 17, FRACTION_AT = 20 };

#define LAYOUT(clock)                                                                                                  \
    {                                                                                                                  \
        "####-##-##" clock, sizeof "####-##-##" clock - 1                                                              \
    }
static const struct layout {
    char text[MR_PACKED_TIME_MAX - 1];
    uint8_t length;
} layouts[MR_TIME_LAYOUTS] = {LAYOUT(""),
                              LAYOUT(" ##:##:##"),
                              LAYOUT("T##:##:##"),
                              LAYOUT("T##:##:##Z"),
                              LAYOUT("T##:##:##+00:00"),
                              LAYOUT(" ##:##:##.###"),
                              LAYOUT("T##:##:##.###"),
                              LAYOUT("T##:##:##.###Z"),
                              LAYOUT(" ##:##:##.######"),
                              LAYOUT("T##:##:##.######"),
                              LAYOUT("T##:##:##.######Z"),
                              LAYOUT(" ##:##"),
                              LAYOUT("T##:##")};

int mr__time_pack(struct slice cell, int64_t *packed)
{
    const struct layout *l = layouts;
    while (l < layouts + MR_TIME_LAYOUTS && !mr__fits_layout(cell, slice_of(l->text, l->length))) l++;
    if (l == layouts + MR_TIME_LAYOUTS) return -1;
    int year = 100 * mr__two_digits(cell.p) + mr__two_digits(cell.p + 2), month = mr__two_digits(cell.p + MONTH_AT);
    int day = mr__two_digits(cell.p + DAY_AT), hour = cell.n > HOUR_AT ? mr__two_digits(cell.p + HOUR_AT) : 0;
    int minute = cell.n > MINUTE_AT ? mr__two_digits(cell.p + MINUTE_AT) : 0;
    int second = cell.n > SECOND_AT ? mr__two_digits(cell.p + SECOND_AT) : 0, fraction = 0;
    for (size_t at = FRACTION_AT; l->text[at] == '#'; at++) fraction = 10 * fraction + cell.p[at] - '0';
    if (year < PACKED_FIRST_YEAR || year > 2999 || month > 12 || hour > 23 || minute > 59 || second > 59) return -1;
    if (!month || !day || (day > 28 && mr__midnight(year, month, day) < 0)) return -1;
    int64_t days = ((year - PACKED_FIRST_YEAR) * 16 + month) * 32 + day;
    *packed = (((days * 32 + hour) * 64 + minute) * 64 + second) << 20 | fraction;
    return (int)(l - layouts);
}

size_t mr__time_unpack(unsigned layout, int64_t packed, uint8_t *to)
{
    check(layout < MR_TIME_LAYOUTS);
    const struct layout *l = &layouts[layout];
    uint64_t seconds = (uint64_t)packed >> 20, days = seconds / 64 / 64 / 32;
    uint32_t year = days / 32 / 16 % 2048 + PACKED_FIRST_YEAR, fraction = packed & ((1 << 20) - 1);
    memcpy(to, l->text, sizeof l->text);
    store_pair(to, year / 100);
    store_pair(to + 2, year % 100);
    store_pair(to + MONTH_AT, days / 32 % 16);
    store_pair(to + DAY_AT, days % 32);
    store_pair(to + HOUR_AT, seconds / 64 / 64 % 32);
    store_pair(to + MINUTE_AT, seconds / 64 % 64);
    store_pair(to + SECOND_AT, seconds % 64);
    for (size_t at = l->length; at-- > FRACTION_AT;) {
        if (to[at] != '#') continue;
        to[at] = (uint8_t)('0' + fraction % 10);
        fraction /= 10;
    }
    return l->length;
}
