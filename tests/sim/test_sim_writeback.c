/* Write-back keeps what programs wrote: late changes, rescues, slow links, pauses of the leader, and times. */
#include "tests/sim/cache_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "kv/lock/table.h"
#include "kv/store/interrupted.h"
#include "sim/check_log.h"

#define ROOMY          (64ULL * MIB)
#define SYNC           ((struct kv_op){0})
#define SESSION_END_MS 70000u
#define SLOW_LINK      87500u /* bytes per second: 700 kbit/s */
#define OWNER          1000u

/* Mount A has committed "synced" to d/f. */
struct scene {
    struct rig r;
    uint64_t dir, file;
};

static struct kv_op named(enum kv_code code, uint64_t dir, const char *name)
{
    return (struct kv_op){.code = code, .ino = dir, .name = slice_str(name), .len = MIB};
}

static struct kv_op renaming(uint64_t dir, const char *from, const char *to)
{
    return (struct kv_op){.code = KV_RENAME, .ino = dir, .name = slice_str(from), .ino2 = dir, .name2 = slice_str(to)};
}

static void locally(struct party *p, struct kv_op op)
{
    assert_int_equal(rig_call(p, op), 0);
    assert_int_equal(p->took_ns, 0);
}

static void append_locally(struct party *p, uint64_t ino, const char *text)
{
    locally(p, (struct kv_op){.code = KV_WRITE, .ino = ino, .flags = 1, .data = slice_str(text)});
}

static uint64_t create_locally(struct scene *s, const char *name, uint32_t uid, const char *text)
{
    struct kv_op op = named(KV_CREATE, s->dir, name);
    op.uid = uid;
    op.mode = ACCESSPERMS;
    locally(&s->r.a, op);
    uint64_t ino = s->r.a.reply.attr.ino;
    append_locally(&s->r.a, ino, text);
    return ino;
}

static void start(struct scene *s)
{
    rig_start(&s->r, true, ROOMY);
    s->dir = rig_make(&s->r.a, FS_ROOT_INO, "d", S_IFDIR);
    s->file = rig_make(&s->r.a, s->dir, "f", S_IFREG);
    rig_append(&s->r.a, s->file, "synced");
    assert_int_equal(rig_call(&s->r.a, SYNC), 0);
}

static struct omap *leader_map(const struct rig *r)
{
    return kv_server_map(r->cluster->servers[sim_leader(r->cluster)].kv);
}

static void cut(struct party *p, bool outgoing, bool incoming)
{
    for (unsigned i = 0; i < p->cluster->opt.n; i++) {
        sim_cut(p->cluster->net, p->proc, i, outgoing);
        sim_cut(p->cluster->net, i, p->proc, incoming);
    }
}

static void lose_session(struct scene *s)
{
    uint64_t session = kv_client_session(s->r.a.client);
    struct kv__holder holder;
    sim_sleep(s->r.cluster, SESSION_END_MS);
    assert_false(kv__holder_load(leader_map(&s->r), session, &holder));
}

/* Another client overwrites d/f while mount A is paused. */
static void conflict(struct scene *s)
{
    rig_pause(&s->r.a, true);
    rig_put(&s->r.kv, "d/f", "theirs");
    rig_pause(&s->r.a, false);
}

/* Reads a file of the only rescue. Its attributes are left in the reply. */
static struct slice rescued(struct rig *r, const char *path)
{
    char key[FS_KEY_MAX];
    struct slice name;
    struct fs_attr attr;
    assert_int_equal(rig_call(&r->kv, named(KV_LOOKUP, FS_ROOT_INO, "lost+found")), 0);
    assert_int_equal(rig_call(&r->kv, named(KV_READDIR, r->kv.reply.attr.ino, "")), 0);
    struct reader in = reader_of(r->kv.reply.data);
    assert_true(kv_dirent_next(&in, &name, &attr));
    assert_true(reader_done(&in));
    snprintf(key, sizeof key, "lost+found/%.*s/%s", (int)name.n, (const char *)name.p, path);
    return rig_call(&r->kv, named(KV_GET, 0, key)) == 0 ? r->kv.reply.data : slice_str("absent");
}

#define assert_rescued(r, path, text) assert_true(slice_eq(rescued(r, path), slice_of(text, sizeof(text) - 1)))

static void assert_counts(struct scene *s, uint64_t late, uint64_t rescued_files)
{
    struct cache_stats stats = cache_stats(s->r.a.cache);
    struct kv__writeback_totals totals = kv__writeback_totals(leader_map(&s->r));
    assert_int_equal(stats.late_changes, late);
    assert_int_equal(totals.late_changes, late);
    assert_int_equal(stats.rescued_files, rescued_files);
    assert_int_equal(totals.rescued_files, rescued_files);
    assert_int_equal(totals.rescued_changes, stats.rescued_changes);
    assert_int_equal(stats.uncommitted_bytes, 0);
}

/* ---- late changes ---- */

static void late_changes_recall_the_readers_of_the_old_state(void **state)
{
    struct scene s;
    start(&s);
    append_locally(&s.r.a, s.file, "+late");
    uint64_t created = create_locally(&s, "new", 0, "fresh");
    rig_pause(&s.r.a, true);
    assert_string_equal(rig_read(&s.r.b, s.file), "synced");
    sim_sleep(s.r.cluster, 1000);
    rig_warm(&s.r.b, s.dir, "f");
    assert_string_equal(rig_read(&s.r.b, s.file), "synced");
    rig_pause(&s.r.a, false);
    assert_string_equal(rig_read(&s.r.a, created), "fresh");
    assert_int_equal(rig_call(&s.r.a, SYNC), 0);
    assert_string_equal(rig_read(&s.r.b, s.file), "synced+late");
    assert_true(cache_stats(s.r.b.cache).recalls > 0);
    assert_counts(&s, 3, 0);
    rig_stop(&s.r);
}

static void a_new_session_applies_them_without_its_temporary_files(void **state)
{
    struct scene s;
    start(&s);
    uint64_t temporary = create_locally(&s, "tmp", 0, "x");
    locally(&s.r.a, (struct kv_op){.code = KV_UNLINK, .ino = s.dir, .name = slice_str("tmp"), .flags = 1});
    assert_int_equal(rig_call(&s.r.a, SYNC), 0);
    append_locally(&s.r.a, temporary, "gone");
    create_locally(&s, "new", 0, "fresh");
    rig_pause(&s.r.a, true);
    lose_session(&s);
    rig_pause(&s.r.a, false);
    assert_int_equal(rig_call(&s.r.a, SYNC), 0);
    assert_string_equal(rig_get(&s.r.kv, "d/new"), "fresh");
    assert_int_equal(cache_stats(s.r.a.cache).losses, 0);
    rig_stop(&s.r);
}

/* The other client's change of the first chunk's file must neither be undone nor count as a conflict. */
static void a_chunk_whose_reply_was_lost_is_applied_once(void **state)
{
    struct scene s;
    start(&s);
    append_locally(&s.r.a, s.file, "+once");
    cut(&s.r.a, false, true);
    sim_sleep(s.r.cluster, 30);
    cut(&s.r.a, true, true);
    create_locally(&s, "new", 0, "fresh");
    lose_session(&s);
    assert_string_equal(rig_get(&s.r.kv, "d/f"), "synced+once");
    rig_append(&s.r.kv, s.file, "+theirs");
    cut(&s.r.a, false, false);
    assert_int_equal(rig_call(&s.r.a, SYNC), 0);
    assert_string_equal(rig_get(&s.r.kv, "d/f"), "synced+once+theirs");
    assert_string_equal(rig_get(&s.r.kv, "d/new"), "fresh");
    assert_counts(&s, 2, 0);
    rig_stop(&s.r);
}

static bool has_resumed(void *arg)
{
    struct rig *r = arg;
    struct kv__holder holder;
    return kv__holder_load(leader_map(r), kv_client_session(r->a.client), &holder) && holder.resumed;
}

static void an_interrupted_recovery_starts_again(void **state)
{
    struct scene s;
    start(&s);
    append_locally(&s.r.a, s.file, "+late");
    rig_pause(&s.r.a, true);
    assert_string_equal(rig_get(&s.r.kv, "d/f"), "synced");
    rig_pause(&s.r.a, false);
    assert_true(sim_wait(s.r.cluster, has_resumed, &s.r, 10000));
    cut(&s.r.a, true, true);
    lose_session(&s);
    assert_string_equal(rig_get(&s.r.kv, "d/f"), "synced");
    cut(&s.r.a, false, false);
    assert_int_equal(rig_call(&s.r.a, SYNC), 0);
    assert_string_equal(rig_get(&s.r.kv, "d/f"), "synced+late");
    assert_counts(&s, 1, 0);
    rig_stop(&s.r);
}

static void the_store_keeps_only_the_newest_interrupted_streams(void **state)
{
    struct omap *map = omap_new();
    struct kv__interrupted row;
    for (uint64_t i = 0; i <= KV_INTERRUPTED_MAX; i++)
        kv__interrupted_add(map, &(struct kv__holder){.epoch = 5000 - i}, i);
    assert_int_equal(omap_count(map), KV_INTERRUPTED_MAX);
    assert_false(kv__interrupted_load(map, 5000, &row));
    assert_true(kv__interrupted_load(map, 5000 - KV_INTERRUPTED_MAX, &row));
    omap_free(map);
}

/* ---- rescues ---- */

static void a_conflict_applies_nothing_and_saves_every_file(void **state)
{
    struct scene s;
    start(&s);
    create_locally(&s, "tmp", OWNER, "whole");
    locally(&s.r.a, renaming(s.dir, "tmp", "final"));
    create_locally(&s, "removed", 0, "x");
    locally(&s.r.a, named(KV_UNLINK, s.dir, "removed"));
    uint64_t cut_short = create_locally(&s, "short", 0, "123456");
    locally(&s.r.a, (struct kv_op){.code = KV_SETATTR, .ino = cut_short, .flags = FS_SET_SIZE, .len = 2});
    append_locally(&s.r.a, cut_short, "x");
    append_locally(&s.r.a, s.file, "+mine");
    conflict(&s);
    assert_int_equal(rig_call(&s.r.a, SYNC), -EIO);
    assert_counts(&s, 0, 3);
    assert_string_equal(rig_get(&s.r.kv, "d/f"), "theirs");
    assert_int_equal(rig_call(&s.r.kv, named(KV_GET, 0, "d/final")), -ENOENT);
    assert_rescued(&s.r, "d/f", "\0\0\0\0\0\0+mine");
    assert_rescued(&s.r, "d/short", "12x");
    assert_rescued(&s.r, "d/removed", "absent");
    assert_rescued(&s.r, "d/final", "whole");
    assert_int_equal(s.r.kv.reply.attr.uid, OWNER);
    assert_int_equal(s.r.kv.reply.attr.mode, S_IFREG | S_IRUSR | S_IWUSR);
    assert_int_equal(rig_call(&s.r.a, SYNC), 0);
    rig_stop(&s.r);
}

static void a_change_of_attributes_is_a_conflict(void **state)
{
    struct scene s;
    start(&s);
    append_locally(&s.r.a, s.file, "+mine");
    rig_pause(&s.r.a, true);
    assert_int_equal(rig_call(&s.r.b, (struct kv_op){.code = KV_SETATTR, .ino = s.file, .flags = FS_SET_MODE}), 0);
    rig_pause(&s.r.a, false);
    assert_int_equal(rig_call(&s.r.a, SYNC), -EIO);
    assert_counts(&s, 0, 1);
    rig_stop(&s.r);
}

static void lose_a_lock(bool revoked_first)
{
    struct scene s;
    struct buf lock = {0};
    start(&s);
    kv__lock_encode(&(struct kv_lock){.type = KV_LOCK_EXCLUSIVE, .last = KV_LOCK_EOF, .id = 1}, &lock);
    const struct kv_op take = {.code = KV_LOCK, .ino = s.file, .mode = LOCK_SET, .data = buf_slice(&lock)};
    assert_int_equal(rig_call(&s.r.a, take), 0);
    create_locally(&s, "guarded", 0, "mine");
    rig_pause(&s.r.a, true);
    if (revoked_first) assert_string_equal(rig_get(&s.r.kv, "d/f"), "synced");
    lose_session(&s);
    rig_pause(&s.r.a, false);
    assert_int_equal(rig_call(&s.r.a, SYNC), -EIO);
    assert_int_equal(rig_call(&s.r.kv, named(KV_GET, 0, "d/guarded")), -ENOENT);
    assert_rescued(&s.r, "d/guarded", "mine");
    buf_free(&lock);
    rig_stop(&s.r);
}

static void a_mount_that_lost_a_lock_applies_nothing(void **state)
{
    lose_a_lock(false);
    lose_a_lock(true);
}

static void a_damaged_file_keeps_its_name_until_it_is_rewritten(void **state)
{
    struct scene s;
    start(&s);
    rig_make(&s.r.a, s.dir, "good", S_IFREG);
    assert_int_equal(rig_call(&s.r.a, SYNC), 0);
    append_locally(&s.r.a, s.file, "+mine");
    conflict(&s);
    const struct kv_op link = {.code = KV_LINK, .ino = s.file, .ino2 = s.dir, .name = slice_str("link")};
    struct kv_op exchange = renaming(s.dir, "good", "f");
    exchange.flags = FS_RENAME_EXCHANGE;
    /* The first round has no leases, and the later ones have exclusive leases. */
    for (unsigned round = 0; round < 3; round++) {
        assert_int_equal(rig_call(&s.r.a, renaming(s.dir, "f", "good")), -EIO);
        assert_int_equal(rig_call(&s.r.a, exchange), -EIO);
        assert_int_equal(rig_call(&s.r.a, link), -EIO);
        sim_sleep(s.r.cluster, 3000);
        assert_int_equal(rig_call(&s.r.a, renaming(s.dir, "good", "other")), 0);
        assert_int_equal(rig_call(&s.r.a, renaming(s.dir, "other", "good")), 0);
        rig_append(&s.r.a, s.file, "+more");
    }
    assert_int_equal(rig_call(&s.r.a, (struct kv_op){.code = KV_SETATTR, .ino = s.file, .flags = FS_SET_SIZE}), 0);
    assert_int_equal(rig_call(&s.r.a, link), 0);
    assert_int_equal(rig_call(&s.r.a, renaming(s.dir, "f", "good")), 0);
    rig_stop(&s.r);
}

static void a_refused_rescue_waits_and_avoids_a_taken_name(void **state)
{
    struct scene s;
    start(&s);
    rig_put(&s.r.kv, "lost+found", "not a directory");
    append_locally(&s.r.a, s.file, "+mine");
    rig_pause(&s.r.a, true);
    rig_put(&s.r.kv, "d/f", "theirs");
    assert_int_equal(
        rig_call(
            &s.r.kv,
            (struct kv_op){.code = KV_SETFLAGS, .ino = FS_ROOT_INO, .flags = FS_FLAG_IMMUTABLE, .mode = FS_FLAGS_ALL}),
        0);
    rig_pause(&s.r.a, false);
    assert_int_equal(rig_call(&s.r.a, SYNC), -EIO);
    rig_append(&s.r.a, s.file, "+the mount works");
    assert_int_equal(rig_call(&s.r.a, SYNC), 0);
    assert_int_equal(cache_log_uncommitted(s.r.a.cache, "unsaved"), 1);
    assert_int_equal(rig_call(&s.r.kv, (struct kv_op){.code = KV_SETFLAGS, .ino = FS_ROOT_INO, .mode = FS_FLAGS_ALL}),
                     0);
    sim_sleep(s.r.cluster, 5000);
    assert_counts(&s, 0, 1);
    assert_int_equal(rig_call(&s.r.kv, named(KV_LIST, 0, "lost+found.1/")), 0);
    assert_true(s.r.kv.reply.data.n > 0);
    rig_stop(&s.r);
}

/* ---- silence ---- */

static struct kv_op big_write(uint64_t ino, size_t bytes)
{
    static const uint8_t zeros[MIB];
    return (struct kv_op){.code = KV_WRITE, .ino = ino, .flags = 1, .data = slice_of(zeros, bytes)};
}

static void recall_over_a_slow_link(size_t write_bytes)
{
    struct scene s;
    start(&s);
    sim_limit_machine(s.r.cluster->net, s.r.a.proc, SLOW_LINK, 0);
    uint64_t until = sim_now(s.r.cluster->world) + 30 * NS_PER_S;
    for (unsigned tick = 0; sim_now(s.r.cluster->world) < until; tick++) {
        for (unsigned i = 0; i < 1000 && !s.r.a.busy; i++) rig_begin(&s.r.a, big_write(s.file, write_bytes));
        if (tick % 500 == 50) {
            assert_false(s.r.kv.busy);
            assert_in_range(s.r.kv.took_ns * (tick > 50), 0, 1200 * NS_PER_MS);
            rig_begin(&s.r.kv, named(KV_READDIR, s.dir, ""));
        }
        sim_sleep(s.r.cluster, 10);
    }
    assert_int_equal(rig_finish(&s.r.a), 0);
    assert_int_equal(rig_call(&s.r.a, SYNC), 0);
    assert_counts(&s, 0, 0);
    assert_true(sim_machine_sent(s.r.cluster->net, s.r.a.proc) > 25ULL * SLOW_LINK);
    rig_stop(&s.r);
}

static void a_recall_over_a_slow_link_takes_about_a_second(void **state)
{
    recall_over_a_slow_link((size_t)4 * KIB);
    recall_over_a_slow_link(MIB);
}

/* The link becomes slow after the mount has learned that it is fast. */
static void a_chunk_that_is_arriving_is_not_silence(void **state)
{
    struct scene s;
    start(&s);
    assert_int_equal(rig_call(&s.r.a, big_write(s.file, MIB)), 0);
    rig_append(&s.r.a, s.file, "x");
    assert_int_equal(rig_call(&s.r.a, SYNC), 0);
    sim_limit_machine(s.r.cluster->net, s.r.a.proc, SLOW_LINK / 2, 0);
    locally(&s.r.a, big_write(s.file, MIB));
    assert_int_equal(rig_call(&s.r.kv, named(KV_LOOKUP, s.dir, "f")), 0);
    assert_true(s.r.kv.took_ns > 20 * NS_PER_S);
    assert_true(s.r.kv.reply.attr.size > 2ULL * MIB);
    rig_stop(&s.r);
}

static void a_mount_that_only_pings_is_revoked(void **state)
{
    struct scene s;
    start(&s);
    cut(&s.r.a, false, true);
    sim_reset(s.r.cluster->net, s.r.a.proc, s.r.a.proc);
    assert_string_equal(rig_get(&s.r.kv, "d/f"), "synced");
    assert_in_range(s.r.kv.took_ns, 9 * NS_PER_S, 11 * NS_PER_S);
    rig_stop(&s.r);
}

static void pause_nodes(struct rig *r, bool paused)
{
    for (unsigned i = 0; i < r->cluster->opt.n; i++) sim_pause(r->cluster->world, i, paused);
}

static void a_pause_of_the_leader_is_not_the_silence_of_a_mount(void **state)
{
    struct scene s;
    start(&s);
    append_locally(&s.r.a, s.file, "+dirty");
    int leader = sim_leader(s.r.cluster);
    rig_pause(&s.r.a, true);
    rig_begin(&s.r.kv, named(KV_GET, 0, "d/f"));
    sim_sleep(s.r.cluster, 400);
    pause_nodes(&s.r, true);
    rig_pause(&s.r.kv, true);
    sim_sleep(s.r.cluster, 11000);
    pause_nodes(&s.r, false);
    rig_pause(&s.r.kv, false);
    sim_sleep(s.r.cluster, 5000);
    rig_pause(&s.r.a, false);
    assert_int_equal(rig_finish(&s.r.kv), 0);
    assert_string_equal((const char *)s.r.kv.data.p, "synced+dirty");
    assert_int_equal(sim_leader(s.r.cluster), leader);
    rig_stop(&s.r);
}

/* ---- times and lookups ---- */

/* A renewal waits in the paused mount's socket, so its time is old when the mount reads it. */
static void times_after_a_pause(int64_t clock_error)
{
    struct scene s;
    start(&s);
    uint64_t stamp = rig_make(&s.r.kv, FS_ROOT_INO, "stamp", S_IFREG);
    sim_wall_offset(s.r.cluster->world, s.r.a.proc, clock_error);
    for (unsigned round = 0; round < 10; round++) {
        rig_append(&s.r.a, s.file, "x");
        sim_sleep(s.r.cluster, 150);
        rig_pause(&s.r.a, true);
        sim_sleep(s.r.cluster, 400);
        rig_append(&s.r.kv, stamp, "x");
        rig_pause(&s.r.a, false);
        sim_sleep(s.r.cluster, 1);
        append_locally(&s.r.a, s.file, "x");
        assert_true(s.r.a.reply.attr.mtime > s.r.kv.reply.attr.mtime);
        rig_append(&s.r.kv, stamp, "x");
        assert_true(s.r.kv.reply.attr.mtime > s.r.a.reply.attr.mtime);
    }
    rig_stop(&s.r);
}

static void times_never_run_backwards(void **state)
{
    times_after_a_pause(0);
    times_after_a_pause(200 * (int64_t)NS_PER_MS);
    times_after_a_pause(-3600 * (int64_t)NS_PER_S);
}

static void a_busy_ancestor_costs_no_commits(void **state)
{
    enum { FILES = 300 };
    struct scene s;
    char name[16];
    start(&s);
    for (unsigned i = 0; i < 2; i++) {
        rig_warm(&s.r.a, FS_ROOT_INO, "d");
        rig_put(&s.r.kv, i ? "lock" : "other lock", "");
        sim_sleep(s.r.cluster, i ? 0 : 1100);
    }
    uint64_t commits = sim_applied_last(s.r.cluster->checks);
    for (unsigned i = 0; i < FILES; i++) {
        assert_int_equal(rig_call(&s.r.a, named(KV_LOOKUP, FS_ROOT_INO, "d")), 0);
        assert_true(s.r.a.took_ns > 0);
        assert_int_equal(s.r.a.reply.attr.size, 1 + i);
        snprintf(name, sizeof name, "%u", i);
        rig_make(&s.r.a, s.dir, name, S_IFREG);
    }
    assert_in_range(sim_applied_last(s.r.cluster->checks) - commits, 1, FILES / 10);
    rig_stop(&s.r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(late_changes_recall_the_readers_of_the_old_state),
        cmocka_unit_test(a_new_session_applies_them_without_its_temporary_files),
        cmocka_unit_test(a_chunk_whose_reply_was_lost_is_applied_once),
        cmocka_unit_test(an_interrupted_recovery_starts_again),
        cmocka_unit_test(the_store_keeps_only_the_newest_interrupted_streams),
        cmocka_unit_test(a_conflict_applies_nothing_and_saves_every_file),
        cmocka_unit_test(a_change_of_attributes_is_a_conflict),
        cmocka_unit_test(a_mount_that_lost_a_lock_applies_nothing),
        cmocka_unit_test(a_damaged_file_keeps_its_name_until_it_is_rewritten),
        cmocka_unit_test(a_refused_rescue_waits_and_avoids_a_taken_name),
        cmocka_unit_test(a_recall_over_a_slow_link_takes_about_a_second),
        cmocka_unit_test(a_chunk_that_is_arriving_is_not_silence),
        cmocka_unit_test(a_mount_that_only_pings_is_revoked),
        cmocka_unit_test(a_pause_of_the_leader_is_not_the_silence_of_a_mount),
        cmocka_unit_test(times_never_run_backwards),
        cmocka_unit_test(a_busy_ancestor_costs_no_commits),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
