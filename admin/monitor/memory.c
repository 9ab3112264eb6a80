/* memory.c - see memory.h. */
#include "admin/monitor/memory.h"

#include <stdlib.h>

#include "admin/client/words.h"
#include "admin/monitor/quotas.h"
#include "kv/space/shortage.h"

/* These follow the users in map_owners. */
#define RETAINER_LABEL "retainer:"
#define LOCKS_LABEL    "locks:"

enum { WARNING_PERCENT = 80, GRADE_PERCENT = 10 };

static uint64_t percent_of(uint64_t part, uint64_t whole) { return part * 100 / max_u64(whole, 1); }

static void name_retainer(struct buf *out, const struct status *leader)
{
    const char *label = leader->map_owners ? strstr(leader->map_owners, RETAINER_LABEL) : NULL;
    if (!label) return;
    char *name = quotas_local_name(leader, fs_user((uid_t)strtoul(label + strlen(RETAINER_LABEL), NULL, 10)));
    buf_printf(out, "; user %s has the largest share", name);
    free(name);
}

/* Appends "; the largest owners are user bob (50M), snapshots (2M)", without those below a hundredth. */
static void name_owners(struct buf *out, const struct status *leader, uint64_t used)
{
    const char *separator = "; the largest owners are ";
    uint64_t retained = status_or(leader->map_snapshot_bytes, 0);
    char *end;
    for (const char *at = leader->map_owners; at && *at; at = end) {
        uid_t uid = (uid_t)strtoul(at, &end, 10);
        uint64_t bytes = *end == ':' ? strtoull(end + 1, &end, 10) : 0;
        if (!percent_of(bytes, used)) break;
        char *name = quotas_local_name(leader, fs_user(uid));
        buf_printf(out, "%suser %s (%s)", separator, name, sized(bytes).text);
        free(name);
        separator = ", ";
    }
    const char *locks = leader->map_owners ? strstr(leader->map_owners, LOCKS_LABEL) : NULL;
    uint64_t locked = locks ? strtoull(locks + strlen(LOCKS_LABEL), NULL, 10) : 0;
    if (percent_of(locked, used)) {
        buf_printf(out, "%sfile locks (%s; `quorumfs locks` lists their programs)", separator, sized(locked).text);
        separator = ", ";
    }
    if (!percent_of(retained, used)) return;
    buf_printf(out, "%ssnapshots (%s", separator, sized(retained).text);
    name_retainer(out, leader);
    buf_printf(out, ")");
}

bool memory_is_filling(const struct status *leader)
{
    uint64_t limit = status_or(leader->map_limit, 0);
    return limit && percent_of(status_or(leader->map_bytes, 0), limit) >= WARNING_PERCENT;
}

static void check_cluster(struct problems *list, const struct status *leader, uint64_t used, uint64_t limit)
{
    struct buf detail = {0};
    uint64_t percent = percent_of(used, limit);
    if (!memory_is_filling(leader)) return;
    buf_printf(&detail, "%" PRIu64 "%% of the %s of memory that it may use", percent, sized(limit).text);
    name_owners(&detail, leader, used);
    const struct problem_case found = {.detail = (const char *)detail.p,
                                       .remedy = status_nonzero(leader->snapshots) ? REMEDY_FREE_MEMORY : REMEDY_USUAL,
                                       .grade = percent / GRADE_PERCENT};
    problems_add(list, shortage_lacks_memory(limit, used) ? PROBLEM_MEMORY_FULL : PROBLEM_MEMORY_FILLING, &found);
    buf_free(&detail);
}

/* Machines of one model differ slightly in their RAM, which the nodes' reserve covers. */
static void check_member(struct problems *list, const struct node_facts *n, uint64_t used, uint64_t limit)
{
    uint64_t budget = status_or(n->status.memory_budget, limit);
    if (budget < limit - limit / 16 && percent_of(used, budget) >= WARNING_PERCENT)
        PROBLEM_ADD(list, MEMORY_SMALL, .node = n, .amount = sized(budget).text, .detail = sized(used).text);
}

void memory_problems(struct problems *list, const struct cluster_facts *f)
{
    if (f->leader < 0) return;
    const struct status *leader = &f->nodes[f->leader].status;
    uint64_t used = status_or(leader->map_bytes, 0), limit = status_or(leader->map_limit, 0);
    if (!limit) return;
    check_cluster(list, leader, used, limit);
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (n->is_member && !n->stranger) check_member(list, n, used, limit);
}
