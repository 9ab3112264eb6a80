/* drafts.c - see drafts.h. */
#include "kv/store/snapshots/drafts.h"

#include <sys/stat.h>

#include "base/affix.h"
#include "fs/accounts/marks.h"
#include "kv/store/store.h"

enum { PART_DRAFT = 9, EXAMINED_MAX = 4096 }; /* volume_schedule.h has the lower parts. */

#define KEY(dir, name) ROW_KEY(ROW_VOLUME_SNAPSHOT, PART_DRAFT, dir, hash64(0, (name).p, (name).n))

static bool is_draft(struct slice name) { return slice_starts_with(name, slice_str(FS_DRAFT_PREFIX)); }

static void add(struct kv__store *st, uint64_t dir, struct slice name)
{
    uint8_t value[2 * sizeof(uint64_t)];
    store_u64(value, fs_child(&st->fs, dir, name, NULL));
    store_u64(value + sizeof(uint64_t), st->cur.mount ? 0 : st->cur.id);
    if (is_draft(name)) omap_put(st->map, KEY(dir, name), slice_of(value, sizeof value));
}

void kv__drafts_after(struct kv__store *st, const struct kv_op *op, const struct kv_reply *reply)
{
    const bool removes = op->code == KV_RENAME || op->code == KV_RMDIR || op->code == KV_VOLUME_DELETE;
    if (st->level < LEVEL_0_15 || (!removes && op->code != KV_MKNOD) || !is_draft(op->name)) return;
    if (!removes && S_ISDIR(reply->attr.mode) && !st->cur.mount) add(st, op->ino, op->name);
    if (!removes || !omap_get(st->map, KEY(op->ino, op->name), &(struct slice){0})) return;
    omap_del(st->map, KEY(op->ino, op->name));
    if (op->code == KV_RENAME) add(st, op->ino2, op->name2);
}

/* An import or the deletion of a key can remove a draft and leave its row. */
uint32_t kv__drafts_abandoned(const struct kv__store *st, bool (*is_running)(void *ctx, uint64_t session), void *ctx,
                              struct buf *key)
{
    struct omap_iter it;
    struct fs_attr attr;
    uint32_t count = 0;
    uint64_t running = UINT64_MAX;
    const struct slice prefix = ROW_KEY(ROW_VOLUME_SNAPSHOT, PART_DRAFT);
    omap_seek(&it, st->map, prefix);
    for (unsigned i = 0; i < EXAMINED_MAX && it.valid && slice_starts_with(omap_iter_key(&it), prefix);
         i++, omap_next(&it)) {
        struct reader in = reader_of(omap_iter_value(&it));
        const uint64_t ino = get_u64(&in), session = get_u64(&in);
        if (session == running || (session && is_running(ctx, session)))
            running = session;
        else if (fs_getattr(&st->fs, ino, &attr) == 0 && attr.nlink && count++ == 0)
            fs_volume_label(&st->fs, ino, key);
    }
    return count;
}
