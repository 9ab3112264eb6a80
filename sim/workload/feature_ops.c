/* feature_ops.c - see feature_ops.h. */
#include "sim/workload/feature_ops.h"

#include <sys/stat.h>

#include "kv/lock/table.h"

#define LOCKED_FILES 3U   /* The store does not require that they exist. */
#define SAVED_NAME   "n0" /* The ordinary workload uses it too. */
#define READ_MAX     (64U * KIB)

/* ---- requests ---- */

static struct kv_op drain_op(struct sim_feature_user *u, const struct sim_feature_args *args)
{
    uint64_t member = prng_between(&u->rng, 1, args->members);
    return kv_op_member_drain(member, prng_chance(&u->rng, 50));
}

static struct kv_op feed_op(struct sim_feature_user *u, const struct sim_feature_args *args)
{
    if (!u->cursor.revision) return (struct kv_op){.code = KV_FEED_SUBSCRIBE};
    if (prng_chance(&u->rng, 50)) return kv_op_feed_poll(args->session, FS_ROOT_INO, u->cursor);
    put_u64(args->data, args->file);
    return (struct kv_op){.code = KV_FEED_CLOSED, .data = buf_slice(args->data)};
}

static struct kv_op pin_op(struct sim_feature_user *u, const struct sim_feature_args *args)
{
    if (u->prepared) return (struct kv_op){.code = KV_SNAPSHOT_OPEN};
    if (!u->pin || prng_chance(&u->rng, u->range.len ? 5 : 30)) return (struct kv_op){.code = KV_SNAPSHOT_PREPARE};
    if (!u->range.len || prng_chance(&u->rng, 30))
        return (struct kv_op){.code = KV_SNAPSHOT_SCAN, .off = u->pin, .len = 4 * KIB};
    kv_file_range_encode(&u->range, args->data);
    return (struct kv_op){.code = KV_SNAPSHOT_READ, .off = u->pin, .len = u->range.len, .data = buf_slice(args->data)};
}

static struct kv_op lock_op(struct sim_feature_user *u, const struct sim_feature_args *args)
{
    static const enum lock_action actions[] = {LOCK_SET, LOCK_SET, LOCK_WAIT, LOCK_TEST, LOCK_WITHDRAW};
    enum lock_action action = actions[prng_below(&u->rng, sizeof actions / sizeof *actions)];
    struct kv_lock lock = {.id = ++u->lock_requests, .last = KV_LOCK_EOF, .kind = KV_LOCK_FLOCK};
    lock.owner = prng_between(&u->rng, 1, 2);
    lock.type = prng_between(&u->rng, action == LOCK_SET ? KV_LOCK_NONE : KV_LOCK_SHARED, KV_LOCK_EXCLUSIVE);
    if (prng_chance(&u->rng, 70)) {
        lock.kind = KV_LOCK_RANGE;
        lock.first = prng_below(&u->rng, 8);
        lock.last = lock.first + prng_below(&u->rng, 8);
    }
    kv__lock_encode(&lock, args->data);
    uint64_t ino = FS_ROOT_INO + prng_between(&u->rng, 1, LOCKED_FILES);
    return (struct kv_op){.code = KV_LOCK, .ino = ino, .mode = action, .data = buf_slice(args->data)};
}

/* A client protects one inode at a time. It spares the root, where the last operation of a run has to succeed. */
static struct kv_op flags_op(struct sim_feature_user *u, const struct sim_feature_args *args)
{
    struct kv_op op = {.code = KV_SETFLAGS, .ino = u->protected, .mode = FS_FLAGS_ALL};
    u->protected = 0;
    if (op.ino) return op;
    op.ino = prng_chance(&u->rng, 70) ? args->file : args->dir;
    op.flags = (uint32_t)prng_below(&u->rng, FS_FLAGS_ALL + 1);
    if (op.ino == FS_ROOT_INO) op.flags &= FS_FLAGS_INHERITED;
    return op;
}

static struct kv_op unnamed_op(struct sim_feature_user *u, const struct sim_feature_args *args)
{
    uint64_t what = prng_below(&u->rng, 100);
    if (!u->unnamed || what < 20)
        return (struct kv_op){.code = KV_TMPFILE, .ino = args->dir, .mode = S_IFREG | 0600, .flags = what < 5};
    if (what < 60) return (struct kv_op){.code = KV_LINK, .ino = u->unnamed, .ino2 = args->dir, .name = args->name};
    size_t length = prng_between(&u->rng, 1, 8 * KIB);
    memset(buf_extend(args->data, length), (int)what, length);
    return (struct kv_op){.code = KV_WRITE, .ino = u->unnamed, .data = buf_slice(args->data)};
}

static struct kv_op displace_op(struct sim_feature_user *u, const struct sim_feature_args *args)
{
    struct slice name = slice_str(SAVED_NAME);
    if (!u->saved.ino) return (struct kv_op){.code = KV_CREATE, .ino = args->dir, .name = name, .mode = S_IFREG | 0644};
    struct kv_op op = {.code = KV_DISPLACE, .ino = u->saved.dir, .name = name, .name2 = args->name};
    op.off = u->saved.ino;
    op.off2 = u->saved.version;
    op.ino2 = prng_chance(&u->rng, 70) ? args->file : 0;
    op.flags = prng_chance(&u->rng, 20) ? KV_DESPITE_LOCKS : 0;
    u->saved.ino = 0;
    return op;
}

bool sim_feature_op(struct sim_feature_user *u, const struct sim_feature_args *args, struct kv_op *op)
{
    static const struct {
        enum sim_feature feature;
        bool needs_mount;
        uint32_t per_mille;
        struct kv_op (*make)(struct sim_feature_user *u, const struct sim_feature_args *args);
    } kinds[] = {
        {SIM_DRAINS, false, 5, drain_op},        {SIM_FEED, true, 40, feed_op},    {SIM_PINS, false, 50, pin_op},
        {SIM_LOCKS, true, 100, lock_op},         {SIM_FLAGS, false, 20, flags_op}, {SIM_UNNAMED, true, 60, unnamed_op},
        {SIM_DISPLACE, false, 100, displace_op},
    };
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        if (!u->features->on[kinds[i].feature] || (kinds[i].needs_mount && !u->mount)) continue;
        if (prng_below(&u->rng, 1000) >= kinds[i].per_mille) continue;
        buf_clear(args->data);
        *op = kinds[i].make(u, args);
        return true;
    }
    return false;
}

/* ---- replies ---- */

static void follow_feed(struct sim_feature_user *u, struct slice page)
{
    struct reader in = reader_of(page);
    u->cursor.revision = get_u64(&in);
    u->cursor.position = get_u64(&in);
    u->features->counts[SIM_FEED] += reader_left(&in) > 0;
}

/* Each range of the page is equally likely to be chosen. */
static void choose_range(struct sim_feature_user *u, struct slice page)
{
    struct reader in = reader_of(page);
    struct kv_scan_record record;
    uint64_t ino = 0, ranges = 0;
    while (kv_scan_record_next(&in, &record)) {
        if (record.kind == KV_SCAN_OBJECT) ino = record.attr.ino;
        if (record.kind == KV_SCAN_RANGE && prng_below(&u->rng, ++ranges) == 0)
            u->range = (struct kv_file_range){ino, record.off, min_u64(record.len, READ_MAX)};
    }
}

static bool met_conflict(struct slice data)
{
    struct lock_result result;
    struct lock_table grants = {0};
    check(kv__lock_result_decode(data, &result, &grants));
    kv__lock_table_free(&grants);
    return result.outcome == LOCK_CONFLICT || result.outcome == LOCK_QUEUED;
}

static void save_version(struct sim_feature_user *u, const struct sim_record *r, const struct fs_attr *attr)
{
    struct kv_op op;
    if (kv_op_decode(buf_slice(&r->op), &op) || !slice_eq(op.name, slice_str(SAVED_NAME))) return;
    u->saved.dir = op.ino;
    u->saved.ino = attr->ino;
    u->saved.version = attr->version;
}

void sim_feature_reply(struct sim_feature_user *u, const struct sim_record *r, const struct kv_reply *reply)
{
    uint64_t *counts = u->features->counts;
    if (reply->status < 0) {
        if (r->code == KV_FEED_POLL) u->cursor.revision = 0;
        if (r->code == KV_SNAPSHOT_SCAN || r->code == KV_SNAPSHOT_READ) u->pin = 0;
        return;
    }
    switch (r->code) {
    case KV_FEED_SUBSCRIBE:
        u->cursor = (struct kv_feed_cursor){reply->index + 1, 0};
        break;
    case KV_FEED_POLL:
        follow_feed(u, reply->data);
        break;
    case KV_SNAPSHOT_PREPARE:
        u->prepared = true;
        break;
    case KV_SNAPSHOT_OPEN:
        u->prepared = false;
        u->pin = r->session;
        u->range.len = 0;
        break;
    case KV_SNAPSHOT_SCAN:
        choose_range(u, reply->data);
        break;
    case KV_SNAPSHOT_READ:
        counts[SIM_PINS]++;
        break;
    case KV_LOCK:
        counts[SIM_LOCKS] += met_conflict(reply->data);
        break;
    case KV_SETFLAGS:
        if (!(reply->attr.flags & FS_FLAGS_PROTECTING)) break;
        u->protected = reply->attr.ino;
        counts[SIM_FLAGS]++;
        break;
    case KV_CREATE:
        save_version(u, r, &reply->attr);
        break;
    case KV_DISPLACE:
        counts[SIM_DISPLACE]++;
        break;
    case KV_TMPFILE:
        u->unnamed = reply->attr.ino;
        break;
    case KV_LINK:
        if (reply->attr.ino != u->unnamed) break;
        u->unnamed = 0;
        counts[SIM_UNNAMED]++;
        break;
    default:
        break;
    }
}
