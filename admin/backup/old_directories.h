/* old_directories.h - the directories that a volume had when a restore began to replace its files.
 *
 * Those that the archives have keep their inodes, so that mounts of them stay valid. A pipe shows only at its end which
 * ones those are. A directory therefore stays, without its files, until then or until a file needs its name. A member
 * *claims* the old directories on its path. */
#ifndef QFS_BACKUP_OLD_DIRECTORIES_H
#define QFS_BACKUP_OLD_DIRECTORIES_H

#include "admin/backup/cmd.h"

/* It starts zeroed. */
struct backup__old_directories {
    struct backup__old_directory *all; /* in the order of a scan, so each subtree is contiguous */
    size_t count;
    struct omap *wanted; /* the paths of the archives' directories, as far as they are known beforehand */
};

typedef void backup__old_fn(void *ctx, struct slice path);

/* Notes a member that is to come. */
void backup__old_want(struct backup__old_directories *old, struct slice path, bool is_directory);
/* Takes the result of backup__remove_files(). */
void backup__old_load(struct backup__old_directories *old, struct slice paths);
/* Removes those that no member wants, so that they do not count toward a limit. All members must have been noted. */
void backup__old_remove_unwanted(struct backup__old_directories *old, backup__old_fn *remove, void *ctx);

void backup__old_claim(struct backup__old_directories *old, struct slice path);
/* Visits, from the top down, those that lead to a member but are none themselves. */
void backup__old_each_implied(const struct backup__old_directories *old, backup__old_fn *visit, void *ctx);
/* Ends the claim on a directory that an increment has emptied. Returns false if that is no old directory. */
bool backup__old_release(struct backup__old_directories *old, struct slice path);
/* Removes the unclaimed directories at and below a path, which may be empty. Each follows those below it. */
void backup__old_remove(struct backup__old_directories *old, struct slice path, backup__old_fn *remove, void *ctx);
void backup__old_free(struct backup__old_directories *old);

#endif
