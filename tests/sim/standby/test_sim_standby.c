/* Two clusters and the service between them. pair_attempt() checks that every published snapshot equals its origin. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include <cmocka.h>

#include "fs/accounts/quota.h"
#include "fs/snapshots/of_volume.h"
#include "fs/data/parity_mark.h"
#include "fs/snapshots/omitted.h"
#include "fs/accounts/volume_settings.h"
#include "kv/proto/quota.h"
#include "kv/proto/unscheduled.h"
#include "kv/proto/volume_snapshots.h"
#include "kv/server/data/defrag.h"
#include "kv/server/server.h"
#include "kv/store/cluster/eras.h"
#include "kv/store/snapshots/volume_schedule.h"
#include "kv/store/standbys/site.h"
#include "sim/codec.h"
#include "sim/scene.h"
#include "tests/sim/standby/pair.h"
#include "tests/sim/standby/tree.h"
#include "sim/check/check_log.h"

#define MIB64 ((uint64_t)MIB)

/* ---- random runs ---- */

enum { SEEDS = 20, ROUNDS = 12 };
/* These need the swarm's own clients. */
#define CLIENT_FAULTS (SIM_FAULT(CLIENT) | SIM_FAULT(CLIENT_CUT) | SIM_FAULT(STOP))

static struct {
    uint64_t copies, service_crashes, server_crashes, comparisons, switches, rewinds, older_starts, drills;
    uint64_t volume_snapshots;
} seen;

static void promote(struct pair *p, bool force)
{
    int err = QE_SESSION;
    while (err == QE_SESSION) err = standby_promote(&p->standby->user, force);
    assert_true(err == 0 || err == -EALREADY);
}

static void demote(struct pair *p)
{
    const struct kv_op op = {.code = KV_STANDBY_DEMOTE, .name = slice_of(p->link.settings.machine, IDENTITY_ID_BYTES)};
    assert_int_equal(place_ask(p->source, op), 0);
}

static uint64_t digest_now(struct place *place)
{
    place_snapshot(place);
    return place_digest(place, place_status(place).newest.id);
}

/* Defragmentation fills small holes, which changes the blocks of a file. Returns the previous setting. */
static enum kv_defrag set_defrag(struct place *place, enum kv_defrag defrag)
{
    struct sim_cluster *c = place->cluster;
    enum kv_defrag before = c->opt.defrag;
    c->opt.defrag = defrag;
    for (unsigned i = 0; i < c->opt.n; i++)
        if (c->servers[i].kv) c->servers[i].kv->config.defrag = defrag;
    for (unsigned i = 0; defrag == KV_DEFRAG_OFF && i < c->opt.n; i++)
        while (c->servers[i].kv && kv__defrag_is_rewriting(c->servers[i].kv))
            standby_sleep(&place->user, 10 * NS_PER_MS);
    return before;
}

/* The old source keeps everything in a snapshot, and after a planned switch the new one has it too. */
static void switch_sites(struct pair *p, bool planned)
{
    enum kv_defrag defrag[2];
    for (unsigned i = 0; i < 2; i++) defrag[i] = set_defrag(&p->places[i], KV_DEFRAG_OFF);
    uint64_t last_state = digest_now(p->source);
    if (planned) {
        demote(p);
        pair_sync(p);
    }
    seen.rewinds += place_status(p->standby).state.phase != KV_STANDBY_IDLE;
    promote(p, !planned);
    uint64_t last_copy = place_digest(p->standby, place_status(p->standby).state.base.id);
    assert_int_equal(digest_now(p->standby), planned ? last_state : last_copy);
    pair_reverse(p);
    uint32_t saved = place_status(p->standby).state.base.id;
    pair_sync(p);
    assert_int_equal(place_digest(p->standby, saved), last_state);
    for (unsigned i = 0; i < 2; i++) set_defrag(&p->places[i], defrag[i]);
    seen.switches++;
}

static void drill(struct pair *p)
{
    promote(p, true);
    place_mutate(p->standby, &p->rng, prng_below(&p->rng, 40));
    pair_again(p);
    place_snapshot(p->source);
    pair_sync(p);
    seen.drills++;
}

/* A volume's snapshot stays as it is, also while its site is a standby and imports the changes of the other. */
static struct taken {
    struct place *place;
    uint32_t id;
    uint64_t digest;
} taken[ROUNDS];

static struct taken snapshot_fullest_volume(struct place *place)
{
    struct fs_volume fullest = {0};
    struct fs_snapshot made;
    uint64_t id = 0;
    for (struct fs_volume v = {0}; fs_volume_next(place_fs(place), v.id, &v);)
        if (!v.no_snapshots && v.used.files > fullest.used.files) fullest = v;
    if (!fullest.id || standby_ask(&place->user, &(struct kv_op){.code = KV_VSNAP_TAKE, .ino = fullest.id}, &id, NULL))
        return (struct taken){0};
    const uint64_t digest = place_digest(place, (uint32_t)id);
    assert_true(fs_snapshot_get(place_fs(place), id, &made) && made.volume == fullest.id);
    seen.volume_snapshots++;
    return (struct taken){place, (uint32_t)id, digest};
}

static void run_round(struct pair *p, unsigned round)
{
    place_mutate(p->source, &p->rng, prng_below(&p->rng, 80));
    place_snapshot(p->source);
    place_mutate(p->source, &p->rng, prng_below(&p->rng, 10));
    taken[round] = snapshot_fullest_volume(p->source);
    p->link.settings.rate = prng_chance(&p->rng, 50) ? 64 * KIB : 0; /* It makes the batches small. */
    do pair_attempt(p, prng_between(&p->rng, 1, 25));
    while (prng_chance(&p->rng, 50));
    const struct kv_site_state state = place_status(p->standby).state;
    seen.comparisons += state.phase == KV_STANDBY_COMPARING;
    if (prng_chance(&p->rng, 15)) place_delete_snapshot(p->source, state.progress.origin.id);
    if (prng_chance(&p->rng, 15)) place_delete_snapshot(p->source, state.progress.target.id);
    seen.older_starts += state.start != 0;
    if (prng_chance(&p->rng, 20)) place_destroy_snapshot(p->source, state.progress.origin.id);
    if (prng_chance(&p->rng, 15)) place_destroy_snapshot(p->source, state.progress.target.id);
    for (uint32_t id = prng_chance(&p->rng, 15) ? state.progress.origin.id : 0; id; id--)
        place_destroy_snapshot(p->source, id);
    if (state.base.id && prng_chance(&p->rng, 8)) drill(p);
    if (state.base.id && prng_chance(&p->rng, 15)) switch_sites(p, prng_chance(&p->rng, 30));
    standby_sleep(&p->source->user, prng_below(&p->rng, NS_PER_S));
}

static void count_difference(void *count, struct slice path, bool unreadable) { ++*(unsigned *)count; }

static unsigned differences(struct pair *p)
{
    unsigned count = 0;
    assert_int_equal(standby_verify(&p->link, count_difference, &count), 0);
    return count;
}

static void run_with_faults(uint64_t seed)
{
    struct sim_swarm swarms[2];
    struct sim_nemesis *nemeses[2];
    struct pair p;
    for (unsigned i = 0; i < 2; i++)
        sim_swarm_draw(4 * seed + i, NULL, 0, &swarms[i]); /* With these seeds, only the policy assigns bands. */
    pair_start(&p, &swarms[0].cluster, &swarms[1].cluster);
    for (unsigned i = 0; i < 2; i++) {
        const struct kv_copies *drawn = &swarms[i].cluster.placement;
        if (drawn->copies) assert_int_equal(place_ask(&p.places[i], kv_op_copies_set(drawn, KV_COPIES_SET_ALL)), 0);
    }
    for (unsigned i = 0; i < 2; i++)
        nemeses[i] = sim_nemesis_new(p.places[i].cluster, NULL, swarms[i].faults & ~CLIENT_FAULTS,
                                     max_u64(swarms[i].pause_ms, 1000));
    for (unsigned round = 0; round < ROUNDS; round++) run_round(&p, round);
    for (unsigned i = 0; i < 2; i++) sim_nemesis_stop(nemeses[i]);
    place_snapshot(p.source);
    pair_sync(&p);
    assert_int_equal(differences(&p), 0);
    for (const struct taken *t = taken; t < taken + ROUNDS; t++)
        if (t->place) assert_int_equal(place_digest(t->place, t->id), t->digest);
    for (unsigned i = 0; i < 2; i++) {
        tree_check(place_fs(&p.places[i]));
        seen.server_crashes += p.places[i].cluster->crashes;
        sim_nemesis_free(nemeses[i]);
    }
    seen.copies += p.copies;
    seen.service_crashes += p.crashes;
    pair_stop(&p);
}

static void test_faults(void **state)
{
    sim_seeds(1, SEEDS, run_with_faults);
    if (sim_seed_count(SEEDS) < SEEDS) return;
    assert_true(seen.copies && seen.service_crashes && seen.server_crashes);
    assert_true(seen.comparisons && seen.switches && seen.rewinds && seen.older_starts && seen.drills);
    assert_true(seen.volume_snapshots);
}

/* ---- stories ---- */

static void start_lone_nodes(struct pair *p, uint64_t source_capacity, uint64_t standby_capacity)
{
    struct sim_options options[2] = {scene_options(1, "source"), scene_options(2, "standby")};
    for (unsigned i = 0; i < 2; i++) {
        options[i].n = 1;
        options[i].node.log.segment_bytes = 2 * MIB64;
        options[i].disk.capacity = i ? standby_capacity : source_capacity;
    }
    pair_start(p, &options[0], &options[1]);
}

static int put(struct place *place, const char *key, const char *value)
{
    return place_ask(place, (struct kv_op){.code = KV_PUT, .name = slice_str(key), .data = slice_str(value)});
}

static uint64_t inode_of(struct place *place, const char *key)
{
    struct fs_attr attr;
    assert_int_equal(fs_walk(place_fs(place), slice_str(key), &attr), 0);
    return attr.ino;
}

static int try_to_write(struct pair *p, const char *key, unsigned mebibytes)
{
    static uint64_t words[MIB64 / sizeof(uint64_t)];
    for (unsigned i = 0; i < mebibytes; i++) {
        words[0] = prng_u64(&p->rng);
        const struct kv_op op = {
            .code = i ? KV_APPEND : KV_PUT, .name = slice_str(key), .data = slice_of(words, sizeof words)};
        int err = place_ask(p->source, op);
        if (err) return err;
    }
    return 0;
}

static void write_file(struct pair *p, const char *key, unsigned mebibytes)
{
    assert_int_equal(try_to_write(p, key, mebibytes), 0);
}

/* Returns the bytes of file data that a new snapshot costs. */
static uint64_t copy_now(struct pair *p)
{
    uint64_t before = p->link.fetched_bytes;
    place_snapshot(p->source);
    pair_sync(p);
    return p->link.fetched_bytes - before;
}

static void schedule(struct place *place, struct kv_schedule wanted)
{
    struct buf encoded = {0};
    kv_schedule_encode(&wanted, &encoded);
    assert_int_equal(place_ask(place, (struct kv_op){.code = KV_SNAPSHOT_SCHEDULE, .data = buf_slice(&encoded)}), 0);
    buf_free(&encoded);
}

static bool has_snapshot(struct place *place, uint32_t id)
{
    return fs_snapshot_get(place_fs(place), id, &(struct fs_snapshot){0});
}

static void test_a_crash_repeats_little(void **state)
{
    enum { SIZE = 48 };
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    write_file(&p, "large", SIZE);
    place_snapshot(p.source);
    for (int result; (result = pair_attempt(&p, 20)) < 0;) {
        assert_int_equal(result, -EINTR);
        standby_sleep(&p.standby->user, NS_PER_S); /* The last imports of the crashed service take effect. */
        const struct kv_site_state now = place_status(p.standby).state;
        assert_true(now.base.id || p.link.fetched_bytes <= now.imported + 16 * MIB64);
        p.link.fetched_bytes = now.imported;
        assert_true(p.crashes < SIZE);
    }
    assert_true(p.crashes >= 2);
    assert_int_equal(p.copies, 1);
    pair_stop(&p);
}

static void test_a_lost_base_costs_no_full_copy(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    write_file(&p, "large", 12);
    put(p.source, "deleted/file", "x");
    copy_now(&p);
    place_destroy_snapshot(p.source, p.checked.id);
    assert_int_equal(standby_verify(&p.link, count_difference, NULL), -ESTALE);
    place_ask(p.source, (struct kv_op){.code = KV_DELETE, .name = slice_str("deleted/file")});
    place_ask(p.source,
              (struct kv_op){
                  .code = KV_WRITE, .ino = inode_of(p.source, "large"), .off = 5 * MIB64, .data = slice_str("xy")});
    assert_int_equal(copy_now(&p), MIB64);
    pair_stop(&p);
}

static int send_in_turn(struct pair *p, struct kv_op op)
{
    op.off = place_status(p->standby).state.step;
    return place_ask(p->standby, op);
}

/* Publishes the origin again, with wrong bytes in one file. */
static void falsify(struct pair *p, const char *key)
{
    struct buf origin = {0}, end = {0}, record = {0};
    kv_snapshot_ref_encode(p->checked, &origin);
    fs_position_encode(&FS_POSITION_END, &end);
    fs_record_encode(
        &(struct fs_record){.kind = FS_RECORD_DATA, .ino = inode_of(p->source, key), .off = MIB64, .len = 3}, &record);
    const struct kv_op import = {
        .code = KV_STANDBY_IMPORT, .name = buf_slice(&end), .name2 = buf_slice(&record), .data = slice_str("bad")};
    const struct kv_op publish = {.code = KV_STANDBY_STEP, .mode = KV_STEP_PUBLISH, .data = buf_slice(&origin)};
    assert_int_equal(
        send_in_turn(p, (struct kv_op){.code = KV_STANDBY_STEP, .mode = KV_STEP_COPY, .data = buf_slice(&origin)}), 0);
    assert_int_equal(send_in_turn(p, publish), -EINVAL);
    assert_int_equal(place_ask(p->standby, (struct kv_op){.code = KV_SNAPSHOT_CREATE}), QE_STANDBY);
    assert_int_equal(place_ask(p->standby, import), QE_MISMATCH);
    assert_int_equal(send_in_turn(p, import), 0);
    assert_int_equal(send_in_turn(p, publish), 0);
    buf_free(&origin);
    buf_free(&end);
    buf_free(&record);
}

static void test_repair_fixes_wrong_contents(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    write_file(&p, "large", 6);
    copy_now(&p);
    falsify(&p, "large");
    assert_int_equal(differences(&p), 1);
    place_ask(p.standby, (struct kv_op){.code = KV_STANDBY_NOTE, .flags = KV_STANDBY_REPAIR});
    assert_int_equal(copy_now(&p), MIB64);
    assert_int_equal(differences(&p), 0);
    pair_stop(&p);
}

static void test_a_standby_does_not_go_back(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    copy_now(&p);
    put(p.source, "recent", "x");
    copy_now(&p);
    place_destroy_snapshot(p.source, p.checked.id);
    assert_int_equal(pair_attempt(&p, UINT64_MAX), 0);
    place_snapshot(p.source);
    assert_int_equal(pair_attempt(&p, UINT64_MAX), 1);
    pair_stop(&p);
}

static void test_a_full_standby_keeps_its_history(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 0, 96 * MIB64);
    schedule(p.standby, (struct kv_schedule){.keep[KV_SNAPSHOT_DAILY] = 7});
    write_file(&p, "file", 20);
    copy_now(&p);
    uint64_t good = place_digest(p.standby, 1);
    put(p.source, "file", "overwritten");
    copy_now(&p);
    write_file(&p, "flood", 80);
    place_snapshot(p.source);
    for (unsigned i = 0; i < 5; i++) {
        assert_int_equal(pair_attempt(&p, UINT64_MAX), -ENOSPC);
        standby_record_error(&p.link, p.link.standby);
        standby_sleep(&p.source->user, 5 * NS_PER_S);
    }
    assert_non_null(strstr(p.link.error, "is full"));
    put(p.source, "flood", "small again");
    copy_now(&p);
    assert_int_equal(place_digest(p.standby, 1), good);
    pair_stop(&p);
}

/* The standby's leader refuses the import, so it does not matter which side runs the service. */
static void test_imports_obey_the_memory_budget(void **state)
{
    struct pair p;
    char key[FS_NAME_MAX];
    start_lone_nodes(&p, 0, 0);
    struct sim_server *server = &p.standby->cluster->servers[0];
    server->memory_limit = 2 * MIB64;
    put(p.source, "file", "good");
    copy_now(&p);
    uint64_t good = place_digest(p.standby, 1);
    for (unsigned i = 0; i < 5000; i++) {
        snprintf(key, sizeof key, "flood/%0240u", i);
        put(p.source, key, "x");
    }
    place_snapshot(p.source);
    assert_int_equal(pair_attempt(&p, UINT64_MAX), -ENOSPC);
    assert_in_range(omap_bytes(kv_server_map(server->kv)), MIB64 / 2, server->memory_limit);
    server->memory_limit = 64 * MIB64;
    standby_sleep(&p.standby->user, 2 * NS_PER_S);
    copy_now(&p);
    assert_int_equal(place_digest(p.standby, 1), good);
    pair_stop(&p);
}

static void test_a_flood_of_snapshots_displaces_no_history(void **state)
{
    enum { FLOOD = 60, DAY_S = 86400 };
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    schedule(p.standby, (struct kv_schedule){.keep[KV_SNAPSHOT_DAILY] = 2});
    copy_now(&p);
    put(p.source, "file", "good");
    copy_now(&p);
    uint32_t good = place_status(p.standby).state.base.id;
    for (int64_t day = 1; day <= FLOOD; day++) {
        sim_wall_offset(p.source->cluster->world, 0, day * DAY_S * (int64_t)NS_PER_S);
        copy_now(&p);
    }
    assert_true(has_snapshot(p.standby, 1) && has_snapshot(p.standby, good));
    assert_true(fs_snapshot_totals(place_fs(p.standby)).count < FLOOD);
    sim_wall_offset(p.standby->cluster->world, 0, DAY_S * (int64_t)NS_PER_S);
    copy_now(&p);
    assert_true(has_snapshot(p.standby, 1) && !has_snapshot(p.standby, good));
    pair_stop(&p);
}

static void when_full(struct place *place, enum kv_when_full action)
{
    assert_int_equal(place_ask(place, (struct kv_op){.code = KV_WHEN_FULL_SET, .mode = action}), 0);
}

static void test_any_cluster_can_keep_its_snapshots(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 128 * MIB64, 0);
    write_file(&p, "file", 64);
    when_full(p.source, KV_WHEN_FULL_KEEP);
    schedule(p.source, (struct kv_schedule){.keep[KV_SNAPSHOT_WEEKLY] = 4});
    standby_sleep(&p.source->user, 3 * NS_PER_S);
    assert_int_equal(try_to_write(&p, "file", 64), -ENOSPC);
    assert_true(has_snapshot(p.source, 1));
    when_full(p.source, KV_WHEN_FULL_DELETE);
    write_file(&p, "file", 64);
    assert_false(has_snapshot(p.source, 1));
    pair_stop(&p);
}

static void fill_beside_an_absent_standby(enum kv_when_full action)
{
    struct pair p;
    start_lone_nodes(&p, 128 * MIB64, 0);
    write_file(&p, "file", 64);
    when_full(p.source, action);
    schedule(p.source, (struct kv_schedule){.every_s = 60, .keep[KV_SNAPSHOT_EVERY] = 1});
    pair_sync(&p);
    put(p.source, "file", "");
    standby_sleep(&p.source->user, 150 * NS_PER_S);
    assert_true(has_snapshot(p.source, p.checked.id));
    write_file(&p, "file", 64);
    assert_false(has_snapshot(p.source, p.checked.id));
    copy_now(&p);
    pair_stop(&p);
}

static void test_an_absent_standby_cannot_fill_the_source(void **state)
{
    fill_beside_an_absent_standby(KV_WHEN_FULL_KEEP);
    fill_beside_an_absent_standby(KV_WHEN_FULL_KEEP_DAY);
}

static void test_failback_fetches_only_the_difference(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    assert_int_equal(standby_promote(&p.standby->user, true), -ENODATA);
    write_file(&p, "large", 4);
    copy_now(&p);
    put(p.source, "large", "unsent");
    put(p.source, "unsent", "x");
    const struct kv_op old_write = {.code = KV_WRITE, .ino = inode_of(p.source, "unsent"), .data = slice_str("late")};
    assert_int_equal(put(p.standby, "new", "four"), -EROFS);
    assert_int_equal(standby_promote(&p.standby->user, false), -EPERM);
    promote(&p, true);
    assert_int_equal(put(p.standby, "new", "four"), 0);
    pair_reverse(&p);
    assert_int_equal(copy_now(&p), strlen("four"));
    assert_int_equal(place_ask(p.standby, old_write), -EROFS);
    switch_sites(&p, true);
    assert_int_equal(place_ask(p.source, old_write), -ENOENT);
    pair_stop(&p);
}

static const struct kv__store *store_of(struct place *place)
{
    return container_of(place_fs(place), struct kv__store, fs);
}

static bool has_stopped_mounts(struct place *place) { return kv__era_current(store_of(place)).oldest != 0; }

static void remove_file(struct place *place, const char *key)
{
    assert_int_equal(place_ask(place, (struct kv_op){.code = KV_DELETE, .name = slice_str(key)}), 0);
}

static void overwrite(struct pair *p, const char *key, uint64_t off)
{
    const struct kv_op op = {.code = KV_WRITE, .ino = inode_of(p->source, key), .off = off, .data = slice_str("xy")};
    assert_int_equal(place_ask(p->source, op), 0);
}

static void test_failback_without_a_common_snapshot_stops_no_mounts(void **state)
{
    for (unsigned removed = 0; removed < 2; removed++) {
        struct pair p;
        start_lone_nodes(&p, 0, 0);
        const struct kv_op removal = {.code = KV_STANDBY_REMOVE,
                                      .name = slice_of(p.link.settings.machine, IDENTITY_ID_BYTES)};
        write_file(&p, "large", 4);
        put(p.source, "empty", "");
        copy_now(&p);
        place_destroy_snapshot(p.source, p.checked.id);
        remove_file(p.source, "empty");
        if (removed) assert_int_equal(place_ask(p.source, removal), 0);
        promote(&p, true);
        int64_t promoted_at = store_of(p.standby)->wall;
        standby_sleep(&p.source->user, 10 * NS_PER_S);
        pair_reverse(&p);
        assert_int_equal(standby_announce(&p.link), 0);
        assert_true(place_status(p.standby).state.progress.as_of <= promoted_at);
        assert_int_equal(copy_now(&p), 0);
        assert_false(has_stopped_mounts(p.standby));
        pair_stop(&p);
    }
}

/* A comparison would fetch a whole mebibyte for the two bytes of overwrite(). */
static void test_drills_cost_only_the_change(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    write_file(&p, "large", 2);
    copy_now(&p);
    for (unsigned i = 0; i < 4; i++) {
        promote(&p, true);
        put(p.standby, "large", "trial");
        put(p.standby, "trial", "trial");
        assert_in_range(inode_of(p.standby, "trial"), UINT64_C(1) << 32, UINT64_C(1) << 33);
        place_delete_snapshot(p.source, p.checked.id);
        pair_again(&p);
        assert_int_equal(standby_announce(&p.link), 0);
        overwrite(&p, "large", (uint64_t)i * KIB);
        put(p.source, (char[]){(char)('a' + i), 0}, "");
        assert_int_equal(copy_now(&p), 2);
    }
    assert_false(has_stopped_mounts(p.standby));
    pair_stop(&p);
}

static void test_a_copy_replaces_no_file_of_a_volume_without_snapshots(void **state)
{
    struct pair p;
    struct fs_volume volume;
    start_lone_nodes(&p, 0, 0);
    const struct kv_op create = {.code = KV_VOLUME_CREATE, .ino = FS_ROOT_INO, .name = slice_str("v")};
    assert_int_equal(place_ask(p.source, create), 0);
    copy_now(&p);
    /* A failback under 0.6.0 could leave the sites with different settings. */
    assert_true(fs_volume_get(place_fs(p.standby), inode_of(p.standby, "v"), &volume));
    volume.no_snapshots = true;
    sim_checks_bypass_log(p.standby->cluster->checks);
    fs__volume_put(place_fs(p.standby)->map, &volume);
    promote(&p, true);
    assert_int_equal(put(p.standby, "v/own", "the only copy"), 0);
    pair_again(&p);
    assert_int_equal(put(p.source, "v/new", "text"), 0);
    place_snapshot(p.source);
    assert_int_equal(pair_attempt(&p, UINT64_MAX), QE_SESSION); /* The promotion has ended the service's session. */
    assert_int_equal(pair_attempt(&p, UINT64_MAX), -ENOTEMPTY);
    assert_non_null(strstr(p.link.error, "standby promote --force"));
    promote(&p, true);
    remove_file(p.standby, "v/own");
    pair_again(&p);
    assert_int_equal(copy_now(&p), strlen("text"));
    pair_stop(&p);
}

static void test_a_deleted_base_is_hidden_until_it_is_replaced_or_space_is_short(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 128 * MIB64, 0);
    when_full(p.source, KV_WHEN_FULL_KEEP);
    write_file(&p, "file", 64);
    copy_now(&p);
    place_delete_snapshot(p.source, 1);
    assert_int_equal(place_ask(p.source, (struct kv_op){.code = KV_GETATTR, .ino = FS_ROOT_INO | fs_snapshot_tag(1)}),
                     -ESTALE);
    overwrite(&p, "file", 0);
    assert_int_equal(copy_now(&p), 2);
    assert_false(has_snapshot(p.source, 1));
    place_delete_snapshot(p.source, 2);
    assert_true(has_snapshot(p.source, 2));
    write_file(&p, "file", 64);
    assert_false(has_snapshot(p.source, 2));
    pair_stop(&p);
}

static void test_an_older_common_snapshot_does_not_take_the_standby_back(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    write_file(&p, "large", 2);
    copy_now(&p);
    put(p.source, "recent", "x");
    copy_now(&p);
    place_destroy_snapshot(p.source, p.checked.id);
    overwrite(&p, "large", 0);
    assert_int_equal(copy_now(&p), 3);
    uint64_t latest = place_digest(p.source, p.checked.id);
    place_destroy_snapshot(p.source, p.checked.id);
    place_snapshot(p.source);
    for (uint64_t nth = 1; !place_status(p.standby).state.start; nth++) assert_int_equal(pair_attempt(&p, nth), -EINTR);
    promote(&p, true);
    assert_int_equal(digest_now(p.standby), latest);
    pair_stop(&p);
}

static void share_data(struct pair *p, uint64_t from, const char *key, uint64_t bytes)
{
    put(p->source, key, "");
    assert_int_equal(
        place_ask(p->source,
                  (struct kv_op){.code = KV_COPY_RANGE, .ino = from, .ino2 = inode_of(p->source, key), .len = bytes}),
        0);
}

/* The snapshot that the standby has copied is gone, but the schedule has taken another one with it. */
static void test_undeleted_data_is_neither_sent_nor_stored_again(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    write_file(&p, "photos", 4);
    uint64_t ino = inode_of(p.source, "photos");
    schedule(p.source, (struct kv_schedule){.keep = {[KV_SNAPSHOT_DAILY] = 9, [KV_SNAPSHOT_WEEKLY] = 9}});
    pair_sync(&p);
    assert_int_equal(p.checked.id, 2);
    remove_file(p.source, "photos");
    copy_now(&p);
    place_destroy_snapshot(p.source, 2);
    share_data(&p, ino | fs_snapshot_tag(1), "photos", 4 * MIB64);
    assert_int_equal(copy_now(&p), 0);
    assert_int_equal(fs_snapshot_totals(place_fs(p.standby)).retained, 0);
    pair_stop(&p);
}

static bool shows(struct place *place, uint32_t snapshot, uint64_t ino)
{
    assert_true(has_snapshot(place, snapshot));
    return place_ask(place, (struct kv_op){.code = KV_GETATTR, .ino = ino | fs_snapshot_tag(snapshot)}) == 0;
}

static void test_a_standby_gets_the_volumes_that_the_schedule_omits(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    const struct kv_op create = {
        .code = KV_VOLUME_CREATE_WITH, .ino = FS_ROOT_INO, .name = slice_str("db"), .flags = KV_UNSCHEDULED};
    assert_int_equal(place_ask(p.source, create), 0);
    write_file(&p, "db/table", 1);
    const uint64_t volume = inode_of(p.source, "db"), table = inode_of(p.source, "db/table");
    schedule(p.standby, (struct kv_schedule){.keep[KV_SNAPSHOT_DAILY] = 9});
    schedule(p.source, (struct kv_schedule){.every_s = 60, .keep[KV_SNAPSHOT_EVERY] = 9});
    for (unsigned round = 0; round < 3; round++) {
        uint8_t page[4 * KIB];
        memset(page, (int)round, sizeof page);
        const struct kv_op write = {.code = KV_WRITE, .ino = table, .data = slice_of(page, sizeof page)};
        assert_int_equal(place_ask(p.source, write), 0);
        standby_sleep(&p.source->user, 61 * NS_PER_S);
        const uint64_t fetched = p.link.fetched_bytes;
        pair_sync(&p);
        assert_true(shows(p.standby, place_status(p.standby).state.base.id, table));
        assert_int_equal(p.link.fetched_bytes - fetched, round ? sizeof page : MIB64);
        standby_sleep(&p.source->user, NS_PER_S); /* for the sweep */
        assert_int_equal(fs_snapshot_totals(place_fs(p.source)).retained, 0);
    }
    assert_false(shows(p.source, 1, table));
    assert_true(shows(p.standby, 1, table));
    assert_int_equal(differences(&p), 0);

    /* Neither site may take a snapshot that lacks the volume for a common base. */
    place_destroy_snapshot(p.source, place_status(p.standby).state.progress.origin.id);
    pair_sync(&p);
    assert_true(shows(p.standby, place_status(p.standby).state.base.id, table));
    const struct kv_snapshot_ref copied = p.checked;
    for (struct fs_snapshot s = {0}; fs_snapshot_next(place_fs(p.source), s.id, &s) && s.id < copied.id;)
        assert_int_equal(kv__origin_of(p.source->cluster->servers[0].kv->store, kv__snapshot_ref(&s)).original.id,
                         s.id);

    assert_true(fs_volume_is_unscheduled(place_fs(p.standby), volume));
    assert_int_equal(place_ask(p.source, (struct kv_op){.code = KV_QUOTA_SET, .ino = volume, .mode = KV_UNSCHEDULED}),
                     0);
    copy_now(&p);
    assert_false(fs_volume_is_unscheduled(place_fs(p.standby), volume));
    pair_stop(&p);
}

static uint32_t options_at(struct place *place, uint64_t id)
{
    struct fs_volume volume;
    assert_true(fs_volume_get(place_fs(place), id, &volume));
    return fs_volume_options(&volume);
}

static void test_a_standby_gets_the_options_of_volumes(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    const uint32_t options = FS_VOLUME_EXCLUSIVE | FS_VOLUME_PARITY | FS_VOLUME_UNFINISHED;
    const struct kv_op create = {
        .code = KV_VOLUME_CREATE_WITH, .ino = FS_ROOT_INO, .name = slice_str("db"), .flags = options};
    assert_int_equal(place_ask(p.source, create), 0);
    write_file(&p, "db/table", 1);
    const uint64_t volume = inode_of(p.source, "db");
    copy_now(&p);
    assert_int_equal(options_at(p.standby, volume), options);
    assert_int_equal(place_ask(p.source, (struct kv_op){.code = KV_VOLUME_EXCLUSIVE, .ino = volume}), 0);
    copy_now(&p);
    assert_int_equal(options_at(p.standby, volume), FS_VOLUME_PARITY | FS_VOLUME_UNFINISHED);
    assert_int_equal(differences(&p), 0);
    pair_stop(&p);
}

static uint32_t take_of_volume(struct place *place, uint64_t volume)
{
    assert_int_equal(place_ask(place, (struct kv_op){.code = KV_VSNAP_TAKE, .ino = volume}), 0);
    return place_fs(place)->last.id;
}

static void schedule_volume(struct place *place, uint64_t volume, uint32_t weekly)
{
    struct buf data = {0};
    kv_schedule_encode(&(struct kv_schedule){.keep[KV_SNAPSHOT_WEEKLY] = weekly}, &data);
    assert_int_equal(
        place_ask(place, (struct kv_op){.code = KV_VSNAP_SCHEDULE, .ino = volume, .data = buf_slice(&data)}), 0);
    buf_free(&data);
}

static uint32_t weekly_of(struct place *place, uint64_t volume)
{
    return kv__volume_schedule_load(place_fs(place)->map, volume).schedule.keep[KV_SNAPSHOT_WEEKLY];
}

static void test_a_standby_gets_the_schedule_of_a_volume_but_not_its_snapshots(void **state)
{
    struct pair p;
    struct buf positions = {0};
    fs_position_encode(&(struct fs_position){0}, &positions);
    fs_position_encode(&FS_POSITION_END, &positions);
    start_lone_nodes(&p, 0, 0);
    assert_int_equal(
        place_ask(p.source, kv_op_volume_create(FS_ROOT_INO, slice_str("db"), &(struct fs_volume){0}, 0, 0)), 0);
    put(p.source, "db/table", "rows");
    put(p.source, "film", "frames");
    const uint64_t db = inode_of(p.source, "db"), table = inode_of(p.source, "db/table");
    place_snapshot(p.source);
    schedule_volume(p.source, db, 3);
    const uint32_t own = take_of_volume(p.source, db);
    pair_sync(&p);
    assert_true(shows(p.standby, place_status(p.standby).state.base.id, inode_of(p.source, "film")));
    take_of_volume(p.source, db);
    assert_int_equal(place_fs(p.source)->newest.id, place_status(p.standby).state.progress.origin.id);
    assert_int_equal(place_ask(p.source, (struct kv_op){.code = KV_DELTA, .off2 = own, .data = buf_slice(&positions)}),
                     -ESTALE);
    standby_sleep(&p.standby->user, 2 * NS_PER_S);
    assert_int_equal(weekly_of(p.standby, db), 3);
    assert_int_equal(place_fs(p.standby)->volume_snapshots, 1); /* from its own run of the schedule */

    switch_sites(&p, false);
    standby_sleep(&p.source->user, 2 * NS_PER_S);
    assert_int_equal(place_fs(p.source)->volume_snapshots, 1);
    schedule_volume(p.source, db, 0);
    remove_file(p.source, "db/table");
    copy_now(&p);
    assert_int_equal(weekly_of(p.standby, db), 3);
    assert_true(shows(p.standby, own, table));
    buf_free(&positions);
    pair_stop(&p);
}

static void keep_every(struct place *place, uint64_t volume, uint32_t every_s, uint32_t keep)
{
    struct buf data = {0};
    kv_schedule_encode(&(struct kv_schedule){.every_s = every_s, .keep[KV_SNAPSHOT_EVERY] = keep}, &data);
    assert_int_equal(
        place_ask(place, (struct kv_op){.code = KV_VSNAP_SCHEDULE, .ino = volume, .data = buf_slice(&data)}), 0);
    buf_free(&data);
}

static void test_a_source_cannot_shorten_the_history_of_a_volume(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    assert_int_equal(
        place_ask(p.source, kv_op_volume_create(FS_ROOT_INO, slice_str("db"), &(struct fs_volume){0}, 0, 0)), 0);
    put(p.source, "db/table", "rows");
    const uint64_t db = inode_of(p.source, "db"), table = inode_of(p.source, "db/table");
    keep_every(p.source, db, 60, 4);
    copy_now(&p);
    struct fs_snapshot first;
    assert_true(fs_volume_snapshot_next(place_fs(p.standby), db, 0, &first));

    /* The history does not age without copies. */
    standby_sleep(&p.standby->user, 300 * NS_PER_S);
    assert_int_equal(place_fs(p.standby)->volume_snapshots, 1);

    remove_file(p.source, "db/table");
    keep_every(p.source, db, 1, 1);
    for (unsigned copies = 0; copies < 6; copies++) {
        standby_sleep(&p.standby->user, 2 * NS_PER_S);
        copy_now(&p);
    }
    assert_true(shows(p.standby, first.id, table));

    /* A shorter schedule spares what a promotion has kept, and a standby's owner can end a schedule. */
    switch_sites(&p, false);
    keep_every(p.source, db, 1, 1);
    standby_sleep(&p.source->user, 5 * NS_PER_S);
    assert_true(shows(p.source, first.id, table));
    assert_true(place_fs(p.standby)->volume_snapshots > 0);
    keep_every(p.standby, db, 0, 0);
    pair_stop(&p);
}

static uint32_t copy_with_period(struct pair *p, uint64_t volume, uint32_t every_s, uint32_t keep)
{
    keep_every(p->source, volume, every_s, keep);
    standby_sleep(&p->standby->user, 2 * NS_PER_S);
    copy_now(p);
    return place_fs(p->standby)->volume_snapshots;
}

static void test_a_new_period_displaces_no_snapshot_early(void **state)
{
    struct pair p;
    struct fs_snapshot first;
    start_lone_nodes(&p, 0, 0);
    assert_int_equal(
        place_ask(p.source, kv_op_volume_create(FS_ROOT_INO, slice_str("db"), &(struct fs_volume){0}, 0, 0)), 0);
    put(p.source, "db/table", "rows");
    const uint64_t db = inode_of(p.source, "db"), table = inode_of(p.source, "db/table");
    copy_with_period(&p, db, 100, 2);
    assert_true(fs_volume_snapshot_next(place_fs(p.standby), db, 0, &first));
    remove_file(p.source, "db/table");
    standby_sleep(&p.standby->user, 300 * NS_PER_S); /* It does not age without copies. */
    for (uint32_t period = 1001; period < 1005; period++) copy_with_period(&p, db, period, 2);
    assert_true(shows(p.standby, first.id, table));

    /* A long period does not last, and a short one takes only the place of its own snapshots. */
    const uint32_t promised = place_fs(p.standby)->volume_snapshots;
    assert_true(promised > 3);
    for (unsigned copies = 0; copies < 4; copies++) copy_with_period(&p, db, 1, 2);
    assert_int_equal(place_fs(p.standby)->volume_snapshots, promised + 2);
    assert_true(shows(p.standby, first.id, table));
    standby_sleep(&p.standby->user, 200 * NS_PER_S);
    assert_int_equal(copy_with_period(&p, db, 1, 2), promised + 1);
    assert_false(fs_snapshot_get(place_fs(p.standby), first.id, &first));

    /* The limit stops new snapshots, and the standby's owner can end the promises. */
    for (uint32_t i = 0; i < KV_SNAPSHOTS_PER_VOLUME; i++) {
        copy_with_period(&p, db, 100000 + i, 2);
        copy_with_period(&p, db, 1, 2);
        if (place_fs(p.standby)->volume_snapshots == KV_SNAPSHOTS_PER_VOLUME) break;
    }
    for (uint32_t i = 0; i < 4; i++) assert_int_equal(copy_with_period(&p, db, 200000 + i, 2), KV_SNAPSHOTS_PER_VOLUME);
    keep_every(p.standby, db, 60, 2);
    assert_int_equal(place_fs(p.standby)->volume_snapshots, 2);
    pair_stop(&p);
}

static void test_a_standby_keeps_the_settings_of_a_deleted_volume(void **state)
{
    struct pair p;
    struct fs_volume_settings wanted, found;
    const struct fs_limits account = {.given = FS_LIMIT_EXEMPT | KV_UNSCHEDULED};
    start_lone_nodes(&p, 0, 0);
    assert_int_equal(
        place_ask(p.source, kv_op_volume_create(FS_ROOT_INO, slice_str("db"), &(struct fs_volume){0}, 0, 0)), 0);
    const uint64_t db = inode_of(p.source, "db");
    assert_int_equal(place_ask(p.source, kv_op_quota_set(db, 0, account)), 0);
    /* The mark keeps the schedule from taking a snapshot, which would prevent the deletion. */
    assert_int_equal(place_ask(p.source, (struct kv_op){.code = KV_VOLUME_MARK, .ino = db, .data = slice_str("-")}), 0);
    schedule_volume(p.source, db, 3);
    assert_true(fs_volume_settings_of(place_fs(p.source), db, &wanted));
    copy_now(&p);
    const uint64_t tag = fs_snapshot_tag(place_status(p.standby).state.base.id);
    assert_int_equal(
        place_ask(p.source, (struct kv_op){.code = KV_VOLUME_DELETE, .ino = FS_ROOT_INO, .name = slice_str("db")}), 0);
    copy_now(&p);
    assert_false(fs_volume_get(place_fs(p.standby), db, &found.volume));
    assert_true(fs_volume_settings_of(place_fs(p.standby), db | tag, &found));
    assert_true(found.unscheduled && found.account.given == FS_LIMIT_EXEMPT);
    assert_memory_equal(found.schedule, wanted.schedule, sizeof found.schedule);
    pair_stop(&p);
}

static void test_a_lone_standby_stores_file_data_once(void **state)
{
    enum { SIZE = 16 };
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    struct sim_disk *disk = p.standby->cluster->servers[0].disk;
    write_file(&p, "large", SIZE);
    sim_disk_take_peak(disk);
    uint64_t before = sim_disk_used(disk);
    assert_int_equal(copy_now(&p), SIZE * MIB64);
    assert_in_range(sim_disk_take_peak(disk) - before, SIZE * MIB64 / 2, SIZE * MIB64 * 7 / 4);
    pair_stop(&p);
}

static void test_a_witness_of_a_standby_needs_no_file_data(void **state)
{
    enum { FILES = 40, WITNESS = 3 };
    static uint8_t bytes[64 * KIB];
    const size_t sizes[] = {1, FS_INLINE_MAX, FS_INLINE_MAX + 1, sizeof bytes};
    struct sim_options source = scene_options(1, "source"), standby = scene_options(2, "standby");
    struct pair p;
    source.n = 1;
    standby.n = standby.witness = WITNESS;
    pair_start(&p, &source, &standby);
    standby_sleep(&p.source->user, 5 * NS_PER_S);
    for (unsigned i = 0; i < FILES; i++) {
        char key[sizeof "4294967295"];
        snprintf(key, sizeof key, "%u", i);
        memset(bytes, (int)i + 1, sizeof bytes);
        const struct kv_op op = {.code = KV_PUT, .name = slice_str(key), .data = slice_of(bytes, sizes[i % 4])};
        assert_int_equal(place_ask(p.source, op), 0);
    }
    copy_now(&p);
    const struct sim_server *servers = p.standby->cluster->servers;
    while (servers[0].kv->store->local.applied != servers[WITNESS - 1].kv->store->local.applied)
        standby_sleep(&p.source->user, 100 * NS_PER_MS);
    assert_true(p.standby->cluster->thin_entries > 0);
    assert_int_equal(omap_digest(servers[0].kv->store->map), omap_digest(servers[WITNESS - 1].kv->store->map));
    pair_stop(&p);
}

static void test_a_slow_transfer_switches_only_to_a_cheaper_target(void **state)
{
    for (unsigned cheaper = 0; cheaper < 2; cheaper++) {
        struct pair p;
        start_lone_nodes(&p, 0, 0);
        copy_now(&p);
        p.link.settings.rate = 128 * KIB;
        write_file(&p, "temporary", 8);
        place_snapshot(p.source);
        assert_int_equal(pair_attempt(&p, 40), -EINTR);
        write_file(&p, "temporary", cheaper ? 1 : 8);
        place_snapshot(p.source);
        assert_int_equal(pair_attempt(&p, UINT64_MAX), 1);
        assert_int_equal(p.checked.id, 2 + cheaper);
        assert_true(!cheaper || p.link.fetched_bytes < 4 * MIB64);
        pair_stop(&p);
    }
}

static void test_a_promotion_keeps_the_history_until_a_day_after_the_drill(void **state)
{
    const int64_t day = 86400 * (int64_t)NS_PER_S;
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    schedule(p.standby, (struct kv_schedule){.keep[KV_SNAPSHOT_HOURLY] = 1});
    copy_now(&p);
    copy_now(&p);
    sim_wall_offset(p.standby->cluster->world, 0, day);
    promote(&p, true);
    standby_sleep(&p.source->user, 3 * NS_PER_S);
    assert_int_equal(fs_snapshot_totals(place_fs(p.standby)).count, 4);
    pair_again(&p);
    copy_now(&p);
    assert_true(has_snapshot(p.standby, 1) && has_snapshot(p.standby, 2));
    sim_wall_offset(p.standby->cluster->world, 0, 3 * day);
    copy_now(&p);
    sim_wall_offset(p.standby->cluster->world, 0, 4 * day);
    copy_now(&p);
    assert_false(has_snapshot(p.standby, 1) || has_snapshot(p.standby, 2));
    pair_stop(&p);
}

static unsigned rows_after_pairing(struct pair *p, const uint8_t *machine, const uint8_t *key)
{
    struct kv_op op = {.code = KV_STANDBY_ADD,
                       .name = slice_of(machine, IDENTITY_ID_BYTES),
                       .name2 = slice_of(key, KV_SITE_KEY_BYTES)};
    unsigned rows = 0;
    assert_int_equal(place_ask(p->source, op), 0);
    op.code = KV_STANDBY_PAIR;
    assert_int_equal(place_ask(p->source, op), 0);
    for (struct kv_standby row = {0}; kv__standby_next(store_of(p->source), &row);) rows++;
    return rows;
}

static void test_only_a_new_token_with_the_site_key_replaces_a_row(void **state)
{
    const uint8_t second[IDENTITY_ID_BYTES] = {2}, third[IDENTITY_ID_BYTES] = {3}, other_key[KV_SITE_KEY_BYTES] = {9};
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    copy_now(&p);
    assert_int_equal(rows_after_pairing(&p, second, other_key), 2);
    assert_int_equal(rows_after_pairing(&p, second, p.link.random), 2);
    copy_now(&p);
    place_ask(p.source, (struct kv_op){.code = KV_STANDBY_REMOVE, .name = slice_of(second, sizeof second)});
    assert_int_equal(rows_after_pairing(&p, third, p.link.random), 1);
    assert_true(kv__standby_holds(store_of(p.source), p.checked.id));
    place_snapshot(p.source);
    assert_int_equal(pair_attempt(&p, UINT64_MAX), -ENOENT);
    pair_stop(&p);
}

static int read_snapshot(struct place *place, uint32_t id, uint64_t ino)
{
    return place_ask(place, (struct kv_op){.code = KV_READ, .ino = ino | fs_snapshot_tag(id), .len = MIB64});
}

static void test_a_standby_fetches_its_damaged_history_again(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    write_file(&p, "kept", 1);
    write_file(&p, "deleted", 1);
    const uint64_t files[] = {inode_of(p.source, "kept"), inode_of(p.source, "deleted")};
    copy_now(&p);
    remove_file(p.source, "deleted");
    copy_now(&p);
    for (unsigned i = 0; i < 2; i++) place_flip(p.standby, files[i] | fs_snapshot_tag(1), MIB64 / 2);
    for (unsigned i = 0; i < 2; i++) assert_int_equal(read_snapshot(p.standby, 1, files[i]), -EIO);
    p.link.fetched_bytes = 0;
    for (unsigned i = 0; i < 3; i++) {
        pair_sync(&p);
        standby_sleep(&p.source->user, 2 * NS_PER_S);
    }
    assert_in_range(p.link.fetched_bytes, 1, 64 * KIB);
    place_restart(p.standby);
    assert_int_equal(place_digest(p.standby, 1), place_digest(p.source, 1));
    for (uint64_t index = 1, last = store_of(p.standby)->local.applied; index < last; index++)
        assert_int_equal(
            place_ask(
                p.standby,
                (struct kv_op){.code = KV_STANDBY_SUPPLY, .off = index, .off2 = KIB, .data = slice_str("not lost")}),
            0);
    place_restart(p.standby);
    assert_int_equal(place_digest(p.standby, 1), place_digest(p.source, 1));
    pair_stop(&p);
}

/* Returns -1 for a file that does not exist. */
static int64_t size_of(struct place *place, const char *key)
{
    struct fs_attr attr;
    return fs_walk(place_fs(place), slice_str(key), &attr) ? -1 : (int64_t)attr.size;
}

static bool source_knows_of_damage(struct pair *p)
{
    struct kv_standby row;
    for (unsigned i = 0; i < 4; i++) {
        standby_sleep(&p->source->user, 2 * NS_PER_S);
        pair_sync(p);
    }
    assert_true(kv__standby_find(store_of(p->source), p->link.settings.machine, &row));
    return row.damaged;
}

static void test_the_source_learns_of_damage_that_it_cannot_repair(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    write_file(&p, "deleted", 1);
    uint64_t ino = inode_of(p.source, "deleted");
    copy_now(&p);
    remove_file(p.source, "deleted");
    copy_now(&p);
    place_destroy_snapshot(p.source, 1);
    assert_false(source_knows_of_damage(&p));
    place_flip(p.standby, ino | fs_snapshot_tag(1), MIB64 / 2);
    assert_int_equal(read_snapshot(p.standby, 1, ino), -EIO);
    assert_true(source_knows_of_damage(&p));
    place_restart(p.source);
    copy_now(&p);
    assert_true(source_knows_of_damage(&p));
    place_destroy_snapshot(p.standby, 1);
    assert_false(source_knows_of_damage(&p));
    pair_stop(&p);
}

static void test_damage_on_the_source_withholds_only_those_files(void **state)
{
    static const char *const damaged[] = {"changed", "replaced", "new"};
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    for (unsigned i = 0; i < 2; i++) put(p.source, damaged[i], "good");
    copy_now(&p);
    int64_t complete_at = p.checked.time;
    remove_file(p.source, "replaced");
    for (unsigned i = 0; i < 3; i++) write_file(&p, damaged[i], 4);
    share_data(&p, inode_of(p.source, "new"), "shared", 4 * MIB64);
    for (unsigned i = 0; i < 3; i++) place_flip(p.source, inode_of(p.source, damaged[i]), MIB64 / 2);
    for (unsigned round = 0; round < 3; round++) {
        put(p.source, "other", &"123"[round]);
        if (round == 2) place_ask(p.standby, (struct kv_op){.code = KV_STANDBY_NOTE, .flags = KV_STANDBY_REPAIR});
        assert_true(copy_now(&p) < 5 * MIB64 || round != 1);
        assert_int_equal(size_of(p.standby, "other"), 3 - round);
        assert_true(size_of(p.standby, "changed") == 4 && size_of(p.standby, "replaced") == 4);
        assert_true(size_of(p.standby, "new") == -1 && size_of(p.standby, "shared") == -1);
        assert_true(place_status(p.standby).state.progress.as_of <= complete_at);
        assert_int_equal(standby_check_withheld(&p.link), -EIO);
        tree_check(place_fs(p.standby));
    }
    uint32_t partial = place_status(p.standby).state.partial;
    for (unsigned i = 0; i < 2; i++) write_file(&p, damaged[i], 1);
    remove_file(p.source, "new");
    remove_file(p.source, "shared");
    copy_now(&p);
    assert_int_equal(p.copies, 2);
    assert_false(has_snapshot(p.standby, partial));
    pair_stop(&p);
}

static void test_a_repair_keeps_what_the_source_cannot_read(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    write_file(&p, "unchanged", 1);
    write_file(&p, "changed", 2);
    copy_now(&p);
    overwrite(&p, "changed", MIB64);
    uint64_t intact = digest_now(p.source);
    place_flip(p.source, inode_of(p.source, "unchanged"), MIB64 / 2);
    place_flip(p.source, inode_of(p.source, "changed"), MIB64 / 2);
    place_ask(p.standby, (struct kv_op){.code = KV_STANDBY_NOTE, .flags = KV_STANDBY_REPAIR});
    assert_int_equal(standby_update(&p.link), 1);
    assert_true(p.link.of_standby.state.unverified);
    assert_int_equal(place_digest(p.standby, p.link.of_standby.state.base.id), intact);
    pair_stop(&p);
}

static void test_a_distant_link_is_kept_busy(void **state)
{
    enum { SIZE = 128, BYTES_PER_S = 12500000, ONE_WAY_MS = 25 };
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    write_file(&p, "large", SIZE);
    place_snapshot(p.source);
    struct sim_cluster *c = p.source->cluster;
    sim_net_config(c->net)->kernel_bytes = 4 * MIB64;
    sim_limit_machine(c->net, SERVICE_PROC, BYTES_PER_S, BYTES_PER_S);
    sim_slow_way(c->net, 0, SERVICE_PROC, ONE_WAY_MS * NS_PER_MS);
    sim_slow_way(c->net, SERVICE_PROC, 0, ONE_WAY_MS * NS_PER_MS);
    uint64_t start = sim_ms(c), ideal_ms = SIZE * MIB64 * 1000 / BYTES_PER_S;
    assert_int_equal(standby_update(&p.link), 1);
    assert_in_range(sim_ms(c) - start, ideal_ms, ideal_ms * 100 / 90);
    pair_stop(&p);
}

/* ---- compression ---- */

static void test_faults_with_compression(void **state)
{
    sim_seeds(SIM_COMPRESSION_SEEDS, 4, run_with_faults);
    assert_true(sim_seed_count(4) < 4 || sim_expanded_blocks() > 0);
}

static void test_the_setting_follows_without_a_new_snapshot(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    copy_now(&p);
    for (uint32_t round = 1; round <= 3; round++) {
        assert_int_equal(place_ask(p.source, (struct kv_op){.code = KV_COMPRESSION_SET, .mode = round % 2}), 0);
        assert_int_equal(pair_attempt(&p, UINT64_MAX), 0);
        assert_int_equal(fs_compression(place_fs(p.standby)), round % 2);
    }
    assert_int_equal(standby_promote(&p.standby->user, true), 0);
    assert_true(fs_compression(place_fs(p.standby)));
    pair_stop(&p);
}

/* The file shrinks to an eighth. Its blocks all have the same length, but different contents. */
static uint64_t write_packed(struct place *place, const char *key, uint64_t off, uint64_t len)
{
    static uint8_t bytes[3 * MIB64];
    for (size_t i = 0; i < sizeof bytes; i++) bytes[i] = (uint8_t)(i / 16 % 251);
    assert_int_equal(place_ask(place, (struct kv_op){.code = KV_COMPRESSION_SET, .mode = 1}), 0);
    assert_int_equal(place_ask(place, (struct kv_op){.code = KV_APPEND, .name = slice_str(key)}), 0);
    const struct kv_op op = {
        .code = KV_WRITE, .ino = inode_of(place, key), .off = off, .data = slice_of(bytes + off, len)};
    assert_int_equal(place_ask(place, op), 0);
    return op.ino;
}

static uint64_t live_bytes(struct place *place)
{
    uint64_t bytes;
    fs_live_span(place_fs(place), 0, UINT64_MAX, UINT64_MAX, &bytes);
    return bytes;
}

/* The second clone has the same blocks as the first, but other bytes of them. */
static void test_blocks_stay_packed_and_shared(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    struct kv_op clone = {.code = KV_COPY_RANGE, .ino = write_packed(p.source, "file", 0, MIB64), .len = MIB64 / 2};
    put(p.source, "clone", "");
    clone.ino2 = inode_of(p.source, "clone");
    for (clone.off = 100; clone.off <= 200; clone.off += 100) {
        assert_int_equal(place_ask(p.source, clone), 0);
        assert_int_equal(copy_now(&p), clone.off == 100 ? MIB64 / 8 : 0);
        assert_int_equal(live_bytes(p.standby), MIB64 / 8);
    }
    assert_int_equal(p.copies, 2);
    assert_int_equal(differences(&p), 0);
    pair_stop(&p);
}

/* Returns the status of a read after the standby has had time for a repair. */
static int damage_and_repair(struct pair *p, uint64_t ino)
{
    struct buf listed = {0};
    struct kv_damage first;
    const uint32_t base = place_status(p->standby).state.base.id;
    place_flip(p->standby, ino | fs_snapshot_tag(base), MIB64 / 2);
    assert_int_equal(read_snapshot(p->standby, base, ino), -EIO);
    /* An earlier release would supply plain bytes for whatever this lists. */
    assert_int_equal(
        standby_ask(&p->standby->user, &(struct kv_op){.code = KV_STANDBY_DAMAGE, .off2 = base}, NULL, &listed), 0);
    struct reader in = reader_of(buf_slice(&listed));
    assert_true(kv_damage_next(&in, &first) && first.range.len == 0);
    buf_free(&listed);
    for (unsigned i = 0; i < 3; i++) {
        pair_sync(p);
        standby_sleep(&p->source->user, 2 * NS_PER_S);
    }
    place_restart(p->standby);
    return read_snapshot(p->standby, base, ino);
}

static void test_lost_blocks_are_fetched_again_in_both_directions(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    const uint64_t ino = write_packed(p.source, "file", 0, MIB64);
    copy_now(&p);
    assert_int_equal(damage_and_repair(&p, ino), 0);
    assert_int_equal(differences(&p), 0);
    switch_sites(&p, true);
    assert_int_equal(damage_and_repair(&p, ino), 0);
    assert_int_equal(differences(&p), 0);
    pair_stop(&p);
}

/* A comparison finds equal contents, so the standby keeps its blocks although the source has others by then. */
static void rewrite_unnoticed(struct pair *p, uint64_t off, uint64_t end)
{
    copy_now(p);
    write_packed(p->source, "file", off, end - off);
    place_destroy_snapshot(p->source, p->checked.id);
    assert_int_equal(copy_now(p), 0);
}

/* The longer write arrives in several extents, and ends within a block. */
static void test_blocks_that_the_source_lacks_are_compressed_again(void **state)
{
    for (uint64_t end = MIB64; end < 3 * MIB64; end += MIB64 + 20000) {
        struct pair p;
        start_lone_nodes(&p, 0, 0);
        const uint64_t ino = write_packed(p.source, "file", 16, end - 16);
        write_packed(p.source, "file", end, 8 * (uint64_t)KIB);
        rewrite_unnoticed(&p, 48, end);
        assert_int_equal(damage_and_repair(&p, ino), 0);
        assert_int_equal(differences(&p), 0);
        pair_stop(&p);
    }
}

/* The source no longer has all bytes of the write, so its checksum cannot confirm new blocks. */
static void test_other_blocks_repair_only_later_copies(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    const uint64_t ino = write_packed(p.source, "file", 0, MIB64);
    assert_int_equal(place_ask(p.source, (struct kv_op){.code = KV_WRITE, .ino = ino, .data = slice_str("other")}), 0);
    rewrite_unnoticed(&p, 32, MIB64);
    assert_int_equal(damage_and_repair(&p, ino), -EIO);
    copy_now(&p);
    assert_int_equal(read_snapshot(p.standby, place_status(p.standby).state.base.id, ino), 0);
    assert_int_equal(differences(&p), 0);
    pair_stop(&p);
}

/* ---- parity volumes ---- */

enum { FILM_BYTES = 300 * KIB };

static void make_volume(struct place *place, const char *name, bool parity)
{
    const struct fs_volume settings = {.parity = parity};
    assert_int_equal(place_ask(place, kv_op_volume_create(FS_ROOT_INO, slice_str(name), &settings, 0, 0)), 0);
}

static void put_film(struct place *place, const char *key)
{
    static const uint8_t film[FILM_BYTES] = {1};
    const struct kv_op op = {.code = KV_PUT, .name = slice_str(key), .data = slice_of(film, sizeof film)};
    assert_int_equal(place_ask(place, op), 0);
}

static void delete_volume(struct place *place, const char *name, const char *key)
{
    assert_int_equal(place_ask(place, (struct kv_op){.code = KV_DELETE, .name = slice_str(key)}), 0);
    assert_int_equal(
        place_ask(place, (struct kv_op){.code = KV_VOLUME_DELETE, .ino = FS_ROOT_INO, .name = slice_str(name)}), 0);
}

static void destroy_snapshots(struct place *place)
{
    for (uint32_t id = fs_snapshot_totals(place_fs(place)).last_id; id; id--) place_destroy_snapshot(place, id);
}

/* fs_check() refuses marked data outside the parity volumes. */
static void expect_equal(struct pair *p, const char *volume, bool parity)
{
    assert_int_equal(differences(p), 0);
    assert_int_equal(fs_check(place_fs(p->standby), NULL), 0);
    const uint64_t id = inode_of(p->standby, volume);
    assert_int_equal(fs_volume_has_parity(place_fs(p->standby), id), parity);
}

static void test_a_comparison_marks_the_films_of_a_new_volume(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    put_film(p.source, "document");
    copy_now(&p);
    destroy_snapshots(p.source);
    make_volume(p.source, "films", true);
    put_film(p.source, "films/film");
    assert_int_equal(copy_now(&p), FILM_BYTES);
    expect_equal(&p, "films", true);
    assert_int_equal(fs_marked_bytes(place_fs(p.standby), 1, UINT64_MAX), FILM_BYTES);
    pair_stop(&p);
}

/* Both sites give the same numbers and contents to their files, but only the standby's volume has parity. The source's
 * directory is a volume in the first two rounds, and has no common snapshot in the odd ones. */
static void test_a_document_with_the_number_of_a_film_gets_no_mark(void **state)
{
    for (unsigned round = 0; round < 4; round++) {
        const struct kv_op mkdir = {.code = KV_MKNOD, .ino = FS_ROOT_INO, .name = slice_str("v"), .mode = S_IFDIR};
        struct pair p;
        start_lone_nodes(&p, 0, 0);
        put_film(p.source, "old");
        copy_now(&p);
        promote(&p, true);
        make_volume(p.standby, "v", true);
        put_film(p.standby, "v/file");
        struct sim_server *recovered = &p.source->cluster->servers[0]; /* It uses the same numbers again. */
        struct fs *fs = &recovered->kv->store->fs;
        recovered->astray = true;
        fs_reserve_inos(fs, inode_of(p.standby, "v") - fs_reserve_inos(fs, 0));
        if (round < 2)
            make_volume(p.source, "v", false);
        else
            assert_int_equal(place_ask(p.source, mkdir), 0);
        put_film(p.source, "v/file");
        assert_int_equal(inode_of(p.source, "v/file"), inode_of(p.standby, "v/file"));
        if (round % 2) destroy_snapshots(p.source);
        pair_again(&p);
        copy_now(&p);
        expect_equal(&p, "v", false);
        pair_stop(&p);
    }
}

/* The source no longer knows that the second volume had parity. */
static void test_a_film_arrives_in_a_volume_that_was_deleted_since(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    make_volume(p.source, "films", true);
    put_film(p.source, "films/film");
    copy_now(&p);
    make_volume(p.source, "gone", true);
    assert_int_equal(put(p.source, "gone/clone", ""), 0);
    struct kv_op clone = {.code = KV_COPY_RANGE, .ino = inode_of(p.source, "films/film"), .len = FILM_BYTES};
    clone.ino2 = inode_of(p.source, "gone/clone");
    assert_int_equal(place_ask(p.source, clone), 0);
    place_snapshot(p.source);
    delete_volume(p.source, "gone", "gone/clone");
    pair_sync(&p);
    expect_equal(&p, "gone", false);
    pair_stop(&p);
}

static void test_a_rewind_brings_back_a_deleted_parity_volume(void **state)
{
    struct pair p;
    start_lone_nodes(&p, 0, 0);
    make_volume(p.source, "films", true);
    put_film(p.source, "films/film");
    copy_now(&p);
    promote(&p, true);
    delete_volume(p.standby, "films", "films/film");
    pair_again(&p);
    assert_int_equal(copy_now(&p), 0);
    expect_equal(&p, "films", true);
    pair_stop(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_blocks_stay_packed_and_shared),
        cmocka_unit_test(test_lost_blocks_are_fetched_again_in_both_directions),
        cmocka_unit_test(test_blocks_that_the_source_lacks_are_compressed_again),
        cmocka_unit_test(test_other_blocks_repair_only_later_copies),
        cmocka_unit_test(test_faults_with_compression),
        cmocka_unit_test(test_the_setting_follows_without_a_new_snapshot),
        cmocka_unit_test(test_a_crash_repeats_little),
        cmocka_unit_test(test_a_lost_base_costs_no_full_copy),
        cmocka_unit_test(test_repair_fixes_wrong_contents),
        cmocka_unit_test(test_a_standby_does_not_go_back),
        cmocka_unit_test(test_a_full_standby_keeps_its_history),
        cmocka_unit_test(test_imports_obey_the_memory_budget),
        cmocka_unit_test(test_a_flood_of_snapshots_displaces_no_history),
        cmocka_unit_test(test_any_cluster_can_keep_its_snapshots),
        cmocka_unit_test(test_an_absent_standby_cannot_fill_the_source),
        cmocka_unit_test(test_failback_fetches_only_the_difference),
        cmocka_unit_test(test_failback_without_a_common_snapshot_stops_no_mounts),
        cmocka_unit_test(test_drills_cost_only_the_change),
        cmocka_unit_test(test_a_copy_replaces_no_file_of_a_volume_without_snapshots),
        cmocka_unit_test(test_a_deleted_base_is_hidden_until_it_is_replaced_or_space_is_short),
        cmocka_unit_test(test_an_older_common_snapshot_does_not_take_the_standby_back),
        cmocka_unit_test(test_undeleted_data_is_neither_sent_nor_stored_again),
        cmocka_unit_test(test_a_standby_gets_the_volumes_that_the_schedule_omits),
        cmocka_unit_test(test_a_standby_gets_the_options_of_volumes),
        cmocka_unit_test(test_a_source_cannot_shorten_the_history_of_a_volume),
        cmocka_unit_test(test_a_new_period_displaces_no_snapshot_early),
        cmocka_unit_test(test_a_standby_gets_the_schedule_of_a_volume_but_not_its_snapshots),
        cmocka_unit_test(test_a_standby_keeps_the_settings_of_a_deleted_volume),
        cmocka_unit_test(test_a_lone_standby_stores_file_data_once),
        cmocka_unit_test(test_a_witness_of_a_standby_needs_no_file_data),
        cmocka_unit_test(test_a_slow_transfer_switches_only_to_a_cheaper_target),
        cmocka_unit_test(test_a_promotion_keeps_the_history_until_a_day_after_the_drill),
        cmocka_unit_test(test_only_a_new_token_with_the_site_key_replaces_a_row),
        cmocka_unit_test(test_a_standby_fetches_its_damaged_history_again),
        cmocka_unit_test(test_the_source_learns_of_damage_that_it_cannot_repair),
        cmocka_unit_test(test_damage_on_the_source_withholds_only_those_files),
        cmocka_unit_test(test_a_repair_keeps_what_the_source_cannot_read),
        cmocka_unit_test(test_a_distant_link_is_kept_busy),
        cmocka_unit_test(test_a_comparison_marks_the_films_of_a_new_volume),
        cmocka_unit_test(test_a_document_with_the_number_of_a_film_gets_no_mark),
        cmocka_unit_test(test_a_film_arrives_in_a_volume_that_was_deleted_since),
        cmocka_unit_test(test_a_rewind_brings_back_a_deleted_parity_volume),
        cmocka_unit_test(test_faults),
    };
    if (getenv("QFS_ONLY")) cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
