/* unchanged.c - see unchanged.h. */
#include "mr/plan/unchanged.h"

#include <fcntl.h>
#include <unistd.h>

#include "mr/input/source.h"
#include "mr/util.h"

#define MARKED_BYTES ((size_t)64 * KIB)

int64_t mr__mtime(const struct stat *st) { return st->st_mtim.tv_sec * (int64_t)NS_PER_S + st->st_mtim.tv_nsec; }

int mr__input_mark(int fd, uint64_t size, uint64_t *mark)
{
    struct stat st;
    if (fstat(fd, &st) < 0) return -errno;
    size_t n = min_u64(size, MARKED_BYTES);
    SCOPED_TEXT ends = xmalloc(2 * n + 1);
    int64_t got = file_read_at(fd, ends, n, 0);
    if (got == (int64_t)n) got = file_read_at(fd, ends + n, n, size - n);
    if (got == (int64_t)n) *mark = hash64(st.st_ino, ends, 2 * n) | 1;
    if (got < 0) return (int)got;
    return got == (int64_t)n ? 0 : -ESTALE;
}

static int check_mark(const struct input_file *file, int fd)
{
    uint64_t mark = 0;
    int rc = mr__input_mark(fd, file->size, &mark);
    return rc == 0 && mark != file->mark ? -ESTALE : rc;
}

static int check_attributes(const struct input_file *file, const struct stat *st)
{
    return (uint64_t)st->st_size == file->size && mr__mtime(st) == file->mtime_ns ? 0 : -ESTALE;
}

int mr__input_check(const struct input_file *file, int fd)
{
    struct stat opened, named;
    if (fd < 0 || fstat(fd, &opened) < 0) return -errno;
    if (!file->mark) return check_attributes(file, &opened);
    if (stat(file->path, &named) < 0) return -errno;
    return named.st_ino == opened.st_ino ? check_mark(file, fd) : -ESTALE;
}

int mr__input_check_path(const struct input_file *file, const char *path)
{
    struct stat st;
    if (stat(path, &st) < 0) return -errno;
    if (!file->mark || !S_ISREG(st.st_mode)) return check_attributes(file, &st);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return -errno;
    int rc = check_mark(file, fd);
    close(fd);
    return rc;
}

int mr__input_explain(const struct input_file *file, const struct format *f, int err, struct buf *why)
{
    struct stat st;
    mr__input_error(why, err, file->path);
    if (err != -ESTALE) return err;
    if (file->mark)
        buf_printf(why, ": it was replaced, shortened or overwritten, as when a log is rotated; start the job again, "
                        "and only on hosts that see this same file, because --growing accepts no copy of it");
    else if (mr__input_may_grow(f) && stat(file->path, &st) == 0 && (uint64_t)st.st_size > file->size)
        buf_printf(why, "; if --input names a log that is being appended to, start the job again with --growing");
    return err;
}

bool mr__input_has_changed(const struct input_file *file, int64_t began_ns)
{
    struct stat st;
    if (stat(file->path, &st) == 0) return mr__input_check_path(file, file->path) == -ESTALE;
    if (errno != ENOENT) return false;
    SCOPED_TEXT parent = mr__str(mr__parent(file->path));
    return stat(parent, &st) == 0 && mr__mtime(&st) >= began_ns;
}

int64_t mr__job_began(const char *job_dir)
{
    struct stat st;
    SCOPED_TEXT maker = str_printf("%s/maker", job_dir), description = str_printf("%s/job", job_dir);
    return lstat(maker, &st) == 0 || stat(description, &st) == 0 ? mr__mtime(&st) : INT64_MAX;
}
