/* The space budget and the forecast, as tables. Sizes are in GiB, and the reserve is too small to change them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "kv/space/safety.h"

#define GIB              (UINT64_C(1) << 30)
#define COUNT(rows)      (sizeof(rows) / sizeof *(rows))
#define EXPECT(got, is)  expect_in_row(i, #got, (uint64_t)(got), (uint64_t)(is))
#define COPIES(n, least) (&(struct kv_copies){.copies = (n), .min = (least), .out_after_s = 1})
enum { A = 1, B = 2, C = 4, D = 8, E = 16 };

/* Member i has the id i + 1. */
struct layout {
    unsigned copies, disks[RAFT_PEERS_MAX];
    plan_set witnesses;
    struct {
        plan_set on;
        unsigned size;
    } data[2];
};
struct faults {
    plan_set down, degraded, full, lagging;
    plan_set one_segment;     /* Their logs have only that much space left. */
    plan_set stalled, shrunk; /* These lack data. A shrunk one has less capacity than its bands need. */
    plan_set refilling, draining, lost_space, mostly_foreign, refusing, no_memory;
};

static const struct layout mirror = {2, {100, 40, 4}, C, {{A | B, 27}}};
static const struct layout five = {2, {40, 40, 40, 40, 40}, 0, {{A | B, 20}, {C | D, 15}}};
static const struct layout three_of_five = {3, {39, 39, 39, 39, 39}, 0, {{A | B | C, 13}}};

static void expect_in_row(size_t row, const char *what, uint64_t got, uint64_t expected)
{
    if (got != expected) fail_msg("row %zu: %s is %llu", row, what, (unsigned long long)got);
}

static uint64_t gib(uint64_t bytes) { return (bytes + GIB / 2) / GIB; }

static struct forecast_input input_of(const struct layout *l, struct faults faults)
{
    struct forecast_input in = {0};
    struct budget *b = &in.census.budget;
    *b = (struct budget){
        .settings = *COPIES(KV_COPIES_AUTO, 1), .segment_bytes = MIB, .band_bytes_max = MIB, .has_bands = true};
    b->settings.recorded = l->copies;
    for (size_t i = 0; i < COUNT(l->data); i++) {
        in.census.settled[l->data[i].on] += l->data[i].size * GIB;
        plan_for_each(m, l->data[i].on) b->assigned[m] += l->data[i].size * GIB;
    }
    for (unsigned m = 0; l->disks[m]; m = ++b->nmembers) {
        struct plan_member *member = &b->members[m];
        *member = (struct plan_member){.id = m + 1, .voter = true, .witness = l->witnesses & plan_one(m)};
        member->reachable = member->present = member->complete = !(faults.down & plan_one(m));
        member->degraded = faults.degraded & plan_one(m);
        member->draining = faults.draining & plan_one(m);
        if (faults.mostly_foreign & plan_one(m)) member->shortage.cause = SHORTAGE_BY_RESIDENTS;
        if (faults.lost_space & plan_one(m)) member->shortage.cause = SHORTAGE_BY_OTHERS;
        if (faults.refusing & plan_one(m)) member->shortage.cause = SHORTAGE_BY_UNKNOWN;
        member->shortage.memory = faults.no_memory & plan_one(m);
        member->disk_bytes = l->disks[m] * GIB;
        member->capacity = faults.full & plan_one(m) ? b->assigned[m] : member->disk_bytes;
        budget_set_free(b, m, faults.one_segment & plan_one(m) ? b->segment_bytes : member->capacity - b->assigned[m]);
        member->stalled = faults.stalled & plan_one(m);
        if ((faults.stalled | faults.shrunk | faults.refilling) & plan_one(m)) member->complete = false;
        if (faults.shrunk & plan_one(m)) member->capacity = b->assigned[m] / 2;
        in.backlog_ms[m] = FORECAST_BACKLOG_MAX_MS + (faults.lagging & plan_one(m));
    }
    budget_derive(b);
    in.serving = in.working = b->reachable;
    return in;
}

static void budgets_the_members(void **state)
{
    static const struct {
        const struct layout *layout;
        struct faults faults;
        unsigned available;
        bool keeps_snapshots;
    } rows[] = {
        {&mirror, {0}, 13, false},
        {&mirror, {.down = C}, 13, false},
        {&mirror, {.full = B}, 0, false},
        {&mirror, {.full = B, .lost_space = B}, 73, true},
        {&mirror, {.full = B, .refusing = B}, 73, true},
        {&mirror, {.full = A | B, .refusing = A | B}, 0, true},
        {&mirror, {.full = B, .lost_space = A}, 0, false},
        {&mirror, {.full = A | B, .lost_space = A | B}, 0, true},
        {&mirror, {.full = B, .mostly_foreign = B}, 73, true},
        {&mirror, {.full = A | B, .mostly_foreign = A | B}, 0, false},
        {&mirror, {.down = B}, 73, true},
        {&mirror, {.degraded = B, .full = B}, 73, true},
        {&mirror, {.degraded = A | B, .full = A | B}, 0, true},
        {&mirror, {.draining = A, .down = B}, 77, true},
        {&mirror, {.draining = A, .degraded = B, .full = B}, 77, true},
        {&mirror, {.draining = A, .degraded = B}, 77, true},
        {&mirror, {.stalled = B, .full = B}, 73, true},
        {&mirror, {.refilling = B}, 13, false},
        {&mirror, {.refilling = B, .full = B}, 73, true},
        {&mirror, {.shrunk = B}, 73, true},
        {&mirror, {.shrunk = A, .down = B}, 4, true},
        {&mirror, {.shrunk = A, .degraded = B, .full = B}, 4, true},
        {&five, {0}, 65, false},
        {&five, {.down = E}, 45, true},
        {&five, {.degraded = E}, 65, true},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        const struct forecast_input in = input_of(rows[i].layout, rows[i].faults);
        const struct budget_balance balance = budget_balance(&in.census.budget);
        EXPECT(gib(balance.available), rows[i].available);
        EXPECT(budget_keeps_snapshots(&in.census.budget, 0), rows[i].keeps_snapshots);
    }
}

static void snapshots_stay_only_for_a_passing_shortage(void **state)
{
    struct forecast_input in = input_of(&mirror, (struct faults){.lost_space = B});
    struct budget *b = &in.census.budget;
    assert_false(budget_keeps_snapshots(b, 0));
    b->members[1].capacity -= 5 * GIB;
    assert_true(budget_keeps_snapshots(b, 0));

    in = input_of(&five, (struct faults){.down = E, .degraded = A});
    assert_true(budget_keeps_snapshots(b, A));
    assert_true(budget_keeps_snapshots(b, E));
    assert_false(budget_keeps_snapshots(b, A | E));
}

static void the_leader_deletes_what_df_counts(void **state)
{
    struct budget_balance b = {.debt = 3 * MIB, .coded_bytes = 8 * MIB, .coded_weight = 6 * MIB, .segment_bytes = MIB};
    const struct fs_tally both = {10 * MIB, 4 * MIB};
    assert_int_equal(budget_gain(&b, (struct fs_tally){.bytes = 4 * MIB}), 0);
    assert_int_equal(budget_gain(&b, both), 5 * MIB);
    assert_true(budget_makes_up(&b, both, 5 * MIB) && !budget_makes_up(&b, both, 5 * MIB + 1));
    assert_true(budget_makes_up(&b, (struct fs_tally){.bytes = MIB}, 0) &&
                !budget_makes_up(&b, (struct fs_tally){.bytes = MIB - 1}, 0));
    b.codes_only_marked = true;
    assert_int_equal(budget_gain(&b, both), 6 * MIB);
}

static void admits_what_df_offers(void **state)
{
    static const struct {
        struct budget_balance balance;
        uint64_t df, unreserved;
    } rows[] = {
        {{.log_free = 208 * KIB, .available = 1}, 180 * KIB, 208 * KIB},
        {{.bounded = true, .log_free = MIB, .available = 208 * KIB}, 180 * KIB, 208 * KIB},
        {{.bounded = true, .placing = true, .available = 208 * KIB}, 180 * KIB, 208 * KIB},
        {{.log_free = 208 * KIB, .segment_bytes = 13 * KIB}, 132 * KIB, 208 * KIB},
        {{.log_free = 208 * KIB, .promised = {.in_flight = 13 * KIB, .credit = 26 * KIB}}, 144 * KIB, 208 * KIB},
        {{.log_free = 208 * KIB, .promised.reserved = 120 * KIB}, 60 * KIB, 78 * KIB},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        const struct budget_balance *b = &rows[i].balance;
        EXPECT(budget_df(b).avail, rows[i].df);
        EXPECT(budget_unreserved(b), rows[i].unreserved);
        EXPECT(budget_fits_reservation(b, 100, rows[i].df), true);
        EXPECT(budget_fits_reservation(b, 100, rows[i].unreserved), false);
        EXPECT(budget_fits(b, 100 * KIB), !b->promised.reserved);
        EXPECT(budget_fits_reserved(b, 105 * KIB), !b->bounded);
        EXPECT(budget_shortfall(b, rows[i].unreserved, 0), rows[i].unreserved);
    }
}

static void the_overhead_of_new_data_spares_reservations(void **state)
{
    struct budget_balance b = {.bounded = true, .placing = true, .available = 208 * KIB, .unreported = 240 * KIB};
    assert_true(budget_fits(&b, 104 * KIB));
    b.promised.reserved = 120 * KIB;
    assert_true(budget_fits(&b, 58 * KIB));
    assert_false(budget_fits(&b, 59 * KIB));
}

static void auto_stops_growing_at_three_voters(void **state)
{
    static const struct {
        struct layout layout;
        unsigned recorded;
    } rows[] = {
        {{.disks = {1, 1}}, 0},
        {{.disks = {1, 1, 1}}, 3},
        {{.disks = {1, 1, 1}, .witnesses = C}, 2},
        {{.copies = 2, .disks = {1, 1, 1, 1}, .witnesses = C}, 2},
        {{.copies = 3, .disks = {1, 1, 1, 1, 1, 1}}, 3},
        {{.disks = {1, 1, 1, 1, 1, 1}}, 4}, /* as release 0.4.0 has left it */
        {{.copies = 3, .disks = {1, 1}}, 3},
        {{.copies = 3, .disks = {1, 1, 1}, .witnesses = C}, 3},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        const struct forecast_input in = input_of(&rows[i].layout, (struct faults){0});
        EXPECT(budget_auto_copies(&in.census.budget), rows[i].recorded);
    }
}

static void foresees_faults(void **state)
{
    const struct {
        const struct layout *layout;
        struct faults faults;
        struct forecast_change change;
        enum forecast_fault fault;
        unsigned limiting, survives;
    } rows[] = {
        {&mirror, {0}, {.stop = {0}}, FORECAST_OK, 0, 1},
        {&mirror, {0}, {.stop = {1}}, FORECAST_OK, 0, 0},
        {&mirror, {0}, {.stop = {1, 3}}, FORECAST_NO_QUORUM, 0, 0},
        {&mirror, {.down = B}, {.stop = {2}}, FORECAST_OK, 0, 0},
        {&mirror, {.down = B}, {.stop = {3}}, FORECAST_NO_QUORUM, 2, 0},
        {&mirror, {.lagging = C}, {.stop = {1}}, FORECAST_NO_QUORUM, 3, 0},
        {&mirror, {.full = C}, {.stop = {0}}, FORECAST_OK, 0, 0},
        {&mirror, {.full = C}, {.stop = {2}}, FORECAST_LOGS_FULL, 3, 0},
        {&mirror, {.one_segment = B | C}, {.stop = {0}}, FORECAST_OK, 0, 0},
        {&mirror, {.one_segment = C}, {.stop = {2}}, FORECAST_LOGS_FULL, 3, 0},
        {&mirror, {.no_memory = C}, {.stop = {0}}, FORECAST_OK, 0, 0},
        {&mirror, {.no_memory = C}, {.stop = {3}}, FORECAST_OK, 0, 0},
        {&mirror, {.no_memory = C}, {.stop = {1}}, FORECAST_NO_MEMORY, 3, 0},
        {&mirror, {.full = B}, {.stop = {0}}, FORECAST_NO_SPACE, 2, 0},
        {&mirror, {.down = B}, {.disk = {.member = 1, .loses_data = true}}, FORECAST_UNREADABLE, 0, 0},
        {&five, {0}, {.stop = {0}}, FORECAST_OK, 0, 1},
        {&five, {0}, {.stop = {1, 3}}, FORECAST_OK, 0, 0},
        {&five, {0}, {.stop = {3, 4}}, FORECAST_UNREADABLE, 0, 0},
        {&five, {0}, {.stop = {1}, .settings = COPIES(5, 5)}, FORECAST_TOO_FEW, 0, 0},
        {&three_of_five, {0}, {.stop = {0}}, FORECAST_OK, 0, 2},
        {&three_of_five, {.lagging = E}, {.stop = {0}}, FORECAST_OK, 0, 1},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        const struct forecast_input in = input_of(rows[i].layout, rows[i].faults);
        const struct forecast f = forecast_of(&in, &rows[i].change);
        EXPECT(f.fault, rows[i].fault);
        EXPECT(f.limiting, rows[i].limiting);
        EXPECT(f.survives, rows[i].survives);
        EXPECT(f.writes, f.fault == FORECAST_OK || f.fault == FORECAST_UNREADABLE);
    }
}

/* df offers twelve thirteenths of the free space. */
static void foresees_the_space(void **state)
{
    const struct {
        const struct layout *layout;
        struct forecast_change change;
        unsigned copies, size, available, excess, displaced, survives;
    } rows[] = {
        {&mirror, {.leave = 2}, 1, 100, 67, 0, 0, 0},
        {&mirror, {.leave = 3}, 2, 40, 12, 0, 0, 0},
        {&mirror, {.join = {4, false, 13 * GIB, 13 * GIB}, .promote = {4}}, 2, 53, 24, 0, 0, 1},
        {&mirror, {.leave = 2, .join = {4, false, 66 * GIB, 66 * GIB}, .promote = {4}}, 2, 66, 36, 0, 0, 1},
        {&mirror, {.leave = 2, .join = {4, false, 20 * GIB, 20 * GIB}, .promote = {4}}, 2, 20, 0, 7, 0, 0},
        {&mirror, {.settings = COPIES(1, 1)}, 1, 140, 104, 0, 0, 0},
        {&mirror, {.disk = {.member = 2, .removed_bytes = 20 * GIB}}, 2, 20, 0, 7, 7, 0},
        {&five, {.disk = {.member = 1, .removed_bytes = 26 * GIB}}, 2, 87, 48, 0, 6, 1},
        {&five, {.settings = COPIES(4, 1)}, 4, 50, 14, 0, 0, 2},
        {&three_of_five, {.leave = 1}, 3, 52, 36, 0, 0, 1},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        const struct forecast_input in = input_of(rows[i].layout, (struct faults){0});
        const struct forecast f = forecast_of(&in, &rows[i].change);
        EXPECT(f.copies, rows[i].copies);
        EXPECT(gib(f.size_bytes), rows[i].size);
        EXPECT(gib(f.avail_bytes), rows[i].available);
        EXPECT(gib(f.excess_bytes), rows[i].excess);
        EXPECT(gib(f.displaced_bytes), rows[i].displaced);
        EXPECT(f.survives, rows[i].survives);
    }
}

/* A degraded member does not limit the size, but the same member with a small new disk does. */
static void foresees_a_smaller_replacement(void **state)
{
    static const struct layout lost_store = {2, {100, 10, 4}, C, {{A | B, 5}}};
    const struct forecast_input in = input_of(&lost_store, (struct faults){.degraded = B});
    const struct forecast_change change = {.disk = {.member = 2, .added_bytes = 30 * GIB, .ends_fault = true}};
    assert_int_equal(gib(forecast_of(&in, NULL).size_bytes), 100);
    assert_int_equal(gib(forecast_of(&in, &change).size_bytes), 40);
}

/* A member that is down still has to hold its share. */
static void names_an_absent_member_that_is_too_small(void **state)
{
    const struct forecast_input in = input_of(&mirror, (struct faults){.down = B});
    const struct forecast_change change = {.disk = {.member = 2, .removed_bytes = 20 * GIB}};
    const struct forecast f = forecast_of(&in, &change);
    assert_int_equal(gib(f.excess_bytes), 7);
    assert_int_equal(f.too_small, 2);
}

static const struct layout small_third = {2, {100, 100, 20}, 0, {{A | B, 25}, {A | C, 5}}};

/* A leader that has restarted has no report from a member that is down. */
static struct forecast_input without_report(const struct layout *l, unsigned m)
{
    struct forecast_input in = input_of(l, (struct faults){.down = plan_one(m)});
    in.census.budget.members[m].capacity = in.census.budget.members[m].disk_bytes = 0;
    return in;
}

static void assumes_no_size_for_an_absent_member(void **state)
{
    struct forecast_input in = without_report(&small_third, 2);
    for (int is_out = 0; is_out < 2; is_out++) {
        in.census.budget.members[2].out = is_out;
        budget_derive(&in.census.budget);
        const struct forecast f = forecast_of(&in, &(struct forecast_change){.settings = COPIES(3, 1)});
        assert_int_equal(gib(f.excess_bytes), 25);
        assert_true(f.too_small == 3 && f.too_small_is_unknown);
    }
    /* A member that keeps everything already needs no space for a third copy elsewhere. */
    const struct forecast_change third = {.join = {4, false, 50 * GIB, 50 * GIB}, .settings = COPIES(3, 1)};
    in = without_report(&mirror, 1);
    assert_int_equal(forecast_of(&in, &third).excess_bytes, 0);
}

static void names_an_amount_that_suffices(void **state)
{
    const struct forecast_change three = {.settings = COPIES(3, 1)}, four = {.settings = COPIES(4, 1)};
    struct forecast_input in = input_of(&small_third, (struct faults){0});
    assert_in_range(gib(forecast_space_needed(&in, &three, 3)), 11, 15);
    assert_int_equal(forecast_space_needed(&in, &three, 1), 0);
    in = input_of(&(struct layout){2, {100, 100, 20, 10}, 0, {{A | B, 30}}}, (struct faults){0});
    assert_int_equal(forecast_space_needed(&in, &four, 4), 0);
    assert_in_range(gib(forecast_space_needed(&in, &four, 0)), 21, 25);
}

static void fetched_data_leaves_the_last_segments_free(void **state)
{
    const struct {
        unsigned others, size, data;
        bool fits;
    } rows[] = {{100, 32, 30, false}, {100, 35, 30, true}, {32, 32, 30, true}, {100, 3, 1, true}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct layout l = {2, {rows[i].others, rows[i].others, rows[i].size}, 0, {{A | B, rows[i].data}}};
        const struct forecast_change raise = {.settings = COPIES(KV_COPIES_AUTO, 1)};
        const struct forecast_change replace = {
            .leave = 3, .promote = {4}, .join = {4, false, rows[i].size * GIB, rows[i].size * GIB}};
        for (; l.copies <= 3; l.copies++) {
            struct forecast_input in = input_of(&l, (struct faults){0});
            in.census.budget.segment_bytes = GIB;
            EXPECT(forecast_of(&in, l.copies == 2 ? &raise : &replace).excess_bytes == 0, rows[i].fits);
        }
    }
}

static void a_spare_learner_limits_no_writes(void **state)
{
    const struct layout replacing = {3, {100, 100, 100, 30}, 0, {{A | B | D, 30}}};
    struct budget b = input_of(&replacing, (struct faults){.down = C, .full = D}).census.budget;
    assert_int_equal(budget_available(&b), 0);
    b.members[3].voter = false;
    budget_derive(&b);
    assert_int_equal(gib(budget_available(&b)), 70);
}

static void copies_that_stay_need_no_space(void **state)
{
    const struct {
        const struct layout *layout;
        unsigned successor;
        bool fits;
    } rows[] = {{&mirror, 28, true}, {&mirror, 26, false}, {&five, 21, true}, {&five, 19, false}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct forecast_input in = input_of(rows[i].layout, (struct faults){.full = A | B | C | D | E});
        uint64_t size = rows[i].successor * GIB;
        const struct forecast_change change = {.leave = 1, .join = {6, false, size, size}, .promote = {6}};
        plan_for_each(m, in.census.budget.all) in.census.budget.members[m].capacity /= 2;
        EXPECT(forecast_of(&in, &change).excess_bytes == 0, rows[i].fits);
    }
}

static void decodes_only_a_whole_census(void **state)
{
    struct forecast_input in = input_of(&five, (struct faults){.down = B, .degraded = C});
    struct buf first = {0}, second = {0};
    census_encode(&in.census, &first);
    for (size_t i = 0; i < first.n; i++) {
        EXPECT(census_decode(slice_of(first.p, i), &in.census), QE_FRAME);
        first.p[i] ^= 0xff;
        if (census_decode(buf_slice(&first), &in.census) == 0) assert_true(forecast_of(&in, NULL).survives < 3);
        first.p[i] ^= 0xff;
    }
    assert_int_equal(census_decode(buf_slice(&first), &in.census), 0);
    assert_int_equal(in.census.budget.degraded, C);
    census_encode(&in.census, &second);
    assert_true(slice_eq(buf_slice(&first), buf_slice(&second)));
    buf_free(&first);
    buf_free(&second);
}

static void blames_a_full_data_directory_before_a_store(void **state)
{
    struct node_report report = {.obstacle = LOG_OBSTACLE_INODES, .obstacle_disk = 1};
    struct shortage s = shortage_of(&report, GIB, 0);
    assert_true(s.inodes);
    assert_int_equal(s.disk, 1);

    report.crowded = true;
    s = shortage_of(&report, GIB, 0);
    assert_false(s.inodes);
    assert_int_equal(s.disk, 0);

    report.obstacle_disk = 0;
    assert_true(shortage_of(&report, GIB, 0).inodes);
}

/* A seventh of the data is documents. */
static void parity_for_volumes_codes_only_their_data(void **state)
{
    static const struct {
        unsigned machines, columns, parities, stored, limit;
    } rows[] = {{3, 2, 1, 24, 78}, {4, 3, 1, 24, 116}, {5, 3, 2, 30, 116}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct layout layout = {3, .data = {{A | B | C, 14}}};
        for (unsigned m = 0; m < rows[i].machines; m++) layout.disks[m] = 40;
        struct forecast_input in = input_of(&layout, (struct faults){0});
        struct kv_copies settings = in.census.budget.settings;
        in.census.budget.marked_bytes = 12 * GIB;
        settings.parity = (struct kv_parity){true, .volume_parities = kv_volume_parities(rows[i].machines, 3)};
        const struct forecast f = forecast_of(&in, &(struct forecast_change){.settings = &settings, .ages = true});
        EXPECT(f.columns, rows[i].columns);
        EXPECT(f.parities, rows[i].parities);
        EXPECT(gib(f.coded_bytes), 12);
        EXPECT(gib(f.stored_bytes), rows[i].stored);
        EXPECT(gib(f.limit_bytes), rows[i].limit);
        EXPECT(f.survives, rows[i].parities);
    }
}

/* The reserve is for the first columns of a full cluster, so it is set aside while parity is still off. */
static void members_that_could_begin_parity_keep_a_reserve(void **state)
{
    static const struct {
        struct layout layout;
        bool may_reserve, has_parity_volume;
        uint64_t reserve;
    } rows[] = {{{.copies = 3, .disks = {40, 40, 40}}, true, false, 5 * MIB},
                {{.copies = 3, .disks = {40, 40, 40}}, false, false, 0},
                {{.copies = 3, .disks = {40, 40, 40}}, false, true, 5 * MIB},
                {{.copies = 3, .disks = {40, 40, 40, 1}, .witnesses = D}, true, false, 5 * MIB},
                {{.copies = 3, .disks = {40, 40, 40, 1}, .witnesses = D}, false, false, 0},
                {{.copies = 0, .disks = {40, 40}}, true, false, 0},
                {{.copies = 0, .disks = {40}}, true, false, 0}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct forecast_input in = input_of(&rows[i].layout, (struct faults){0});
        struct budget *b = &in.census.budget;
        b->has_bands = false;
        b->may_reserve = rows[i].may_reserve;
        b->has_parity_volume = rows[i].has_parity_volume;
        budget_derive(b);
        EXPECT(budget_available(b), 40 * GIB - rows[i].reserve);
    }
}

static struct budget with_room(unsigned members, uint64_t room, bool may_reserve)
{
    const struct layout layout = {.disks = {40, members > 1 ? 40 : 0, members > 2 ? 40 : 0}};
    struct budget b = input_of(&layout, (struct faults){0}).census.budget;
    b.settings.copies = KV_COPIES_ALL;
    b.has_bands = false;
    b.open_bytes = 40 * GIB - room;
    b.may_reserve = may_reserve;
    budget_derive(&b);
    return b;
}

static void the_reserve_begins_only_with_room_for_it(void **state)
{
    static const struct {
        unsigned members, room, promised;
        bool may_reserve, waives, fits;
    } rows[] = {{3, 9, 0, false, true, true}, {3, 10, 0, false, false, true}, {3, 10, 1, false, true, true},
                {3, 1, 0, false, true, true}, {3, 5, 0, true, false, false},  {3, 6, 0, true, false, true},
                {2, 9, 0, true, true, true},  {2, 10, 0, true, false, true},  {1, 1, 0, true, true, true}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        const struct budget b = with_room(rows[i].members, (uint64_t)rows[i].room * MIB, rows[i].may_reserve);
        const struct budget_balance balance = budget_balance(&b);
        EXPECT(budget_should_waive(&b, (uint64_t)rows[i].promised * MIB), rows[i].waives);
        EXPECT(budget_fits(&balance, KIB), rows[i].fits);
    }
}

static void mixed_bands_leave_or_return_to_copies_only_if_they_fit(void **state)
{
    static const struct {
        unsigned films, documents, leave;
        bool is_on, fits;
    } rows[] = {{30, 5, 0, false, true}, {50, 5, 0, false, false}, {60, 8, 4, true, true}, {60, 12, 4, true, false}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        const plan_set all = A | B | C | D;
        struct forecast_input in =
            input_of(&(struct layout){3, {40, 40, 40, 40}, 0, {{all, rows[i].documents}}}, (struct faults){0});
        struct budget *b = &in.census.budget;
        const struct kv_copies off = b->settings;
        b->settings.parity = (struct kv_parity){true, .after_s = 1, .volume_parities = 1};
        b->marked_bytes = census_sets(&in.census, 3, true)[all] = rows[i].films * GIB;
        plan_for_each(m, all) b->assigned[m] += b->marked_bytes / 3;
        const struct forecast_change change = {.leave = rows[i].leave, .settings = rows[i].is_on ? NULL : &off};
        EXPECT(forecast_of(&in, &change).excess_bytes == 0, rows[i].fits);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(parity_for_volumes_codes_only_their_data),
        cmocka_unit_test(members_that_could_begin_parity_keep_a_reserve),
        cmocka_unit_test(the_reserve_begins_only_with_room_for_it),
        cmocka_unit_test(mixed_bands_leave_or_return_to_copies_only_if_they_fit),
        cmocka_unit_test(budgets_the_members),
        cmocka_unit_test(snapshots_stay_only_for_a_passing_shortage),
        cmocka_unit_test(the_leader_deletes_what_df_counts),
        cmocka_unit_test(admits_what_df_offers),
        cmocka_unit_test(the_overhead_of_new_data_spares_reservations),
        cmocka_unit_test(auto_stops_growing_at_three_voters),
        cmocka_unit_test(foresees_faults),
        cmocka_unit_test(foresees_the_space),
        cmocka_unit_test(foresees_a_smaller_replacement),
        cmocka_unit_test(names_an_absent_member_that_is_too_small),
        cmocka_unit_test(assumes_no_size_for_an_absent_member),
        cmocka_unit_test(names_an_amount_that_suffices),
        cmocka_unit_test(fetched_data_leaves_the_last_segments_free),
        cmocka_unit_test(a_spare_learner_limits_no_writes),
        cmocka_unit_test(copies_that_stay_need_no_space),
        cmocka_unit_test(decodes_only_a_whole_census),
        cmocka_unit_test(blames_a_full_data_directory_before_a_store),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
