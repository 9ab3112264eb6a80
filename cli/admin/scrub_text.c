/* scrub_text.c - parses scrub settings and prints scrub results. */
#include "cli/admin/scrub.h"

#include <inttypes.h>
#include <time.h>

#define MS_PER_S        1000u
#define INTERVAL_MAX_MS (UINT64_C(3650) * 24 * 3600 * MS_PER_S)

int scrub_parse_rate(const char *command, const char *text, uint64_t *bytes_per_s)
{
    if (parse_bytes(text, bytes_per_s) && *bytes_per_s >= MIB) return EXIT_OK;
    return usage_error(command, "'%s' is not a valid scrub rate; give the bytes per second, at least 1M", text);
}

int scrub_parse_interval(const char *command, const char *text, uint64_t *seconds)
{
    uint64_t ms;
    if (strcmp(text, "off") == 0)
        *seconds = NODE_SCRUB_OFF;
    else if (parse_ms(text, &ms) && ms >= MS_PER_S && ms <= INTERVAL_MAX_MS)
        *seconds = ms / MS_PER_S;
    else
        return usage_error(command, "'%s' is not a valid scrub interval; give a time from 1s to 3650d, or off", text);
    return EXIT_OK;
}

void scrub_print_result(const struct node_facts *n)
{
    printf("checked %.1f MiB in %" PRIu64 " s, %" PRIu64 " repaired, %" PRIu64 " not repaired",
           (double)facts_number(n, "scrub_last_bytes") / MIB, facts_number(n, "scrub_last_seconds"),
           facts_number(n, "scrub_last_repaired"), facts_number(n, "scrub_last_unrepaired"));
}

static void print_time(const char *prefix, uint64_t seconds)
{
    char text[32];
    struct tm tm;
    time_t t = (time_t)seconds;
    bool valid = gmtime_r(&t, &tm) && strftime(text, sizeof text, "%Y-%m-%d %H:%M UTC", &tm);
    printf("%s%s", prefix, valid ? text : "?");
}

static void print_node(const struct node_facts *n)
{
    char state[16];
    printf("  node %" PRIu64 ": ", n->member.id);
    if (facts_number(n, "scrub_passes")) {
        print_time("last pass ", facts_number(n, "scrub_last_finished"));
        printf(", ");
        scrub_print_result(n);
    } else {
        printf("no pass yet");
    }
    if (!facts_is(n, "scrub_state", "idle"))
        printf("; %s at %" PRIu64 "%%", facts_value(n, "scrub_state", state, sizeof state),
               facts_number(n, "scrub_percent"));
    else if (facts_number(n, "scrub_due"))
        print_time("; next ", facts_number(n, "scrub_due"));
    else
        printf("; the schedule is off");
    putchar('\n');
}

void scrub_print_status(const struct cluster_facts *f)
{
    const char *heading = "scrub:\n";
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++) {
        if (facts_is(n, "scrub_state", "-")) continue;
        fputs(heading, stdout);
        heading = "";
        print_node(n);
    }
}
