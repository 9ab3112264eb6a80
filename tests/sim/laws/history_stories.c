/* history_stories.c - full disks keep a day of history. The model judges each deletion, and these stories the rest. */
#include <sys/stat.h>

#include "kv/server/space/available.h"
#include "tests/sim/laws/story.h"

enum { HOUR_S = 3600, DAY_S = 24 * HOUR_S, FILES = 64 };

static const struct kv_schedule SCHEDULE_OF_INIT = {
    .keep = {[KV_SNAPSHOT_HOURLY] = 24, [KV_SNAPSHOT_DAILY] = 7, [KV_SNAPSHOT_WEEKLY] = 4}};

/* The disks hold the files about one and a half times. */
static struct laws *begin(uint64_t seed, const char *layout, struct kv_schedule schedule)
{
    struct laws *w = story_begin(seed, layout, KV_COPIES_AUTO, FILES * FILE_BYTES);
    for (unsigned id = 1; id <= strspn(layout, "0"); id++) story_shrink(w, id, 16 * LAWS_SEGMENT);
    REQUIRE(w, laws_set_schedule(w, schedule) == 0);
    laws_sleep(w, LAWS_NOTICE_MS);
    return w;
}

static const char *layout_for(uint64_t seed) { return (const char *const[]){"000", "00w", "0"}[seed % 3]; }

static int replace_file(struct laws *w, unsigned number)
{
    story_delete(w, number);
    return laws_write(w, FILE_BYTES);
}

static void write_until_refused(struct laws *w)
{
    for (unsigned refusals = 0; refusals < 2; laws_sleep(w, 1000)) {
        const int err = laws_write(w, FILE_BYTES);
        REQUIRE(w, err == -ENOSPC || (!err && w->written < 2 * LAWS_WRITTEN_MAX));
        refusals = err ? refusals + 1 : 0;
    }
}

/* Replaces the files from this number on, until the cluster refuses. */
static void overwrite_until_refused(struct laws *w, unsigned number)
{
    int err;
    while ((err = replace_file(w, number)) == 0) REQUIRE(w, ++number < FILES);
    REQUIRE(w, err == -ENOSPC);
    write_until_refused(w);
}

static bool advises_deletion(struct laws *w)
{
    return laws_reports(w, PROBLEM_CLUSTER_FULL, 0, "`quorumfs snapshot delete ");
}

static void follow_advice(struct laws *w)
{
    static const char command[] = "`quorumfs snapshot delete ";
    REQUIRE(w, advises_deletion(w));
    struct problems list = health_check(&w->facts);
    const char *name = strstr(problems_find(&list, PROBLEM_CLUSTER_FULL, 0)->remedy, command) + strlen(command);
    for (size_t n; name[-1] != '`'; name += n + 1) {
        n = strcspn(name, " `");
        REQUIRE(w, laws_call(w, (struct kv_op){.code = KV_SNAPSHOT_DELETE, .name = slice_of(name, n)}) == 0);
    }
    problems_free(&list);
}

static uint64_t df(struct laws *w) { return kv__available(w->cluster->servers[sim_leader(w->cluster)].kv).df.avail; }

static void overwriting_keeps_a_day_of_history(uint64_t seed)
{
    struct laws *w = begin(seed, layout_for(seed), SCHEDULE_OF_INIT);
    overwrite_until_refused(w, 0);
    REQUIRE(w, advises_deletion(w) && !laws_expired_snapshots(w));
    const uint64_t offered = df(w);
    for (unsigned i = 1; i <= 16; i++) story_delete(w, FILES - i);
    laws_sleep(w, 2000);
    REQUIRE(w, df(w) > offered + 8 * FILE_BYTES);
    laws_restart_together(w);
    laws_sleep(w, 2 * LAWS_NOTICE_MS);
    write_until_refused(w);
    REQUIRE(w, !laws_expired_snapshots(w));
    struct omap *seen = omap_new();
    laws_read_tree(w, 1, seen);
    omap_free(seen);
    follow_advice(w);
    laws_check_recovery(w);
    story_end(w);
}

/* No write is tried after the restart. */
static void restart_hides_no_day_of_history(uint64_t seed)
{
    struct laws *w = begin(seed, layout_for(seed), SCHEDULE_OF_INIT);
    overwrite_until_refused(w, 0);
    while (laws_write(w, FILE_BYTES / 8) == 0) continue;
    laws_restart_together(w);
    laws_sleep(w, 2 * LAWS_NOTICE_MS);
    REQUIRE(w, advises_deletion(w));
    REQUIRE(w, laws_call(w, (struct kv_op){.code = KV_WHEN_FULL_SET, .mode = KV_WHEN_FULL_DELETE}) == 0);
    laws_sleep(w, 2000);
    REQUIRE(w, !advises_deletion(w));
    story_write(w, 8 * FILE_BYTES);
    REQUIRE(w, laws_expired_snapshots(w));
    story_end(w);
}

static void set_clocks(struct laws *w, uint64_t time_s)
{
    laws_each_machine(m, w)
    {
        sim_wall_offset(w->cluster->world, m->server->at, 0);
        const int64_t wall = clock_wall(sim_clock(w->cluster->world, m->server->at));
        sim_wall_offset(w->cluster->world, m->server->at, (int64_t)(time_s * NS_PER_S) - wall);
    }
    laws_sleep(w, 3000);
}

static bool exists(struct laws *w, uint32_t id)
{
    laws_follow_files(w);
    return fs_snapshot_get(&w->model->store->fs, id, &(struct fs_snapshot){0});
}

/* Each of the first two snapshots is the last to have some of the files. */
static void history_yields_as_it_ages(uint64_t seed)
{
    struct laws *w = begin(seed, layout_for(seed), (struct kv_schedule){.keep[KV_SNAPSHOT_HOURLY] = 100});
    const uint64_t start = w->view.leader->clock.value;
    for (unsigned i = 0; i < 8; i++) REQUIRE(w, replace_file(w, i) == 0);
    set_clocks(w, start + 2 * HOUR_S);
    const uint32_t yesterday = w->model->store->fs.newest.id;
    set_clocks(w, start + DAY_S + 3 * HOUR_S);
    overwrite_until_refused(w, 8);
    REQUIRE(w, !exists(w, 1) && exists(w, yesterday) && advises_deletion(w));
    set_clocks(w, start + DAY_S + 6 * HOUR_S);
    REQUIRE(w, advises_deletion(w));
    const uint64_t ends = w->view.leader->last_day_ends.value;
    set_clocks(w, ends - 60);
    REQUIRE(w, laws_write(w, FILE_BYTES) == -ENOSPC && exists(w, yesterday));
    set_clocks(w, ends);
    story_write(w, 4 * FILE_BYTES);
    REQUIRE(w, !exists(w, yesterday) && !advises_deletion(w));
    story_end(w);
}

/* The oldest snapshot retains a few files, and the newest is the largest. Only the one between them has all originals.
 */
static void first_day_keeps_what_retains_most(uint64_t seed)
{
    enum { EARLY = 4, ADDED = 8 };
    struct laws *w = begin(seed, layout_for(seed), (struct kv_schedule){.keep[KV_SNAPSHOT_HOURLY] = 24});
    const uint64_t start = w->view.leader->clock.value;
    for (unsigned i = 0; i < EARLY; i++) REQUIRE(w, replace_file(w, i) == 0);
    story_write(w, ADDED * FILE_BYTES);
    set_clocks(w, start + HOUR_S);
    const uint32_t whole = w->model->store->fs.newest.id;
    for (unsigned i = 0; i < EARLY + ADDED; i++) REQUIRE(w, replace_file(w, FILES + i) == 0);
    story_write(w, FILE_BYTES);
    set_clocks(w, start + 2 * HOUR_S);
    overwrite_until_refused(w, EARLY);
    REQUIRE(w, whole > 1 && exists(w, whole) && !exists(w, 1) && advises_deletion(w));
    follow_advice(w);
    story_write(w, 4 * FILE_BYTES);
    story_end(w);
}

static void standby_costs_no_day_of_history(uint64_t seed)
{
    struct laws *w = begin(seed, layout_for(seed), SCHEDULE_OF_INIT);
    laws_add_standby(w);
    for (unsigned i = 0; i < 3; i++) laws_feed_standby(w);
    REQUIRE(w, !advises_deletion(w) && w->view.leader->standbys.n == 1);
    overwrite_until_refused(w, 0);
    REQUIRE(w, exists(w, 1));
    follow_advice(w);
    story_write(w, 4 * FILE_BYTES);
    laws_free(w);
}

static void refused_reservation_shows_in_health(uint64_t seed)
{
    struct laws *w = begin(seed, layout_for(seed), SCHEDULE_OF_INIT);
    REQUIRE(w,
            !laws_call(w, (struct kv_op){KV_MKNOD, .ino = FS_ROOT_INO, .name = slice_str("image"), .mode = S_IFREG}));
    struct fs_attr image;
    laws_follow_files(w);
    REQUIRE(w, fs_lookup(&w->model->store->fs, FS_ROOT_INO, slice_str("image"), &image) == 0);
    for (unsigned i = 0; i < FILES; i++) story_delete(w, i);
    laws_sleep(w, LAWS_NOTICE_MS);
    const struct kv_op reserve = {KV_FALLOCATE, .ino = image.ino, .len = df(w) - 4 * LAWS_SEGMENT};
    REQUIRE(w, !advises_deletion(w) && laws_call(w, reserve) == -ENOSPC);
    story_write(w, FILE_BYTES);
    laws_sleep(w, LAWS_NOTICE_MS);
    follow_advice(w);
    REQUIRE(w, laws_call(w, reserve) == 0);
    laws_sleep(w, 2000);
    REQUIRE(w, !advises_deletion(w));
    laws_free(w);
}

const struct story history_stories[] = {
    {STORY(overwriting_keeps_a_day_of_history)},
    {STORY(restart_hides_no_day_of_history)},
    {STORY(history_yields_as_it_ages)},
    {STORY(standby_costs_no_day_of_history)},
    {STORY(refused_reservation_shows_in_health)},
    {STORY(first_day_keeps_what_retains_most)},
    {0},
};
