/* codec.c - see codec.h. A block is a sequence of pairs: a count from 1 to 255, and the byte to repeat. */
#include "sim/codec.h"

enum { KEPT_BYTES = 8, REGION_BYTES = 8 * KIB, RUN_MAX = 40 };

static uint64_t expanded_blocks;

size_t sim_compress(struct slice plain, uint8_t *out, size_t capacity)
{
    size_t length = 0;
    for (size_t at = 0, count; at < plain.n; at += count) {
        for (count = 1; count < UINT8_MAX && at + count < plain.n && plain.p[at + count] == plain.p[at];) count++;
        if (length + 2 > capacity) return 0;
        out[length++] = (uint8_t)count;
        out[length++] = plain.p[at];
    }
    return length;
}

bool sim_expand(struct slice block, uint8_t *out, size_t length)
{
    size_t done = 0;
    expanded_blocks++;
    for (size_t at = 0; at + 1 < block.n; at += 2) {
        if (block.p[at] == 0 || block.p[at] > length - done) return false;
        memset(out + done, block.p[at + 1], block.p[at]);
        done += block.p[at];
    }
    return done == length && block.n % 2 == 0;
}

uint64_t sim_expanded_blocks(void) { return expanded_blocks; }

/* One region in five stays random. */
void sim_mix_data(uint8_t *bytes, size_t length)
{
    for (size_t start = KEPT_BYTES; start < length; start += REGION_BYTES) {
        const size_t end = min_u64(length, start + REGION_BYTES),
                     run = bytes[start] % 5 ? 3U + bytes[start] % RUN_MAX : 1;
        for (size_t at = start; at < end; at += run) memset(bytes + at, bytes[at], min_u64(run, end - at));
    }
}

struct kv_op sim_unpacked(const struct kv_op *op, struct buf *plain)
{
    const struct fs_pack pack = kv_op_pack(op);
    struct kv_op unpacked = *op;
    if (!pack.sizes) return unpacked;
    buf_clear(plain);
    check(fs_unpack(sim_expand, &pack, op->data.p, buf_extend(plain, pack.plain), pack.plain) == pack.plain);
    unpacked.data = buf_slice(plain);
    unpacked.table = (struct slice){0};
    return unpacked;
}
