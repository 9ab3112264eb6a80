/* The scans of du.h and dry_run.h, compared with a plain recursion and with the real deletion. */
#include "tests/unit/fs/world.h"

#include <stdio.h>

#include "fs/snapshots/dry_run.h"
#include "fs/accounts/du.h"

enum { SEEDS = 30, CHANGES = 40, SNAPSHOTS = 5, NAMES = 5, USERS = 3, INODES_MAX = 1024, FILE_BYTES = 2048 };
enum { MOUNT = 7, OTHER_MOUNT = 8, BACKUP = 9, BLOCK = 512 };

static const uint8_t data[FILE_BYTES];

static struct world *start(void)
{
    struct world *w = world_new();
    w->fs.extended = true;
    w->fs.level = LEVEL_NEWEST;
    world_log(w, S("")); /* A real log has no entry 0, and pins rely on that. */
    return w;
}

static uint32_t take(struct world *w)
{
    char name[16];
    snprintf(name, sizeof name, "s%u", w->fs.newest.id);
    struct fs_snapshot snapshot = {.name = S(name), .index = w->entries};
    assert_int_equal(fs_snapshot_create(&w->fs, &snapshot), 0);
    return snapshot.id;
}

static void sweep(struct world *w)
{
    while (fs_unswept(&w->fs)) fs_sweep(&w->fs);
}

/* ---- random trees ---- */

static struct slice random_name(struct prng *rng, const char *letters)
{
    return slice_of(letters + prng_below(rng, NAMES), 1);
}

static uint64_t random_directory(struct world *w, struct prng *rng)
{
    uint64_t dir = FS_ROOT_INO;
    while (prng_chance(rng, 40)) {
        struct slice name = random_name(rng, "acegi");
        fs_mknod(&w->fs, &w->ctx, dir, name, S_IFDIR | 0755, 0, (struct slice){0}, NULL);
        dir = fs_child(&w->fs, dir, name, NULL);
    }
    return dir;
}

static uint64_t random_file(struct world *w, struct prng *rng)
{
    struct fs_attr attr;
    bool created;
    uint64_t dir = random_directory(w, rng);
    assert_int_equal(fs_create(&w->fs, &w->ctx, dir, random_name(rng, "bdfhj"), S_IFREG | 0644, false, &attr, &created),
                     0);
    return attr.ino;
}

/* Makes holes, hard links, shared extents and deleted files. Some of the operations fail, which does no harm. */
static void change_randomly(struct world *w, struct prng *rng)
{
    for (unsigned i = 0; i < CHANGES; i++) {
        w->ctx.uid = (uint32_t)prng_below(rng, USERS);
        uint64_t file = random_file(w, rng), other = random_file(w, rng), dir = random_directory(w, rng);
        uint64_t off = prng_below(rng, 4 * sizeof data);
        assert_int_equal(world_write(w, file, off, data, sizeof data), 0);
        if (prng_chance(rng, 30)) fs_copy_range(&w->fs, &w->ctx, file, off + 1, other, 0, sizeof data / 2, NULL);
        if (prng_chance(rng, 30)) fs_link(&w->fs, &w->ctx, file, dir, random_name(rng, "bdfhj"), NULL);
        if (prng_chance(rng, 30)) fs_unlink(&w->fs, &w->ctx, dir, random_name(rng, "bdfhj"), false);
    }
}

/* ---- du ---- */

struct report {
    uint64_t paths; /* a hash of the paths and their amounts, in order */
    struct fs_amount users[USERS], sums[FS_DU_KINDS];
    unsigned steps;
};

static void record(void *ctx, const struct fs_du_item *item)
{
    struct report *r = ctx;
    struct fs_amount *sum = item->kind == FS_DU_USER ? &r->users[item->id % USERS] : &r->sums[item->kind];
    sum->bytes += item->amount.bytes;
    sum->files += item->amount.files;
    if (item->kind != FS_DU_PATH) return;
    r->paths = hash64(hash64(r->paths + item->id, item->name.p, item->name.n), &item->amount, sizeof item->amount);
}

static struct report scan(const struct world *w, uint64_t ino, uint64_t depth, uint32_t rows)
{
    struct report r = {0};
    const struct fs_du_request request = {.ino = ino, .depth = depth, .by_user = true, .emit = record, .ctx = &r};
    struct fs_du *du = fs_du_new(&w->fs, &request);
    int result;
    while ((result = fs_du_step(du, rows)) == 0) r.steps++;
    assert_int_equal(result, 1);
    fs_du_free(du);
    return r;
}

struct recursion {
    const struct fs *fs;
    uint64_t depth, max_depth;
    char path[FS_KEY_MAX];
    bool seen[INODES_MAX];
    struct fs_amount total;
    struct report report;
};

static bool recurse(void *ctx, struct slice name, const struct fs_attr *attr)
{
    struct recursion *r = ctx;
    const struct fs_amount before = r->total;
    size_t length = strlen(r->path);
    assert_true(attr->ino < INODES_MAX);
    if (r->seen[attr->ino]) return true;
    r->seen[attr->ino] = true;
    r->total = (struct fs_amount){before.bytes + attr->blocks * BLOCK, before.files + 1};
    record(&r->report, &(struct fs_du_item){.kind = FS_DU_USER, .id = attr->uid, .amount = {attr->blocks * BLOCK, 1}});
    if (!S_ISDIR(attr->mode)) return true;
    snprintf(r->path + length, sizeof r->path - length, "%s%.*s", length ? "/" : "", (int)name.n, (const char *)name.p);
    r->depth++;
    assert_int_equal(fs_readdir(r->fs, attr->ino, S(""), recurse, r), 1);
    r->depth--;
    const struct fs_amount inside = {r->total.bytes - before.bytes, r->total.files - before.files};
    if (r->depth <= r->max_depth) record(&r->report, &(struct fs_du_item){FS_DU_PATH, r->depth, inside, S(r->path)});
    r->path[length] = '\0';
    return true;
}

static void expect_same(struct report got, const struct report *wanted)
{
    assert_int_equal(got.paths, wanted->paths);
    assert_memory_equal(got.users, wanted->users, sizeof got.users);
}

static void du_agrees_with_a_recursion(void **state)
{
    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        struct world *w = start();
        struct recursion r = {.fs = &w->fs, .max_depth = seed % 4};
        struct prng rng;
        prng_seed(&rng, seed);
        change_randomly(w, &rng);
        const struct fs_attr root = world_attr(w, FS_ROOT_INO);
        recurse(&r, S(""), &root);
        struct report now = scan(w, FS_ROOT_INO, r.max_depth, seed);
        expect_same(now, &r.report);
        assert_true(now.steps >= r.total.files / seed);
        uint64_t tag = fs_snapshot_tag(take(w));
        change_randomly(w, &rng);
        expect_same(scan(w, FS_ROOT_INO | tag, r.max_depth, seed), &r.report);
        world_free(w);
    }
}

static void du_of_a_snapshot_passes_many_newer_names_in_steps(void **state)
{
    enum { NEWER = 20000 };
    struct world *w = start();
    assert_int_equal(world_put(w, "z", data, sizeof data), 0);
    uint64_t tag = fs_snapshot_tag(take(w));
    for (unsigned i = 0; i < NEWER; i++) {
        char name[16];
        snprintf(name, sizeof name, "%u", i);
        world_file(w, FS_ROOT_INO, name);
    }
    struct report r = scan(w, FS_ROOT_INO | tag, 0, NEWER);
    assert_int_equal(r.sums[FS_DU_PATH].bytes, sizeof data);
    assert_true(r.steps > 2);
    world_free(w);
}

static void du_explains_the_data_without_a_name(void **state)
{
    struct world *w = start();
    assert_int_equal(world_put(w, "in-snapshot", data, 600), 0);
    take(w);
    assert_int_equal(world_put(w, "in-backup", data, 700), 0);
    fs_pin(&w->fs, BACKUP, w->entries);
    assert_int_equal(fs_delete(&w->fs, &w->ctx, S("in-snapshot")), 0);
    assert_int_equal(fs_delete(&w->fs, &w->ctx, S("in-backup")), 0);
    fs_session_add(&w->fs, MOUNT);
    fs_session_add(&w->fs, OTHER_MOUNT);
    assert_int_equal(world_put(w, "open", data, sizeof data), 0);
    assert_int_equal(fs_unlink(&w->fs, &w->ctx, FS_ROOT_INO, S("open"), true), 0);

    struct report r = scan(w, FS_ROOT_INO, 0, 1);
    assert_int_equal(r.sums[FS_DU_PATH].bytes, 0);
    assert_int_equal(r.sums[FS_DU_SNAPSHOTS].bytes, 600);
    assert_int_equal(r.sums[FS_DU_BACKUPS].bytes, 700);
    assert_int_equal(r.sums[FS_DU_UNLINKED].bytes, sizeof data);
    assert_int_equal(r.sums[FS_DU_SESSION].bytes, 2 * sizeof data);
    assert_int_equal(scan(w, world_dir(w, FS_ROOT_INO, "d"), 0, 1).sums[FS_DU_SESSION].files, 0);

    w->fs.freed = UINT32_MAX; /* The entry has no budget left to free the file. */
    fs_session_del(&w->fs, MOUNT);
    fs_session_del(&w->fs, OTHER_MOUNT);
    r = scan(w, FS_ROOT_INO, 0, 1);
    assert_int_equal(r.sums[FS_DU_UNLINKED].bytes, 0);
    assert_int_equal(r.sums[FS_DU_FREEING].bytes, sizeof data);
    world_free(w);
}

/* ---- dry runs ---- */

static struct fs_dry_run_result dry_run(const struct world *w, struct slice ids, uint64_t volume)
{
    struct fs_dry_run_result result;
    uint64_t digest = omap_digest(w->fs.map);
    struct omap *copy = omap_new();
    omap_rollback(copy, omap_snapshot(w->fs.map));
    struct fs_dry_run *run = fs_dry_run_new(&w->fs, copy, ids);
    if (volume) fs_dry_run_empty(run, volume);
    while (!fs_dry_run_step(run, &result)) continue;
    fs_dry_run_free(run);
    omap_free(copy);
    assert_int_equal(omap_digest(w->fs.map), digest);
    return result;
}

/* Deletes the snapshots whose bits are in `choice`, and returns what the dry run has predicted. */
static struct fs_dry_run_result check_deletion(unsigned choice, bool backup)
{
    struct world *w = start();
    struct buf ids = {0};
    struct prng rng;
    prng_seed(&rng, choice);
    change_randomly(w, &rng);
    uint32_t unswept = take(w);
    for (unsigned i = 0; i < SNAPSHOTS; i++) {
        change_randomly(w, &rng);
        uint32_t id = take(w);
        if (choice >> i & 1) put_u32(&ids, id);
    }
    change_randomly(w, &rng);
    assert_int_equal(fs_snapshot_delete(&w->fs, unswept), 0);
    if (backup) sweep(w);
    if (backup) fs_pin(&w->fs, BACKUP, w->entries / 2);

    struct fs_dry_run_result predicted = dry_run(w, buf_slice(&ids), 0);
    sweep(w);
    world_check(w);
    uint64_t live = w->live_bytes;
    for (struct reader in = reader_of(buf_slice(&ids)); reader_left(&in);)
        assert_int_equal(fs_snapshot_delete(&w->fs, get_u32(&in)), 0);
    sweep(w);
    assert_int_equal(live - w->live_bytes, predicted.freed);
    fs_unpin(&w->fs, BACKUP);
    sweep(w);
    assert_int_equal(live - w->live_bytes, predicted.freed + predicted.pinned);
    buf_free(&ids);
    world_free(w);
    return predicted;
}

static void a_dry_run_predicts_the_deletion_of_any_set(void **state)
{
    uint64_t pinned = 0;
    for (unsigned choice = 1; choice < 1U << SNAPSHOTS; choice++) {
        assert_true(check_deletion(choice, false).freed > 0);
        pinned += check_deletion(choice, true).pinned;
    }
    assert_true(pinned > 0);
}

static void a_dry_run_of_a_volume_counts_only_what_nothing_else_keeps(void **state)
{
    enum { FILES = 4, PIECES = 3000 };
    struct world *w = start();
    struct fs_attr volume;
    uint64_t files[FILES];
    assert_int_equal(fs_volume_create(&w->fs, &w->ctx, FS_ROOT_INO, S("v"), &(struct fs_volume){0}, &volume), 0);
    for (unsigned i = 0; i < FILES; i++) files[i] = world_file(w, volume.ino, (char[]){(char)('a' + i), 0});
    assert_int_equal(world_write(w, files[0], 0, data, sizeof data), 0);
    const uint32_t snapshot = take(w);
    const uint64_t outside = world_file(w, FS_ROOT_INO, "clone");
    assert_int_equal(world_write(w, outside, sizeof data, data, sizeof data), 0);
    assert_int_equal(world_write(w, files[1], 0, data, sizeof data), 0);
    assert_int_equal(fs_copy_range(&w->fs, &w->ctx, files[1], 0, outside, 0, sizeof data, NULL), sizeof data);
    assert_int_equal(dry_run(w, S(""), volume.ino).freed, 0);
    assert_int_equal(dry_run(w, slice_of(&snapshot, sizeof snapshot), volume.ino).freed, sizeof data);

    for (uint64_t i = 0; i < PIECES; i++)
        assert_int_equal(world_write(w, files[2], 2 * i * sizeof data, data, sizeof data), 0);
    assert_int_equal(fs_copy_range(&w->fs, &w->ctx, files[2], 0, files[3], 0, sizeof data, NULL), sizeof data);
    assert_int_equal(fs_fallocate(&w->fs, &w->ctx, files[3], 0, MIB, MIB, NULL), 0);
    assert_int_equal(dry_run(w, S(""), volume.ino).freed, PIECES * sizeof data + MIB);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(du_agrees_with_a_recursion),
        cmocka_unit_test(du_of_a_snapshot_passes_many_newer_names_in_steps),
        cmocka_unit_test(du_explains_the_data_without_a_name),
        cmocka_unit_test(a_dry_run_predicts_the_deletion_of_any_set),
        cmocka_unit_test(a_dry_run_of_a_volume_counts_only_what_nothing_else_keeps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
