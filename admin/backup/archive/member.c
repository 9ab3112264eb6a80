/* member.c - see member.h. */
#include "admin/backup/archive/member.h"

#include <inttypes.h>
#include <linux/fs.h>
#include <sys/sysmacros.h>

#include "base/format.h"
#include "kv/exclusive.h"
#include "kv/proto/unscheduled.h"

/* libarchive reads at most 1 MiB of extended header. Escaping can triple a name. */
enum { HEADER_XATTR_BYTES = 512 * 1024, ESCAPE_BYTES = 3, RECORD_OVERHEAD = 32 };

static const struct {
    uint8_t ours;
    unsigned long kernel;
} FLAGS[] = {{FS_FLAG_IMMUTABLE, FS_IMMUTABLE_FL},
             {FS_FLAG_APPEND, FS_APPEND_FL},
             {FS_FLAG_NODUMP, FS_NODUMP_FL},
             {FS_FLAG_NOATIME, FS_NOATIME_FL}};

void backup__member_free(struct backup__member *member)
{
    buf_free(&member->path);
    buf_free(&member->link);
    buf_free(&member->xattrs);
    buf_free(&member->ranges);
}

void backup__member_add_xattr(struct backup__member *member, struct slice name, struct slice value)
{
    put_slice32(&member->xattrs, name);
    put_slice32(&member->xattrs, value);
}

void backup__member_remove_xattrs(struct backup__member *member, bool (*matches)(struct slice name))
{
    SCOPED_BUF all = member->xattrs;
    member->xattrs = (struct buf){0};
    for (struct reader in = reader_of(buf_slice(&all)); reader_left(&in);) {
        struct slice name = get_slice32(&in), value = get_slice32(&in);
        if (!matches(name)) backup__member_add_xattr(member, name, value);
    }
}

bool backup__member_get_xattr(const struct backup__member *member, const char *name, struct slice *value)
{
    for (struct reader in = reader_of(buf_slice(&member->xattrs)); reader_left(&in);) {
        bool found = slice_eq(get_slice32(&in), slice_str(name));
        *value = get_slice32(&in);
        if (found) return true;
    }
    return false;
}

bool backup__member_has_xattr(const struct backup__member *member, const char *name)
{
    return backup__member_get_xattr(member, name, &(struct slice){0});
}

bool backup__xattr_has_prefix(struct slice name, const char *prefix)
{
    return name.n > strlen(prefix) && memcmp(name.p, prefix, strlen(prefix)) == 0;
}

bool backup__xattr_is_label(struct slice name)
{
    return slice_eq(name, slice_str(FS_CLAIM_XATTR)) || slice_eq(name, slice_str(FS_RESTORED_XATTR)) ||
           slice_eq(name, slice_str(FS_CLONE_XATTR));
}

bool backup__member_is_mark(const struct backup__member *member, struct slice name)
{
    static const char *const marks[] = {KV_SNAPSHOT_IMPLICIT, KV_SNAPSHOT_VOLUME_XATTR, KV_SNAPSHOT_EXCLUDED_XATTR,
                                        UNFINISHED_XATTR, COMPRESSION_XATTR};
    for (size_t i = 0; S_ISDIR(member->attr.mode) && i < sizeof marks / sizeof *marks; i++)
        if (slice_eq(name, slice_str(marks[i]))) return true;
    if (slice_eq(name, slice_str(KV_EXCLUSIVE_XATTR)) || slice_eq(name, slice_str(KV_OPTIONS_XATTR)))
        return backup__member_is_volume(member);
    return S_ISDIR(member->attr.mode) &&
           (backup__xattr_has_prefix(name, UNDO_XATTR_PREFIX) || backup__xattr_has_prefix(name, QUOTA_XATTR_PREFIX));
}

bool backup__member_is_excluded(const struct backup__member *member)
{
    return backup__member_is_volume(member) && backup__member_has_xattr(member, KV_SNAPSHOT_EXCLUDED_XATTR);
}

bool backup__member_is_unscheduled(const struct backup__member *member)
{
    struct slice reason;
    return backup__member_is_volume(member) && backup__member_get_xattr(member, KV_SNAPSHOT_EXCLUDED_XATTR, &reason) &&
           slice_eq(reason, slice_str(KV_EXCLUDED_BY_SCHEDULE));
}

bool backup__member_lacks_exclusive_files(const struct backup__member *member)
{
    return backup__member_is_volume(member) && backup__member_has_xattr(member, EMPTIED_XATTR) &&
           backup__member_has_xattr(member, KV_EXCLUSIVE_XATTR);
}

bool backup__member_is_unfinished(const struct backup__member *member)
{
    struct fs_volume volume = {0};
    struct slice text;
    uint64_t options = 0;
    if (!backup__member_is_volume(member))
        return !member->path.n && backup__member_has_xattr(member, IN_UNFINISHED_XATTR);
    if (backup__member_get_xattr(member, KV_OPTIONS_XATTR, &text)) backup__decimal(text, &options);
    fs_volume_take_options(&volume, options & FS_VOLUME_OPTIONS_0_13);
    return volume.unfinished || backup__member_has_xattr(member, UNFINISHED_XATTR);
}

void backup__put_identity(struct buf *out, const struct fs_attr *dir)
{
    buf_printf(out, "%" PRIu64 " %" PRId64 " ", fs_untagged(dir->ino), dir->btime);
}

bool backup__member_is_volume(const struct backup__member *member)
{
    return S_ISDIR(member->attr.mode) && backup__member_has_xattr(member, KV_SNAPSHOT_VOLUME_XATTR);
}

/* ---- to libarchive ---- */

static void put_xattrs(struct reader *xattrs, struct archive_entry *entry)
{
    SCOPED_BUF name = {0};
    for (size_t bytes = 0; reader_left(xattrs) && bytes < HEADER_XATTR_BYTES;) {
        buf_clear(&name);
        put_bytes(&name, get_slice32(xattrs));
        struct slice value = get_slice32(xattrs);
        libarchive.entry_xattr_add_entry(entry, backup__text(&name), value.p, value.n);
        backup__acl_to_entry(buf_slice(&name), value, entry);
        bytes += RECORD_OVERHEAD + ESCAPE_BYTES * name.n + value.n;
    }
}

void backup__member_to_entry(struct backup__member *member, struct reader *xattrs, struct archive_entry *entry)
{
    const struct fs_attr *attr = &member->attr;
    const int64_t second = NS_PER_S;
    unsigned long flags = 0;
    libarchive.entry_copy_pathname(entry, member->path.n ? backup__text(&member->path) : ".");
    libarchive.entry_set_mode(entry, attr->mode);
    libarchive.entry_set_uid(entry, attr->uid);
    libarchive.entry_set_gid(entry, attr->gid);
    libarchive.entry_set_rdev(entry, attr->rdev);
    libarchive.entry_set_atime(entry, attr->atime / second, attr->atime % second);
    libarchive.entry_set_mtime(entry, attr->mtime / second, attr->mtime % second);
    libarchive.entry_set_size(entry, S_ISREG(attr->mode) && !member->hard_link ? (int64_t)attr->size : 0);
    if (member->hard_link)
        libarchive.entry_copy_hardlink(entry, backup__text(&member->link));
    else if (S_ISLNK(attr->mode))
        libarchive.entry_copy_symlink(entry, backup__text(&member->link));
    for (size_t i = 0; i < sizeof FLAGS / sizeof *FLAGS; i++)
        if (attr->flags & FLAGS[i].ours) flags |= FLAGS[i].kernel;
    libarchive.entry_set_fflags(entry, flags, 0);
    put_xattrs(xattrs, entry);
}

/* ---- from libarchive ---- */

static void get_xattrs(struct backup__member *member, struct archive_entry *entry, const struct backup__pax *pax)
{
    buf_clear(&member->xattrs);
    put_bytes(&member->xattrs, buf_slice(&pax->xattrs));
    for (int left = libarchive.entry_xattr_reset(entry); left > 0; left--) {
        const char *name;
        const void *value;
        size_t size;
        libarchive.entry_xattr_next(entry, &name, &value, &size);
        backup__member_add_xattr(member, slice_str(name), slice_of(value, size));
    }
}

/* Clamps a time to the range of the filesystem. */
static int64_t nanoseconds(time_t seconds, long fraction)
{
    __int128 exact = (__int128)seconds * NS_PER_S + fraction;
    if (exact > INT64_MAX) return INT64_MAX;
    return exact < INT64_MIN ? INT64_MIN : (int64_t)exact;
}

static struct fs_attr get_attr(struct archive_entry *entry, bool own)
{
    unsigned long set, cleared;
    struct fs_attr attr = {.mode = libarchive.entry_mode(entry),
                           .uid = (uint32_t)libarchive.entry_uid(entry),
                           .gid = (uint32_t)libarchive.entry_gid(entry),
                           .rdev = libarchive.entry_rdev(entry),
                           .size = (uint64_t)libarchive.entry_size(entry),
                           .atime = nanoseconds(libarchive.entry_atime(entry), libarchive.entry_atime_nsec(entry)),
                           .mtime = nanoseconds(libarchive.entry_mtime(entry), libarchive.entry_mtime_nsec(entry))};
    /* A backup omits the access time only if it is zero. */
    if (!own && !libarchive.entry_atime_is_set(entry)) attr.atime = attr.mtime;
    if (S_ISLNK(attr.mode)) attr.mode |= ACCESSPERMS;
    libarchive.entry_fflags(entry, &set, &cleared);
    for (size_t i = 0; i < sizeof FLAGS / sizeof *FLAGS; i++)
        if (set & FLAGS[i].kernel) attr.flags |= FLAGS[i].ours;
    return attr;
}

static bool stays_inside(const char *path, struct buf *out) { return path[0] != '/' && kv_path_normalize(path, out); }

const char *backup__member_from_entry(struct backup__member *member, struct archive_entry *entry,
                                      struct backup__pax *pax, bool own)
{
    const char *path = libarchive.entry_pathname(entry), *hard = libarchive.entry_hardlink(entry);
    const char *target = libarchive.entry_symlink(entry);
    member->attr = get_attr(entry, own);
    if (pax->size) member->attr.size = pax->size;
    member->attr.rdev = makedev(pax->major ? (unsigned)pax->major : major(member->attr.rdev),
                                pax->minor ? (unsigned)pax->minor : minor(member->attr.rdev));
    member->hard_link = hard != NULL;
    buf_clear(&member->link);
    if (target) put_bytes(&member->link, slice_str(target));
    if (!path) return "its name cannot be read";
    if (!stays_inside(path, &member->path)) return "its path leaves the target directory";
    if (hard && !stays_inside(hard, &member->link)) return "it is a hard link that leaves the target directory";
    if (hard && member->attr.size) return "it is a hard link with data of its own";
    if (member->path.n == 0 && (hard || !S_ISDIR(member->attr.mode))) return "it would replace the target directory";
    if (member->attr.uid != libarchive.entry_uid(entry) || member->attr.gid != libarchive.entry_gid(entry))
        return "its owner or group does not fit in 32 bits";
    get_xattrs(member, entry, pax);
    return backup__acl_from_entry(member, entry, pax);
}
