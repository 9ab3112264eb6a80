/* slow_links.c - see slow_links.h. */
#include "mount/slow_links.h"

#include "mount/libfuse.h"

#include <errno.h>
#include <fuse.h>
#include <pthread.h>
#include <string.h>
#include <sys/mount.h>

#define IDLE_THREADS 2U

static int get_attributes(const char *path, struct stat *st, struct fuse_file_info *file)
{
    *st = (struct stat){.st_mode = strcmp(path, "/") == 0 ? S_IFDIR | S_IRWXU : S_IFLNK | ACCESSPERMS, .st_nlink = 1};
    return 0;
}

static int read_link(const char *path, char *target, size_t size)
{
    const struct fuse_context *context = fuse_get_context();
    const struct slow_links *links = context->private_data;
    return links->resolve(links->arg, context->pid, path + 1, target, size);
}

static int list_nothing(const char *path, void *list, fuse_fill_dir_t add, off_t offset, struct fuse_file_info *file,
                        enum fuse_readdir_flags flags)
{
    return 0;
}

static void *serve(void *fuse)
{
    fuse_loop_mt(fuse, &(struct fuse_loop_config){.max_idle_threads = IDLE_THREADS});
    return NULL;
}

void slow_links_unmount(const char *point) { umount2(point, MNT_DETACH | UMOUNT_NOFOLLOW); }

int slow_links_mount(struct slow_links *links, const char *point)
{
    static const struct fuse_operations operations = {
        .getattr = get_attributes, .readlink = read_link, .readdir = list_nothing};
    char *argv[] = {"quorumfs-links", "-oro", NULL};
    struct fuse_args args = FUSE_ARGS_INIT(2, argv);
    struct fuse *fuse = fuse_new(&args, &operations, sizeof operations, links);
    pthread_t thread;
    fuse_opt_free_args(&args);
    if (!fuse) return -ENOMEM;
    const int err = fuse_mount(fuse, point) != 0 ? -EIO : -pthread_create(&thread, NULL, serve, fuse);
    if (!err) return -pthread_detach(thread);
    fuse_unmount(fuse);
    fuse_destroy(fuse);
    return err;
}
