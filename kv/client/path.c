/* path.c - see kv/path.h. */
#include "kv/path.h"

#include <sys/stat.h>

#define PARENT_MODE (S_IFDIR | 0755)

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

int kv_path_walk(struct kv_waiter waiter, struct slice path, enum kv_path_mode mode, struct fs_attr *at)
{
    while (path.n) {
        struct kv_reply reply;
        struct slice name = kv_path_next(&path);
        if (name.n == 0) continue;
        const struct kv_op lookup = {.code = KV_LOOKUP, .ino = at->ino, .name = name};
        const struct kv_op create = {
            .code = KV_MKNOD, .ino = at->ino, .name = name, .mode = PARENT_MODE, .uid = at->uid, .gid = at->gid};
        int err = kv_ask(waiter, &lookup, &reply, NULL);
        if (err == -ENOENT && mode == KV_PATH_CREATE) err = kv_ask(waiter, &create, &reply, NULL);
        if (err == -EEXIST) err = kv_ask(waiter, &lookup, &reply, NULL);
        if (err < 0) return err;
        *at = reply.attr;
    }
    return 0;
}
