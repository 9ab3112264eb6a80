/* Checkpoints, compaction and the log's figures: blocks read back while they are held, disk space follows the live bytes,
 * spares come and are used, stale records of a recycled segment never come back. */
#include "tests/unit/raft/log_life.h"

struct block_got {
    bool done;
    int err;
    struct buf bytes;
};

static void got_block(struct log_ckpt_read *rd, int err, struct slice block)
{
    struct block_got *g = rd->arg;
    g->done = true;
    g->err = err;
    buf_append(&g->bytes, block.p, block.n);
}

static int read_block(struct rig *r, uint64_t index, uint32_t block, struct buf *out)
{
    struct block_got g = {0};
    struct log_ckpt_read rd = {.index = index, .block = block, .done = got_block, .arg = &g};
    log_ckpt_read(r->log, &rd);
    assert_false(g.done);
    while (!g.done) assert_true(rig_step(r));
    buf_append(out, g.bytes.p, g.bytes.n);
    buf_free(&g.bytes);
    return g.err;
}

static int append_block(void *arg, struct slice block)
{
    buf_append(arg, block.p, block.n);
    return 0;
}

static void checkpoint_now(struct rig *r)
{
    assert_true(rig_ckpt_start(r));
    rig_ckpt_commit(r);
    while (r->ckpt) assert_true(rig_step(r));
    assert_false(r->ckpt_failed);
}

static void grow(struct rig *r, int n)
{
    for (int i = 0; i < n; i++) {
        append_some(r);
        rig_run(r, NS_PER_MS);
    }
    rig_settle(r);
    rig_apply_to(r, r->last);
}

static void test_blocks(void **state)
{
    struct rig *r = rig_new(21);
    assert_int_equal(rig_open(r), 0);
    grow(r, 200);
    checkpoint_now(r);
    uint64_t index, term;
    uint32_t blocks;
    struct buf whole = {0}, parts = {0}, none = {0};
    assert_true(log_ckpt_newest(r->log, &index, &term, &blocks));
    assert_int_equal(term, r->terms[index]);
    assert_true(blocks > 1);
    assert_int_equal(log_ckpt_load(r->log, append_block, &whole), 0);
    log_ckpt_hold(r->log, index, true);
    log_ckpt_hold(r->log, index, true);
    grow(r, 10);
    checkpoint_now(r);
    rig_settle(r);
    for (uint32_t b = 0; b < blocks; b++) assert_int_equal(read_block(r, index, b, &parts), 0);
    assert_true(slice_eq(buf_slice(&whole), buf_slice(&parts)));
    assert_int_equal(read_block(r, index, blocks, &none), QE_GONE);
    assert_int_equal(read_block(r, index + 1, 0, &none), QE_GONE);
    char name[DISK_NAME_MAX];
    raft__image_name(name, index);
    log_ckpt_hold(r->log, index, false);
    rig_settle(r);
    assert_true(sim_disk_size(r->disk, name) > 0);
    log_ckpt_hold(r->log, index, false);
    rig_settle(r);
    assert_int_equal(sim_disk_size(r->disk, name), 0);
    assert_int_equal(read_block(r, index, 0, &none), QE_GONE);
    buf_free(&whole);
    buf_free(&parts);
    rig_free(r);
}

/* While a follower still gets the older checkpoint, a new one leaves as much room at once as later. (Its own bytes counted as
 * those of one that is being written.) */
static void test_room_behind_checkpoint(void **state)
{
    struct rig *r = rig_new(29);
    assert_int_equal(rig_open(r), 0);
    grow(r, 200);
    checkpoint_now(r);
    log_ckpt_hold(r->log, r->ckpt_index, true);
    sim_disk_capacity(r->disk, sim_disk_used(r->disk) + 64 * MIB);
    grow(r, 10);
    checkpoint_now(r);
    uint64_t room = r->log->room;
    raft__space_check(r->log);
    assert_int_equal(room, r->log->room);
    rig_free(r);
}

/* A rotten block is not handed out. A restart rebuilds it from the parity, unless that is damaged too. */
static void test_rotten_block(void **state)
{
    struct rig *r = rig_new(22);
    assert_int_equal(rig_open(r), 0);
    grow(r, 30);
    checkpoint_now(r);
    uint64_t index, term;
    uint32_t blocks;
    struct buf out = {0};
    char name[DISK_NAME_MAX];
    log_ckpt_newest(r->log, &index, &term, &blocks);
    raft__image_name(name, index);
    assert_true(sim_disk_flip(r->disk, name, PAGE_BYTES + 700, 1));
    assert_int_equal(read_block(r, index, 0, &out), QE_CORRUPT);
    assert_int_equal(out.n, 0);
    assert_int_equal(log_exposed_index(r->log), 0);
    assert_int_equal(log_ckpt_load(r->log, append_block, &out), 0);
    assert_int_equal(log_exposed_index(r->log), index);
    assert_true(sim_disk_flip(r->disk, name, (1 + raft__image_newest(r->log)->columns) * PAGE_BYTES, 1));
    assert_int_equal(log_ckpt_load(r->log, append_block, &out), QE_CORRUPT);
    buf_free(&out);
    rig_free(r);
}

static void committed(void *result, int err) { *(int *)result = err; }

/* The sizes lie on both sides of the largest number of columns. Each run begins before, in or after the stream. */
static void test_parity(void **state)
{
    static uint8_t block[LOG_BLOCK_MAX];
    for (unsigned blocks = 1; blocks < 40; blocks += 19) {
        struct rig *r = rig_new(29);
        struct buf written = {0}, why = {0};
        char name[DISK_NAME_MAX];
        int result = -EAGAIN;
        r->cfg.segment_bytes = 4 * MIB;
        r->cfg.spare_segments = 0;
        assert_int_equal(rig_open(r), 0);
        grow(r, 10);
        struct log_ckpt *ck = log_ckpt_begin(r->log, r->applied_most, r->terms[r->applied_most], false);
        for (unsigned i = 0; i < blocks; i++) {
            for (size_t at = 0; at < sizeof block; at += 8) store_u64(block + at, prng_u64(&r->rng));
            while (log_ckpt_write(ck, slice_of(block, sizeof block - i))) rig_step(r);
            buf_append(&written, block, sizeof block - i);
        }
        log_ckpt_commit(ck, true, committed, &result);
        while (result == -EAGAIN) rig_step(r);
        raft__image_name(name, r->applied_most);
        uint64_t pages = sim_disk_size(r->disk, name) / PAGE_BYTES, bare = log_ckpt_file_bytes(r->log) / PAGE_BYTES;
        assert_in_range(pages - bare, APART_PAGES, max_u64(APART_PAGES, bare / 32));
        const uint64_t runs[] = {0, bare / 2, bare - APART_PAGES / 2, pages - APART_PAGES};
        for (size_t i = 0; i < sizeof runs / sizeof *runs; i++) {
            struct sim_disk *copy = sim_disk_clone(r->disk, &r->clock.c, 1);
            struct buf loaded = {0};
            struct log *log;
            for (unsigned n = 0; n < APART_PAGES; n++) assert_true(sim_disk_unreadable(copy, name, runs[i] + n));
            assert_int_equal(log_open(sim_disk_door(copy), &r->clock.c, &r->cfg, &log, &r->rec, &why), 0);
            assert_int_equal(log_ckpt_load(log, append_block, &loaded), 0);
            assert_true(slice_eq(buf_slice(&loaded), buf_slice(&written)));
            log_close(log);
            sim_disk_free(copy);
            buf_free(&loaded);
        }
        buf_free(&written);
        rig_free(r);
    }
}

/* A start that fails after the log was opened frees it at once, while a disk thread might be at work for it: until the loop
 * runs nothing was asked of the disk. Then it is. */
static void test_failed_start(void **state)
{
    static uint8_t part[LOG_BLOCK_MAX];
    for (int runs = 0; runs < 2; runs++) {
        struct rig *r = rig_new(28);
        struct buf why = {0};
        assert_int_equal(rig_open(r), 0);
        grow(r, 30);
        checkpoint_now(r);
        grow(r, 10);
        struct log_ckpt *ck = log_ckpt_begin(r->log, r->applied_most, r->terms[r->applied_most], false);
        assert_non_null(ck);
        for (unsigned i = 0; i < 4; i++) log_ckpt_write(ck, slice_of(part, sizeof part)); /* there is a file to remove */
        rig_run(r, NS_PER_MS);
        sim_disk_kill(r->disk);
        log_close(r->log);
        r->log = NULL;
        assert_int_equal(log_open(sim_disk_door(r->disk), &r->clock.c, &r->cfg, &r->log, &r->rec, &why), 0);
        assert_int_equal(sim_disk_pending(r->disk), 0);
        assert_false(log_idle(r->log));
        if (runs) {
            assert_true(rig_step(r));
            assert_true(sim_disk_pending(r->disk) > 0);
            rig_settle(r);
        }
        log_close(r->log);
        r->log = NULL;
        assert_int_equal(sim_disk_pending(r->disk), 0);
        buf_free(&why);
        rig_free(r);
    }
}

/* With an older checkpoint still there and the log whole behind it, a damaged newest one is passed over. */
static void test_older_checkpoint(void **state)
{
    struct rig *r = rig_new(23);
    r->cfg.trail_bytes = 100 * MIB;
    assert_int_equal(rig_open(r), 0);
    grow(r, 20);
    checkpoint_now(r);
    uint64_t older = r->ckpt_index;
    log_ckpt_hold(r->log, older, true);         /* a transfer that a crash cuts short */
    grow(r, 10);
    checkpoint_now(r);
    uint64_t newest = r->ckpt_index;
    rig_settle(r);
    sim_disk_kill(r->disk);
    log_close(r->log);
    char name[DISK_NAME_MAX];
    raft__image_name(name, newest);
    for (uint64_t at = PAGE_BYTES; at < sim_disk_size(r->disk, name) - PAGE_BYTES; at += PAGE_BYTES) sim_disk_flip(r->disk, name, at, 1);
    r->ckpt_index = older;
    assert_int_equal(rig_open(r), 0);
    assert_int_equal(r->rec.raft.snapshot_index, older);
    assert_false(r->rec.damaged);
    rig_check_refs(r);
    rig_settle(r);
    assert_int_equal(sim_disk_size(r->disk, name), 0);
    rig_free(r);
}

/* Space on disk follows what is live: dead payload goes, sparse segments are compacted, across restarts. */
static void test_space_follows_live(void **state)
{
    struct rig *r = rig_new(24);
    r->cfg.trail_bytes = 50000;
    r->cfg.spare_segments = 1;
    r->cfg.compact_live_percent = 50;
    assert_int_equal(rig_open(r), 0);
    struct log_stats st;
    for (int i = 0; i < 12; i++) {
        grow(r, 25);
        checkpoint_now(r);
        if (i % 4 != 3) continue;
        sim_disk_crash(r->disk);
        log_close(r->log);
        assert_int_equal(rig_open(r), 0);
    }
    rig_settle(r);
    append_some(r);
    for (int i = 0; i < 50; i++) rig_run(r, 100 * NS_PER_MS);
    log_stats(r->log, &st);
    rig_check_refs(r);
    assert_true(st.compactions > 0 && st.moved_bytes > 0);
    uint64_t files = sim_disk_used(r->disk);
    print_message("%llu live bytes in %llu on disk, %u segments, %u spares, %llu compactions\n", (unsigned long long)st.live_bytes,
                  (unsigned long long)files, st.segments, st.spares, (unsigned long long)st.compactions);
    assert_true(files < 2 * st.live_bytes + 100000 + 10 * 64 * KIB + 200000);
    assert_in_range(st.disk_bytes, files - 64 * KIB, files + 64 * KIB);
    assert_int_equal(st.spares, 1);
    assert_true(st.batches > 0 && st.sync_ns_p50 > 0 && st.sync_ns_p50 <= st.sync_ns_p99 && st.sync_ns_p99 <= st.sync_ns_max);
    rig_free(r);
}

static void figures(struct rig *r, struct log_stats *st)
{
    append_some(r);
    for (int i = 0; i < 50; i++) rig_run(r, 100 * NS_PER_MS);
    log_stats(r->log, st);
    rig_check_refs(r);
}

/* What is sparse waits until there is enough of it, and less has to be copied; on a full disk nothing waits. */
static void test_compaction_waits(void **state)
{
    struct log_stats st[2], full;
    const uint64_t slack = 300 * KIB;
    for (unsigned i = 0; i < 2; i++) {
        struct rig *r = rig_new(24);
        r->cfg.trail_bytes = 50000;
        r->cfg.spare_segments = 1;
        r->cfg.compact_live_percent = 50;
        r->cfg.compact_slack_bytes = i * slack;
        assert_int_equal(rig_open(r), 0);
        for (int k = 0; k < 12; k++) {
            grow(r, 25);
            checkpoint_now(r);
        }
        figures(r, &st[i]);
        if (i) {
            sim_disk_capacity(r->disk, sim_disk_used(r->disk) + 2 * 64 * KIB);
            figures(r, &full);
        }
        rig_free(r);
    }
    print_message("without: %llu bytes moved, %llu on disk; with: %llu, %llu, and %llu on a full disk\n",
                  (unsigned long long)st[0].moved_bytes, (unsigned long long)st[0].disk_bytes,
                  (unsigned long long)st[1].moved_bytes, (unsigned long long)st[1].disk_bytes,
                  (unsigned long long)full.disk_bytes);
    assert_true(st[0].compactions > 0 && st[1].moved_bytes < st[0].moved_bytes);
    uint64_t waste = st[0].disk_bytes - st[0].live_bytes;       /* the two runs do not have the same entries */
    assert_in_range(st[1].disk_bytes - st[1].live_bytes, waste + 1, waste + 2 * slack);
    assert_true(full.compactions > st[1].compactions && full.disk_bytes < st[1].disk_bytes);
}

/* Compaction comes to an end, whatever the limit and however small the pieces. */
static void test_compaction_ends(void **state)
{
    for (uint64_t seed = 30; seed < 42; seed++) {
        struct rig *r = rig_new(seed);
        struct log_stats before, after;
        r->cfg.segment_bytes = (seed % 2 ? 32 : 64) * KIB;
        r->cfg.trail_bytes = 1;
        r->cfg.compact_live_percent = seed % 3 == 0 ? 100 : seed % 3 == 1 ? 90 : 40;
        assert_int_equal(rig_open(r), 0);
        for (int i = 0; i < 6; i++) {
            for (int k = 0; k < 300; k++)
                rig_append_version(r, r->term, (uint32_t)prng_between(&r->rng, 1, seed % 4 ? 60 : 3000), RAFT_COMMAND);
            grow(r, 1);
            checkpoint_now(r);
        }
        sim_disk_crash(r->disk);
        log_close(r->log);
        assert_int_equal(rig_open(r), 0);
        for (int i = 0; i < 100; i++) rig_run(r, 100 * NS_PER_MS);
        log_stats(r->log, &before);
        rig_run(r, 20 * NS_PER_S);
        log_stats(r->log, &after);
        assert_int_equal(before.compactions, after.compactions);
        assert_int_equal(before.bytes_written, after.bytes_written);
        rig_check_refs(r);
        rig_free(r);
    }
}

/* With tiny pieces, the outlines take so much of a segment that it looks sparse. */
static void test_compaction_ends_despite_outlines(void **state)
{
    for (unsigned variant = 0; variant < 4; variant++) {
        const bool sole = variant & 1, tiny = variant & 2;
        struct rig *r = rig_new(42);
        struct log_stats before, after;
        r->no_kills = true;
        r->cfg.segment_bytes = 256 * KIB;
        r->cfg.trail_bytes = 1;
        r->cfg.compact_live_percent = 93;
        assert_int_equal(rig_open(r), 0);
        log_set_redundant(r->log, sole);
        for (int i = 0; i < 5; i++) {
            for (int k = 0; k < (tiny ? 3000 : 1000); k++) rig_append_version(r, r->term, tiny ? 60 : 1000, RAFT_COMMAND);
            grow(r, 1);
            checkpoint_now(r);
        }
        rig_run(r, 5 * NS_PER_S);
        log_stats(r->log, &before);
        rig_run(r, 5 * NS_PER_S);
        log_stats(r->log, &after);
        assert_true(before.moved_bytes > 0);
        for (uint32_t i = 0; !tiny && !sole && i < r->log->nseg; i++) /* No segment was copied in vain. */
            assert_false(r->log->seg[i] && r->log->seg[i]->kind == PAGE_PAYLOAD && r->log->seg[i]->keep);
        assert_int_equal(before.compactions, after.compactions);
        rig_check_refs(r);
        rig_free(r);
    }
}

/* The second checkpoint wants a longer trail, while the entries that the first has released still await their trimming. */
static void test_a_trail_never_begins_earlier(void **state)
{
    struct rig *r = rig_new(43);
    uint64_t scan_seg[2];
    assert_int_equal(rig_open(r), 0);
    grow(r, 25);
    for (int i = 0; i < 2; i++) rig_append_version(r, r->term, 100, RAFT_COMMAND);
    rig_settle(r);
    for (unsigned i = 0; i < 2; i++) {
        r->log->cfg.trail_bytes = i ? 100 * MIB : 1;
        rig_apply_to(r, r->last - 1 + i);
        assert_true(rig_ckpt_start(r));
        for (rig_ckpt_commit(r); r->ckpt; assert_true(rig_step(r))) clock_disarm(r->log->clock, &r->log->gc.timer);
        assert_true(!r->ckpt_failed && r->log->first < r->log->gc.trim_to);
        scan_seg[i] = raft__image_newest(r->log)->scan_seg;
    }
    assert_true(scan_seg[1] >= scan_seg[0]);
    rig_free(r);
}

static unsigned damage_all(struct rig *r)
{
    unsigned flipped = 0;
    for (uint32_t i = 0; i < r->log->nseg; i++) {
        const struct seg *s = r->log->seg[i];
        char name[DISK_NAME_MAX];
        if (!s || !s->sealed || s->npieces == 0) continue;
        raft__seg_name(name, s->kind, s->no);
        for (uint64_t page = 1; page < s->pages; page += 4) flipped += sim_disk_flip(r->disk, name, page * PAGE_BYTES + 999, 2);
    }
    return flipped;
}

/* A peer gives what cannot be read. */
static unsigned heal(struct rig *r)
{
    unsigned healed = 0;
    for (uint64_t i = 1; i <= r->sm.index; i++) {
        for (int k = 0; k < RIG_REFS; k++) {
            struct ref ref = r->sm.refs[i][k];
            uint8_t *p = xmalloc(ref.len + 1u);
            if (ref.len && rig_read_log(r, r->log, i, ref.off, ref.len, p)) {
                struct bytes_got got = {0};
                struct log_store s = {.index = i, .off = ref.off, .data = blob_new(ref.len), .done = rig_store_done, .arg = &got};
                content(i, r->terms[i], ref.off, ref.len, s.data->p);
                log_store(r->log, &s);
                blob_unref(s.data);
                while (!got.done) assert_true(rig_step(r));
                healed++;
            }
            free(p);
        }
    }
    return healed;
}

/* A damaged segment is left alone by compaction; its other bytes stay readable and a peer's copy heals it. */
static void test_rot_and_repair(void **state)
{
    struct rig *r = rig_new(25);
    r->cfg.trail_bytes = 1;
    r->cfg.cache_bytes = 1;
    r->cfg.compact_live_percent = 70;
    assert_int_equal(rig_open(r), 0);
    grow(r, 40);
    checkpoint_now(r);
    rig_settle(r);
    assert_true(damage_all(r) > 5);
    r->strict = false;
    rig_check_refs(r);
    assert_true(r->gone > 0);
    assert_true(heal(r) > 0);
    r->strict = true;
    rig_check_refs(r);
    grow(r, 2);
    checkpoint_now(r);
    rig_settle(r);
    sim_disk_crash(r->disk);
    log_close(r->log);
    assert_int_equal(rig_open(r), 0);
    rig_check_refs(r);
    rig_free(r);
}

/* ... once its damage is mended, or died, it is compacted like others. (It kept its dead bytes until the next start.) */
static void test_mended_is_compacted(void **state)
{
    for (unsigned dies = 0; dies < 2; dies++) {
        struct rig *r = rig_new(34);
        struct log_stats before, after;
        r->cfg.trail_bytes = r->cfg.cache_bytes = 1;
        r->cfg.spare_segments = 1;
        r->cfg.compact_live_percent = 70;
        r->no_kills = true;
        assert_int_equal(rig_open(r), 0);
        grow(r, 100);
        checkpoint_now(r);
        rig_settle(r);
        assert_true(damage_all(r) > 5);
        for (uint64_t i = 1; i <= r->sm.index; i++)
            for (int k = 0; k < RIG_REFS && i % 4; k++) ref_set(r, &r->sm, i, k, (struct ref){0});
        rig_run(r, 5 * NS_PER_S);
        log_stats(r->log, &before);
        for (uint64_t i = 1; i <= r->sm.index && dies; i++)
            for (int k = 0; k < RIG_REFS && i % 8; k++) ref_set(r, &r->sm, i, k, (struct ref){0});
        assert_true(heal(r) > 0);
        rig_run(r, 5 * NS_PER_S);
        log_stats(r->log, &after);
        print_message("%u segments with %llu live bytes, then %u with %llu\n", before.segments, (unsigned long long)before.live_bytes,
                      after.segments, (unsigned long long)after.live_bytes);
        rig_check_refs(r);
        assert_true(after.segments * 64 * KIB < 2 * after.live_bytes + 4 * 64 * KIB);
        rig_free(r);
    }
}

/* Segments are recycled; a crash in the first write to one never shows what it held before. */
static void test_recycled(void **state)
{
    struct rig *r = rig_new(26);
    r->cfg.trail_bytes = 1;
    r->cfg.spare_segments = 4;
    r->cfg.compact_live_percent = 100;
    r->whatif_permille = 150;
    assert_int_equal(rig_open(r), 0);
    uint64_t renames = 0;
    for (int i = 0; i < 15; i++) {
        grow(r, 8);
        checkpoint_now(r);
        renames = sim_disk_ops(r->disk, DISK_RENAME);
        sim_disk_crash(r->disk);
        log_close(r->log);
        assert_int_equal(rig_open(r), 0);
        rig_check_refs(r);
    }
    assert_true(renames > 30);
    rig_free(r);
}

/* A snapshot is given up while bytes that it brought are being stored: nobody has a use for them, and they take no space. (They
 * were taken for bytes of the log, where nothing let them go before a restart.) */
static void test_stored_too_late(void **state)
{
    struct rig *r = rig_new(31);
    struct bytes_got got = {0};
    assert_int_equal(rig_open(r), 0);
    grow(r, 10);
    struct log_ckpt *ck = log_ckpt_begin(r->log, r->last + 10, r->term, true);
    struct log_store s = {.index = r->last + 5, .data = blob_new(5000), .done = rig_store_done, .arg = &got};
    memset(s.data->p, 1, s.data->n);
    log_store(r->log, &s);
    blob_unref(s.data);
    log_ckpt_abort(ck);
    while (!got.done) assert_true(rig_step(r));
    assert_int_equal(got.err, 0);
    assert_false(log_has(r->log, s.index, 0, 1));
    rig_free(r);
}

/* Only one at a time; an aborted one leaves nothing; the writer is held back by unwritten bytes. */
static void test_one_at_a_time(void **state)
{
    struct rig *r = rig_new(27);
    assert_int_equal(rig_open(r), 0);
    grow(r, 10);
    struct log_ckpt *ck = log_ckpt_begin(r->log, r->sm.index, r->terms[r->sm.index], false);
    assert_non_null(ck);
    assert_null(log_ckpt_begin(r->log, r->sm.index, r->terms[r->sm.index], false));
    struct buf block = {0};
    memset(buf_extend(&block, LOG_BLOCK_MAX), 7, LOG_BLOCK_MAX);
    unsigned n = 0;
    while (log_ckpt_write(ck, buf_slice(&block)) == 0 && n < 100) n++;
    assert_in_range(n, 4, 99);
    log_ckpt_abort(ck);
    ck = log_ckpt_begin(r->log, r->sm.index, r->terms[r->sm.index], false);     /* while writes of the aborted one are under way */
    assert_non_null(ck);
    assert_int_equal(log_ckpt_write(ck, slice_str("hello")), 0);
    r->ckpt = ck;
    rig_ckpt_commit(r);
    while (r->ckpt) assert_true(rig_step(r));
    struct buf whole = {0};
    assert_int_equal(log_ckpt_load(r->log, append_block, &whole), 0);
    assert_true(slice_eq(buf_slice(&whole), slice_str("hello")));
    rig_settle(r);
    assert_int_equal(sim_disk_size(r->disk, CKPT_TMP), 0);
    buf_free(&whole);
    buf_free(&block);
    rig_free(r);
}

static bool named(uint64_t index, uint32_t off) { return index % 3 == 0 && ((off >= 10 && off < 100) || (off >= 200 && off < 500)); }

static void name_some(void *arg, log_range_fn *emit, void *ctx)
{
    const struct rig *r = arg;
    for (uint64_t i = 3; i <= r->last; i += 3) {
        emit(ctx, i, 10, 90);
        emit(ctx, i, 200, 300);
    }
}

/* Only what is named stays, but whole entries; the state machine takes its references back all the same, and then nothing is left. */
static void test_keep_only(void **state)
{
    static const uint32_t at[] = {0, 9, 10, 99, 100, 199, 200, 499, 500, 3000};
    enum { N = sizeof at / sizeof *at };
    static bool had[RIG_INDEX_MAX][N];
    unsigned kept = 0, gone = 0;
    struct rig *r = rig_new(32);
    r->cfg.trail_bytes = 1;
    r->no_kills = true;
    assert_int_equal(rig_open(r), 0);
    grow(r, 300);
    checkpoint_now(r);
    rig_settle(r);
    grow(r, 10);
    for (uint64_t i = 1; i <= r->last; i++)
        for (unsigned k = 0; k < N; k++) had[i][k] = log_has(r->log, i, at[k], 1);
    log_keep_only(r->log, name_some, r);
    assert_null(raft__place_invariant(r->log));
    for (uint64_t i = 1; i <= r->last; i++)
        for (unsigned k = 0; k < N; k++) {
            bool has = log_has(r->log, i, at[k], 1);
            assert_int_equal(has, had[i][k] && (i >= log_first(r->log) || named(i, at[k])));
            kept += has;
            gone += had[i][k] && !has;
        }
    assert_true(kept > 100 && gone > 100);
    for (uint64_t i = 1; i < log_first(r->log); i++)
        for (int k = 0; k < RIG_REFS; k++) ref_set(r, &r->sm, i, k, (struct ref){0});
    assert_false(log_has(r->log, 3, 10, 1));
    assert_null(raft__place_invariant(r->log));
    rig_free(r);
}

/* A checkpoint set many segments free, which are kept to be written again. When other programs fill the disk they are given
 * back. (They were kept, and changes were refused for want of the space that they took.) */
static void test_spares_given_back(void **state)
{
    struct rig *r = rig_new(33);
    r->cfg.trail_bytes = 1;
    r->cfg.spare_segments = 2;
    r->cfg.spare_keep = 60;
    r->no_kills = true;
    assert_int_equal(rig_open(r), 0);
    grow(r, 300);
    checkpoint_now(r);
    rig_run(r, 3 * NS_PER_S);
    rig_settle(r);
    assert_in_range(r->log->nspares, 20, 60);
    sim_disk_capacity(r->disk, sim_disk_used(r->disk) + r->cfg.segment_bytes);
    rig_run(r, NS_PER_S);
    log_room(r->log);
    assert_true(log_disk_full(r->log));
    rig_settle(r);
    assert_false(log_disk_full(r->log));
    assert_true(r->log->nspares >= r->cfg.spare_segments);
    rig_free(r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_blocks), cmocka_unit_test(test_room_behind_checkpoint),
        cmocka_unit_test(test_rotten_block), cmocka_unit_test(test_parity), cmocka_unit_test(test_older_checkpoint),
        cmocka_unit_test(test_space_follows_live), cmocka_unit_test(test_compaction_waits), cmocka_unit_test(test_rot_and_repair),
        cmocka_unit_test(test_recycled), cmocka_unit_test(test_mended_is_compacted),
        cmocka_unit_test(test_one_at_a_time),  cmocka_unit_test(test_compaction_ends),
        cmocka_unit_test(test_a_trail_never_begins_earlier),
        cmocka_unit_test(test_compaction_ends_despite_outlines),
        cmocka_unit_test(test_failed_start),   cmocka_unit_test(test_stored_too_late),
        cmocka_unit_test(test_keep_only),
        cmocka_unit_test(test_spares_given_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
