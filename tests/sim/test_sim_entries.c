/* Entries on a simulated cluster: beside mounts, through outages, and when disks or memory run out. */
#include "tests/sim/cache_rig.h"

#include <stdio.h>
#include <sys/stat.h>

#include "kv/store/entries/entry_reserve.h"

#define VOLUME slice_str("v")
#define TTL_MS (KV_ENTRY_TTL_MIN_NS / NS_PER_MS)

static const uint8_t FILLER[64 * KIB] = {1};
static struct rig rig;
static uint64_t volume;
static struct buf request;
static struct kv_entries_reply reply;

static int setup(void **state)
{
    rig_start(&rig, true, 64ULL * MIB);
    assert_int_equal(rig_call(&rig.kv, kv_op_volume_create(FS_ROOT_INO, VOLUME, &(struct fs_volume){0}, 0, 0)), 0);
    volume = rig.kv.reply.attr.ino;
    return 0;
}

static int teardown(void **state)
{
    rig_stop(&rig);
    buf_free(&request);
    return 0;
}

/* Returns an error or the outcome. */
static int run(enum kv_verb verb, const char *key, struct slice value, uint8_t session)
{
    const struct kv_entry_step step = {.verb = verb, .key = slice_str(key), .value = value, .session = {{session}}};
    struct kv_op op;
    assert_int_equal(kv_op_entries(VOLUME, &step, 1, 0, &request, &op), 0);
    int status = rig_call(&rig.kv, op);
    if (status < 0) return status;
    assert_int_equal(kv_entries_reply_decode(&rig.kv.reply, &reply), 0);
    return (int)reply.outcome;
}

static void succeed(enum kv_verb verb, const char *key, const char *value, uint8_t session)
{
    assert_int_equal(run(verb, key, slice_str(value), session), KV_ENTRIES_DONE);
}

/* Returns whether the reply has a session. */
static bool act(enum kv_sessions_action action, uint8_t id)
{
    const struct kv_entry_session session = {.id = {{id}}, .ttl_ns = KV_ENTRY_TTL_MIN_NS, .deletes = true};
    struct kv_op op;
    assert_int_equal(kv_op_entry_session(VOLUME, action, &session, &request, &op), 0);
    assert_int_equal(rig_call(&rig.kv, op), 0);
    return rig.kv.reply.data.n > 0;
}

static void assert_value(const char *value)
{
    struct kv_entry entry;
    assert_true(kv_entry_next(&reply.items, &entry) && slice_eq(entry.value, slice_str(value)));
}

/* A mount asks for no lease shortly after a recall. */
static uint64_t warm(struct party *mount, uint64_t dir, const char *name)
{
    sim_sleep(rig.cluster, 10000);
    return rig_warm(mount, dir, name);
}

static void append_locally(uint64_t ino)
{
    for (unsigned tries = 0; tries == 0 || rig.a.took_ns; tries++) {
        assert_true(tries < 100);
        sim_sleep(rig.cluster, 100);
        assert_int_equal(rig_call(&rig.a, (struct kv_op){.code = KV_SETATTR, .ino = ino, .flags = FS_SET_SIZE}), 0);
    }
    rig_append(&rig.a, ino, "local");
    assert_true(cache_stats(rig.a.cache).uncommitted_bytes > 0);
}

static void a_read_sees_what_a_write_back_mount_has_not_sent(void **state)
{
    for (enum kv_verb verb = KV_VERB_GET; verb <= KV_VERB_GET_TREE; verb++) {
        succeed(KV_VERB_SET, "d/k", "old", 0);
        succeed(verb, "d/k", "", 0);
        uint64_t index = reply.index;
        append_locally(warm(&rig.a, warm(&rig.a, volume, "d"), "k"));
        succeed(verb, "d/k", "", 0);
        assert_value("local");
        assert_true(reply.index > index);
    }
}

static void remove_a_name_locally(uint64_t dir)
{
    for (unsigned tries = 0; tries == 0 || rig.a.took_ns; tries++) {
        assert_true(tries < 100);
        sim_sleep(rig.cluster, 100);
        rig_make(&rig.a, dir, "other", S_IFDIR);
        assert_int_equal(rig_call(&rig.a, (struct kv_op){.code = KV_RMDIR, .ino = dir, .name = slice_str("other")}), 0);
    }
    assert_true(cache_stats(rig.a.cache).uncommitted_bytes > 0);
}

static void the_index_of_an_absent_key_covers_the_unsent_changes_of_its_directory(void **state)
{
    static const char *const absent[] = {"none", "file/", "file/below", "pipe", "pipe/below"};
    succeed(KV_VERB_SET, "file", "in the way", 0);
    rig_make(&rig.kv, volume, "pipe", S_IFIFO);
    for (size_t i = 0; i < sizeof absent / sizeof *absent; i++) {
        for (enum kv_verb verb = KV_VERB_GET; verb <= KV_VERB_GET_TREE; verb++) {
            const int outcome = verb == KV_VERB_GET ? KV_ENTRIES_FAILED : KV_ENTRIES_DONE;
            remove_a_name_locally(warm(&rig.a, FS_ROOT_INO, "v"));
            assert_int_equal(run(verb, absent[i], (struct slice){0}, 0), outcome);
            const uint64_t index = reply.index;
            sim_sleep(rig.cluster, 10000);
            assert_int_equal(cache_stats(rig.a.cache).uncommitted_bytes, 0);
            assert_int_equal(run(verb, absent[i], (struct slice){0}, 0), outcome);
            assert_int_equal(index, reply.index);
        }
    }
}

static int look_up(uint64_t dir, const char *name)
{
    return rig_call(&rig.b, (struct kv_op){.code = KV_LOOKUP, .ino = dir, .name = slice_str(name)});
}

static void a_change_is_visible_on_a_caching_mount_when_it_returns(void **state)
{
    assert_true(act(KV_SESSIONS_CREATE, 1));
    succeed(KV_VERB_SET, "k", "first", 0);
    warm(&rig.b, volume, "k");
    succeed(KV_VERB_SET, "k", "second", 0);
    assert_int_equal(look_up(volume, "k"), 0);
    assert_string_equal(rig_read(&rig.b, rig.b.reply.attr.ino), "second");
    warm(&rig.b, volume, "k");
    succeed(KV_VERB_LOCK, "k/leader", "me", 1);
    assert_true(look_up(volume, "k") == 0 && S_ISDIR(rig.b.reply.attr.mode));
    uint64_t dir = rig.b.reply.attr.ino;
    warm(&rig.b, dir, "leader");
    act(KV_SESSIONS_DESTROY, 1);
    assert_int_equal(look_up(dir, "leader"), -ENOENT);
    warm(&rig.b, volume, "k");
    succeed(KV_VERB_DELETE_TREE, "", "", 0);
    assert_int_equal(look_up(volume, "k"), -ENOENT);
}

static void a_renewal_does_not_wait_for_a_silent_mount(void **state)
{
    assert_true(act(KV_SESSIONS_CREATE, 1));
    succeed(KV_VERB_LOCK, "leader", "me", 1);
    append_locally(warm(&rig.a, volume, "leader"));
    rig_pause(&rig.a, true);
    assert_true(act(KV_SESSIONS_RENEW, 1));
    assert_true(rig.kv.took_ns < 100 * NS_PER_MS);
    assert_false(act(KV_SESSIONS_DUE, 0));
    assert_true(rig.kv.took_ns < 100 * NS_PER_MS);
    rig_pause(&rig.a, false);
}

static void no_outage_ends_a_session(void **state)
{
    const uint8_t alone[] = {0, 1, 2};
    assert_true(act(KV_SESSIONS_CREATE, 1));
    succeed(KV_VERB_LOCK, "leader", "me", 1);
    for (unsigned kind = 0; kind < 3; kind++) {
        assert_true(act(KV_SESSIONS_RENEW, 1));
        if (kind == 0) sim_end_all(rig.cluster, SIM_POWER_CUT);
        if (kind == 1) sim_split(rig.cluster, alone);
        for (unsigned i = 0; kind == 2 && i < 3; i++) sim_pause(rig.cluster->world, i, true);
        sim_sleep(rig.cluster, 5 * TTL_MS);
        for (unsigned i = 0; kind == 2 && i < 3; i++) sim_pause(rig.cluster->world, i, false);
        sim_join(rig.cluster);
        sim_start_all(rig.cluster);
        act(KV_SESSIONS_EXPIRE, 1);
        succeed(KV_VERB_CHECK_SESSION, "leader", "", 1);
    }
    sim_sleep(rig.cluster, 2 * TTL_MS);
    assert_true(act(KV_SESSIONS_DUE, 0));
    act(KV_SESSIONS_EXPIRE, 1);
    succeed(KV_VERB_CHECK_ABSENT, "leader", "", 0);
}

static void release_deleted_files(struct party *mount)
{
    const struct kv_op owed = {.code = KV_OWED, .off = kv_client_session(mount->client)};
    while (rig_call(mount, owed) == 0 && mount->reply.data.n)
        assert_int_equal(rig_call(mount, (struct kv_op){.code = KV_RELEASE, .data = mount->reply.data}), 0);
}

/* Proceeds in parts, like the gateway. The mounts of the rig release no file by themselves. */
static void delete_recursively(const char *prefix)
{
    const struct kv_entry_step step = {.verb = KV_VERB_DELETE_TREE, .key = slice_str(prefix)};
    struct kv_op op;
    do {
        assert_int_equal(kv_op_entries(VOLUME, &step, 1, KV_ENTRIES_IN_PARTS, &request, &op), 0);
        assert_int_equal(rig_call(&rig.kv, op), 0);
        release_deleted_files(&rig.a);
        release_deleted_files(&rig.b);
    } while (rig.kv.reply.off == KV_ENTRIES_MORE);
    succeed(KV_VERB_LIST, prefix, "", 0);
    assert_int_equal(reader_left(&reply.items), 0);
}

/* `worsen` keeps the small deletions from ending the shortage. */
static void assert_leaders_change_when_full(size_t value_bytes, void (*worsen)(void))
{
    char key[32];
    int status = KV_ENTRIES_DONE;
    assert_true(act(KV_SESSIONS_CREATE, 1));
    succeed(KV_VERB_LOCK, "leader", "one", 1);
    for (unsigned n = 0; status == KV_ENTRIES_DONE; n++) {
        assert_true(n < 5000);
        snprintf(key, sizeof key, "filler/%u", n);
        status = run(KV_VERB_SET, key, slice_of(FILLER, value_bytes), 0);
    }
    assert_int_equal(status, -ENOSPC);
    worsen();
    for (unsigned n = 0; n < 10; n++) {
        sim_sleep(rig.cluster, TTL_MS / 2);
        assert_true(act(KV_SESSIONS_RENEW, 1));
    }
    succeed(KV_VERB_UNLOCK, "leader", "one", 1);
    succeed(KV_VERB_LOCK, "leader", "one", 1);
    act(KV_SESSIONS_DESTROY, 1);
    assert_true(act(KV_SESSIONS_CREATE, 2));
    succeed(KV_VERB_LOCK, "leader", "two", 2);
    assert_int_equal(run(KV_VERB_SET, "large", slice_of(FILLER, KV_RESERVE_VALUE_MAX + 1), 0), -ENOSPC);
    delete_recursively("filler/");
    sim_sleep(rig.cluster, 10000);
    assert_int_equal(run(KV_VERB_SET, key, slice_of(FILLER, value_bytes), 0), KV_ENTRIES_DONE);
}

static void take_free_space(void) { rig_leave_free(&rig, 0); }

static void leaders_change_on_full_disks(void **state)
{
    rig_leave_free(&rig, 96ULL * MIB);
    assert_leaders_change_when_full(sizeof FILLER, take_free_space);
}

static void limit_memory(uint64_t bytes)
{
    for (unsigned i = 0; i < rig.cluster->opt.n; i++) rig.cluster->servers[i].memory_limit = bytes;
    sim_sleep(rig.cluster, 7000);
}

static void take_some_memory(void) { limit_memory(1950ULL * KIB); }

static void leaders_change_at_the_memory_budget(void **state)
{
    limit_memory(2ULL * MIB);
    assert_leaders_change_when_full(FS_INLINE_MAX, take_some_memory);
}

static void take_much_memory(void) { limit_memory(1400ULL * KIB); }

static void leaders_change_beyond_the_ceiling_of_memory(void **state)
{
    limit_memory(2ULL * MIB);
    assert_leaders_change_when_full(FS_INLINE_MAX, take_much_memory);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_read_sees_what_a_write_back_mount_has_not_sent),
        TEST(the_index_of_an_absent_key_covers_the_unsent_changes_of_its_directory),
        TEST(a_change_is_visible_on_a_caching_mount_when_it_returns),
        TEST(a_renewal_does_not_wait_for_a_silent_mount),
        TEST(no_outage_ends_a_session),
        TEST(leaders_change_on_full_disks),
        TEST(leaders_change_at_the_memory_budget),
        TEST(leaders_change_beyond_the_ceiling_of_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
