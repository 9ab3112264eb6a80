/* fuzz_pack.c - tables and lz4 blocks, as a client, a source and a stored draft supply them. Every buffer has its exact
 * length, and no input may need more memory than one operation. */
#include "kv/proto/packed.h"
#include "kv/store/query.h"
#include "tests/fuzz/fuzz.h"
#include "util/lz4_block.h"

enum { WRITE, SEGMENT, DRAFT, PLAIN, KINDS };
enum { SEED_BYTES = 2 * FS_PACK_BLOCK + 999 };

/* Each block can be read by itself, whatever the others hold. */
static void read_blocks(const struct fs_piece *all, struct slice stored)
{
    check(all->len <= KV_DATA_MAX && fs_piece_stored(all).bytes == stored.n);
    uint8_t *whole = xmalloc(all->len);
    const uint32_t valid = fs_unpack(lz4_block_expand, &all->pack, stored.p, whole, all->len);
    for (uint32_t at = all->pack.tag % all->len; at < all->len;) {
        const struct fs_piece block = fs_piece_block(all, at);
        struct fs_piece found;
        struct buf encoded = {0};
        fs_pack_encode(&block.pack, &encoded);
        struct reader in = reader_of(buf_slice(&encoded));
        const struct fs_pack pack = fs_pack_decode(&in, block.len);
        check(reader_done(&in) && fs_pack_same_blocks(&pack, &block.pack));
        check(fs_piece_within(all, block.loc.off, block.loc.off + 1ULL, &found) && found.loc.off == block.loc.off);
        uint8_t *part = xmalloc(block.len);
        const uint32_t got = fs_unpack(lz4_block_expand, &pack, stored.p + block.loc.off, part, block.len);
        check(at >= valid || (got == block.len && memcmp(part, whole + at, got) == 0));
        free(part);
        buf_free(&encoded);
        at += block.len;
    }
    free(whole);
}

static void take_write(struct slice bytes)
{
    struct kv_op op;
    if (kv_op_decode(bytes, &op) || !op.table.n) return;
    const struct fs_pack pack = kv_op_pack(&op);
    check(kv__op_size(&op) == bytes.n);
    read_blocks(&(struct fs_piece){.kind = FS_PIECE_LOG, .len = pack.plain, .pack = pack}, op.data);
}

static void take_segment(struct slice bytes)
{
    struct reader in = reader_of(bytes);
    struct kv_segment segment;
    if (kv_segment_next(&in, UINT32_MAX, &segment) && segment.pack.sizes)
        read_blocks(&(struct fs_piece){.kind = FS_PIECE_LOG, .len = segment.len, .pack = segment.pack}, segment.stored);
}

static int read_anything(void *ctx, struct node_range range, uint8_t *out)
{
    check(range.n <= KV_DATA_MAX);
    if (range.n) memset(out, (uint8_t)range.off, range.n);
    return 0;
}

static void take_draft(struct slice bytes)
{
    struct kv__result res = {0};
    buf_reserve(&res.data, 1);
    if (kv__draft_open(bytes, &res) == 0) kv__result_fill(&res, 0, lz4_block_expand, read_anything, NULL);
    kv__result_free(&res);
}

static void take_plain(struct slice bytes)
{
    struct kv__packer packer = {0};
    const struct kv_op op = kv__pack(&packer, lz4_block_compress, &(struct kv_op){.code = KV_WRITE, .data = bytes});
    const struct fs_pack pack = kv_op_pack(&op);
    if (pack.sizes) {
        uint8_t *again = xmalloc(bytes.n);
        check(fs_unpack(lz4_block_expand, &pack, op.data.p, again, pack.plain) == bytes.n);
        check(memcmp(again, bytes.p, bytes.n) == 0);
        free(again);
    }
    kv__packer_free(&packer);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const takers[KINDS])(struct slice) = {take_write, take_segment, take_draft, take_plain};
    if (size) takers[data[0] % KINDS](slice_of(data + 1, size - 1));
    return 0;
}

/* Also emits the input with each of its bytes changed. */
static void emit_variants(void (*emit)(struct slice seed), uint8_t kind, struct buf *bytes)
{
    for (size_t i = 0; i < bytes->n; i++) {
        bytes->p[i]++;
        fuzz_emit(emit, kind, buf_slice(bytes));
        bytes->p[i]--;
    }
    fuzz_emit_buf(emit, kind, bytes);
}

void fuzz_seeds(void (*emit)(struct slice seed))
{
    static uint8_t text[SEED_BYTES];
    struct kv__packer packer = {0};
    struct kv__result draft = {0};
    struct buf bytes = {0};
    for (size_t i = 0; i < sizeof text; i++) text[i] = (uint8_t)(i % 7 + i / 5000);
    fuzz_emit(emit, PLAIN, slice_of(text, FS_PACK_BYTES_MIN));
    const struct kv_op op =
        kv__pack(&packer, lz4_block_compress, &(struct kv_op){.code = KV_WRITE, .data = slice_of(text, sizeof text)});
    kv_op_encode(&op, &bytes, NULL);
    emit_variants(emit, WRITE, &bytes);
    const struct fs_piece all = {.kind = FS_PIECE_LOG, .len = sizeof text, .pack = kv_op_pack(&op)};
    const struct fs_piece part = fs_piece_part(&all, 2 * FS_PACK_BLOCK - 10, 20);
    put_u32(&bytes, part.len);
    kv_optional_pack_encode(&part.pack, &bytes);
    put_bytes(&bytes, slice_sub(op.data, part.loc.off, part.pack.stored.bytes));
    emit_variants(emit, SEGMENT, &bytes);
    kv__result_append(&draft, &part);
    kv__draft_seal(&draft);
    emit_variants(emit, DRAFT, &draft.data);
    kv__result_free(&draft);
    kv__packer_free(&packer);
    buf_free(&bytes);
}
