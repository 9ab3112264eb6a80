/* space.c - see space.h. */
#include "mr/task/space.h"

#include <fcntl.h>
#include <linux/limits.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#include "mr/boundary.h"
#include "mr/util.h"
#include "util/descendants.h"

#define MARGIN_BYTES ((uint64_t)MIB) /* for the write that failed */
#define MARGIN_FILES 16U

/* The statistics of a mount, as `quorumfs stats --json` shows them. */
#define STATS_XATTR  "system.quorumfs.stats"
#define LAST_REFUSAL "\"last_refused_write_us\":"

static uint64_t written_by(pid_t pid)
{
    static const char label[] = "wchar: ";
    SCOPED_TEXT text = descendant_read(pid, "io");
    const char *field = text ? strstr(text, label) : NULL;
    return field ? strtoull(field + strlen(label), NULL, 0) : 0;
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
    SCOPED_TEXT path = str_printf("%s/" MR_PROBE_PREFIX "XXXXXX", directory);
    int fd = mkostemp(path, O_CLOEXEC);
    int rc = fd < 0 ? -errno : -posix_fallocate(fd, 0, (off_t)bytes);
    if (rc == 0) rc = file_sync(fd);
    if (fd >= 0) {
        (void)!ftruncate(fd, 0); /* A mount frees a deleted file only later. */
        close(fd);
        unlink(path);
    }
    return rc;
}

static int reserve_names(const char *directory)
{
    SCOPED_TEXT probe = str_printf("%s/" MR_PROBE_PREFIX "XXXXXX", directory);
    bool made = mkdtemp(probe) != NULL;
    int rc = made ? 0 : -errno;
    for (unsigned i = 1; i < MARGIN_FILES && rc == 0; i++) {
        SCOPED_TEXT path = str_printf("%s/%u", probe, i);
        if (mkdir(path, S_IRWXU) < 0) rc = -errno;
    }
    if (made) file_remove_tree(probe);
    return rc;
}

static int explain(struct buf *why, const char *path, const char *sign, int rc)
{
    buf_printf(why, "%sthe input may be good, because %s %s (%s); free some space and resume the job",
               why->n ? "; " : "", path, sign, strerror(-rc));
    return rc;
}

int mr__space_check(const char *directory, uint64_t bytes, struct buf *why)
{
    int rc = reserve(directory, bytes + MARGIN_BYTES);
    if (rc == 0) rc = reserve_names(directory);
    return rc == -ENOSPC || rc == -EDQUOT ? explain(why, directory, "is nearly full", rc) : 0;
}

bool mr__space_is_quorumfs(const char *path) { return getxattr(path, STATS_XATTR, NULL, 0) > 0; }

static bool has_refused_since(const char *path, uint64_t began)
{
    char *stats = xcalloc(XATTR_SIZE_MAX + 1, 1), *end = NULL;
    const char *field = getxattr(path, STATS_XATTR, stats, XATTR_SIZE_MAX) > 0 ? strstr(stats, LAST_REFUSAL) : NULL;
    const char *value = field ? field + strlen(LAST_REFUSAL) : "";
    uint64_t age_us = strtoull(value, &end, 10);
    bool refused = end != value && age_us <= (mr__now() - began) / NS_PER_US;
    free(stats);
    return refused;
}

/* A full disk that the command has not touched, such as that of its inputs, is no cause. */
static bool was_filled_since(const char *directory, uint64_t began)
{
    struct statvfs fs;
    struct stat st;
    if (statvfs(directory, &fs) || !fs.f_blocks || stat(directory, &st)) return false;
    bool is_full = fs.f_bavail * fs.f_frsize < MARGIN_BYTES || (fs.f_files && fs.f_favail < MARGIN_FILES);
    return is_full && st.st_mtime + 1 >= time(NULL) - (time_t)((mr__now() - began) / NS_PER_S);
}

int mr__space_look_back(const struct job *j, const char *input, uint64_t began, struct buf *why)
{
    const char *const mounted[] = {j->attempts, getenv("TMPDIR"), j->cwd, input}, *const used[] = {j->cwd, "/tmp"};
    for (size_t i = 0; i < sizeof mounted / sizeof *mounted; i++)
        if (mounted[i] && has_refused_since(mounted[i], began))
            return explain(why, mounted[i], "is in a mount that has refused a write, for a full disk or quota",
                           -ENOSPC);
    for (size_t i = 0; i < sizeof used / sizeof *used; i++)
        if (used[i] && was_filled_since(used[i], began)) return explain(why, used[i], "is nearly full", -ENOSPC);
    return 0;
}

static bool mentions(struct slice text, int error)
{
    const char *message = strerror(error);
    return text.n && memmem(text.p, text.n, message, strlen(message));
}

int mr__space_named_in(struct slice text)
{
    return mentions(text, ENOSPC) ? ENOSPC : mentions(text, EDQUOT) ? EDQUOT : 0;
}
