/* table.c - see table.h. */
#include "monitor/table.h"

#include "cluster/diagnose.h"
#include "kv/status_keys.h"

static const char *role_of(const struct node_facts *n, char *buf, size_t size)
{
    bool votes = n->votes || !n->is_member || strcmp(n->seat, "learner") != 0;
    return votes ? facts_value(n, STATUS_ROLE, buf, size) : "learner";
}

void status_table(FILE *to, const struct cluster_facts *f)
{
    fprintf(to, "%-4s %-10s %-8s %6s %12s %12s %9s %9s %10s  %s\n", "node", "role", "standing", "term", "commit",
            "applied", "log", "live", "fsync p99", "address");
    for (unsigned i = 0; i < f->n; i++) {
        const struct node_facts *n = &f->nodes[i];
        char b[8][64], log[32], live[32], sync[80], id[24] = "?", instead[48] = "";
        if (n->member.id) snprintf(id, sizeof id, "%llu", (unsigned long long)n->member.id);
        if (n->instead) snprintf(instead, sizeof instead, "  (node %llu is there)", (unsigned long long)n->instead);
        if (!n->answered) {
            fprintf(to, "%-4s %-10s %-8s %6s %12s %12s %9s %9s %10s  %s%s\n", id, "no answer", "-", "-", "-", "-", "-",
                    "-", "-", n->member.addr, instead);
            continue;
        }
        size_text(facts_number(n, STATUS_LOG_DISK_BYTES), log);
        size_text(facts_number(n, STATUS_LOG_LIVE_BYTES), live);
        snprintf(sync, sizeof sync, "%s us", facts_value(n, STATUS_SYNC_US_P99, b[0], 64));
        fprintf(to, "%-4s %-10s %-8s %6s %12s %12s %9s %9s %10s  %s%s\n", id, role_of(n, b[1], 64),
                facts_value(n, STATUS_STANDING, b[2], 64), facts_value(n, STATUS_TERM, b[3], 64),
                facts_value(n, STATUS_COMMIT, b[4], 64), facts_value(n, STATUS_APPLIED, b[5], 64), log, live, sync,
                n->member.addr, n->is_member ? "" : "  (no member)");
    }
    diagnose_unreachable(to, f);
    facts_strangers(to, f);
}
