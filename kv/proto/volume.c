/* volume.c - see volume.h. */
#include "kv/proto/volume.h"

static void put_amount(struct buf *out, struct fs_amount amount)
{
    put_u64(out, amount.bytes);
    put_u64(out, amount.files);
}

static struct fs_amount get_amount(struct reader *in)
{
    struct fs_amount amount = {.bytes = get_u64(in)};
    amount.files = get_u64(in);
    return amount;
}

void kv_volume_encode(const struct kv_volume *entry, struct buf *out)
{
    put_u64(out, entry->volume.id);
    put_amount(out, entry->volume.limit);
    put_amount(out, entry->volume.used);
    put_amount(out, entry->volume.unlinked);
    put_slice16(out, entry->key);
}

bool kv_volume_next(struct reader *in, struct kv_volume *out)
{
    if (in->bad || reader_left(in) == 0) return false;
    out->volume.id = get_u64(in);
    out->volume.limit = get_amount(in);
    out->volume.used = get_amount(in);
    out->volume.unlinked = get_amount(in);
    out->key = get_slice16(in);
    return !in->bad;
}
