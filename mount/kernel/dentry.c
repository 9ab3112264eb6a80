/* dentry.c - records the names under which the kernel has cached regular files and directories.
 *
 * A removed file stays in the store while the kernel refers to it (owed.c). After a removal on another mount, a cached
 * name alone would keep that reference indefinitely, so the mount asks the kernel to drop the file's names. The kernel
 * then sends FORGET unless a process still uses the file. No request ever waits for these notifications.
 * moved.c uses the names of directories. */
#include "mount/state.h"

#include <sys/stat.h>

#define INO_SIZE   sizeof(uint64_t)
#define PRUNES_MAX 10U
#define RETRY_NS   (100 * NS_PER_MS)

/* A key of dentries.by_inode: the inode number followed by a key of dentries.by_name. */
struct inode_key {
    uint8_t bytes[2 * INO_SIZE + FS_NAME_MAX];
};

static struct slice inode_key(struct inode_key *key, uint64_t ino, struct slice dentry)
{
    store_u64(key->bytes, ino);
    if (dentry.n) memcpy(key->bytes + INO_SIZE, dentry.p, dentry.n);
    return slice_of(key->bytes, INO_SIZE + dentry.n);
}

void mount__dentry_key(struct buf *key, uint64_t parent, const char *name)
{
    if (strlen(name) > FS_NAME_MAX) return;
    put_u64(key, parent);
    buf_append(key, name, strlen(name));
}

uint64_t mount__dentry_get(const struct dentries *d, struct slice dentry)
{
    struct slice value;
    return omap_get(d->by_name, dentry, &value) ? load_u64(value.p) : 0;
}

uint64_t mount__dentry_set(struct dentries *d, struct slice dentry, uint64_t ino)
{
    struct inode_key key;
    if (dentry.n == 0) return 0;
    uint64_t old = mount__dentry_get(d, dentry);
    if (old == ino) return old;
    if (old) omap_del(d->by_inode, inode_key(&key, old, dentry));
    if (ino) {
        omap_put(d->by_inode, inode_key(&key, ino, dentry), (struct slice){0});
        omap_put(d->by_name, dentry, slice_of(key.bytes, INO_SIZE));
    } else {
        omap_del(d->by_name, dentry);
    }
    return old;
}

/* Returns one name of the inode in `storage`. The result is empty if there is none. */
static struct slice find_name(const struct dentries *d, uint64_t ino, struct inode_key *storage)
{
    struct omap_iter it;
    if (!omap_seek(&it, d->by_inode, inode_key(storage, ino, (struct slice){0}))) return (struct slice){0};
    struct slice found = omap_iter_key(&it);
    if (load_u64(found.p) != ino) return (struct slice){0};
    memcpy(storage->bytes, found.p, found.n);
    return slice_of(storage->bytes + INO_SIZE, found.n - INO_SIZE);
}

static struct slice take_name(struct dentries *d, uint64_t ino, struct inode_key *storage)
{
    struct slice dentry = find_name(d, ino, storage);
    mount__dentry_set(d, dentry, 0);
    return dentry;
}

static uint64_t split(struct slice dentry, char name[FS_NAME_MAX + 1])
{
    memcpy(name, dentry.p + INO_SIZE, dentry.n - INO_SIZE);
    name[dentry.n - INO_SIZE] = '\0';
    return load_u64(dentry.p);
}

uint64_t mount__dentry_locate(const struct dentries *d, uint64_t ino, char name[FS_NAME_MAX + 1])
{
    return mount__dentry_choose(d, ino, 0, 0, name);
}

uint64_t mount__dentry_choose(const struct dentries *d, uint64_t ino, uint64_t preferred, uint64_t avoided,
                              char name[FS_NAME_MAX + 1])
{
    uint64_t dir = 0;
    struct inode_key first;
    struct omap_iter it;
    omap_seek(&it, d->by_inode, inode_key(&first, ino, (struct slice){0}));
    for (; it.valid && load_u64(omap_iter_key(&it).p) == ino; omap_next(&it)) {
        struct slice key = omap_iter_key(&it), dentry = slice_sub(key, INO_SIZE, key.n - INO_SIZE);
        uint64_t hash = mount__dentry_hash(dentry);
        if (!dir || hash != avoided) dir = split(dentry, name);
        if (hash != avoided && (!preferred || hash == preferred)) break;
    }
    return dir;
}

unsigned mount__dentry_classify(const struct dentries *d, uint64_t ino, unsigned (*classify)(struct slice name))
{
    struct inode_key first;
    struct omap_iter it;
    unsigned bits = 0;
    for (omap_seek(&it, d->by_inode, inode_key(&first, ino, (struct slice){0})); it.valid; omap_next(&it)) {
        struct slice key = omap_iter_key(&it);
        if (load_u64(key.p) != ino) break;
        bits |= classify(slice_sub(key, 2 * INO_SIZE, key.n - 2 * INO_SIZE));
    }
    return bits;
}

void mount__dentry_forget(struct dentries *d, uint64_t ino)
{
    struct inode_key storage;
    while (take_name(d, ino, &storage).n) continue;
}

uint64_t mount__dentry_bind(struct dentries *d, struct slice dentry, struct node *n)
{
    if (!n || !S_ISDIR(n->attr.mode)) return mount__dentry_set(d, dentry, n && S_ISREG(n->attr.mode) ? n->ino : 0);
    if (dentry.n == 0) return 0;
    n->placement.parent = load_u64(dentry.p);
    if (mount__dentry_get(d, dentry) == n->ino) return n->ino;
    mount__dentry_forget(d, n->ino); /* a directory has only one name */
    return mount__dentry_set(d, dentry, n->ino);
}

bool mount__dentry_drop(struct mount *m, uint64_t ino, struct notice *notice)
{
    struct inode_key storage;
    struct slice dentry = take_name(&m->nodes.dentries, ino, &storage);
    if (dentry.n == 0) return false;
    notice->ino = split(dentry, notice->name);
    mount__notify(m, notice);
    return true;
}

static bool is_being_resolved(const struct mount *m, struct slice dentry)
{
    list_for_each(l, &m->resolving)
    {
        if (slice_eq(buf_slice(&container_of(l, struct request, resolving)->dentry[0]), dentry)) return true;
    }
    return false;
}

static void evict_next(struct mount *m, const struct notice *previous);

/* The kernel drops a name whichever file has it by then, so a new file could appear as deleted. Pruning goes by inode
 * and therefore comes first. It spares the names in use, which the next round of owed.c evicts again. Returns whether a
 * notification is in flight. */
static bool evict(struct mount *m, uint64_t ino)
{
    struct inode_key storage;
    struct slice dentry = find_name(&m->nodes.dentries, ino, &storage);
    struct node *n = mount__node_find(m, ino);
    if (dentry.n == 0) return false;
    bool prunes = n && n->prunes < PRUNES_MAX && m->kernel.can_prune;
    if (!prunes && !is_being_resolved(m, dentry)) {
        put_u64(&m->nodes.dentries.evicting, ino); /* for its other names */
        return mount__dentry_drop(m, ino, &(struct notice){.done = evict_next});
    }
    mount__owed_soon(m, RETRY_NS);
    if (!prunes) return false;
    n->prunes++;
    mount__notify(m, &(struct notice){.ino = ino, .prune = true, .done = evict_next});
    return true;
}

/* One notification is in flight at a time, which leaves the other notifier threads free for pages. */
static void evict_next(struct mount *m, const struct notice *previous)
{
    struct dentries *d = &m->nodes.dentries;
    d->notifying = false;
    while (d->evicting.n && !d->notifying) {
        d->evicting.n -= INO_SIZE;
        d->notifying = evict(m, load_u64(d->evicting.p + d->evicting.n));
    }
}

void mount__dentry_evict(struct mount *m, uint64_t ino)
{
    put_u64(&m->nodes.dentries.evicting, ino);
    if (!m->nodes.dentries.notifying) evict_next(m, NULL);
}

void mount__dentries_init(struct dentries *d) { *d = (struct dentries){.by_name = omap_new(), .by_inode = omap_new()}; }

void mount__dentries_free(struct dentries *d)
{
    omap_free(d->by_name);
    omap_free(d->by_inode);
    buf_free(&d->evicting);
}
