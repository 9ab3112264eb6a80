/* While a mount keeps pages of a file, no other client reads or changes its data.
 *
 * Two mounts map the same files. The model applies every store and every accepted change at once, as one machine would.
 * A read must return the model's bytes, and may fail only during a shortage in which another mount's store was refused.
 */
#include "tests/sim/cache_rig.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "mount/cache/kept.h"
#include "kv/client/request.h"
#include "kv/proto/entries.h"
#include "kv/proto/kept.h"
#include "kv/proto/quota.h"

enum { PAGE = 4096, PAGES = 16, SIZE = PAGES * PAGE, FILES = 2, OWNER = 7, SERVERS = 3, STEPS = 120 };
enum who { A, B, KV, PARTIES };
enum mode { DEFAULT, WRITEBACK, UNCACHED, MODES };
enum shortage { USER_QUOTA, GROUP_QUOTA, VOLUME_QUOTA, MEMORY, DISK_BYTES, DISK_INODES, DISK_QUOTA, SHORTAGES };

struct client {
    struct party *party;
    struct kept *kept;
};

struct file {
    char key[16];
    uint64_t ino, size;
    uint8_t bytes[SIZE];
    bool may_keep[PARTIES];
};

static struct world {
    struct rig rig;
    struct client clients[PARTIES];
    struct file files[FILES];
    uint64_t volume, filler, filled;
    int error; /* of the current shortage, or 0 */
} w;

static struct file *const first = &w.files[0];

/* ---- calls ---- */

static void on_done(struct kv_call *call, const struct kv_reply *reply)
{
    struct party *p = call->arg;
    p->busy = false;
    p->took_ns = sim_now(p->cluster->world) - p->started;
    buf_clear(&p->data);
    put_bytes(&p->data, reply->data);
    p->reply = *reply;
    p->reply.data = buf_slice(&p->data);
}

static void launch(enum who who, void (*submit)(struct kept *, struct kv_call *), struct kv_op op)
{
    struct party *p = w.clients[who].party;
    p->busy = true;
    p->started = sim_now(p->cluster->world);
    p->call = (struct kv_call){.op = op, .done = on_done, .arg = p};
    submit(w.clients[who].kept, &p->call);
}

static int finish(enum who who) { return rig_finish(w.clients[who].party); }
static const struct kv_reply *reply_of(enum who who) { return &w.clients[who].party->reply; }

static int call(enum who who, struct kv_op op)
{
    launch(who, kept_call, op);
    return finish(who);
}

static int sync_file(enum who who, struct file *f)
{
    launch(who, kept_sync, (struct kv_op){.ino = f->ino});
    int status = finish(who);
    if (status == 0) f->may_keep[who] = false;
    return status;
}

static struct kv_op op_read(const struct file *f)
{
    return (struct kv_op){.code = KV_READ, .ino = f->ino, .len = SIZE};
}

static struct kv_op op_write(uint64_t ino, uint64_t off, size_t length, uint8_t value)
{
    static uint8_t bytes[SIZE];
    return (struct kv_op){
        .code = KV_WRITE, .ino = ino, .off = off, .data = slice_of(memset(bytes, value, length), length)};
}

static struct kv_op op_resize(const struct file *f, uint64_t size)
{
    return (struct kv_op){.code = KV_SETATTR, .ino = f->ino, .flags = FS_SET_SIZE, .len = size};
}

static struct kv_op op_punch(const struct file *f, uint64_t off, uint64_t length)
{
    const uint32_t flags = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
    return (struct kv_op){.code = KV_FALLOCATE, .ino = f->ino, .flags = flags, .off = off, .len = length};
}

/* ---- the model ---- */

static void apply(struct file *f, const struct kv_op *op)
{
    if (op->code == KV_FALLOCATE) memset(f->bytes + op->off, 0, op->len);
    if (op->code == KV_SETATTR || op->code == KV_PUT || op->code == KV_TXN) {
        f->size = op->len;
        memset(f->bytes + f->size, 0, SIZE - f->size);
        if (f->size == 0) memset(f->may_keep, 0, sizeof f->may_keep);
    }
    if (op->code != KV_WRITE && op->code != KV_PUT) return;
    memcpy(f->bytes + op->off, op->data.p, op->data.n);
    f->size = max_u64(f->size, op->off + op->data.n);
}

static int change(enum who who, struct file *f, struct kv_op op)
{
    int status = call(who, op);
    assert_int_equal(status, status ? w.error : 0);
    if (status == 0) apply(f, &op);
    return status;
}

/* Does what a mount does with a page from its kernel, and returns the cluster's reply. */
static int store(enum who who, struct file *f, uint64_t page, uint8_t value)
{
    const struct kv_op op = op_write(f->ino, page * PAGE, min_u64(PAGE, f->size - page * PAGE), value);
    int status = change(who, f, op);
    if (status == 0) return 0;
    kept_add(w.clients[who].kept, &op, OWNER, status);
    launch(who, kept_await_mark, (struct kv_op){.ino = f->ino});
    assert_int_equal(finish(who), 0);
    apply(f, &op);
    f->may_keep[who] = true;
    return status;
}

static int judge_read(enum who who, const struct file *f)
{
    int status = finish(who);
    if (status) {
        assert_int_equal(status, w.error);
        assert_true((who != A && f->may_keep[A]) || (who != B && f->may_keep[B]));
    } else {
        assert_true(slice_eq(reply_of(who)->data, slice_of(f->bytes, f->size)));
    }
    return status;
}

static int read_file(enum who who, const struct file *f)
{
    launch(who, kept_call, op_read(f));
    return judge_read(who, f);
}

/* Returns how many of the simultaneous reads have failed. */
static unsigned read_everywhere(const struct file *f)
{
    unsigned failed = 0;
    for (enum who who = A; who < PARTIES; who++) launch(who, kept_call, op_read(f));
    for (enum who who = A; who < PARTIES; who++) failed += judge_read(who, f) != 0;
    return failed;
}

/* ---- shortages ---- */

static void set_limit(enum shortage kind, bool on)
{
    const struct fs_limits limits = {.given = FS_LIMIT_BYTES, .bytes = on ? PAGE : 0};
    struct kv_op op = kv_op_quota_set(kind == USER_QUOTA ? fs_user(OWNER) : fs_group(OWNER), 0, limits);
    if (kind == VOLUME_QUOTA)
        op = (struct kv_op){.code = KV_VOLUME_SET, .ino = w.volume, .flags = KV_VOLUME_BYTES, .len = limits.bytes};
    if (kind <= VOLUME_QUOTA) assert_int_equal(call(KV, op), 0);
    if (kind == DISK_BYTES) rig_leave_free(&w.rig, (on ? 8ULL : 500ULL) * MIB);
    for (struct sim_server *s = w.rig.cluster->servers; s < w.rig.cluster->servers + SERVERS; s++) {
        if (kind == MEMORY) s->memory_limit = on ? 4 * KIB : 1024ULL * MIB;
        if (kind == DISK_INODES) sim_disk_limit_files(s->disk, on);
        if (kind == DISK_QUOTA) sim_disk_quota(s->disk, on ? sim_disk_used(s->disk) : 0);
    }
}

static void exhaust(enum shortage kind)
{
    set_limit(kind, true);
    sim_sleep(w.rig.cluster, 7000);
    for (size_t length = SIZE; length >= PAGE; length /= PAGES)
        while ((w.error = call(KV, op_write(w.filler, w.filled, length, 'f'))) == 0)
            assert_true((w.filled += length) < 100ULL * MIB);
    assert_int_equal(w.error, kind <= VOLUME_QUOTA ? -EDQUOT : -ENOSPC);
}

static void relieve(enum shortage kind)
{
    set_limit(kind, false);
    if (kind > VOLUME_QUOTA) sim_sleep(w.rig.cluster, 10000);
    w.error = 0;
}

static void kill_leader(void)
{
    unsigned leader = (unsigned)sim_leader(w.rig.cluster);
    sim_server_end(w.rig.cluster, leader, SIM_KILLED);
    sim_sleep(w.rig.cluster, 2000);
    sim_server_start(w.rig.cluster, leader);
    sim_sleep(w.rig.cluster, 2000);
}

/* ---- scenes ---- */

static struct cache_config config_of(enum mode mode)
{
    return (struct cache_config){.bytes = mode == UNCACHED ? 0 : 64ULL * MIB, .writeback = mode == WRITEBACK};
}

static uint64_t create(const char *name)
{
    const struct kv_op op = {.code = KV_CREATE, .ino = w.volume, .name = slice_str(name), .uid = OWNER, .gid = OWNER};
    assert_int_equal(call(KV, op), 0);
    return reply_of(KV)->attr.ino;
}

static void create_sparse(struct file *f, unsigned number)
{
    snprintf(f->key, sizeof f->key, "v/%u", number);
    f->ino = create(f->key + strlen("v/"));
    assert_int_equal(change(KV, f, op_resize(f, SIZE)), 0);
}

static void begin(enum mode a, enum mode b)
{
    w = (struct world){.clients = {{.party = &w.rig.a}, {.party = &w.rig.b}, {.party = &w.rig.kv}}};
    rig_start_mounts(&w.rig, config_of(a), config_of(b), LEVEL_NEWEST);
    for (enum who who = A; who < PARTIES; who++) w.clients[who].kept = kept_new(w.clients[who].party->cache);
    assert_int_equal(call(KV, kv_op_volume_create(FS_ROOT_INO, slice_str("v"), &(struct fs_volume){0}, 0, 0)), 0);
    w.volume = reply_of(KV)->attr.ino;
    w.filler = create("filler");
    for (unsigned i = 0; i < FILES; i++) create_sparse(&w.files[i], i);
}

/* Mount A keeps a page of the first file, which mount B had in its cache. */
static void begin_kept(void)
{
    begin(DEFAULT, DEFAULT);
    exhaust(VOLUME_QUOTA);
    for (unsigned i = 0; i < 20; i++, sim_sleep(w.rig.cluster, 10)) assert_int_equal(read_file(B, first), 0);
    assert_int_equal(w.rig.b.took_ns, 0);
    assert_int_equal(store(A, first, 0, 'k'), -EDQUOT);
}

static void end(unsigned losses)
{
    struct omap_iter row;
    sim_sleep(w.rig.cluster, 10000);
    assert_int_equal(w.rig.a.lost_inodes + w.rig.b.lost_inodes, losses);
    for (enum who who = A; who < PARTIES; who++) assert_int_equal(kept_bytes(w.clients[who].kept, 0), 0);
    for (unsigned i = 0; i < FILES; i++) assert_int_equal(read_everywhere(&w.files[i]), 0);
    const struct omap *map = kv_server_map(w.rig.cluster->servers[sim_leader(w.rig.cluster)].kv);
    assert_true(omap_seek(&row, map, slice_of(&(uint8_t){ROW_KEPT}, 1)) && omap_iter_key(&row).p[0] != ROW_KEPT);
    for (enum who who = A; who < PARTIES; who++) kept_free(w.clients[who].kept);
    rig_stop(&w.rig);
}

/* ---- tests ---- */

static int run_entry_step(enum kv_verb verb, const char *key)
{
    const struct kv_entry_step step = {.verb = verb, .key = slice_str(key)};
    struct buf data = {0};
    struct kv_op op;
    assert_int_equal(kv_op_entries(slice_str("v"), &step, 1, 0, &data, &op), 0);
    int status = call(KV, op);
    buf_free(&data);
    return status;
}

static struct kv_op op_txn(enum kv_code code, struct buf *data)
{
    struct kv_txn txn = {.nsteps[KV_TXN_THEN] = 1};
    txn.steps[KV_TXN_THEN][0] = (struct kv_step){.code = code, .key = slice_str(first->key)};
    assert_int_equal(kv_txn_encode(&txn, data), 0);
    return (struct kv_op){.code = KV_TXN, .data = buf_slice(data)};
}

/* None of these calls needs space. */
static void test_every_use_of_the_data_fails_promptly(void **state)
{
    struct buf txn = {0};
    begin_kept();
    const struct kv_op ops[] = {
        op_read(first),
        op_resize(first, 1),
        op_punch(first, 0, 1),
        op_txn(KV_GET, &txn),
        {.code = KV_READ_PROBE, .ino = first->ino, .len = SIZE},
        {.code = KV_SEEK, .ino = first->ino},
        {.code = KV_COPY_RANGE, .ino = first->ino, .ino2 = w.files[1].ino, .len = PAGE},
        {.code = KV_COPY_RANGE, .ino = w.files[1].ino, .ino2 = first->ino, .len = PAGE},
        {.code = KV_GET, .name = slice_str(first->key)},
        {.code = KV_APPEND, .name = slice_str(first->key)},
        {.code = KV_CAS, .name = slice_str(first->key)},
    };
    for (size_t i = 0; i < sizeof ops / sizeof *ops; i++) {
        for (enum who who = ops[i].ino ? B : KV; who < PARTIES; who++) {
            assert_int_equal(call(who, ops[i]), -EDQUOT);
            assert_true(w.clients[who].party->took_ns < 300 * NS_PER_MS);
        }
    }
    assert_int_equal(run_entry_step(KV_VERB_GET, "0"), -EDQUOT);
    assert_int_equal(run_entry_step(KV_VERB_GET_TREE, ""), -EDQUOT);
    assert_int_equal(run_entry_step(KV_VERB_GET_TREE, "1"), 0);
    assert_int_equal(run_entry_step(KV_VERB_LIST, ""), 0);
    assert_int_equal(call(B, (struct kv_op){.code = KV_SETATTR, .ino = first->ino, .flags = FS_SET_MODE}), 0);
    for (unsigned i = 0; i < 50; i++, sim_sleep(w.rig.cluster, 200)) {
        assert_int_equal(call(B, (struct kv_op){.code = KV_GETATTR, .ino = first->ino}), 0);
        assert_int_equal(reply_of(B)->attr.blocks, SIZE / S_BLKSIZE);
    }
    kill_leader();
    assert_int_equal(read_everywhere(first), 2);
    relieve(VOLUME_QUOTA);
    assert_int_equal(read_file(B, first), 0);
    buf_free(&txn);
    end(0);
}

/* The file has its old size again before the mount looks at it. */
static void test_emptying_discards_the_pages_of_a_frozen_mount(void **state)
{
    for (unsigned way = 0; way < 3; way++) {
        struct buf txn = {0};
        begin_kept();
        const struct kv_op put = {.code = KV_PUT, .name = slice_str(first->key), .data = slice_str("")};
        const struct kv_op ops[] = {op_resize(first, 0), put, op_txn(KV_PUT, &txn)};
        rig_pause(&w.rig.a, true);
        assert_int_equal(change(KV, first, ops[way]), 0);
        assert_int_equal(change(B, first, op_resize(first, SIZE)), 0);
        rig_pause(&w.rig.a, false);
        assert_int_equal(store(A, first, 2, 'n'), -EDQUOT);
        assert_int_equal(read_everywhere(first), 2);
        relieve(VOLUME_QUOTA);
        buf_free(&txn);
        end(0);
    }
}

static void test_emptying_wins_at_every_moment_of_a_resend(void **state)
{
    for (unsigned delay_ms = 0; delay_ms < 8; delay_ms++) {
        begin_kept();
        relieve(VOLUME_QUOTA);
        const struct kv_op op = op_resize(first, 0);
        launch(KV, kept_call, op);
        sim_sleep(w.rig.cluster, delay_ms);
        assert_int_equal(sync_file(A, first), 0);
        assert_int_equal(finish(KV), 0);
        apply(first, &op);
        end(0);
    }
}

/* Leaves mount A frozen. */
static void begin_expired(void)
{
    begin_kept();
    rig_pause(&w.rig.a, true);
    assert_int_equal(read_file(B, first), -EDQUOT);
    assert_int_equal(read_file(KV, first), -EDQUOT);
    assert_true(w.rig.kv.took_ns < 100 * NS_PER_MS); /* Only the first call waits for a silent mount. */
    sim_sleep(w.rig.cluster, 70000);
    assert_int_equal(call(B, op_read(first)), 0);
}

static void test_a_change_after_the_session_has_expired_loses_the_pages(void **state)
{
    for (unsigned deleted = 0; deleted < 2; deleted++) {
        begin_expired();
        relieve(VOLUME_QUOTA);
        memset(first->bytes, 0, SIZE);
        if (deleted) {
            assert_int_equal(call(B, (struct kv_op){.code = KV_UNLINK, .ino = w.volume, .name = slice_str("0")}), 0);
            create_sparse(first, 0);
        }
        assert_int_equal(change(B, first, op_write(first->ino, 1, 1, 'b')), 0);
        rig_pause(&w.rig.a, false);
        end(1);
    }
}

static void test_a_mount_that_returns_marks_an_unchanged_file_again(void **state)
{
    for (unsigned relieved = 0; relieved < 2; relieved++) {
        begin_expired();
        if (relieved) relieve(VOLUME_QUOTA);
        kill_leader();
        rig_pause(&w.rig.a, false);
        sim_sleep(w.rig.cluster, 5000);
        assert_int_equal(read_everywhere(first), relieved ? 0 : 2);
        relieve(VOLUME_QUOTA);
        end(0);
    }
}

static void test_others_get_the_error_of_the_current_shortage(void **state)
{
    begin_kept();
    exhaust(MEMORY);
    set_limit(VOLUME_QUOTA, false);
    assert_int_equal(read_file(B, first), -ENOSPC);
    relieve(MEMORY);
    end(0);
}

static int ask(struct kv_request *request)
{
    int status = call(KV, request->call.op);
    request->reply = *reply_of(KV);
    return status;
}

static unsigned count_listed(const char *path)
{
    struct kv_kept_file file;
    struct buf list = {0};
    unsigned count = 0;
    assert_int_equal(kv_kept_list((struct kv_waiter){.wait = ask}, slice_str(path), &list), 0);
    for (struct reader in = reader_of(buf_slice(&list)); kv_kept_file_next(&in, &file);) count++;
    buf_free(&list);
    return count;
}

static void test_the_list_has_every_file_below_a_path(void **state)
{
    enum { MANY = 300 };
    begin(DEFAULT, DEFAULT);
    exhaust(USER_QUOTA);
    for (unsigned i = FILES; i < FILES + MANY; i++) {
        create_sparse(first, i);
        assert_int_equal(store(A, first, 0, 'k'), -EDQUOT);
    }
    assert_int_equal(count_listed(""), MANY);
    assert_int_equal(count_listed("v/20"), 1);
    assert_int_equal(call(KV, (struct kv_op){.code = KV_DELETE, .name = slice_str("v/20")}), 0);
    assert_int_equal(count_listed("v"), MANY - 1);
    relieve(USER_QUOTA);
    end(0);
}

/* Mount A has a poll waiting at the leader, so it gets the request although it is frozen. */
static void test_a_write_back_does_not_wait_long_for_a_frozen_mount(void **state)
{
    begin_kept();
    sim_sleep(w.rig.cluster, 100);
    rig_pause(&w.rig.a, true);
    assert_int_equal(call(KV, (struct kv_op){.code = KV_KEPT_LIST, .ino = KV_KEPT_DIRTY}), 0);
    assert_in_range(w.rig.kv.took_ns, 5 * NS_PER_S, 7 * NS_PER_S);
    assert_true(reply_of(KV)->data.n > 0);
    rig_pause(&w.rig.a, false);
    relieve(VOLUME_QUOTA);
    end(0);
}

/* ---- random runs ---- */

static unsigned refused_reads[SHORTAGES], shared_files[SHORTAGES];

/* Each mount stores to every second page, because stores of two machines to one page have no order. */
static void take_step(struct prng *rng, bool syncs, uint8_t value)
{
    struct file *f = &w.files[prng_below(rng, FILES)];
    const enum who who = (enum who)prng_below(rng, PARTIES);
    const uint64_t kind = prng_below(rng, 20), page = prng_below(rng, PAGES);
    const uint64_t off = prng_below(rng, SIZE - PAGE), length = 1 + prng_below(rng, PAGE);
    if (kind < 9 && page * PAGE < f->size) store(page % 2 ? B : A, f, page, value);
    if (kind == 9 || kind == 10) change(who, f, op_write(f->ino, off, length, value));
    if (kind == 11) change(who, f, op_punch(f, off, length));
    if (kind == 12) change(who, f, op_resize(f, off));
    if (kind == 13) assert_int_equal(change(who, f, op_resize(f, 0)), 0);
    if (kind >= 13 && kind <= 16) change(who, f, op_resize(f, SIZE));
    if (kind == 17 && syncs && sync_file(who, f)) assert_true(w.error && f->may_keep[who]);
    if (kind == 18) sim_sleep(w.rig.cluster, prng_below(rng, 1500));
    if (kind == 19 && prng_chance(rng, 20)) kill_leader();
}

static void run_shortage(enum shortage kind, uint64_t seed)
{
    struct prng rng;
    prng_seed(&rng, seed);
    begin((enum mode)(seed % MODES), (enum mode)(seed / MODES % MODES));
    for (unsigned step = 0; step < STEPS; step++) {
        const struct file *f = &w.files[prng_below(&rng, FILES)];
        if (step % 60 == 10) exhaust(kind);
        if (step % 60 == 59) relieve(kind);
        take_step(&rng, seed % 2, (uint8_t)(1 + step));
        shared_files[kind] += kept_bytes(w.clients[A].kept, f->ino) && kept_bytes(w.clients[B].kept, f->ino);
        if (prng_chance(&rng, 60)) refused_reads[kind] += read_everywhere(f);
    }
    end(0);
}

static void run_seed(uint64_t seed)
{
    for (enum shortage kind = 0; kind < SHORTAGES; kind++) run_shortage(kind, seed * SHORTAGES + kind);
}

static void test_two_mounts_map_the_same_files(void **state)
{
    sim_seeds(1, (uint64_t)MODES * MODES, run_seed);
    for (unsigned kind = 0; kind < SHORTAGES && !getenv("QFS_SEED"); kind++)
        assert_true(refused_reads[kind] && shared_files[kind]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_use_of_the_data_fails_promptly),
        cmocka_unit_test(test_emptying_discards_the_pages_of_a_frozen_mount),
        cmocka_unit_test(test_emptying_wins_at_every_moment_of_a_resend),
        cmocka_unit_test(test_a_change_after_the_session_has_expired_loses_the_pages),
        cmocka_unit_test(test_a_mount_that_returns_marks_an_unchanged_file_again),
        cmocka_unit_test(test_others_get_the_error_of_the_current_shortage),
        cmocka_unit_test(test_the_list_has_every_file_below_a_path),
        cmocka_unit_test(test_a_write_back_does_not_wait_long_for_a_frozen_mount),
        cmocka_unit_test(test_two_mounts_map_the_same_files),
    };
    if (getenv("QFS_ONLY")) cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
