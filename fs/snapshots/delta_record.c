/* delta_record.c - the encoding of positions and records. See delta.h.
 *
 * All numbers are varints, and a name or value follows its length. A record has its kind and inode, and then
 * whichever of these apply: name, value, length and offset, and the inode and offset of shared data. */
#include "fs/snapshots/delta_walk.h"
#include "fs/key.h"
#include "fs/varint.h"

static void put_number(struct buf *out, uint64_t number)
{
    uint8_t bytes[VARINT_MAX];
    buf_append(out, bytes, (size_t)(varint_put(bytes, number) - bytes));
}

static uint64_t get_number(struct reader *in, uint64_t max)
{
    uint64_t number = varint_get(in);
    if (number > max) in->bad = true;
    return in->bad ? 0 : number;
}

static void put_counted(struct buf *out, struct slice bytes)
{
    put_number(out, bytes.n);
    put_bytes(out, bytes);
}

static struct slice get_text(struct reader *in, size_t max)
{
    struct slice text = get_bytes(in, get_number(in, max));
    if (text.n && memchr(text.p, 0, text.n)) in->bad = true;
    return text;
}

/* ---- positions ---- */

static struct slice name_of(const struct fs_position *position)
{
    return slice_of(position->name, position->name_bytes);
}

static void set_name(struct fs_position *position, struct slice name)
{
    check(name.n <= sizeof position->name);
    position->name_bytes = (uint8_t)name.n;
    if (name.n) memcpy(position->name, name.p, name.n);
}

bool fs_position_before(const struct fs_position *a, const struct fs_position *b)
{
    if (a->ino != b->ino) return a->ino < b->ino;
    if (a->part != b->part) return a->part < b->part;
    if (a->off != b->off) return a->off < b->off;
    return slice_cmp(name_of(a), name_of(b)) < 0;
}

void fs_position_encode(const struct fs_position *position, struct buf *out)
{
    put_number(out, position->ino);
    put_number(out, position->part);
    put_number(out, position->off);
    put_counted(out, name_of(position));
}

struct fs_position fs_position_decode(struct reader *in)
{
    struct fs_position position = {.ino = get_number(in, FS_POSITION_END.ino)};
    position.part = (enum fs_part)get_number(in, FS_PART_REMOVAL);
    position.off = get_number(in, FS_SIZE_MAX);
    set_name(&position, get_text(in, FS_NAME_MAX));
    return position;
}

/* ---- records ---- */

static const struct layout {
    enum fs_part part;
    bool name, value, donor;
    uint64_t len_max; /* 0: the record has no range */
} LAYOUTS[FS_RECORD_KINDS] = {
    [FS_RECORD_INODE] = {FS_PART_INODE, .value = true},
    [FS_RECORD_XATTR] = {FS_PART_XATTRS, .name = true, .value = true},
    [FS_RECORD_NO_XATTR] = {FS_PART_XATTRS, .name = true},
    [FS_RECORD_ENTRY] = {FS_PART_ENTRIES, .name = true, .value = true},
    [FS_RECORD_NO_ENTRY] = {FS_PART_ENTRIES, .name = true},
    [FS_RECORD_HOLE] = {FS_PART_RANGES, .len_max = FS_SIZE_MAX},
    [FS_RECORD_RESERVED] = {FS_PART_RANGES, .len_max = FS_DELTA_RESERVE_MAX},
    [FS_RECORD_DATA] = {FS_PART_RANGES, .len_max = FS_DELTA_DATA_MAX},
    [FS_RECORD_FROM_BASE] = {FS_PART_RANGES, .donor = true, .len_max = FS_DELTA_SHARE_MAX},
    [FS_RECORD_FROM_TREE] = {FS_PART_RANGES, .donor = true, .len_max = FS_DELTA_SHARE_MAX},
    [FS_RECORD_NO_INODE] = {.part = FS_PART_REMOVAL},
    [FS_RECORD_VOLUME] = {.value = true},
    [FS_RECORD_FROM_OTHER] = {FS_PART_RANGES, .donor = true, .len_max = FS_DELTA_SHARE_MAX},
    [FS_RECORD_MISSING] = {FS_PART_RANGES, .len_max = FS_DELTA_DATA_MAX},
    [FS_RECORD_PACKED] = {FS_PART_RANGES, .value = true, .len_max = FS_DELTA_DATA_MAX},
    [FS_RECORD_PARITY] = {FS_PART_INODE},
    [FS_RECORD_LAST_RIGHTS] = {FS_PART_INODE, .name = true, .value = true},
};

void fs_record_encode(const struct fs_record *record, struct buf *out)
{
    const struct layout *layout = &LAYOUTS[record->kind];
    put_number(out, record->kind);
    put_number(out, record->ino);
    if (layout->name) put_counted(out, record->name);
    if (layout->value) put_counted(out, record->value);
    if (layout->len_max) {
        put_number(out, record->len);
        put_number(out, record->off);
    }
    if (layout->donor) {
        put_number(out, record->donor);
        put_number(out, record->donor_off);
    }
    if (record->kind == FS_RECORD_FROM_OTHER) put_number(out, record->snapshot);
}

/* The blocks get a new place in the log, where no others of their write precede them. */
struct fs_pack fs_record_pack(const struct fs_record *record)
{
    if (record->kind != FS_RECORD_PACKED) return (struct fs_pack){0};
    struct reader in = reader_of(record->value);
    struct fs_pack pack = fs_pack_decode(&in, record->len);
    pack.offset = 0;
    return reader_done(&in) ? pack : (struct fs_pack){0};
}

struct fs_stored fs_record_stored(const struct fs_record *record)
{
    return record->kind == FS_RECORD_DATA ? (struct fs_stored){(uint32_t)record->len} : fs_record_pack(record).stored;
}

bool fs_record_next(struct reader *in, struct fs_record *out)
{
    if (in->bad || reader_left(in) == 0) return false;
    *out = (struct fs_record){.kind = (enum fs_record_kind)get_number(in, FS_RECORD_KINDS - 1)};
    const struct layout *layout = &LAYOUTS[out->kind];
    out->ino = get_number(in, FS_DELTA_INO_END - 1);
    if (layout->name) out->name = get_text(in, FS_NAME_MAX);
    if (layout->value) out->value = get_bytes(in, get_number(in, (uint64_t)FS_XATTR_VALUE_MAX));
    if (layout->len_max) {
        out->len = get_number(in, layout->len_max);
        out->off = get_number(in, FS_SIZE_MAX - out->len);
    }
    if (layout->donor) {
        out->donor = get_number(in, FS_DELTA_INO_END - 1);
        out->donor_off = get_number(in, FS_SIZE_MAX - out->len);
    }
    if (out->kind == FS_RECORD_FROM_OTHER) out->snapshot = (uint32_t)get_number(in, FS_DELTA_LIVE - 1);
    if (!out->kind || !out->ino || (layout->name && !out->name.n) || (layout->len_max && !out->len)) in->bad = true;
    if (!in->bad && out->kind == FS_RECORD_PACKED && !fs_record_pack(out).sizes) in->bad = true;
    return !in->bad;
}

struct fs_position fs_record_position(const struct fs_record *record)
{
    if (record->kind == FS_RECORD_VOLUME) return (struct fs_position){.ino = FS_INO_END, .off = record->ino};
    struct fs_position position = {.ino = record->ino, .part = LAYOUTS[record->kind].part, .off = record->off};
    set_name(&position, record->name);
    return position;
}

/* ---- values ---- */

static void put_time(struct buf *out, int64_t time, int64_t base)
{
    put_number(out, zigzag((int64_t)((uint64_t)time - (uint64_t)base)));
}

static int64_t get_time(struct reader *in, int64_t base)
{
    return (int64_t)((uint64_t)base + (uint64_t)unzigzag(varint_get(in)));
}

void fs__delta_options_encode(uint32_t options, struct buf *out) { put_number(out, options & FS_VOLUME_CARRIED); }

static bool decode_options(struct reader *in, int *options)
{
    *options = reader_left(in) ? (int)(get_number(in, FS_VOLUME_CARRIED) & FS_VOLUME_CARRIED) : -1;
    return reader_done(in);
}

void fs__delta_inode_encode(const struct omap *map, const struct inode *n, struct buf *out)
{
    struct key k;
    struct slice target;
    put_number(out, n->a.mode);
    put_number(out, n->a.uid);
    put_number(out, n->a.gid);
    put_number(out, n->a.flags);
    put_number(out, n->volume);
    put_i64(out, n->a.btime);
    put_time(out, n->a.atime, n->a.btime);
    put_time(out, n->a.mtime, n->a.btime);
    put_time(out, n->a.ctime, n->a.mtime);
    if (fs__is_dir(n)) {
        put_number(out, n->parent);
        put_number(out, n->implicit);
        return;
    }
    put_number(out, n->a.nlink);
    if (!S_ISLNK(n->a.mode))
        put_number(out, fs__is_regular(n) ? n->a.size : n->a.rdev);
    else if (omap_get(map, fs__key_id(&k, ROW_TARGET, n->a.ino), &target))
        put_counted(out, target);
}

static bool decode_by_type(struct reader *in, struct inode *n, struct slice *target)
{
    if (fs__is_dir(n)) {
        n->a.nlink = 2;
        n->parent = get_number(in, FS_DELTA_INO_END - 1);
        n->implicit = get_number(in, 1);
        return n->parent != 0;
    }
    n->a.nlink = (uint32_t)get_number(in, FS_LINK_MAX);
    switch (n->a.mode & S_IFMT) {
    case S_IFREG:
        n->a.size = get_number(in, FS_SIZE_MAX);
        break;
    case S_IFLNK:
        *target = get_text(in, FS_SYMLINK_MAX);
        n->a.size = target->n;
        break;
    case S_IFIFO:
    case S_IFSOCK:
    case S_IFCHR:
    case S_IFBLK:
        n->a.rdev = varint_get(in);
        break;
    default:
        return false;
    }
    return n->a.nlink != 0 && n->volume != n->a.ino;
}

bool fs__delta_inode_decode(const struct fs_record *record, struct inode *out, struct slice *target, int *options)
{
    struct reader in = reader_of(record->value);
    *out = (struct inode){.a.ino = record->ino, .contents = record->ino};
    out->a.mode = (uint32_t)get_number(&in, UINT16_MAX);
    out->a.uid = (uint32_t)get_number(&in, UINT32_MAX);
    out->a.gid = (uint32_t)get_number(&in, UINT32_MAX);
    out->a.flags = (uint8_t)get_number(&in, FS_FLAGS_ALL);
    out->volume = get_number(&in, FS_DELTA_INO_END - 1);
    out->a.btime = get_i64(&in);
    out->a.atime = get_time(&in, out->a.btime);
    out->a.mtime = get_time(&in, out->a.btime);
    out->a.ctime = get_time(&in, out->a.mtime);
    if (!decode_by_type(&in, out, target) || !decode_options(&in, options)) return false;
    return record->ino != FS_ROOT_INO || (out->parent == FS_ROOT_INO && !out->volume);
}

void fs__delta_volume_encode(const struct fs_volume *volume, struct buf *out)
{
    put_number(out, volume->limit.bytes);
    put_number(out, volume->limit.files);
    put_number(out, volume->no_snapshots);
    put_number(out, volume->predecessor);
}

bool fs__delta_volume_decode(struct slice value, struct fs_volume *volume, int *options)
{
    struct reader in = reader_of(value);
    volume->limit.bytes = get_number(&in, FS_SIZE_MAX);
    volume->limit.files = get_number(&in, FS_SIZE_MAX);
    volume->no_snapshots = get_number(&in, 1);
    volume->predecessor = varint_get(&in);
    return decode_options(&in, options);
}

bool fs_record_has_parity(const struct fs_record *record)
{
    int options;
    return record->kind == FS_RECORD_VOLUME &&
           fs__delta_volume_decode(record->value, &(struct fs_volume){0}, &options) && options > 0 &&
           options & FS_VOLUME_PARITY;
}
