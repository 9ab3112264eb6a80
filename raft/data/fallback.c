/* fallback.c - see fallback.h.
 *
 * If the other members are lost meanwhile, `recover` replays the log only up to the newest state that has all its
 * data, and replaces the later entries by empty ones. The node also abandons its fallback when the log has grown to
 * 16 times the usual interval between checkpoints. */
#include <inttypes.h>

#include "raft/data/data_priv.h"

#define STEP_ENTRIES 16384u

static bool awaits_data(const struct node_data *nd) { return nd->refill.missing > nd->refill.last.lost_bytes; }

void data_applying_thin(struct node_data *nd, uint64_t index)
{
    nd->fallback.complete_at = 0;
    if (nd->cfg->witness || nd->fallback.state != FALLBACK_NONE) return;
    nd->fallback =
        (struct fallback){.state = FALLBACK_KEPT, .index = index - 1, .released_by = nd->fallback.released_by};
    log_retain_dead(nd->log, true);
}

bool data_keeps_fallback(const struct node_data *nd) { return nd->fallback.state == FALLBACK_KEPT; }

void data_abandon_fallback(struct node_data *nd, const char *reason)
{
    if (data_keeps_fallback(nd))
        trace_warn(nd->trace, "node %" PRIu64 ": discarding its last complete state, of entry %" PRIu64 ", because %s",
                   nd->cfg->id, nd->fallback.index, reason);
    nd->fallback = (struct fallback){.state = FALLBACK_ABANDONED, .released_by = nd->fallback.released_by};
    log_retain_dead(nd->log, false);
}

void data_freed_ahead(struct node_data *nd, uint64_t index)
{
    if (nd->cfg->witness || !data__lacks_owed_data(nd)) return;
    data_abandon_fallback(nd, "disk space is short");
    nd->fallback.freed_until = index;
}

void data_released(struct node_data *nd, uint64_t entry) { nd->fallback.released_by = entry; }

static bool refers_to_freed_data(const struct node_data *nd)
{
    return data__view(nd).applied < nd->fallback.freed_until;
}

void data__fallback_review(struct node_data *nd)
{
    struct fallback *f = &nd->fallback;
    if (f->state == FALLBACK_NONE || refers_to_freed_data(nd)) return;
    if (!f->complete_at && nd->refill.filled && !nd->omitted.last && !awaits_data(nd))
        f->complete_at = data__view(nd).applied;
    if (f->complete_at && log_durable(nd->log) >= f->complete_at) {
        /* Data that is lost for good is no reason for a later `recover` to go back to this point. */
        if (data_keeps_fallback(nd) && nd->refill.missing) nd->host.request_checkpoint(nd->host.arg, f->index);
        *f = (struct fallback){.state = FALLBACK_NONE, .released_by = f->released_by};
        log_retain_dead(nd->log, false);
    } else if (data_keeps_fallback(nd) && (log_tight(nd->log) || nd->refill.pass.no_space)) {
        data_abandon_fallback(nd, "disk space is short");
    }
}

bool data__lacks_complete_state(const struct node_data *nd)
{
    if (nd->cfg->witness || nd->surplus.fenced) return false;
    if (data_keeps_fallback(nd) && nd->fallback.has_dropped) return true;
    if (!data_keeps_fallback(nd) && log_blocked(nd->log) && log_durable(nd->log) < nd->fallback.released_by)
        return true;
    /* The refill may finish a band before it counts the thin entries that it has taken over. */
    bool may_lack = nd->omitted.last || !nd->refill.filled;
    if (nd->fallback.state == FALLBACK_ABANDONED && (may_lack || refers_to_freed_data(nd))) return true;
    if (!awaits_data(nd) || nd->refill.replaying) return false;
    return !data_keeps_fallback(nd) || nd->refill.first_absent <= nd->fallback.index;
}

void data__advance_whole_index(struct node_data *nd, bool lacks_nothing)
{
    uint64_t stored = min_u64(data__view(nd).applied, log_durable(nd->log)), *whole = &nd->report->whole_index;
    if (nd->cfg->witness || data__view(nd).receiving) return;
    if (lacks_nothing && !nd->omitted.last && nd->report->free_bytes) *whole = stored;
    for (uint32_t i = 0; i < STEP_ENTRIES && *whole < stored; i++) {
        uint64_t next = min_u64(log_next_payload(nd->log, *whole + 1), stored);
        *whole = next - 1;
        if (data__lacks_data_of(nd, next)) return;
        *whole = next;
    }
}
