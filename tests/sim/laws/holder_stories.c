/* holder_stories.c - the companion of law 7: any K holders of a coded band suffice.
 *
 * Five members keep three data columns and two of parity. A set of members has the bit ID - 1 for each. */
#include "tests/sim/laws/story.h"

#include "admin/recover/recover_return.h"
#include "tests/sim/laws/survivors.h"

enum { MEMBERS = 5, ALL = (1 << MEMBERS) - 1, K = 3, COPIES = 3 };

/* ---- the cluster ---- */

static void set_columns(struct laws *w, unsigned k)
{
    REQUIRE(w, laws_call(w, kv_op_parity_set((struct kv_parity){.on = k > 0, .columns = k})) == 0);
}

static bool is_recoding(const struct laws *w)
{
    for (struct band b = {0}; kv__band_from(w->model->store->map, b.last + 1, &b);)
        if (band_recodes(&b)) return true;
    return false;
}

/* Returns whether the disks have every file in this code, and nothing else. */
static bool has_only_code(struct laws *w, unsigned k)
{
    laws_each_file(f, w)
    {
        if (f->k != k || laws_intact_copies(w, f) != COPIES) return false;
        laws_each_machine(m, w) if (laws_serves(m) && laws_copy_on(f, m)->has_surplus) return false;
    }
    return true;
}

static void pass_time(struct laws *w, uint64_t ms, uint64_t since)
{
    REQUIRE(w, laws_now(w) < since + 3 * (uint64_t)LAWS_PATIENCE_MS);
    laws_sleep(w, ms);
    laws_census(w);
}

static void await_code(struct laws *w, unsigned k)
{
    for (uint64_t since = laws_now(w); !has_only_code(w, k);) pass_time(w, LAWS_TICK_MS, since);
}

static void pass_checkpoint(struct laws *w)
{
    const unsigned kept = w->next_number;
    story_write(w, 20 * FILE_BYTES);
    for (unsigned number = kept; number < w->next_number; number++) story_delete(w, number);
}

/* A copy is dropped only after it has left the log, and a restart finds it again until the next checkpoint. */
static struct laws *begin_coded(uint64_t seed, const char *layout)
{
    struct laws *w = story_begin(seed, layout, COPIES, MIB / 2);
    pass_checkpoint(w);
    set_columns(w, K);
    await_code(w, K);
    pass_checkpoint(w);
    laws_sleep(w, LAWS_NOTICE_MS);
    return w;
}

static unsigned draw_members(struct laws *w, unsigned count, unsigned among)
{
    unsigned set = 0;
    while ((unsigned)__builtin_popcount(set) < count) set |= among & 1u << prng_below(&w->rng, MEMBERS);
    return set;
}

static struct band_members ids_of(unsigned set)
{
    struct band_members ids = {0};
    plan_for_each(i, set) band_add(&ids, i + 1);
    return ids;
}

/* ---- copies of its disks ---- */

struct copies {
    struct laws *laws;
    struct sim_world *world;
    struct laws_directory of[MEMBERS];
    unsigned elsewhere; /* the members that --survivor names */
    bool went_back;     /* in the last trial */
    bool lost_coded;    /* In the last trial, a coded file was unreadable. */
};

static struct sim_disk *cut_power(const struct sim_disk *disk, struct clock *clock)
{
    return sim_disk_cut(disk, clock, NULL);
}

static void discard(struct laws_directory *d)
{
    if (!d->disk) return;
    sim_stores_free(d->stores);
    sim_disk_free(d->disk);
}

static void copy_again(struct copies *c, unsigned set)
{
    plan_for_each(i, set)
    {
        const struct sim_server *s = c->laws->machines[i].server;
        struct clock *clock = sim_clock(c->world, i);
        discard(&c->of[i]);
        c->of[i] =
            (struct laws_directory){s, cut_power(s->disk, clock), sim_stores_copy(s->stores, clock, cut_power), i};
    }
}

static struct copies copy_disks(struct laws *w, unsigned set)
{
    struct copies c = {.laws = w, .world = sim_world_new(0)};
    copy_again(&c, set);
    return c;
}

static void free_copies(struct copies *c)
{
    for (unsigned i = 0; i < MEMBERS; i++) discard(&c->of[i]);
    sim_world_free(c->world);
}

static struct laws_survivors *open_copies(struct copies *c, unsigned first, unsigned others)
{
    struct laws_survivors *run = laws_survivors_begin(c->world);
    plan_for_each(i, first) laws_survivors_add(run, c->of[i]);
    plan_for_each(i, others) laws_survivors_add(run, c->of[i]);
    return run;
}

static void count_record(void *count, const struct kv_at_risk *record) { ++*(unsigned *)count; }

/* Returns the number of files that these directories cannot give back. `recover` has to list as many. */
static unsigned lost_with(struct copies *c, unsigned set)
{
    struct laws *w = c->laws;
    struct laws_survivors *run = open_copies(c, 0, set);
    struct recover_data d = {.target = recover_choose(&run->command.all), .elsewhere = ids_of(c->elsewhere)};
    struct at_risk list = {0};
    unsigned listed = 0, unreadable = 0, wrong = 0;
    uint8_t bytes[FILE_BYTES];
    check(recover_prepare(&d, false) == EXIT_OK && recover_data(&d, false) == EXIT_OK);
    recover_lost(&d, &list);
    c->lost_coded = false;
    at_risk_each(&list, count_record, &listed);
    laws_each_file(f, w)
    {
        if (f->range.index > d.target->fork.last) continue;
        const bool is_read = recover_read(&d, f->range, bytes);
        wrong += is_read && !slice_eq(slice_of(bytes, f->range.n), laws_contents(w, f->range));
        unreadable += !is_read;
        c->lost_coded |= !is_read && f->k;
    }
    c->went_back = d.target->fork.last < d.target->last;
    at_risk_free(&list);
    recover_data_free(&d);
    laws_survivors_end(run, false);
    REQUIRE(w, !wrong && (c->elsewhere || listed == unreadable));
    return listed;
}

static uint64_t damage_in_share(struct copies *c, unsigned member)
{
    struct laws_survivors *run = open_copies(c, member, 0);
    struct recover_data d = {.target = run->command.all.v};
    check(recover_prepare(&d, false) == EXIT_OK && recover_check_share(&d) == 0);
    recover_data_free(&d);
    laws_survivors_end(run, false);
    return d.absent;
}

static void copy_to(struct copies *c, unsigned target, unsigned sources)
{
    struct laws_survivors *run = open_copies(c, target, sources);
    check(recover_copy_to_first(&run->command.all, true) == EXIT_OK);
    laws_survivors_end(run, true);
}

static void continue_alone(struct copies *c, unsigned member, unsigned elsewhere)
{
    struct laws_survivors *run = open_copies(c, member, 0);
    run->command.address = run->command.all.v->dir;
    run->command.elsewhere = ids_of(elsewhere);
    run->command.cluster = prng_u64(&c->laws->rng) | 1;
    check(recover_continue(&run->command) == EXIT_OK);
    laws_survivors_end(run, true);
}

static void spoil_page(struct copies *c, unsigned member, const struct laws_file *f, uint32_t off)
{
    const unsigned i = (unsigned)__builtin_ctz(member);
    struct laws_block b;
    REQUIRE(c->laws, laws_locate(&c->laws->machines[i], f, off, &b) && !damage_in_share(c, member));
    REQUIRE(c->laws, sim_disk_flip(c->of[i].disk, b.name, b.number * DISK_BLOCK + DISK_BLOCK / 2, 1));
    REQUIRE(c->laws, damage_in_share(c, member));
}

/* ---- stories of stopped nodes ---- */

/* A data disk may still have dropped copies, so fewer holders can be lucky there. */
static void any_k_holders_suffice(uint64_t seed)
{
    const bool has_stores = seed % 2;
    struct laws *w = begin_coded(seed, has_stores ? "01020" : "00000");
    struct copies c = copy_disks(w, ALL);
    for (unsigned set = 1; set <= ALL; set++) {
        const int count = __builtin_popcount(set);
        if (count != K && (count != K - 1 || has_stores)) continue;
        const unsigned expected = count == K ? 0 : w->nfiles, here = draw_members(w, 1, set);
        REQUIRE(w, lost_with(&c, set) == expected);
        c.elsewhere = set & ~here;
        REQUIRE(w, lost_with(&c, here) == expected);
        c.elsewhere = 0;
    }
    free_copies(&c);
    laws_free(w);
}

static void holders_suffice_while_the_code_changes(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "00010");
    const unsigned codes[] = {2, K, 0, K};
    sim_net_config(w->cluster->net)->bytes_per_s = 100 * (uint64_t)KIB;
    for (unsigned i = 0; i < sizeof codes / sizeof *codes; i++) {
        unsigned trials = 0;
        set_columns(w, codes[i]);
        for (uint64_t since = laws_now(w); !has_only_code(w, codes[i]); pass_time(w, LAWS_TICK_MS, since)) {
            if (!is_recoding(w) && !prng_chance(&w->rng, 10)) continue;
            const unsigned set = draw_members(w, K, ALL);
            struct copies c = copy_disks(w, set);
            REQUIRE(w, lost_with(&c, set) == 0);
            free_copies(&c);
            trials += is_recoding(w);
        }
        REQUIRE(w, trials > 0);
    }
    laws_free(w);
}

/* Each of two holders has a bad page, so no three of the four directories have only intact columns. */
static void bad_pages_in_different_rows_cost_nothing(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "00000");
    const unsigned four = draw_members(w, K + 1, ALL), a = draw_members(w, 1, four), b = draw_members(w, 1, four & ~a);
    const struct laws_file *f = &w->files[prng_below(&w->rng, w->nfiles)];
    struct copies c = copy_disks(w, four);
    spoil_page(&c, a, f, 0);
    spoil_page(&c, b, f, FILE_BYTES - 1);
    REQUIRE(w, lost_with(&c, four & ~a) && lost_with(&c, four & ~b) && !lost_with(&c, four));
    copy_to(&c, a, four & ~a);
    REQUIRE(w, !damage_in_share(&c, a) && !lost_with(&c, four & ~b));
    free_copies(&c);
    laws_free(w);
}

static void holders_turn_up_one_at_a_time(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "00000");
    const unsigned set = draw_members(w, K, ALL), target = draw_members(w, 1, set);
    struct copies c = copy_disks(w, set);
    continue_alone(&c, target, seed % 2 ? set & ~target : 0);
    plan_for_each(i, set & ~target)
    {
        REQUIRE(w, lost_with(&c, target) > 0);
        copy_to(&c, target, 1u << i);
    }
    REQUIRE(w, lost_with(&c, target) == 0);
    free_copies(&c);
    laws_free(w);
}

/* Member 3 has the newest log, but not its data. Alone it must not go back, or later holders could not rejoin. */
static void recovery_goes_back_only_with_enough_holders(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "00000");
    const unsigned slow = 1u << 2, set = slow | 1u << 3 | 1u << 4;
    REQUIRE(w, laws_call(w, kv_op_parity_set((struct kv_parity){
                                .on = true, .columns = K, .after_s = KV_PARITY_AFTER_DEFAULT_S})) == 0);
    story_elect(w, 1);
    struct copies c = copy_disks(w, set);
    sim_limit_machine(w->cluster->net, 2, 32 * KIB, 32 * KIB);
    /* In a few seeds, member 3 first gives new files to members whose disks were copied before those existed. */
    static unsigned runs, misses;
    unsigned lost = 0;
    while (!c.went_back && !lost) {
        REQUIRE(w, w->written < LAWS_WRITTEN_MAX);
        story_write(w, FILE_BYTES);
        laws_sleep(w, 500);
        copy_again(&c, slow);
        lost = lost_with(&c, set);
        REQUIRE(w, !c.lost_coded && !(c.went_back && lost));
    }
    misses += !c.went_back;
    REQUIRE(w, misses <= 1 + runs++ / 4);
    REQUIRE(w, lost_with(&c, slow) > 0 && !c.went_back);
    free_copies(&c);
    laws_free(w);
}

/* ---- stories of the recovered cluster ---- */

static void end_with_copies_on(struct laws *w, unsigned set)
{
    const unsigned files = w->nfiles;
    laws_recover_from(w, ids_of(set));
    await_code(w, 0);
    REQUIRE(w, w->nfiles == files);
    story_write(w, MIB / 4);
    laws_each_file(f, w) REQUIRE(w, laws_read(w, f) == 0);
    story_end(w);
}

/* One survivor is so far behind that it needs a checkpoint, and must keep its columns through that. */
static void recovered_holders_return_to_copies(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "01020");
    const unsigned set = draw_members(w, K, ALL), behind = draw_members(w, 1, set);
    story_strike(w, (unsigned)__builtin_ctz(behind) + 1, FAULT_CUT_OFF);
    story_write(w, MIB);
    laws_sleep(w, 2000);
    laws_end_faults(w, UINT64_MAX);
    end_with_copies_on(w, set);
}

static void recovery_interrupts_a_change_of_code(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "00010");
    const unsigned changes[][2] = {{K, 2}, {2, K}, {K, 0}, {0, K}}, *change = changes[seed % 4];
    set_columns(w, change[0]);
    await_code(w, change[0]);
    sim_net_config(w->cluster->net)->bytes_per_s = 200 * (uint64_t)KIB;
    set_columns(w, change[1]);
    for (uint64_t since = laws_now(w); !is_recoding(w);) pass_time(w, 10, since);
    laws_sleep(w, prng_below(&w->rng, 200));
    end_with_copies_on(w, draw_members(w, K, ALL));
}

/* The operator deletes the lost files, but a snapshot still has them. */
static void lone_survivor_keeps_its_columns(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "00000");
    const unsigned set = draw_members(w, K, ALL), survivor = draw_members(w, 1, set);
    REQUIRE(w, laws_take_snapshot(w) == 0);
    laws_sleep(w, 1000);
    struct copies c = copy_disks(w, set);
    laws_recover_from(w, ids_of(survivor));
    REQUIRE(w, w->nfiles == 0 && sim_has_lost_data(w->cluster));
    laws_sleep(w, 30000);
    story_write(w, MIB);
    for (struct band b = {0}; kv__band_from(w->model->store->map, b.last + 1, &b);) REQUIRE(w, !b.kept_code.k);
    copy_again(&c, survivor);
    copy_to(&c, survivor, set & ~survivor);
    REQUIRE(w, lost_with(&c, survivor) == 0);
    free_copies(&c);
    laws_free(w);
}

const struct story holder_stories[] = {
    {STORY(any_k_holders_suffice)},
    {STORY(holders_suffice_while_the_code_changes)},
    {STORY(bad_pages_in_different_rows_cost_nothing)},
    {STORY(holders_turn_up_one_at_a_time)},
    {STORY(recovery_goes_back_only_with_enough_holders)},
    {STORY(recovered_holders_return_to_copies)},
    {STORY(recovery_interrupts_a_change_of_code)},
    {STORY(lone_survivor_keeps_its_columns)},
    {0},
};
