/* status.c - `quorumfs status`: asks every member and prints a table, or JSON. */
#include "cli/options.h"
#include "admin/client/reports/copies.h"
#include "admin/client/reports/preview.h"
#include "admin/client/reports/zones.h"
#include "admin/monitor/disks.h"
#include "admin/monitor/health.h"
#include "admin/monitor/local.h"
#include "admin/monitor/placement.h"
#include "admin/monitor/slow.h"
#include "admin/monitor/table.h"
#include "admin/client/compression.h"
#include "admin/client/reports/diagnose.h"
#include "cli/admin/scrub.h"
#include "cli/admin/status_clear.h"
#include "admin/client/member_name.h"
#include "admin/monitor/standby_lag.h"
#include "util/json.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

struct status_args {
    const char *spec, *clear;
    uint64_t timeout_ms;
    bool json, verdict;
};

#define FIELD(member) OPTION_FIELD(struct status_args, member)

static const struct option_row options[] = {
    OPTION_CLIENT(FIELD(spec)),
    {"--timeout TIME", OPTION_TIME, FIELD(timeout_ms), "how long to wait for each member's reply (default 1500ms)", .min = 1,
     .max = KV_ADMIN_WAIT_MAX_MS},
    {"--json", OPTION_ON, FIELD(json), "print a JSON object"},
    {"--check", OPTION_ON, FIELD(verdict), "print a one-line verdict, and exit with 1 if the cluster is degraded"},
    {"--clear CODE", OPTION_TEXT, FIELD(clear), "clear the warnings about a past event, such as disk-errors"},
    {0},
};

static const struct command_line command_line = {
    .name = "status",
    .usage = "usage: quorumfs status [-C CLUSTER] [--timeout TIME] [--json] [--check]\n"
             "       quorumfs status [-C CLUSTER] --clear CODE\n"
             "\n"
             "Shows the members, copies, disks and mounts of a cluster, and what to do about its problems.\n",
    .notes = "The exit code is 3 if the cluster cannot complete operations, as without a leader or a quorum.\n",
    .options = options,
};

static void print_mount(const struct status_mount *m)
{
    char date[IO_DATE_MAX];
    printf("  %s", m->name);
    if (m->mode && strcmp(m->mode, "default") != 0) printf("  (%s)", m->mode);
    if (m->expires) printf("  certificate expires %s", io_date(m->expires, date));
    putchar('\n');
}

static void print_space(const struct cluster_facts *f)
{
    const struct node_facts *leader = &f->nodes[f->leader];
    struct kv_copies_status copies;
    bool known = copies_of_cluster(f, &copies);
    printf("\nspace: %s of file data in %s and %s; %s has %s free of %s\n", shown_size(leader->status.bytes).text,
           shown_count(leader->status.files, "file", "files").text,
           shown_count(leader->status.dirs, "directory", "directories").text,
           known ? "the cluster" : "the leader's disk",
           (known ? sized(status_or(leader->status.free_bytes, copies.avail_bytes)) : shown_size(leader->status.disk_avail)).text,
           (known ? sized(copies.size_bytes) : shown_size(leader->status.disk_total)).text);
    if (status_nonzero(leader->status.free_snapshot_bytes))
        printf("  %s of that free space is in scheduled snapshots, which are deleted when new files need it\n",
               shown_size(leader->status.free_snapshot_bytes).text);
    if (compression_is_used(&leader->status)) compression_print(stdout, &leader->status);
    if (known) placement_print(stdout, f, &copies);
    preview_suggest_copies(stdout, f);
}

static void print_rest(const struct node_facts *leader)
{
    if (status_nonzero(leader->status.snapshots))
        printf("snapshots: %s %s\n", shown_count(leader->status.snapshots, "that retains", "that retain").text,
               shown_size(leader->status.snapshot_bytes).text);
    standby_print(stdout, &leader->status);
    if (status_nonzero(leader->status.backups))
        printf("backups: %" PRIu64 " running; deleting older data frees no space meanwhile\n", leader->status.backups.value);
    if (status_nonzero(leader->status.late_changes) || status_nonzero(leader->status.rescued_changes))
        printf("write-back: %s applied late; %s rescued, with %s saved in lost+found\n",
               shown_count(leader->status.late_changes, "change", "changes").text,
               shown_count(leader->status.rescued_changes, "change", "changes").text,
               shown_count(leader->status.rescued_files, "file", "files").text);
    printf("mounts: %zu\n", leader->status.connected_mounts.n);
    for (size_t i = 0; i < leader->status.connected_mounts.n; i++) print_mount(&leader->status.connected_mounts.v[i]);
}

static void print_lost(const char *node, const struct status_loss *loss)
{
    printf("%s: lost, at least in part: bytes %" PRIu64 " to %" PRIu64 " of %s\n", node, loss->offset,
           loss->offset + loss->length - 1, loss->name);
}

struct absent_disks {
    const struct cluster_facts *facts;
    bool found;
};

static void print_absent_disk(void *arg, const struct node_facts *n, const struct status_disk *disk)
{
    struct absent_disks *disks = arg;
    if (!disk->faulty) return;
    printf("The disk %s of %s may still hold this data. Bring it back before you delete the files.\n", disk->path,
           member_label(disks->facts, n->member.id).text);
    disks->found = true;
}

/* What needs somebody: members that lack space, files that have lost bytes. */
static void print_needs(const struct cluster_facts *f)
{
    bool lost = false;
    for (unsigned i = 0; i < f->n; i++) {
        const struct node_facts *n = &f->nodes[i];
        if (status_nonzero(n->status.snapshot_lacks_bytes)) {
            printf("\n%s needs %s more disk space for its copy of the files.\n",
                   member_label(f, n->member.id).text, shown_size(n->status.snapshot_lacks_bytes).text);
        }
        if (!status_nonzero(n->status.lost_parts)) continue;
        if (!lost) printf("\n");
        lost = true;
        const struct member_words node = member_label(f, n->member.id);
        for (size_t k = 0; k < n->status.losses.n; k++) print_lost(node.text, &n->status.losses.v[k]);
        if (status_nonzero(n->status.lost_more))
            printf("%s: the list is full; further losses appear after these files are restored or deleted\n", node.text);
    }
    if (!lost) return;
    bool silent = false;
    struct absent_disks disks = {.facts = f};
    for (unsigned i = 0; i < f->n; i++) {
        disks_each(&f->nodes[i], print_absent_disk, &disks);
        if (f->nodes[i].answered || f->nodes[i].seat[0] == '-') continue;
        printf("Start %s before you delete the files. It does not answer and may still hold this data.\n",
               member_label(f, f->nodes[i].member.id).text);
        silent = true;
    }
    if (!silent && !disks.found) printf("No member holds this data, so reading it fails with EIO.\n");
}

static void add_json(json_t *ctx, const char *key, const char *val)
{
    uint64_t v;
    if (strcmp(key, STATUS_KEY(copies_status)) == 0) return; /* print_json() decodes it */
    if (strcmp(key, STATUS_KEY(census)) == 0) return;
    bool number = parse_u64(val, &v) && v <= INT64_MAX && strcmp(key, "digest") != 0 && strcmp(key, "cluster") != 0;
    json_t *text = number ? NULL : json_string(val);
    if (number || text) {
        json_object_set_new(ctx, key, number ? json_integer((json_int_t)v) : text);
        return;
    }
    char name[80], *coded = base64_of(slice_str(val)); /* a lost file whose name is no UTF-8 */
    snprintf(name, sizeof name, "%s_base64", key);
    json_object_set_new(ctx, name, json_string(coded));
    free(coded);
}

static void print_json(const struct cluster_facts *f, const struct problems *problems)
{
    json_t *root = json_object(), *members = json_array();
    for (unsigned i = 0; i < f->n; i++) {
        const struct node_facts *n = &f->nodes[i];
        json_t *m = json_object();
        json_set_number(m, "id", n->member.id);
        json_object_set_new(m, "address", json_string(n->member.addr));
        char host[IDENTITY_NAME_MAX + 1];
        if (facts_host(f, n->member.id, host)) json_object_set_new(m, "host", json_string(host));
        zones_set_json(f, n->member.id, m);
        json_object_set_new(m, "seat", json_string(n->seat));
        json_object_set_new(m, "answered", json_boolean(n->answered));
        if (n->err) json_object_set_new(m, "error", json_string(err_text(n->err)));
        for (size_t k = 0; k < n->status.lines.n; k++) {
            const struct status_line *line = &n->status.lines.v[k];
            if (strncmp(line->key, "client.", strlen("client.")) != 0) add_json(m, line->key, line->value); /* see `top` */
        }
        json_object_set_new(m, "witness", json_boolean(copies_is_witness(f, n)));
        json_object_set_new(m, "disks", disks_json(n));
        json_object_set_new(m, "links", slow_links_json(n));
        json_array_append_new(members, m);
    }
    bool led = f->leader >= 0;
    json_object_set_new(root, "leader",
                        led ? json_integer((json_int_t)f->nodes[f->leader].member.id) : json_null());
    json_object_set_new(root, "quorum", json_boolean(health_has_quorum(f)));
    problems_set_json(problems, root);
    json_set_number(root, "survives", health_survives(f));
    struct kv_copies_status copies;
    json_object_set_new(root, "copies",
                        copies_of_cluster(f, &copies) ? placement_json(&f->nodes[f->leader].status) : json_null());
    standby_set_json(f, root);
    json_object_set_new(root, "slow", slow_notes(f));
    json_object_set_new(root, "members", members);
    put_json(root, JSON_INDENT(2) | JSON_PRESERVE_ORDER);
}

static void print_missing(const struct cluster_facts *f)
{
    if (f->voters == 0) {
        printf("\nno member of a cluster answered at the given addresses\n");
        return;
    }
    char *missing = facts_missing(f);
    printf("\n%s: %s\n", f->leader < 0 ? "no leader with a majority" : "nothing can be written", missing);
    free(missing);
}

static void print_verdict(const struct problems *problems)
{
    const char *separator = ":";
    fputs(problems_verdict(problems), stdout);
    problems_each(p, problems) {
        if (p->severity == SEVERITY_WARNING) continue;
        printf("%s %s", separator, p->text);
        separator = ";";
    }
    putchar('\n');
}

int cmd_status(int argc, char **argv)
{
    struct status_args a = {0};
    struct cluster cluster;
    int code = options_parse(&command_line, argc, argv, &a, NULL);
    if (!code && a.clear && (a.json || a.verdict)) code = usage_error("status", "--clear cannot be combined with --json or --check");
    if (!code) code = cluster_parse("status", a.spec, &cluster);
    if (code) return code;
    if (a.clear) return status_clear(&cluster, a.clear, a.timeout_ms);
    struct cluster_facts f;
    struct io_loop *loop = io_loop_new();
    facts_ask_within(loop, &cluster, a.timeout_ms, &f);
    io_loop_free(loop);
    const bool outdated = diagnose_outdated_level(&f), healthy = !outdated && health_has_quorum(&f);
    struct problems problems = local_check(&f, &cluster, 0);
    bool degraded = strcmp(problems_verdict(&problems), "ok") != 0;
    if (a.json) {
        print_json(&f, &problems);
    } else if (a.verdict) {
        print_verdict(&problems);
        if (!healthy) diagnose_unreachable(stderr, &f);
    } else if (outdated) {
        print_verdict(&problems);
        for (const struct node_facts *n = f.nodes; n < f.nodes + f.n; n++)
            printf("  %s: %s\n", member_label(&f, n->member.id).text,
                   n->answered ? status_shown(n->status.version) : "does not answer");
        problems_print_remedies(stdout, &problems);
    } else {
        printf("%s\n\n", health_summary(&f).text);
        status_table(stdout, &f);
        if (f.leader >= 0) print_space(&f);
        disks_print(stdout, &f);
        slow_print_notes(stdout, &f);
        if (f.leader >= 0) print_rest(&f.nodes[f.leader]);
        scrub_print_status(&f);
        bool leaderless = !healthy && !health_outage(&f);
        const struct problem *own_fault = problems_find(&problems, PROBLEM_IDENTITY_REVOKED, 0);
        if (!own_fault) own_fault = problems_find(&problems, PROBLEM_MACHINE_CUT_OFF, 0);
        if (leaderless && !own_fault) print_missing(&f);
        if (own_fault) printf("\n%s\n", own_fault->text); /* The cluster itself may be healthy. */
        else if (degraded) print_verdict(&problems);
        print_needs(&f);
        problems_print_warnings(stdout, &problems);
        diagnose_warnings(stdout, &f);
        problems_print_remedies(stdout, &problems);
    }
    facts_free(&f);
    problems_free(&problems);
    if (!healthy) return EXIT_UNREACHABLE;
    return a.verdict && degraded ? EXIT_FAILED : EXIT_OK;
}
