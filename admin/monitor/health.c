/* health.c - decides whether a cluster is healthy. problems.def has the texts, and docs/TROUBLESHOOTING.md the rules.
 */
#include "admin/monitor/health.h"
#include "admin/client/reports/diagnose.h"
#include "admin/client/reports/catch_up.h"
#include "admin/client/reports/copies.h"
#include "admin/client/member_name.h"
#include "admin/monitor/disks.h"
#include "admin/monitor/memory.h"
#include "admin/monitor/placement.h"
#include "admin/monitor/remedy.h"
#include "admin/monitor/slow.h"
#include "admin/monitor/space.h"
#include "admin/monitor/standby_lag.h"
#include "admin/monitor/warnings.h"

#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

#define LAG_ENTRIES_MAX   10000
#define LAG_SECONDS_MAX   10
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
    return commit > n->listed.match ? commit - n->listed.match : 0;
}

static const struct status *reply_of(const struct node_facts *n) { return n->answered ? &n->status : NULL; }

const char *health_node_fault(const struct node_facts *n)
{
    if (safety_fault_of(reply_of(n)) == SAFETY_FENCED && n->status.members.n == 1)
        return "has lost data and needs `quorumfs recover`";
    return safety_node_fault(reply_of(n));
}

/* Returns the problem that a node's own fault amounts to, and selects its remedy. */
static enum problem_code classify(const struct cluster_facts *f, const struct problem_reader *reader,
                                  enum safety_fault fault, struct problem_case *c)
{
    switch (fault) {
    case SAFETY_DOWN:
        remedy_for_silence(f, reader, c);
        return PROBLEM_NODE_DOWN;
    case SAFETY_FORKED:
        return PROBLEM_NODE_FORKED;
    case SAFETY_UNFORMED:
        if (remedy_lacks_member(f)) c->remedy = REMEDY_START_OTHERS;
        return PROBLEM_NODE_UNFORMED;
    case SAFETY_FENCED:
        if (remedy_needs_recovery(f)) return PROBLEM_NODE_STRANDED;
        remedy_for_catching_up(f, c);
        return PROBLEM_NODE_REBUILDING;
    case SAFETY_DISK_STALLED:
        return PROBLEM_DISK_STALLED;
    default:
        check(fault == SAFETY_LEADERLESS || fault == SAFETY_COMMIT_STALLED);
        if (!health_has_quorum(f)) c->remedy = REMEDY_RESTORE_QUORUM;
        return PROBLEM_NODE_CUT_OFF;
    }
}

static bool lags(const struct cluster_facts *f, const struct node_facts *n)
{
    return health_lag(f, n) > LAG_ENTRIES_MAX || status_at_least(n->status.behind_seconds, LAG_SECONDS_MAX) ||
           n->listed.needs_checkpoint;
}

static void check_replication(struct problems *list, const struct cluster_facts *f, const struct node_facts *n)
{
    enum safety_fault fault = safety_fault_of(reply_of(n));
    struct problem_case found = {.node = n, .detail = safety_node_fault(reply_of(n))};
    if (n->stranger) {
        PROBLEM_ADD(list, OTHER_CLUSTER, .node = n);
    } else if (fault != SAFETY_SOUND && fault != SAFETY_LOG_FULL) {
        enum problem_code code = classify(f, &list->reader, fault, &found);
        problems_add(list, code, &found);
    } else if (f->leader >= 0 && n->listed.silent) {
        PROBLEM_ADD(list, NODE_CUT_OFF, .node = n, .detail = "is not reachable from the leader");
    } else if (f->leader >= 0 && lags(f, n) && !space_holds_back(n)) {
        PROBLEM_ADD(list, NODE_LAGGING, .node = n);
    }
}

static void check_file_data(struct problems *list, const struct cluster_facts *f, const struct node_facts *n)
{
    char *lack = n->stranger || space_holds_back(n) ? NULL : catch_up_text(n);
    if (!lack) return;
    struct problem_case found = {.node = n, .detail = lack};
    remedy_for_catching_up(f, &found);
    problems_add(list, PROBLEM_NODE_CATCHING_UP, &found);
    free(lack);
}

static bool certificate_expires(const struct node_facts *n)
{
    uint64_t expires = status_or(n->status.tls_expires, 0);
    return expires && expires < (uint64_t)time(NULL) + EXPIRY_MARGIN_S;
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

/* `n` is NULL for this machine. */
static void add_clock(struct problems *list, const struct node_facts *n, int64_t error)
{
    char amount[48];
    if (llabs(error) <= CLOCK_ERROR_MAX_S) return;
    snprintf(amount, sizeof amount, "%lld s %s", llabs(error), error > 0 ? "ahead" : "behind");
    if (n)
        PROBLEM_ADD(list, CLOCK_WRONG, .node = n, .amount = amount);
    else
        PROBLEM_ADD(list, CLOCK_WRONG, .kind = "this machine", .detail = "compared with the nodes, ", .amount = amount);
}

/* The time that most machines agree with counts as correct. */
static void check_clocks(struct problems *list, const struct cluster_facts *f)
{
    int64_t correct = 0;
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (has_clock(n) && llabs(clock_offset(n)) > CLOCK_ERROR_MAX_S &&
            agreement(f, clock_offset(n)) > agreement(f, correct))
            correct = clock_offset(n);
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (has_clock(n)) add_clock(list, n, clock_offset(n) - correct);
    add_clock(list, NULL, -correct);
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

static bool has_stalled(const struct cluster_facts *f, const struct node_facts *n)
{
    struct kv_copies_status copies;
    const struct kv_member_copies *member =
        copies_of_cluster(f, &copies) ? kv_copies_member(&copies, n->member.id) : NULL;
    return member && member->stalled;
}

static void check_member(struct problems *list, const struct cluster_facts *f, const struct node_facts *n)
{
    if (!n->stranger && diagnose_is_outdated(&n->status)) {
        PROBLEM_ADD(list, NODE_OUTDATED, .node = n, .detail = n->status.version, .amount = level_release(LEVEL_FLOOR));
        return;
    }
    check_replication(list, f, n);
    check_file_data(list, f, n);
    if (is_cloned(f, n)) PROBLEM_ADD(list, NODE_CLONED, .node = n);
    disks_problems(list, n);
    if (status_nonzero(n->status.memory_low)) PROBLEM_ADD(list, MEMORY_LOW, .node = n);
    space_member_problems(list, f, n);
    if (has_stalled(f, n) && !space_holds_back(n)) PROBLEM_ADD(list, FETCH_STALLED, .node = n);
    if (status_nonzero(n->status.lost_parts)) {
        struct problem_case lost = {.node = n, .grade = n->status.lost_parts.value};
        remedy_for_lost_parts(f, &lost);
        problems_add(list, PROBLEM_DATA_LOST, &lost);
    }
    if (status_nonzero(n->status.scrub_last_unrepaired))
        PROBLEM_ADD(list, SCRUB_UNREPAIRED, .node = n, .grade = n->status.scrub_last_unrepaired.value);
    if (certificate_expires(n)) PROBLEM_ADD(list, CERTIFICATE_EXPIRING, .node = n, .remedy = remedy_for_certificate(f));
}

static void check_quorum(struct problems *list, const struct cluster_facts *f)
{
    struct safety_view view = copies_view(f);
    struct problem_case found = {.detail = safety_outage(&view)};
    if (!safety_has_majority(&view)) {
        remedy_for_quorum(f, &found);
        problems_add(list, PROBLEM_NO_QUORUM, &found);
    } else if (found.detail) {
        if (remedy_has_full_voter(f)) found.remedy = REMEDY_FREE_VOTERS;
        problems_add(list, PROBLEM_COMMITS_STALLED, &found);
    }
}

static void check_copies_and_space(struct problems *list, const struct cluster_facts *f)
{
    struct kv_copies_status copies;
    bool has_copies = copies_of_cluster(f, &copies);
    if (has_copies && copies.reports_pending && (copies.placing || !copies.avail_bytes)) {
        PROBLEM_ADD(list, REPORTS_PENDING, .remedy = REMEDY_USUAL);
        return;
    }
    if (has_copies) placement_problems(list, f, &copies);
    space_cluster_problems(list, f, has_copies ? &copies : NULL);
}

struct problems health_check(const struct cluster_facts *f) { return health_check_for(f, (struct problem_reader){0}); }

struct problems health_check_for(const struct cluster_facts *f, struct problem_reader reader)
{
    struct problems list = {.facts = f, .reader = reader, .by_hand = !facts_joined(f)};
    const char *level = diagnose_outdated_level(f);
    if (level) {
        PROBLEM_ADD(&list, CLUSTER_OUTDATED, .detail = level, .amount = level_release(LEVEL_FLOOR));
        return list;
    }
    check_quorum(&list, f);
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (n->is_member) check_member(&list, f, n);
    check_copies_and_space(&list, f);
    memory_problems(&list, f);
    slow_problems(&list, f);
    check_clocks(&list, f);
    standby_problems(&list, f);
    warnings_find(&list, f);
    warnings_drop_cleared(&list, f);
    space_advise_parity(&list, f);
    return list;
}
