/* path.c - see kv/path.h. */
#include "kv/path.h"

struct slice kv_path_next(struct slice *path)
{
    size_t length = 0;
    while (length < path->n && path->p[length] != '/') length++;
    struct slice name = slice_of(path->p, length);
    size_t used = length + (length < path->n);
    if (used) *path = slice_sub(*path, used, path->n - used);
    return name;
}

struct slice kv_path_last(struct slice *path)
{
    size_t start = path->n;
    while (start && path->p[start - 1] != '/') start--;
    struct slice name = start ? slice_sub(*path, start, path->n - start) : *path;
    path->n = start ? start - 1 : 0;
    return name;
}

bool kv_path_contains(struct slice dir, struct slice path)
{
    if (dir.n == 0) return true;
    return path.n >= dir.n && memcmp(dir.p, path.p, dir.n) == 0 && (path.n == dir.n || path.p[dir.n] == '/');
}

bool kv_path_normalize(const char *path, struct buf *out)
{
    buf_clear(out);
    for (struct slice rest = slice_str(path); rest.n;) {
        struct slice name = kv_path_next(&rest);
        if (slice_eq(name, slice_str(".."))) return false;
        if (name.n == 0 || slice_eq(name, slice_str("."))) continue;
        if (out->n) put_u8(out, '/');
        put_bytes(out, name);
    }
    return true;
}
