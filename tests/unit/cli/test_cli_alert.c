/* Which changes of the problems deserve a message. Each check saves and loads the state, as `notify` does. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>
#undef fail /* cluster.h declares a function of this name. */

#include "admin/monitor/alert.h"

enum { CHECK_INTERVAL_S = 60 };

static const struct node_facts first = {.member.id = 1}, second = {.member.id = 2};
static struct problems found;
static char *saved, message[4096];
static int64_t now;
static bool mail_is_down;

static int forget(void **state)
{
    free(saved);
    saved = NULL;
    return 0;
}

/* Runs a check that finds the problems added since the last one. Returns true if it writes a message. */
static bool mails(void)
{
    json_t *state = alert_load(saved);
    now += CHECK_INTERVAL_S;
    bool due = alert_update(state, &found, now);
    FILE *to = fmemopen(message, sizeof message, "w");
    alert_print(to, state, &found);
    fclose(to);
    if (due && !mail_is_down) alert_delivered(state, &found);
    free(saved);
    saved = json_dumps(state, 0);
    json_decref(state);
    problems_free(&found);
    return due;
}

static bool slow_link_mails(const struct node_facts *node, const char *rate)
{
    PROBLEM_ADD(&found, LINK_SLOW, .node = node, .detail = "of", .amount = rate);
    return mails();
}

static bool filling_mails(unsigned grade)
{
    PROBLEM_ADD(&found, CLUSTER_FILLING, .grade = grade);
    return mails();
}

static void only_code_and_subject_identify_a_problem(void **state)
{
    assert_false(mails());
    assert_true(slow_link_mails(&first, "9.95 Mbit/s"));
    assert_false(slow_link_mails(&first, "10.1 Mbit/s"));
    assert_true(slow_link_mails(&second, "10.1 Mbit/s"));
    assert_true(mails());
    assert_string_equal(message, "ok\nended: the link of node 2 is much slower than the others (10.1 Mbit/s)\n");
    assert_false(mails());
}

static void each_new_worst_grade_is_reported(void **state)
{
    assert_true(filling_mails(1));
    assert_non_null(strstr(message, "ok\nwarning: the cluster is"));
    assert_true(filling_mails(2));
    assert_false(filling_mails(1));
    assert_false(filling_mails(2));
    assert_true(filling_mails(3));
}

static unsigned flap(void)
{
    unsigned messages = 0;
    for (unsigned i = 0; i < 100; i++) {
        messages += slow_link_mails(&first, "");
        messages += mails();
    }
    return messages;
}

static void flapping_is_damped(void **state)
{
    assert_int_equal(flap(), 5);
    now += ALERT_QUIET_S;
    assert_true(mails());
    assert_non_null(strstr(message, "ended: the link of node 1"));
    assert_int_equal(flap(), 5);
}

static void damping_never_leaves_ok_as_the_last_word(void **state)
{
    flap();
    assert_true(filling_mails(1));
    assert_true(mails());
    assert_true(slow_link_mails(&first, ""));
}

static void a_problem_does_not_end_because_its_node_is_down(void **state)
{
    assert_true(slow_link_mails(&first, ""));
    PROBLEM_ADD(&found, NODE_DOWN, .node = &first);
    assert_true(mails());
    assert_null(strstr(message, "ended"));
}

static void an_undelivered_problem_is_kept(void **state)
{
    mail_is_down = true;
    assert_true(slow_link_mails(&first, ""));
    assert_true(mails());
    now += ALERT_QUIET_S;
    mail_is_down = false;
    assert_true(mails());
    assert_non_null(strstr(message, "ended: the link of node 1"));
    assert_false(mails());
}

static void the_state_of_0_5_is_understood(void **state)
{
    saved = strdup("ok\n");
    assert_false(mails());
    free(saved);
    saved = strdup("degraded\nnode 2 does not answer\n");
    assert_true(mails());
    assert_false(mails());
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(only_code_and_subject_identify_a_problem, forget),
        cmocka_unit_test_teardown(each_new_worst_grade_is_reported, forget),
        cmocka_unit_test_teardown(flapping_is_damped, forget),
        cmocka_unit_test_teardown(damping_never_leaves_ok_as_the_last_word, forget),
        cmocka_unit_test_teardown(a_problem_does_not_end_because_its_node_is_down, forget),
        cmocka_unit_test_teardown(an_undelivered_problem_is_kept, forget),
        cmocka_unit_test_teardown(the_state_of_0_5_is_understood, forget),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
