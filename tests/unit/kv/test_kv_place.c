/* The placement policy, on a model of the band rows in which every reachable holder confirms after one round. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "kv/space/place_plan.h"
#include "kv/space/place_recode.h"
#include "kv/space/place_view.h"
#include "kv/store/space/copies.h"

#define GIB (UINT64_C(1) << 30)
enum { BANDS_MAX = 50000, ROUNDS_MAX = 5000, A = 1, B = 2, C = 4, D = 8, E = 16 };

/* Each entry of the open range has 1 MiB. */
static struct plan_band bands[BANDS_MAX];
static struct plan_input in;
static struct plan plan;
static struct kv_copies_status status;
static uint64_t moved_bytes, recodings;

static uint64_t cut(void *arg, uint64_t first, uint64_t max_bytes, uint64_t *bytes)
{
    uint64_t entries = min_u64((max_bytes + MIB - 1) / MIB, in.open_first + in.open_bytes / MIB - first);
    *bytes = entries * MIB;
    return first + entries - 1;
}

static void set_up(unsigned m, bool up)
{
    in.members[m].reachable = in.members[m].present = in.members[m].complete = up;
}

static void add_member(uint64_t gib)
{
    unsigned m = in.nmembers++;
    in.members[m] = (struct plan_member){.id = m + 1, .voter = true, .capacity = gib * GIB, .disk_bytes = gib * GIB};
    in.members[m].free_bytes = gib * GIB;
    set_up(m, true);
}

/* The list of disk sizes in GiB ends with 0. */
static void begin(uint32_t copies, const unsigned *disks)
{
    in = (struct plan_input){
        .settings = {copies, 1, 60, 0}, .bands = bands, .open_first = 1, .segment_bytes = MIB, .cut = cut};
    moved_bytes = 0;
    for (; *disks; disks++) add_member(*disks);
}
#define BEGIN(copies, ...) begin(copies, (const unsigned[]){__VA_ARGS__, 0})

static void decide(void)
{
    plan_survey(&plan, &in);
    plan_decide(&plan);
    plan_describe(&plan, &status);
}

/* The columns of a change that has not settled are in `planned`, by the band's first entry. */
static uint8_t planned[BANDS_MAX * 4][RAFT_PEERS_MAX];

static void set_live(struct plan_band *b, uint64_t live)
{
    b->coded_live = live;
    b->bytes = plan_share(live, b->k);
}

static void order_columns(struct plan_band *b, uint64_t model)
{
    assert_true(b->first < sizeof planned / sizeof *planned);
    uint8_t *columns = memset(planned[b->first], UINT8_MAX, RAFT_PEERS_MAX);
    for (const struct plan_band *other = bands; other < bands + in.nbands; other++)
        if (other->last == model) memcpy(columns, planned[other->first], RAFT_PEERS_MAX);
    if (!plan_recodes(b)) plan_for_each(m, b->holders & b->keepers) columns[m] = b->columns[m];
    for (unsigned keepers = 0; keepers < 2; keepers++) {
        plan_for_each(m, b->holders & (keepers ? b->keepers : ~b->keepers))
        {
            for (uint8_t column = 0; columns[m] == UINT8_MAX; column++)
                if (!memchr(columns, column, RAFT_PEERS_MAX)) columns[m] = column;
        }
    }
    if (!plan_recodes(b)) plan_for_each(m, b->holders) b->columns[m] = columns[m];
}

static void apply(const struct plan_action *action)
{
    struct plan_band *b = bands, *end = bands + in.nbands;
    if (action->first == in.open_first) {
        *end = (struct plan_band){.first = action->first, .last = action->last, .holders = action->holders};
        end->born_s = in.now_s;
        end->bytes = (end->last - end->first + 1) * MIB;
        in.open_bytes -= end->bytes;
        in.open_first = end->last + 1;
        in.nbands++;
        return;
    }
    while (b->first != action->first) b++;
    struct plan_band *gone = action->holders ? b + 1 : b;
    if (!action->holders) assert_int_equal(b->bytes, 0);
    if (!action->holders || b->last != action->last) {
        assert_true(gone->last == action->last && gone->keepers == b->keepers);
        if (b->k) assert_memory_equal(b->columns, gone->columns, in.nmembers);
        set_live(b, plan_live(b) + plan_live(gone));
        b->last = gone->last;
        memmove(gone, gone + 1, (size_t)(end - gone - 1) * sizeof *b);
        in.nbands--;
    }
    if (!action->holders) return;
    b->holders = action->holders;
    const uint64_t live = plan_live(b);
    recodings += b->k != action->k;
    b->k = action->k;
    set_live(b, live);
    if (b->k) order_columns(b, action->model);
    b->copies = b->keepers;
    b->confirmed = 0;
    b->settled = b->departed = false;
}

static bool confirm(struct plan_band *b)
{
    bool has_source = !b->proven || b->offered || plan_equivalent(b, b->copies & plan.budget.reachable);
    plan_set more = has_source ? b->holders & plan.budget.reachable & ~b->confirmed : 0;
    if (b->proven) more &= (plan_set)((plan_recodes(b) ? 0 : b->copies) | ~plan.budget.stalled);
    if (!more) return false;
    if (b->proven) moved_bytes += plan_count(more & ~b->copies) * b->bytes;
    b->confirmed |= more;
    if (!plan_recodes(b)) b->copies |= more;
    if (b->confirmed != b->holders) return true;
    if (plan_recodes(b)) b->former_k = b->kept_k;
    b->settled = b->proven = true;
    b->keepers = b->copies = b->holders;
    b->kept_k = b->k;
    if (b->k) memcpy(b->columns, planned[b->first], RAFT_PEERS_MAX);
    return true;
}

static bool step(void)
{
    decide();
    bool changed = plan.nactions > 0;
    for (size_t i = 0; i < in.nbands; i++) changed |= confirm(&bands[i]);
    for (uint32_t i = 0; i < plan.nactions; i++) apply(&plan.actions[i]);
    return changed;
}

/* A policy that moves bands back and forth never gets here. */
static void come_to_rest(void)
{
    in.open_idle = true;
    for (unsigned rounds = 0; step(); rounds++) assert_true(rounds < ROUNDS_MAX);
    in.open_idle = false;
}

/* Returns how much was admitted. */
static uint64_t write_up_to(uint64_t bytes)
{
    uint64_t written = 0;
    for (;;) {
        plan_survey(&plan, &in);
        uint64_t more =
            min_u64(min_u64(bytes - written, budget_available(&plan.budget)), plan.budget.cut_bytes) / MIB * MIB;
        if (more == 0) break;
        in.open_bytes += more;
        written += more;
        step();
    }
    come_to_rest();
    return written;
}

static uint64_t held(unsigned m) { return status.members[m].held_bytes; }
static uint64_t percent_full(unsigned m) { return held(m) * 100 / in.members[m].capacity; }

static void make_out(unsigned m)
{
    set_up(m, false);
    in.members[m].out = true;
}

static void drain(unsigned m)
{
    in.members[m].draining = true;
    in.members[m].drain_index = in.open_first + in.open_bytes / MIB;
}

/* ---- figures ---- */

static void computes_the_bound(void **state)
{
    const uint64_t space[RAFT_PEERS_MAX] = {4, 4, 8, 12, 16, 1000};
    assert_int_equal(budget_bound(space, 31, 3), 14);
    assert_int_equal(budget_bound(space, 31, 5), 4);
    assert_int_equal(budget_bound(space, 31, 1), 44);
    assert_int_equal(budget_bound(space, A | B | 32, 2), 8);
    assert_int_equal(budget_bound(space, A | B, 3), 0);
}

static void validates_and_stores_the_settings(void **state)
{
    struct omap *map = omap_new();
    assert_int_equal(kv__copies_load(map).copies, KV_COPIES_ALL);
    assert_int_equal(kv__copies_load(map).out_after_s, 1800);
    struct kv_op op = kv_op_copies_set(&(struct kv_copies){.copies = 2, .min = 3}, KV_COPIES_SET_COPIES);
    assert_int_equal(kv__copies_exec(map, &op), 0);
    op.flags = KV_COPIES_SET_MIN;
    assert_int_equal(kv__copies_exec(map, &op), -EINVAL);
    op = kv_op_copies_set(&(struct kv_copies){.copies = 10}, KV_COPIES_SET_COPIES);
    assert_int_equal(kv__copies_exec(map, &op), -EINVAL);
    assert_int_equal(kv__copies_load(map).copies, 2);
    assert_int_equal(kv__copies_load(map).min, 1);
    omap_free(map);

    const struct kv_copies automatic = {.copies = KV_COPIES_AUTO, .min = 1};
    assert_int_equal(kv_copies_effective(&automatic, 3, 2), 2);
    assert_int_equal(kv_copies_effective(&automatic, 5, 5), 3);
    assert_int_equal(kv_copies_effective(&automatic, 7, 7), 4);
}

static void cuts_nothing_while_every_member_keeps_everything(void **state)
{
    BEGIN(KV_COPIES_AUTO, 4, 8, 8);
    assert_int_equal(write_up_to(UINT64_MAX), 4 * GIB);
    assert_false(status.placing);
    assert_int_equal(in.nbands, 0);
    add_member(8);
    come_to_rest();
    assert_int_equal(in.open_bytes, 0);
    assert_int_equal(status.bytes_by_copies[3], 4 * GIB);
    for (size_t i = 0; i < in.nbands; i++) assert_true(bands[i].bytes <= 4 * GIB / 50 + MIB);
}

/* ---- placing ---- */

static void fills_unequal_disks(void **state)
{
    static const struct {
        unsigned copies, disks[RAFT_PEERS_MAX], bound;
    } layouts[] = {{3, {4, 4, 8, 12, 16}, 14}, {2, {2, 2, 40}, 4}, {3, {2, 3, 3, 8, 8}, 8}, {1, {1, 7}, 8}};
    for (size_t i = 0; i < sizeof layouts / sizeof *layouts; i++) {
        begin(layouts[i].copies, layouts[i].disks);
        uint64_t offered = (plan_survey(&plan, &in), budget_available(&plan.budget)), written = write_up_to(UINT64_MAX);
        assert_in_range(written, layouts[i].bound * GIB / 100 * 93, layouts[i].bound * GIB);
        assert_true(written + plan.budget.band_bytes >= offered);
        assert_int_equal(status.bytes_by_copies[layouts[i].copies], written);
        assert_int_equal(moved_bytes, 0);
        for (unsigned m = 0; m < in.nmembers; m++) assert_true(held(m) < in.members[m].capacity);
    }
}

static void fills_disks_in_proportion(void **state)
{
    BEGIN(2, 4, 4, 8, 12, 16);
    write_up_to(11 * GIB);
    for (unsigned m = 0; m < in.nmembers; m++) assert_in_range(percent_full(m), 46, 53);
}

static void gives_new_members_their_share_a_few_bands_at_a_time(void **state)
{
    BEGIN(KV_COPIES_AUTO, 10, 10, 10);
    write_up_to(8 * GIB);
    add_member(10);
    add_member(5);
    in.members[3].complete = in.members[4].complete = false;
    come_to_rest();
    assert_int_equal(held(3) + held(4), 0);
    in.members[3].complete = in.members[4].complete = true;
    decide();
    assert_in_range(plan.nactions, 2, 4);
    assert_in_range(status.moving_bytes, 7 * GIB, 9 * GIB);
    assert_int_equal(status.short_bytes, 0);
    come_to_rest();
    for (unsigned m = 0; m < in.nmembers; m++) assert_in_range(percent_full(m), 47, 57);
    assert_int_equal(moved_bytes, held(3) + held(4));
    assert_int_equal(status.moving_bytes, 0);
}

static void raises_and_lowers_the_copies(void **state)
{
    BEGIN(2, 8, 8, 8, 8);
    write_up_to(3 * GIB);
    in.settings.copies = KV_COPIES_ALL;
    decide();
    assert_int_equal(status.short_bytes, 3 * GIB);
    assert_int_equal(status.moving_bytes, 6 * GIB);
    come_to_rest();
    assert_int_equal(status.bytes_by_copies[4], 3 * GIB);
    in.settings.copies = 1;
    come_to_rest();
    assert_int_equal(status.bytes_by_copies[1], 3 * GIB);
    assert_int_equal(status.survives, 0);
    assert_int_equal(moved_bytes, 6 * GIB);
}

static void deletes_empty_bands_and_merges_small_ones(void **state)
{
    BEGIN(2, 8, 8, 8, 8);
    write_up_to(12 * GIB);
    size_t count = in.nbands;
    for (size_t i = 0; i < count; i++) bands[i].bytes = i % 2 ? MIB : 0;
    come_to_rest();
    assert_in_range(in.nbands, 1, 3);
    assert_int_equal(status.bytes_by_copies[2], count / 2 * MIB);
}

/* ---- failures ---- */

static void repairs_only_after_the_delay_and_fewest_copies_first(void **state)
{
    BEGIN(3, 8, 8, 8, 8, 8, 8);
    in.members[0].capacity += GIB; /* so that the sets of holders vary */
    write_up_to(6 * GIB);
    set_up(0, false);
    set_up(1, false);
    decide();
    assert_int_equal(plan.nactions, 0);
    assert_true(status.bytes_by_copies[1] && status.bytes_by_copies[2]);
    assert_int_equal(status.survives, 0);
    make_out(0);
    make_out(1);
    decide();
    const struct plan_band *first = bands;
    while (first->first != plan.actions[0].first) first++;
    assert_int_equal(plan_count(first->copies & plan.budget.reachable), 1);
    for (unsigned m = 0; m < in.nmembers; m++) assert_true(plan.incoming[m] <= 5 * plan.budget.band_bytes);
    come_to_rest();
    assert_int_equal(status.bytes_by_copies[3], 6 * GIB);
    assert_int_equal(held(0) + held(1), 0);
    set_up(0, true);
    come_to_rest();
    assert_true(held(0) > 3 * GIB);
}

static void keeps_a_band_whose_copies_are_all_out(void **state)
{
    BEGIN(1, 8, 8);
    write_up_to(2 * GIB);
    make_out(1);
    decide();
    assert_int_equal(plan.nactions, 0);
    assert_int_equal(status.members[1].stuck, KV_STUCK_SOURCE);
    assert_int_equal(status.members[1].last_copy_bytes, status.bytes_by_copies[0]);
    assert_true(status.bytes_by_copies[0] > 0);
}

/* The band is at rest on B, or was already moving to A. Only C has a link to B. */
static void moves_a_band_to_a_member_that_reaches_its_copy(void **state)
{
    for (unsigned member = 0; member < 2; member++) {
        plan_set holder = plan_one(member);
        BEGIN(1, 8, 8, 4);
        write_up_to(MIB);
        bands[0] = (struct plan_band){
            .first = 1, .last = 1, .bytes = MIB, .holders = holder, .keepers = B, .copies = B, .proven = true};
        make_out(1);
        in.heard_by[1] = C;
        decide();
        assert_int_equal(plan.nactions, 1);
        assert_int_equal(plan.actions[0].holders, C);
        apply(plan.actions);
        decide();
        assert_int_equal(plan.nactions, 0);
        assert_int_equal(plan.fetching, C);
        assert_int_equal(plan.stranded[2], 0);
    }
}

static void keeps_no_space_for_a_move_whose_source_is_out(void **state)
{
    BEGIN(1, 8, 8, 4);
    write_up_to(MIB);
    bands[0] = (struct plan_band){
        .first = 1, .last = 1, .bytes = MIB, .holders = C, .keepers = B, .copies = B, .proven = true};
    decide();
    assert_int_equal(plan.budget.assigned[2], MIB);
    make_out(1);
    decide();
    assert_int_equal(plan.nactions, 0);
    assert_int_equal(plan.budget.assigned[2], 0);
}

/* The leader reaches all members, but B has no link to the only copy, which is on A. */
static void replaces_a_holder_that_is_cut_from_the_copies(void **state)
{
    for (unsigned is_holder = 0; is_holder < 2; is_holder++) {
        BEGIN(2, 8, 64, 4);
        write_up_to(MIB);
        bands[0] = (struct plan_band){.first = 1, .last = 1, .bytes = MIB, .keepers = A, .copies = A, .proven = true};
        bands[0].holders = is_holder ? A | B : A;
        in.cut_from[0] = B;
        decide();
        assert_int_equal(plan.nactions, 1);
        assert_int_equal(plan.actions[0].holders, A | C);
    }
    bands[0].holders = A | B;
    in.cut_from[0] = B | C;
    decide();
    assert_int_equal(plan.nactions, 0);
    assert_int_equal(plan.obstacle, KV_STUCK_MEMBERS);
}

/* The budget shows space on C, but copies that C keeps in addition have used it up. */
static void releases_a_degraded_holder_that_has_stopped_fetching(void **state)
{
    BEGIN(3, 8, 8, 8);
    in.nbands = 1;
    in.open_first = 2;
    bands[0] = (struct plan_band){
        .first = 1, .last = 1, .bytes = MIB, .holders = A | B | C, .confirmed = A | B, .copies = A | B};
    in.members[2].degraded = true;
    in.members[2].complete = false;
    decide();
    assert_int_equal(plan.nactions, 0);
    assert_int_equal(plan.fetching, C);
    in.members[2].stalled = true;
    decide();
    assert_int_equal(plan.nactions, 1);
    assert_int_equal(plan.actions[0].holders, A | B);
}

static void cuts_the_data_that_a_degraded_member_lacks(void **state)
{
    for (unsigned is_idle = 0; is_idle < 2; is_idle++) {
        BEGIN(3, 8, 8, 8);
        in.nbands = 1;
        bands[0] = (struct plan_band){
            .first = 1, .last = 1, .bytes = MIB, .holders = A | B | C, .confirmed = A | B, .copies = A | B};
        in.open_first = 2;
        in.open_bytes = MIB;
        in.members[2].degraded = true;
        in.members[2].complete = false;
        in.members[2].loss_index = 1;
        decide();
        assert_int_equal(plan.nactions, 0);
        in.open_idle = is_idle;
        in.members[2].loss_index = is_idle ? 1 : 2;
        decide();
        assert_int_equal(plan.nactions, 1);
        assert_int_equal(plan.actions[0].first, 2);
    }
}

/* Until a new member has reported, it may be a witness, whose disk the bands would fill. */
static void gives_no_band_to_a_learner_that_is_silent(void **state)
{
    BEGIN(1, 8, 8);
    write_up_to(GIB);
    in.settings.copies = 3;
    add_member(0);
    in.members[2].voter = in.members[2].reachable = in.members[2].complete = false;
    in.open_bytes = GIB;
    decide();
    assert_true(plan.nactions > 0);
    for (uint32_t i = 0; i < plan.nactions; i++) assert_int_equal(plan.actions[i].holders, A | B);
}

/* The only holder has lost one of its disks. The others can save a part of each band, but never confirm one. */
static void assigns_every_band_of_which_only_parts_are_left(void **state)
{
    BEGIN(1, 8);
    add_member(8);
    write_up_to(4 * GIB);
    in.settings.copies = 2;
    for (struct plan_band *b = bands; b < bands + in.nbands; b++) {
        b->holders = b->keepers = A;
        b->copies = b->confirmed = 0;
        b->settled = false;
    }
    for (decide(); plan.nactions; decide())
        for (const struct plan_action *a = plan.actions; a < plan.actions + plan.nactions; a++) {
            struct plan_band *b = bands;
            while (b->first != a->first) b++;
            b->holders = a->holders;
        }
    assert_true(in.nbands > 8);
    for (size_t i = 0; i < in.nbands; i++) assert_int_equal(bands[i].holders, A | B);
}

static void replaces_a_departed_holder_even_without_space(void **state)
{
    BEGIN(2, 4, 4, 4);
    write_up_to(UINT64_MAX);
    in.nmembers = 2;
    for (struct plan_band *b = bands; b < bands + in.nbands; b++) {
        b->departed = b->holders & C;
        b->holders = b->confirmed = b->keepers = b->copies = b->holders & (A | B);
    }
    come_to_rest();
    for (size_t i = 0; i < in.nbands; i++) assert_true(!bands[i].departed && bands[i].settled);
    assert_true(status.short_bytes > 3 * GIB);
}

/* ---- draining ---- */

static void drains_a_member_including_the_open_range(void **state)
{
    BEGIN(2, 8, 8, 8);
    write_up_to(3 * GIB);
    in.open_bytes = 3 * MIB;
    decide();
    uint64_t before = held(2);
    drain(2);
    decide();
    assert_int_equal(held(2), before);
    assert_int_equal(status.members[2].stuck, KV_STUCK_NOT);
    for (unsigned rounds = 0; held(2); rounds++) {
        assert_true(rounds < ROUNDS_MAX);
        in.open_bytes += MIB;
        step();
    }
}

static void says_why_a_drain_is_stuck(void **state)
{
    BEGIN(2, 4, 4, 4);
    uint64_t written = write_up_to(5 * GIB);
    drain(2);
    come_to_rest();
    assert_int_equal(status.members[2].stuck, KV_STUCK_SPACE);
    assert_int_equal(status.bytes_by_copies[2], written);

    BEGIN(2, 8, 8, 8);
    write_up_to(GIB);
    drain(2);
    set_up(1, false);
    come_to_rest();
    assert_int_equal(status.members[2].stuck, KV_STUCK_MEMBERS);
    set_up(1, true);
    drain(1);
    in.settings.min = 2;
    come_to_rest();
    assert_int_equal(status.members[1].stuck, KV_STUCK_MEMBERS);
    assert_int_equal(status.bytes_by_copies[2], GIB);
    in.settings.min = 1;
    come_to_rest();
    assert_int_equal(held(0), GIB);
    assert_int_equal(held(1) + held(2), 0);
}

static void members_hold_the_data_that_has_not_settled(void **state)
{
    BEGIN(2, 8, 8, 8, 8);
    in.open_bytes = 5 * MIB;
    set_up(3, false);
    decide();
    assert_true(held(0) == 5 * MIB && held(1) == 5 * MIB && held(2) == 5 * MIB && held(3) == 0);
    come_to_rest();
    assert_int_equal(held(0) + held(1) + held(2), 10 * MIB);
    drain(0);
    come_to_rest();
    in.open_first += 10;
    in.open_bytes = MIB;
    decide();
    assert_int_equal(held(0), 0); /* New writes must not keep a drain from ending. */
}

static void counts_a_future_sole_holder_as_a_last_copy(void **state)
{
    BEGIN(2, 8, 8, 8);
    write_up_to(MIB);
    assert_int_equal(status.members[0].last_copy_bytes, 0);
    apply(&(struct plan_action){bands[0].first, bands[0].last, .holders = C});
    decide();
    assert_int_equal(status.members[2].last_copy_bytes, MIB);
}

/* A member retracts its confirmation when a disk is unmounted, or when it lacks any part of the band. */
static void counts_a_damaged_last_copy(void **state)
{
    BEGIN(1, 8, 8, 8);
    write_up_to(MIB);
    in.settings.copies = 2;
    bands[0] = (struct plan_band){.first = 1, .last = 1, .bytes = MIB, .holders = B | C, .keepers = A, .proven = true};
    in.members[0].complete = false;
    in.members[0].degraded = true;
    in.members[0].draining = true;
    decide();
    assert_int_equal(status.members[0].last_copy_bytes, MIB);
    assert_int_equal(status.members[0].stuck, KV_STUCK_SOURCE);
}

/* A keeper is incomplete while it asks the others for its lost ranges, as after each change of the members. */
static void a_search_for_lost_data_is_stuck_only_without_a_member(void **state)
{
    BEGIN(1, 8, 8, 8);
    write_up_to(MIB);
    bands[0] = (struct plan_band){.first = 1, .last = 1, .bytes = MIB, .holders = B, .keepers = A, .proven = true};
    in.members[0].complete = false;
    in.members[0].draining = true;
    decide();
    assert_int_equal(status.members[0].last_copy_bytes, MIB);
    assert_int_equal(status.members[0].stuck, KV_STUCK_NOT);
    set_up(2, false);
    decide();
    assert_int_equal(status.members[0].stuck, KV_STUCK_SOURCE);
}

/* Writes continue without a dead member, so they must also continue beside one that has lost a disk. */
static void a_member_that_lost_a_disk_does_not_stop_writes(void **state)
{
    for (unsigned witnesses = 0; witnesses <= 1; witnesses++) {
        BEGIN(KV_COPIES_AUTO, 8, 8, 8);
        in.members[2].witness = witnesses;
        write_up_to(4 * GIB);
        in.members[0].capacity = GIB;
        assert_int_equal(write_up_to(GIB), 0); /* It has all its data, and is merely full. */
        in.members[0].complete = false;
        plan_survey(&plan, &in);
        assert_in_range(budget_available(&plan.budget), 3 * GIB, 4 * GIB);
        in.settings.min = 3 - witnesses;
        in.members[2].capacity = 0;
        plan_survey(&plan, &in);
        assert_int_equal(budget_available(&plan.budget), 0);
    }
}

/* Two witnesses could make up the minimum, but the data still has to fit on the remaining storage member. */
static void a_higher_minimum_adds_no_space(void **state)
{
    BEGIN(2, 8, 8, 8, 1000, 1000);
    in.members[3].witness = in.members[4].witness = true;
    write_up_to(6 * GIB);
    in.members[0].capacity = GIB;
    in.members[0].complete = false;
    set_up(1, false);
    for (in.settings.min = 1; in.settings.min <= 2; in.settings.min++) {
        plan_survey(&plan, &in);
        assert_in_range(budget_available(&plan.budget), 3 * GIB, 4 * GIB);
    }
}

/* ---- the witness ---- */

static void begin_with_witness(void)
{
    BEGIN(KV_COPIES_AUTO, 20, 20, 1);
    in.members[2].witness = true;
}

static void a_witness_holds_nothing_and_limits_nothing(void **state)
{
    begin_with_witness();
    assert_true(write_up_to(UINT64_MAX) > 19 * GIB);
    assert_int_equal(status.effective, 2);
    assert_int_equal(status.survives, 1);
    assert_int_equal(held(2), 0);
    assert_int_equal(budget_size(&plan.budget), 20 * GIB);
}

static void a_witness_keeps_the_newest_data_of_an_outage(void **state)
{
    begin_with_witness();
    make_out(1);
    write_up_to(GIB / 2);
    assert_int_equal(status.bytes_by_copies[2], GIB / 2);
    assert_int_equal(write_up_to(5 * GIB), 5 * GIB);
    assert_in_range(status.bytes_by_copies[2], GIB / 2, GIB);
    assert_true(bands[0].settled && bands[0].holders == A && !bands[in.nbands - 1].proven);
    set_up(1, true);
    come_to_rest();
    assert_int_equal(held(1), 5 * GIB + GIB / 2);
    assert_int_equal(status.short_bytes, 0);
}

/* After `recover`, a witness may be the only member. It has a band that never settled, and the open range. */
static void a_lone_witness_counts_for_what_it_has(void **state)
{
    BEGIN(2, 1);
    in.members[0].witness = true;
    bands[in.nbands++] = (struct plan_band){.first = 1, .last = 3, .bytes = 3 * MIB, .departed = true};
    in.open_first = 4;
    in.open_bytes = 2 * MIB;
    for (uint64_t lost = 0; lost <= 5 * MIB; lost += MIB) {
        in.members[0].lost_bytes = lost;
        decide();
        assert_int_equal(status.bytes_by_copies[0], lost);
        assert_int_equal(status.bytes_by_copies[1], 5 * MIB - lost);
    }
}

static void the_minimum_stops_writes_when_the_witness_is_full(void **state)
{
    begin_with_witness();
    in.settings.min = 2;
    set_up(0, false);
    assert_in_range(write_up_to(5 * GIB), GIB / 2, GIB);
    in.pressed = true;
    come_to_rest();
    assert_int_equal(status.bytes_by_copies[1], 0);
}

/* ---- half-broken members ---- */

static void lose_copies(unsigned m)
{
    for (struct plan_band *b = bands; b < bands + in.nbands; b++) {
        b->confirmed = b->copies = b->copies & ~plan_one(m);
        b->settled = b->confirmed == b->holders;
    }
}

static void a_member_without_its_disk_holds_only_what_fits(void **state)
{
    begin_with_witness();
    write_up_to(3 * GIB);
    lose_copies(1);
    in.members[1].degraded = true;
    in.members[1].capacity = 2 * GIB;
    assert_int_equal(write_up_to(5 * GIB), 5 * GIB);
    assert_in_range(held(1), GIB, budget_usable(&plan.budget, 1));
    assert_int_equal(status.stuck, KV_STUCK_SPACE);
    in.members[1].degraded = false;
    in.members[1].capacity = 20 * GIB;
    come_to_rest();
    assert_int_equal(status.bytes_by_copies[2], 8 * GIB);
}

static void a_stalled_move_goes_to_another_member_or_is_reported(void **state)
{
    BEGIN(2, 8, 8, 8);
    write_up_to(3 * GIB);
    lose_copies(2);
    in.members[2].stalled = true;
    come_to_rest();
    assert_true(held(2) == 0 && status.short_bytes == 0 && status.stuck == KV_STUCK_NOT);

    begin_with_witness();
    write_up_to(GIB);
    lose_copies(1);
    in.members[1].stalled = true;
    come_to_rest();
    assert_true(status.members[1].stalled && status.stuck == KV_STUCK_STALLED);
}

static void a_repair_that_cannot_finish_leaves_space_for_writes(void **state)
{
    BEGIN(2, 8, 8, 8);
    write_up_to(9 * GIB);
    make_out(2);
    come_to_rest();
    assert_in_range(status.bytes_by_copies[2], 5 * GIB, 7 * GIB);
    assert_int_equal(status.stuck, KV_STUCK_SPACE);
    assert_int_equal(write_up_to(400 * MIB), 400 * MIB);
}

/* ---- parity ---- */

static uint64_t bytes_with(unsigned k, unsigned holders)
{
    uint64_t bytes = 0;
    for (const struct plan_band *b = bands; b < bands + in.nbands; b++)
        if (b->settled && b->k == k && plan_count(b->holders) == holders) bytes += plan_live(b);
    return bytes;
}

static void write_coded(uint64_t bytes)
{
    in.settings.parity.on = true;
    for (uint64_t written = 1; written; bytes -= written) written = write_up_to(bytes);
    recodings = moved_bytes = 0;
}

static void codes_bands_by_their_age_a_few_at_a_time(void **state)
{
    BEGIN(3, 8, 8, 8, 8, 8);
    in.settings.parity = (struct kv_parity){.on = true, .after_s = 100};
    write_up_to(3 * GIB);
    in.now_s = 99;
    write_up_to(GIB);
    assert_int_equal(bytes_with(0, 3), 4 * GIB);
    in.now_s = 100;
    decide();
    assert_in_range(plan.nactions, 2, 8);
    assert_int_equal(plan.recoding_bytes, 3 * GIB);
    come_to_rest();
    assert_true(bytes_with(3, 5) == 3 * GIB && bytes_with(0, 3) == GIB && !plan.recoding_bytes);
}

static void cuts_a_growing_open_range_for_coding(void **state)
{
    BEGIN(2, 8, 8, 8);
    write_coded(GIB);
    in.open_bytes = MIB;
    assert_false(step());
    assert_int_equal(plan.recoding_bytes, MIB);
    in.open_s = 20;
    while (step()) continue;
    assert_int_equal(bytes_with(2, 3), GIB + MIB);
}

static void a_full_cluster_codes_young_bands_until_a_fifth_is_free(void **state)
{
    BEGIN(3, 8, 8, 8, 8, 8);
    const uint64_t written = write_up_to(UINT64_MAX);
    in.settings.parity = (struct kv_parity){.on = true, .after_s = 100};
    plan_survey(&plan, &in);
    assert_true(plan_frees_space(&plan));
    come_to_rest();
    assert_in_range(budget_available(&plan.budget), written / 4, written / 3);
    assert_false(plan_frees_space(&plan));
}

static void fills_disks_with_columns(void **state)
{
    static const struct {
        unsigned copies, disks[RAFT_PEERS_MAX], bound;
    } layouts[] = {{2, {4, 4, 4}, 8},          {3, {4, 4, 4, 4, 4}, 12},   {3, {4, 4, 4, 4, 4, 4, 4, 4}, 21},
                   {2, {4, 4, 8, 12, 16}, 28}, {3, {4, 4, 8, 12, 16}, 16}, {2, {4, 4, 8}, 8}};
    for (size_t i = 0; i < sizeof layouts / sizeof *layouts; i++) {
        begin(layouts[i].copies, layouts[i].disks);
        write_coded(UINT64_MAX);
        assert_in_range(plan.band_total, layouts[i].bound * GIB / 100 * 93, budget_size(&plan.budget));
        assert_true(budget_size(&plan.budget) < plan.band_total / 100 * 108);
        for (unsigned m = 0; m < in.nmembers; m++) assert_true(plan.budget.assigned[m] < in.members[m].capacity);
    }
}

static void df_counts_coded_data_once_and_offers_what_its_deletion_frees(void **state)
{
    BEGIN(3, 9, 9, 9, 9, 9);
    decide();
    const struct budget_balance empty = budget_balance(&plan.budget);
    write_coded(9 * GIB);
    const struct budget_balance b = budget_balance(&plan.budget);
    assert_in_range(b.size, 19 * GIB - MIB, 19 * GIB);
    assert_in_range(empty.available - b.available, 5 * GIB + 19 * MIB, 5 * GIB + 21 * MIB); /* with the checksums */
    assert_in_range(budget_offer(&empty, (struct fs_tally){0}) - budget_offer(&b, (struct fs_tally){.bytes = 9 * GIB}),
                    0, 21 * MIB);
}

static void the_code_follows_the_voters_and_the_copies(void **state)
{
    BEGIN(2, 8, 8, 8);
    write_coded(4 * GIB);
    add_member(8);
    in.members[3].voter = false;
    come_to_rest();
    assert_int_equal(recodings, 0);
    in.members[3].voter = true;
    come_to_rest();
    assert_int_equal(bytes_with(3, 4), 4 * GIB);
    in.settings.copies = 3;
    come_to_rest();
    assert_int_equal(bytes_with(2, 4), 4 * GIB);
    drain(0);
    while (step()) assert_true(!status.stuck && !status.members[0].stuck);
    assert_true(bytes_with(0, 3) == 4 * GIB && !held(0));
}

static void silence_and_lost_space_change_no_code(void **state)
{
    BEGIN(3, 8, 8, 8, 8, 8);
    write_coded(4 * GIB);
    make_out(0);
    in.members[0].capacity = in.members[0].disk_bytes = 0;
    in.members[1].capacity = in.members[2].capacity = in.members[2].disk_bytes = 2 * GIB;
    in.members[2].usual_bytes = 8 * GIB;
    write_up_to(100 * MIB);
    assert_true(budget_columns(&plan.budget) == 3 && !recodings);
    assert_true(plan.obstacle == KV_STUCK_MEMBERS && plan.recoding_stuck == KV_STUCK_MEMBERS);
}

static void a_learner_replaces_a_dead_holder_in_the_same_code(void **state)
{
    BEGIN(2, 8, 8, 8);
    write_coded(4 * GIB);
    make_out(0);
    drain(0);
    add_member(8);
    in.members[3].voter = false;
    come_to_rest();
    assert_true(!recodings && !held(0) && bytes_with(2, 3) == 4 * GIB);
    assert_int_equal(moved_bytes, 2 * GIB);
}

static void fewer_copies_drop_parity_columns(void **state)
{
    BEGIN(3, 8, 8, 8, 8);
    in.settings.parity.columns = 2;
    write_coded(4 * GIB);
    in.settings.copies = 2;
    decide();
    assert_int_equal(plan.nactions, in.nbands);
    for (size_t i = 0; i < in.nbands; i++)
        assert_int_equal(bands[i].columns[plan_first(bands[i].holders & ~plan.actions[i].holders)], 3);
}

static void returns_to_copies_as_far_as_writes_still_fit(void **state)
{
    BEGIN(3, 8, 8, 8, 8, 8);
    write_coded(16 * GIB);
    drain(0);
    come_to_rest();
    assert_int_equal(status.members[0].stuck, KV_STUCK_SPACE);
    in.members[0].draining = in.settings.parity.on = false;
    come_to_rest();
    assert_true(bytes_with(0, 3) > 2 * GIB && plan.recoding_stuck == KV_STUCK_SPACE && !status.stuck);
    assert_int_equal(plan.recoding_bytes, 16 * GIB - bytes_with(0, 3));
    assert_int_equal(write_up_to(700 * MIB), 700 * MIB);
}

static void takes_back_a_change_that_loses_a_holder(void **state)
{
    enum { DIES, DIES_CONFIRMED, STALLS, FILLS, FINDS_LOSS, FAULTS };
    for (unsigned fault = 0; fault < FAULTS; fault++) {
        BEGIN(2, 8, 8, 8);
        write_up_to(100 * MIB);
        const uint64_t available = budget_available(&plan.budget);
        in.settings.parity.on = true;
        step();
        decide();
        assert_true(bands[0].k == 2 && !plan.nactions && budget_available(&plan.budget) <= available);
        const unsigned m = fault == FILLS ? 2 : 0;
        set_up(m, fault > DIES_CONFIRMED);
        if (fault == DIES_CONFIRMED || fault == FINDS_LOSS) bands[0].confirmed = plan_one(m);
        if (fault == FINDS_LOSS) bands[0].excused = plan_one(m);
        if (fault == FILLS) in.members[m].capacity = MIB;
        in.members[m].stalled = fault == STALLS;
        decide();
        assert_true(plan.nactions == 1 && !plan.actions[0].k && plan.actions[0].holders == (A | B));
    }
}

static void finishes_a_change_whose_old_code_is_out_of_reach(void **state)
{
    BEGIN(2, 8, 8, 8, 8, 8);
    write_coded(100 * MIB);
    in.settings.parity.on = false;
    step();
    assert_int_equal(bands[0].holders, A | B);
    bands[0].confirmed = A;
    set_up(1, false);
    set_up(2, false);
    decide();
    assert_true(plan.nactions == 1 && !plan.actions[0].k && plan.actions[0].holders == A);
}

static void a_band_with_lost_data_keeps_its_code(void **state)
{
    BEGIN(2, 8, 8, 8);
    write_coded(GIB);
    bands[0].excused = A;
    in.members[0].lost_bytes = 4 * KIB;
    in.settings.parity.on = false;
    come_to_rest();
    assert_true(bytes_with(2, 3) == plan_live(&bands[0]) && plan.recoding_stuck == KV_STUCK_SOURCE);
    drain(0);
    come_to_rest();
    assert_true(bands[0].k == 2 && status.members[0].stuck == KV_STUCK_SOURCE);
}

static void remove_last_member(void)
{
    const plan_set rest = (plan_set)(plan_one(--in.nmembers) - 1);
    for (struct plan_band *b = bands; b < bands + in.nbands; b++) {
        b->departed |= (b->holders & ~rest) != 0;
        b->holders &= rest, b->confirmed &= rest, b->keepers &= rest, b->copies &= rest;
    }
}

static void a_band_with_lost_data_regains_its_redundancy_beside_its_old_columns(void **state)
{
    BEGIN(2, 8, 8, 8, 8);
    write_coded(6 * GIB);
    remove_last_member();
    bands[0].excused = A;
    in.members[0].lost_bytes = bands[0].bytes;
    come_to_rest();
    assert_int_equal(bands[0].k, 3); /* Without a whole column, no file of it is readable. */
    in.members[0].lost_bytes = 4 * KIB;
    come_to_rest();
    assert_true(bytes_with(2, 3) == 6 * GIB && !status.stuck);
    const uint64_t with_old_column = plan.budget.assigned[1];
    bands[0].excused = 0;
    decide();
    assert_int_equal(with_old_column - plan.budget.assigned[1], plan_share(plan_live(&bands[0]), 3));
}

static void lose(struct plan_band *b, unsigned m, uint64_t bytes)
{
    b->excused |= plan_one(m);
    b->lost[m] = bytes;
    in.members[m].lost_bytes += bytes;
}

static void a_lost_page_does_not_wait_for_the_lost_columns_of_other_bands(void **state)
{
    BEGIN(2, 8, 8, 8, 8);
    write_coded(6 * GIB);
    remove_last_member();
    lose(&bands[0], 0, 4 * KIB);
    for (size_t i = 1; i < in.nbands; i++) lose(&bands[i], 0, bands[i].bytes);
    come_to_rest();
    assert_true(in.nbands > 16 && bytes_with(2, 3) == plan_live(&bands[0]) && bands[0].k == 2);
}

static void the_losses_of_different_members_add_up(void **state)
{
    BEGIN(2, 8, 8, 8, 8);
    write_coded(6 * GIB);
    lose(&bands[0], 0, KIB);
    lose(&bands[0], 1, 5 * KIB);
    lose(&bands[1], 1, 20 * KIB);
    lose(&bands[1], 2, 20 * KIB);
    lose(&bands[2], 0, 100 * KIB);
    lose(&bands[2], 3, 100 * KIB);
    decide();
    assert_int_equal(status.bytes_by_copies[0], 3 * (125 * KIB));
}

static void data_that_returns_to_one_member_has_one_copy(void **state)
{
    BEGIN(3, 8, 8, 8, 8);
    write_up_to(GIB);
    const unsigned first = plan_first(bands[0].holders);
    plan_for_each(m, bands[0].holders) lose(&bands[0], m, m == first ? 4 * KIB : 100 * KIB);
    decide();
    assert_int_equal(status.bytes_by_copies[0], 4 * KIB);
    assert_int_equal(status.bytes_by_copies[1], 96 * KIB);
    assert_int_equal(status.bytes_by_copies[3], GIB - 100 * KIB);
    assert_int_equal(status.short_bytes, 100 * KIB);
}

static void lost_data_counts_while_its_band_changes_its_code(void **state)
{
    BEGIN(2, 8, 8, 8, 8);
    write_coded(6 * GIB);
    remove_last_member();
    lose(&bands[0], 0, 4 * KIB);
    while (!plan_recodes(&bands[0])) assert_true(step());
    bands[0].excused = 0;
    decide();
    assert_int_equal(status.bytes_by_copies[0], 2 * (4 * KIB));
}

static void a_repair_leaves_space_for_lost_data_to_return(void **state)
{
    BEGIN(2, 8, 8, 8, 8);
    write_coded(12 * GIB);
    remove_last_member();
    for (size_t i = 0; i < in.nbands; i++) {
        bands[i].excused = A | B | C;
        for (unsigned m = 0; m < 3; m++) bands[i].lost[m] = bands[i].bytes / 2;
    }
    for (unsigned m = 0; m < 3; m++) in.members[m].lost_bytes = 2 * GIB;
    come_to_rest();
    assert_true(bytes_with(2, 3) > GIB && status.stuck == KV_STUCK_SPACE);
    assert_true(budget_room(&plan.budget, 0) > 2 * GIB - 50 * (uint64_t)MIB);
}

static void begin_with_three_of_five_columns(uint64_t bytes)
{
    BEGIN(2, 8, 8, 8, 8, 8);
    write_coded(bytes);
    remove_last_member();
    remove_last_member();
}

static void a_code_with_too_few_members_stays_until_columns_are_offered(void **state)
{
    begin_with_three_of_five_columns(2 * GIB);
    decide();
    assert_true(plan.nactions && !plan.actions[0].k);

    begin_with_three_of_five_columns(6 * GIB);
    assert_false(step());
    bands[1].offered = B;
    come_to_rest();
    assert_int_equal(bytes_with(2, 3), plan_live(&bands[1]));
}

static void a_rescue_leaves_no_document_with_a_single_copy(void **state)
{
    const struct recoding short_of_space = {.plan = &plan, .all_fits = false};
    begin_with_three_of_five_columns(6 * GIB);
    bands[1].offered = B;
    bands[1].mixed = true;
    bands[1].marked = plan_live(&bands[1]);
    plan_survey(&plan, &in);
    assert_true(recode_is_rescue(&short_of_space, &bands[1]));
    bands[1].marked--;
    assert_false(recode_is_rescue(&short_of_space, &bands[1]));
}

static void a_change_that_cannot_be_taken_back_goes_on_without_a_removed_holder(void **state)
{
    begin_with_three_of_five_columns(6 * GIB);
    bands[0].offered = A;
    step();
    for (unsigned k = 2, holders = A | B; holders; k = 0, holders >>= 1) {
        remove_last_member();
        decide();
        assert_true(plan.nactions == 1 && plan.actions[0].k == k && plan.actions[0].holders == holders);
    }
}

static void merges_small_bands_whose_columns_differ(void **state)
{
    BEGIN(3, 8, 8, 8, 8, 8, 8, 8, 8);
    write_coded(12 * GIB);
    const size_t count = in.nbands;
    for (size_t i = 0; i < count; i++) set_live(&bands[i], (1 + i % 3) * MIB);
    come_to_rest();
    assert_true(in.nbands <= count / 6 && recodings <= 2 * count);
    assert_int_equal(bytes_with(4, 6), plan.band_total);
}

/* ---- scale ---- */

static void a_round_is_bounded_at_50000_bands(void **state)
{
    BEGIN(3, 40000, 40000, 40000, 40000, 40000);
    for (in.nbands = 0; in.nbands < BANDS_MAX; in.nbands++, in.open_first++) {
        plan_set set = (plan_set)((A | B | C) << in.nbands % 5);
        set = (set | set >> 5) & (A | B | C | D | E);
        bands[in.nbands] = (struct plan_band){
            .first = in.open_first, .last = in.open_first, .bytes = GIB, .proven = true, .settled = true};
        struct plan_band *b = &bands[in.nbands];
        b->holders = b->confirmed = b->keepers = b->copies = set;
    }
    decide();
    assert_int_equal(plan.nactions, 0);
    make_out(4);
    decide();
    assert_int_equal(plan.nactions, 16);
    assert_int_equal(status.moving_bytes, 30000 * GIB);
}

static void does_not_wait_for_a_member_whose_log_is_full(void **state)
{
    struct place_view view = {.input.nmembers = 1, .members = {{.reachable = true}}};
    assert_true(place_view_is_starting(&view));
    view.input.members[0].shortage.level = SHORTAGE_FULL;
    assert_false(place_view_is_starting(&view));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(computes_the_bound),
        cmocka_unit_test(does_not_wait_for_a_member_whose_log_is_full),
        cmocka_unit_test(validates_and_stores_the_settings),
        cmocka_unit_test(cuts_nothing_while_every_member_keeps_everything),
        cmocka_unit_test(fills_unequal_disks),
        cmocka_unit_test(fills_disks_in_proportion),
        cmocka_unit_test(gives_new_members_their_share_a_few_bands_at_a_time),
        cmocka_unit_test(raises_and_lowers_the_copies),
        cmocka_unit_test(deletes_empty_bands_and_merges_small_ones),
        cmocka_unit_test(repairs_only_after_the_delay_and_fewest_copies_first),
        cmocka_unit_test(keeps_a_band_whose_copies_are_all_out),
        cmocka_unit_test(moves_a_band_to_a_member_that_reaches_its_copy),
        cmocka_unit_test(keeps_no_space_for_a_move_whose_source_is_out),
        cmocka_unit_test(replaces_a_holder_that_is_cut_from_the_copies),
        cmocka_unit_test(gives_no_band_to_a_learner_that_is_silent),
        cmocka_unit_test(releases_a_degraded_holder_that_has_stopped_fetching),
        cmocka_unit_test(cuts_the_data_that_a_degraded_member_lacks),
        cmocka_unit_test(assigns_every_band_of_which_only_parts_are_left),
        cmocka_unit_test(replaces_a_departed_holder_even_without_space),
        cmocka_unit_test(drains_a_member_including_the_open_range),
        cmocka_unit_test(says_why_a_drain_is_stuck),
        cmocka_unit_test(members_hold_the_data_that_has_not_settled),
        cmocka_unit_test(counts_a_future_sole_holder_as_a_last_copy),
        cmocka_unit_test(counts_a_damaged_last_copy),
        cmocka_unit_test(a_search_for_lost_data_is_stuck_only_without_a_member),
        cmocka_unit_test(a_member_that_lost_a_disk_does_not_stop_writes),
        cmocka_unit_test(a_higher_minimum_adds_no_space),
        cmocka_unit_test(a_witness_holds_nothing_and_limits_nothing),
        cmocka_unit_test(a_witness_keeps_the_newest_data_of_an_outage),
        cmocka_unit_test(a_lone_witness_counts_for_what_it_has),
        cmocka_unit_test(the_minimum_stops_writes_when_the_witness_is_full),
        cmocka_unit_test(a_member_without_its_disk_holds_only_what_fits),
        cmocka_unit_test(a_stalled_move_goes_to_another_member_or_is_reported),
        cmocka_unit_test(a_repair_that_cannot_finish_leaves_space_for_writes),
        cmocka_unit_test(codes_bands_by_their_age_a_few_at_a_time),
        cmocka_unit_test(cuts_a_growing_open_range_for_coding),
        cmocka_unit_test(a_full_cluster_codes_young_bands_until_a_fifth_is_free),
        cmocka_unit_test(fills_disks_with_columns),
        cmocka_unit_test(df_counts_coded_data_once_and_offers_what_its_deletion_frees),
        cmocka_unit_test(the_code_follows_the_voters_and_the_copies),
        cmocka_unit_test(silence_and_lost_space_change_no_code),
        cmocka_unit_test(a_learner_replaces_a_dead_holder_in_the_same_code),
        cmocka_unit_test(fewer_copies_drop_parity_columns),
        cmocka_unit_test(returns_to_copies_as_far_as_writes_still_fit),
        cmocka_unit_test(takes_back_a_change_that_loses_a_holder),
        cmocka_unit_test(finishes_a_change_whose_old_code_is_out_of_reach),
        cmocka_unit_test(a_band_with_lost_data_keeps_its_code),
        cmocka_unit_test(a_band_with_lost_data_regains_its_redundancy_beside_its_old_columns),
        cmocka_unit_test(a_lost_page_does_not_wait_for_the_lost_columns_of_other_bands),
        cmocka_unit_test(the_losses_of_different_members_add_up),
        cmocka_unit_test(data_that_returns_to_one_member_has_one_copy),
        cmocka_unit_test(lost_data_counts_while_its_band_changes_its_code),
        cmocka_unit_test(a_repair_leaves_space_for_lost_data_to_return),
        cmocka_unit_test(a_code_with_too_few_members_stays_until_columns_are_offered),
        cmocka_unit_test(a_rescue_leaves_no_document_with_a_single_copy),
        cmocka_unit_test(a_change_that_cannot_be_taken_back_goes_on_without_a_removed_holder),
        cmocka_unit_test(merges_small_bands_whose_columns_differ),
        cmocka_unit_test(a_round_is_bounded_at_50000_bands),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
