/* test_sim_gaps.c - small work beside a large copy of the same user, in virtual time. QFS_FIGURES prints the results.
 */
#include <stdio.h>
#include <stdlib.h>

#include "tests/sim/writeback_scene.h"

enum { STEPS = 4, LISTED_FILES = 5, UNPACKED_FILES = 50, PAUSE_MS = 200 };

struct setting {
    bool writeback, slow_disks;
    uint64_t bytes_per_s, distance_ms;
    size_t write_bytes;
    unsigned further_copies;
};

static const struct setting laptop = {
    .writeback = true, .bytes_per_s = 12500000, .distance_ms = 10, .write_bytes = MIB};
static const struct sim_disk_config slow_disks = {.op_ns_min = 8 * NS_PER_MS, .mib_ns = 10 * NS_PER_MS};

static struct rig rig;
static struct setting setting;
static uint64_t home, cold[STEPS];
static uint8_t data[MIB];
static struct copy {
    struct kv_call call;
    struct timer next;
    uint64_t bytes;
} copy, further_copies[3];

static uint64_t now_ms(void) { return sim_now(rig.cluster->world) / NS_PER_MS; }

static uint64_t figure(const char *what, uint64_t value)
{
    if (getenv("QFS_FIGURES")) printf("%s: %llu\n", what, (unsigned long long)value);
    return value;
}

static const char *numbered(unsigned n)
{
    static char name[16];
    snprintf(name, sizeof name, "%u", n);
    return name;
}

static uint64_t call(struct kv_op op)
{
    assert_int_equal(rig_call(&rig.a, op), 0);
    return rig.a.reply.attr.ino;
}

static struct kv_op append(uint64_t ino, size_t bytes)
{
    return (struct kv_op){.code = KV_WRITE, .ino = ino, .flags = KV_AT_END, .data = slice_of(data, bytes)};
}

static void write_next(struct timer *timer) { cache_call(rig.a.cache, timer->arg); }

static void on_written(struct kv_call *write, const struct kv_reply *reply)
{
    struct clock *clock = sim_clock(rig.cluster->world, rig.a.proc);
    if (reply->status == -EINTR) return;
    assert_int_equal(reply->status, 0);
    struct copy *own = container_of(write, struct copy, call);
    own->bytes += write->op.data.n;
    clock_arm(clock, &own->next, clock_now(clock) + 10 * NS_PER_US + write->op.data.n);
}

static void open_copy(struct copy *own, const char *name)
{
    *own = (struct copy){.call = {.done = on_written}, .next = {.fire = write_next, .arg = &own->call}};
    own->call.op = append(rig_make(&rig.a, FS_ROOT_INO, name, S_IFREG), setting.write_bytes);
}

static void start_mount(struct setting chosen)
{
    setting = chosen;
    rig_disks = setting.slow_disks ? &slow_disks : NULL;
    rig_start(&rig, setting.writeback, 4 * ROOMY);
    home = rig_make(&rig.kv, FS_ROOT_INO, "home", S_IFDIR);
    for (unsigned i = 0; i < STEPS; i++) {
        cold[i] = rig_make(&rig.kv, FS_ROOT_INO, numbered(i), S_IFDIR);
        uint64_t dir = rig_make(&rig.kv, cold[i], "d", S_IFDIR);
        for (unsigned j = 0; j < LISTED_FILES; j++) rig_make(&rig.kv, dir, numbered(j), S_IFREG);
    }
    sim_limit_machine(rig.cluster->net, rig.a.proc, setting.bytes_per_s, setting.bytes_per_s);
    for (unsigned i = 0; i < rig.cluster->opt.n; i++)
        sim_slow_way(rig.cluster->net, i, rig.a.proc, setting.distance_ms * NS_PER_MS);
    open_copy(&copy, "copy");
    for (unsigned i = 0; i < setting.further_copies; i++) open_copy(&further_copies[i], numbered(STEPS + i));
}

static void start_copy(struct setting chosen)
{
    start_mount(chosen);
    write_next(&copy.next);
    for (unsigned i = 0; i < setting.further_copies; i++) write_next(&further_copies[i].next);
    sim_sleep(rig.cluster, 700);
}

/* ---- small work ---- */

static void list_cold_directory(unsigned step)
{
    call(named(KV_GETATTR, cold[step], ""));
    uint64_t dir = call(named(KV_LOOKUP, cold[step], "d"));
    call(named(KV_GETATTR, dir, ""));
    call(named(KV_READDIR, dir, ""));
    for (unsigned i = 0; i < LISTED_FILES; i++) call(named(KV_LOOKUP, dir, numbered(i)));
}

static void save(unsigned step)
{
    uint64_t ino = rig_make(&rig.a, home, "new", S_IFREG);
    call(append(ino, 6400));
    call((struct kv_op){.ino = ino});
    call((struct kv_op){KV_RENAME, .ino = home, .name = slice_str("new"), .ino2 = home, .name2 = slice_str("notes")});
}

/* Returns the number of files that had to wait. One file has 200 KB. */
static unsigned unpack(void)
{
    unsigned waits = 0;
    uint64_t dir = rig_make(&rig.a, home, "tree", S_IFDIR);
    for (unsigned i = 0; i < UNPACKED_FILES; i++) {
        sim_sleep(rig.cluster, 10);
        uint64_t began = now_ms(), ino = rig_make(&rig.a, dir, numbered(i), S_IFREG);
        for (unsigned j = 0; j < (i == UNPACKED_FILES / 2 ? 20 : 1); j++) call(append(ino, 10000));
        waits += now_ms() > began;
    }
    return waits;
}

/* The pauses differ, so that the steps meet the copy in different phases. */
static uint64_t mean_ms(void (*step)(unsigned))
{
    uint64_t total = 0;
    for (unsigned i = 0; i < STEPS; i++) {
        uint64_t began = now_ms();
        step(i);
        total += now_ms() - began;
        sim_sleep(rig.cluster, PAUSE_MS + 27 * i);
    }
    return total / STEPS;
}

static void rest(void) { sim_sleep(rig.cluster, PAUSE_MS); }
static void ask_leader(void) { call(named(KV_VOLUME_STATFS, FS_ROOT_INO, "")); }

static void save_and_rest(void)
{
    save(0);
    rest();
}

/* Repeats the step for two seconds. */
static uint64_t percent_of_link(void (*step)(void))
{
    uint64_t began = now_ms(), before = sim_machine_sent(rig.cluster->net, rig.a.proc);
    while (now_ms() < began + 2000) step();
    uint64_t bytes = sim_machine_sent(rig.cluster->net, rig.a.proc) - before;
    return 100 * bytes / (setting.bytes_per_s * (now_ms() - began) / 1000);
}

/* ---- tests ---- */

static void work_beside_copy(struct setting chosen, uint64_t list_ms, uint64_t save_ms)
{
    start_copy(chosen);
    assert_in_range(figure("ls -l, ms", mean_ms(list_cold_directory)), 1, list_ms);
    assert_in_range(figure("save, ms", mean_ms(save)), 1, save_ms);
    if (setting.writeback) assert_in_range(figure("files that waited", unpack()), 0, 1);
    rig_stop(&rig);
}

static void small_work_passes_an_upload(void **state) { work_beside_copy(laptop, 200, 150); }

static void small_work_passes_an_upload_in_small_calls(void **state)
{
    struct setting small = laptop;
    for (small.write_bytes = MIB / 256; small.write_bytes < MIB; small.write_bytes *= 32)
        work_beside_copy(small, 250, 150);
}

static void small_work_passes_a_synchronous_upload(void **state)
{
    struct setting synchronous = laptop;
    synchronous.writeback = false;
    work_beside_copy(synchronous, 200, 150);
}

static void small_work_passes_four_uploads(void **state)
{
    struct setting parallel = laptop;
    parallel.further_copies = 3;
    work_beside_copy(parallel, 200, 150);
    parallel.writeback = false;
    work_beside_copy(parallel, 200, 150);
}

static void small_work_passes_a_copy_to_slow_disks(void **state)
{
    struct setting slow = laptop;
    slow.slow_disks = true;
    work_beside_copy(slow, 250, 150);
    slow.bytes_per_s *= 10;
    slow.distance_ms = 0;
    work_beside_copy(slow, 150, 150);
}

static void the_copy_keeps_a_share_and_regains_the_link(void **state)
{
    start_copy(laptop);
    assert_in_range(figure("beside saves, %", percent_of_link(save_and_rest)), 65, 100);
    assert_in_range(figure("beside endless queries, %", percent_of_link(ask_leader)), 35, 60);
    sim_sleep(rig.cluster, 1200);
    assert_in_range(figure("afterwards, %", percent_of_link(rest)), 95, 110);
    rig_stop(&rig);
}

static void write_and_ask(void)
{
    for (unsigned i = 0; i < 6; i++) call(copy.call.op);
    ask_leader();
}

static void a_single_thread_does_not_yield_to_itself(void **state)
{
    start_mount(laptop);
    write_and_ask();
    assert_in_range(figure("one thread, %", percent_of_link(write_and_ask)), 93, 110);
    rig_stop(&rig);
}

static void a_small_change_is_committed_after_the_earlier_writes(void **state)
{
    start_copy(laptop);
    uint64_t log = rig_make(&rig.a, home, "log", S_IFREG);
    rest();
    uint64_t copied = copy.bytes;
    assert_true(cache_stats(rig.a.cache).uncommitted_bytes >= MIB);
    locally(&rig.a, append(log, 1));
    call((struct kv_op){.ino = log});
    cut(&rig.a, true, true);
    assert_int_equal(rig_call(&rig.kv, named(KV_LOOKUP, FS_ROOT_INO, "copy")), 0);
    assert_in_range(rig.kv.reply.attr.size, copied, copy.bytes);
    rig_stop(&rig);
}

/* Returns how many small files the mount accepts after it has been cut off during a copy. */
static unsigned files_accepted_offline(size_t bytes, unsigned pause_ms)
{
    unsigned files = 0;
    start_copy(laptop);
    save(0);
    sim_sleep(rig.cluster, 20);
    cut(&rig.a, true, true);
    for (; !rig.a.busy; files++) {
        rig_begin(&rig.a, named(KV_CREATE, home, numbered(files)));
        if (!rig.a.busy) rig_begin(&rig.a, append(rig.a.reply.attr.ino, bytes));
        sim_sleep(rig.cluster, pause_ms);
    }
    rig_stop(&rig);
    return files - 1;
}

static void the_allowance_ends_after_a_second_or_a_mebibyte(void **state)
{
    assert_in_range(files_accepted_offline(1, 50), 15, 20);
    assert_in_range(files_accepted_offline(MIB / 32, 10), 20, 32);
}

int main(void)
{
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(small_work_passes_an_upload),
        cmocka_unit_test(small_work_passes_an_upload_in_small_calls),
        cmocka_unit_test(small_work_passes_a_synchronous_upload),
        cmocka_unit_test(small_work_passes_four_uploads),
        cmocka_unit_test(small_work_passes_a_copy_to_slow_disks),
        cmocka_unit_test(the_copy_keeps_a_share_and_regains_the_link),
        cmocka_unit_test(a_single_thread_does_not_yield_to_itself),
        cmocka_unit_test(a_small_change_is_committed_after_the_earlier_writes),
        cmocka_unit_test(the_allowance_ends_after_a_second_or_a_mebibyte),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
