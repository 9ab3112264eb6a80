/* zone.c - see zone.h. Any word may follow the time in a log, so one that has the shape of a zone counts as unclear
 * unless it is known to be something else. */
#include "mr/cells/zone.h"

#include <ctype.h>
#include <stdlib.h>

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

#define DAY_SECONDS (24L * 60 * 60)
#define KNOWN_DAYS  4096U

struct mr_zone {
    char *path;
    struct span {
        time_t from, to; /* in local time */
        long offset;
    } known[KNOWN_DAYS];
};

/* The C library would take any other file for UTC. */
struct mr_zone *mr__zone_open(struct slice name)
{
    struct mr_zone *zone = xcalloc(1, sizeof *zone);
    SCOPED_BUF file = {0};
    zone->path = str_printf(MR_ZONES "/%.*s", (int)name.n, name.p);
    bool is_zone = file_read(zone->path, MIB, &file) == 0 && mr__starts_with(buf_slice(&file), slice_str("TZif"));
    if (!is_zone) mr__zone_free(zone);
    return is_zone ? zone : NULL;
}

void mr__zone_free(struct mr_zone *zone)
{
    if (zone) free(zone->path);
    free(zone);
}

static long offset_at(time_t instant) { return localtime_r(&instant, &(struct tm){0})->tm_gmtoff; }

static void set_zone(const char *name)
{
    if (name)
        setenv("TZ", name, true);
    else
        unsetenv("TZ");
    tzset();
}

/* The C library knows only the zone of the process, which commands inherit. Switching it is slow, so an answer is kept
 * for its whole day unless the clocks change nearby. */
bool mr__zone_offset(struct mr_zone *zone, time_t local, long *offset)
{
    time_t midnight = local - (local % DAY_SECONDS + DAY_SECONDS) % DAY_SECONDS;
    struct span *known = &zone->known[(uint64_t)(midnight / DAY_SECONDS) % KNOWN_DAYS];
    if (local < known->from || local >= known->to) {
        const char *own = getenv("TZ");
        char *saved = own ? str_printf("%s", own) : NULL;
        set_zone(zone->path);
        long before = offset_at(midnight - DAY_SECONDS), after = offset_at(midnight + 2 * DAY_SECONDS);
        bool is_before = offset_at(local - before) == before, is_after = offset_at(local - after) == after;
        set_zone(saved);
        free(saved);
        if (before != after && is_before == is_after) return false;
        *known = before == after ? (struct span){midnight, midnight + DAY_SECONDS, before}
                                 : (struct span){local, local + 1, is_before ? before : after};
    }
    *offset = known->offset;
    return true;
}
