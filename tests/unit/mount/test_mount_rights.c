/* rights__judge() agrees with the kernel on a tmpfs, for every mode and for several ACLs, groups and capabilities. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <sched.h>
#include <stdio.h>
#include <sys/fsuid.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/xattr.h>

#include "mount/caller/rights.h"

enum { OWNER = 1000, STRANGER = 1001, GROUP = 2000, NAMED_GROUP = 2001, OTHER_GROUP = 2002 };
enum { RWX = 7, MODES = 01000, ALL_DOUBTS = 7, CAPABILITY_SETS = 4, NAME_BYTES = 16, SKIPPED = 77 };

/* The named entry of each ACL, and the rights of the inode's own group. The mode sets the other entries. */
static const struct variant {
    uint16_t tag, rights;
    uint32_t id;
    uint16_t own_group;
} variants[] = {
    {0},
    {ACL_USER, RWX, STRANGER, 0},
    {ACL_USER, 0, STRANGER, RWX},
    {ACL_GROUP, RWX, NAMED_GROUP, R_OK},
    {ACL_GROUP, W_OK, NAMED_GROUP, RWX},
};

enum { INODES = 2 * MODES * sizeof variants / sizeof *variants };

static const struct person {
    uid_t uid;
    gid_t primary, supplementary;
} people[] = {
    {OWNER, GROUP, NAMED_GROUP},    {OWNER, OTHER_GROUP, OTHER_GROUP},    {STRANGER, GROUP, NAMED_GROUP},
    {STRANGER, OTHER_GROUP, GROUP}, {STRANGER, OTHER_GROUP, NAMED_GROUP}, {STRANGER, OTHER_GROUP, OTHER_GROUP},
};

static struct fs_attr inodes[INODES];
static uint64_t verdicts[RIGHTS_GRANTED + 1][2]; /* by whether the kernel has granted the access */

static const char *name_of(unsigned inode)
{
    static char name[NAME_BYTES];
    snprintf(name, sizeof name, "%u", inode);
    return name;
}

static void set_acl(const char *name, const struct variant *v)
{
    const struct posix_acl_xattr_entry named = {v->tag, v->rights, v->id}, own = {ACL_GROUP_OBJ, v->own_group, 0};
    const struct {
        struct posix_acl_xattr_header header;
        struct posix_acl_xattr_entry owner, second, third, mask, other;
    } acl = {.header = {POSIX_ACL_XATTR_VERSION},
             .owner.e_tag = ACL_USER_OBJ,
             .second = v->tag == ACL_USER ? named : own,
             .third = v->tag == ACL_USER ? own : named,
             .mask.e_tag = ACL_MASK,
             .other.e_tag = ACL_OTHER};
    assert_int_equal(setxattr(name, FS_XATTR_ACL_ACCESS, &acl, sizeof acl, 0), 0);
}

static void create(unsigned i)
{
    const struct variant *v = &variants[i / (2 * MODES)];
    uint32_t type = i / MODES % 2 ? S_IFDIR : S_IFREG;
    inodes[i] = (struct fs_attr){.mode = type | i % MODES, .uid = OWNER, .gid = GROUP, .has_xattr = v->tag};
    assert_int_equal(type == S_IFDIR ? mkdir(name_of(i), 0) : mknod(name_of(i), S_IFREG, 0), 0);
    assert_int_equal(chown(name_of(i), OWNER, GROUP), 0);
    if (v->tag) set_acl(name_of(i), v);
    assert_int_equal(chmod(name_of(i), i % MODES), 0);
}

static void set_capabilities(uint32_t wanted)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3];
    assert_int_equal(syscall(SYS_capget, &header, sets), 0);
    sets[0].effective = wanted | 1U << CAP_SETUID | 1U << CAP_SETGID;
    assert_int_equal(syscall(SYS_capset, &header, sets), 0);
}

static struct rights_caller become(const struct person *p, unsigned capabilities)
{
    const struct rights_caller caller = {.uid = p->uid,
                                         .in_group = p->primary == GROUP || p->supplementary == GROUP,
                                         .dac_override = capabilities & 1,
                                         .read_search = capabilities & 2};
    assert_int_equal(setgroups(1, &p->supplementary), 0);
    setfsgid(p->primary);
    setfsuid(p->uid);
    set_capabilities((uint32_t)caller.dac_override << CAP_DAC_OVERRIDE | (uint32_t)caller.read_search
                                                                             << CAP_DAC_READ_SEARCH);
    return caller;
}

/* Whatever is in doubt is described wrongly, which must not matter. */
static void compare(const struct fs_attr *inode, struct rights_caller truth, unsigned wanted, bool granted)
{
    for (unsigned doubts = 0; doubts <= ALL_DOUBTS; doubts++) {
        struct rights_caller caller = truth;
        if (inode->has_xattr && !(doubts & RIGHTS_DOUBT_ACL)) continue;
        caller.in_group ^= (doubts & RIGHTS_DOUBT_GROUP) != 0;
        caller.dac_override ^= (doubts & RIGHTS_DOUBT_CAPABILITIES) != 0;
        caller.read_search ^= (doubts & RIGHTS_DOUBT_CAPABILITIES) != 0;
        enum rights_verdict verdict = rights__judge(inode, caller, wanted, doubts);
        verdicts[verdict][granted]++;
        if (verdict == RIGHTS_POSSIBLE ? doubts != 0 : (verdict == RIGHTS_GRANTED) == granted) continue;
        fail_msg("verdict %d for mode %o, user %u, rights %u and doubts %u, but the kernel says %d", verdict,
                 inode->mode, truth.uid, wanted, doubts, granted);
    }
}

static void compare_all(struct rights_caller caller)
{
    for (unsigned i = 0; i < INODES; i++) {
        const char *name = name_of(i);
        for (unsigned wanted = 1; wanted <= RWX; wanted++) {
            bool granted = syscall(SYS_faccessat2, AT_FDCWD, name, wanted, AT_EACCESS) == 0;
            assert_true(granted || errno == EACCES);
            compare(&inodes[i], caller, wanted, granted);
        }
    }
}

static void test_the_kernel_agrees(void **state)
{
    for (unsigned i = 0; i < INODES; i++) create(i);
    for (size_t i = 0; i < sizeof people / sizeof *people; i++)
        for (unsigned set = 0; set < CAPABILITY_SETS; set++) compare_all(become(&people[i], set));
    assert_true(verdicts[RIGHTS_DENIED][false] && verdicts[RIGHTS_GRANTED][true]);
    assert_true(verdicts[RIGHTS_POSSIBLE][false] && verdicts[RIGHTS_POSSIBLE][true]);
}

static enum rights_verdict to_read(uint32_t mode, struct rights_caller caller, unsigned doubts)
{
    return rights__judge(&(struct fs_attr){.mode = S_IFREG | mode, .uid = OWNER}, caller, R_OK, doubts);
}

static void test_a_doubt_counts_only_where_it_matters(void **state)
{
    const struct rights_caller owner = {.uid = OWNER}, stranger = {.uid = STRANGER};
    const struct rights_caller member = {.uid = STRANGER, .in_group = true};
    assert_int_equal(to_read(0400, owner, ALL_DOUBTS), RIGHTS_GRANTED);
    assert_int_equal(to_read(0044, stranger, RIGHTS_DOUBT_GROUP | RIGHTS_DOUBT_CAPABILITIES), RIGHTS_GRANTED);
    assert_int_equal(to_read(0733, stranger, RIGHTS_DOUBT_GROUP | RIGHTS_DOUBT_ACL), RIGHTS_DENIED);
    assert_int_equal(to_read(0704, member, RIGHTS_DOUBT_ACL), RIGHTS_DENIED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_doubt_counts_only_where_it_matters),
        cmocka_unit_test(test_the_kernel_agrees),
    };
    if (unshare(CLONE_NEWNS) || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) ||
        mount("rights", "/tmp", "tmpfs", 0, NULL) || chdir("/tmp")) {
        perror("cannot mount a private tmpfs");
        return SKIPPED;
    }
    return cmocka_run_group_tests(tests, NULL, NULL);
}
