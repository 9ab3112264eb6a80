/* rights.c - see rights.h. tests/unit/mount/test_mount_rights.c compares it with the kernel. */
#include "mount/caller/rights.h"

#include <fcntl.h>
#include <sys/stat.h>

enum { OTHER_SHIFT = 0, GROUP_SHIFT = 3, OWNER_SHIFT = 6 };

static bool class_grants(uint32_t mode, unsigned shift, unsigned wanted) { return (mode >> shift & wanted) == wanted; }

/* With an ACL, the group bits are the most that any of its entries grants, and any entry may deny. */
static enum rights_verdict by_mode(const struct fs_attr *inode, struct rights_caller caller, unsigned wanted,
                                   unsigned doubts)
{
    if (caller.uid == inode->uid)
        return class_grants(inode->mode, OWNER_SHIFT, wanted) ? RIGHTS_GRANTED : RIGHTS_DENIED;
    bool group = class_grants(inode->mode, GROUP_SHIFT, wanted), other = class_grants(inode->mode, OTHER_SHIFT, wanted);
    if (!(doubts & RIGHTS_DOUBT_GROUP) && caller.in_group) other = group;
    if (!(doubts & (RIGHTS_DOUBT_GROUP | RIGHTS_DOUBT_ACL)) && !caller.in_group) group = other;
    if (!group && !other) return RIGHTS_DENIED;
    return group && other && !(doubts & RIGHTS_DOUBT_ACL) ? RIGHTS_GRANTED : RIGHTS_POSSIBLE;
}

/* No capability runs a file that nobody may run. */
static bool capability_grants(uint32_t mode, struct rights_caller caller, unsigned wanted)
{
    if (S_ISDIR(mode)) return caller.dac_override || (caller.read_search && !(wanted & W_OK));
    if (wanted & X_OK && !(mode & (S_IXUSR | S_IXGRP | S_IXOTH))) return false;
    return caller.dac_override || (caller.read_search && wanted == R_OK);
}

enum rights_verdict rights__judge(const struct fs_attr *inode, struct rights_caller caller, unsigned wanted,
                                  unsigned doubts)
{
    check(wanted && !(wanted & ~(unsigned)(R_OK | W_OK | X_OK)));
    enum rights_verdict verdict = by_mode(inode, caller, wanted, doubts);
    bool in_doubt = doubts & RIGHTS_DOUBT_CAPABILITIES;
    caller.dac_override |= in_doubt;
    if (verdict == RIGHTS_GRANTED || !capability_grants(inode->mode, caller, wanted)) return verdict;
    return in_doubt ? RIGHTS_POSSIBLE : RIGHTS_GRANTED;
}

unsigned rights__to_open(int flags)
{
    unsigned wanted = (flags & O_ACCMODE) == O_WRONLY ? 0 : R_OK;
    return (flags & O_ACCMODE) != O_RDONLY || flags & O_TRUNC ? wanted | W_OK : wanted;
}
