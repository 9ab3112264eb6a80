/* test_cli_service.c - the roles of a service's units, its description, and the control groups of a frozen service. */
#include <fcntl.h>
#include <sched.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>
#undef fail /* admin/client/cluster.h has a function of that name. */

#include "admin/service/groups.h"
#include "admin/service/outside.h"
#include "admin/service/settings.h"
#include "base/format.h"
#include "base/scoped.h"
#include "util/file.h"
#include "util/mounts.h"
#include "util/pidfile.h"

/* `shown` has a paragraph for each unit, as systemctl prints it. */
static struct service_units units_of(const char *names, size_t tied, const char *shown, const char *starts)
{
    struct service_units u = {.tied = tied, .shown = str_printf("%s", shown)};
    unit_list_parse(&u.all, names);
    roles_assign(&u, starts);
    return u;
}

static void expect_roles(struct service_units u, const char *letters)
{
    assert_int_equal(u.all.n, strlen(letters));
    for (size_t i = 0; i < u.all.n; i++) assert_int_equal("bcts"[u.roles[i]], letters[i]);
    roles_free(&u);
}

static void test_parts_are_started_only_if_something_pulls_them_in(void **state)
{
    expect_roles(units_of("pg.service pg@15.service pg@13.service", 1, "Wants=pg@15.service\n\nId=\n\nId=\n", ""),
                 "ssb");
    expect_roles(units_of("a.target c.service b.target", 1, "Requires=b.target\n\nId=\n\nWants=c.service\n", ""),
                 "sss");
}

static void test_jobs_wait_for_their_triggers(void **state)
{
    const char *const timer = "Triggers=job.service\nRequires=job.service\n\nId=\n";
    expect_roles(units_of("job.timer job.service", 1, timer, ""), "st");
    expect_roles(units_of("job.timer job.service", 2, timer, ""), "st");
    expect_roles(units_of("job.timer job.service", 2, timer, "job.service"), "ss");
    expect_roles(units_of("a.socket a.service", 1, "Triggers=a.service\n\nId=\n", ""), "st");
    expect_roles(units_of("a.socket a.service", 2, "Triggers=a.service\n\nId=\n", ""), "ss");
    expect_roles(units_of("a.socket a@1.service", 1, "Triggers=a@1.service\nAccept=yes\n\nId=\n", ""), "sc");
}

/* The service has the mount points /var/lib/db and /opt/shop/data. An empty `expected` means that all is settled. */
static void expect_outside(const char *shown, const char *expected)
{
    struct service_plan p = {.request = &(struct service_request){.name = "no-such-service"},
                             .units = units_of("no-such.service", 1, shown, "")};
    for (unsigned i = 0; i < SERVICE_VARIABLES; i++) settings_set(&p.settings, i, "");
    settings_set(&p.settings, SERVICE_MOUNTPOINTS, "/var/lib/db:/opt/shop/data");
    settings_set(&p.settings, SERVICE_LOCAL, "/srv/scratch");
    p.commands = strstr(shown, "ExecStart=") ? str_printf("%s", shown) : NULL;
    p.resolved = settings_points(&p.settings);
    SCOPED_TEXT found = outside_find(&p, OUTSIDE_NAMED);
    assert_string_equal(found ? found : "", expected);
    plan_free(&p);
}

static void test_data_is_found_wherever_a_unit_names_it(void **state)
{
    expect_outside("ReadWritePaths=-/var/lib/rows/1\n", "/var/lib/rows");
    expect_outside("ReadWritePaths=/var/www/html/uploads\n", "/var/www");
    expect_outside("ReadWritePaths=/var/spool/jobs/new\n", "/var/spool/jobs");
    expect_outside("ReadWritePaths=\"/srv/my files/a\"\n", "/srv/my files");
    expect_outside("ReadWritePaths=/opt/shop/uploads/a\n", "/opt/shop/uploads");
    expect_outside("ReadWritePaths=/opt/shop\n", "/opt/shop");
    expect_outside("ReadWritePaths=/var/logbook /srv/scratch2\n", "/var/logbook");
    expect_outside("BindPaths=/no-such-disk/rows:/data:rbind\n", "/no-such-disk/rows");
    expect_outside("RequiresMountsFor=/home/no-such-user/app/db\n", "/home/no-such-user/app");
    expect_outside("RequiresMountsFor=/usr/local/pgsql/data\n", "/usr/local/pgsql");
    expect_outside("ExecStart={ path=/bin/true ; argv[]=/bin/true --data=/usr/local ; }\n", "/usr/local");
}

static void test_what_each_machine_has_is_no_data(void **state)
{
    expect_outside("ReadWritePaths=-/var/lib/db -/var/log/db -/var/run/db -/etc/db /var/cache/db /srv/scratch/a\n", "");
    expect_outside("RequiresMountsFor=/ /root /var/tmp /opt/shop /var/lib/db/15 /var/lib/systemd/timers\n", "");
    expect_outside("ExecStart={ path=/bin/sh ; argv[]=/bin/sh /srv/no-such-script /etc -C /usr/share ; }\n", "");
}

static void test_description_gives_another_machine_the_same_settings(void **state)
{
    struct service_units u = units_of("db.timer db.service", 1, "Triggers=db.service\n\nUser=root\n", "");
    struct service_settings first = {0}, second = {0};
    SCOPED_BUF text = {0}, other = {0}, difference = {0};
    for (unsigned i = 0; i < SERVICE_VARIABLES; i++) settings_set(&first, i, ""), settings_set(&second, i, "");
    settings_set(&first, SERVICE_VOLUME, "/a b");
    settings_set(&first, SERVICE_MOUNTPOINTS, "/var/www:/srv/my files");
    settings_set(&first, SERVICE_ADDRESSES, "192.0.2.5/24 fd00::5/64");
    settings_set(&first, SERVICE_CHECK, "secret");
    settings_set(&second, SERVICE_MOUNTPOINT, "/srv/db");
    settings_set(&second, SERVICE_OPTIONS, "writeback");
    const struct kv_service_description wanted = settings_describe(&first, &u, &text);
    assert_string_equal(text.p,
                        "address 192.0.2.5/24\naddress fd00::5/64\nmountpoint /srv/my files\nmountpoint /var/www\n"
                        "unit db.timer\nvolume /a b\n\ngroup root 0\ntriggered db.service\nuser root 0\n");
    kv_service_compare(wanted, settings_describe(&second, &u, &other), &difference);
    assert_string_equal(difference.p, "lacks address 192.0.2.5/24, and has mountpoint /srv/db");
    settings_apply(&second, wanted);
    settings_describe(&second, &u, &other);
    assert_string_equal(other.p, text.p);
    settings_free(&first);
    settings_free(&second);
    roles_free(&u);
}

static void test_description_omits_the_job_of_a_server_that_is_off(void **state)
{
    struct service_units u = units_of("pg.service pg@15.service dump@15.timer dump@15.service", 1,
                                      "Id=\n\nWants=dump@15.timer\n\nTriggers=dump@15.service\n\nId=\n", "");
    struct service_settings settings = {0};
    SCOPED_BUF text = {0};
    for (unsigned i = 0; i < SERVICE_VARIABLES; i++) settings_set(&settings, i, "");
    assert_int_equal(settings_describe(&settings, &u, &text).parts.n, 0);
    settings_free(&settings);
    expect_roles(u, "sbbt");
}

static int join_group(void *procs)
{
    const int fd = open(procs, O_WRONLY);
    return write(fd, "0", 1) != 1;
}

static bool has_ended(pid_t child, unsigned ms)
{
    for (; ms && waitpid(child, NULL, WNOHANG) == 0; ms--) pause_ms(1);
    return ms != 0;
}

static char *make_groups(void)
{
    struct mounts mounts = mounts_read(0);
    char *path = NULL;
    for (size_t i = 0; !path && i < mounts.n; i++)
        if (strcmp(mounts.v[i].type, "cgroup2") == 0)
            path = str_printf("%s/quorumfs-test.%d", mounts.v[i].point, (int)getpid());
    mounts_free(&mounts);
    if (path && mkdir(path, 0755) == 0) return path;
    free(path);
    return NULL;
}

/* The manager waits for its child as systemd 256 does. */
static void test_freezing_releases_a_manager_that_starts_a_command(void **state)
{
    static char stack[65536];
    char *top = make_groups();
    if (!top) skip();
    SCOPED_TEXT owned = top, group = str_printf("%s/db.service", top), procs = str_printf("%s/cgroup.procs", group);
    const struct unit_list units = {(char *[]){"db.service"}, 1};
    assert_int_equal(mkdir(group, 0755), 0);
    const pid_t server = fork();
    if (!server) _exit(join_group(procs) || pause());
    for (bool has_joined = false; !has_joined; pause_ms(1)) {
        SCOPED_TEXT members = file_read_text(procs);
        has_joined = members[0];
    }
    groups_apply(&(struct unit_groups){owned, 0}, &units, GROUPS_FREEZE);
    const pid_t manager = fork();
    if (!manager) _exit(clone(join_group, stack + sizeof stack, CLONE_VM | CLONE_VFORK | SIGCHLD, procs) < 0);
    const struct unit_groups groups = {owned, manager};
    const bool has_hung = !has_ended(manager, 300);
    bool is_released = false;
    for (unsigned tries = 0; has_hung && !is_released && tries < 100; tries++) {
        groups_apply(&groups, &units, GROUPS_FREEZE);
        is_released = has_ended(manager, 100);
    }
    const bool has_survived = !has_ended(server, 100);
    groups_apply(&groups, &units, GROUPS_KILL);
    const bool is_killed = has_ended(server, 10000);
    for (unsigned tries = 0; rmdir(group) != 0 && tries < 1000; tries++) pause_ms(10);
    rmdir(owned);
    assert_true(has_hung);
    assert_true(is_released);
    assert_true(has_survived);
    assert_true(is_killed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_parts_are_started_only_if_something_pulls_them_in),
        cmocka_unit_test(test_jobs_wait_for_their_triggers),
        cmocka_unit_test(test_data_is_found_wherever_a_unit_names_it),
        cmocka_unit_test(test_what_each_machine_has_is_no_data),
        cmocka_unit_test(test_description_gives_another_machine_the_same_settings),
        cmocka_unit_test(test_description_omits_the_job_of_a_server_that_is_off),
        cmocka_unit_test(test_freezing_releases_a_manager_that_starts_a_command),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
