/* health.c - decides whether a cluster is healthy. docs/MONITORING.md lists the rules. */
#include "cli/monitor/health.h"

#include <inttypes.h>
#include <time.h>

#define LAG_ENTRIES_MAX   10000
#define LOW_SPACE_PERCENT 5
#define LOW_SPACE_BYTES   (UINT64_C(1) << 30)
#define EXPIRY_MARGIN_S   (UINT64_C(7) * 24 * 3600)

/* Fenced voters follow a leader, but their acknowledgements do not count. */
bool health_has_quorum(const struct cluster_facts *f) { return f->leader >= 0 && f->sound > f->voters / 2; }

uint64_t health_lag(const struct cluster_facts *f, const struct node_facts *n)
{
    if (f->leader < 0 || n == &f->nodes[f->leader]) return 0;
    uint64_t commit = facts_number(&f->nodes[f->leader], "commit");
    return commit > n->match ? commit - n->match : 0;
}

const char *health_node_fault(const struct node_facts *n)
{
    if (!n->answered) return "does not answer";
    if (facts_is(n, "standing", "unformed")) return "has not joined a cluster yet";
    if (facts_is(n, "standing", "fenced")) return "has lost data and is being rebuilt";
    if (facts_number(n, "leader") == 0) return "has no leader";
    if (facts_is(n, "disk", "late")) return "has a stalled disk";
    return NULL;
}

static const char *replication_fault(const struct cluster_facts *f, const struct node_facts *n)
{
    if (n->stranger) return "belongs to another cluster";
    const char *fault = health_node_fault(n);
    if (fault || f->leader < 0) return fault;
    if (n->silent) return "is not reachable from the leader";
    return health_lag(f, n) > LAG_ENTRIES_MAX ? "lags far behind the leader" : NULL;
}

static bool is_low_on_space(const struct node_facts *n)
{
    uint64_t limit = min_u64(facts_number(n, "disk_total") / 100 * LOW_SPACE_PERCENT, LOW_SPACE_BYTES);
    return facts_number(n, "disk_avail") < limit || facts_number(n, "snapshot_lacks_bytes") > 0;
}

static bool certificate_expires(const struct node_facts *n)
{
    uint64_t expires = facts_number(n, "tls_expires");
    return expires && expires < (uint64_t)time(NULL) + EXPIRY_MARGIN_S;
}

static void add(json_t *problems, const struct node_facts *n, const char *fault)
{
    if (fault) json_array_append_new(problems, json_sprintf("node %" PRIu64 " %s", n->member.id, fault));
}

json_t *health_problems(const struct cluster_facts *f)
{
    json_t *problems = json_array();
    if (!health_has_quorum(f)) json_array_append_new(problems, json_string("no leader with a quorum is reachable"));
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++) {
        if (!n->is_member) continue;
        add(problems, n, replication_fault(f, n));
        if (is_low_on_space(n)) add(problems, n, "is low on disk space");
        if (facts_number(n, "lost_parts")) add(problems, n, "reports lost file data");
        if (facts_number(n, "scrub_last_unrepaired"))
            add(problems, n, "has damage that its last scrub could not repair");
        if (certificate_expires(n)) add(problems, n, "has a certificate that is valid for less than a week");
    }
    return problems;
}

const char *health_name(const struct cluster_facts *f, const json_t *problems)
{
    if (!health_has_quorum(f)) return "unavailable";
    return json_array_size(problems) ? "degraded" : "ok";
}
