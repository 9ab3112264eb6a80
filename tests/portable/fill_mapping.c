/* fill_mapping.c - fills a file with the letter x through a mapping, and fails if msync(2) does. */
#include <err.h>
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

int main(int argc, char **argv)
{
    struct stat st;
    if (argc != 2) errx(2, "usage: fill-mapping FILE");
    int fd = open(argv[1], O_RDWR | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st) != 0) err(2, "%s", argv[1]);
    size_t size = (size_t)st.st_size;
    void *bytes = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (bytes == MAP_FAILED) err(2, "mmap");
    memset(bytes, 'x', size);
    if (msync(bytes, size, MS_SYNC) != 0) err(1, "msync");
    return 0;
}
