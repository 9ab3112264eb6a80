/* The typed status: what a server writes, and what a reader makes of missing and malformed lines. */
#include <stdio.h>

#include "kv/proto/standby.h"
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

__attribute__((format(printf, 2, 3))) static void parse(struct status *s, const char *format, ...)
{
    char text[1000];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    status_parse(slice_str(text), s);
}

#define ASSERT_DECODED(line, member, value) (parse(&s, "%s", line), assert_int_equal(s.member, value))

static void words_are_decoded(void **state)
{
    struct status s = {0};
    ASSERT_DECODED("role leader", decoded.leads, true);
    ASSERT_DECODED("role follower", decoded.leads, false);
    ASSERT_DECODED("standing unformed", decoded.standing, STATUS_UNFORMED);
    ASSERT_DECODED("standing fenced", decoded.standing, STATUS_FENCED);
    ASSERT_DECODED("standing voter", decoded.standing, STATUS_VOTER);
    ASSERT_DECODED("standing newer", decoded.standing, STATUS_STANDING_OTHER);
    ASSERT_DECODED("id 1", decoded.standing, STATUS_STANDING_OTHER);
    ASSERT_DECODED("file_data checking", decoded.file_data, STATUS_DATA_CHECKING);
    ASSERT_DECODED("file_data refilling", decoded.file_data, STATUS_DATA_REFILLING);
    ASSERT_DECODED("file_data incomplete", decoded.file_data, STATUS_DATA_INCOMPLETE);
    ASSERT_DECODED("file_data complete", decoded.file_data, STATUS_DATA_COMPLETE);
    ASSERT_DECODED("scrub_state idle", decoded.scrub_state, STATUS_SCRUB_IDLE);
    ASSERT_DECODED("scrub_state running", decoded.scrub_state, STATUS_SCRUB_RUNNING);
    ASSERT_DECODED("site standby", decoded.site, STATUS_SITE_STANDBY);
    ASSERT_DECODED("site demoted", decoded.site, STATUS_SITE_DEMOTED);
    ASSERT_DECODED("disk late", decoded.disk_is_late, true);
    ASSERT_DECODED("tls on", decoded.uses_tls, true);
    ASSERT_DECODED("tls local", decoded.uses_tls, false);
    ASSERT_DECODED("member.1 voter sound a:1", members.v[0].decoded_seat, STATUS_SEAT_VOTER);
    ASSERT_DECODED("member.1 joining sound a:1", members.v[0].decoded_seat, STATUS_SEAT_JOINING);
    ASSERT_DECODED("member.1 leaving sound a:1", members.v[0].decoded_seat, STATUS_SEAT_LEAVING);
    ASSERT_DECODED("peer.2 snapshot 0 recent", peers.v[0].needs_checkpoint, true);
    ASSERT_DECODED("link.2 lossy 0 0", links.v[0].decoded_state, STATUS_LINK_LOSSY);
    ASSERT_DECODED("link.2 slow 0 0", links.v[0].decoded_state, STATUS_LINK_SLOW);
    ASSERT_DECODED("link.2 down 0 0", links.v[0].decoded_state, STATUS_LINK_DOWN);
    ASSERT_DECODED("disk.1 retired 0 0 0 /a", disks.v[0].faulty, false);
    ASSERT_DECODED("disk.1 foreign 0 0 0 /a", disks.v[0].decoded_state, LOG_DISK_FOREIGN);
    ASSERT_DECODED("disk.1 newer 0 0 0 /a", disks.v[0].faulty, true);
    status_free(&s);
}

static void a_code_overrides_the_words_of_a_note(void **state)
{
    static const struct {
        const char *note, *code;
        struct disk_advice advice;
    } rows[] = {
        {"bad; so run: quorumfs disk add /a", "0 0 0", {DISK_STEP_OTHER, 0, 0}},
        {"any; other; words", "2 10 12", {DISK_STEP_REPLACE, 10, 12}},
        {"any other words", "4 0 0", {DISK_STEP_REVIEW_DAMAGE, 0, 0}},
        {"a later step", "99 1 8", {DISK_STEP_OTHER, 1, 0}},
        {"short", "1 1 6", {DISK_STEP_OTHER, 0, 0}},
    };
    struct status s = {0};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        parse(&s, "disk.1 failed 9 5 4 /a\ndisk_note.1 %s\ndisk_advice.1 %s\n", rows[i].note, rows[i].code);
        assert_int_equal(s.disks.v[0].advice.step, rows[i].advice.step);
        assert_int_equal(s.disks.v[0].advice.cause_bytes, rows[i].advice.cause_bytes);
        assert_int_equal(s.disks.v[0].advice.command_at, rows[i].advice.command_at);
    }
    status_free(&s);
}

/* Clusters of earlier releases have stored these texts. */
static void the_stored_errors_of_a_standby_keep_their_meaning(void **state)
{
    struct status s = {0};
    assert_int_equal(kv_standby_fault_of(""), KV_FAULT_NONE);
    assert_int_equal(kv_standby_fault_of("the files that the source cannot read; all others arrive, and "
                                         "`quorumfs standby verify` names these"),
                     KV_FAULT_WITHHELD);
    assert_int_equal(kv_standby_fault_of("a copy failed; see /it cannot be reached"), KV_FAULT_OTHER);
    parse(&s, "standby.1 0 0 0 0 1 far\nstandby_error.1 the source cannot be reached (no reply)\n");
    assert_true(s.standbys.v[0].unreached);
    assert_true(slice_eq(s.standbys.v[0].cause, slice_str("the source cannot be reached ")));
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
        " abandoned_draft abandoned_drafts hostname http_error last_day_ends last_day_in_the_way last_day_snapshot "
        "machine_dir machine_key map_limit map_owners map_snapshot_bytes "
        "memory_available memory_budget memory_limit memory_low mount_revoked promotion_keeps scrub_due "
        "scrub_interval_seconds shortage_disk site standby_lag_seconds started tls_ca tls_expires tls_name ";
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
        cmocka_unit_test(words_are_decoded),
        cmocka_unit_test(a_code_overrides_the_words_of_a_note),
        cmocka_unit_test(the_stored_errors_of_a_standby_keep_their_meaning),
        cmocka_unit_test(a_leader_writes_exactly_the_declared_fields),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
