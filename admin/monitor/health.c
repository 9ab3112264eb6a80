/* health.c - decides whether a cluster is healthy. docs/MONITORING.md lists the rules. */
#include "admin/monitor/health.h"
#include "admin/client/diagnose.h"
#include "admin/client/catch_up.h"
#include "admin/client/copies.h"
#include "admin/monitor/disks.h"
#include "admin/monitor/placement.h"
#include "admin/monitor/slow.h"

#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

#define LAG_ENTRIES_MAX   10000
#define LAG_SECONDS_MAX   10
#define LOW_SPACE_PERCENT 5
#define LOW_SPACE_BYTES   (UINT64_C(1) << 30)
#define CLOCK_ERROR_MAX_S 60
#define EXPIRY_MARGIN_S   (UINT64_C(7) * 24 * 3600)

const char *health_outage(const struct cluster_facts *f)
{
    struct safety_view view = copies_view(f);
    return safety_outage(&view);
}

bool health_has_quorum(const struct cluster_facts *f)
{
    struct safety_view view = copies_view(f);
    return safety_has_quorum(&view);
}

unsigned health_survives(const struct cluster_facts *f)
{
    struct safety_view view = copies_view(f);
    return safety_survives(&view);
}

struct words health_summary(const struct cluster_facts *f)
{
    struct words w = {"the cluster is unavailable"};
    struct safety_view view = copies_view(f);
    unsigned survives = safety_survives(&view);
    if (!health_has_quorum(f)) return diagnose_is_revoked(f) ? (struct words){"the cluster refuses this identity"} : w;
    snprintf(w.text, sizeof w.text, "survives %.24s: %u of %.24s working",
             survives ? counted(survives, "failure", "failures").text : "no failure", safety_working_voters(&view),
             counted(f->voters, "voter", "voters").text);
    return w;
}

uint64_t health_lag(const struct cluster_facts *f, const struct node_facts *n)
{
    if (f->leader < 0 || n == &f->nodes[f->leader]) return 0;
    uint64_t commit = status_or(f->nodes[f->leader].status.commit, 0);
    return commit > n->match ? commit - n->match : 0;
}

const char *health_node_fault(const struct node_facts *n) { return safety_node_fault(n->answered ? &n->status : NULL); }

static const char *replication_fault(const struct cluster_facts *f, const struct node_facts *n)
{
    if (n->stranger) return "belongs to another cluster";
    const char *fault = health_node_fault(n);
    if (fault || f->leader < 0) return fault;
    if (n->silent) return "is not reachable from the leader";
    bool lags = health_lag(f, n) > LAG_ENTRIES_MAX || status_at_least(n->status.behind_seconds, LAG_SECONDS_MAX);
    return lags || n->needs_checkpoint ? "lags far behind the leader" : NULL;
}

static bool is_low_on_space(const struct node_facts *n)
{
    uint64_t limit = min_u64(status_or(n->status.disk_total, UINT64_MAX) / 100 * LOW_SPACE_PERCENT, LOW_SPACE_BYTES);
    return status_below(n->status.disk_avail, limit) || status_nonzero(n->status.log_blocked) ||
           status_nonzero(n->status.snapshot_lacks_bytes);
}

/* A small disk can be too full for new data while most of it is free, because the log keeps a reserve. */
static bool refuses_writes(const struct cluster_facts *f)
{
    unsigned with_space = 0;
    if (!health_has_quorum(f)) return false;
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        with_space += n->votes && n->answered && !status_nonzero(n->status.disk_full);
    return with_space <= f->voters / 2 || status_nonzero(f->nodes[f->leader].status.disk_full);
}

static bool certificate_expires(const struct node_facts *n)
{
    uint64_t expires = status_or(n->status.tls_expires, 0);
    return expires && expires < (uint64_t)time(NULL) + EXPIRY_MARGIN_S;
}

static void add(json_t *problems, const struct node_facts *n, const char *fault)
{
    if (fault) json_array_append_new(problems, json_sprintf("node %" PRIu64 " %s", n->member.id, fault));
}

/* ---- clocks ---- */

static bool has_clock(const struct node_facts *n)
{
    return n->is_member && !n->stranger && status_nonzero(n->status.clock);
}

static int64_t clock_offset(const struct node_facts *n) { return (int64_t)n->status.clock.value - n->asked_at; }

/* A member counts twice as much as this machine, which is often a member too. */
static unsigned agreement(const struct cluster_facts *f, int64_t offset)
{
    unsigned weight = llabs(offset) <= CLOCK_ERROR_MAX_S;
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (has_clock(n) && llabs(clock_offset(n) - offset) <= CLOCK_ERROR_MAX_S) weight += 2;
    return weight;
}

static void add_clock(json_t *problems, const char *subject, int64_t error)
{
    if (llabs(error) <= CLOCK_ERROR_MAX_S) return;
    json_array_append_new(problems, json_sprintf("%s has a clock that is %lld s %s", subject, llabs(error),
                                                 error > 0 ? "ahead" : "behind"));
}

/* The time that most machines agree with counts as correct. */
static void check_clocks(json_t *problems, const struct cluster_facts *f)
{
    int64_t correct = 0;
    char subject[32];
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (has_clock(n) && llabs(clock_offset(n)) > CLOCK_ERROR_MAX_S &&
            agreement(f, clock_offset(n)) > agreement(f, correct))
            correct = clock_offset(n);
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++) {
        snprintf(subject, sizeof subject, "node %" PRIu64, n->member.id);
        if (has_clock(n)) add_clock(problems, subject, clock_offset(n) - correct);
    }
    add_clock(problems, "compared with the nodes, this machine", -correct);
}

/* ---- cloned nodes ---- */

/* The peers notice two copies that both connect to them. Two copies that were both asked show it themselves. */
static bool is_cloned(const struct cluster_facts *f, const struct node_facts *member)
{
    uint64_t process = status_or(member->status.process, 0);
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++) {
        if (n->stranger) continue;
        if (status_equals(n->status.duplicate_id, member->member.id)) return true;
        uint64_t other = n->member.id == member->member.id ? status_or(n->status.process, 0) : 0;
        if (process && other && other != process && !member->stranger) return true;
    }
    return false;
}

/* ---- the verdict ---- */

/* With bands, the cluster can have space although a voter that it may soon need has none. */
static bool lacks_log_space(const struct cluster_facts *f, const struct node_facts *n)
{
    struct safety_view view = copies_view(f);
    struct forecast_input in;
    const struct budget *b = &in.census.budget;
    safety_input(&view, &in);
    plan_set full = in.working & b->voters & ~forecast_logs_with_space(b);
    return b->placing && budget_available(b) && full & budget_find(b, n->member.id);
}

static bool has_stalled(const struct cluster_facts *f, const struct node_facts *n)
{
    struct kv_copies_status copies;
    const struct kv_member_copies *member =
        copies_of_cluster(f, &copies) ? kv_copies_member(&copies, n->member.id) : NULL;
    return member && member->stalled;
}

void health_member_problems(json_t *problems, const struct cluster_facts *f, const struct node_facts *n)
{
    add(problems, n, replication_fault(f, n));
    char *lack = n->stranger ? NULL : catch_up_text(n);
    add(problems, n, lack);
    free(lack);
    if (is_cloned(f, n)) add(problems, n, "is cloned: two processes use its id; stop the copy");
    disks_problems(problems, n);
    if (status_nonzero(n->status.memory_low)) add(problems, n, "is low on memory; its log names the limit");
    if (is_low_on_space(n))
        add(problems, n, "is low on disk space");
    else if (lacks_log_space(f, n))
        add(problems, n, "has too little disk space to take new writes");
    if (has_stalled(f, n)) add(problems, n, "has stopped fetching the file data that it was assigned; see its log");
    if (status_nonzero(n->status.lost_parts)) add(problems, n, "reports lost file data");
    if (status_nonzero(n->status.scrub_last_unrepaired))
        add(problems, n, "has damage that its last scrub could not repair");
    if (certificate_expires(n)) add(problems, n, "has a certificate that is valid for less than a week");
}

json_t *health_problems(const struct cluster_facts *f)
{
    json_t *problems = json_array();
    struct safety_view view = copies_view(f);
    const char *outage = safety_has_majority(&view) ? safety_outage(&view) : "no leader with a quorum is reachable";
    if (outage) json_array_append_new(problems, json_string(outage));
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (n->is_member) health_member_problems(problems, f, n);
    struct kv_copies_status copies;
    bool has_copies = copies_of_cluster(f, &copies);
    if (has_copies) placement_problems(problems, &copies);
    if (has_copies && placement_limits_space(&copies)) {
        if (health_has_quorum(f) && !copies.avail_bytes) json_array_append_new(problems, placement_shortage(&copies));
    } else if (refuses_writes(f)) {
        json_array_append_new(problems, json_string("writes fail, because too few voters have disk space"));
    }
    slow_problems(problems, f);
    check_clocks(problems, f);
    return problems;
}

const char *health_name(const struct cluster_facts *f, const json_t *problems)
{
    if (!health_has_quorum(f)) return "unavailable";
    return json_array_size(problems) ? "degraded" : "ok";
}
