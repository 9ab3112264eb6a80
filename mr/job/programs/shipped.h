/* shipped.h - the files and directories that --file gives to every task.
 *
 * The job records their original paths. Each coordinator copies them to `files-E` in the job's directory, where E is
 * its epoch. Workers read only that copy, so they need no access to the originals and all see the same content. */
#ifndef QFS_MR_JOB_SHIPPED_H
#define QFS_MR_JOB_SHIPPED_H

#include "base/codec.h"
#include "mr/job/job.h"

#define MR_SHIPPED_MAX 1000U

/* Checks the files that the settings name and records them. Returns 0, or a negative error and `why`. */
int mr__shipped_make(const struct mr_settings *s, struct shipped *out, struct buf *why);
void mr__shipped_free(struct shipped *files);
void mr__shipped_code(struct codec c, struct shipped *files);

/* Refuses an output inside a shipped directory, which would then be copied into itself. */
int mr__shipped_check_output(const struct job *j, const char *output, struct buf *why);

/* Copies the files into the job's directory. If an original is missing, as on a standby's machine, the latest earlier
 * copy takes its place. Returns 0, or a negative error and `why`. */
int mr__shipped_store(struct job *j, uint32_t epoch, struct buf *why);

/* Returns the name that a file has in a task's directory. */
const char *mr__shipped_name(const struct job *j, uint32_t index);

/* Returns the path of the file's copy, or of the original if there is no copy. The caller frees it. */
char *mr__shipped_path(const struct job *j, uint32_t index);

/* Returns the directory against which to resolve the names in the job's commands. With --file, relative names are those
 * of the shipped files, so it is a directory in which nothing is found. */
static inline const char *mr__shipped_search_root(const struct job *j) { return j->files.count ? "/dev/null" : j->cwd; }

/* Returns the path of the file with this name, or NULL. The caller frees it. */
char *mr__shipped_find(const struct job *j, const char *name);

/* Creates `to` with the content, permissions and modification time of `from`. Its owner may always read and execute it.
 */
int mr__copy_file(const char *from, const char *to, bool durable);

#define MR_TREE_ENTRIES_MAX 10000U

struct mr_tree_entry {
    const char *path;
    const char *suffix; /* what follows the root in `path`: "" or "/a/b" */
    bool is_directory;
    uint32_t mode;
};

/* Returns 0 or a negative errno, which ends the walk. */
typedef int mr_tree_fn(void *arg, const struct mr_tree_entry *entry);

/* Visits `root` and everything below it, in the same order on every machine, and each directory before its entries.
 * Symbolic links are followed, because other machines may lack their targets. On failure, it appends the path and the
 * cause to `why`, unless that is NULL. */
int mr__tree_walk(const char *root, mr_tree_fn *visit, void *arg, struct buf *why);

#endif
