/* scrub_text.c - prints scrub results. */
#include "cli/admin/scrub.h"
#include "admin/client/words.h"

#include <inttypes.h>
#include <time.h>

void scrub_print_result(const struct node_facts *n)
{
    printf("checked %.1f MiB in %s s, %s repaired, %s not repaired",
           (double)status_or(n->status.scrub_last_bytes, 0) / MIB, shown_number(n->status.scrub_last_seconds).text,
           shown_number(n->status.scrub_last_repaired).text, shown_number(n->status.scrub_last_unrepaired).text);
    if (status_nonzero(n->status.invalid_blocks))
        printf("; reads have met %s", shown_count(n->status.invalid_blocks, "invalid block", "invalid blocks").text);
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
    printf("  node %" PRIu64 ": ", n->member.id);
    if (status_nonzero(n->status.scrub_passes)) {
        print_time("last pass ", status_or(n->status.scrub_last_finished, 0));
        printf(", ");
        scrub_print_result(n);
    } else {
        printf("no pass yet");
    }
    if (n->status.decoded.scrub_state != STATUS_SCRUB_IDLE)
        printf("; %s at %s%%", status_shown(n->status.scrub_state), shown_number(n->status.scrub_percent).text);
    else if (status_nonzero(n->status.scrub_due))
        print_time("; next ", n->status.scrub_due.value);
    else
        printf("; the schedule is off");
    putchar('\n');
}

void scrub_print_status(const struct cluster_facts *f)
{
    const char *heading = "scrub:\n";
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++) {
        if (!n->status.scrub_state) continue;
        fputs(heading, stdout);
        heading = "";
        print_node(n);
    }
}
