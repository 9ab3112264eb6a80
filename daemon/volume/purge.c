/* purge.c - see purge.h. */
#include "daemon/volume/purge.h"

#include <sys/stat.h>

#define PAGE_BYTES 8192U

struct purge {
    struct volumes *volumes;
    struct buf stack; /* the inode numbers of the directories on the current path */
    uint64_t limit_ms, deadline;
};

/* The time starts with the first deletion, because the way down a deep tree could use all of it. */
static bool is_time_up(struct purge *p)
{
    uint64_t now = clock_now(io_clock(p->volumes->client.loop));
    if (!p->deadline) p->deadline = now + p->limit_ms * NS_PER_MS;
    return now >= p->deadline;
}

/* Deletes the first entries of the directory at the top of the stack. It pushes a child that has entries, and pops an
 * empty directory. Another provisioner may be deleting the same tree. */
static int purge_page(struct purge *p)
{
    struct volumes *v = p->volumes;
    struct buf *stack = &p->stack;
    uint64_t directory = load_u64(stack->p + stack->n - sizeof directory);
    struct kv_op op = {.code = KV_READDIR, .ino = directory, .len = PAGE_BYTES};
    struct kv_reply reply;
    struct buf page = {0};
    struct slice name;
    struct fs_attr attr;
    int err = cli_call(&v->client, &op, v->timeout_ms, &reply, &page);
    if (page.n == 0) stack->n -= sizeof directory;
    for (struct reader in = reader_of(buf_slice(&page)); !err && kv_dirent_next(&in, &name, &attr);) {
        op = (struct kv_op){.code = S_ISDIR(attr.mode) ? KV_RMDIR : KV_UNLINK, .ino = directory, .name = name};
        err = S_ISDIR(attr.mode) && attr.size ? -ENOTEMPTY : cli_call(&v->client, &op, v->timeout_ms, NULL, NULL);
        if (err == -ENOTEMPTY) put_u64(stack, attr.ino);
        if ((!err || err == -ENOENT) && is_time_up(p)) err = -EAGAIN;
    }
    buf_free(&page);
    return err == -ENOTEMPTY || err == -ENOENT ? 0 : err;
}

int purge_directory(struct volumes *v, uint64_t directory, uint64_t limit_ms)
{
    struct purge p = {.volumes = v, .limit_ms = limit_ms};
    int err = 0;
    put_u64(&p.stack, directory);
    while (!err && p.stack.n) err = purge_page(&p);
    buf_free(&p.stack);
    return err;
}
