/* loss.c - reports changes that were not applied, and keeps programs from building on them. */
#include "cache/state.h"

#include <sys/stat.h>

static struct slice key_of(const uint64_t *ino) { return slice_of(ino, sizeof *ino); }

void cache__losses_init(struct cache *c)
{
    c->losses = (struct losses){.unsynced = omap_new(), .damaged = omap_new()};
    list_init(&c->losses.rescues);
}

void cache__losses_free(struct cache *c)
{
    cache__rescues_free(c);
    omap_free(c->losses.unsynced);
    omap_free(c->losses.damaged);
}

static uint64_t log_dirty(const struct cache *c, const char *prefix)
{
    char path[LOGGED_PATH_BYTES];
    uint64_t count = 0;
    list_for_each(link, &c->entries.lru)
    {
        const struct entry *e = container_of(link, struct entry, lru);
        if (!cache__dirty(c, e)) continue;
        trace_error(c->config.trace, "write-back: %s %s (inode %llu)", prefix,
                    cache__path(c, e->ino, path, sizeof path), (unsigned long long)e->ino);
        count++;
    }
    return count;
}

uint64_t cache_log_uncommitted(const struct cache *c, const char *prefix)
{
    uint64_t count = log_dirty(c, prefix);
    return count + cache__rescue_log(c, prefix);
}

static void mark_damaged(struct cache *c, const struct chunk *chunk)
{
    struct base base;
    for (size_t at = 0; chunk_next_base(chunk, &at, &base);)
        if (!S_ISDIR(base.attr.mode)) omap_put(c->losses.damaged, key_of(&base.attr.ino), (struct slice){0});
}

void cache__lose_changes(struct cache *c, const char *reason)
{
    uint64_t count = log_dirty(c, "could not apply changes to");
    trace_error(c->config.trace,
                "write-back: changes to %llu files and directories were not applied: %s. The data that programs wrote "
                "is being saved in lost+found. The affected files cannot be renamed until they are written again",
                (unsigned long long)count, reason);
    c->stats.losses++;
    c->losses.unreported = true;
    list_for_each(link, &c->entries.lru)
    {
        const struct entry *e = container_of(link, struct entry, lru);
        if (!cache__dirty(c, e)) continue;
        omap_put(c->losses.unsynced, key_of(&e->ino), (struct slice){0});
        c->config.hooks.lost(c->config.hooks.arg, e->ino);
    }
    list_for_each(link, &c->stream.chunks) mark_damaged(c, chunk_of(link));
    cache__fail_dependents(c);
    cache__rescue_start(c);
}

bool cache__take_loss(struct cache *c, uint64_t ino)
{
    bool lost = omap_del(c->losses.unsynced, key_of(&ino)) || c->losses.unreported;
    c->losses.unreported = false;
    return lost;
}

bool cache__damaged(const struct cache *c, uint64_t ino)
{
    struct slice unused;
    return omap_get(c->losses.damaged, key_of(&ino), &unused);
}

/* An append, or a write in the middle, would keep the damage. */
void cache__note_rewrite(struct cache *c, const struct kv_op *op)
{
    bool empties = op->code == KV_SETATTR && op->flags & FS_SET_SIZE && op->len == 0;
    bool writes_start = op->code == KV_WRITE && op->flags == 0 && op->off == 0;
    if (empties || writes_start) omap_del(c->losses.damaged, key_of(&op->ino));
    if (op->code == KV_COPY_RANGE && op->off2 == 0) omap_del(c->losses.damaged, key_of(&op->ino2));
}
