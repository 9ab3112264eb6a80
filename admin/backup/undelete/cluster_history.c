/* cluster_history.c - the history of a path, read with an identity. See choice.h. */
#include "admin/backup/changes.h"
#include "admin/backup/undelete/choice.h"

#define COMPARED_MAX 1000000u

static struct backup_cluster_history *cluster_of(struct backup_history *h)
{
    return container_of(h, struct backup_cluster_history, history);
}

const struct fs_snapshot *backup_snapshot_of(const struct backup_cluster_history *h, size_t age)
{
    check(age < h->history.count);
    return &h->snapshots[h->history.count - 1 - age];
}

static bool find_version(struct backup_history *history, size_t age, struct backup_version *out)
{
    const struct backup_cluster_history *h = cluster_of(history);
    const struct fs_snapshot *s = backup_snapshot_of(h, age);
    out->snapshot = s->name;
    out->taken_s = s->time / (int64_t)NS_PER_S;
    return !h->cmd->err && backup_find(h->cmd, s, h->path, &out->attr, NULL) == 0;
}

/* Returns the age of the snapshot that a run in a mount has named in its mark, or the number of snapshots if that is
 * gone. Returns SIZE_MAX if the directory has no such mark. */
static size_t read_mark_of_user(const struct backup_cluster_history *h, uint64_t tag, const struct fs_attr *dir)
{
    SCOPED_BUF name = {0};
    size_t age = 0;
    if (!S_ISDIR(dir->mode) || !dir->has_xattr || backup__get_xattr(h->cmd, dir->ino | tag, FS_USER_MARK, &name) < 0)
        return SIZE_MAX;
    while (age < h->history.count && !slice_eq(backup_snapshot_of(h, age)->name, buf_slice(&name))) age++;
    return age;
}

static bool is_omitted(struct backup_history *history, const struct backup_version *version)
{
    const struct backup_cluster_history *h = cluster_of(history);
    const struct backup__tree tree = backup__tree_followed(h->cmd, backup_snapshot_of(h, version->age));
    struct backup__member dir = {0};
    SCOPED_BUF key = {0};
    const bool asks = S_ISDIR(version->attr.mode) && backup__path_argument(h->cmd, h->path, &key) == 0;
    const int err = asks ? backup__scan_top(h->cmd, tree, buf_slice(&key), &dir) : 0;
    if (err && err != -ESTALE) backup__read_failed(h->cmd, err, &key);
    const bool omitted = backup__member_is_excluded(&dir);
    backup__member_free(&dir);
    return omitted;
}

static bool is_unfinished(struct backup_history *history, const struct backup_version *version)
{
    const struct backup_cluster_history *h = cluster_of(history);
    const struct fs_snapshot *s = backup_snapshot_of(h, version->age);
    return backup_unfinished(h->cmd, s, &version->attr) ||
           read_mark_of_user(h, fs_snapshot_tag(s->id), &version->attr) != SIZE_MAX;
}

static size_t find_interrupted(struct backup_history *history, const char *target)
{
    const struct backup_cluster_history *h = cluster_of(history);
    struct fs_attr dir;
    size_t age = 0;
    uint32_t id = backup_find(h->cmd, NULL, target, &dir, NULL) ? 0 : backup_unfinished(h->cmd, NULL, &dir);
    while (age < history->count && backup_snapshot_of(h, age)->id != id) age++;
    return id ? age : min_u64(read_mark_of_user(h, 0, &dir), history->count);
}

/* It also tells that an older snapshot has the files of an omitted volume. */
static void count_pair(void *ctx, struct backup__pair *pair)
{
    struct backup_count *count = ctx;
    count->compared++;
    count->missing += !pair->newer;
}

/* Only the directories need a scan. */
static bool count_change(void *ctx, struct fs_path_change *change)
{
    struct backup_count *count = ctx;
    if (change->below && S_ISDIR(change->before.mode)) return true;
    count->compared++;
    count->missing += !change->after.ino;
    return false;
}

/* A comparison only leads to a note, so nothing but an interruption makes the command fail. */
static bool compare_versions(struct backup_history *history, const struct backup_version *older,
                             const struct backup_version *newer, struct backup_count *out)
{
    const struct backup_cluster_history *h = cluster_of(history);
    struct backup_cmd *cmd = h->cmd;
    struct backup__tree trees[2] = {backup__tree_followed(cmd, backup_snapshot_of(h, older->age)),
                                    backup__tree_followed(cmd, backup_snapshot_of(h, newer->age))};
    const struct backup__selector selector = {.any_number = true, .wants = count_change, .ctx = out};
    SCOPED_BUF key = {0};
    struct buf picks = {0};
    cmd->action = "compare";
    backup__path_argument(cmd, h->path, &key);
    backup__select_changes(cmd, trees, &key, &selector, &picks);
    if (!cmd->err) backup__scan_both(cmd, trees, SPARES_NEWER, &key, count_pair, out);
    backup__picks_free(&picks);
    int err = cmd->err;
    if (err) out->missing = 0;
    if (err != -EINTR) cmd->err = 0;
    return !err || err == -ESTALE; /* The snapshot has just been deleted. */
}

static int find_unreadable(struct backup_history *history, const struct backup_version *version,
                           struct backup_check *check)
{
    const struct backup_cluster_history *h = cluster_of(history);
    return backup_find_unreadable(h->cmd, backup_snapshot_of(h, version->age), h->path, check);
}

struct backup_cluster_history backup_cluster_history(struct backup_cmd *cmd, const struct fs_snapshot *snapshots,
                                                     size_t count, const char *path)
{
    static const struct backup_history_ops ops = {find_version,     is_omitted,       is_unfinished,
                                                  find_interrupted, compare_versions, find_unreadable};
    return (struct backup_cluster_history){{&ops, count, COMPARED_MAX}, cmd, snapshots, path};
}
