/* packed.c - see packed.h.
 *
 * Caches, rescues and kept pages stay plain, and Raft and placement see only stored bytes. `struct fs_stored`
 * distinguishes their lengths from plain ones.
 *
 * 1. Applying never runs the codec. It checks only the table, and accepts packed writes whatever the setting.
 * 2. One write stays one extent, which refers to every block that it touches. Cuts, clones and snapshots therefore
 *    read nothing.
 * 3. Only kv/store/data/pieces.h turns extents into bytes. An invalid block starts no repair, because all copies are
 *    equal.
 * 4. Equal addresses do not imply equal bytes, so comparisons use fs__extent_address().
 * 5. A standby repairs a lost block with the same block of its source. If the source has the contents in another
 *    form, the standby compresses them again (compress_again()), and checks the result against the tag of the
 *    original write. */
#include "kv/proto/packed.h"

#include <stdlib.h>

_Static_assert(KV_DATA_MAX == FS_PACK_BYTES_MAX, "a packed write has the same limit as a plain one");

static bool pack_write(struct kv__packer *packer, fs_compress_fn *compress, struct kv_op *op)
{
    if (!kv_may_pack(op->code) || op->table.n) return false;
    if (!fs_pack_data(compress, op->data, &packer->stored, &packer->table)) return false;
    op->data = buf_slice(&packer->stored);
    op->table = buf_slice(&packer->table);
    return true;
}

static struct slice pack_chunk(struct kv__packer *packer, fs_compress_fn *compress, struct slice chunk)
{
    struct kv_lease_record record;
    struct kv_op change;
    struct reader in = reader_of(chunk);
    const uint8_t *copied = chunk.p;
    buf_clear(&packer->chunk);
    for (const uint8_t *start = in.p; kv_lease_record_next(&in, &record); start = in.p) {
        if (record.op.n < FS_PACK_BYTES_MIN || kv_op_decode(record.op, &change)) continue;
        if (!pack_write(packer, compress, &change)) continue;
        buf_reserve(&packer->chunk, chunk.n - packer->chunk.n);
        buf_append(&packer->chunk, copied, (size_t)(start - copied));
        kv_lease_change_encode(&change, record.ino, record.time, &packer->chunk);
        copied = in.p;
    }
    if (copied == chunk.p) return chunk;
    buf_append(&packer->chunk, copied, (size_t)(chunk.p + chunk.n - copied));
    return buf_slice(&packer->chunk);
}

struct kv_op kv__pack(struct kv__packer *packer, fs_compress_fn *compress, const struct kv_op *op)
{
    struct kv_op packed = *op;
    if (compress && op->code == KV_LEASE_STREAM)
        packed.data = pack_chunk(packer, compress, op->data);
    else if (compress)
        pack_write(packer, compress, &packed);
    check(packed.data.n <= op->data.n);
    return packed;
}

void kv__packer_free(struct kv__packer *packer)
{
    buf_free(&packer->stored);
    buf_free(&packer->table);
    buf_free(&packer->chunk);
}

/* One thread packs a whole operation. Parts would skip other blocks, and a standby could not reproduce the tag. */
struct kv__packing {
    struct offload offload;
    struct clock *clock;
    fs_compress_fn *compress;
    struct kv__packer packer;
    struct kv_op op;
    kv__packed_fn *done;
    void *arg;
};

static void packing_free(struct kv__packing *p)
{
    kv__packer_free(&p->packer);
    free(p);
}

static void run_packing(void *packing, struct work_part unused)
{
    struct kv__packing *p = packing;
    p->op = kv__pack(&p->packer, p->compress, &p->op);
}

static void on_packed(struct offload *offload)
{
    struct kv__packing *p = container_of(offload, struct kv__packing, offload);
    p->done(p->arg, &p->op);
    packing_free(p);
}

struct kv__packing *kv__packing_start(struct clock *clock, fs_compress_fn *compress, const struct kv_op *op,
                                      kv__packed_fn *done, void *arg)
{
    if (!compress || op->data.n < FS_PACK_BYTES_MIN) return NULL;
    if (op->code != KV_LEASE_STREAM && !kv_may_pack(op->code)) return NULL;
    struct kv__packing *p = xmalloc(sizeof *p);
    *p = (struct kv__packing){.clock = clock, .compress = compress, .op = *op, .done = done, .arg = arg};
    p->offload = (struct offload){.work = {run_packing, p}, .bytes = op->data.n, .done = on_packed};
    if (offload_start(clock, &p->offload)) return p;
    packing_free(p);
    return NULL;
}

void kv__packing_cancel(struct kv__packing *packing)
{
    if (!packing) return;
    offload_cancel(packing->clock, &packing->offload);
    packing_free(packing);
}

size_t kv__packed_savings(const struct kv_op *op)
{
    struct kv_lease_record record;
    struct kv_op change;
    size_t saved = kv_op_plain_bytes(op) - op->data.n;
    if (op->code != KV_LEASE_STREAM) return saved;
    for (struct reader in = reader_of(op->data); kv_lease_record_next(&in, &record);)
        if (record.op.n && kv_op_decode(record.op, &change) == 0) saved += kv_op_plain_bytes(&change) - change.data.n;
    return saved;
}
