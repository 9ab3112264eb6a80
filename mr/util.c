/* util.c - strings, whole reads and writes, directories. Everything here blocks and answers with 0 or -errno. */
#include "mr/util.h"

#include <fcntl.h>
#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/base64.h"
#include "mr/boundary.h"
#include "util/now.h"

char *mr__str(struct slice s)
{
    char *r = xmalloc(s.n + 1);
    if (s.n) memcpy(r, s.p, s.n);
    r[s.n] = 0;
    return r;
}

char **mr__string_vector(struct slice strings)
{
    size_t count = mr__count(strings, 0);
    char **vector = xcalloc(1, (count + 1) * sizeof *vector + strings.n);
    char *text = (char *)(vector + count + 1);
    if (strings.n) memcpy(text, strings.p, strings.n);
    for (size_t i = 0; i < count; i++, text += strlen(text) + 1) vector[i] = text;
    return vector;
}

void mr__say(const char *format, ...)
{
    struct buf b = {0};
    va_list args;
    va_start(args, format);
    buf_printf(&b, "quorumfs mr: ");
    buf_vprintf(&b, format, args);
    buf_printf(&b, "\n");
    va_end(args);
    struct buf shown = {0};
    text_escape(&shown, buf_slice(&b), "\n\t");
    (void)!file_write_all(2, shown.p, shown.n);
    buf_free(&shown);
    buf_free(&b);
}

void mr__code_text(struct codec c, char **text)
{
    struct slice s = slice_str(!c.reads && *text ? *text : "");
    code_slice32(c, s);
    if (c.reads) *text = codec_expect(c, mr__find(s, 0) == s.n) && s.n ? mr__str(s) : NULL;
}

void mr__code_path(struct codec c, char **path)
{
    mr__code_text(c, path);
    codec_expect(c, *path);
}

static int append_json(const char *text, size_t n, void *b)
{
    buf_append(b, text, n);
    return 0;
}

void mr__json_base64(struct buf *b, struct slice s)
{
    put_u8(b, '"');
    base64_encode(s, b);
    put_u8(b, '"');
}

void mr__json_name(struct buf *b, const char *name, const char *value)
{
    buf_printf(b, "%s\"%s\": ", b->n && b->p[b->n - 1] == '{' ? "" : ", ", name);
    mr__json_str(b, slice_str(value));
    if (mr__is_utf8(slice_str(value))) return;
    buf_printf(b, ", \"%s_base64\": ", name);
    mr__json_base64(b, slice_str(value));
}

void mr__json_str(struct buf *b, struct slice s)
{
    char *copy = mr__str(s);
    for (size_t at = 0; (at += text_valid_prefix(slice_after(s, at))) < s.n;) copy[at++] = '?';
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

char *mr__output_path(const char *output)
{
    char *path = file_absolute(output);
    for (size_t n = strlen(path); n > 1 && path[n - 1] == '/';) path[--n] = 0;
    return path;
}

int mr__rmtree(const char *path)
{
    char *boundary = mr__find_boundary(path);
    if (!boundary) return file_remove_tree(path);
    mr__say("warning: %s is a volume or a mount point, so it was not removed; move it elsewhere", boundary);
    free(boundary);
    return -EBUSY;
}

void mr__remove_in(const char *dir, const char *name)
{
    char *path = str_printf("%s/%s", dir, name);
    if (unlink(path) < 0 && errno == EISDIR) mr__rmtree(path);
    free(path);
}

/* Returns the open file, or a negative error. */
static int write_path(const char *path, struct slice text)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
    if (fd < 0) return -errno;
    int rc = file_write_all(fd, text.p, text.n);
    if (rc < 0) close(fd);
    return rc < 0 ? rc : fd;
}

int mr__write_file(const char *dir, const char *name, struct slice text)
{
    char *path = str_printf("%s/%s", dir, name), *temp = str_printf("%s/%s.new", dir, name);
    int fd = write_path(temp, text), rc = fd < 0 ? fd : 0;
    if (fd >= 0) close(fd);
    if (rc == 0 && rename(temp, path) < 0) rc = -errno;
    free(path);
    free(temp);
    return rc;
}

int mr__write_all_new(const char *dir, const struct mr_new_file *files, size_t count)
{
    if (count == 0) return 0;
    if (!files->name) return mr__write_all_new(dir, files + 1, count - 1);
    char *path = str_printf("%s/%s", dir, files->name);
    int fd = write_path(path, files->text);
    free(path);
    if (fd < 0) return fd;
    int rc = mr__write_all_new(dir, files + 1, count - 1);
    if (rc == 0 && fsync(fd) < 0 && errno != EINVAL) rc = -errno;
    close(fd);
    return rc;
}

int mr__write_new(const char *dir, const char *name, struct slice text)
{
    return mr__write_all_new(dir, &(struct mr_new_file){name, text}, 1);
}

uint64_t mr__now(void)
{
    return now_ns(CLOCK_MONOTONIC);
}

/* The compiler turns the inner loop, whose length is fixed, into vector instructions. */
size_t mr__count(struct slice s, uint8_t byte)
{
    enum { BLOCK = 128 };
    size_t count = 0, at = 0;
    for (; at + BLOCK <= s.n; at += BLOCK) {
        uint8_t found = 0;
        for (size_t i = 0; i < BLOCK; i++) found = (uint8_t)(found + (s.p[at + i] == byte));
        count += found;
    }
    for (; at < s.n; at++) count += s.p[at] == byte;
    return count;
}
