/* copier.h - copies objects from a snapshot into the current tree, sharing their data. The caller decides which.
 *
 * A copy can stop at any point. A regular file is whole or absent (pipeline.h), and undelete builds every other missing
 * object as a draft (draft.h). A clone is a draft as a whole, so its next attempt completes whatever it finds.
 *
 * The top directory has UNFINISHED_XATTR, which names the snapshot, until everything below it is complete. So has a
 * draft, and each directory that a rollback creates below its top, which it does in place. An append-only directory
 * gets its entries in place too. */
#ifndef QFS_BACKUP_COPIER_H
#define QFS_BACKUP_COPIER_H

#include "admin/backup/pipeline.h"
#include "admin/backup/scan.h"
#include "admin/backup/undelete/copied_volumes.h"
#include "admin/backup/undelete/draft.h"
#include "admin/backup/undelete/survivors.h"
#include "admin/backup/volume_fit.h"

struct backup__draft {
    uint64_t parent;
    struct backup__draft_name name;
    char *path;                   /* that it is to get */
    struct backup__member member; /* A directory gets these attributes last. */
    struct backup__inode *inode;  /* a reference to it */
    bool loses_mark, is_lent;
    struct backup__draft *next;
};

struct backup__directory {
    struct backup__inode *inode;
    size_t path_length;
    int64_t mtime; /* in the snapshot */
    bool implicit;
    bool is_new;                  /* It has no entries but those that this copier adds. */
    bool is_append_only;          /* It allows no rename, so it gets no drafts. */
    bool is_hidden;               /* It is a draft or a clone, or is in one. */
    struct backup__draft *draft;  /* if it is one */
    bool sets_mtime;              /* when it is closed */
    bool is_merged;               /* It has a level in copier.merge. */
    bool may_have_user_mark;      /* from a run in a mount that this one completes */
    bool awaits_mark;             /* It is the top, and is marked before the first change. */
    bool marked;                  /* with UNFINISHED_XATTR */
    struct backup__begun *volume; /* if this copy has begun it as one */
    bool knows_side;
    uint64_t side; /* see struct backup__link_key */
};

/* The work that a copier puts off, so that it need not wait for each reply. */
struct backup__pending {
    struct omap *copying;         /* as copier.copies, but to the struct copying of one that may be unfinished */
    struct buf attempts;          /* the links whose replies have not been examined */
    struct backup__draft *drafts; /* those that await their names */
    size_t draft_count;
    uint64_t run; /* a random suffix for them */
    bool has_named_draft;
    uint64_t narrowed; /* the entries to mention at the end */
};

struct backup__copier {
    struct backup_cmd *cmd;
    struct backup__pipeline pipeline;
    struct buf from, to;
    struct omap *copies; /* from a struct backup__link_key to the number of its copy */
    bool resuming;       /* An earlier copy into the top directory has not finished. */
    bool replaces;       /* Directories get their attributes. */
    bool clones;         /* The top is a volume that the caller has made for this copy, and will finish. */
    struct backup__merge merge;
    struct buf shown;         /* the path in the current tree of the object being copied */
    struct backup__tree tree; /* The caller may restrict it to changes. */
    /* The remaining fields are private. */
    struct backup__survivors survivors;
    struct backup__pending *pending;
    struct buf stack;   /* struct backup__directory, from the root down to the current one */
    struct buf skipped; /* a directory of the snapshot whose entries are not wanted */
    size_t top;         /* the size of the stack when the top directory is the current one; 0: it is not open */
};

/* Takes the paths. Returns cmd->err; the caller closes the copier in any case. */
int backup__copier_open(struct backup__copier *c, struct backup_cmd *cmd, const char *from, const char *to);
/* Calls `visit` for each object of the snapshot, with its directory as the current one. The function must copy the
 * object, enter it or skip it. Missing directories above the top are recreated only if `to` is the original path. */
typedef void backup__copier_fn(struct backup__copier *c, struct backup__member *member, struct slice name);
void backup__copier_run(struct backup__copier *c, backup__copier_fn *visit);
/* Waits for all changes. Returns cmd->err. */
int backup__copier_close(struct backup__copier *c);

struct backup__directory *backup__copier_current(struct backup__copier *c);
/* Returns the key of an inode of the snapshot that is to have a name in the current directory. */
struct backup__link_key backup__copier_link_key(struct backup__copier *c, uint64_t ino);
/* Finds a name in the current directory. Only -ENOENT does not make the command fail. The root has the empty name. */
int backup__copier_look_up(struct backup__copier *c, struct slice name, struct fs_attr *out);
/* Creates the object if merge.h admits it, and enters it if it is a directory.
 * `replaces` is the regular file of that name, or NULL. */
void backup__copier_copy(struct backup__copier *c, const struct backup__member *member,
                         const struct backup__saved *replaces);
/* Enters a directory that exists, and completes it if an earlier copy has not. */
void backup__copier_enter(struct backup__copier *c, const struct backup__member *member, const struct fs_attr *dir);
void backup__copier_skip(struct backup__copier *c, const struct backup__member *member);
/* Names a volume whose files the snapshot lacks. `found` is the directory that is there now, or NULL. If that leaves
 * the volume empty for the schedule's sake, it counts in cmd->omitted. */
void backup__copier_warn_of_omitted(struct backup__copier *c, const struct backup__member *member,
                                    const struct fs_attr *found);
/* Must precede each change that the caller makes itself. */
void backup__copier_begin_change(struct backup__copier *c);

/* ---- copier_drafts.c ---- */

/* Discards what earlier runs have left for c->shown in its directory. */
void backup__drafts_discard_earlier(struct backup__copier *c, uint64_t parent);
/* Does that, and returns the draft that the caller is to create for c->shown. */
struct backup__draft *backup__drafts_add(struct backup__copier *c, uint64_t parent, struct slice name);
/* Returns whether the directory c->shown of the snapshot and all those in it belong to one user, and are no volumes. */
bool backup__drafts_may_lend(struct backup__copier *c, const struct backup__member *top);
/* Gives all drafts their names, or discards them if the command has failed. All their changes must have been submitted.
 */
void backup__drafts_publish(struct backup__copier *c);

/* ---- undelete.c ---- */

/* As backup_undelete(), with copier.clones. The top gets no protecting flags. */
int backup__fill_clone(struct backup_cmd *cmd, const struct backup_clone *clone, const char *to);

/* ---- copier_guards.c ---- */

/* Replaces the access ACL, or removes it if `acl` is empty. */
void backup__member_set_acl(struct backup__member *member, struct slice acl);
struct backup__guard backup__member_guard(const struct backup__member *member);
/* The inode's number has the tag of its snapshot, if it is in one. */
struct backup__guard backup__read_guard(struct backup_cmd *cmd, const struct fs_attr *attr);
/* Gives the member its narrowed permissions, if it has any (KV_SCAN_NARROWED). `found` is the object at its path, or
 * NULL. A finished directory keeps its own, and is compared with the snapshot's. */
void backup__copier_narrow(struct backup__copier *c, struct backup__member *member, const struct fs_attr *found);
/* Enters the directories above the top in c->merge. It changes nothing in the cluster. */
void backup__copier_enter_parents(struct backup__copier *c);

/* ---- copier_links.c ---- */

/* Returns whether `found` has the member's contents and permissions, so that it can take the member's other names. */
bool backup__survives_as(struct backup_cmd *cmd, const struct backup__member *member, const struct fs_attr *found);
/* Returns the number of the file that the member can be linked to instead of being copied, or 0. */
uint64_t backup__copier_survivor(struct backup__copier *c, const struct backup__member *member);

#endif
