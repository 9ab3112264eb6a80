/* Health rules and HTTP documents, for states that are slow to produce in a real cluster. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>
#undef fail /* cli.h declares a function of this name. */

#include "base/format.h"
#include "admin/client/reports/copies.h"
#include "admin/client/reports/diagnose.h"
#include "kv/space/removal.h"
#include "admin/monitor/health.h"
#include "admin/monitor/remedy.h"
#include "admin/monitor/report.h"
#include "kv/server/cluster/traffic.h"
#include "tests/unit/cli/census_line.h"

#define FULL        "shortage_level full"
#define BLOCKED     "shortage_level blocked"
#define LACKS_SPACE "shortage_level low\nmissing_bytes 9\nsnapshot_lacks_bytes 5\n"

/* Lines that override the healthy status of the leader (node 1) and of node 2. */
struct scenario {
    const char *leader, *follower;
    const char *problem; /* the code of the only expected one, or NULL */
};

static int fake_status(void *arg, const char *addr, struct buf *out)
{
    const struct scenario *s = arg;
    char text[2048];
    bool leads = strcmp(addr, "a:1") == 0;
    snprintf(text, sizeof text,
             "peer.2 replicate 20000 recent\n%s\nid %d\nrole %s\nstanding voter\nleader 1\ncommit 20000\ncluster ab\n"
             "member.1 voter sound a:1\nmember.2 learner sound b:1\n",
             leads ? s->leader : s->follower, leads ? 1 : 2, leads ? "leader" : "follower");
    buf_append(out, text, strlen(text));
    return 0;
}

static void collect(struct scenario s, struct cluster_facts *f)
{
    struct cluster cluster = {.n = 1, .members = {{.id = 1, .addr = "a:1"}}};
    facts_collect(&(struct facts_source){.status = fake_status, .arg = &s}, &cluster, f);
}

static void test_health_rules(void **state)
{
    static const struct scenario scenarios[] = {
        {"", "", NULL},
        {"peer.2 replicate 10000 recent", "", NULL},
        {"peer.2 replicate 9999 recent", "", "node-lagging"},
        {"peer.2 probe 20000 silent", "", "node-cut-off"},
        {"", "standing fenced", "node-rebuilding"},
        {"", "cluster cd", "other-cluster"},
        {"disk late", "", "disk-stalled"},
        {"", "shortage bytes\nshortage_level low", "disk-full"},
        {"", "version 0.13.0\nleader 0", "node-outdated"},
        {"link.2 down 0 0", "link.1 down 0 0", "link-down"},
        {"link.2 down 0 0", "version 0.13.0\nleader 0\nlink.1 down 0 0", "node-outdated"},
        {"", "version 0.14.0", NULL},
        {"", "version 0.100.0", NULL},
        {"writes_refused 1", "", "cluster-full"},
        {"", "shortage none\nshortage_level none\nshortage_cause others", NULL},
        {"", "shortage inodes\nshortage_level low", "disk-full"},
        {"peer.2 replicate 9999 recent", "shortage bytes\nshortage_level full\nmissing_bytes 9", "disk-full"},
        {"duplicate_id 2", "", "node-cloned"},
        {"", "lost_parts 1", "data-lost"},
        {"", "tls_expires 99999999999", NULL},
        {"", "tls_expires 1", "certificate-expiring"},
    };
    for (const struct scenario *s = scenarios; s < scenarios + sizeof scenarios / sizeof *s; s++) {
        struct cluster_facts f;
        collect(*s, &f);
        struct problems list = health_check(&f);
        size_t count = 0;
        problems_each(p, &list) count += p->severity != SEVERITY_WARNING;
        assert_int_equal(count, s->problem != NULL);
        assert_string_equal(problems_verdict(&list), s->problem ? "degraded" : "ok");
        if (s->problem) assert_string_equal(problem_code_name(list.v[0].code), s->problem);
        problems_free(&list);
        facts_free(&f);
    }
}

static void test_a_faulty_disk_explains_a_lack_of_space(void **state)
{
    static const char *const status_and_remedy[][2] = {
        {LACKS_SPACE "disk.0 ok 1000 500 1 /data\ndisk.1 ok 9 0 9 /a", "Delete files"},
        {LACKS_SPACE "disk.0 ok 1000 500 1 /data\ndisk.1 missing 0 0 0 /a", "Bring back"},
    };
    for (size_t i = 0; i < sizeof status_and_remedy / sizeof *status_and_remedy; i++) {
        struct cluster_facts f;
        collect((struct scenario){"", status_and_remedy[i][0], NULL}, &f);
        struct problems list = health_check(&f);
        const struct problem *p = problems_find(&list, i ? PROBLEM_NODE_CATCHING_UP : PROBLEM_DISK_FULL, 2);
        assert_non_null(p);
        assert_non_null(strstr(p->remedy, status_and_remedy[i][1]));
        problems_free(&list);
        facts_free(&f);
    }
}

static void test_the_chart_has_remedies_that_work_in_a_pod(void **state)
{
    struct cluster_facts f;
    collect((struct scenario){"", LACKS_SPACE, NULL}, &f);
    snprintf(f.nodes[0].member.addr, ADDR_MAX, "n1.quorumfs:7100");
    struct problems list = {.facts = &f};
    PROBLEM_ADD(&list, NODE_DOWN, .node = &f.nodes[1], .remedy = REMEDY_START_OR_REPLACE, .advice = "systemctl");
    PROBLEM_ADD(&list, CLUSTER_FULL, .remedy = REMEDY_DELETE_SNAPSHOTS);
    PROBLEM_ADD(&list, PARITY_STUCK, .remedy = REMEDY_USUAL);
    assert_non_null(strstr(list.v[0].remedy, "kubectl describe pod"));
    assert_non_null(strstr(list.v[1].remedy, "`quorumfs pod purge all`"));
    assert_non_null(strstr(list.v[2].remedy, "dataDisks"));
    problems_free(&list);
    facts_free(&f);
}

static void test_the_chart_purges_no_claim_for_the_files_of_others(void **state)
{
    static const char *const status_and_remedy[][2] = {
        {"shortage_level full\nshortage_cause residents\ndisk_total 100\nlog_live_bytes 30", "Other programs' files"},
        {"shortage_level full\nshortage_cause others\ndisk_total 100\nlog_live_bytes 70", "pod purge all"},
    };
    for (size_t i = 0; i < sizeof status_and_remedy / sizeof *status_and_remedy; i++) {
        struct cluster_facts f;
        collect((struct scenario){status_and_remedy[i][0], status_and_remedy[i][0], NULL}, &f);
        snprintf(f.nodes[0].member.addr, ADDR_MAX, "n1.quorumfs:7100");
        struct problems list = {.facts = &f};
        PROBLEM_ADD(&list, CLUSTER_FULL, .remedy = remedy_for_space(&f));
        assert_non_null(strstr(list.v[0].remedy, status_and_remedy[i][1]));
        assert_int_equal(strstr(list.v[0].remedy, "purge") != NULL, i);
        problems_free(&list);
        facts_free(&f);
    }
}

/* An absent member keeps the level low, although all others run the previous release. */
static void test_an_outdated_cluster_is_told_of_absent_members(void **state)
{
    struct cluster_facts f;
    collect((struct scenario){"version 0.14.0\nformat_level 0.8.0\nformat_supported 0.14.0", "", NULL}, &f);
    struct problems list = health_check(&f);
    assert_int_equal(list.n, 1);
    assert_int_equal(list.v[0].code, PROBLEM_CLUSTER_OUTDATED);
    assert_non_null(strstr(list.v[0].remedy, "start or remove"));
    problems_free(&list);
    facts_free(&f);
}

static int lone_damaged_node(void *arg, const char *addr, struct buf *out)
{
    buf_printf(out, "id 1\ncluster ab\nmember.1 voter sound a:1\nlost_parts 1\n%s\n", (const char *)arg);
    return 0;
}

/* A scrub would wait for a leader that cannot be elected. */
static void test_lost_data_without_a_quorum_needs_recovery(void **state)
{
    static char *const status_and_remedy[][2] = {
        {"role leader\nstanding voter\nleader 1", "scrub --list-damaged"},
        {"role follower\nstanding fenced\nleader 0", "recover --from-survivor DATA_DIR --address ADDRESS"},
    };
    for (size_t i = 0; i < sizeof status_and_remedy / sizeof *status_and_remedy; i++) {
        struct cluster cluster = {.n = 1, .members = {{.id = 1, .addr = "a:1"}}};
        struct cluster_facts f;
        facts_collect(&(struct facts_source){.status = lone_damaged_node, .arg = status_and_remedy[i][0]}, &cluster,
                      &f);
        struct problems list = health_check(&f);
        const struct problem *p = problems_find(&list, PROBLEM_DATA_LOST, 1);
        assert_non_null(p);
        assert_non_null(strstr(p->remedy, status_and_remedy[i][1]));
        problems_free(&list);
        facts_free(&f);
    }
}

static void test_counted_limits_warn_at_nine_tenths(void **state)
{
    static const char *const below_and_at[][2] = {
        {"snapshots 5000\nsnapshots_manual 1799", "snapshots_manual 1800"},
        {"snapshots 8999", "snapshots 9000"},
        {"backups 14", "backups 15"},
        {"sessions 58982", "sessions 58983"},
        {"watches 14745", "watches 14746"},
        {"clients 900", "clients 900\nclients_limit 1000"},
    };
    for (size_t i = 0; i < sizeof below_and_at / sizeof *below_and_at; i++) {
        for (unsigned expected = 0; expected < 2; expected++) {
            struct cluster_facts f;
            unsigned count = 0;
            collect((struct scenario){.leader = below_and_at[i][expected], .follower = ""}, &f);
            struct problems list = health_check(&f);
            problems_each(p, &list) count += p->code == PROBLEM_LIMIT_NEAR;
            assert_int_equal(count, expected);
            problems_free(&list);
            facts_free(&f);
        }
    }
}

static void test_omitted_clients_are_reported(void **state)
{
    struct cluster_facts f;
    collect((struct scenario){.leader = "clients_omitted 7", .follower = ""}, &f);
    struct problems list = health_check(&f);
    assert_non_null(problems_find(&list, PROBLEM_CLIENTS_OMITTED, 1));
    assert_null(problems_find(&list, PROBLEM_CLIENTS_OMITTED, 2));
    problems_free(&list);
    facts_free(&f);
}

/* Returns the event of the warning about a leader with further numbered lines, or 0. */
static uint64_t event_near_limit(const char *key, const char *value, unsigned first, unsigned last)
{
    struct buf lines = {0};
    struct cluster_facts f;
    uint64_t event = 0;
    for (unsigned i = first; i <= last; i++) buf_printf(&lines, "%s.%u %s%u\n", key, i, value, i);
    collect((struct scenario){.leader = (const char *)lines.p, .follower = ""}, &f);
    struct problems list = health_check(&f);
    problems_each(p, &list) event += p->code == PROBLEM_LIMIT_NEAR ? p->event : 0;
    problems_free(&list);
    facts_free(&f);
    buf_free(&lines);
    return event;
}

static void test_many_members_and_stores_give_a_clearable_warning(void **state)
{
    assert_int_equal(event_near_limit("member", "learner sound c:", 3, 8), 0);
    assert_int_equal(event_near_limit("member", "learner sound c:", 3, 9), 9);
    assert_int_equal(event_near_limit("disk", "ok 9000 9000 0 /disk", 0, 21), 0);
    assert_int_equal(event_near_limit("disk", "ok 9000 9000 0 /disk", 0, 22), 22);
}

/* `lines` holds further status lines for each of three voters, or NULL for one that is down. Node 1 leads. */
static int voter_status(void *lines, const char *addr, struct buf *out)
{
    char text[2048];
    int id = addr[0] - 'a' + 1;
    const char *own = ((const char **)lines)[id - 1];
    if (!own) return -ECONNREFUSED;
    snprintf(text, sizeof text,
             "%s\nid %d\nrole %s\nstanding voter\nleader 1\n"
             "member.1 voter sound a:1\nmember.2 voter sound b:1\nmember.3 voter sound c:1\n",
             own, id, id == 1 ? "leader" : "follower");
    buf_append(out, text, strlen(text));
    put_usual_census(out);
    return 0;
}

static void expect_verdict(const char *first, const char *second, const char *third, const char *verdict,
                           const char *problem)
{
    const char *lines[] = {first, second, third};
    struct cluster cluster = {.n = 1, .members = {{.id = 1, .addr = "a:1"}}};
    struct cluster_facts f;
    facts_collect(&(struct facts_source){.status = voter_status, .arg = lines}, &cluster, &f);
    for (unsigned i = 0; i < f.n; i++) f.nodes[i].asked_at = 1000;
    struct problems list = health_check(&f);
    assert_string_equal(problems_verdict(&list), verdict);
    if (problem) assert_non_null(strstr(list.v[0].text, problem));
    problems_free(&list);
    facts_free(&f);
}

static void expect_summary(const char *second, const char *third, const char *summary)
{
    const char *lines[] = {"", second, third};
    struct cluster cluster = {.n = 1, .members = {{.id = 1, .addr = "a:1"}}};
    struct cluster_facts f;
    facts_collect(&(struct facts_source){.status = voter_status, .arg = lines}, &cluster, &f);
    struct words words = health_summary(&f);
    assert_string_equal(words.text, summary);
    facts_free(&f);
}

static void test_only_complete_voters_count_for_surviving(void **state)
{
    static const char *const faults[] = {NULL, "standing fenced", BLOCKED, "missing_bytes 1", "leader 0"};
    expect_summary("", "", "survives 1 failure: 3 of 3 voters working");
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++)
        expect_summary("", faults[i], "survives no failure: 2 of 3 voters working");
    expect_summary(NULL, NULL, "the cluster is unavailable");
}

static void test_a_cluster_that_hangs_is_unavailable(void **state)
{
    expect_verdict("", "", BLOCKED, "degraded", "node 3 (c) has a full disk");
    expect_verdict("", "", FULL, "degraded", "node 3 (c) is low on disk space");
    expect_verdict("", NULL, FULL, "degraded", "node 2 (b) does not answer");
    expect_verdict("", NULL, BLOCKED, "unavailable", "disk space");
    expect_verdict("", "snapshot_lacks_bytes 5", BLOCKED, "unavailable", "disk space");
    expect_verdict("", "forked 1", "", "degraded", "node 2 (b) has acknowledged writes that the leader lacks");
    expect_verdict("commit_stalled 1", "", "", "unavailable", "cannot commit");
}

static void test_a_cluster_below_the_floor_is_unavailable(void **state)
{
    expect_verdict("version 0.2.0", "", "", "unavailable", "formats of 0.2.0");
    expect_verdict("version 0.11.0\nformat_level 0.9.0\nformat_supported 0.11.0", "", "", "unavailable", "of 0.9.0");
    expect_verdict("version 0.14.0\nformat_level 0.13.0\nformat_supported 0.14.0", "", NULL, "unavailable",
                   "of 0.13.0");
    expect_verdict("version 0.14.0\nformat_level 0.14.0\nformat_supported 0.14.0", "", "", "ok", NULL);
}

static void test_a_member_that_lacks_data_degrades_the_cluster(void **state)
{
    expect_verdict("", "", "file_data complete\nmissing_bytes 0\nbehind_seconds 9", "ok", NULL);
    expect_verdict("missing_bytes 3221225472", "", "", "degraded", "node 1 (a) lacks 3.0G of file data");
    expect_verdict("", "", "missing_bytes 1\nrefill_seconds 119", "degraded",
                   "lacks 1 byte of file data, about 119 s left");
    expect_verdict("", "", "missing_bytes 1\nrefill_seconds 600", "degraded", "about 10 min left");
    expect_verdict("", "", "missing_bytes 1\nrefill_seconds 100000", "degraded", "about 28 h left");
    expect_verdict("", "file_data checking", "", "degraded", "node 2 (b) is checking");
    expect_verdict("", "snapshot_blocks_left 1", "", "degraded", "node 2 (b) is receiving a snapshot");
    expect_verdict("", "behind_seconds 10", "", "degraded", "node 2 (b) lags");
    expect_verdict("peer.3 snapshot 0 recent", "", "", "degraded", "node 3 (c) lags");
}

static void test_the_majority_decides_which_clock_is_wrong(void **state)
{
    expect_verdict("clock 1050", "clock 950", "", "ok", NULL);
    expect_verdict("clock 1000", "clock 1000", "clock 1061", "degraded", "node 3 (c) has a clock that is 61 s ahead");
    expect_verdict("clock 100", "clock 1000", "", "degraded", "node 1 (a) has a clock that is 900 s behind");
    expect_verdict("clock 100", "clock 100", "clock 1000", "degraded", "node 3 (c) has a clock that is 900 s ahead");
    expect_verdict("clock 100", "clock 100", "clock 100", "degraded", "this machine has a clock that is 900 s ahead");
}

/* Returns both documents in one text, for the caller to free. */
static char *documents(const char *leader_lines)
{
    struct cluster_facts f;
    char *text;
    size_t size;
    FILE *to = open_memstream(&text, &size);
    collect((struct scenario){leader_lines, "", NULL}, &f);
    report_metrics(to, &f);
    struct problems list = health_check(&f);
    report_overview(to, &f, &list, 0);
    problems_free(&list);
    fclose(to);
    facts_free(&f);
    return text;
}

static void test_lost_file_names_are_not_served(void **state)
{
    char *text = documents("lost_parts 1\nlost.0 0 4096 salaries.txt");
    assert_non_null(strstr(text, "quorumfs_lost_ranges{node=\"1\"} 1\n"));
    assert_null(strstr(text, "salaries"));
    free(text);
}

static void test_commit_histogram(void **state)
{
    struct kv__traffic traffic = {0};
    struct buf lines = {0};
    kv__traffic_commit(&traffic, 1, 125 * NS_PER_US);
    kv__traffic_commit(&traffic, 1, 126 * NS_PER_US);
    kv__traffic_commit(&traffic, 1, 60 * NS_PER_S);
    kv__traffic_status(&traffic, &lines);
    put_u8(&lines, 0);
    char *text = documents((const char *)lines.p);
    assert_non_null(strstr(text, "le=\"0.000125\"} 1\n"));
    assert_non_null(strstr(text, "le=\"0.00025\"} 2\n"));
    assert_non_null(strstr(text, "le=\"8.192\"} 2\n"));
    assert_non_null(strstr(text, "le=\"+Inf\"} 3\n"));
    assert_non_null(strstr(text, "_sum{node=\"1\"} 60.000251\n"));
    assert_null(strstr(text, "_sum{node=\"2\"}")); /* It reports no counters. */
    free(text);
    buf_free(&lines);
}

/* Two copies on three members, of which each holds 2 MiB. */
static struct kv_copies_status two_copies(void)
{
    struct kv_copies_status s = {.settings = {.copies = 2, .min = 1, .out_after_s = 60},
                                 .placing = true,
                                 .effective = 2,
                                 .survives = 1,
                                 .bytes_by_copies[2] = 3 * MIB,
                                 .size_bytes = 9 * MIB,
                                 .avail_bytes = 6 * MIB,
                                 .nmembers = 3};
    for (unsigned i = 0; i < s.nmembers; i++)
        s.members[i] = (struct kv_member_copies){.id = i + 1, .reachable = true, .held_bytes = 2 * MIB};
    return s;
}

/* The caller frees the line. */
static char *copies_line(const struct kv_copies_status *status)
{
    struct buf encoded = {0}, line = {0};
    kv_copies_status_encode(status, &encoded);
    buf_printf(&line, "copies_status ");
    for (size_t i = 0; i < encoded.n; i++) buf_printf(&line, "%02x", encoded.p[i]);
    buf_free(&encoded);
    return (char *)line.p;
}

static void expect_copies_problem(const struct kv_copies_status *status, const char *problem)
{
    char *line = copies_line(status), *lines = str_printf("%s\nwrites_refused %d", line, !status->avail_bytes);
    expect_verdict(lines, "", "", problem ? "degraded" : "ok", problem);
    free(lines);
    free(line);
}

static void test_only_a_missing_copy_degrades_the_cluster(void **state)
{
    struct kv_copies_status s = two_copies();
    s.moving_bytes = MIB;
    s.members[2].state = KV_MEMBER_DRAINING;
    expect_copies_problem(&s, NULL);
    s.members[2].stuck = KV_STUCK_SPACE;
    expect_copies_problem(&s, "the data of node 3 (c) cannot move: the other members have too little free space");
    s.short_bytes = MIB;
    expect_copies_problem(&s, "1.0M of file data has fewer than 2 copies");
    s.bytes_by_copies[0] = MIB;
    expect_copies_problem(&s, "1.0M of file data has no reachable copy");
    s = two_copies();
    s.avail_bytes = 0;
    s.members[1].free_bytes = MIB;
    expect_copies_problem(
        &s, "writes fail, because too few members have disk space for 2 copies (fullest: node 1 (a), 3 (c))");
    s.placing = false;
    s.settings.copies = KV_COPIES_AUTO;
    s.effective = 3;
    s.members[0].free_bytes = MIB;
    expect_copies_problem(&s,
                          "writes fail, because too few members have disk space for 3 copies (fullest: node 3 (c))");
    s.settings.min = 3;
    s.members[0].reachable = false;
    expect_copies_problem(&s, "writes fail, because they need 3 copies and too few members are running");
    expect_verdict("", "disk.1 retiring 9 5 1 /a", "", "ok", NULL);
    expect_verdict("", "disk.1 missing 0 0 0 /my disk", "", "degraded",
                   "node 2 (b) cannot use the disk /my disk (missing)");
}

static void test_copies_and_disks_are_served(void **state)
{
    struct kv_copies_status s = two_copies();
    s.survives = 0;
    s.bytes_by_copies[1] = MIB;
    char *line = copies_line(&s), *lines = str_printf("%s\ndisk.1 failed 9 5 1 /a\"\xff\ndisk_note.1 replace it", line);
    char *text = documents(lines);
    assert_non_null(strstr(text, "quorumfs_data_bytes{node=\"1\",copies=\"2\"} 3145728\n"));
    assert_non_null(strstr(text, "quorumfs_member_held_bytes{node=\"1\",member=\"3\"} 2097152\n"));
    assert_non_null(strstr(text, "quorumfs_cluster_available_bytes{node=\"1\"} 6291456\n"));
    assert_non_null(strstr(text, "quorumfs_store_faulty{node=\"1\",path=\"/a\\\"?\"} 1\n"));
    assert_non_null(strstr(text, "quorumfs_store_available_bytes{node=\"1\",path=\"/a\\\"?\"} 5\n"));
    assert_non_null(strstr(text, "\"note\":\"replace it\""));
    assert_null(strstr(text, "quorumfs_copies{node=\"2\""));

    struct cluster_facts f;
    struct buf leader = {0};
    struct census one_copy = three_voters(s.settings, true);
    one_copy.settled[1] = MIB;
    put_census(&leader, &one_copy);
    buf_printf(&leader, "%s", line);
    facts_collect(&(struct facts_source){.status = voter_status, .arg = (const char *[]){(char *)leader.p, "", ""}},
                  &(struct cluster){.n = 1, .members = {{.id = 1, .addr = "a:1"}}}, &f);
    assert_int_equal(health_survives(&f), 0);
    buf_free(&leader);
    facts_free(&f);
    free(text);
    free(lines);
    free(line);
}

enum { FIRST = 1, SECOND = 2, THIRD = 4 };
static const char *others_lines = ""; /* in the status of nodes 1 and 2 */

/* Judges the removal of node 3, whose own status has these lines. */
static enum drain_step step_for(const struct kv_copies_status *s, const struct census *census, const char *own,
                                bool succeeded)
{
    struct buf lines = {0};
    struct cluster_facts f;
    char *line = copies_line(s);
    if (s->nmembers == 4) buf_printf(&lines, "member.4 voter sound d:1\npeer.4 probe 0 silent\n"); /* It is down. */
    buf_printf(&lines, "%s%s\n", others_lines, line);
    put_census(&lines, census);
    facts_collect(&(struct facts_source){.status = voter_status,
                                         .arg = (const char *[]){(char *)lines.p, others_lines, own, NULL}},
                  &(struct cluster){.n = 1, .members = {{.id = 1, .addr = "a:1"}}}, &f);
    const struct safety_view view = copies_view(&f);
    const struct forecast_change change = {.leave = 3, .join.id = succeeded ? REMOVAL_ANY_SUCCESSOR : 0};
    enum drain_step step = removal_judge(&view, &change, 0).step;
    facts_free(&f);
    buf_free(&lines);
    free(line);
    return step;
}

static void test_what_a_removal_needs(void **state)
{
    struct kv_copies_status s = two_copies();
    struct census c = three_voters(s.settings, true);
    c.settled[FIRST | THIRD] = MIB;
    assert_int_equal(step_for(&s, &c, "", false), DRAIN_MOVE);
    s.members[2].reachable = c.budget.members[2].reachable = c.budget.members[2].present = false;
    assert_int_equal(step_for(&s, &c, "", false), DRAIN_MOVE); /* A new leader has no report from it yet. */
    assert_int_equal(step_for(&s, &c, NULL, false), DRAIN_DONE);
    s.members[2].last_copy_bytes = c.settled[THIRD] = 1;
    assert_int_equal(step_for(&s, &c, NULL, true), DRAIN_STRANDED);

    s = two_copies();
    s.effective = s.settings.copies = 3;
    c = three_voters(s.settings, true);
    c.settled[FIRST | THIRD] = MIB;
    assert_int_equal(step_for(&s, &c, "", false), DRAIN_MOVE); /* The setting does not prove that there are copies. */
    s.settings.min = c.budget.settings.min = 3;
    assert_int_equal(step_for(&s, &c, "", false), DRAIN_TOO_FEW);
    assert_int_equal(step_for(&s, &c, "", true), DRAIN_MOVE);
    s.placing = c.budget.has_bands = false;
    assert_int_equal(step_for(&s, &c, "", false), DRAIN_TOO_FEW);
    assert_int_equal(step_for(&s, &c, "", true), DRAIN_MOVE);

    s = two_copies();
    assert_int_equal(step_for(&s, &(struct census){0}, NULL, false), DRAIN_BLOCKED); /* It cannot be decoded. */
}

static void test_a_member_that_is_down_is_no_full_copy(void **state)
{
    enum { FIRST_THREE = 7 };
    struct kv_copies_status s = two_copies();
    s.placing = false;
    s.settings.copies = KV_COPIES_ALL;
    struct census c = {.budget = {.settings = s.settings, .nmembers = 3}, .fresh[FIRST_THREE] = MIB};
    for (unsigned m = 0; m < 4; m++)
        c.budget.members[m] =
            (struct plan_member){.id = m + 1, .voter = true, .reachable = m < 3, .present = m < 3, .capacity = 9 * MIB};
    assert_int_equal(step_for(&s, &c, "", false), DRAIN_DONE);
    s.nmembers = c.budget.nmembers = 4;
    s.members[3].id = 4;
    assert_int_equal(step_for(&s, &c, "", false), DRAIN_BLOCKED);
    assert_int_equal(step_for(&s, &c, "missing_bytes 4096\n", false), DRAIN_BLOCKED); /* It has the rest. */

    /* A block that no member has neither permits nor prevents a removal. */
    others_lines = "file_data incomplete\nmissing_bytes 4096\n";
    assert_int_equal(step_for(&s, &c, others_lines, false), DRAIN_BLOCKED);
    s.nmembers = c.budget.nmembers = 3;
    assert_int_equal(step_for(&s, &c, others_lines, false), DRAIN_DONE);
    assert_int_equal(step_for(&s, &c, "file_data refilling\n", false), DRAIN_DONE);
    others_lines = "";
}

static void test_a_removal_waits_for_confirmed_copies(void **state)
{
    struct kv_copies_status s = two_copies();
    struct census c = three_voters(s.settings, true);
    s.members[2].held_bytes = 0;
    c.settled[FIRST | SECOND] = 2 * MIB;
    assert_int_equal(step_for(&s, &c, "", false), DRAIN_DONE);
    s.moving_bytes = c.settled[FIRST] = MIB; /* Node 3 may have a copy that is not counted. */
    assert_int_equal(step_for(&s, &c, "", false), DRAIN_MOVE);
    s.stuck = KV_STUCK_SPACE;
    c.budget.members[2].degraded = true; /* Only node 3 itself lacks the space. */
    assert_int_equal(step_for(&s, &c, "", false), DRAIN_MOVE);
    c.budget.members[2].degraded = false;
    c.budget.members[1].capacity = 2 * MIB;
    assert_int_equal(step_for(&s, &c, "", false), DRAIN_BLOCKED);
    c.budget.members[2].degraded = true; /* Its other disks may have the only intact copy. */
    assert_int_equal(step_for(&s, &c, "", false), DRAIN_BLOCKED);
    c.budget.members[2].degraded = false;
    c.budget.members[1].capacity = 9 * MIB;
    s.stuck = KV_STUCK_NOT;
    s.moving_bytes = c.settled[FIRST] = 0;
    c.fresh[FIRST | THIRD] = 2 * MIB;
    assert_int_equal(step_for(&s, &c, "", false), DRAIN_MOVE);
    c.budget.members[1].capacity = 3 * MIB;
    assert_int_equal(step_for(&s, &c, "", false), DRAIN_BLOCKED);
    assert_int_equal(step_for(&s, &c, "", true), DRAIN_MOVE);
}

static void test_a_drain_of_columns_continues_while_it_advances(void **state)
{
    enum { ALL = 7 };
    struct kv_copies_status s = two_copies();
    struct census c = {.budget = {.settings = s.settings, .nmembers = 3, .has_bands = true}};
    for (unsigned m = 0; m < 3; m++)
        c.budget.members[m] = (struct plan_member){
            .id = m + 1, .voter = true, .reachable = true, .present = true, .capacity = 5 * MIB, .disk_bytes = 9 * MIB};
    budget_derive(&c.budget);
    census_sets(&c, 2, false)[ALL] = 6 * MIB;
    s.moving_bytes = MIB;
    assert_int_equal(step_for(&s, &c, "", false), DRAIN_BLOCKED);
    s.members[2].state = KV_MEMBER_DRAINING;
    assert_int_equal(step_for(&s, &c, "", false), DRAIN_MOVE);
    s.stuck = KV_STUCK_SPACE;
    assert_int_equal(step_for(&s, &c, "", false), DRAIN_BLOCKED);
    s.stuck = KV_STUCK_NOT;
    s.moving_bytes = 0;
    assert_int_equal(step_for(&s, &c, "", false), DRAIN_BLOCKED);
}

static void test_a_later_release_does_not_count_as_an_earlier_one(void **state)
{
    static struct cluster_facts cluster = {.n = 1};
    struct status *leader = &cluster.nodes[0].status;
    for (unsigned is_earlier = 0; is_earlier < 2; is_earlier++) {
        char text[512] = "";
        FILE *out = fmemopen(text, sizeof text, "w");
        leader->format_level = leader->format_supported = is_earlier ? "0.14.0" : "0.100.0";
        diagnose_warnings(out, &cluster);
        fclose(out);
        assert_int_equal(strstr(text, "until every member is upgraded") != NULL, is_earlier);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_health_rules),
        cmocka_unit_test(test_an_outdated_cluster_is_told_of_absent_members),
        cmocka_unit_test(test_the_chart_has_remedies_that_work_in_a_pod),
        cmocka_unit_test(test_the_chart_purges_no_claim_for_the_files_of_others),
        cmocka_unit_test(test_a_faulty_disk_explains_a_lack_of_space),
        cmocka_unit_test(test_lost_data_without_a_quorum_needs_recovery),
        cmocka_unit_test(test_counted_limits_warn_at_nine_tenths),
        cmocka_unit_test(test_omitted_clients_are_reported),
        cmocka_unit_test(test_many_members_and_stores_give_a_clearable_warning),
        cmocka_unit_test(test_only_complete_voters_count_for_surviving),
        cmocka_unit_test(test_a_cluster_that_hangs_is_unavailable),
        cmocka_unit_test(test_a_cluster_below_the_floor_is_unavailable),
        cmocka_unit_test(test_a_member_that_lacks_data_degrades_the_cluster),
        cmocka_unit_test(test_the_majority_decides_which_clock_is_wrong),
        cmocka_unit_test(test_lost_file_names_are_not_served),
        cmocka_unit_test(test_commit_histogram),
        cmocka_unit_test(test_only_a_missing_copy_degrades_the_cluster),
        cmocka_unit_test(test_copies_and_disks_are_served),
        cmocka_unit_test(test_what_a_removal_needs),
        cmocka_unit_test(test_a_member_that_is_down_is_no_full_copy),
        cmocka_unit_test(test_a_removal_waits_for_confirmed_copies),
        cmocka_unit_test(test_a_drain_of_columns_continues_while_it_advances),
        cmocka_unit_test(test_a_later_release_does_not_count_as_an_earlier_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
