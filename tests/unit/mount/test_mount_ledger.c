/* test_mount_ledger.c - the ledger's table, and the ledger that the previous release wrote in an upgrade.
 *
 * The mount of that fixture had the directory "dir" and two files open. "locked" had an flock and a waiter for it, and
 * the other file had been unlinked. A write to "dir/damaged" had been rescued, and no fsync had reported that. A
 * server had a pid file, and a program was running. tests/real/old/make-ledger.sh writes it. */
#include <fcntl.h>
#include <linux/fuse.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "io/io.h"
#include "mount/kernel/caching.h"
#include "mount/kernel/mappings.h"
#include "mount/locks.h"

static const char *fixture_path;

static int copy_fixture(void)
{
    int in = open(fixture_path, O_RDONLY), out = memfd_create("fixture", 0);
    assert_true(in >= 0 && sendfile(out, in, NULL, MIB) > 0);
    close(in);
    return out;
}

static unsigned count_slots(const struct ledger *l, enum slot_kind kind)
{
    unsigned count = 0;
    for (uint32_t i = 0; i < l->count; i++) count += l->slots[i].kind == kind;
    return count;
}

static void test_a_successor_sees_the_live_slots(void **state)
{
    struct ledger first, second;
    uint64_t ids[1000];
    int fd = mount_ledger_create();
    mount__ledger_open(&first, fd);
    for (unsigned i = 0; i < 1000; i++)
        ids[i] = mount__slot_new(&first, (struct slot){.kind = SLOT_FILE, .target = i}, NULL);
    for (unsigned i = 0; i < 1000; i += 2) mount__slot_free(&first, ids[i]);
    mount__ledger_close(&first);
    mount__ledger_open(&second, fd);
    for (unsigned i = 0; i < 1000; i++) mount__slot_new(&second, (struct slot){.kind = SLOT_DIRECTORY}, NULL);
    for (unsigned i = 0; i < 1000; i += 2) {
        assert_null(mount__slot_find(&second, ids[i]));
        assert_int_equal(mount__slot(&second, ids[i + 1])->target, i + 1);
    }
    mount__ledger_close(&second);
    close(fd);
}

static unsigned count_marks_after_crash(uint32_t page_writes, uint64_t written_file, uint32_t write_flags)
{
    const struct {
        struct fuse_in_header header;
        struct fuse_write_in write;
    } request = {{.opcode = FUSE_WRITE, .nodeid = written_file}, {.write_flags = write_flags}};
    struct ledger l;
    mount__ledger_open(&l, 0);
    mount__slot_new(&l, (struct slot){.kind = SLOT_MAPPING, .target = 7, .page_writes = page_writes}, NULL);
    memcpy(l.head->request, &request, sizeof l.head->request);
    mount__ledger_mark_page_writes(&l);
    const unsigned marks = count_slots(&l, SLOT_MARK);
    mount__ledger_close(&l);
    return marks;
}

static void test_a_crash_marks_the_mappings_with_page_writes(void **state)
{
    assert_int_equal(count_marks_after_crash(2, 8, 0), 1);
    assert_int_equal(count_marks_after_crash(0, 7, FUSE_WRITE_CACHE), 1);
    assert_int_equal(count_marks_after_crash(0, 7, 0), 0);
    assert_int_equal(count_marks_after_crash(0, 8, FUSE_WRITE_CACHE), 0);
}

static void test_a_closed_file_stays_until_its_changes_are_committed(void **state)
{
    struct ledger l;
    mount__ledger_open(&l, 0);
    mount__ledger_committed(&l, 1);
    for (uint64_t change = 1; change <= 3; change++)
        mount__slot_close(&l, mount__slot_new(&l, (struct slot){.kind = SLOT_FILE, .change = change}, NULL));
    assert_int_equal(count_slots(&l, SLOT_FILE), 0);
    for (uint64_t change = 1; change <= 3; change++) {
        mount__ledger_committed(&l, change);
        assert_int_equal(count_slots(&l, SLOT_CLOSED), 3 - change);
    }
    mount__ledger_close(&l);
}

static void test_other_versions_are_refused(void **state)
{
    static const uint32_t versions[] = {MOUNT_LEDGER_FLOOR - 1, MOUNT_LEDGER_VERSION + 1};
    int fd = copy_fixture();
    for (size_t i = 0; i < sizeof versions / sizeof *versions; i++) {
        assert_true(pwrite(fd, &versions[i], sizeof versions[i], offsetof(struct mount_ledger, version)) > 0);
        assert_null(mount_ledger_map(fd));
    }
    close(fd);
}

static const struct node *child_of_root(struct mount *m, const char *name)
{
    struct buf key = {0};
    mount__dentry_key(&key, FS_ROOT_INO, name);
    const struct node *node = mount__node_find(m, mount__dentry_get(&m->nodes.dentries, buf_slice(&key)));
    buf_free(&key);
    assert_non_null(node);
    return node;
}

static void on_lock_done(struct kv_lock_call *call, int status) {}

static void check_loaded(struct mount *m)
{
    const struct node *locked = child_of_root(m, "locked");
    unsigned unlinked = 0, waiters = 0, programs = 0;
    assert_int_equal(locked->attr.size, 5);
    assert_true(S_ISDIR(child_of_root(m, "dir")->attr.mode));
    for (uint32_t i = 0; i < m->ledger.count; i++) {
        static struct kv_lock_call call;
        uint64_t id = mount__slot_id(&m->ledger, i);
        programs += m->ledger.slots[i].kind == SLOT_OPENER && m->ledger.slots[i].executes;
        if (m->ledger.slots[i].kind != SLOT_FILE) continue;
        unlinked += mount__node_find(m, m->ledger.slots[i].target)->owed;
        const struct kv_lock lock = {
            .kind = KV_LOCK_FLOCK, .type = KV_LOCK_EXCLUSIVE, .owner = id, .last = KV_LOCK_EOF};
        call = (struct kv_lock_call){.ino = locked->ino, .handle = id, .lock = lock, .done = on_lock_done};
        waiters += kv_locks_reattach(m->locks.client, &call);
    }
    assert_int_equal(unlinked, 1);
    assert_int_equal(waiters, 1);
    assert_int_equal(programs, 1);
}

static void check_marks(struct mount *m)
{
    uint64_t dir = child_of_root(m, "dir")->ino, file_of[CACHE_MARK_BELOW + 1] = {0};
    for (const struct slot *s = m->ledger.slots; s < m->ledger.slots + m->ledger.count; s++)
        if (s->kind == SLOT_MARK && s->target) file_of[s->mark] = s->target == dir ? s->detail : s->target;
    assert_int_equal(count_slots(&m->ledger, SLOT_MARK), 4); /* with the one for any fsync */
    assert_int_not_equal(file_of[CACHE_MARK_CONTENTS], 0);
    assert_int_equal(file_of[CACHE_MARK_UNSYNCED], file_of[CACHE_MARK_CONTENTS]);
    assert_int_equal(file_of[CACHE_MARK_BELOW], file_of[CACHE_MARK_CONTENTS]);
}

static void test_the_previous_release_loads(void **state)
{
    struct io_loop *loop = io_loop_new();
    struct mount m = {.clock = io_clock(loop)};
    struct buf saved = {0};
    int fd = copy_fixture();
    m.client = kv_client_new(io_net(loop), m.clock, &(struct kv_client_config){0});
    mount__ledger_open(&m.ledger, fd);
    mount__requests_init(&m);
    mount__nodes_init(&m.nodes, 0);
    mount__caching_init(&m, &(struct mount_options){0});
    m.cache = cache_new(m.clock, m.client, &m.cache_config);
    m.kept = kept_new(m.cache);
    mount__locks_start(&m);
    assert_int_equal(m.ledger.head->version, MOUNT_LEDGER_FLOOR);
    assert_false(m.ledger.head->quickstat);
    assert_int_equal(count_slots(&m.ledger, SLOT_FILE), 4);
    assert_int_equal(count_slots(&m.ledger, SLOT_DIRECTORY), 1);
    assert_int_equal(count_slots(&m.ledger, SLOT_PID_FILE), 1);
    assert_int_equal(count_slots(&m.ledger, SLOT_LOCK_RANGE), 2);
    assert_int_equal(m.ledger.head->position.session, m.ledger.head->client.session);

    for (uint32_t i = 0; i < m.ledger.count; i++)
        if (m.ledger.slots[i].kind == SLOT_FILE) mount__handle_restore(&m, mount__slot_id(&m.ledger, i));
    size_t size = m.ledger.head->saved_size;
    assert_int_equal(pread(fd, buf_extend(&saved, size), size, mount__ledger_end(&m.ledger)), size);
    struct reader in = reader_of(buf_slice(&saved));
    mount__state_load(&m, &in);
    assert_true(get_slice32(&in).n && get_slice32(&in).n && reader_done(&in)); /* the waiter and the upgrade */
    assert_int_equal(kept_bytes(m.kept, 0), 0);
    check_loaded(&m);
    check_marks(&m);

    mount__held_renew(&m);
    assert_int_equal(count_slots(&m.ledger, SLOT_LOCK_RANGE), 2);
    mount__locks_free(&m);
    assert_int_equal(count_slots(&m.ledger, SLOT_LOCK_RANGE) + count_slots(&m.ledger, SLOT_LOCK_OWNER), 0);
    mount__mappings_free(&m);
    mount__handles_free(&m);
    kept_free(m.kept);
    cache_free(m.cache);
    mount__nodes_free(&m.nodes);
    offsets__free(&m.offsets);
    mount__ledger_close(&m.ledger);
    kv_client_free(m.client);
    io_loop_free(loop);
    buf_free(&saved);
    close(fd);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_successor_sees_the_live_slots),
        cmocka_unit_test(test_a_crash_marks_the_mappings_with_page_writes),
        cmocka_unit_test(test_a_closed_file_stays_until_its_changes_are_committed),
        cmocka_unit_test(test_other_versions_are_refused),
        cmocka_unit_test(test_the_previous_release_loads),
    };
    check(argc == 2);
    fixture_path = argv[1];
    return cmocka_run_group_tests(tests, NULL, NULL);
}
