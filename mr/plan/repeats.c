/* repeats.c - see repeats.h. */
#include "mr/plan/repeats.h"

#include <linux/magic.h>
#include <stdlib.h>
#include <sys/vfs.h>

#include "mr/job/warning.h"

struct file_identity {
    struct {
        uint64_t inode, size;
        int64_t mtime_ns, ctime_s, ctime_ns;
    } file;
    dev_t device;
    size_t position;
    bool linked;
};

void mr__identities_add(struct buf *identities, const struct stat *st)
{
    struct file_identity identity = {
        .file = {st->st_ino, (uint64_t)st->st_size, mr__mtime(st), st->st_ctim.tv_sec, st->st_ctim.tv_nsec},
        .device = st->st_dev,
        .position = identities->n / sizeof identity,
        .linked = st->st_nlink > 1};
    buf_append(identities, &identity, sizeof identity);
}

static int compare_files(const struct file_identity *a, const struct file_identity *b)
{
    return memcmp(&a->file, &b->file, sizeof a->file);
}

static int by_file_and_position(const void *a, const void *b)
{
    const struct file_identity *x = a, *y = b;
    int order = compare_files(x, y);
    return order ? order : (x->position > y->position) - (x->position < y->position);
}

static bool is_on_fuse(const char *path)
{
    struct statfs fs;
    return statfs(path, &fs) == 0 && fs.f_type == FUSE_SUPER_MAGIC;
}

/* Two mounts of one cluster have different devices. Elsewhere, such twins are distinct files, as in Btrfs snapshots. */
static bool is_same_filesystem(const struct plan *p, const struct file_identity *a, const struct file_identity *b)
{
    if (a->device == b->device) return true;
    return a->file.ctime_ns && is_on_fuse(p->files[a->position].path) && is_on_fuse(p->files[b->position].path);
}

static bool is_repeat(const struct plan *p, const struct file_identity *first, const struct file_identity *later,
                      bool by_path)
{
    const char *kept = p->files[first->position].path;
    if (!kept) return false;
    return by_path ? strcmp(kept, p->files[later->position].path) == 0 : is_same_filesystem(p, first, later);
}

static void drop(struct plan *p, const struct file_identity *repeat, const struct file_identity *first)
{
    char **path = &p->files[repeat->position].path;
    const char *kept = p->files[first->position].path;
    if (repeat->linked && strcmp(*path, kept) != 0)
        mr__warn(&p->warnings, "%s is the same file as %s, so it is read once", *path, kept);
    free(*path);
    *path = NULL;
}

void mr__drop_repeats(struct plan *p, struct buf *identities, bool by_path)
{
    struct file_identity *v = (struct file_identity *)identities->p;
    size_t kept = 0;
    if (p->files_n == 0) return;
    qsort(v, p->files_n, sizeof *v, by_file_and_position);
    for (size_t i = 1, group = 0; i < p->files_n; i++) {
        if (compare_files(&v[group], &v[i]) != 0) group = i;
        size_t first = group;
        while (first < i && !is_repeat(p, &v[first], &v[i], by_path)) first++;
        if (first < i) drop(p, &v[i], &v[first]);
    }
    for (size_t i = 0; i < p->files_n; i++)
        if (p->files[i].path) p->files[kept++] = p->files[i];
    p->files_n = kept;
}
