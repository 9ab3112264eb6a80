/* disk_store.c - see disk_store.h. */
#include "io/disk_store.h"

#include <fcntl.h>
#include <linux/btrfs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "io/io_priv.h"

/* Each btrfs subvolume has a device number of its own, although they share their space. */
static uint64_t filesystem_of(int dir)
{
    struct btrfs_ioctl_fs_info_args info = {0};
    struct statfs fs;
    struct stat st;
    bool btrfs = fstatfs(dir, &fs) == 0 && (uint32_t)fs.f_type == BTRFS_SUPER_MAGIC;
    if (btrfs && ioctl(dir, BTRFS_IOC_FS_INFO, &info) == 0) return hash64(0, info.fsid, sizeof info.fsid);
    return fstat(dir, &st) == 0 ? st.st_dev : 0;
}

struct io__store *io__store_new(const char *path, const struct io__files *data)
{
    struct io__store *store = xcalloc(1, sizeof *store + strlen(path) + 1);
    int root = open("/", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    memcpy(store->path, path, strlen(path) + 1);
    store->data_filesystem = filesystem_of(io__files_dir(data));
    store->root_filesystem = filesystem_of(root);
    if (root >= 0) close(root);
    return store;
}

static void release(struct io__store *store)
{
    if (store->files) io__files_close(store->files);
    store->files = NULL;
}

void io__store_free(struct io__store *store)
{
    release(store);
    free(store);
}

static int probe(struct io__store *store, bool create, struct disk_probe *out)
{
    struct stat opened, named;
    int err = store->files ? 0 : io__files_open_store(store->path, create, &store->files);
    if (err) return err;
    int dir = io__files_dir(store->files);
    if (fstat(dir, &opened) < 0 || stat(store->path, &named) < 0) return errno == ENOENT ? -ESTALE : -errno;
    if (opened.st_dev != named.st_dev || opened.st_ino != named.st_ino) return -ESTALE;
    out->filesystem = filesystem_of(dir);
    out->with_data = out->filesystem == store->data_filesystem;
    out->on_root = out->filesystem == store->root_filesystem;
    return io__files_space(store->files, &out->total, &out->avail);
}

static void add_file(void *list, const char *name, uint64_t size)
{
    struct disk_file file = {.size = size};
    snprintf(file.name, sizeof file.name, "%s", name);
    buf_append(list, &file, sizeof file);
}

int64_t io__store_run(struct io__store *store, const struct disk_io *io)
{
    if (io->op == DISK_PROBE) return probe(store, io->durable, io->p);
    if (io->op == DISK_RELEASE) {
        release(store);
        return 0;
    }
    check(store->files);
    return io->op == DISK_LIST ? io__files_list(store->files, add_file, io->p) : io__files_run(store->files, io);
}
