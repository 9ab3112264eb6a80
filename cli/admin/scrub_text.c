/* scrub_text.c - prints scrub results. */
#include "cli/admin/scrub.h"
#include "kv/status_keys.h"

#include <inttypes.h>
#include <time.h>

void scrub_print_result(const struct node_facts *n)
{
    printf("checked %.1f MiB in %" PRIu64 " s, %" PRIu64 " repaired, %" PRIu64 " not repaired",
           (double)facts_number(n, STATUS_SCRUB_LAST_BYTES) / MIB, facts_number(n, STATUS_SCRUB_LAST_SECONDS),
           facts_number(n, STATUS_SCRUB_LAST_REPAIRED), facts_number(n, STATUS_SCRUB_LAST_UNREPAIRED));
}

static void print_time(const char *prefix, uint64_t seconds)
{
    char text[32];
    struct tm tm;
    time_t t = (time_t)seconds;
    bool valid = gmtime_r(&t, &tm) && strftime(text, sizeof text, "%Y-%m-%d %H:%M UTC", &tm);
    printf("%s%s", prefix, valid ? text : "?");
}

static void print_duration(uint64_t seconds)
{
    enum { HOUR_S = 3600, DAY_S = 24 * HOUR_S };
    if (seconds >= DAY_S)
        printf("%.1f days", (double)seconds / DAY_S);
    else if (seconds >= HOUR_S)
        printf("%.1f hours", (double)seconds / HOUR_S);
    else
        printf("%" PRIu64 " s", seconds);
}

static void warn_if_too_slow(const struct node_facts *n)
{
    uint64_t estimate = facts_number(n, STATUS_SCRUB_ESTIMATE), interval = facts_number(n, STATUS_SCRUB_INTERVAL);
    if (!interval || estimate <= interval) return;
    printf("    warning: a pass takes about ");
    print_duration(estimate);
    printf(" and cannot finish within its interval of ");
    print_duration(interval);
    printf("; raise --scrub-rate or --scrub-interval\n");
}

static void print_node(const struct node_facts *n)
{
    char state[16];
    printf("  node %" PRIu64 ": ", n->member.id);
    if (facts_number(n, STATUS_SCRUB_PASSES)) {
        print_time("last pass ", facts_number(n, STATUS_SCRUB_LAST_FINISHED));
        printf(", ");
        scrub_print_result(n);
    } else {
        printf("no pass yet");
    }
    if (!facts_is(n, STATUS_SCRUB_STATE, "idle"))
        printf("; %s at %" PRIu64 "%%", facts_value(n, STATUS_SCRUB_STATE, state, sizeof state),
               facts_number(n, STATUS_SCRUB_PERCENT));
    else if (facts_number(n, STATUS_SCRUB_DUE))
        print_time("; next ", facts_number(n, STATUS_SCRUB_DUE));
    else
        printf("; the schedule is off");
    putchar('\n');
    warn_if_too_slow(n);
}

void scrub_print_status(const struct cluster_facts *f)
{
    const char *heading = "scrub:\n";
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++) {
        if (facts_is(n, STATUS_SCRUB_STATE, "-")) continue;
        fputs(heading, stdout);
        heading = "";
        print_node(n);
    }
}
