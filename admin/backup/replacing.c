/* replacing.c - see replacing.h. */
#include "admin/backup/replacing.h"

#include "base/affix.h"

/* ---- whose archive it is ---- */

/* The path identifies a volume that was created again, and the inode one that was renamed. */
static void check_origin(const struct backup__replacing *r, struct slice origin)
{
    SCOPED_BUF identity = {0}, path = {0};
    const uint8_t *slash = origin.n ? memchr(origin.p, '/', origin.n) : NULL;
    if (slash) put_bytes(&path, slice_after(origin, (size_t)(slash - origin.p) + 1));
    backup__put_identity(&identity, &r->root);
    if (slice_starts_with(origin, buf_slice(&identity)) || slice_eq(buf_slice(&path), buf_slice(r->key))) return;
    backup_fail(r->cmd, -EXDEV,
                "nothing was restored, because the archive is a backup of '/%.400s', not of '/%.400s'; add --force to "
                "use it all the same",
                backup__text(&path), backup__text(r->key));
}

/* `tar -cf db.tar db` records no origin, and would put all files into /db/db. */
static void note_first_path(struct backup__replacing *r, const struct backup__member *first)
{
    struct slice above = buf_slice(r->key), dir = buf_slice(&first->path);
    const struct slice name = kv_path_last(&above);
    if (!S_ISDIR(first->attr.mode)) kv_path_last(&dir);
    for (struct slice parent = dir; dir.n; dir = parent) {
        struct fs_attr found = r->root;
        if (!slice_eq(kv_path_last(&parent), name)) continue;
        if (backup__walk(r->cmd, dir, KV_PATH_FIND, &found)) put_bytes(&r->wrapper, dir);
        return;
    }
}

/* ---- whether it is whole ---- */

/* This gap ends with any member below the top. */
static const char no_members[] = "lacks the files of a volume with --no-snapshots, or is a pipe that cannot show them "
                                 "in time; use a file that was made without --snapshot";

/* Before 0.15.0, a backup from a snapshot could have an empty volume with --no-snapshots as its top. Only the absence
 * of other members distinguishes that from a backup of the current tree. */
static void note_top(struct backup__replacing *r, const struct backup__reader *reader)
{
    const struct backup__member *top = &reader->member;
    r->gap = NULL;
    if (backup__member_is_excluded(top) && !backup__member_has_xattr(top, ORIGIN_XATTR)) r->gap = no_members;
    if (reader->unfinished)
        r->gap = "was made while the volume was unfinished, and may lack files; use another one, or restore it into a "
                 "new directory";
}

void backup__replacing_admit(struct backup__replacing *r, const struct backup__reader *reader)
{
    const struct backup__member *member = &reader->member;
    const bool is_backup = r->cmd->archive.index, is_top = !member->path.n;
    struct slice origin;
    if (is_backup && is_top && !reader->repeated) note_top(r, reader);
    if (is_top && reader->omitted)
        r->gap = "lacks the files of the volume; it is from a scheduled snapshot or a standby that omits them";
    if (!is_top && r->gap == no_members) r->gap = NULL;
    if (reader->partial)
        backup_fail(r->cmd, -ENODATA,
                    "the archive is an increment of GNU tar, and lacks files that it lists; extract the full archive "
                    "and its increments with tar, and archive the result");
    if (r->cmd->copy.despite_locks) return;
    if (is_backup && is_top && backup__member_get_xattr(member, ORIGIN_XATTR, &origin)) check_origin(r, origin);
    if (!is_backup && reader->members == 1) note_first_path(r, member);
    /* Only the directories above the wrapper may be outside it. */
    const struct slice path = buf_slice(&member->path), wrapper = buf_slice(&r->wrapper);
    if (!kv_path_contains(wrapper, path) && !kv_path_contains(path, wrapper)) buf_clear(&r->wrapper);
}

void backup__replacing_check_whole(const struct backup__replacing *r)
{
    if (r->gap) backup_fail(r->cmd, -ENODATA, "nothing was restored, because the backup %s", r->gap);
    if (r->wrapper.n)
        backup_fail(r->cmd, -EXDEV,
                    "nothing was restored, because the archive would put its files into '/%.400s/%.*s'; make it with "
                    "`tar -C DIRECTORY -cf FILE .`, or add --force",
                    backup__text(r->key), (int)min_u64(r->wrapper.n, 400), (const char *)r->wrapper.p);
}

void backup__replacing_check_damage(struct backup_cmd *cmd)
{
    if (cmd->damaged && cmd->restore.before_replacing && !cmd->copy.despite_locks)
        backup_fail(cmd, -ENODATA,
                    "nothing was restored, because the backup lacks damaged files, which the volume may still have; "
                    "use another one, or add --force");
}
