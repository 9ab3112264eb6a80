/* repair_tally.c - sums up the results of a pass; see repair.h. */
#include <inttypes.h>

#include "base/backoff.h"
#include "base/format.h"
#include "raft/data/repair.h"

#define RETRY_NS      (1 * NS_PER_S)
#define RETRY_MAX_NS  (16 * NS_PER_S)
#define LOST_RETRY_NS (3600 * NS_PER_S)

void repair_tally_add(struct repair_tally *tally, const struct repair_result *result)
{
    tally->no_space |= result->outcome == REPAIR_NO_SPACE;
    if (result->outcome == REPAIR_LOST) tally->lost_bytes += result->part.range.n;
    if (result->outcome != REPAIR_WAITING) return;
    tally->waiting_bytes += result->part.range.n;
    for (uint32_t i = 0; i < result->silent->n && tally->silent.n < RAFT_PEERS_MAX; i++)
        band_add(&tally->silent, result->silent->ids[i]);
}

void repair_tally_warn(const struct repair_tally *tally, const struct node_config *node)
{
    struct buf ids = {0};
    for (uint32_t i = 0; i < tally->silent.n; i++) buf_printf(&ids, "%s%" PRIu64, i ? ", " : "", tally->silent.ids[i]);
    put_u8(&ids, 0);
    trace_warn(node->trace,
               "node %" PRIu64 ": the rebuild waits for member %s: the others lack %" PRIu64
               " bytes of files, and it may have them. If it is permanently lost, remove it from the cluster",
               node->id, (const char *)ids.p, tally->waiting_bytes);
    buf_free(&ids);
}

void repair_tally_status(const struct repair_tally *tally, struct node_status *out)
{
    out->nwaits = tally->silent.n;
    memcpy(out->waits_for, tally->silent.ids, sizeof out->waits_for);
    out->waits_bytes = tally->waiting_bytes;
}

uint64_t repair_backoff(uint64_t previous_ns, bool only_lost)
{
    return backoff_doubled(previous_ns, RETRY_NS, only_lost ? LOST_RETRY_NS : RETRY_MAX_NS);
}
