/* The server's side of `du` and `top`: the life of a scan, and the counters of each client. */
#include "world.h"

#include <stdio.h>

#include "base/version.h"
#include "kv/proto/scan.h"
#include "kv/server/cluster/clients.h"
#include "kv/server/space/scans.h"
#include "kv/status.h"

enum { DIRECTORIES = 600 }; /* Their long names fill several pages. */

static struct world *w;
static struct kv_client *c;
static struct sync result;
static struct status status;

static int set_up(void **state)
{
    w = world_new(1);
    c = client(w, 1, false);
    return 0;
}

static int tear_down(void **state)
{
    kv_client_free(c);
    world_free(w);
    buf_free(&result.data);
    status_free(&status);
    return 0;
}

/* ---- scans ---- */

static void change_all(enum kv_code code)
{
    for (unsigned i = 0; i < DIRECTORIES; i++) {
        char key[FS_NAME_MAX];
        snprintf(key, sizeof key, "%0200u/file", i);
        assert_int_equal(call(w, c, &result, (struct kv_op){.code = code, .name = slice_str(key)}), 0);
    }
}

static int ask_page(struct kv_client *asker, uint64_t page)
{
    return call(w, asker, &result, (struct kv_op){.code = KV_DU, .ino = FS_ROOT_INO, .len = 1, .off = page});
}

static unsigned paths_in_page(void)
{
    struct reader in = reader_of(buf_slice(&result.data));
    unsigned paths = 0;
    for (struct fs_du_item item; kv_scan_item_next(&in, &item);) paths += item.kind == FS_DU_PATH;
    assert_true(reader_done(&in));
    return paths;
}

static void a_scan_describes_the_moment_of_its_start(void **state)
{
    change_all(KV_PUT);
    assert_int_equal(ask_page(c, 0), 0);
    unsigned paths = paths_in_page();
    assert_in_range(paths, 1, DIRECTORIES - 1);
    change_all(KV_DELETE);
    uint64_t page = 1;
    do {
        assert_int_equal(ask_page(c, page), 0);
        assert_int_equal(ask_page(c, page++), 0); /* A repetition loses nothing. */
        paths += paths_in_page();
    } while (!result.reply.off);
    assert_int_equal(paths, DIRECTORIES + 1);
    assert_int_equal(ask_page(c, 0), 0);
    assert_int_equal(paths_in_page(), 1);
}

static void a_scan_ends_with_its_connection_or_when_abandoned(void **state)
{
    change_all(KV_PUT);
    assert_int_equal(ask_page(c, 0), 0);
    assert_int_equal(ask_page(c, 2), QE_GONE);
    assert_int_equal(ask_page(c, 1), 0);
    fake_cut_addr(&w->f, ADDR[1]);
    assert_int_equal(ask_page(c, 2), QE_GONE);
    assert_int_equal(ask_page(c, 0), 0);
    fake_run(&w->f, KV_SCAN_IDLE_NS + S);
    assert_int_equal(ask_page(c, 1), QE_GONE);
}

static void scans_have_limits(void **state)
{
    struct kv_client *others[KV_SCANS_MAX];
    for (unsigned i = 0; i < KV_SCANS_MAX; i++) {
        others[i] = client(w, 2 + i, false);
        assert_int_equal(ask_page(others[i], 0), 0);
    }
    assert_int_equal(ask_page(c, 0), -EUSERS);
    for (unsigned i = 0; i < KV_SCANS_MAX; i++) kv_client_free(others[i]);
    fake_run(&w->f, S);
    assert_int_equal(ask_page(c, 0), 0);
    const struct kv_op deep = {.code = KV_DU, .ino = FS_ROOT_INO, .len = FS_DU_DEPTH_MAX + 1};
    const struct kv_op ragged = {.code = KV_SNAPSHOT_DRY_RUN, .data = slice_str("abc")};
    assert_int_equal(call(w, c, &result, deep), -EINVAL);
    assert_int_equal(call(w, c, &result, ragged), -EINVAL);
    assert_int_equal(call(w, c, &result, (struct kv_op){.code = KV_DU, .ino = FS_ROOT_INO + 1}), -ENOENT);
}

/* ---- clients ---- */

static size_t count_clients(void)
{
    struct buf text = {0};
    kv_server_status(w->servers[1], &text);
    status_parse(buf_slice(&text), &status);
    buf_free(&text);
    return status.active_clients.n;
}

static void short_commands_share_a_row_for_a_while(void **state)
{
    for (uint64_t seed = 2; seed < 5; seed++) {
        const struct kv_client_config config = {
            .addrs = ADDR + 1, .naddrs = 3, .name = "two\nlines", .host = "my host", .seed = seed};
        struct kv_client *command = kv_client_new(&w->f.net, &w->f.clock, &config);
        assert_int_equal(call(w, command, &result, op_put("key", "12345")), 0);
        assert_int_equal(call(w, command, &result, op_get("key")), 0);
        assert_int_equal(call(w, command, &result, op_get("key")), 0);
        kv_client_free(command);
    }
    fake_run(&w->f, S);
    assert_int_equal(count_clients(), 1);
    const struct status_client *row = status.active_clients.v;
    assert_string_equal(row->host, "my_host");
    assert_string_equal(row->name, "two?lines");
    assert_string_equal(row->version, QFS_VERSION);
    assert_int_equal(row->connections, 0);
    assert_int_equal(row->counts[STATUS_CLIENT_OPERATIONS], 9);
    assert_int_equal(row->counts[STATUS_CLIENT_WRITE_BYTES], 15);
    assert_int_equal(row->counts[STATUS_CLIENT_READ_BYTES], 30);
    fake_run(&w->f, KV_CLIENT_MEMORY_NS + S);
    assert_int_equal(count_clients(), 0);
}

static void an_idle_mount_without_an_introduction_is_known_by_its_session(void **state)
{
    const struct kv_client_config config = {
        .addrs = ADDR + 1, .naddrs = 3, .name = "old:/mnt", .mount = true, .seed = 2};
    struct kv_client *mount = kv_client_new(&w->f.net, &w->f.clock, &config);
    fake_run(&w->f, 2 * KV_CLIENT_MEMORY_NS);
    assert_int_equal(count_clients(), 1);
    const struct status_client *row = status.active_clients.v;
    assert_true(row->mount);
    assert_int_equal(row->id, kv_client_session(mount));
    assert_string_equal(row->host, "old");
    assert_string_equal(row->version, level_release(LEVEL_NEWEST));
    assert_int_equal(row->counts[STATUS_CLIENT_OPERATIONS], 0);
    kv_client_free(mount);
}

static void a_full_status_counts_the_clients_that_it_omits(void **state)
{
    struct buf text = {0};
    assert_int_equal(call(w, c, &result, op_put("key", "value")), 0);
    assert_int_equal(count_clients(), 1);
    assert_int_equal(status_or(status.clients_omitted, 0), 0);
    while (text.n < 2 * MIB) buf_printf(&text, "unknown %01000d\n", 0);
    kv_server_status(w->servers[1], &text);
    status_parse(buf_slice(&text), &status);
    buf_free(&text);
    assert_int_equal(status.active_clients.n, 0);
    assert_int_equal(status_or(status.clients_omitted, 0), 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_scan_describes_the_moment_of_its_start),
        TEST(a_scan_ends_with_its_connection_or_when_abandoned),
        TEST(scans_have_limits),
        TEST(a_full_status_counts_the_clients_that_it_omits),
        TEST(short_commands_share_a_row_for_a_while),
        TEST(an_idle_mount_without_an_introduction_is_known_by_its_session),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
