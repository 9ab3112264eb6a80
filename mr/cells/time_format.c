/* time_format.c - see time_format.h. strptime(3) accepts February 31, ignores weekdays, lets a number lack digits
 * anywhere, and is too slow for each row, as is strftime(3). */
#include "mr/cells/time_format.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "mr/util.h"

#define TEXT_MAX 256U /* of a time that spans several fields */
#define FLAGS    "EO_-^#0123456789"

/* What a conversion reads. A step of another kind matches text. */
enum part { YEAR, MONTH, DAY, HOUR, MINUTE, SECOND, SHORT_YEAR, CENTURY, YEAR_DAY, WEEKDAY, HALF_HOUR, HALF, OFFSET };
enum { PARTS = OFFSET + 1, FRACTION, SPACE, LITERAL };
#define HAS(part) (1U << (part))

struct conversion {
    uint8_t part, letter; /* The letter of a conversion, or the byte that a literal or a fraction starts with. */
    uint8_t digits;       /* 0: it is no number */
    uint16_t least, most;
};

struct step {
    struct conversion is;
    uint8_t width, pad, letter_case; /* for printing; `pad` may be '-' for none, and the case '^' or '#' */
    uint8_t shortens;                /* its bit in `shortened` of struct mr_time, or 0 */
};

static const struct conversion conversions[] = {
    {YEAR, 'Y', 4, 0, 9999},     {MONTH, 'm', 2, 1, 12},     {DAY, 'd', 2, 1, 31},       {DAY, 'e', 2, 1, 31},
    {HOUR, 'H', 2, 0, 23},       {HOUR, 'k', 2, 0, 23},      {MINUTE, 'M', 2, 0, 59},    {SECOND, 'S', 2, 0, 60},
    {SHORT_YEAR, 'y', 2, 0, 99}, {CENTURY, 'C', 2, 0, 99},   {YEAR_DAY, 'j', 3, 1, 366}, {WEEKDAY, 'u', 1, 1, 7},
    {WEEKDAY, 'w', 1, 0, 6},     {HALF_HOUR, 'I', 2, 1, 12}, {HALF_HOUR, 'l', 2, 1, 12}, {MONTH, 'b', 0, 0, 0},
    {MONTH, 'B', 0, 0, 0},       {MONTH, 'h', 0, 0, 0},      {WEEKDAY, 'a', 0, 0, 0},    {WEEKDAY, 'A', 0, 0, 0},
    {HALF, 'p', 0, 0, 0},        {HALF, 'P', 0, 0, 0},       {OFFSET, 'z', 0, 0, 0},     {LITERAL, '%', 0, 0, 0}};

struct mr_time_format {
    struct buf steps;
    uint8_t shortened; /* the bits that its steps have so far */
    unsigned parts;    /* HAS() of each */
    int year;          /* after the @; 0: none */
    struct mr_zone *zone;
    enum { EITHER, EARLIER, LATER } repeated;
    bool has_only_digits;  /* It prints each conversion with all its digits. */
    struct buf layout;     /* for mr__fits_layout(); it is empty unless the format has only numbers and a year */
    size_t at[SECOND + 1]; /* the place of each part there */
};

/* ---- the format ---- */

static const char *expansion_of(uint8_t letter)
{
    static const char *const all[] = {"F%Y-%m-%d", "D%m/%d/%y", "x%m/%d/%y",    "T%H:%M:%S",
                                      "X%H:%M:%S", "R%H:%M",    "r%I:%M:%S %p", "c%a %b %e %H:%M:%S %Y"};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        if ((uint8_t)all[i][0] == letter) return all[i] + 1;
    return NULL;
}

static void add_step(struct mr_time_format *f, struct step step)
{
    buf_append(&f->steps, &step, sizeof step);
    f->parts |= HAS(step.is.part);
}

/* The flags are those of strftime(3), but a year always has four digits. */
static void add_conversion(struct mr_time_format *f, struct step step, const char *flags)
{
    step.pad = !step.is.digits || strchr("ekl", step.is.letter) ? ' ' : '0';
    step.width = step.is.digits;
    f->has_only_digits &= step.pad == '0' && *flags == (char)step.is.letter;
    for (; step.is.part != YEAR && strchr("_-0^#", *flags); flags++)
        *(*flags == '^' || *flags == '#' ? &step.letter_case : &step.pad) = *flags == '_' ? ' ' : (uint8_t)*flags;
    uint64_t width = step.is.part == YEAR ? 0 : min_u64(strtoul(flags, NULL, 10), UINT8_MAX);
    if (step.pad == '-') step.width = 0;
    step.width = (uint8_t)max_u64(step.width, width);
    if (HAS(step.is.part) & (HAS(MONTH) | HAS(DAY) | HAS(HOUR) | HAS(HALF_HOUR)) && step.pad == '0')
        f->shortened |= step.shortens = MR_SPELLINGS / 2 >> __builtin_popcount(f->shortened);
    add_step(f, step);
}

/* Returns the letter of a conversion that cannot be read, or 0. */
static uint8_t add_steps(struct mr_time_format *f, const char *text)
{
    for (const char *end; *text; text = end) {
        end = text + 1;
        if (!(f->parts & HAS(FRACTION)) && strchr(".,:", *text) && strncmp(end, "%f", 2) == 0) {
            add_step(f, (struct step){.is.part = FRACTION, .is.letter = (uint8_t)*text});
            end += strlen("%f");
            continue;
        }
        if (*text != '%') {
            add_step(f,
                     (struct step){.is.part = isspace((uint8_t)*text) ? SPACE : LITERAL, .is.letter = (uint8_t)*text});
            continue;
        }
        end += strspn(end, FLAGS);
        uint8_t letter = (uint8_t)*end++;
        const struct conversion *known = conversions, *last = conversions + sizeof conversions / sizeof *conversions;
        while (known < last && known->letter != letter) known++;
        if (expansion_of(letter)) add_steps(f, expansion_of(letter));
        if (expansion_of(letter)) continue;
        if (known == last) return letter ? letter : '%';
        add_conversion(f, (struct step){.is = *known}, text + 1);
    }
    return 0;
}

static bool has_day(const struct mr_time_format *f) { return f->parts & (HAS(DAY) | HAS(YEAR_DAY)); }
static bool has_month(const struct mr_time_format *f) { return f->parts & (HAS(MONTH) | HAS(YEAR_DAY)); }
static bool has_year(const struct mr_time_format *f) { return f->year || f->parts & (HAS(YEAR) | HAS(SHORT_YEAR)); }
static bool has_clock(const struct mr_time_format *f) { return f->parts & (HAS(HOUR) | HAS(HALF_HOUR) | HAS(MINUTE)); }

static const char *check_parts(const struct mr_time_format *f, uint8_t unknown)
{
    if (unknown && strchr("ZUWVGg", unknown))
        return "a format without %Z or weeks; %z reads an offset, and a name stands for itself, as in %T "
               "ET@America/New_York";
    if (unknown || !(has_day(f) || has_month(f) || has_clock(f) || f->parts & (HAS(YEAR) | HAS(SHORT_YEAR))))
        return "%s alone, or a format of strptime(3) such as %d.%m.%Y or %T.%f, without %n and %t";
    if (!(f->parts & HAS(HALF_HOUR)) != !(f->parts & HAS(HALF)))
        return f->parts & HAS(HALF) ? "%I with %p, and not %H" : "%p with %I, or else %H";
    if (!has_year(f) && (has_day(f) || has_month(f)))
        return "a format with a year, or the year after it, as in %b %d %T@2024";
    if (f->parts & HAS(WEEKDAY) && !(has_day(f) && has_month(f))) return "a weekday only beside a whole date";
    if (f->repeated && !f->zone) return "@earlier and @later only with a zone";
    bool suits_zone = has_day(f) && has_clock(f) && !(f->parts & HAS(OFFSET));
    return f->zone && !suits_zone ? "a zone only after a format with a day and a time of day, and without %z" : NULL;
}

static void lay_out(struct mr_time_format *f)
{
    unsigned seen = 0;
    bool suits = f->has_only_digits && f->parts & HAS(YEAR);
    for (const struct step *s = (const struct step *)f->steps.p; suits && (uint8_t *)s < f->steps.p + f->steps.n; s++) {
        if (s->is.part <= SECOND) {
            suits = !(seen & HAS(s->is.part));
            seen |= HAS(s->is.part);
            f->at[s->is.part] = f->layout.n;
            memset(buf_extend(&f->layout, s->is.digits), '#', s->is.digits);
        } else {
            suits = s->is.part >= SPACE && isascii(s->is.letter) && s->is.letter != '#';
            put_u8(&f->layout, s->is.letter);
        }
    }
    if (!suits || f->layout.n < sizeof(uint64_t)) buf_clear(&f->layout);
}

const char *mr__time_format_new(struct slice text, struct mr_time_format **out)
{
    struct mr_time_format *f = *out = xcalloc(1, sizeof *f);
    for (const uint8_t *at; (at = memrchr(text.p, '@', text.n)); text.n = (size_t)(at - text.p)) {
        struct slice word = slice_after(text, (size_t)(at - text.p) + 1);
        int64_t year;
        if (!f->year && word.n == strlen("2024") && mr__number(word, &year) && year > 0)
            f->year = (int)year;
        else if (!f->repeated && (slice_eq(word, slice_str("earlier")) || slice_eq(word, slice_str("later"))))
            f->repeated = word.p[0] == 'e' ? EARLIER : LATER;
        else if (f->zone || !word.n || mr__find(word, '%') < word.n)
            break;
        else if (!(f->zone = mr__zone_find(word)))
            return "a year, or a zone in " MR_ZONES " such as Europe/Paris, after the @";
    }
    SCOPED_TEXT format = mr__str(text);
    f->has_only_digits = true;
    uint8_t unknown = add_steps(f, format);
    lay_out(f);
    return check_parts(f, unknown);
}

void mr__time_format_free(struct mr_time_format *f)
{
    if (!f) return;
    buf_free(&f->steps);
    buf_free(&f->layout);
    free(f);
}

bool mr__time_format_has(const struct mr_time_format *f, enum mr_period period)
{
    return period == MR_YEAR ? has_year(f) : period == MR_MONTH ? has_month(f) : has_day(f);
}

/* ---- a cell ---- */

struct reading {
    const uint8_t *start, *at, *end;
    int values[PARTS];
    unsigned seen; /* HAS() of those */
    int64_t ns;
    bool is_as_printed;
    uint8_t shortened; /* as in struct mr_time */
};

static inline bool at_digit(const struct reading *r) { return r->at < r->end && (uint8_t)(*r->at - '0') < 10; }

/* Programs also write a no-break space, above all before PM. */
static inline void skip_spaces(struct reading *r)
{
    for (size_t length = 1; length; r->at += length) {
        struct slice left = slice_of(r->at, (size_t)(r->end - r->at));
        if (!left.n || (left.p[0] > ' ' && isascii(left.p[0]))) return;
        length = isspace(left.p[0])                           ? 1
                 : mr__starts_with(left, slice_str("\u00a0")) ? strlen("\u00a0")
                 : mr__starts_with(left, slice_str("\u202f")) ? strlen("\u202f")
                                                              : 0;
        r->is_as_printed &= !length;
    }
}

/* The next three functions return a negative number if the cell has something else. */
static inline int read_number(struct reading *r, const struct step *step)
{
    skip_spaces(r);
    bool touches = r->at > r->start && isdigit(r->at[-1]);
    unsigned digits = 0;
    int value = 0;
    for (; digits < step->is.digits && at_digit(r); digits++) value = 10 * value + (*r->at++ - '0');
    if (digits < step->is.digits) r->is_as_printed = false;
    if (digits < step->is.digits) r->shortened |= step->shortens;
    if (digits < step->is.digits && (!digits || touches || step->is.part == YEAR)) return -1;
    return value < step->is.least || value > step->is.most ? -1 : step->is.part == WEEKDAY ? value % 7 : value;
}

static const char *const *names_of(enum part part)
{
    static const char *const halves[] = {"am", "pm", NULL};
    return part == MONTH ? mr__month_names : part == WEEKDAY ? mr__weekday_names : halves;
}

static int read_name(struct reading *r, enum part part)
{
    const char *const *names = names_of(part);
    for (int i = 0; names[i]; i++) {
        for (size_t length = strlen(names[i]), least = min_u64(length, 3); length;
             length = length > least ? least : 0) {
            if (length > (size_t)(r->end - r->at) || strncasecmp(names[i], (const char *)r->at, length) != 0) continue;
            r->at += length;
            return i + (part == MONTH);
        }
    }
    return -1;
}

/* It adds a day to the minutes of Z, +02, +0200 or +02:00. */
static int read_offset(struct reading *r)
{
    skip_spaces(r);
    uint8_t sign = r->at < r->end ? *r->at++ : 0;
    if (sign != '+' && sign != '-') return toupper(sign) == 'Z' ? MR_DAY_MINUTES : -1;
    const uint8_t *first = r->at;
    int hours = read_number(r, &(struct step){.is = {HOUR, 'H', 2, 0, 23}}), minutes = 0;
    if (hours < 0 || r->at != first + 2) return -1;
    if (r->end - r->at > 1 && *r->at == ':' && isdigit(r->at[1])) r->at++;
    first = r->at;
    if (at_digit(r) &&
        ((minutes = read_number(r, &(struct step){.is = {MINUTE, 'M', 2, 0, 59}})) < 0 || r->at != first + 2))
        return -1;
    return MR_DAY_MINUTES + (sign == '-' ? -1 : 1) * (60 * hours + minutes);
}

static inline bool take_step(struct reading *r, const struct step *step)
{
    if (step->is.part > PARTS) {
        bool is_there = r->at < r->end && *r->at == step->is.letter;
        if (step->is.part == FRACTION) {
            if (!is_there || r->end - r->at < 2 || !isdigit(r->at[1])) return true;
            r->at++;
            for (int64_t unit = NS_PER_S; at_digit(r);) r->ns += (*r->at++ - '0') * (unit /= 10);
            r->is_as_printed = false;
            return true;
        }
        r->at += is_there;
        r->is_as_printed &= is_there;
        if (step->is.part == SPACE) skip_spaces(r);
        return is_there || step->is.part == SPACE || (r->at < r->end && tolower(*r->at++) == tolower(step->is.letter));
    }
    int value = step->is.digits           ? read_number(r, step)
                : step->is.part == OFFSET ? read_offset(r)
                                          : read_name(r, step->is.part);
    if (value < 0 || (r->seen & HAS(step->is.part) && r->values[step->is.part] != value)) return false;
    r->values[step->is.part] = value;
    r->seen |= HAS(step->is.part);
    return true;
}

static bool agrees(const struct reading *r, enum part part, int value)
{
    return !(r->seen & HAS(part)) || r->values[part] == value;
}

/* Returns the minutes of the cell's own clock, or -1 if its parts contradict each other or the calendar. */
static inline int64_t minutes_of(const struct mr_time_format *f, const struct reading *r)
{
    const int *v = r->values, pivot = 69;
    int century = r->seen & HAS(CENTURY) ? v[CENTURY] : v[SHORT_YEAR] < pivot ? 20 : 19;
    int year = r->seen & HAS(YEAR) ? v[YEAR] : r->seen & HAS(SHORT_YEAR) ? 100 * century + v[SHORT_YEAR] : f->year;
    int hour = r->seen & HAS(HALF) ? v[HALF_HOUR] % 12 + 12 * v[HALF] : v[HOUR];
    if (!has_year(f)) year = 1970;
    int64_t midnight = r->seen & HAS(YEAR_DAY) ? mr__midnight(year, 1, 1) + (v[YEAR_DAY] - 1L) * MR_DAY_MINUTES
                                               : mr__midnight(year, v[MONTH], v[DAY]);
    if (midnight < 0) return -1;
    if (r->seen >= HAS(SHORT_YEAR)) {
        struct mr_date date = mr__date_of(midnight);
        if (date.year != year || !agrees(r, MONTH, date.month) || !agrees(r, DAY, date.day) || !agrees(r, HOUR, hour) ||
            !agrees(r, WEEKDAY, mr__weekday(midnight)) || !agrees(r, SHORT_YEAR, year % 100) ||
            !agrees(r, CENTURY, year / 100))
            return -1;
    }
    return midnight + 60L * hour + v[MINUTE];
}

static uint8_t *print_part(const struct step *step, int value, uint8_t shortened, uint8_t *to)
{
    const char *name = step->is.digits ? "" : names_of(step->is.part)[value - (step->is.part == MONTH)];
    size_t length = step->is.digits ? 1U + (value > 9) + (value > 99) + (value > 999) : strlen(name);
    bool is_small = step->is.letter == 'P' || (step->is.letter == 'p' && step->letter_case == '#');
    size_t capitals = is_small ? 0 : step->letter_case || step->is.part == HALF ? length : 1;
    if (!step->is.digits && islower(step->is.letter)) length = min_u64(length, strlen("May"));
    for (size_t i = length; i < step->width && !(shortened & step->shortens); i++) *to++ = step->pad == '0' ? '0' : ' ';
    for (size_t i = length; i-- > 0; value /= 10)
        to[i] = (uint8_t)(step->is.digits ? '0' + value % 10 : i < capitals ? name[i] - 'a' + 'A' : name[i]);
    return to + length;
}

/* It prints the time as UTC. */
static void print(const struct mr_time_format *f, const struct mr_time *time, uint8_t shortened, struct buf *out)
{
    struct mr_date date = mr__date_of(time->minutes);
    int clock = (int)(time->minutes % MR_DAY_MINUTES), hour = clock / 60;
    int values[PARTS] = {[YEAR] = date.year,
                         [MONTH] = date.month,
                         [DAY] = date.day,
                         [HOUR] = hour,
                         [MINUTE] = clock % 60,
                         [SECOND] = (int)(time->ns / (int64_t)NS_PER_S),
                         [SHORT_YEAR] = date.year % 100,
                         [CENTURY] = date.year / 100,
                         [WEEKDAY] = mr__weekday(time->minutes),
                         [HALF_HOUR] = (hour + 11) % 12 + 1,
                         [HALF] = hour / 12};
    if (f->parts & HAS(YEAR_DAY))
        values[YEAR_DAY] = (int)((time->minutes - mr__midnight(date.year, 1, 1)) / MR_DAY_MINUTES + 1);
    for (const struct step *s = (const struct step *)f->steps.p; (uint8_t *)s < f->steps.p + f->steps.n; s++) {
        if (out->cap - out->n <= UINT8_MAX) buf_reserve(out, UINT8_MAX + 1);
        if (s->is.part == FRACTION)
            mr__time_put_fraction(out, s->is.letter, time);
        else if (s->is.part > PARTS)
            out->p[out->n++] = s->is.letter;
        else if (s->is.part == OFFSET)
            put_bytes(out, slice_str("+0000"));
        else /* %u counts Sunday as 7. */
            out->n = (size_t)(print_part(s, values[s->is.part] < s->is.least ? s->is.most : values[s->is.part],
                                         shortened, out->p + out->n) -
                              out->p);
    }
}

/* Takes a time that was read without an offset for a local one, if the format has a zone. */
static enum mr_time_fault place(const struct mr_time_format *f, struct mr_time *time)
{
    int earlier, later;
    if (!f->zone || time->has_offset) return MR_TIME_VALID;
    if (!mr__zone_offsets(f->zone, time->minutes - MR_1970_MINUTES, &earlier, &later)) return MR_TIME_SKIPPED;
    time->repeats_after = f->repeated ? 0 : (uint16_t)(earlier - later);
    return mr__time_shift(time, f->repeated == LATER ? -later : -earlier) ? MR_TIME_VALID : MR_TIME_UNKNOWN;
}

/* In a log, the next field may change the hour that the format has read. */
static bool ends_well(const struct mr_time_format *f, struct reading r)
{
    if (r.at == r.end) return true;
    if (!isblank(*r.at)) return false;
    skip_spaces(&r);
    return !(f->parts & HAS(HOUR)) || read_name(&r, HALF) < 0 || (r.at < r.end && *r.at != ' ');
}

static __attribute__((noinline)) enum mr_time_fault read_steps(const struct mr_time_format *f, struct slice cell,
                                                               struct slice rest, struct mr_time *out,
                                                               struct buf *spelled)
{
    uint8_t joined[TEXT_MAX];
    struct slice text = cell;
    if (rest.n && cell.n < sizeof joined) {
        text = slice_of(joined, min_u64(cell.n + 1 + rest.n, sizeof joined));
        memcpy(joined, cell.p, cell.n);
        joined[cell.n] = ' ';
        memcpy(joined + cell.n + 1, rest.p, text.n - cell.n - 1);
    }
    struct reading r = {text.p, text.p, text.p + text.n, {[MONTH] = 1, [DAY] = 1}, .is_as_printed = f->has_only_digits};
    const struct step *step = (const struct step *)f->steps.p, *end = step + f->steps.n / sizeof *step;
    while (step < end && take_step(&r, step)) step++;
    size_t length = (size_t)(r.at - text.p);
    *out = (struct mr_time){.ns = r.ns + r.values[SECOND] * (int64_t)NS_PER_S, .is_date = !has_clock(f)};
    if (step < end || length < cell.n || !ends_well(f, r) || (out->minutes = minutes_of(f, &r)) < 0)
        return MR_TIME_UNKNOWN;
    out->taken = max_u64(length, cell.n + 1) - (cell.n + 1);
    out->has_offset = r.seen & HAS(OFFSET);
    out->shortened = r.shortened;
    if (out->has_offset && !mr__time_shift(out, MR_DAY_MINUTES - r.values[OFFSET])) return MR_TIME_UNKNOWN;
    if (spelled && r.is_as_printed) buf_append(spelled, text.p, length);
    if (spelled && !r.is_as_printed) print(f, out, 0, spelled);
    return place(f, out);
}

static inline int part_in(const struct mr_time_format *f, struct slice cell, enum part part, int otherwise)
{
    return f->parts & HAS(part) ? mr__two_digits(cell.p + f->at[part]) : otherwise;
}

/* Most cells have each number in its place, and need no steps. */
enum mr_time_fault mr__time_format_read(const struct mr_time_format *f, struct slice cell, struct slice rest,
                                        struct mr_time *out, struct buf *spelled)
{
    if (rest.n || !f->layout.n || !mr__fits_layout(cell, buf_slice(&f->layout)))
        return read_steps(f, cell, rest, out, spelled);
    int year = 100 * part_in(f, cell, YEAR, 0) + mr__two_digits(cell.p + f->at[YEAR] + 2);
    int month = part_in(f, cell, MONTH, 1), day = part_in(f, cell, DAY, 1), hour = part_in(f, cell, HOUR, 0);
    int minute = part_in(f, cell, MINUTE, 0), second = part_in(f, cell, SECOND, 0);
    bool is_in_range = month <= 12 && day <= 31 && hour <= 23 && minute <= 59 && second <= 60;
    int64_t midnight = is_in_range ? mr__midnight(year, month, day) : -1;
    *out = (struct mr_time){
        .minutes = midnight + 60L * hour + minute, .ns = second * (int64_t)NS_PER_S, .is_date = !has_clock(f)};
    if (midnight < 0) return MR_TIME_UNKNOWN;
    if (spelled) put_bytes(spelled, cell);
    return place(f, out);
}

int mr__time_format_offset(const struct mr_time_format *f, const struct mr_time *local)
{
    int earlier = 0, later = 0;
    if (f->zone) mr__zone_offsets(f->zone, local->minutes - MR_1970_MINUTES, &earlier, &later);
    return (f->repeated == LATER && later) || !earlier ? later : earlier;
}

/* ---- packed times ---- */

struct mr_time mr__time_format_instant(int64_t packed)
{
    int64_t seconds = packed / MR_SPELLINGS;
    return (struct mr_time){.minutes = seconds / 60, .ns = seconds % 60 * (int64_t)NS_PER_S};
}

void mr__time_format_unpack(const struct mr_time_format *f, int64_t packed, struct buf *out)
{
    struct mr_time time = mr__time_format_instant(packed);
    if (f->zone) time.minutes += mr__zone_offset(f->zone, time.minutes - MR_1970_MINUTES);
    print(f, &time, (uint8_t)(packed % MR_SPELLINGS), out);
}

bool mr__time_format_pack(const struct mr_time_format *f, struct slice cell, const struct mr_time *time,
                          int64_t *packed, struct buf *space)
{
    int64_t second = time->ns / (int64_t)NS_PER_S;
    *packed = (60 * time->minutes + second) * MR_SPELLINGS + time->shortened;
    if (time->repeats_after || time->taken || second == 60) return false;
    if (f->layout.n && mr__fits_layout(cell, buf_slice(&f->layout))) return true;
    buf_clear(space);
    mr__time_format_unpack(f, *packed, space);
    return slice_eq(buf_slice(space), cell);
}

/* ---- advice ---- */

/* Each _ stands for a space, so that a list has words. */
static bool take_word(const char **list, struct buf *out)
{
    if (!**list) return false;
    for (; **list && **list != ' '; ++*list) put_u8(out, **list == '_' ? ' ' : (uint8_t) * *list);
    *list += **list != 0;
    return true;
}

void mr__time_formats_of(struct slice first, struct slice second, struct buf *out)
{
    const char *days = "%d.%m.%Y %d.%m.%y %m/%d/%Y %d/%m/%Y %m/%d/%y %d/%m/%y %y/%m/%d %m-%d-%Y %d-%m-%Y %m-%d-%y "
                       "%d-%m-%y %y-%m-%d %F %Y/%m/%d %Y.%m.%d %b_%d_%Y %b_%d,_%Y %d_%b_%Y %d-%b-%Y %d-%b-%y "
                       "%a,_%d_%b_%Y %b_%Y %b-%Y %m/%Y %m.%Y %Y-%m %Y/%m";
    SCOPED_BUF text = {0};
    for (; take_word(&days, &text); buf_clear(&text)) {
        const char *clocks = " _%R _%T.%f _%I:%M_%p _%r _%T_%z ,_%R ,_%T ,_%I:%M_%p ,_%r";
        for (size_t length = text.n; take_word(&clocks, &text); text.n = length) {
            struct mr_time_format *f;
            struct mr_time time;
            bool fits = !mr__time_format_new(buf_slice(&text), &f) &&
                        !mr__time_format_read(f, first, (struct slice){0}, &time, NULL) &&
                        !mr__time_format_read(f, second, (struct slice){0}, &time, NULL);
            mr__time_format_free(f);
            if (fits) buf_printf(out, "%.*s%c", (int)text.n, text.p, 0);
        }
    }
}
