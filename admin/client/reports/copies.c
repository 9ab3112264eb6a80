/* copies.c - see copies.h. */
#include "admin/client/reports/copies.h"

#include "admin/client/admin.h"

struct safety_view copies_view(const struct cluster_facts *f)
{
    const struct status *replies[sizeof f->nodes / sizeof *f->nodes];
    unsigned count = 0;
    if (f->leader < 0) return (struct safety_view){0};
    replies[count++] = &f->nodes[f->leader].status;
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (n->answered && !n->stranger && n != &f->nodes[f->leader]) replies[count++] = &n->status;
    return safety_view_of(replies, count);
}

bool copies_of_node(const struct node_facts *n, struct kv_copies_status *out)
{
    *out = n->status.copies ? *n->status.copies : (struct kv_copies_status){0};
    return n->status.copies != NULL;
}

bool copies_of_cluster(const struct cluster_facts *f, struct kv_copies_status *out)
{
    *out = (struct kv_copies_status){0};
    return f->leader >= 0 && copies_of_node(&f->nodes[f->leader], out);
}

bool copies_is_witness(const struct cluster_facts *f, const struct node_facts *n)
{
    struct kv_copies_status status;
    copies_of_cluster(f, &status);
    const struct kv_member_copies *member = kv_copies_member(&status, n->member.id);
    return (member && member->witness) || status_nonzero(n->status.witness);
}

unsigned copies_storage_members(const struct kv_copies_status *status)
{
    unsigned count = 0;
    for (uint32_t i = 0; i < status->nmembers; i++) count += !status->members[i].witness;
    return count;
}

struct copies_kinds copies_kinds_of(const struct status *leader)
{
    const struct kv_copies_status *status = leader->copies;
    struct copies_kinds kinds = {.column_target = kv_parity_columns(&status->settings.parity, status->effective) + 1};
    kinds.column_target = (unsigned)min_u64(kinds.column_target, status->effective);
    memcpy(kinds.whole, status->bytes_by_copies, sizeof kinds.whole);
    if (!status->parity.marked_bytes) return kinds;
    const struct safety_view view = safety_view_of(&leader, 1);
    struct forecast_input in;
    safety_input(&view, &in);
    census_for_each(part, &in.census)
    {
        const unsigned copies = census_copies(&part, in.census.budget.reachable);
        const uint64_t bytes = part.is_marked ? min_u64(part.bytes, kinds.whole[copies]) : 0;
        kinds.columns[copies] += bytes;
        kinds.whole[copies] -= bytes;
    }
    return kinds;
}

struct words copies_fewer_than(uint64_t bytes, unsigned copies)
{
    struct words w;
    snprintf(w.text, sizeof w.text, "%.16s of file data has fewer than %.16s", sized(bytes).text,
             counted(copies, "copy", "copies").text);
    return w;
}

char *copies_shortfall(const struct status *leader)
{
    const struct kv_copies_status *status = leader->copies;
    const struct copies_kinds kinds = copies_kinds_of(leader);
    struct buf text = {0};
    uint64_t coded = 0;
    for (unsigned copies = 1; copies < kinds.column_target; copies++) coded += kinds.columns[copies];
    const uint64_t whole = plan_minus(status->short_bytes, status->bytes_by_copies[0] + coded);
    if (whole || !coded) buf_printf(&text, "%s", copies_fewer_than(whole, status->effective).text);
    if (coded) buf_printf(&text, "%s%s of coded file data lacks columns", whole ? ", and " : "", sized(coded).text);
    return (char *)text.p;
}

const char *copies_remains(const struct status *leader)
{
    const struct copies_kinds kinds = copies_kinds_of(leader);
    if (!kinds.columns[0]) return "no reachable copy";
    return kinds.whole[0] ? "no reachable copy or too few columns" : "too few reachable columns";
}

const char *copies_forms(const struct kv_copies_status *status)
{
    return status->parity.coded_bytes || status->parity.columns ? "copies or columns" : "copies";
}

struct words copies_setting(const struct kv_copies *settings)
{
    struct words w;
    if (settings->copies == KV_COPIES_ALL) return (struct words){"all"};
    if (settings->copies == KV_COPIES_AUTO) return (struct words){"auto"};
    snprintf(w.text, sizeof w.text, "%" PRIu32, settings->copies);
    return w;
}

const char *copies_member_state(const struct kv_member_copies *member)
{
    return member->state == KV_MEMBER_DRAINING ? "draining" : member->state == KV_MEMBER_OUT ? "out" : "in";
}

const char *copies_obstacle(enum kv_stuck stuck)
{
    switch (stuck) {
    case KV_STUCK_SPACE:
        return "the other members have too little free space";
    case KV_STUCK_MEMBERS:
        return "too few other storage members are reachable";
    case KV_STUCK_SOURCE:
        return "no member that has the data is reachable";
    case KV_STUCK_STALLED:
        return "the member that is to take the data has stopped fetching it";
    default:
        return NULL;
    }
}

struct words copies_progress(uint64_t bytes, uint64_t rate)
{
    struct words w = sized(bytes);
    if (rate)
        snprintf(w.text, sizeof w.text, "%.12s at %.12s/s, about %.24s left", sized(bytes).text, sized(rate).text,
                 timed(bytes / rate + 1).text);
    return w;
}

int copies_call(const struct cluster *cluster, struct kv_op op, uint64_t timeout_ms)
{
    struct cli_client client;
    cli_client_open(&client, cluster, "copies");
    int status = cli_call(&client, &op, timeout_ms, NULL, NULL);
    cli_client_close(&client);
    return status;
}

int copies_change(struct admin *j, struct kv_op op, const char *what, uint64_t timeout_ms)
{
    struct cluster members = j->cluster;
    admin_leader_first(j, &members);
    int err = copies_call(&members, op, timeout_ms);
    if (err == -ETIMEDOUT) return fail(EXIT_UNREACHABLE, NO_ANSWER_TEXT "; the change may still take effect");
    if (err == -EACCES || err == -EPERM) return fail(EXIT_FAILED, "changing %s needs the role admin", what);
    return err ? fail(EXIT_FAILED, "cannot change %s: %s", what, err_text(err)) : EXIT_OK;
}
