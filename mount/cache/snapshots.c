/* snapshots.c - see snapshots.h.
 *
 * A snapshot that the cluster deletes on its own can stay visible for KV_VOUCH_NS. A lease on the list would let a
 * frozen mount delay the deletions that free a full disk. */
#include "mount/cache/snapshots.h"

#include "base/affix.h"
#include "fs/snapshots/narrowed.h"
#include <stdlib.h>
#include <sys/stat.h>

#include "mount/cache/name_key.h"
#include "mount/cache/tour.h"
#include "kv/proto/vouch.h"

#define IDLE_NS     (30 * NS_PER_S)
#define CONTENTS_NS (60 * NS_PER_S) /* far less than it takes until another snapshot gets the same tag */
#define ITSELF      slice_str("")

/* What (directory, name) or (inode, ITSELF) leads to. The row (tag, ITSELF) says that the snapshot exists. */
struct known {
    struct fs_attr attr;
    uint64_t until;
};

struct cache_snapshots {
    struct omap *young, *old; /* When the first is full, it replaces the second. */
    uint64_t generation_bytes;
    uint64_t used; /* 0: it is empty */
    struct cache_tour *tour;
};

static void next_generation(struct cache_snapshots *s)
{
    omap_free(s->old);
    s->old = s->young;
    s->young = omap_new();
}

static void remember(struct cache_snapshots *s, uint64_t ino, struct slice name, const struct fs_attr *attr,
                     uint64_t until)
{
    struct name_key key;
    const struct known known = {*attr, until};
    if (name.n > FS_NAME_MAX) return;
    if (omap_bytes(s->young) > s->generation_bytes) next_generation(s);
    omap_put(s->young, cache__name_key(&key, ino, name), slice_of(&known, sizeof known));
}

static struct known find(const struct cache_snapshots *s, uint64_t ino, struct slice name)
{
    struct name_key bytes;
    struct slice row;
    struct known known = {0};
    struct slice key = cache__name_key(&bytes, ino, name);
    if (omap_get(s->young, key, &row) || omap_get(s->old, key, &row)) memcpy(&known, row.p, sizeof known);
    return known;
}

uint64_t cache__snapshots_vouched(const struct cache_snapshots *s, uint64_t ino)
{
    return find(s, fs_tag_of(ino), ITSELF).until;
}

static bool look_up(const struct cache_snapshots *s, uint64_t ino, struct slice name, uint64_t now, struct fs_attr *out)
{
    struct known known = find(s, ino, name);
    *out = known.attr;
    return now < known.until;
}

static bool is_list(uint64_t ino) { return fs_tag_of(ino) == FS_TAG_LIST; }

static void remember_listing(struct cache_snapshots *s, uint64_t dir, struct slice entries, uint64_t now)
{
    struct slice name;
    struct fs_attr attr;
    struct fs_attr own;
    bool knows_own = look_up(s, dir, ITSELF, now, &own);
    for (struct reader in = reader_of(entries); kv_dirent_next(&in, &name, &attr);) {
        remember(s, dir, name, &attr, now + CONTENTS_NS);
        remember(s, attr.ino, ITSELF, &attr, now + CONTENTS_NS);
        if (knows_own && S_ISDIR(attr.mode)) remember(s, attr.ino, slice_str(".."), &own, now + CONTENTS_NS);
    }
}

void cache__snapshots_learn(struct cache_snapshots *s, const struct kv_op *op, uint64_t sent,
                            const struct kv_reply *reply)
{
    const struct fs_attr *attr = &reply->attr;
    if (reply->status == -ESTALE) cache__snapshots_clear(s);
    bool absent = reply->status == -ENOENT || reply->status == -ENODATA;
    /* A READ can come from a follower, which may not know of a deletion yet. */
    if ((reply->status < 0 && !absent) || op->code == KV_READ) return;
    s->used = max_u64(s->used, sent);
    if (!is_list(op->ino)) remember(s, fs_tag_of(op->ino), ITSELF, attr, sent + KV_VOUCH_NS);
    if (absent) return;
    uint64_t until = sent + (is_list(op->ino) || is_list(attr->ino) ? KV_VOUCH_NS : CONTENTS_NS);
    if (fs_tag_of(attr->ino)) {
        if (op->code == KV_LOOKUP) remember(s, op->ino, op->name, attr, until);
        remember(s, attr->ino, ITSELF, attr, until);
    }
    if (is_list(op->ino)) return;
    if (op->code == KV_READDIR) remember_listing(s, op->ino, reply->data, sent);
    if (op->code == KV_READDIR || op->code == KV_READLINK) cache__tour_visit(s->tour, op, reply, sent);
}

bool cache__snapshots_query(struct cache_snapshots *s, const struct kv_op *op, uint64_t now, struct kv_reply *reply)
{
    struct fs_attr attr;
    *reply = (struct kv_reply){0};
    s->used = now;
    if (op->name.n > FS_NAME_MAX || !fs_untagged(op->ino)) return false;
    if (slice_starts_with(op->name, slice_str(FS_NARROWED_XATTR))) return false; /* It depends on the present. */
    if (!is_list(op->ino) && !look_up(s, fs_tag_of(op->ino), ITSELF, now, &attr)) return false;
    switch (op->code) {
    case KV_LOOKUP:
        return op->name.n && look_up(s, op->ino, op->name, now, &reply->attr);
    case KV_GETATTR:
        return !(op->flags & CACHE_WITH_FLAGS) && look_up(s, op->ino, ITSELF, now, &reply->attr);
    case KV_GETXATTR:
    case KV_LISTXATTR:
        if (op->code == KV_GETXATTR) reply->status = -ENODATA;
        return look_up(s, op->ino, ITSELF, now, &attr) && !attr.has_xattr;
    case KV_READDIR:
    case KV_READLINK:
        if (!cache__tour_take(s->tour, op, now, CONTENTS_NS, reply)) return false;
        if (op->code == KV_READDIR) remember_listing(s, op->ino, reply->data, now);
        return true;
    default:
        return false;
    }
}

void cache__snapshots_clear(struct cache_snapshots *s)
{
    next_generation(s);
    next_generation(s);
    cache__tour_clear(s->tour);
    s->used = 0;
}

bool cache__snapshots_expire(struct cache_snapshots *s, uint64_t now)
{
    bool idle = s->used && now - s->used >= IDLE_NS;
    if (idle) cache__snapshots_clear(s);
    return idle;
}

uint64_t cache__snapshots_bytes(const struct cache_snapshots *s)
{
    return s->used ? omap_bytes(s->young) + omap_bytes(s->old) + cache__tour_bytes(s->tour) : 0;
}

struct cache_snapshots *cache__snapshots_new(struct kv_client *client, uint64_t bytes)
{
    struct cache_snapshots *s = xmalloc(sizeof *s);
    *s = (struct cache_snapshots){.young = omap_new(),
                                  .old = omap_new(),
                                  .generation_bytes = bytes / 4,
                                  .tour = cache__tour_new(client, bytes / 2)};
    return s;
}

void cache__snapshots_free(struct cache_snapshots *s)
{
    cache__tour_free(s->tour);
    omap_free(s->young);
    omap_free(s->old);
    free(s);
}
