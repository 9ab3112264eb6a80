/* versions.c - finds the versions of a path in the snapshots. */
#include "admin/backup/scan.h"

static int find_current(struct backup_job *job, struct slice path, struct buf *data, struct kv_scan_record *out)
{
    struct kv_reply root;
    int err = backup__call(job, &(struct kv_op){.code = KV_GETATTR, .ino = FS_ROOT_INO}, &root);
    out->attr = root.attr;
    if (!err) err = backup__walk(job, path, KV_PATH_FIND, &out->attr);
    if (err || !S_ISLNK(out->attr.mode)) return err;
    err = backup__ask(job, &(struct kv_op){.code = KV_READLINK, .ino = out->attr.ino}, NULL, data);
    out->value = buf_slice(data);
    return err;
}

static int find_in_snapshot(struct backup_job *job, const struct fs_snapshot *snapshot, struct slice path,
                            struct buf *data, struct kv_scan_record *out)
{
    const struct kv_op op = {
        .code = KV_SNAPSHOT_SCAN, .off = backup__tree_followed(job, snapshot).handle, .name = path};
    const int err = backup__ask(job, &op, NULL, data);
    struct reader in = reader_of(buf_slice(data));
    /* A confined identity is refused a snapshot that is older than its volume. */
    if (err == -EACCES && find_current(job, path, data, out) != -EACCES) return -ENOENT;
    return err || kv_scan_record_next(&in, out) ? err : QE_FRAME;
}

int backup_find(struct backup_job *job, const struct fs_snapshot *snapshot, const char *path, struct fs_attr *out,
                struct buf *link)
{
    struct kv_scan_record record = {0};
    SCOPED_BUF name = {0}, data = {0};
    int err = backup__path_argument(job, path, &name);
    if (!err)
        err = snapshot ? find_in_snapshot(job, snapshot, buf_slice(&name), &data, &record)
                       : find_current(job, buf_slice(&name), &data, &record);
    *out = err ? (struct fs_attr){0} : record.attr;
    if (link && S_ISLNK(out->mode)) put_bytes(link, record.value);
    job->action = "find";
    if (err == -ENOTDIR || err == -ESTALE) err = -ENOENT;
    if (err && err != -ENOENT) backup__read_failed(job, err, &name);
    return err;
}

bool backup_has_moved(struct backup_job *job, const struct fs_snapshot *snapshot, uint64_t ino, const char *path)
{
    struct kv_reply reply;
    struct fs_attr there;
    const struct kv_op op = {.code = KV_GETATTR, .ino = ino | fs_snapshot_tag(snapshot->id)};
    if (backup__call(job, &op, &reply) || !reply.attr.nlink) return false;
    return backup_find(job, snapshot, path, &there, NULL) || there.ino != ino;
}

bool backup_any_linked(struct backup_job *job, struct slice inodes)
{
    enum { QUERIES_MAX = 16 };
    struct kv_request window[QUERIES_MAX] = {0};
    bool any = false;
    for (struct reader in = reader_of(inodes); reader_left(&in) && !any;) {
        size_t count = 0;
        for (; count < QUERIES_MAX && reader_left(&in); count++)
            kv_request_start(&window[count], backup__waiter(job), &(struct kv_op){.code = KV_GETATTR, .ino = get_u64(&in)});
        for (size_t i = 0; i < count; i++) {
            const int err = kv_request_finish(&window[i]);
            any |= err ? err != -ENOENT : !S_ISDIR(window[i].reply.attr.mode) && window[i].reply.attr.nlink > 1;
        }
    }
    return any;
}

void backup_find_names(struct backup_job *job, const struct fs_snapshot *snapshot, struct slice volume_key,
                       const struct omap *inodes, backup_name_fn *report, void *ctx)
{
    struct backup__tree tree;
    struct backup__scan scan;
    SCOPED_BUF root = {0};
    const struct fs_attr *attr = &scan.member.attr;
    put_bytes(&root, volume_key);
    backup__tree_open(job, snapshot, &tree);
    backup__scan_open(&scan, job, tree, &root);
    while (omap_count(inodes) && backup__scan_next(&scan)) {
        if (!S_ISREG(attr->mode) || !omap_get(inodes, slice_of(&attr->ino, sizeof attr->ino), &(struct slice){0}))
            continue;
        SCOPED_BUF path = backup__joined(volume_key, buf_slice(&scan.member.path));
        report(ctx, attr->ino, backup__text(&path));
    }
    backup__scan_close(&scan);
}

int backup_list_volume_snapshots(struct backup_job *job, struct slice key, struct buf *reply)
{
    if (backup__predates(job, LEVEL_0_13)) return job->err;
    const int err = backup__ask(job, &(struct kv_op){.code = KV_VSNAP_LIST, .name = key}, NULL, reply);
    if (err) backup_fail(job, err, "cannot list the snapshots of a volume: %s", err_text(err));
    return job->err;
}

int backup_hold(struct backup_job *job, const struct fs_snapshot *snapshot)
{
    const struct kv_op hold = kv_op_snapshot_hold(snapshot->id);
    int err = backup__call(job, &hold, NULL);
    if (err)
        backup_fail(job, err, "cannot use the snapshot '%.*s': %s", (int)snapshot->name.n,
                    (const char *)snapshot->name.p, err == -ESTALE ? "it has just been deleted" : err_text(err));
    return job->err;
}
