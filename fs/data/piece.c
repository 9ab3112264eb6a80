/* piece.c - converts between the offsets of a piece in its file and in the log. See fs.h. */
#include "fs/fs.h"

struct fs_piece fs_piece_part(const struct fs_piece *piece, uint32_t skip, uint32_t len)
{
    struct fs_piece part = *piece;
    check(piece->kind == FS_PIECE_LOG && skip < piece->len);
    part.file_off += skip;
    part.len = (uint32_t)min_u64(len, piece->len - skip);
    part.loc.off += fs_pack_cut(&part.pack, skip, part.len);
    return part;
}

struct fs_piece fs_piece_block(const struct fs_piece *piece, uint32_t skip)
{
    check(piece->pack.sizes);
    return fs_piece_part(piece, skip, FS_PACK_BLOCK - (piece->pack.position + skip) % FS_PACK_BLOCK);
}

static uint64_t stored_end(const struct fs_piece *piece)
{
    return (uint64_t)piece->loc.off + fs_piece_stored(piece).bytes;
}

bool fs_piece_within(const struct fs_piece *piece, uint64_t from, uint64_t to, struct fs_piece *out)
{
    from = max_u64(from, piece->loc.off);
    to = min_u64(to, stored_end(piece));
    if (from >= to) return false;
    uint32_t first = (uint32_t)(from - piece->loc.off), end = (uint32_t)(to - piece->loc.off);
    for (uint32_t at = 0; piece->pack.sizes && at < piece->len; at = end) {
        const struct fs_piece block = fs_piece_block(piece, at);
        if (block.loc.off >= to) break;
        if (block.loc.off <= from) first = at;
        end = at + block.len;
    }
    *out = fs_piece_part(piece, first, end - first);
    return true;
}
