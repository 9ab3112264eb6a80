/* File data in the cache: read-ahead, streaming and eviction, and what recalls and cancelled changes leave in place. */
#include "tests/sim/cache_rig.h"

#include <stdio.h>
#include <stdlib.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "mount/cache/readahead.h"
#include "mount/cache/tenure.h"

#define ROOMY    (256ULL * MIB)
#define RECORD   (8ULL * KIB)
#define MARK_GAP (1ULL * MIB)
#define READS    256u

struct file {
    struct rig *rig;
    uint64_t ino, size;
};

static const char *numbered(uint64_t n)
{
    static char text[32];
    snprintf(text, sizeof text, "n%llu", (unsigned long long)n);
    return text;
}

/* The file is sparse, with its offset written at every multiple of MARK_GAP. */
static struct file make_file(struct rig *r, const char *name, uint64_t size)
{
    struct file f = {r, rig_make(&r->kv, FS_ROOT_INO, name, S_IFREG), size};
    struct kv_op op = {.code = KV_SETATTR, .ino = f.ino, .flags = FS_SET_SIZE, .len = size};
    assert_int_equal(rig_call(&r->kv, op), 0);
    for (uint64_t off = 0; off < size; off += MARK_GAP) {
        op = (struct kv_op){.code = KV_WRITE, .ino = f.ino, .off = off, .data = slice_str(numbered(off))};
        assert_int_equal(rig_call(&r->kv, op), 0);
    }
    return f;
}

static struct file leased_file(struct rig *r, const char *name, uint64_t size)
{
    struct file f = make_file(r, name, size);
    rig_warm(&r->a, FS_ROOT_INO, name);
    return f;
}

/* Returns whether the read waited. The pause stands for the program's work, and lets read-ahead arrive. */
static bool waits(const struct file *f, uint64_t off, uint64_t len)
{
    struct party *a = &f->rig->a;
    assert_int_equal(rig_call(a, (struct kv_op){.code = KV_READ, .ino = f->ino, .off = off, .len = len}), 0);
    assert_int_equal(a->reply.data.n, len);
    assert_string_equal((const char *)a->data.p, off % MARK_GAP ? "" : numbered(off));
    sim_sleep(f->rig->cluster, 5 + len / (32ULL * KIB));
    return a->took_ns > 0;
}

static unsigned scan(const struct file *f)
{
    unsigned n = 0;
    for (uint64_t off = 0; off < f->size; off += MIB) n += waits(f, off, MIB);
    return n;
}

/* ---- access patterns: the record that the i-th read asks for ---- */

static uint64_t backward(uint64_t i) { return 4000 - i; }
static uint64_t small_gaps(uint64_t i) { return 3 * i; }
static uint64_t strided(uint64_t i) { return 25 * i; }
static uint64_t strided_backward(uint64_t i) { return 8000 - 25 * i; }
static uint64_t groups(uint64_t i) { return i / 4 * 100 + i % 4; }
static uint64_t two_strides(uint64_t i) { return i / 2 * 60 + i % 2 * 17; }
static uint64_t two_readers(uint64_t i) { return i % 2 * 4096 + i / 2; }
static uint64_t eight_readers(uint64_t i) { return i % 8 * 1024 + i / 8; }
static uint64_t unlike_readers(uint64_t i) { return (const uint64_t[]){i / 3, 8000 - i / 3, 2000 + i / 3 * 40}[i % 3]; }
static uint64_t swapped_pairs(uint64_t i) { return i ^ 1; }

static void regular_patterns_are_read_ahead(void **state)
{
    static const struct {
        const char *name;
        uint64_t (*record)(uint64_t i);
        unsigned waits_max;
    } cases[] = {
        {"backward", backward, 3},
        {"small gaps", small_gaps, 3},
        {"strided", strided, 3},
        {"strided backward", strided_backward, 3},
        {"groups", groups, 12},
        {"two strides", two_strides, 6},
        {"two readers", two_readers, 6},
        {"eight readers", eight_readers, 24},
        {"unlike readers", unlike_readers, 9},
        {"swapped pairs", swapped_pairs, 4},
    };
    for (unsigned k = 0; k < sizeof cases / sizeof *cases; k++) {
        struct rig r;
        rig_start(&r, false, ROOMY);
        struct file f = leased_file(&r, "f", 64ULL * MIB);
        uint64_t before = cache_stats(r.a.cache).bytes;
        unsigned n = 0;
        for (uint64_t i = 0; i < READS; i++) n += waits(&f, cases[k].record(i) * RECORD, RECORD);
        uint64_t fetched = cache_stats(r.a.cache).bytes - before;
        if (n > cases[k].waits_max || fetched > 8 * RECORD * READS)
            fail_msg("%s: %u reads waited, %llu bytes were fetched", cases[k].name, n, (unsigned long long)fetched);
        rig_stop(&r);
    }
}

static void random_reads_fetch_little_more_than_they_need(void **state)
{
    struct rig r;
    struct prng rng;
    prng_seed(&rng, 1);
    rig_start(&r, false, ROOMY);
    struct file f = leased_file(&r, "f", 256ULL * MIB);
    for (unsigned i = 0; i < 4 * READS; i++) waits(&f, prng_below(&rng, f.size / RECORD) * RECORD, RECORD);
    assert_in_range(cache_stats(r.a.cache).bytes, 3 * RECORD * READS, 5 * RECORD * READS);
    rig_stop(&r);
}

static void nothing_is_read_ahead_beyond_the_announced_end(void **state)
{
    struct rig r;
    rig_start(&r, false, ROOMY);
    struct file f = leased_file(&r, "f", 64ULL * MIB);
    unsigned n = 0;
    for (uint64_t start = 0; start < f.size; start += 16ULL * MIB) { /* They also form a strided series. */
        for (uint64_t off = start; off < start + 5ULL * MIB; off += MIB) {
            struct kv_op op = {.code = KV_READ, .ino = f.ino, .off = off, .len = MIB};
            cache_limit_read_ahead(&op, start + 5ULL * MIB);
            assert_int_equal(rig_call(&r.a, op), 0);
            n += r.a.took_ns > 0;
            sim_sleep(r.cluster, 100);
        }
    }
    assert_in_range(n, 4, 12); /* The last reads of each range were read ahead. */
    assert_int_equal(kv_client_read_stats(r.a.client).leader_bytes, 20ULL * MIB);
    rig_stop(&r);
}

static void many_readers_share_a_small_cache(void **state)
{
    enum { READERS = 12, STEP = 128 * KIB };
    struct rig r;
    unsigned n = 0;
    rig_start(&r, false, 16ULL * MIB);
    struct file f = leased_file(&r, "f", 4ULL * MIB * READERS);
    for (uint64_t off = 0; off < 4ULL * MIB; off += STEP)
        for (uint64_t reader = 0; reader < READERS; reader++) n += waits(&f, 4 * reader * MIB + off, STEP);
    assert_in_range(n, 1, 3 * READERS);
    rig_stop(&r);
}

/* ---- streaming ---- */

/* Returns how many bytes a pass over the file fetches. */
static uint64_t fetched_by_scan(const struct file *f)
{
    struct kv_read_stats before = kv_client_read_stats(f->rig->a.client);
    scan(f);
    struct kv_read_stats after = kv_client_read_stats(f->rig->a.client);
    assert_true(cache_stats(f->rig->a.cache).bytes <= cache_stats(f->rig->a.cache).limit_bytes);
    return after.local_bytes + after.follower_bytes + after.leader_bytes -
           (before.local_bytes + before.follower_bytes + before.leader_bytes);
}

static uint64_t find_hole(struct rig *r, uint64_t ino, uint64_t off)
{
    const struct kv_op seek = {.code = KV_SEEK, .ino = ino, .off = off, .flags = FS_SEEK_HOLE | FS_SEEK_BLOCKS};
    assert_int_equal(rig_call(&r->a, seek), 0);
    return r->a.reply.off;
}

static void a_leased_file_is_searched_for_holes_once(void **state)
{
    enum { SIZE = 256 * KIB, HOLE = 64 * KIB };
    static const uint8_t bytes[SIZE];
    for (unsigned i = 0; i < 4; i++) {
        struct rig r;
        rig_start(&r, i / 2, 64ULL * MIB);
        const uint64_t ino = rig_make(&r.kv, FS_ROOT_INO, "f", S_IFREG);
        assert_int_equal(rig_call(&r.kv, (struct kv_op){.code = KV_WRITE, .ino = ino, .data = slice_of(bytes, SIZE)}),
                         0);
        rig_warm(&r.a, FS_ROOT_INO, "f");
        assert_int_equal(find_hole(&r, ino, KIB), SIZE);
        assert_int_equal(find_hole(&r, ino, 2ULL * KIB), SIZE);
        assert_int_equal(r.a.took_ns, 0);
        const struct kv_op punch = {.code = KV_FALLOCATE,
                                    .ino = ino,
                                    .flags = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                                    .off = HOLE,
                                    .len = HOLE};
        assert_int_equal(rig_call(i % 2 ? &r.a : &r.kv, punch), 0);
        sim_sleep(r.cluster, 10000); /* A recalled lease is not requested again at once. */
        rig_warm(&r.a, FS_ROOT_INO, "f");
        assert_int_equal(find_hole(&r, ino, KIB), HOLE);
        assert_int_equal(find_hole(&r, ino, 2ULL * HOLE), SIZE);
        assert_int_equal(find_hole(&r, ino, KIB), HOLE);
        rig_stop(&r);
    }
}

static void a_stream_replaces_an_earlier_one_and_serves_its_second_pass(void **state)
{
    struct rig r;
    rig_start(&r, false, 64ULL * MIB);
    struct file first = make_file(&r, "first", 40ULL * MIB);
    struct file second = leased_file(&r, "second", 40ULL * MIB);
    rig_warm(&r.a, FS_ROOT_INO, "first");
    assert_int_equal(fetched_by_scan(&first), first.size);
    assert_int_equal(fetched_by_scan(&second), second.size);
    assert_int_equal(fetched_by_scan(&second), 0);
    rig_stop(&r);
}

static void a_long_stream_keeps_its_start_and_spares_other_data(void **state)
{
    struct rig r;
    rig_start(&r, false, 48ULL * MIB);
    struct file stream = make_file(&r, "stream", 80ULL * MIB);
    struct file other = leased_file(&r, "other", 20ULL * MIB);
    rig_warm(&r.a, FS_ROOT_INO, "stream");
    assert_int_equal(fetched_by_scan(&other), other.size);
    assert_int_equal(fetched_by_scan(&stream), stream.size);
    assert_in_range(rig_block_allocations, 1, 48ULL * MIB / CACHE_BLOCK + 4);
    assert_int_equal(fetched_by_scan(&other), 0);
    stream.size = 12ULL * MIB;
    assert_int_equal(scan(&stream), 0);
    rig_stop(&r);
}

static void a_file_of_moderate_size_is_cached_at_once(void **state)
{
    struct rig r;
    rig_start(&r, false, ROOMY);
    struct file f = leased_file(&r, "f", 32ULL * MIB);
    scan(&f);
    assert_in_range(cache_stats(r.a.cache).bytes, f.size, f.size + MIB);
    rig_stop(&r);
}

static void a_scan_of_many_files_spares_the_data_in_use(void **state)
{
    struct rig r;
    rig_start(&r, false, 16ULL * MIB);
    struct file others[8];
    for (unsigned i = 0; i < 8; i++) others[i] = make_file(&r, numbered(i), 4ULL * MIB);
    struct file hot = leased_file(&r, "hot", 4ULL * MIB);
    for (unsigned i = 0; i < 8; i++) rig_warm(&r.a, FS_ROOT_INO, numbered(i));
    assert_true(scan(&hot) > 0);
    assert_int_equal(scan(&hot), 0);
    for (unsigned i = 0; i < 8; i++) scan(&others[i]);
    assert_int_equal(scan(&hot), 0);
    assert_true(scan(&others[0]) > 0);
    rig_stop(&r);
}

/* ---- what stays ---- */

static void a_cancelled_change_leaves_the_cache_in_place(void **state)
{
    struct rig r;
    rig_start(&r, false, ROOMY);
    struct file f = leased_file(&r, "f", MIB);
    uint64_t log = rig_make(&r.a, FS_ROOT_INO, "log", S_IFREG);
    rig_append(&r.a, log, "one");
    scan(&f);
    rig_begin(&r.a, (struct kv_op){.code = KV_WRITE, .ino = log, .data = slice_str("two")});
    assert_false(cache_withdraw(r.a.cache, &r.a.call));
    cache_cancel(r.a.cache, &r.a.call);
    assert_false(r.a.busy);
    assert_int_equal(r.a.reply.status, -EINTR);
    sim_sleep(r.cluster, 2000);
    assert_int_equal(scan(&f), 0);
    assert_string_equal(rig_read(&r.a, log), "two");
    assert_int_equal(r.a.took_ns, 0);
    rig_stop(&r);
}

static void a_cancelled_change_is_not_repeated_after_a_recall(void **state)
{
    struct rig r;
    rig_start(&r, false, ROOMY);
    uint64_t file = rig_make(&r.kv, FS_ROOT_INO, "f", S_IFREG);
    rig_warm(&r.b, FS_ROOT_INO, "f");
    rig_begin(&r.a, (struct kv_op){.code = KV_WRITE, .ino = file, .data = slice_str("late")});
    cache_cancel(r.a.cache, &r.a.call);
    sim_sleep(r.cluster, 2000);
    assert_string_equal(rig_get(&r.kv, "f"), "");
    rig_stop(&r);
}

static void recalls_in_a_directory_release_only_its_children(void **state)
{
    enum { FILES = 20 };
    struct rig r;
    uint64_t dirs[2];
    uint64_t files[2][FILES];
    rig_start(&r, false, ROOMY);
    for (unsigned d = 0; d < 2; d++) {
        dirs[d] = rig_make(&r.kv, FS_ROOT_INO, numbered(d), S_IFDIR);
        for (unsigned i = 0; i < FILES; i++) files[d][i] = rig_make(&r.kv, dirs[d], numbered(i), S_IFREG);
        for (unsigned i = 0; i < FILES; i++) rig_warm(&r.a, dirs[d], numbered(i));
    }
    sim_sleep(r.cluster, 100);
    uint64_t leases = cache_stats(r.a.cache).leases;
    for (unsigned i = 0; i < FILES; i++) rig_append(&r.kv, files[0][i], "x");
    assert_int_equal(cache_stats(r.a.cache).recalls, 3);
    assert_int_equal(cache_stats(r.a.cache).leases, leases - FILES);
    rig_stop(&r);
}

static void a_busy_program_does_not_delay_a_pause_for_ever(void **state)
{
    struct rig r;
    rig_start(&r, false, ROOMY);
    struct file f = leased_file(&r, "f", MIB);
    r.a.keeps_attributes = true;
    for (unsigned i = 0; i < 30; i++) {
        assert_int_equal(rig_call(&r.a, (struct kv_op){.code = KV_GETATTR, .ino = f.ino}), 0);
        assert_true(r.a.attributes_lent);
        assert_int_equal(rig_call(&r.a, (struct kv_op){.code = KV_WRITE, .ino = f.ino, .data = slice_str("x")}), 0);
        sim_sleep(r.cluster, 100);
    }
    assert_true(cache_prepare_pause(r.a.cache, cache_last_change(r.a.cache)));
    assert_false(cache_pause(r.a.cache));
    sim_sleep(r.cluster, 1500);
    assert_true(cache_pause(r.a.cache));
    rig_stop(&r);
}

static void a_conditional_write_is_local_only_if_the_version_matches(void **state)
{
    struct rig r;
    rig_start(&r, true, ROOMY);
    const uint64_t ino = leased_file(&r, "f", 2).ino;
    struct kv_op write = {.code = KV_WRITE, .ino = ino, .data = slice_str("a")};
    for (unsigned i = 0; i < 3; i++) assert_int_equal(rig_call(&r.a, write), 0);
    write.flags = kv_if_version(r.a.reply.attr.version);
    write.data = slice_str("b");
    assert_int_equal(rig_call(&r.a, write), 0);
    assert_int_equal(r.a.took_ns, 0);
    write.data = slice_str("c");
    assert_int_equal(rig_call(&r.a, write), QE_MISMATCH);
    assert_string_equal(rig_read(&r.b, ino), "b0");

    assert_int_equal(rig_call(&r.a, (struct kv_op){.code = KV_GETATTR, .ino = ino}), 0);
    write.flags = kv_if_version(r.a.reply.attr.version);
    rig_append(&r.b, ino, "x");
    assert_int_equal(rig_call(&r.a, write), QE_MISMATCH);
    assert_string_equal(rig_read(&r.b, ino), "b0x");
    rig_stop(&r);
}

/* Returns a write on the condition of a new lease. */
static struct kv_op leased_write(struct rig *r, uint64_t ino)
{
    while (cache_want_lease(r->a.cache, ino) || !cache_tenure(r->a.cache, ino)) sim_sleep(r->cluster, 10);
    const uint32_t flags = kv_if_leased(cache_tenure(r->a.cache, ino));
    return (struct kv_op){.code = KV_WRITE, .ino = ino, .flags = flags, .data = slice_str("a")};
}

static void a_write_under_a_tenure_fails_after_a_recall(void **state)
{
    const struct cache_config modes[] = {{.bytes = ROOMY}, {.bytes = ROOMY, .writeback = true}, {.bytes = 0}};
    for (unsigned i = 0; i < sizeof modes / sizeof *modes; i++) {
        struct rig r;
        rig_start_mounts(&r, modes[i], modes[0], LEVEL_NEWEST);
        const uint64_t ino = rig_make(&r.b, FS_ROOT_INO, "f", S_IFREG);
        const struct kv_op old = leased_write(&r, ino);
        assert_int_equal(rig_call(&r.a, old), 0);
        rig_append(&r.b, ino, "b");
        const struct kv_op new = leased_write(&r, ino);
        assert_int_equal(rig_call(&r.a, old), QE_MISMATCH);
        assert_int_equal(rig_call(&r.a, new), 0);
        assert_string_equal(rig_read(&r.b, ino), "ab");
        rig_stop(&r);
    }
}

static void a_write_under_a_tenure_fails_after_a_revocation(void **state)
{
    struct rig r;
    rig_start(&r, false, ROOMY);
    const uint64_t ino = rig_make(&r.b, FS_ROOT_INO, "f", S_IFREG);
    const struct kv_op write = leased_write(&r, ino);
    rig_pause(&r.a, true);
    rig_append(&r.b, ino, "b");
    rig_pause(&r.a, false);
    assert_int_equal(rig_call(&r.a, write), QE_MISMATCH);
    assert_string_equal(rig_read(&r.b, ino), "b");
    rig_stop(&r);
}

static void a_delayed_return_keeps_the_tenure(void **state)
{
    struct rig r;
    rig_start(&r, false, ROOMY);
    const uint64_t ino = rig_make(&r.b, FS_ROOT_INO, "f", S_IFREG);
    const struct kv_op write = leased_write(&r, ino);
    cache_delay_return(r.a.cache, ino, true);
    rig_begin(&r.b, (struct kv_op){.code = KV_WRITE, .ino = ino, .flags = KV_AT_END, .data = slice_str("b")});
    sim_sleep(r.cluster, 1000);
    assert_true(r.b.busy);
    assert_int_equal(rig_call(&r.a, write), 0);
    cache_delay_return(r.a.cache, ino, false);
    assert_int_equal(rig_finish(&r.b), 0);
    assert_true(r.b.took_ns < 2 * NS_PER_S);
    assert_string_equal(rig_read(&r.b, ino), "ab");
    rig_stop(&r);
}

static void a_peek_does_not_wait_for_a_paused_writer(void **state)
{
    struct rig r;
    rig_start(&r, true, ROOMY);
    const uint64_t ino = leased_file(&r, "f", 2).ino;
    for (unsigned i = 0; i < 3; i++) rig_append(&r.a, ino, "a");
    assert_int_equal(rig_call(&r.a, (struct kv_op){0}), 0);
    assert_int_not_equal(cache_stats(r.a.cache).exclusive_leases, 0);
    rig_pause(&r.a, true);
    assert_int_equal(rig_call(&r.b, (struct kv_op){.code = KV_PEEK, .ino = ino}), 0);
    assert_int_equal(r.b.reply.attr.size, 5);
    assert_true(r.b.took_ns < NS_PER_S);
    rig_pause(&r.a, false);
    rig_stop(&r);
}

/* ---- holes that the mount makes ---- */

static void change(struct party *p, uint64_t ino, struct kv_op op)
{
    op.ino = ino;
    assert_int_equal(rig_call(p, op), 0);
}

static void put_at(struct party *p, uint64_t ino, uint64_t off, const char *text)
{
    change(p, ino, (struct kv_op){.code = KV_WRITE, .off = off, .data = slice_str(text)});
}

/* Asserts what the file has at `off`, with a dot for each zero. Returns whether the read waited. */
static bool waits_for(struct party *p, uint64_t ino, uint64_t off, const char *expected)
{
    change(p, ino, (struct kv_op){.code = KV_READ, .off = off, .len = strlen(expected)});
    for (size_t i = 0; i < p->reply.data.n; i++) p->data.p[i] = p->data.p[i] ? p->data.p[i] : '.';
    assert_string_equal((const char *)p->data.p, expected);
    return p->took_ns > 0;
}

static void own_holes_are_read_from_memory(void **state)
{
    const uint64_t far = 1ULL << 40;
    for (unsigned writeback = 0; writeback < 2; writeback++) {
        struct rig r;
        rig_start(&r, writeback, ROOMY);
        rig_warm(&r.a, FS_ROOT_INO, ".");
        const uint64_t ino = rig_make(&r.a, FS_ROOT_INO, "f", S_IFREG);
        put_at(&r.a, ino, far, "end");
        put_at(&r.a, ino, MIB, "middle");
        assert_false(waits_for(&r.a, ino, 0, "...."));
        assert_false(waits_for(&r.a, ino, MIB - 2, "..middle.."));
        assert_false(waits_for(&r.a, ino, far - 2, "..end"));
        change(&r.a, ino, (struct kv_op){.code = KV_SETATTR, .flags = FS_SET_SIZE, .len = far + MIB});
        assert_false(waits_for(&r.a, ino, far, "end.."));
        change(&r.a, ino, (struct kv_op){.code = KV_FALLOCATE, .off = far + 2ULL * MIB, .len = 2});
        assert_false(waits_for(&r.a, ino, far + MIB - 2, "...."));
        assert_false(waits_for(&r.a, ino, far + 2ULL * MIB - 2, "...."));
        const uint32_t punch = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
        change(&r.a, ino, (struct kv_op){.code = KV_FALLOCATE, .flags = punch, .off = MIB + 1, .len = 2});
        assert_false(waits_for(&r.a, ino, MIB, "m.."));
        waits_for(&r.a, ino, MIB, "m..dle.");
        assert_true(cache_stats(r.a.cache).bytes < MIB);
        rig_stop(&r);
    }
}

static void a_cached_hole_hides_no_data(void **state)
{
    static char unkept[32 * KIB];
    memset(unkept, 'x', sizeof unkept - 1);
    for (unsigned writeback = 0; writeback < 2; writeback++) {
        struct rig r;
        rig_start(&r, writeback, ROOMY);
        const uint64_t source = make_file(&r, "source", MIB).ino, ino = leased_file(&r, "f", 2).ino;
        put_at(&r.a, ino, 16ULL * MIB, "end");
        assert_false(waits_for(&r.a, ino, 2, "...."));
        assert_true(waits_for(&r.a, ino, 0, "n0.."));
        put_at(&r.a, ino, 8ULL * MIB, unkept);
        assert_true(waits_for(&r.a, ino, 8ULL * MIB - 2, "..xx"));
        struct kv_op copy = {.code = KV_COPY_RANGE, .ino2 = ino, .off2 = 17ULL * MIB, .len = MIB};
        change(&r.a, source, copy);
        assert_false(waits_for(&r.a, ino, 16ULL * MIB, "end.."));
        assert_true(waits_for(&r.a, ino, 17ULL * MIB - 2, "..n0"));
        put_at(&r.b, ino, MIB, "other");
        assert_true(waits_for(&r.a, ino, MIB - 2, "..other"));
        rig_stop(&r);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(regular_patterns_are_read_ahead),
        cmocka_unit_test(random_reads_fetch_little_more_than_they_need),
        cmocka_unit_test(nothing_is_read_ahead_beyond_the_announced_end),
        cmocka_unit_test(many_readers_share_a_small_cache),
        cmocka_unit_test(a_leased_file_is_searched_for_holes_once),
        cmocka_unit_test(a_stream_replaces_an_earlier_one_and_serves_its_second_pass),
        cmocka_unit_test(a_long_stream_keeps_its_start_and_spares_other_data),
        cmocka_unit_test(a_file_of_moderate_size_is_cached_at_once),
        cmocka_unit_test(a_scan_of_many_files_spares_the_data_in_use),
        cmocka_unit_test(a_cancelled_change_leaves_the_cache_in_place),
        cmocka_unit_test(a_cancelled_change_is_not_repeated_after_a_recall),
        cmocka_unit_test(recalls_in_a_directory_release_only_its_children),
        cmocka_unit_test(a_busy_program_does_not_delay_a_pause_for_ever),
        cmocka_unit_test(a_conditional_write_is_local_only_if_the_version_matches),
        cmocka_unit_test(a_write_under_a_tenure_fails_after_a_recall),
        cmocka_unit_test(a_write_under_a_tenure_fails_after_a_revocation),
        cmocka_unit_test(a_delayed_return_keeps_the_tenure),
        cmocka_unit_test(a_peek_does_not_wait_for_a_paused_writer),
        cmocka_unit_test(own_holes_are_read_from_memory),
        cmocka_unit_test(a_cached_hole_hides_no_data),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
