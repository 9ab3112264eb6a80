/* test_io_disk_site.c - what the mount tables say about the directory of a store. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <libmount.h>
#include <stdio.h>

#include "io/disk/disk_site.h"

enum { ROOT = 1, VAR, DISK, BOUND, SPACED, INNER, TANK, TANK_A, TANK_B, TANK2, RPOOL_DATA, UNLISTED };

static const char machine[] = "1 0 0:20 / / rw - zfs rpool/ROOT/debian rw\n"
                              "2 1 8:2 / /var rw - ext4 /dev/sda2 rw\n"
                              "3 1 8:17 / /srv/disk1 rw - ext4 /dev/sdb1 rw\n"
                              "4 1 8:2 /spool /srv/bound rw - ext4 /dev/sda2 rw\n"
                              "5 2 8:33 / /var/my\\040disk rw - xfs /dev/sdc1 rw\n"
                              "6 1 8:49 / /mnt/inner rw - ext4 /dev/sdd1 rw\n"
                              "7 1 0:31 / /tank rw shared:5 - zfs tank rw,xattr\n"
                              "8 7 0:32 / /tank/a rw - zfs tank/a rw\n"
                              "9 1 0:33 / /elsewhere rw - zfs tank/b/c rw\n"
                              "10 1 0:34 / /tank2 rw - zfs tank2/a rw\n"
                              "11 1 0:21 / /data rw - zfs rpool/data rw\n";

static const char listed[] = "# a comment\n"
                             "rpool/ROOT/debian / zfs defaults 0 0\n"
                             "/dev/sda3 none swap sw 0 0\n"
                             "/dev/sdb1 /srv/disk1/ ext4 nofail 0 2\n"
                             "/dev/sde1 /srv/disk1/absent/ ext4 nofail 0 2\n"
                             "/dev/sdf1 /tank/my\\040disk ext4 noauto 0 2\n"
                             "/dev/sdg1 /mnt ext4 noauto 0 2\n";

static struct libmnt_table *mounts, *fstab;

static struct libmnt_table *parse(const char *text)
{
    struct libmnt_table *table = mnt_new_table();
    FILE *f = fmemopen((char *)text, strlen(text), "r");
    check(mnt_table_parse_stream(table, f, "text") == 0);
    fclose(f);
    return table;
}

static void test_datasets_of_a_pool_share_their_space(void **state)
{
    uint64_t tank = io__mount_space(mounts, TANK);
    assert_int_equal(io__mount_space(mounts, TANK_A), tank);
    assert_int_equal(io__mount_space(mounts, TANK_B), tank);
    assert_int_not_equal(io__mount_space(mounts, TANK2), tank);
    assert_int_not_equal(io__mount_space(mounts, DISK), io__mount_space(mounts, VAR));
    assert_int_equal(io__mount_space(mounts, UNLISTED), 0);
}

static bool doubts(int id, const char *path, const char *words)
{
    const char *doubt = io__mount_doubt(mounts, fstab, id, path);
    return doubt && strstr(doubt, words);
}

static void test_filesystems_of_the_system_are_doubted(void **state)
{
    assert_true(doubts(ROOT, "/srv/disk2", "root filesystem"));
    assert_true(doubts(ROOT, "/srv/disk10", "root filesystem"));
    assert_true(doubts(RPOOL_DATA, "/data/q", "root filesystem"));
    assert_true(doubts(VAR, "/var/disk", "operating system"));
    assert_true(doubts(BOUND, "/srv/bound", "operating system"));
    assert_false(doubts(SPACED, "/var/my disk/q", ""));
    assert_false(doubts(TANK_A, "/tank/a", ""));
}

static void test_an_unmounted_entry_of_fstab_is_doubted(void **state)
{
    assert_true(doubts(DISK, "/srv/disk1/absent", "not mounted"));
    assert_true(doubts(TANK, "/tank/my disk/q", "not mounted"));
    assert_true(doubts(ROOT, "/mnt/q", "not mounted"));
    assert_false(doubts(DISK, "/srv/disk1", ""));
    assert_false(doubts(DISK, "/srv/disk1/absent2", ""));
    assert_false(doubts(INNER, "/mnt/inner/q", ""));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_datasets_of_a_pool_share_their_space),
        cmocka_unit_test(test_filesystems_of_the_system_are_doubted),
        cmocka_unit_test(test_an_unmounted_entry_of_fstab_is_doubted),
    };
    mounts = parse(machine);
    fstab = parse(listed);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    mnt_unref_table(mounts);
    mnt_unref_table(fstab);
    return failed;
}
