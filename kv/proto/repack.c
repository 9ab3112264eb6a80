/* repack.c - see repack.h. */
#include "kv/proto/repack.h"

void kv_repack_encode(const struct kv_repack_result *result, struct buf *out)
{
    put_u8(out, result->packs);
    put_u64(out, result->files);
    put_u64(out, result->off);
    put_u64(out, result->obstacle);
    put_u64(out, result->member);
    put_u64(out, result->allowance);
    for (unsigned i = 0; i < KV_REPACK_COUNTS; i++) put_u64(out, result->counts[i]);
}

bool kv_repack_decode(struct slice data, struct kv_repack_result *out)
{
    struct reader in = reader_of(data);
    out->packs = get_u8(&in);
    out->files = get_u64(&in);
    out->off = get_u64(&in);
    out->obstacle = get_u64(&in);
    out->member = get_u64(&in);
    out->allowance = get_u64(&in);
    for (unsigned i = 0; i < KV_REPACK_COUNTS; i++) out->counts[i] = get_u64(&in);
    return !in.bad && out->obstacle < KV_REPACK_OBSTACLES;
}
