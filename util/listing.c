/* listing.c - see listing.h. */
#include "util/listing.h"

#include <stdlib.h>
#include <unistd.h>

#include "base/base.h"

struct listing listing_open(int at, const char *path, int flags)
{
    int fd = openat(at, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC | flags);
    DIR *stream = fd < 0 ? NULL : fdopendir(fd);
    if (stream) return (struct listing){.stream = stream, .fd = fd};
    const struct listing failed = {.fd = -1, .err = -errno};
    if (fd >= 0) close(fd);
    return failed;
}

void listing_close(struct listing *l)
{
    if (l->stream)
        closedir(l->stream);
    else if (l->err && l->fd >= 0)
        close(l->fd);
}

bool listing_next(struct listing *l)
{
    while (!l->err) {
        errno = 0;
        l->entry = readdir(l->stream);
        if (!l->entry) {
            l->err = -errno;
            break;
        }
        l->name = l->entry->d_name;
        if (strcmp(l->name, ".") != 0 && strcmp(l->name, "..") != 0) return true;
    }
    return false;
}

int listing_next_number(struct listing *l)
{
    while (listing_next(l)) {
        int number = (int)strtol(l->name, NULL, 10);
        if (number > 0) return number;
    }
    return 0;
}
