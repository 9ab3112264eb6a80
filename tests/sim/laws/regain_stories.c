/* regain_stories.c - losses beyond what parity promises, after which all that can be read regains its redundancy.
 *
 * The disks are small, so that the data does not fit on one member. */
#include "tests/sim/laws/story.h"

#include "admin/recover/recover_return.h"
#include "kv/server/server.h"
#include "kv/space/place.h"
#include "kv/store/space/bands.h"
#include "raft/data/data_priv.h"
#include "raft/log/planes.h"
#include "raft/node/node_priv.h"
#include "tests/sim/laws/survivors.h"

#define DISK_BYTES  (56 * LAWS_SEGMENT)
#define DATA_BYTES  (44 * LAWS_SEGMENT)
#define PATIENCE_MS 120000u

#define AWAIT(w, condition)                                                                                            \
    for (const uint64_t end = laws_now(w) + PATIENCE_MS; laws_census(w), !(condition); laws_sleep(w, 1000))            \
    REQUIRE(w, laws_now(w) < end)

static unsigned files_with(struct laws *w, unsigned k, unsigned copies)
{
    unsigned count = 0;
    laws_each_file(f, w) count += f->k == k && laws_intact_copies(w, f) == copies;
    return count;
}

static bool has_surplus(struct laws *w)
{
    laws_each_file(f, w) { laws_each_machine(m, w) if (laws_serves(m) && laws_copy_on(f, m)->has_surplus) return true; }
    return false;
}

/* A copy is dropped only after it has left the log, and a restart finds it again until the next checkpoint. */
static void pass_checkpoint(struct laws *w)
{
    for (unsigned i = 0; i < 20; i++) {
        story_write(w, FILE_BYTES);
        story_delete(w, w->next_number - 1);
    }
}

/* Every member gets a column of K+1. */
static struct laws *begin_coded(uint64_t seed, const char *layout, unsigned k)
{
    struct laws *w = story_begin(seed, layout, 2, 0);
    for (unsigned id = 1; id <= strlen(layout); id++) {
        sim_disk_occupy(story_machine(w, id)->server->disk, 0);
        sim_disk_capacity(story_machine(w, id)->server->disk, DISK_BYTES);
        story_machine(w, id)->small = w->may_be_full = true;
    }
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, laws_call(w, kv_op_parity_set((struct kv_parity){.on = true, .columns = k})) == 0);
    story_write(w, DATA_BYTES);
    pass_checkpoint(w);
    AWAIT(w, files_with(w, k, 2) == w->nfiles && !has_surplus(w));
    pass_checkpoint(w);
    laws_sleep(w, LAWS_NOTICE_MS);
    return w;
}

static void give_up(struct laws *w, unsigned id)
{
    laws_require_success(w, (struct change_intent){CHANGE_REMOVE, .leaves = id, .force = true});
}

static struct laws_directory directory_of(struct laws *w, unsigned id)
{
    struct sim_server *s = story_machine(w, id)->server;
    s->gate.shut = false;
    return (struct laws_directory){s, s->disk, s->stores, s->at};
}

/* Runs `recover --copy-to` with the directory of a machine that is off. */
static void copy_to(struct laws *w, unsigned target, unsigned source)
{
    laws_switch_off(w, story_machine(w, target));
    struct laws_survivors *run = laws_survivors_begin(w->cluster->world);
    laws_survivors_add(run, directory_of(w, target));
    laws_survivors_add(run, directory_of(w, source));
    const int code = recover_copy_to_first(&run->command.all, true);
    laws_survivors_end(run, true);
    REQUIRE(w, code == EXIT_OK);
    laws_switch_on(w, story_machine(w, target));
    laws_sleep(w, LAWS_NOTICE_MS);
}

static bool is_scrubbing(struct laws *w)
{
    struct node_status status;
    laws_each_machine(m, w)
    {
        if (!laws_serves(m)) continue;
        node_status(m->server->node, &status);
        if (status.scrub.running) return true;
    }
    return false;
}

/* Returns a member whose scrub has left damage, and which knows that data of the file is lost, or 0. */
static unsigned reporter_of(struct laws *w, const struct laws_file *f)
{
    laws_each_machine(m, w)
    {
        struct node_range lost = {f->range.index, f->range.off, 0};
        if (laws_serves(m) && node_scrub_left_damage(m->server->node) &&
            node_next_lost(m->server->node, &lost, f->range.index) && lost.off < f->range.off + f->range.n)
            return laws_id(m);
    }
    return 0;
}

/* Returns the number of files that a scrub finds lost. It precedes the reads, which would reveal them too. */
static unsigned scrub_and_read(struct laws *w)
{
    bool is_reported[LAWS_FILES_MAX];
    unsigned count = 0;
    laws_scrub(w);
    AWAIT(w, !is_scrubbing(w));
    laws_each_file(f, w) count += is_reported[f - w->files] = reporter_of(w, f) != 0;
    laws_each_file(f, w) REQUIRE(w, laws_read(w, f) == (is_reported[f - w->files] ? -EIO : 0));
    return count;
}

static void await_redundancy(struct laws *w, unsigned k)
{
    AWAIT(w, files_with(w, k, 2) == w->nfiles && !has_surplus(w) && laws_copies(w) && !laws_copies(w)->short_bytes);
    REQUIRE(w, scrub_and_read(w) == 0);
}

/* ---- too few members for the code ---- */

/* The operator keeps the lost files, unlike in laws_recover_from(). */
static void continue_alone(struct laws *w, unsigned id)
{
    const struct band_members survivor = {.n = 1, .ids = {id}};
    laws_disconnect(w);
    laws_each_machine(m, w) if (m->used) laws_switch_off(w, m);
    REQUIRE(w, laws_run_recover(w, &survivor, &(struct band_members){0}));
    sim_record_disaster(w->cluster, &survivor);
    laws_switch_on(w, story_machine(w, id));
    sim_start(w->cluster->world, SIM_CLIENT_PROC);
    laws_connect(w);
    laws_sleep(w, LAWS_NOTICE_MS);
}

static unsigned outsider_of(struct laws *w, const struct laws_file *f)
{
    const struct band b = laws_band_of(w, f);
    unsigned id = 1;
    while (band_involves(&b, id)) id++;
    REQUIRE(w, story_machine(w, id)->member);
    return id;
}

/* With four members, the survivor has no column of some bands. */
static void scrub_of_a_lone_survivor_finds_the_lost_files(uint64_t seed)
{
    struct laws *w = begin_coded(seed, seed % 2 ? "000" : "0000", 2);
    const unsigned survivor = seed % 2 ? 1 + (unsigned)(seed % 3) : outsider_of(w, &w->files[seed % w->nfiles]);
    continue_alone(w, survivor);
    REQUIRE(w, scrub_and_read(w) == w->nfiles && files_with(w, 2, 0) == w->nfiles);

    sim_disk_capacity(story_machine(w, survivor)->server->disk, DISK_BYTES / 2 * 3);
    for (unsigned id = 1; id <= 4; id++)
        if (id != survivor && story_machine(w, id)->used) copy_to(w, survivor, id);
    AWAIT(w, files_with(w, 0, 1) == w->nfiles && laws_copies(w) && !laws_copies(w)->short_bytes);
    REQUIRE(w, scrub_and_read(w) == 0);
    laws_free(w);
}

static void lose_two(struct laws *w, unsigned first, unsigned second)
{
    laws_switch_off(w, story_machine(w, first));
    laws_switch_off(w, story_machine(w, second));
    laws_sleep(w, LAWS_NOTICE_MS);
    give_up(w, first);
    give_up(w, second);
}

static void copied_columns_regain_their_redundancy(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "00000", 4);
    const unsigned first = 1 + (unsigned)(seed % 5);
    lose_two(w, first, 1 + first % 5);
    REQUIRE(w, scrub_and_read(w) == w->nfiles && files_with(w, 4, 0) == w->nfiles);
    story_write(w, FILE_BYTES);

    laws_restart_together(w); /* Only the scrub's findings remain, and not those of the reads. */
    laws_sleep(w, LAWS_NOTICE_MS);
    AWAIT(w, !is_scrubbing(w) && reporter_of(w, w->files));
    copy_to(w, reporter_of(w, w->files), first);
    await_redundancy(w, 2);
    laws_free(w);
}

static unsigned files_with_copies(struct laws *w)
{
    unsigned count = 0;
    laws_each_file(f, w) count += f->k < 4 && laws_intact_copies(w, f);
    return count;
}

/* Two of the remaining members are too small for the redundancy of all data. */
static void copied_columns_count_without_space_for_redundancy(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "00000", 4);
    lose_two(w, 4, 5);
    for (unsigned id = 2; id <= 3; id++) sim_disk_capacity(story_machine(w, id)->server->disk, 38 * LAWS_SEGMENT);
    REQUIRE(w, laws_reports(w, PROBLEM_DATA_UNREACHABLE, 0, ""));
    copy_to(w, 1, 4 + (unsigned)(seed % 2));
    AWAIT(w, files_with_copies(w) == w->nfiles && laws_copies(w) && !laws_copies(w)->bytes_by_copies[0]);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, laws_copies(w)->short_bytes && !laws_reports(w, PROBLEM_DATA_UNREACHABLE, 0, ""));
    laws_each_file(f, w) REQUIRE(w, laws_read(w, f) == 0);
    laws_free(w);
}

/* A standby's source sends the lost files again, and the log brings them to every member. */
static void supplied_data_fills_vacant_columns(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "00000", 4);
    const unsigned first = 1 + (unsigned)(seed % 5);
    lose_two(w, first, 1 + first % 5);
    REQUIRE(w, scrub_and_read(w) == w->nfiles);
    for (unsigned i = 0; i < w->nfiles; i++, laws_sleep(w, 500)) {
        const struct node_range range = w->files[i].range;
        laws_each_machine(m, w) if (laws_serves(m)) node_supply(m->server->node, range, laws_contents(w, range).p);
    }
    await_redundancy(w, 2);
    laws_free(w);
}

/* Four members remain, so the bands that have lost two columns get enough holders again. They narrow once one returns.
 */
static void copied_columns_complete_an_assigned_code(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "000000", 4);
    const unsigned first = 1 + (unsigned)(seed % 6);
    lose_two(w, first, 1 + first % 6);
    laws_sleep(w, 30000);
    const unsigned lost = scrub_and_read(w);
    REQUIRE(w, lost && files_with(w, 3, 2) == w->nfiles - lost && files_with(w, 4, 0) > lost / 2);
    laws_each_machine(m, w) if (laws_serves(m)) copy_to(w, laws_id(m), first);
    await_redundancy(w, 3);
    laws_free(w);
}

/* ---- a few lost KiB ---- */

static bool shares_band(struct laws *w, const struct laws_file *f)
{
    const struct band b = laws_band_of(w, f);
    laws_each_file(other,
                   w) if (other != f && other->range.index >= b.first && other->range.index <= b.last) return true;
    return false;
}

static bool has_data_column(struct laws *w, struct laws_file *f, unsigned id)
{
    return !log_is_parity(laws_copy_on(f, story_machine(w, id))->part.off);
}

/* The dead machine's column returns after the code has narrowed. In odd seeds, the bad page has file data, which only
 * the old parity can give back. */
static void lost_page_costs_only_its_file(uint64_t seed)
{
    const unsigned k = 3 + (unsigned)(seed / 2 % 2);
    struct laws *w = begin_coded(seed, k == 3 ? "0000" : "00000", k);
    struct laws_file *f = w->files;
    unsigned dead = 1, worn = 1;
    for (; !shares_band(w, f); f++) REQUIRE(w, f + 1 < w->files + w->nfiles);
    while (!has_data_column(w, f, dead)) dead++;
    while (worn == dead || has_data_column(w, f, worn) != seed % 2) worn++;
    const struct laws_file damaged = *f;
    story_corrupt(w, story_machine(w, worn), f);
    laws_switch_off(w, story_machine(w, dead));
    laws_sleep(w, LAWS_NOTICE_MS);
    give_up(w, dead);
    AWAIT(w, files_with(w, k - 1, 2) >= w->nfiles - 2 && !laws_copies(w)->parity.pending_bytes);
    laws_sleep(w, LAWS_NOTICE_MS);
    for (unsigned s = 0; s < 20; s++, laws_sleep(w, 1000)) /* The holders keep asking for the damaged page. */
        REQUIRE(w, laws_copies(w)->short_bytes < FILE_BYTES);
    const unsigned lost = scrub_and_read(w);
    REQUIRE(w, reporter_of(w, &damaged) && files_with(w, k - 1, 2) == w->nfiles - lost);

    copy_to(w, reporter_of(w, &damaged), dead);
    await_redundancy(w, k - 1);
    laws_free(w);
}

/* The leader reads the rows again before any member has repeated its report. */
static uint64_t lost_after_rows_change(const struct laws *w)
{
    const struct kv_server *leader = w->cluster->servers[sim_leader(w->cluster)].kv;
    struct kv_copies_status status;
    for (size_t i = 0; i < kv__bands_count(leader->store); i++)
        kv__place_band_changed(leader->place, kv__band_size_at(leader->store, i).last);
    kv__place_status(leader->place, &status);
    return status.bytes_by_copies[0];
}

/* The member with the bad page also gets a missing column of each band that both dead members held. */
static void lost_page_is_told_from_lost_columns(uint64_t seed)
{
    struct laws *w = begin_coded(seed, "000000", 4);
    struct laws_file *f = w->files, *other = w->files;
    for (; !shares_band(w, f); f++) REQUIRE(w, f + 1 < w->files + w->nfiles);
    const unsigned first = outsider_of(w, f);
    for (; outsider_of(w, other) == first; other++) REQUIRE(w, other + 1 < w->files + w->nfiles);
    const unsigned worn = outsider_of(w, other);
    unsigned second = 1, doomed = 0;
    while (second == first || second == worn) second++;
    laws_each_file(g, w) doomed += outsider_of(w, g) != first && outsider_of(w, g) != second;
    story_corrupt(w, story_machine(w, worn), f);
    lose_two(w, first, second);
    AWAIT(w, files_with(w, 3, 2) >= w->nfiles - doomed - 2);
    laws_sleep(w, 30000);
    laws_census(w);
    REQUIRE(w, files_with(w, 4, 0) == doomed && scrub_and_read(w) > doomed);
    const uint64_t lost = laws_copies(w)->bytes_by_copies[0];
    REQUIRE(w, lost > doomed * FILE_BYTES && lost < (doomed + 1) * FILE_BYTES);
    REQUIRE(w, lost_after_rows_change(w) == lost);
    laws_free(w);
}

/* ---- data that has returned ---- */

static uint64_t lost_bytes(const struct node *n) { return damage_set_bytes(&n->data->damage.set, DAMAGE_ANY_LOSS); }

static void note_read(struct node *n, struct node_range range, uint32_t off, enum repair_outcome outcome)
{
    const struct repair_request read = {.range = {range.index, range.off + off, 1}, .forwards = true};
    data__damage_result(n->data, &(struct repair_result){.part = read, .outcome = outcome});
}

/* The model has too few files, so the member is told of failed reads of single bytes. The last two can be read. */
static void returned_data_is_noticed_behind_many_lost_ranges(uint64_t seed)
{
    enum { RANGES = 1100 };
    struct laws *w = begin_coded(seed, "00000", 4);
    const unsigned dead = has_data_column(w, w->files, 4) ? 4 : 5;
    const struct node_range column = laws_copy_on(w->files, story_machine(w, dead))->part;
    lose_two(w, 4, 5);
    story_write(w, FILE_BYTES);
    pass_checkpoint(w);
    AWAIT(w, files_with(w, 2, 2) == 1 && !has_surplus(w));
    struct laws_file *readable = w->files;
    while (readable->k != 2) readable++;
    unsigned id = 1;
    while (has_data_column(w, readable, id)) id++;
    struct node *n = story_machine(w, id)->server->node;
    for (uint32_t i = 0; i < RANGES; i++) note_read(n, column, 2 * i, REPAIR_LOST);
    for (uint32_t i = 0; i < 2; i++) note_read(n, readable->range, 2 * i, REPAIR_LOST);
    note_read(n, readable->range, 0, REPAIR_FETCHED);
    REQUIRE(w, lost_bytes(n) == RANGES + 1);
    laws_sleep(w, 10000);
    REQUIRE(w, lost_bytes(n) == RANGES);
    laws_free(w);
}

const struct story regain_stories[] = {
    {STORY(scrub_of_a_lone_survivor_finds_the_lost_files)},
    {STORY(copied_columns_regain_their_redundancy)},
    {STORY(copied_columns_count_without_space_for_redundancy)},
    {STORY(supplied_data_fills_vacant_columns)},
    {STORY(copied_columns_complete_an_assigned_code)},
    {STORY(lost_page_costs_only_its_file)},
    {STORY(lost_page_is_told_from_lost_columns)},
    {STORY(returned_data_is_noticed_behind_many_lost_ranges)},
    {0},
};
