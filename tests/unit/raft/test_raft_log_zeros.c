/* Zeros ahead of small batches, judged by the writes that reach the disk. */
#define RIG_INDEX_MAX 3000u
#include "tests/unit/raft/log_rig.h"

#define SEGMENT_PAGES 1024u
#define SEGMENTS_MAX  32u

enum page_state { ALLOCATED, ZEROED, IN_USE };

static struct {
    const struct disk_ops *real;
    struct disk_ops ops;
    uint8_t pages[SEGMENTS_MAX][SEGMENT_PAGES];
    unsigned first_writes; /* those that a filesystem has to journal */
    unsigned zeros;
} seen;

static void note_write(const struct disk_io *io, uint8_t *pages)
{
    static const uint8_t zeros[PAGE_BYTES];
    bool is_first = false;
    assert_in_range(io->off + io->n, 1, SEGMENT_PAGES * PAGE_BYTES);
    if (io->work.run) io->work.run(io->work.arg, (struct work_part){io->p, 0, io->n});
    for (uint32_t at = 0; at < io->n; at += PAGE_BYTES) {
        uint8_t *page = &pages[(io->off + at) / PAGE_BYTES];
        bool is_zero = memcmp((const uint8_t *)io->p + at, zeros, PAGE_BYTES) == 0;
        assert_int_not_equal(*page, IN_USE);
        is_first |= *page == ALLOCATED;
        seen.zeros += is_zero;
        *page = is_zero ? ZEROED : IN_USE;
    }
    seen.first_writes += is_first;
}

static void submit(struct disk *disk, struct disk_io *io)
{
    uint64_t number;
    if (io->op == DISK_WRITE && strncmp(io->name, "seg-", 4) == 0 && raft__parse_no(io->name + 4, &number)) {
        assert_in_range(number, 0, SEGMENTS_MAX - 1);
        note_write(io, seen.pages[number]);
    }
    seen.real->submit(disk, io);
}

static struct rig *begin(uint32_t zero_ahead_bytes, uint32_t spares)
{
    struct rig *r = rig_new(1);
    struct disk *door = sim_disk_door(r->disk);
    memset(&seen, 0, sizeof seen);
    seen.real = door->ops;
    seen.ops = *door->ops;
    seen.ops.submit = submit;
    door->ops = &seen.ops;
    r->cfg.segment_bytes = SEGMENT_PAGES * PAGE_BYTES;
    r->cfg.spare_segments = spares;
    r->cfg.zero_ahead_bytes = zero_ahead_bytes;
    assert_int_equal(rig_open(r), 0);
    rig_settle(r);
    return r;
}

static void commit(struct rig *r, unsigned count, uint32_t bytes)
{
    for (unsigned i = 0; i < count; i++) {
        rig_append_version(r, r->term, bytes, RAFT_COMMAND);
        while (r->durable < r->last) assert_true(rig_step(r));
    }
}

static void test_only_small_batches_take_zeros(void **state)
{
    struct rig *r = begin(LOG_ZERO_AHEAD_BYTES, 0);
    for (unsigned i = 0; i < 3; i++) {
        commit(r, 1, MIB);
        commit(r, 3, 100);
    }
    assert_int_equal(seen.zeros, 0);
    commit(r, 30, 100);
    seen.first_writes = 0;
    uint64_t logged = log_logged(r->log);
    commit(r, 650, 100);
    assert_in_range(seen.first_writes, 10, 11);
    assert_int_equal(log_logged(r->log) - logged, 651 * PAGE_BYTES); /* One page is the next segment's header. */
    rig_free(r);
}

static void test_no_zeros_where_they_gain_nothing(void **state)
{
    for (uint32_t spares = 0; spares < 2; spares++) {
        struct rig *r = begin(spares ? LOG_ZERO_AHEAD_BYTES : 0, spares);
        commit(r, 100, 100);
        assert_int_equal(seen.zeros, 0);
        rig_free(r);
    }
}

/* Both ends meet in each segment, also after restarts and while the node is not the sole voter. */
static void test_sole_voter(void **state)
{
    struct rig *r = begin(LOG_ZERO_AHEAD_BYTES, 0);
    r->whatif_permille = 5;
    for (unsigned life = 0; life < 12; life++) {
        log_set_redundant(r->log, life % 4 != 3);
        commit(r, 160, 100);
        rig_settle(r);
        sim_disk_crash(r->disk);
        log_close(r->log);
        assert_int_equal(rig_open(r), 0);
    }
    rig_check_entries(r, r->log, &r->rec, true);
    assert_in_range(seen.first_writes, 1, r->last / 20);
    assert_true(r->whatifs > 10);
    rig_free(r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_small_batches_take_zeros),
        cmocka_unit_test(test_no_zeros_where_they_gain_nothing),
        cmocka_unit_test(test_sole_voter),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
