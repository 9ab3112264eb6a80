/* Roles, the ownership of sessions, revocations, and the switch to the extended formats. */
#include "world.h"

#include "kv/client/client.h"
#include "kv/lock/table.h"
#include "kv/server/standbys/standby_node.h"
#include "kv/store/identities/machines.h"
#include "kv/store/identities/revoked.h"
#include "kv/store/standbys/standby_exec.h"

static struct world *w;
static struct sync result;
static struct identity next_peer;
static struct kv_client *clients[4];
static unsigned nclients;

static void accept_as_next_peer(void *server, struct conn *conn)
{
    conn->identity = next_peer;
    kv__serve_accept(server, conn);
}

static int setup_at(enum format_level level)
{
    w = world_new_at(1, level);
    for (unsigned id = 1; id <= 3; id++) fake_listener(&w->f, ADDR[id])->accept = accept_as_next_peer;
    return 0;
}

static int setup(void **state) { return setup_at(LEVEL_NEWEST); }
static int setup_at_floor(void **state) { return setup_at(LEVEL_FLOOR); }

static int teardown(void **state)
{
    while (nclients) kv_client_free(clients[--nclients]);
    buf_free(&result.data);
    assert_replicas_equal(w);
    world_free(w);
    return 0;
}

static struct kv_client *connect_as(const char *name, enum role role)
{
    next_peer = (struct identity){.role = role};
    memcpy(next_peer.name, name, strlen(name) + 1);
    struct kv_client *c = client(w, nclients + 1, true);
    clients[nclients++] = c;
    fake_run(&w->f, S);
    assert_true(kv_client_session(c));
    return c;
}

static int run(struct kv_client *c, struct kv_op op) { return call(w, c, &result, op); }

static struct kv_op revocation(const char *serial)
{
    return (struct kv_op){.code = KV_CERT_REVOKE, .name = slice_str(serial), .name2 = slice_str("holder")};
}

static int run_txn(struct kv_client *c, enum kv_code otherwise)
{
    struct buf bytes = {0};
    struct kv_txn txn = {.nsteps = {1, 1}};
    txn.steps[KV_TXN_THEN][0] = (struct kv_step){.code = KV_GET, .key = slice_str("key")};
    txn.steps[KV_TXN_OTHERWISE][0] = (struct kv_step){.code = otherwise, .key = slice_str("key")};
    assert_int_equal(kv_txn_encode(&txn, &bytes), 0);
    int status = run(c, (struct kv_op){.code = KV_TXN, .data = buf_slice(&bytes)});
    buf_free(&bytes);
    return status;
}

static void a_reader_changes_nothing(void **state)
{
    assert_int_equal(run(connect_as("writer", ROLE_READ_WRITE), op_put("key", "value")), 0);
    struct kv_client *reader = connect_as("reader", ROLE_READ_ONLY);
    for (enum kv_code code = KV_MKNOD; code < KV_TXN; code++) {
        if (!kv_code_name(code) || !kv_is_change(code)) continue;
        struct kv_op op = {.code = code, .ino = FS_ROOT_INO, .name = slice_str("key")};
        assert_int_equal(run(reader, op), code == KV_RELEASE ? 0 : code == KV_VOLUME_EXCLUSIVE ? -EACCES : -EROFS);
    }
    assert_int_equal(run(reader, (struct kv_op){.code = KV_LEASE_ACQUIRE, .flags = KV_LEASE_BY_VOLUME}), -EROFS);
    assert_int_equal(run(reader, (struct kv_op){.code = KV_VOLUME_WRITE_MODE}), -EACCES);
    assert_int_equal(run(reader, (struct kv_op){.code = KV_ENTRY_CHANGE}), -EROFS);
    assert_int_equal(run(reader, (struct kv_op){.code = KV_ENTRY_SESSION_CHANGE}), -EROFS);
    assert_int_equal(run(reader, (struct kv_op){.code = KV_ENTRY_READ, .name = slice_str("key")}), -ENODEV);
    assert_int_equal(run_txn(reader, KV_DELETE), -EROFS);
    assert_int_equal(run_txn(reader, KV_GET), 0);
    assert_int_equal(run(reader, op_get("key")), 0);
    assert_true(slice_eq(buf_slice(&result.data), slice_str("value")));
}

static void another_site_has_only_its_own_rights(void **state)
{
    struct kv__store *st = kv__store_new(&(struct kv__store_cb){0});
    const struct kv_machine own = {.id = {1}, .role = ROLE_READ_ONLY, .name = "vault"};
    const struct kv_machine other = {.id = {2}, .role = ROLE_READ_ONLY, .name = "vault"};
    const struct identity site = {.role = ROLE_READ_ONLY, .name = "vault", .origin = {.serial = "1", .machine = {1}}};
    const struct kv_op import = {.code = KV_STANDBY_IMPORT}, follow = {.code = KV_STANDBY_FOLLOW};
    kv__store_set_level(st, LEVEL_NEWEST);
    kv__machine_save(st, &own);
    kv__machine_save(st, &other);
    struct kv_op report = {.code = KV_STANDBY_REPORT, .name = slice_of(own.id, sizeof own.id)};
    assert_true(kv__standby_permits(st, &site, &report));
    report.name.p = other.id;
    assert_false(kv__standby_permits(st, &site, &report));
    assert_false(kv__standby_permits(st, &site, &import));
    kv__site_save(st, &(struct kv_site_state){.role = KV_SITE_STANDBY, .pusher = {2}});
    assert_false(kv__standby_permits(st, &site, &import));
    kv__site_save(st, &(struct kv_site_state){.role = KV_SITE_STANDBY, .pusher = {1}});
    assert_true(kv__standby_permits(st, &site, &import));
    assert_false(kv__standby_permits(st, &site, &follow));
    kv__store_free(st);
    assert_int_equal(run(connect_as("writer", ROLE_READ_WRITE), follow), -EACCES);
}

static void only_an_admin_destroys_history(void **state)
{
    static const uint8_t no_schedule[20];
    const struct kv_op create = {.code = KV_SNAPSHOT_CREATE, .name = slice_str("s")};
    const struct kv_op delete = {.code = KV_SNAPSHOT_DELETE, .name = slice_str("s")};
    const struct kv_op schedule = {.code = KV_SNAPSHOT_SCHEDULE, .data = slice_of(no_schedule, sizeof no_schedule)};
    assert_int_equal(run(connect_as("reader", ROLE_READ_ONLY), create), -EROFS);
    struct kv_client *writer = connect_as("writer", ROLE_READ_WRITE);
    assert_int_equal(run(writer, create), 0);
    assert_int_equal(run(writer, delete), -EACCES);
    assert_int_equal(run(writer, schedule), -EACCES);
    struct kv_client *admin = connect_as("admin", ROLE_ADMIN);
    assert_int_equal(run(admin, delete), 0);
    assert_int_equal(run(admin, schedule), 0);
}

/* Root applies a description on each further machine. */
static void only_an_admin_describes_a_service(void **state)
{
    const struct kv_op describe = {.code = KV_SERVICE_DESCRIBE, .ino = FS_ROOT_INO, .name = slice_str("unit a\n")};
    assert_int_equal(run(connect_as("writer", ROLE_READ_WRITE), describe), -EACCES);
}

static int run_lock(struct kv_client *c, enum kv_code code, enum lock_action action, struct kv_lock lock)
{
    struct buf record = {0};
    kv__lock_encode(&lock, &record);
    struct kv_op op = {.code = code, .ino = FS_ROOT_INO, .mode = action, .flags = 1, .data = buf_slice(&record)};
    int status = run(c, op);
    buf_free(&record);
    return status;
}

static void a_reader_takes_only_shared_locks(void **state)
{
    const struct kv_lock shared = {.type = KV_LOCK_SHARED}, exclusive = {.type = KV_LOCK_EXCLUSIVE};
    struct kv_client *reader = connect_as("reader", ROLE_READ_ONLY);
    assert_int_equal(run_lock(reader, KV_LOCK, LOCK_SET, exclusive), -EROFS);
    assert_int_equal(run_lock(reader, KV_LOCK, LOCK_WAIT, exclusive), -EROFS);
    assert_int_equal(run_lock(reader, KV_LOCK, LOCK_TEST, exclusive), 0);
    assert_int_equal(run_lock(reader, KV_LOCK_RETURN, LOCK_TEST, exclusive), -EROFS);
    assert_int_equal(run_lock(reader, KV_LOCK_RETURN, LOCK_SET, shared), 0);
    assert_int_equal(run_lock(reader, KV_LOCK, LOCK_SET, shared), 0);
}

static void a_reader_cannot_use_another_session(void **state)
{
    struct kv_client *writer = connect_as("writer", ROLE_READ_WRITE), *reader = connect_as("reader", ROLE_READ_ONLY);
    reader->session = kv_client_session(writer);
    assert_int_equal(run(reader, (struct kv_op){.code = KV_SESSION_CLOSE}), QE_SESSION);
    assert_int_equal(run(writer, op_put("key", "value")), 0);
}

static void a_reader_keeps_its_session_with_a_new_leader(void **state)
{
    struct kv_client *reader = connect_as("reader", ROLE_READ_ONLY);
    uint64_t session = kv_client_session(reader);
    fake_lead(w->c, 2, 0, 0);
    assert_int_equal(run(reader, (struct kv_op){.code = KV_RELEASE}), 0);
    assert_int_equal(kv_client_session(reader), session);
}

static void on_refusal(struct conn *conn, uint8_t type, struct slice payload)
{
    struct slice text;
    assert_int_equal(type, KV_FRAME_REFUSED);
    assert_int_equal(kv__refused_decode(payload, conn->arg, &text), 0);
}

static void greet_as_peer(struct conn *conn) { assert_int_equal(conn_send(conn, RAFT_FRAME_HELLO, NULL, 0), 0); }
static void on_closed(struct conn *conn, int err) {}

static void only_nodes_replicate(void **state)
{
    static const struct conn_cb callbacks = {.open = greet_as_peer, .frame = on_refusal, .closed = on_closed};
    for (enum role role = ROLE_READ_ONLY; role < ROLE_NODE; role++) {
        int err = 0;
        next_peer.role = role;
        net_dial(&w->f.net, ADDR[1], &callbacks, &err);
        fake_run(&w->f, S);
        assert_int_equal(err, -EACCES);
    }
}

/* Copies a follower's store through an image, and checks the image's version. */
static struct kv__store *restored_copy(uint32_t version)
{
    struct buf block = {0};
    struct kv__store *copy = kv__store_new(&(struct kv__store_cb){0});
    fake_run(&w->f, S);
    void *image = kv__snap_begin(w->servers[2]->store);
    kv__restore_begin(copy);
    for (bool first = true; kv__snap_next(image, &block); first = false) {
        if (first) assert_int_equal(load_u32(block.p + sizeof(uint32_t)), version);
        assert_int_equal(kv__restore_block(copy, buf_slice(&block)), 0);
        buf_clear(&block);
    }
    assert_int_equal(kv__restore_end(copy, w->c->commit), 0);
    kv__snap_end(image);
    buf_free(&block);
    return copy;
}

static void revocations_are_replicated(void **state)
{
    assert_int_equal(run(connect_as("writer", ROLE_READ_WRITE), revocation("12")), -EACCES);
    struct kv_client *admin = connect_as("admin", ROLE_ADMIN);
    assert_int_equal(run(admin, revocation("00:ab")), 0);
    assert_int_equal(run(admin, revocation("AB")), -EALREADY);
    assert_int_equal(run(admin, revocation("")), -EINVAL);
    assert_int_equal(run(admin, revocation("xyz")), -EINVAL);
    assert_int_equal(run(admin, revocation("12345678901234567890123456789012345678901")), -EINVAL);
    struct kv__store *copy = restored_copy(LEVEL_NEWEST + 1);
    assert_true(kv__is_revoked(copy, "AB"));
    assert_false(kv__is_revoked(copy, "12"));
    kv__store_free(copy);
}

static void assert_level(struct kv_client *c, enum format_level level)
{
    struct kv__store *copy = restored_copy(level + 1);
    assert_int_equal(copy->level, level);
    kv__store_free(copy);
    assert_int_equal(kv_client_level(c), level);
    assert_int_equal(run(c, op_put("key", "value")), 0);
    assert_int_equal(w->c->log[result.reply.index].data->p[0], level);
}

static void an_idle_cluster_switches_formats_for_good(void **state)
{
    struct kv_client *c = connect_as("admin", ROLE_ADMIN);
    assert_int_equal(run(c, revocation("1")), 0);
    assert_level(c, LEVEL_FLOOR);
    w->c->outdated = false;
    fake_run(&w->f, 2 * S);
    assert_level(c, LEVEL_NEWEST);
    w->c->outdated = true;
    fake_lead(w->c, 3, 0, 0);
    assert_level(c, LEVEL_NEWEST);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_reader_changes_nothing),
        TEST(another_site_has_only_its_own_rights),
        TEST(only_an_admin_destroys_history),
        TEST(only_an_admin_describes_a_service),
        TEST(a_reader_takes_only_shared_locks),
        TEST(a_reader_cannot_use_another_session),
        TEST(a_reader_keeps_its_session_with_a_new_leader),
        TEST(only_nodes_replicate),
        TEST(revocations_are_replicated),
        cmocka_unit_test_setup_teardown(an_idle_cluster_switches_formats_for_good, setup_at_floor, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
