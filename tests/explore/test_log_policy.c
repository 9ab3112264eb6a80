/* Visits every state of a follower on a small disk that obeys node__log_policy(), and requires a way out of each.
 *
 * Each entry fills a segment. The environment commits entries, offers checkpoints and abandons them, restarts the node,
 * and lets another program take all free space for a while. A way out consists only of steps that are certain to come,
 * and it ends with all entries stored and applied. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/omap.h"
#include "raft/node/log_policy.h"

enum { ENTRIES = 5, SEGMENT = 2, IMAGE = 1, TIGHT = 2 * SEGMENT };
enum { LIFETIME = 3 }; /* Without a data disk, an entry's data stays until the entry that follows by so many. */

/* Each fault leaves out one rule. */
enum fault {
    NO_FAULT,
    NOTHING_RETAINED,
    RESERVE_TAKEN,
    RESERVE_TAKEN_IN_INSTALL,
    NEVER_AHEAD,
    NEVER_CANCELLED,
    ONLY_IF_DUE,
    FAULTS
};

struct state {
    uint8_t capacity;
    bool has_data_disk, squeezed;
    uint8_t freed, trimmed, checkpoint, durable, applied, commit; /* The entries up to `freed` take no space. */
    uint8_t retained;                                             /* one bit for each index */
    uint8_t task, target;
    bool blocked, stalled, write_paused, install_paused, sender_gone;
};

static enum fault fault;

/* ---- the node ---- */

static int free_space(const struct state *s)
{
    int image = s->task == NODE_TASK_FINISH || s->task == NODE_TASK_SWITCH ? IMAGE : 0;
    return s->squeezed ? 0 : s->capacity - SEGMENT * (s->durable - s->freed) - image;
}

static bool can_compact(const struct state *s)
{
    bool is_dead = s->applied >= min_u64(s->freed + 1u + LIFETIME, ENTRIES);
    return s->freed < s->trimmed && (s->has_data_disk || is_dead) && s->task < NODE_TASK_RECEIVE;
}

static uint8_t candidate(const struct state *s)
{
    if (s->task == NODE_TASK_WRITE || s->task == NODE_TASK_FINISH) return s->target;
    for (uint8_t index = (uint8_t)min_u64(s->applied, s->durable); index > s->checkpoint; index--)
        if (index == s->applied || s->retained & 1u << index) return index;
    return 0;
}

static enum node_log_space space_of(const struct state *s)
{
    if (s->blocked) return s->stalled ? NODE_SPACE_STALLED : NODE_SPACE_BLOCKED;
    return free_space(s) < TIGHT ? NODE_SPACE_TIGHT : NODE_SPACE_AMPLE;
}

static struct node_log_decision decide(const struct state *s, bool due)
{
    return node__log_policy(&(struct node_log_status){.space = space_of(s),
                                                      .task = s->task,
                                                      .checkpoint = s->checkpoint,
                                                      .durable = s->durable,
                                                      .applied = s->applied,
                                                      .commit = s->commit,
                                                      .candidate = candidate(s),
                                                      .incoming = s->target,
                                                      .due = due,
                                                      .write_paused = s->write_paused,
                                                      .install_paused = s->install_paused,
                                                      .install_ready = true,
                                                      .sender_gone = s->sender_gone,
                                                      .trimming = s->trimmed < s->checkpoint,
                                                      .compacting = can_compact(s),
                                                      .holds_data = !s->has_data_disk});
}

static void end_task(struct state *s)
{
    s->task = NODE_TASK_NONE;
    s->target = 0;
    s->sender_gone = false;
}

static void begin_checkpoint(struct state *s, bool due)
{
    if (!decide(s, due).checkpoint) return;
    s->target = candidate(s);
    s->task = NODE_TASK_WRITE;
}

/* ---- steps that are certain to come ---- */

static void receive_entry(struct state *s)
{
    if (s->commit < ENTRIES && s->task != NODE_TASK_SWITCH) s->commit++;
}

static void append(struct state *s)
{
    if (s->durable == s->commit || s->task == NODE_TASK_SWITCH) return;
    bool takes_reserve = decide(s, false).append || fault == RESERVE_TAKEN ||
                         (fault == RESERVE_TAKEN_IN_INSTALL && s->task == NODE_TASK_RECEIVE);
    bool fits = free_space(s) >= SEGMENT + (takes_reserve ? 0 : IMAGE);
    s->stalled = s->blocked && !fits;
    s->blocked = !fits;
    s->durable += fits;
}

static void apply(struct state *s)
{
    bool is_ahead = s->applied >= s->durable;
    if (s->applied >= decide(s, false).apply_to || (fault == NEVER_AHEAD && is_ahead)) return;
    if (!is_ahead) s->retained = 0;
    if (is_ahead && fault != NOTHING_RETAINED) s->retained |= (uint8_t)(1u << s->applied);
    s->applied++;
}

static void cover(struct state *s)
{
    if (fault != ONLY_IF_DUE) begin_checkpoint(s, false);
}

static void write_checkpoint(struct state *s)
{
    if (s->task == NODE_TASK_FINISH) {
        assert_true(s->target <= s->durable);
        s->checkpoint = s->target;
        s->retained &= (uint8_t)(UINT8_MAX << s->checkpoint);
        end_task(s);
    } else if (s->task == NODE_TASK_WRITE && free_space(s) >= IMAGE) {
        s->task = NODE_TASK_FINISH;
    } else if (s->task == NODE_TASK_WRITE) {
        s->write_paused = true;
        end_task(s);
    }
}

/* The core ignores the blocks of a checkpoint that the entries have overtaken. */
static void receive_checkpoint(struct state *s)
{
    if (s->task != NODE_TASK_RECEIVE || s->sender_gone || s->target <= s->commit) return;
    s->install_paused = free_space(s) < IMAGE;
    s->task = NODE_TASK_SWITCH;
    if (s->install_paused) end_task(s);
}

static void switch_state(struct state *s)
{
    if (s->task != NODE_TASK_SWITCH) return;
    s->freed = s->trimmed = s->checkpoint = s->durable = s->applied = s->commit = s->target;
    s->retained = 0;
    s->blocked = s->stalled = false;
    end_task(s);
}

static void cancel_reception(struct state *s)
{
    if (decide(s, false).state == NODE_LOG_SUPERSEDED && fault != NEVER_CANCELLED) end_task(s);
}

static void trim(struct state *s)
{
    if (s->task < NODE_TASK_RECEIVE) s->trimmed = s->checkpoint;
}

static void compact(struct state *s) { s->freed += can_compact(s); }
static void end_pauses(struct state *s) { s->write_paused = s->install_paused = false; }
static void return_space(struct state *s) { s->squeezed = false; }

/* ---- steps that may never come ---- */

static void become_due(struct state *s) { begin_checkpoint(s, true); }
static void take_space(struct state *s) { s->squeezed = true; }
static void lose_sender(struct state *s) { s->sender_gone = s->task == NODE_TASK_RECEIVE; }

/* A checkpoint beyond the last entry stands for one that the leader's window of entries does not reach. */
static void offer_checkpoint(struct state *s)
{
    if (s->commit > ENTRIES) return;
    if (decide(s, false).install == NODE_INSTALL_PREEMPT) end_task(s);
    if (decide(s, false).install != NODE_INSTALL_BEGIN) return;
    assert_int_equal(s->task, NODE_TASK_NONE);
    s->task = NODE_TASK_RECEIVE;
    s->target = s->commit + 1;
}

static void restart(struct state *s)
{
    s->applied = s->checkpoint;
    s->commit = s->durable;
    s->retained = 0;
    s->blocked = s->stalled = false;
    end_pauses(s);
    end_task(s);
}

typedef void step_fn(struct state *s);
static step_fn *const certain[] = {
    receive_entry, append,           apply, cover,   write_checkpoint, receive_checkpoint,
    switch_state,  cancel_reception, trim,  compact, end_pauses,       return_space,
    NULL};
static step_fn *const possible[] = {become_due, take_space, lose_sender, offer_checkpoint, restart, NULL};

/* ---- the search ---- */

static bool contains(const struct omap *set, struct state s)
{
    return omap_get(set, slice_of(&s, sizeof s), &(struct slice){0});
}

static bool add(struct omap *set, struct state s)
{
    if (contains(set, s)) return false;
    omap_put(set, slice_of(&s, sizeof s), slice_str(""));
    return true;
}

static struct state after(struct state s, step_fn *step)
{
    step(&s);
    return s;
}

static void visit_successors(struct omap *seen, struct buf *queue, struct state from, step_fn *const *steps)
{
    for (; *steps; steps++) {
        const struct state s = after(from, *steps);
        if (add(seen, s)) buf_append(queue, &s, sizeof s);
    }
}

static struct buf reachable_from(struct state start)
{
    struct omap *seen = omap_new();
    struct buf queue = {0};
    add(seen, start);
    buf_append(&queue, &start, sizeof start);
    for (size_t i = 0; i < queue.n / sizeof start; i++) {
        const struct state from = ((const struct state *)queue.p)[i];
        visit_successors(seen, &queue, from, certain);
        visit_successors(seen, &queue, from, possible);
    }
    omap_free(seen);
    return queue;
}

static bool leads_out(const struct omap *live, struct state s)
{
    for (step_fn *const *step = certain; *step; step++)
        if (contains(live, after(s, *step))) return true;
    return s.durable >= ENTRIES && s.applied >= ENTRIES;
}

struct result {
    size_t states, deadlocks;
    size_t visits[NODE_LOG_STATES];
};

static void search(struct state start, struct result *result)
{
    struct buf queue = reachable_from(start);
    const struct state *states = (const struct state *)queue.p;
    size_t count = queue.n / sizeof start;
    struct omap *live = omap_new();
    for (bool grows = true; grows;) {
        grows = false;
        for (size_t i = count; i-- > 0;)
            if (!contains(live, states[i]) && leads_out(live, states[i])) grows = add(live, states[i]);
    }
    for (const struct state *s = states; s < states + count; s++) {
        result->visits[decide(s, false).state]++;
        if (contains(live, *s) || result->deadlocks++) continue;
        print_message(
            "fault %d: deadlock in state %d with capacity %d: freed %d, checkpoint %d, durable %d, applied %d\n", fault,
            decide(s, false).state, s->capacity, s->freed, s->checkpoint, s->durable, s->applied);
    }
    result->states += count;
    omap_free(live);
    buf_free(&queue);
}

static struct result explore(enum fault with)
{
    struct result result = {0};
    fault = with;
    for (uint8_t capacity = SEGMENT + IMAGE; capacity <= 3 * SEGMENT + IMAGE && !result.deadlocks; capacity++) {
        search((struct state){.capacity = capacity, .has_data_disk = true}, &result);
        search((struct state){.capacity = capacity}, &result);
    }
    return result;
}

static void each_state_has_a_way_out(void **state)
{
    const struct result result = explore(NO_FAULT);
    print_message("%zu states\n", result.states);
    assert_int_equal(result.deadlocks, 0);
    for (unsigned i = 0; i < NODE_LOG_STATES; i++) assert_true(result.visits[i]);
}

static void each_rule_is_needed(void **state)
{
    for (enum fault omitted = NO_FAULT + 1; omitted < FAULTS; omitted++) assert_true(explore(omitted).deadlocks);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_state_has_a_way_out),
                                       cmocka_unit_test(each_rule_is_needed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
