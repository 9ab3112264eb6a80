/* modes.c - see modes.h. */
#include "mount/cache/modes.h"

#include "fs/accounts/volume_settings.h"
#include "kv/proto/file_effect.h"
#include "mount/cache/state.h"

void cache_follow_volumes(struct cache *c)
{
    if (!c->config.writeback && c->config.bytes) c->volumes = omap_new();
}

uint64_t cache_writeback_volumes(const struct cache *c) { return c->volumes ? omap_count(c->volumes) : 0; }

static bool is_listed(const struct cache *c, uint64_t volume)
{
    return c->volumes && omap_get(c->volumes, ORDERED_KEY(volume), &(struct slice){0});
}

static bool has_row(const struct cache *c, uint64_t ino) { return fs_getattr(c->fs, ino, &(struct fs_attr){0}) == 0; }

/* An inode without a lease is judged by its last change, and by the directory in which it was last seen. */
bool cache_writes_back(const struct cache *c, uint64_t ino)
{
    if (!cache_writeback_volumes(c)) return c->config.writeback;
    const struct entry *e = has_row(c, ino) ? NULL : cache__find(c, ino);
    return (e && e->wrote_back) || is_listed(c, fs_volume_of(c->fs, e ? e->parent : ino));
}

bool cache_may_write_back(const struct cache *c, uint64_t ino)
{
    return (cache_writeback_volumes(c) && !has_row(c, ino)) || cache_writes_back(c, ino);
}

bool cache_has_unsent(const struct cache *c, uint64_t ino)
{
    const struct entry *e = cache__find(c, ino);
    return e && cache__dirty(c, e);
}

/* A volume stays listed while its changes may be in the stream, or their loss has yet to be reported. */
bool cache__take_mode(struct cache *c, const struct kv_lease_image *image, bool has_unreported_loss)
{
    if (!c->volumes) return false;
    if (image->level == KV_LEASE_EXCLUSIVE) omap_put(c->volumes, ORDERED_KEY(image->ino), (struct slice){0});
    if (image->level == KV_LEASE_EXCLUSIVE || !is_listed(c, image->ino)) return false;
    if (c->stream.last_change <= c->stream.committed && !has_unreported_loss)
        omap_del(c->volumes, ORDERED_KEY(image->ino));
    return true;
}

void cache__learn_modes(const struct footprint *f, struct slice update)
{
    struct reader in = reader_of(update);
    bool writes_back = false;
    if (!cache_writeback_volumes(f->cache)) return;
    kv_lease_renewal_decode(&in);
    for (struct kv_lease_image image; kv_lease_image_next(&in, &image);)
        writes_back |= image.kind == KV_IMAGE_MODE && image.level == KV_LEASE_EXCLUSIVE;
    f->entry[0]->wrote_back = writes_back;
}

uint64_t cache__border_inode(const struct cache *c, const struct kv_op *op)
{
    if (!c->volumes) return 0;
    switch ((int)op->code) {
    case 0:
        return op->flags & CACHE_SYNC_VOLUMES || op->ino == c->root || op->ino == FS_ROOT_INO ? 0 : op->ino;
    case KV_SETATTR:
        return op->flags & FS_SET_SIZE ? 0 : op->ino;
    case KV_COPY_RANGE:
    case KV_LINK:
        return cache_has_unsent(c, op->ino) ? 0 : op->ino2;
    case KV_CREATE:
    case KV_MKNOD:
    case KV_TMPFILE:
        return op->ino;
    default:
        return kv_file_effect_of(op).ino;
    }
}

/* A change that names no caller, such as a removal, is no copy. Without one that does, every user may have lost one. */
static bool spares_user(const struct cache *c, uint32_t uid)
{
    struct kv_lease_record record;
    struct kv_op op;
    bool has_callers = false;
    list_for_each(link, &c->stream.chunks)
    {
        for (struct reader in = reader_of(buf_slice(&chunk_of(link)->records)); kv_lease_record_next(&in, &record);) {
            if (!record.op.n || kv_op_decode(record.op, &op) || !op.caller.known) continue;
            if (op.caller.uid == uid) return false;
            has_callers = true;
        }
    }
    return has_callers;
}

uint64_t cache__border_after_loss(const struct cache *c, const struct kv_op *op)
{
    const bool removes =
        op->code == KV_UNLINK || op->code == KV_RMDIR || op->code == KV_RENAME || op->code == KV_SETATTR;
    return c->volumes && removes && spares_user(c, op->caller.uid) ? op->ino : 0;
}

bool cache__is_beside_stream(const struct cache *c, uint64_t ino)
{
    return !cache_may_write_back(c, ino) && !cache_has_unsent(c, ino);
}

/* Names that are out of date can form a cycle. */
uint64_t cache__rescue_home(const struct cache *c, uint64_t ino)
{
    char name[FS_NAME_MAX + 1];
    for (unsigned up = 0; cache_writeback_volumes(c) && ino && ino != c->root && up < FS_KEY_MAX; up++) {
        ino = cache__locate(c, ino, name);
        if (is_listed(c, ino)) return ino;
    }
    return c->root;
}

/* After a crash no volume is listed, so the store's present option counts too. */
bool cache__is_outside(const struct cache *c, const struct kv_reply *settings)
{
    struct fs_volume_settings found;
    if (settings->status < 0) return settings->status == -ENODEV;
    return fs_volume_settings_decode(settings->data, &found) && !is_listed(c, found.volume.id) &&
           found.volume.write_mode != FS_VOLUME_WRITES_BACK;
}
