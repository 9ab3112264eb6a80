/* journals.c - see journals.h. A closed journal can lose its node, so the slots have their own index. */
#include "mount/journals.h"

#include "mount/cache/modes.h"

#define SYNCED_MAX 16384U /* Beyond that, the lowest inode numbers are forgotten. A journal is a new file. */

/* Returns the slot, or 0. */
static uint64_t find(const struct mount *m, uint64_t ino)
{
    struct slice slot;
    return m->synced && omap_get(m->synced, ORDERED_KEY(ino), &slot) ? load_u64(slot.p) : 0;
}

void mount__journal_removed(struct mount *m, uint64_t ino)
{
    const uint64_t slot = find(m, ino);
    if (!slot) return;
    omap_del(m->synced, ORDERED_KEY(ino));
    mount__slot_free(&m->ledger, slot);
}

/* The slot replaces an earlier one of its file. */
void mount__journal_restore(struct mount *m, uint64_t slot)
{
    struct omap_iter lowest;
    const uint64_t ino = mount__slot(&m->ledger, slot)->target;
    if (!m->synced) m->synced = omap_new();
    mount__journal_removed(m, ino);
    if (omap_count(m->synced) >= SYNCED_MAX && omap_seek(&lowest, m->synced, slice_str("")))
        mount__journal_removed(m, mount__slot(&m->ledger, load_u64(omap_iter_value(&lowest).p))->target);
    omap_put(m->synced, ORDERED_KEY(ino), slice_of(&slot, sizeof slot));
}

void mount__journal_synced(struct mount *m, uint64_t ino, pid_t thread)
{
    const struct slot synced = {.kind = SLOT_SYNCED, .target = ino, .pid = (uint32_t)thread};
    if (cache_may_write_back(m->cache, mount__inode_of(ino)))
        mount__journal_restore(m, mount__slot_new(&m->ledger, synced, NULL));
}

bool mount__journal_ends(const struct request *r)
{
    if (r->call.op.code != KV_UNLINK || !r->dentry[0].n || !r->m->synced) return false;
    const uint64_t slot = find(r->m, mount__dentry_get(&r->m->nodes.dentries, buf_slice(&r->dentry[0])));
    return slot && mount__slot(&r->m->ledger, slot)->pid == (uint32_t)fuse_req_ctx(r->req)->pid;
}
