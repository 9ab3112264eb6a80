/* keep.c - see keep.h. */
#include "mr/task/keep.h"

#include <fcntl.h>
#include <limits.h>
#include <unistd.h>

#include "mr/plan/state/access.h"
#include "mr/util.h"

/* ---- results that depend on the path of their attempt, which ends with the job ---- */

#define END_BYTES ((uint64_t)32 * MIB)

static bool contains(int fd, uint64_t from, uint64_t to, struct slice text)
{
    SCOPED_TEXT chunk = xmalloc(min_u64(to - from, MIB) + text.n);
    bool found = false;
    for (; !found && from < to; from += MIB) {
        int64_t n = file_read_at(fd, chunk, min_u64(to - from, MIB + text.n), from);
        found = n > 0 && memmem(chunk, (size_t)n, text.p, text.n);
    }
    return found;
}

/* Returns -EINVAL and `why` if the result would not work in the output, and otherwise 0. It reads only the ends of a
 * large file. The job's ID is random, and survives the usual ways to escape a path. */
static int check_file(const struct mr_result *result, int fd, const char *job_id, struct buf *why)
{
    SCOPED_TEXT mark = str_printf(".mr-%s", job_id);
    uint64_t size = (uint64_t)result->st->st_size, head = size > 2 * END_BYTES ? END_BYTES : size;
    bool found = contains(fd, 0, head, slice_str(mark)) ||
                 (head < size && contains(fd, size - END_BYTES, size, slice_str(mark)));
    if (found)
        buf_printf(
            why,
            "the result %s contains the temporary path of {out}, which ends with the job; let the command change "
            "to the directory of {out} and use relative names",
            result->name);
    return found ? -EINVAL : 0;
}

static bool leaves_attempt(const char *name, const char *target)
{
    for (; mr__starts_with(slice_str(target), slice_str("../")); target += strlen("../"), name++) {
        name = strchr(name, '/');
        if (!name) return true;
    }
    return false;
}

/* A relative link that leads outside and dangles now was probably written for its final location. */
static int check_link(const struct mr_result *result, const char *job_id, struct buf *why)
{
    char target[PATH_MAX] = "";
    if (readlink(result->path, target, sizeof target - 1) < 0) return 0;
    if (!strstr(target, job_id) && !(leaves_attempt(result->name, target) && access(result->path, F_OK) == 0)) return 0;
    buf_printf(why,
               "the link %s works only at the temporary path of {out}; link to other results by a relative path, and "
               "to anything else by an absolute one",
               result->name);
    return -EINVAL;
}

/* ---- keeping them ---- */

/* Root gives the directory away at once, so that the job's user can remove it if the attempt is killed. */
int mr__keep_make_directory(struct mr_keeping *k, const char *path)
{
    if (mkdir(path, ACCESSPERMS) < 0 || stat(path, &k->created) < 0) return -errno;
    if (geteuid() == 0) mr__access_adopt(path, &k->created, &k->created, &k->attempts);
    return 0;
}

/* Directories need no sync, because the coordinator notices a missing name by the tally. */
int mr__keep_result(void *keeping, const struct mr_result *result)
{
    const struct mr_keeping *k = keeping;
    const struct program_context *c = k->context;
    mode_t mode = result->st->st_mode;
    c->touch(c->arg, 0);
    if (S_ISDIR(mode) && (mode & S_IRWXU) != S_IRWXU && chmod(result->path, mode | S_IRWXU) < 0) return -errno;
    mr__access_adopt(result->path, result->st, &k->created, &k->attempts);
    if (S_ISLNK(mode)) return check_link(result, c->job, k->why);
    if (!S_ISREG(mode)) return 0;
    int fd = open(result->path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return -errno;
    int rc = k->knows_path ? check_file(result, fd, c->job, k->why) : 0;
    if (rc == 0) rc = file_sync(fd);
    close(fd);
    return rc;
}
