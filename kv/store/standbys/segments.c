/* segments.c - see segments.h. */
#include "kv/store/standbys/segments.h"

enum { GAIN_MIN = 512 }; /* pays for an extent of its own, and bounds the number of segments */
#define NO_SEGMENT SIZE_MAX

struct writer {
    struct kv__result *res;
    bool all_blocks;
    size_t open; /* the offset of the last segment if that is plain, or NO_SEGMENT */
};

static bool stays_packed(const struct writer *w, const struct fs_piece *piece)
{
    if (!piece->pack.sizes) return false;
    return piece->pack.stored.bytes + GAIN_MIN <= piece->len ||
           (w->all_blocks && w->res->data.n < 2 * FS_DELTA_DATA_MAX);
}

static void add_piece(void *writer, const struct fs_piece *piece)
{
    struct writer *w = writer;
    struct buf *out = &w->res->data;
    if (stays_packed(w, piece)) {
        w->open = NO_SEGMENT;
        put_u32(out, piece->len);
        kv_optional_pack_encode(&piece->pack, out);
        kv__result_piece(w->res, piece, out->n)->stays_packed = true;
        buf_extend(out, piece->pack.stored.bytes);
        return;
    }
    if (w->open == NO_SEGMENT) {
        w->open = out->n;
        put_u32(out, 0);
        kv_optional_pack_encode(&(struct fs_pack){0}, out);
    }
    store_u32(out->p + w->open, load_u32(out->p + w->open) + piece->len);
    kv__result_append(w->res, piece);
}

int kv__segments_read(const struct fs *tree, const struct kv_op *op, struct kv__result *res)
{
    struct reader in = reader_of(op->data);
    struct kv_file_range range;
    uint64_t left = op->len;
    if (left > FS_DELTA_DATA_MAX || op->flags > KV_DELTA_ALL_BLOCKS) return -EINVAL;
    for (unsigned n = 0; n < KV_SNAPSHOT_RANGES_MAX && kv_file_range_next(&in, &range); n++) {
        struct writer writer = {res, op->flags & KV_DELTA_ALL_BLOCKS, NO_SEGMENT};
        if (range.len > left) return -EINVAL;
        const int64_t got = fs_read(tree, range.ino, range.off, (uint32_t)range.len, add_piece, &writer);
        if (got != (int64_t)range.len) return got < 0 ? (int)got : -EINVAL;
        left -= range.len;
    }
    return reader_done(&in) && left == 0 ? 0 : -EINVAL;
}
