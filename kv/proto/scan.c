/* scan.c - see scan.h. */
#include "kv/proto/scan.h"

void kv_scan_item_encode(const struct fs_du_item *item, struct buf *out)
{
    put_u8(out, (uint8_t)item->kind);
    put_u64(out, item->id);
    put_u64(out, item->amount.bytes);
    put_u64(out, item->amount.files);
    put_slice32(out, item->name);
}

bool kv_scan_item_next(struct reader *in, struct fs_du_item *out)
{
    if (!reader_left(in)) return false;
    out->kind = get_u8(in);
    out->id = get_u64(in);
    out->amount.bytes = get_u64(in);
    out->amount.files = get_u64(in);
    out->name = get_slice32(in);
    return !in->bad;
}
