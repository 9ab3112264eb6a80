/* snapshot.c - see snapshot.h.
 *
 * A *scan record* is a u8 kind followed by its fields, and kv/proto/snapshot.h describes their order. Kind 1 is an
 * object: bytes32 path, bytes32 symlink target, attr and u8 chattr flags. Kind 2 is an extended attribute: bytes32
 * name and value. Kind 3 is a range of data: u64 offset and length. Kind 4 ends the object, and kind 5 has an empty
 * bytes32 and the bytes32 cursor for the next page. */
#include "kv/proto/wire.h"

void kv_scan_record_encode(const struct kv_scan_record *record, struct buf *out)
{
    put_u8(out, (uint8_t)record->kind);
    if (record->kind == KV_SCAN_RANGE) {
        put_u64(out, record->off);
        put_u64(out, record->len);
    } else if (record->kind != KV_SCAN_END) {
        put_slice32(out, record->name);
        put_slice32(out, record->value);
    }
    if (record->kind == KV_SCAN_OBJECT) {
        kv__attr_encode(&record->attr, out);
        put_u8(out, record->attr.flags);
    }
}

bool kv_scan_record_next(struct reader *in, struct kv_scan_record *out)
{
    if (in->bad || reader_left(in) == 0) return false;
    *out = (struct kv_scan_record){.kind = get_u8(in)};
    if (out->kind < KV_SCAN_OBJECT || out->kind > KV_SCAN_CURSOR) {
        in->bad = true;
    } else if (out->kind == KV_SCAN_RANGE) {
        out->off = get_u64(in);
        out->len = get_u64(in);
    } else if (out->kind != KV_SCAN_END) {
        out->name = get_slice32(in);
        out->value = get_slice32(in);
    }
    if (out->kind == KV_SCAN_OBJECT) {
        kv__attr_decode(in, &out->attr);
        out->attr.flags = get_u8(in);
    }
    return !in->bad;
}

void kv_file_range_encode(const struct kv_file_range *range, struct buf *out)
{
    put_u64(out, range->ino);
    put_u64(out, range->off);
    put_u64(out, range->len);
}

bool kv_file_range_next(struct reader *in, struct kv_file_range *out)
{
    if (in->bad || reader_left(in) == 0) return false;
    out->ino = get_u64(in);
    out->off = get_u64(in);
    out->len = get_u64(in);
    return !in->bad;
}
