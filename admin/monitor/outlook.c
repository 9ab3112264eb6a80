/* outlook.c - see outlook.h. */
#include "admin/monitor/outlook.h"

#include <stdlib.h>

#include "admin/client/member_name.h"
#include "admin/client/reports/copies.h"
#include "admin/client/reports/preview.h"

/* ---- since when ---- */

static const struct status_silence *silence_of(const struct node_facts *observer, uint64_t id)
{
    for (size_t i = 0; !observer->stranger && i < observer->status.members.n; i++) {
        const struct status_member *m = &observer->status.members.v[i];
        if (m->id == id && m->silence.is_silent) return &m->silence;
    }
    return NULL;
}

/* The last report that any node has received counts. A node that has received none knows that the member was already
 * silent when that node started. */
static struct problem_onset onset_of_silence(const struct cluster_facts *f, uint64_t id, int64_t now)
{
    struct problem_onset onset = {.time = now};
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++) {
        const struct status_silence *silence = silence_of(n, id);
        if (!silence) continue;
        const uint64_t clock = status_or(n->status.clock, 0);
        const uint64_t uptime = plan_minus(clock, status_or(n->status.started, clock));
        const uint64_t seconds = silence->is_exact ? silence->seconds : max_u64(silence->seconds, uptime);
        const int64_t time = n->asked_at - (int64_t)min_u64(seconds, (uint64_t)n->asked_at);
        if (silence->is_exact ? !onset.is_exact || time > onset.time : !onset.is_exact && time < onset.time)
            onset = (struct problem_onset){time, silence->is_exact};
    }
    return onset;
}

/* An exact time is rounded to seconds, and must not change from one check to the next. */
static struct problem_onset combine(struct problem_onset known, struct problem_onset found)
{
    enum { ROUNDING_S = 2 };
    if (found.is_exact) return known.is_exact && llabs(found.time - known.time) <= ROUNDING_S ? known : found;
    return known.time <= found.time + ROUNDING_S ? known : found;
}

void outlook_date(struct problems *list, const struct problems *previous, int64_t now)
{
    for (size_t i = 0; i < list->n; i++) {
        struct problem *p = &list->v[i];
        p->onset = p->code == PROBLEM_NODE_DOWN ? onset_of_silence(list->facts, p->node, now)
                                                : (struct problem_onset){.time = now};
        problems_each(earlier, previous)
        {
            if (problem_id(earlier) == problem_id(p)) p->onset = combine(earlier->onset, p->onset);
        }
    }
}

/* ---- the files ---- */

static bool is_ok(const struct problems *list) { return strcmp(problems_verdict(list), "ok") == 0; }

static bool lacks_quorum(const struct problems *list)
{
    return problems_find(list, PROBLEM_NO_QUORUM, 0) || problems_find(list, PROBLEM_COMMITS_STALLED, 0);
}

static bool is_shut_out(const struct problems *list)
{
    return problems_find(list, PROBLEM_MACHINE_CUT_OFF, 0) || problems_find(list, PROBLEM_IDENTITY_REVOKED, 0) ||
           (lacks_quorum(list) && problems_find(list, PROBLEM_ADDRESS_LOST, 0));
}

json_t *outlook_of_files(const struct cluster_facts *f, const struct problems *list)
{
    struct kv_copies_status copies;
    if (is_ok(list)) return json_null();
    if (is_shut_out(list)) return json_string("This machine cannot tell whether files are readable on the others.");
    if (lacks_quorum(list)) return json_string("Files are not readable or writable until a quorum works again.");
    if (problems_find(list, PROBLEM_REPORTS_PENDING, 0))
        return json_string("It is not known yet whether all files are readable.");
    const bool refuses = problems_find(list, PROBLEM_CLUSTER_FULL, 0) || problems_find(list, PROBLEM_MEMORY_FULL, 0) ||
                         problems_find(list, PROBLEM_TOO_FEW_MEMBERS, 0);
    const char *writes = refuses ? "Writes fail." : "Writes continue.";
    copies_of_cluster(f, &copies);
    if (copies.bytes_by_copies[0])
        return json_sprintf("Some files are not readable, because %s of file data has %s. %s",
                            sized(copies.bytes_by_copies[0]).text, copies_remains(&f->nodes[f->leader].status), writes);
    if (problems_find(list, PROBLEM_DATA_LOST, 0))
        return json_sprintf("Some files are not readable, because a member reports lost data. %s", writes);
    return json_sprintf("All files are still readable. %s", writes);
}

/* ---- the repair ---- */

/* Parity is not changed to fewer columns without a command. */
static bool others_suffice(const struct kv_copies_status *copies)
{
    unsigned takers = 0;
    for (const struct kv_member_copies *m = copies->members; m < copies->members + copies->nmembers; m++)
        takers += m->reachable && !m->witness && m->state != KV_MEMBER_DRAINING;
    const unsigned columns = copies->parity.coded_bytes ? copies->parity.columns : 0;
    const unsigned needed = columns ? columns + kv_parity_columns(&copies->settings.parity, copies->effective) : 0;
    return copies->placing && takers >= max_u64(needed, copies->effective);
}

/* The leader waits for --repair-after before it gives up a silent member. */
static json_t *repair_without(const struct cluster_facts *f, const struct kv_copies_status *copies, uint64_t id)
{
    const struct status_silence *silence = silence_of(&f->nodes[f->leader], id);
    const uint64_t left = plan_minus(copies->settings.out_after_s, silence ? silence->seconds : 0);
    const struct forecast_change removal = {.leave = id, .settings = &copies->settings};
    if (!others_suffice(copies))
        return json_sprintf("The repair will not start by itself, because too few other members can take the missing "
                            "%s. A member that returns catches up by itself.",
                            copies_forms(copies));
    if (preview_forecast(f, &removal).excess_bytes)
        return json_string("The repair cannot finish by itself, because the other members have too little free space. "
                           "A member that returns catches up by itself.");
    return json_sprintf("The repair will start by itself %s %s, unless %s returns first.",
                        silence && silence->is_exact ? "in about" : "within", timed(max_u64(left, 1)).text,
                        member_label(f, id).text);
}

/* Returns a member whose copies are out of reach, and which has not been given up; or 0. */
static uint64_t awaited_holder(const struct kv_copies_status *copies, const struct problems *list)
{
    for (const struct kv_member_copies *m = copies->members; m < copies->members + copies->nmembers; m++) {
        const bool is_away = !m->reachable || (!copies->placing && problems_find(list, PROBLEM_NODE_DOWN, m->id));
        if (is_away && !m->witness && m->state == KV_MEMBER_IN && (m->held_bytes || !copies->placing)) return m->id;
    }
    return 0;
}

static bool ends_by_itself(const struct problem *p)
{
    return p->remedy_kind == REMEDY_USUAL &&
           (p->code == PROBLEM_NODE_REBUILDING || p->code == PROBLEM_NODE_CATCHING_UP ||
            p->code == PROBLEM_NODE_LAGGING || p->code == PROBLEM_COPIES_MISSING || p->code == PROBLEM_REPORTS_PENDING);
}

json_t *outlook_of_repair(const struct cluster_facts *f, const struct problems *list)
{
    struct kv_copies_status copies;
    bool some_pass = false, all_pass = true;
    if (is_ok(list)) return json_null();
    if (is_shut_out(list)) return json_string("This will not end by itself; follow the remedy.");
    if (lacks_quorum(list)) return json_string("No repair will start by itself without a working quorum.");
    copies_of_cluster(f, &copies);
    const uint64_t awaited = copies.reports_pending ? 0 : awaited_holder(&copies, list);
    if (copies.bytes_by_copies[0] && !copies.reports_pending)
        return json_sprintf("Data with %s will not be repaired by itself; follow the remedy.",
                            copies_remains(&f->nodes[f->leader].status));
    if (awaited) return repair_without(f, &copies, awaited);
    if (problems_find(list, PROBLEM_REPAIR_STUCK, 0) && copies_obstacle(copies.stuck))
        return json_sprintf("The repair cannot finish by itself, because %s.", copies_obstacle(copies.stuck));
    if (copies.placing && copies.short_bytes && copies.moving_bytes)
        return json_sprintf("The repair has started by itself, and is moving %s.",
                            copies_progress(copies.moving_bytes, copies.move_rate).text);
    problems_each(p, list)
    {
        some_pass |= ends_by_itself(p);
        all_pass &= ends_by_itself(p) || p->severity == SEVERITY_WARNING;
    }
    if (all_pass) return json_string("The repair has started by itself.");
    if (some_pass) return json_string("A repair has started by itself, but other problems need their remedies.");
    if (copies.placing && !copies.short_bytes && !problems_find(list, PROBLEM_DATA_LOST, 0))
        return json_sprintf("All data has its %s, but the problems will not end by themselves; follow the remedies.",
                            copies_forms(&copies));
    return json_string("No repair will start by itself; follow the remedies.");
}
