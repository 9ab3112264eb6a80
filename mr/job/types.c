/* types.c - see types.h. */
#include "mr/job/types.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <time.h>

#include "mr/decimal.h"
#include "mr/job/key_text.h"
#include "mr/job/query.h"
#include "mr/cells/zone.h"
#include "mr/util.h"

#define TIME_BYTES_MAX 256U
#define TM_FIRST_YEAR  1900
#define LAST_YEAR      9999

/* strptime(3) has no %f, so that is left out with the mark before it. */
struct mr_time_format {
    char *whole, *head; /* `head` is the part before the mark */
    char mark;          /* 0: it has no fraction */
    int year;           /* if it has none */
    struct mr_zone *zone;
    bool has_month, has_day, has_clock, has_24_hours;
};

const char *mr__type_next(struct slice *list, struct slice *name)
{
    if (list->n == 0) return NULL;
    const char *text = (const char *)list->p, *rest = text;
    *list = slice_after(*list, strlen(text) + 1);
    mr__take_name(&rest, "=", name);
    return text;
}

/* Returns the first conversion with one of these letters, or NULL. */
static const char *find_conversion(const char *format, const char *letters)
{
    for (const char *at = format, *letter; (at = strchr(at, '%')); at = letter + (*letter != 0)) {
        letter = at + 1 + strspn(at + 1, "EO_-^#0123456789");
        if (*letter && strchr(letters, *letter)) return at;
    }
    return NULL;
}

/* Returns the format for the C library, whose strftime(3) would print the year 0001 as 1. */
static char *library_format(struct slice text)
{
    char *format = mr__str(text);
    for (const char *at; (at = strstr(format, "%Y")) && (at == format || at[-1] != '%');) {
        char *padded = str_printf("%.*s%%04Y%s", (int)(at - format), format, at + strlen("%Y"));
        free(format);
        format = padded;
    }
    return format;
}

/* The parsers return what they expected, or NULL. strptime(3) reads %Z and the weeks, but ignores them. */
static const char *check_format(const struct mr_time_format *f, bool has_year)
{
    const char *text = f->whole;
    if (!find_conversion(text, "YyFDcxmbBhdejHIklTRrXM") || find_conversion(text, "sntf"))
        return "%s alone, or a format of strptime(3) such as %d.%m.%Y or %T.%f, without %n and %t";
    if (find_conversion(text, "ZUWVGg"))
        return "a format without %Z or weeks; %z reads an offset, and a name stands for itself, as in %T "
               "ET@America/New_York";
    if (find_conversion(text, "Il") && !find_conversion(text, "pP")) return "%p with %I, or else %H";
    if (find_conversion(text, "pP") && !find_conversion(text, "Il")) return "%I with %p, and not %H";
    if (!has_year && find_conversion(text, "mbBhdej") && !find_conversion(text, "YyFDcx"))
        return "a format with a year, or the year after it, as in %b %d %T@2024";
    bool suits_zone = f->has_day && f->has_clock && !find_conversion(text, "z");
    return f->zone && !suits_zone ? "a zone only after a format with a day and a time of day, and without %z" : NULL;
}

static const char *parse_format(struct mr_time_format *f, struct slice text)
{
    int64_t year = 0;
    for (const uint8_t *at; (at = memrchr(text.p, '@', text.n)); text.n = (size_t)(at - text.p)) {
        struct slice word = slice_after(text, (size_t)(at - text.p) + 1);
        if (!year && word.n == strlen("2024") && mr__number(word, &year) && year > 0) continue;
        if (f->zone || !word.n || mr__find(word, '%') < word.n) break;
        if (!(f->zone = mr__zone_open(word)))
            return "a year, or a zone in " MR_ZONES " such as Europe/Paris, after the @";
    }
    char *format = library_format(text);
    const char *fraction = find_conversion(format, "f");
    if (fraction && fraction > format && fraction[1] == 'f' && strchr(".,:", fraction[-1])) f->mark = fraction[-1];
    f->head = mr__str(slice_of(format, f->mark ? (size_t)(fraction - 1 - format) : strlen(format)));
    f->whole = str_printf("%s%s", f->head, f->mark ? fraction + strlen("%f") : "");
    free(format);
    f->year = year > 0 ? (int)year : 1970;
    f->has_month = find_conversion(f->whole, "FDcxjmbBh");
    f->has_day = find_conversion(f->whole, "FDcxjde");
    f->has_clock = find_conversion(f->whole, "HIklTRrXcM");
    f->has_24_hours = find_conversion(f->whole, "HkTRX");
    return check_format(f, year > 0);
}

static const char *parse(struct mr_type *type, const char *text)
{
    struct slice name;
    *type = (struct mr_type){.text = text};
    bool has_name = mr__take_name(&text, "=", &name) && name.n && mr__fields_count(MR_COMMAS, name) == 1;
    bool has_format = mr__starts_with(slice_str(text), slice_str("time:"));
    int kind = has_format ? MR_KIND_TIME : text_word_position("text number time", text);
    if (!has_name || kind < 0) return "COLUMN=text, COLUMN=number, COLUMN=time or COLUMN=time:FORMAT";
    type->kind = (enum mr_kind)kind;
    type->counts_seconds = strcmp(text, "time:%s") == 0;
    if (!has_format || type->counts_seconds) return NULL;
    type->format = xcalloc(1, sizeof *type->format);
    return parse_format(type->format, slice_str(text + strlen("time:")));
}

static int parse_all(struct mr_types *t, const struct format *f, struct buf *why)
{
    struct slice list = buf_slice(&mr__rules(f)->types), name;
    *t = (struct mr_types){0};
    for (const char *text; (text = mr__type_next(&list, &name));) {
        t->v = xrealloc(t->v, (t->n + 1) * sizeof *t->v);
        const char *expected = parse(&t->v[t->n++], text);
        if (t->n > MR_QUERY_ITEMS_MAX) expected = "fewer types";
        if (!expected) continue;
        buf_printf(why, "invalid --type '%s': expected %s", text_show(slice_str(text)).text, expected);
        return -EINVAL;
    }
    return 0;
}

int mr__types_check(const struct format *f, struct buf *why)
{
    struct mr_types unused;
    int rc = parse_all(&unused, f, why);
    mr__types_free(&unused);
    return rc;
}

static struct slice name_of(const struct mr_type *type)
{
    struct slice name;
    mr__take_name(&(const char *){type->text}, "=", &name);
    return name;
}

static int refuse_name(const struct mr_type *type, struct slice header, struct buf *why)
{
    buf_printf(why, "--type '%s' names no column", text_show(slice_str(type->text)).text);
    if (header.n) buf_printf(why, " of the header '%s'", text_show(header).text);
    return -EINVAL;
}

int mr__types_open(struct mr_types *t, const struct format *f, struct dialect d, struct slice header, struct buf *why)
{
    int rc = parse_all(t, f, why);
    if (mr__rules(f)->types_pairs) header = (struct slice){0};
    for (size_t i = 0; i < t->n; i++) {
        struct mr_type *type = &t->v[i];
        type->column = mr__find_column(name_of(type), d, header);
        if (!type->column && rc == 0) rc = refuse_name(type, header, why);
    }
    return rc;
}

/* Finds the column of a type in each table of a join, or 0. */
static void find_in_join(const struct mr_type *type, const struct mr_join *join, const struct selection *other_keys,
                         uint32_t columns[MR_JOIN_SIDES])
{
    uint32_t width = join->tables[MR_JOIN_INPUT].width;
    int64_t number;
    for (int side = 0; side < MR_JOIN_SIDES; side++)
        columns[side] = mr__find_column(name_of(type), other_keys->dialect, buf_slice(&join->tables[side].header));
    if (!mr__number(name_of(type), &number) || columns[0] != number || columns[1] != number) return;
    bool is_other = number > width && number - width <= join->tables[MR_JOIN_OTHER].printed;
    columns[MR_JOIN_INPUT] = number <= width ? (uint32_t)number : 0;
    columns[MR_JOIN_OTHER] = is_other ? mr__selection_skip(other_keys, (uint32_t)number - width) : 0;
}

int mr__types_of_join(struct mr_types *t, const struct format *f, enum mr_join_side side, struct buf *why)
{
    const struct mr_join *join = &f->table.join;
    struct selection keys[MR_JOIN_SIDES] = {0};
    int rc = parse_all(t, f, why);
    if (!t->n || !join->tables[MR_JOIN_INPUT].width || !join->tables[MR_JOIN_OTHER].width) return rc;
    uint32_t *partners = xcalloc(t->n, sizeof *partners);
    for (int i = 0; rc == 0 && i < MR_JOIN_SIDES; i++)
        rc = mr__selection_open("--on", &keys[i], (struct dialect){.separator = '\t', .csv = join->quotes},
                                join->tables[i].keys, buf_slice(&join->tables[i].header), NULL, why);
    for (size_t i = 0; rc == 0 && i < t->n; i++) {
        uint32_t columns[MR_JOIN_SIDES];
        find_in_join(&t->v[i], join, &keys[MR_JOIN_OTHER], columns);
        if (!columns[side] && !columns[!side]) rc = refuse_name(&t->v[i], (struct slice){0}, why);
        t->v[i].column = columns[side];
        for (size_t k = 0; k < keys->count; k++)
            if (keys[!side].columns[k] == columns[!side]) partners[i] = keys[side].columns[k];
    }
    for (size_t i = t->n; i-- > 0;)
        if (!t->v[i].column && partners[i] && !mr__type_of(t, partners[i])) t->v[i].column = partners[i];
    for (int i = 0; i < MR_JOIN_SIDES; i++) mr__selection_free(&keys[i]);
    free(partners);
    return rc;
}

void mr__types_free(struct mr_types *t)
{
    for (size_t i = 0; i < t->n; i++) {
        struct mr_time_format *f = t->v[i].format;
        if (!f) continue;
        mr__zone_free(f->zone);
        free(f->whole);
        free(f->head);
        free(f);
    }
    free(t->v);
    *t = (struct mr_types){0};
}

const struct mr_type *mr__type_of(const struct mr_types *t, uint32_t column)
{
    for (size_t i = t->n; i-- > 0;)
        if (t->v[i].column == column) return &t->v[i];
    return NULL;
}

/* The planner has checked the names, of which the joined rows may lack one. An input without a header has no rows. */
struct mr_field_types *mr__field_types_new(const struct format *f)
{
    struct mr_field_types *t = xcalloc(1, sizeof *t);
    struct slice header = buf_slice(f->input == MR_IN_JSONL ? &f->table.query->paths : &f->table.header);
    SCOPED_BUF unused = {0};
    struct dialect d = mr__input_dialect(f);
    if (mr__joins(f)) d = (struct dialect){.separator = '\t', .csv = f->table.join.quotes};
    mr__types_open(&t->types, f, d, header, &unused);
    if (f->table.columns && mr__selection_of_job(f, &t->columns, d, header, "", &unused) < 0) mr__types_free(&t->types);
    return t;
}

void mr__field_types_free(struct mr_field_types *t)
{
    if (!t) return;
    mr__types_free(&t->types);
    mr__selection_free(&t->columns);
    free(t);
}

const struct mr_type *mr__type_of_field(const struct mr_types *t, const struct selection *s, uint32_t field)
{
    if (!s->count) return mr__type_of(t, field);
    return field > s->count || (s->periods && s->periods[field - 1].period) ? NULL
                                                                            : mr__type_of(t, s->columns[field - 1]);
}

/* ---- reading a time ---- */

/* strptime(3) takes 1/2/24 for the year 24, and 240531 for March 1, 2405. */
static bool lacks_digits(const char *format, const char *text, const struct tm *tm)
{
    char digits[TIME_BYTES_MAX];
    int year = tm->tm_year + TM_FIRST_YEAR;
    if (year < 1000) {
        snprintf(digits, sizeof digits, "%04d", year);
        if (find_conversion(format, "YF") && !strstr(text, digits)) return true;
    }
    const struct {
        const char *format;
        int first, second;
    } pairs[] = {{"%m%d", tm->tm_mon + 1, tm->tm_mday},
                 {"%d%m", tm->tm_mday, tm->tm_mon + 1},
                 {"%H%M", tm->tm_hour, tm->tm_min}};
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        if (!strstr(format, pairs[i].format)) continue;
        snprintf(digits, sizeof digits, "%02d%02d", pairs[i].first, pairs[i].second);
        if (!strstr(text, digits)) return true;
    }
    return false;
}

/* In a log, the next field may change the hour that the format has read. */
static bool starts_with_half_of_day(const char *text)
{
    text += strspn(text, " \t");
    return (strncasecmp(text, "am", 2) == 0 || strncasecmp(text, "pm", 2) == 0) && (!text[2] || text[2] == ' ');
}

/* Cuts the fraction of a second out of the text, and returns how many bytes it had. */
static size_t take_fraction(const struct mr_time_format *f, char *text, int64_t *ns)
{
    char *mark = f->mark ? strptime(text, f->head, &(struct tm){0}) : NULL;
    if (!mark || *mark != f->mark || !isdigit((unsigned char)mark[1])) return 0;
    char *end = mark + 1;
    for (int64_t unit = NS_PER_S; isdigit((unsigned char)*end); end++) *ns += (*end - '0') * (unit /= 10);
    memmove(mark, end, strlen(end) + 1);
    return (size_t)(end - mark);
}

/* `tm` becomes the time as it is printed, which is in UTC if the cell has an offset. */
static enum mr_time_fault read_formatted(const struct mr_time_format *f, struct slice own, struct slice rest,
                                         struct tm *tm, struct mr_time *out)
{
    char text[TIME_BYTES_MAX];
    *tm = (struct tm){.tm_year = f->year - TM_FIRST_YEAR, .tm_mday = 1};
    snprintf(text, sizeof text, "%.*s %.*s", (int)own.n, own.p, (int)min_u64(rest.n, sizeof text), rest.p);
    size_t length = take_fraction(f, text, &out->ns);
    const char *end = strptime(text, f->whole, tm);
    if (!end || (length += (size_t)(end - text)) < own.n || (*end && !isblank((unsigned char)*end)))
        return MR_TIME_UNKNOWN;
    if (lacks_digits(f->whole, text, tm) || (f->has_24_hours && starts_with_half_of_day(end))) return MR_TIME_UNKNOWN;
    out->taken = max_u64(length, own.n + 1) - (own.n + 1);

    int second = tm->tm_sec, day = tm->tm_mday, year = tm->tm_year + TM_FIRST_YEAR;
    long offset = tm->tm_gmtoff;
    tm->tm_sec = 0; /* It may be a leap second. */
    time_t local = timegm(tm);
    if (tm->tm_mday != day || second > 60) return MR_TIME_UNKNOWN; /* strptime(3) accepts February 31. */
    if (offset) gmtime_r(&(time_t){local - offset}, tm);
    if (f->zone && !mr__zone_offset(f->zone, local, &offset)) return MR_TIME_CLOCK_CHANGE;
    if (offset && (year == 0 || year == LAST_YEAR)) return MR_TIME_UNKNOWN;
    tm->tm_sec = second;
    out->minutes = MR_1970_MINUTES + local / 60 - offset / 60;
    out->ns += second * (int64_t)NS_PER_S;
    out->is_shifted = offset != 0;
    out->is_date = !f->has_clock;
    return MR_TIME_VALID;
}

bool mr__type_has_period(const struct mr_type *type, enum mr_period period)
{
    return !type->format || (period == MR_MONTH ? type->format->has_month : type->format->has_day);
}

static enum mr_time_fault read_time(const struct mr_type *type, struct slice text, struct slice rest, struct tm *tm,
                                    struct mr_time *out)
{
    *out = (struct mr_time){0};
    if (type->kind != MR_KIND_TIME) return MR_TIME_UNKNOWN;
    if (type->format) return read_formatted(type->format, text, rest.n ? rest : slice_str(""), tm, out);
    enum mr_time_fault fault = type->counts_seconds ? mr__seconds_read(text, out) : MR_TIME_UNKNOWN;
    return fault == MR_TIME_UNKNOWN ? mr__time_read(text, rest.p ? &rest : NULL, out) : fault;
}

enum mr_time_fault mr__type_time(const struct mr_type *type, struct slice text, struct slice rest, struct mr_time *out)
{
    return read_time(type, text_trim(text), rest, &(struct tm){0}, out);
}

/* ---- keys ---- */

/* The text must end with a fraction. Its mark goes with the last digit. */
static void drop_zeros(struct buf *text)
{
    while (text->p[text->n - 1] == '0') text->n--;
    text->n -= !isdigit(text->p[text->n - 1]);
}

static void spell_number(struct slice text, const struct decimal *number, struct buf *out)
{
    char space[MR_FIXED_TEXT_MAX];
    struct mr_term term;
    size_t start = out->n;
    if (mr__term_parse(text, &term)) {
        put_bytes(out, mr__fixed_print(&(struct fixed_sum){.units = term.units, .scale = term.scale}, space));
    } else {
        struct decimal_sum sum;
        mr__sum_init(&sum);
        mr__sum_add(&sum, number);
        mr__sum_print(&sum, out);
        mr__sum_free(&sum);
    }
    if (memchr(out->p + start, '.', out->n - start)) drop_zeros(out);
}

static void put_fraction(char mark, const struct mr_time *time, struct buf *out)
{
    if (time->ns % (int64_t)NS_PER_S == 0) return;
    buf_printf(out, "%c%09d", mark, (int)(time->ns % (int64_t)NS_PER_S));
    drop_zeros(out);
}

static void spell_time(const struct mr_time_format *f, const struct tm *tm, const struct mr_time *time, struct buf *out)
{
    char text[2 * TIME_BYTES_MAX];
    if (f) {
        buf_append(out, text, strftime(text, sizeof text, f->head, tm));
        put_fraction(f->mark, time, out);
        buf_append(out, text, strftime(text, sizeof text, f->whole + strlen(f->head), tm));
    } else if (mr__time_instant(time) % MR_DAY_NS == 0) {
        mr__period_put(out, MR_DAY, time);
    } else {
        mr__period_put(out, MR_MINUTE, time);
        buf_printf(out, ":%02d", (int)(time->ns / (int64_t)NS_PER_S));
        put_fraction('.', time, out);
        put_u8(out, 'Z');
    }
}

bool mr__type_key(const struct mr_type *type, struct mr_typed *cell, struct buf *out)
{
    struct slice text = text_trim(cell->text);
    struct decimal number;
    struct tm tm;
    if (text.n == 0 || type->kind == MR_KIND_TEXT) {
        struct buf space = {0};
        if (!cell->spelling) mr__collate_text(out, mr__composed(text, &space), cell->is_reversed);
        buf_free(&space);
    } else if (type->kind == MR_KIND_NUMBER) {
        if (!mr__decimal_parse(text, &number)) return false;
        if (cell->spelling)
            spell_number(text, &number, out);
        else
            mr__collate_number(out, &number, cell->is_reversed);
    } else {
        if ((cell->fault = read_time(type, text, cell->rest, &tm, &cell->time))) return false;
        if (cell->spelling)
            spell_time(cell->spelling == MR_SPELL_GROUP ? type->format : NULL, &tm, &cell->time, out);
        else
            mr__collate_time(out, &cell->time, cell->is_reversed);
    }
    return true;
}

void mr__type_complain(const struct mr_type *type, const struct mr_typed *cell, struct buf *why)
{
    buf_printf(why, "'%s' ", text_show(cell->text).text);
    if (cell->fault == MR_TIME_CLOCK_CHANGE)
        buf_printf(why, "%s", mr__time_fault_text(cell->fault));
    else
        buf_printf(why, "does not fit --type '%s'", text_show(slice_str(type->text)).text);
}
