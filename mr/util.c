/* util.c - strings, whole reads and writes, directories. Everything here blocks and answers with 0 or -errno. */
#include "mr/util.h"

#include <fcntl.h>
#include <ftw.h>
#include <jansson.h>
#include <libgen.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

void mr__vfmt(struct buf *b, const char *format, va_list args)
{
    va_list again;
    va_copy(again, args);
    check(format);
    int n = vsnprintf(NULL, 0, format, args);
    check(n >= 0);
    buf_reserve(b, (size_t)n + 1);
    vsnprintf((char *)b->p + b->n, (size_t)n + 1, format, again);
    b->n += (size_t)n;
    va_end(again);
}

void mr__fmt(struct buf *b, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    mr__vfmt(b, format, args);
    va_end(args);
}

char *mr__strf(const char *format, ...)
{
    struct buf b = {0};
    va_list args;
    va_start(args, format);
    mr__vfmt(&b, format, args);
    va_end(args);
    return (char *)b.p;
}

char *mr__str(struct slice s)
{
    char *r = xmalloc(s.n + 1);
    if (s.n) memcpy(r, s.p, s.n);
    r[s.n] = 0;
    return r;
}

void mr__say(const char *format, ...)
{
    struct buf b = {0};
    va_list args;
    va_start(args, format);
    mr__fmt(&b, "quorumfs mr: ");
    mr__vfmt(&b, format, args);
    mr__fmt(&b, "\n");
    va_end(args);
    struct buf shown = {0};
    text_escape(&shown, buf_slice(&b), "\n\t");
    (void)!mr__write_all(2, shown.p, shown.n);
    buf_free(&shown);
    buf_free(&b);
}

char *mr__get_text(struct reader *r)
{
    struct slice s = get_slice32(r);
    if (mr__find(s, 0) < s.n) r->bad = true;
    return s.n && !r->bad ? mr__str(s) : NULL;
}

static int append_json(const char *text, size_t n, void *b)
{
    buf_append(b, text, n);
    return 0;
}

void mr__json_str(struct buf *b, struct slice s)
{
    char *copy = mr__str(s);
    for (size_t at = 0; (at += text_valid_prefix(mr__after(s, at))) < s.n;) copy[at++] = '?';
    json_t *string = json_stringn_nocheck(copy, s.n);
    int rc = json_dump_callback(string, append_json, b, JSON_ENCODE_ANY);
    check(rc == 0);
    json_decref(string);
    free(copy);
}

bool mr__number(struct slice s, int64_t *out)
{
    size_t i = 0;
    bool negative = s.n && s.p[0] == '-';
    int64_t v = 0;

    if (s.n && (s.p[0] == '-' || s.p[0] == '+')) i++;
    if (i == s.n) return false;
    for (; i < s.n; i++) {
        int digit = s.p[i] - '0';
        if (digit < 0 || digit > 9) return false;
        if (__builtin_mul_overflow(v, 10, &v)) return false;
        if (negative ? __builtin_sub_overflow(v, digit, &v) : __builtin_add_overflow(v, digit, &v)) return false;
    }
    *out = v;
    return true;
}

struct slice mr__decimal(char space[MR_DECIMAL_MAX], int64_t n)
{
    char *end = space + MR_DECIMAL_MAX, *p = end;
    uint64_t left = n < 0 ? 0 - (uint64_t)n : (uint64_t)n;
    do {
        *--p = (char)('0' + left % 10);
        left /= 10;
    } while (left);
    if (n < 0) *--p = '-';
    return slice_of(p, (size_t)(end - p));
}

int mr__write_all(int fd, const void *p, size_t n)
{
    const uint8_t *at = p;
    while (n) {
        ssize_t w = write(fd, at, n);
        if (w < 0 && errno == EINTR) continue;
        if (w < 0) return -errno;
        at += w;
        n -= (size_t)w;
    }
    return 0;
}

int64_t mr__read_at(int fd, void *p, size_t n, uint64_t off)
{
    size_t done = 0;
    while (done < n) {
        ssize_t r = pread(fd, (uint8_t *)p + done, n - done, (off_t)(off + done));
        if (r < 0 && errno == EINTR) continue;
        if (r < 0) return -errno;
        if (r == 0) break;
        done += (size_t)r;
    }
    return (int64_t)done;
}

int mr__read_all(int fd, void *p, size_t n)
{
    size_t done = 0;
    while (done < n) {
        ssize_t r = read(fd, (uint8_t *)p + done, n - done);
        if (r < 0 && errno == EINTR) continue;
        if (r < 0) return -errno;
        if (r == 0) return QE_STOPPED;
        done += (size_t)r;
    }
    return 0;
}

char *mr__absolute(const char *path)
{
    if (path[0] == '/') return mr__strf("%s", path);
    char *cwd = getcwd(NULL, 0), *r = cwd ? mr__strf("%s/%s", cwd, path) : mr__strf("%s", path);
    free(cwd);
    return r;
}

int mr__mkdirs(const char *path)
{
    char *p = mr__strf("%s", path);
    int rc = 0;
    for (char *at = p + 1; rc == 0; at++) {
        if (*at && *at != '/') continue;
        char end = *at;
        *at = 0;
        if (mkdir(p, 0777) < 0 && errno != EEXIST) rc = -errno;
        *at = end;
        if (!end) break;
    }
    struct stat st;
    if (rc == 0 && stat(path, &st) < 0)
        rc = -errno;
    else if (rc == 0 && !S_ISDIR(st.st_mode))
        rc = -ENOTDIR;
    free(p);
    return rc;
}

static int remove_one(const char *path, const struct stat *st, int kind, struct FTW *at)
{
    return (kind == FTW_DP || kind == FTW_DNR ? rmdir(path) : unlink(path)) < 0 && errno != ENOENT ? -errno : 0;
}

int mr__rmtree(const char *path)
{
    int rc = nftw(path, remove_one, 16, FTW_DEPTH | FTW_PHYS);
    if (rc == -1) return errno == ENOENT ? 0 : -errno;
    return rc;
}

void mr__remove_in(const char *dir, const char *name)
{
    char *path = mr__strf("%s/%s", dir, name);
    if (unlink(path) < 0 && errno == EISDIR) mr__rmtree(path);
    free(path);
}

int mr__sync(int fd) { return fsync(fd) < 0 && errno != EINVAL ? -errno : 0; }

int mr__sync_dir(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return -errno;
    int rc = mr__sync(fd);
    close(fd);
    return rc;
}

int mr__sync_parent(const char *path)
{
    char *copy = mr__strf("%s", path);
    int rc = mr__sync_dir(dirname(copy));
    free(copy);
    return rc;
}

char *mr__first_line(const char *path)
{
    char text[512] = {0};
    FILE *f = fopen(path, "re");
    char *got = f ? fgets(text, sizeof text, f) : NULL;
    if (f) fclose(f);
    text[strcspn(text, "\n")] = 0;
    return got ? mr__strf("%s", text) : NULL;
}

int mr__read_file(const char *path, size_t max, struct buf *b)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return -errno;
    buf_reserve(b, 4096);
    for (size_t had = b->n;;) {
        buf_reserve(b, 1);
        ssize_t n = read(fd, b->p + b->n, b->cap - b->n);
        if (n < 0 && errno == EINTR) continue;
        int rc = n < 0 ? -errno : 0;
        if (n > 0) b->n += (size_t)n;
        if (rc == 0 && b->n - had > max) rc = -EFBIG;
        if (n > 0 && rc == 0) continue;
        close(fd);
        return rc;
    }
}

static int write_path(const char *path, struct slice text, bool sync)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
    if (fd < 0) return -errno;
    int rc = mr__write_all(fd, text.p, text.n);
    if (rc == 0 && sync && fsync(fd) < 0 && errno != EINVAL) rc = -errno;
    close(fd);
    return rc;
}

int mr__write_file(const char *dir, const char *name, struct slice text)
{
    char *path = mr__strf("%s/%s", dir, name), *temp = mr__strf("%s/%s.new", dir, name);
    int rc = write_path(temp, text, false);
    if (rc == 0 && rename(temp, path) < 0) rc = -errno;
    free(path);
    free(temp);
    return rc;
}

int mr__write_new(const char *dir, const char *name, struct slice text)
{
    char *path = mr__strf("%s/%s", dir, name);
    int rc = write_path(path, text, true);
    free(path);
    return rc;
}

uint64_t mr__now(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
}
