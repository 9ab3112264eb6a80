/* metrics.c - node status in the Prometheus text format. */
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>

#include "admin/client/copies.h"
#include "admin/monitor/disks.h"
#include "admin/monitor/placement.h"
#include "admin/monitor/report.h"
#include "admin/monitor/volume_status.h"
#include "kv/status_keys.h"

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
    uint64_t bound, count, total = facts_number(n, STATUS_COMMITS);
    for (int used; sscanf(at, "%" SCNu64 ":%" SCNu64 "%n", &bound, &count, &used) == 2; at += used) {
        begin(to, m, "_bucket", n);
        fprintf(to, ",le=\"%g\"} %" PRIu64 "\n", (double)bound / US_PER_S, count);
    }
    begin(to, m, "_bucket", n);
    fprintf(to, ",le=\"+Inf\"} %" PRIu64 "\n", total);
    begin(to, m, "_sum", n);
    fprintf(to, "} %.6f\n", (double)facts_number(n, STATUS_COMMIT_US_SUM) / US_PER_S);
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
    uint64_t commit = facts_number(w->leader, STATUS_COMMIT);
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

struct volume_writer {
    FILE *to;
    const struct metric *metric;
    const struct node_facts *node;
};

/* A label must be UTF-8, which a path need not be. */
static void put_label(FILE *to, const char *text)
{
    json_t *utf8 = json_string(text);
    for (const char *p = text; *p; p++) {
        if (*p == '"' || *p == '\\') fputc('\\', to);
        fputc(utf8 || (uint8_t)*p <= INT8_MAX ? *p : '?', to);
    }
    json_decref(utf8);
}

/* The name of the metric selects the number. A limit that is not set has no sample. */
static void write_volume(void *arg, const struct fs_volume *volume, const char *path)
{
    const struct volume_writer *w = arg;
    bool limit = strstr(w->metric->name, "_limit_");
    const struct fs_amount *amount = limit ? &volume->limit : &volume->used;
    uint64_t value = strstr(w->metric->name, "_bytes") ? amount->bytes : amount->files;
    if (limit && !value) return;
    begin(w->to, w->metric, "", w->node);
    fprintf(w->to, ",id=\"%" PRIu64 "\",volume=\"", volume->id);
    put_label(w->to, path);
    fprintf(w->to, "\"} %" PRIu64 "\n", value);
}

static void per_volume(FILE *to, const struct metric *m, const struct node_facts *n)
{
    volume_status_each(n, write_volume, &(struct volume_writer){to, m, n});
}

struct disk_writer {
    FILE *to;
    const struct metric *metric;
};

/* The name of the metric selects the number. */
static void write_disk(void *arg, const struct node_facts *n, const struct disk_facts *disk)
{
    const struct disk_writer *w = arg;
    const char *name = w->metric->name;
    begin(w->to, w->metric, "", n);
    fputs(",path=\"", w->to);
    put_label(w->to, disk->path);
    fprintf(w->to, "\"} %" PRIu64 "\n",
            strstr(name, "_size_")        ? disk->size
            : strstr(name, "_available_") ? disk->free
            : strstr(name, "_used_")      ? disk->used
                                          : disk->faulty);
}

static void per_disk(FILE *to, const struct metric *m, const struct node_facts *n)
{
    disks_each(n, write_disk, &(struct disk_writer){to, m});
}

static void put_labelled(FILE *to, const struct metric *m, const struct node_facts *n, const char *label,
                         uint64_t which, uint64_t value)
{
    begin(to, m, "", n);
    fprintf(to, ",%s=\"%" PRIu64 "\"} %" PRIu64 "\n", label, which, value);
}

/* A metric of the leader about the whole cluster. Its key names a field of placement_json(). */
static void placed(FILE *to, const struct metric *m, const struct node_facts *n)
{
    struct kv_copies_status status;
    if (!copies_of_node(n, &status)) return;
    json_t *object = placement_json(&status), *value = json_object_get(object, m->key);
    const json_t *members = json_object_get(object, "members");
    if (json_is_integer(value)) sample(to, m, n, (uint64_t)json_integer_value(value));
    for (size_t i = 0; i < json_array_size(value); i++)
        put_labelled(to, m, n, "copies", i, (uint64_t)json_integer_value(json_array_get(value, i)));
    for (size_t i = 0; !value && i < json_array_size(members); i++)
        put_labelled(to, m, n, "member", status.members[i].id,
                     (uint64_t)json_integer_value(json_object_get(json_array_get(members, i), m->key)));
    json_decref(object);
}

static void stuck(FILE *to, const struct metric *m, const struct node_facts *n)
{
    struct kv_copies_status status;
    copies_of_node(n, &status);
    for (const struct kv_member_copies *p = status.members; p < status.members + status.nmembers; p++)
        put_labelled(to, m, n, "member", p->id, p->stuck && p->held_bytes);
}

static const struct metric metrics[] = {
    {"up", "gauge", answered, NULL, "1 if the node answered."},
    {"build_info", "gauge", version, STATUS_VERSION, "The version of the node, as a label."},
    {"is_leader", "gauge", leads, STATUS_ROLE, "1 if the node is the leader."},
    {"has_leader", "gauge", nonzero, STATUS_LEADER, "1 if the node knows a leader."},
    {"fenced", "gauge", fenced, STATUS_STANDING, "1 if the node has lost data and is being rebuilt."},
    {"missing_bytes", "gauge", plain, STATUS_MISSING_BYTES, "File data that the node lacks."},
    {"refill_remaining_seconds", "gauge", plain, STATUS_REFILL_SECONDS,
     "The estimated time to fetch the missing data, or 0."},
    {"behind_seconds", "gauge", plain, STATUS_BEHIND_SECONDS, "How long the node takes to reach the commit index."},
    {"receiving_snapshot", "gauge", nonzero, STATUS_SNAPSHOT_BLOCKS_LEFT, "1 while the node receives a snapshot."},
    {"term", "gauge", plain, STATUS_TERM, "The current Raft term."},
    {"commit_index", "gauge", plain, STATUS_COMMIT, "The index of the last committed log entry."},
    {"applied_index", "gauge", plain, STATUS_APPLIED, "The index of the last applied log entry."},
    {"commit_stalled", "gauge", plain, STATUS_COMMIT_STALLED,
     "1 if the node leads but has been unable to commit for seconds."},
    {"duplicate_id", "gauge", plain, STATUS_DUPLICATE_ID, "The id of a peer that two processes use, or 0."},
    {"clock_timestamp_seconds", "gauge", plain, STATUS_CLOCK, "The time by the node's clock."},
    {"peer_up", "gauge", peer_up, STATUS_ROLE, "1 if the leader has heard from the peer within an election timeout."},
    {"peer_lag_entries", "gauge", peer_lag, STATUS_ROLE,
     "Committed entries that the peer lacks, according to the leader."},
    {"reads_total", "counter", plain, STATUS_READS, "Queries answered."},
    {"writes_total", "counter", plain, STATUS_WRITES, "Changes answered."},
    {"read_bytes_total", "counter", plain, STATUS_READ_BYTES, "Bytes of data sent in replies."},
    {"write_bytes_total", "counter", plain, STATUS_WRITE_BYTES, "Bytes of log entries committed as the leader."},
    {"commit_duration_seconds", "histogram", commit_histogram, STATUS_COMMIT_US_BUCKETS,
     "Time from proposing a log entry to applying it."},
    {"disk_sync_p99_seconds", "gauge", seconds, STATUS_SYNC_US_P99,
     "The 99th percentile of the time of a durable write."},
    {"disk_size_bytes", "gauge", plain, STATUS_DISK_TOTAL,
     "Size of the filesystems of the data directory and the stores."},
    {"disk_available_bytes", "gauge", plain, STATUS_DISK_AVAIL, "Available space in those filesystems."},
    {"disk_full", "gauge", plain, STATUS_DISK_FULL, "1 if the node has too little space for new file data."},
    {"store_size_bytes", "gauge", per_disk, NULL, "Size of the filesystem of a store or of the data directory."},
    {"store_available_bytes", "gauge", per_disk, NULL, "Available space in that filesystem."},
    {"store_used_bytes", "gauge", per_disk, NULL, "What the node keeps in that directory."},
    {"store_faulty", "gauge", per_disk, NULL, "1 if the node cannot use that directory."},
    {"is_witness", "gauge", plain, STATUS_WITNESS, "1 if the node is a witness."},
    {"copies", "gauge", placed, "copies", "The number of members that should keep each byte."},
    {"data_survives_failures", "gauge", placed, "survives", "How many members can be lost without losing data."},
    {"data_bytes", "gauge", placed, "bytes_by_copies", "File data by its number of reachable copies."},
    {"data_short_bytes", "gauge", placed, "short_bytes", "File data that has fewer copies than it should."},
    {"data_moving_bytes", "gauge", placed, "moving_bytes", "File data that has yet to be copied to another member."},
    {"cluster_size_bytes", "gauge", placed, "size_bytes", "The size of the filesystem, as df shows it."},
    {"cluster_available_bytes", "gauge", placed, "available_bytes", "The space for new file data, as df shows it."},
    {"member_held_bytes", "gauge", placed, "held_bytes", "File data that the member keeps or is to fetch."},
    {"member_last_copy_bytes", "gauge", placed, "last_copy_bytes", "File data that only this member has."},
    {"member_move_blocked", "gauge", stuck, NULL, "1 if the member's data should move away, but cannot."},
    {"log_disk_bytes", "gauge", plain, STATUS_LOG_DISK_BYTES, "Size of the log on disk."},
    {"log_live_bytes", "gauge", plain, STATUS_LOG_LIVE_BYTES, "Bytes of the log that are still in use."},
    {"metadata_bytes", "gauge", plain, STATUS_MAP_BYTES, "Memory used by metadata."},
    {"file_bytes", "gauge", plain, STATUS_BYTES, "Bytes of file data."},
    {"files", "gauge", plain, STATUS_FILES, "Number of files."},
    {"directories", "gauge", plain, STATUS_DIRS, "Number of directories."},
    {"volume_used_bytes", "gauge", per_volume, NULL, "Bytes of file data in the volume."},
    {"volume_limit_bytes", "gauge", per_volume, NULL, "The volume's limit on file data."},
    {"volume_used_files", "gauge", per_volume, NULL, "Files and directories in the volume."},
    {"volume_limit_files", "gauge", per_volume, NULL, "The volume's limit on files and directories."},
    {"mounts", "gauge", plain, STATUS_MOUNTS, "Number of mounts with a session."},
    {"mount_restarts", "gauge", plain, "mount_restarts", "Restarts after a crash, summed over the connected mounts."},
    {"clients", "gauge", plain, STATUS_CLIENTS, "Number of connected clients."},
    {"late_changes_total", "counter", plain, STATUS_LATE_CHANGES, "Write-back changes applied after a revocation."},
    {"rescued_changes_total", "counter", plain, STATUS_RESCUED_CHANGES, "Write-back changes not applied in place."},
    {"rescued_files_total", "counter", plain, STATUS_RESCUED_FILES, "Files that mounts have saved in lost+found."},
    {"named_snapshots", "gauge", plain, STATUS_SNAPSHOTS, "Number of named snapshots."},
    {"named_snapshot_retained_bytes", "gauge", plain, STATUS_SNAPSHOT_BYTES,
     "File data that only named snapshots hold."},
    {"named_snapshot_newest_timestamp_seconds", "gauge", plain, STATUS_SNAPSHOT_NEWEST_AT,
     "When the newest one was taken."},
    {"named_snapshots_expired_total", "counter", plain, STATUS_SNAPSHOTS_EXPIRED,
     "Scheduled snapshots deleted for lack of space."},
    {"defrag_pending_files", "gauge", plain, STATUS_DEFRAG_PENDING,
     "Files that the leader has yet to check for fragments."},
    {"defrag_bytes_total", "counter", plain, STATUS_DEFRAG_BYTES, "Bytes rewritten by defragmentation."},
    {"snapshots_sent_total", "counter", plain, STATUS_SNAPSHOTS_SENT, "Snapshots sent to peers."},
    {"snapshots_installed_total", "counter", plain, STATUS_SNAPSHOTS_INSTALLED, "Snapshots received from a leader."},
    {"repairs_total", "counter", plain, STATUS_REPAIRS, "Damaged ranges repaired from a peer."},
    {"scrub_running", "gauge", active, STATUS_SCRUB_STATE, "1 while a scrub is in progress."},
    {"scrub_due_timestamp_seconds", "gauge", plain, STATUS_SCRUB_DUE, "When the next scrub is due."},
    {"scrub_interval_seconds", "gauge", plain, STATUS_SCRUB_INTERVAL, "The time between scheduled scrubs."},
    {"scrub_estimate_seconds", "gauge", plain, STATUS_SCRUB_ESTIMATE,
     "How long a scheduled scrub is expected to take."},
    {"scrub_passes_total", "counter", plain, STATUS_SCRUB_PASSES, "Scrubs completed."},
    {"scrub_repairs_total", "counter", plain, STATUS_SCRUB_REPAIRS, "Damaged ranges repaired by scrubs."},
    {"scrub_last_timestamp_seconds", "gauge", plain, STATUS_SCRUB_LAST_FINISHED, "When the last scrub finished, or 0."},
    {"scrub_last_duration_seconds", "gauge", plain, STATUS_SCRUB_LAST_SECONDS, "How long the last scrub took."},
    {"scrub_last_bytes", "gauge", plain, STATUS_SCRUB_LAST_BYTES, "Bytes that the last scrub checked."},
    {"scrub_last_repaired_ranges", "gauge", plain, STATUS_SCRUB_LAST_REPAIRED, "Ranges that the last scrub repaired."},
    {"scrub_last_unrepaired_ranges", "gauge", plain, STATUS_SCRUB_LAST_UNREPAIRED,
     "Ranges that the last scrub left damaged."},
    {"lost_ranges", "gauge", plain, STATUS_LOST_PARTS, "Known ranges of file data that no member can read."},
    {"certificate_expiry_timestamp_seconds", "gauge", plain, STATUS_TLS_EXPIRES,
     "When the node's certificate expires."},
};

static bool has_sample(const struct metric *m, const struct node_facts *n)
{
    if (n->member.id == 0 || n->stranger) return false;
    return !m->key || m->write == placed || !facts_is(n, m->key, "-");
}

void report_metrics(FILE *to, const struct cluster_facts *f)
{
    for (const struct metric *m = metrics; m < metrics + sizeof metrics / sizeof *metrics; m++) {
        fprintf(to, "# HELP quorumfs_%s %s\n# TYPE quorumfs_%s %s\n", m->name, m->help, m->name, m->type);
        for (unsigned i = 0; i < f->n; i++)
            if (has_sample(m, &f->nodes[i])) m->write(to, m, &f->nodes[i]);
    }
}
