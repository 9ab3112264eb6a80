/* log_policy.c - see log_policy.h. */
#include "raft/node/log_policy.h"

static bool is_writing(const struct node_log_status *s)
{
    return s->task == NODE_TASK_WRITE || s->task == NODE_TASK_FINISH;
}

static uint64_t stored_commit(const struct node_log_status *s) { return min_u64(s->commit, s->durable); }

/* Returns whether a new checkpoint can be completed without storing another entry. */
static bool can_cover(const struct node_log_status *s)
{
    return (s->candidate && s->candidate <= s->durable) || s->applied < stored_commit(s);
}

static enum node_log_state state_of(const struct node_log_status *s)
{
    if (s->task == NODE_TASK_SWITCH) return NODE_LOG_SWITCHING;
    if (s->task == NODE_TASK_RECEIVE) {
        bool is_in_the_way = s->sender_gone && s->space == NODE_SPACE_STALLED;
        return s->incoming <= s->commit || is_in_the_way ? NODE_LOG_SUPERSEDED : NODE_LOG_RECEIVING;
    }
    if (s->space == NODE_SPACE_AMPLE) return NODE_LOG_OPEN;
    if (s->space == NODE_SPACE_TIGHT) return NODE_LOG_TIGHT;
    if (is_writing(s) || (can_cover(s) && !s->write_paused)) return NODE_LOG_COVERING;
    bool is_last_resort = s->space == NODE_SPACE_STALLED && s->holds_data && !s->compacting;
    return is_last_resort ? NODE_LOG_EXHAUSTED : NODE_LOG_RECLAIMING;
}

static uint64_t apply_limit(const struct node_log_status *s, enum node_log_state state)
{
    if (state == NODE_LOG_SWITCHING) return s->applied;
    if (s->space == NODE_SPACE_AMPLE || state == NODE_LOG_EXHAUSTED) return s->commit;
    return max_u64(s->applied, stored_commit(s));
}

static bool begins_checkpoint(const struct node_log_status *s, enum node_log_state state)
{
    if (s->task != NODE_TASK_NONE || !s->candidate || s->write_paused) return false;
    return s->space >= NODE_SPACE_BLOCKED ? state == NODE_LOG_COVERING : s->due;
}

/* Nothing is trimmed during an installation, so on a tight disk it waits for that space. */
static enum node_log_install reply_to_offer(const struct node_log_status *s)
{
    if (s->install_paused || s->task == NODE_TASK_SWITCH) return NODE_INSTALL_IGNORE;
    if (s->task == NODE_TASK_WRITE || s->task == NODE_TASK_RECEIVE) return NODE_INSTALL_PREEMPT;
    if (s->task == NODE_TASK_FINISH || !s->install_ready) return NODE_INSTALL_LATER;
    return s->space != NODE_SPACE_AMPLE && s->trimming ? NODE_INSTALL_LATER : NODE_INSTALL_BEGIN;
}

struct node_log_decision node__log_policy(const struct node_log_status *s)
{
    check(s->checkpoint <= s->applied && s->applied <= s->commit);
    check(!s->candidate || (s->checkpoint < s->candidate && s->candidate <= s->applied));
    check(s->candidate || !is_writing(s));
    enum node_log_state state = state_of(s);
    return (struct node_log_decision){.state = state,
                                      .append = !can_cover(s) && !s->trimming,
                                      .apply_to = apply_limit(s, state),
                                      .checkpoint = begins_checkpoint(s, state),
                                      .install = reply_to_offer(s)};
}
