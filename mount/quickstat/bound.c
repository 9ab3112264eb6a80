/* bound.c - finds the directories that are bound in the mount's namespace. The kernel holds their attributes for as
 * long as they are mounted, whereas the mount loses its nodes in a crash and in a walk of a large tree. */
#include <fcntl.h>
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

static void on_searched(struct mount *m, const struct notice *notice)
{
    m->quickstat->bound.searching = false;
    m->quickstat->bound.valid_until = clock_now(m->clock) + VALID_NS;
}

int quickstat__find_bound(struct mount *m, uint64_t id, struct fs_attr *out)
{
    struct bound_dirs *bound = &m->quickstat->bound;
    if (!bound->searching && clock_now(m->clock) >= bound->valid_until) {
        bound->searching = true;
        buf_clear(&bound->attrs);
        mount__notify(m, &(struct notice){.run = search, .arg = m, .done = on_searched});
    }
    if (bound->searching) return -EAGAIN;
    for (size_t at = 0; at < bound->attrs.n; at += sizeof *out) {
        memcpy(out, bound->attrs.p + at, sizeof *out);
        if (out->ino != mount__shown_inode(&m->root, mount__inode_of(id))) continue;
        out->ino = id;
        return 0;
    }
    return -ENOENT;
}
