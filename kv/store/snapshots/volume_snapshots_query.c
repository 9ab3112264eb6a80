/* volume_snapshots_query.c - lists the snapshots of volumes. See volume_snapshots.h. */
#include "kv/store/snapshots/volume_snapshots.h"

#include <inttypes.h>

#include "base/affix.h"
#include "base/scoped.h"
#include "fs/snapshots/of_volume.h"
#include "fs/snapshots/omitted.h"
#include "kv/path.h"
#include "kv/proto/volume_snapshots.h"
#include "kv/store/query.h"
#include "kv/store/snapshots/volume_schedule.h"

enum { PAGE_SNAPSHOTS = 2048, PAGE_BYTES = KV_PAGE_MAX / 32 };

bool kv__volume_snapshots_answers(enum kv_code code)
{
    return code == KV_VSNAP_LIST || code == KV_VSNAP_VOLUMES || code == KV_VSNAP_FIND;
}

static void put_key(const struct fs *fs, uint64_t volume, struct buf *out)
{
    if (fs_volume_of(fs, volume) == volume) return fs_volume_label(fs, volume, out);
    const struct slice former = kv__volume_last_key_load(fs->map, volume);
    buf_printf(out, KV_DELETED_VOLUME "%" PRIu64 "%s", volume, former.n ? "/" : "");
    put_bytes(out, former);
}

uint64_t kv__enter_deleted_volume(const struct fs *fs, struct slice *path)
{
    SCOPED_BUF key = {0};
    uint64_t volume = 0;
    if (!slice_starts_with(*path, slice_str(KV_DELETED_VOLUME))) return 0;
    for (size_t i = strlen(KV_DELETED_VOLUME); i < path->n && path->p[i] != '/'; i++)
        volume = (10 * volume + (uint8_t)(path->p[i] - '0')) % FS_INO_END; /* The comparison below checks the text. */
    if (!volume || fs_volume_of(fs, volume) == volume) return 0;
    put_key(fs, volume, &key);
    if (!kv_path_contains(buf_slice(&key), *path) || !fs_volume_snapshot_next(fs, volume, 0, &(struct fs_snapshot){0}))
        return 0;
    *path = slice_after(*path, min_u64(key.n + 1, path->n));
    return volume;
}

/* Returns the volume on the path, or 0. The path keeps what lies below the volume's root. */
static uint64_t enter_volume(const struct fs *fs, struct slice *path)
{
    const uint64_t deleted = kv__enter_deleted_volume(fs, path);
    if (deleted) return deleted;
    for (uint64_t dir = FS_ROOT_INO; dir && path->n && path->n <= FS_KEY_MAX;) {
        dir = fs_child(fs, dir, kv_path_next(path), NULL);
        if (dir && fs_volume_of(fs, dir) == dir) return dir;
    }
    return 0;
}

uint64_t kv__volume_snapshots_subject(const struct fs *fs, const struct kv_op *op)
{
    struct slice path = op->name;
    return op->ino ? op->ino : enter_volume(fs, &path);
}

/* Returns the number of the volume's snapshots. They are appended to `list`, unless that is NULL. */
static uint32_t describe(const struct fs *fs, uint64_t volume, struct buf *out, struct buf *list)
{
    struct kv_volume_history history = {.volume = volume,
                                        .schedule = kv__volume_schedule_load(fs->map, volume).schedule};
    SCOPED_BUF key = {0};
    for (struct fs_snapshot s = {0}; volume && fs_volume_snapshot_next(fs, volume, s.id, &s); history.count++) {
        history.newest_at = s.time;
        if (list) kv_snapshot_encode(&s, list);
    }
    if (volume) put_key(fs, volume, &key);
    history.key = buf_slice(&key);
    kv_volume_history_encode(&history, out);
    return history.count;
}

static int list_snapshots(const struct fs *fs, const struct kv_op *op, struct buf *out)
{
    struct buf list = {0};
    describe(fs, kv__volume_snapshots_subject(fs, op), out, &list);
    put_bytes(out, buf_slice(&list));
    buf_free(&list);
    return 0;
}

static uint64_t next_volume(const struct fs *fs, uint64_t after)
{
    const uint64_t scheduled = kv__volume_schedule_next(fs->map, after),
                   saved = fs_next_volume_with_snapshots(fs, after);
    return scheduled && saved ? min_u64(scheduled, saved) : max_u64(scheduled, saved);
}

static int list_volumes(const struct fs *fs, uint64_t volume, struct buf *out)
{
    for (uint32_t visited = 0; visited < PAGE_SNAPSHOTS && out->n < PAGE_BYTES && (volume = next_volume(fs, volume));)
        visited += describe(fs, volume, out, NULL);
    return 0;
}

bool kv__volume_snapshot_has_rival(const struct fs *fs, const struct fs_snapshot *own)
{
    struct fs_snapshot other;
    check(own->volume);
    if (fs_volume_of(fs, own->volume) != own->volume) return false; /* Only its own snapshots have that key. */
    return fs_snapshot_named(fs, own->name, &other) && !kv_snapshots_are_twins(own, &other) &&
           !fs_snapshot_omits(fs->map, other.id, own->volume);
}

static int find(const struct fs *fs, const struct kv_op *op, struct fs_attr *out)
{
    struct fs_snapshot snapshot;
    struct fs_view view;
    struct slice rest = op->name;
    const uint64_t volume = enter_volume(fs, &rest);
    if (!volume || !fs_volume_snapshot_named(fs, volume, op->name2, &snapshot)) return -ENODEV;
    if (kv__volume_snapshot_has_rival(fs, &snapshot)) return -ENOTUNIQ;
    fs_view_open(&view, fs, &snapshot, NULL);
    int err = fs_walk_from(&(struct fs){.map = view.map}, volume, rest, out);
    fs_view_close(&view);
    if (!err) out->ino |= fs_snapshot_tag(snapshot.id);
    return err;
}

int kv__volume_snapshots_query(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    if (op->code == KV_VSNAP_FIND) return find(&st->fs, op, &res->reply.attr);
    int err = op->code == KV_VSNAP_LIST ? list_snapshots(&st->fs, op, &res->data)
                                        : list_volumes(&st->fs, op->ino, &res->data);
    res->reply.data = buf_slice(&res->data);
    return err;
}
