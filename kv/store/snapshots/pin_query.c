/* pin_query.c - scans and reads a pinned tree. The position of a scan is in its cursor, so any leader can continue it.
 */
#include "kv/store/query.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/scoped.h"
#include "fs/accounts/volume_settings.h"
#include "fs/snapshots/omitted.h"
#include "fs/snapshots/withdrawn.h"
#include "kv/path.h"
#include "kv/proto/changes.h"
#include "kv/exclusive.h"
#include "kv/proto/unscheduled.h"
#include "kv/store/snapshots/named.h"

/* Each row of a named snapshot takes several searches, so its pages are smaller. */
#define NAMED_PAGE_MAX (128ULL * KIB)
#define NARROWING_MAX  8192U /* A page also ends after so many steps of fs_narrow(). */

struct scan {
    bool has_options; /* The cluster has LEVEL_0_13. */
    const struct fs *fs;
    const struct fs *limits; /* has the volumes and the current paths; `fs` itself for a pinned tree */
    uint32_t snapshot;       /* the id of a named one, or 0 */
    struct buf *out;
    uint32_t extents_left;       /* The page ends when it has visited fs_seek_max() extents. */
    bool alone, inner;           /* KV_SCAN_ALONE and KV_SCAN_INNER */
    const struct kv_op *narrows; /* the request, if it has KV_SCAN_NARROWED */
    unsigned narrowing_steps;
    bool finished;
    struct fs_attr attr; /* the current object */
    /* The cursor consists of attr.ino and the following fields. */
    enum kv_scan_kind next;
    uint64_t parent, off;
    struct buf path, xattr; /* xattr: the name that was sent last */
};

/* ---- moving through the tree ---- */

static bool enter_child(void *ctx, struct slice name, const struct fs_attr *attr)
{
    struct scan *s = ctx;
    if (s->path.n) put_u8(&s->path, '/');
    put_bytes(&s->path, name);
    s->attr = *attr;
    return false;
}

/* Moves to the next entry of the parent. Returns 1 and moves to the parent itself if there is none. */
static int next_sibling(struct scan *s)
{
    uint8_t name[FS_NAME_MAX];
    struct fs_attr above;
    size_t start = s->path.n;
    while (start && s->path.p[start - 1] != '/') start--;
    size_t length = s->path.n - start;
    if (length > sizeof name) return -EINVAL;
    memcpy(name, s->path.p + start, length);
    s->path.n = start ? start - 1 : 0;
    int ended = fs_readdir(s->fs, s->parent, slice_of(name, length), enter_child, s);
    if (ended != 1 || !s->path.n) return ended; /* The snapshot of a deleted volume has nothing above the top. */
    int err = fs_lookup(s->fs, s->parent, slice_str(".."), &above);
    if (err) return err;
    s->parent = above.ino;
    return 1;
}

static int next_object(struct scan *s)
{
    uint64_t ino = s->attr.ino;
    int ended = S_ISDIR(s->attr.mode) ? fs_readdir(s->fs, ino, slice_str(""), enter_child, s) : 1;
    if (ended == 0) s->parent = ino;
    while (ended == 1 && s->path.n) ended = next_sibling(s);
    s->finished = ended == 1;
    return ended < 0 ? ended : 0;
}

/* ---- records ---- */

/* A named snapshot has the current options, but a rollback that has begun since has not touched it. */
static void emit_options(struct scan *s, const struct fs_volume *v)
{
    char text[sizeof "4294967295"];
    const uint32_t left_out = FS_VOLUME_EXCLUSIVE | (s->snapshot ? FS_VOLUME_UNFINISHED : 0);
    const uint32_t options = fs_volume_options(v) & FS_VOLUME_CARRIED & ~left_out;
    snprintf(text, sizeof text, "%u", options);
    const struct kv_scan_record exclusive = {.kind = KV_SCAN_XATTR, .name = slice_str(KV_EXCLUSIVE_XATTR)};
    const struct kv_scan_record others = {
        .kind = KV_SCAN_XATTR, .name = slice_str(KV_OPTIONS_XATTR), .value = slice_str(text)};
    if (v->exclusive) kv_scan_record_encode(&exclusive, s->out);
    if (options) kv_scan_record_encode(&others, s->out);
}

/* A volume that has been deleted since a named snapshot has the settings that it had last. */
static bool find_volume(const struct scan *s, struct fs_volume *out)
{
    struct fs_volume_settings last = {0};
    if (fs_volume_get(s->limits, s->attr.ino, out)) return true;
    if (!s->snapshot || !fs_volume_settings_of(s->limits, s->attr.ino | fs_snapshot_tag(s->snapshot), &last) ||
        last.volume.id != s->attr.ino)
        return false;
    *out = last.volume;
    return true;
}

static void emit_volume(struct scan *s)
{
    char text[2 * sizeof "18446744073709551615"] = "";
    struct fs_volume v = {0};
    if (find_volume(s, &v)) snprintf(text, sizeof text, "%" PRIu64 " %" PRIu64, v.limit.bytes, v.limit.files);
    const struct kv_scan_record record = {
        .kind = KV_SCAN_XATTR, .name = slice_str(KV_SNAPSHOT_VOLUME_XATTR), .value = slice_str(text)};
    const bool omitted = s->snapshot && !v.no_snapshots && fs_snapshot_omits(s->limits->map, s->snapshot, s->attr.ino);
    const struct kv_scan_record excluded = {.kind = KV_SCAN_XATTR,
                                            .name = slice_str(KV_SNAPSHOT_EXCLUDED_XATTR),
                                            .value = slice_str(omitted ? KV_EXCLUDED_BY_SCHEDULE : "")};
    kv_scan_record_encode(&record, s->out);
    if (v.no_snapshots || omitted) kv_scan_record_encode(&excluded, s->out);
    emit_options(s, &v);
}

/* Lists the entries that lead to the current object, as struct fs_old_access has them. */
static void list_entries(const struct scan *s, struct buf *out)
{
    struct kv_op above = *s->narrows;
    struct slice rest[] = {buf_slice(&s->path), above.name};
    struct fs_attr dir = {.ino = s->parent};
    kv_path_last(&above.name);
    if (!s->path.n && kv__named_locate(s->limits, s->fs, &above, &dir)) dir.ino = 0;
    if (S_ISDIR(s->attr.mode)) dir.ino = fs_child(s->fs, s->attr.ino, slice_str(".."), NULL);
    for (unsigned i = 0; i < 2; i++)
        for (; rest[i].n; dir.ino = fs_child(s->fs, dir.ino, slice_str(".."), NULL)) {
            put_u64(out, dir.ino);
            put_slice16(out, kv_path_last(&rest[i]));
        }
}

static int emit_narrowed(struct scan *s)
{
    SCOPED_BUF entries = {0}, value = {0};
    struct fs_narrowing narrowing;
    list_entries(s, &entries);
    const struct fs_old_access access = {.ino = s->attr.ino, .snapshot = s->snapshot, .entries = buf_slice(&entries)};
    const int err = fs_narrow(s->limits, s->fs, &access, &narrowing);
    if (err) return err;
    s->narrowing_steps += narrowing.steps;
    if (!narrowing.differs || !narrowing.has_left_path) return 0;
    fs_rights_encode(&narrowing.rights, &value);
    const struct kv_scan_record record = {
        .kind = KV_SCAN_XATTR, .name = slice_str(FS_NARROWED_XATTR), .value = buf_slice(&value)};
    kv_scan_record_encode(&record, s->out);
    return 0;
}

static int emit_object(struct scan *s)
{
    struct kv_scan_record record = {.kind = KV_SCAN_OBJECT, .name = buf_slice(&s->path), .attr = s->attr};
    int err = S_ISLNK(s->attr.mode) ? fs_readlink(s->fs, s->attr.ino, &record.value) : 0;
    if (err) return err;
    kv_scan_record_encode(&record, s->out);
    if (S_ISDIR(s->attr.mode) && fs_volume_of(s->fs, s->attr.ino) == s->attr.ino) emit_volume(s);
    if ((s->path.n || s->inner) && S_ISDIR(s->attr.mode) && fs_prunable(s->fs, s->attr.ino, UINT64_MAX)) {
        record = (struct kv_scan_record){.kind = KV_SCAN_XATTR, .name = slice_str(KV_SNAPSHOT_IMPLICIT)};
        kv_scan_record_encode(&record, s->out);
    }
    buf_clear(&s->xattr);
    s->off = 0;
    s->next = s->attr.has_xattr ? KV_SCAN_XATTR : KV_SCAN_RANGE;
    return s->narrows ? emit_narrowed(s) : 0;
}

/* Where the record does not know the option, the attribute of 0.12.0 still counts. */
static bool is_reserved(const struct scan *s, struct slice name)
{
    if (slice_eq(name, slice_str(KV_EXCLUSIVE_XATTR))) return s->has_options && find_volume(s, &(struct fs_volume){0});
    return slice_eq(name, slice_str(KV_SNAPSHOT_VOLUME_XATTR)) ||
           slice_eq(name, slice_str(KV_SNAPSHOT_EXCLUDED_XATTR)) || slice_eq(name, slice_str(KV_OPTIONS_XATTR));
}

static int emit_xattr(struct scan *s)
{
    struct kv_scan_record record = {.kind = KV_SCAN_XATTR};
    if (!fs_next_xattr(s->fs, s->attr.ino, buf_slice(&s->xattr), &record.name, &record.value)) {
        s->next = KV_SCAN_RANGE;
        return 0;
    }
    if (!S_ISDIR(s->attr.mode) || !is_reserved(s, record.name)) kv_scan_record_encode(&record, s->out);
    buf_clear(&s->xattr);
    put_bytes(&s->xattr, record.name);
    return 0;
}

static int emit_range_or_end(struct scan *s)
{
    bool has_data = S_ISREG(s->attr.mode) && s->off < s->attr.size;
    int64_t start = has_data ? fs_seek(s->fs, s->attr.ino, s->off, false, NULL) : -ENXIO;
    if (start == -ENXIO) {
        kv_scan_record_encode(&(struct kv_scan_record){.kind = KV_SCAN_END}, s->out);
        s->next = KV_SCAN_OBJECT;
        s->finished = s->alone;
        return s->alone ? 0 : next_object(s);
    }
    int64_t end = start < 0 ? start : fs_data_end(s->fs, s->attr.ino, (uint64_t)start, &s->extents_left);
    if (end < 0) return (int)end;
    struct kv_scan_record record = {.kind = KV_SCAN_RANGE, .off = (uint64_t)start, .len = (uint64_t)(end - start)};
    kv_scan_record_encode(&record, s->out);
    s->off = (uint64_t)end;
    return 0;
}

static int emit_next(struct scan *s)
{
    if (s->next == KV_SCAN_OBJECT) return emit_object(s);
    return s->next == KV_SCAN_XATTR ? emit_xattr(s) : emit_range_or_end(s);
}

/* ---- pages ---- */

static void emit_cursor(const struct scan *s)
{
    struct buf cursor = {0};
    put_u64(&cursor, s->attr.ino);
    put_u8(&cursor, (uint8_t)s->next);
    put_u64(&cursor, s->parent);
    put_u64(&cursor, s->off);
    put_slice32(&cursor, buf_slice(&s->path));
    put_slice16(&cursor, buf_slice(&s->xattr));
    kv_scan_record_encode(&(struct kv_scan_record){.kind = KV_SCAN_CURSOR, .value = buf_slice(&cursor)}, s->out);
    buf_free(&cursor);
}

static int resume(struct scan *s, struct slice cursor)
{
    struct reader in = reader_of(cursor);
    uint64_t ino = get_u64(&in);
    s->next = get_u8(&in);
    s->parent = get_u64(&in);
    s->off = get_u64(&in);
    put_bytes(&s->path, get_slice32(&in));
    put_bytes(&s->xattr, get_slice16(&in));
    if (s->path.n > KV_PAGE_MAX) return -ENAMETOOLONG;
    return reader_done(&in) && s->xattr.n <= FS_XATTR_NAME_MAX ? fs_getattr(s->fs, ino, &s->attr) : -EINVAL;
}

static int start_at(struct scan *s, const struct kv_op *op)
{
    s->next = KV_SCAN_OBJECT;
    return kv__named_locate(s->limits, s->fs, op, &s->attr);
}

static int scan_page(const struct kv__store *st, const struct fs *fs, const struct kv_op *op, struct buf *out)
{
    const struct fs *limits = op->off & KV_SNAPSHOT_NAMED ? &st->fs : fs;
    struct scan s = {.fs = fs, .limits = limits, .out = out, .extents_left = fs_seek_max(fs)};
    struct fs_snapshot named = {0};
    if (op->off & KV_SNAPSHOT_NAMED && kv__named_scanned(&st->fs, op, &named)) s.snapshot = named.id;
    s.has_options = st->level >= LEVEL_0_13;
    s.alone = op->len & KV_SCAN_ALONE;
    s.inner = op->len & KV_SCAN_INNER;
    s.narrows = s.snapshot && op->len & KV_SCAN_NARROWED ? op : NULL;
    uint64_t bytes = min_u64(op->len, fs->view ? NAMED_PAGE_MAX : KV_PAGE_MAX);
    int err = op->data.n ? resume(&s, op->data) : start_at(&s, op);
    /* Above the volume of its snapshot, a scan would report all other files as absent. It may only describe its start.
     */
    const bool only_describes = s.alone || (bytes == 0 && !op->data.n);
    if (!err && named.volume && !only_describes && !fs_volume_of(fs, s.attr.ino)) err = -EXDEV;
    while (!err && !s.finished && out->n <= bytes && s.extents_left && s.narrowing_steps < NARROWING_MAX)
        err = emit_next(&s);
    if (!err && !s.finished) emit_cursor(&s);
    buf_free(&s.path);
    buf_free(&s.xattr);
    return err;
}

/* A scan that resumes climbs one directory for each name in the cursor's path. If it is at a directory, it climbs from
 * there, so the cursor must name that directory's real parent. */
static bool cursor_within(struct scan *s, struct slice cursor, uint64_t volume)
{
    if (resume(s, cursor) || fs_volume_of(s->fs, s->attr.ino) != volume) return false;
    if (s->path.n && S_ISDIR(s->attr.mode) && fs_child(s->fs, s->attr.ino, slice_str(".."), NULL) != s->parent)
        return false;
    for (size_t i = 0; i < s->path.n; i++) {
        if (s->path.p[i] == '/') s->parent = fs_child(s->fs, s->parent, slice_str(".."), NULL);
        if ((i == 0 || s->path.p[i] == '/') && fs_volume_of(s->fs, s->parent) != volume) return false;
    }
    return true;
}

/* A path that is missing in the volume passes, so that the scan reports that. */
static bool start_within(const struct fs *fs, struct slice path, uint64_t volume)
{
    for (size_t end = 1; end <= min_u64(path.n, FS_KEY_MAX); end++)
        if ((end == path.n || path.p[end] == '/') && fs_volume_at(fs, slice_sub(path, 0, end)) == volume) return true;
    return false;
}

bool kv__scan_within(const struct fs *fs, const struct kv_op *op, uint64_t volume)
{
    struct scan s = {.fs = fs};
    bool within = op->data.n ? cursor_within(&s, op->data, volume) : start_within(fs, op->name, volume);
    buf_free(&s.path);
    buf_free(&s.xattr);
    return within;
}

/* ---- file data ---- */

static int read_ranges(const struct fs *fs, const struct kv_op *op, struct kv__result *res)
{
    struct reader in = reader_of(op->data);
    struct kv_file_range range;
    if (op->len > KV_DATA_MAX) return -EINVAL;
    uint64_t left = op->len;
    buf_reserve(&res->data, left);
    for (unsigned n = 0; n < KV_SNAPSHOT_RANGES_MAX && kv_file_range_next(&in, &range); n++) {
        int err = range.len > left ? -EINVAL : kv__query_range(fs, range.ino, range.off, (uint32_t)range.len, res);
        if (err) return err;
        left -= range.len;
    }
    return reader_done(&in) && res->data.n == op->len ? 0 : -EINVAL;
}

int kv__tree_query(const struct kv__store *st, const struct fs *fs, const struct kv_op *op, struct kv__result *res)
{
    int err = op->code == KV_SNAPSHOT_SCAN ? scan_page(st, fs, op, &res->data) : read_ranges(fs, op, res);
    if (err) kv__query_blank(st, res);
    res->reply.data = buf_slice(&res->data);
    return err;
}

int kv__pins_query(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    struct fs fs;
    int err = kv__pins_find(st, op->off, &fs);
    return err ? err : kv__tree_query(st, &fs, op, res);
}
