/* lease.c - wire formats of the lease protocol. docs/dev/FORMATS.md lists the fields. */
#include "kv/proto/wire.h"

static bool has_more(const struct reader *in) { return !in->bad && reader_left(in) > 0; }

static uint8_t get_enum(struct reader *in, uint8_t last)
{
    uint8_t value = get_u8(in);
    if (value > last) in->bad = true;
    return in->bad ? 0 : value;
}

static enum kv_lease get_level(struct reader *in) { return (enum kv_lease)get_enum(in, KV_LEASE_EXCLUSIVE); }

void kv_lease_request_encode(const struct kv_lease_request *request, struct buf *out)
{
    put_u64(out, request->ino);
    put_u8(out, (uint8_t)request->level);
    put_u8(out, (uint8_t)request->cached);
}

bool kv_lease_request_next(struct reader *in, struct kv_lease_request *out)
{
    if (!has_more(in)) return false;
    out->ino = get_u64(in);
    out->level = get_level(in);
    out->cached = get_level(in);
    return !in->bad;
}

void kv_lease_change_encode(const struct kv_op *op, uint64_t ino, int64_t time, struct buf *out)
{
    put_u64(out, ino);
    put_u32(out, (uint32_t)kv__op_size(op));
    kv_op_encode(op, out, NULL);
    put_i64(out, time);
}

static void add_to_u32(uint8_t *field, size_t amount) { store_u32(field, load_u32(field) + (uint32_t)amount); }

/* A WRITE ends with its flags, the length of its data and the data. */
void kv_lease_write_extend(struct buf *out, size_t at, struct slice data, int64_t time)
{
    struct reader in = reader_of(slice_of(out->p + at, out->n - at));
    struct kv_lease_record record;
    struct kv_op op;
    check(kv_lease_record_next(&in, &record) && reader_done(&in));
    check(kv_op_decode(record.op, &op) == 0 && op.code == KV_WRITE);
    out->n -= sizeof time;
    uint8_t *length = out->p + out->n - op.data.n - sizeof(uint32_t);
    add_to_u32(out->p + at + sizeof record.ino, data.n);
    add_to_u32(length - sizeof op.flags, 1U << KV_LEASE_COUNT_SHIFT);
    add_to_u32(length, data.n);
    put_bytes(out, data);
    put_i64(out, time);
}

uint32_t kv_lease_changes(const struct kv_op *op)
{
    return 1 + (op->code == KV_WRITE ? op->flags >> KV_LEASE_COUNT_SHIFT : 0);
}

void kv_lease_return_encode(uint64_t ino, enum kv_lease level, struct buf *out)
{
    put_u64(out, ino);
    put_u32(out, 0);
    put_u8(out, (uint8_t)level);
}

bool kv_lease_record_next(struct reader *in, struct kv_lease_record *out)
{
    if (!has_more(in)) return false;
    out->ino = get_u64(in);
    out->op = get_slice32(in);
    out->time = out->op.n ? get_i64(in) : 0;
    out->level = out->op.n ? KV_LEASE_NONE : get_level(in);
    return !in->bad;
}

void kv_lease_condition_encode(const struct kv_lease_condition *condition, struct buf *out)
{
    put_u64(out, condition->ino);
    put_u64(out, condition->version);
    put_i64(out, condition->ctime);
    put_u8(out, condition->unlinked);
}

bool kv_lease_condition_next(struct reader *in, struct kv_lease_condition *out)
{
    if (!has_more(in)) return false;
    out->ino = get_u64(in);
    out->version = get_u64(in);
    out->ctime = get_i64(in);
    out->unlinked = get_enum(in, true);
    return !in->bad;
}

enum { RENEWAL_CREDIT = 1, RENEWAL_TIGHT = 2 };

void kv_lease_renewal_encode(const struct kv_lease_renewal *renewal, struct buf *out)
{
    put_u64(out, renewal->epoch);
    put_i64(out, renewal->wall);
    put_u8(out, (renewal->credit ? RENEWAL_CREDIT : 0) | (renewal->tight.n ? RENEWAL_TIGHT : 0));
    if (renewal->tight.n) put_slice32(out, renewal->tight);
}

struct kv_lease_renewal kv_lease_renewal_decode(struct reader *in)
{
    struct kv_lease_renewal renewal = {.epoch = get_u64(in)};
    renewal.wall = get_i64(in);
    uint8_t flags = get_u8(in);
    renewal.credit = flags & RENEWAL_CREDIT;
    if (flags & RENEWAL_TIGHT) renewal.tight = get_slice32(in);
    return in->bad ? (struct kv_lease_renewal){0} : renewal;
}

int64_t kv_lease_update_time(struct slice update)
{
    struct reader in = reader_of(update);
    return kv_lease_renewal_decode(&in).wall;
}

void kv_lease_image_encode(const struct kv_lease_image *image, struct buf *out)
{
    put_u64(out, image->ino);
    put_u8(out, (uint8_t)image->kind);
    put_u8(out, (uint8_t)image->level);
    put_slice32(out, image->inode);
    put_slice32(out, image->entries);
}

bool kv_lease_image_next(struct reader *in, struct kv_lease_image *out)
{
    if (!has_more(in)) return false;
    out->ino = get_u64(in);
    out->kind = (enum kv_image_kind)get_enum(in, KV_IMAGE_PASSED);
    out->level = get_level(in);
    out->inode = get_slice32(in);
    out->entries = get_slice32(in);
    return !in->bad;
}
