/* disk_store.c - see disk_store.h. */
#include "io/disk_store.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "io/disk_site.h"
#include "io/io_priv.h"

struct io__store *io__store_new(const char *path, const struct io__files *data)
{
    struct io__store *store = xcalloc(1, sizeof *store + strlen(path) + 1);
    memcpy(store->path, path, strlen(path) + 1);
    store->data_filesystem = io__filesystem_of(io__files_dir(data));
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

/* The path is judged while the directory is open, so that probe() notices a mount or unmount in between. */
static int open_store(struct io__store *store, bool create)
{
    create = create && !io__site_doubt(store->path, store->data_filesystem);
    int err = io__files_open_store(store->path, create, &store->files);
    if (err) return err;
    store->filesystem = io__filesystem_of(io__files_dir(store->files));
    store->doubt = io__site_doubt(store->path, store->data_filesystem);
    return 0;
}

static int probe(struct io__store *store, bool create, struct disk_probe *out)
{
    struct stat opened, named;
    int err = store->files ? 0 : open_store(store, create);
    if (err) return err;
    int dir = io__files_dir(store->files);
    if (fstat(dir, &opened) < 0 || stat(store->path, &named) < 0) return errno == ENOENT ? -ESTALE : -errno;
    if (opened.st_dev != named.st_dev || opened.st_ino != named.st_ino) return -ESTALE;
    out->filesystem = store->filesystem;
    out->with_data = store->filesystem == store->data_filesystem;
    out->doubt = store->doubt;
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
