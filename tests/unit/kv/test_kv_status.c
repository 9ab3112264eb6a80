/* The typed status: what a server writes, and what a reader makes of missing and malformed lines. */
#include "kv/status.h"
#include "world.h"

static void a_missing_number_is_not_zero(void **state)
{
    struct status s = {0};
    status_parse(slice_str("commit 0\nterm x\nlast 18446744073709551616\nfirst \nfiles -1\napplied\nnewer 7"), &s);
    assert_true(status_equals(s.commit, 0));
    struct status_number missing[] = {s.term, s.last, s.first, s.files, s.applied, s.disk_avail};
    for (size_t i = 0; i < sizeof missing / sizeof *missing; i++)
        assert_false(missing[i].known || status_equals(missing[i], 0) || status_below(missing[i], 1));
    assert_null(s.role);
    assert_string_equal(s.lines.v[s.lines.n - 1].key, "newer");
    assert_string_equal(s.lines.v[s.lines.n - 1].value, "7");
    status_free(&s);
}

static void numbered_lines_become_rows(void **state)
{
    struct status s = {0};
    status_parse(
        slice_str("disk.1 missing 9 5 4 /a disk\ndisk_note.1 mount it\ndisk.2 ok 9 /short\npeer.x probe 1 recent\n"
                  "mount_connected.0 0\nmount.0 crashed\nmount_mode.1 write-back\nmount.1 b\nmount.2 c\n"),
        &s);
    assert_int_equal(s.disks.n, 1);
    assert_true(s.disks.v[0].faulty);
    assert_int_equal(s.disks.v[0].free, 5);
    assert_string_equal(s.disks.v[0].path, "/a disk");
    assert_string_equal(s.disks.v[0].note, "mount it");
    assert_string_equal(s.lines.v[0].value, "missing 9 5 4 /a disk");
    assert_int_equal(s.peers.n, 0);
    assert_int_equal(s.connected_mounts.n, 2);
    assert_string_equal(s.connected_mounts.v[0].mode, "write-back");
    assert_null(s.connected_mounts.v[1].mode);
    status_free(&s);
}

/* A field that no node writes would silently disable the health rule that reads it. */
static void a_leader_writes_exactly_the_declared_fields(void **state)
{
    static const char conditional[] =
        " hostname http_error machine_dir map_limit map_owners map_snapshot_bytes memory_available "
        "memory_budget memory_limit memory_low mount_revoked promotion_keeps scrub_due "
        "scrub_interval_seconds shortage_disk site standby_lag_seconds tls_ca tls_expires tls_name ";
    struct world *w = world_new(1);
    struct kv_client *c = client(w, 1, false);
    struct sync put = {0};
    struct status s = {0};
    struct buf text = {0};
    assert_int_equal(call(w, c, &put, op_put("key", "value")), 0);
    kv_server_status(w->servers[1], &text);
    status_parse(buf_slice(&text), &s);
    for (const struct status_field *field = status_fields; field->name; field++) {
        bool present = field->is_text ? status_field_text(&s, field) != NULL : status_field_number(&s, field).known;
        buf_clear(&text);
        buf_printf(&text, " %s ", field->name);
        if (!present && !strstr(conditional, (const char *)text.p)) fail_msg("%s is not written", field->name);
    }
    for (size_t i = 0; i < s.lines.n; i++)
        assert_true(strchr(s.lines.v[i].key, '.') || status_field_find(s.lines.v[i].key));
    assert_true(status_equals(s.files, 1));
    status_free(&s);
    buf_free(&text);
    buf_free(&put.data);
    kv_client_free(c);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_missing_number_is_not_zero),
        cmocka_unit_test(numbered_lines_become_rows),
        cmocka_unit_test(a_leader_writes_exactly_the_declared_fields),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
