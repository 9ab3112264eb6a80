/* cmd.h - waiting, requests and paths, for the files of backup/. */
#ifndef QFS_BACKUP_CMD_H
#define QFS_BACKUP_CMD_H

#include "admin/backup/backup.h"
#include "base/scoped.h"
#include "kv/client/request.h"
#include "kv/path.h"

/* Formats a path in a message. The limit leaves room for the cause. */
#define PATH_FORMAT "'%.400s'"

/* Passes a message to cmd->warn, with its control characters replaced. */
__attribute__((format(printf, 2, 3))) void backup__warn(struct backup_cmd *cmd, const char *format, ...);

/* Names and counts a volume that a backup lacks because of the schedule. */
void backup__warn_of_omitted(struct backup_cmd *cmd, struct buf *path);

/* The same for a volume that was unfinished. */
void backup__warn_of_unfinished(struct backup_cmd *cmd, struct buf *path);

/* Returns whether the command reads the directories of stopped nodes whose state is below this level. */
bool backup__predates(const struct backup_cmd *cmd, enum format_level level);
/* Adds a file of the snapshot to cmd->copy.copied, which maps its u64 number to `within`. That is its path, or the path
 * of a directory above it that is copied as a whole, relative to the top. */
void backup__note_copied(struct backup_cmd *cmd, const struct fs_attr *attr, struct slice within);

/* It sends nothing once the command has failed, and cancels a request if the command fails first. */
struct kv_waiter backup__waiter(struct backup_cmd *cmd);
/* These run one operation and return its status, or cmd->err if the command has failed before. `reply` may be NULL. The
 * reply's data replaces the contents of `data`. */
int backup__ask(struct backup_cmd *cmd, const struct kv_op *op, struct kv_reply *reply, struct buf *data);
int backup__call(struct backup_cmd *cmd, const struct kv_op *op, struct kv_reply *reply);
int backup__get_xattr(struct backup_cmd *cmd, uint64_t ino, const char *name, struct buf *value);
/* Reads the space and the limits that apply in a directory. */
int backup__statfs(struct backup_cmd *cmd, uint64_t dir, struct kv_statfs *out);
/* Appends the kv_kept_list() of a normalized path. Returns cmd->err. */
int backup__list_kept_pages(struct backup_cmd *cmd, struct slice path, struct buf *out);
/* Runs the loop until a callback stops it, for at most `ns`. */
void backup__run_for(struct backup_cmd *cmd, uint64_t ns);

/* Returns the contents as a string. The terminator does not count towards text->n. */
const char *backup__text(struct buf *text);
/* Returns the path of `below` in `dir`. Either may be empty. The caller frees the result. */
struct buf backup__joined(struct slice dir, struct slice below);
/* Appends that path with a leading slash. */
void backup__put_absolute(struct buf *out, struct slice dir, struct slice below);
/* The key of a path in a map, whose keys are too short for the path itself. */
struct backup__path_key {
    uint64_t hashes[2];
};
struct backup__path_key backup__key_of(struct slice path);
/* These work on a map with such keys. */
void backup__paths_put(struct omap *map, struct slice path, struct slice value);
bool backup__paths_get(const struct omap *map, struct slice path, struct slice *value);
void backup__paths_remove(struct omap *map, struct slice path);
static inline void backup__paths_add(struct omap *set, struct slice path)
{
    backup__paths_put(set, path, slice_str(""));
}
static inline bool backup__paths_have(const struct omap *set, struct slice path)
{
    return backup__paths_get(set, path, &(struct slice){0});
}
/* See kv_path_walk(). */
int backup__walk(struct backup_cmd *cmd, struct slice path, enum kv_path_mode mode, struct fs_attr *at);
/* Normalizes the directory that the user named. Returns cmd->err. */
int backup__path_argument(struct backup_cmd *cmd, const char *dir, struct buf *out);

#endif
