/* A program that runs from mount A cannot be overwritten by mount B or by a key/value client. */
#include "base/scoped.h"
#include "tests/sim/cache_rig.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "kv/proto/programs.h"
#include "mount/cache/programs.h"

#define ROOMY (64ULL * MIB)

static const struct cache_config modes[] = {{.bytes = ROOMY}, {.bytes = ROOMY, .writeback = true}, {.bytes = 0}};
enum { MODES = sizeof modes / sizeof *modes };

static uint64_t start_at(struct rig *r, unsigned a, unsigned b, enum format_level level)
{
    rig_start_mounts(r, modes[a], modes[b], level);
    const uint64_t ino = rig_make(&r->kv, FS_ROOT_INO, "tool", S_IFREG);
    rig_append(&r->b, ino, "code");
    assert_string_equal(rig_read(&r->a, ino), "code");
    cache_program_begins(r->a.cache, ino);
    sim_sleep(r->cluster, 200);
    return ino;
}

static uint64_t start(struct rig *r) { return start_at(r, 0, 0, LEVEL_NEWEST); }

static struct kv_op write_of(uint64_t ino)
{
    return (struct kv_op){.code = KV_WRITE, .ino = ino, .data = slice_str("new!")};
}

static struct kv_op key_change(enum kv_code code, const char *key)
{
    return (struct kv_op){.code = code, .name = slice_str(key), .data = slice_str(code == KV_DELETE ? "" : "new!")};
}

static void is_refused(struct party *p, struct kv_op op)
{
    assert_int_equal(rig_call(p, op), -ETXTBSY);
    assert_true(p->took_ns < NS_PER_S);
}

static void is_allowed(struct party *p, struct kv_op op)
{
    assert_true(rig_call(p, op) >= 0);
    assert_true(p->took_ns < NS_PER_S);
}

static void the_contents_stay_until_the_last_run_ends(void **state)
{
    for (unsigned i = 0; i < MODES * MODES; i++) {
        struct rig r;
        const uint64_t ino = start_at(&r, i / MODES, i % MODES, LEVEL_NEWEST);
        const uint64_t other = rig_make(&r.kv, FS_ROOT_INO, "other", S_IFREG);
        rig_append(&r.b, other, "more");
        cache_program_begins(r.a.cache, ino);
        is_refused(&r.b, (struct kv_op){.code = KV_SETATTR, .ino = ino, .flags = FS_SET_SIZE | FS_SET_MODE});
        is_refused(&r.b, (struct kv_op){.code = KV_COPY_RANGE, .ino = other, .ino2 = ino, .len = 4});
        is_refused(&r.kv, key_change(KV_PUT, "tool"));
        is_refused(&r.kv, key_change(KV_APPEND, "tool"));
        cache_program_ends(r.a.cache, ino);
        is_refused(&r.b, write_of(ino));
        assert_string_equal(rig_get(&r.kv, "tool"), "code");
        cache_program_ends(r.a.cache, ino);
        is_allowed(&r.b, write_of(ino));
        assert_string_equal(rig_read(&r.a, ino), "new!");
        rig_stop(&r);
    }
}

/* The leader must not take the holder for one that ignores recalls, and the writer must get no exclusive lease. */
static void a_persistent_writer_gets_nowhere(void **state)
{
    struct rig r;
    const uint64_t ino = start_at(&r, 0, 1, LEVEL_NEWEST);
    rig_warm(&r.b, FS_ROOT_INO, "tool");
    for (unsigned i = 0; i < 100; i++) is_refused(&r.b, write_of(ino));
    sim_sleep(r.cluster, 400000); /* An idle lease is returned after five minutes. */
    for (unsigned i = 0; i < 10; i++) is_refused(&r.b, write_of(ino));
    assert_string_equal(rig_get(&r.kv, "tool"), "code");
    rig_stop(&r);
}

static void other_changes_pass_and_end_no_protection(void **state)
{
    struct rig r;
    const uint64_t ino = start(&r);
    const struct slice tool = slice_str("tool"), old = slice_str("old");
    const struct kv_op changes[] = {
        {.code = KV_SETATTR, .ino = ino, .flags = FS_SET_MODE, .mode = 0700},
        {.code = KV_SETATTR, .ino = ino, .flags = FS_SET_MTIME},
        {.code = KV_SETXATTR, .ino = ino, .name = slice_str("user.a"), .data = old},
        {.code = KV_RENAME, .ino = FS_ROOT_INO, .name = tool, .ino2 = FS_ROOT_INO, .name2 = old},
        {.code = KV_LINK, .ino = ino, .ino2 = FS_ROOT_INO, .name = tool},
    };
    for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) {
        is_allowed(&r.b, changes[i]);
        is_refused(&r.b, write_of(ino));
    }
    is_refused(&r.kv, key_change(KV_SET, "tool")); /* It would overwrite a file with two names. */
    is_allowed(&r.kv, key_change(KV_DELETE, "old"));
    is_allowed(&r.kv, key_change(KV_SET, "tool"));
    assert_string_equal(rig_read(&r.a, ino), "code");
    assert_string_equal(rig_get(&r.kv, "tool"), "new!");
    cache_program_ends(r.a.cache, ino);
    rig_stop(&r);
}

static void a_silent_mount_loses_the_lease_and_takes_it_again(void **state)
{
    struct rig r;
    const uint64_t ino = start(&r);
    is_refused(&r.b, write_of(ino));
    rig_pause(&r.a, true);
    assert_int_equal(rig_call(&r.b, write_of(ino)), 0);
    assert_true(r.b.took_ns > NS_PER_S);
    rig_pause(&r.a, false);
    sim_sleep(r.cluster, 3000);
    is_refused(&r.b, write_of(ino));
    rig_stop(&r);
}

static void a_contended_file_is_protected(void **state)
{
    struct rig r;
    const uint64_t ino = start(&r);
    for (unsigned i = 0; i < 10; i++) {
        is_refused(&r.b, write_of(ino));
        cache_program_ends(r.a.cache, ino);
        for (unsigned n = 0; n < 10; n++) {
            is_allowed(&r.b, write_of(ino));
            assert_string_equal(rig_read(&r.a, ino), "new!");
        }
        cache_program_begins(r.a.cache, ino);
        sim_sleep(r.cluster, 100);
    }
    rig_stop(&r);
}

static uint64_t last_index(struct rig *r)
{
    rig_get(&r->kv, "tool");
    return r->kv.reply.index;
}

static void a_start_costs_no_commit(void **state)
{
    struct rig r;
    const uint64_t ino = start(&r), before = last_index(&r);
    for (unsigned i = 0; i < 40; i++) {
        cache_program_ends(r.a.cache, ino);
        cache_program_begins(r.a.cache, ino);
        sim_sleep(r.cluster, 30);
    }
    assert_in_range(last_index(&r), before, before + 5); /* The sessions are kept alive. */
    assert_true(before > 0);
    rig_stop(&r);
}

static void a_writer_that_came_first_goes_on(void **state)
{
    for (unsigned i = 0; i < MODES * MODES; i++) {
        struct rig r;
        const uint64_t ino = start_at(&r, i / MODES, i % MODES, LEVEL_NEWEST);
        const uint64_t other = rig_make(&r.kv, FS_ROOT_INO, "other", S_IFREG);
        rig_append(&r.a, other, "more");
        cache_writer_begins(r.b.cache, ino);
        for (unsigned n = 0; n < 20; n++) {
            is_allowed(&r.b, write_of(ino));
            sim_sleep(r.cluster, 300);
            is_allowed(&r.b, (struct kv_op){.code = KV_COPY_RANGE, .ino = other, .ino2 = ino, .off2 = 4, .len = 4});
            if (n % 4 == 0) assert_string_equal(rig_read(&r.a, ino), "new!more");
        }
        cache_writer_ends(r.b.cache, ino);
        sim_sleep(r.cluster, 4000);
        is_refused(&r.b, write_of(ino));
        rig_stop(&r);
    }
}

static int open_for_writing(struct party *p, uint64_t ino)
{
    SCOPED_BUF bytes = {0};
    const struct kv_op awaited = kv_wait_for_programs(ino, KV_WAIT_ONLY_PROGRAMS);
    kv_op_encode(&awaited, &bytes, NULL);
    return rig_call(p, (struct kv_op){.code = KV_LEASE_WAIT, .data = buf_slice(&bytes)});
}

static void an_open_recalls_only_a_program(void **state)
{
    struct rig r;
    const uint64_t ino = start(&r);
    cache_program_ends(r.a.cache, ino);
    rig_warm(&r.a, FS_ROOT_INO, "tool");
    rig_warm(&r.b, FS_ROOT_INO, "tool");
    const uint64_t recalls_of_a = cache_stats(r.a.cache).recalls, recalls_of_b = cache_stats(r.b.cache).recalls;
    assert_int_equal(open_for_writing(&r.kv, ino), 0);
    assert_int_equal(cache_stats(r.a.cache).recalls, recalls_of_a);
    cache_program_begins(r.a.cache, ino);
    sim_sleep(r.cluster, 50);
    assert_int_equal(open_for_writing(&r.kv, ino), -ETXTBSY);
    assert_int_equal(cache_stats(r.b.cache).recalls, recalls_of_b);
    rig_stop(&r);
}

/* Returns the inode of the only program after the first `skip`, or 0. */
static uint64_t listed_program(struct rig *r, uint64_t skip)
{
    struct kv_lock_entry entry = {0};
    assert_int_equal(rig_call(&r->kv, (struct kv_op){.code = KV_PROGRAM_LIST, .off = skip}), 0);
    struct reader in = reader_of(r->kv.reply.data);
    if (!kv_lock_entry_next(&in, &entry)) return 0;
    assert_true(reader_done(&in) && slice_eq(entry.path, slice_str("tool")));
    assert_int_equal(entry.lock.session, kv_client_session(r->a.client));
    return entry.ino;
}

static void every_leader_lists_the_programs(void **state)
{
    struct rig r;
    const uint64_t ino = start(&r);
    assert_int_equal(listed_program(&r, 0), ino);
    assert_int_equal(listed_program(&r, 1), 0);
    sim_server_stop(r.cluster, (unsigned)sim_leader(r.cluster));
    sim_sleep(r.cluster, 5000);
    assert_int_equal(listed_program(&r, 0), ino);
    cache_program_ends(r.a.cache, ino);
    sim_sleep(r.cluster, 50);
    assert_int_equal(listed_program(&r, 0), 0);
    rig_stop(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_contents_stay_until_the_last_run_ends),
        cmocka_unit_test(a_persistent_writer_gets_nowhere),
        cmocka_unit_test(other_changes_pass_and_end_no_protection),
        cmocka_unit_test(a_silent_mount_loses_the_lease_and_takes_it_again),
        cmocka_unit_test(a_contended_file_is_protected),
        cmocka_unit_test(a_start_costs_no_commit),
        cmocka_unit_test(a_writer_that_came_first_goes_on),
        cmocka_unit_test(an_open_recalls_only_a_program),
        cmocka_unit_test(every_leader_lists_the_programs),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
