/* metrics.c - node status in the Prometheus text format. */
#include <inttypes.h>
#include <stdlib.h>

#include "cli/monitor/report.h"

#define US_PER_S        1e6
#define STATUS_LINE_MAX 1024

struct metric {
    const char *name, *type;
    void (*write)(FILE *to, const struct metric *m, const struct node_facts *n);
    const char *key; /* in the node's status; a node without that key has no sample */
    const char *help;
};

/* Starts a sample and leaves its label list open. */
static void begin(FILE *to, const struct metric *m, const char *suffix, const struct node_facts *n)
{
    fprintf(to, "quorumfs_%s%s{node=\"%" PRIu64 "\"", m->name, suffix, n->member.id);
}

static void sample(FILE *to, const struct metric *m, const struct node_facts *n, uint64_t value)
{
    begin(to, m, "", n);
    fprintf(to, "} %" PRIu64 "\n", value);
}

static void plain(FILE *to, const struct metric *m, const struct node_facts *n)
{
    sample(to, m, n, facts_number(n, m->key));
}

static void nonzero(FILE *to, const struct metric *m, const struct node_facts *n)
{
    sample(to, m, n, facts_number(n, m->key) != 0);
}

static void answered(FILE *to, const struct metric *m, const struct node_facts *n) { sample(to, m, n, n->answered); }

static void leads(FILE *to, const struct metric *m, const struct node_facts *n)
{
    sample(to, m, n, facts_is(n, m->key, "leader"));
}

static void fenced(FILE *to, const struct metric *m, const struct node_facts *n)
{
    sample(to, m, n, facts_is(n, m->key, "fenced"));
}

static void active(FILE *to, const struct metric *m, const struct node_facts *n)
{
    sample(to, m, n, !facts_is(n, m->key, "idle"));
}

static void seconds(FILE *to, const struct metric *m, const struct node_facts *n)
{
    begin(to, m, "", n);
    fprintf(to, "} %.6f\n", (double)facts_number(n, m->key) / US_PER_S);
}

static void version(FILE *to, const struct metric *m, const struct node_facts *n)
{
    char text[32];
    const char *value = facts_value(n, m->key, text, sizeof text);
    begin(to, m, "", n);
    fprintf(to, ",version=\"%.*s\"} 1\n", (int)strspn(value, "0123456789.+~-abcdefghijklmnopqrstuvwxyz"), value);
}

static void commit_histogram(FILE *to, const struct metric *m, const struct node_facts *n)
{
    char text[STATUS_LINE_MAX];
    const char *at = facts_value(n, m->key, text, sizeof text);
    uint64_t bound, count, total = facts_number(n, "commits");
    for (int used; sscanf(at, "%" SCNu64 ":%" SCNu64 "%n", &bound, &count, &used) == 2; at += used) {
        begin(to, m, "_bucket", n);
        fprintf(to, ",le=\"%g\"} %" PRIu64 "\n", (double)bound / US_PER_S, count);
    }
    begin(to, m, "_bucket", n);
    fprintf(to, ",le=\"+Inf\"} %" PRIu64 "\n", total);
    begin(to, m, "_sum", n);
    fprintf(to, "} %.6f\n", (double)facts_number(n, "commit_us_sum") / US_PER_S);
    begin(to, m, "_count", n);
    fprintf(to, "} %" PRIu64 "\n", total);
}

struct peer_writer {
    FILE *to;
    const struct metric *metric;
    const struct node_facts *leader;
    bool lag; /* otherwise reachability */
};

/* Handles the lines "peer.ID STATE MATCH recent|silent". */
static void write_peer(void *arg, const char *key, const char *value)
{
    const struct peer_writer *w = arg;
    uint64_t id, match;
    char heard[16];
    if (sscanf(key, "peer.%" SCNu64, &id) != 1 || id == w->leader->member.id) return;
    if (sscanf(value, "%*s %" SCNu64 " %15s", &match, heard) != 2) return;
    uint64_t commit = facts_number(w->leader, "commit");
    begin(w->to, w->metric, "", w->leader);
    fprintf(w->to, ",peer=\"%" PRIu64 "\"} %" PRIu64 "\n", id,
            w->lag ? commit - min_u64(commit, match) : strcmp(heard, "recent") == 0);
}

static void peer_lag(FILE *to, const struct metric *m, const struct node_facts *n)
{
    if (facts_is(n, m->key, "leader")) facts_each_line(n, write_peer, &(struct peer_writer){to, m, n, true});
}

static void peer_up(FILE *to, const struct metric *m, const struct node_facts *n)
{
    if (facts_is(n, m->key, "leader")) facts_each_line(n, write_peer, &(struct peer_writer){to, m, n, false});
}

static const struct metric metrics[] = {
    {"up", "gauge", answered, NULL, "1 if the node answered."},
    {"build_info", "gauge", version, "version", "The version of the node, as a label."},
    {"is_leader", "gauge", leads, "role", "1 if the node is the leader."},
    {"has_leader", "gauge", nonzero, "leader", "1 if the node knows a leader."},
    {"fenced", "gauge", fenced, "standing", "1 if the node has lost data and is being rebuilt."},
    {"term", "gauge", plain, "term", "The current Raft term."},
    {"commit_index", "gauge", plain, "commit", "The index of the last committed log entry."},
    {"applied_index", "gauge", plain, "applied", "The index of the last applied log entry."},
    {"commit_stalled", "gauge", plain, "commit_stalled",
     "1 if the node leads but has been unable to commit for seconds."},
    {"duplicate_id", "gauge", plain, "duplicate_id", "The id of a peer that two processes use, or 0."},
    {"clock_timestamp_seconds", "gauge", plain, "clock", "The time by the node's clock."},
    {"peer_up", "gauge", peer_up, "role", "1 if the leader has heard from the peer within an election timeout."},
    {"peer_lag_entries", "gauge", peer_lag, "role", "Committed entries that the peer lacks, according to the leader."},
    {"reads_total", "counter", plain, "reads", "Queries answered."},
    {"writes_total", "counter", plain, "writes", "Changes answered."},
    {"read_bytes_total", "counter", plain, "read_bytes", "Bytes of data sent in replies."},
    {"write_bytes_total", "counter", plain, "write_bytes", "Bytes of log entries committed as the leader."},
    {"commit_duration_seconds", "histogram", commit_histogram, "commit_us_buckets",
     "Time from proposing a log entry to applying it."},
    {"disk_sync_p99_seconds", "gauge", seconds, "sync_us_p99", "The 99th percentile of the time of a durable write."},
    {"disk_size_bytes", "gauge", plain, "disk_total", "Size of the filesystem that holds the data directory."},
    {"disk_available_bytes", "gauge", plain, "disk_avail", "Available space in that filesystem."},
    {"disk_full", "gauge", plain, "disk_full", "1 if the node has too little space for new file data."},
    {"log_disk_bytes", "gauge", plain, "log_disk_bytes", "Size of the log on disk."},
    {"log_live_bytes", "gauge", plain, "log_live_bytes", "Bytes of the log that are still in use."},
    {"metadata_bytes", "gauge", plain, "map_bytes", "Memory used by metadata."},
    {"file_bytes", "gauge", plain, "bytes", "Bytes of file data."},
    {"files", "gauge", plain, "files", "Number of files."},
    {"directories", "gauge", plain, "dirs", "Number of directories."},
    {"mounts", "gauge", plain, "mounts", "Number of mounts with a session."},
    {"clients", "gauge", plain, "clients", "Number of connected clients."},
    {"late_changes_total", "counter", plain, "late_changes", "Write-back changes applied after a revocation."},
    {"rescued_changes_total", "counter", plain, "rescued_changes", "Write-back changes not applied in place."},
    {"rescued_files_total", "counter", plain, "rescued_files", "Files that mounts have saved in lost+found."},
    {"named_snapshots", "gauge", plain, "snapshots", "Number of named snapshots."},
    {"named_snapshot_retained_bytes", "gauge", plain, "snapshot_bytes", "File data that only named snapshots hold."},
    {"named_snapshot_newest_timestamp_seconds", "gauge", plain, "snapshot_newest_at", "When the newest one was taken."},
    {"named_snapshots_expired_total", "counter", plain, "snapshots_expired",
     "Scheduled snapshots deleted for lack of space."},
    {"defrag_pending_files", "gauge", plain, "defrag_pending", "Files that the leader has yet to check for fragments."},
    {"defrag_bytes_total", "counter", plain, "defrag_bytes", "Bytes rewritten by defragmentation."},
    {"snapshots_sent_total", "counter", plain, "snapshots_sent", "Snapshots sent to peers."},
    {"snapshots_installed_total", "counter", plain, "snapshots_installed", "Snapshots received from a leader."},
    {"repairs_total", "counter", plain, "repairs", "Damaged ranges repaired from a peer."},
    {"scrub_running", "gauge", active, "scrub_state", "1 while a scrub is in progress."},
    {"scrub_due_timestamp_seconds", "gauge", plain, "scrub_due", "When the next scrub is due."},
    {"scrub_passes_total", "counter", plain, "scrub_passes", "Scrubs completed."},
    {"scrub_repairs_total", "counter", plain, "scrub_repairs", "Damaged ranges repaired by scrubs."},
    {"scrub_last_timestamp_seconds", "gauge", plain, "scrub_last_finished", "When the last scrub finished, or 0."},
    {"scrub_last_duration_seconds", "gauge", plain, "scrub_last_seconds", "How long the last scrub took."},
    {"scrub_last_bytes", "gauge", plain, "scrub_last_bytes", "Bytes that the last scrub checked."},
    {"scrub_last_repaired_ranges", "gauge", plain, "scrub_last_repaired", "Ranges that the last scrub repaired."},
    {"scrub_last_unrepaired_ranges", "gauge", plain, "scrub_last_unrepaired",
     "Ranges that the last scrub left damaged."},
    {"lost_ranges", "gauge", plain, "lost_parts", "Known ranges of file data that no member can read."},
    {"certificate_expiry_timestamp_seconds", "gauge", plain, "tls_expires", "When the node's certificate expires."},
};

static bool has_sample(const struct metric *m, const struct node_facts *n)
{
    if (n->member.id == 0 || n->stranger) return false;
    return !m->key || !facts_is(n, m->key, "-");
}

void report_metrics(FILE *to, const struct cluster_facts *f)
{
    for (const struct metric *m = metrics; m < metrics + sizeof metrics / sizeof *metrics; m++) {
        fprintf(to, "# HELP quorumfs_%s %s\n# TYPE quorumfs_%s %s\n", m->name, m->help, m->name, m->type);
        for (unsigned i = 0; i < f->n; i++)
            if (has_sample(m, &f->nodes[i])) m->write(to, m, &f->nodes[i]);
    }
}
