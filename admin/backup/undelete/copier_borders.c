/* copier_borders.c - see copier.h. A volume with parity shares no data with other places, so a file that crosses its
 * border gets a copy of the bytes. Volumes do not nest, so a directory is on the side of its parent unless it is one.
 */
#include "admin/backup/undelete/copier.h"

#include "admin/backup/demand.h"
#include "admin/backup/volume_fit.h"
#include "base/format.h"

static bool was_in_parity_volume(struct backup__copier *c)
{
    struct fs_attr top;
    struct fs_volume_settings settings = {0};
    SCOPED_BUF path = backup__joined(buf_slice(&c->from), slice_str(""));
    backup_find(c->job, c->job->snapshot, backup__text(&path), &top, NULL);
    if (top.ino) backup__settings_of(c->job, top.ino | fs_snapshot_tag(c->job->snapshot->id), &settings);
    return settings.volume.parity;
}

static void add_if_parity(void *paths, const struct kv_volume *entry)
{
    if (entry->volume.parity) omap_put(paths, entry->key, slice_str(""));
}

struct backup__sides backup__copier_first_sides(struct backup__copier *c)
{
    if (c->clones) return (struct backup__sides){0};
    const struct fs_volume around = backup__place_of(c->job, buf_slice(&c->to)).around.volume;
    c->parity_volumes = around.id ? NULL : omap_new();
    if (c->parity_volumes) backup__each_volume(c->job, add_if_parity, c->parity_volumes);
    return (struct backup__sides){was_in_parity_volume(c), around.parity};
}

struct backup__sides backup__copier_sides(const struct backup__copier *c, struct backup__sides parent,
                                          const struct backup__member *member)
{
    struct fs_volume_settings settings;
    if (c->clones) return parent;
    if (backup__member_is_volume(member)) {
        backup__member_settings(member, &settings);
        parent.had_parity = settings.volume.parity;
    }
    if (c->parity_volumes)
        parent.has_parity |= omap_get(c->parity_volumes, slice_after(buf_slice(&c->shown), 1), &(struct slice){0});
    return parent;
}

static void fail_at(struct backup_job *job, int err, struct slice shown)
{
    SCOPED_BUF path = {0};
    put_bytes(&path, shown);
    if (err == -EIO)
        backup_fail(job, err,
                    "cannot restore " PATH_FORMAT ": its data has to be copied across the border of a volume with "
                    "parity, but is unreadable; see `quorumfs status`, or restore the other paths by name",
                    backup__text(&path));
    else
        backup__restore_failed(job, err, backup__text(&path));
}

enum { READS_MAX = 4 };

struct byte_copy {
    struct backup__copier *copier;
    struct backup__inode *file;
    struct slice shown;
    struct backup__request reads[READS_MAX];
    size_t started, finished;
};

static void finish_read(struct byte_copy *b)
{
    struct backup_job *job = b->copier->job;
    struct backup__request *read = &b->reads[b->finished++ % READS_MAX];
    backup__pipeline_gather(&b->copier->pipeline);
    const int err = backup__finish(job, read);
    if (job->err) return;
    if (err < 0 || read->reply.data.n != read->call.op.len) return fail_at(job, err < 0 ? err : -EIO, b->shown);
    backup__inode_change(b->file,
                         &(struct kv_op){.code = KV_WRITE, .off = read->call.op.off, .data = read->reply.data});
}

void backup__copier_copy_bytes(struct backup__copier *c, const struct backup__member *member,
                               struct backup__inode *file, struct slice shown)
{
    struct byte_copy b = {.copier = c, .file = file, .shown = shown};
    const struct kv_file_range *ranges = (const void *)member->ranges.p;
    struct kv_op read = {.code = KV_READ, .ino = member->attr.ino | fs_snapshot_tag(c->job->snapshot->id)};
    for (size_t i = 0; i < member->ranges.n / sizeof *ranges; i++) {
        const uint64_t end = ranges[i].off + ranges[i].len;
        for (read.off = ranges[i].off; read.off < end && !c->job->err; read.off += read.len) {
            read.len = min_u64(end - read.off, RESTORE_WRITE_BYTES);
            backup__start(c->job, &b.reads[b.started++ % READS_MAX], &read);
            if (b.started - b.finished == READS_MAX) finish_read(&b);
        }
    }
    while (b.finished < b.started) finish_read(&b);
    for (size_t i = 0; i < READS_MAX; i++) buf_free(&b.reads[i].data);
}
