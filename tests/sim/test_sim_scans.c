/* Scans of large directories and trees. The tests count waits, commits and pages. */
#include "tests/sim/cache_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "mount/cache/state.h"
#include "kv/store/leases/lease_table.h"
#include "sim/check/check_log.h"

#define ROOMY           (64ULL * MIB)
#define SMALL           (4ULL * MIB)
#define LARGE_DIRECTORY 17000u /* more than one grant can carry */
#define CALLS_PER_MS    32u
#define NAME_BYTES      12u

enum style {
    LIKE_LS,    /* lists only */
    LIKE_FIND,  /* looks up only directories */
    LIKE_TAR,   /* depth first, in the order of the listing */
    LIKE_DU,    /* the same, but a large directory in the order of inode numbers */
    LIKE_RM,    /* the same, and it removes everything */
    LIKE_RSYNC, /* looks up all entries before it enters the first */
};

struct item {
    char name[NAME_BYTES];
    uint64_t ino;
    bool directory;
};

struct walk {
    struct party *party;
    enum style style;
    uint64_t calls, waits, entries, commits;
};

/* The order of these names has nothing to do with that of the numbers. */
static const char *scattered(unsigned n)
{
    static char name[NAME_BYTES];
    snprintf(name, sizeof name, "%08x", n * 2654435761U);
    return name;
}

static struct kv_op named(enum kv_code code, uint64_t dir, const char *name)
{
    return (struct kv_op){.code = code, .ino = dir, .name = slice_str(name), .len = 64ULL * KIB};
}

static void on_made(struct kv_call *call, const struct kv_reply *reply)
{
    assert_int_equal(reply->status, 0);
    *(uint64_t *)call->arg = reply->attr.ino;
}

static bool is_made(void *ino) { return *(uint64_t *)ino != 0; }

/* `shape` has the number of entries per directory on each level, and ends with 0. The last level has files. */
static void populate(struct rig *r, uint64_t dir, const unsigned *shape)
{
    struct kv_call *calls = xcalloc(*shape, sizeof *calls);
    uint64_t *inos = xcalloc(*shape, sizeof *inos);
    for (unsigned i = 0; i < *shape; i++) {
        calls[i] = (struct kv_call){.op = named(KV_MKNOD, dir, scattered(i)), .done = on_made, .arg = &inos[i]};
        calls[i].op.mode = shape[1] ? S_IFDIR : S_IFREG;
        kv_call(r->kv.client, &calls[i]);
    }
    assert_true(sim_wait(r->cluster, is_made, &inos[*shape - 1], 30000));
    for (unsigned i = 0; shape[1] && i < *shape; i++) populate(r, inos[i], shape + 1);
    free(inos);
    free(calls);
}

#define SHAPE(...) ((const unsigned[]){__VA_ARGS__, 0})

static uint64_t start(struct rig *r, bool writeback, uint64_t cache_bytes, const unsigned *shape)
{
    rig_start(r, writeback, cache_bytes);
    uint64_t top = rig_make(&r->kv, FS_ROOT_INO, "top", S_IFDIR);
    populate(r, top, shape);
    return top;
}

static void call(struct walk *w, struct kv_op op)
{
    if (++w->calls % CALLS_PER_MS == 0) sim_sleep(w->party->cluster, 1);
    assert_int_equal(rig_call(w->party, op), 0);
    w->waits += w->party->took_ns > 0;
    struct cache_stats stats = cache_stats(w->party->cache);
    assert_in_range(stats.bytes, 0, stats.limit_bytes);
}

static void list(struct walk *w, uint64_t dir, struct buf *items)
{
    struct item item = {0};
    struct slice name;
    struct fs_attr attr;
    do {
        call(w, named(KV_READDIR, dir, item.name));
        for (struct reader in = reader_of(w->party->reply.data); kv_dirent_next(&in, &name, &attr); w->entries++) {
            assert_true(slice_cmp(slice_str(item.name), name) < 0);
            item = (struct item){.ino = attr.ino, .directory = S_ISDIR(attr.mode)};
            memcpy(item.name, name.p, name.n);
            buf_append(items, &item, sizeof item);
        }
    } while (!w->party->reply.off);
}

static void look_up(struct walk *w, uint64_t dir, const struct item *item)
{
    call(w, named(KV_LOOKUP, dir, item->name));
    assert_int_equal(w->party->reply.attr.ino, item->ino);
    call(w, named(KV_LISTXATTR, item->ino, ""));
}

static int by_number(const void *a, const void *b)
{
    return ((const struct item *)a)->ino < ((const struct item *)b)->ino ? -1 : 1;
}

static void visit(struct walk *w, uint64_t dir)
{
    struct buf listing = {0};
    list(w, dir, &listing);
    struct item *items = (struct item *)listing.p;
    size_t count = w->style == LIKE_LS ? 0 : listing.n / sizeof *items;
    if (count > 10000 && (w->style == LIKE_DU || w->style == LIKE_RM)) qsort(items, count, sizeof *items, by_number);
    for (size_t i = 0; w->style == LIKE_RSYNC && i < count; i++) look_up(w, dir, &items[i]);
    for (size_t i = 0; i < count; i++) {
        if (items[i].directory || (w->style != LIKE_FIND && w->style != LIKE_RSYNC)) look_up(w, dir, &items[i]);
        if (items[i].directory) visit(w, items[i].ino);
        if (w->style == LIKE_RM) call(w, named(items[i].directory ? KV_RMDIR : KV_UNLINK, dir, items[i].name));
    }
    buf_free(&listing);
}

static struct walk scan(struct party *p, uint64_t top, enum style style)
{
    struct walk w = {.party = p, .style = style};
    uint64_t before = sim_applied_last(p->cluster->checks);
    visit(&w, top);
    w.commits = sim_applied_last(p->cluster->checks) - before;
    return w;
}

static void assert_smooth(struct walk w, uint64_t entries)
{
    assert_int_equal(w.entries, entries);
    assert_in_range(w.waits, 0, entries / 100);
    assert_in_range(w.commits, 0, entries / 25);
}

static uint64_t leases_on_node(const struct party *p)
{
    struct kv__holder holder;
    sim_sleep(p->cluster, 200);
    assert_true(kv__holder_load(kv_server_map(p->cluster->servers[0].kv), kv_client_session(p->client), &holder));
    return holder.leases;
}

static void scan_in_all_styles(uint64_t cache_bytes, const unsigned *shape, uint64_t entries)
{
    static const enum style styles[] = {LIKE_TAR, LIKE_DU, LIKE_RSYNC, LIKE_RM};
    struct rig r;
    uint64_t top = start(&r, true, cache_bytes, shape);
    for (size_t i = 0; i < sizeof styles / sizeof *styles; i++) {
        assert_smooth(scan(&r.a, top, styles[i]), entries);
        sim_sleep(r.cluster, 310000);
        assert_int_equal(leases_on_node(&r.a), 0);
    }
    assert_int_equal(scan(&r.kv, top, LIKE_LS).entries, 0);
    rig_stop(&r);
}

static void a_large_directory_needs_few_waits(void **state)
{
    scan_in_all_styles(ROOMY, SHAPE(LARGE_DIRECTORY), LARGE_DIRECTORY);
}

static void a_directory_with_more_files_than_leases_needs_few_waits(void **state)
{
    scan_in_all_styles(SMALL, SHAPE(LARGE_DIRECTORY), LARGE_DIRECTORY);
}

static void a_wide_tree_needs_few_waits(void **state) { scan_in_all_styles(ROOMY, SHAPE(1100, 5), 6600); }

static void a_deep_tree_needs_few_waits(void **state) { scan_in_all_styles(ROOMY, SHAPE(4, 4, 4, 4, 3, 10), 8788); }

static void a_tree_of_full_directories_needs_few_waits(void **state)
{
    scan_in_all_styles(SMALL, SHAPE(30, 300), 9030);
}

static void a_listing_larger_than_the_cache_needs_few_waits(void **state)
{
    struct rig r;
    uint64_t top = start(&r, false, MIB, SHAPE(LARGE_DIRECTORY));
    assert_smooth(scan(&r.a, top, LIKE_LS), LARGE_DIRECTORY);
    assert_smooth(scan(&r.a, top, LIKE_TAR), LARGE_DIRECTORY);
    rig_stop(&r);
}

static void a_second_scan_finds_what_fits(void **state)
{
    struct rig r;
    uint64_t top = start(&r, false, 2 * SMALL, SHAPE(100, 100));
    uint64_t first = scan(&r.a, top, LIKE_DU).commits;
    assert_in_range(leases_on_node(&r.a), 5000, 9500);
    uint64_t before = sim_now(r.cluster->world);
    assert_int_equal(rig_call(&r.a, named(KV_LOOKUP, top, scattered(0))), 0);
    assert_int_equal(rig_call(&r.a, named(KV_LOOKUP, r.a.reply.attr.ino, scattered(0))), 0);
    assert_int_equal(sim_now(r.cluster->world), before);
    assert_in_range(scan(&r.a, top, LIKE_DU).commits, 1, first * 3 / 4);
    scan(&r.b, top, LIKE_DU);
    assert_int_equal(scan(&r.b, top, LIKE_DU).waits, 0);
    rig_stop(&r);
}

/* Opens and reads random files of a tree that the mount has listed before. The walk counts only the later reads. */
static struct walk read_shuffled(uint64_t delay_ns, unsigned think_ms)
{
    enum { CLASSES = 20, IMAGES = 200, READS = 1000 };
    struct rig r;
    struct prng random;
    const uint64_t top = start(&r, false, MIB, SHAPE(CLASSES, IMAGES));
    struct walk w = scan(&r.a, top, LIKE_FIND);
    prng_seed(&random, 1);
    sim_net_config(r.cluster->net)->delay_min = sim_net_config(r.cluster->net)->delay_max = delay_ns;
    sim_reset(r.cluster->net, r.a.proc, r.a.proc); /* The client measures the round trip again. */
    sim_sleep(r.cluster, 500);
    for (unsigned i = 0; i < 2 * READS; i++) {
        if (i == READS) w = (struct walk){.party = &r.a, .commits = sim_applied_last(r.cluster->checks)};
        call(&w, named(KV_LOOKUP, top, scattered((unsigned)prng_below(&random, CLASSES))));
        call(&w, named(KV_LOOKUP, r.a.reply.attr.ino, scattered((unsigned)prng_below(&random, IMAGES))));
        const uint64_t file = r.a.reply.attr.ino;
        for (unsigned k = 0; k < 4; k++) call(&w, named(k < 2 ? KV_GETATTR : KV_READ, file, ""));
        if (think_ms) sim_sleep(r.cluster, think_ms);
    }
    w.commits = sim_applied_last(r.cluster->checks) - w.commits;
    rig_stop(&r);
    return w;
}

static void shuffled_reads_share_their_commits(void **state)
{
    assert_in_range(read_shuffled(250 * NS_PER_US, 0).commits, 1, 100);
}

static void slow_shuffled_reads_share_their_commits(void **state)
{
    assert_in_range(read_shuffled(50 * NS_PER_US, 25).commits, 1, 100);
}

/* Without leases, each file would take five round trips. */
static void distant_shuffled_reads_still_get_leases(void **state)
{
    assert_in_range(read_shuffled(2 * NS_PER_MS, 0).waits, 500, 2750);
}

static void a_walk_leases_only_what_it_uses(void **state)
{
    struct rig r;
    uint64_t top = start(&r, false, ROOMY, SHAPE(2, 50, 20));
    scan(&r.a, top, LIKE_LS);
    uint64_t first = rig_warm(&r.a, top, scattered(0));
    scan(&r.a, first, LIKE_FIND);
    assert_int_equal(leases_on_node(&r.a), 3 + 50);
    scan(&r.a, first, LIKE_DU);
    assert_int_equal(leases_on_node(&r.a), 3 + 50 + 1000);
    rig_stop(&r);
}

static void a_guess_recalls_no_writer(void **state)
{
    struct rig r;
    uint64_t top = start(&r, true, ROOMY, SHAPE(100));
    rig_append(&r.a, rig_warm(&r.a, top, scattered(99)), "new");
    scan(&r.b, top, LIKE_LS);
    rig_warm(&r.b, top, scattered(0));
    assert_int_equal(leases_on_node(&r.b), 1 + 99);
    assert_int_equal(cache_stats(r.a.cache).recalls, 0);
    assert_int_equal(rig_call(&r.b, named(KV_LOOKUP, top, scattered(99))), 0);
    assert_int_equal(r.b.reply.attr.size, 3);
    rig_stop(&r);
}

static void a_change_costs_a_reader_one_page(void **state)
{
    struct rig r;
    uint64_t top = start(&r, false, ROOMY, SHAPE(LARGE_DIRECTORY));
    scan(&r.a, top, LIKE_DU);
    for (unsigned i = 0; i < 8; i++) {
        struct cache_stats before = cache_stats(r.a.cache);
        if (i % 2) {
            assert_int_equal(rig_call(&r.kv, named(KV_UNLINK, top, scattered(i))), 0);
        } else {
            rig_make(&r.kv, top, scattered(LARGE_DIRECTORY + i), S_IFREG);
        }
        assert_smooth(scan(&r.a, top, LIKE_TAR), LARGE_DIRECTORY + 1 - i % 2);
        assert_int_equal(cache_stats(r.a.cache).fetched_pages - before.fetched_pages, 1);
        assert_int_equal(cache_stats(r.a.cache).confirmed_pages - before.confirmed_pages,
                         LARGE_DIRECTORY / KV_LEASE_PAGE_MAX);
    }
    struct cache_stats before = cache_stats(r.a.cache);
    assert_int_equal(rig_call(&r.kv, named(KV_UNLINK, top, scattered(100))), 0);
    for (unsigned i = 0; i < 100; i++) {
        assert_int_equal(rig_call(&r.a, named(KV_LOOKUP, top, scattered(100))), -ENOENT);
        sim_sleep(r.cluster, 10);
    }
    assert_int_equal(r.a.took_ns, 0);
    assert_int_equal(cache_stats(r.a.cache).fetched_pages, before.fetched_pages + 1);
    assert_int_equal(cache_stats(r.a.cache).confirmed_pages, before.confirmed_pages);
    rig_stop(&r);
}

static void files_are_created_locally_in_a_large_directory(void **state)
{
    struct rig r;
    uint64_t top = start(&r, true, ROOMY, SHAPE(LARGE_DIRECTORY));
    for (unsigned i = 0; i < 1000; i++) rig_make(&r.a, top, scattered(LARGE_DIRECTORY + i), S_IFREG);
    assert_in_range(cache_stats(r.a.cache).synchronous_changes, 1, 30);
    assert_int_equal(scan(&r.b, top, LIKE_LS).entries, LARGE_DIRECTORY + 1000);
    rig_stop(&r);
}

/* Makes all nodes believe that the mount holds so many leases. */
static void pretend_leases(const struct party *p, uint32_t leases)
{
    struct kv__holder holder;
    sim_sleep(p->cluster, 500);
    sim_checks_bypass_log(p->cluster->checks);
    for (unsigned i = 0; i < p->cluster->opt.n; i++) {
        struct omap *map =
            (struct omap *)(uintptr_t)kv_server_map(p->cluster->servers[i].kv); /* NOLINT(performance-no-int-to-ptr) */
        assert_true(kv__holder_load(map, kv_client_session(p->client), &holder));
        holder.leases = leases;
        kv__holder_save(map, &holder);
    }
}

static uint64_t leases_after_scan(uint32_t own, uint32_t others)
{
    struct rig r;
    uint64_t top = start(&r, false, ROOMY, SHAPE(100));
    pretend_leases(&r.a, own);
    pretend_leases(&r.b, others);
    assert_int_equal(scan(&r.a, top, LIKE_DU).entries, 100);
    uint64_t leases = leases_on_node(&r.a);
    rig_stop(&r);
    return leases;
}

static void the_nodes_bound_the_leases_of_all_mounts(void **state)
{
    assert_int_equal(leases_after_scan(KV_LEASES_MAX, 0), KV_LEASES_MAX + 101);
    assert_int_equal(leases_after_scan(KV_LEASES_POOL / 2 - 10, KV_LEASES_POOL / 2), KV_LEASES_POOL / 2);
    assert_int_equal(leases_after_scan(KV_LEASES_MAX - 10, KV_LEASES_POOL), KV_LEASES_MAX);
}

/* The limit falls sharply when an epoch ends, or when other mounts have taken the pool. */
static void surplus_entries_go_in_steps(void **state)
{
    struct rig r;
    rig_start(&r, false, 4 * ROOMY);
    struct cache *c = r.a.cache;
    uint64_t allowed = cache__entries_max(c);
    for (uint64_t ino = 1; ino <= allowed + 20000; ino++) cache__entry(c, ino);
    rig_begin(&r.a, named(KV_GETATTR, FS_ROOT_INO, ""));
    assert_in_range(c->entries.count, allowed + 15000, allowed + 19999);
    assert_int_equal(rig_finish(&r.a), 0);
    sim_sleep(r.cluster, 1000);
    assert_int_equal(c->entries.count, allowed);
    rig_stop(&r);
}

static void no_page_outlives_its_epoch(void **state)
{
    struct rig r;
    uint64_t top = start(&r, false, ROOMY, SHAPE(3000));
    uint64_t rows = omap_count(r.a.cache->fs->map);
    scan(&r.a, top, LIKE_DU);
    rig_pause(&r.a, true);
    assert_int_equal(rig_call(&r.kv, named(KV_UNLINK, top, scattered(7))), 0);
    rig_pause(&r.a, false);
    sim_sleep(r.cluster, 2000);
    assert_int_equal(leases_on_node(&r.a), 0);
    assert_int_equal(omap_count(r.a.cache->fs->map), rows);
    assert_smooth(scan(&r.a, top, LIKE_DU), 2999);
    rig_stop(&r);
}

#define SNAPSHOTS (FS_ROOT_INO | FS_TAG_LIST)

static uint64_t top_in_snapshot(struct party *p)
{
    assert_int_equal(rig_call(p, named(KV_LOOKUP, SNAPSHOTS, "nightly")), 0);
    assert_int_equal(rig_call(p, named(KV_LOOKUP, p->reply.attr.ino, "top")), 0);
    return p->reply.attr.ino;
}

static void scan_snapshot(const unsigned *shape, uint64_t entries)
{
    struct rig r;
    uint64_t live = start(&r, false, ROOMY, shape);
    assert_int_equal(rig_call(&r.kv, named(KV_SNAPSHOT_CREATE, 0, "nightly")), 0);
    rig_make(&r.kv, live, "later", S_IFREG);
    uint64_t top = top_in_snapshot(&r.a);
    struct walk du = scan(&r.a, top, LIKE_DU);
    assert_smooth(du, entries);
    assert_int_equal(du.commits, 0);
    assert_smooth(scan(&r.b, top, LIKE_RSYNC), entries);

    for (unsigned i = 0; i < 2; i++) assert_int_equal(rig_call(&r.a, named(KV_GETXATTR, top, "user.x")), -ENODATA);
    assert_int_equal(r.a.took_ns, 0);

    assert_int_equal(top_in_snapshot(&r.a), top);
    assert_int_equal(rig_call(&r.kv, named(KV_SNAPSHOT_DELETE, 0, "nightly")), 0);
    assert_int_equal(rig_call(&r.kv, named(KV_SNAPSHOT_CREATE, 0, "nightly")), 0);
    assert_int_equal(rig_call(&r.a, named(KV_LOOKUP, top_in_snapshot(&r.a), "later")), 0);
    assert_int_equal(rig_call(&r.a, named(KV_GETATTR, top, "")), -ESTALE);
    sim_sleep(r.cluster, 40000);
    assert_in_range(cache_stats(r.b.cache).bytes, 0, 64ULL * KIB);
    rig_stop(&r);
}

static void a_snapshot_needs_few_waits_and_no_commits(void **state)
{
    scan_snapshot(SHAPE(6000), 6000);
    scan_snapshot(SHAPE(500, 10), 5500);
    scan_snapshot(SHAPE(4, 4, 4, 6, 12), 5076);
}

static uint64_t count_snapshots(struct party *p)
{
    assert_int_equal(rig_call(p, named(KV_GETATTR, SNAPSHOTS, "")), 0);
    return p->reply.attr.size;
}

static void a_change_of_the_snapshots_is_visible_when_it_returns(void **state)
{
    static const enum kv_code creations[] = {KV_SNAPSHOT_CREATE, KV_SNAPSHOT_TAKE};
    struct rig r;
    start(&r, false, ROOMY, SHAPE(1));
    for (unsigned i = 0; i < 8; i++) {
        sim_sleep(r.cluster, 100);
        assert_int_equal(count_snapshots(&r.a), 0);
        assert_int_equal(rig_call(&r.kv, named(creations[i % 2], 0, "nightly")), 0);
        assert_int_equal(count_snapshots(&r.a), 1);
        uint64_t top = top_in_snapshot(&r.a);
        assert_int_equal(rig_call(&r.kv, named(KV_SNAPSHOT_DELETE, 0, "nightly")), 0);
        assert_int_equal(rig_call(&r.a, named(KV_LOOKUP, SNAPSHOTS, "nightly")), -ENOENT);
        assert_int_equal(rig_call(&r.a, named(KV_GETATTR, top, "")), -ESTALE);
    }
    rig_stop(&r);
}

static void a_delayed_reply_survives_its_leader(void **state)
{
    struct rig r;
    start(&r, false, ROOMY, SHAPE(1));
    assert_int_equal(count_snapshots(&r.a), 0);
    rig_begin(&r.kv, named(KV_SNAPSHOT_CREATE, 0, "nightly"));
    while (rig_call(&r.b, named(KV_LOOKUP, SNAPSHOTS, "nightly"))) continue;
    sim_sleep(r.cluster, 10);
    assert_true(r.kv.busy);
    sim_server_stop(r.cluster, (unsigned)sim_leader(r.cluster));
    assert_int_equal(rig_finish(&r.kv), 0);
    assert_int_equal(count_snapshots(&r.a), 1);
    rig_stop(&r);
}

/* Removes two files in each directory, as `git checkout` does, long after they were leased for reading. */
static void scattered_changes_need_few_waits(void **state)
{
    enum { DIRECTORIES = 100, FILES = 10 };
    struct rig r;
    uint64_t dirs[DIRECTORIES];
    const uint64_t top = start(&r, true, ROOMY, SHAPE(DIRECTORIES, FILES));
    const uint64_t other = rig_make(&r.kv, FS_ROOT_INO, "other", S_IFDIR);
    struct walk w = {.party = &r.a};
    rig_warm(&r.a, FS_ROOT_INO, "top");
    rig_warm(&r.a, FS_ROOT_INO, "other");
    for (unsigned i = 0; i < DIRECTORIES; i++) {
        dirs[i] = rig_warm(&r.a, top, scattered(i));
        for (unsigned k = 0; k < FILES; k++) rig_warm(&r.a, dirs[i], scattered(k));
    }
    sim_sleep(r.cluster, 3000);
    for (unsigned i = 0; i < DIRECTORIES; i++)
        for (unsigned k = 0; k < FILES; k += FILES / 2) call(&w, named(KV_UNLINK, dirs[i], scattered(k)));
    assert_in_range(w.waits, 1, DIRECTORIES / 2);
    assert_int_equal(cache__find(r.a.cache, other)->level, KV_LEASE_SHARED);
    rig_stop(&r);
}

/* The tree is cached, but its exclusive leases have gone. One wait is for the tree, and one for its parent. */
static void removing_a_small_tree_waits_twice(void **state)
{
    struct rig r;
    const uint64_t top = start(&r, true, ROOMY, SHAPE(1, 2, 4, 10));
    const uint64_t other = rig_make(&r.kv, FS_ROOT_INO, "other", S_IFDIR);
    rig_warm(&r.a, FS_ROOT_INO, "top");
    rig_warm(&r.a, FS_ROOT_INO, "other");
    for (unsigned i = 0; i < 2; i++) scan(&r.a, top, LIKE_TAR);
    sim_sleep(r.cluster, 3000);
    struct walk w = scan(&r.a, top, LIKE_RM);
    assert_int_equal(cache__find(r.a.cache, FS_ROOT_INO)->level, KV_LEASE_SHARED);
    call(&w, named(KV_RMDIR, FS_ROOT_INO, "top"));
    assert_int_equal(w.waits, 2);
    assert_int_equal(cache__find(r.a.cache, other)->level, KV_LEASE_SHARED);
    rig_stop(&r);
}

/* As git does in .git, it appends to one file in each of several directories, and only reads another. */
static void repeated_changes_regain_their_leases_together(void **state)
{
    enum { DIRECTORIES = 10 };
    struct rig r;
    uint64_t changed[DIRECTORIES], read = 0;
    const uint64_t top = start(&r, true, ROOMY, SHAPE(DIRECTORIES, 2));
    struct walk w = {.party = &r.a};
    rig_warm(&r.a, FS_ROOT_INO, "top");
    for (unsigned i = 0; i < DIRECTORIES; i++) {
        const uint64_t dir = rig_warm(&r.a, top, scattered(i));
        read = rig_warm(&r.a, dir, scattered(0));
        changed[i] = rig_warm(&r.a, dir, scattered(1));
        rig_append(&r.a, changed[i], "first");
    }
    sim_sleep(r.cluster, 3000);
    for (unsigned i = 0; i < DIRECTORIES; i++) {
        call(&w, (struct kv_op){.code = KV_WRITE, .ino = changed[i], .flags = KV_AT_END, .data = slice_str("x")});
        assert_int_equal(cache_stats(r.a.cache).exclusive_leases, i ? DIRECTORIES : 1);
    }
    assert_int_equal(w.waits, 2);
    assert_int_not_equal(cache__find(r.a.cache, read)->level, KV_LEASE_EXCLUSIVE);
    rig_stop(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_large_directory_needs_few_waits),
        cmocka_unit_test(a_directory_with_more_files_than_leases_needs_few_waits),
        cmocka_unit_test(a_wide_tree_needs_few_waits),
        cmocka_unit_test(scattered_changes_need_few_waits),
        cmocka_unit_test(removing_a_small_tree_waits_twice),
        cmocka_unit_test(repeated_changes_regain_their_leases_together),
        cmocka_unit_test(a_deep_tree_needs_few_waits),
        cmocka_unit_test(a_tree_of_full_directories_needs_few_waits),
        cmocka_unit_test(a_listing_larger_than_the_cache_needs_few_waits),
        cmocka_unit_test(a_second_scan_finds_what_fits),
        cmocka_unit_test(shuffled_reads_share_their_commits),
        cmocka_unit_test(slow_shuffled_reads_share_their_commits),
        cmocka_unit_test(distant_shuffled_reads_still_get_leases),
        cmocka_unit_test(a_walk_leases_only_what_it_uses),
        cmocka_unit_test(a_snapshot_needs_few_waits_and_no_commits),
        cmocka_unit_test(a_change_of_the_snapshots_is_visible_when_it_returns),
        cmocka_unit_test(a_delayed_reply_survives_its_leader),
        cmocka_unit_test(surplus_entries_go_in_steps),
        cmocka_unit_test(no_page_outlives_its_epoch),
        cmocka_unit_test(the_nodes_bound_the_leases_of_all_mounts),
        cmocka_unit_test(a_guess_recalls_no_writer),
        cmocka_unit_test(a_change_costs_a_reader_one_page),
        cmocka_unit_test(files_are_created_locally_in_a_large_directory),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
