/* One mount works while another one looks at the same files. The tests count commits, conflicts and misses. */
#include "tests/sim/writeback_scene.h"

#include <stdio.h>
#include <stdlib.h>

#include "sim/check/check_log.h"

#define FANOUT    6u
#define DEPTH     4u
#define NAMES     1554u /* in such a tree */
#define PAGE      (4ULL * KIB)
#define PROMPT_NS (100 * NS_PER_MS)

static const char *numbered(uint64_t n)
{
    static char name[24];
    snprintf(name, sizeof name, "%llu", (unsigned long long)n);
    return name;
}

static void succeed(struct party *p, struct kv_op op) { assert_int_equal(rig_call(p, op), 0); }
static uint64_t commits(const struct rig *r) { return sim_applied_last(r->cluster->checks); }
static struct kv_op read_op(uint64_t ino, uint64_t off)
{
    return (struct kv_op){KV_READ, .ino = ino, .off = off, .len = PAGE};
}

static struct kv_op large_append(uint64_t ino)
{
    static char bytes[256 * KIB];
    return (struct kv_op){KV_WRITE, .ino = ino, .flags = KV_AT_END,
                          .data = slice_of(memset(bytes, 'o', sizeof bytes), sizeof bytes)};
}

static uint64_t make_large_file(struct rig *r, uint64_t dir, uint64_t bytes)
{
    uint64_t file = rig_make(&r->kv, dir, "large", S_IFREG);
    while (r->kv.reply.attr.size < bytes) succeed(&r->kv, large_append(file));
    return file;
}

/* ---- asking again ---- */

static void a_watched_writer_keeps_write_back(void **state)
{
    struct scene s;
    start(&s);
    const struct kv_op looks[] = {read_op(s.file, 0), named(KV_READDIR, s.dir, ""), named(KV_LIST, 0, "d/"),
                                  named(KV_SNAPSHOT_CREATE, 0, "nightly")};
    for (unsigned i = 0; i < 2400; i++) {
        unsigned look = i / 200 % (i < 2200 ? 3 : 4);
        struct party *watcher = look < 2 ? &s.r.b : &s.r.kv;
        if (i % 200 == 0) rig_begin(watcher, looks[look]);
        if (i % 200 == 100) assert_true(!watcher->busy && watcher->reply.status == 0);
        rig_append(&s.r.a, s.file, "x");
        rig_make(&s.r.a, s.dir, numbered(i), S_IFREG);
        sim_sleep(s.r.cluster, 1);
    }
    assert_true(cache_stats(s.r.a.cache).recalls >= 12);
    assert_in_range(cache_stats(s.r.a.cache).synchronous_changes, 1, 240);
    rig_stop(&s.r);
}

static void two_busy_writers_rarely_recall(void **state)
{
    struct rig r;
    rig_start_writers(&r);
    uint64_t file = rig_make(&r.kv, FS_ROOT_INO, "f", S_IFREG);
    const struct kv_op append = {KV_WRITE, .ino = file, .flags = KV_AT_END, .data = slice_str("x")};
    for (unsigned ms = 0; ms < 3000; ms++) {
        for (unsigned i = 0; i < 20 && !r.a.busy; i++) rig_begin(&r.a, append);
        for (unsigned i = 0; i < 20 && !r.b.busy; i++) rig_begin(&r.b, append);
        sim_sleep(r.cluster, 1);
    }
    struct cache_stats a = cache_stats(r.a.cache), b = cache_stats(r.b.cache);
    assert_in_range(a.recalls + b.recalls, 1, min_u64(a.synchronous_changes, b.synchronous_changes) / 50);
    rig_stop(&r);
}

/* The other mount's pause is much shorter than the time that the distant one needs to repeat a write. */
static void a_distant_writer_gets_its_turn(void **state)
{
    for (unsigned writes = 0; writes < 2; writes++) {
        struct scene s;
        start(&s);
        const struct kv_op near = {writes ? KV_WRITE : KV_GETATTR, .ino = s.file, .data = slice_str("x")};
        sim_limit_machine(s.r.cluster->net, s.r.b.proc, 2ULL * MIB, 0);
        for (unsigned ms = 0; ms < 3000 && cache_stats(s.r.b.cache).synchronous_changes < 10; ms++) {
            if (!s.r.b.busy) rig_begin(&s.r.b, large_append(s.file));
            for (unsigned i = 0; i < 5 && !s.r.a.busy; i++) rig_begin(&s.r.a, near);
            sim_sleep(s.r.cluster, 1);
        }
        assert_int_equal(cache_stats(s.r.b.cache).synchronous_changes, 10);
        assert_in_range(cache_stats(s.r.b.cache).conflicts, 1, 3);
        rig_stop(&s.r);
    }
}

static bool was_refused(void *cache) { return cache_stats(cache).conflicts > 0; }

static void nobody_waits_for_a_writer_that_misses_its_turn(void **state)
{
    struct scene s;
    start(&s);
    rig_begin(&s.r.b, large_append(s.file));
    assert_true(sim_wait(s.r.cluster, was_refused, s.r.b.cache, 1000));
    rig_pause(&s.r.b, true);
    for (unsigned i = 0; i < 600; i++) {
        sim_sleep(s.r.cluster, 50);
        rig_append(&s.r.a, s.file, "x");
        assert_in_range(s.r.a.took_ns, i == 100, PROMPT_NS);
    }
    append_locally(&s.r.a, s.file, "x");
    rig_stop(&s.r);
}

/* ---- parents ---- */

/* The kernel checks the permissions of each directory of a path, and then looks up the next name. Only the
 * directory's own lease covers an absent one. */
static void resolve_path(struct scene *s)
{
    succeed(&s->r.a, named(KV_GETATTR, FS_ROOT_INO, ""));
    assert_int_equal(rig_call(&s->r.a, named(KV_LOOKUP, FS_ROOT_INO, "absent")), -ENOENT);
}

static void start_far_away(struct scene *s)
{
    start(s);
    for (unsigned i = 0; i < s->r.cluster->opt.n; i++) sim_slow_way(s->r.cluster->net, i, s->r.a.proc, 10 * NS_PER_MS);
}

static uint64_t misses_of_a_job(struct scene *s)
{
    uint64_t before = cache_stats(s->r.a.cache).misses;
    for (unsigned i = 0; i < 300; i++) resolve_path(s);
    return cache_stats(s->r.a.cache).misses - before;
}

static void a_parent_is_leased_again_after_rare_changes(void **state)
{
    for (unsigned far = 0; far < 2; far++) {
        struct scene s;
        (far ? start_far_away : start)(&s);
        for (unsigned i = 0; i < 3; i++) {
            sim_sleep(s.r.cluster, 4200);
            rig_warm(&s.r.a, FS_ROOT_INO, "d");
            rig_make(&s.r.b, FS_ROOT_INO, numbered(i), S_IFDIR);
        }
        assert_in_range(misses_of_a_job(&s), 1, 25);
        rig_stop(&s.r);
    }
}

static void a_busy_parent_is_leased_again_only_when_it_is_quiet(void **state)
{
    struct scene s;
    start_far_away(&s);
    unsigned changes = 0;
    for (; cache_stats(s.r.a.cache).recalls < 9; changes++) {
        assert_in_range(changes, 0, 3000);
        resolve_path(&s);
        resolve_path(&s);
        if (s.r.a.took_ns == 0) misses_of_a_job(&s); /* Each lease pays, so only the pause grows. */
        rig_make(&s.r.b, FS_ROOT_INO, "new", S_IFREG);
        succeed(&s.r.b, named(KV_UNLINK, FS_ROOT_INO, "new"));
    }
    assert_in_range(changes, 100, 3000);
    assert_in_range(misses_of_a_job(&s), 1, 45);
    rig_stop(&s.r);
}

/* ---- trees ---- */

static uint64_t make_tree(struct rig *r, uint64_t dir, const char *name, unsigned depth)
{
    uint64_t ino = rig_make(&r->kv, dir, name, depth ? S_IFDIR : S_IFREG);
    for (unsigned i = 0; depth && i < FANOUT; i++) make_tree(r, ino, numbered(i), depth - 1);
    return ino;
}

/* Applies `code` to each file. A WRITE goes only to some, and without listings, as in `git checkout`. */
static void walk(struct party *p, uint64_t dir, enum kv_code code)
{
    sim_sleep(p->cluster, 1);
    if (code != KV_WRITE) succeed(p, named(KV_READDIR, dir, ""));
    for (unsigned i = 0; i < FANOUT; i++) {
        succeed(p, named(KV_LOOKUP, dir, numbered(i)));
        const struct fs_attr child = p->reply.attr;
        const char alias[] = {(char)('a' + i), 0};
        if (code == KV_SETATTR)
            succeed(p, (struct kv_op){code, .ino = child.ino, .flags = FS_SET_MODE, .mode = S_IRWXU});
        if (S_ISDIR(child.mode)) walk(p, child.ino, code);
        if (code == KV_UNLINK) succeed(p, named(S_ISDIR(child.mode) ? KV_RMDIR : code, dir, numbered(i)));
        if (S_ISDIR(child.mode)) continue;
        if (code == KV_LINK) succeed(p, (struct kv_op){code, .ino = child.ino, .ino2 = dir, .name = slice_str(alias)});
        if (code == KV_RENAME)
            succeed(p, (struct kv_op){code, .ino = dir, .name = slice_str(numbered(i)), .ino2 = dir,
                                      .name2 = slice_str(alias)});
        if (code == KV_WRITE && i == 3) rig_append(p, child.ino, "x");
    }
}

static uint64_t make_seen_tree(struct rig *r, const char *name, unsigned depth)
{
    uint64_t top = make_tree(r, FS_ROOT_INO, name, depth);
    rig_warm(&r->b, FS_ROOT_INO, name);
    walk(&r->b, top, KV_LOOKUP);
    sim_sleep(r->cluster, 500);
    return top;
}

static void change_seen_tree(enum kv_code code, bool writeback)
{
    struct rig r;
    rig_start(&r, writeback, ROOMY);
    uint64_t other = make_seen_tree(&r, "other", 2);
    uint64_t top = make_seen_tree(&r, "top", DEPTH);
    assert_true(cache_stats(r.b.cache).leases > NAMES);
    uint64_t before = commits(&r);
    walk(&r.a, top, code);
    assert_in_range(cache_stats(r.a.cache).conflicts, 1, 15);
    if (writeback && code != KV_WRITE) assert_in_range(commits(&r) - before, 1, NAMES / 8);
    uint64_t misses = cache_stats(r.b.cache).misses;
    walk(&r.b, other, KV_LOOKUP);
    assert_int_equal(cache_stats(r.b.cache).misses, misses);
    rig_stop(&r);
}

static void a_seen_tree_is_returned_in_batches(void **state)
{
    static const enum kv_code codes[] = {KV_UNLINK, KV_SETATTR, KV_LINK, KV_RENAME, KV_WRITE};
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) change_seen_tree(codes[i], true);
    change_seen_tree(KV_UNLINK, false);
}

static void only_many_recalls_discard_cached_data(void **state)
{
    enum { FILES = 200 };
    struct rig r;
    uint64_t files[FILES];
    rig_start(&r, true, ROOMY);
    uint64_t dir = rig_make(&r.kv, FS_ROOT_INO, "data", S_IFDIR);
    for (unsigned i = 0; i < FILES; i++) rig_append(&r.kv, files[i] = rig_make(&r.kv, dir, numbered(i), S_IFREG), "x");
    for (unsigned i = 0; i < FILES; i++) rig_read(&r.b, rig_warm(&r.b, dir, numbered(i)));
    sim_sleep(r.cluster, 500);
    for (unsigned i = 0; i < 3; i++) rig_append(&r.a, files[i], "y");
    uint64_t misses = cache_stats(r.b.cache).misses;
    for (unsigned i = 0; i < FILES; i++) rig_read(&r.b, files[i]);
    assert_in_range(cache_stats(r.b.cache).misses - misses, 3, 12);
    sim_sleep(r.cluster, 100);
    for (unsigned i = 0; i < FILES; i++) rig_append(&r.a, files[i], "z");
    assert_in_range(cache_stats(r.a.cache).conflicts, 4, FILES / 10);
    rig_stop(&r);
}

static void a_silent_writer_has_no_guesses_beside_its_tree(void **state)
{
    for (unsigned removes = 0; removes < 2; removes++) {
        struct rig r;
        rig_start(&r, true, ROOMY);
        uint64_t top = make_tree(&r, FS_ROOT_INO, "top", 3);
        walk(&r.a, top, KV_LOOKUP);
        uint64_t neighbour = rig_warm(&r.a, top, "1");
        walk(&r.a, rig_warm(&r.a, top, "0"), removes ? KV_UNLINK : KV_SETATTR);
        if (removes) succeed(&r.a, named(KV_RMDIR, top, "0"));
        succeed(&r.a, SYNC);
        assert_true(cache_stats(r.a.cache).exclusive_leases > 0);
        rig_pause(&r.a, true);
        uint64_t started = sim_now(r.cluster->world);
        walk(&r.b, neighbour, KV_LOOKUP);
        assert_in_range(sim_now(r.cluster->world) - started, 0, PROMPT_NS);
        rig_stop(&r);
    }
}

static void a_wrong_guess_ignores_a_silent_mount(void **state)
{
    struct rig r;
    rig_start(&r, true, ROOMY);
    uint64_t top = make_tree(&r, FS_ROOT_INO, "top", 2);
    uint64_t spared = rig_make(&r.kv, top, "spared", S_IFDIR);
    rig_make(&r.kv, spared, "f", S_IFREG);
    rig_warm(&r.b, spared, "f");
    rig_pause(&r.b, true);
    uint64_t started = sim_now(r.cluster->world);
    walk(&r.a, top, KV_SETATTR);
    succeed(&r.a, SYNC);
    assert_in_range(sim_now(r.cluster->world) - started, 0, PROMPT_NS);
    locally(&r.a, named(KV_GETATTR, spared, "")); /* It has been guessed. */
    sim_sleep(r.cluster, 5000);
    rig_pause(&r.b, false);
    sim_sleep(r.cluster, 1000);
    locally(&r.b, named(KV_LOOKUP, spared, "f"));
    rig_stop(&r);
}

/* ---- readers ---- */

static void a_growing_log_is_read_ahead(void **state)
{
    enum { PAGES = 2048 };
    struct rig r;
    rig_start(&r, true, ROOMY);
    uint64_t file = make_large_file(&r, FS_ROOT_INO, PAGES * PAGE);
    rig_warm(&r.b, FS_ROOT_INO, "large");
    for (uint64_t i = 0; i < PAGES; i++) {
        if (i % 400 == 0) rig_append(&r.a, file, "line");
        if (i % 4 == 0) sim_sleep(r.cluster, 1);
        succeed(&r.b, read_op(file, i * PAGE));
    }
    assert_true(cache_stats(r.b.cache).recalls >= 5);
    assert_in_range(cache_stats(r.b.cache).misses, 1, PAGES / 8);
    assert_in_range(kv_client_read_stats(r.b.client).leader_bytes, PAGES * PAGE, PAGES * PAGE * 3 / 2);
    rig_stop(&r);
}

static uint64_t start_with_dirty_file(struct rig *r)
{
    rig_start(r, true, ROOMY);
    uint64_t file = make_large_file(r, FS_ROOT_INO, MIB);
    rig_warm(&r->a, FS_ROOT_INO, "large");
    succeed(&r->a, (struct kv_op){KV_WRITE, .ino = file, .off = 101 * PAGE - 1, .data = slice_str("n")});
    return file;
}

static void expect_last_byte(struct party *p, uint64_t file, uint64_t page, char byte)
{
    succeed(p, read_op(file, page * PAGE));
    assert_int_equal(p->reply.data.n, PAGE);
    assert_int_equal(p->data.p[PAGE - 1], byte);
}

static void a_read_waits_only_for_changes_of_its_range(void **state)
{
    struct rig r;
    uint64_t file = start_with_dirty_file(&r);
    expect_last_byte(&r.a, file, 101, 'o');
    assert_true(cache_stats(r.a.cache).uncommitted_bytes > 0);
    expect_last_byte(&r.a, file, 100, 'n');
    locally(&r.a, (struct kv_op){KV_WRITE, .ino = file, .off = 2ULL * MIB, .data = slice_str("after a hole")});
    expect_last_byte(&r.a, file, 300, 0);
    locally(&r.a, (struct kv_op){KV_SETATTR, .ino = file, .flags = FS_SET_SIZE, .len = 50 * PAGE});
    locally(&r.a, (struct kv_op){KV_SETATTR, .ino = file, .flags = FS_SET_SIZE, .len = MIB});
    expect_last_byte(&r.a, file, 70, 0);
    rig_stop(&r);
}

static void a_fetch_is_not_used_after_a_revocation(void **state)
{
    struct rig r;
    uint64_t file = start_with_dirty_file(&r);
    rig_begin(&r.a, read_op(file, 50 * PAGE));
    rig_pause(&r.a, true);
    succeed(&r.b, (struct kv_op){KV_WRITE, .ino = file, .off = 51 * PAGE - 1, .data = slice_str("b")});
    rig_pause(&r.a, false);
    assert_int_equal(rig_finish(&r.a), 0);
    expect_last_byte(&r.a, file, 50, 'b');
    assert_int_equal(rig_call(&r.a, SYNC), -EIO);
    rig_stop(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_watched_writer_keeps_write_back),
        cmocka_unit_test(two_busy_writers_rarely_recall),
        cmocka_unit_test(a_distant_writer_gets_its_turn),
        cmocka_unit_test(nobody_waits_for_a_writer_that_misses_its_turn),
        cmocka_unit_test(a_parent_is_leased_again_after_rare_changes),
        cmocka_unit_test(a_busy_parent_is_leased_again_only_when_it_is_quiet),
        cmocka_unit_test(a_seen_tree_is_returned_in_batches),
        cmocka_unit_test(only_many_recalls_discard_cached_data),
        cmocka_unit_test(a_silent_writer_has_no_guesses_beside_its_tree),
        cmocka_unit_test(a_wrong_guess_ignores_a_silent_mount),
        cmocka_unit_test(a_growing_log_is_read_ahead),
        cmocka_unit_test(a_read_waits_only_for_changes_of_its_range),
        cmocka_unit_test(a_fetch_is_not_used_after_a_revocation),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
