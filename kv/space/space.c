/* space.c - admission of changes by free disk space. */
#include "kv/space/space.h"

#include <fcntl.h>

#include "kv/space/place.h"

/* The log adds headers and padding, and leaves up to a sixteenth of each segment unused. On a nearly full disk, it
 * compacts segments in which all that exceeds a thirteenth. */
enum { OVERHEAD_DIVISOR = 12 };

/* node_room() can understate the free space by two segments. It omits the rest of the open segment, and it counts a
 * spare segment twice while that is being prepared. The third segment is for the last writes in flight, which
 * node_disk_full() counts twice. */
enum { MARGIN_SEGMENTS = 3 };

static uint64_t room_of(struct kv_server *s)
{
    struct kv__place_space space = kv__place_space(s);
    if (space.placing) return space.available;
    return min_u64(node_room(s->node), space.bounded ? space.available : UINT64_MAX);
}

/* Like node_disk_full(), it counts the bytes twice, because large entries leave the ends of segments unused. */
static bool is_full(struct kv_server *s, uint64_t bytes)
{
    struct kv__place_space space = kv__place_space(s);
    if (space.bounded && space.available / 2 < bytes) return true;
    return !space.placing && node_disk_full(s->node, bytes);
}

bool kv__space_hand_over(struct kv_server *s) { return !kv__place_space(s).placing && node_hand_over(s->node); }

/* Returns the free space that is needed to write `reserved` bytes. */
static uint64_t held_back(const struct kv_server *s, uint64_t reserved)
{
    if (reserved == 0) return 0;
    return reserved + reserved / OVERHEAD_DIVISOR + MARGIN_SEGMENTS * node_room_step(s->node);
}

uint64_t kv__space_available(struct kv_server *s)
{
    uint64_t room = room_of(s);
    return room - min_u64(room, held_back(s, fs_reserved(&s->store->fs)));
}

/* Between statfs and fallocate, the log may take another segment and the mount may get write-back credit. A small disk
 * sets only this fraction aside for the credit, or it would seem full. */
enum { CREDIT_DIVISOR = 16 };

static uint64_t offered(struct kv_server *s)
{
    uint64_t room = room_of(s);
    uint64_t slack = node_room_step(s->node) + min_u64(KV_LEASE_CREDIT, room / CREDIT_DIVISOR);
    uint64_t promised = kv__flow_bytes(s) + kv__leases_credit(s);
    room -= min_u64(room, slack + promised + MARGIN_SEGMENTS * node_room_step(s->node));
    uint64_t reservable = room / (OVERHEAD_DIVISOR + 1) * OVERHEAD_DIVISOR; /* the inverse of held_back() */
    return reservable - min_u64(reservable, fs_reserved(&s->store->fs));
}

struct kv_statfs kv__space_statfs(struct kv_server *s)
{
    struct kv__place_space space = kv__place_space(s);
    struct kv_statfs df = {.total = space.size, .avail = offered(s)};
    if (!space.bounded || !space.size) {
        struct node_status status;
        node_status(s->node, &status);
        df.total = status.disk_total;
    }
    /* A member that is away limits the size, but not what can be written now. */
    if (space.bounded) df.total = max_u64(df.total, df.avail);
    return df;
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

/* `promised` is the space for changes in flight and for write-back credit. */
static bool reservation_fits(struct kv_server *s, const struct kv_op *op, uint64_t promised)
{
    const struct fs *fs = &s->store->fs;
    uint64_t bytes = bytes_to_reserve(fs, op);
    if (bytes == 0) return true;
    bytes += reserved_by_batches(fs, &s->queue) + reserved_by_batches(fs, &s->inflight);
    bytes += reserved_by_batches(fs, &s->bulk.batches);
    return promised + held_back(s, fs_reserved(fs) + bytes) <= room_of(s);
}

uint64_t kv__space_shortfall(struct kv_server *s, const struct kv_op *op)
{
    const struct fs *fs = &s->store->fs;
    uint64_t needed = 2 * op->data.n + held_back(s, fs_reserved(fs) + bytes_to_reserve(fs, op));
    return needed - min_u64(needed, room_of(s));
}

static bool writes_allocated_range(const struct fs *fs, const struct kv_op *op)
{
    struct fs_attr attr;
    if (op->code != KV_WRITE || fs_getattr(fs, op->ino, &attr) != 0) return false;
    bool appends = op->flags & KV_AT_END;
    return fs_unallocated(fs, op->ino, appends ? attr.size : op->off, op->data.n) == 0;
}

static int admit_by_size(struct kv_server *s, const struct kv_op *op, size_t bytes)
{
    const struct fs *fs = &s->store->fs;
    uint64_t in_flight = kv__flow_bytes(s) + bytes;
    uint64_t needed = in_flight + kv__leases_credit(s);
    bool has_reservations = fs_reserved(fs) > 0;
    if (op->code != KV_WRITE && fs_inos_exhausted(fs)) return kv__full_disk_error(s->store, op);
    if (!is_full(s, needed)) {
        if (op->code == KV_FALLOCATE) return reservation_fits(s, op, needed) ? 0 : -ENOSPC;
        if (!has_reservations || needed <= kv__space_available(s)) return 0;
    }
    /* Write-back credit is granted only from unreserved space, so it does not count against these writes. */
    if (has_reservations && writes_allocated_range(fs, op) && !is_full(s, in_flight)) return 0;
    return kv__full_disk_error(s->store, op);
}

/* A change that fits may still have to wait until earlier data has settled and left the logs. Waiting changes do not
 * count here, or they would keep each other waiting. */
int kv__space_admit(struct kv_server *s, const struct kv_op *op, size_t bytes)
{
    int verdict = kv__place_admit(s, op);
    if (!verdict) verdict = admit_by_size(s, op, bytes);
    if (verdict || !kv__place_space(s).placing || !kv__full_disk_error(s->store, op)) return verdict;
    return kv__place_pace(s, s->writes_bytes + bytes);
}
