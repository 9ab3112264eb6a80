/* draft.h - what both kinds of undelete know about unfinished objects.
 *
 * A missing tree is built as a *draft*, which is a private directory with a hidden name beside it. The draft gets the
 * real name when it is whole. No run continues a draft. It discards those that earlier runs have left for that name.
 *
 * Root's draft is *lent* to the owner of the tree if all its directories are hers, so that she can discard it too. She
 * can then move other things into it, so root deletes no more of it than she could.
 *
 * Nothing tells whether such a run is still alive. If it is, it finds its draft renamed, fails, and removes what the
 * other run could not. Two runs can therefore delete the same draft at once, and neither takes that for an error. */
#ifndef QFS_BACKUP_DRAFT_H
#define QFS_BACKUP_DRAFT_H

#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#include "admin/backup/cmd.h"
#include "base/affix.h"
#include "fs/accounts/marks.h"

#define DRAFT_ADVICE                                                                                                   \
    "an unfinished copy is left in " PATH_FORMAT "; repeating the command removes it, and so does `rm -r`"
#define DRAFT_LOST                                                                                                     \
    "another command has just created " PATH_FORMAT " or begun to restore it; when that has ended, repeat this one"
/* A user's draft has this atime, in nanoseconds, from when it loses FS_DRAFT_MODE until it has its name. */
#define DRAFT_ATIME 1

struct backup__draft_name {
    char text[sizeof FS_DRAFT_PREFIX "0123456789abcdef.0123456789abcdef"];
};
#define DRAFT_STEM_BYTES (sizeof FS_DRAFT_PREFIX "0123456789abcdef." - 1) /* All drafts for one name share these. */

static inline struct backup__draft_name backup__draft_name(struct slice name, uint64_t maker)
{
    struct backup__draft_name draft;
    snprintf(draft.text, sizeof draft.text, FS_DRAFT_PREFIX "%016" PRIx64 ".%" PRIx64, hash64(0, name.p, name.n),
             maker);
    return draft;
}

static inline bool backup__is_draft(struct slice name)
{
    return name.n > DRAFT_STEM_BYTES && slice_starts_with(name, slice_str(FS_DRAFT_PREFIX));
}

static inline bool backup__is_users_draft(const struct fs_attr *dir)
{
    return (dir->mode & (S_ISVTX | S_IRWXG | S_IRWXO)) == S_ISVTX || dir->atime == DRAFT_ATIME;
}

/* A rollback creates its directories in place, as the undelete of 0.13.0 did. Returns whether `found` is one of those
 * that has not received its attributes. */
static inline bool backup__looks_unfinished(const struct fs_attr *wanted, const struct fs_attr *found)
{
    return S_ISDIR(found->mode) && found->ino != wanted->ino && found->uid == wanted->uid &&
           found->mode != wanted->mode && (found->mode & (S_ISVTX | S_IRWXG | S_IRWXO)) == S_ISVTX;
}

#endif
