/* reports.c - law 12: compares the files that the commands list as lost with those that a client fails to read. */
#include "tests/sim/laws/laws.h"

#include "admin/client/reports/at_risk.h"
#include "raft/node/node_priv.h"

#define CALL_NS    (60 * NS_PER_S)
#define SCRUB_MS   120000u
#define SCRUB_RATE (UINT64_C(1024) * MIB)
#define WAITS_NS   (3 * NS_PER_S) /* A read that takes so long is waiting for a member that is off. */

static struct clock *operator_clock(const struct laws *w) { return sim_clock(w->cluster->world, SIM_CLIENT_PROC); }

/* ---- the commands' requests ---- */

struct awaited {
    bool done;
    int err;
    struct buf *text;
};

static void node_replied(struct kv_admin_call *call, int err, struct slice text)
{
    struct awaited *a = call->arg;
    put_bytes(a->text, text);
    a->err = err;
    a->done = true;
}

static int call_node(void *laws, struct kv_admin_call *call, struct buf *text)
{
    struct laws *w = laws;
    struct awaited a = {.text = text};
    call->deadline = clock_now(operator_clock(w)) + CALL_NS;
    call->done = node_replied;
    call->arg = &a;
    kv_admin(sim_net_door(w->cluster->net, SIM_CLIENT_PROC), operator_clock(w), call);
    laws_await(w, &a.done);
    call->arg = NULL;
    return a.err;
}

static int call_cluster(struct kv_request *request)
{
    const int err = laws_ask(request->waiter.arg, request->call.op, &request->data);
    request->reply.data = buf_slice(&request->data);
    return err;
}

/* Time passes during a request, and each survey replaces the facts. */
static struct cluster_facts take_facts(struct laws *w)
{
    laws_survey(w);
    const struct cluster_facts facts = w->facts;
    w->facts = (struct cluster_facts){0};
    laws_survey(w);
    return facts;
}

/* ---- the comparison: a set of files is a map from their names ---- */

static struct laws_text name_of_snapshot(uint64_t id)
{
    struct laws_text name;
    snprintf(name.text, sizeof name.text, "snapshot %" PRIu64, id);
    return name;
}

static void add_name(void *names, const struct kv_at_risk *record)
{
    if (record->is_snapshot)
        omap_put(names, slice_str(name_of_snapshot(record->id).text), (struct slice){0});
    else if (record->name.p[0] != '(')
        omap_put(names, record->name, (struct slice){0});
}

static struct omap *names_in(struct at_risk *list)
{
    struct omap *names = omap_new();
    at_risk_each(list, add_name, names);
    at_risk_free(list);
    return names;
}

static void read_replied(struct kv_call *call, const struct kv_reply *reply)
{
    struct awaited *a = call->arg;
    a->err = reply->status < 0 ? reply->status : 0;
    a->done = true;
}

static bool can_read(struct laws *w, struct slice name, struct kv_op read, uint64_t patience_ns)
{
    struct awaited a = {0};
    read.len = KV_DATA_MAX;
    struct kv_call call = {
        .op = read, .deadline = clock_now(operator_clock(w)) + patience_ns, .done = read_replied, .arg = &a};
    kv_call(w->client, &call);
    laws_await(w, &a.done);
    if (a.err && a.err != -EIO && (a.err != -ETIMEDOUT || patience_ns == CALL_NS))
        laws_broken(w, LAW_REPORTS, "%.*s is neither read nor lost: %s", (int)name.n, name.p, err_text(a.err));
    return !a.err;
}

static void judge(struct laws *w, const struct omap *listed, const char *command, struct slice name, bool is_read)
{
    if (is_read == omap_get(listed, name, &(struct slice){0}))
        laws_broken(w, LAW_REPORTS, "%s %s %.*s, which %s be read", command, is_read ? "lists" : "omits", (int)name.n,
                    name.p, is_read ? "can" : "cannot");
}

static bool can_read_snapshot(struct laws *w, uint32_t id, uint64_t patience_ns)
{
    const uint64_t tag = fs_snapshot_tag(id);
    struct buf list = {0};
    struct slice name;
    struct fs_attr attr;
    const int err = laws_list_tree(w, id, &list);
    if (err) laws_broken(w, LAW_REPORTS, "snapshot %" PRIu32 " cannot be listed: %s", id, err_text(err));
    bool is_read = true;
    for (struct reader in = reader_of(buf_slice(&list)); is_read && kv_dirent_next(&in, &name, &attr);)
        is_read = can_read(w, name, (struct kv_op){.code = KV_READ, .ino = attr.ino | tag}, patience_ns);
    buf_free(&list);
    return is_read;
}

/* A schedule may create or delete its snapshots between the list and the reads. */
static void compare_snapshots(struct laws *w, const struct omap *listed, const char *command, uint64_t patience_ns)
{
    for (struct fs_snapshot s = {0}; laws_model_next_snapshot(w->model, &s);)
        if (s.kind == KV_SNAPSHOT_MANUAL)
            judge(w, listed, command, slice_str(name_of_snapshot(s.id).text), can_read_snapshot(w, s.id, patience_ns));
}

/* Frees the list. */
static unsigned compare(struct laws *w, struct omap *listed, const char *command, uint64_t patience_ns)
{
    struct omap *files = omap_snapshot(w->model->trees[0]);
    struct omap_iter it;
    unsigned unreadable = 0;
    for (bool more = omap_seek(&it, files, slice_of("", 0)); more; more = omap_next(&it)) {
        const struct slice name = omap_iter_key(&it);
        const bool is_read = can_read(w, name, (struct kv_op){.code = KV_GET, .name = name}, patience_ns);
        unreadable += !is_read;
        judge(w, listed, command, name, is_read);
    }
    omap_free(files);
    omap_free(listed);
    return unreadable;
}

/* ---- scrub and status ---- */

static bool all_serve(struct laws *w)
{
    laws_each_machine(m, w)
    {
        if (m->member && (!laws_serves(m) || m->half_broken)) return false;
    }
    return laws_copies(w) && !w->command.change;
}

static void scrub_members(struct laws *w)
{
    uint64_t passes[SIM_SERVERS_MAX] = {0};
    const uint64_t end = laws_now(w) + SCRUB_MS;
    laws_each_machine(m, w) passes[m->server->at] = m->member ? node_scrub(m->server->node, SCRUB_RATE) : 0;
    laws_each_machine(m, w)
    {
        while (m->member && log_scrub_record(m->server->node->log)->passes < passes[m->server->at]) {
            if (laws_now(w) >= end) sim_fail(w->cluster, "the scrub of server %u does not end", laws_id(m));
            laws_sleep(w, LAWS_TICK_MS);
        }
    }
}

/* Returns NULL if some member's list is full. */
static struct omap *names_in_status(const struct cluster_facts *f)
{
    struct omap *names = omap_new();
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++) {
        for (size_t i = 0; i < n->status.losses.n; i++)
            add_name(names, &(struct kv_at_risk){.name = slice_str(n->status.losses.v[i].name)});
        if (!status_nonzero(n->status.lost_more)) continue;
        omap_free(names);
        return NULL;
    }
    return names;
}

/* The lists are taken first, because a failed read would add to them. */
unsigned laws_check_scrub_list(struct laws *w)
{
    const struct at_risk_source source = {{.arg = w, .wait = call_cluster}, call_node, w};
    struct at_risk list = {0};
    struct buf ranges = {0};
    int err = 0;
    laws_survey(w);
    if (!all_serve(w)) return 0;
    w->in_trial = true;
    scrub_members(w);
    struct cluster_facts facts = take_facts(w);
    for (const struct node_facts *n = facts.nodes; n < facts.nodes + facts.n && !err; n++)
        if (n->is_member && status_nonzero(n->status.scrub_last_unrepaired))
            err = at_risk_ask_lost(&source, n, &ranges);
    if (!err) err = at_risk_find_users(&source, &ranges, &list);
    if (err) laws_broken(w, LAW_REPORTS, "the scrub cannot list the files: %s", err_text(err));
    struct omap *in_status = names_in_status(&facts);
    struct omap *listed = names_in(&list);
    compare_snapshots(w, listed, "the scrub", CALL_NS);
    const unsigned unreadable = compare(w, listed, "the scrub", CALL_NS);
    if (in_status) compare(w, in_status, "status", CALL_NS);
    buf_free(&ranges);
    facts_free(&facts);
    w->in_trial = false;
    return unreadable;
}

/* ---- removals ---- */

unsigned laws_check_removal_list(struct laws *w, struct laws_machine *m)
{
    const struct at_risk_source source = {{.arg = w, .wait = call_cluster}, call_node, w};
    struct cluster_facts facts = take_facts(w);
    struct at_risk list = {0};
    uint64_t bytes = 0;
    w->in_trial = true;
    const bool lists = kv_copies_member(laws_copies(w), laws_id(m))->last_copy_bytes > 0;
    int err = lists ? at_risk_find_without(&source, &facts, laws_id(m), &list, &bytes) : 0;
    if (err) laws_broken(w, LAW_REPORTS, "the removal cannot list the files: %s", err_text(err));
    facts_free(&facts);
    const bool was_on = !m->off;
    if (was_on) laws_switch_off(w, m);
    if (was_on) laws_sleep(w, LAWS_NOTICE_MS);
    struct omap *listed = names_in(&list);
    compare_snapshots(w, listed, "the removal", WAITS_NS);
    const unsigned unreadable = compare(w, listed, "the removal", WAITS_NS);
    if (was_on) laws_switch_on(w, m);
    w->in_trial = false;
    return unreadable;
}
