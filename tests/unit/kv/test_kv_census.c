/* The census and the forecast for coded bands. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "kv/space/forecast.h"
#include "kv/proto/volume_changes.h"
#include "kv/space/place_plan.h"
#include "kv/store/space/copies.h"

#define GIB (UINT64_C(1) << 30)
enum { A = 1, B = 2, C = 4, D = 8, E = 16, F = 32 };
enum { WEEK_S = 7 * 86400 };

static struct plan_band bands[2];
static struct plan_input in;
static struct kv_copies_status status;
static struct forecast_input view;

/* Each character of `columns` is the column of a member with 100 GiB, or '-'. The cluster has three copies. */
static void begin(unsigned k, const char *columns, uint64_t live)
{
    struct plan_band *b = bands;
    in = (struct plan_input){.bands = bands, .nbands = 1, .open_first = 3, .segment_bytes = MIB, .band_bytes_max = MIB};
    in.settings = (struct kv_copies){.copies = 3, .min = 1, .out_after_s = 1, .parity.on = true};
    *b = (struct plan_band){.bytes = plan_share(live, k), .coded_live = live, .proven = true, .settled = true};
    b->k = b->kept_k = (uint8_t)k;
    for (unsigned m = 0; columns[m]; m = ++in.nmembers) {
        struct plan_member *member = &in.members[m];
        *member =
            (struct plan_member){.id = m + 1, .voter = true, .reachable = true, .present = true, .complete = true};
        member->capacity = member->disk_bytes = member->free_bytes = 100 * GIB;
        b->columns[m] = columns[m] == '-' ? UINT8_MAX : (uint8_t)(columns[m] - '0');
        b->holders |= columns[m] == '-' ? 0 : plan_one(m);
    }
    b->confirmed = b->keepers = b->copies = b->holders;
}

static void stop(plan_set members)
{
    plan_for_each(m, members) in.members[m].reachable = in.members[m].present = in.members[m].complete = false;
}

static void survey(void)
{
    struct plan plan;
    struct buf wire = {0};
    plan_survey(&plan, &in);
    plan_describe(&plan, &status);
    plan_census(&plan, &view.census);
    census_encode(&view.census, &wire);
    assert_int_equal(census_decode(buf_slice(&wire), &view.census), 0);
    view.serving = view.working = view.census.budget.reachable;
    buf_free(&wire);
}

static uint64_t unreadable_on(plan_set members)
{
    uint64_t by_copies[RAFT_PEERS_MAX + 1];
    census_count(&view.census, members, by_copies);
    return by_copies[0];
}

static plan_set with_last_copies(void)
{
    plan_set members = 0;
    survey();
    for (unsigned m = 0; m < in.nmembers; m++) members |= status.members[m].last_copy_bytes ? plan_one(m) : 0;
    return members;
}

static struct forecast after(struct forecast_change change)
{
    survey();
    return forecast_of(&view, &change);
}

static uint64_t gib(uint64_t bytes) { return (bytes + GIB / 2) / GIB; }

static void any_k_columns_suffice(void **state)
{
    for (unsigned k = BAND_K_MIN; k <= BAND_K_MAX; k++) {
        begin(k, "012345---", 1);
        survey();
        for (plan_set set = 0; set <= view.serving; set++)
            assert_int_equal(unreadable_on(set), plan_count(set & bands->holders) < k);
    }
}

static void a_moving_column_counts_once(void **state)
{
    begin(3, "012340", GIB);
    bands->holders &= (plan_set)~A;
    bands->keepers &= (plan_set)~F;
    survey();
    assert_int_equal(status.bytes_by_copies[3], GIB);
    assert_true(unreadable_on(A | B | F));
    stop(F);
    survey();
    assert_false(unreadable_on(A | B | C));
}

static void a_new_code_counts_only_once_it_has_settled(void **state)
{
    begin(2, "0123-", 6 * GIB);
    bands->k = 3;
    bands->bytes = 2 * GIB;
    bands->confirmed = E;
    bands->holders |= E;
    survey();
    assert_int_equal(unreadable_on(A | B), 0);
    assert_int_equal(unreadable_on(A | E), 6 * GIB);
    assert_int_equal(status.parity.saved_bytes, 6 * GIB);
}

static void the_last_k_columns_are_last_copies(void **state)
{
    begin(3, "01234-", 3 * GIB);
    stop(A);
    assert_int_equal(with_last_copies(), 0);
    assert_int_equal(status.survives, 1);
    stop(B);
    assert_int_equal(with_last_copies(), C | D | E);
    assert_int_equal(status.members[2].held_bytes, GIB);
    assert_int_equal(status.members[2].last_copy_bytes, 3 * GIB);
    stop(C);
    assert_int_equal(with_last_copies(), A | B | C | D | E);
    assert_int_equal(status.bytes_by_copies[0], 3 * GIB);
}

static void foresees_the_gain(void **state)
{
    begin(0, "000--", 90 * GIB);
    const struct forecast f = after((struct forecast_change){.settings = &in.settings, .ages = true});
    assert_int_equal(f.columns, 3);
    assert_int_equal(f.survives, 2);
    assert_int_equal(gib(f.stored_bytes), 150);
    assert_int_equal(gib(f.limit_bytes), 300);
    assert_int_equal(gib(f.avail_bytes), 108); /* twelve thirteenths of 350 GiB in three copies */
}

static void foresees_no_gain_while_a_column_lacks_its_member(void **state)
{
    const struct forecast_change on = {.settings = &in.settings, .ages = true};
    begin(0, "000--", 90 * GIB);
    stop(E);
    in.members[4].out = true;
    const struct forecast f = after(on);
    assert_int_equal(gib(f.stored_bytes), 270);
    assert_int_equal(f.bytes_by_copies[3], 90 * GIB);
    assert_int_equal(f.coding_awaits, 5);

    in.settings.parity.columns = 2;
    assert_int_equal(gib(after(on).stored_bytes), 180);
    assert_int_equal(after(on).coding_awaits, 0);
}

static struct forecast with_copies(uint32_t copies)
{
    struct kv_copies settings = in.settings;
    settings.copies = copies;
    return after((struct forecast_change){.settings = &settings});
}

static void foresees_the_coding_that_follows_a_change(void **state)
{
    begin(0, "000--", 12 * GIB);
    assert_int_equal(gib(with_copies(2).stored_bytes), 15);
    in.settings.parity.after_s = WEEK_S;
    assert_int_equal(gib(with_copies(2).stored_bytes), 24);

    begin(0, "000", 12 * GIB); /* Parity has been unused, so the data may have any age. */
    in.settings.parity.after_s = WEEK_S;
    assert_int_equal(gib(with_copies(2).stored_bytes), 18);
    const struct forecast_change join = {.join = {4, false, 100 * GIB, 100 * GIB}, .promote = {4}};
    assert_int_equal(gib(after(join).stored_bytes), 24);

    begin(0, "000--", 12 * GIB); /* Nothing is coded while a column lacks its member. */
    stop(E);
    in.members[4].out = true;
    assert_int_equal(gib(with_copies(2).stored_bytes), 24);
}

/* Four copies of 150 GiB exceed the five members, but 2+3 columns do not. */
static void more_copies_may_fit_only_as_columns(void **state)
{
    begin(0, "000--", 75 * GIB);
    bands[in.nbands++] =
        (struct plan_band){.bytes = 75 * GIB, .proven = true, .holders = A | D | E, .copies = A | D | E};
    in.settings.parity.after_s = WEEK_S;
    assert_int_equal(with_copies(4).excess_bytes, 0);
    assert_int_equal(gib(with_copies(4).stored_bytes), 375);
    assert_true(with_copies(5).excess_bytes > 0);
}

static void data_that_cannot_be_coded_may_fit_as_copies(void **state)
{
    begin(0, "000--", 60 * GIB);
    in.settings.parity.columns = 2;
    in.members[4].capacity = in.members[4].disk_bytes = in.members[4].free_bytes = 10 * GIB;
    assert_int_equal(with_copies(4).excess_bytes, 0);
    assert_int_equal(gib(with_copies(4).stored_bytes), 240);
}

/* `parity` compares the limits to learn whether a change needs space. */
static void the_limit_ignores_missing_disks_and_reports(void **state)
{
    const struct kv_copies off = {.copies = 3, .min = 1, .out_after_s = 1};
    for (int is_dead = 0; is_dead < 2; is_dead++) {
        begin(3, "01234", 3 * GIB);
        stop(is_dead ? A : 0);
        in.members[0].degraded = !is_dead;
        in.members[0].capacity = in.members[0].free_bytes = 0;
        in.members[0].disk_bytes = is_dead ? 0 : 10 * GIB;
        in.members[0].usual_bytes = 100 * GIB;
        assert_int_equal(gib(after((struct forecast_change){0}).limit_bytes), 300);
        assert_int_equal(gib(after((struct forecast_change){.settings = &off}).limit_bytes), 167);
        assert_int_equal(gib(after((struct forecast_change){.leave = 2}).limit_bytes), 200);
    }
}

static void a_narrower_code_has_to_fit(void **state)
{
    const struct kv_copies off = {.copies = 3, .min = 1, .out_after_s = 1};
    begin(3, "01234", 190 * GIB);
    const struct forecast f = after((struct forecast_change){.leave = 1});
    assert_true(f.columns == 2 && f.bytes_by_copies[3] == 190 * GIB && !f.excess_bytes);
    assert_int_equal(gib(after((struct forecast_change){.settings = &off}).excess_bytes), 34);

    in.settings.parity.after_s = WEEK_S;
    bands[in.nbands++] =
        (struct plan_band){.bytes = 10 * GIB, .proven = true, .holders = A | B | C, .copies = A | B | C};
    assert_int_equal(gib(after((struct forecast_change){.leave = 1}).excess_bytes), 8);
    begin(3, "01234", 210 * GIB);
    assert_int_equal(gib(after((struct forecast_change){.leave = 1}).excess_bytes), 13);
}

/* The members' capacity falls while they take the larger columns. A drain that has begun may use that margin. */
static void a_removal_that_narrows_the_code_needs_a_margin(void **state)
{
    begin(3, "01234", 199 * GIB);
    assert_int_equal(gib(after((struct forecast_change){.leave = 1}).excess_bytes), 2);
    in.members[0].draining = true;
    assert_int_equal(after((struct forecast_change){.leave = 1}).excess_bytes, 0);
}

/* Each member may fill 91.9 GiB, so bands of 1 GiB give it 91. That is 455 in all, and the copies would need 459. */
static void a_return_to_copies_has_to_fit_in_whole_bands(void **state)
{
    const struct kv_copies off = {.copies = 3, .min = 1, .out_after_s = 1};
    begin(3, "01234", 153 * GIB);
    in.band_bytes_max = GIB;
    assert_true(after((struct forecast_change){.settings = &off}).excess_bytes > 0);
    begin(3, "01234", 151 * GIB);
    in.band_bytes_max = GIB;
    assert_int_equal(after((struct forecast_change){.settings = &off}).excess_bytes, 0);
}

static void a_lost_or_smaller_disk_changes_no_code(void **state)
{
    begin(3, "01234", 3 * GIB);
    assert_int_equal(after((struct forecast_change){.disk = {.member = 1, .removed_bytes = 90 * GIB}}).columns, 3);
    begin(0, "000--", GIB);
    in.members[0].disk_bytes = 10 * GIB;
    in.members[0].usual_bytes = 100 * GIB;
    assert_int_equal(after((struct forecast_change){0}).columns, 3);
}

static void a_successor_needs_space_for_one_column(void **state)
{
    begin(3, "01234", 270 * GIB);
    stop(A);
    for (uint64_t size = 89 * GIB; size <= 91 * GIB; size += 2 * GIB) {
        const struct forecast f =
            after((struct forecast_change){.leave = 1, .join = {6, false, size, size}, .promote = {6}});
        assert_int_equal(f.too_small, size < 90 * GIB ? 6 : 0);
    }
}

/* Three members have a band with 60 GiB of films as 2+1, and with 30 GiB of documents. */
static void begin_mixed(void)
{
    begin(2, "012", 90 * GIB);
    in.settings.parity.volume_parities = 1;
    bands->mixed = true;
    bands->marked = 60 * GIB;
    bands->bytes = plan_band_share(bands, 2);
}

static void a_mixed_band_counts_twice(void **state)
{
    begin_mixed();
    survey();
    assert_true(status.short_bytes == 0 && status.survives == 1 && status.members[0].held_bytes == 60 * GIB);
    assert_true(status.parity.marked_bytes == 60 * GIB && status.parity.saved_bytes == 90 * GIB);
    assert_true(budget_mixes(&view.census.budget) && view.census.budget.marked_bytes == 60 * GIB);
    assert_int_equal(census_sets(&view.census, 2, true)[A | B | C], 60 * GIB);
    assert_int_equal(census_total(&view.census), 90 * GIB);
    assert_int_equal(unreadable_on(A | C), 0);
    assert_int_equal(unreadable_on(B), 60 * GIB);
}

static void films_lack_a_copy_once_parity_is_off(void **state)
{
    begin_mixed();
    in.settings.parity = (struct kv_parity){0};
    survey();
    assert_int_equal(status.short_bytes, 60 * GIB);
}

static void parity_columns_follow_the_voters_and_the_copies(void **state)
{
    assert_int_equal(kv_volume_parities(2, 2), 1);
    assert_int_equal(kv_volume_parities(4, 3), 1);
    assert_int_equal(kv_volume_parities(5, 3), 2);
    assert_int_equal(kv_volume_parities(7, 3), 2);
}

/* Each character is the zone of a voter that stores data, or '-' if that has no name. */
static unsigned parities_in(const char *zones, uint32_t copies)
{
    struct budget b = {.settings = {.copies = copies, .min = 1}};
    for (; zones[b.nmembers]; b.nmembers++) {
        const struct slice name = slice_of(zones + b.nmembers, zones[b.nmembers] != '-');
        b.members[b.nmembers] = (struct plan_member){.id = b.nmembers + 1, .voter = true, .zone = budget_zone_of(name)};
    }
    budget_derive(&b);
    return budget_volume_parities(&b);
}

static void parity_columns_cover_each_named_zone_that_they_can(void **state)
{
    assert_int_equal(parities_in("----", 3), 1);
    assert_int_equal(parities_in("abcd", 3), 1);
    assert_int_equal(parities_in("aabb", 3), 2);
    assert_int_equal(parities_in("-a-a", 3), 2);
    assert_int_equal(parities_in("aabb", 2), 1); /* The copies allow only one. */
    assert_int_equal(parities_in("aab", 3), 1);  /* The members allow only one. */
    assert_int_equal(parities_in("aaab", 3), 1); /* No code survives that room. */
    assert_int_equal(parities_in("aaabbb", 4), 3);
    assert_int_equal(parities_in("-----", 3), 2);
}

static struct kv_parity parity_after(struct omap *map, struct kv_op op)
{
    assert_int_equal(kv__copies_exec(map, &op), 0);
    return kv__copies_load(map).parity;
}

static void only_its_own_operation_widens_the_scope(void **state)
{
    struct omap *map = omap_new();
    const struct kv_parity on = {.on = true}, volumes = {.on = true, .volume_parities = 2};
    assert_int_equal(parity_after(map, kv_op_parity_scope(volumes)).volume_parities, 2);
    assert_int_equal(parity_after(map, kv_op_parity_set(on)).volume_parities, 2);
    for (uint32_t copies = 2; copies <= 3; copies++) {
        const struct kv_op set = kv_op_copies_set(&(struct kv_copies){.copies = copies}, KV_COPIES_SET_COPIES);
        assert_int_equal(parity_after(map, set).volume_parities, 1);
    }
    assert_int_equal(parity_after(map, kv_op_parity_scope(on)).volume_parities, 0);
    const struct kv_op off = kv_op_parity_scope((struct kv_parity){.volume_parities = 1});
    assert_int_equal(kv__copies_exec(map, &off), -EINVAL);
    omap_free(map);
}

static struct kv_parity parity_at_0_14(struct omap *map, struct kv_op op)
{
    assert_int_equal(kv__parity_exec(map, &op, LEVEL_0_14), 0);
    return kv__copies_load(map).parity;
}

static void a_new_volume_turns_parity_on_unless_the_owner_has_chosen(void **state)
{
    struct omap *map = omap_new();
    const struct kv_op offer = kv_op_parity_by_default();
    assert_int_equal(kv__parity_exec(map, &offer, LEVEL_0_13), -EINVAL);
    assert_int_equal(parity_at_0_14(map, offer).after_s, KV_PARITY_AFTER_DEFAULT_S);
    assert_int_equal(parity_at_0_14(map, kv__op_parity_record(5, 2)).volume_parities, 2);
    assert_int_equal(parity_at_0_14(map, kv__op_parity_record(3, 1)).volume_parities, 1);

    /* The owner's code stays until the members change. */
    parity_at_0_14(map, kv_op_parity_scope((struct kv_parity){.on = true, .volume_parities = 1}));
    assert_int_equal(parity_at_0_14(map, kv__op_parity_record(5, 2)).volume_parities, 1);
    assert_int_equal(parity_at_0_14(map, kv__op_parity_record(6, 2)).volume_parities, 2);

    parity_at_0_14(map, kv_op_parity_scope((struct kv_parity){.on = true}));
    assert_int_equal(parity_at_0_14(map, offer).volume_parities, 0);
    parity_at_0_14(map, kv_op_parity_set((struct kv_parity){0}));
    assert_false(parity_at_0_14(map, offer).on);
    omap_free(map);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_k_columns_suffice),
        cmocka_unit_test(a_moving_column_counts_once),
        cmocka_unit_test(a_new_code_counts_only_once_it_has_settled),
        cmocka_unit_test(the_last_k_columns_are_last_copies),
        cmocka_unit_test(foresees_the_gain),
        cmocka_unit_test(foresees_no_gain_while_a_column_lacks_its_member),
        cmocka_unit_test(foresees_the_coding_that_follows_a_change),
        cmocka_unit_test(more_copies_may_fit_only_as_columns),
        cmocka_unit_test(data_that_cannot_be_coded_may_fit_as_copies),
        cmocka_unit_test(the_limit_ignores_missing_disks_and_reports),
        cmocka_unit_test(a_narrower_code_has_to_fit),
        cmocka_unit_test(a_removal_that_narrows_the_code_needs_a_margin),
        cmocka_unit_test(a_return_to_copies_has_to_fit_in_whole_bands),
        cmocka_unit_test(a_lost_or_smaller_disk_changes_no_code),
        cmocka_unit_test(a_successor_needs_space_for_one_column),
        cmocka_unit_test(a_mixed_band_counts_twice),
        cmocka_unit_test(films_lack_a_copy_once_parity_is_off),
        cmocka_unit_test(parity_columns_follow_the_voters_and_the_copies),
        cmocka_unit_test(parity_columns_cover_each_named_zone_that_they_can),
        cmocka_unit_test(only_its_own_operation_widens_the_scope),
        cmocka_unit_test(a_new_volume_turns_parity_on_unless_the_owner_has_chosen),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
