/* update_files.h - changes single files of an output, so that readers see each one whole. No function follows a
 * symbolic link below the output. Those that return an int return 0 or a negative errno. */
#ifndef QFS_MR_EACH_UPDATE_FILES_H
#define QFS_MR_EACH_UPDATE_FILES_H

#include "mr/plan/state/jobdir.h"
#include "mr/each/manifest.h"

/* Returns true if both are equal files or equal links. */
bool mr__have_same_bytes(const char *first, const char *second);

struct mr_editor;
/* Files can be removed before the job has a directory. It then has no `path`, and `journal` is any file of the output.
 */
struct mr_editor *mr__editor_new(const struct jobdir *job);
void mr__editor_free(struct mr_editor *e);

/* Like lstat(2), but a parent that is not a directory gives -ENOENT. */
int mr__editor_look(struct mr_editor *e, const char *name, struct stat *st);

/* Returns true if the output and the directory `attempt` have equal files or links under this name. */
bool mr__editor_has_same(struct mr_editor *e, const char *attempt, const char *name);

/* Links the result from the directory `attempt` into the output. Some errors are explained in `why`. */
int mr__editor_install(struct mr_editor *e, const char *attempt, const struct mr_made *made, struct buf *why);

/* A directory that is not empty stays. */
int mr__editor_remove(struct mr_editor *e, const struct mr_made *made);

/* Gives a file of the job these contents, unless it has them already. */
int mr__editor_write(struct mr_editor *e, const char *name, struct slice text, struct buf *why);

/* Makes all changes durable. */
int mr__editor_sync(struct mr_editor *e);

#endif
