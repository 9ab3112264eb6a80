/* parity_stories.c - bands that are coded, or are changing their code. */
#include "tests/sim/laws/story.h"

#include "raft/data/data_priv.h"
#include "raft/log/log_priv.h"
#include "raft/log/planes.h"
#include "raft/node/node_priv.h"

#define DATA_BYTES (24 * FILE_BYTES)
#define CODING_MS  60000u

static void set_parity(struct laws *w, struct kv_parity parity)
{
    REQUIRE(w, laws_call(w, kv_op_parity_set(parity)) == 0);
}

static void set_columns(struct laws *w, unsigned k) { set_parity(w, (struct kv_parity){.on = k > 0, .columns = k}); }

static bool has_code(struct laws *w, unsigned k, unsigned copies)
{
    laws_each_file(f, w)
    {
        if (f->k != k || laws_intact_copies(w, f) < copies) return false;
    }
    return laws_copies(w) && !laws_copies(w)->parity.pending_bytes;
}

static void await_code(struct laws *w, unsigned k, unsigned copies)
{
    for (uint64_t end = laws_now(w) + CODING_MS; !has_code(w, k, copies); laws_sleep(w, 1000))
        REQUIRE(w, laws_now(w) < end);
}

static struct laws *begin_coded(uint64_t seed, const char *layout, unsigned k, unsigned copies)
{
    struct laws *w = story_begin(seed, layout, copies, DATA_BYTES);
    set_columns(w, k);
    await_code(w, k, copies);
    for (uint64_t end = laws_now(w) + CODING_MS; k && !w->has_coded; laws_sleep(w, 1000)) REQUIRE(w, laws_now(w) < end);
    return w;
}

/* Returns a band of the leader that is changing its code, or an empty one. */
static struct band changing_band(struct laws *w)
{
    const int leader = sim_leader(w->cluster);
    for (struct band b = {0};
         leader >= 0 && kv__band_from(kv_server_map(w->cluster->servers[leader].kv), b.last + 1, &b);)
        if (band_recodes(&b)) return b;
    return (struct band){0};
}

/* Waits until so many holders have confirmed a change. It ends with the change if they all confirm together. */
static struct band await_change(struct laws *w, uint64_t confirmations)
{
    const uint64_t end = laws_now(w) + CODING_MS;
    for (; !changing_band(w).last; laws_sleep(w, 1)) REQUIRE(w, laws_now(w) < end);
    const struct band b = changing_band(w);
    for (; changing_band(w).last == b.last && changing_band(w).confirmed.n < confirmations; laws_sleep(w, 1))
        REQUIRE(w, laws_now(w) < end);
    return b;
}

static struct laws_machine *any_holder(struct laws *w, const struct band *b)
{
    return story_machine(w, (unsigned)b->holders.ids[prng_below(&w->rng, b->holders.n)]);
}

static void join(struct laws *w, unsigned id, unsigned replaced)
{
    laws_provision(w, story_machine(w, id), false);
    laws_require_success(w, (struct change_intent){CHANGE_JOIN, id, .leaves = replaced});
}

/* ---- changes ---- */

static void code_follows_the_members(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "012w", 2, 2);
    set_columns(w, BAND_K_MAX);
    join(w, 5, 0);
    await_code(w, 3, 2);
    story_set_copies(w, 3);
    await_code(w, 2, 3);
    laws_require_success(w, (struct change_intent){CHANGE_REMOVE, .leaves = 1 + seed % 3});
    REQUIRE(w, has_code(w, 0, 3));
    story_end(w);
}

static void change_of_code_is_killed_at_any_step(uint64_t seed)
{
    static const unsigned codes[] = {2, 3, 2, 0};
    struct laws *w = begin_coded(seed, "0102", 0, 2);
    for (unsigned i = 0; i < 4; i++) {
        set_columns(w, codes[i]);
        const struct band b = await_change(w, (seed + i) % 4);
        struct laws_machine *victim = any_holder(w, &b);
        if (prng_chance(&w->rng, 50)) laws_restart_together(w);
        laws_switch_off(w, victim);
        laws_try_reads(w);
        laws_each_file(f, w) REQUIRE(w, laws_intact_copies(w, f));
        laws_switch_on(w, victim);
        await_code(w, codes[i], 2);
    }
    story_end(w);
}

/* Only the copies can be repaired without the third member. */
static void change_is_taken_back_when_a_holder_dies(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "000", 0, 2);
    set_columns(w, 2);
    const struct band b = await_change(w, 0);
    laws_switch_off(w, story_machine(w, (unsigned)b.keepers.ids[0]));
    laws_check_repair(w);
    REQUIRE(w, !changing_band(w).last && laws_copies(w)->parity.stuck == KV_STUCK_MEMBERS);
    story_end(w);
}

static void change_avoids_a_half_broken_holder(uint64_t seed)
{
    static const enum laws_fault_code faults[] = {FAULT_STORE_HANGING, FAULT_NO_SPACE, FAULT_CUT_OFF, FAULT_STORE_DEAD};
    struct laws *w = begin_coded(seed, seed % 4 == 1 ? "0000" : "1111", 0, 2);
    set_columns(w, 2);
    const struct band b = await_change(w, 0);
    story_strike(w, laws_id(any_holder(w, &b)), faults[seed % 4]);
    story_write(w, FILE_BYTES);
    laws_check_repair(w);
    await_code(w, 2, 2);
    story_end(w);
}

static void scrub_covers_the_old_code_during_a_change(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "000", 2, 2);
    struct laws_file *oldest = w->files;
    laws_each_file(f, w) oldest = f->range.index < oldest->range.index ? f : oldest;
    struct laws_machine *m = w->machines;
    while (log_is_parity(laws_copy_on(oldest, m)->part.off)) m++;
    story_elect(w, laws_id(m));
    story_corrupt(w, m, oldest);
    sim_limit_machine(w->cluster->net, m->server->at, 100 * KIB, 100 * KIB);
    story_set_copies(w, 3);
    await_change(w, 0);
    laws_scrub(w);
    await_code(w, 0, 3);
    for (uint64_t end = laws_now(w) + CODING_MS; !m->scrubbed_at; laws_sleep(w, 1000)) REQUIRE(w, laws_now(w) < end);
    REQUIRE(w, log_scrub_record(m->server->node->log)->last.bytes >= DATA_BYTES / 2);
    story_end(w);
}

static void trickle_is_coded_in_few_bands(uint64_t seed)
{
    enum { WRITES = 24 };
    struct laws *w = begin_coded(seed, "0000", 2, 2);
    const uint64_t bands = laws_copies(w)->bands;
    for (unsigned i = 0; i < WRITES; i++, laws_sleep(w, seed % 2 ? 2000 : 5000)) REQUIRE(w, laws_write(w, KIB) == 0);
    laws_each_file(f, w) REQUIRE(w, f->k || laws_now(w) < f->written_at + CODING_MS / 2);
    await_code(w, 2, 2);
    REQUIRE(w, laws_copies(w)->bands <= bands + WRITES / 6);
    story_end(w);
}

/* Neighbours had their copies on different members, so their columns differ. */
static void emptied_bands_merge(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "0000", 0, 2);
    for (unsigned i = 0; i < 6; i++, laws_sleep(w, 5000)) {
        REQUIRE(w, laws_write(w, KIB) == 0);
        story_write(w, 6 * FILE_BYTES);
    }
    set_columns(w, 3);
    await_code(w, 3, 2);
    for (unsigned i = w->nfiles; i-- > 0;)
        if (i < w->nfiles && w->files[i].range.n > KIB && laws_delete(w, &w->files[i]) == 0) i = w->nfiles;
    laws_sleep(w, CODING_MS / 2);
    REQUIRE(w, w->nfiles == 6 && has_code(w, 3, 2) && laws_copies(w)->bands == 1);
    story_end(w);
}

/* ---- failures ---- */

static void dead_holder_is_replaced_without_a_spare(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "01020", 3, 3);
    const unsigned dead = 1 + (unsigned)(seed % 4);
    laws_switch_off(w, story_machine(w, dead));
    if (seed % 2) laws_switch_off(w, story_machine(w, 5));
    laws_sleep(w, 70000);
    REQUIRE(w, has_code(w, 3, 1) && laws_copies(w)->stuck == KV_STUCK_MEMBERS);
    join(w, 6, dead);
    if (seed % 2) join(w, 7, 5);
    await_code(w, 3, 3);
    laws_each_file(f, w) REQUIRE(w, !(f->codes & 1u << 2));
    story_end(w);
}

/* The successor would make a wider code possible, but only until the other member has left. */
static void member_is_replaced_while_another_is_off(uint64_t seed)
{
    struct laws *w = seed % 2 ? begin_coded(seed, "000000", 3, 3) : story_begin(seed, "000", 2, DATA_BYTES);
    laws_switch_off(w, story_machine(w, 1));
    laws_sleep(w, LAWS_NOTICE_MS);
    set_columns(w, seed % 2 ? 4 : 2);
    join(w, seed % 2 ? 7 : 4, 2);
    laws_switch_on(w, story_machine(w, 1));
    await_code(w, seed % 2 ? 4 : 2, seed % 2 ? 3 : 2);
    story_end(w);
}

/* The command advises starting the other member. */
static void replacement_of_a_column_waits_for_an_absent_one(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "00000", 3, 3);
    const struct change_intent replace = {CHANGE_JOIN, 6, .leaves = 2};
    laws_switch_off(w, story_machine(w, 1));
    laws_sleep(w, LAWS_NOTICE_MS);
    laws_provision(w, story_machine(w, 6), false);
    REQUIRE(w, laws_run_command(w, replace) == EXIT_FAILED);
    laws_switch_on(w, story_machine(w, 1));
    await_code(w, 3, 3);
    laws_require_success(w, replace);
    await_code(w, 3, 3);
    story_end(w);
}

static void removal_of_a_dead_holder_narrows_the_code(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "0100", 3, 2);
    story_strike(w, 1 + seed % 4, FAULT_SWITCHED_OFF);
    laws_require_success(w, (struct change_intent){CHANGE_REMOVE, .leaves = 1 + seed % 4});
    await_code(w, 2, 2);
    story_end(w);
}

/* A new holder can find that the range is lost within milliseconds of the removal, so the record must not lag.
 * The column goes bad just after the removal has had it read. */
static void dead_holder_is_removed_beside_a_corrupt_column(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "1111", 2, 2);
    struct laws_file *f = w->files;
    struct laws_machine *holders[SIM_SERVERS_MAX];
    unsigned count = 0;
    laws_each_machine(m, w) if (laws_copy_on(f, m)->state == COPY_INTACT) holders[count++] = m;
    REQUIRE(w, count == 3);
    story_strike(w, laws_id(holders[0]), FAULT_SWITCHED_OFF);
    const struct scrub_record *scrubs = log_scrub_record(holders[1]->server->node->log);
    const uint64_t passes = scrubs->passes;
    laws_begin_command(w, (struct change_intent){CHANGE_REMOVE, .leaves = laws_id(holders[0])});
    for (; scrubs->passes == passes; laws_sleep(w, 1)) REQUIRE(w, w->command.change);
    story_corrupt(w, holders[1], f);
    REQUIRE(w, !sim_is_lost(w->cluster, f->range));
    for (uint64_t end = laws_now(w) + LAWS_PATIENCE_MS; w->committed.n == 4; laws_sleep(w, 1))
        REQUIRE(w, laws_now(w) < end);
    REQUIRE(w, sim_is_lost(w->cluster, f->range));
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, !w->command.change && w->command.code == 0 && laws_reports(w, PROBLEM_DATA_LOST, 0, ""));
    story_end(w);
}

static void frozen_holder_delays_no_read(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "111", 2, 2);
    story_elect(w, 1);
    story_strike(w, 2, seed % 2 ? FAULT_STORE_HANGING : FAULT_LARGE_PACKET_LOSS);
    const uint64_t begun_at = laws_now(w);
    laws_each_file(f, w) REQUIRE(w, laws_read(w, f) == 0);
    REQUIRE(w, laws_now(w) < begun_at + LAWS_NOTICE_MS);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* ---- space ---- */

static uint64_t fill(struct laws *w)
{
    uint64_t bytes = 0;
    for (; laws_write(w, FILE_BYTES) == 0; bytes += FILE_BYTES) laws_sleep(w, 50);
    return bytes;
}

static struct laws *begin_small(uint64_t seed, const char *layout, unsigned copies)
{
    struct laws *w = story_begin(seed, layout, copies, 0);
    for (unsigned id = 1; id <= strlen(layout); id++) {
        sim_disk_occupy(story_machine(w, id)->server->disk, 0);
        sim_disk_capacity(story_machine(w, id)->server->disk, 64 * LAWS_SEGMENT);
        story_machine(w, id)->small = w->may_be_full = true;
    }
    laws_sleep(w, LAWS_NOTICE_MS);
    return w;
}

static void full_cluster_codes_and_keeps_its_snapshots(uint64_t seed)
{
    struct laws *w = seed % 2 ? begin_small(seed, "000", 2) : begin_small(seed, "00000", 3);
    const uint64_t bytes = fill(w);
    laws_schedule_snapshots(w);
    laws_sleep(w, 12000);
    for (unsigned i = 0; i < 8; i++) REQUIRE(w, laws_delete(w, w->files) == 0);
    set_parity(w, (struct kv_parity){.on = true, .after_s = KV_PARITY_AFTER_DEFAULT_S});
    uint64_t more = 0;
    for (uint64_t end = laws_now(w) + CODING_MS; more < bytes / 5; laws_sleep(w, 100)) {
        REQUIRE(w, laws_now(w) < end);
        more += laws_write(w, FILE_BYTES) ? 0 : FILE_BYTES;
    }
    REQUIRE(w, w->has_coded && !laws_expired_snapshots(w));
    story_end(w);
}

static void return_to_copies_leaves_space_for_writes(uint64_t seed)
{
    struct laws *w = begin_small(seed, "000", 2);
    fill(w);
    set_columns(w, 2);
    await_code(w, 2, 2);
    set_columns(w, 0);
    laws_sleep(w, CODING_MS / 2);
    const struct kv_parity_status status = laws_copies(w)->parity;
    REQUIRE(w, status.stuck == KV_STUCK_SPACE && status.coded_bytes == status.pending_bytes);
    story_write(w, 4 * LAWS_SEGMENT);
    for (unsigned i = w->nfiles / 2; i > 0; i--) REQUIRE(w, laws_delete(w, w->files) == 0);
    await_code(w, 0, 2);
    story_end(w);
}

/* The data would not fit in copies on the three members that remain. */
static void removal_narrows_a_code_on_full_disks(uint64_t seed)
{
    struct laws *w = begin_small(seed, "0000", 2);
    set_columns(w, 3);
    story_write(w, 66 * LAWS_SEGMENT);
    await_code(w, 3, 2);
    laws_require_success(w, (struct change_intent){CHANGE_REMOVE, .leaves = 1 + seed % 4});
    REQUIRE(w, has_code(w, 2, 2));
    story_end(w);
}

/* The newest file is usually still whole in the logs, and its parity is on a store. The member is about to drop its
 * whole copy when it finds that this store has failed. Neither its report nor the band's row shows that yet. */
static void holder_of_a_failed_column_keeps_its_whole_copy(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "111", 2, 2);
    const struct laws_file newest = w->files[w->nfiles - 1];
    const struct band b = laws_band_of(w, &newest);
    struct laws_machine *m = story_machine(w, 1);
    while (band_kept_column(&b, laws_id(m)) != 2) m++;
    struct node *node = m->server->node;
    story_elect(w, laws_id(m) % 3 + 1);
    sim_net_config(w->cluster->net)->bytes_per_s = 0;
    laws_sleep(w, 1100 - laws_now(w) % 1000);
    data_keep_surplus(node->data, UINT64_MAX);
    while (log_first(node->log) <= newest.range.index) story_write(w, FILE_BYTES);
    laws_sleep(w, 10);
    data_keep_surplus(node->data, 0);
    data__surplus_review(node->data, 0, UINT64_MAX);
    sim_slow_way(w->cluster->net, m->server->at, (unsigned)sim_leader(w->cluster), 200 * NS_PER_MS);
    REQUIRE(w, laws_inject_lasting(w, m, FAULT_STORE_READ_ONLY));
    raft__store_dir_fail(&node->log->stores.dirs[0], -EROFS, "a write");
    laws_sleep(w, 1000);
    sim_heal(w->cluster->net);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, laws_reports(w, PROBLEM_DISK_FAULTY, laws_id(m), ""));
    story_end(w);
}

/* Member 1 has no space to save its columns from the read-only disk, which it can still read. */
static void columns_on_a_failed_disk_stand_in_for_a_dead_holder(uint64_t seed)
{
    for (unsigned leader = 1; leader <= 2; leader++) {
        struct laws *w = begin_coded(seed, "111", 2, 2);
        struct laws_machine *m = story_machine(w, 1);
        const struct node *node = m->server->node;
        unsigned stranded = 0;
        story_elect(w, leader);
        story_leave_free(w, 1, 0);
        REQUIRE(w, laws_inject_lasting(w, m, FAULT_STORE_READ_ONLY));
        raft__store_dir_fail(&node->log->stores.dirs[0], -EROFS, "a write");
        story_strike(w, 3, FAULT_SWITCHED_OFF);
        laws_each_file(f, w)
        {
            const struct node_range part = laws_copy_on(f, m)->part;
            stranded += !log_has(node->log, part.index, part.off, part.n);
            REQUIRE(w, laws_read(w, f) == 0);
            /* A peer that surveys the columns asks only for those that a denial has named. */
            REQUIRE(w, data__stock_here(node->data, (struct stripe){f->stripe, 2}));
        }
        REQUIRE(w, stranded > 0);
        laws_free(w);
    }
}

const struct story parity_stories[] = {
    {STORY(code_follows_the_members)},
    {STORY(change_of_code_is_killed_at_any_step)},
    {STORY(change_is_taken_back_when_a_holder_dies)},
    {STORY(change_avoids_a_half_broken_holder)},
    {STORY(scrub_covers_the_old_code_during_a_change)},
    {STORY(trickle_is_coded_in_few_bands)},
    {STORY(dead_holder_is_replaced_without_a_spare)},
    {STORY(removal_of_a_dead_holder_narrows_the_code)},
    {STORY(dead_holder_is_removed_beside_a_corrupt_column)},
    {STORY(frozen_holder_delays_no_read)},
    {STORY(full_cluster_codes_and_keeps_its_snapshots)},
    {STORY(return_to_copies_leaves_space_for_writes)},
    {STORY(emptied_bands_merge)},
    {STORY(removal_narrows_a_code_on_full_disks)},
    {STORY(member_is_replaced_while_another_is_off)},
    {STORY(replacement_of_a_column_waits_for_an_absent_one)},
    {STORY(holder_of_a_failed_column_keeps_its_whole_copy)},
    {STORY(columns_on_a_failed_disk_stand_in_for_a_dead_holder)},
    {0},
};
