/* stats.c - `quorumfs stats`: the operation rates, latencies and cache state of one mount. */
#include "cli/options.h"
#include "cli/screen.h"

#include <jansson.h>
#include <linux/limits.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "mount/mount.h"

static const char usage[] = "usage: quorumfs stats MOUNTPOINT [--json] [--once]\n"
                            "\n"
                            "Shows the operation rates and latencies of a mount, its cache hit rate, its leases and\n"
                            "recalls, and how many bytes are not committed yet. It also works during an outage.\n"
                            "\n"
                            "On a terminal the display is updated every second until you press q, and the\n"
                            "rates cover the last second. Otherwise they cover the time since mounting.\n";

struct stats_args {
    bool json, once;
};

#define FIELD(member) OPTION_FIELD(struct stats_args, member)

static const struct option_row options[] = {
    {"--json", OPTION_ON, FIELD(json), "print one JSON object and exit"},
    {"--once", OPTION_ON, FIELD(once), "print one table and exit, even on a terminal"},
    {0},
};

static const struct command_line command_line = {.name = "stats", .usage = usage, .options = options, .operands = 1};

/* Returns NULL after printing an error. */
static json_t *fetch(const char *path)
{
    char text[XATTR_SIZE_MAX];
    ssize_t n = getxattr(path, MOUNT_STATS_XATTR, text, sizeof text);
    json_t *stats = n < 0 ? NULL : json_loadb(text, (size_t)n, 0, NULL);
    if (stats) return stats;
    if (n >= 0 || errno == ENODATA || errno == EOPNOTSUPP) {
        fail(EXIT_FAILED, "%s is not a mount of quorumfs; list the mounts with: findmnt -t " MOUNT_TYPE, path);
    } else if (errno == ENOTCONN) {
        fail(EXIT_FAILED, "the mount process of %s has exited; mount the cluster again", path);
    } else {
        fail(EXIT_FAILED, "cannot read the statistics of %s: %s", path, strerror(errno));
    }
    return NULL;
}

static double number(const json_t *object, const char *key) { return json_number_value(json_object_get(object, key)); }

/* `before` is NULL for the time since mounting. */
static double growth(const json_t *now, const json_t *before, const char *key)
{
    return number(now, key) - number(before, key);
}

static double ratio(double amount, double per) { return per > 0 ? amount / per : 0; }

static void print_rows(json_t *now, const json_t *before, double seconds, bool active)
{
    const char *name;
    json_t *operation;
    json_object_foreach(now, name, operation)
    {
        const json_t *earlier = json_object_get(before, name);
        double count = growth(operation, earlier, "count");
        if ((count > 0) != active) continue;
        printf("%-16s %12.0f %12.1f %10.3f %10.3f\n", name, number(operation, "count"), ratio(count, seconds),
               ratio(growth(operation, earlier, "total_us"), count) / 1e3, number(operation, "max_us") / 1e3);
    }
}

/* Idle operations come last, because a terminal may not fit all rows. */
static void print_operations(json_t *now, const json_t *before, double seconds)
{
    printf("\n%-16s %12s %12s %10s %10s\n", "OPERATION", "TOTAL", "PER SECOND", "MEAN ms", "MAX ms");
    print_rows(now, before, seconds, true);
    print_rows(now, before, seconds, false);
}

static void print_table(const json_t *now, const json_t *before)
{
    double hits = growth(now, before, "cache_hits");
    double queries = hits + growth(now, before, "cache_misses");
    const char *ordinary = number(now, "writeback_volumes") > 0 ? "write-back in volumes" : "default";
    printf("mode         %s, mounted for %.0f s, %.0f requests waiting\n",
           json_is_true(json_object_get(now, "writeback")) ? "write-back" : ordinary, number(now, "uptime_ms") / 1e3,
           number(now, "waiting_requests"));
    if (number(now, "restarts") + number(now, "upgrades") > 0)
        printf("process      %.0f restarts after a crash, %.0f upgrades; the other figures start at the last one\n",
               number(now, "restarts"), number(now, "upgrades"));
    const char *reason = json_string_value(json_object_get(now, "waiting_reason"));
    if (reason) printf("WAITING      %s\n", reason);
    printf("cache        %.1f of %.0f MiB, hit rate %.1f %% of %.0f queries\n", number(now, "cache_bytes") / MIB,
           number(now, "cache_limit_bytes") / MIB, 100 * ratio(hits, queries), queries);
    printf("read from    this machine %.1f MiB, followers %.1f MiB, the leader %.1f MiB; %.0f fallbacks\n",
           number(now, "read_local_bytes") / MIB, number(now, "read_follower_bytes") / MIB,
           number(now, "read_leader_bytes") / MIB, number(now, "read_fallbacks"));
    printf("leases       %.0f, of which %.0f are exclusive\n", number(now, "leases"), number(now, "exclusive_leases"));
    printf("recalls      %.0f received; %.0f changes waited for another mount\n", number(now, "recalls"),
           number(now, "conflicts"));
    if (json_object_get(now, "timer_waits"))
        printf("timers       %.0f calls waited until a timeout\n", number(now, "timer_waits"));
    printf("changes      %.0f local, %.0f synchronous\n", number(now, "local_changes"),
           number(now, "synchronous_changes"));
    printf("uncommitted  %.0f bytes\n", number(now, "uncommitted_bytes"));
    if (number(now, "kept_bytes") > 0)
        printf("KEPT         %.0f bytes of mappings that the cluster has refused\n", number(now, "kept_bytes"));
    if (json_is_true(json_object_get(now, "inotify")))
        printf("inotify      %.0f events replayed, %.0f weakened, %.0f missed, %.0f gaps since mounting\n",
               number(now, "inotify_events"), number(now, "inotify_weakened"), number(now, "inotify_missed"),
               number(now, "inotify_gaps"));
    if (number(now, "late_changes") > 0)
        printf("late         %.0f changes were applied after an interruption\n", number(now, "late_changes"));
    if (number(now, "losses") > 0)
        printf("LOSSES       %.0f; %.0f changes rescued, %.0f files saved in lost+found; the mount's log names them\n",
               number(now, "losses"), number(now, "rescued_changes"), number(now, "rescued_files"));
    print_operations(json_object_get(now, "operations"), json_object_get(before, "operations"),
                     growth(now, before, "uptime_ms") / 1e3);
}

static int watch(const char *path)
{
    json_t *before = NULL;
    for (json_t *now = fetch(path); now; now = fetch(path)) {
        struct screen_frame frame;
        screen_begin(&frame);
        print_table(now, growth(now, before, "uptime_ms") > 0 ? before : NULL);
        screen_end(&frame);
        fflush(stdout);
        json_decref(before);
        before = now;
        if (screen_pause()) continue;
        json_decref(now);
        return EXIT_OK;
    }
    json_decref(before);
    return EXIT_FAILED;
}

static int print_once(const char *path, bool json)
{
    json_t *now = fetch(path);
    if (!now) return EXIT_FAILED;
    if (json) {
        json_dumpf(now, stdout, JSON_INDENT(2) | JSON_REAL_PRECISION(6));
        putchar('\n');
    } else {
        print_table(now, NULL);
    }
    json_decref(now);
    return fflush(stdout) == 0 ? EXIT_OK : fail(EXIT_FAILED, "cannot write the output: %s", strerror(errno));
}

int cmd_stats(int argc, char **argv)
{
    struct stats_args a = {.once = !isatty(STDOUT_FILENO)};
    struct parsed_line parsed;
    int code = options_parse(&command_line, argc, argv, &a, &parsed);
    if (code) return code;
    if (!parsed.count) return usage_error("stats", "the mount point is missing");
    return a.once || a.json ? print_once(parsed.operands[0], a.json) : watch(parsed.operands[0]);
}
