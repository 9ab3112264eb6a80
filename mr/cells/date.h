/* date.h - reads the times in tables and logs, for --where, periods, min, max and sorting. A time without a zone is in
 * UTC. These are all the same time:
 *
 *   2024-05-31T06:15:00Z    2024/05/31 8:15 am CEST    [31/May/2024:08:15:00 +0200]    20240531T061500    1717136100000
 */
#ifndef QFS_MR_CELLS_DATE_H
#define QFS_MR_CELLS_DATE_H

#include "mr/cells/zone.h"

#define MR_DAY_MINUTES  (24 * 60)
#define MR_DAY_NS       ((__int128)24 * 60 * 60 * NS_PER_S)
#define MR_1970_MINUTES (865566L * 24 * 60) /* the `minutes` of its start */

struct mr_time {
    int64_t minutes;        /* in UTC, since a midnight before the year 0 */
    int64_t ns;             /* after that minute */
    size_t taken;           /* the bytes of `rest` that belong to the time */
    struct slice next;      /* the field after its time of day, if that is a number */
    uint16_t repeats_after; /* The clocks of its zone show it again after so many minutes; 0: they do not. */
    uint8_t unit;           /* 1 to 4 for seconds to nanoseconds since 1970, 5 for 20240531081500, and otherwise 0 */
    uint8_t shortened;      /* With a format, a bit for each of its month, day and hour that lacks a leading zero. */
    bool has_offset;        /* It is a count, or names its zone. */
    bool is_shifted;        /* It was written in another zone. */
    bool is_date;           /* It has no time of day. */
    bool next_is_zone;
};

enum mr_time_fault {
    MR_TIME_VALID,
    MR_TIME_UNKNOWN,       /* It has no form of a time. */
    MR_TIME_AMBIGUOUS,     /* a number such as 240531 */
    MR_TIME_DATE_OR_COUNT, /* a number such as 2024053108 */
    MR_TIME_BAD_CLOCK,     /* a date and then 25:00, or a zone that is cut off */
    MR_TIME_BAD_ZONE,      /* CST, which has several meanings, or -10, which may be another column */
    MR_TIME_CUT,           /* Its closing bracket is missing. */
    MR_TIME_NO_CLOCK,      /* for a caller that needs a time of day, if `is_date` is set */
    MR_TIME_NO_DAY,        /* for a period that the format of a type lacks */
    MR_TIME_SKIPPED,       /* The clocks of its zone never show it. */
    MR_TIME_REPEATED,      /* for a caller whose result depends on `repeats_after` */
};

/* Returns true if the cell is not damaged, but has several readings. --skip-bad must not drop its row. */
static inline bool mr__time_needs_format(enum mr_time_fault fault)
{
    return fault == MR_TIME_DATE_OR_COUNT || fault == MR_TIME_BAD_ZONE || fault == MR_TIME_REPEATED;
}

/* Reads the time that fills `cell`. It may continue in the first words of `rest`, which may be NULL. */
enum mr_time_fault mr__time_read(struct slice cell, const struct slice *rest, struct mr_time *out);

/* Returns true if the cell starts like 2024-05-31, and so is no number. */
static inline bool mr__has_date_marks(struct slice cell)
{
    return cell.n >= strlen("2024-05-31") && cell.p[4] == '-' && cell.p[7] == '-';
}

static inline __int128 mr__time_instant(const struct mr_time *t)
{
    return (__int128)t->minutes * 60 * NS_PER_S + t->ns;
}

/* Returns true if the cell has a digit for each # of a layout, and otherwise its bytes. The layout is ASCII, and at
 * least 8 bytes long. */
static inline bool mr__fits_layout(struct slice cell, struct slice layout)
{
    const uint64_t ones = 0x0101010101010101;
    uint64_t misfits = 0;
    if (cell.n != layout.n) return false;
    for (size_t next = 0; next < cell.n; next += sizeof ones) {
        size_t at = min_u64(next, cell.n - sizeof ones);
        uint64_t wanted = load_u64(layout.p + at), digits = ~((wanted ^ '#' * ones) + 0x7f * ones) >> 7 & ones;
        uint64_t above = load_u64(cell.p + at) ^ (wanted + ('0' - '#') * digits);
        misfits |= above | (above + 0x7f * ones - 9 * digits);
    }
    return !(misfits & 0x80 * ones);
}

static inline int mr__two_digits(const uint8_t *at) { return 10 * at[0] + at[1] - 11 * '0'; }

#define MR_TIME_LAYOUTS    13U
#define MR_PACKED_TIME_MAX 32U

/* Packs a valid time of a common ISO layout into 57 bits, which order the times of that layout. Returns the number of
 * the layout, or -1. */
int mr__time_pack(struct slice cell, int64_t *packed);
/* Writes that cell again, and returns its length. It may write MR_PACKED_TIME_MAX bytes. */
size_t mr__time_unpack(unsigned layout, int64_t packed, uint8_t *to);

/* Adds the time of day that fills `text` to a date. */
enum mr_time_fault mr__time_add_clock(struct slice text, struct mr_time *date);
/* Moves a time into another zone. Returns false if its year then has no four digits. */
bool mr__time_shift(struct mr_time *time, int minutes);
/* Appends the mark and the fraction of its second without trailing zeros, unless that is 0. */
void mr__time_put_fraction(struct buf *out, uint8_t mark, const struct mr_time *time);

struct mr_date {
    int year, month, day;
};

/* These count minutes as struct mr_time does. The first returns -1 if the month has no such day. */
int64_t mr__midnight(int year, int month, int day);
struct mr_date mr__date_of(int64_t minutes);
/* Sunday is 0. */
static inline int mr__weekday(int64_t minutes) { return (int)((minutes / MR_DAY_MINUTES + 2) % 7); }
/* Both end with NULL. */
extern const char *const mr__month_names[], *const mr__weekday_names[];

/* Reads a time of day or a duration for sorting, such as 9:55, 1:05 pm or 25:10:00.5. Returns 0 for other text, and
 * otherwise its shape. Only times of one shape have an order, because 59:30 may count minutes, and 1:05 may mean pm. */
uint32_t mr__clock_read(struct slice cell, struct slice rest, struct mr_time *out);

/* Reads any number as seconds since 1970. Other text is MR_TIME_UNKNOWN. */
enum mr_time_fault mr__seconds_read(struct slice cell, struct mr_time *out);

/* Returns true for text such as 12/31/2023, Apr 1 2000 or 9:55 CET, which may not have the order of its value. */
bool mr__looks_like_time(struct slice cell);

#define MR_REPEAT_ADVICE "add @earlier or @later after the zone of its --type to choose one"

/* Returns the cause of a fault, as a predicate for the cell, and its remedy. */
const char *mr__time_fault_text(enum mr_time_fault fault);

enum mr_period { MR_NO_PERIOD, MR_MINUTE, MR_HOUR, MR_DAY, MR_WEEK, MR_MONTH, MR_YEAR };

const char *mr__period_name(enum mr_period period);
/* Removes a prefix such as "hour:" from the name of a column, and then also a suffix such as "@Europe/Paris". `zone`
 * may be NULL, and otherwise gets that zone or NULL. */
enum mr_period mr__period_take(struct slice *name, struct mr_zone **zone);

/* Appends the period of these minutes as 2024-05-31T06:15, 2024-05-31T06:00, 2024-05-31, 2024-W22, 2024-05 or 2024. */
void mr__period_put(struct buf *out, enum mr_period period, int64_t minutes);

#endif
