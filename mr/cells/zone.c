/* zone.c - see zone.h. Any word may follow the time in a log, so one that has the shape of a zone counts as unclear
 * unless it is known to be something else. */
#include "mr/cells/zone.h"

#include <ctype.h>
#include <stdlib.h>
#include <time.h>

#include "mr/util.h"

/* A name is missing here if the time zone database gives it several offsets or has dropped it, or if it is a word. */
static const struct {
    char name[sizeof "CEST"];
    int16_t minutes;
} zones[] = {{"Z", 0},      {"UTC", 0},     {"GMT", 0},     {"BST", 60},   {"CET", 60},   {"CEST", 120}, {"MEST", 120},
             {"EET", 120},  {"EEST", 180},  {"WAT", 60},    {"SAST", 120}, {"MSK", 180},  {"IDT", 180},  {"PKT", 300},
             {"WIB", 420},  {"WITA", 480},  {"HKT", 480},   {"AWST", 480}, {"JST", 540},  {"KST", 540},  {"ACST", 570},
             {"ACDT", 630}, {"AEST", 600},  {"AEDT", 660},  {"NZST", 720}, {"NZDT", 780}, {"NDT", -150}, {"NST", -210},
             {"ADT", -180}, {"EDT", -240},  {"EST", -300},  {"MDT", -360}, {"MST", -420}, {"PDT", -420}, {"HDT", -540},
             {"HST", -600}, {"AKDT", -480}, {"AKST", -540}, {"CHST", 600}};

/* Each word has a space on both sides. */
static const char other_zones[] =
    " ACWST AZOST CHADT CHAST CHOST CIDST CLST EASST HOVST IRKST KRAST NOVST OMSST ULAST VLAST YAKST YEKST MSD HAA HAC "
    "HAE HAEC HAP HAR HEC HNA HNC HNE HNEC HNP HNR EASTERN CENTRAL MOUNTAIN PACIFIC ATLANTIC CST CDT PST IST MEZ MESZ "
    "МСК ";
static const char regions[] =
    " AFRICA AMERICA ANTARCTICA ARCTIC ASIA ATLANTIC AUSTRALIA BRAZIL CANADA ETC EUROPE INDIAN MEXICO PACIFIC US ";
static const char words[] =
    " GET PUT POST SET CRIT TEST EXIT INIT HOST LIST SENT PORT ROOT BOOT WAIT QUIT OUT HIT NOT "
    "NET LAST FAST TEXT NEXT STAT EDIT SORT HALT HINT LOST REST RCPT MQTT JWT NAT SNAT DNAT RST "
    "EXT INT OPT CERT CHAT CART COST DIST PART UNIT AT IT XYZ ";

static bool is_among(const char *list, const char *name)
{
    size_t length = strlen(name);
    for (const char *at = list; (at = strstr(at + 1, name));)
        if (at[-1] == ' ' && at[length] == ' ') return true;
    return false;
}

int mr__zone_by_name(struct slice word)
{
    char name[sizeof "ANTARCTICA"] = "";
    size_t length = 0, capitals = 0;
    bool is_enclosed = word.n && (word.p[0] == '(' || word.p[0] == '[');
    word = slice_after(word, is_enclosed);
    for (; length < word.n && (isalpha(word.p[length]) || !isascii(word.p[length])); length++) {
        if (length + 1 == sizeof name) return MR_NO_ZONE;
        capitals += isupper(word.p[length]) != 0;
        name[length] = (char)toupper(word.p[length]);
    }
    if (length == 0) return MR_NO_ZONE;
    uint8_t after = length < word.n ? word.p[length] : 0;
    if (after == '/') return capitals && is_among(regions, name) ? MR_UNCLEAR_ZONE : MR_NO_ZONE;
    bool has_offset = length + 1 < word.n && isdigit(word.p[length + (after == '+' || after == '-')]);
    if (after && after != ')' && after != '.' && !has_offset) return MR_NO_ZONE;
    bool is_exact = (capitals == length || slice_eq(word, slice_str("ChST"))) && !has_offset;
    for (size_t i = 0; length < sizeof zones->name && i < sizeof zones / sizeof *zones; i++)
        if (memcmp(name, zones[i].name, sizeof zones->name) == 0)
            return is_exact || (!zones[i].minutes && !has_offset) ? zones[i].minutes : MR_UNCLEAR_ZONE;
    if (has_offset) return MR_NO_ZONE;
    if (length > 1 && length < sizeof zones->name && capitals == length && strchr("TZ", name[length - 1]))
        return is_among(words, name) ? MR_NO_ZONE : MR_UNCLEAR_ZONE;
    return is_among(other_zones, name) ? MR_UNCLEAR_ZONE : MR_NO_ZONE;
}

/* ---- the zones of the database ---- */

#define DAY_MINUTES (24L * 60)
#define SPAN_BITS   19U /* A span has the minutes of about a year. */
#define SPANS       16384U
#define FIRST_SPAN  4096 /* before that of 1970 */
#define CHANGES_MAX 15U

/* The offsets in one span, and on the days around it. */
struct span {
    size_t changes;
    int64_t ends[CHANGES_MAX + 1]; /* of each offset, in UTC */
    int offsets[CHANGES_MAX + 1];
};

struct mr_zone {
    struct mr_zone *next;
    char *path;
    struct span *spans[SPANS]; /* NULL until a time needs it */
};

/* The C library would take any other file for UTC. */
struct mr_zone *mr__zone_find(struct slice name)
{
    static struct mr_zone *known;
    struct mr_zone *zone = known;
    SCOPED_BUF file = {0};
    char *path = str_printf(MR_ZONES "/%.*s", (int)name.n, name.p);
    while (zone && strcmp(zone->path, path) != 0) zone = zone->next;
    if (zone || file_read(path, MIB, &file) < 0 || !mr__starts_with(buf_slice(&file), slice_str("TZif"))) {
        free(path);
        return zone;
    }
    zone = xcalloc(1, sizeof *zone);
    zone->path = path;
    zone->next = known;
    return known = zone;
}

static int offset_at(int64_t utc) { return (int)(localtime_r(&(time_t){60 * utc}, &(struct tm){0})->tm_gmtoff / 60); }

static void set_zone(const char *name)
{
    if (name)
        setenv("TZ", name, true);
    else
        unsetenv("TZ");
    tzset();
}

/* The C library knows only the zone of the process, which commands inherit. Switching it is slow, so one visit finds
 * all changes of a span. No zone has changed twice within a day. */
static struct span *read_span(const struct mr_zone *zone, int64_t start)
{
    struct span *s = xcalloc(1, sizeof *s);
    const char *own = getenv("TZ");
    SCOPED_TEXT saved = own ? str_printf("%s", own) : NULL;
    set_zone(zone->path);
    int64_t at = start - 2 * DAY_MINUTES, end = start + (1 << SPAN_BITS) + 2 * DAY_MINUTES;
    s->offsets[0] = offset_at(at);
    for (int64_t step = DAY_MINUTES; at < end && s->changes < CHANGES_MAX;) {
        if (offset_at(at + step) == s->offsets[s->changes]) {
            at += step;
        } else if (step > 1) {
            step /= 2;
        } else {
            s->ends[s->changes++] = ++at;
            s->offsets[s->changes] = offset_at(at);
            step = DAY_MINUTES;
        }
    }
    s->ends[s->changes] = INT64_MAX;
    set_zone(saved);
    return s;
}

static const struct span *span_of(struct mr_zone *zone, int64_t time)
{
    int64_t number = time >> SPAN_BITS;
    check(number >= -FIRST_SPAN && number + FIRST_SPAN < SPANS);
    struct span **s = &zone->spans[number + FIRST_SPAN];
    if (!*s) *s = read_span(zone, number * (1 << SPAN_BITS));
    return *s;
}

int mr__zone_offset(struct mr_zone *zone, int64_t utc)
{
    const struct span *s = span_of(zone, utc);
    size_t at = 0;
    for (size_t i = 0; i < s->changes; i++) at += utc >= s->ends[i];
    return s->offsets[at];
}

bool mr__zone_offsets(struct mr_zone *zone, int64_t local, int *earlier, int *later)
{
    const struct span *s = span_of(zone, local);
    size_t first = 0, last = 0; /* the first offset that has not ended, and the last that has begun */
    for (size_t i = 0; i < s->changes; i++) {
        first += local - s->offsets[i] >= s->ends[i];
        last += local - s->offsets[i + 1] >= s->ends[i];
    }
    *earlier = s->offsets[first];
    *later = s->offsets[last];
    return first <= last;
}
