/* narrowed.c - see narrowed.h. */
#include "fs/snapshots/narrowed.h"

#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <sys/stat.h>

enum {
    HEADER_BYTES = sizeof(struct posix_acl_xattr_header),
    ENTRY_BYTES = sizeof(struct posix_acl_xattr_entry),
    PERMISSIONS_AT = offsetof(struct posix_acl_xattr_entry, e_perm),
    ID_AT = offsetof(struct posix_acl_xattr_entry, e_id),
    GROUP_SHIFT = 3,
    NO_CLASS = S_IRWXO + 1,
};

struct fs_rights fs_rights_of(const struct fs_attr *inode, struct slice acl)
{
    struct fs_rights rights = {.mode = inode->mode, .uid = inode->uid, .gid = inode->gid};
    if (acl.n > sizeof rights.acl || acl.n % ENTRY_BYTES != HEADER_BYTES) return rights;
    rights.acl_bytes = (uint32_t)acl.n;
    memcpy(rights.acl, acl.p, acl.n);
    return rights;
}

void fs_rights_encode(const struct fs_rights *rights, struct buf *out)
{
    put_u32(out, rights->mode);
    put_u32(out, rights->uid);
    put_u32(out, rights->gid);
    buf_append(out, rights->acl, rights->acl_bytes);
}

bool fs_rights_decode(struct slice bytes, struct fs_rights *out)
{
    struct reader in = reader_of(bytes);
    struct fs_attr inode = {.mode = get_u32(&in)};
    inode.uid = get_u32(&in);
    inode.gid = get_u32(&in);
    const struct slice acl = get_bytes(&in, reader_left(&in));
    *out = fs_rights_of(&inode, acl);
    return !in.bad && out->acl_bytes == acl.n;
}

/* ---- classes of users ---- */

/* An entry of the ACL, or what the mode has in its place. The owning group has the tag ACL_GROUP. */
struct class
{
    unsigned tag, rights; /* The mask has been applied. */
    uint32_t id;
    size_t at; /* in the ACL */
};

/* Steps through all but the owner. *c starts zeroed. */
static bool next_class(const struct fs_rights *r, struct class *c)
{
    const unsigned mask = r->mode >> GROUP_SHIFT & S_IRWXO, others = r->mode & S_IRWXO;
    if (c->tag == ACL_OTHER) return false;
    for (size_t at = c->at ? c->at + ENTRY_BYTES : HEADER_BYTES; at < r->acl_bytes; at += ENTRY_BYTES) {
        const unsigned tag = load_u16(r->acl + at);
        if (tag != ACL_USER && tag != ACL_GROUP_OBJ && tag != ACL_GROUP) continue;
        *c = (struct class){tag == ACL_USER ? ACL_USER : ACL_GROUP, load_u16(r->acl + at + PERMISSIONS_AT) & mask,
                            tag == ACL_GROUP_OBJ ? r->gid : load_u32(r->acl + at + ID_AT), at};
        return true;
    }
    *c = c->tag ? (struct class){.tag = ACL_OTHER, .rights = others} : (struct class){ACL_GROUP, mask, r->gid, 0};
    return true;
}

/* Returns the rights of the same class in `r`, or NO_CLASS. An ACL can name the owning group a second time. */
static unsigned rights_in(const struct fs_rights *r, const struct class *like)
{
    unsigned rights = NO_CLASS;
    for (struct class c = {0}; next_class(r, &c);)
        if (c.tag == like->tag && c.id == like->id && (rights == NO_CLASS || c.tag == ACL_GROUP))
            rights = (rights & S_IRWXO) | c.rights;
    return rights;
}

/* What a limit grants to all users of a class that it does not have. */
struct floors {
    unsigned groups;                  /* It grants this to every group, and to others. */
    unsigned only_users, only_groups; /* to all users and all groups that the limited rights do not name */
};

static struct floors floors_of(const struct fs_rights *by, const struct fs_rights *limited)
{
    struct floors floors = {S_IRWXO, S_IRWXO, S_IRWXO};
    for (struct class c = {0}; next_class(by, &c);) {
        if (c.tag != ACL_USER) floors.groups &= c.rights;
        if (rights_in(limited, &c) != NO_CLASS) continue;
        if (c.tag == ACL_GROUP) floors.only_groups &= c.rights;
        if (c.tag == ACL_USER && c.id != limited->uid) floors.only_users &= c.rights;
    }
    return floors;
}

/* Returns what `by` grants to everybody for whom this class decides. */
static unsigned least_for(const struct class *c, const struct fs_rights *by, struct floors floors)
{
    const unsigned same = rights_in(by, c), least = same == NO_CLASS ? floors.groups : same;
    if (c->tag == ACL_USER) return c->id == by->uid ? S_IRWXO : least;
    return least & floors.only_users & (c->tag == ACL_OTHER ? floors.only_groups : S_IRWXO);
}

/* ---- narrowing ---- */

static void copy_mode_to_acl(struct fs_rights *r)
{
    for (size_t at = HEADER_BYTES; at < r->acl_bytes; at += ENTRY_BYTES) {
        const unsigned tag = load_u16(r->acl + at);
        if (tag == ACL_USER_OBJ) r->acl[at + PERMISSIONS_AT] = r->mode >> 2 * GROUP_SHIFT & S_IRWXO;
        if (tag == ACL_MASK) r->acl[at + PERMISSIONS_AT] = r->mode >> GROUP_SHIFT & S_IRWXO;
        if (tag == ACL_OTHER) r->acl[at + PERMISSIONS_AT] = r->mode & S_IRWXO;
    }
}

static bool limit(struct fs_rights *r, const struct fs_rights *by, bool is_directory)
{
    const struct floors floors = floors_of(by, r);
    uint32_t bits = 0;
    bool has_changed = false;
    for (struct class c = {0}; next_class(r, &c);) {
        const unsigned least = least_for(&c, by, floors);
        const unsigned left = c.rights & (!is_directory ? least : least & S_IXOTH ? S_IRWXO : 0);
        bits |= c.tag == ACL_OTHER ? left : left << GROUP_SHIFT;
        if (left != c.rights && c.at) r->acl[c.at + PERMISSIONS_AT] = (uint8_t)left;
        has_changed |= left != c.rights;
    }
    if (!has_changed) return false;
    check(!(bits & ~r->mode));
    r->mode = (r->mode & ~(uint32_t)(S_IRWXG | S_IRWXO)) | bits;
    copy_mode_to_acl(r);
    return true;
}

bool fs_rights_limit(struct fs_rights *rights, const struct fs_rights *by) { return limit(rights, by, false); }
bool fs_rights_confine(struct fs_rights *rights, const struct fs_rights *dir) { return limit(rights, dir, true); }

void fs_rights_succeed(struct fs_rights *rights, const struct fs_rights *last)
{
    const struct fs_rights earlier = *rights;
    const bool is_directory = S_ISDIR(earlier.mode);
    const uint32_t needed = S_IRUSR | (is_directory ? S_IXUSR : 0);
    uint32_t own = earlier.mode & ~(uint32_t)(S_IRWXG | S_IRWXO);
    if ((last->mode & needed) == needed) own &= last->mode | ~(uint32_t)S_IRWXU;
    own = is_directory ? own | (last->mode & S_ISVTX) : own & (last->mode | ~(uint32_t)(S_ISUID | S_ISGID));
    if (fs_rights_limit(rights, last) || last->uid != earlier.uid) {
        *rights = *last;
        fs_rights_limit(rights, &earlier);
    }
    rights->mode = own | (rights->mode & (S_IRWXG | S_IRWXO));
    copy_mode_to_acl(rights);
}
