/* metrics.c - node status in the Prometheus text format. */
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>

#include "admin/client/member_name.h"
#include "admin/client/reports/copies.h"
#include "admin/monitor/disks.h"
#include "admin/monitor/health.h"
#include "admin/monitor/placement.h"
#include "admin/monitor/report.h"
#include "kv/proto/service.h"

#define US_PER_S 1e6

struct metric {
    const char *name, *type;
    void (*write)(FILE *to, const struct metric *m, const struct node_facts *n);
    const char *key; /* for placed() and field_value() */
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

/* A metric that kv/status_fields.def declares. */
static void field_value(FILE *to, const struct metric *m, const struct node_facts *n)
{
    const struct status_field *field = status_field_find(m->key);
    struct status_number number = status_field_number(&n->status, field);
    if (!number.known) return;
    if (field->kind == STATUS_MICROSECONDS) {
        begin(to, m, "", n);
        fprintf(to, "} %.6f\n", (double)number.value / US_PER_S);
    } else {
        sample(to, m, n, field->kind == STATUS_NONZERO ? number.value != 0 : number.value);
    }
}

static void answered(FILE *to, const struct metric *m, const struct node_facts *n) { sample(to, m, n, n->answered); }

static void leads(FILE *to, const struct metric *m, const struct node_facts *n)
{
    if (n->status.role) sample(to, m, n, n->status.decoded.leads);
}

static void fenced(FILE *to, const struct metric *m, const struct node_facts *n)
{
    if (n->status.standing) sample(to, m, n, n->status.decoded.standing == STATUS_FENCED);
}

static void active(FILE *to, const struct metric *m, const struct node_facts *n)
{
    if (n->status.scrub_state) sample(to, m, n, n->status.decoded.scrub_state != STATUS_SCRUB_IDLE);
}

static void version(FILE *to, const struct metric *m, const struct node_facts *n)
{
    const char *value = n->status.version;
    if (!value) return;
    begin(to, m, "", n);
    fprintf(to, ",version=\"%.*s\"} 1\n", (int)strspn(value, "0123456789.+~-abcdefghijklmnopqrstuvwxyz"), value);
}

static void commit_histogram(FILE *to, const struct metric *m, const struct node_facts *n)
{
    const char *at = n->status.commit_us_buckets;
    if (!at || !n->status.commits.known || !n->status.commit_us_sum.known) return;
    uint64_t bound, count, total = n->status.commits.value;
    for (int used; sscanf(at, "%" SCNu64 ":%" SCNu64 "%n", &bound, &count, &used) == 2; at += used) {
        begin(to, m, "_bucket", n);
        fprintf(to, ",le=\"%g\"} %" PRIu64 "\n", (double)bound / US_PER_S, count);
    }
    begin(to, m, "_bucket", n);
    fprintf(to, ",le=\"+Inf\"} %" PRIu64 "\n", total);
    begin(to, m, "_sum", n);
    fprintf(to, "} %.6f\n", (double)n->status.commit_us_sum.value / US_PER_S);
    begin(to, m, "_count", n);
    fprintf(to, "} %" PRIu64 "\n", total);
}

static void put_labelled(FILE *to, const struct metric *m, const struct node_facts *n, const char *label,
                         uint64_t which, uint64_t value)
{
    begin(to, m, "", n);
    fprintf(to, ",%s=\"%" PRIu64 "\"} %" PRIu64 "\n", label, which, value);
}

static void write_peers(FILE *to, const struct metric *m, const struct node_facts *n, bool lag)
{
    const struct status *s = &n->status;
    if (!s->decoded.leads || !s->commit.known) return;
    for (size_t i = 0; i < s->peers.n; i++) {
        const struct status_peer *peer = &s->peers.v[i];
        uint64_t value = lag ? s->commit.value - min_u64(s->commit.value, peer->match) : !peer->silent;
        if (peer->id != n->member.id) put_labelled(to, m, n, "peer", peer->id, value);
    }
}

static void peer_lag(FILE *to, const struct metric *m, const struct node_facts *n) { write_peers(to, m, n, true); }

static void peer_up(FILE *to, const struct metric *m, const struct node_facts *n) { write_peers(to, m, n, false); }

static void link_is(FILE *to, const struct metric *m, const struct node_facts *n, enum status_link_state state)
{
    for (size_t i = 0; i < n->status.links.n; i++)
        put_labelled(to, m, n, "peer", n->status.links.v[i].peer, n->status.links.v[i].decoded_state == state);
}

static void link_down(FILE *to, const struct metric *m, const struct node_facts *n)
{
    link_is(to, m, n, STATUS_LINK_DOWN);
}

static void link_slow(FILE *to, const struct metric *m, const struct node_facts *n)
{
    link_is(to, m, n, STATUS_LINK_SLOW);
}

static void link_lossy(FILE *to, const struct metric *m, const struct node_facts *n)
{
    link_is(to, m, n, STATUS_LINK_LOSSY);
}

static void link_rate(FILE *to, const struct metric *m, const struct node_facts *n)
{
    for (size_t i = 0; i < n->status.links.n; i++)
        put_labelled(to, m, n, "peer", n->status.links.v[i].peer, n->status.links.v[i].rate);
}

static void peer_backlog(FILE *to, const struct metric *m, const struct node_facts *n)
{
    for (size_t i = 0; n->status.decoded.leads && i < n->status.links.n; i++)
        put_labelled(to, m, n, "peer", n->status.links.v[i].peer, n->status.links.v[i].backlog_seconds);
}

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
static void per_volume(FILE *to, const struct metric *m, const struct node_facts *n)
{
    bool limit = strstr(m->name, "_limit_");
    for (size_t i = 0; i < n->status.volumes.n; i++) {
        const struct status_volume *row = &n->status.volumes.v[i];
        const struct fs_amount *amount = limit ? &row->volume.limit : &row->volume.used;
        uint64_t value = strstr(m->name, "_bytes") ? amount->bytes : amount->files;
        if (limit && !value) continue;
        begin(to, m, "", n);
        fprintf(to, ",id=\"%" PRIu64 "\",volume=\"", row->volume.id);
        put_label(to, row->path);
        fprintf(to, "\"} %" PRIu64 "\n", value);
    }
}

/* Only the leader knows whether a holder is silent. */
static void per_service(FILE *to, const struct metric *m, const struct node_facts *n)
{
    struct kv_service service;
    for (size_t i = 0; n->status.decoded.leads && i < n->status.volumes.n; i++) {
        if (!kv_service_decode(n->status.volumes.v[i].service, &service)) continue;
        unsigned value = kv_service_present(&service);
        if (strcmp(m->name, "service_running") == 0) value = kv_service_state(&service) == KV_SERVICE_RUNNING;
        if (strcmp(m->name, "service_down") == 0) value = kv_service_is_missing(&service);
        begin(to, m, "", n);
        fputs(",volume=\"", to);
        put_label(to, n->status.volumes.v[i].path);
        fprintf(to, "\"} %u\n", value);
    }
}

struct disk_writer {
    FILE *to;
    const struct metric *metric;
};

/* The name of the metric selects the number. */
static void write_disk(void *arg, const struct node_facts *n, const struct status_disk *disk)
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

/* A metric of the leader about the whole cluster. Its key names a field of placement_json(). */
static void placed(FILE *to, const struct metric *m, const struct node_facts *n)
{
    struct kv_copies_status status;
    if (!copies_of_node(n, &status)) return;
    json_t *object = placement_json(&n->status), *value = json_object_get(object, m->key);
    const json_t *members = json_object_get(object, "members");
    if (json_is_integer(value)) sample(to, m, n, (uint64_t)json_integer_value(value));
    for (size_t i = 0; i < json_array_size(value); i++)
        put_labelled(to, m, n, "copies", i, (uint64_t)json_integer_value(json_array_get(value, i)));
    for (size_t i = 0; !value && i < json_array_size(members); i++)
        put_labelled(to, m, n, "member", status.members[i].id,
                     (uint64_t)json_integer_value(json_object_get(json_array_get(members, i), m->key)));
    json_decref(object);
}

/* The same for placement_parity_json(). */
static void parity(FILE *to, const struct metric *m, const struct node_facts *n)
{
    if (!n->status.copies) return;
    json_t *object = placement_parity_json(n->status.copies);
    sample(to, m, n, (uint64_t)json_integer_value(json_object_get(object, m->key)));
    json_decref(object);
}

static void stuck(FILE *to, const struct metric *m, const struct node_facts *n)
{
    struct kv_copies_status status;
    copies_of_node(n, &status);
    for (const struct kv_member_copies *p = status.members; p < status.members + status.nmembers; p++)
        put_labelled(to, m, n, "member", p->id, p->stuck && p->held_bytes);
}

/* The metrics that are not the value of one field. */
static const struct metric metrics[] = {
    {"up", "gauge", answered, NULL, "1 if the node answered."},
    {"build_info", "gauge", version, NULL, "The version of the node, as a label."},
    {"is_leader", "gauge", leads, NULL, "1 if the node is the leader."},
    {"fenced", "gauge", fenced, NULL, "1 if the node has lost data and is being rebuilt."},
    {"peer_up", "gauge", peer_up, NULL, "1 if the leader has heard from the peer within an election timeout."},
    {"peer_lag_entries", "gauge", peer_lag, NULL, "Committed entries that the peer lacks, according to the leader."},
    {"peer_backlog_seconds", "gauge", peer_backlog, NULL, "The leader's estimate of the time to store those entries."},
    {"link_down", "gauge", link_down, NULL, "1 if the node and the peer cannot exchange full packets."},
    {"link_slow", "gauge", link_slow, NULL, "1 if the link to the peer is much slower than the others."},
    {"link_lossy", "gauge", link_lossy, NULL, "1 if the link to the peer loses packets although it is not full."},
    {"link_bytes_per_second", "gauge", link_rate, NULL, "The last measured rate of the link to the peer, or 0."},
    {"commit_duration_seconds", "histogram", commit_histogram, NULL, "Time from proposing a log entry to applying it."},
    {"store_size_bytes", "gauge", per_disk, NULL, "Size of the filesystem of a store or of the data directory."},
    {"store_available_bytes", "gauge", per_disk, NULL, "Available space in that filesystem."},
    {"store_used_bytes", "gauge", per_disk, NULL, "What the node keeps in that directory."},
    {"store_faulty", "gauge", per_disk, NULL, "1 if the node cannot use that directory."},
    {"copies", "gauge", placed, "copies", "The number of members that should keep each byte."},
    {"data_survives_failures", "gauge", placed, "survives", "How many members can be lost without losing data."},
    {"data_bytes", "gauge", placed, "bytes_by_copies",
     "File data by its reachable copies, or what its columns are worth."},
    {"data_short_bytes", "gauge", placed, "short_bytes", "File data that has fewer copies or columns than it should."},
    {"data_moving_bytes", "gauge", placed, "moving_bytes", "File data that has yet to be copied to another member."},
    {"parity_data_columns", "gauge", parity, "data_columns", "The data columns that old data gets, or 0 for copies."},
    {"parity_coded_bytes", "gauge", parity, "coded_bytes", "File data that is kept in columns with parity."},
    {"parity_pending_bytes", "gauge", parity, "pending_bytes", "File data that is due for another code or for copies."},
    {"parity_saved_bytes", "gauge", parity, "saved_bytes", "The space that parity saves on all disks together."},
    {"cluster_size_bytes", "gauge", placed, "size_bytes",
     "How much file data the disks could hold, before any overhead."},
    {"cluster_available_bytes", "gauge", placed, "available_bytes",
     "The space for new file data that needs no wait and no deletion of snapshots; see also quorumfs_free_bytes."},
    {"member_held_bytes", "gauge", placed, "held_bytes", "File data that the member keeps or is to fetch."},
    {"member_last_copy_bytes", "gauge", placed, "last_copy_bytes", "File data that only this member has."},
    {"member_move_blocked", "gauge", stuck, NULL, "1 if the member's data should move away, but cannot."},
    {"volume_used_bytes", "gauge", per_volume, NULL, "Bytes of file data in the volume."},
    {"volume_limit_bytes", "gauge", per_volume, NULL, "The volume's limit on file data."},
    {"volume_used_files", "gauge", per_volume, NULL, "Files and directories in the volume."},
    {"volume_limit_files", "gauge", per_volume, NULL, "The volume's limit on files and directories."},
    {"service_running", "gauge", per_service, NULL, "1 if the volume's service runs."},
    {"service_down", "gauge", per_service, NULL, "1 if the volume's service should run and does not."},
    {"service_machines", "gauge", per_service, NULL, "Machines that run the volume's service or wait for it."},
    {"scrub_running", "gauge", active, NULL, "1 while a scrub is in progress."},
};

static void write_metric(FILE *to, const struct metric *m, const struct cluster_facts *f)
{
    fprintf(to, "# HELP quorumfs_%s %s\n# TYPE quorumfs_%s %s\n", m->name, m->help, m->name, m->type);
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (n->member.id && !n->stranger) m->write(to, m, n);
}

void report_metrics(FILE *to, const struct cluster_facts *f)
{
    for (size_t i = 0; i < sizeof metrics / sizeof *metrics; i++) write_metric(to, &metrics[i], f);
    for (const struct status_field *field = status_fields; field->name; field++) {
        const char *type = field->kind == STATUS_COUNTER ? "counter" : "gauge";
        if (field->metric)
            write_metric(to, &(struct metric){field->metric, type, field_value, field->name, field->help}, f);
    }
}

/* The hosts are a metric of their own, because further labels would change the series of the problems. */
static void write_hosts(FILE *to, const struct cluster_facts *f)
{
    fputs("# HELP quorumfs_host_info 1 for each member whose host has a name of its own, also while it is down.\n"
          "# TYPE quorumfs_host_info gauge\n",
          to);
    for (unsigned i = 0; f && i < f->n; i++) {
        const struct member_words host = member_host(f, f->nodes[i].member.id);
        if (!f->nodes[i].is_member || !host.text[0]) continue;
        fprintf(to, "quorumfs_host_info{node=\"%" PRIu64 "\",host=\"", f->nodes[i].member.id);
        put_label(to, host.text);
        fputs("\"} 1\n", to);
    }
}

void report_problem_metric(FILE *to, const struct problems *list)
{
    write_hosts(to, list->facts);
    fputs("# HELP quorumfs_problem 1 for each problem or warning that quorumfs status reports.\n"
          "# TYPE quorumfs_problem gauge\n",
          to);
    problems_each(p, list)
    {
        fprintf(to, "quorumfs_problem{node=\"%" PRIu64 "\",code=\"%s\",severity=\"%s\",subject=\"", p->node,
                problem_code_name(p->code), problem_severity_name(p->severity));
        put_label(to, p->subject);
        fputs("\"} 1\n", to);
    }
}
