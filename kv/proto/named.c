/* named.c - see named.h. */
#include "kv/proto/wire.h"

const char *kv_snapshot_kind_name(unsigned kind)
{
    static const char names[KV_SNAPSHOT_KINDS][8] = {"manual", "hourly", "daily", "weekly", "every"};
    if (kind == KV_SNAPSHOT_COPY) return "copy";
    return kind < KV_SNAPSHOT_KINDS ? names[kind] : "unknown";
}

/* A scheduled name is a kind, a dash and a date. */
static bool looks_scheduled(struct slice name)
{
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++) {
        size_t n = strlen(kv_snapshot_kind_name(kind));
        if (name.n == n + strlen("-20260101-000000") && memcmp(name.p, kv_snapshot_kind_name(kind), n) == 0 &&
            name.p[n] == '-' && name.p[n + strlen("-20260101")] == '-')
            return true;
    }
    return false;
}

const char *kv_snapshot_name_problem(struct slice name)
{
    if (name.n == 0 || name.n > FS_NAME_MAX) return "a name has 1 to 255 bytes";
    if (name.p[0] == '.' || name.p[0] == '-') return "a name cannot start with a dot or a dash";
    for (size_t i = 0; i < name.n; i++)
        if (name.p[i] < ' ' || name.p[i] == 0x7f || name.p[i] == '/')
            return "a name cannot contain slashes or control characters";
    return looks_scheduled(name) ? "names of this form are reserved for scheduled snapshots" : NULL;
}

void kv_schedule_encode(const struct kv_schedule *schedule, struct buf *out)
{
    put_u32(out, schedule->every_s);
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++) put_u32(out, schedule->keep[kind]);
}

bool kv_schedule_decode(struct reader *in, struct kv_schedule *out)
{
    *out = (struct kv_schedule){.every_s = get_u32(in)};
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++) {
        out->keep[kind] = get_u32(in);
        if (out->keep[kind] > KV_SNAPSHOTS_PER_KIND) in->bad = true;
    }
    if ((out->every_s == 0) != (out->keep[KV_SNAPSHOT_EVERY] == 0)) in->bad = true;
    return !in->bad;
}

void kv_snapshot_summary_encode(const struct kv_snapshot_summary *summary, struct buf *out)
{
    put_u32(out, summary->totals.count);
    put_u64(out, summary->totals.retained);
    put_u8(out, summary->totals.sweeping);
    kv_schedule_encode(&summary->schedule, out);
    put_u64(out, summary->expired);
    put_i64(out, summary->expired_at);
}

bool kv_snapshot_summary_decode(struct reader *in, struct kv_snapshot_summary *out)
{
    *out = (struct kv_snapshot_summary){.totals.count = get_u32(in)};
    out->totals.retained = get_u64(in);
    out->totals.sweeping = get_u8(in);
    kv_schedule_decode(in, &out->schedule);
    out->expired = get_u64(in);
    out->expired_at = get_i64(in);
    return !in->bad;
}

void kv_snapshot_encode(const struct fs_snapshot *snapshot, struct buf *out)
{
    put_u32(out, snapshot->id);
    put_u8(out, snapshot->kind);
    put_u64(out, snapshot->index);
    put_i64(out, snapshot->time);
    put_u64(out, snapshot->files);
    put_u64(out, snapshot->bytes);
    put_slice16(out, snapshot->name);
}

bool kv_snapshot_next(struct reader *in, struct fs_snapshot *out)
{
    if (in->bad || reader_left(in) == 0) return false;
    *out = (struct fs_snapshot){.id = get_u32(in)};
    out->kind = get_u8(in);
    out->index = get_u64(in);
    out->time = get_i64(in);
    out->files = get_u64(in);
    out->bytes = get_u64(in);
    out->name = get_slice16(in);
    return !in->bad;
}

struct kv_op kv_op_snapshot_hold(uint64_t id) { return (struct kv_op){.code = KV_SNAPSHOT_HOLD, .off = id}; }

struct kv_op kv_op_snapshot_unhold(uint64_t id)
{
    return (struct kv_op){.code = KV_SNAPSHOT_HOLD, .off = id, .flags = KV_HOLD_END};
}

struct kv_op kv_op_snapshot_due(uint64_t now_s) { return (struct kv_op){.code = KV_SNAPSHOT_DUE, .off = now_s}; }

struct kv_op kv_op_snapshot_expire(uint32_t id) { return (struct kv_op){.code = KV_SNAPSHOT_DUE, .off2 = id}; }

bool kv_reads_snapshot(const struct kv_op *op)
{
    return kv_kind_of(op->code) == KV_KIND_FILE_QUERY && fs_tag_of(op->ino);
}

int kv_changes_snapshot(const struct kv_op *op)
{
    if (kv_kind_of(op->code) != KV_KIND_FILE_CHANGE) return 0;
    if (fs_tag_of(op->ino2)) return -EROFS;
    if (op->code == KV_COPY_RANGE || !fs_tag_of(op->ino)) return 0;
    return op->code == KV_LINK ? -EXDEV : -EROFS;
}
