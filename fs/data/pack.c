/* pack.c - see pack.h. */
#include "fs/data/pack.h"

#include "fs/varint.h"

enum {
    CODEC_LZ4 = 1,   /* It also fixes the size of the blocks. */
    TABLE_HEAD = 9,  /* u32 plain length, u8 codec, u32 tag */
    LEAST_GAIN = 8,  /* A block and a write must shrink by this fraction. */
    SKIPPED_MAX = 7, /* blocks that are not tried after repeated failures */
};

static size_t sizes_length(uint32_t blocks) { return blocks * sizeof(uint16_t); }
static uint32_t stored_of(const struct fs_pack *pack, uint32_t i)
{
    return load_u16(pack->sizes + sizes_length(i)) + 1U;
}

static uint32_t plain_of(const struct fs_pack *pack, uint32_t i)
{
    return (uint32_t)min_u64(FS_PACK_BLOCK, pack->plain - i * FS_PACK_BLOCK);
}

static uint32_t stored_before(const struct fs_pack *pack, uint32_t end)
{
    uint32_t sum = 0;
    for (uint32_t i = 0; i < end; i++) sum += stored_of(pack, i);
    return sum;
}

/* ---- tables ---- */

static void put_head(uint8_t *p, const struct fs_pack *pack)
{
    store_u32(p, pack->plain);
    p[sizeof pack->plain] = CODEC_LZ4;
    store_u32(p + sizeof pack->plain + 1, pack->tag);
}

static struct fs_pack get_table(struct reader *in)
{
    struct fs_pack pack = {.plain = get_u32(in)};
    if (get_u8(in) != CODEC_LZ4 || pack.plain == 0 || pack.plain > FS_PACK_BYTES_MAX) in->bad = true;
    pack.tag = get_u32(in);
    pack.sizes = in->bad ? NULL : reader_take(in, sizes_length(fs_pack_blocks(&pack)));
    for (uint32_t i = 0; pack.sizes && i < fs_pack_blocks(&pack); i++) {
        pack.stored.bytes += stored_of(&pack, i);
        if (stored_of(&pack, i) > plain_of(&pack, i)) in->bad = true;
    }
    return pack;
}

bool fs_pack_of_write(struct slice table, struct fs_pack *out)
{
    struct reader in = reader_of(table);
    *out = get_table(&in);
    return reader_done(&in) && out->plain >= FS_PACK_BYTES_MIN;
}

uint8_t *fs_pack_put(uint8_t *p, const struct fs_pack *pack)
{
    const size_t length = sizes_length(fs_pack_blocks(pack));
    check(pack->sizes && pack->plain <= FS_PACK_BYTES_MAX);
    p = varint_put(varint_put(p, pack->position), pack->offset);
    put_head(p, pack);
    memcpy(p + TABLE_HEAD, pack->sizes, length);
    return p + TABLE_HEAD + length;
}

void fs_pack_encode(const struct fs_pack *pack, struct buf *out)
{
    buf_reserve(out, FS_PACK_ENCODED_MAX);
    out->n = (size_t)(fs_pack_put(out->p + out->n, pack) - out->p);
}

struct fs_pack fs_pack_decode(struct reader *in, uint64_t len)
{
    const uint64_t position = varint_get(in);
    const uint64_t offset = varint_get(in);
    struct fs_pack pack = get_table(in);
    const uint64_t skip = position % FS_PACK_BLOCK, first = position - skip;
    if (len == 0 || len > pack.plain || first > FS_PACK_BYTES_MAX - pack.plain || offset > first) in->bad = true;
    if (skip + len > pack.plain || (skip + len - 1) / FS_PACK_BLOCK + 1 != fs_pack_blocks(&pack)) in->bad = true;
    pack.position = (uint32_t)position;
    pack.offset = (uint32_t)offset;
    return in->bad ? (struct fs_pack){0} : pack;
}

uint32_t fs_pack_cut(struct fs_pack *pack, uint32_t skip, uint32_t len)
{
    if (!pack->sizes) return skip;
    const uint32_t start = pack->position % FS_PACK_BLOCK + skip;
    check(len > 0 && (uint64_t)start + len <= pack->plain);
    const uint32_t first = start / FS_PACK_BLOCK, end = (start + len - 1) / FS_PACK_BLOCK + 1;
    const uint32_t dropped = stored_before(pack, first);
    pack->sizes += sizes_length(first);
    pack->plain = (uint32_t)min_u64(pack->plain, (uint64_t)end * FS_PACK_BLOCK) - first * FS_PACK_BLOCK;
    pack->stored.bytes = stored_before(pack, end - first);
    pack->position += skip;
    pack->offset += dropped;
    return dropped;
}

bool fs_pack_same_blocks(const struct fs_pack *a, const struct fs_pack *b)
{
    return a->sizes && b->sizes && a->tag == b->tag && a->position == b->position && a->plain == b->plain &&
           memcmp(a->sizes, b->sizes, sizes_length(fs_pack_blocks(a))) == 0;
}

/* ---- data ---- */

static size_t worthwhile(size_t plain) { return plain - (plain + LEAST_GAIN - 1) / LEAST_GAIN; }

/* Leaves a gap for each block that stays plain, so that incompressible data is never copied. After consecutive failures
 * it skips one, three and then seven blocks. */
static void compress_blocks(fs_compress_fn *compress, struct slice plain, struct buf *stored, struct buf *table)
{
    unsigned pause = 0, left_to_skip = 0;
    for (size_t at = 0; at < plain.n; at += FS_PACK_BLOCK) {
        const struct slice block = slice_sub(plain, at, min_u64(FS_PACK_BLOCK, plain.n - at));
        size_t size = 0;
        if (left_to_skip) {
            left_to_skip--;
        } else {
            size = compress(block, stored->p + stored->n, worthwhile(block.n));
            left_to_skip = pause = size ? 0 : (2 * pause + 1) & SKIPPED_MAX;
        }
        check(size < block.n);
        if (size == 0) size = block.n;
        stored->n += size;
        put_u16(table, (uint16_t)(size - 1));
    }
}

bool fs_pack_data(fs_compress_fn *compress, struct slice plain, struct buf *stored, struct buf *table)
{
    if (plain.n < FS_PACK_BYTES_MIN || plain.n > FS_PACK_BYTES_MAX) return false;
    buf_clear(stored);
    buf_clear(table);
    buf_reserve(stored, plain.n);
    buf_extend(table, TABLE_HEAD);
    compress_blocks(compress, plain, stored, table);
    if (stored->n > worthwhile(plain.n)) return false;
    struct fs_pack pack = {.sizes = table->p + TABLE_HEAD, .plain = (uint32_t)plain.n};
    for (uint32_t i = 0, at = 0; i < fs_pack_blocks(&pack); at += stored_of(&pack, i++))
        if (stored_of(&pack, i) == plain_of(&pack, i))
            memcpy(stored->p + at, plain.p + (size_t)i * FS_PACK_BLOCK, plain_of(&pack, i));
    /* A CRC would be equal for all records that end in their own CRC. */
    pack.tag = (uint32_t)hash64(0, stored->p, stored->n);
    put_head(table->p, &pack);
    return true;
}

uint32_t fs_unpack(fs_expand_fn *expand, const struct fs_pack *pack, const uint8_t *stored, uint8_t *out, uint32_t len)
{
    uint8_t scratch[FS_PACK_BLOCK];
    uint32_t done = 0, skip = pack->position % FS_PACK_BLOCK;
    check(pack->sizes && (uint64_t)skip + len <= pack->plain);
    for (uint32_t i = 0; done < len; stored += stored_of(pack, i++), skip = 0) {
        const uint32_t plain = plain_of(pack, i), wanted = (uint32_t)min_u64(len - done, plain - skip);
        const bool is_plain = stored_of(pack, i) == plain, in_place = out && !is_plain && wanted == plain;
        const struct slice block = slice_of(stored, stored_of(pack, i));
        if (!is_plain && !(expand && expand(block, in_place ? out + done : scratch, plain))) break;
        if (out && !in_place) memcpy(out + done, (is_plain ? stored : scratch) + skip, wanted);
        done += wanted;
    }
    return done;
}
