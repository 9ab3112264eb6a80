/* path_walk.c - the part of kv/path.h that needs a client. */
#include "kv/path.h"

#include <sys/stat.h>

#define PARENT_MODE (S_IFDIR | 0755)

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
