/* log_drop.c - see drop.h.
 *
 * Dropping only removes places. A segment without pieces is then freed whole, and compaction empties the few that a
 * band shares with its neighbours. A restart may find dropped pieces again, and they are valid copies. */
#include "raft/log/space/drop.h"

#include "raft/log/log_priv.h"

#define LEAVE_NS (10 * NS_PER_S)

uint64_t log_drop(struct log *log, uint64_t first, uint64_t last, uint32_t *budget)
{
    struct place_at it;
    check(last < log->first);
    for (; *budget; --*budget) {
        const struct piece *p =
            raft__place_seek(&log->places, first, 0, &it) ? raft__place_get(&log->places, &it) : NULL;
        if (!p || p->index > last) return last + 1;
        uint64_t index = p->index, live = raft__place_live_of(&log->places, index);
        first = index + 1;
        if (p->seg == SEG_NONE) continue;
        raft__place_drop(log, &log->places, index);
        raft__place_live(log, &log->places, index, (int64_t)live);
        raft__gc_wake(log);
    }
    return first;
}

uint64_t log_skip_unstored(struct log *log, uint64_t first, uint64_t last)
{
    enum { ENTRIES_MAX = 256 };
    struct place_at it;
    for (unsigned i = 0; i < ENTRIES_MAX; i++) {
        const struct piece *p =
            raft__place_seek(&log->places, first, 0, &it) ? raft__place_get(&log->places, &it) : NULL;
        if (!p || p->index > last) return last + 1;
        if (p->seg != SEG_NONE && log_is_payload(p->off, 1) && raft__place_live_of(&log->places, p->index))
            return p->index;
        first = p->index + 1;
    }
    return first;
}

bool log_stores_some(struct log *log, uint64_t first, uint64_t last)
{
    uint64_t index = log_skip_unstored(log, first, last);
    return index <= last && log_skip_unstored(log, index, index) == index;
}

static bool is_on_faulty_store(const struct log *log, const struct piece *p)
{
    const struct store *store = p->seg == SEG_NONE ? NULL : raft__seg_at(log, p->seg)->store;
    return store && !store->trusted;
}

bool log_on_faulty_store(const struct log *log, uint64_t index)
{
    struct place_at it;
    raft__place_seek(&log->places, index, 0, &it);
    for (const struct piece *p; (p = raft__place_get(&log->places, &it)) && p->index == index;
         raft__place_next(&log->places, &it))
        if (is_on_faulty_store(log, p)) return true;
    return false;
}

uint64_t log_last_alike(const struct log *log, uint64_t first, uint64_t last, uint32_t *budget)
{
    const bool is_faulty = log_on_faulty_store(log, first);
    bool has_faulty_store = false;
    struct place_at it;
    for (uint32_t i = 0; i < log->stores.nknown; i++) has_faulty_store |= !log->stores.known[i]->trusted;
    if (!has_faulty_store) return last;
    /* Half of the budget is left for the drop. */
    for (uint32_t left = *budget / 2; left; left--, --*budget) {
        const struct piece *p =
            raft__place_seek(&log->places, first + 1, 0, &it) ? raft__place_get(&log->places, &it) : NULL;
        if (!p || p->index > last) return last;
        if (log_on_faulty_store(log, p->index) != is_faulty) return p->index - 1;
        first = p->index;
    }
    return first;
}

void log_leave_on_faulty_stores(struct log *log)
{
    for (uint32_t i = 0; i < log->stores.nknown; i++)
        if (!log->stores.known[i]->trusted) log->stores.known[i]->left_until = clock_now(log->clock) + LEAVE_NS;
}

bool log_is_moving(const struct log *log, uint64_t index)
{
    struct place_at it;
    raft__place_seek(&log->places, index, 0, &it);
    for (const struct piece *p; (p = raft__place_get(&log->places, &it)) && p->index == index;
         raft__place_next(&log->places, &it))
        if (p->seg != SEG_NONE && p->seg == log->gc.victim) return true;
    return false;
}

bool log_commit_recorded(struct log *log, struct log_commit_record *record, uint64_t index)
{
    if (log->meta.seq > record->after_seq) record->index = record->asked;
    if (index <= max_u64(raft__ckpt_index(log), record->index)) return true;
    if (index > raft__sure_on_disk(log) || log->meta.busy) return false;
    record->asked = raft__sure_on_disk(log);
    record->after_seq = log->meta.seq;
    log->meta.want = true;
    raft__log_wake(log);
    return false;
}
