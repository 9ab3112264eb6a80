/* test_sim_small_files.c - scans that read small files. The tests count waits and fetched bytes. */
#include <stdio.h>
#include <stdlib.h>

#include "tests/sim/writeback_scene.h"

enum { FILE_BYTES = 3000, PRIME = 7919 };

/* Each directory of the tree has `width` entries. The files contain their inode numbers. */
struct shape {
    unsigned depth, width;
    size_t bytes;
};

struct style {
    unsigned every; /* It reads one in so many files, or none. */
    bool shuffled;
};

static const struct shape source_tree = {4, 5, FILE_BYTES};
static const struct style grep = {.every = 1}, du = {0};

static struct rig rig;
static struct shape shape;
static unsigned reads, waits;

static const char *numbered(uint64_t n)
{
    static char name[24];
    snprintf(name, sizeof name, "%06llu", (unsigned long long)n);
    return name;
}

static uint64_t make_tree(uint64_t dir, const char *name, unsigned depth)
{
    static char text[256 * KIB];
    uint64_t ino = rig_make(&rig.kv, dir, name, depth ? S_IFDIR : S_IFREG);
    snprintf(text, sizeof text, "%s", numbered(ino));
    const struct kv_op fill = {KV_WRITE, .ino = ino, .data = slice_of(text, shape.bytes)};
    if (!depth) assert_int_equal(rig_call(&rig.kv, fill), 0);
    for (unsigned i = 0; depth && i < shape.width; i++) make_tree(ino, numbered(i), depth - 1);
    return ino;
}

static uint64_t start_with(struct shape chosen, uint64_t cache_bytes)
{
    shape = chosen;
    rig_start(&rig, false, cache_bytes);
    for (unsigned i = 0; i < rig.cluster->opt.n; i++) sim_slow_way(rig.cluster->net, i, rig.a.proc, 10 * NS_PER_MS);
    return make_tree(FS_ROOT_INO, "top", shape.depth);
}

/* A wait that is much shorter than a round trip is for the rest of a batch of replies. */
static uint64_t call(struct kv_op op)
{
    assert_int_equal(rig_call(&rig.a, op), 0);
    waits += rig.a.took_ns > 2 * NS_PER_MS;
    return rig.a.reply.attr.ino;
}

static void read_file(uint64_t ino)
{
    call((struct kv_op){KV_READ, .ino = ino, .len = FILE_BYTES});
    assert_string_equal((const char *)rig.a.data.p, numbered(ino));
    reads++;
}

static void read_child(uint64_t dir, uint64_t number) { read_file(call(named(KV_LOOKUP, dir, numbered(number)))); }

static void visit(uint64_t dir, unsigned depth, struct style style)
{
    call(named(KV_READDIR, dir, ""));
    for (unsigned i = 0; i < shape.width; i++) {
        uint64_t ino = call(named(KV_LOOKUP, dir, numbered(style.shuffled ? (i * PRIME + dir) % shape.width : i)));
        if (depth > 1) visit(ino, depth - 1, style);
        if (depth == 1 && style.every && i % style.every == 0) read_file(ino);
    }
}

static void scan(uint64_t top, struct style style)
{
    reads = waits = 0;
    visit(top, shape.depth, style);
    if (getenv("QFS_FIGURES")) printf("%u reads, %u waits\n", reads, waits);
}

static uint64_t files_fetched(void)
{
    sim_sleep(rig.cluster, 100);
    return kv_client_read_stats(rig.a.client).leader_bytes / shape.bytes;
}

static void a_cold_scan_rarely_waits(void **state)
{
    const struct shape shapes[] = {source_tree, {1, 1500, FILE_BYTES}, {2, 25, FILE_BYTES}};
    for (unsigned i = 0; i < 3; i++) {
        scan(start_with(shapes[i], ROOMY), grep);
        assert_in_range(waits, 1, reads / 12);
        assert_int_equal(files_fetched(), reads);
        rig_stop(&rig);
    }
}

/* cp -r visits each directory in the order of its inode numbers. */
static void another_order_within_directories_gains_too(void **state)
{
    scan(start_with((struct shape){2, 25, FILE_BYTES}, ROOMY), (struct style){.every = 1, .shuffled = true});
    assert_in_range(waits, 1, reads / 5);
    rig_stop(&rig);
}

static void only_reads_fetch_data_and_only_in_their_tree(void **state)
{
    uint64_t top = start_with(source_tree, ROOMY), other = make_tree(FS_ROOT_INO, "unread", shape.depth);
    rig_warm(&rig.a, FS_ROOT_INO, "top");
    scan(top, du);
    assert_int_equal(files_fetched(), 0);
    scan(top, grep);
    assert_in_range(waits, 1, reads / 20);
    const unsigned files = reads;
    scan(other, du);
    assert_int_equal(files_fetched(), files);
    rig_stop(&rig);
}

static void picking_files_fetches_few_others(void **state)
{
    struct prng rng;
    scan(start_with((struct shape){2, 24, FILE_BYTES}, ROOMY), (struct style){.every = 3});
    assert_in_range(files_fetched(), reads, reads + reads / 10);
    rig_stop(&rig);

    uint64_t top = start_with((struct shape){1, 4000, FILE_BYTES}, ROOMY);
    scan(top, du);
    for (prng_seed(&rng, 1); reads < 300;) read_child(top, prng_between(&rng, 0, shape.width - 1));
    assert_in_range(files_fetched(), reads - reads / 10, reads + reads / 10);
    rig_stop(&rig);
}

static void a_small_cache_fetches_each_file_once(void **state)
{
    scan(start_with((struct shape){1, 300, 60000}, 4ULL * MIB), grep);
    assert_in_range(waits, 1, reads / 3);
    assert_in_range(files_fetched(), reads - 2, reads + 2);
    assert_in_range(cache_stats(rig.a.cache).bytes, MIB, 4ULL * MIB);
    rig_stop(&rig);
}

static void a_file_that_was_fetched_ahead_shows_a_later_change(void **state)
{
    uint64_t top = start_with((struct shape){1, 100, FILE_BYTES}, ROOMY);
    scan(top, du);
    while (reads < 20) read_child(top, reads);
    assert_in_range(files_fetched(), 25, 60);
    rig_put(&rig.kv, "top/000021", "changed");
    assert_string_equal(rig_read(&rig.a, rig_warm(&rig.a, top, "000022")), numbered(top + 23));
    assert_int_equal(rig.a.took_ns, 0);
    assert_string_equal(rig_read(&rig.a, call(named(KV_LOOKUP, top, "000021"))), "changed");
    rig_stop(&rig);
}

static void idle_small_files_stay_as_long_as_their_leases(void **state)
{
    uint64_t top = start_with(source_tree, ROOMY);
    scan(top, du);
    scan(top, grep);
    rig.a.lacks_memory = true;
    sim_sleep(rig.cluster, 60000);
    scan(top, grep);
    assert_int_equal(waits, 0);
    sim_sleep(rig.cluster, 310000);
    assert_in_range(cache_stats(rig.a.cache).bytes, 0, 64ULL * KIB);
    rig_stop(&rig);
}

int main(void)
{
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_cold_scan_rarely_waits),
        cmocka_unit_test(another_order_within_directories_gains_too),
        cmocka_unit_test(only_reads_fetch_data_and_only_in_their_tree),
        cmocka_unit_test(picking_files_fetches_few_others),
        cmocka_unit_test(a_small_cache_fetches_each_file_once),
        cmocka_unit_test(a_file_that_was_fetched_ahead_shows_a_later_change),
        cmocka_unit_test(idle_small_files_stay_as_long_as_their_leases),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
