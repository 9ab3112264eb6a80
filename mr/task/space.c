/* space.c - see space.h. */
#include "mr/task/space.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "mr/boundary.h"
#include "mr/util.h"
#include "util/descendants.h"

#define MARGIN_BYTES ((uint64_t)MIB) /* for the write that failed */
#define MARGIN_FILES 16U

static uint64_t written_by(pid_t pid)
{
    static const char label[] = "wchar: ";
    char *text = descendant_read(pid, "io");
    const char *field = text ? strstr(text, label) : NULL;
    uint64_t bytes = field ? strtoull(field + strlen(label), NULL, 0) : 0;
    free(text);
    return bytes;
}

/* A process inherits the count of each child that it has waited for. */
uint64_t mr__space_written(void)
{
    struct descendants all = descendants_of(getpid());
    uint64_t bytes = written_by(getpid());
    for (size_t i = 0; i < all.count; i++) bytes += written_by(all.pids[i]);
    free(all.pids);
    return bytes;
}

static int reserve(const char *directory, uint64_t bytes)
{
    struct statvfs fs;
    struct rlimit limit;
    /* A reservation that cannot succeed might still fill the disk for a moment. */
    if (statvfs(directory, &fs) == 0 && fs.f_blocks && fs.f_bfree * fs.f_frsize < bytes) return -ENOSPC;
    if (getrlimit(RLIMIT_FSIZE, &limit) == 0) bytes = min_u64(bytes, limit.rlim_cur);
    char *path = str_printf("%s/" MR_PROBE_PREFIX "XXXXXX", directory);
    int fd = mkostemp(path, O_CLOEXEC);
    int rc = fd < 0 ? -errno : -posix_fallocate(fd, 0, (off_t)bytes);
    if (rc == 0) rc = file_sync(fd);
    if (fd >= 0) {
        (void)!ftruncate(fd, 0); /* A mount frees a deleted file only later. */
        close(fd);
        unlink(path);
    }
    free(path);
    return rc;
}

static int reserve_names(const char *directory)
{
    char *probe = str_printf("%s/" MR_PROBE_PREFIX "XXXXXX", directory);
    bool made = mkdtemp(probe) != NULL;
    int rc = made ? 0 : -errno;
    for (unsigned i = 1; i < MARGIN_FILES && rc == 0; i++) {
        char *path = str_printf("%s/%u", probe, i);
        if (mkdir(path, S_IRWXU) < 0) rc = -errno;
        free(path);
    }
    if (made) file_remove_tree(probe);
    free(probe);
    return rc;
}

int mr__space_check(const char *directory, uint64_t bytes, struct buf *why)
{
    int rc = reserve(directory, bytes + MARGIN_BYTES);
    if (rc == 0) rc = reserve_names(directory);
    if (rc != -ENOSPC && rc != -EDQUOT) return 0;
    buf_printf(why, "%sthe input is not skipped, because %s is nearly full (%s); free some space and resume the job",
               why->n ? "; " : "", directory, err_text(rc));
    return rc;
}
