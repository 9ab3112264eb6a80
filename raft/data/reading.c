/* reading.c - see reading.h. */
#include "raft/data/data_priv.h"

#define AGE_STEP_NS (30 * NS_PER_S)
#define QUIET_NS    (3 * NS_PER_S) /* The members report once a second. */

void data_reread_until(struct node_data *nd, uint64_t index)
{
    nd->reading->old_until = max_u64(nd->reading->old_until, index);
}

void data__reading_expect_repair(struct node_data *nd) { nd->reading->fetch_end_at = clock_now(nd->clock) + QUIET_NS; }

bool data__reading_sees_repair(const struct node_data *nd) { return clock_now(nd->clock) < nd->reading->fetch_end_at; }

void data__reading_tick(struct node_data *nd)
{
    struct data_reading *r = nd->reading;
    uint64_t fetched = nd->report->fetched_bytes;
    for (uint32_t slot = 0; slot < DATA_PEERS; slot++) {
        uint64_t id = nd->host.peer(nd->host.arg, slot).id;
        const struct node_report *report = id ? nd->host.report(nd->host.arg, id) : NULL;
        if (report) fetched += report->fetched_bytes;
    }
    if (fetched > r->fetched) data__reading_expect_repair(nd);
    r->fetched = fetched;
    if (clock_now(nd->clock) < r->ages_at) return;
    data_reread_until(nd, r->ages_until);
    r->ages_until = log_last(nd->log);
    r->ages_at = clock_now(nd->clock) + AGE_STEP_NS;
}

/* A copy that does not count yet is itself a repair, so it waits for no other. */
enum reading_need data__reading_need(const struct node_data *nd, const struct band *b)
{
    enum reading_need need = READING_NONE;
    if (!band_has(&b->holders, nd->cfg->id) || band_has(&b->confirmed, nd->cfg->id)) return READING_NONE;
    if (!b->keepers.n || band_recodes(b)) return READING_NOW;
    for (uint32_t slot = 0; slot < DATA_PEERS; slot++) {
        const struct data_peer peer = nd->host.peer(nd->host.arg, slot);
        if (!peer.is_member || !band_has(&b->keepers, peer.id) || band_has(&b->holders, peer.id)) continue;
        if (nd->host.report(nd->host.arg, peer.id) || band_has(&b->lacking, nd->cfg->id)) return READING_NOW;
        need = READING_AFTER_REPAIRS;
    }
    return need;
}

bool data__reading_follows_fetch(const struct node_data *nd, const struct band *b)
{
    if (band_recodes(b)) return band_has(&b->holders, nd->cfg->id);
    if (!band_has(&b->holders, nd->cfg->id) || band_owed_by(b, nd->cfg->id)) return false;
    for (const uint64_t *id = b->keepers.ids; id < b->keepers.ids + b->keepers.n; id++)
        if (!band_has(&b->holders, *id) && !band_has(&b->lacking, *id) && nd->host.report(nd->host.arg, *id))
            return true;
    return false;
}
