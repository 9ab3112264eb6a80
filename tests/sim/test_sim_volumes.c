/* Volumes: several writers at a quota, write-back near it, and the accounting after random changes. */
#include "tests/sim/cache_rig.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define ROOMY     (64ULL * MIB)
#define SYNC      ((struct kv_op){0})
#define PIECE     (256ULL * KIB)
#define WRITERS   3u
#define SILENT_MS 12000u

static const uint8_t zeros[PIECE];

static struct kv_op named(enum kv_code code, uint64_t dir, const char *name)
{
    return (struct kv_op){.code = code, .ino = dir, .name = slice_str(name)};
}

static struct kv_op appending(uint64_t ino, size_t bytes)
{
    return (struct kv_op){.code = KV_WRITE, .ino = ino, .flags = 1, .data = slice_of(zeros, bytes)};
}

static uint64_t make_volume(struct rig *r, const char *name, uint64_t bytes, uint64_t files)
{
    struct kv_op op = named(KV_VOLUME_CREATE, FS_ROOT_INO, name);
    op.len = bytes;
    op.off = files;
    assert_int_equal(rig_call(&r->kv, op), 0);
    return r->kv.reply.attr.ino;
}

static struct fs_volume usage_of(struct rig *r, uint64_t id)
{
    struct kv_volume entry;
    assert_int_equal(rig_call(&r->kv, (struct kv_op){.code = KV_VOLUME_LIST, .ino = id - 1}), 0);
    struct reader in = reader_of(r->kv.reply.data);
    assert_true(kv_volume_next(&in, &entry));
    return entry.volume;
}

static bool never(void *arg) { return false; }

/* Commits everything, and recounts the volumes on every server. */
static void finish(struct rig *r)
{
    assert_int_equal(rig_call(&r->a, SYNC), 0);
    assert_int_equal(rig_call(&r->b, SYNC), 0);
    assert_int_equal(r->a.lost_inodes + r->b.lost_inodes, 0);
    sim_wait(r->cluster, never, NULL, 1000);
    for (unsigned i = 0; i < r->cluster->opt.n; i++) {
        struct buf why = {0};
        const struct fs fs = {.map = kv_server_map(r->cluster->servers[i].kv)};
        if (fs_check(&fs, &why)) fail_msg("%.*s", (int)why.n, (const char *)why.p);
    }
    rig_stop(r);
}

static bool any_idle(void *arg)
{
    struct party **writers = arg;
    return !writers[0]->busy || !writers[1]->busy || !writers[2]->busy;
}

static void several_writers_lose_nothing_and_overshoot_by_their_credit(void **state)
{
    const uint64_t limit = KV_LEASE_CREDIT + 8ULL * MIB;
    static const char *const names[] = {"a", "b", "kv"};
    struct rig r;
    rig_start_writers(&r);
    struct party *writers[] = {&r.a, &r.b, &r.kv};
    uint64_t volume = make_volume(&r, "v", limit, 0), files[WRITERS], written[WRITERS] = {0}, local = 0;
    for (unsigned i = 0; i < WRITERS; i++)
        files[i] = rig_make(writers[i], rig_make(writers[i], volume, names[i], S_IFDIR), "f", S_IFREG);
    for (unsigned i = 0; i < WRITERS; i++) rig_begin(writers[i], appending(files[i], PIECE));
    for (unsigned refused = 0, all = (1u << WRITERS) - 1; refused != all;) {
        assert_true(sim_wait(r.cluster, any_idle, writers, 30000));
        sim_wait(r.cluster, never, NULL, 1);
        for (unsigned i = 0; i < WRITERS; i++) {
            if (writers[i]->busy) continue;
            if (writers[i]->reply.status) assert_int_equal(writers[i]->reply.status, -EDQUOT);
            if (writers[i]->reply.status) refused |= 1u << i;
            written[i] += writers[i]->reply.status ? 0 : PIECE;
            local += writers[i]->took_ns == 0;
            assert_true(written[i] <= limit + KV_LEASE_CREDIT);
            rig_begin(writers[i], appending(files[i], PIECE));
        }
    }
    for (unsigned i = 0; i < WRITERS; i++) assert_int_equal(rig_finish(writers[i]), -EDQUOT);
    assert_true(local > 0);
    for (unsigned i = 0; i < WRITERS; i++) {
        assert_int_equal(rig_call(&r.kv, (struct kv_op){.code = KV_GETATTR, .ino = files[i]}), 0);
        assert_int_equal(r.kv.reply.attr.size, written[i]);
    }
    assert_int_equal(usage_of(&r, volume).used.bytes, written[0] + written[1] + written[2]);
    assert_in_range(usage_of(&r, volume).used.bytes, limit, limit + KV_LEASE_CREDIT);
    finish(&r);
}

static void one_writer_stops_exactly_at_the_limit(void **state)
{
    const uint64_t limit = KV_LEASE_CREDIT + 2ULL * MIB;
    struct rig r;
    rig_start(&r, true, ROOMY);
    uint64_t volume = make_volume(&r, "v", limit, 0), file = rig_make(&r.a, volume, "f", S_IFREG), written = 0;
    unsigned local = 0;
    for (; written <= limit && rig_call(&r.a, appending(file, PIECE)) == 0; written += PIECE) local += !r.a.took_ns;
    assert_true(local > 0);
    assert_int_equal(r.a.reply.status, -EDQUOT);
    assert_int_equal(written, limit);

    /* Mount B has not released the deleted file, and yet its space is free. */
    assert_int_equal(rig_call(&r.a, named(KV_UNLINK, volume, "f")), 0);
    assert_int_equal(usage_of(&r, volume).unlinked.bytes, limit);
    assert_int_equal(rig_call(&r.a, appending(rig_make(&r.a, volume, "g", S_IFREG), PIECE)), 0);
    assert_int_equal(rig_call(&r.b, appending(file, PIECE)), -EDQUOT);
    finish(&r);
}

static void a_lower_limit_stops_a_holder_at_once(void **state)
{
    struct rig r;
    rig_start(&r, true, ROOMY);
    uint64_t volume = make_volume(&r, "v", 0, 0), file = rig_make(&r.a, volume, "f", S_IFREG);
    rig_append(&r.a, file, "");
    assert_int_equal(rig_call(&r.a, appending(file, KIB)), 0);
    assert_int_equal(r.a.took_ns, 0);
    const struct kv_op lower = {.code = KV_VOLUME_SET, .ino = volume, .len = KIB, .flags = KV_VOLUME_BYTES};
    assert_int_equal(rig_call(&r.kv, lower), 0);
    assert_int_equal(rig_call(&r.kv, (struct kv_op){.code = KV_VOLUME_SET, .ino = volume}), 0);
    assert_int_equal(rig_call(&r.a, appending(file, 1)), -EDQUOT);
    assert_int_equal(usage_of(&r, volume).used.bytes, KIB);
    assert_int_equal(rig_call(&r.a, (struct kv_op){.code = KV_SETATTR, .ino = file, .flags = FS_SET_SIZE}), 0);
    finish(&r);
}

static void a_mount_refuses_to_cross_volumes_by_itself(void **state)
{
    struct rig r;
    rig_start(&r, true, ROOMY);
    uint64_t from = make_volume(&r, "from", 0, 0), to = make_volume(&r, "to", 0, 0);
    uint64_t file = rig_make(&r.a, from, "f", S_IFREG);
    rig_make(&r.a, to, "g", S_IFREG);
    struct kv_op op = {.code = KV_RENAME, .ino = from, .name = slice_str("f"), .ino2 = to, .name2 = slice_str("f")};
    for (unsigned i = 0; i < 2; i++, op.code = KV_LINK, op.ino = file) {
        assert_int_equal(rig_call(&r.a, op), -EXDEV);
        assert_int_equal(r.a.took_ns, 0);
    }
    finish(&r);
}

static void a_rescue_fits_into_a_full_volume(void **state)
{
    struct rig r;
    rig_start(&r, true, ROOMY);
    uint64_t volume = make_volume(&r, "v", 0, 0), file = rig_make(&r.a, volume, "f", S_IFREG);
    cache_set_root(r.a.cache, volume);
    assert_int_equal(rig_call(&r.a, SYNC), 0);
    rig_append(&r.a, file, "unsent");
    rig_pause(&r.a, true);
    rig_put(&r.kv, "v/f", "conflict");
    const struct kv_op lower = {.code = KV_VOLUME_SET, .ino = volume, .len = 1, .off = 1, .flags = 3};
    assert_int_equal(rig_call(&r.kv, lower), 0);
    rig_pause(&r.a, false);
    sim_wait(r.cluster, never, NULL, SILENT_MS);
    assert_int_equal(rig_call(&r.kv, (struct kv_op){.code = KV_LIST, .name = slice_str("v/" FS_RESCUE_NAME "/")}), 0);
    struct reader in = reader_of(r.kv.reply.data);
    struct slice key;
    struct fs_attr saved;
    assert_true(kv_dirent_next(&in, &key, &saved));
    assert_string_equal(rig_read(&r.kv, saved.ino), "unsent");
    assert_int_equal(rig_call(&r.kv, named(KV_CREATE, volume, "other")), -EDQUOT);
    rig_stop(&r);
}

/* ---- random changes ---- */

#define DIRS 4u

static struct kv_op random_change(struct prng *random, const uint64_t dirs[DIRS], uint64_t file)
{
    static const char *const names[] = {"a", "b", "c", "d", "e", "f", "g", "h"};
    static const enum kv_code codes[] = {KV_CREATE,    KV_CREATE,     KV_MKNOD, KV_WRITE,  KV_WRITE,  KV_SETATTR,
                                         KV_FALLOCATE, KV_COPY_RANGE, KV_LINK,  KV_RENAME, KV_UNLINK, KV_RMDIR};
    struct kv_op op = named(codes[prng_below(random, sizeof codes / sizeof *codes)], dirs[prng_below(random, DIRS)],
                            names[prng_below(random, 8)]);
    op.name2 = slice_str(op.code == KV_RENAME ? names[prng_below(random, 8)] : "");
    op.ino2 = op.code == KV_COPY_RANGE ? file : dirs[prng_below(random, DIRS)];
    op.mode = op.code == KV_MKNOD ? S_IFDIR : 0;
    op.flags = op.code == KV_SETATTR ? FS_SET_SIZE : 0;
    op.off = op.code == KV_COPY_RANGE ? 0 : prng_below(random, 20000);
    op.off2 = op.len = 1 + prng_below(random, 20000);
    if (op.code == KV_WRITE) op.data = slice_of(zeros, op.len);
    if (op.code == KV_LINK || (op.code >= KV_SETATTR && op.code <= KV_COPY_RANGE)) op.ino = file;
    return op;
}

static void random_changes_keep_the_counts_and_the_limits(void **state)
{
    const struct fs_amount limit = {100ULL * KIB, 6};
    struct rig r;
    struct prng random;
    unsigned refused = 0, crossed = 0;
    prng_seed(&random, 1);
    rig_start_writers(&r);
    struct party *writers[] = {&r.a, &r.b, &r.kv};
    uint64_t dirs[DIRS] = {FS_ROOT_INO, make_volume(&r, "free", 0, 0), make_volume(&r, "v", limit.bytes, limit.files)};
    dirs[3] = rig_make(&r.kv, dirs[2], "sub", S_IFDIR);
    uint64_t file = rig_make(&r.kv, dirs[3], "first", S_IFREG);
    for (unsigned i = 0; i < 1500; i++) {
        struct party *p = writers[i / 50 % WRITERS];
        struct kv_op op = random_change(&random, dirs, file);
        int status = rig_call(p, op);
        if (op.code == KV_CREATE && status == 0) file = p->reply.attr.ino;
        refused += status == -EDQUOT;
        crossed += status == -EXDEV;
        if (i % 10) continue;
        struct fs_volume v = usage_of(&r, dirs[2]);
        assert_true(v.used.bytes <= limit.bytes && v.used.files <= limit.files);
    }
    assert_true(refused > 10 && crossed > 10);
    finish(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(several_writers_lose_nothing_and_overshoot_by_their_credit),
        cmocka_unit_test(one_writer_stops_exactly_at_the_limit),
        cmocka_unit_test(a_lower_limit_stops_a_holder_at_once),
        cmocka_unit_test(a_mount_refuses_to_cross_volumes_by_itself),
        cmocka_unit_test(a_rescue_fits_into_a_full_volume),
        cmocka_unit_test(random_changes_keep_the_counts_and_the_limits),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
