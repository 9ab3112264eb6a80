/* The decisions and the files of set-up, without a cluster. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>
#undef fail /* cluster.h declares a function of this name. */

#include "admin/setup/clone.h"
#include "admin/setup/config_block.h"
#include "admin/setup/data.h"
#include "admin/setup/fstab.h"
#include "admin/setup/host.h"
#include "admin/setup/membership.h"
#include "admin/setup/network.h"
#include "util/file.h"
#include "util/path.h"

#define BEGIN "# BEGIN quorumfs init or join; `quorumfs leave` removes these lines.\n"
#define END   "# END quorumfs init or join\n"

static char top[PATH_MAX];

static int enter(void **state)
{
    char pattern[] = "/tmp/quorumfs-setup.XXXXXX";
    return mkdtemp(pattern) && realpath(pattern, top) ? chdir(top) : -1;
}

static int remove_all(void **state) { return chdir("/") == 0 ? file_remove_tree(top) : -1; }

static void put(const char *dir, const char *name, const char *text)
{
    assert_int_equal(file_make_directories(dir, 0700, 0700), 0);
    assert_int_equal(file_replace(machine_path(dir, name).text, slice_str(text), 0600), 0);
}

/* Frees `text`. */
static void assert_text(char *text, const char *expected)
{
    assert_non_null(text);
    assert_string_equal(text, expected);
    free(text);
}

static void the_block_leaves_other_lines_alone(void **state)
{
    assert_text(config_block_replace("", NULL), "");
    assert_text(config_block_replace("A=1", "B=2\n"), "A=1\n" BEGIN "B=2\n" END);
    assert_text(config_block_replace("A=1\n" BEGIN "B=2\n" END "C=3\n", "B=4\n"), "A=1\nC=3\n" BEGIN "B=4\n" END);
    assert_text(config_block_replace("A=1\n" BEGIN "B=2\n" END "C=3\n", NULL), "A=1\nC=3\n");
    assert_text(config_block_replace(BEGIN "MINE=1\n" BEGIN "B=2\n" END, NULL), BEGIN "MINE=1\n");
    assert_text(config_block_lines("A=1\n" BEGIN "B=2\n" END), "B=2\n");
    assert_null(config_block_lines(BEGIN "B=2\n"));
}

static void addresses_are_completed_or_refused(void **state)
{
    static const char *const valid[][2] = {{"host", "host:7105"},
                                           {"host:1", "host:1"},
                                           {"fd00::1", "[fd00::1]:7105"},
                                           {"[fd00::1]", "[fd00::1]:7105"},
                                           {"[fd00::1]:2", "[fd00::1]:2"}};
    static const char *const invalid[] = {"",      ":1",      "*",   "0.0.0.0", "::",           "host:0",
                                          "host:", "unix:/a", "a b", "a,b",     "[fe80::1%$x]", "1.2.3.400"};
    char out[ADDR_MAX], longest[ADDR_MAX] = "";
    for (size_t i = 0; i < sizeof valid / sizeof *valid; i++) {
        assert_null(network_parse(valid[i][0], "7105", out));
        assert_string_equal(out, valid[i][1]);
    }
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++)
        assert_non_null(network_parse(invalid[i], "7105", out));
    memset(longest, 'a', sizeof longest - 1);
    assert_string_equal(network_parse(longest, "7105", out), "it is too long");
}

static void a_clone_is_never_taken_for_its_original(void **state)
{
    static const struct {
        struct clone_evidence evidence;
        enum clone_verdict verdict;
    } cases[] = {
        {{.reply = CLONE_NOBODY}, CLONE_ORIGINAL},
        {{.reply = CLONE_OWN_NODE, .other_machine = true, .address_missing = true}, CLONE_ORIGINAL},
        {{.reply = CLONE_OWN_NODE, .other_directory = true}, CLONE_COPY_OF_RUNNING},
        {{.reply = CLONE_OTHER_NODE}, CLONE_COPY_OF_RUNNING},
        {{.reply = CLONE_UNKNOWN_NODE, .other_machine = true}, CLONE_COPY_OF_RUNNING},
        {{.reply = CLONE_UNKNOWN_NODE}, CLONE_UNSURE},
        {{.reply = CLONE_NOBODY, .other_machine = true, .address_missing = true}, CLONE_COPY},
        {{.reply = CLONE_NOBODY, .other_directory = true}, CLONE_COPY},
        {{.reply = CLONE_NOBODY, .address_missing = true}, CLONE_UNSURE},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_int_equal(clone_judge(&cases[i].evidence), cases[i].verdict);
}

/* Node 1 leaves. Each letter is a member: a working voter, one that is down or fenced, or a learner. */
static bool survives(const char *members)
{
    struct cluster_facts f = {0};
    for (const char *m = members; *m; m++) {
        struct node_facts *n = &f.nodes[f.n++];
        *n = (struct node_facts){.member.id = f.n, .is_member = true, .listed.votes = *m != 'l', .answered = *m != 'd'};
        if (n->answered) n->status.decoded.standing = *m == 'f' ? STATUS_FENCED : STATUS_VOTER;
    }
    bool result = change_keeps_majority(&f, 1);
    facts_free(&f);
    return result;
}

/* A process in a container writes a number that means another process outside. Signal 0 has no effect. */
static void only_the_holder_of_a_pid_file_is_signalled(void **state)
{
    int running[2];
    assert_int_equal(pipe(running), 0);
    pid_t other = fork();
    if (other == 0) _exit(close(running[1]) || read(running[0], &(char){0}, 1));
    int fd = pidfile_lock("lock", NULL);
    assert_true(pidfile_signal("lock", 0));
    assert_true(dprintf(fd, "%d\n", other) > 0);
    assert_int_equal(pidfile_holder("lock"), other);
    assert_false(pidfile_signal("lock", 0));
    close(fd);
    close(running[0]);
    close(running[1]);
    assert_int_equal(waitpid(other, NULL, 0), other);
}

static void leaving_must_keep_a_majority(void **state)
{
    assert_true(survives("vvv") && survives("vv") && survives("vvvd") && survives("vvvvd") && survives("lv") &&
                survives("dvv"));
    assert_false(survives("vvd") || survives("vvf") || survives("vvdl") || survives("vvvdd"));
}

static void settings_of_0_3_0_are_read_and_new_ones_kept(void **state)
{
    struct machine m, again;
    put("m", "machine",
        "quorumfs machine 1\nstage done\nrole node\nhas_left 0\nfounder 0\nid 2\naddress b:7100\nlisten *:7100\ndata "
        "/d\n"
        "mount \nwriteback 1\nowns_tls 1\ntoken 000102030405060708090a0b0c0d0e0f\nnonce "
        "000102030405060708090a0b0c0d0e0f\n");
    assert_int_equal(machine_load("m", &m), EXIT_OK);
    assert_true(m.stage == STAGE_DONE && m.node.id == 2 && m.writeback && !m.has_moved && !m.http[0]);
    m.has_moved = m.data_given = m.http_given = m.is_copy = true;
    snprintf(m.http, sizeof m.http, "*:7180");
    snprintf(m.first_dir, sizeof m.first_dir, "/first dir");
    assert_int_equal(machine_save(&m, STAGE_LEAVING), EXIT_OK);
    assert_int_equal(machine_load("m", &again), EXIT_OK);
    assert_true(again.stage == STAGE_LEAVING && again.has_moved && again.data_given && again.http_given &&
                again.is_copy);
    assert_string_equal(again.http, m.http);
    assert_string_equal(again.first_dir, m.first_dir);
}

static void only_an_unmoved_founder_lists_itself_as_the_cluster(void **state)
{
    char list[HOST_MEMBERS_BYTES];
    struct machine m = {.dir = "m", .node = {.id = 2, .addr = "b:1"}, .founder = true};
    put("m", "cluster", "quorumfs cluster 1\n1 a:1\n2 b:1\n3 c:1\n");
    assert_false(host_members(&m, list));
    assert_string_equal(list, "2=b:1");
    m.has_moved = true;
    assert_true(host_members(&m, list));
    assert_string_equal(list, "1=a:1,3=c:1");
    m.founder = m.has_moved = false;
    assert_true(host_members(&m, list));
    assert_string_equal(list, "a:1,c:1");
}

static void data_paths_are_resolved_as_far_as_they_exist(void **state)
{
    char out[PATH_MAX];
    put("real/deep", "file", "");
    assert_int_equal(symlink("real/deep", "link"), 0);
    assert_int_equal(data_resolve("init", "./link//new/../../other/", out), EXIT_OK);
    assert_string_equal(out, machine_path(top, "real/other").text);
    assert_int_equal(data_resolve("init", "/..", out), EXIT_OK);
    assert_string_equal(out, "/");
    assert_int_equal(data_resolve("init", "a\nID=7", out), EXIT_USAGE);
    assert_true(path_is_within("/a/b", "/a") && path_is_within("/a", "/a") && path_is_within("/a", "/"));
    assert_false(path_is_within("/ab", "/a"));
}

static void earlier_data_is_kept_beside_the_new(void **state)
{
    char dir[PATH_MAX] = "data";
    put("data", "meta", "first");
    assert_int_equal(data_make_empty(dir), EXIT_OK);
    put("data", "meta", "second");
    assert_int_equal(data_make_empty(dir), EXIT_OK);
    assert_int_equal(data_make_empty(dir), EXIT_OK);
    assert_string_equal(dir, "data");
    assert_true(data_is_empty("data") && access("data", F_OK) == 0 && access("data.old3", F_OK) != 0);
    assert_text(file_read_text("data.old1/meta"), "first");
    assert_text(file_read_text("data.old2/meta"), "second");
}

static void a_member_never_switches_to_a_second_copy(void **state)
{
    struct machine m = {.dir = "m", .data = "old"};
    put("m", "cluster", "quorumfs cluster 1\n1 a:1\n");
    put("old", "meta", "");
    put("new", "meta", "");
    assert_int_equal(data_check_move(&m, "new"), EXIT_FAILED);
    assert_int_equal(data_check_move(&m, "empty"), EXIT_FAILED);
    assert_int_equal(file_remove_tree("old"), 0);
    assert_int_equal(data_check_move(&m, "new"), EXIT_OK);
    assert_int_equal(data_check_move(&m, "empty"), EXIT_FAILED);
    put("m", "cluster", "quorumfs cluster 1\n1 a:1\n2 b:1\n");
    assert_int_equal(data_check_move(&m, "empty"), EXIT_OK);
}

static void test_quickstat_is_added_to_one_entry(void **state)
{
    static const char *const unchanged[] = {"", "#c /a\\040b quorumfs rw\n\n", "c /a quorumfs rw\n",
                                            "c /a\\040b nfs rw\n", "c /a\\040b quorumfs quickstat,noquickstat 0 0\n"};
    bool wanted = false;
    for (size_t i = 0; i < sizeof unchanged / sizeof *unchanged; i++)
        assert_text(fstab_add_quickstat(unchanged[i], "/a b", &wanted), unchanged[i]);
    assert_false(wanted);
    assert_text(fstab_add_quickstat("#\n c\t/a\\040b  quorumfs ro\t0 0\r\n#", "/a b", &wanted),
                "#\n c\t/a\\040b  quorumfs ro,quickstat\t0 0\r\n#");
    assert_true(wanted);
    assert_text(fstab_add_quickstat("c /a quorumfs", "/a", &wanted), "c /a quorumfs quickstat");
    assert_text(fstab_add_quickstat("c /a/ quorumfs ro", "/a", &wanted), "c /a/ quorumfs ro,quickstat");
    assert_text(fstab_add_quickstat("c /a/b quorumfs ro", "/a", &wanted), "c /a/b quorumfs ro");
    assert_text(fstab_add_quickstat("c /a quorumfs quickstat\n", "/a", &wanted), "c /a quorumfs quickstat\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_quickstat_is_added_to_one_entry),
        cmocka_unit_test(the_block_leaves_other_lines_alone),
        cmocka_unit_test(addresses_are_completed_or_refused),
        cmocka_unit_test(a_clone_is_never_taken_for_its_original),
        cmocka_unit_test_setup_teardown(only_the_holder_of_a_pid_file_is_signalled, enter, remove_all),
        cmocka_unit_test(leaving_must_keep_a_majority),
        cmocka_unit_test_setup_teardown(settings_of_0_3_0_are_read_and_new_ones_kept, enter, remove_all),
        cmocka_unit_test_setup_teardown(only_an_unmoved_founder_lists_itself_as_the_cluster, enter, remove_all),
        cmocka_unit_test_setup_teardown(data_paths_are_resolved_as_far_as_they_exist, enter, remove_all),
        cmocka_unit_test_setup_teardown(earlier_data_is_kept_beside_the_new, enter, remove_all),
        cmocka_unit_test_setup_teardown(a_member_never_switches_to_a_second_copy, enter, remove_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
