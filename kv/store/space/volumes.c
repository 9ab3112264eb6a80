/* volumes.c - see volumes.h. */
#include "kv/store/space/volumes.h"

#include "base/scoped.h"
#include "fs/accounts/account.h"
#include "fs/snapshots/of_volume.h"
#include "fs/snapshots/omitted.h"
#include "kv/exclusive.h"
#include "kv/proto/unscheduled.h"
#include "kv/store/identities/alias.h"
#include "kv/store/entries/entry_locks.h"
#include "kv/store/locks/exclusive.h"
#include "kv/store/locks/services.h"
#include "kv/store/snapshots/volume_snapshots.h"
#include "kv/store/space/protection.h"
#include "kv/proto/volume_changes.h"
#include "kv/store/leases/silent.h"

static int set_limits(struct fs *fs, const struct kv_op *op)
{
    struct fs_volume volume;
    if (op->flags & ~(uint32_t)(KV_VOLUME_BYTES | KV_VOLUME_FILES)) return -EINVAL;
    if (!fs_volume_get(fs, op->ino, &volume)) return -ENODEV;
    if (op->flags & KV_VOLUME_BYTES) volume.limit.bytes = op->len;
    if (op->flags & KV_VOLUME_FILES) volume.limit.files = op->off;
    return fs_volume_set(fs, volume.id, volume.limit);
}

static int set_account(struct fs *fs, const struct kv_op *op)
{
    const uint32_t option = fs->level >= LEVEL_0_12 ? KV_UNSCHEDULED : 0;
    const struct fs_limits limit = {
        .given = op->flags & ~option, .bytes = op->len, .files = op->off, .retained = op->off2};
    const bool had = fs_volume_is_unscheduled(fs, op->ino), changes = (op->flags | op->mode) & option;
    int err = changes ? fs_volume_set_unscheduled(fs, op->ino, op->flags & option) : 0;
    if (err) return err;
    err = fs_account_set(fs, op->ino, op->mode & ~option, &limit);
    if (err && changes) fs_volume_set_unscheduled(fs, op->ino, had);
    return err;
}

static int create(struct fs *fs, const struct fs_ctx *ctx, const struct kv_op *op, struct fs_attr *root)
{
    struct fs_volume other;
    struct fs_volume settings = {.limit = {.bytes = op->len, .files = op->off},
                                 .predecessor = fs_volume_get(fs, op->ino2, &other) ? 0 : op->ino2};
    const uint32_t older = fs->level >= LEVEL_0_13 ? op->flags & ~(uint32_t)FS_VOLUME_CARRIED : op->flags;
    const bool unscheduled = fs->level >= LEVEL_0_12 && older == KV_UNSCHEDULED;
    if (older & ~(uint32_t)FS_VOLUME_NO_SNAPSHOTS && !unscheduled) return -EINVAL;
    fs_volume_take_options(&settings, op->flags);
    int err = fs_volume_create(fs, ctx, op->ino, op->name, &settings, root);
    if (!err) kv__alias_add(fs, root->ino);
    if (!err) kv__exclusive_adopt(fs, root->ino);
    if (!err && unscheduled) check(fs_volume_set_unscheduled(fs, root->ino, true) == 0);
    return err;
}

static int remove_volume(struct kv__store *st, const struct fs_ctx *ctx, const struct kv_op *op)
{
    struct fs *fs = &st->fs;
    uint64_t volume = fs_child(fs, op->ino, op->name, NULL);
    if (volume && fs_volume_snapshot_next(fs, volume, 0, &(struct fs_snapshot){0})) return -ETOOMANYREFS;
    int err = fs_volume_delete(fs, ctx, op->ino, op->name);
    if (!err) kv__volume_snapshots_forget(st, volume);
    if (!err) kv__alias_remove(fs, volume);
    if (!err) kv__service_forget(st, volume);
    if (!err) kv__entry_sessions_drop_volume(st, volume);
    return err;
}

int kv__volumes_exec(struct kv__store *st, const struct fs_ctx *ctx, const struct kv_op *op, struct kv_reply *reply)
{
    if (st->level < kv__op_info(op->code)->level) return -EOPNOTSUPP;
    if (op->code == KV_QUOTA_SET && st->site != KV_SITE_PRIMARY) return -EROFS;
    if (op->code == KV_QUOTA_IMPORT && st->site != KV_SITE_STANDBY) return QE_MISMATCH;
    if (op->code == KV_QUOTA_IMPORT && kv__volume_is_vanishing(&st->fs, op->ino)) return -ENODEV;
    if (op->code == KV_QUOTA_SET || op->code == KV_QUOTA_IMPORT) return set_account(&st->fs, op);
    if (op->code == KV_VOLUME_EXCLUSIVE) return kv__exclusive_set(st, op);
    if (op->code == KV_VOLUME_WRITE_MODE && op->flags & ~(uint32_t)FS_VOLUME_WRITE_MODES) return -EINVAL;
    if (op->code == KV_VOLUME_WRITE_MODE) return fs_volume_set_write_mode(&st->fs, op->ino, (uint8_t)op->flags);
    if (op->code == KV_VOLUME_MARK) return kv__exclusive_mark(st, op);
    if (op->code == KV_VOLUME_SET) return set_limits(&st->fs, op);
    if (op->code == KV_VOLUME_PROTECT) return kv__protect(st, op);
    if (op->code == KV_VOLUME_ADOPT) return kv__adopt(st, op);
    if (op->code == KV_VOLUME_DELETE) return remove_volume(st, ctx, op);
    const int err = kv__protection_refusal(st, op->flags);
    return err ? err : create(&st->fs, ctx, op, &reply->attr);
}

static int list_unscheduled(const struct fs *fs, const struct kv_op *op, struct kv__result *res)
{
    struct fs_snapshot snapshot = {0};
    uint64_t id = fs_untagged(op->ino), last = op->flags & KV_VOLUME_ONLY_ONE ? id + 1 : UINT64_MAX;
    if (fs_tag_of(op->ino) && !fs_snapshot_tagged(fs, op->ino, &snapshot)) return -ESTALE;
    while ((id = snapshot.id ? fs_omitted_next(fs->map, snapshot.id, id) : fs_unscheduled_next(fs, id)) && id <= last)
        if (kv__has_snapshots(fs, id)) put_u64(&res->data, id);
    res->reply.data = buf_slice(&res->data);
    return 0;
}

int kv__volumes_list(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    struct kv_volume entry = {.volume.id = op->ino};
    SCOPED_BUF key = {0};
    if (op->flags & KV_VOLUME_UNSCHEDULED) return list_unscheduled(&st->fs, op, res);
    if (op->flags & KV_VOLUME_HOLDERS) return kv__exclusive_list(st, op, res);
    const bool wants_silent = op->flags & KV_VOLUME_SILENT_WRITERS && !(op->flags & KV_VOLUME_ONLY_ONE);
    if (wants_silent) kv__silent_query(st, &res->data);
    while (!wants_silent && res->data.n < KV_PAGE_MAX / 32 && fs_volume_next(&st->fs, entry.volume.id, &entry.volume)) {
        buf_clear(&key);
        fs_volume_label(&st->fs, entry.volume.id, &key);
        entry.key = buf_slice(&key);
        kv_volume_encode(&entry, &res->data);
        if (op->flags & KV_VOLUME_ONLY_ONE) break;
    }
    res->reply.data = buf_slice(&res->data);
    return 0;
}

void kv__volume_statfs(const struct fs *fs, uint64_t ino, struct kv_statfs *numbers)
{
    struct fs_volume v;
    if (!fs_volume_get(fs, fs_volume_of(fs, fs_untagged(ino)), &v)) return;
    numbers->used = (struct fs_usage){.files = v.used.files, .bytes = v.used.bytes};
    numbers->limit = v.limit;
}

bool kv__has_snapshots(const struct fs *fs, uint64_t ino)
{
    struct fs_volume v;
    return !fs_volume_get(fs, fs_volume_of(fs, fs_untagged(ino)), &v) || !v.no_snapshots;
}

bool kv__has_scheduled_snapshots(const struct fs *fs, uint64_t ino)
{
    return kv__has_snapshots(fs, ino) && !fs_volume_is_unscheduled(fs, fs_volume_of(fs, fs_untagged(ino)));
}

bool kv__volume_writes_back(const struct fs *fs, uint64_t id)
{
    struct fs_volume v;
    return fs_volume_get(fs, id, &v) && v.write_mode == FS_VOLUME_WRITES_BACK;
}

bool kv__volume_nearly_full(const struct fs *fs, uint64_t id)
{
    struct fs_account volume;
    return fs_account_kind(id) == FS_ACCOUNT_VOLUME && fs_account_get(fs, id, &volume) && fs_account_is_tight(&volume);
}
