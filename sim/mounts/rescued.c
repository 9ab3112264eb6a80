/* rescued.c - checks that a mount that survived a loss has saved the acknowledged bytes in lost+found.
 *
 * The changes of one loss were all made under exclusive leases. The reference store therefore has their starting state
 * at the moment when the last of them returns. */
#include "sim/mounts/world.h"

#include <stdlib.h>
#include <sys/stat.h>

/* What the lost changes wrote to one file. `known` has a 1 for each byte of `bytes` that they determine. */
struct written {
    const struct event *last;
    struct buf bytes, known;
};

static bool same_loss(const struct event *a, const struct event *b)
{
    return a->epoch && !a->committed && a->life == b->life && a->losses == b->losses;
}

static void resize(struct buf *buf, size_t size)
{
    size_t more = size - min_u64(size, buf->n);
    if (more) memset(buf_extend(buf, more), 0, more);
    buf->n = size;
}

static void overlay(struct written *file, const struct event *e, const struct kv_op *op)
{
    size_t off = op->code == KV_COPY_RANGE ? op->off2 : e->off;
    size_t length = op->code == KV_COPY_RANGE ? e->off : op->data.n;
    size_t size = op->code == KV_SETATTR ? op->len : max_u64(file->bytes.n, off + length);
    resize(&file->bytes, size);
    resize(&file->known, size);
    if (op->code == KV_SETATTR || !file->known.p || !file->bytes.p) return;
    memset(file->known.p + off, op->code == KV_WRITE, length);
    if (op->code == KV_WRITE) memcpy(file->bytes.p + off, op->data.p, length);
}

static bool changes_contents(const struct kv_op *op, uint64_t ino)
{
    if (op->code == KV_COPY_RANGE) return op->ino2 == ino;
    return op->ino == ino && (op->code == KV_WRITE || (op->code == KV_SETATTR && op->flags & FS_SET_SIZE));
}

static int by_return(const void *left, const void *right)
{
    return (*(const struct event *const *)left)->returned < (*(const struct event *const *)right)->returned ? -1 : 1;
}

/* Returns the changes of the loss in the order in which they were made, followed by NULL. */
static const struct event **changes_of(const struct world *w, const struct event *last)
{
    const struct event **changes = (const struct event **)xcalloc(w->nevents + 1, sizeof(struct event *));
    size_t n = 0;
    for (const struct event *e = w->events; e < w->events + w->nevents; e++)
        if (same_loss(e, last)) changes[n++] = e;
    qsort((void *)changes, n, sizeof(struct event *), by_return);
    return changes;
}

static void expect_file(struct buf *expected, const struct event **changes, uint64_t ino)
{
    struct written file = {0};
    for (; *changes; changes++) {
        struct kv_op op = sim__decoded(buf_slice(&(*changes)->op));
        if (!changes_contents(&op, ino)) continue;
        overlay(&file, *changes, &op);
        file.last = *changes;
    }
    buf_append(expected, &file, sizeof file);
}

void sim__expect_rescue(struct checker *k, const struct event *last)
{
    const struct event **changes = changes_of(k->world, last);
    struct omap *before = omap_snapshot(k->store->map);
    struct omap *seen = omap_new();
    struct fs_attr attr;
    struct slice unused;
    for (const struct event **e = changes; *e; e++) {
        const struct kv_lease_record change = {.op = buf_slice(&(*e)->op), .ino = (*e)->created};
        enum kv_code code = sim__decoded(change.op).code;
        if (code != KV_WRITE && code != KV_COPY_RANGE) sim__run_change(k, &change, k->index, change.op.p);
    }
    for (const struct event **e = changes; *e; e++) {
        struct kv_op op = sim__decoded(buf_slice(&(*e)->op));
        struct slice key = slice_of(&op.ino, sizeof op.ino);
        if (op.code != KV_WRITE || omap_get(seen, key, &unused)) continue;
        omap_put(seen, key, (struct slice){0});
        if (fs_getattr(&k->store->fs, op.ino, &attr) == 0 && attr.nlink) expect_file(&k->expected, changes, op.ino);
    }
    omap_rollback(k->store->map, before);
    omap_free(seen);
    free((void *)changes);
}

struct search {
    struct checker *checker;
    const struct written *file;
    bool found;
};

static bool compare_file(void *ctx, struct slice key, const struct fs_attr *attr)
{
    struct search *s = ctx;
    const struct written *file = s->file;
    if (!attr || attr->mode & (S_IRWXG | S_IRWXO)) return true;
    sim__run_query(s->checker, &(struct kv_op){.code = KV_READ, .ino = attr->ino, .len = file->bytes.n});
    struct slice saved = s->checker->result.reply.data;
    s->found = true;
    for (size_t i = 0; s->found && i < file->bytes.n; i++)
        s->found = !file->known.p[i] || (i < saved.n && saved.p[i] == file->bytes.p[i]);
    return !s->found;
}

void sim__check_rescues(struct checker *k)
{
    struct written file;
    for (size_t at = 0; at < k->expected.n; at += sizeof file) {
        memcpy(&file, k->expected.p + at, sizeof file);
        struct search search = {.checker = k, .file = &file};
        fs_list(&k->store->fs, slice_str("lost+found/"), (struct slice){0}, compare_file, &search);
        if (!search.found && k->world->border)
            fs_list(&k->store->fs, slice_str(TOP_NAME "/lost+found/"), (struct slice){0}, compare_file, &search);
        if (!search.found) sim__reject(k->world, file.last, "written bytes are neither in place nor in lost+found");
        k->world->sums->rescued_files++;
        buf_free(&file.bytes);
        buf_free(&file.known);
    }
    buf_free(&k->expected);
}
