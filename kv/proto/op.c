/* op.c - the wire form of operations and replies, after the table KV_OPS.
 *
 * An operation is its code (u8) and then the fields its table row names, in this order: u64 ino, ino2, off, off2,
 * len, rdev; u32 flags, mode; u32 uid, gid; i64 atime, mtime; u32 length + bytes of name, name2, data. A reply is i32
 * status, u64 index and, where status >= 0, the row's reply fields: attributes, u64 off, u32 length + bytes of data.
 *
 * The table of a packed WRITE or REWRITE follows its data, so a thin entry keeps it.
 * A code above KV_CODE_ESCAPE takes two bytes: KV_CODE_ESCAPE and the code.
 * If the code has CODE_HAS_CALLER set, a struct fs_caller precedes the fields: u8 keeps_setid, u16 umask, u32 uid, gid.
 * In a reply's own attributes, but not in those inside its data, the first byte also carries the inode flags.
 *
 * Attributes are kept small (they are stored with every remembered answer and sent with every directory entry):
 * numbers as LEB128, times as differences to ctime.
 *
 * Decoders take bytes from anywhere: what does not fit exactly is QE_FRAME.
 *
 * KV_OPS leaves out these details of queries and replies:
 *
 * - SEEK with flag 2 aligns the result to 4 KiB. LISTXATTR returns names that each end in a NUL.
 * - KEPT_LIST returns entries of u64 inode, text16 mount and text16 key.
 * - A KEPT_LIST with inode 2^64 - 2 and an empty name makes the leader send RELEASE_NOW, which a mount also follows
 *   with a KEPT_POLL. That inode in the poll's reply requests all dirty pages. The list names the mounts that have
 *   not polled again.
 * - STATFS returns u64 total, avail, files, dirs, bytes. VOLUME_STATFS adds the limits on bytes and files if there
 *   is one.
 * - kv/proto/volume.c and kv/proto/quota.c specify the lists of volumes and quotas.
 * - REPACK_STEP returns the fields of struct kv_repack_result in order: one u8, and then u64 values
 *   (kv/proto/repack.h).
 * - SESSION_OPEN and LEASE_OPEN return the session or the epoch in off.
 * - A list of unresponsive mounts that is cut at 32 ends with the text16 (and N more). */
#include "base/codec.h"
#include "fs/varint.h"
#include "kv/proto/wire.h"

enum { CODE_HAS_CALLER = 0x80, CALLER_BYTES = 11 };

/* clang-format off */
#define QUERY_IS       KV_SENDER_CLIENT, KV_WHERE_ANY, KV_SPACE_NEVER, KV_ADDS_ROWS, KV_WORK_CHEAP, KV_EVENTS_NONE
#define CHANGE_IS(sender, where, space, adds, work, events) \
    KV_SENDER_##sender, KV_WHERE_##where, KV_SPACE_##space, KV_ADDS_##adds, KV_WORK_##work, KV_EVENTS_##events
#define KIND_QUERY            KV_KIND_QUERY, QUERY_IS
#define KIND_FILE_QUERY       KV_KIND_FILE_QUERY, QUERY_IS
#define KIND_ANY_NODE_QUERY   KV_KIND_ANY_NODE_QUERY, QUERY_IS
#define KIND_CHANGE(...)      KV_KIND_CHANGE, CHANGE_IS(__VA_ARGS__)
#define KIND_FILE_CHANGE(...) KV_KIND_FILE_CHANGE, CHANGE_IS(__VA_ARGS__)
/* Passes a code and the members of its struct kv_op_info to the macro ROW. */
#define EXPANDED(...) ROW(__VA_ARGS__)
#define X(name, code, kind, level, role, confined, footprint, contents, args, reply) \
    EXPANDED(code, #name, KIND_##kind, LEVEL_##level, KV_ROLE_##role, KV_CONFINED_##confined, \
             KV_FOOTPRINT_##footprint, KV_CONTENTS_##contents, args, reply)

#define ROW(code, ...) [code] = {__VA_ARGS__},
static const struct kv_op_info OPS[] = {KV_OPS(X)};
_Static_assert(sizeof OPS / sizeof *OPS <= KV_CODES, "a reply names its operation in one byte");
#undef ROW

#define HAS_EVENTS(events) ((events) != KV_EVENTS_NONE && (events) != KV_EVENTS_OWN)
#define ON_INODE(kind, args) (((kind) == KV_KIND_FILE_QUERY || (kind) == KV_KIND_FILE_CHANGE) && (args) & A_INO)
#define ROW(code, name, kind, sender, where, space, adds, work, events, level, role, confined, footprint, contents, args, reply) \
    _Static_assert((code) > 0 && (code) != KV_CODE_ESCAPE, "the code of " name " is reserved"); \
    _Static_assert((code) < KV_CODE_ESCAPE || (level) >= LEVEL_0_4, "older releases cannot decode " name); \
    _Static_assert((footprint) >= KV_FOOTPRINT_ATTRS || !(ON_INODE(kind, args) || HAS_EVENTS(events)), \
                   name " uses files, so it needs a footprint, or it would recall no lease"); \
    _Static_assert((events) != KV_EVENTS_NONE || (footprint) < KV_FOOTPRINT_WRITES || (code) == KV_KEPT_MARK || \
                   (footprint) == KV_FOOTPRINT_UNNAMED, name " changes files, so it needs events for watches and write-back"); \
    _Static_assert((contents) != KV_CONTENTS_NONE || \
                   ((events) != KV_EVENTS_WRITES && (events) != KV_EVENTS_COPIES && (events) != KV_EVENTS_SETS), \
                   name " writes to files, so it must declare the contents that it uses"); \
    _Static_assert((where) != KV_WHERE_ANY || (kind) < KV_KIND_CHANGE || !(HAS_EVENTS(events) || (role) == KV_ROLE_WRITER), \
                   name " changes files, so a standby must refuse it"); \
    _Static_assert((adds) != KV_ADDS_ROWS || (space) == KV_SPACE_NEVER || (events) != KV_EVENTS_WRITES, \
                   name " needs space for a file, so it must declare what it adds to quotas");
KV_OPS(X)
/* clang-format on */

const struct kv_op_info *kv__op_info(unsigned code)
{
    if (code >= sizeof OPS / sizeof *OPS || !OPS[code].name) return NULL;
    return &OPS[code];
}

const char *kv_code_name(enum kv_code code)
{
    const struct kv_op_info *info = kv__op_info(code);
    return info ? info->name : NULL;
}

enum kv_kind kv_kind_of(enum kv_code code)
{
    const struct kv_op_info *info = kv__op_info(code);
    return info ? info->kind : 0;
}

bool kv_is_change(enum kv_code code)
{
    enum kv_kind kind = kv_kind_of(code);
    return kind == KV_KIND_CHANGE || kind == KV_KIND_FILE_CHANGE;
}

/* ---- operations ---- */

void kv__code_encode(unsigned code, bool has_caller, struct buf *out)
{
    check(code != KV_CODE_ESCAPE && code < KV_CODES);
    put_u8(out, (uint8_t)(min_u64(code, KV_CODE_ESCAPE) | (has_caller ? CODE_HAS_CALLER : 0)));
    if (code > KV_CODE_ESCAPE) put_u8(out, (uint8_t)code);
}

unsigned kv__code_decode(struct reader *r, bool *has_caller)
{
    unsigned first = get_u8(r), code = first & ~(unsigned)CODE_HAS_CALLER;
    *has_caller = first & CODE_HAS_CALLER;
    if (code != KV_CODE_ESCAPE) return code;
    code = get_u8(r);
    if (code <= KV_CODE_ESCAPE) r->bad = true;
    return code;
}

/* All fields after the code that precede the data. */
static inline void code_arguments(struct codec c, struct kv_op *op)
{
    const unsigned a = OPS[op->code].args;
    if (op->caller.known) {
        code_at_most(c, op->caller.keeps_setid, 1);
        code_u16(c, op->caller.umask);
        code_u32(c, op->caller.uid);
        code_u32(c, op->caller.gid);
    }
    if (a & A_INO) code_u64(c, op->ino);
    if (a & A_INO2) code_u64(c, op->ino2);
    if (a & A_OFF) code_u64(c, op->off);
    if (a & A_OFF2) code_u64(c, op->off2);
    if (a & A_LEN) code_u64(c, op->len);
    if (a & A_RDEV) code_u64(c, op->rdev);
    if (a & A_FLAGS) code_u32(c, op->flags);
    if (a & A_MODE) code_u32(c, op->mode);
    if (a & A_OWNER) {
        code_u32(c, op->uid);
        code_u32(c, op->gid);
    }
    if (a & A_TIMES) {
        code_i64(c, op->atime);
        code_i64(c, op->mtime);
    }
    if (a & A_NAME) code_slice32(c, op->name);
    if (a & A_NAME2) code_slice32(c, op->name2);
}

size_t kv__op_size(const struct kv_op *op)
{
    const struct kv_op_info *info = kv__op_info(op->code);
    check(info);
    unsigned a = info->args;
    size_t u64s = (size_t)__builtin_popcount(a & (A_INO | A_INO2 | A_OFF | A_OFF2 | A_LEN | A_RDEV | A_OWNER));
    size_t n = (op->code > KV_CODE_ESCAPE ? 2 : 1) + 8 * u64s + 4 * (size_t)__builtin_popcount(a & (A_FLAGS | A_MODE));
    if (op->caller.known) n += CALLER_BYTES;
    if (a & A_TIMES) n += 16;
    if (a & A_NAME) n += 4 + op->name.n;
    if (a & A_NAME2) n += 4 + op->name2.n;
    if (a & A_DATA) n += 4 + op->data.n;
    return n + op->table.n;
}

void kv_op_encode(const struct kv_op *op, struct buf *out, size_t *data_at)
{
    const struct kv_op_info *info = kv__op_info(op->code);
    check(info);
    unsigned a = info->args;
    size_t begin = out->n;
    buf_reserve(out, kv__op_size(op));
    kv__code_encode(op->code, op->caller.known, out);
    ENCODE(code_arguments, op, out);
    if (data_at) *data_at = out->n - begin + (a & A_DATA ? 4 : 0);
    if (a & A_DATA) put_slice32(out, op->data);
    if (op->table.n) put_bytes(out, op->table);
}

struct fs_pack kv_op_pack(const struct kv_op *op)
{
    struct fs_pack pack = {0};
    check(op->table.n == 0 || fs_pack_of_write(op->table, &pack));
    return pack;
}

static void get_table(struct reader *r, struct kv_op *op)
{
    struct fs_pack pack;
    if (r->bad || reader_left(r) == 0) return;
    op->table = get_bytes(r, reader_left(r));
    if (!fs_pack_of_write(op->table, &pack) || pack.stored.bytes != op->data.n) r->bad = true;
}

int kv_op_decode(struct slice in, struct kv_op *out)
{
    struct reader r = reader_of(in);
    bool has_caller;
    unsigned code = kv__code_decode(&r, &has_caller);
    const struct kv_op_info *info = kv__op_info(code);
    if (!info) return QE_FRAME;
    *out = (struct kv_op){.code = (enum kv_code)code, .caller.known = has_caller};
    code_arguments(codec_reading(&r), out);
    if (info->args & A_DATA) out->data = get_slice32(&r);
    if (kv_may_pack(code)) get_table(&r, out);
    bool fits = out->name.n <= KV_DATA_MAX && out->name2.n <= KV_DATA_MAX && out->data.n <= KV_DATA_MAX;
    return reader_done(&r) && fits ? 0 : QE_FRAME;
}

/* ---- attributes ---- */

/* The difference of two times, small for near ones of either order; wraps, so that every pair comes back. */
static uint64_t times_apart(int64_t a, int64_t b) { return zigzag((int64_t)((uint64_t)a - (uint64_t)b)); }
static int64_t time_at(int64_t base, uint64_t apart) { return (int64_t)((uint64_t)base + (uint64_t)unzigzag(apart)); }

static void attr_encode(const struct fs_attr *a, uint8_t flags, struct buf *out)
{
    buf_reserve(out, KV_ATTR_BYTES_MAX);
    uint8_t *begin = out->p + out->n, *p = begin;
    *p++ = (uint8_t)(flags << 1 | a->has_xattr);
    store_u64(p, (uint64_t)a->ctime);
    p = varint_put(p + 8, a->ino);
    p = varint_put(p, a->mode);
    p = varint_put(p, a->nlink);
    p = varint_put(p, a->uid);
    p = varint_put(p, a->gid);
    p = varint_put(p, a->rdev);
    p = varint_put(p, a->size);
    p = varint_put(p, a->blocks);
    p = varint_put(p, a->version);
    p = varint_put(p, times_apart(a->atime, a->ctime));
    p = varint_put(p, times_apart(a->mtime, a->ctime));
    p = varint_put(p, times_apart(a->btime, a->ctime));
    out->n += (size_t)(p - begin);
}

void kv__attr_encode(const struct fs_attr *a, struct buf *out) { attr_encode(a, 0, out); }

void kv__attr_decode(struct reader *r, struct fs_attr *a)
{
    uint8_t first = get_u8(r);
    a->has_xattr = first & 1;
    a->flags = first >> 1;
    a->ctime = get_i64(r);
    a->ino = varint_get(r);
    a->mode = (uint32_t)varint_get(r);
    a->nlink = (uint32_t)varint_get(r);
    a->uid = (uint32_t)varint_get(r);
    a->gid = (uint32_t)varint_get(r);
    a->rdev = varint_get(r);
    a->size = varint_get(r);
    a->blocks = varint_get(r);
    a->version = varint_get(r);
    a->atime = time_at(a->ctime, varint_get(r));
    a->mtime = time_at(a->ctime, varint_get(r));
    a->btime = time_at(a->ctime, varint_get(r));
}

/* ---- replies ---- */

void kv__reply_encode_head(enum kv_code code, const struct kv_reply *r, struct buf *out)
{
    const struct kv_op_info *info = kv__op_info(code);
    check(info);
    put_u32(out, (uint32_t)r->status);
    put_u64(out, r->index);
    if (r->status < 0) return;
    if (info->reply & R_ATTR) attr_encode(&r->attr, r->attr.flags, out);
    if (info->reply & R_OFF) put_u64(out, r->off);
    if (info->reply & R_DATA) put_u32(out, (uint32_t)r->data.n);
}

void kv_reply_encode(enum kv_code code, const struct kv_reply *r, struct buf *out)
{
    kv__reply_encode_head(code, r, out);
    if (r->status >= 0 && kv__op_info(code)->reply & R_DATA) put_bytes(out, r->data);
}

int kv_reply_decode(enum kv_code code, struct slice in, struct kv_reply *out)
{
    const struct kv_op_info *info = kv__op_info(code);
    if (!info) return QE_FRAME;
    struct reader r = reader_of(in);
    *out = (struct kv_reply){.status = (int32_t)get_u32(&r)};
    out->index = get_u64(&r);
    if (out->status >= 0) {
        if (info->reply & R_ATTR) kv__attr_decode(&r, &out->attr);
        if (info->reply & R_OFF) out->off = get_u64(&r);
        if (info->reply & R_DATA) out->data = get_slice32(&r);
    }
    return reader_done(&r) ? 0 : QE_FRAME;
}

/* ---- what is inside a reply's data ---- */

static void code_statfs(struct codec c, struct kv_statfs *s)
{
    code_u64(c, s->total);
    code_u64(c, s->avail);
    code_u64(c, s->used.files);
    code_u64(c, s->used.dirs);
    code_u64(c, s->used.bytes);
    if (!codec_has(c, s->limit.bytes || s->limit.files)) return;
    code_u64(c, s->limit.bytes);
    code_u64(c, s->limit.files);
    codec_expect(c, s->limit.bytes || s->limit.files);
}

void kv__statfs_encode(const struct kv_statfs *s, struct buf *out) { ENCODE(code_statfs, s, out); }
int kv_statfs_decode(struct slice in, struct kv_statfs *out) { return DECODE_ALL(code_statfs, out, in) ? 0 : QE_FRAME; }

void kv__dirent_encode(struct slice name, const struct fs_attr *attr, struct buf *out)
{
    put_slice16(out, name);
    kv__attr_encode(attr, out);
}

bool kv_dirent_next(struct reader *r, struct slice *name, struct fs_attr *attr)
{
    if (r->bad || reader_left(r) == 0) return false;
    *name = get_slice16(r);
    kv__attr_decode(r, attr);
    return !r->bad;
}
