/* bound.c - finds the directories that are bound in the mount's namespace. The kernel holds their attributes for as
 * long as they are mounted, whereas the mount loses its nodes in a crash and in a walk of a large tree. */
#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "mount/quickstat/state.h"
#include "util/mounts.h"
#include "util/path.h"

#define VALID_NS NS_PER_S

static int64_t ns_of(struct statx_timestamp t) { return (int64_t)((uint64_t)t.tv_sec * NS_PER_S + t.tv_nsec); }

static struct fs_attr attr_of(const struct statx *st)
{
    return (struct fs_attr){.ino = st->stx_ino,
                            .mode = st->stx_mode,
                            .nlink = st->stx_nlink,
                            .uid = st->stx_uid,
                            .gid = st->stx_gid,
                            .size = st->stx_size,
                            .blocks = st->stx_blocks,
                            .atime = ns_of(st->stx_atime),
                            .mtime = ns_of(st->stx_mtime),
                            .ctime = ns_of(st->stx_ctime),
                            .btime = ns_of(st->stx_btime)};
}

static bool path_needs_cluster(const struct mounts *mounts, const char *path)
{
    for (const struct mounts_row *row = mounts->v; row < mounts->v + mounts->n; row++)
        if (row->is_quorumfs && path_is_within(path, row->point) && strcmp(path, row->point) != 0) return true;
    return false;
}

/* A notifier thread runs it, because any path can block. */
static int search(const void *mount)
{
    const struct mount *m = mount;
    struct mounts mounts = mounts_read(0);
    for (const struct mounts_row *row = mounts.v; row < mounts.v + mounts.n; row++) {
        struct statx st;
        if (row->device != m->device || strcmp(row->root, "/") == 0) continue;
        if (path_needs_cluster(&mounts, row->point)) continue;
        if (statx(AT_FDCWD, row->point, AT_STATX_DONT_SYNC | AT_SYMLINK_NOFOLLOW, STATX_BASIC_STATS, &st)) continue;
        const struct fs_attr attr = attr_of(&st);
        if (S_ISDIR(attr.mode) && makedev(st.stx_dev_major, st.stx_dev_minor) == m->device)
            buf_append(&m->quickstat->bound.attrs, &attr, sizeof attr);
    }
    mounts_free(&mounts);
    return 0;
}

static const struct fs_attr *find_attr(const struct mount *m, uint64_t ino)
{
    const struct buf *found = &m->quickstat->bound.attrs;
    const struct fs_attr *attrs = (const struct fs_attr *)found->p;
    for (size_t i = 0; i < found->n / sizeof *attrs; i++)
        if (attrs[i].ino == mount__shown_inode(&m->root, ino)) return &attrs[i];
    return NULL;
}

static void on_searched(struct mount *m, const struct notice *notice)
{
    struct quickstat *q = m->quickstat;
    const struct fs_attr *attrs = (const struct fs_attr *)q->bound.attrs.p;
    q->bound.searching = false;
    q->bound.valid_until = clock_now(m->clock) + VALID_NS;
    for (size_t i = 0; i < q->bound.attrs.n / sizeof *attrs; i++)
        quickstat__get_known(m, quickstat__dir_of(m, attrs[i].ino | fs_tag_of(m->root.ino)));
    list_for_each_safe(link, next, &q->known)
    {
        struct known_dir *known = container_of(link, struct known_dir, link);
        if (!known->dir || find_attr(m, known->dir)) continue;
        if (known->refresh.calling) mount__call_cancel(m, &known->refresh.call);
        quickstat__drop_known(known);
        quickstat__save_soon(m);
    }
}

static void start_search(struct mount *m)
{
    m->quickstat->bound.searching = true;
    buf_clear(&m->quickstat->bound.attrs);
    mount__notify(m, &(struct notice){.run = search, .arg = m, .done = on_searched});
}

void quickstat__watch_bound(struct mount *m)
{
    struct bound_dirs *bound = &m->quickstat->bound;
    struct pollfd table = {.fd = bound->table_fd, .events = POLLPRI};
    if (bound->searching || (table.fd >= 0 && poll(&table, 1, 0) <= 0)) return;
    if (table.fd < 0) bound->table_fd = open("/proc/self/mountinfo", O_RDONLY | O_CLOEXEC);
    start_search(m);
}

int quickstat__find_bound(struct mount *m, uint64_t id, struct fs_attr *out)
{
    struct bound_dirs *bound = &m->quickstat->bound;
    if (!bound->searching && clock_now(m->clock) >= bound->valid_until) start_search(m);
    if (bound->searching) return -EAGAIN;
    const struct fs_attr *found = find_attr(m, mount__inode_of(id));
    if (found) *out = *found;
    return found ? 0 : -ENOENT;
}
