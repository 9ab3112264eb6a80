/* volume_stories.c - films in a parity volume, beside documents that keep their copies. */
#include "tests/sim/laws/story.h"

#include "fs/data/remnant.h"
#include "kv/proto/zone.h"
#include "raft/node/node_priv.h"
#include "tests/sim/laws/full_member.h"

#define DATA_BYTES (32 * FILE_BYTES)
#define SETTLE_MS  90000u

#define AWAIT(w, condition)                                                                                            \
    for (const uint64_t end_ = laws_now(w) + SETTLE_MS; !(condition); laws_sleep(w, 1000))                             \
    REQUIRE(w, laws_now(w) < end_ && #condition)

static void set_parity(struct laws *w, struct kv_parity parity)
{
    REQUIRE(w, laws_call(w, kv_op_parity_scope(parity)) == 0);
}

static void code_volumes(struct laws *w, unsigned k)
{
    set_parity(w, (struct kv_parity){.on = true, .columns = k, .volume_parities = 1});
}

static void write_both(struct laws *w, uint64_t bytes)
{
    for (const uint64_t end = w->written + bytes; w->written < end;) REQUIRE(w, laws_write_both(w, FILE_BYTES) == 0);
}

/* Later writes push the files out of the logs, after which the members drop what they need not keep. */
static void age(struct laws *w)
{
    const unsigned film_percent = w->film_percent;
    w->film_percent = 0;
    for (unsigned i = 0; i < 8 * LAWS_SEGMENT / FILE_BYTES; i++) {
        const struct laws_text name = laws_name_of(w->next_number);
        REQUIRE(w, laws_write(w, FILE_BYTES) == 0);
        REQUIRE(w, laws_call(w, (struct kv_op){.code = KV_DELETE, .name = slice_str(name.text)}) == 0);
    }
    w->film_percent = film_percent;
}

static unsigned count_whole(struct laws *w, struct laws_file *f)
{
    unsigned whole = 0;
    laws_each_machine(m, w) whole += laws_serves(m) && laws_copy_on(f, m)->intact & LAWS_WHOLE;
    return whole;
}

static unsigned count_films(struct laws *w)
{
    unsigned films = 0;
    laws_each_file(f, w) films += f->is_film;
    return films;
}

static bool has_whole_documents(struct laws *w, unsigned copies)
{
    laws_each_file(f, w)
    {
        if (!f->is_film && count_whole(w, f) < copies) return false;
    }
    return true;
}

/* Returns whether the disks have exactly K + 1 columns of each film, or its copies if K is 0. */
static bool films_have(struct laws *w, unsigned k, unsigned copies)
{
    laws_each_file(f, w)
    {
        unsigned holders = 0, surplus = 0;
        if (!f->is_film) continue;
        laws_each_machine(m, w)
        {
            holders += laws_serves(m) && laws_copy_on(f, m)->located;
            surplus += laws_serves(m) && laws_copy_on(f, m)->has_surplus;
        }
        if (k ? f->k != k || holders != k + 1 || surplus || laws_intact_copies(w, f) != 2
              : f->k || count_whole(w, f) < copies)
            return false;
    }
    return true;
}

static void await_rest(struct laws *w, unsigned k, unsigned copies)
{
    AWAIT(w, laws_copies(w) && !laws_copies(w)->parity.pending_bytes && !laws_copies(w)->moving_bytes);
    age(w);
    AWAIT(w, films_have(w, k, copies) && has_whole_documents(w, copies));
    laws_sleep(w, LAWS_NOTICE_MS);
}

static struct laws *begin_empty(uint64_t seed, const char *layout, uint32_t copies)
{
    struct laws *w = story_begin(seed, layout, copies, 0);
    REQUIRE(w, laws_create_volume(w, 100) == 0);
    return w;
}

/* A fifth of the data is documents, which share their entries with films. */
static struct laws *begin(uint64_t seed, const char *layout, unsigned k)
{
    struct laws *w = begin_empty(seed, layout, 3);
    sim_net_config(w->cluster->net)->bytes_per_s = 0; /* Otherwise each write would arrive alone. */
    write_both(w, DATA_BYTES);
    code_volumes(w, k);
    await_rest(w, k, 3);
    return w;
}

static struct laws_file *first_of(struct laws *w, bool is_film)
{
    struct laws_file *first = NULL;
    laws_each_file(f, w) first = f->is_film == is_film && (!first || f->range.index < first->range.index) ? f : first;
    return first;
}

static void join(struct laws *w, unsigned id)
{
    laws_provision(w, story_machine(w, id), false);
    REQUIRE(w, laws_run_command(w, (struct change_intent){CHANGE_JOIN, .node = id}) == 0);
}

static bool reports_amount(struct laws *w, enum problem_code code, uint64_t bytes, const char *words)
{
    struct laws_text expected;
    snprintf(expected.text, sizeof expected.text, "%s %s", sized(bytes).text, words);
    return laws_reports(w, code, 0, expected.text);
}

/* ---- both promises ---- */

static void films_and_documents_share_three_machines(uint64_t seed)
{
    struct laws *w = begin(seed, "012", 2);
    const struct kv_copies_status status = *laws_copies(w);
    unsigned shared_entries = 0;
    laws_each_file(f, w) laws_each_file(other, w) shared_entries +=
        f->is_film && !other->is_film && f->range.index == other->range.index;
    REQUIRE(w, shared_entries > 0);
    REQUIRE(w, !status.short_bytes && status.survives == 1 && health_survives(&w->facts) == 1);
    REQUIRE(w, status.parity.coded_bytes == count_films(w) * FILE_BYTES);
    REQUIRE(w, status.bytes_by_copies[2] == status.parity.coded_bytes);
    REQUIRE(w, status.bytes_by_copies[3] == status.parity.coded_bytes / 4);
    REQUIRE(w, !laws_reports(w, PROBLEM_COPIES_MISSING, 0, ""));
    laws_try_claim(w);
    w->recovered_all = false;
    laws_try_full_member(w);
    REQUIRE(w, w->recovered_all);

    /* A member that has lost everything gets a checkpoint, and then its share of both kinds. */
    story_strike(w, 1 + (unsigned)seed % 3, FAULT_EMPTY_DISK);
    laws_check_repair(w);
    await_rest(w, 2, 3);
    story_end(w);
}

static void documents_outlive_two_of_three_machines(uint64_t seed)
{
    struct laws *w = begin(seed, "000", 2);
    const unsigned films = count_films(w);
    laws_recover_with_losses(w, (struct band_members){.n = 1, .ids = {1 + seed % 3}});
    laws_sleep(w, LAWS_NOTICE_MS);
    const unsigned lost = laws_check_scrub_list(w); /* A restart can bring back columns that were dropped last. */
    REQUIRE(w, lost > films / 2 && lost <= films && has_whole_documents(w, 1));
    join(w, 4);
    AWAIT(w, has_whole_documents(w, 2));
    join(w, 5);
    AWAIT(w, has_whole_documents(w, 3));
    REQUIRE(w, laws_check_scrub_list(w) == lost);
    while (count_films(w)) REQUIRE(w, laws_delete(w, first_of(w, true)) == 0);
    AWAIT(w, laws_copies(w) && !laws_copies(w)->short_bytes && !laws_copies(w)->parity.pending_bytes);
    story_end(w);
}

/* The witnesses keep the majority. */
static void preview_lists_only_the_films(uint64_t seed)
{
    struct laws *w = begin(seed, "000ww", 2);
    const unsigned films = count_films(w);
    struct laws_machine *first = story_machine(w, 1 + (unsigned)seed % 3),
                        *second = story_machine(w, 1 + (unsigned)(seed + 1) % 3);
    laws_switch_off(w, first);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, kv_copies_member(laws_copies(w), laws_id(second))->last_copy_bytes == films * FILE_BYTES);
    const uint64_t documents = films * FILE_BYTES / 4;
    REQUIRE(w, reports_amount(w, PROBLEM_COPIES_MISSING, documents, "of file data has fewer than 3 copies, and"));
    REQUIRE(w, reports_amount(w, PROBLEM_COPIES_MISSING, films * FILE_BYTES, "of coded file data lacks columns"));
    REQUIRE(w, laws_check_removal_list(w, second) == films);
    laws_switch_off(w, second);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, laws_copies(w)->bytes_by_copies[0] == films * FILE_BYTES);
    REQUIRE(w, reports_amount(w, PROBLEM_DATA_UNREACHABLE, films * FILE_BYTES, "of file data has too few reachable"));
    REQUIRE(w, reports_amount(w, PROBLEM_COPIES_MISSING, documents, "of file data has fewer than 3 copies"));
    for (unsigned i = 0; i < 2; i++) {
        const struct change_intent removal = {CHANGE_REMOVE, .leaves = laws_id(i ? second : first), .force = true};
        REQUIRE(w, laws_run_command(w, removal) == 0);
    }
    REQUIRE(w, laws_check_scrub_list(w) == films);
    laws_free(w);
}

static void documents_are_repaired_while_columns_are_away(uint64_t seed)
{
    struct laws *w = begin(seed, "00000", 2);
    const struct band b = laws_band_of(w, first_of(w, true));
    for (unsigned i = 0; i < 2; i++) laws_switch_off(w, story_machine(w, (unsigned)b.holders.ids[(seed + i) % 3]));
    laws_sleep(w, 60000);
    REQUIRE(w, !laws_intact_copies(w, first_of(w, true)));
    AWAIT(w, has_whole_documents(w, 3));
    for (unsigned i = 0; i < 2; i++) laws_switch_on(w, story_machine(w, (unsigned)b.holders.ids[(seed + i) % 3]));
    await_rest(w, 2, 3);
    story_end(w);
}

static void lagging_survivor_has_all_documents(uint64_t seed)
{
    struct laws *w = begin(seed, "001", 2);
    const struct sim_server *slow = story_machine(w, 3)->server;
    story_elect(w, 1);
    sim_net_config(w->cluster->net)->bytes_per_s = 400 * KIB; /* Faster writes would earn it a checkpoint. */
    sim_limit_machine(w->cluster->net, slow->at, 64 * KIB, 64 * KIB);
    w->film_percent = 0;
    for (unsigned round = 0; !laws_try_recovery_of(slow, &w->documents).omitted_entries; round++) {
        REQUIRE(w, round < 8);
        story_write(w, 8 * FILE_BYTES);
        laws_sleep(w, 1000);
    }
    REQUIRE(w, !laws_try_recovery_of(slow, &w->documents).unreadable_bytes);

    /* Entries now take longer than an election timeout, and health has to admit what the member lacks. */
    sim_net_config(w->cluster->net)->bytes_per_s = 0;
    sim_limit_machine(w->cluster->net, slow->at, 32 * KIB, 32 * KIB);
    for (unsigned round = 0; round < 16; round++) {
        story_write(w, 4 * FILE_BYTES);
        laws_sleep(w, 1000);
    }
    REQUIRE(w, laws_copies(w)->short_bytes && !laws_try_recovery_of(slow, &w->documents).unreadable_bytes);
    laws_free(w);
}

static bool has_thin_film(struct laws *w, unsigned id)
{
    laws_each_file(f, w)
    {
        if (f->is_film && log_is_thin(story_machine(w, id)->server->node->log, f->range.index)) return true;
    }
    return false;
}

/* A leader passes a thin entry on thin. If its film is coded by then, the receiver fetches only one column. */
static void refilled_survivor_has_the_newest_documents(uint64_t seed)
{
    struct laws *w = begin_empty(seed, "000", 3);
    w->cluster->opt.node.checkpoint_bytes = LAWS_WRITTEN_MAX;
    laws_restart_together(w);
    laws_sleep(w, LAWS_NOTICE_MS);
    story_elect(w, 1);
    sim_net_config(w->cluster->net)->bytes_per_s = 400 * KIB;
    sim_limit_machine(w->cluster->net, story_machine(w, 2)->server->at, 64 * KIB, 64 * KIB);
    while (!has_thin_film(w, 2)) {
        REQUIRE(w, w->written < 2 * DATA_BYTES);
        story_write(w, 8 * FILE_BYTES);
        laws_sleep(w, 1000);
    }
    sim_limit_machine(w->cluster->net, story_machine(w, 2)->server->at, 0, 0);
    code_volumes(w, 2);
    AWAIT(w, laws_copies(w) && laws_copies(w)->parity.coded_bytes == count_films(w) * FILE_BYTES);
    story_elect(w, 2);
    story_strike(w, 3, FAULT_EMPTY_DISK);
    w->film_percent = 0;
    story_write(w, FILE_BYTES);
    laws_check_repair(w);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, has_thin_film(w, 3) && !laws_copies(w)->short_bytes);
    const struct laws_recovery r = laws_try_recovery_of(story_machine(w, 3)->server, &w->documents);
    REQUIRE(w, !r.omitted_entries && !r.unreadable_bytes && r.intact_bytes == FILE_BYTES);
    laws_free(w);
}

/* ---- marks ---- */

static int share(struct laws *w, uint64_t ino, bool as_film)
{
    w->film_percent = as_film ? 100 : 0;
    const int err = laws_clone(w, ino);
    w->film_percent = 100;
    return err;
}

static void only_files_of_one_kind_share_data(uint64_t seed)
{
    struct laws *w = begin_empty(seed, "000", 3);
    write_both(w, DATA_BYTES);
    const uint64_t film = first_of(w, true)->ino, document = first_of(w, false)->ino;
    REQUIRE(w, laws_take_snapshot(w) == 0);
    const uint64_t tag = seed % 2 ? fs_snapshot_tag(w->model->store->fs.newest.id) : 0;
    const int out = share(w, film | tag, false), in = share(w, document | tag, true);
    REQUIRE(w, share(w, film, true) == 0 && share(w, document, false) == 0);
    code_volumes(w, 2);
    await_rest(w, 2, 3);
    REQUIRE(w, out == -EXDEV && in == -EXDEV);
    laws_check_documents(w);
    story_end(w);
}

static void overwritten_films_are_moved_and_coded_again(uint64_t seed)
{
    struct laws *w = begin(seed, "000", 2);
    const struct fs *fs = &w->model->store->fs;
    const struct kv_op cut = {.code = KV_SETATTR, .ino = first_of(w, false)->ino, .flags = FS_SET_SIZE, .len = KIB};
    REQUIRE(w, laws_call(w, cut) == 0 && fs_remnants(fs).bytes == 0);
    uint64_t films[LAWS_FILES_MAX];
    unsigned count = 0;
    laws_each_file(f, w) if (f->is_film) films[count++] = f->ino;
    for (unsigned i = 0; i < count; i++)
        REQUIRE(w, !laws_call(
                       w, (struct kv_op){.code = KV_SETATTR, .ino = films[i], .flags = FS_SET_SIZE, .len = 8 * KIB}));
    AWAIT(w, fs_remnants(fs).moved_index && !fs_remnants(fs).bytes);
    laws_sleep(w, LAWS_NOTICE_MS);
    await_rest(w, 2, 3);
    story_end(w);
}

/* ---- placement ---- */

static void scope_changes_by_way_of_copies(uint64_t seed)
{
    struct laws *w = begin(seed, "0000", 2);
    set_parity(w, (struct kv_parity){.on = true, .columns = 2});
    AWAIT(w, first_of(w, false)->k == 2 && laws_intact_copies(w, first_of(w, true)) >= 3);
    age(w);
    AWAIT(w, count_whole(w, first_of(w, false)) == 0);
    code_volumes(w, 2 + (unsigned)seed % 2);
    laws_sleep(w, LAWS_NOTICE_MS);
    await_rest(w, 2 + (unsigned)seed % 2, 3);
    set_parity(w, (struct kv_parity){0});
    laws_sleep(w, LAWS_NOTICE_MS);
    await_rest(w, 0, 3);
    story_end(w);
}

/* Two columns and their parity need only three of the four copies' holders. */
static void documents_keep_more_copies_than_films_have_columns(uint64_t seed)
{
    struct laws *w = begin_empty(seed, "00000", 4);
    write_both(w, DATA_BYTES);
    code_volumes(w, 2);
    AWAIT(w, first_of(w, true)->k == 2 && !laws_copies(w)->parity.pending_bytes);
    age(w);
    AWAIT(w, count_whole(w, first_of(w, true)) == 0);
    REQUIRE(w, has_whole_documents(w, 4) && !laws_copies(w)->short_bytes);
    story_end(w);
}

/* A fourth holder would store the documents once more. */
static void band_of_mostly_documents_keeps_its_copies(uint64_t seed)
{
    struct laws *w = begin_empty(seed, "0000", 3);
    for (unsigned i = 0; i < 16; i++) {
        w->film_percent = 100;
        REQUIRE(w, laws_write(w, 2 * KIB) == 0);
        w->film_percent = 0;
        story_write(w, FILE_BYTES);
    }
    code_volumes(w, 3);
    laws_sleep(w, 40000);
    await_rest(w, 0, 3);
    story_end(w);
}

static void member_leaves_and_the_code_narrows(uint64_t seed)
{
    struct laws *w = begin(seed, "0100", 3);
    laws_require_success(w, (struct change_intent){CHANGE_REMOVE, .leaves = 1 + seed % 4});
    await_rest(w, 2, 3);
    story_end(w);
}

static void cluster_that_is_full_of_films_gains_space(uint64_t seed)
{
    struct laws *w = begin_empty(seed, "000", seed % 2 ? KV_COPIES_AUTO : 3);
    for (unsigned id = 1; id <= 3; id++) {
        sim_disk_occupy(story_machine(w, id)->server->disk, 0);
        sim_disk_capacity(story_machine(w, id)->server->disk, 64 * LAWS_SEGMENT);
        story_machine(w, id)->small = w->may_be_full = true;
    }
    laws_sleep(w, LAWS_NOTICE_MS);
    while (laws_write(w, FILE_BYTES) == 0) laws_sleep(w, 50);
    const uint64_t full = w->written;
    set_parity(w, (struct kv_parity){.on = true, .after_s = KV_PARITY_AFTER_DEFAULT_S, .volume_parities = 1});
    for (const uint64_t end = laws_now(w) + SETTLE_MS; w->written < full / 2 * 3; laws_sleep(w, 100)) {
        REQUIRE(w, laws_now(w) < end);
        laws_write(w, FILE_BYTES);
    }
    laws_free(w);
}

/* ---- claims ---- */

/* Nothing is coded yet, but whatever is written to the volume is going to be. */
static void claims_cover_films_that_are_written_later(uint64_t seed)
{
    struct laws *w = begin_empty(seed, "00000", 3);
    REQUIRE(w, !laws_call(w, kv_op_member_zone(4, "attic")) && !laws_call(w, kv_op_member_zone(5, "attic")));
    laws_sleep(w, 2000);
    REQUIRE(w, !laws_reports(w, PROBLEM_ZONE_AT_RISK, 0, "") && health_survives(&w->facts) == 2);
    code_volumes(w, 0);
    laws_sleep(w, 2000);
    REQUIRE(w, laws_reports(w, PROBLEM_ZONE_AT_RISK, 0, "copies or columns are placed there"));
    REQUIRE(w, health_survives(&w->facts) == 1 && laws_copies(w)->survives == 1);

    /* The copies already suffice. */
    REQUIRE(w, laws_reports(w, PROBLEM_ZONE_AT_RISK, 0, "`quorumfs parity on --volumes`"));
    set_parity(w, (struct kv_parity){.on = true, .volume_parities = kv_volume_parities(5, 3)});
    laws_sleep(w, 2000);
    REQUIRE(w, !laws_reports(w, PROBLEM_ZONE_AT_RISK, 0, "") && health_survives(&w->facts) == 2);
    laws_free(w);
}

const struct story volume_stories[] = {
    {STORY(films_and_documents_share_three_machines)},
    {STORY(documents_outlive_two_of_three_machines)},
    {STORY(preview_lists_only_the_films)},
    {STORY(documents_are_repaired_while_columns_are_away)},
    {STORY(lagging_survivor_has_all_documents)},
    {STORY(only_files_of_one_kind_share_data)},
    {STORY(overwritten_films_are_moved_and_coded_again)},
    {STORY(scope_changes_by_way_of_copies)},
    {STORY(documents_keep_more_copies_than_films_have_columns)},
    {STORY(band_of_mostly_documents_keeps_its_copies)},
    {STORY(member_leaves_and_the_code_narrows)},
    {STORY(cluster_that_is_full_of_films_gains_space)},
    {STORY(claims_cover_films_that_are_written_later)},
    {STORY(refilled_survivor_has_the_newest_documents)},
    {0},
};
