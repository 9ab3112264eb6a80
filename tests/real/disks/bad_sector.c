/* bad_sector.c - a preloaded library that fails each read of page $BAD_PAGE of the file $BAD_FILE with EIO. It reports
 * that on stderr, so that a test can tell that the fault has occurred. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { PAGE_BYTES = 4096 };

ssize_t pread64(int fd, void *buf, size_t nbytes, off64_t offset)
{
    struct stat bad, opened;
    const char *file = getenv("BAD_FILE"), *page = getenv("BAD_PAGE");
    off64_t start = page ? strtol(page, NULL, 10) * PAGE_BYTES : 0;
    if (!file || offset >= start + PAGE_BYTES || offset + (off64_t)nbytes <= start || stat(file, &bad) ||
        fstat(fd, &opened) || bad.st_ino != opened.st_ino || bad.st_dev != opened.st_dev)
        return syscall(SYS_pread64, fd, buf, nbytes, offset);
    fputs("bad sector\n", stderr);
    errno = EIO;
    return -1;
}
