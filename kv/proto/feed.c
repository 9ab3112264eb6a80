/* feed.c - the encoding of the change feed.
 *
 * A *change* is the u64 revision and u32 position after it; u8 kind (kv/proto/feed.h); u8 flags (1 open for writing,
 * 2 a close hint follows, 4 last name); u64 session and ino; u16 file type; and an entry, which is u64 directory and
 * text16 name. A move adds the new entry, and the u64 ino and u16 type of an inode that it has replaced. */
#include "kv/proto/feed.h"

enum { FLAG_OPEN = 1, FLAG_HINTED = 2, FLAG_REMOVED = 4 };

static void encode_name(const struct kv_entry_name *entry, struct buf *out)
{
    put_u64(out, entry->dir);
    put_slice16(out, entry->dir ? entry->name : (struct slice){0});
}

void kv_change_encode(const struct kv_change *change, struct buf *out)
{
    put_u64(out, change->next.revision);
    put_u32(out, (uint32_t)change->next.position);
    put_u8(out, (uint8_t)change->kind);
    put_u8(out, (uint8_t)((change->open ? FLAG_OPEN : 0) | (change->hinted ? FLAG_HINTED : 0) |
                          (change->removed ? FLAG_REMOVED : 0)));
    put_u64(out, change->session);
    put_u64(out, change->ino);
    put_u16(out, (uint16_t)change->type);
    encode_name(&change->at, out);
    if (change->kind != KV_CHANGE_MOVED) return;
    encode_name(&change->to, out);
    put_u64(out, change->replaced);
    put_u16(out, (uint16_t)change->replaced_type);
}

/* A mount passes the name to system calls, so it must be a single component. */
static bool is_plain(struct slice name)
{
    if (name.n == 0 || name.n > FS_NAME_MAX || memchr(name.p, '/', name.n) || memchr(name.p, 0, name.n)) return false;
    return !slice_eq(name, slice_str(".")) && !slice_eq(name, slice_str(".."));
}

static void decode_name(struct reader *in, struct kv_entry_name *out)
{
    out->dir = get_u64(in);
    out->name = get_slice16(in);
    if (out->dir ? !is_plain(out->name) : out->name.n != 0) in->bad = true;
}

bool kv_change_next(struct reader *in, struct kv_change *out)
{
    if (in->bad || !reader_left(in)) return false;
    *out = (struct kv_change){.next.revision = get_u64(in)};
    out->next.position = get_u32(in);
    out->kind = get_u8(in);
    unsigned flags = get_u8(in);
    out->open = flags & FLAG_OPEN;
    out->hinted = flags & FLAG_HINTED;
    out->removed = flags & FLAG_REMOVED;
    out->session = get_u64(in);
    out->ino = get_u64(in);
    out->type = get_u16(in);
    decode_name(in, &out->at);
    if (out->kind == KV_CHANGE_MOVED) {
        decode_name(in, &out->to);
        out->replaced = get_u64(in);
        out->replaced_type = get_u16(in);
    }
    if (out->kind < KV_CHANGE_CREATED || out->kind > KV_CHANGE_SESSION_ENDED) in->bad = true;
    return !in->bad;
}
