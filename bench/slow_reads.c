/* With LD_PRELOAD, makes each read of a node take 200 ms while the file $SLOW_READS_FLAG exists. The reads run one at a
 * time, and none is served from the page cache. */
#include <errno.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/uio.h>
#include <unistd.h>

#define READ_MICROSECONDS 200000

static bool is_slow(void)
{
    const char *flag = getenv("SLOW_READS_FLAG");
    return flag && access(flag, F_OK) == 0;
}

ssize_t pread(int fd, void *buf, size_t nbytes, off_t offset)
{
    static pthread_mutex_t head = PTHREAD_MUTEX_INITIALIZER;
    if (is_slow()) {
        pthread_mutex_lock(&head);
        usleep(READ_MICROSECONDS);
        pthread_mutex_unlock(&head);
    }
    return preadv(fd, &(struct iovec){buf, nbytes}, 1, offset);
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
ssize_t preadv2(int fd, const struct iovec *parts, int count, off_t offset, int flags)
{
    if (!is_slow()) return preadv(fd, parts, count, offset);
    errno = EAGAIN;
    return -1;
}
