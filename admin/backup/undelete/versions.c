/* versions.c - finds the versions of a path in the snapshots. */
#include "admin/backup/scan.h"

static int find_current(struct backup_cmd *cmd, struct slice path, struct buf *data, struct kv_scan_record *out)
{
    struct kv_reply root;
    int err = backup__call(cmd, &(struct kv_op){.code = KV_GETATTR, .ino = FS_ROOT_INO}, &root);
    out->attr = root.attr;
    if (!err) err = backup__walk(cmd, path, KV_PATH_FIND, &out->attr);
    if (err || !S_ISLNK(out->attr.mode)) return err;
    err = backup__ask(cmd, &(struct kv_op){.code = KV_READLINK, .ino = out->attr.ino}, NULL, data);
    out->value = buf_slice(data);
    return err;
}

static int find_in_snapshot(struct backup_cmd *cmd, const struct fs_snapshot *snapshot, struct slice path,
                            struct buf *data, struct kv_scan_record *out)
{
    const struct kv_op op = {
        .code = KV_SNAPSHOT_SCAN, .off = backup__tree_followed(cmd, snapshot).handle, .name = path};
    const int err = backup__ask(cmd, &op, NULL, data);
    struct reader in = reader_of(buf_slice(data));
    /* A confined identity is refused a snapshot that is older than its volume. */
    if (err == -EACCES && find_current(cmd, path, data, out) != -EACCES) return -ENOENT;
    return err || kv_scan_record_next(&in, out) ? err : QE_FRAME;
}

int backup_find(struct backup_cmd *cmd, const struct fs_snapshot *snapshot, const char *path, struct fs_attr *out,
                struct buf *link)
{
    struct kv_scan_record record = {0};
    SCOPED_BUF name = {0}, data = {0};
    int err = backup__path_argument(cmd, path, &name);
    if (!err)
        err = snapshot ? find_in_snapshot(cmd, snapshot, buf_slice(&name), &data, &record)
                       : find_current(cmd, buf_slice(&name), &data, &record);
    *out = err ? (struct fs_attr){0} : record.attr;
    if (link && S_ISLNK(out->mode)) put_bytes(link, record.value);
    cmd->action = "find";
    if (err == -ENOTDIR || err == -ESTALE) err = -ENOENT;
    if (err && err != -ENOENT) backup__read_failed(cmd, err, &name);
    return err;
}

bool backup_has_moved(struct backup_cmd *cmd, const struct fs_snapshot *snapshot, uint64_t ino, const char *path)
{
    struct kv_reply reply;
    struct fs_attr there;
    const struct kv_op op = {.code = KV_GETATTR, .ino = ino | fs_snapshot_tag(snapshot->id)};
    if (backup__call(cmd, &op, &reply) || !reply.attr.nlink) return false;
    return backup_find(cmd, snapshot, path, &there, NULL) || there.ino != ino;
}

bool backup_any_linked(struct backup_cmd *cmd, struct slice inodes)
{
    enum { QUERIES_MAX = 16 };
    struct kv_request window[QUERIES_MAX] = {0};
    bool any = false;
    for (struct reader in = reader_of(inodes); reader_left(&in) && !any;) {
        size_t count = 0;
        for (; count < QUERIES_MAX && reader_left(&in); count++)
            kv_request_start(&window[count], backup__waiter(cmd),
                             &(struct kv_op){.code = KV_GETATTR, .ino = get_u64(&in)});
        for (size_t i = 0; i < count; i++) {
            const int err = kv_request_finish(&window[i]);
            any |= err ? err != -ENOENT : !S_ISDIR(window[i].reply.attr.mode) && window[i].reply.attr.nlink > 1;
        }
    }
    return any;
}

void backup_find_names(struct backup_cmd *cmd, const struct fs_snapshot *snapshot, struct slice volume_key,
                       const struct omap *inodes, backup_name_fn *report, void *ctx)
{
    struct backup__tree tree;
    struct backup__scan scan;
    SCOPED_BUF root = {0};
    const struct fs_attr *attr = &scan.member.attr;
    put_bytes(&root, volume_key);
    backup__tree_open(cmd, snapshot, &tree);
    backup__scan_open(&scan, cmd, tree, &root);
    while (omap_count(inodes) && backup__scan_next(&scan)) {
        if (!S_ISREG(attr->mode) || !omap_get(inodes, slice_of(&attr->ino, sizeof attr->ino), &(struct slice){0}))
            continue;
        SCOPED_BUF path = backup__joined(volume_key, buf_slice(&scan.member.path));
        report(ctx, attr->ino, backup__text(&path));
    }
    backup__scan_close(&scan);
}

int backup_list_volume_snapshots(struct backup_cmd *cmd, struct slice key, struct buf *reply)
{
    if (backup__predates(cmd, LEVEL_0_13)) return cmd->err;
    const int err = backup__ask(cmd, &(struct kv_op){.code = KV_VSNAP_LIST, .name = key}, NULL, reply);
    if (err) backup_fail(cmd, err, "cannot list the snapshots of a volume: %s", err_text(err));
    return cmd->err;
}

int backup_hold(struct backup_cmd *cmd, const struct fs_snapshot *snapshot)
{
    const struct kv_op hold = kv_op_snapshot_hold(snapshot->id);
    int err = backup__call(cmd, &hold, NULL);
    if (err)
        backup_fail(cmd, err, "cannot use the snapshot '%.*s': %s", (int)snapshot->name.n,
                    (const char *)snapshot->name.p, err == -ESTALE ? "it has just been deleted" : err_text(err));
    return cmd->err;
}
