/* space.c - admission of changes by free disk space. */
#include "kv/server/space.h"

#include <fcntl.h>

/* The log adds headers and leaves the end of each segment unused, so a reservation needs a fraction more than its size.
 */
enum { HEADROOM_DIVISOR = 16 };

uint64_t kv__space_available(struct kv_server *s)
{
    uint64_t room = node_room(s->node);
    uint64_t reserved = fs_reserved(&s->store->fs);
    if (reserved == 0) return room;
    return room - min_u64(room, reserved + reserved / HEADROOM_DIVISOR + node_room_step(s->node));
}

/* An invalid operation reserves nothing; it gets its own error when it is applied. */
static uint64_t bytes_to_reserve(const struct fs *fs, const struct kv_op *op)
{
    if (op->code != KV_FALLOCATE || (op->flags & ~(uint32_t)(FALLOC_FL_KEEP_SIZE | FALLOC_FL_ZERO_RANGE))) return 0;
    int64_t holes = fs_unallocated(fs, op->ino, op->off, op->len);
    return holes < 0 ? 0 : (uint64_t)holes;
}

/* Sums the reservations that have been admitted but not applied yet. */
static uint64_t reserved_by_batches(const struct fs *fs, struct list *batches)
{
    uint64_t total = 0;
    list_for_each(link, batches)
    {
        const struct blob *entry = container_of(link, struct kv__pending, link)->batch.blob;
        struct reader in = reader_of(slice_of(entry->p + KV_BATCH_HEAD, entry->n - KV_BATCH_HEAD));
        struct kv__record record;
        struct kv_op op;
        while (kv__batch_next(&in, &record) == 0)
            if (kv_op_decode(record.op, &op) == 0) total += bytes_to_reserve(fs, &op);
    }
    return total;
}

static bool reservation_fits(struct kv_server *s, const struct kv_op *op)
{
    const struct fs *fs = &s->store->fs;
    uint64_t bytes = bytes_to_reserve(fs, op);
    if (bytes == 0) return true;
    bytes += reserved_by_batches(fs, &s->queue) + reserved_by_batches(fs, &s->inflight);
    return bytes + bytes / HEADROOM_DIVISOR <= kv__space_available(s);
}

static bool writes_allocated_range(const struct fs *fs, const struct kv_op *op)
{
    struct fs_attr attr;
    if (op->code != KV_WRITE || fs_getattr(fs, op->ino, &attr) != 0) return false;
    bool appends = op->flags & 1;
    return fs_unallocated(fs, op->ino, appends ? attr.size : op->off, op->data.n) == 0;
}

int kv__space_admit(struct kv_server *s, const struct kv_op *op, size_t bytes)
{
    const struct fs *fs = &s->store->fs;
    uint64_t needed = kv__flow_bytes(s) + kv__leases_credit(s) + bytes;
    if (node_disk_full(s->node, needed)) return kv__full_disk_error(s->store, op);
    if (op->code == KV_FALLOCATE) return reservation_fits(s, op) ? 0 : -ENOSPC;
    if (fs_reserved(fs) == 0 || needed <= kv__space_available(s) || writes_allocated_range(fs, op)) return 0;
    return kv__full_disk_error(s->store, op);
}
