/* kept.c - see kept.h. */
#include "admin/backup/kept.h"

#include <inttypes.h>

#include "admin/backup/pipeline.h"

struct slice backup__kept_directory(const struct backup__kept *file)
{
    struct slice common = buf_slice(&file->older), other = buf_slice(&file->newer);
    kv_path_last(&common);
    kv_path_last(&other);
    while (!kv_path_contains(common, other)) kv_path_last(&common);
    return common;
}

void backup__kept_decline(struct backup__kept *file, struct backup_job *job)
{
    backup__warn(job,
                 "an increment lacks a damaged file whose volume has changed; restore without it to get " PATH_FORMAT,
                 backup__text(&file->older));
}

static int add_name(struct backup_job *job, struct fs_attr at, struct slice dir, struct slice name, uint64_t ino)
{
    int err = backup__walk(job, dir, KV_PATH_FIND, &at);
    struct kv_op op = {.code = KV_LINK, .ino = ino, .ino2 = at.ino, .name = name};
    return err ? err : backup__call(job, &op, NULL);
}

void backup__kept_hold(struct backup__kept *file, struct backup_job *job, struct fs_attr top)
{
    struct fs_attr older = top;
    snprintf(file->temporary, sizeof file->temporary, ".quorumfs-kept-%016" PRIx64, io_random());
    int err = backup__walk(job, buf_slice(&file->older), KV_PATH_FIND, &older);
    if (!err) err = add_name(job, top, backup__kept_directory(file), slice_str(file->temporary), older.ino);
    if (!err)
        file->ino = older.ino;
    else if (err == -EXDEV)
        backup__kept_decline(file, job);
    else if (err != -ENOENT)
        backup__restore_failed(job, err, backup__text(&file->older));
}

void backup__kept_place(struct backup__kept *file, struct backup_job *job, struct fs_attr top)
{
    struct slice parent = buf_slice(&file->newer), name = kv_path_last(&parent);
    int err = add_name(job, top, parent, name, file->ino);
    if (!err)
        backup__warn(job, "kept the older version of a damaged file that an increment lacks: %s",
                     backup__text(&file->newer));
    else if (err == -EXDEV)
        backup__kept_decline(file, job);
    else
        backup__restore_failed(job, err, backup__text(&file->newer));
}
