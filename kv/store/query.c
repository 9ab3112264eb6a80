/* query.c - answers queries from the map. File bytes that are in the log are left as gaps, named by pieces, for the
 * server to fill in (it knows the node, this file does not); everything else is complete when kv__query() returns. */
#include "kv/store/query.h"
#include "base/locality.h"
#include "fs/data/edits.h"
#include "kv/path.h"
#include "kv/store/locks/exclusive.h"
#include "kv/store/locks/services.h"
#include "kv/store/locks/locks.h"
#include "kv/store/space/at_risk.h"
#include "kv/store/entries/entries.h"
#include "kv/store/cluster/eras.h"
#include "kv/store/cluster/forks.h"
#include "kv/store/snapshots/named.h"
#include "kv/store/identities/revoked.h"
#include "kv/store/standbys/standby_exec.h"
#include "kv/store/space/keepers.h"
#include "kv/store/space/volumes.h"
#include "kv/store/space/protection.h"

#include <stdio.h>
#include <stdlib.h>

void kv__query_blank(const struct kv__store *st, struct kv__result *res)
{
    buf_clear(&res->data);
    res->npieces = 0;
    res->more = false;
    res->reply = (struct kv_reply){.index = st->local.as_of};
}

static int get_from_snapshot(const struct kv__store *st, struct kv__result *res)
{
    const struct fs_attr attr = res->reply.attr;
    int err = kv__named_query(st, &(struct kv_op){.code = KV_READ, .ino = attr.ino, .len = attr.size}, res);
    res->reply.attr = attr;
    return err;
}

static int get(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    int err = fs_walk(&st->fs, op->name, &res->reply.attr);
    if (err == -ENOENT) err = kv__named_walk(st, op->name, &res->reply.attr);
    if (err) return err;
    if ((res->reply.attr.mode & 0170000) == 0040000) return -EISDIR;
    if (res->reply.attr.size > KV_DATA_MAX) return -EFBIG;
    if (fs_tag_of(res->reply.attr.ino)) return get_from_snapshot(st, res);
    return kv__query_range(&st->fs, res->reply.attr.ino, 0, (uint32_t)res->reply.attr.size, res);
}

static uint32_t read_length(const struct fs_attr *attr, const struct kv_op *op)
{
    return (uint32_t)min_u64(min_u64(op->len, KV_DATA_MAX), attr->size - min_u64(attr->size, op->off));
}

uint64_t kv__read_fingerprint(const struct fs *fs, const struct fs_attr *attr, const struct kv_op *op)
{
    return fs_fingerprint(fs, attr->ino, op->off, read_length(attr, op));
}

static int probe(const struct fs *fs, const struct kv_op *op, struct kv__result *res)
{
    struct fs_attr *attr = &res->reply.attr;
    int err = op->len > KV_DATA_MAX ? -EINVAL : fs_getattr(fs, op->ino, attr);
    if (err) return err;
    if ((attr->mode & 0170000) != 0100000 || read_length(attr, op) <= op->off2)
        return kv__query_range(fs, op->ino, op->off, (uint32_t)op->len, res);
    res->reply.off = kv__read_fingerprint(fs, attr, op);
    return 0;
}

static int edits(const struct fs *fs, const struct kv_op *op, struct kv__result *res)
{
    int err = fs_getattr(fs, op->ino, &res->reply.attr);
    if (err) return err;
    res->reply.off = fs_edits_since(fs->local.edits, &res->reply.attr, op->off, &res->data);
    res->reply.data = buf_slice(&res->data);
    return 0;
}

/* ---- pages ---- */

struct page {
    struct buf *out;
    uint64_t bytes_max, rows_left;
    struct slice before;        /* names from here on are not wanted; empty: all are */
    bool stopped;
};

static bool emit_row(void *ctx, struct slice name, const struct fs_attr *attr)
{
    struct page *page = ctx;
    size_t before = page->out->n;
    if (page->before.n && slice_cmp(name, page->before) >= 0) return false;
    if (page->rows_left == 0) {
        page->stopped = true;
        return false;
    }
    kv__dirent_encode(name, attr, page->out);
    if (before && page->out->n > page->bytes_max) {
        page->out->n = before;
        page->stopped = true;
        return false;
    }
    page->rows_left--;
    return true;
}

static int page_done(const struct page *page, int err, struct kv__result *res)
{
    if (err < 0) return err;
    res->reply.off = !page->stopped;
    res->reply.data = buf_slice(page->out);
    return 0;
}

static int read_dir(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    struct page page = {.out = &res->data, .bytes_max = min_u64(op->len, KV_PAGE_MAX), .rows_left = UINT64_MAX};
    return page_done(&page, (st->fs.partial ? fs_entries : fs_readdir)(&st->fs, op->ino, op->name, emit_row, &page), res);
}

/* Where there are no keys for long, the page ends, and its last row is the place from which the next one goes on. */
static bool emit_key(void *ctx, struct slice key, const struct fs_attr *attr)
{
    struct page *page = ctx;
    if (attr) return emit_row(ctx, key, attr);
    page->stopped = !page->before.n || slice_cmp(key, page->before) < 0;
    if (page->stopped) kv__dirent_encode(key, &(struct fs_attr){0}, page->out);
    return false;
}

static bool leads_into_snapshot(const struct kv__store *st, struct slice prefix)
{
    for (struct slice rest = prefix; rest.n;) {
        if (!slice_eq(kv_path_next(&rest), slice_str(KV_SNAPSHOTS_NAME)) || !rest.n) continue;
        struct slice below = rest;
        const struct slice name = kv_path_next(&below), key = slice_of(prefix.p, prefix.n - rest.n + name.n);
        if (kv__named_walk(st, key, &(struct fs_attr){0}) == 0) return true;
    }
    return false;
}

/* Only a standby lists the keys of a snapshot. An empty listing would claim that it has none. */
static int list(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    if (leads_into_snapshot(st, op->name)) return -EXDEV;
    struct page page = {.out = &res->data,
                        .bytes_max = KV_PAGE_MAX,
                        .rows_left = op->len ? op->len : KV_LIST_DEFAULT,
                        .before = op->data};
    return page_done(&page, fs_list(&st->fs, op->name, op->name2, emit_key, &page), res);
}

/* ---- the rest ---- */

static int owed(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    uint64_t inos[512];
    uint32_t n = fs_owed(&st->fs, op->off, op->ino, inos, 512);
    for (uint32_t i = 0; i < n; i++) put_u64(&res->data, inos[i]);
    res->reply.data = buf_slice(&res->data);
    return 0;
}

/* Without a limit, a mount would report one free inode for each free block, which deleting empty files cannot raise. */
static void limit_files(struct kv_statfs *s, uint64_t left)
{
    uint64_t most = max_u64(s->used.files + s->used.dirs + left, 1);
    if (!s->limit.files || most < s->limit.files) s->limit.files = most;
}

static int statfs_numbers(const struct kv__store *st, uint64_t ino, const struct kv_statfs *disk, struct kv__result *res)
{
    struct kv_statfs s = *disk;
    fs_usage(&st->fs, &s.used);
    uint64_t files_left = s.limit.files - min_u64(s.limit.files, s.used.files + s.used.dirs);
    s.limit.files = 0;
    kv__volume_statfs(&st->fs, ino, &s);
    if (disk->limit.files) limit_files(&s, files_left);
    kv__statfs_encode(&s, &res->data);
    res->reply.data = buf_slice(&res->data);
    return 0;
}

static int sessions_text(const struct kv__store *st, struct kv__result *res)
{
    struct kv__session s = {0};
    while (kv__session_next(st->map, s.id, &s) && res->data.n < KV_PAGE_MAX) {
        if (s.dormant) continue;
        char line[160];
        uint64_t idle = st->cluster > s.seen ? st->cluster - s.seen : 0;
        int n = snprintf(line, sizeof line, "%llx %s ttl_ms %u idle_ms %llu answered %llu ", (unsigned long long)s.id,
                         s.mount ? "mount" : "client", s.ttl_ms, (unsigned long long)(idle / NS_PER_MS),
                         (unsigned long long)s.high);
        buf_append(&res->data, line, (size_t)n);
        for (unsigned i = 0; i < s.name_n; i++) put_u8(&res->data, (uint8_t)(s.name[i] < ' ' ? '?' : s.name[i]));
        put_u8(&res->data, '\n');
    }
    res->reply.data = buf_slice(&res->data);
    return 0;
}

static int listxattr(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    int err = fs_listxattr(&st->fs, op->ino, &res->data);
    if (err < 0) return err;
    res->reply.data = buf_slice(&res->data);
    return 0;
}

static int seek(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    bool hole = op->flags & FS_SEEK_HOLE;
    int64_t n = op->flags & FS_SEEK_BLOCKS ? fs_seek_blocks(&st->fs, op->ino, op->off, hole, &res->more)
                                           : fs_seek(&st->fs, op->ino, op->off, hole, &res->more);
    if (n < 0) return (int)n;
    res->reply.off = (uint64_t)n;
    return 0;
}

void kv__query(const struct kv__store *st, const struct kv_op *op, const struct kv_statfs *disk, struct kv__result *res)
{
    const struct fs *fs = &st->fs;
    struct kv_reply *r = &res->reply;
    kv__query_blank(st, res);
    bool of_standby = kv__standby_root_answers(st, op);
    if (of_standby || kv__named_answers(op)) {
        int status = of_standby ? kv__standby_root_query(st, op, res) : kv__named_query(st, op, res);
        r->status = status;
        return;
    }
    int err = -EINVAL;
    switch (op->code) {
    case KV_LOOKUP: err = fs_lookup(fs, op->ino, op->name, &r->attr); break;
    case KV_PEEK:
    case KV_GETATTR: err = fs_getattr(fs, op->ino, &r->attr); break;
    case KV_READLINK: err = fs_readlink(fs, op->ino, &r->data); break;
    case KV_READDIR: err = read_dir(st, op, res); break;
    case KV_READ:
        err = op->len > KV_DATA_MAX ? -EINVAL : kv__query_range(&st->fs, op->ino, op->off, (uint32_t)op->len, res);
        break;
    case KV_READ_PROBE: err = probe(fs, op, res); break;
    case KV_EDITS: err = fs->local.edits ? edits(fs, op, res) : -EINVAL; break;
    case KV_SEEK: err = seek(st, op, res); break;
    case KV_GETXATTR:
        err = locality_is_name(op->name) ? kv__keepers_query(st, op, res) : fs_getxattr(fs, op->ino, op->name, &r->data);
        if (err == -ENODATA && kv__exclusive_stands_for(fs, op)) err = 0;
        break;
    case KV_LISTXATTR: err = listxattr(st, op, res); break;
    case KV_STATFS:
    case KV_VOLUME_STATFS: err = statfs_numbers(st, op->ino, disk, res); break;
    case KV_VOLUME_LIST: err = kv__volumes_list(st, op, res); break;
    case KV_VOLUME_SURVEY: err = kv__protection_query(st, op, res); break;
    case KV_VOLUME_USE: err = kv__exclusive_use(st, op, res); break;
    case KV_SERVICE_SHOW:
    case KV_SERVICE_LIST: err = kv__services_list(st, op, res); break;
    case KV_OWED: err = owed(st, op, res); break;
    case KV_LOCK_POLL: err = kv__locks_poll(st, op, res); break;
    case KV_FEED_POLL: err = kv__feed_poll(st, op, res); break;
    case KV_LOCK_QUERY: err = kv__locks_test(st, op, res); break;
    case KV_LOCK_LIST: err = kv__locks_list(st, op, res); break;
    case KV_GET: err = get(st, op, res); break;
    case KV_LIST: err = list(st, op, res); break;
    case KV_ENTRY_READ: err = kv__entries_read(st, op, res); break;
    case KV_ENTRY_SESSION_READ: err = kv__entry_sessions_read(st, op, st->cluster, res); break;
    case KV_SNAPSHOT_SCAN:
    case KV_SNAPSHOT_READ: err = kv__pins_query(st, op, res); break;
    case KV_LEASE_PAGE: err = kv__lease_page(st, op, res); break;
    case KV_LEASE_POSITION: err = kv__lease_position(st, op->off, &r->off); break;
    case KV_SNAPSHOT_DIFF: err = kv__named_diff(st, op, res); break;
    case KV_WHEN_FULL_GET:
        r->off = kv__named_when_full(st);
        err = 0;
        break;
    case KV_STORED_BYTES:
        r->off = fs_stored_bytes(fs);
        err = 0;
        break;
    case KV_DELTA:
    case KV_DELTA_READ:
    case KV_DELTA_HASH:
    case KV_INODE_PATH:
    case KV_STANDBY_STATE:
    case KV_STANDBY_ORIGINS:
    case KV_STANDBY_GAP:
    case KV_STANDBY_GET:
    case KV_STANDBY_STATUS: err = kv__standby_query(st, op, res); break;
    case KV_CERT_LIST: err = kv__revoked_list(st, op, res); break;
    case KV_AT_RISK: err = kv__at_risk_query(st, op, res); break;
    case KV_ERA_CHECK: err = kv__eras_check(st, op); break;
    case KV_FORK_GET: err = kv__fork_get(st->map, op->off, &r->data); break;
    case KV_SESSIONS: err = sessions_text(st, res); break;
    default: break;
    }
    r->status = err < 0 ? err : 0;
}
