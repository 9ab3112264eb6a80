/* lease.c - wire formats of the lease protocol.
 *
 * A *renewal* is u64 epoch (0: refused), i64 wall time and u8 flags (1 space credit; 2 a bytes32 list of
 * kv/proto/tight.h follows). A *lease update* is a renewal followed by images: u64 ino, u8 kind (enum
 * kv_image_kind), level, bytes32 inode rows and bytes32 entry rows (fs/partial.c).
 *
 * A *level* is a u8: 0 none, 1 name, 2 attributes, 3 shared, 4 exclusive. A *lease request* is u64 ino, the wanted
 * level and the cached level. A *stream record* is u64 ino (of a created inode, or 0), bytes32 operation and i64
 * time; a returned lease has its ino, an empty operation and the remaining level. A record can be a FALLOCATE that
 * only reserves, and at most 1 MiB. A stream is named after its first epoch. A *condition* is u64 ino, u64 version,
 * i64 ctime and u8 unlinked (the file may be gone). The hash of LEASE_PAGE is hash64(). */
#include "kv/proto/wire.h"

#include "base/codec.h"

static void code_request(struct codec c, struct kv_lease_request *request)
{
    code_u64(c, request->ino);
    code_at_most(c, request->level, KV_LEASE_EXCLUSIVE);
    code_at_most(c, request->cached, KV_LEASE_EXCLUSIVE);
}

void kv_lease_request_encode(const struct kv_lease_request *r, struct buf *out) { ENCODE(code_request, r, out); }
bool kv_lease_request_next(struct reader *in, struct kv_lease_request *r) { return DECODE_NEXT(code_request, r, in); }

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
    if (in->bad || reader_left(in) == 0) return false;
    out->ino = get_u64(in);
    out->op = get_slice32(in);
    out->time = out->op.n ? get_i64(in) : 0;
    out->level = out->op.n ? KV_LEASE_NONE : (enum kv_lease)codec_get_at_most(in, KV_LEASE_EXCLUSIVE);
    return !in->bad;
}

static void code_condition(struct codec c, struct kv_lease_condition *condition)
{
    code_u64(c, condition->ino);
    code_u64(c, condition->version);
    code_i64(c, condition->ctime);
    code_at_most(c, condition->unlinked, true);
}

void kv_lease_condition_encode(const struct kv_lease_condition *c, struct buf *out) { ENCODE(code_condition, c, out); }
bool kv_lease_condition_next(struct reader *in, struct kv_lease_condition *out)
{
    return DECODE_NEXT(code_condition, out, in);
}

static void code_renewal(struct codec c, struct kv_lease_renewal *renewal)
{
    bool has_tight = renewal->tight.n;
    code_u64(c, renewal->epoch);
    code_i64(c, renewal->wall);
    code_flags(c, &renewal->credit, &has_tight);
    if (has_tight) code_slice32(c, renewal->tight);
}

void kv_lease_renewal_encode(const struct kv_lease_renewal *r, struct buf *out) { ENCODE(code_renewal, r, out); }

struct kv_lease_renewal kv_lease_renewal_decode(struct reader *in)
{
    struct kv_lease_renewal renewal;
    return DECODE(code_renewal, &renewal, in) ? renewal : (struct kv_lease_renewal){0};
}

int64_t kv_lease_update_time(struct slice update)
{
    struct reader in = reader_of(update);
    return kv_lease_renewal_decode(&in).wall;
}

static void code_image(struct codec c, struct kv_lease_image *image)
{
    code_u64(c, image->ino);
    code_at_most(c, image->kind, KV_IMAGE_MODE);
    code_at_most(c, image->level, KV_LEASE_EXCLUSIVE);
    code_slice32(c, image->inode);
    code_slice32(c, image->entries);
}

void kv_lease_image_encode(const struct kv_lease_image *image, struct buf *out) { ENCODE(code_image, image, out); }
bool kv_lease_image_next(struct reader *in, struct kv_lease_image *out) { return DECODE_NEXT(code_image, out, in); }
