/* types.c - see types.h. */
#include "mr/tables/types.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <time.h>

#include "mr/decimal.h"
#include "mr/tables/columns.h"
#include "mr/tables/key_text.h"
#include "mr/util.h"

#define TIME_BYTES_MAX 256U
#define TM_FIRST_YEAR  1900

const char *mr__type_next(struct slice *list, struct slice *name)
{
    if (list->n == 0) return NULL;
    const char *text = (const char *)list->p, *rest = text;
    *list = slice_after(*list, strlen(text) + 1);
    mr__take_name(&rest, "=", name);
    return text;
}

static bool has_conversion(const char *format, const char *letters)
{
    for (const char *at = format; (at = strchr(at, '%')); at += *at != 0) {
        at += 1 + strspn(at + 1, "EO_-^#0123456789");
        if (*at && strchr(letters, *at)) return true;
    }
    return false;
}

/* The parsers return what they expected, or NULL. strptime(3) reads %Z and the weeks, but ignores them. */
static const char *parse_format(struct mr_type *type, const char *text)
{
    const char *at = strrchr(text, '@');
    int64_t year = 0;
    bool has_year = at && strlen(at) == strlen("@2024") && mr__number(slice_str(at + 1), &year) && year > 0;
    type->format = mr__str(slice_of(text, has_year ? (size_t)(at - text) : strlen(text)));
    type->year = has_year ? (int)year : 1970;
    if (!has_conversion(type->format, "YyFDcxsmbBhdejHIklTRrXM")) return "a format of strptime(3), such as %d.%m.%Y";
    if (has_conversion(type->format, "ZUWVGg"))
        return "a format without %Z or weeks; %z reads an offset, and a name such as UTC can stand for itself";
    if (has_conversion(type->format, "Il") && !has_conversion(type->format, "pP")) return "%p with %I, or else %H";
    if (has_conversion(type->format, "pP") && !has_conversion(type->format, "Il")) return "%I with %p, and not %H";
    if (!has_year && has_conversion(type->format, "mbBhdej") && !has_conversion(type->format, "YyFDcxs"))
        return "a format with a year, or the year after it, as in %b %d %T@2024";
    return NULL;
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
    return has_format ? parse_format(type, text + strlen("time:")) : NULL;
}

static int parse_all(struct mr_types *t, const struct format *f, struct buf *why)
{
    struct slice list = buf_slice(&mr__rules(f)->types), name;
    *t = (struct mr_types){0};
    for (const char *text; (text = mr__type_next(&list, &name));) {
        t->v = xrealloc(t->v, (t->n + 1) * sizeof *t->v);
        const char *expected = parse(&t->v[t->n++], text);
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

int mr__types_open(struct mr_types *t, const struct format *f, struct slice header, const char *path, struct buf *why)
{
    struct slice list = buf_slice(&mr__rules(f)->types), name;
    int rc = parse_all(t, f, why);
    for (size_t i = 0; rc == 0 && mr__type_next(&list, &name); i++) {
        struct selection selection;
        char *text = mr__str(name);
        rc = mr__selection_open("--type", &selection, mr__input_dialect(f), text, header, path, why);
        if (rc == 0) t->v[i].column = selection.columns[0];
        mr__selection_free(&selection);
        free(text);
    }
    return rc;
}

void mr__types_free(struct mr_types *t)
{
    for (size_t i = 0; i < t->n; i++) free(t->v[i].format);
    free(t->v);
    *t = (struct mr_types){0};
}

const struct mr_type *mr__type_of(const struct mr_types *t, uint32_t column)
{
    for (size_t i = t->n; i-- > 0;)
        if (t->v[i].column == column) return &t->v[i];
    return NULL;
}

/* ---- cells ---- */

/* strptime(3) takes 1/2/24 for the year 24, and 240531 for March 1, 2405. */
static bool lacks_digits(const char *format, const char *text, const struct tm *tm)
{
    char digits[TIME_BYTES_MAX];
    int year = tm->tm_year + TM_FIRST_YEAR;
    if (year < 1000) {
        snprintf(digits, sizeof digits, "%04d", year);
        if (has_conversion(format, "YF") && !strstr(text, digits)) return true;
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

/* strptime(3) accepts February 31, so date.h reads its result again. */
static enum mr_time_fault read_formatted(const struct mr_type *type, struct mr_typed *cell, struct mr_time *out)
{
    char text[TIME_BYTES_MAX];
    struct slice own = text_trim(cell->text), rest = cell->rest.n ? cell->rest : slice_str("");
    struct tm tm = {.tm_year = type->year - TM_FIRST_YEAR, .tm_mday = 1};
    snprintf(text, sizeof text, "%.*s %.*s", (int)own.n, own.p, (int)min_u64(rest.n, sizeof text), rest.p);
    const char *end = strptime(text, type->format, &tm);
    if (!end || (size_t)(end - text) < own.n || (end - text > 0 && *end && !isblank((unsigned char)*end)))
        return MR_TIME_UNKNOWN;
    if (lacks_digits(type->format, text, &tm)) return MR_TIME_UNKNOWN;
    if (starts_with_half_of_day(end) && has_conversion(type->format, "HkTRX")) return MR_TIME_UNKNOWN;
    cell->taken = max_u64((size_t)(end - text), own.n + 1) - (own.n + 1);
    snprintf(text, sizeof text, "%04d-%02d-%02dT%02d:%02d:%02d", tm.tm_year + TM_FIRST_YEAR, tm.tm_mon + 1, tm.tm_mday,
             tm.tm_hour, tm.tm_min, tm.tm_sec);
    bool is_edge = tm.tm_gmtoff && (tm.tm_year + TM_FIRST_YEAR == 0 || tm.tm_year + TM_FIRST_YEAR == 9999);
    if (is_edge || mr__time_read(slice_str(text), NULL, out)) return MR_TIME_UNKNOWN;
    out->minutes -= tm.tm_gmtoff / 60;
    out->is_shifted = tm.tm_gmtoff != 0;
    out->is_date = !has_conversion(type->format, "HIklTRrXcs");
    return MR_TIME_VALID;
}

bool mr__type_has_period(const struct mr_type *type, enum mr_period period)
{
    return !type->format || has_conversion(type->format, period == MR_MONTH ? "FDcxsjmbBh" : "FDcxsjde");
}

enum mr_time_fault mr__type_time(const struct mr_type *type, struct mr_typed *cell, struct mr_time *out)
{
    *out = (struct mr_time){0};
    if (type->kind != MR_KIND_TIME) return MR_TIME_UNKNOWN;
    if (type->format) return read_formatted(type, cell, out);
    enum mr_time_fault fault = mr__time_read(cell->text, cell->rest.p ? &cell->rest : NULL, out);
    cell->taken = out->taken;
    return fault;
}

bool mr__type_key(const struct mr_type *type, struct mr_typed *cell, struct buf *out)
{
    struct slice text = text_trim(cell->text);
    struct decimal number;
    struct mr_time time;
    if (text.n == 0 || type->kind == MR_KIND_TEXT) {
        struct buf space = {0};
        mr__collate_text(out, mr__composed(text, &space), cell->is_reversed);
        buf_free(&space);
    } else if (type->kind == MR_KIND_NUMBER) {
        if (!mr__decimal_parse(text, &number)) return false;
        mr__collate_number(out, &number, cell->is_reversed);
    } else {
        if (mr__type_time(type, cell, &time)) return false;
        mr__collate_time(out, &time, cell->is_reversed);
    }
    return true;
}

void mr__type_complain(const struct mr_type *type, struct slice cell, struct buf *why)
{
    buf_printf(why, "'%s' does not fit --type '%s'", text_show(cell).text, text_show(slice_str(type->text)).text);
}
