/* Mount B walks through d/sub while mount A fills d (mount/cache/paths.h). */
#include "tests/sim/writeback_scene.h"

#include <stdio.h>
#include <stdlib.h>

#include "mount/cache/paths.h"

enum { FILES = 200, STEPS = 10, OWNER = 7, MODE = 0750 };

static struct rig rig;
static uint64_t dir;

static struct kv_op walking(enum kv_code code, uint64_t ino, const char *name)
{
    return (struct kv_op){.code = code, .ino = ino, .name = slice_str(name), .flags = CACHE_WALK};
}

static struct kv_op setting(uint32_t field)
{
    return (struct kv_op){.code = KV_SETATTR, .ino = dir, .flags = field, .mode = MODE, .uid = OWNER, .gid = OWNER};
}

static struct kv_op renaming(uint64_t parent, const char *from, const char *to)
{
    return (struct kv_op){
        .code = KV_RENAME, .ino = parent, .name = slice_str(from), .ino2 = parent, .name2 = slice_str(to)};
}

static struct fs_attr succeed(struct party *p, struct kv_op op)
{
    assert_int_equal(rig_call(p, op), 0);
    return p->reply.attr;
}

static void walk(void)
{
    succeed(&rig.b, walking(KV_LOOKUP, FS_ROOT_INO, "d"));
    succeed(&rig.b, walking(KV_GETATTR, dir, ""));
    rig_call(&rig.b, named(KV_GETXATTR, dir, FS_XATTR_ACL_ACCESS));
    succeed(&rig.b, walking(KV_LOOKUP, dir, "sub"));
}

static void fill(struct party *writer)
{
    static unsigned count;
    for (unsigned i = 0; i < FILES; i++) {
        char name[16];
        snprintf(name, sizeof name, "%u", ++count);
        rig_make(writer, dir, name, S_IFREG);
        walk();
        sim_sleep(rig.cluster, 2);
    }
}

static void prepare(void)
{
    const struct cache_config writer = {.bytes = ROOMY, .writeback = true};
    rig_start_mounts(&rig, writer, (struct cache_config){.bytes = ROOMY}, LEVEL_NEWEST);
    dir = rig_make(&rig.kv, FS_ROOT_INO, "d", S_IFDIR);
    rig_make(&rig.kv, dir, "sub", S_IFDIR);
    rig_put(&rig.kv, "d/f", "old");
    rig_warm(&rig.b, FS_ROOT_INO, "d");
    rig_warm(&rig.b, dir, "sub");
    rig_warm(&rig.b, dir, "f");
}

static void start_busy(void)
{
    prepare();
    fill(&rig.a);
    assert_true(cache_has_passage(rig.b.cache, dir));
    assert_int_equal(rig.a.took_ns, 0);
}

static void neither_mount_waits_and_stat_is_exact(void **state)
{
    start_busy();
    const uint64_t misses = cache_stats(rig.b.cache).misses, changes = cache_stats(rig.a.cache).synchronous_changes;
    fill(&rig.a);
    assert_int_equal(cache_stats(rig.b.cache).misses, misses);
    assert_int_equal(cache_stats(rig.a.cache).synchronous_changes, changes);
    assert_int_equal(succeed(&rig.b, named(KV_GETATTR, dir, "")).size, 2 * FILES + 2);
    rig_stop(&rig);
}

static void permissions_follow_the_changes_of_every_client(void **state)
{
    static const uint32_t fields[] = {FS_SET_MODE, FS_SET_UID, FS_SET_GID};
    struct party *parties[] = {&rig.a, &rig.b, &rig.kv};
    for (unsigned i = 0; i < 9; i++) {
        start_busy();
        const struct fs_attr set = succeed(parties[i / 3], setting(fields[i % 3]));
        const struct fs_attr seen = succeed(&rig.b, walking(KV_GETATTR, dir, ""));
        assert_true(seen.mode == set.mode && seen.uid == set.uid && seen.gid == set.gid);
        succeed(&rig.a, SYNC);
        rig_stop(&rig);
    }
}

static void names_follow_the_changes_of_every_client(void **state)
{
    struct party *parties[] = {&rig.a, &rig.b, &rig.kv};
    for (unsigned i = 0; i < 12; i++) {
        start_busy();
        const struct kv_op changes[] = {renaming(FS_ROOT_INO, "d", "x"), renaming(dir, "sub", "x"),
                                        named(KV_RMDIR, dir, "sub"), named(KV_UNLINK, dir, "f")};
        const struct kv_op lookup = walking(KV_LOOKUP, changes[i % 4].ino, (const char *)changes[i % 4].name.p);
        locally(&rig.b, lookup);
        succeed(parties[i / 4], changes[i % 4]);
        assert_int_equal(rig_call(&rig.b, lookup), -ENOENT);
        rig_stop(&rig);
    }
}

static void on_done(struct kv_call *call, const struct kv_reply *reply) {}

static void an_own_change_in_flight_suspends_the_passage(void **state)
{
    prepare();
    rig_put(&rig.kv, "d/g", "");
    assert_true(cache_has_passage(rig.b.cache, dir));
    struct kv_call change = {.op = setting(FS_SET_UID), .done = on_done};
    cut(&rig.b, false, true);
    cache_call(rig.b.cache, &change);
    sim_sleep(rig.cluster, 50);
    assert_int_equal(succeed(&rig.kv, named(KV_GETATTR, dir, "")).uid, OWNER);
    cut(&rig.b, false, false);
    assert_int_equal(succeed(&rig.b, walking(KV_GETATTR, dir, "")).uid, OWNER);
    rig_stop(&rig);
}

/* Mount B has no lease on the directory that holds the name, so it cannot tell which inode goes. */
static void an_own_removal_in_flight_suspends_the_passage(void **state)
{
    prepare();
    const uint64_t sub = rig_warm(&rig.b, dir, "sub");
    rig_put(&rig.kv, "d/g", "");
    succeed(&rig.kv, (struct kv_op){.code = KV_SETATTR, .ino = sub, .flags = FS_SET_MTIME});
    assert_true(cache_has_passage(rig.b.cache, sub));
    struct kv_call removal = {.op = named(KV_RMDIR, dir, "sub"), .done = on_done};
    cut(&rig.b, false, true);
    cache_call(rig.b.cache, &removal);
    sim_sleep(rig.cluster, 50);
    assert_int_equal(rig_call(&rig.kv, named(KV_GETATTR, sub, "")), -ENOENT);
    cut(&rig.b, false, false);
    for (unsigned i = 0; i < 2; i++) assert_int_equal(rig_call(&rig.b, walking(KV_GETATTR, sub, "")), -ENOENT);
    rig_stop(&rig);
}

/* The simulated links keep replies in order, so this test delivers the late one itself. */
static void a_reply_that_is_older_than_the_lease_protects_no_name(void **state)
{
    prepare();
    const uint64_t asked_at = clock_now(sim_clock(rig.cluster->world, rig.a.proc));
    const struct kv_op lookup = walking(KV_LOOKUP, dir, "sub");
    const struct kv_reply late = {.attr = succeed(&rig.a, lookup)};
    succeed(&rig.kv, renaming(dir, "sub", "x"));
    succeed(&rig.a, named(KV_READDIR, late.attr.ino, ""));
    sim_sleep(rig.cluster, 50);
    locally(&rig.a, named(KV_GETATTR, late.attr.ino, ""));
    cache__paths_learn(rig.a.cache, &lookup, &late, asked_at);
    assert_int_equal(rig_call(&rig.a, lookup), -ENOENT);
    rig_stop(&rig);
}

/* A rollback and an import remove or replace a file with this operation. */
static void a_displaced_file_loses_its_name(void **state)
{
    start_busy();
    locally(&rig.b, walking(KV_LOOKUP, dir, "f"));
    struct kv_op displace = named(KV_DISPLACE, dir, "f");
    displace.off = rig.b.reply.attr.ino;
    displace.off2 = rig.b.reply.attr.version;
    succeed(&rig.kv, displace);
    assert_int_equal(rig_call(&rig.b, walking(KV_LOOKUP, dir, "f")), -ENOENT);
    rig_stop(&rig);
}

static void pruning_and_volume_commands_end_a_passage(void **state)
{
    for (unsigned prunes = 0; prunes < 2; prunes++) {
        prepare();
        if (!prunes) succeed(&rig.kv, kv_op_volume_create(dir, slice_str("v"), &(struct fs_volume){0}, 0, 0));
        rig_put(&rig.kv, "d/v/a", "");
        sim_sleep(rig.cluster, 2000);
        const uint64_t ino = rig_warm(&rig.b, dir, "v");
        rig_put(&rig.kv, "d/v/b", "");
        assert_true(cache_has_passage(rig.b.cache, ino));
        succeed(&rig.kv, named(KV_DELETE, 0, "d/v/a"));
        succeed(&rig.kv, named(KV_DELETE, 0, "d/v/b"));
        if (!prunes) succeed(&rig.kv, named(KV_VOLUME_DELETE, dir, "v"));
        assert_int_equal(rig_call(&rig.b, walking(KV_GETATTR, ino, "")), -ENOENT);
        rig_stop(&rig);
    }
}

static void a_frozen_reader_delays_only_changes_of_permissions(void **state)
{
    start_busy();
    rig_pause(&rig.b, true);
    succeed(&rig.kv, setting(FS_SET_MTIME));
    assert_in_range(rig.kv.took_ns, 1, 100 * NS_PER_MS);
    succeed(&rig.a, setting(FS_SET_UID));
    assert_in_range(rig.a.took_ns, 2 * NS_PER_S, 3 * NS_PER_S);
    rig_pause(&rig.b, false);
    assert_int_equal(succeed(&rig.b, walking(KV_GETATTR, dir, "")).uid, OWNER);
    rig_stop(&rig);
}

static void a_frozen_writer_delays_no_walk(void **state)
{
    start_busy();
    rig_pause(&rig.a, true);
    const uint64_t misses = cache_stats(rig.b.cache).misses;
    for (unsigned second = 0; second < 20; second++) {
        walk();
        sim_sleep(rig.cluster, 1000);
    }
    assert_int_equal(cache_stats(rig.b.cache).misses, misses);
    rig_stop(&rig);
}

static void an_unused_passage_is_returned(void **state)
{
    struct kv__holder holder;
    start_busy();
    assert_true(kv__holder_load(leader_map(&rig), kv_client_session(rig.b.client), &holder));
    assert_int_equal(kv__lease_get(leader_map(&rig), &holder, dir), KV_LEASE_NAME);
    sim_sleep(rig.cluster, 12000);
    assert_int_equal(kv__lease_get(leader_map(&rig), &holder, dir), KV_LEASE_NONE);
    rig_stop(&rig);
}

static void a_quiet_directory_is_soon_leased_again(void **state)
{
    prepare();
    for (unsigned i = 0; i < 4; i++) fill(&rig.kv);
    sim_sleep(rig.cluster, 300);
    /* A mount learns the leader's time, and thus the age of the last change, only from news about its leases. */
    rig_put(&rig.kv, "d/sub/news", "text");
    assert_true(cache_has_passage(rig.b.cache, dir));
    for (unsigned calls = 0; cache_has_passage(rig.b.cache, dir); calls++) {
        assert_true(calls < 60);
        walk();
        assert_int_equal(rig_call(&rig.b, walking(KV_LOOKUP, dir, "absent")), -ENOENT);
    }
    rig_stop(&rig);
}

static enum kv_lease acquire_for_writing(uint32_t flags)
{
    struct kv__holder holder;
    struct buf request = {0};
    const uint64_t session = kv_client_session(rig.a.client);
    assert_true(kv__holder_load(leader_map(&rig), session, &holder));
    kv_lease_request_encode(&(struct kv_lease_request){.ino = dir, .level = KV_LEASE_EXCLUSIVE}, &request);
    struct kv_call call = {
        .op = {.code = KV_LEASE_ACQUIRE, .off = holder.epoch, .flags = flags, .data = buf_slice(&request)},
        .done = on_done};
    kv_call(rig.a.client, &call);
    sim_sleep(rig.cluster, 50);
    buf_free(&request);
    assert_true(kv__holder_load(leader_map(&rig), session, &holder));
    return kv__lease_get(leader_map(&rig), &holder, dir);
}

/* Stored logs have such requests, from mounts of 0.10.0, and must replay as they did. */
static void a_request_that_knows_no_passages_gets_no_write_back(void **state)
{
    prepare();
    rig_warm(&rig.a, FS_ROOT_INO, "d");
    for (unsigned i = 0; i < 4; i++) fill(&rig.kv);
    assert_true(cache_has_passage(rig.b.cache, dir));
    assert_int_equal(acquire_for_writing(0), KV_LEASE_SHARED);
    assert_int_equal(acquire_for_writing(KV_LEASE_PASSAGES), KV_LEASE_EXCLUSIVE);
    rig_stop(&rig);
}

static void a_lent_name_outlasts_other_changes_but_not_its_own(void **state)
{
    start_busy();
    rig.b.borrows_names = true;
    walk();
    assert_int_equal(rig.b.name_lent_ns, 0);
    for (unsigned i = 0; i < 3; i++) fill(&rig.a);
    assert_true(rig.b.name_lent_ns > 0);
    succeed(&rig.b, named(KV_UNLINK, dir, "f"));
    assert_true(loans_are_sound(cache_loans(rig.b.cache), dir));
    succeed(&rig.kv, renaming(dir, "sub", "x"));
    assert_false(loans_are_sound(cache_loans(rig.b.cache), dir));
    assert_true(loans_are_sound(cache_loans(rig.b.cache), FS_ROOT_INO));
    succeed(&rig.kv, setting(FS_SET_UID));
    assert_false(loans_are_sound(cache_loans(rig.b.cache), FS_ROOT_INO));
    rig_stop(&rig);
}

static void a_name_that_is_used_all_the_time_is_lent_within_its_first_second(void **state)
{
    start_busy();
    rig.b.borrows_names = true;
    const uint64_t start = sim_ms(rig.cluster);
    unsigned walks = 0;
    do walk();
    while (++walks < FILES && !rig.b.name_lent_ns);
    assert_int_equal(sim_ms(rig.cluster), start);
    assert_in_range(walks, FILES / 10, FILES / 2);
    rig_stop(&rig);
}

/* Its calls hold the directory's lock, so each recall of a lent subdirectory would make one wait for the timeout. */
static void a_mount_that_changes_a_busy_directory_borrows_no_name_there(void **state)
{
    start_busy();
    rig.b.borrows_names = true;
    for (unsigned i = 0; i < 3; i++) fill(&rig.a);
    assert_true(rig.b.name_lent_ns > 0);
    rig_make(&rig.b, dir, "own", S_IFDIR);
    walk();
    assert_true(cache_has_passage(rig.b.cache, dir));
    assert_int_equal(rig.b.name_lent_ns, 0);
    for (unsigned i = 0; i < 3; i++) fill(&rig.a);
    assert_true(rig.b.name_lent_ns > 0);
    rig_stop(&rig);
}

/* The lookup that precedes a creation holds the directory's lock, so a pause would stop all calls there. */
static void a_mount_that_changes_a_large_directory_never_pauses_there(void **state)
{
    const struct cache_config config = {.bytes = ROOMY, .page_entries = 2};
    for (unsigned changes = 0; changes < 2; changes++) {
        rig_start_mounts(&rig, config, config, LEVEL_NEWEST);
        dir = rig_make(&rig.kv, FS_ROOT_INO, "d", S_IFDIR);
        for (char name[] = "a"; *name <= 'z'; ++*name) rig_make(&rig.kv, dir, name, S_IFDIR);
        for (unsigned i = 0; i < STEPS; i++) {
            char own[16];
            snprintf(own, sizeof own, "own%u", i);
            if (changes) rig_make(&rig.b, dir, own, S_IFDIR);
            for (unsigned passes = 0; passes < 3; passes++)
                for (char name[] = "a"; *name <= 'z'; ++*name) succeed(&rig.b, walking(KV_LOOKUP, dir, name));
            sim_sleep(rig.cluster, 50);
            succeed(&rig.kv, setting(FS_SET_MTIME));
            assert_int_equal(rig_call(&rig.b, walking(KV_LOOKUP, dir, "absent")), -ENOENT);
        }
        assert_int_equal(cache_stats(rig.b.cache).pauses > 0, !changes);
        rig_stop(&rig);
    }
}

/* The imports of a standby recall nothing. */
static void a_cluster_that_becomes_a_standby_ends_all_passages(void **state)
{
    start_busy();
    succeed(&rig.kv, (struct kv_op){.code = KV_STANDBY_FOLLOW});
    assert_int_equal(rig_call(&rig.kv, named(KV_LOOKUP, FS_ROOT_INO, "d")), -ENOENT);
    sim_sleep(rig.cluster, KV_LEASE_VALID_NS / NS_PER_MS);
    assert_int_equal(rig_call(&rig.b, walking(KV_LOOKUP, FS_ROOT_INO, "d")), -ENOENT);
    assert_false(cache_has_passage(rig.b.cache, dir));
    rig_stop(&rig);
}

/* A script reads `latest` as soon as `standby sync` returns, which can be long before a poll would end by itself. */
static void a_new_standby_ends_the_leases_of_its_mounts_at_once(void **state)
{
    enum { ROUND_TRIPS_MS = 20 };
    for (uint64_t phase_ms = 0; phase_ms < KV_LEASE_POLL_NS / NS_PER_MS; phase_ms += 250) {
        start_busy();
        sim_sleep(rig.cluster, phase_ms);
        assert_true(cache_stats(rig.b.cache).leases > 0);
        succeed(&rig.kv, (struct kv_op){.code = KV_STANDBY_FOLLOW});
        sim_sleep(rig.cluster, ROUND_TRIPS_MS);
        assert_int_equal(rig_call(&rig.b, walking(KV_LOOKUP, FS_ROOT_INO, "d")), -ENOENT);
        rig_stop(&rig);
    }
}

int main(void)
{
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(neither_mount_waits_and_stat_is_exact),
        cmocka_unit_test(permissions_follow_the_changes_of_every_client),
        cmocka_unit_test(names_follow_the_changes_of_every_client),
        cmocka_unit_test(an_own_change_in_flight_suspends_the_passage),
        cmocka_unit_test(an_own_removal_in_flight_suspends_the_passage),
        cmocka_unit_test(a_reply_that_is_older_than_the_lease_protects_no_name),
        cmocka_unit_test(a_displaced_file_loses_its_name),
        cmocka_unit_test(pruning_and_volume_commands_end_a_passage),
        cmocka_unit_test(a_frozen_reader_delays_only_changes_of_permissions),
        cmocka_unit_test(a_frozen_writer_delays_no_walk),
        cmocka_unit_test(an_unused_passage_is_returned),
        cmocka_unit_test(a_request_that_knows_no_passages_gets_no_write_back),
        cmocka_unit_test(a_quiet_directory_is_soon_leased_again),
        cmocka_unit_test(a_lent_name_outlasts_other_changes_but_not_its_own),
        cmocka_unit_test(a_name_that_is_used_all_the_time_is_lent_within_its_first_second),
        cmocka_unit_test(a_mount_that_changes_a_busy_directory_borrows_no_name_there),
        cmocka_unit_test(a_mount_that_changes_a_large_directory_never_pauses_there),
        cmocka_unit_test(a_cluster_that_becomes_a_standby_ends_all_passages),
        cmocka_unit_test(a_new_standby_ends_the_leases_of_its_mounts_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
