/* txn_reply.c - turns the stored draft of a transaction into its reply. kv/proto/txn.c describes both. */
#include "kv/store/txn.h"

static struct fs_piece get_piece(struct reader *r)
{
    const unsigned kind = get_u8(r);
    struct fs_piece piece = {.kind = (enum fs_piece_kind)min_u64(kind, FS_PIECE_LOG), .len = get_u32(r)};
    if (kind == FS_PIECE_INLINE) piece.bytes = get_bytes(r, piece.len);
    if (piece.kind != FS_PIECE_LOG) return piece;
    piece.loc.index = get_u64(r);
    piece.loc.off = get_u32(r);
    if (kind == KV__PIECE_PACKED) piece.pack = fs_pack_decode(r, piece.len);
    return piece;
}

/* Copies the value of a GET, piece by piece. */
static void fill(struct reader *r, struct kv__result *res, uint32_t size, uint32_t n)
{
    put_u32(&res->data, size);
    size_t begin = res->data.n;
    for (uint32_t i = 0; i < n && !r->bad; i++) {
        const struct fs_piece piece = get_piece(r);
        if (piece.len > size - (res->data.n - begin)) r->bad = true;
        if (!r->bad) kv__result_append(res, &piece);
    }
    if (res->data.n - begin != size) r->bad = true;
}

static void skip(struct reader *r, uint32_t n, bool *in_log)
{
    for (uint32_t i = 0; i < n && !r->bad; i++) *in_log |= get_piece(r).kind == FS_PIECE_LOG;
}

static bool is_current(const struct kv__store *st, const struct fs_attr *attr)
{
    struct fs_attr now;
    return st && fs_getattr(&st->fs, attr->ino, &now) == 0 && now.nlink && now.version == attr->version &&
           now.size == attr->size;
}

static void one_result(struct reader *r, const struct kv__store *st, struct kv__result *res, bool gone)
{
    unsigned code = get_u8(r);
    int32_t status = (int32_t)get_u32(r);
    struct fs_attr attr;
    size_t begin = res->data.n;
    put_u8(&res->data, (uint8_t)code);
    put_u32(&res->data, (uint32_t)status);
    if (status < 0 || code == KV_DELETE) return;
    kv__attr_decode(r, &attr);
    kv__attr_encode(&attr, &res->data);
    if (code != KV_GET) return;
    uint32_t size = get_u32(r), n = get_u32(r);
    struct reader ahead = *r;
    bool in_log = false;
    if (is_current(st, &attr)) {
        skip(r, n, &in_log);
        put_u32(&res->data, size);
        if (kv__query_contents(st, attr.ino, size, res)) r->bad = true;
        return;
    }
    if (gone) skip(&ahead, n, &in_log);
    if (!in_log) {
        fill(r, res, size, n);
        return;
    }
    *r = ahead;
    res->data.n = begin + 1;
    put_u32(&res->data, (uint32_t)QE_GONE);
}

static int build(const struct kv_reply *draft, const struct kv__store *st, struct kv__result *res, bool gone)
{
    struct reader r = reader_of(draft->data);
    buf_clear(&res->data);
    res->npieces = 0;
    if (draft->status < 0 || draft->off == KV_TXN_FAILED) put_bytes(&res->data, get_bytes(&r, reader_left(&r)));
    while (!r.bad && reader_left(&r)) one_result(&r, st, res, gone);
    res->reply = *draft;
    res->reply.data = buf_slice(&res->data);
    return r.bad ? QE_FRAME : 0;
}

int kv__txn_reply(const struct kv_reply *draft, struct kv__result *res) { return build(draft, NULL, res, false); }
int kv__txn_reply_gone(const struct kv_reply *draft, struct kv__result *res) { return build(draft, NULL, res, true); }

int kv__txn_reply_current(const struct kv_reply *draft, const struct kv__store *st, struct kv__result *res)
{
    return build(draft, st, res, false);
}
