/* faulty_image.c - a FUSE filesystem that shows the file `image` as the backing file of a faulty loop device.
 *
 * A read fails if it includes the text UNREADABLE while the file `bad` exists. All reads wait while `hang` exists. */
#define FUSE_USE_VERSION 31
#include <errno.h>
#include <fuse.h>
#include <string.h>
#include <unistd.h>

static const char mark[] = "UNREADABLE";
static int backing, home;

static int exists(const char *name) { return faccessat(home, name, F_OK, 0) == 0; }

static int on_getattr(const char *path, struct stat *out, struct fuse_file_info *info) { return fstat(backing, out); }

static int on_read(const char *path, char *to, size_t size, off_t offset, struct fuse_file_info *info)
{
    while (exists("hang")) sleep(1);
    ssize_t got = pread(backing, to, size, offset);
    if (got < 0 || (exists("bad") && memmem(to, (size_t)got, mark, sizeof mark - 1))) return -EIO;
    return (int)got;
}

static int on_write(const char *path, const char *from, size_t size, off_t offset, struct fuse_file_info *info)
{
    return pwrite(backing, from, size, offset) == (ssize_t)size ? (int)size : -EIO;
}

static void *on_init(struct fuse_conn_info *connection, struct fuse_config *config)
{
    config->direct_io = 1;
    return NULL;
}

int main(int argc, char **argv)
{
    const struct fuse_operations operations = {
        .init = on_init, .getattr = on_getattr, .read = on_read, .write = on_write};
    home = open(".", O_RDONLY | O_CLOEXEC);
    backing = open("image", O_RDWR | O_CLOEXEC);
    return backing < 0 ? 1 : fuse_main(argc, argv, &operations, NULL);
}
