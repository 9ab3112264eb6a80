/* data.c - creates the parts of raft/data, and combines their figures. */
#include "raft/data/audit.h"
#include "raft/data/data_priv.h"
#include "raft/data/trial.h"

/* A request that names a leader concerns that leader's state, in which the band may differ. */
static void start_fetch(void *nd, struct repair_fetch *fetch)
{
    if (fetch->request.cause == REPAIR_READ) data__payload_review(nd, &fetch->request);
    if (fetch->request.leader)
        data__fetch(nd, fetch);
    else if (log_is_parity(fetch->request.range.off))
        data__encode(nd, fetch);
    else
        data__rebuild(nd, fetch);
}

static void ignore_result(void *nd, const struct repair_result *result) {}

static struct data_coding *coding_new(struct node_data *nd)
{
    struct data_coding *coding = xcalloc(1, sizeof *coding);
    list_init(&coding->rebuilds);
    list_init(&coding->encodings);
    coding->sources = repair_new(nd->log, nd->clock, (struct repair_host){nd, data__rebuild, ignore_result});
    repair_set_client(coding->sources, REPAIR_READ, (struct repair_client){.result = ignore_result});
    return coding;
}

static void coding_free(struct data_coding *coding)
{
    data__rebuilds_free(coding);
    data__encodings_free(coding);
    repair_free(coding->sources);
    free(coding->live.v);
    free(coding);
}

static void note_result(void *nd, const struct repair_result *result)
{
    uint64_t index = result->part.range.index;
    if (result->outcome == REPAIR_STORED || result->outcome == REPAIR_NO_SPACE) data__surplus_review(nd, index, index);
    data__damage_result(nd, result);
}

struct node_data *data_new(const struct data_config *config)
{
    struct node_data *nd = xcalloc(1, sizeof *nd);
    nd->host = config->host;
    nd->log = config->log;
    nd->clock = config->clock;
    nd->cfg = config->node;
    nd->sm = config->sm;
    nd->trace = config->node->trace;
    nd->report = config->report;
    nd->queue = repair_new(nd->log, nd->clock, (struct repair_host){nd, start_fetch, note_result});
    nd->coding = coding_new(nd);
    nd->reading = xcalloc(1, sizeof *nd->reading);
    nd->reading->audits = data__audits_new(nd);
    nd->reading->receipts = data__receipts_new();
    nd->reading->trial = data__trial_new(nd);
    damage_set_init(&nd->damage.set);
    data__fetch_init(nd);
    data__payload_init(nd);
    data__refill_init(nd);
    data__holding_init(nd);
    return nd;
}

void data_attach(struct node_data *nd, struct raft *core, enum raft_standing standing)
{
    nd->core = core;
    data__surplus_init(nd);
    data_set_standing(nd, standing);
    data__scrub_init(nd);
}

void data_free(struct node_data *nd)
{
    if (!nd) return;
    data__fetch_free(nd);
    coding_free(nd->coding);
    repair_free(nd->queue);
    data__trial_free(nd->reading->trial);
    data__payload_free(nd);
    damage_set_free(&nd->damage.set);
    data__refill_free(nd);
    data__omitted_free(nd);
    data__holding_free(nd);
    data_state_replaced(nd);
    data__surplus_free(nd);
    data__scrub_free(nd);
    data__audits_free(nd->reading->audits);
    data__receipts_free(nd->reading->receipts);
    free(nd->reading);
    free(nd);
}

struct repair_queue *data_repairs(struct node_data *nd) { return nd->queue; }

void data_update_report(struct node_data *nd, bool lags)
{
    struct node_report *report = nd->report;
    bool has_data = nd->refill.filled && !(nd->refill.missing && log_awaits_store(nd->log));
    data__damage_review(nd);
    has_data &= !nd->damage.unsettled;
    report->lost_bytes = damage_set_bytes(&nd->damage.set, DAMAGE_LOST);
    data__scrub_review(nd);
    data__reading_tick(nd);
    data__receipts_tick(nd);
    data__fallback_review(nd);
    data__advance_whole_index(nd, data_lacks_nothing(nd));
    data__holding_doubt(nd);
    report->disowns = data__holding_disowns(nd, lags);
    report->retracts = data__holding_retracts(nd);
    report->complete = has_data && !data_installing(nd) && !lags && !report->disowns && !raft_forsaken(nd->core);
}

bool data_lacks_nothing(const struct node_data *nd)
{
    return nd->refill.phase == REFILL_DONE && !data__view(nd).receiving && data__refill_reached_goal(nd) &&
           !data__holding_may_lack(nd);
}

void data_status(const struct node_data *nd, struct node_status *out)
{
    out->repairs = nd->repairs;
    out->omitted_index = nd->omitted.last;
    out->no_complete_state = data__lacks_complete_state(nd);
    data__refill_status(nd, out);
    data__scrub_status(nd, out);
}
