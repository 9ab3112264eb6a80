/* hard_disk.c - a model of a hard disk, served from memory as a file for a loop device.
 *
 * usage: hard_disk FILE MIB [FLUSH_US]
 *
 * It mounts itself over FILE and serves one request at a time. The attribute user.counters has its figures.
 * With FLUSH_US, a flush takes that long, and nothing else takes any time. */
#define FUSE_USE_VERSION 31
#include <errno.h>
#include <fuse.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    BYTES_PER_US = 150,
    SEEK_US = 8000,
    FLUSH_US = 8000,
    TRACK_BYTES = 1 << 20, /* A shorter jump needs no seek. */
    SLEEP_MIN_US = 2000,   /* Shorter sleeps are too inexact. */
};

static struct {
    char *contents;
    int64_t size, head, requests, seeks, written, busy_us, slept_us;
    int64_t only_flush_us;
} disk;

static void work(int64_t us)
{
    disk.requests++;
    if (disk.only_flush_us) return;
    disk.busy_us += us;
    if (disk.busy_us - disk.slept_us < SLEEP_MIN_US) return;
    usleep((useconds_t)(disk.busy_us - disk.slept_us));
    disk.slept_us = disk.busy_us;
}

/* Returns NULL beyond the end of the disk. */
static char *pass_over(off_t offset, size_t bytes)
{
    int64_t distance = offset - disk.head, end = offset + (int64_t)bytes;
    if (end > disk.size) return NULL;
    if (llabs(distance) >= TRACK_BYTES) {
        disk.seeks++;
        work(SEEK_US + (end - offset) / BYTES_PER_US);
    } else {
        work((end - (distance > 0 ? disk.head : offset)) / BYTES_PER_US);
    }
    disk.head = end;
    return disk.contents + offset;
}

static int on_read(const char *path, char *buffer, size_t bytes, off_t offset, struct fuse_file_info *file)
{
    const char *place = pass_over(offset, bytes);
    if (place) memcpy(buffer, place, bytes);
    return place ? (int)bytes : -EIO;
}

static int on_write(const char *path, const char *buffer, size_t bytes, off_t offset, struct fuse_file_info *file)
{
    char *place = pass_over(offset, bytes);
    if (place) memcpy(place, buffer, bytes);
    disk.written += (int64_t)bytes;
    return place ? (int)bytes : -EIO;
}

static int on_fsync(const char *path, int only_data, struct fuse_file_info *file)
{
    work(FLUSH_US);
    if (disk.only_flush_us) usleep((useconds_t)disk.only_flush_us);
    return 0;
}

static int on_getattr(const char *path, struct stat *st, struct fuse_file_info *file)
{
    *st = (struct stat){.st_mode = S_IFREG | 0600, .st_nlink = 1, .st_size = disk.size};
    return 0;
}

static int on_getxattr(const char *path, const char *name, char *value, size_t size)
{
    if (strcmp(name, "user.counters") != 0) return -ENODATA;
    return snprintf(value, size, "requests=%" PRId64 " seeks=%" PRId64 " busy_us=%" PRId64 " written=%" PRId64,
                    disk.requests, disk.seeks, disk.busy_us, disk.written);
}

static void *on_init(struct fuse_conn_info *connection, struct fuse_config *config)
{
    config->direct_io = 1;
    return NULL;
}

int main(int argc, char **argv)
{
    static const struct fuse_operations operations = {.init = on_init,
                                                      .getattr = on_getattr,
                                                      .getxattr = on_getxattr,
                                                      .read = on_read,
                                                      .write = on_write,
                                                      .fsync = on_fsync};
    disk.size = argc == 3 || argc == 4 ? strtoll(argv[2], NULL, 10) << 20 : 0;
    disk.only_flush_us = argc == 4 ? strtoll(argv[3], NULL, 10) : 0;
    disk.contents = disk.size > 0 ? calloc(1, (size_t)disk.size) : NULL;
    if (!disk.contents) {
        fputs("usage: hard_disk FILE MIB [FLUSH_US], with as much free memory\n", stderr);
        return 2;
    }
    char foreground[] = "-f", one_thread[] = "-s";
    char *words[] = {argv[0], foreground, one_thread, argv[1], NULL};
    return fuse_main(4, words, &operations, NULL);
}
