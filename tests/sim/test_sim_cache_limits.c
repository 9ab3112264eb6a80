/* The cache at its limits: writers that never pause, directories that do not fit, and losses that concern several
 * programs. */
#include "tests/sim/cache_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "sim/check/check_log.h"

#define ROOMY      (64ULL * MIB)
#define TIGHT      (256ULL * KIB)
#define MANY_NAMES 2000u

static const char *long_name(unsigned n)
{
    static char name[FS_NAME_MAX + 1];
    snprintf(name, sizeof name, "%0200u", n);
    return name;
}

static uint64_t commits(const struct rig *r) { return sim_applied_last(r->cluster->checks); }

/* Several threads of mount A keep creating and writing files in the root directory. */
struct writer {
    struct party thread;
    bool created;
};

static void step_writer(struct writer *w, unsigned number)
{
    const struct kv_op create = {.code = KV_CREATE, .ino = FS_ROOT_INO, .name = slice_str(long_name(number))};
    const struct kv_op write = {.code = KV_WRITE, .ino = w->thread.reply.attr.ino, .data = slice_str("x")};
    if (w->thread.busy) return;
    assert_int_equal(w->thread.reply.status, 0);
    rig_begin(&w->thread, w->created ? write : create);
    w->created = !w->created;
}

static void list_beside_writers(struct kv_op listing)
{
    enum { WRITERS = 8, START = 20 * WRITERS, END = START + 300 * WRITERS };
    struct rig r;
    struct writer writers[WRITERS];
    rig_start(&r, true, ROOMY);
    for (unsigned i = 0; i < WRITERS; i++)
        writers[i] = (struct writer){.thread = {.cluster = r.cluster, .cache = r.a.cache}};
    for (unsigned i = 0; i <= START || (r.kv.busy && i < END); i++) {
        step_writer(&writers[i % WRITERS], i);
        if (i == START) rig_begin(&r.kv, listing);
        if (i % WRITERS == 0) sim_sleep(r.cluster, 1);
    }
    assert_false(r.kv.busy);
    assert_true(r.kv.reply.status >= 0);
    assert_true(cache_stats(r.a.cache).recalls > 0);
    rig_stop(&r);
    for (unsigned i = 0; i < WRITERS; i++) buf_free(&writers[i].thread.data);
}

static void busy_writers_do_not_starve_a_listing(void **state)
{
    list_beside_writers((struct kv_op){.code = KV_LIST, .len = MIB});
    list_beside_writers((struct kv_op){.code = KV_READDIR, .ino = FS_ROOT_INO, .len = MIB});
}

static void a_growing_directory_stays_within_the_memory_limit(void **state)
{
    struct rig r;
    rig_start(&r, true, TIGHT);
    for (unsigned i = 0; i < MANY_NAMES; i++) {
        rig_make(&r.a, FS_ROOT_INO, long_name(i), S_IFREG);
        sim_sleep(r.cluster, 1);
        assert_in_range(cache_stats(r.a.cache).bytes, 1, TIGHT);
    }
    assert_true(cache_stats(r.a.cache).local_changes > 0);
    rig_stop(&r);
}

static void a_listing_that_does_not_fit_is_not_fetched_again_and_again(void **state)
{
    struct rig r;
    rig_start(&r, false, TIGHT);
    for (unsigned i = 0; i < MANY_NAMES; i++) rig_make(&r.kv, FS_ROOT_INO, long_name(i), S_IFREG);
    uint64_t before = commits(&r);
    for (unsigned i = 0; i < MANY_NAMES; i++) {
        const struct kv_op lookup = {.code = KV_LOOKUP, .ino = FS_ROOT_INO, .name = slice_str(long_name(i))};
        assert_int_equal(rig_call(&r.a, lookup), 0);
    }
    assert_in_range(commits(&r) - before, 1, 20);
    rig_stop(&r);
}

static int sync_of(struct party *p, uint64_t ino) { return rig_call(p, (struct kv_op){.ino = ino}); }

static void a_sync_of_another_file_does_not_hide_a_loss(void **state)
{
    struct rig r;
    rig_start(&r, true, ROOMY);
    uint64_t other = rig_make(&r.a, FS_ROOT_INO, "other", S_IFREG);
    uint64_t dir = rig_make(&r.a, FS_ROOT_INO, "d", S_IFDIR);
    uint64_t file = rig_make(&r.a, dir, "f", S_IFREG);
    assert_int_equal(sync_of(&r.a, file), 0);
    rig_append(&r.a, file, "lost");
    rig_make(&r.a, dir, "lost", S_IFREG);
    rig_pause(&r.a, true);
    rig_put(&r.kv, "d/f", "conflict");
    rig_pause(&r.a, false);
    sim_sleep(r.cluster, 3000); /* A sync that is already waiting would fail in any case. */
    assert_int_equal(sync_of(&r.a, other), -EIO);
    assert_int_equal(sync_of(&r.a, other), 0);
    sim_sleep(r.cluster, 400000); /* The cache forgets idle inodes, but not their losses. */
    assert_int_equal(sync_of(&r.a, file), -EIO);
    assert_int_equal(sync_of(&r.a, dir), -EIO);
    assert_int_equal(sync_of(&r.a, file), 0);
    rig_stop(&r);
}

static uint64_t count_extents(const struct omap *map)
{
    const uint8_t kind = ROW_EXTENT;
    struct omap_iter it;
    uint64_t count = 0;
    for (omap_seek(&it, map, slice_of(&kind, 1)); it.valid && omap_iter_key(&it).p[0] == kind; omap_next(&it)) count++;
    return count;
}

/* Writes 12 MiB, and returns how many extent rows a node has gained by that. */
static uint64_t rows_after_writes(size_t size, uint32_t flags)
{
    static uint8_t data[MIB];
    struct rig r;
    uint64_t before = 0;
    rig_start(&r, true, ROOMY);
    struct kv_op op = {.code = KV_WRITE, .ino = rig_make(&r.a, FS_ROOT_INO, "f", S_IFREG), .flags = flags};
    const struct omap *map = kv_server_map(r.cluster->servers[sim_leader(r.cluster)].kv);
    /* The first 8 MiB only prove the speed of the link. */
    for (; op.off < 20ULL * MIB; op.off += size) {
        if (op.off == 8ULL * MIB) {
            assert_int_equal(sync_of(&r.a, op.ino), 0);
            before = count_extents(map);
        }
        op.data = slice_of(memset(data, (int)(op.off / size), size), size);
        assert_int_equal(rig_call(&r.a, op), 0);
        sim_sleep(r.cluster, size / (64ULL * KIB));
    }
    const struct fs_attr local = r.a.reply.attr;
    assert_int_equal(rig_call(&r.kv, (struct kv_op){.code = KV_GETATTR, .ino = op.ino}), 0);
    assert_int_equal(r.kv.reply.attr.version, local.version);
    assert_int_equal(r.kv.reply.attr.mtime, local.mtime);
    for (op.code = KV_READ, op.len = size, op.off = 18ULL * MIB; op.off < local.size; op.off += size) {
        assert_int_equal(rig_call(&r.kv, op), 0);
        assert_true(slice_eq(r.kv.reply.data, slice_of(memset(data, (int)(op.off / size), size), size)));
    }
    uint64_t rows = count_extents(map) - before;
    rig_stop(&r);
    return rows;
}

static void adjacent_writes_take_no_more_memory_than_large_ones(void **state)
{
    assert_int_equal(rows_after_writes(MIB, 0), 12);
    assert_int_equal(rows_after_writes(128ULL * KIB, 0), 12);
    assert_int_equal(rows_after_writes(128ULL * KIB, KV_AT_END), 12);
    assert_int_equal(rows_after_writes(4ULL * KIB, 0), 12);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(busy_writers_do_not_starve_a_listing),
        cmocka_unit_test(a_growing_directory_stays_within_the_memory_limit),
        cmocka_unit_test(a_listing_that_does_not_fit_is_not_fetched_again_and_again),
        cmocka_unit_test(adjacent_writes_take_no_more_memory_than_large_ones),
        cmocka_unit_test(a_sync_of_another_file_does_not_hide_a_loss),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
