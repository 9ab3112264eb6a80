/* scan.c - see scan.h. */
#include "kv/proto/scan.h"

#include "base/codec.h"

static void code_item(struct codec c, struct fs_du_item *item)
{
    code_u8(c, item->kind);
    code_u64(c, item->id);
    code_u64(c, item->amount.bytes);
    code_u64(c, item->amount.files);
    code_slice32(c, item->name);
}

void kv_scan_item_encode(const struct fs_du_item *item, struct buf *out) { ENCODE(code_item, item, out); }
bool kv_scan_item_next(struct reader *in, struct fs_du_item *out) { return DECODE_NEXT(code_item, out, in); }
