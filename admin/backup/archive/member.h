/* member.h - the metadata of an archive member, and its translation to and from libarchive. */
#ifndef QFS_BACKUP_MEMBER_H
#define QFS_BACKUP_MEMBER_H

#include <sys/stat.h>

#include "admin/backup/cmd.h"
#include "fs/accounts/marks.h"
#include "admin/backup/archive/libarchive.h"
#include "admin/backup/archive/pax.h"

/* A directory has this attribute while undelete works on it. See copier.h. */
#define UNFINISHED_XATTR FS_TRUSTED_MARK
/* See undo_point.c. */
#define UNDO_XATTR_PREFIX "trusted.quorumfs.undo."
/* See quotas.h. The name continues with the id of an account, or with 0 for the member's volume. */
#define QUOTA_XATTR_PREFIX "trusted.quorumfs.quota."
/* These mark a volume that has no scheduled snapshots, and one whose files the archive lacks for that reason. Earlier
 * releases ignore them because of their prefix. */
#define UNSCHEDULED_XATTR QUOTA_XATTR_PREFIX "unscheduled"
#define OMITTED_XATTR     QUOTA_XATTR_PREFIX "omitted"
/* The value of the latter is this if the base of an increment cannot have had the volume, and otherwise "1". */
#define OMITTED_NEW "new"
/* This marks a volume with --no-snapshots whose files the archive lacks, because it is from a snapshot. */
#define EMPTIED_XATTR QUOTA_XATTR_PREFIX "emptied"
/* A volume's own schedule: the period of --every, and how many snapshots it keeps of each kind. */
#define SCHEDULE_XATTR QUOTA_XATTR_PREFIX "schedule"
/* The top directory has the time of the archive's tree, in seconds since 1970. */
#define TIME_XATTR QUOTA_XATTR_PREFIX "time"
/* It also has its inode number, its birth time and its path in the cluster, separated by spaces. */
#define ORIGIN_XATTR QUOTA_XATTR_PREFIX "origin"
/* It has this one if it lies inside a volume that was unfinished. */
#define IN_UNFINISHED_XATTR QUOTA_XATTR_PREFIX "unfinished"
/* See compression.h. */
#define COMPRESSION_XATTR "trusted.quorumfs.compression"

/* Why a restricted scan has an object (scan.h). The last two are directories that are the same in both trees. */
enum backup__role { PICK_CHANGE, PICK_PARENT, PICK_ANCESTOR };

struct backup__member {
    struct buf path; /* normalized; empty for the top directory */
    struct buf link; /* the target of a symlink, or the earlier member that a hard link refers to */
    bool hard_link;
    struct fs_attr attr;
    struct buf xattrs;      /* slice32 name and slice32 value of each, including ACLs */
    size_t picked;          /* in a scan: the length of the path of the pick that it lies at or below */
    enum backup__role role; /* in a scan: that of its pick */
    struct buf ranges;      /* for writing: the struct kv_file_range of its data, ascending and not adjacent */
};

void backup__member_free(struct backup__member *member);
void backup__member_add_xattr(struct backup__member *member, struct slice name, struct slice value);
/* tar or an older release restores settings as real attributes, which must not pass for current ones. */
void backup__member_remove_xattrs(struct backup__member *member, bool (*matches)(struct slice name));
bool backup__member_has_xattr(const struct backup__member *member, const char *name);
bool backup__member_get_xattr(const struct backup__member *member, const char *name, struct slice *value);
bool backup__member_is_volume(const struct backup__member *member);
/* Returns whether the member is the root of a volume whose contents snapshots leave out. */
bool backup__member_is_excluded(const struct backup__member *member);
/* Returns whether it is excluded only because its snapshot is a scheduled one. */
bool backup__member_is_unscheduled(const struct backup__member *member);
/* Returns whether it is an exclusive volume with EMPTIED_XATTR. A shared one is a cache, which may come back empty. */
bool backup__member_lacks_exclusive_files(const struct backup__member *member);
/* Returns whether it is the root of an unfinished volume, or the top of an archive that was made inside one. */
bool backup__member_is_unfinished(const struct backup__member *member);
/* Appends the start of ORIGIN_XATTR for this directory, up to the path. */
void backup__put_identity(struct buf *out, const struct fs_attr *dir);
/* Returns whether an attribute of this name describes the member to quorumfs itself. Such attributes are not copied. */
bool backup__member_is_mark(const struct backup__member *member, struct slice name);
bool backup__xattr_has_prefix(struct slice name, const char *prefix);
/* A label says whose a volume is, and not what it contains. No restore or rollback changes one that the volume had. */
bool backup__xattr_is_label(struct slice name);
/* Fills a cleared entry, except for holes. It takes as many attributes from `xattrs` as fit into one header. */
void backup__member_to_entry(struct backup__member *member, struct reader *xattrs, struct archive_entry *entry);
/* Replaces the member. Returns NULL, or the reason why the entry cannot be restored. `own` is true in a backup. */
const char *backup__member_from_entry(struct backup__member *member, struct archive_entry *entry,
                                      struct backup__pax *pax, bool own);

/* acl.c */
/* If the attribute is an ACL, adds the text form that `tar --acls` uses. */
void backup__acl_to_entry(struct slice name, struct slice value, struct archive_entry *entry);
/* Adds the ACLs that the entry has only as text. Returns NULL or the reason for a failure. */
const char *backup__acl_from_entry(struct backup__member *member, struct archive_entry *entry, struct backup__pax *pax);

#endif
