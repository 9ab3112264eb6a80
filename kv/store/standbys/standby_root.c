/* standby_root.c - presents the root of a standby as the directory of its snapshots, with the link `latest`.
 *
 * The current tree is inconsistent during a transfer, so no query reaches it. A standby grants no leases, and a mount
 * therefore shows the real root as soon as the cluster is promoted. For the same reason, the snapshots of a volume
 * appear in its root within each snapshot of the cluster. */
#include <sys/stat.h>

#include "base/format.h"
#include "fs/snapshots/of_volume.h"
#include "kv/path.h"
#include "kv/proto/volume_snapshots.h"
#include "kv/proto/wire.h"
#include "kv/store/snapshots/named.h"
#include "kv/store/standbys/standby_exec.h"

/* Plus the id of its snapshot, this is the number of a link. The kernel may cache the target of each number. */
#define LINK_INO (FS_TAG_LIST | FS_DELTA_INO_END)
#define LATEST   slice_str(KV_STANDBY_LATEST)

static bool is_link(uint64_t ino) { return (ino & ~(uint64_t)UINT32_MAX) == LINK_INO; }

/* `mount -o snapshot=latest` looks for the name among the snapshots, and follows no link. */
static bool seeks_latest_snapshot(const struct kv__store *st, const struct kv_op *op)
{
    struct fs_snapshot manual;
    return op->code == KV_LOOKUP && fs_tag_of(op->ino) == FS_TAG_LIST && slice_eq(op->name, LATEST) &&
           !fs_snapshot_named(&st->fs, LATEST, &manual);
}

static bool seeks_volume_history(const struct kv__store *st, const struct kv_op *op)
{
    struct fs_snapshot snapshot;
    return op->code == KV_LOOKUP && slice_eq(op->name, slice_str(KV_SNAPSHOTS_NAME)) && fs_tag_of(op->ino) &&
           fs_tag_of(op->ino) != FS_TAG_LIST && fs_snapshot_tagged(&st->fs, op->ino, &snapshot) && !snapshot.volume;
}

bool kv__standby_root_answers(const struct kv__store *st, const struct kv_op *op)
{
    struct slice key = op->name;
    if (st->site != KV_SITE_STANDBY) return false;
    if (seeks_latest_snapshot(st, op) || seeks_volume_history(st, op)) return true;
    if (kv_kind_of(op->code) == KV_KIND_FILE_QUERY) return !fs_tag_of(op->ino) || is_link(op->ino);
    if (op->code == KV_GET) return !slice_eq(kv_path_next(&key), slice_str(KV_SNAPSHOTS_NAME));
    return op->code == KV_LIST || op->code == KV_LEASE_PAGE;
}

static bool find_link(const struct kv__store *st, uint32_t id, struct fs_attr *attr, struct slice *target)
{
    struct fs_snapshot snapshot;
    if (!fs_snapshot_get(&st->fs, id, &snapshot)) return false;
    *target = snapshot.name;
    *attr = (struct fs_attr){
        .ino = LINK_INO | id, .mode = S_IFLNK | ACCESSPERMS, .nlink = 1, .size = target->n, .version = 1};
    attr->atime = attr->mtime = attr->ctime = attr->btime = snapshot.time;
    return true;
}

static bool find_latest(const struct kv__store *st, struct fs_attr *attr)
{
    struct slice target;
    return find_link(st, kv__site_state(st).base.id, attr, &target);
}

static int query_link(const struct kv__store *st, const struct kv_op *op, struct kv_reply *reply)
{
    struct slice target;
    if (!find_link(st, (uint32_t)op->ino, &reply->attr, &target)) return -ESTALE;
    if (op->code == KV_READLINK) reply->data = target;
    if (op->code == KV_READLINK || op->code == KV_GETATTR || op->code == KV_LISTXATTR) return 0;
    return op->code == KV_GETXATTR ? -ENODATA : -EINVAL;
}

/* The link hides a manual snapshot of the same name. */
static void insert_latest(const struct kv__store *st, struct slice after, struct kv__result *res)
{
    struct fs_attr link, attr;
    struct slice name;
    struct buf merged = {0};
    bool pending = slice_cmp(after, LATEST) < 0 && find_latest(st, &link);
    for (struct reader in = reader_of(buf_slice(&res->data)); kv_dirent_next(&in, &name, &attr);) {
        if (pending && slice_cmp(name, LATEST) >= 0) {
            kv__dirent_encode(LATEST, &link, &merged);
            pending = false;
        }
        if (!slice_eq(name, LATEST)) kv__dirent_encode(name, &attr, &merged);
    }
    if (pending && res->reply.off) kv__dirent_encode(LATEST, &link, &merged);
    buf_free(&res->data);
    res->data = merged;
    res->reply.data = buf_slice(&res->data);
}

static int look_up_latest(const struct kv__store *st, struct kv_op op, struct kv__result *res)
{
    struct fs_attr link;
    return find_link(st, kv__site_state(st).base.id, &link, &op.name) ? kv__named_query(st, &op, res) : -ENOENT;
}

/* A real entry of that name hides the snapshots. */
static int look_up_volume_history(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    const uint64_t dir = fs_untagged(op->ino);
    const int err = kv__named_query(st, op, res);
    if (err != -ENOENT && err != -ENODATA) return err;
    if (!dir || !fs_volume_snapshot_next(&st->fs, dir, 0, &(struct fs_snapshot){0})) return err;
    return kv__named_query(st, &(struct kv_op){.code = KV_GETATTR, .ino = dir | FS_TAG_LIST | KV_LIST_OWN}, res);
}

/* Removes `head` from the key and returns 0. A key without it becomes empty, and the result is its order. */
static int cut_head(struct slice *key, struct slice head)
{
    int order = slice_cmp(slice_of(key->p, min_u64(key->n, head.n)), head);
    *key = order ? (struct slice){0} : slice_sub(*key, head.n, key->n - head.n);
    return order;
}

static void prepend_head(struct buf *head, struct kv__result *res)
{
    struct buf page = {0};
    struct fs_attr attr;
    struct slice key;
    size_t length = head->n;
    for (struct reader in = reader_of(buf_slice(&res->data)); kv_dirent_next(&in, &key, &attr); head->n = length) {
        size_t before = page.n;
        put_bytes(head, key);
        kv__dirent_encode(buf_slice(head), &attr, &page);
        if (page.n <= KV_PAGE_MAX) continue;
        page.n = before;
        res->reply.off = 0;
        break;
    }
    buf_free(&res->data);
    res->data = page;
    res->reply.data = buf_slice(&res->data);
}

/* Lists the keys with a prefix of the form .snapshots/NAME/PREFIX. */
static int list_keys(const struct kv__store *st, struct kv_op op, struct kv__result *res)
{
    const struct slice list = slice_str(KV_SNAPSHOTS_NAME);
    struct fs_snapshot snapshot;
    struct slice rest = op.name;
    struct buf head = {0};
    if (!slice_eq(kv_path_next(&rest), list) || !rest.n || fs_child(&st->fs, FS_ROOT_INO, list, NULL))
        return QE_STANDBY;
    if (!fs_snapshot_named(&st->fs, kv_path_next(&rest), &snapshot)) return -ENOENT;
    buf_printf(&head, KV_SNAPSHOTS_NAME "/%.*s/", (int)snapshot.name.n, (const char *)snapshot.name.p);
    cut_head(&op.name, buf_slice(&head));
    bool starts_after = cut_head(&op.name2, buf_slice(&head)) > 0;
    bool ends_before = op.data.n && cut_head(&op.data, buf_slice(&head)) <= 0 && !op.data.n;
    op.ino = FS_ROOT_INO | fs_snapshot_tag(snapshot.id);
    res->reply.off = 1;
    int err = starts_after || ends_before ? 0 : kv__named_query(st, &op, res);
    if (!err) prepend_head(&head, res);
    buf_free(&head);
    return err;
}

int kv__standby_root_query(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    if (op->code == KV_LIST) return list_keys(st, *op, res);
    if (kv_kind_of(op->code) != KV_KIND_FILE_QUERY) return QE_STANDBY;
    if (is_link(op->ino)) return query_link(st, op, &res->reply);
    if (seeks_latest_snapshot(st, op)) return look_up_latest(st, *op, res);
    if (seeks_volume_history(st, op)) return look_up_volume_history(st, op, res);
    if (op->ino != FS_ROOT_INO) return -ESTALE;
    if (op->code == KV_LOOKUP && slice_eq(op->name, LATEST)) return find_latest(st, &res->reply.attr) ? 0 : -ENOENT;
    struct kv_op of_list = *op;
    of_list.ino |= FS_TAG_LIST;
    int err = kv__named_query(st, &of_list, res);
    if (res->reply.attr.ino == of_list.ino) res->reply.attr.ino = FS_ROOT_INO;
    if (!err && op->code == KV_READDIR) insert_latest(st, op->name, res);
    return err;
}
