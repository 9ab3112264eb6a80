/* remedy.c - see remedy.h. */
#include "admin/monitor/remedy.h"

#include <stdlib.h>

#include "admin/client/reports/copies.h"
#include "admin/client/member_name.h"
#include "admin/monitor/standby_lag.h"

#define MINOR_PART 10u /* Deleting less than 1/10 of the size cannot end the warnings of a full cluster. */

bool remedy_needs_recovery(const struct cluster_facts *f)
{
    return f->leader < 0 && f->fenced && f->voters - f->fenced - f->empty <= f->voters / 2;
}

bool remedy_lacks_member(const struct cluster_facts *f)
{
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (n->is_member && !n->answered) return true;
    return false;
}

static bool has_faulty_disk(const struct cluster_facts *f)
{
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (n->is_member && safety_has_faulty_disk(&n->status)) return true;
    return false;
}

/* A node that refuses a connection for its identity is running. */
static bool explain_refusal(const struct node_facts *n, struct problem_case *c)
{
    if (!identity_error(n->err)) return false;
    c->remedy = REMEDY_CHECK_IDENTITY;
    c->advice = err_text(n->err);
    return true;
}

static void advise_recovery(const struct cluster_facts *f, struct problem_case *c)
{
    c->remedy = REMEDY_RECOVER;
    c->advice = facts_joined(f) ? "" : " --address ADDRESS";
}

void remedy_for_quorum(const struct cluster_facts *f, struct problem_case *c)
{
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (explain_refusal(n, c)) return;
    if (remedy_needs_recovery(f))
        advise_recovery(f, c);
    else if (f->sound > f->voters / 2 || (f->voters && !remedy_lacks_member(f)))
        c->remedy = REMEDY_CONNECT_MEMBERS;
    else if (f->empty && !f->sound)
        c->remedy = REMEDY_START_FOUNDERS;
}

/* A node that is down cannot say how it was set up, so the others stand for it. */
static const char *start_command(const struct cluster_facts *f)
{
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (n->status.machine_dir || address_is_local(n->member.addr)) return "`quorumfs up --dir DIR`";
    return facts_joined(f) ? "`systemctl start quorumfs`" : "`systemctl start quorumfs` or the command that ran it";
}

/* The leader takes a moment to miss a node that has ended, but its connection closes at once. */
static bool leader_hears(const struct cluster_facts *f, const struct node_facts *n)
{
    if (f->leader < 0 || n->listed.silent) return false;
    unsigned answering = 0;
    for (const struct node_facts *other = f->nodes; other < f->nodes + f->n; other++)
        answering += other->is_member && other->answered;
    return status_at_least(f->nodes[f->leader].status.peers_connected, answering);
}

void remedy_for_silence(const struct cluster_facts *f, const struct problem_reader *reader, struct problem_case *c)
{
    if (explain_refusal(c->node, c)) return;
    bool is_own = reader->start_command && (!reader->node || reader->node == c->node->member.id);
    c->advice = is_own ? reader->start_command : start_command(f);
    if (leader_hears(f, c->node))
        c->remedy = REMEDY_REACH_NODE;
    else if (c->node->err == -ETIMEDOUT)
        c->remedy = REMEDY_CHECK_MACHINE;
    else if (f->leader >= 0 && facts_joined(f))
        c->remedy = REMEDY_START_OR_REPLACE;
}

/* `ids` is a list such as "2,3", or "none". Returns whether it names members, and none of them answers. */
static bool are_all_down(const struct cluster_facts *f, const char *ids)
{
    bool any = false;
    uint64_t id;
    for (char *end; ids && (id = strtoull(ids, &end, 10)); ids = end + (*end == ',')) {
        for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
            if (n->member.id == id && n->answered) return false;
        any = true;
    }
    return any;
}

/* A running member can be awaited too, because it does not deny data that one of its absent disks may hold. */
void remedy_for_catching_up(const struct cluster_facts *f, struct problem_case *c)
{
    const struct status *s = &c->node->status;
    if (are_all_down(f, s->snapshot_waits_for)) {
        c->remedy = REMEDY_START_SOURCE;
        c->advice = s->snapshot_waits_for;
    } else if (status_nonzero(s->snapshot_lacks_bytes)) {
        c->remedy = safety_has_faulty_disk(s) ? REMEDY_REPAIR_DISKS : REMEDY_ADD_SPACE;
    } else if (remedy_needs_recovery(f)) {
        advise_recovery(f, c);
    } else if (remedy_lacks_member(f)) {
        c->remedy = REMEDY_START_OTHERS;
    } else if (has_faulty_disk(f) && status_nonzero(s->snapshot_waits_bytes)) {
        c->remedy = REMEDY_REPAIR_DISKS;
    } else if (s->decoded.file_data == STATUS_DATA_INCOMPLETE ||
               (s->members.n == 1 && status_nonzero(s->missing_bytes))) {
        c->remedy = remedy_for_loss(f);
    }
}

enum problem_remedy remedy_for_loss(const struct cluster_facts *f)
{
    if (remedy_lacks_member(f)) return REMEDY_USUAL;
    if (has_faulty_disk(f)) return REMEDY_REPAIR_DISKS;
    if (standby_is_site(f)) return REMEDY_AWAIT_REFETCH;
    return standby_with_copy(f) ? REMEDY_COPY_FROM_STANDBY : REMEDY_LIST_DAMAGED;
}

void remedy_for_lost_parts(const struct cluster_facts *f, struct problem_case *c)
{
    if (remedy_needs_recovery(f) && !remedy_lacks_member(f) && !has_faulty_disk(f)) {
        advise_recovery(f, c);
    } else {
        c->remedy = remedy_for_loss(f);
        c->advice = standby_with_copy(f);
    }
}

enum problem_remedy remedy_for_copies(const struct cluster_facts *f, enum kv_stuck stuck)
{
    if (remedy_lacks_member(f)) return REMEDY_START_OTHERS;
    if (has_faulty_disk(f)) return REMEDY_REPAIR_DISKS;
    if (stuck == KV_STUCK_SPACE) return REMEDY_ADD_SPACE;
    if (stuck == KV_STUCK_MEMBERS) return REMEDY_ADD_MEMBER;
    return stuck == KV_STUCK_SOURCE ? REMEDY_LIST_DAMAGED : REMEDY_USUAL;
}

bool remedy_has_full_voter(const struct cluster_facts *f)
{
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (n->listed.votes && safety_log_is_full(&n->status)) return true;
    return false;
}

enum problem_remedy remedy_for_shortage(struct shortage s, enum problem_remedy for_bytes)
{
    if (s.inodes) return REMEDY_FREE_INODES;
    return s.cause == SHORTAGE_BY_UNKNOWN ? REMEDY_RAISE_DISK_QUOTA : for_bytes;
}

struct remedy_full_voters remedy_for_full_voters(const struct cluster_facts *f)
{
    unsigned running = 0, full = 0, imposed = 0;
    enum problem_remedy remedy = REMEDY_USUAL;
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++) {
        if (!n->listed.votes || (!n->answered && n->listed.silent)) continue;
        const struct shortage s = shortage_of_status(&n->status);
        running++;
        full += s.level >= SHORTAGE_FULL;
        if (s.level < SHORTAGE_FULL || !shortage_is_imposed(s)) continue;
        imposed++;
        remedy = remedy_for_shortage(s, REMEDY_FREE_VOTERS);
    }
    bool others_are_the_cause = full < running && running - imposed <= f->voters / 2;
    return (struct remedy_full_voters){.are_needed = full && running - full <= f->voters / 2,
                                       .remedy = others_are_the_cause ? remedy : REMEDY_USUAL};
}

/* Images share the disks of the chart, whose usual remedy would purge deleted claims in vain. */
static bool is_crowded_out(const struct cluster_facts *f)
{
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++) {
        const enum shortage_cause cause = shortage_of_status(&n->status).cause;
        if ((cause == SHORTAGE_BY_RESIDENTS || cause == SHORTAGE_BY_OTHERS) && shortage_of_status(&n->status).level &&
            status_below(n->status.log_live_bytes, status_or(n->status.disk_total, 0) / 2))
            return true;
    }
    return false;
}

enum problem_remedy remedy_for_space(const struct cluster_facts *f)
{
    check(f->leader >= 0);
    const struct status *leader = &f->nodes[f->leader].status;
    const struct safety_view view = copies_view(f);
    enum problem_remedy for_voters = remedy_for_full_voters(f).remedy;
    if (for_voters != REMEDY_USUAL) return for_voters;
    if (safety_outage(&view) && remedy_has_full_voter(f)) return REMEDY_FREE_VOTERS; /* A deletion would wait. */
    if (facts_from_chart(f) && is_crowded_out(f)) return REMEDY_ENLARGE_DISKS;
    if (leader->copies && status_below(leader->log_live_bytes, leader->copies->size_bytes / MINOR_PART))
        return REMEDY_ENLARGE_DISKS;
    return status_nonzero(leader->snapshots) ? REMEDY_DELETE_SNAPSHOTS : REMEDY_USUAL;
}

enum problem_remedy remedy_for_certificate(const struct cluster_facts *f)
{
    return facts_joined(f) ? REMEDY_RENEW : REMEDY_USUAL;
}
