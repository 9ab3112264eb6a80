/* handle.c - the state of one open file description, from OPEN or CREATE to RELEASE.
 *
 * read(2) and write(2) bypass the kernel's page cache (direct_io), because that cache can serve stale, torn and
 * uncommitted data. Kernels before 6.6 refuse shared mappings of such handles. On those kernels a handle that could be
 * mapped uses the page cache, unless it appends or the mount is strict. Read-only handles use it on every kernel if
 * the file is in a snapshot or the mount has -o pagecache. */
#include "mount/cache/modes.h"
#include "mount/cache/programs.h"
#include "mount/kernel/caching.h"
#include "mount/state.h"

#include <fcntl.h>
#include <stdlib.h>

static bool bypasses_page_cache(const struct mount *m, uint64_t ino, int flags)
{
    int access = flags & O_ACCMODE;
    if (access == O_RDONLY && (m->pagecache || mount__lends_freely(m, ino))) return false;
    return m->kernel.direct_mmap || m->strict || access == O_WRONLY || (access == O_RDWR && flags & O_APPEND);
}

static struct handle *add(struct mount *m, struct node *node)
{
    struct handle *h = xcalloc(1, sizeof *h);
    h->node = node;
    list_push_back(&m->handles, &h->link);
    node->handles++;
    return h;
}

struct handle *mount__handle_new(struct mount *m, struct node *node, struct fuse_file_info *fi)
{
    struct handle *h = add(m, node);
    struct slot slot = {.kind = SLOT_FILE, .target = node->ino, .synchronous = (fi->flags & O_DSYNC) != 0};
    slot.writable = (fi->flags & O_ACCMODE) != O_RDONLY;
    h->is_write_only = (fi->flags & O_ACCMODE) == O_WRONLY;
    if (fi->flags & O_TRUNC && cache_has_unsent(m->cache, node->ino)) slot.change = cache_last_change(m->cache);
    fi->fh = h->id = mount__slot_new(&m->ledger, slot, h);
    mount__note_open(m, node);
    fi->direct_io = bypasses_page_cache(m, node->ino, fi->flags);
    return h;
}

struct handle *mount__handle_restore(struct mount *m, uint64_t id)
{
    struct handle *h = add(m, mount__node_get(m, mount__slot(&m->ledger, id)->target));
    h->id = id;
    h->is_inherited = true;
    h->node->may_get_pid |= mount__slot(&m->ledger, id)->database.may_get_pid != 0;
    h->node->opens++;
    mount__node_settle(m, h->node);
    return h;
}

void mount__handle_note_write(struct mount *m, uint64_t id)
{
    const struct slot *file = mount__slot_find(&m->ledger, id);
    if (!file || file->kind != SLOT_FILE) return;
    const struct handle *h = mount__slot_object(&m->ledger, id);
    if (!h->opener || mount__handle_has_written(m, h)) return;
    mount__slot(&m->ledger, h->opener)->has_written = true;
    cache_writer_begins(m->cache, h->node->ino);
}

void mount__handle_free(struct mount *m, struct handle *h)
{
    if (h->opener) mount__slot_free(&m->ledger, h->opener);
    if (h->worker) mount__slot_free(&m->ledger, h->worker);
    mount__slot_close(&m->ledger, h->id);
    check(h->node->handles > 0);
    h->node->handles--;
    list_remove(&h->link);
    free(h);
}

void mount__handles_free(struct mount *m)
{
    list_for_each_safe(l, next, &m->handles) mount__handle_free(m, container_of(l, struct handle, link));
}
