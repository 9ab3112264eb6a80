/* handle.c - the state of one open file description, from OPEN or CREATE to RELEASE.
 *
 * read(2) and write(2) bypass the kernel's page cache (direct_io), because that cache can serve stale, torn and
 * uncommitted data. Kernels before 6.6 refuse shared mappings of such handles. On those kernels a handle that could be
 * mapped uses the page cache, unless it appends or the mount is strict. */
#include "mount/state.h"

#include <fcntl.h>
#include <stdlib.h>

static bool bypasses_page_cache(const struct mount *m, int flags)
{
    int access = flags & O_ACCMODE;
    return m->kernel.direct_mmap || m->strict || access == O_WRONLY || (access == O_RDWR && flags & O_APPEND);
}

struct handle *mount__handle_new(struct mount *m, struct node *node, struct fuse_file_info *fi)
{
    struct handle *h = xcalloc(1, sizeof *h);
    h->node = node;
    h->synchronous = fi->flags & O_DSYNC;
    list_push_back(&m->handles, &h->link);
    node->handles++;
    fi->fh = (uint64_t)(uintptr_t)h;
    fi->direct_io = bypasses_page_cache(m, fi->flags);
    return h;
}

void mount__handle_free(struct handle *h)
{
    check(h->node->handles > 0);
    h->node->handles--;
    list_remove(&h->link);
    free(h);
}

void mount__handles_free(struct mount *m)
{
    list_for_each_safe(l, next, &m->handles) mount__handle_free(container_of(l, struct handle, link));
}
